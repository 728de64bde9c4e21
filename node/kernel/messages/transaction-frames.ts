// What peers tell each other about transactions. transaction/coordinator.ts has the protocol.

import {
  amount,
  bytes,
  count,
  flag,
  list,
  object,
  oneOf,
  optional,
  text,
  variants,
} from '../../../checkpoint/shapes.ts'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import { requestType } from '../../driver/mesh-handle.ts'

/** One attempt at a transaction, as its calls carry it. */
export interface TransactionAttempt {
  /** The boot of the coordinator, and the attempt's number there. Together they identify the attempt. */
  readonly by: BootId
  readonly n: number
  /** When the transaction began, in wall-clock milliseconds, and the number of its first attempt. The older wins a lock. */
  readonly since: number
  readonly first: number
  /** The time for the attempt's code, and again for its votes. Missing in the first attempt [attempts-get-longer]. */
  readonly limitMs?: number | undefined
  /** The transaction has used up half of its caller's time, and counts as younger than all that have not [late-gives-way]. */
  readonly isLate?: true | undefined
  /** The actor whose method is the transaction. Missing if the transaction is a function of the app. */
  readonly root?: ActorKey | undefined
  /** The name of that method, for diagnostics. */
  readonly method?: string | undefined
  readonly isReadOnly?: true | undefined
  /** The call asks for the attempt's first lock, so aborting the attempt would end no deadlock. */
  readonly holdsNothing?: true | undefined
  /** The actors that the attempt has changed so far, as far as the caller knows. */
  readonly writers: readonly ActorKey[]
}

export const nameOfAttempt = ({ by, n }: Pick<TransactionAttempt, 'by' | 'n'>): string =>
  `transaction ${n} ${by}`

/** Negative if `a` is the older transaction. */
export const compareAges = (a: TransactionAttempt, b: TransactionAttempt): number =>
  Number(a.isLate ?? false) - Number(b.isLate ?? false) ||
  a.since - b.since ||
  a.first - b.first ||
  (a.by < b.by ? -1 : Number(a.by > b.by))

/** An actor that has answered a call of the attempt. */
export interface Participant {
  readonly actor: ActorKey
  /** `absent`: the actor does not exist, so nothing is locked. `provisional`: it is locked, and did not exist before. */
  readonly found: 'present' | 'provisional' | 'absent'
  /** Names the lock, or the record by which the actor is absent. If it changes, the attempt has seen two states. */
  readonly token: string
  /** How many calls of the attempt have changed the actor. */
  readonly writes: number
  /** Those calls have added or removed keys of a claim (activation/shared/guards.ts). */
  readonly changesKeys?: true | undefined
}

/**
 * Why an attempt cannot commit. `wounded`: an older transaction needs one of its locks. `conflict`: it has lost a lock, or given
 * way. `phantom`: a row has moved in a range that it has read. These three lead to another attempt, and `expired` may.
 */
export type AbortReason = 'wounded' | 'conflict' | 'phantom' | 'expired' | 'error'

/** Comes with the answer to a call of a transaction, for that call and all below it. */
export interface ParticipantReport {
  readonly participants: readonly Participant[]
  /** The ranges that these calls have read (transaction/ranges.ts). */
  readonly ranges?: readonly Uint8Array[] | undefined
  /** How long these calls took, without waiting for locks and hosts. */
  readonly workMs: number
  readonly setback?: AbortReason | undefined
  /** The actor for whose lock these calls have waited in vain. */
  readonly obstacle?: ActorKey | undefined
  /** The target of a write that one of these calls has made through the node [write-beside-forbids-retry]. */
  readonly writtenBeside?: string | undefined
}

type ParticipantVersion = Pick<Participant, 'token' | 'writes'>

/** The argument of the system call `#step`, which does not queue in the actor's mailbox. */
export type TransactionStep = { readonly attempt: string } & (
  | { readonly kind: 'rows'; readonly table: Uint8Array }
  /** `partners`: the other participants that change keys. */
  | ({ readonly kind: 'claim'; readonly partners: readonly ActorKey[] } & ParticipantVersion)
  /** `primary`: the actor whose log will have the decision. */
  | ({ readonly kind: 'prepare'; readonly primary: ActorKey } & ParticipantVersion)
  /** Asks whether the attempt's view of the actor has held until now, and unlocks the actor without a change. */
  | ({ readonly kind: 'validate' } & ParticipantVersion)
  /** Unlocks the actor, unless it is prepared. Any peer may send this, at any time. */
  | { readonly kind: 'unlock' }
  /** Only from the primary. `stamp`: the stamp of its decision. */
  | { readonly kind: 'commit'; readonly stamp: number }
  | { readonly kind: 'abort' }
  /** Asks the primary whether the attempt has committed. */
  | { readonly kind: 'outcome' }
)

export interface CommitVote {
  /** `open`: only for `outcome`, while the primary may still commit. */
  readonly is: 'yes' | 'no' | 'open'
  /** For `outcome`, if the attempt has committed: the stamp of the decision. */
  readonly stamp?: number | undefined
  /** For `claim`: all keys that the actor will have, each after the title of its rule. */
  readonly keys?: readonly string[] | undefined
  /** For `rows`: the actor's rows in the `table` after the attempt's changes. Missing if its stored rows still hold. */
  readonly rows?: Uint8Array | undefined
}

export const YES: CommitVote = { is: 'yes' }
export const NO: CommitVote = { is: 'no' }

const name = text()
const actor = text<ActorKey>()
const yes = optional(oneOf(true))
const seen = { attempt: name, token: name, writes: count }

export const attempt = object<TransactionAttempt>({
  by: text<BootId>(),
  n: count,
  since: count,
  first: count,
  limitMs: optional(count),
  isLate: yes,
  root: optional(actor),
  method: optional(name),
  isReadOnly: yes,
  holdsNothing: yes,
  writers: list(actor),
})

export const report = object<ParticipantReport>({
  participants: list(
    object<Participant>({
      actor,
      found: oneOf('present', 'provisional', 'absent'),
      token: name,
      writes: count,
      changesKeys: yes,
    }),
  ),
  ranges: optional(list(bytes)),
  workMs: amount(),
  setback: optional(oneOf('wounded', 'conflict', 'phantom', 'expired', 'error')),
  obstacle: optional(actor),
  writtenBeside: optional(name),
})

export const step = variants<TransactionStep, 'kind'>('kind', {
  rows: { attempt: name, table: bytes },
  claim: { ...seen, partners: list(actor) },
  prepare: { ...seen, primary: actor },
  validate: seen,
  unlock: { attempt: name },
  commit: { attempt: name, stamp: count },
  abort: { attempt: name },
  outcome: { attempt: name },
})

export const vote = object<CommitVote>({
  is: oneOf('yes', 'no', 'open'),
  stamp: optional(count),
  keys: optional(list(name)),
  rows: optional(bytes),
})

/** Asks a coordinator whether its attempt still needs its locks. `wound`: an older transaction waits for one of them. */
export const IS_RUNNING = requestType(
  'transaction',
  object<{ readonly attempt: string; readonly wound: boolean }>({ attempt: name, wound: flag }),
  flag,
)
