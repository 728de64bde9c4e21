// Keeps the heavy states of one host within its memory together. Each counts with its *share*: its weight, divided by the most that
// one state may weigh here (activation/run/state-bound.ts).
//
// - [heavy-states-load-in-turn] A large state is decoded only when there is room for it, and waits without its blocks. Otherwise the
//   calls that follow a failover would load all states of the lost peer at once, and end this peer too.
// - [one-heavy-state-always-loads] No state counts for more than one share. So a state of any size loads if no other is in use.
// - [waiting-load-is-asked] A load that waits is asked every second whether it is still wanted, and hears whether the host is stuck.
//   Otherwise calls that need more heavy states at once than fit would hang, and abandoned loads would take the turns of others.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { PART_BYTES } from '../../../../checkpoint/records/records.ts'
import { MOST_PER_BYTE, sumOf, type Weight } from '../../../../checkpoint/records/weight.ts'
import { type RuntimeLimits, TASK_BYTES } from '../../../limits/runtime-limits.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Debounce } from '../../../ports/timing.ts'
import { ByteSemaphore } from '../../../scheduling/byte-semaphore.ts'

/** The states in use always get this many shares: one state at its bound, and others beside it. */
const LEAST_SHARES = 1.5
/** Beyond that room, so many shares are left for light states. An ordinary user then does not wait for the heavy ones. */
const LIGHT_SHARES = 0.5
/** A state is light up to this share. */
const LIGHT_SHARE = 1 / 32
/** The loads that run at one time: one of the largest, and smaller ones beside it. */
const LOADING_SHARES = 1.25
/** A state with less weight is left to the passivator… */
const LEAST_WEIGHT = 256 * 1024
/** …and one with fewer encoded bytes loads at once. */
const LEAST_BYTES = 64 * 1024
/** Longer chains take turns in reading their blocks. A small actor has at most this many. */
const FEW_BLOCKS = 9
/** How often a full host asks its idle heavy actors to leave. */
const LOOK_MS = 20
/** A state that has been loaded counts for this long without a holder, who has noted it by then. */
const HAND_OVER_MS = 50
const ASK_MS = 1000
/** A host is stuck if none of its waiting loads has run for this long. Idle states leave within a fraction of that time. */
const STUCK_MS = 5000

/** Why a load waits. */
export const FULL_MEMORY = 'other large states that are in use fill the memory of its host'

export type StateBound = Pick<RuntimeLimits, 'stateBytes' | 'arrayBytes'>

/** False in the simulator, which must not depend on its machine. */
export const hasBound = ({ stateBytes }: StateBound): boolean => stateBytes < Number.POSITIVE_INFINITY

export const shareOf = ({ heap, arrays }: Weight, { stateBytes, arrayBytes }: StateBound): number =>
  heap / stateBytes + arrays / arrayBytes

type WeighedActor = Pick<ActorLog, 'weight' | 'taskQueue'> & {
  readonly keys?: ActorLog['keys']
  readonly cachedBytes?: number
}

/** The state with the actor's keys, tasks and index rows. Trails have a room of their own (call/trail-room.ts). */
export function weightOfActor({ weight, keys, taskQueue, cachedBytes = 0 }: WeighedActor): Weight {
  return sumOf(weight, {
    heap: taskQueue.size * TASK_BYTES + cachedBytes,
    arrays: (keys?.bytes ?? 0) + taskQueue.bytes,
  })
}

/** The rejection of a load whose `keepsWaiting` has said no. */
export class LoadGivenUp extends Error {
  constructor() {
    super(`cannot load a state now, because ${FULL_MEMORY}`)
  }
}

/** What keeps a state in memory. */
interface Holder {
  /** Lets go of the state, unless the holder is busy. */
  freeMemory(): void
}

export interface StateLoad<Loaded> {
  readonly blocks: number
  readonly read: () => Promise<readonly Uint8Array[]>
  /** The size of the actor's own records in those blocks. */
  readonly bytesIn: (blocks: readonly Uint8Array[]) => number
  readonly decode: (blocks: readonly Uint8Array[]) => Promise<Loaded>
  readonly weigh: (loaded: Loaded) => Weight
  /** [waiting-load-is-asked]. Without it, the load waits until there is room. */
  readonly keepsWaiting?: ((isStuck: boolean) => boolean) | undefined
}

interface WaitingLoad extends PromiseWithResolvers<void>, Pick<StateLoad<unknown>, 'keepsWaiting'> {
  readonly bytes: number
  readonly since: number
}

export class HeavyStates {
  readonly #limits: RuntimeLimits
  readonly #clock: Clock
  readonly #room: number
  readonly #reads: ByteSemaphore
  readonly #look: Debounce
  readonly #asking: Debounce
  /** The least recently used first. */
  readonly #holders = new Map<Holder, number>()
  readonly #waiting = new Set<WaitingLoad>()
  #held = 0
  #loading = 0
  /** When a load that had waited last ended. */
  #movedAt = Number.NEGATIVE_INFINITY
  /** The loads that have waited, and run now. */
  #resumed = 0
  /** A load has found no room in the heap since the last `#makeRoom` [full-heap-admits-nothing-large]. */
  #isHeapFull = false

  constructor(limits: RuntimeLimits, clock: Clock) {
    this.#limits = limits
    this.#clock = clock
    this.#room = Math.max(LEAST_SHARES, limits.actorBytes / limits.stateBytes)
    this.#reads = new ByteSemaphore(limits.readBytes)
    this.#look = new Debounce(clock, LOOK_MS, () => this.#makeRoom())
    this.#asking = new Debounce(clock, ASK_MS, () => this.#askWaiting())
  }

