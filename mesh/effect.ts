// The only way out of the core: what to write, send and report. Store operations have a number. Their results return as
// `stored` inputs (input.ts), and the core matches each to its operation [fence-late-messages].

import type { RescueResult } from './head/rescue-result.ts'
import type { BootId, LogKey, PeerId } from './ids.ts'
import type { HardStatePatch, JournalClass, LogHardState } from './log-types.ts'
import type { Fact } from './membership/types.ts'
import type { MeshMessage } from './messages.ts'
import type { Command, CommandResult, MoveCommand } from './registry/types.ts'
import type { WarningCode } from './warning-codes.ts'

export type StoreEffect =
  | { readonly type: 'createLog'; readonly op: number }
  | { readonly type: 'append'; readonly op: number; readonly log: LogKey; readonly block: Uint8Array }
  | {
      readonly type: 'ingest'
      readonly op: number
      readonly log: LogKey
      readonly proofs: readonly Uint8Array[]
      readonly overwrites: boolean
    }
  | {
      readonly type: 'prove'
      readonly op: number
      readonly log: LogKey
      readonly from: number
      readonly to: number
      readonly maxBytes: number
    }
  | {
      readonly type: 'read'
      readonly op: number
      readonly log: LogKey
      readonly from: number
      readonly to: number
    }
  | {
      readonly type: 'verify'
      readonly op: number
      readonly log: LogKey
      readonly proofs: readonly Uint8Array[]
    }
  | { readonly type: 'hash'; readonly op: number; readonly log: LogKey; readonly length: number }
  | { readonly type: 'sync'; readonly op: number }
  | { readonly type: 'persist'; readonly op: number; readonly patch: HardStatePatch }
  /** `retired`: the log was in use, so its blocks are a part of the past, which the driver may retain first. */
  | { readonly type: 'drop'; readonly op: number; readonly log: LogKey; readonly retired?: LogHardState }

/**
 * The results of store operations, by type of effect. Wrong proofs result in null. If a block is damaged, `prove` and
 * `read` result in an empty list.
 */
export interface StoreResults {
  createLog: LogKey
  append: { readonly length: number; readonly proof: Uint8Array }
  ingest: number | null
  prove: readonly Uint8Array[]
  read: readonly Uint8Array[]
  verify: readonly { readonly blockNumber: number; readonly block: Uint8Array }[] | null
  hash: string
  sync: undefined
  persist: undefined
  drop: undefined
}

/** An event for operators. */
export type MeshEvent =
  | { readonly kind: 'head'; readonly peer: PeerId; readonly term: number }
  | {
      readonly kind: 'peer'
      readonly peer: PeerId
      readonly boot: BootId
      readonly before: string
      readonly after: string
    }
  | { readonly kind: 'fenced'; readonly old: BootId; readonly boot: BootId }
  | { readonly kind: 'recovering'; readonly boot: BootId; readonly cause: string }
  | { readonly kind: 'deed'; readonly by: PeerId; readonly command: Command }
  | { readonly kind: 'warning'; readonly code: WarningCode; readonly text: string }

export type Effect =
  | StoreEffect
  /** Sets the one timer, for the input `tick`. Replaces the earlier setting. */
  | { readonly type: 'setTimer'; readonly inMs: number }
  | { readonly type: 'send'; readonly to: PeerId; readonly message: MeshMessage }
  /** The route to that peer has changed, to a relay or back to the direct link. Unanswered messages may be lost. */
  | { readonly type: 'forwarding'; readonly peer: PeerId }
  /** A link through a holder has opened or closed (attached-links.ts). */
  | { readonly type: 'attachedLink'; readonly peer: PeerId; readonly isOpen: boolean }
  | { readonly type: 'publish'; readonly facts: readonly Fact[] }
  /** The link to that boot carries nothing, so it must be closed and replaced. */
  | { readonly type: 'relink'; readonly peer: PeerId; readonly boot: BootId }
  /** Find out whether the process of that boot still listens (`probed` in input.ts). */
  | { readonly type: 'probe'; readonly boot: BootId; readonly addresses: readonly string[] }
  | { readonly type: 'want'; readonly peers: ReadonlyMap<PeerId, readonly string[]> }
  /** The committed registry has changed in more than its poison checks. */
  | { readonly type: 'registry' }
  /** Closes the links to releases that do not know this mesh version [close-links-with-mark]. */
  | { readonly type: 'marked'; readonly version: number }
  | { readonly type: 'commandDone'; readonly token: number; readonly result: CommandResult }
  | { readonly type: 'rescued'; readonly token: number; readonly result: RescueResult }
  | {
      readonly type: 'journalOpened'
      readonly token: number
      readonly key: LogKey
      readonly class: JournalClass
    }
  | { readonly type: 'journalFailed'; readonly token: number; readonly why: string }
  | { readonly type: 'appended'; readonly token: number; readonly blockNumber: number }
  /** The block will never be acknowledged: its journal was closed without it. */
  | { readonly type: 'abandoned'; readonly token: number }
  | { readonly type: 'confirmed'; readonly token: number }
  /** Everything issued under `old` is void, and its open tokens get no answer. */
  | { readonly type: 'fenced'; readonly old: BootId; readonly boot: BootId }
  | { readonly type: 'rolled'; readonly from: LogKey }
  /** This store has sealed a journal, because the head recovers its writer. */
  | { readonly type: 'sealed'; readonly journal: LogKey }
  /** The head suggests to move a shard of this boot, unless the shard is busy. */
  | { readonly type: 'suggested'; readonly move: MoveCommand }
  | { readonly type: 'event'; readonly event: MeshEvent }
  /** The directory is a copy or a restored backup, and its original is running, or may be. */
  | { readonly type: 'storeForeign'; readonly detail: string }
  /** This peer's name, labels or classes exceed the registry's limits, or a class does not fit its type's shards. */
  | { readonly type: 'entryRefused'; readonly detail: string }
  | { readonly type: 'stopAnnounced' }
  /** This peer may stop. `isFinished`: its shards are handed over, or no peer remains to take them. */
  | { readonly type: 'leaveDone'; readonly isFinished: boolean }
