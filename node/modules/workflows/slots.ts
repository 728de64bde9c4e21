// The client of a distributed semaphore: this boot's steps that wait for or hold a slot under a limit. Each limit
// has at most one call to its limiter in flight (./limiter.ts). Nothing is stored: a new owner asks again.
//
// A host reports when its numbers change. If another host frees a slot, the limiter sends a hint. So a queue that stands
// still causes no calls, apart from one a minute in case a hint was lost.
//
// - [limit-name-stays-here] A limit's name is often a user's ID or address. Only its digest leaves this host, or is logged.
// - [bounded-slot-queues] The queues of a host have a limit in bytes. Beyond it, a step waits in its records, as for a retry.

import type { BootId } from '../../../mesh/ids.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { outside } from '../../api/running-call.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import { hashOf } from '../../kernel/call/keys.ts'
import type { QueueTicket } from '../../kernel/task-queue/sleepers.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, Signal } from '../../ports/timing.ts'
import type { ReportUse } from './limiter.ts'

/** The pause after a report that got no answer. */
const RETRY_MS = 250
/** Bounds of the backoff after which a host reports without a hint. */
const ASK_FIRST_MS = 1000
const ASK_MOST_MS = 60_000
/** How long a granted slot waits for its passivated actor to start, before it is freed. */
const WAKING_MS = 60_000
/** About the memory of a claim, with the note of its sleeping actor. */
const CLAIM_BYTES = 500
/** A queue always has room for this many, so that one long queue delays the steps of no other limit. */
const SHORT_QUEUE = 100
/** Bounds of the time after which a step that has found its queue full claims again. */
const OUTSIDE_LEAST_MS = 10_000
const OUTSIDE_MOST_MS = 30 * 60_000

export interface SlotsInit {
  readonly clock: Clock
  readonly boot: BootId
  readonly report: ReportUse
  /** Makes the digests of this mesh differ from those of others. */
  readonly salt: () => string
  /** The memory that the claims in all queues may take together. */
  readonly mostBytes: number
}

/** What the queues of one host share. */
interface SlotQueueParts extends SlotsInit {
  readonly stopping: Signal
  isStopped: boolean
  waiting: number
}

/** What stands for the limit's name outside this host [limit-name-stays-here]. */
const digestOf = ({ salt }: SlotQueueParts, { name }: StepLimit): string => hashOf(`${salt()} ${name}`)

/** One attempt's slot, claimed or granted. It stays in its queue while the actor sleeps (sleepers.ts), so it must be small. */
export class SemaphoreSlot implements QueueTicket {
  /** The key of the step's workflow. */
  readonly workflow: string
  readonly step: string
  /** When the slot was claimed, on the monotonic clock. */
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

  /** False if the claim has ended, or if `limit` is not the one under which it was made, as after a change of the code. */
  isClaimOn(limit: StepLimit): boolean {
    return (
      (this.isWaiting || this.isGranted) && digestOf(this.#queue.shared, limit) === this.#queue.limit.name
    )
  }

  /** A `WorkflowRun` now waits for this slot, and wants `granted` to be called. */
  attend(granted: () => void): void {
    this.#granted = granted
    this.#isParked = false
    this.#timer?.cancel()
  }

  /** No run waits for this slot, so `granted` has to start one. If no run comes, the slot is freed [slots-never-leak]. */
  park(granted: () => void): void {
    this.#granted = granted
    this.#isParked = true
  }

  /** Only `SlotQueue` calls this. */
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

  /** Frees the slot after `ms`, or earlier if the host stops. */
  freeWithin(ms: number): void {
    const { stopping, isStopped } = this.#queue.shared
    void stopping.wait(isStopped ? 0 : ms).then(() => this.free())
  }
}

/** The steps of this host under one limit. */
class SlotQueue {
  readonly shared: SlotQueueParts
  /** The limit as the newest claim gave it, with the digest in place of its name. */
  limit: StepLimit
  /** In FIFO order. */
  readonly waiting = new Set<SemaphoreSlot>()
  readonly holding = new Set<SemaphoreSlot>()
  readonly starting = new Set<SemaphoreSlot>()
  /** When the queue next reports by itself, on the wall clock. 0 while a report is in flight. */
  nextReportAt = 0
  /** The queue has changed since its last report to the limiter. */
  #hasChanged = true
  readonly #wakeUp: Signal
  readonly #pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS)

