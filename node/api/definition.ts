// One description of an app, for every way of running it. It is only data: nothing starts when it is made.

import type { ActorClass, ActorClasses, ActorRef } from './actor.ts'
import type { CheckedClasses } from './class-checks.ts'
import { MeshError } from './errors.ts'
import { checkNames } from './option-names.ts'
import type { ServicesOption } from './services.ts'
import type { ActorName } from './status.ts'

/** A method that runs at the times of a calendar, once for the whole mesh. It gets the `Date` at which it was due. */
export interface Job<Type extends string = string, Method extends string = string> {
  /** Such as `'30 2 * * *'`, as in `this.schedule.cron`. */
  readonly cron: string
  /** Such as `'Europe/Berlin'` or `'UTC'`. */
  readonly timeZone: string
  /** The name of a type in `actors`. */
  readonly actor: Type
  /** The name of the actor. Default: that of the job. */
  readonly name?: string
  readonly method: Method
}

/** A job that a running host declares. Times are milliseconds since 1970. */
export interface JobStatus {
  readonly name: string
  readonly cron: string
  readonly timeZone: string
  readonly actor: ActorName
  readonly method: string
  /** Undefined if its calendar has no further time. */
  readonly nextAt: number | undefined
  /** The run that is under way. It may be waiting for its actor, or for a retry. */
  readonly running: { readonly dueAt: number } | undefined
  /** The latest run that has ended. `cause` is the last error of one that has failed for good. */
  readonly last:
    | { readonly dueAt: number; readonly endedAt: number; readonly cause: string | undefined }
    | undefined
}

type JobMethod<Ref> = {
  [K in keyof Ref & string]: Ref[K] extends (dueAt: Date) => Promise<unknown> ? K : never
}[keyof Ref & string]

type JobOf<Actors> = {
  [Type in keyof Actors & string]: Actors[Type] extends ActorClass<infer A>
    ? Job<Type, JobMethod<ActorRef<A>> & keyof A>
    : never
}[keyof Actors & string]

/** What an app consists of. Each member is also an option of `createNode` and of `createTestMesh`. */
export interface MeshDefinition<Actors extends ActorClasses = ActorClasses, Gateway = object> {
  /** The actor classes, by the names of their types: `{ Counter, Cart }`. */
  readonly actors: Actors
  /** From `defineGateway`. It is served by `mesh node --http`, by the adapters, or by `createGateway(node, app.gateway)`. */
  readonly gateway?: Gateway
  /** What actors get as `this.context.services`. It is never stored. */
  readonly services?: ServicesOption
  /** By name. A job runs as long as a running host declares it. */
  readonly jobs?: Readonly<Record<string, Job>>
}

const DEFINITION = Symbol.for('actor-mesh: definition')
const MEMBERS: Readonly<Record<keyof MeshDefinition, true>> = {
  actors: true,
  gateway: true,
  services: true,
  jobs: true,
}

/**
 * Describes an app (docs/guide/apps.md). Throws BAD_INPUT for an unknown member.
 *
 *     export const app = defineMesh({ actors: { Order }, services: () => ({ mail: new Mailer() }) })
 *     const node = await createNode({ ...app, dataDir: './data' })
 */
export function defineMesh<
  Actors extends Readonly<Record<string, ActorClass>>,
  Gateway extends object = never,
>(
  definition: Omit<MeshDefinition<Actors, Gateway>, 'actors'> & {
    readonly actors: CheckedClasses<Actors>
    readonly jobs?: Readonly<Record<string, NoInfer<JobOf<Actors>>>>
  },
): MeshDefinition<Actors, Gateway> & ([Gateway] extends [never] ? unknown : { readonly gateway: Gateway }) {
  if (typeof definition?.actors !== 'object')
    throw new MeshError(
      'BAD_INPUT',
      'defineMesh needs the actor classes: write defineMesh({ actors: { Counter } })',
    )
  checkNames(definition, MEMBERS, 'the definition')
  return { ...definition, [DEFINITION]: definition } as never
}

/** What was given to `defineMesh`, if the value is its result or was spread from that. */
export const definitionOf = (value: unknown): MeshDefinition | undefined =>
  typeof value === 'object' && value !== null ? Reflect.get(value, DEFINITION) : undefined
