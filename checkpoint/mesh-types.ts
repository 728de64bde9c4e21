// The protocol's types that checkpoint/ uses, so that its files import them from one place.

export type { ActorKey, CallerId, LogKey } from '../mesh/ids.ts'
export type {
  Copied,
  HardStatePatch,
  LogHardState,
  RecordedLife,
  StoreHardState,
} from '../mesh/log-types.ts'
export type { ShardTally } from '../mesh/registry/types.ts'
