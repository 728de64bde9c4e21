// The second phase of a commit, at one actor (transaction/coordinator.ts). A primary tells its participants of its decisions,
// and a prepared participant that hears nothing asks. Both need only the log. So a transaction ends although an actor
// cannot start, for example because a new release cannot use its state. If the primary has no host at all, as after the rollback
// of the release that brought its class, the participant reads the primary's log itself.
//
// - [commit-after-decision] Nobody hears of a decision before its record is durable.
// - [abort-is-presumed] A primary that has neither the decision nor the open branch says that the attempt was aborted.
//   It first makes sure that it is still the owner: its successor may have committed.
// - [ownerless-log-is-final] The log of a primary without an owner says the outcome, if the registry was read after the
//   prepare. The attempt's lock has then ended with the last owner, whose records all lie within the shard's segments. An
//   older registry may be from before the owner that has committed.
// - [decision-stays-until-applied] A decision is forgotten only when all participants have applied it durably. Until then,
//   its call is not answered, and its actor neither sleeps nor gets a tombstone.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import type { Decision, PreparedEntry } from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { failIfBug, must, type Stoppable } from '../../../../mesh/invariant.ts'
import { outside } from '../../../api/running-call.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { Backoff, sleep } from '../../../ports/timing.ts'
import { type Answer, type CallFrame, errorAnswer } from '../../messages/frames.ts'
import { type CommitVote, NO, step, type TransactionStep, YES } from '../../messages/transaction-frames.ts'
import { newestOf, restore } from '../../storage/read/restore.ts'
import { OUTCOME_MS } from '../../transaction/limits.ts'
import { withLink } from '../../transaction/links.ts'
import { MOVING } from '../calls/pending-calls.ts'
import { absenceOf } from '../log/absent.ts'
import type { ActivationLog } from '../log/activation-log.ts'
import type { HostServices } from '../shared/services.ts'
import type { Branch } from './branch.ts'

/** The pauses between attempts to reach a primary or a participant. Usually the decision comes before the first pause is over. */
const ASK_FIRST_MS = 100
const ASK_MOST_MS = 1000

/** A `delivered` record is written after this long at most. Without it, the next owner would tell the participants again. */
const FORGET_MS = 1000

const WRITING_STEPS: ReadonlySet<TransactionStep['kind']> = new Set(['prepare', 'commit', 'abort', 'unlock'])

/** Finds out whether a prepared attempt has committed. Rejects if neither its primary nor the primary's log can be reached. */
export async function outcomeOf(
  services: HostServices,
  { primary, attempt }: PreparedEntry,
): Promise<CommitVote> {
  const { mesh, reader, coordinator } = services
  if (registryOf(mesh).shards.of(primary)?.owner === null) {
    await mesh.catchUp(OUTCOME_MS) // [ownerless-log-is-final]
    const shard = registryOf(mesh).shards.of(primary)
    if (shard?.owner === null) {
      const newest = await newestOf(reader, primary, shard.segments, shard)
      return outcomeIn(newest && (await restore(services, primary, newest)), attempt)
    }
  }
  return coordinator.steps.ask(primary, { kind: 'outcome', attempt }, OUTCOME_MS)
}

function outcomeIn(primary: Pick<ActorLog, 'taskQueue'> | undefined, attempt: string): CommitVote {
  const decision = primary?.taskQueue.decisions.find((each) => each.attempt === attempt)
  return decision ? { ...YES, stamp: decision.stamp } : NO
}

export interface OutcomesOwner extends Stoppable {
  readonly log: ActivationLog
  readonly branch: Branch | undefined
  readonly isLeaving: boolean
}

type OutcomeInDoubt = PromiseWithResolvers<void> & { timer?: { cancel(): void } }

export class Outcomes {
  readonly #owner: OutcomesOwner
  readonly #services: HostServices
  /** The decisions that are being delivered, by the sequence number of their record. */
  readonly #deliveries = new Map<number, Promise<void>>()
  /** Defined while this participant is in doubt, and asks the primary. */
  #doubt: OutcomeInDoubt | undefined

  constructor(owner: OutcomesOwner, services: HostServices) {
    this.#owner = owner
    this.#services = services
  }

