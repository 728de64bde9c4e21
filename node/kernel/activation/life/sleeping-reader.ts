// Answers the reads of a sleeping actor without waking it.
//
// A page shows one of a million accounts. An activation would replay the account's records, build a log, turns, an output gate
// and a task queue, and drop them all two seconds later. `balance()` needs only an object of the class, and the state.
//
// A reader has just those two, and handles just the plain case. Its calls stay in the mailbox until they are answered. So
// whenever something else happens (a write arrives, the method throws or waits, the state needs a conversion), an activation
// takes the mailbox over, and finds the calls in their order. The activation also inherits the object, and what the methods
// have done so far. So no method runs twice, and a cache in a `#private` field lasts from call to call.
//
// - [reader-yields-to-activation] A name has a reader or an activation, never both. Only an activation changes a state or
//   takes a transaction's lock. So a reader has the newest state, and that state is acknowledged [sleep-only-saved].
// - [reader-skips-no-work] An actor with any stored work but alarms is woken. That includes a prepared transaction
//   [reads-wait-for-outcome].

import { LARGE_PAYLOAD_BYTES } from '../../../../checkpoint/records/call-table.ts'
import { decodeUser } from '../../../../checkpoint/records/codec.ts'
import { decodeInitial } from '../../../../checkpoint/records/large-value.ts'
import type { ReplayedActor } from '../../../../checkpoint/records/replay.ts'
import { StateCopies } from '../../../../checkpoint/records/state-copies.ts'
import { TaskQueue } from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { must } from '../../../../mesh/invariant.ts'
import type { ShardEntry } from '../../../../mesh/registry/types.ts'
import { methodRan } from '../../../api/channels.ts'
import { outside } from '../../../api/running-call.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { billedTime } from '../../../ports/timing.ts'
import { tracing } from '../../../ports/tracing.ts'
import { mark } from '../../../scheduling/blocked-loop.ts'
import { NO_ARGUMENTS } from '../../call/target.ts'
import { needsSecondRun, withNewFields } from '../../draft/new-fields.ts'
import type { Executor, MethodOutcome, StateVersion } from '../../execute/executor.ts'
import type { Answer, CallFrame, Reply } from '../../messages/frames.ts'
import type { PassiveActor } from '../../storage/read/passive.ts'
import { type NewestRecords, restore } from '../../storage/read/restore.ts'
import { listsOf } from '../../task-queue/task-queue-draft.ts'
import { type ActorEntry, entryIn, NO_INCARNATION } from '../../type/actor-entry.ts'
import { isReserved } from '../../type/reserved.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import { rememberedAnswer, storedError } from '../answers/answered-calls.ts'
import { answerOfKey } from '../answers/keyed-calls.ts'
import { emittingBehind } from '../answers/output-gate.ts'
import { answerOfRead, callsOfRead } from '../answers/repeats.ts'
import type { IncomingCall, PendingCall } from '../calls/call.ts'
import { attach } from '../calls/leases.ts'
import { MOVING, PendingCalls } from '../calls/pending-calls.ts'
import type { Inheritance } from '../log/activation-log.ts'
import { workOf } from '../poison/poison-checks.ts'
import type { ActorModule } from '../run/actor-module.ts'
import { RunMeter } from '../run/measured.ts'
import { ifTooManyItems } from '../run/state-bound.ts'
import { isSend } from '../shared/callers.ts'
import type { HostServices } from '../shared/services.ts'

const NO_TASKS = new TaskQueue()

/** Whether a reader may take the call. All that depends on the stored actor is checked later. */
export function isForReader(frame: CallFrame, info: TypeInfo, shard: ShardEntry): boolean {
  if (!info.readOnly.has(frame.method) || info.transactions.has(frame.method)) return false
  // These classes would show the difference: they run code at a start or a stop, or have asked to stay awake.
  if (info.hooks.size > 0 || info.ownState || info.isolation || info.staysAwake || isReserved(info.name))
    return false
  const isStoredWork = frame.alarm || frame.resumes || isSend(frame.id)
  if (isStoredWork || frame.version !== undefined || frame.incarnation !== undefined) return false
  // After a crash, work needs poison checks (suspects.ts). A move has to drain the calls (drain.ts).
  return (
    !frame.system && !frame.transaction && !frame.lost && !shard.crashes && shard.status.kind === 'running'
  )
}

/** A nested call or a call with a key may have an answer in the actor's records, which a repeat has to get. */
const mayBeAnswered = ({ frame }: PendingCall): boolean => frame.id.path !== '' || frame.key !== undefined

/** What the readers of a host share. */
export interface ReaderDelegate {
  readonly services: HostServices
  readonly modules: readonly ActorModule[]
  /** Looks for the newest records, and passes them to `work` before anything else can write one. */
  find(
    reader: SleepingReader,
    work: (found: PassiveActor | NewestRecords | undefined) => Promise<void>,
  ): Promise<void>
  used(reader: SleepingReader): void
  /** Replaces the reader by an activation. */
  wake(reader: SleepingReader): void
  /** The reader has ended, or has left all to an activation. */
  gone(reader: SleepingReader): void
}

