// What a host remembers of actors that sleep although their work is due.
//
// Ten thousand tickets each have a webhook that waits for one of four slots. Their records say "due now", which is all that
// the next owner needs to know. This host knows better: it keeps their claims in the limit's queue, and wakes each ticket
// when its slot has come.
//
// Senders whose target does not answer stand in a line for that target. Now and then the first one is woken as a probe, as
// with a circuit breaker. Each answer of the target wakes two more, so the line drains as fast as the target allows.
//
// - [note-only-defers] A note only defers a wake-up that the records ask for. An actor whose note is dropped is woken.
// - [probes-are-paced] A host makes at most ten probes a second, however many senders and targets wait.

import type { ActorKey } from '../../../mesh/ids.ts'
import { invariant, must } from '../../../mesh/invariant.ts'
import type { Clock } from '../../ports/ports.ts'

/** The pause after a probe. `#tick` adds a millisecond for each send that the woken actor has to load. */
const PROBE_MS = 100
/** The pause between two probes of one target. */
const TARGET_PROBE_MS = 2000
/** A sender stands in at most this many lines. That is enough, because a woken sender tries all of its targets. */
const MOST_LINES = 8
/** The limit of `#replayed`, which is about 2 MB. An actor that drops out only has to replay its stored work again. */
const MOST_REPLAYED = 10_000

/** A position in a queue of a module, such as that for the slots of a step limit. It stays there while its actor sleeps. */
export interface QueueTicket {
  /** No object waits for the claim any more, so the queue has to call `wake` when it is granted. */
  park(wake: () => void): void
  /** Gives the claim up. */
  free(): void
}

/** A `SleepNote` exists only after this boot has run the actor's stored work up to its waits. */
export interface SleepNote {
  /** The wall-clock time of the actor's next work that waits for neither a claim nor a stalled target. */
  readonly dueAt: number
  readonly claims: readonly QueueTicket[]
  /** The number of the actor's undelivered sends. */
  readonly sends: number
  /** The targets that have not answered. */
  readonly stalled: readonly ActorKey[]
  /** The actor has work that only another release can run. `dueAt` leaves that work out [undeclared-work-waits]. */
  readonly hasHeld?: boolean
}

const REPLAYED: SleepNote = { dueAt: 0, claims: [], sends: 0, stalled: [] }

export class Sleepers {
  readonly #clock: Clock
  readonly #wakeNow: (actor: ActorKey) => void
  readonly #notes = new Map<ActorKey, SleepNote>()
  /** Actors that need no note of their own, because their records have all their waits. The oldest comes first. */
  readonly #replayed = new Set<ActorKey>()
  /** For each stalled target, the sleeping senders that wait for it. Ordered by `probeAt`. */
  readonly #lines = new Map<ActorKey, { readonly senders: Set<ActorKey>; readonly probeAt: number }>()
  #timer: { cancel(): void } | undefined
  #sends = 0

  constructor(clock: Clock, wakeNow: (actor: ActorKey) => void) {
    this.#clock = clock
    this.#wakeNow = wakeNow
  }

  /** The number of sends of all sleeping actors. */
  get sends(): number {
    return this.#sends
  }

  /** Undefined if the actor has no note, so that its records alone say when it is due. */
  dueAt(actor: ActorKey): number | undefined {
    return this.#notes.get(actor)?.dueAt
  }

  hasHeld(actor: ActorKey): boolean {
    return this.#notes.get(actor)?.hasHeld === true
  }

