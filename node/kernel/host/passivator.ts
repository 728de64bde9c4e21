// Chooses actors to passivate: those past their idle timeout, and the least recently used when memory is short (ADR 0057).
//
// - [actors-within-budget] The weights of the awake actors add up to at most `actorBytes`, unless they cannot leave.
// - [one-giant-stays] No actor counts for the whole limit. Otherwise a state beyond it would be loaded for every call.

import type { ActorKey } from '../../../mesh/ids.ts'
import { ACTOR_BYTES } from '../../limits/runtime-limits.ts'
import { Debounce } from '../../ports/timing.ts'
import type { Activation, ActivationUse } from '../activation/activation.ts'
import type { Companion } from '../activation/actor-module.ts'
import { rememberedBytes } from '../activation/answered-calls.ts'
import { Lru } from '../storage/read/lru.ts'
import type { HostParts } from './residents.ts'

/** A check of 10,000 actors takes a millisecond, which does not matter at this interval. */
const IDLE_LOOK_MOST_MS = 30_000
/** While calls come, memory is looked at this often. */
const ROOM_LOOK_MS = 100
/** Actors that are looked at in one round of the event loop, plus one for each that has woken since the last round. */
const STEP = 16
/** Objects take about this many times the bytes of their encoding: texts less, and tiny objects more. */
const DECODED = 3
/** A thread takes 30 MB. They are outside the heap, so the budget's room for garbage covers the rest. */
const THREAD_BYTES = 6 * 1024 * 1024
/** Without their arguments and results (bench/waiting.ts): a stored alarm, send, workflow or step… */
const TASK_BYTES = 700
/** …and the delivery of the sends to one target. */
const LINE_BYTES = 7000
/** [one-giant-stays] */
const GIANT_SHARE = 0.75
/** The idle timeout of a small actor in a crowd. It grows with the weight, as the cost of waking does. */
const CROWD_IDLE_MS = 2000
/** Weights miss the fields outside of states, and the app's own objects. So beyond this share of V8's limit… */
const FULL_HEAP = 0.6
/** …each look keeps only this share of the weight, and the actors that were used since the look before. */
const KEPT_OF_FULL_HEAP = 0.75

const addBytes = (sum: number, { bytes = 0 }: Companion): number => sum + bytes

/** About the memory that an awake actor takes, in bytes. */
function weightOf({ info, live, log: { now: log } }: Activation): number {
  const fixed = info.isolation === undefined ? ACTOR_BYTES : THREAD_BYTES
  if (log === undefined) return fixed
  const { bytes, keys, taskQueue } = log
  const stored = (keys?.bytes ?? 0) + taskQueue.bytes + taskQueue.size * TASK_BYTES
  const running = live ? live.companions.reduce(addBytes, live.taskQueue.lines * LINE_BYTES) : 0
  const cached = rememberedBytes(log) + log.cachedBytes
  return fixed + stored + running + cached + bytes * DECODED * (info.ownState ? 2 : 1)
}

export class Passivator implements ActivationUse {
  readonly #init: HostParts
  readonly #idle: Debounce
  readonly #room: Debounce
  readonly #lru = new Lru<Activation>()
  #isMakingRoom = false
  #stopped = false

  constructor(init: HostParts) {
    this.#init = init
    const times = init.types.all.map(({ idleMs }) => idleMs ?? init.limits.idleMs).filter((ms) => ms > 0)
    const everyMs = Math.min(IDLE_LOOK_MOST_MS, Math.min(...times) / 4)
    this.#idle = new Debounce(init.clock, everyMs, () => void this.#endIdle())
    this.#room = new Debounce(init.clock, ROOM_LOOK_MS, () => void this.#makeRoom())
  }

  /** The weight of the awake actors. */
  get bytes(): number {
    return this.#lru.weight
  }

  /** That of a small actor if it is not awake. */
  weightOf(key: ActorKey): number {
    const activation = this.#init.residents.awake.get(key)
    return activation ? weightOf(activation) : ACTOR_BYTES
  }

  used(activation: Activation): void {
    if (this.#stopped) return
    const { limits, clock } = this.#init
    const most = Math.ceil(limits.actorBytes * GIANT_SHARE)
    this.#lru.use(activation, Math.min(weightOf(activation), most), clock.now())
    this.#idle.ask()
    this.#room.ask()
  }

  leaves(activation: Activation): void {
    this.#lru.delete(activation)
  }

  stop(): void {
    this.#stopped = true
    this.#idle.stop()
    this.#room.stop()
  }

  /** Thousands of actors may fall idle together [calls-come-first]. */
  async #endIdle(): Promise<void> {
    const { mesh, residents } = this.#init
    for (const activation of [...residents.awake.values()]) {
      if (!activation.mayRest(false)) continue
      await mesh.background.spend('passivation', 1)
      if (this.#stopped) return
      activation.passivate()
    }
    if (residents.awake.size > 0) this.#idle.ask()
  }

  /** Looks at each actor at most once, the least recently used first. */
  async #makeRoom(): Promise<void> {
    if (this.#isMakingRoom) return
    const { limits, clock, heapUsed, slicing } = this.#init
    const lru = this.#lru
    const since = clock.now()
    const forHeap = heapUsed() > FULL_HEAP ? lru.weight * KEPT_OF_FULL_HEAP : Number.POSITIVE_INFINITY
    this.#isMakingRoom = true
    for (let left = STEP; !this.#stopped && this.#lookAtOldest(since, forHeap); ) {
      if (--left > 0) continue
      const { size } = lru
      await slicing.pause()
      left = STEP + Math.max(0, lru.size - size)
    }
    this.#isMakingRoom = false
    // Busy actors may be idle by then.
    if (!this.#stopped && (lru.weight > limits.actorBytes || lru.size > limits.crowd)) this.#room.ask()
  }

  /** False if neither it nor any newer one has to leave. */
  #lookAtOldest(now: number, forHeap: number): boolean {
    const { limits } = this.#init
    const { oldest, weight, size } = this.#lru
    if (oldest === undefined || oldest.usedAt >= now) return false
    const { item: activation, usedAt } = oldest
    const isShort = weight > limits.actorBytes || (weight > forHeap && now - usedAt > ROOM_LOOK_MS) // [actors-within-budget]
    const isCrowded = size > limits.crowd && now - usedAt >= CROWD_IDLE_MS
    if (!isShort && !isCrowded) return false
    const idleMs = CROWD_IDLE_MS * Math.floor(weightOf(activation) / ACTOR_BYTES)
    const isIdle = activation.info.idleMs === undefined && now - activation.pending.usedAt >= idleMs
    if (isShort || isIdle) activation.passivate(true)
    if (isShort) for (const companion of activation.live?.companions ?? []) companion.shed?.()
    // One that stays goes to the end, so that it hides no others.
    if (this.#lru.oldest === oldest) this.used(activation)
    return true
  }
}
