// actor-mesh/admin: the types of `node.admin`, and of the diagnostics channels. It has no code.
//
//   import type { DeadLetter } from 'actor-mesh/admin'
//
//   const letters: readonly DeadLetter[] = await node.admin.deadLetters.list()

export type { ArchiveAddress } from '../../checkpoint/archive/address.ts'
export type { MigrationStatus } from '../../mesh/registry/migrations.ts'
export type { Role } from '../../mesh/registry/roles.ts'
export type { Report } from '../../mesh/registry/types.ts'
export type { ActorPage, ActorQuery } from '../api/actor-list.ts'
export type { RestartOptions } from '../api/actor-options.ts'
export type {
  ActorsRescue,
  Admin,
  BackupOptions,
  BackupOutcome,
  EraseOptions,
  EraseOutcome,
  MemberStatus,
  MissingLink,
  NodeStatus,
  ProcessStatus,
  RegistryRescue,
  RelayedLink,
  ResourceStatus,
  RestoreOptions,
  RestoreOutcome,
  VerifyOptions,
} from '../api/admin.ts'
export type {
  ArchiveGap,
  ArchiveProblem,
  ArchiveReach,
  ArchiveStatus,
  ArchiveVerified,
  Lack,
  Progress,
  VerifiedTimeline,
} from '../api/archive.ts'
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
} from '../api/channels.ts'
export type {
  DeadLetter,
  DeadLetterGroup,
  DeadLetterQuery,
  DeadLetterRetryOptions,
  DeadLetterRetryResult,
} from '../api/dead-letters.ts'
export type { JobStatus } from '../api/definition.ts'
export type { ActorHistory, HistoryKind, HistoryOptions, HistoryRecord } from '../api/history.ts'
export type { IndexStatus } from '../api/indexes.ts'
export type {
  ActorExplained,
  ActorState,
  ActorTraffic,
  CallsNow,
  ImportedActor,
  ImportOptions,
  StateOptions,
} from '../api/inspection.ts'
export type {
  Audit,
  ExpelOptions,
  ExpelOutcome,
  InviteOptions,
  InviteStatus,
  RemoveOutcome,
  RoleOutcome,
  RotateOutcome,
} from '../api/membership.ts'
export type {
  BackgroundMetrics,
  BackgroundWork,
  BusyActor,
  DiskMetrics,
  MeasuredPeer,
  MethodMetrics,
  MissingPeer,
  PeerMetrics,
} from '../api/metrics.ts'
export type { MigrateOptions } from '../api/migrations.ts'
export type {
  PoolAdmin,
  PoolFailureQuery,
  PoolPage,
  PoolRetried,
  PoolRetryOptions,
  PoolSubmitOptions,
  PoolSubmitted,
} from '../api/pools.ts'
export type {
  Counted,
  RestoreActorsOptions,
  RestoredActors,
  RestoredField,
  RestoreFailure,
  RestoreProgress,
  SendBetween,
} from '../api/restoring.ts'
export type { ActorStatus, CopyStatus, GroupStatus, IndexNotice, Risk, WarningDetail } from '../api/status.ts'
export type { FinalizeOutcome, UpgradeObstacle, UpgradeStatus } from '../api/upgrade.ts'
export type {
  OpenWorkflow,
  StepStatus,
  WorkflowCount,
  WorkflowPage,
  WorkflowQuery,
  WorkflowTimeline,
  WorkflowWait,
} from '../api/workflow-types.ts'
