// The operations of a node, each declared once. A new method of `MeshNode` needs one entry here, under its path:
//
//     'admin.jobs.run': {
//       kind: 'once',                                              where it runs for an attached process
//       run: ({ runtime }, name) => runtime.jobs.run(name),        the method itself
//       route: ['POST /v1/jobs/run', field('name', filled)],       optional: offers it on the control socket
//     },
//
// From these entries come the methods of a peer (peer/base-node.ts), of an attached process (attach/process-node.ts) and of a
// test mesh, and the routes of the control socket (control/routes.ts). Commands import only the types, to start quickly.

import { resolve } from 'node:path'
import { count, flag, list, number, optional } from '../../checkpoint/shapes.ts'
import { migrationsIn } from '../../mesh/registry/migrations.ts'
import type { ActorClass } from '../api/actor.ts'
import type { MeshNode } from '../api/node.ts'
import { checkOptions, FLAG, FUNCTION } from '../api/option-names.ts'
import { role } from '../driver/registry-shapes.ts'
import { deleteType } from '../kernel/admin/lifecycle.ts'
import { resumeMesh } from '../kernel/task-queue/pause.ts'
import { REMOVED_CONSUMERS_TYPE, refuseReserved } from '../kernel/type/reserved.ts'
import type { TrustParts } from '../net/trust/commands.ts'
import { inviteStatuses, makeInvite, withdrawInvite } from '../net/trust/invites.ts'
import { changeRole, expelPeer, removePeer, rotateSecret } from '../net/trust/members.ts'
import { field, fields, filled, positive } from './control/wire.ts'
import { finalizeUpgrade } from './finalize-upgrade.ts'
import { recoverBoot, rescueMesh } from './giving-up.ts'
import { actorPage } from './observe/actor-pages.ts'
import type { ActorView } from './observe/actor-view.ts'
import type { CopyProgress } from './observe/copy-progress.ts'
import type { MetricsCollector } from './observe/metrics.ts'
import {
  groupStatuses,
  isDevelopment,
  memberStatuses,
  nodeStatus,
  type StatusParts,
} from './observe/node-status.ts'

/** The paths of all methods below an object, such as `jobs.run`. */
type PathsIn<T> = {
  [Key in keyof T & string]: T[Key] extends (...args: never[]) => unknown ? Key : `${Key}.${PathsIn<T[Key]>}`
}[keyof T & string]

type MemberAt<T, Path> = Path extends `${infer Key extends keyof T & string}.${infer Rest}`
  ? MemberAt<T[Key], Rest>
  : T[Path & keyof T]

/** The other members of a node take functions or return live objects, so each kind of node has its own code for them. */
export type Operations = Pick<MeshNode, 'hasActor' | 'createActor' | 'deleteActor' | 'admin'>
export type OperationName = PathsIn<Operations>
export type MethodOf<Name extends OperationName> = Extract<
  MemberAt<Operations, Name>,
  (...args: never) => unknown
>

/**
 * Where an operation runs for a process that is attached to a data directory, and what the process does if the holder ends first.
 *
 * - `view`: the method is synchronous, and runs at the process's own peer.
 * - `local`: it runs there too.
 * - `repeatable`: the holder runs it. The next holder is asked again, because a second time does no harm.
 * - `once`: the holder runs it. It then fails, because an operator has to look before repeating it.
 */
type OperationKind = 'view' | 'local' | 'repeatable' | 'once'

interface NodeOperation<Parts, Args extends unknown[], Result> {
  readonly kind: Result extends Promise<unknown> ? Exclude<OperationKind, 'view'> : 'view'
  readonly run: (parts: Parts, ...args: Args) => Result
  /** The request on the control socket, and for each argument the reader that takes it from the body. */
  readonly route?: readonly [`${'GET' | 'POST'} /v1/${string}`, ...ArgumentReaders<Args>]
  /** Whether the arguments name a file. It runs like a `local` one then, because the holder may see other files. Nothing is validated yet. */
  readonly namesFile?: (args: Args) => boolean
}

type ArgumentReaders<Args extends unknown[]> = { [At in keyof Args]: (body: unknown) => Args[At] }

type OperationTable<Parts> = {
  readonly [Name in OperationName]: NodeOperation<
    Parts,
    Parameters<MethodOf<Name>>,
    ReturnType<MethodOf<Name>>
  >
}

export interface AnyPeerParts extends StatusParts {
  readonly actorView: ActorView
  readonly copyProgress: CopyProgress
  readonly isEnding: () => boolean
}

