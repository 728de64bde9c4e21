// Bounds the workers of one peer. An actor that finds no room waits, and idle actors are passivated to make some.
//
// A plain pool would deadlock: eight controllers take its eight workers, and each waits for a worker that needs a ninth.
// A controller cannot lend its worker, which holds the stack of its method. So the pool keeps a reserve as large as its `size`.
// The *depth* of work is the number of calls of actors that have led to it, on whichever peers.
//
// - [workers-are-bounded] There are at most `2 × size` workers, plus one for each depth of nested calls. Only a deadlock
//   adds more, which takes an actor that has got its worker for deep work, and has since become a shallower controller.
// - [deeper-work-gets-a-worker] Work never waits only for workers with shallower work, because those may be waiting for it.
//   So the deepest work of the mesh can always go on, and needs no knowledge of other peers for that.
// - [waiters-lend-depth] Deep work may wait in the mailbox of a third actor, behind a shallow call that needs a worker. The probes for
//   deadlocks follow such waits (call/cycles.ts), and give the shallow call the depth of what waits for it.
// - [stalled-pool-grows] Workers may wait for others in ways that no depth shows, as at a barrier. So if none of those that could
//   make room is working, the reserve gives one worker each `STALL_MS`. It always does for users who have no worker at all.
// - [users-share-workers] The next worker goes to the user who has the fewest, and among equals to the one who has waited longest.
// - [busy-actors-take-turns] An actor with a steady stream of calls is never idle. So once work has waited for `TURN_MS`, actors
//   that have served for as long stop between two calls, and wait in their turn. Those of users with fewer workers go on.
// - [workers-fit-budget] A worker may hold a model of any size. While all workers take more than `workerBytes`, those that have been
//   idle for `TURN_MS` end, the least recently used first. The latest stays, or it would load its model again for every call.

import { NotNeeded, type WorkerClaimant } from '../../kernel/execute/executor.ts'
import type { RuntimeLimits } from '../../limits/runtime-limits.ts'
import type { Clock } from '../../ports/ports.ts'
import { Debounce } from '../../ports/timing.ts'

/** While work waits, the pool looks this often for actors that have become idle. */
const LOOK_MS = 100
/** About the time that a worker needs to start, and to show what it does. */
export const STALL_MS = 1000
/** Long enough that the starts of workers take only a small share of the time. */
export const TURN_MS = 10_000
/** The interval at which the memory of the workers is measured. */
const MEASURE_MS = 2000

/** The room for one worker. Its executor sets the fields that can change. */
export interface WorkerSlot {
  readonly user: string
  readonly claimant: WorkerClaimant | undefined
  /** Of the work for which the worker was admitted. */
  readonly depth: number
  usedAt: number
  /** The worker will soon end, and release its slot. */
  isLeaving: boolean
  /** Set by the pool while work has waited for `TURN_MS`, and has as good a right to the worker. */
  isWanted: boolean
  /** Whether the worker starts, or runs a long method that waits for no other actor. */
  isWorking: () => boolean
  /** The depth of the deepest running method, if the worker only waits for other actors. Otherwise infinite. */
  waitingDepth: () => number
  memoryBytes: () => number
  readonly release: () => void
}

interface Waiter {
  readonly claimant: WorkerClaimant | undefined
  readonly admit: (slot: WorkerSlot) => void
  readonly reject: (error: unknown) => void
  readonly since: number
  user: string
  depth: number
}

