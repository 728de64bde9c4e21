// The client of a distributed semaphore: this boot's steps that wait for or hold a slot under a limit. Each limit
// has at most one call to its limiter in flight (./limiter.ts). Nothing is stored: a new owner asks again.
//
// A host reports when its numbers change. If another host frees a slot, the limiter sends a hint. So a queue that stands
// still causes no calls, apart from one a minute in case a hint was lost.
//
// - [limit-name-stays-here] A name is often a user's ID or address. Only its digest leaves this host, or gets into a log.
// - [bounded-slot-queues] The queues of a host have a limit in bytes. Beyond it, a step waits in its records, as for a retry.

import type { BootId } from '../../../mesh/ids.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { outside } from '../../api/running-call.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import { hashOf } from '../../kernel/call/keys.ts'
import type { Claim } from '../../kernel/task-queue/sleepers.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, Signal } from '../../ports/timing.ts'
import type { ReportUse } from './limiter.ts'

/** The pause after a report that got no answer. */
const RETRY_MS = 250
/** Bounds of the backoff after which a host reports without a hint. */
const ASK_FIRST_MS = 1000
const ASK_MOST_MS = 60_000
/** A slot waits this long for its sleeping actor to start. */
const WAKING_MS = 60_000
/** About the memory of a claim, with the note of its sleeping actor. */
const CLAIM_BYTES = 500
/** A queue always has room for this many, so that one long queue delays the steps of no other limit. */
const SHORT_QUEUE = 100
/** Bounds of the time for which a step stays out of a full queue. */
const OUTSIDE_LEAST_MS = 10_000
const OUTSIDE_MOST_MS = 30 * 60_000

export interface SlotsInit {
  readonly clock: Clock
  readonly boot: BootId
  readonly report: ReportUse
  /** Makes the digests of this mesh differ from those of others. */
  readonly salt: () => string
  /** For all queues together. */
  readonly mostBytes: number
}

/** What the queues of one host share. */
interface Shared extends SlotsInit {
  readonly stopping: Signal
  isStopped: boolean
  waiting: number
}

/** [limit-name-stays-here] */
const digestOf = ({ salt }: Shared, { name }: StepLimit): string => hashOf(`${salt()} ${name}`)

/** The slot of one attempt, claimed or granted. It is small, because it stays in its queue while its actor sleeps (sleepers.ts). */
export class Slot implements Claim {
  /** The key of its workflow. */
  readonly workflow: string
  readonly step: string
  /** On the monotonic clock. */
  readonly since: number
  readonly #queue: SlotQueue
  #granted: (() => void) | undefined
  #isParked = false
  #timer: { cancel(): void } | undefined

  constructor(queue: SlotQueue, workflow: string, step: string) {
    this.#queue = queue
    this.workflow = workflow
    this.step = step
    this.since = queue.shared.clock.now()
  }

  get isWaiting(): boolean {
    return this.#queue.waiting.has(this)
  }
  get isGranted(): boolean {
    return this.#queue.holding.has(this)
  }