export interface RealPeerParts extends TrustParts, Pick<StatusParts, 'runtime'> {
  readonly metrics: MetricsCollector
  readonly isEnding: () => boolean
}

const type = field('type', filled)
const name = field('name', filled)
const peer = field('peer', filled)
const id = field('id', filled)
const ids = field('ids', list(positive))
const force = fields({ force: optional(flag) })
const acceptLoss = fields({ acceptLoss: flag })
const page = { after: optional(filled), limit: optional(positive) }
const workflowQuery = fields({ type: optional(filled), method: optional(filled), ...page })

/** These need neither files nor sockets, so a test mesh has them too. */
export const OF_ANY_PEER = {
  'admin.status': {
    kind: 'view',
    run: (parts) => ({
      ...nodeStatus(parts, parts.copyProgress.status),
      ...(parts.isEnding() && { stopping: true as const }),
    }),
    route: ['GET /v1/status'],
  },
  'admin.members.list': {
    kind: 'view',
    run: ({ driver }) => memberStatuses(driver),
    route: ['GET /v1/members'],
  },
  'admin.actors.groups': {
    kind: 'view',
    run: ({ driver, runtime }) => groupStatuses(driver, runtime),
    route: ['GET /v1/groups'],
  },
  'admin.reports': {
    kind: 'view',
    run: ({ driver }) => driver.registry?.reports ?? [],
    route: ['GET /v1/reports'],
  },
  'admin.members.invites': { kind: 'view', run: inviteStatuses, route: ['GET /v1/invites'] },
  'admin.actors.migrations': {
    kind: 'view',
    run: ({ driver: { registry } }) => (registry ? migrationsIn(registry) : []),
    route: ['GET /v1/migrations'],
  },

  'admin.actors.list': {
    kind: 'local',
    run: ({ driver, runtime }, query = {}) => actorPage(driver, runtime, query),
  },
  'admin.actors.status': {
    kind: 'view',
    run: ({ runtime }, type, name) => runtime.invokeOn(runtime.appTarget(type, name)).status!(),
  },
  'admin.actors.history': {
    kind: 'local',
    run: ({ runtime }, type, name, options = {}) =>
      runtime.invokeOn(runtime.appTarget(type, name)).history!(options),
  },
  hasActor: { kind: 'local', run: ({ runtime }, type, name) => runtime.has(type, name) },
  'admin.actors.state': {
    kind: 'local',
    run: ({ actorView, runtime }, type, name, options) =>
      actorView.state(runtime.nameOf(type), name, options),
  },
  'admin.actors.explain': {
    kind: 'local',
    run: (parts, type, name) =>
      parts.actorView.explain(parts.runtime.nameOf(type), name, isDevelopment(parts)),
    route: ['POST /v1/explain', type, name],
  },
  createActor: {
    kind: 'local',
    run: ({ runtime }, type, name, options) => runtime.create(type, name, options),
  },
  'admin.actors.import': {
    kind: 'local',
    run: ({ runtime }, type, actor, options = {}) => runtime.import(type, actor, options),
  },
  'admin.actors.restart': {
    kind: 'local',
    run: ({ runtime }, type, name, options = {}) => {
      checkOptions(options, { force: FLAG }, 'options')
      return runtime.restart(type, name, options)
    },
    route: ['POST /v1/restart', type, name, force],
  },
  deleteActor: {
    kind: 'local',
    run: ({ runtime }, type, name, options) => runtime.deleteActor(type, name, options),
    route: ['POST /v1/delete', type, name, fields({ force: optional(flag), keepName: optional(flag) })],
  },
  'admin.actors.deleteAll': {
    kind: 'once',
    run: (parts, type) =>
      deleteType(
        parts.runtime.parts,
        parts.runtime.deadLetters,
        type === REMOVED_CONSUMERS_TYPE ? type : appTypeName(parts, type),
      ),
    route: ['POST /v1/delete-type', type],
  },
  'admin.actors.restore': {
    kind: 'once',
    run: ({ runtime }, type, options) => runtime.past.backups.restoreActors(runtime.typeName(type), options),
    namesFile: ([, options]) => options?.source !== undefined,
  },
  'admin.actors.migrate': {
    kind: 'repeatable',
    run: (parts, type, options = {}) =>
      parts.runtime.queries.migrator.finish(appTypeName(parts, type), options),
  },
  'admin.actors.erase': {
    kind: 'repeatable',
    run: ({ runtime }, options) => runtime.eraser.erase(options),
    route: ['POST /v1/erase', fields({ check: optional(flag), all: optional(flag) })],
  },

  'admin.deadLetters.list': { kind: 'local', run: ({ runtime }, query) => runtime.deadLetters.list(query) },
  'admin.deadLetters.groups': {
    kind: 'local',
    run: ({ runtime }, query) => runtime.deadLetters.groups(query),
    route: ['POST /v1/dead-letters/groups', fields({ actor: optional(filled) })],
  },
  'admin.deadLetters.retry': {
    kind: 'once',
    run: ({ runtime }, ids, options) => runtime.deadLetters.retry(ids, options),
    route: ['POST /v1/dead-letters/retry', ids, fields({ force: optional(flag), anew: optional(flag) })],
  },
  'admin.deadLetters.drop': {
    kind: 'once',
    run: ({ runtime }, ids) => runtime.deadLetters.drop(ids),
    route: ['POST /v1/dead-letters/drop', ids],
  },
  'admin.workflows.list': {
    kind: 'local',
    run: ({ runtime }, query) => runtime.workflows.open.page(query),
    route: ['POST /v1/workflows', (body) => ({ ...workflowQuery(body), allowPartial: true })], // Its clients show `unreadable`.
  },
  'admin.workflows.terminate': {
    kind: 'local',
    run: ({ runtime }, type, name, id) => runtime.workflows.terminate(type, name, id),
    route: ['POST /v1/terminate', type, name, id],
  },
  'admin.jobs.list': { kind: 'local', run: ({ runtime }) => runtime.jobs.list(), route: ['POST /v1/jobs'] },
  'admin.jobs.run': {
    kind: 'once',
    run: ({ runtime }, name) => runtime.jobs.run(name),
    route: ['POST /v1/jobs/run', name],
  },
  'admin.pools.check': { kind: 'local', run: ({ runtime }, type) => runtime.pools.check(type) },
  'admin.pools.submit': { kind: 'local', run: ({ runtime }, ...job) => runtime.pools.submit(...job) },
  'admin.pools.list': {
    kind: 'local',
    run: ({ runtime }) => runtime.pools.list(),
    route: ['POST /v1/pools/list'],
  },
  'admin.pools.progress': {
    kind: 'local',
    run: async ({ runtime }, name) => (await runtime.pools.job(name)).progress(),
    route: ['POST /v1/pools/progress', name],
  },
  'admin.pools.page': {
    kind: 'local',
    run: async ({ runtime }, name, options = {}) => {
      checkOptions(options, { after: true }, 'options')
      return (await runtime.pools.job(name)).page(options.after)
    },
  },
  'admin.pools.release': {
    kind: 'local',
    run: async ({ runtime }, name, cursor) => (await runtime.pools.job(name)).release(cursor),
    route: ['POST /v1/pools/release', name, field('cursor', filled)],
  },
  'admin.pools.failures': {
    kind: 'local',
    run: async ({ runtime }, name, query) => (await runtime.pools.job(name)).failures(query),
  },
  'admin.pools.retry': {
    kind: 'local',
    run: async ({ runtime }, name, options) => (await runtime.pools.job(name)).retry(options),
    route: ['POST /v1/pools/retry', name, fields({ indexes: optional(list(count)), force: optional(flag) })],
  },
  'admin.pools.skip': {
    kind: 'local',
    run: async ({ runtime }, name, options) => (await runtime.pools.job(name)).skip(options),
    route: ['POST /v1/pools/skip', name, fields({ indexes: optional(list(count)) })],
  },
  'admin.pools.cancel': {
    kind: 'local',
    run: async ({ runtime }, name) => (await runtime.pools.job(name)).cancel(),
    route: ['POST /v1/pools/cancel', name],
  },
  'admin.pools.remove': {
    kind: 'local',
    run: async ({ runtime }, name) => (await runtime.pools.job(name)).remove(),
    route: ['POST /v1/pools/remove', name],
  },
  'admin.resume': { kind: 'repeatable', run: ({ driver }) => resumeMesh(driver), route: ['POST /v1/resume'] },
  // Not at the holder, whose release may be too old to know the operation.
  'admin.upgrade.finalize': { kind: 'local', run: finalizeUpgrade, route: ['POST /v1/upgrade/finalize'] },
} as const satisfies Partial<OperationTable<AnyPeerParts>>

