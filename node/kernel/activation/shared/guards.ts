// How a module refuses a change. A guard sees each change of an actor after its method has returned and before its record is
// written: those of calls, hooks, workflows, restores and transactions. If the guard throws, the method counts as having thrown.
//
//     guardOf: (info) => info.name !== 'Account' ? undefined : {
//       check({ after }) {
//         if (after && (after as AccountState).balance < 0) throw new BAD_INPUT('an account cannot be overdrawn')
//       },
//     }
//
// Some rules depend on other actors, as a unique index does. Then the guard returns a `KeyClaim`. The kernel takes the claim before
// the record, and the actor runs no other write meanwhile. guarded-changes.ts has the kernel's side.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { Patch } from '../../../../checkpoint/records/patches.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import type { Attribution } from '../../../api/running-call.ts'

/** Guards the actors of one class. */
export interface ChangeGuard {
  /** Throws to refuse the change. A change that has passed may still never be recorded. */
  check(change: ProposedChange): KeyClaim | undefined
  /** The log has just got these encoded patches, whether or not they were the `next` ones of a check. */
  recorded?(log: ActorLog, patches: Bytes): void
}

export interface ProposedChange {
  readonly actor: ActorKey
  /** Undefined if the actor does not exist. `unreadable`: its state is for another version of the class. */
  readonly before: object | 'unreadable' | undefined
  /** Undefined if a transaction deletes the actor. Other deletions are not checked. Valid only during the check. */
  readonly after: object | undefined
  /** For `runAppCode`, if the guard runs code of the app [culprit-ends-one-host]. */
  readonly attribution: Attribution
  /** The change of `onActivate` or `onDeactivate`. Refusing it can keep the actor from starting. */
  readonly isOfHook?: boolean
  /** Gets the milliseconds that the change is going to cost elsewhere, which count against its caller. */
  readonly onCost?: ((ms: number) => void) | undefined
  /** Set if these patches are the log's next change. `patch` is their decoded form. */
  readonly next?:
    | { readonly log: ActorLog; readonly patches: Bytes; readonly patch: Patch | undefined }
    | undefined
}

/** The keys that an actor has after a change, and that no other actor may have. */
export interface KeyClaim {
  /** Whether the change adds or removes a key. */
  readonly isChanged: boolean
  /** All keys, each as `<title of its rule> <key>`. A transaction fails if two of its participants have the same key. */
  keys(): readonly string[]
  /** Resolves when no other actor has the added keys, or can get them before the claim ends. Undefined if none is added. */
  take(claimant: Claimant): Promise<EndClaim> | undefined
}

export interface Claimant {
  readonly isWanted: () => boolean
  /** True if no caller could try again. The claim then waits even for obstacles that may last long. */
  readonly isPatient: boolean
  /** The change converts a state for a new class. It waits for no index that is not ready, because that may wait for the conversion. */
  readonly isConversion?: boolean
  /** Called if only the shard's next owner can make the claim. The move must not wait for it. */
  readonly awaitMove?: () => void
  /** The other actors, by name, whose keys the same transaction or restore changes. Their present keys are no obstacle. */
  readonly partners?: readonly string[] | undefined
  /** How long the claim waits for a rival, in milliseconds. Default: as long as `isWanted` is true. */
  readonly rivalMs?: number
}

/** Call this when `log` has the change, or never will. The claim lasts until all records of `log` so far are durable. */
export type EndClaim = (log: ActorLog | undefined) => void
