// Chooses actors to passivate: those past their idle timeout, and the least recently used when too many are awake or the
// heap fills.

import { Debounce } from '../../timing.ts'
import type { HostParts } from './residents.ts'

/** A check of 10,000 actors takes a millisecond, which does not matter at this interval. */
const IDLE_LOOK_MOST_MS = 30_000
/** While calls come, the heap is looked at this often. */
const ROOM_LOOK_MS = 100
/** V8 needs the rest for garbage, and the app for itself. */
const FULL_HEAP = 0.6
/** The share of the actors that leaves each time that the heap is found full. */
const FOR_HEAP = 0.25
/** How far below `maxAwake` a round goes. Each round sorts all actors, so rounds should be rare. */
const FOR_COUNT = 0.05

export class Passivator {
  readonly #init: HostParts
  readonly #idle: Debounce
  readonly #room: Debounce
  #stopped = false

  constructor(init: HostParts) {
    this.#init = init
    const times = init.types.all.map(({ idleMs }) => idleMs ?? init.limits.idleMs).filter((ms) => ms > 0)
    const everyMs = Math.min(IDLE_LOOK_MOST_MS, Math.min(...times) / 4)
    this.#idle = new Debounce(init.clock, everyMs, () => this.#endIdle())
    this.#room = new Debounce(init.clock, ROOM_LOOK_MS, () => this.#makeRoom())
  }

  /** An actor has come into memory, or has got a call. */
  used(): void {
    if (this.#stopped) return
    this.#idle.ask()
    this.#room.ask()
  }

  stop(): void {
    this.#stopped = true
    this.#idle.stop()
    this.#room.stop()
  }

  /** Yields to the event loop, because thousands of actors may fall idle together. */
  #endIdle(rest = [...this.#init.residents.awake.values()].values()): void {
    const { turns, residents } = this.#init
    for (let next = rest.next(); next.done !== true && !this.#stopped; next = rest.next()) {
      const activation = next.value
      void turns.run(() => activation.passivate())
      if (!turns.isFree) return turns.wait(() => this.#endIdle(rest))
    }
    if (residents.awake.size > 0) this.#idle.ask()
  }

  /** Sums the sizes of the states only if the result depends on them. */
  #isHeapFull(): boolean {
    const { residents, heapUsed } = this.#init
    if (heapUsed(Number.POSITIVE_INFINITY) <= FULL_HEAP) return false
    return (
      heapUsed(residents.awake.values().reduce((sum, { log }) => sum + (log.now?.bytes ?? 0), 0)) > FULL_HEAP
    )
  }

  #makeRoom(): void {
    const { residents, limits, turns } = this.#init
    const isHeapFull = this.#isHeapFull()
    if (!isHeapFull && residents.awake.size <= limits.maxAwake) return
    const all = [...residents.awake.values()]
    const leaving = all.filter(({ isFallingAsleep }) => isFallingAsleep).length
    const staying = all.length - leaving
    const forCount = staying > limits.maxAwake ? staying - limits.maxAwake * (1 - FOR_COUNT) : 0
    const forHeap = isHeapFull ? all.length * FOR_HEAP - leaving : 0
    const wanted = Math.max(Math.floor(forCount), Math.ceil(forHeap))
    if (wanted <= 0) return
    const able = all.filter((each) => each.mayRest(true)).sort((a, b) => a.jobs.usedAt - b.jobs.usedAt)
    for (const activation of able.slice(0, wanted)) void turns.take(() => activation.passivate(true))
    if (forCount > 0) this.#room.ask() // busy actors may be idle by then
  }
}
