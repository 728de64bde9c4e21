// actor-mesh: actors that outlive the machine they run on.
//
//   import { Actor, createNode } from 'actor-mesh'
//
//   class Counter extends Actor<{ count: number }> {
//     override state = { count: 0 }
//     increment(by = 1) {
//       this.state.count += by
//       return this.state.count
//     }
//   }
//
//   const node = await createNode({ dataDir: './data', actors: { Counter } })
//   await node.actor(Counter, 'visits').increment()   // resolves when the new count is on a majority of its replicas

/** @internal Left out of the declarations. */
import '#node-version'

export {
  Actor,
  type ActorClass,
  type ActorClasses,
  type ActorContext,
  type ActorRef,
  type AnyRef,
  type DeactivateReason,
  type OwnState,
  type RefOf,
  type SendRef,
  type StateOf,
  type WatchRef,
} from './api/actor.ts'
export type {
  ActorOptions,
  CreateOptions,
  DeleteOptions,
  Durability,
  RetryOptions,
} from './api/actor-options.ts'
export type { ArchiveOptions } from './api/archive.ts'
/** @internal For the adapter of Better Auth, which repeats the attempts of its own transactions. */
export { Bypass } from './api/bypass.ts'
export type { CallOptions } from './api/call-options.ts'
export type {
  ActorSocket,
  CloseReason,
  Connection,
  Connections,
  ConnectionTypes,
  SendOptions,
  SocketEnd,
  SocketStatus,
} from './api/connections.ts'
export { currentCall, outside } from './api/current-call.ts'
export { defineMesh, type Job, type MeshDefinition } from './api/definition.ts'
export type { Duration, Time } from './api/durations.ts'
export { ActorError, type ErrorCode, MeshError, PublicError } from './api/errors.ts'
export {
  type Change,
  type Changes,
  type ChangesOptions,
  type CountsPage,
  type Index,
  type IndexEntry,
  type Indexes,
  type IndexKey,
  type IndexOf,
  type IndexPage,
  type IndexQuery,
  type IndexQueryOptions,
  type IndexRange,
  type IndexRef,
  type IndexRow,
  index,
  type KeyPart,
  type QueryOptions,
  type StatesOf,
  type StatesPage,
  unique,
} from './api/indexes.ts'
export type { KeyValueStore, KvChange, KvEntry } from './api/kv.ts'
export type { Logger } from './api/logger.ts'
export type { StoredWork } from './api/migrations.ts'
export type {
  ActorRecovered,
  AlarmFailure,
  LeaveOutcome,
  MeshNode,
  NodeEvents,
  NodeOptions,
  NodeSettings,
  SendFailure,
  WorkflowFailure,
} from './api/node.ts'
export type { Pool, PoolFailure, PoolJob, PoolProgress, PoolResult } from './api/pools.ts'
export type { CronOptions, Schedule, ScheduledCall, ScheduleOptions } from './api/schedule-types.ts'
export type { Services, ServicesOption } from './api/services.ts'
export { snapshot } from './api/snapshot.ts'
export type { ActorName, PeerRef } from './api/status.ts'
export type { Transaction, TransactionOptions } from './api/transactions.ts'
export type { Watch, WatchState } from './api/watch.ts'
export type {
  RaceResult,
  Step,
  StepOptions,
  Workflow,
  WorkflowStatus,
  Workflows,
} from './api/workflow-types.ts'
export { pool } from './modules/pools/pool.ts'
export { PoolWorker } from './modules/pools/worker.ts'
/** @internal For the adapter of Better Auth, which ends the open connections of a session with that session. */
export { LoginCheck } from './modules/rechecks/login-check.ts'
export { createNode, restoreMesh, verifyArchive } from './on-demand.ts'
