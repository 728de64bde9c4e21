// Tries a release on stored actors, apart from any mesh. It runs what a start runs before `onActivate`: `migrate`, the
// constructor and `loadState`, and also the schema, the index functions and `migrateWork`. It never runs a hook or a method.

import { decodeInitial } from '../../../checkpoint/records/large-value.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { asCommitted, type ReplayedActor } from '../../../checkpoint/records/replay.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { hasEnded, shardsOfType } from '../../../mesh/registry/migrations.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import { whyClassesConflict } from '../../../mesh/registry/shards.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import type { ActorClass, ActorContext } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { type OpenServices, openServices } from '../../api/services.ts'
import { type Invoke, makeRef } from '../../kernel/call/ref.ts'
import { makeTarget } from '../../kernel/call/target.ts'
import { Context, type ContextServices } from '../../kernel/execute/context.ts'
import { LocalExecutor } from '../../kernel/execute/local-executor.ts'
import { inPresentShape, whySchemaRefuses } from '../../kernel/execute/migration.ts'
import { convertedValues } from '../../kernel/execute/stored-values.ts'
import type { App } from '../../kernel/type/actors-module.ts'
import { ActorTypes } from '../../kernel/type/known-types.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import { type StoredItem, type StoredKind, sectionsOf } from '../../kernel/type/stored-kind.ts'
import { UnfitWork } from '../../kernel/type/stored-work.ts'
import { capabilityOf, type TypeInfo } from '../../kernel/type/type-info.ts'
import { realClock } from '../../ports/real-world.ts'
import { declaredIntervals } from '../intervals/declaration.ts'
import { checkJobs } from '../jobs/declared-jobs.ts'
import { KeyValue } from '../kv/kv.ts'
import { makeIndexRef } from '../queries/reads/index-ref.ts'
import { entriesIn } from '../queries/rows/index-entries.ts'
import { declaredIndexes, indexesOf } from '../queries/rows/indexes.ts'
import { type ReleaseProblem, type ReleaseTrial, unendedMigration } from './findings.ts'
import { digestOf, digestsOf, type Outline, outlineOf } from './rows.ts'

/** Calls never end in a check. A constructor cannot await them, so it does not notice. */
const never = (): Promise<never> => new Promise(() => {})
const refuse = (): never => {
  throw new MeshError('BAD_STATE_CHANGE', 'a check has no mesh to watch. Begin that in onActivate')
}
const NOWHERE: Invoke = {
  call: never,
  send: never,
  watch: refuse,
  connect: refuse,
}

export class Release {
  readonly #app: App
  readonly #kinds: readonly StoredKind[]
  readonly #types: ActorTypes
  readonly #isChecked: (type: string) => boolean
  readonly #reachable: ContextServices
  #services: OpenServices | undefined
  #wantsServices = false

