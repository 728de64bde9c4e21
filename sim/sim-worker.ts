// Workers in virtual time: the real worker side and the real messages, but in this process. Each message takes a
// moment, and a worker can be lost at any time, with all of its running work.

import type { ActorClasses } from '../node/api/actor.ts'
import { outside } from '../node/api/running-call.ts'
import { toFrame } from '../node/kernel/messages/remote-error.ts'
import type {
  FromWorker,
  StartWorker,
  ToWorker,
  WorkerInit,
  WorkerProcess,
} from '../node/modules/workers/index.ts'
import { FrameReader, frameOf, WorkerSide } from '../node/modules/workers/index.ts'
import type { Clock } from '../node/ports/ports.ts'

/** The isolation option of a class that runs in a simulated worker. */
export const SIM_ISOLATION = { worker: 'file:///simulated.ts' } as const

/** The memory that each simulated worker reports. */
export const SIM_WORKER_BYTES = 32 * 2 ** 20

/** The longest time that a message takes. */
const MOST_MS = 3

export class SimWorkers {
  readonly #classes: ActorClasses
  readonly #clock: Clock
  readonly #random: () => number
  readonly #running = new Set<SimWorker>()
  /** Number of started workers so far. */
  started = 0
  /** How long the next workers take to load their class. */
  startMs = 0
  /** Number of lost workers so far. */
  lost = 0
  /** Number of next workers that are lost at the moment when their object is made. */
  stillborn = 0
  /** Number of next workers for which there is no room. */
  refused = 0
  /** Called with the encoded arguments of each run that {@link lose} cuts off. */
  onInterrupt: (args: Uint8Array) => void = () => {}

  constructor(classes: ActorClasses, clock: Clock, random: () => number) {
    this.#classes = classes
    this.#clock = clock
    this.#random = random
  }

  get size(): number {
    return this.#running.size
  }

  readonly start: StartWorker = (init) => {
    if (this.refused > 0) {
      this.refused--
      throw new Error('no room for another worker')
    }
    const isStillborn = this.stillborn > 0
    if (isStillborn) this.stillborn--
    const worker = new SimWorker(isStillborn ? stillborn(init) : init, this.#clock, this.#random, () =>
      this.#running.delete(worker),
    )
    worker.start(this.#classes, this.startMs)
    this.started++
    this.#running.add(worker)
    return worker
  }

  /** The oldest worker hears nothing for so long, as if it computed. */
  block(ms: number): void {
    this.#running.values().next().value!.block(ms)
  }

  /** Ends one of the workers. False if there is none. */
  lose(): boolean {
    const all = [...this.#running]
    const worker = all[Math.floor(this.#random() * all.length)]
    worker?.lose(this.#random() < 0.5)
    for (const args of worker?.unanswered.values() ?? []) this.onInterrupt(args)
    if (worker !== undefined) this.lost++
    return worker !== undefined
  }
}

function overWire<Message>(message: Message): Message {
  const frames = new FrameReader<Message>()
  return frameOf(message).flatMap((part) => frames.read(part))[0]!
}

/** The host gets the last messages and the end of the worker in one turn, as from a worker that has ended. */
const stillborn = (init: WorkerInit): WorkerInit => ({
  ...init,
  hear: (message) => {
    init.hear(message)
    if (message.t === 'ready') init.lost('its worker is lost')
  },
})

class SimWorker implements WorkerProcess {
  /** The arguments of the runs whose end the host has not heard. */
  readonly unanswered = new Map<number, Uint8Array>()
  readonly #init: WorkerInit
  readonly #clock: Clock
  readonly #random: () => number
  readonly #ended: () => void
  readonly #inbox: ToWorker[] = []
  readonly #outbox: FromWorker[] = []
  #workerSide: WorkerSide | undefined
  #over = false
  /** The latest time for which it was blocked, and the length of all earlier ones. */
  #block = { from: 0, until: 0, earlierMs: 0 }

  constructor(init: WorkerInit, clock: Clock, random: () => number, ended: () => void) {
    this.#init = init
    this.#clock = clock
    this.#random = random
    this.#ended = ended
  }

  start(classes: ActorClasses, afterMs: number): void {
    this.#later(() => this.#begin(classes), afterMs)
  }

  post(message: ToWorker, written?: () => void): void {
    if (message.t === 'run') this.unanswered.set(message.run, new Uint8Array(message.args))
    this.#inbox.push(overWire(message))
    written?.()
    // Each delivery takes the oldest message, so they stay in order whatever time each takes.
    this.#later(() => this.#hearNext())
  }

  block(ms: number): void {
    const from = this.#clock.now()
    this.#block = { from, until: from + ms, earlierMs: this.busyMs() }
  }

  busyMs(): number {
    const { from, until, earlierMs } = this.#block
    return earlierMs + Math.min(until, this.#clock.now()) - from
  }

  memoryBytes(): number {
    return SIM_WORKER_BYTES
  }

  setTimer(ms: number, expired: () => void): { cancel(): void } {
    return this.#clock.setTimer(ms, expired)
  }

  #hearNext(): void {
    const leftMs = this.#block.until - this.#clock.now()
    if (leftMs > 0) this.#clock.setTimer(leftMs, () => this.#later(() => this.#hearNext()))
    else this.#workerSide?.hear(this.#inbox.shift()!)
  }

  end(): void {
    this.#over = true
    this.#workerSide?.end()
    this.#ended()
    this.#init.ended()
  }

  /** `isHeard`: the host still gets the messages on their way, in the same turn, as from a worker that ends by itself. */
  lose(isHeard: boolean): void {
    if (this.#over) return
    if (isHeard) for (const message of this.#outbox.splice(0)) this.#deliver(message)
    this.#init.lost('its worker is lost')
  }

  #begin(classes: ActorClasses): void {
    const { start, answer } = this.#init
    const post = (message: FromWorker): void => this.#say(message)
    try {
      const [module, clock] = ['the simulator', this.#clock]
      this.#workerSide = new WorkerSide({ start, module, classes, post, ask: answer, clock })
      this.#say({ t: 'ready', initial: this.#workerSide.initial })
    } catch (error) {
      this.#say({ t: 'broken', error: toFrame(error) })
    }
  }

  #say(message: FromWorker): void {
    if (this.#over) return
    this.#outbox.push(overWire(message))
    this.#later(() => this.#deliver(this.#outbox.shift()!))
  }

  #deliver(message: FromWorker): void {
    if (message.t === 'done') this.unanswered.delete(message.run)
    this.#init.hear(message)
  }

  #later(work: () => void, extraMs = 0): void {
    outside(() =>
      this.#clock.setTimer(extraMs + this.#random() * MOST_MS, () => {
        if (!this.#over) work()
      }),
    )
  }
}
