// A stand-in answers the reads of an actor that does not exist (activation/log/absent.ts). It is an object of the class with the
// state from its constructor, served like any other, but never stored.
//
// - [stand-in-only-reads] A stand-in runs only reads, and no hook. So it has nothing to store.
// - [stand-in-expires] A stand-in ends shortly after its last call.
// - [reading-worker-stays] With `isolation`, a stand-in stays for the class's `idleMs` instead, because a worker is dear to start, and
//   may have loaded a model. The slots of workers bound their number: an idle stand-in ends when its slot is wanted.
// - [stand-in-yields-to-actor] Once the actor exists, running reads get `LAST_READS_MS` to end. Then they are retried at
//   the actor, because they may wait for a change, which a stand-in never sees.

import { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { CallTable } from '../../../checkpoint/records/call-table.ts'
import { decodeInitial } from '../../../checkpoint/records/large-value.ts'
import { isTaken } from '../../../checkpoint/records/records.ts'
import { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { Debounce } from '../../ports/timing.ts'
import { attach } from '../activation/calls/leases.ts'
import type { LiveActorInit } from '../activation/calls/live-actor-init.ts'
import { PendingCalls } from '../activation/calls/pending-calls.ts'
import { workerClaimant, workerReservation } from '../activation/calls/worker-claimant.ts'
import { LiveActor } from '../activation/life/live-actor.ts'
import { quarantinedError, START } from '../activation/poison/poison-checks.ts'
import { runMigrateWork } from '../activation/run/work-conversion.ts'
import { LAST_READS_MS } from '../activation/shared/drain.ts'
import { standInsLost } from '../call/call-errors.ts'
import { NO_ARGUMENTS } from '../call/target.ts'
import { ExecutorLost, versionOf, type WorkerClaimant } from '../execute/executor.ts'
import { explain } from '../execute/method-errors.ts'
import { type Answer, type CallFrame, errorAnswer, MOVED, type Reply } from '../messages/frames.ts'
import type { JournalSide } from '../storage/write/journal-writer.ts'
import { type ActorEntry, entryIn, NO_INCARNATION } from '../type/actor-entry.ts'
import { isReserved } from '../type/reserved.ts'
import { constructorArgumentsFor } from '../type/stored-work.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { HostParts } from './residents.ts'

/** The interval of the checks for [stand-in-expires] and [stand-in-yields-to-actor]. */
const LOOK_MS = 100
/** The same while no stand-in is in use [reading-worker-stays]. */
const IDLE_LOOK_MS = 1000

/** A read fails once it has lost this many stand-ins. It may be crashing their hosts, and there is no actor to quarantine. */
const MOST_LOST = 2

const CREATED = 'it was created while a stand-in answered for it'

/** A stand-in writes no record, so its journal does nothing [stand-in-only-reads]. */
const NO_JOURNAL: Pick<JournalSide, 'congested' | 'confirmLately' | 'mark'> = {
  congested: () => false,
  confirmLately: () => undefined,
  mark: () => {},
}

type StandInRequest = Pick<CallFrame, 'actor' | 'init'>

export class StandIns {
  readonly #init: HostParts
  /** An actor has one stand-in for each list of constructor arguments that its callers give. */
  readonly #all = new Map<ActorKey, StandIn[]>()
  readonly #look: Debounce
  readonly #idleLook: Debounce

  constructor(init: HostParts) {
    this.#init = init
    this.#look = new Debounce(init.clock, LOOK_MS, () => this.#lookAtAll())
    this.#idleLook = new Debounce(init.clock, IDLE_LOOK_MS, () => this.#lookAtAll())
  }

  get count(): number {
    return [...this.#all.values()].flat().length
  }

  /** The calls of the stand-ins of one actor. */
  pending(actor: ActorKey): readonly PendingCalls[] {
    return (this.#all.get(actor) ?? []).map(({ pending }) => pending)
  }

  /** The running reads of the app's classes. */
  reads(): readonly object[] {
    const ofApp = [...this.#all.values()].flat().filter(({ info }) => !isReserved(info.name))
    return ofApp.flatMap(({ pending }) => pending.running())
  }

  receive(frame: CallFrame, reply: Reply): void {
    const { actor: key, method, lost = 0 } = frame
    if (lost >= MOST_LOST)
      return reply(errorAnswer(standInsLost({ key }, method, 'its host or worker has ended')))
    if (this.#init.residents.shardOf(key) === undefined) return reply(MOVED)
    const standIn = this.#standInFor(frame)
    standIn.receive(frame, (answer) => reply(withAdvice(answer, standIn.info)))
  }

  /** Passes a stand-in that has started or failed to `work`, and keeps it meanwhile. */
  async use(wanted: StandInRequest, work: (standIn: StandIn) => Promise<void>): Promise<void> {
    await this.#standInFor(wanted).use(work)
  }

  stop(answer: Answer): void {
    this.#look.stop()
    this.#idleLook.stop()
    for (const standIn of [...this.#all.values()].flat()) standIn.end(answer)
    this.#all.clear()
  }

  #standInFor(wanted: StandInRequest): StandIn {
    this.#look.ask()
    return this.#find(wanted) ?? this.#make(wanted)
  }

  #find({ actor, init = NO_ARGUMENTS }: StandInRequest): StandIn | undefined {
    return this.#all.get(actor)?.find((each) => each.takesReads && Buffer.compare(each.init, init) === 0)
  }

  #make({ actor, init = NO_ARGUMENTS }: StandInRequest): StandIn {
    const { residents } = this.#init
    const info = residents.typeOf(actor)
    const entry = entryIn(must(residents.shardOf(actor), 'the shard of a stand-in'), actor, NO_INCARNATION)
    const standIn = new StandIn(entry, init, info, this.#init)
    this.#all.set(actor, [...(this.#all.get(actor) ?? []), standIn])
    return standIn
  }

  #lookAtAll(): void {
    let isAnyUrgent = false
    for (const [key, all] of this.#all) {
      for (const standIn of all) standIn.look()
      const left = all.filter(({ isOver }) => !isOver)
      isAnyUrgent ||= left.some((each) => !each.isIdle || !each.mayStay)
      if (left.length > 0) this.#all.set(key, left)
      else this.#all.delete(key) // [stand-in-expires]
    }
    if (isAnyUrgent) this.#look.ask()
    else if (this.#all.size > 0) this.#idleLook.ask()
  }
}

class StandIn {
  readonly entry: ActorEntry
  /** The encoded arguments of its constructor. */
  readonly init: Uint8Array
  readonly info: TypeInfo
  readonly pending: PendingCalls
  readonly #services: HostParts
  readonly #over = new AbortController()
  /** Resolves when the stand-in serves, or has failed to start. */
  readonly #started: Promise<void>
  /** The number of open calls of `use`. */
  #users = 0
  #live: LiveActor | undefined
  /** Since when the actor is known to exist. */
  #createdAt: number | undefined
  #hasGivenWay = false

  constructor(entry: ActorEntry, init: Uint8Array, info: TypeInfo, services: HostParts) {
    this.init = init
    this.entry = entry
    this.info = info
    this.#services = services
    this.pending = new PendingCalls(services, this)
    this.#started = Promise.resolve()
      .then(() => this.#startUnlessQuarantined())
      .catch((error: unknown) =>
        this.end(
          error instanceof ExecutorLost
            ? lost(error.message)
            : errorAnswer(explain(info, 'constructor', error)),
        ),
      )
  }

  get hasObject(): boolean {
    return this.#live !== undefined
  }
  get live(): LiveActor | undefined {
    return this.#live
  }
  /** The answer that the remaining calls got when the stand-in ended. Undefined until then. */
  get ending(): Answer | undefined {
    return this.#over.signal.reason
  }
  get isOver(): boolean {
    return this.#over.signal.aborted
  }

  get takesReads(): boolean {
    return !this.isOver && !this.#hasGivenWay
  }

  get isIdle(): boolean {
    return (
      this.pending.size === 0 && this.#users === 0 && !this.#live?.companions.some(({ isBusy }) => isBusy)
    )
  }

  /** [reading-worker-stays] */
  get mayStay(): boolean {
    return this.info.isolation !== undefined && this.hasObject && !this.#hasGivenWay && !this.#mayExist
  }

  /** A steady stream of reads would keep the worker for ever. So further reads get a new stand-in, and this one expires. */
  #giveWay(): boolean {
    const live = this.#live
    if (live !== undefined && this.isIdle) {
      this.end(lost('it has ended')) // [reading-worker-stays]
      return true
    }
    this.#hasGivenWay = live?.executor.isWanted === true && !live.isBusy && this.#users === 0 // [busy-actors-take-turns]
    return this.#hasGivenWay
  }

  receive(frame: CallFrame, reply: Reply): void {
    this.pending.touch()
    if (attach(this.pending, frame, reply)) return
    if (this.#live !== undefined) return this.#live.receive(frame, reply)
    const call = this.pending.add(frame, reply)
    if (call !== undefined) this.pending.queue(call)
  }

  async use(work: (standIn: StandIn) => Promise<void>): Promise<void> {
    this.#users++
    try {
      await this.#started
      await work(this)
    } finally {
      this.#users--
      this.pending.touch()
    }
  }

  look(): void {
    const { clock, limits } = this.#services
    const now = clock.now()
    const idleMs = this.mayStay ? (this.info.idleMs ?? limits.idleMs) || Number.POSITIVE_INFINITY : LOOK_MS
    if (this.isIdle && now - this.pending.usedAt >= idleMs) return this.end(lost('it has ended')) // [stand-in-expires]
    this.#createdAt = this.#mayExist ? (this.#createdAt ?? now) : undefined
    if (now - (this.#createdAt ?? now) < LAST_READS_MS) return
    this.#createdAt = undefined
    this.pending.interrupt(CREATED) // [stand-in-yields-to-actor]
  }

  end(answer: Answer): void {
    for (const call of this.pending.running()) call.cancellation.cancel()
    this.#over.abort(answer)
    this.#live?.abandon(answer)
    this.pending.answerAll(answer)
  }

  get #mayExist(): boolean {
    const { residents } = this.#services
    const { key, epoch } = this.entry
    return residents.shardOf(key)?.epoch !== epoch || isTaken(residents.inMemory(key)?.last)
  }

  /** The constructor may have crashed an earlier host, so it is checked like an actor's start [culprit-ends-one-host]. */
  async #startUnlessQuarantined(): Promise<void> {
    const { poisonChecks, turns } = this.#services
    // A stand-in needs no request to stop waiting [stand-in-expires].
    const claimant =
      this.info.isolation &&
      workerClaimant(
        this.pending,
        () => true,
        () => this.#giveWay(),
      )
    const start = () => turns.take(() => this.#start(claimant))
    if (poisonChecks.lostWith(this.entry, () => START) === 0) return start()
    const reserveWorker = workerReservation(this.#services, claimant, this.#over.signal)
    const endPoisonCheck = await poisonChecks.beginStart(this.entry, reserveWorker)
    if (endPoisonCheck === undefined) return this.end(errorAnswer(quarantinedError(this.entry, START)))
    try {
      await start()
    } finally {
      endPoisonCheck()
    }
  }

  async #start(claimant: WorkerClaimant | undefined): Promise<void> {
    const { entry, info, pending } = this
    const services = this.#services
    const { isGone, makeRef } = services
    const args = runMigrateWork(services, entry, { method: START.method }, () =>
      constructorArgumentsFor(info, this.init, makeRef),
    )
    const executor = await services.openExecutor({
      info,
      context: services.context({ ...entry, epoch: 0, restarts: 0 }, false),
      init: args,
      claimant,
      signal: this.#over.signal,
      lost: (_executor, cause) => this.end(lost(cause)),
      strayed: (error) => services.strayed(entry, error),
    })
    const log = new ActorLog(
      {
        state: decodeInitial(executor.initial, makeRef),
        calls: new CallTable(),
        taskQueue: new TaskQueue(services.sections),
        sequence: 0,
      },
      {
        life: { actor: entry.key, incarnation: entry.incarnation, epoch: entry.epoch },
        isGone,
        makeRef,
        mark: NO_JOURNAL.mark,
      },
    )
    await executor.begin(versionOf(log), true)
    if (this.isOver) return executor.end()
    const failed = (cause: string): void => this.end(lost(cause))
    const init: LiveActorInit = {
      entry,
      info,
      executor,
      log,
      journal: { ...NO_JOURNAL, confirm: () => services.journals.confirm(entry.options.class) },
      pending,
      services,
      restored: false,
      delegate: {
        administer: () => {},
        requeue: () => {},
        deleted: () => {},
        preparedChanged: () => {},
        delivered: async () => {},
      }, // [stand-in-only-reads]
      renew: () =>
        executor.renew(versionOf(log)).catch((error: unknown) => {
          failed('its object could not be made again')
          throw error
        }),
      lost: failed,
    }
    this.#live = new LiveActor(init, [])
    this.#live.serve()
  }
}

const lost = (why: string): Answer => ({ kind: 'lost', why })

/** Adds advice to a TypeError, which is all that a read gets if it needs a field that `onActivate` sets. */
function withAdvice(answer: Answer, { name, hooks }: TypeInfo): Answer {
  if (!('error' in answer) || answer.error?.name !== 'TypeError' || !hooks.has('onActivate')) return answer
  const advice = `This ${name} does not exist, so onActivate has not run. If the method needs that, create the actor first, or remove its read: true`
  return { ...answer, error: { ...answer.error, message: `${answer.error.message}. ${advice}` } }
}