  /** `only`: the types to check; all if it is empty. Throws BAD_INPUT if no peer would start with these classes. */
  constructor(app: App, only: readonly string[], kinds: readonly StoredKind[]) {
    this.#app = app
    this.#kinds = kinds
    this.#types = new ActorTypes(app.actors, [declaredIndexes, declaredIntervals])
    this.#isChecked = (type) => !isReserved(type) && (only.length === 0 || only.includes(type))
    const services = () => {
      this.#wantsServices = true
      return this.#services?.services
    }
    this.#reachable = {
      actor: ((type: string | ActorClass, name: string, ...init: unknown[]) => {
        const info = this.#types.find(type)
        return makeRef(makeTarget(info?.name ?? String(type), name, info, init), NOWHERE)
      }) as ActorContext['actor'],
      kv: new KeyValue({
        call: never,
        watch: refuse,
        makeRef: this.makeRef,
        clock: realClock,
        closed: () => false,
      }),
      index: (() => makeIndexRef({ select: never, status: never, watch: refuse })) as ActorContext['index'],
      states: never,
      changes: refuse,
      connections: refuse,
      get services() {
        return services()
      },
    }
  }

  readonly makeRef: MakeRef = (referent) => makeRef(referent, NOWHERE)

  get outline(): Outline {
    return outlineOf(this.#types.all.filter(({ name }) => this.#isChecked(name)))
  }

  /** The problems that depend on no single actor. Call this before {@link try}. */
  problemsWith(registry: RegistryState): readonly ReleaseProblem[] {
    const problems: ReleaseProblem[] = []
    for (const info of this.#types.all.filter(({ name }) => this.#isChecked(name))) {
      const conflict = whyClassesConflict(registry, { capabilities: { [info.name]: capabilityOf(info) } })
      if (conflict !== undefined) problems.push({ kind: 'layout', subject: info.name, why: conflict })
      const migration = registry.shards.types.get(info.name)?.migration
      const version = migration?.version ?? info.version
      problems.push(...rollbackProblems(info, registry))
      if (version < info.version && !hasEnded(migration) && livingIn(shardsOfType(registry, info.name)) > 0)
        problems.push(unendedMigration(info.name, version))
    }
    const declare = (subject: string, check: () => unknown): void => {
      try {
        check()
      } catch (error) {
        problems.push({ kind: 'declaration', subject, why: reasonOf(error) })
      }
    }
    for (const [name, job] of Object.entries(this.#app.jobs ?? {}))
      declare(`jobs.${name}`, () => checkJobs({ [name]: job }, this.#types))
    return problems
  }

  /** Rejects only if a constructor needs the services, and they cannot be made. */
  async try(actor: ActorKey, stored: ReplayedActor | Error): Promise<ReleaseTrial> {
    if (stored instanceof Error) return unreadable(actor, stored)
    const trial = await this.#tryAsItIs(actor, stored)
    if (stored.taskQueue.prepared === undefined) return trial
    // The release may meet either outcome of the transaction in which the actor has voted.
    let committed: ReplayedActor
    try {
      committed = asCommitted(stored, this.makeRef)
    } catch (error) {
      return unreadable(actor, error)
    }
    const textOf = ({ subject, why }: ReleaseProblem): string => `${subject} ${why}`
    const known = new Set(trial.problems.map(textOf))
    const { problems } = await this.#tryAsItIs(actor, committed)
    return { ...trial, problems: [...trial.problems, ...problems.filter((each) => !known.has(textOf(each)))] }
  }

  async close(): Promise<void> {
    await this.#services?.close()
  }

  async #tryAsItIs(actor: ActorKey, stored: ReplayedActor): Promise<ReleaseTrial> {
    const type = typeOfActor(actor)
    const hasState = stored.absence === undefined && this.#isChecked(type)
    const info = hasState ? this.#types.find(type) : undefined
    try {
      stored.taskQueue.sections.readAll(sectionsOf(this.#kinds))
    } catch (error) {
      return unreadable(actor, error)
    }
    const started = info && (await this.#startWithServices(info, actor, stored))
    const migrated = typeof started === 'object' ? { ...stored, state: started } : stored
    let items: readonly StoredItem[]
    try {
      items = this.#kinds.flatMap((kind) => [...kind.items(actor, migrated)])
    } catch (error) {
      return unreadable(actor, error)
    }
    const problems = items.flatMap((item) => this.#problemsWithItem(item))
    if (info && typeof started === 'object') return withRows(info, started, { actor, hasState, problems })
    if (typeof started === 'string') problems.unshift({ kind: 'state', subject: type, why: started })
    else if (hasState)
      problems.unshift({
        kind: 'class',
        subject: type,
        why: 'its state would stay stored, but nobody could call it',
      })
    return { actor, hasState, problems }
  }

  /** Services may connect to anything and need secrets. So they are made only once a constructor has asked for them. */
  async #startWithServices(info: TypeInfo, actor: ActorKey, stored: ReplayedActor): Promise<object | string> {
    const started = await this.#start(info, actor, stored)
    if (!this.#wantsServices || this.#services !== undefined) return started
    this.#services = await openServices(this.#app.services)
    return this.#start(info, actor, stored)
  }

  /** Resolves with the state that the actor would have, or with why it would not start. */
  async #start(info: TypeInfo, actor: ActorKey, stored: ReplayedActor): Promise<object | string> {
    const data = { meshId: '', key: actor, peer: '', boot: '', restarts: 0, restored: true, epoch: 0 }
    const limits = { maxBytes: Number.POSITIVE_INFINITY, makeRef: this.makeRef, clock: realClock }
    let executor: LocalExecutor | undefined
    try {
      const { state, fields } = await inPresentShape(info, stored, this.makeRef, realClock, async (init) => {
        executor?.end()
        const context = new Context(data, this.#reachable)
        executor = new LocalExecutor({ info, context, init, limits, strayed: () => {} })
        return decodeInitial(executor.initial, this.makeRef)
      })
      convertedValues(info, stored.taskQueue.sections.appValues(), stored.version, this.makeRef)
      const copy = new StateCopies(state).newest
      await executor!.begin({ copy, fields, bytes: 0 }, false)
      return whySchemaRefuses(info, state) ?? state
    } catch (error) {
      return reasonOf(error)
    } finally {
      executor?.end()
    }
  }

  #problemsWithItem({ what, type, method, calls, isOwn, convert }: StoredItem): readonly ReleaseProblem[] {
    if (!this.#isChecked(type) || method.startsWith('#')) return [] // System calls need no method of the class.
    const info = this.#types.find(type)
    const lacking = calls.filter((name) => !(isOwn ? info?.allMethods : info?.methods)?.has(name))
    const why = `${what} needs it, but the release has ${info === undefined ? `no class ${type}` : 'no such method'}`
    const problems = lacking.map(
      (name): ReleaseProblem => ({ kind: 'work', subject: `${type}.${name}`, why }),
    )
    if (info === undefined || lacking.includes(method)) return problems
    try {
      convert(info, this.makeRef)
    } catch (error) {
      const fate = calls.length > 0 && error instanceof UnfitWork ? 'wait' : 'fail'
      problems.push({
        kind: 'arguments',
        subject: `${type}.${method}`,
        why: `${what} would ${fate}: ${reasonOf(error)}`,
      })
    }
    return problems
  }
}

const unreadable = (actor: ActorKey, error: unknown): ReleaseTrial => ({
  actor,
  hasState: false,
  problems: [
    { kind: 'state', subject: typeOfActor(actor), why: `its records cannot be read: ${reasonOf(error)}` },
  ],
})

/** What would prevent a rollback, if the release raises the version of a class that is in use. */
function rollbackProblems(
  { name, type, version, workVersion }: TypeInfo,
  registry: RegistryState,
): ReleaseProblem[] {
  const versions = shardsOfType(registry, name).map((shard) => shard.version ?? 0)
  const running = versions.reduce((a, b) => Math.max(a, b), 0)
  if (versions.length === 0 || running >= version) return []
  const problems: ReleaseProblem[] = []
  if (type.downgrade === undefined)
    problems.push({
      kind: 'rollback',
      subject: name,
      why: `version ${running} cannot read the states of version ${version}, and the class has no static downgrade(state, toVersion). Without one, only a restore leads back`,
    })
  if (workVersion > running)
    problems.push({
      kind: 'rollback',
      subject: `${name}.migrateWork`,
      why: `the alarms, sends and workflows that this release stores, and its actors whose connections have data, would wait under version ${running}, until that has static migrateWork = { ${workVersion}: … }`,
    })
  return problems
}

function withRows(info: TypeInfo, state: object, trial: ReleaseTrial): ReleaseTrial {
  const problems = [...trial.problems]
  const rows = indexesOf(info).flatMap((index) => {
    const entries = entriesIn(index, state, nameOfActor(trial.actor), {})
    if (!(entries instanceof Error)) {
      const taken = index.isUnique ? Array.from(entries.keys(), digestOf) : []
      return { digests: digestsOf(index.name, entries), taken }
    }
    problems.push({ kind: 'index', subject: index.title, why: entries.message })
    return []
  })
  return { ...trial, problems, rows }
}
