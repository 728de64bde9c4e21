// How a module joins the kernel. The kernel can call an actor, store its changes, and start it again on another peer. All else
// is a module in node/modules/, and node/runtime.ts lists them.
//
// The key-value store is the smallest example. It brings the class of its shards (`actors`), calls them through the kernel's
// client, and gives every actor its `this.context.kv` (`provides`). The kernel imports nothing of the store.
//
// A module imports what it needs of the kernel. The kernel reaches a module only through these hooks, which are internal:
//
//     to …                                          a module has a …     in
//     follow the peer, or add to the API            `Module`             this file
//     work for as long as a boot hosts actors       `HostModule`         host/host-module.ts
//     hear what happens to one actor                `ActorObserver`      activation/shared/observers.ts
//     hear of all transactions at a host            `CommitObserver`     activation/shared/observers.ts
//     refuse a change                               `ChangeGuard`        activation/shared/guards.ts
//     work for an actor between its calls           `Companion`          activation/run/actor-module.ts
//     run a method without a caller                 `OwnRun`             activation/calls/own-runs.ts
//     give every actor a method                     `SystemMethod`       activation/run/actor-module.ts
//     run the app's code for a companion            `Extension`          execute/executor.ts
//     see the calls that such code makes            `Supervisor`         call/scope.ts
//     let something leave with a run's change       `RunOutput`          call/scope.ts
//     store data in an actor's records              `SectionType`        checkpoint/records/sections.ts
//     say what becomes of all that it stores        `StoredKind`         type/stored-kind.ts
//     read a static member of actor classes         `Declaration`        type/known-types.ts
//
// `Module` inherits `host` from host/host.ts, and `guardOf`, `companion` and `systemMethods` from activation/run/actor-module.ts.
// Observers are added to the `observers` of the parts that `host` gets. docs/internals/map.md says what else each hook needs.

import type { ActorKey } from '../../mesh/ids.ts'
import type { ActorClass } from '../api/actor.ts'
import type { CallOptions } from '../api/call-options.ts'
import type { ActorSocket, ConnectOptions } from '../api/connections.ts'
import { MeshError } from '../api/errors.ts'
import type { ActorHistory, HistoryOptions } from '../api/history.ts'
import type { Watch } from '../api/watch.ts'
import type { Target } from './call/target.ts'
import type { ContextServices } from './execute/context.ts'
import type { Executor, ExecutorInit, ReserveWorker } from './execute/executor.ts'
import type { HostedModule } from './host/host.ts'
import type { ProvidedWorkflows } from './task-queue/services.ts'
import type { RangeValidator } from './transaction/ranges.ts'
import type { TypeInfo } from './type/type-info.ts'

/** A module lasts as long as its peer runs. The kernel calls the hooks of all modules in the order of their list. */
export interface Module extends HostedModule {
  /** Built-in actor classes, which every peer can host. Each has the mark `BUILT_IN`, a row in mesh/grants.ts, and a `StoredKind`. */
  readonly actors?: readonly ActorClass[]
  /** The members of references and of `this.context` that this module implements. */
  readonly provides?: Partial<ProvidedApi>
  /** The peer's copy of the registry has changed. */
  registryChanged?(): void
  /** False keeps the actor's shard here when the head suggests a move. */
  mayMove?(actor: ActorKey): boolean
  /** The last moment of a leave at which the peer has its actors and a quorum. Never rejects. */
  beforeHandOver?(): Promise<void>
  /** Ends all work at once, as in a crash. */
  stop?(): void
}

/** The members of references and contexts that the kernel cannot implement, and takes from a module's `provides`. */
export interface ProvidedApi extends Omit<ContextServices, 'actor' | 'services'> {
  watch(
    target: Target,
    method: string,
    args: readonly unknown[] | Uint8Array,
    options: CallOptions,
  ): Watch<unknown>
  connect(target: Target, given: ConnectOptions | undefined, options: CallOptions): ActorSocket
  history(target: Target, options: HistoryOptions | undefined): Promise<ActorHistory>
  /** What a transaction needs to read an index. */
  readonly ranges?: RangeValidator
  readonly workflows: ProvidedWorkflows
  /** Makes the object of a class with the option `isolation`. */
  openIsolated(init: ExecutorInit, isolation: NonNullable<TypeInfo['isolation']>): Promise<Executor>
  readonly reserveWorker: ReserveWorker
}

const needs = (module: string) => (): never => {
  throw new MeshError(
    'BAD_STATE_CHANGE',
    `this runtime was made without node/modules/${module}. Add that to its list of modules`,
  )
}

const noKv = needs('kv')

/** The defaults, which throw and name the missing module. The kernel's own tests run with them. */
export const NOT_PROVIDED: ProvidedApi = {
  kv: { get: noKv, put: noKv, compareAndSet: noKv, delete: noKv, keys: noKv, watch: noKv },
  index: needs('queries'),
  states: needs('queries'),
  changes: needs('queries'),
  watch: needs('watches'),
  connect: needs('connections'),
  connections: needs('connections'),
  history: needs('past'),
  workflows: { draft: needs('workflows'), listing: () => needs('workflows') },
  openIsolated: needs('workers'),
  reserveWorker: needs('workers'),
}
