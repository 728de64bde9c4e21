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

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import type { Decision, PreparedEntry } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { outside } from '../../api/running-call.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import { type Answer, type CallFrame, errorAnswer } from '../messages/frames.ts'
import { NO, type Step, step, type Vote, YES } from '../messages/transaction-frames.ts'
import { newestOf, restore } from '../storage/read/restore.ts'
import { VOTING_MS } from '../transaction/limits.ts'
import type { ActivationLog } from './activation-log.ts'
import type { Branch } from './branch.ts'
import { MOVING } from './pending-calls.ts'
import type { HostServices } from './services.ts'

/** Usually the decision comes long before the first question. */
const ASK_FIRST_MS = 100
const ASK_MOST_MS = 1000

/** Until a delivered decision is out of the records, the next owner would start the actor and tell its participants again. */
const FORGET_MS = 1000

/** Changes whenever the name gets another actor, or loses it. */
export const absenceOf = (log: ActorLog | undefined): string => `${log?.incarnation ?? 0} ${log?.absence}`

/** What has become of the attempt. Rejects if neither its primary nor the primary's log can be reached. */
export async function outcomeOf(services: HostServices, { primary, attempt }: PreparedEntry): Promise<Vote> {
  const { mesh, reader, coordinator } = services
  if (mesh.registry!.shards.of(primary)?.owner === null) {
    await mesh.catchUp(VOTING_MS) // [ownerless-log-is-final]
    const shard = mesh.registry!.shards.of(primary)
    if (shard?.owner === null) {
      const newest = await newestOf(reader, primary, shard.segments, shard)
      return outcomeIn(newest && (await restore(services, primary, newest)), attempt)
    }
  }
  return coordinator.steps.ask(primary, { kind: 'outcome', attempt }, VOTING_MS)
}

function outcomeIn(primary: Pick<ActorLog, 'taskQueue'> | undefined, attempt: string): Vote {
  const decision = primary?.taskQueue.decisions.find((each) => each.attempt === attempt)
  return decision ? { ...YES, stamp: decision.stamp } : NO
}

export interface OutcomesOwner {
  readonly log: ActivationLog
  readonly branch: Branch | undefined
  readonly isLeaving: boolean
}

type Doubt = PromiseWithResolvers<void> & { timer?: { cancel(): void } }

export class Outcomes {
  readonly #owner: OutcomesOwner
  readonly #services: HostServices
  /** By the sequence number of their record. */
  readonly #deliveries = new Map<number, Promise<void>>()
  /** Defined while the primary is being asked. */
  #doubt: Doubt | undefined

  constructor(owner: OutcomesOwner, services: HostServices) {
    this.#owner = owner
    this.#services = services
  }

  /** Nothing may be written any more, except by a branch for which the move waits. */
  get #isOver(): boolean {
    return this.#owner.isLeaving && this.#owner.branch === undefined
  }

  async answer({ args }: CallFrame): Promise<Answer> {
    const { log } = this.#owner
    try {
      if (!log.isLoaded && !this.#isOver) await log.load()
      return this.#isOver ? MOVING : { kind: 'result', result: encode(await this.#vote(step(decode(args)))) }
    } catch (error) {
      return this.#owner.isLeaving ? MOVING : errorAnswer(error)
    }
  }

  async #vote(asked: Step): Promise<Vote> {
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
      // A deposed owner may never have seen the prepared entry [decision-stays-until-applied].
      if (kind === 'commit') await (isPrepared ? log.now!.whenDurable(log.now!.sequence) : log.confirmed())
      return YES
    }
    if (branch !== undefined) return branch.vote(asked)
    if (kind !== 'validate' || log.living !== undefined || asked.token !== absenceOf(log.now)) return NO
    await log.confirmed()
    return YES
  }

  // As a participant

  /** Resolves when the prepared entry is applied or dropped. `isFresh`: it was just written. Rejects if the actor leaves. */
  resolved(isFresh = false): Promise<void> {
    const prepared = this.#owner.log.now?.taskQueue.prepared
    if (prepared === undefined) return Promise.resolve()
    if (this.#doubt !== undefined) return this.#doubt.promise
    const { clock } = this.#services
    const doubt: Doubt = Promise.withResolvers<void>()
    const pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS)
    const ask = async (): Promise<void> => {
      const vote = await outcomeOf(this.#services, prepared).catch(() => undefined)
      if (this.#doubt !== doubt) return
      if (this.#isOver) doubt.reject(new Error(`${this.#owner.log.entry.key} is moving`))
      else if (vote !== undefined && vote.is !== 'open')
        this.#resolve(vote.is === 'yes' ? (vote.stamp ?? 0) : undefined)
      else askIn(pause.next()) // [prepared-never-expires]
    }
    const askIn = (ms: number): void => {
      doubt.timer = clock.setTimer(ms, () => outside(() => void ask().catch(doubt.reject)))
    }
    doubt.promise.catch(() => {}) // Often nobody waits.
    this.#doubt = doubt
    askIn(isFresh ? pause.next() : 0)
    return doubt.promise
  }

  /** `stamp`: that of the decision. Undefined if the attempt was aborted. */
  #resolve(stamp: number | undefined): void {
    const isCommitted = stamp !== undefined
    const { branch } = this.#owner
    const log = this.#owner.log.now!
    const { patches, tasks, method } = log.taskQueue.prepared!
    const [{ observers }, { key }] = [this.#services, this.#owner.log.entry]
    if (isCommitted)
      for (const observer of observers.ofCommits) observer.committing(key, stamp, branch && log)
    if (branch !== undefined) branch[isCommitted ? 'commit' : 'abort']()
    else if (!isCommitted) log.commit(undefined, undefined, [['resolved']], false, '#transaction abort')
    else {
      if (log.absence === 'provisional') log.create()
      log.commit(patches, undefined, [['resolved'], ...tasks], false, `#transaction ${method}`)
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

  /** Resolves when the decision in that record is applied everywhere, or all decisions are. Never if the actor leaves first. */
  async delivered(record?: number): Promise<void> {
    const log = this.#owner.log.now
    const meant = log?.taskQueue.decisions.filter(({ sequence }) => sequence === (record ?? sequence)) ?? []
    for (const each of meant)
      if (!this.#deliveries.has(each.sequence))
        this.#deliveries.set(
          each.sequence,
          outside(() => this.#deliver(log!, each)).catch(() => new Promise<void>(() => {})),
        )
    await Promise.all(meant.map(({ sequence }) => this.#deliveries.get(sequence)))
  }

  async #deliver(log: ActorLog, { sequence, attempt, participants, stamp }: Decision): Promise<void> {
    const { clock, coordinator } = this.#services
    const tell = async (actor: ActorKey): Promise<void> => {
      const asked = () => coordinator.steps.ask(actor, { kind: 'commit', attempt, stamp }, VOTING_MS)
      for (const pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS); !(await asked().catch(() => false)); ) {
        await sleep(clock, pause.next())
        await log.whenDurable(sequence) // It rejects once the shard is gone.
      }
    }
    await log.whenDurable(sequence) // [commit-after-decision]
    await Promise.all(participants.map(tell)) // [decision-stays-until-applied]
    if (this.#owner.isLeaving) return // The next owner tells them again.
    // Nobody waits for this record, so it shares the block of the next one.
    log.commit(undefined, undefined, [['delivered', sequence]], true, '#transaction delivered')
    const written = log.sequence
    clock.setTimer(FORGET_MS, () => log.whenDurable(written).catch(() => {}))
    this.#deliveries.delete(sequence)
  }
}