  /** Call it whenever the holder was used. Without `weight`, the holder has left. */
  note(holder: Holder, weight?: Weight): void {
    const isHeavy = weight !== undefined && weight.heap + weight.arrays >= LEAST_WEIGHT
    const before = this.#holders.get(holder)
    if (before === undefined && !isHeavy) return
    const share = isHeavy ? Math.min(1, shareOf(weight, this.#limits)) : 0 // [one-heavy-state-always-loads]
    this.#holders.delete(holder)
    if (isHeavy) this.#holders.set(holder, share)
    this.#held = this.#holders.size === 0 ? 0 : this.#held + share - (before ?? 0)
    if (this.#held > this.#room) this.#look.ask()
    if (share < (before ?? 0)) this.#admit()
  }

  get holders(): Iterable<Holder> {
    return this.#holders.keys()
  }

  /** Whether a state in use may grow by `growth`, to `weight`. */
  mayGrow(weight: Weight, growth: Weight): boolean {
    const isLight = shareOf(weight, this.#limits) <= LIGHT_SHARE
    const hasShare = this.#held + shareOf(growth, this.#limits) <= this.#room + 1
    return isLight || (hasShare && this.#limits.hasHeapFor(growth.heap))
  }

  /** [heavy-states-load-in-turn] */
  async load<Loaded>(load: StateLoad<Loaded>): Promise<Loaded> {
    if (!hasBound(this.#limits)) return load.decode(await load.read())
    const first = await this.#reading(load, async (blocks) => {
      const bytes = load.bytesIn(blocks)
      if (bytes < LEAST_BYTES) return { loaded: await load.decode(blocks) }
      if (!this.#reserve(bytes)) return bytes
      return { loaded: await this.#reserved(load, bytes, () => load.decode(blocks)) }
    })
    if (typeof first !== 'number') return first.loaded
    const turn = Promise.withResolvers<void>()
    this.#waiting.add({ ...turn, bytes: first, since: this.#clock.now(), keepsWaiting: load.keepsWaiting })
    this.#asking.ask()
    this.#admit()
    await turn.promise
    this.#resumed++
    try {
      return await this.#reserved(load, first, async () => load.decode(await load.read()))
    } finally {
      this.#resumed--
      this.#movedAt = this.#clock.now()
    }
  }

  #reading<Result>(
    { blocks, read }: Pick<StateLoad<unknown>, 'blocks' | 'read'>,
    work: (blocks: readonly Uint8Array[]) => Promise<Result>,
  ): Promise<Result> {
    if (blocks <= FEW_BLOCKS) return read().then(work)
    // A single large state must not stop all other reads.
    return this.#reads.run(Math.min(blocks * PART_BYTES, this.#limits.readBytes / 2), () => read().then(work))
  }

  /** The share of a state is known only when it is decoded, so a load takes the most that its bytes can need. */
  #mostShareOf(bytes: number): number {
    return Math.min(1, (bytes * MOST_PER_BYTE) / this.#limits.stateBytes)
  }

  #reserve(bytes: number): boolean {
    const mayBeLight = bytes <= LIGHT_SHARE * this.#limits.stateBytes
    const hasRoom = this.#held <= this.#room + (mayBeLight ? LIGHT_SHARES : 0)
    const loading = this.#loading + this.#mostShareOf(bytes)
    if (!hasRoom || loading > LOADING_SHARES) return false
    const isAlone = this.#held + this.#loading <= LIGHT_SHARES // [one-heavy-state-always-loads]
    if (!isAlone && !this.#limits.hasHeapFor(loading * this.#limits.stateBytes)) return this.#lacksHeap()
    this.#loading = loading
    return true
  }

  /** Idle states leave although they are within their room, and the next `#askWaiting` tries again. */
  #lacksHeap(): false {
    this.#isHeapFull = true
    this.#look.ask()
    return false
  }

  /** Runs `work`, and then replaces its reservation by the state's real weight. */
  async #reserved<Loaded>(
    load: StateLoad<Loaded>,
    bytes: number,
    work: () => Promise<Loaded>,
  ): Promise<Loaded> {
    try {
      const loaded = await work()
      const holder = { freeMemory: () => {} }
      this.note(holder, load.weigh(loaded))
      this.#clock.setTimer(HAND_OVER_MS, () => this.note(holder))
      return loaded
    } finally {
      this.#loading -= this.#mostShareOf(bytes)
      this.#admit()
    }
  }

  #admit(): void {
    for (const waiting of this.#waiting)
      if (this.#reserve(waiting.bytes) && this.#waiting.delete(waiting)) waiting.resolve()
  }

  /** [waiting-load-is-asked] */
  #askWaiting(): void {
    this.#admit()
    for (const waiting of [...this.#waiting]) {
      const stillMs = this.#clock.now() - Math.max(waiting.since, this.#movedAt)
      if (waiting.keepsWaiting?.(this.#resumed === 0 && stillMs >= STUCK_MS) !== false) continue
      this.#waiting.delete(waiting)
      waiting.reject(new LoadGivenUp())
    }
    if (this.#waiting.size > 0) this.#asking.ask()
  }

  #makeRoom(): void {
    const room = this.#isHeapFull ? LIGHT_SHARES : this.#room
    this.#isHeapFull = false
    for (const holder of [...this.#holders.keys()]) if (this.#held > room) holder.freeMemory()
    if (this.#held > this.#room) this.#look.ask()
  }

  stop(): void {
    this.#look.stop()
    this.#asking.stop()
  }
}
