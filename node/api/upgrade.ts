// The types of `node.admin.upgrade`, and of the part of the status that is about releases of actor-mesh itself.

import type { PeerRef } from './status.ts'

/** How far an upgrade of actor-mesh has got (docs/operating/upgrades.md). */
export interface UpgradeStatus {
  /** The mesh version in force. Every release that knows it can run in this mesh. */
  readonly meshVersion: number
  /** The newest mesh version that this peer's release knows. */
  readonly newestVersion: number
  /**
   * `current`: there is nothing to finalize. `waiting`: the peers in `waitsFor` keep the upgrade from being finalized. `ready`:
   * `admin.upgrade.finalize` is possible. `finalizing`: it has begun, and there is no way back.
   */
  readonly phase: 'current' | 'waiting' | 'ready' | 'finalizing'
  /** The release of actor-mesh on this machine, and on each that it has a link to. */
  readonly releases: readonly { readonly peer: PeerRef; readonly release: string }[]
  readonly waitsFor: readonly UpgradeObstacle[]
  /** What this release offers only after finalization. */
  readonly heldBack: readonly string[]
  /** The phase and the next step, for people. */
  readonly text: string
}

/** A peer or an attached process that finalizing waits for. */
export interface UpgradeObstacle {
  readonly peer: PeerRef
  /**
   * `older`: it runs an older release. `absent`: it does not run, and has to be started or removed. `unconfirmed`: it has not told
   * the registry of its release or its progress yet, as happens for a moment.
   */
  readonly why: 'older' | 'absent' | 'unconfirmed'
}

/** The result of `node.admin.upgrade.finalize`. */
export interface FinalizeOutcome {
  readonly meshVersion: number
  /** False if the mesh had that version already. */
  readonly isRaised: boolean
}
