// The client of a distributed semaphore: this boot's steps that wait for or hold a slot ("place") under a limit. Each limit
// has one call to its limiter in flight (../workflow/limiter.ts). Nothing is stored: a new owner asks again.

import type { BootId } from '../../../mesh/ids.ts'
import { outside } from '../../api/running-call.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, Signal } from '../../ports/timing.ts'
import type { ReportUse } from '../messages/limit-reports.ts'

/** Bounds of the backoff with which this host polls for slots that other hosts have freed. */
const ASK_FIRST_MS = 5
const ASK_MOST_MS = 500
/** The longest pause between polls, so that a release with a higher rate is noticed. */
const FULL_MOST_MS = 60_000

/** The claim of one attempt. */
export interface Place {
  readonly isGranted: () => boolean
  /** Call it when the step's function begins. */
  readonly begun: () => void
  /** Ends the claim, granted or not. Can be called again. */
  readonly free: () => void
  /** Frees the slot after that time at the latest. */
  readonly freeWithin: (ms: number) => void
}

interface Queue {
  /** As the newest step has it. */
  limit: StepLimit
  /** In FIFO order, each with the callback for its grant. */
  readonly waiting: Map<Place, () => void>
  readonly holding: Set<Place>
  readonly starting: Set<Place>
  /** The limiter does not know the last change. */
  hasChanged: boolean
  readonly wakeUp: Signal
  /** On the wall clock. */
  asksAt: number
}

export class StepPlaces {
  readonly #clock: Clock
  readonly #boot: BootId
  readonly #report: ReportUse
  readonly #queues = new Map<string, Queue>()
  readonly #stopping: Signal
  #stopped = false

  constructor(clock: Clock, boot: BootId, report: ReportUse) {
    this.#clock = clock
    this.#stopping = new Signal(clock)
    this.#boot = boot
    this.#report = report
  }

  /** No step that waits gets a place before this time of the wall clock, unless another one here ends. */
  get next(): number {
    const at = this.#queues.values().reduce((first, { asksAt }) => Math.min(first, asksAt), Infinity)
    return Math.max(at, this.#clock.wall())
  }

  claim(limit: StepLimit, granted: () => void): Place {
    const queue = this.#queues.get(limit.name) ?? this.#open(limit)
    const { waiting, holding, starting } = queue
    const changed = (): void => {
      queue.hasChanged = true
      queue.wakeUp.raise()
    }
    const place: Place = {
      isGranted: () => holding.has(place),
      begun: () => {
        if (starting.delete(place) && queue.limit.perSecond !== undefined) changed()
      },
      free: () => {
        starting.delete(place)
        if (waiting.delete(place) || holding.delete(place)) changed()
      },
      freeWithin: (ms) => void this.#stopping.wait(this.#stopped ? 0 : ms).then(place.free),
    }
    queue.limit = limit
    waiting.set(place, granted)
    changed()
    return place
  }

  stop(): void {
    this.#stopped = true
    this.#stopping.raise()
    for (const { wakeUp } of this.#queues.values()) wakeUp.raise()
  }

  #open(limit: StepLimit): Queue {
    const queue: Queue = {
      limit,
      waiting: new Map(),
      holding: new Set(),
      starting: new Set(),
      hasChanged: true,
      wakeUp: new Signal(this.#clock),
      asksAt: 0,
    }
    this.#queues.set(limit.name, queue)
    outside(() => queueMicrotask(() => void this.#serve(queue)))
    return queue
  }

  async #serve(queue: Queue): Promise<void> {
    const { waiting, holding, starting, wakeUp } = queue
    const pause = new Backoff(ASK_FIRST_MS, ASK_MOST_MS)
    while (!this.#stopped && (queue.hasChanged || waiting.size + holding.size > 0)) {
      queue.hasChanged = false
      queue.asksAt = 0
      const use = { waiting: waiting.size, holding: holding.size, starting: starting.size }
      const grant = await this.#report(queue.limit, this.#boot, use).catch(() => undefined)
      if (this.#stopped) break
      if (grant === undefined) {
        queue.hasChanged = true // The lost answer may have granted slots. The next report frees them.
        await this.#stopping.wait(pause.next())
        continue
      }
      if (grant.places > 0) pause.reset()
      for (const [place, granted] of [...waiting.entries().take(grant.places)]) {
        waiting.delete(place)
        holding.add(place)
        starting.add(place)
        granted()
      }
      if (queue.hasChanged || waiting.size + holding.size === 0) continue
      const ms =
        waiting.size === 0 ? FULL_MOST_MS : Math.min(FULL_MOST_MS, Math.ceil(grant.fullForMs) || pause.next())
      queue.asksAt = this.#clock.wall() + ms
      await wakeUp.wait(ms)
    }
    this.#queues.delete(queue.limit.name)
  }
}
