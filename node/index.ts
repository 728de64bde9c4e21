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

export type { ArchiveAddress } from '../checkpoint/archive/address.ts'
export type { MigrationStatus } from '../mesh/registry/migrations.ts'
export type { Role } from '../mesh/registry/roles.ts'
export type { Report } from '../mesh/registry/types.ts'
export { defaultMeshSettings, type MeshSettings } from '../mesh/settings.ts'
export type {
  ActorClass,
  ActorClasses,
  ActorContext,
  ActorRef,
  AnyRef,
  AnySendRef,
  AnyWatchRef,
  DeactivateReason,
  OwnState,
  RefOf,
  SendRef,
  StateOf,
  WatchRef,
} from './api/actor.ts'
export { Actor } from './api/actor.ts'
export type { ActorPage, ActorQuery } from './api/actor-list.ts'
export type {
  ActorOptions,
  CreateOptions,
  DeleteOptions,
  Durability,
  RestartOptions,
  RetryOptions,
} from './api/actor-options.ts'
export type {
  ArchiveGap,
  ArchiveOptions,
  ArchiveProblem,
  ArchiveReach,
  ArchiveStatus,
  ArchiveVerified,
  Lack,
  Progress,
  VerifiedTimeline,
} from './api/archive.ts'
export type { CallOptions } from './api/call-options.ts'
export type {
  ActorActivated,
  BlockAppended,
  CallEnded,
  ChannelMessages,
  GatewayAnswered,
  LockTaken,
  MethodRan,
  PeerRecovered,
  TransactionEnded,
} from './api/channels.ts'
export type {
  ActorSocket,
  BroadcastOptions,
  CloseReason,
  Connection,
  Connections,
  ConnectionTypes,
  ConnectOptions,
  SocketEnd,
  SocketStatus,
} from './api/connections.ts'
export type { ConsumedChange, Consumer, ConsumerContext, ConsumerStatus } from './api/consumers.ts'
export type {
  DeadLetter,
  DeadLetterGroup,
  DeadLetterQuery,
  DeadLetterRetryOptions,
} from './api/dead-letters.ts'
export { defineMesh, type Job, type JobStatus, type MeshDefinition } from './api/definition.ts'
export { ActorError, type ErrorCode, MeshError, PublicError } from './api/errors.ts'
export type {
  ActorHistory,
  HistoryKind,
  HistoryOptions,
  HistoryRecord,
} from './api/history.ts'
export type {
  Change,
  ChangesOptions,
  CountsPage,
  Index,
  IndexEntry,
  Indexes,
  IndexKey,
  IndexOf,
  IndexOptions,
  IndexPage,
  IndexQuery,
  IndexRange,
  IndexRef,
  IndexRow,
  IndexStatus,
  KeyPart,
  KeyPrefix,
  PrefixCount,
  QueryOptions,
  StatesOf,
  StatesPage,
} from './api/indexes.ts'
export { index, unique } from './api/indexes.ts'
export type {
  ActorExplained,
  ActorState,
  ActorTraffic,
  CallsNow,
  ImportedActor,
  ImportOptions,
  StateOptions,
} from './api/inspection.ts'
export type {
  KeyValueStore,
  KvChange,
  KvDeleteOptions,
  KvEntry,
  KvSwap,
  KvWatchOptions,
} from './api/kv.ts'
export type { Logger } from './api/logger.ts'
export type {
  Audit,
  ExpelOptions,
  ExpelOutcome,
  InviteOptions,
  InviteStatus,
  RemoveOutcome,
  RoleOutcome,
  RotateOutcome,
} from './api/membership.ts'
export {
  type BackgroundMetrics,
  type BackgroundWork,
  type BusyActor,
  type DiskMetrics,
  type MeasuredPeer,
  type MethodMetrics,
  type MissingPeer,
  type PeerMetrics,
  TIME_BOUNDS_MS,
} from './api/metrics.ts'
export type { MigrateOptions, StoredWork } from './api/migrations.ts'
export type {
  ActorHere,
  ActorRecovered,
  ActorsRescue,
  AlarmFailure,
  BackupOptions,
  BackupOutcome,
  EraseOptions,
  EraseOutcome,
  LeaveOutcome,
  MemberStatus,
  MeshNode,
  MissingLink,
  NodeEvents,
  NodeOptions,
  NodeStatus,
  ProcessStatus,
  RegistryRescue,
  RelayedLink,
  ResourceStatus,
  RestoreOptions,
  RestoreOutcome,
  SendFailure,
  VerifyOptions,
  WorkflowFailure,
} from './api/node.ts'
export type { Ends } from './api/pair-names.ts'
export { endsOf, pair, pairsOf } from './api/pair-names.ts'
export type { PairState } from './api/relation.ts'
export { Relation } from './api/relation.ts'
export type {
  Counted,
  RestoreActorsOptions,
  RestoredActors,
  RestoredField,
  RestoreFailure,
  RestoreProgress,
  SendBetween,
} from './api/restoring.ts'
export type { CronOptions, Schedule, ScheduledCall, ScheduleOptions } from './api/schedule-types.ts'
export type { Services, ServicesOption } from './api/services.ts'
export { snapshot } from './api/snapshot.ts'
export type {
  ActorName,
  ActorStatus,
  CopyStatus,
  GroupStatus,
  IndexNotice,
  PeerRef,
  Risk,
} from './api/status.ts'
export type {
  KeyedTransaction,
  TakingTx,
  Transaction,
  TransactionOptions,
  TransactionWork,
} from './api/transactions.ts'
export { type Waited, type WaitOptions, wait } from './api/wait.ts'
export type { Watch, WatchState } from './api/watch.ts'
export type {
  OpenWorkflow,
  RaceOptions,
  RaceResult,
  Step,
  StepLimit,
  StepOptions,
  StepStatus,
  TurnOptions,
  UntilOptions,
  Workflow,
  WorkflowCount,
  WorkflowPage,
  WorkflowQuery,
  WorkflowStatus,
  Workflows,
  WorkflowTimeline,
  WorkflowWait,
} from './api/workflow-types.ts'
export { createNode, restoreMesh, verifyArchive } from './on-demand.ts'