export class SleepingReader {
  readonly info: TypeInfo
  readonly pending: PendingCalls
  /** For `pending`: the calls in the mailbox have not been checked by a live actor [unchecked-may-have-run]. */
  readonly hasObject = false
  readonly entry: ActorEntry
  readonly shard: ActorKey
  readonly #delegate: ReaderDelegate
  readonly #estate: Inheritance
  /** Undefined if the state has come from the cache, without a replay. */
  #replayed: ReplayedActor | undefined
  #state: StateVersion | undefined
  #stage: 'new' | 'loading' | 'serving' | 'gone' = 'new'

  constructor(key: ActorKey, shard: ShardEntry, info: TypeInfo, delegate: ReaderDelegate) {
    this.entry = entryIn(shard, key, NO_INCARNATION)
    this.shard = shard.key
    this.info = info
    this.#delegate = delegate
    this.pending = new PendingCalls(delegate.services, this)
    this.#estate = { pending: this.pending, executor: undefined, replay: undefined, isAbsent: false }
  }

  /** About the encoded size of what the reader has decoded. */
  get bytes(): number {
    return (this.#state?.bytes ?? 0) + (this.#replayed?.bytes ?? 0)
  }
  get #isGone(): boolean {
    return this.#stage === 'gone'
  }

  receive(frame: CallFrame, reply: Reply): void {
    const { pending } = this
    pending.touch()
    const call = attach(pending, frame, reply) ? undefined : pending.add(frame, reply)
    if (call === undefined) return
    pending.queue(call)
    if (this.#stage === 'serving') outside(() => this.#readInTurn(call))
    if (this.#stage !== 'new') return
    this.#stage = 'loading'
    // The activation meets any error again, and knows how to report it and when to retry.
    outside(() => this.#delegate.find(this, (found) => this.#load(found)).catch(() => this.#wake()))
  }

  used(): void {
    if (!this.#isGone) this.#delegate.used(this)
  }

  /** Like `Activation.mayRest`. */
  mayRest(isUrgent: boolean): boolean {
    const { limits, clock } = this.#delegate.services
    const idleMs = this.info.idleMs ?? limits.idleMs
    return (
      this.pending.size === 0 && (isUrgent || (idleMs > 0 && clock.now() - this.pending.usedAt >= idleMs))
    )
  }

  passivate(isUrgent = false): void {
    if (!this.#isGone && this.mayRest(isUrgent)) this.bequeath().executor?.end()
  }

  /** A read that has returned still gets its result, as it would at an output gate. */
  end(answer: Answer): void {
    const { pending, executor } = this.bequeath()
    for (const call of pending.all()) if (!call.hasReturned) pending.answer(call, answer)
    executor?.end()
  }

  /** Ends the reader, and returns what the actor's activation takes over [reader-yields-to-activation]. */
  bequeath(): Inheritance {
    this.#stage = 'gone'
    this.#delegate.gone(this)
    return this.#estate
  }

  #wake(): void {
    if (!this.#isGone) this.#delegate.wake(this)
  }

  async #load(found: PassiveActor | NewestRecords | undefined): Promise<void> {
    if (this.#isGone) return
    const [{ services, modules }, { entry, info, pending }] = [this.#delegate, this]
    const { reader, makeRef, shapes, turns } = services
    this.#estate.isAbsent = found === undefined
    if (found === undefined || found.absence !== undefined) return this.#wake()
    let stored = reader.records.stateOf(entry.key, found)
    if (!stored?.hasNoTasks || pending.all().some(mayBeAnswered)) {
      // A long wait for memory is left to an activation, which tells the callers why.
      this.#estate.replay = { of: found, actor: restore(services, entry.key, found, false, () => false) }
      const replayed = await this.#estate.replay.actor
      if (this.#isGone || !replayed.taskQueue.onlyWaits) return this.#wake() // [reader-skips-no-work]
      this.#replayed = replayed
      reader.records.keepState(entry.key, found, replayed)
      stored = reader.records.stateOf(entry.key, found) // A large actor is not cached, and is worth an activation.
    }
    const actor = { entry, info, log: { taskQueue: NO_TASKS } }
    if (stored?.version !== info.version || modules.some(({ companion }) => companion?.isNeeded?.(actor)))
      return this.#wake()

    const { version, fields, init = NO_ARGUMENTS } = stored
    const executor = await turns.take(() => (this.#mayRunCode() ? this.#construct(init) : undefined))
    if (executor === undefined) return this.#wake()
    if (this.#isGone) return executor.end()
    this.#estate.executor = executor
    // Decode a copy: an activation changes the replayed state in place, maybe while a read of this reader still runs.
    const own = { state: decodeUser(stored.state, makeRef) as object, version, fields }
    const initial = decodeInitial(executor.initial, makeRef)
    if (shapes.digestOf(info) === undefined) shapes.learn(info, initial)
    if (needsSecondRun(own, initial) || withNewFields(own, initial) !== own) return this.#wake() // [converted-once]
    this.#state = { copy: new StateCopies(own.state).newest, bytes: stored.state.length, fields }
    await executor.begin(this.#state, false)
    if (this.#isGone) return
    this.#stage = 'serving'
    for (const call of pending.all()) if (call.source === 'caller') this.#readInTurn(call)
  }

  /** False if a start would have to wait, to pass a poison check, or to clear a notice (activator.ts). */
  #mayRunCode(): boolean {
    if (this.#isGone) return false
    const [{ mesh, poisonChecks }, { entry, info }] = [this.#delegate.services, this]
    const { shards } = registryOf(mesh)
    return (
      shards.types.get(info.name)?.downgradeTo === undefined &&
      !shards.of(entry.key)?.notices?.some(({ actor }) => actor === entry.key) &&
      !poisonChecks.isSuspectStart(entry, false)
    )
  }

  #construct(init: Uint8Array): Promise<Executor> {
    const [{ services }, { entry, info }] = [this.#delegate, this]
    return services.openExecutor({
      info,
      context: services.context(entry, true),
      init,
      signal: undefined,
      lost: () => {}, // Only a worker can be lost.
      strayed: (error) => services.strayed(entry, error),
    })
  }

  #readInTurn(call: IncomingCall): void {
    const failed = (): void => {
      this.#wake()
      if (this.pending.owner === this) this.pending.answer(call, MOVING) // The boot is over, so no activation has come.
    }
    void this.#delegate.services.turns.take(() => this.#read(call).catch(failed))
  }

  async #read(call: IncomingCall): Promise<void> {
    const { journals, slicing, limits } = this.#delegate.services
    const { pending, entry } = this
    if (this.#isGone || !pending.has(call) || !pending.mayRun(call)) return
    if (!this.#isNew(call) || ifTooManyItems(limits, call.frame)) return this.#wake()
    const confirm = (): Promise<void> => journals.confirm(entry.options.class)
    const begun = this.#run(call, confirm)
    // A method that really waits needs a deadline, a drain and the search for deadlocks. Many are `async` only by habit.
    const outcome = begun instanceof Promise ? await Promise.race([begun, slicing.pause()]) : begun
    if (!outcome || 'error' in outcome) return this.#wake() // [cache-unwritten-answers]
    if (outcome.hasCalledOut || outcome.result.length >= LARGE_PAYLOAD_BYTES) return this.#wake()
    call.hasReturned = true
    await confirm() // [durable-before-output]: this peer may have been replaced without knowing it
    const answer = answerOfRead(call.frame, outcome.result)
    const costMs = Math.floor(call.costMs)
    if (pending.owner === this) pending.answer(call, costMs > 0 ? { ...answer, costMs } : answer)
  }

  /** Whether the call is known to have no stored answer, and is blamed for no crash. */
  #isNew(call: IncomingCall): boolean {
    const [{ poisonChecks, clock }, { frame }, log] = [this.#delegate.services, call, this.#replayed]
    if (poisonChecks.lostWith(this.entry, () => workOf(frame)) > 0) return false
    if (log === undefined) return !mayBeAnswered(call)
    const byKey = frame.key && answerOfKey(log.keys, this.info, frame, frame.key, clock.wall())
    return (byKey ?? rememberedAnswer(log, frame) ?? storedError(log, frame)) === undefined
  }

  /** Begins the method, in the scope that `Execution` gives to a read. */
  #run(call: IncomingCall, gate: () => Promise<void>): MethodOutcome | Promise<MethodOutcome> {
    const [{ services }, { entry, info, pending }] = [this.#delegate, this]
    const { frame, deadline, cancellation } = call
    const { actor, method, args, isTimed } = frame
    const span = tracing.tracer?.run({ type: info.name, method }, frame.trace)
    const goesOn = (): boolean => call.hasReturned === true || pending.has(call)
    call.nested = callsOfRead(frame)
    call.waits = services.waits(actor)
    const scope = {
      calls: call.nested,
      seed: call.nested.init.seed,
      chain: [...frame.chain, actor],
      deadline,
      lease: call,
      isTimed,
      cancellation,
      gate,
      goesOn,
      taskQueue: undefined,
      waits: call.waits,
      span,
      lists: listsOf(this.#replayed?.taskQueue ?? NO_TASKS, info, services.taskQueue),
      emit: emittingBehind(gate),
    }
    const [executor, base] = [must(this.#estate.executor, 'the object'), must(this.#state, 'the state')]
    const since = services.clock.now()
    const billedSince = billedTime(services.clock)
    mark()
    call.begun = executor.run({ kind: 'read', method, args, base, scope })
    mark(actor, method)
    call.costMs = billedTime(services.clock) - billedSince
    if (methodRan.hasSubscribers || span)
      call.begun = new RunMeter({ entry, info, services }).measure(call, since, span, call.begun)
    return call.begun
  }
}