  /** False if it has ended, or if a later run of its step names another limit. */
  isClaimOn(limit: StepLimit): boolean {
    return (
      (this.isWaiting || this.isGranted) && digestOf(this.#queue.shared, limit) === this.#queue.limit.name
    )
  }

  /** A run waits for it. */
  attend(granted: () => void): void {
    this.#granted = granted
    this.#isParked = false
    this.#timer?.cancel()
  }

  /** No run waits for it, so `granted` has to start one. If none comes, the slot is freed [slots-never-leak]. */
  park(granted: () => void): void {
    this.#granted = granted
    this.#isParked = true
  }

  /** For its queue. */
  grant(): void {
    if (this.#isParked) this.#timer = this.#queue.shared.clock.setTimer(WAKING_MS, () => this.free())
    this.#granted?.()
  }

  /** Call it when the step's function begins. */
  begun(): void {
    if (this.#queue.starting.delete(this) && this.#queue.limit.perSecond !== undefined) this.#queue.changed()
  }

  /** Ends the claim, granted or not. Can be called again. */
  free(): void {
    this.#timer?.cancel()
    this.#queue.remove(this)
  }

  /** Frees the slot after that time at the latest. */
  freeWithin(ms: number): void {
    const { stopping, isStopped } = this.#queue.shared
    void stopping.wait(isStopped ? 0 : ms).then(() => this.free())
  }
}

/** The steps of this host under one limit. */
class SlotQueue {
  readonly shared: Shared
  /** As the newest step has it, under the digest of its name. */
  limit: StepLimit
  /** In FIFO order. */
  readonly waiting = new Set<Slot>()
  readonly holding = new Set<Slot>()
  readonly starting = new Set<Slot>()
  /** On the wall clock. */
  asksAt = 0
  /** The limiter does not know the last change. */
  #hasChanged = true
  readonly #wakeUp: Signal
  readonly #pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS)

  constructor(shared: Shared, limit: StepLimit) {
    this.shared = shared
    this.limit = limit
    this.#wakeUp = new Signal(shared.clock)
  }

  /** One more than a grant can serve. The limiter need not hear of those behind them. */
  get #front(): number {
    const { concurrency = Infinity, perSecond = Infinity } = this.limit
    return Math.min(concurrency, Math.ceil(perSecond)) + 1
  }

  add(slot: Slot, limit: StepLimit): void {
    const isOther = limit.concurrency !== this.limit.concurrency || limit.perSecond !== this.limit.perSecond
    this.limit = limit
    this.shared.waiting++
    if (this.waiting.add(slot).size <= this.#front || isOther) this.changed()
  }

  remove(slot: Slot): void {
    this.starting.delete(slot)
    if (this.holding.delete(slot)) this.changed()
    if (!this.waiting.delete(slot)) return
    this.shared.waiting--
    if (this.waiting.size < this.#front) this.changed()
  }

  changed(): void {
    this.#hasChanged = true
    this.#pause.reset()
    this.#wakeUp.raise()
  }

  /** Calls `ended` when the queue is empty, and the limiter knows that. */
  async serve(ended: () => void): Promise<void> {
    const { shared, waiting, holding, starting } = this
    while (!shared.isStopped && (this.#hasChanged || waiting.size + holding.size > 0)) {
      this.#hasChanged = false
      this.asksAt = 0
      const use = {
        waiting: Math.min(waiting.size, this.#front),
        holding: holding.size,
        starting: starting.size,
      }
      const grant = await shared.report(this.limit, shared.boot, use).catch(() => undefined)
      if (shared.isStopped) break
      if (grant === undefined) {
        this.#hasChanged = true // The lost answer may have granted slots. The next report frees them.
        await shared.stopping.wait(RETRY_MS)
        continue
      }
      for (const slot of [...waiting.values().take(grant.slots)]) {
        waiting.delete(slot)
        shared.waiting--
        holding.add(slot)
        starting.add(slot)
        slot.grant()
      }
      if (this.#hasChanged || waiting.size + holding.size === 0) continue
      const needsOthers = waiting.size > 0 && holding.size < (this.limit.concurrency ?? Infinity)
      const ms = needsOthers
        ? Math.min(ASK_MOST_MS, Math.ceil(grant.fullForMs) || this.#pause.next())
        : ASK_MOST_MS
      this.asksAt = shared.clock.wall() + ms
      await this.#wakeUp.wait(ms)
    }
    ended()
  }
}

export class StepSlots {
  readonly #shared: Shared
  /** By the digests of their names. */
  readonly #queues = new Map<string, SlotQueue>()
  #hosts: ReadonlySet<BootId> = new Set()

  constructor(init: SlotsInit) {
    this.#shared = { ...init, stopping: new Signal(init.clock), isStopped: false, waiting: 0 }
  }

  /** No step that waits gets a slot before this time of the wall clock, unless another one ends. */
  get next(): number {
    const at = this.#queues.values().reduce((first, { asksAt }) => Math.min(first, asksAt), Infinity)
    return Math.max(at, this.#shared.clock.wall())
  }

  /** If the queue is full, returns the milliseconds after which the step should claim again [bounded-slot-queues]. */
  claim(named: StepLimit, workflow: string, step: string): Slot | number {
    const { waiting, mostBytes, clock } = this.#shared
    const limit = { ...named, name: digestOf(this.#shared, named) }
    const queue = this.#queues.get(limit.name) ?? this.#open(limit)
    if (waiting * CLAIM_BYTES >= mostBytes && queue.waiting.size >= SHORT_QUEUE) {
      // The wait of the first one shows how long the queue lasts. The jitter keeps the steps from returning together.
      const [first] = queue.waiting
      const ms = Math.min(OUTSIDE_MOST_MS, Math.max(OUTSIDE_LEAST_MS, clock.now() - first!.since))
      return ms * (0.5 + (hash53(`${workflow} ${step}`) % 1000) / 1000)
    }
    const slot = new Slot(queue, workflow, step)
    queue.add(slot, limit)
    return slot
  }

  /** The limiter may have a slot under the limit with that digest. False if no step here uses it. */
  hinted(digest: string): boolean {
    this.#queues.get(digest)?.changed()
    return this.#queues.has(digest)
  }

  /** Takes the live boots. The slots of a lost one are free, and no report of it will say so [slots-never-leak]. */
  follow(hosts: ReadonlySet<BootId>): void {
    if (this.#hosts.values().some((host) => !hosts.has(host)))
      for (const queue of this.#queues.values()) if (queue.waiting.size > 0) queue.changed()
    this.#hosts = hosts
  }

  stop(): void {
    this.#shared.isStopped = true
    this.#shared.stopping.raise()
    for (const queue of this.#queues.values()) {
      for (const slot of queue.holding) slot.free()
      queue.changed()
    }
  }

  #open(limit: StepLimit): SlotQueue {
    const queue = new SlotQueue(this.#shared, limit)
    this.#queues.set(limit.name, queue)
    outside(() => queueMicrotask(() => void queue.serve(() => this.#queues.delete(limit.name))))
    return queue
  }
}