/** A test mesh rejects these. */
export const OF_REAL_PEER = {
  'admin.metrics': { kind: 'repeatable', run: ({ metrics }) => metrics.all(), route: ['GET /v1/metrics'] },

  'admin.members.invite': { kind: 'repeatable', run: makeInvite },
  'admin.members.withdraw': { kind: 'once', run: withdrawInvite, route: ['POST /v1/withdraw', id] },
  'admin.members.rotateSecret': { kind: 'once', run: rotateSecret, route: ['POST /v1/rotate'] },
  'admin.members.setRole': {
    kind: 'once',
    run: changeRole,
    route: ['POST /v1/role', peer, field('role', role)],
  },
  'admin.members.remove': {
    kind: 'once',
    run: (parts, peer) => removePeer(parts, peer, parts.isEnding),
    route: ['POST /v1/remove', peer],
  },
  'admin.members.expel': { kind: 'once', run: expelPeer, route: ['POST /v1/expel', peer, force] },
  'admin.rescue.registry': {
    kind: 'once',
    run: ({ driver }, options) => rescueMesh(driver, acceptsLoss(options)),
    route: ['POST /v1/rescue-registry', acceptLoss],
  },
  'admin.rescue.actors': {
    kind: 'once',
    run: ({ driver }, target, options) => recoverBoot(driver, target, acceptsLoss(options)),
    route: ['POST /v1/rescue-actors', field('target', filled), acceptLoss],
  },

  'admin.backup': {
    kind: 'local', // The holder may have another user, or see other folders.
    run: ({ runtime }: Pick<StatusParts, 'runtime'>, file, options) =>
      runtime.past.backups.write(resolve(file), options),
    route: ['POST /v1/backup', field('file', filled), fields({ key: optional(filled) })],
  },
  'admin.archive.verify': {
    kind: 'repeatable',
    run: ({ runtime }, options = {}) => {
      checkOptions(options, { onProgress: FUNCTION }, 'options')
      return runtime.past.archiver.verify(options.onProgress)
    },
  },
  'admin.archive.takeOver': {
    kind: 'once',
    run: ({ runtime }) => runtime.past.archiver.takeOver(),
    route: ['POST /v1/archive/take-over'],
  },
  'admin.archive.setRetention': {
    kind: 'once',
    run: ({ runtime }, days) => runtime.past.archiver.setRetention(days),
    route: ['POST /v1/archive/retention', field('days', number)],
  },
} as const satisfies Omit<OperationTable<RealPeerParts>, keyof typeof OF_ANY_PEER>