  /** True once nothing may be written: the actor leaves, and no branch holds up its move. */
  get #isOver(): boolean {
    return this.#owner.isLeaving && this.#owner.branch === undefined
  }

  async answer({ args }: CallFrame): Promise<Answer> {
    const { log } = this.#owner
    let asked: TransactionStep | undefined
    try {
      if (!log.isLoaded && !this.#isOver) await log.load()
      if (this.#isOver) return MOVING
      asked = step(decode(args))
      return { kind: 'result', result: encode(await this.#vote(asked)) }
    } catch (error) {
      // Only these steps write, and may be half done. They run the app's index functions, whose errors come back as values.
      // The other steps can throw anything, because they read a peer's bytes or run other code of the app.
      if (asked && WRITING_STEPS.has(asked.kind)) failIfBug(error, this.#owner)
      return this.#owner.isLeaving ? MOVING : errorAnswer(error)
    }
  }

  async #vote(asked: TransactionStep): Promise<CommitVote> {
    const { log } = this.#owner
    const { attempt, kind } = asked
    const branch = this.#owner.branch?.name === attempt ? this.#owner.branch : undefined
    const taskQueue = log.now?.taskQueue
    if (kind === 'outcome') {
      if (branch !== undefined) return { is: 'open' }
      const outcome = outcomeIn(log.now, attempt)
      await log.confirmed() // [commit-after-decision], [abort-is-presumed]
      return outcome
    }
    if (kind === 'commit' || kind === 'abort' || kind === 'unlock') {
      const isPrepared = kind !== 'unlock' && taskQueue?.prepared?.attempt === attempt
      if (isPrepared) this.#resolve(asked.kind === 'commit' ? asked.stamp : undefined)
      else branch?.abortUnlessPrepared()
      // Confirm ownership even with nothing to apply: a deposed owner may lack the prepared entry [decision-stays-until-applied].
      if (kind === 'commit')
        await (isPrepared ? log.existing.whenDurable(log.existing.sequence) : log.confirmed())
      return YES
    }
    if (branch !== undefined) return branch.vote(asked)
    if (kind !== 'validate' || log.living !== undefined || asked.token !== absenceOf(log.now)) return NO
    await log.confirmed()
    return YES
  }

  // As a participant

  /** Resolves when the prepared entry is applied or dropped; rejects if the actor leaves. `isFresh`: ask only after a pause. */
  resolved(isFresh = false): Promise<void> {
    const prepared = this.#owner.log.now?.taskQueue.prepared
    if (prepared === undefined) return Promise.resolve()
    if (this.#doubt !== undefined) return this.#doubt.promise
    const { clock } = this.#services
    const doubt: OutcomeInDoubt = Promise.withResolvers<void>()
    const pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS)
    const ask = async (): Promise<void> => {
      const vote = await outcomeOf(this.#services, prepared).catch(() => undefined)
      if (this.#doubt !== doubt) return
      if (this.#isOver) doubt.reject(new Error(`${this.#owner.log.entry.key} is moving`))
      else if (vote !== undefined && vote.is !== 'open')
        this.#resolve(vote.is === 'yes' ? (vote.stamp ?? 0) : undefined)
      else askIn(pause.next()) // [prepared-never-expires]
    }
    const giveUp = (error: unknown): void => {
      failIfBug(error, this.#owner) // Nobody would ask again, and the actor would stay locked.
      doubt.reject(error)
    }
    const askIn = (ms: number): void => {
      doubt.timer = clock.setTimer(ms, () => outside(() => void ask().catch(giveUp)))
    }
    doubt.promise.catch(() => {}) // Often nobody awaits the promise, and its rejection must not go unhandled.
    this.#doubt = doubt
    askIn(isFresh ? pause.next() : 0)
    return doubt.promise
  }

  /** Applies or drops the prepared entry. `stamp`: the commit stamp, or undefined if the attempt was aborted. */
  #resolve(stamp: number | undefined): void {
    const isCommitted = stamp !== undefined
    const { branch } = this.#owner
    const log = this.#owner.log.existing
    const { patches, tasks, method, primary } = must(log.taskQueue.prepared, 'the prepared change')
    const [{ observers }, { key }] = [this.#services, this.#owner.log.entry]
    if (isCommitted)
      for (const observer of observers.ofCommits) observer.committing(key, stamp, branch && log)
    if (branch !== undefined) branch[isCommitted ? 'commit' : 'abort']()
    else if (!isCommitted) log.commit(undefined, undefined, [['resolved']], false, '#transaction abort')
    else {
      if (log.absence === 'provisional') log.create()
      const label = withLink(`#transaction ${method}`, primary)
      log.commit(patches, undefined, [['resolved'], ...tasks], false, label)
      observers.tell(key, 'hostingChanged') // The transaction may have created the actor.
      observers.tell(key, 'invalidated')
    }
    this.preparedChanged()
  }

  preparedChanged(): void {
    if (this.#owner.log.now?.taskQueue.prepared) return void this.resolved(true)
    this.#doubt?.timer?.cancel()
    this.#doubt?.resolve()
    this.#doubt = undefined
  }

  // As a primary

  /** Resolves when the decision in `record` (default: all) is applied everywhere. Never if the actor leaves first. */
  async delivered(record?: number): Promise<void> {
    const log = this.#owner.log.now
    const meant = log?.taskQueue.decisions.filter(({ sequence }) => sequence === (record ?? sequence)) ?? []
    for (const each of meant)
      if (!this.#deliveries.has(each.sequence))
        this.#deliveries.set(
          each.sequence,
          outside(() => this.#deliver(this.#owner.log.existing, each)).catch((error: unknown) => {
            failIfBug(error, this.#owner) // Otherwise the actor has left, and its next owner tells the participants.
            return new Promise<void>(() => {})
          }),
        )
    await Promise.all(meant.map(({ sequence }) => this.#deliveries.get(sequence)))
  }

  async #deliver(log: ActorLog, { sequence, attempt, participants, stamp }: Decision): Promise<void> {
    const { clock, coordinator } = this.#services
    const tell = async (actor: ActorKey): Promise<void> => {
      const asked = () => coordinator.steps.ask(actor, { kind: 'commit', attempt, stamp }, OUTCOME_MS)
      for (const pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS); !(await asked().catch(() => false));) {
        await sleep(clock, pause.next())
        await log.whenDurable(sequence) // Rejects once the shard is gone, which ends the loop.
      }
    }
    await log.whenDurable(sequence) // [commit-after-decision]
    await Promise.all(participants.map(tell)) // [decision-stays-until-applied]
    if (this.#owner.isLeaving) return // The next owner tells the participants again.
    // Nobody waits for this record, so it is deferred, and shares a block with the next record.
    log.commit(undefined, undefined, [['delivered', sequence]], true, '#transaction delivered')
    const written = log.sequence
    clock.setTimer(FORGET_MS, () => log.whenDurable(written).catch(() => {}))
    this.#deliveries.delete(sequence)
  }
}