  constructor(shared: SlotQueueParts, limit: StepLimit) {
    this.shared = shared
    this.limit = limit
    this.#wakeUp = new Signal(shared.clock)
  }

  /** One more than a single grant can serve. The limiter need not know of further waiting steps. */
  get #mostReported(): number {
    const { concurrency = Infinity, perSecond = Infinity } = this.limit
    return Math.min(concurrency, Math.ceil(perSecond)) + 1
  }

  add(slot: SemaphoreSlot, limit: StepLimit): void {
    const isOther = limit.concurrency !== this.limit.concurrency || limit.perSecond !== this.limit.perSecond
    this.limit = limit
    this.shared.waiting++
    if (this.waiting.add(slot).size <= this.#mostReported || isOther) this.changed()
  }

  remove(slot: SemaphoreSlot): void {
    this.starting.delete(slot)
    if (this.holding.delete(slot)) this.changed()
    if (!this.waiting.delete(slot)) return
    this.shared.waiting--
    if (this.waiting.size < this.#mostReported) this.changed()
  }

  changed(): void {
    this.#hasChanged = true
    this.#pause.reset()
    this.#wakeUp.raise()
  }

  /** Reports to the limiter and hands out its grants. Calls `ended` when the queue is empty, and the limiter knows that. */
  async serve(ended: () => void): Promise<void> {
    const { shared, waiting, holding, starting } = this
    while (!shared.isStopped && (this.#hasChanged || waiting.size + holding.size > 0)) {
      this.#hasChanged = false
      this.nextReportAt = 0
      const use = {
        waiting: Math.min(waiting.size, this.#mostReported),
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
      this.nextReportAt = shared.clock.wall() + ms
      await this.#wakeUp.wait(ms)
    }
    ended()
  }
}

export class StepSlots {
  readonly #shared: SlotQueueParts
  /** By the digest of each limit's name. */
  readonly #queues = new Map<string, SlotQueue>()
  #hosts: ReadonlySet<BootId> = new Set()

  constructor(init: SlotsInit) {
    this.#shared = { ...init, stopping: new Signal(init.clock), isStopped: false, waiting: 0 }
  }

  /** The earliest time of the wall clock at which a waiting step could get a slot, unless a running step ends before. */
  get next(): number {
    const at = this.#queues
      .values()
      .reduce((first, { nextReportAt }) => Math.min(first, nextReportAt), Infinity)
    return Math.max(at, this.#shared.clock.wall())
  }

  /** If the queue is full, returns the milliseconds after which the step should claim again [bounded-slot-queues]. */
  claim(named: StepLimit, workflow: string, step: string): SemaphoreSlot | number {
    const { waiting, mostBytes, clock } = this.#shared
    const limit = { ...named, name: digestOf(this.#shared, named) }
    const queue = this.#queues.get(limit.name) ?? this.#open(limit)
    if (waiting * CLAIM_BYTES >= mostBytes && queue.waiting.size >= SHORT_QUEUE) {
      // The age of the first claim shows how slowly the queue moves. The jitter keeps the steps from returning together.
      const [first] = queue.waiting
      const ms = Math.min(OUTSIDE_MOST_MS, Math.max(OUTSIDE_LEAST_MS, clock.now() - first!.since))
      return ms * (0.5 + (hash53(`${workflow} ${step}`) % 1000) / 1000)
    }
    const slot = new SemaphoreSlot(queue, workflow, step)
    queue.add(slot, limit)
    return slot
  }

  /** Takes a hint that the limit with this digest may have a free slot. False if no step here uses the limit. */
  hinted(digest: string): boolean {
    this.#queues.get(digest)?.changed()
    return this.#queues.has(digest)
  }

  /** Takes the live boots. If one is gone, reports again: its slots are free, and no hint will say so [slots-never-leak]. */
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
