// The first phase of the commit. It runs at the primary: the actor whose record will be the decision.
//
// - [validate-after-prepare] What was only read is validated and unlocked after all writers have prepared. A prepared writer
//   answers no read. Otherwise somebody could change what the transaction has read, and then still see an old state of
//   what it writes.
// - [lock-orders-queries] Whoever gets a lock after this transaction finds its rows in all indexes. A post reads its author,
//   and the author's deletion then looks for all posts. So before such a lock ends, each changed actor with an index has a
//   prepared entry, for which its rows and its state in a page wait. That includes the primary, which otherwise needs none.

import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { invariant, must } from '../../../mesh/invariant.ts'
import { CodedError, MeshError } from '../../api/errors.ts'
import {
  type CommitVote,
  NO,
  type Participant,
  type TransactionStep,
} from '../messages/transaction-frames.ts'
import { type AttemptFailure, CONFLICT, fatal, type TransactionCalls } from './calls.ts'
import { limitOf } from './limits.ts'
import type { Steps } from './steps.ts'

/** The reasons for which a participant refuses a change. After any other error, the attempt is repeated. */
const OBJECTIONS: ReadonlySet<string> = new Set([
  'TAKEN',
  'DISK_FULL',
  'ARCHIVE_TAKEN_OVER',
  'INDEX_NOT_READY',
  'BAD_INPUT',
])

export const isWriter = ({ writes }: Participant): boolean => writes > 0

export class Voting {
  readonly #steps: Steps
  readonly #attempt: string
  readonly #calls: TransactionCalls
  readonly #all: readonly Participant[]
  /** Undefined if nothing is to be written. */
  readonly #primary: ActorKey | undefined
  readonly #deadline: number

  constructor(steps: Steps, calls: TransactionCalls, primary?: ActorKey) {
    const { name, participants } = calls
    this.#calls = calls
    this.#steps = steps
    this.#attempt = name
    this.#all = [...participants.values()]
    this.#primary = primary
    this.#deadline = steps.clock.now() + limitOf(calls.attempt)
  }

  /** The participants that have to vote. The primary checks its own lock, so it votes only if it was found absent. */
  get #others(): readonly Participant[] {
    return this.#all.filter(({ actor, found }) => actor !== this.#primary || found === 'absent')
  }

  /** The participants that prepare, and then wait for the primary's decision. */
  get writers(): readonly Participant[] {
    return this.#others.filter(isWriter)
  }

  /** Whether the attempt has read a range, or an actor that it does not write. */
  get hasRead(): boolean {
    return this.#calls.ranges.length > 0 || !this.#others.every(isWriter)
  }

  /** Resolves with undefined if the attempt holds all unique values that it adds. */
  async claim(): Promise<AttemptFailure | undefined> {
    const failure = await this.#claim()
    return failure?.setback === 'error' ? this.refuse(failure.error) : failure
  }

  /** Resolves with undefined if the primary may commit. `isIndexed`: a query can show the primary's own change. */
  async prepare(isIndexed: boolean): Promise<AttemptFailure | undefined> {
    const [attempt, primary] = [this.#attempt, must(this.#primary, 'the primary of a commit')]
    const { hasRead } = this // [lock-orders-queries], [ranges-validate-after-prepare]
    const writers = (isIndexed && hasRead ? this.#all : this.#others).filter(isWriter)
    const failure = failureIn(
      await this.#ask(writers, (seen) => ({ kind: 'prepare', attempt, primary, ...seen })),
    )
    if (failure?.setback === 'error') return this.refuse(failure.error)
    return failure ?? this.validateReads() // [validate-after-prepare]
  }

  validateReads(): Promise<AttemptFailure | undefined> {
    return this.#validate(this.#others.filter((each) => !isWriter(each)))
  }

  /** Tells the writers that the primary will not commit. Nothing else ends their prepared entries [prepared-never-expires]. */
  abort(): void {
    invariant(this.#primary !== undefined, 'only the primary aborts prepared changes')
    for (const { actor } of this.writers) this.#steps.tell(actor, 'abort', this.#attempt)
  }

  /** For an attempt without a change. Resolves with undefined if all that it has read still holds. */
  validate(): Promise<AttemptFailure | undefined> {
    return this.#validate(this.#others)
  }

  /** Fails with `error` only if the reads still hold: after a lost lock, the code may have seen an impossible mix of states. */
  async refuse(error: unknown): Promise<AttemptFailure> {
    return (await this.validate()) ?? fatal(error)
  }

  async #validate(some: readonly Participant[]): Promise<AttemptFailure | undefined> {
    const votes = this.#ask(some, (seen) => ({ kind: 'validate', attempt: this.#attempt, ...seen }))
    const phantom = this.#calls.ranges.length === 0 ? undefined : await this.#validateRanges()
    return failureIn(await votes) ?? phantom
  }

  async #validateRanges(): Promise<AttemptFailure | undefined> {
    const { attempt, ranges } = this.#calls
    const leftMs = this.#deadline - this.#steps.clock.now()
    return this.#steps.validateRanges(attempt, ranges, leftMs).then(
      (isValid) => (isValid ? undefined : { setback: 'phantom' }),
      () => CONFLICT,
    )
  }

  /** Each claim ignores its `partners`, so that two actors can swap unique values. So the claimed keys are compared here. */
  async #claim(): Promise<AttemptFailure | undefined> {
    const claimants = this.#all.filter(({ changesKeys }) => changesKeys)
    const partners = claimants.map(({ actor }) => actor)
    const votes = await this.#ask(claimants, (seen) => ({
      kind: 'claim',
      attempt: this.#attempt,
      partners,
      ...seen,
    }))
    const holders = new Map<string, ActorKey>()
    for (const [n, { keys = [] }] of votes.entries())
      for (const key of keys) {
        const [actor, other] = [must(partners[n], 'the actor of a vote'), holders.get(key)]
        if (other !== undefined) return fatal(takenTwice(other, actor, key.slice(0, key.indexOf(' '))))
        holders.set(key, actor)
      }
    return failureIn(votes)
  }

  #ask(
    some: readonly Participant[],
    step: (seen: Pick<Participant, 'token' | 'writes'>) => TransactionStep,
  ): Promise<readonly CastVote[]> {
    const leftMs = this.#deadline - this.#steps.clock.now()
    return Promise.all(
      some.map(({ actor, token, writes }) =>
        this.#steps.ask(actor, step({ token, writes }), leftMs).catch((error: unknown) => ({
          ...NO,
          failure:
            error instanceof CodedError && OBJECTIONS.has(error.code)
              ? fatal(error)
              : { ...CONFLICT, obstacle: actor },
        })),
      ),
    )
  }
}

type CastVote = CommitVote & { readonly failure?: AttemptFailure }

function failureIn(votes: readonly CastVote[]): AttemptFailure | undefined {
  const against = votes.find(({ is }) => is !== 'yes')
  return against && (against.failure ?? CONFLICT)
}

const takenTwice = (one: ActorKey, other: ActorKey, title: string): Error =>
  new MeshError(
    'TAKEN',
    `the transaction gives ${one} and another ${typeOfActor(other)} the same value in ${title}, so nothing was changed. Choose another value`,
    { index: title.slice(title.lastIndexOf('.') + 1) },
  )
