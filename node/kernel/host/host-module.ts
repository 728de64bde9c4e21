// The hooks through which a module takes part in hosting actors. `Module.host` makes a `HostModule` for each boot.
// To hear what happens to single actors, a module adds observers (../activation/shared/observers.ts). ../module.ts lists all hooks.

import type { CallFrame } from '../messages/frames.ts'

export interface HostModule {
  /** With a reason, the write goes back to its caller, who tries again. */
  whyWriteWaits?(frame: CallFrame): string | undefined
  /** While true, calls of the type are answered only when they are durable, whatever their class says. */
  mustSync?(type: string): boolean
  /** The module wakes no actor before this time of the wall clock. A test mesh moves its clock no further. */
  readonly wakesAt?: number
  /** The host has followed a change of the registry, and has dropped the actors of the shards that it has lost. */
  shardsChanged?(): void
  /** The peer closes, and the host takes no more calls. Its actors still write their last records. */
  close?(): void
  /** The boot is over, and acknowledges nothing more. */
  stop?(): void
}