export type DeclaredOperations = typeof OF_ANY_PEER & typeof OF_REAL_PEER
export type ViewName = {
  [Name in OperationName]: DeclaredOperations[Name]['kind'] extends 'view' ? Name : never
}[OperationName]

/** An entry without the types of its method, for the code that treats all alike. */
interface AnyOperation {
  readonly kind: OperationKind
  readonly route?: readonly [string, ...((body: unknown) => unknown)[]]
  namesFile?(args: readonly unknown[]): boolean
}

export const OPERATIONS: Readonly<Record<OperationName, AnyOperation>> = { ...OF_ANY_PEER, ...OF_REAL_PEER }
export const OPERATION_NAMES = Object.keys(OPERATIONS) as readonly OperationName[]

export const isView = (name: OperationName): name is ViewName => OPERATIONS[name].kind === 'view'

/** Gives a node a method for each entry of the table. Only a view throws: the others reject. */
export function addOperations<Parts>(
  node: object,
  table: Readonly<
    Record<string, AnyOperation & { readonly run: (parts: NoInfer<Parts>, ...args: never[]) => unknown }>
  >,
  parts: Parts,
): void {
  for (const [name, { kind, run }] of Object.entries(table)) {
    const method = (...args: never[]): unknown => run(parts, ...args)
    setOperation(node, name, kind === 'view' ? method : async (...args: never[]) => method(...args))
  }
}

/** Puts a method at its path below `node`, and makes the objects on the way. */
export function setOperation(node: object, path: string, method: (...args: never[]) => unknown): void {
  const keys = path.split('.')
  const last = keys.pop()!
  let parent = node as Record<string, unknown>
  for (const key of keys) {
    parent[key] ??= {}
    parent = parent[key] as Record<string, unknown>
  }
  parent[last] = method
}

export function callOperation(node: Operations, name: OperationName, args: readonly unknown[]): unknown {
  const method = name.split('.').reduce<unknown>((parent, key) => Reflect.get(parent as object, key), node)
  return Reflect.apply(method as () => unknown, node, args)
}

/** Throws BAD_INPUT for the mesh's own types. */
function appTypeName({ runtime }: AnyPeerParts, type: string | ActorClass): string {
  const name = runtime.typeName(type)
  refuseReserved(name)
  return name
}

function acceptsLoss(options: { readonly acceptLoss: boolean }): boolean {
  checkOptions(options, { acceptLoss: FLAG }, 'options')
  return options.acceptLoss === true
}
