// The hooks through which a module takes part in hosting actors. `Module.host` in ../module.ts makes a `HostModule` for each boot.
// To hear what happens to single actors, a module adds observers (../activation/observers.ts).

export interface HostModule {
  /** The host has looked through a changed registry, and has dropped the actors of the shards that it has lost. */
  shardsChanged?(): void
  /** The peer closes, and the host takes no more calls. Its actors still write their last records. */
  close?(): void
  /** The boot is over, and acknowledges nothing more. */
  stop?(): void
}