export class WorkerSlots {
  readonly #clock: Clock
  readonly #size: number
  readonly #mostBytes: number
  readonly #slots = new Set<WorkerSlot>()
  /** In the order of their arrival. */
  readonly #waiters = new Set<Waiter>()
  /** For each user with waiting work, the number of the latest admission of that user. */
  readonly #lastTurns = new Map<string, number>()
  readonly #reserved = new WeakMap<WorkerClaimant, WorkerSlot>()
  readonly #nextLook: Debounce
  readonly #nextMeasure: Debounce
  #turns = 0
  /** When a worker was last admitted, or work began to wait. */
  #movedAt = 0
  /** When the reserve last gave a worker to a user who had none. */
  #newUserAt = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, { workers, workerBytes }: Pick<RuntimeLimits, 'workers' | 'workerBytes'>) {
    this.#clock = clock
    this.#size = workers
    this.#mostBytes = workerBytes
    this.#nextMeasure = new Debounce(clock, MEASURE_MS, () => this.#keepToBudget())
    this.#nextLook = new Debounce(clock, LOOK_MS, () => this.#look())
  }

  /** Whether {@link takeReserve} may be called. */
  get hasReserve(): boolean {
    return this.#slots.size < 2 * this.#size
  }

  /** For a reader, which is of no use unless it starts at once. */
  takeReserve(user: string): WorkerSlot {
    return this.#newSlot({ claimant: undefined, user, depth: 0 })
  }

  /**
   * Resolves in the claimant's turn. Rejects with the reason of `signal`, or with NotNeeded. Without a claimant, the worker only
   * runs a constructor, for which any other worker may be waiting. So it counts as the deepest.
   */
  take(claimant: WorkerClaimant | undefined, signal: AbortSignal | undefined): Promise<WorkerSlot> {
    const reserved = claimant && this.#takeReserved(claimant)
    if (reserved !== undefined) return Promise.resolve(reserved)
    const { promise, resolve: admit, reject } = Promise.withResolvers<WorkerSlot>()
    const since = this.#clock.now()
    const waiter: Waiter = { claimant, admit, reject, since, user: '', depth: Number.POSITIVE_INFINITY }
    const abort = (): void => this.#refuse(waiter, signal?.reason)
    if (signal?.aborted) return Promise.reject(signal.reason)
    signal?.addEventListener('abort', abort)
    claimant?.waitFor(promise)
    this.#waiters.add(waiter)
    // A look goes through all waiters, so a burst must not cause one for each.
    if (this.#waiters.size === 1) {
      this.#movedAt = since
      this.#look()
    }
    return promise.finally(() => signal?.removeEventListener('abort', abort))
  }

  /** See `ReserveWorker`. */
  async reserve(claimant: WorkerClaimant, signal: AbortSignal): Promise<() => void> {
    this.#reserved.set(claimant, await this.take(claimant, signal))
    return () => this.#takeReserved(claimant)?.release()
  }

  #takeReserved(claimant: WorkerClaimant): WorkerSlot | undefined {
    const slot = this.#reserved.get(claimant)
    this.#reserved.delete(claimant)
    return slot
  }

  stop(): void {
    this.#nextLook.stop()
    this.#nextMeasure.stop()
  }

  #look(): void {
    for (const waiter of this.#waiters) this.#refresh(waiter)
    for (let next = this.#next(); next !== undefined; next = this.#next()) this.#admit(next)
    this.#markWanted()
    if (this.#waiters.size === 0) return this.#lastTurns.clear()
    this.#nextLook.ask()
    this.#passivateIdle()
    if (this.#isStalled) for (const { claimant } of this.#waiters) claimant?.explainWait()
  }

  get #isStalled(): boolean {
    return this.#clock.now() - this.#movedAt >= STALL_MS
  }

  /** Calls come and go while an actor waits, and a later one may be deeper than the first. */
  #refresh(waiter: Waiter): void {
    if (waiter.claimant === undefined) return
    const demand = waiter.claimant.demand()
    if (demand === undefined) this.#refuse(waiter, new NotNeeded())
    else Object.assign(waiter, demand)
  }

  /** The waiter whose turn it is, among those that may start now [users-share-workers]. */
  #next(): Waiter | undefined {
    const slots = [...this.#slots]
    const workersOf = this.#countWorkers()
    const lastTurnOf = ({ user }: Waiter): number => this.#lastTurns.get(user) ?? 0
    const goesBefore = (a: Waiter, b: Waiter): boolean =>
      (workersOf(a) - workersOf(b) || lastTurnOf(a) - lastTurnOf(b) || b.depth - a.depth) < 0
    let next: Waiter | undefined
    for (const waiter of this.#waiters)
      if (
        (next === undefined || goesBefore(waiter, next)) &&
        this.#mayStart(waiter, slots, workersOf(waiter))
      )
        next = waiter
    return next
  }

  /** Returns a function that tells how many workers a user has now. */
  #countWorkers(): (of: Pick<Waiter, 'user'>) => number {
    const byUser = Map.groupBy(this.#slots, ({ user }) => user)
    return ({ user }) => byUser.get(user)?.length ?? 0
  }

  /** [busy-actors-take-turns] */
  #markWanted(): void {
    const workersOf = this.#countWorkers()
    const longAgo = this.#clock.now() - TURN_MS
    let fewest = Number.POSITIVE_INFINITY
    for (const waiter of this.#waiters)
      if (waiter.since <= longAgo) fewest = Math.min(fewest, workersOf(waiter))
    for (const slot of this.#slots) slot.isWanted = workersOf(slot) >= fewest
  }

  #mayStart(waiter: Waiter, slots: readonly WorkerSlot[], workersOfUser: number): boolean {
    const { depth } = waiter
    if (slots.length < this.#size) return true
    const asDeep = slots.filter((slot) => slot.depth >= depth)
    if (asDeep.length === 0) return true // [deeper-work-gets-a-worker]
    const isShallowerNow = (slot: WorkerSlot): boolean => slot.waitingDepth() < Math.floor(depth)
    if (!this.hasReserve) return this.#isStalled && asDeep.every(isShallowerNow) // [workers-are-bounded]
    // Otherwise the workers of a pool that is full of controllers would run one at a time.
    if (asDeep.length < this.#size / 2) return true
    // The pool need not stall for a new user, because the workers of others may keep it moving for hours.
    if (workersOfUser === 0) return this.#isTimeForNewUser(waiter)
    return this.#isStalled && !asDeep.some((slot) => slot.isLeaving || slot.isWorking()) // [stalled-pool-grows]
  }

  #isTimeForNewUser({ since }: Waiter): boolean {
    return this.#clock.now() - Math.max(since, this.#newUserAt) >= STALL_MS
  }

  #admit(waiter: Waiter): void {
    this.#waiters.delete(waiter)
    this.#lastTurns.set(waiter.user, ++this.#turns)
    this.#movedAt = this.#clock.now()
    const isNewUser = this.#slots.size >= this.#size && this.#countWorkers()(waiter) === 0
    if (isNewUser && this.#isTimeForNewUser(waiter)) this.#newUserAt = this.#movedAt
    waiter.admit(this.#newSlot(waiter))
  }

  #refuse(waiter: Waiter, error: unknown): void {
    if (this.#waiters.delete(waiter)) waiter.reject(error)
  }

  #newSlot({ claimant, user, depth }: Pick<Waiter, 'claimant' | 'user' | 'depth'>): WorkerSlot {
    const slot: WorkerSlot = {
      claimant,
      user,
      depth,
      usedAt: this.#clock.now(),
      isLeaving: false,
      isWanted: false,
      isWorking: () => true,
      waitingDepth: () => Number.POSITIVE_INFINITY,
      memoryBytes: () => 0,
      // The look comes later, because it calls other actors, and a worker may end in the middle of a step of its own actor.
      release: () => {
        this.#slots.delete(slot)
        if (this.#waiters.size > 0) queueMicrotask(() => this.#look())
      },
    }
    this.#slots.add(slot)
    this.#nextMeasure.ask()
    return slot
  }

  /** Makes room for all waiters, as far as actors are idle. The least recently used go first. */
  #passivateIdle(): void {
    const staying = this.#staying()
    this.#passivate(staying, staying.length + this.#waiters.size - this.#size, () => 1)
  }

  /** [workers-fit-budget] */
  #keepToBudget(): void {
    const staying = this.#staying()
    if (staying.length < 2) return
    this.#nextMeasure.ask()
    const excess = staying.reduce((sum, slot) => sum + slot.memoryBytes(), 0) - this.#mostBytes
    const longAgo = this.#clock.now() - TURN_MS
    const idle = staying.slice(0, -1).filter(({ usedAt }) => usedAt <= longAgo)
    this.#passivate(idle, excess, (slot) => slot.memoryBytes())
  }

  /** The least recently used first. */
  #staying(): WorkerSlot[] {
    return [...this.#slots].filter(({ isLeaving }) => !isLeaving).sort((a, b) => a.usedAt - b.usedAt)
  }

  /** Asks the actors of `slots` to give way, until the weights of those that do add up to `excess`. */
  #passivate(slots: readonly WorkerSlot[], excess: number, weightOf: (slot: WorkerSlot) => number): void {
    let freed = 0
    for (const slot of slots) {
      if (freed >= excess) return
      const weight = weightOf(slot)
      if (slot.claimant?.giveWay() !== true) continue
      slot.isLeaving = true
      freed += weight
    }
  }
}
