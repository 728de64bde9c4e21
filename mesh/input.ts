// The only way into the core. Everything that happens to a peer is one of these.

import type { StoreResults } from './effect.ts'
import type { BootId, LogKey, PeerId } from './ids.ts'
import type { JournalClass } from './log-types.ts'
import type { Fact, PeerDescription } from './membership/types.ts'
import type { MeshMessage } from './messages.ts'
import type { Command } from './registry/types.ts'

/**
 * The result for all addresses together. `refused`: all refuse connections. `accepted`: something listens. `unknown`:
 * neither is certain.
 */
export type ProbeResult = 'refused' | 'accepted' | 'unknown'

export type MeshInput =
  | { readonly type: 'start' }
  | { readonly type: 'tick' }
  | {
      readonly type: 'connected'
      readonly peer: PeerId
      readonly boot: BootId
      readonly relay?: PeerId | undefined
    }
  | { readonly type: 'disconnected'; readonly peer: PeerId; readonly boot: BootId; readonly refused: boolean }
  | { readonly type: 'message'; readonly from: PeerId; readonly boot: BootId; readonly message: MeshMessage }
  /** A transfer with that machine has made progress, or is over (transfer-lags.ts). */
  | { readonly type: 'transfer'; readonly peer: PeerId; readonly lagMs: number }
  /** Processes can attach to this holder. `running`: those that have attached, or hold the lock of their folder. */
  | { readonly type: 'attachable'; readonly running: readonly PeerId[] }
  | { readonly type: 'gossip'; readonly from: PeerId; readonly facts: readonly Fact[] }
  | { readonly type: 'stored'; readonly op: number; readonly result: StoreResults[keyof StoreResults] }
  /** The operation was about a log, or blocks of it, that this store does not have (any more). */
  | { readonly type: 'storeVoid'; readonly op: number }
  /** The store cannot read that block. Any read can report this. */
  | { readonly type: 'damaged'; readonly log: LogKey; readonly blockNumber: number }
  | { readonly type: 'command'; readonly token: number; readonly command: Command }
  /** Answered like a command, once this peer has applied all that was committed before. */
  | { readonly type: 'catchUp'; readonly token: number }
  | { readonly type: 'forget'; readonly token: number }
  | { readonly type: 'openJournal'; readonly token: number; readonly class: JournalClass }
  | {
      readonly type: 'appendJournal'
      readonly token: number
      readonly journal: LogKey
      readonly block: Uint8Array
      /** The size of a large record that is being written meanwhile, so that the journal is not rolled in its middle. */
      readonly largeBytes?: number | undefined
    }
  | { readonly type: 'rollJournal'; readonly journal: LogKey }
  | { readonly type: 'confirmJournal'; readonly token: number; readonly journal: LogKey }
  /** Whether anything still listens where that boot did. */
  | { readonly type: 'probed'; readonly boot: BootId; readonly result: ProbeResult }
  /** The other peers behind the addresses to join; undefined while one of these does not answer [found-with-all-votes]. */
  | { readonly type: 'named'; readonly peers: readonly PeerId[] | undefined }
  /** The chosen founder has prepared, and stands again [no-vote-is-held-while-preparing]. */
  | { readonly type: 'prepared' }
  /** A founder that had to prepare founds the mesh. `succeeds`: see RegistryState. */
  | { readonly type: 'found'; readonly succeeds: string | undefined }
  /** The fields that have changed. */
  | { readonly type: 'describe'; readonly description: Partial<PeerDescription> }
  | { readonly type: 'load'; readonly load: number }
  /** `spentMs`: how much of `leaveTimeoutMs` the node has used before. */
  | { readonly type: 'leave'; readonly spentMs: number }
  /** This process is about to end on purpose. Answered by `stopAnnounced`. */
  | { readonly type: 'announceStop' }
  /** A reader's lease: as head, this peer retires no journal for `ms`. 0 ends the lease. */
  | { readonly type: 'keepJournals'; readonly by: string; readonly ms: number }
  /** Without `acceptLoss`, only finds out what a rescue would do. */
  | { readonly type: 'rescue'; readonly token: number; readonly acceptLoss: boolean }
