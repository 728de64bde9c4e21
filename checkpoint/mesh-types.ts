// The protocol's types that checkpoint/ uses, so that its files import them from one place.

export type { ActorKey, BootId, CallerId, LogKey, PeerId, StoreId } from '../mesh/ids.ts'
export type {
  Ancestor,
  Copied,
  HardStatePatch,
  LogHardState,
  Pointer,
  RecordedLife,
  StoreHardState,
} from '../mesh/log-types.ts'
export type { ShardTally } from '../mesh/registry/types.ts'