  add(actor: ActorKey, { dueAt, claims, sends, stalled, hasHeld = false }: SleepNote): void {
    if (claims.length + sends === 0 && !hasHeld) {
      const [oldest] = this.#replayed.add(actor)
      if (oldest !== undefined && this.#replayed.size > MOST_REPLAYED) this.#replayed.delete(oldest)
      return
    }
    const note = { dueAt, claims, sends, stalled: stalled.slice(0, MOST_LINES), hasHeld }
    this.#notes.set(actor, note)
    this.#sends += sends
    const wake = (): void => this.#wake(actor)
    for (const claim of claims) claim.park(wake)
    for (const target of note.stalled) {
      const line = this.#lines.get(target)
      if (line === undefined) this.#putLast(target, new Set([actor]))
      else line.senders.add(actor)
      this.#timer ??= this.#clock.setTimer(TARGET_PROBE_MS, () => this.#tick())
    }
  }

  /** Removes the note, and returns it for the actor's next object, which has to take over or free the claims. */
  take(actor: ActorKey): SleepNote | undefined {
    const note = this.#notes.get(actor)
    if (note === undefined) return this.#replayed.delete(actor) ? REPLAYED : undefined
    this.#notes.delete(actor)
    this.#sends -= note.sends
    invariant(this.#sends >= 0, 'the sends of sleeping actors are never negative')
    this.#leaveLines(actor, note)
    return note
  }

  /** For an actor that cannot start, or whose task queue may change without an object. Its claims must not block a queue. */
  drop(actor: ActorKey): void {
    this.#wake(actor) // Without its note, nothing else would wake the actor [note-only-defers].
    this.#forget(actor)
  }

  /** Forgets the actors that have another owner now, without waking them. */
  dropAll(hasLeft: (actor: ActorKey) => boolean): void {
    for (const actor of [...this.#notes.keys(), ...this.#replayed]) if (hasLeft(actor)) this.#forget(actor)
  }

  /** Wakes two senders of a target that has answered. With `hadStalled`, also tries other lines: they may share the outage. */
  answered(target: ActorKey, hadStalled: boolean): void {
    for (let n = 0; n < 2 && this.#lines.size > 0; n++) {
      const [next] = this.#lines.has(target) ? [target] : hadStalled ? this.#lines.keys() : []
      if (next !== undefined) this.#probe(next)
    }
  }

  stop(): void {
    this.#timer?.cancel()
    this.dropAll(() => true)
  }

  /** Makes at most one probe, and then pauses, so that an outage cannot wake all senders at once [probes-are-paced]. */
  #tick(): void {
    const [first] = this.#lines
    this.#timer = undefined
    if (first === undefined) return
    const leftMs = first[1].probeAt - this.#clock.now()
    const pauseMs = PROBE_MS + (leftMs > 0 ? leftMs : this.#probe(first[0]))
    this.#timer = this.#clock.setTimer(pauseMs, () => this.#tick())
  }

  /** Wakes the first sender in the target's line, and returns the number of its sends. */
  #probe(target: ActorKey): number {
    const { senders } = must(this.#lines.get(target), 'the line of a probed target')
    const sender = must(senders.values().next().value, 'the first sender of a line')
    this.#putLast(target, senders)
    this.#wake(sender)
    return must(this.#notes.get(sender), 'the note of a sender in a line').sends
  }

  #putLast(target: ActorKey, senders: Set<ActorKey>): void {
    this.#lines.delete(target)
    this.#lines.set(target, { senders, probeAt: this.#clock.now() + TARGET_PROBE_MS })
  }

  #wake(actor: ActorKey): void {
    const note = this.#notes.get(actor)
    if (note === undefined) return
    this.#notes.set(actor, { ...note, dueAt: 0 }) // An actor that is still falling asleep will set its wake-up from `dueAt`.
    this.#leaveLines(actor, note)
    this.#wakeNow(actor)
  }

  #forget(actor: ActorKey): void {
    for (const claim of this.take(actor)?.claims ?? []) claim.free()
  }

  #leaveLines(actor: ActorKey, { stalled }: SleepNote): void {
    for (const target of stalled) {
      const senders = this.#lines.get(target)?.senders
      if (senders?.delete(actor) && senders.size === 0) this.#lines.delete(target)
    }
  }
}
