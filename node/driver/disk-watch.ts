// Turns a disk that hangs into a disk that has failed. Its peer still answers probes, so nobody else would notice, and
// its actors would wait for ever.
//
// The age of an operation says little, because it may stand for many syncs of a slow disk. So while one waits, the
// watch gives the disk a task of a known size: one small write with one sync.
//
// That probe goes through libuv's thread pool, like the store's operations and the app's `scrypt`, sharp or DuckDB. A hung
// disk fills the pool, too. So the watch also pings the pool, and while the ping is late, it syncs in a thread of its own:
//
//     the pool     the sync in the own thread     verdict
//     answers      (none)                         the probe's time counts against the disk
//     is late      does not end                   the time of this sync counts against the disk
//     is late      ends                           the pool is full: warn, and wait
//
// - [slow-sync-means-hung] The disk hangs if one sync takes `timeoutMs`.
// - [stuck-operation-means-hung] It also hangs if the same operation is still the oldest after many such syncs, because only
//   reads or one file may be affected. A long queue that moves is only load.
// - [shortage-is-no-disk-fault] Time does not count while operations may wait for the pool, or for a file descriptor.
// - [stall-is-no-disk-fault] Time counts only while this process runs freely. A frozen process, a suspended machine or
//   a blocked event loop could not have heard the answer.

import { StoreHungError } from '../../checkpoint/store/errors.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { Clock } from '../ports/ports.ts'

export interface DiskWatchInit {
  readonly clock: Clock
  /** For the message: where the disk is. */
  readonly path: string
  readonly timeoutMs: number
  /** Writes a little and syncs once. A rejection is an answer, too. */
  readonly probe: () => Promise<unknown>
  /** Absent if the disk's operations go through no pool. */
  readonly pool?: ThreadPool
  /** Whether an operation waits for a file descriptor. */
  readonly awaitsDescriptor?: () => boolean
}

export interface ThreadPool {
  /** Resolves when the pool has run a task that needs no disk. */
  ping(): Promise<unknown>
  /** Like `probe`, but outside the pool. Calls `onBegun` when the thread runs, and rejects if there can be no thread. */
  probeOutside(onBegun: () => void): Promise<unknown>
  /** Ends the thread of `probeOutside`, if there is one. */
  release(): void
}

/** What the process lacks, so that the operations of a sound disk wait. */
export type Shortage = 'threads' | 'descriptors'

/** A probe that has not ended. */
interface OpenProbe {
  /** The ticks that the probe has spent at the disk. */
  looks: number
  hasBegun: boolean
}

interface DiskWaiter {
  readonly reject: (error: Error) => void
  /** The count of ticks when the operation began. */
  readonly looks: number
  /** The probes that the disk has answered while this operation was the oldest. */
  answers: number
  readonly mayBeLong: boolean
}

const LOOK_MS = 500
/** Operations of a usual disk end long before this many ticks, so it is never probed. */
const PROBE_AFTER_LOOKS = 4
/** The pings begin earlier, so that the own thread is there when the first probe is due. */
const PING_AFTER_LOOKS = 2
/** A probe has five steps. If each waits longer than this in the pool, a tick says nothing about the disk. */
const PROMPT_MS = LOOK_MS / 5
/** A ping or a sync that is open for this many ticks is slow. One tick may only be a late turn of the event loop. */
const SLOW_LOOKS = 2
/** [stuck-operation-means-hung], as a multiple of `timeoutMs` on a disk whose syncs are fast. */
const STUCK_FACTOR = 3

export class DiskWatch {
  /** While true, operations wait for room on the disk, and are not stuck. */
  awaitsRoom = (): boolean => false
  /** Called when `shortage` gets a value. */
  onShortage = (_shortage: Shortage): void => {}
  readonly #init: DiskWatchInit
  readonly #hung = Promise.withResolvers<StoreHungError>()
  /** Oldest first. */
  readonly #waiting = new Set<DiskWaiter>()
  #timer: { cancel(): void } | undefined
  #looks = 0
  #inPool: OpenProbe | undefined
  #outside: OpenProbe | undefined
  /** The tick at which the unanswered ping began. */
  #pingedAt: number | undefined
  #wasPingPrompt = true
  #shortage: Shortage | undefined
  #failure: StoreHungError | undefined

  constructor(init: DiskWatchInit) {
    this.#init = init
  }

  /** Resolves if the disk hangs. That is final. */
  get hung(): Promise<StoreHungError> {
    return this.#hung.promise
  }

  /** Why operations wait at present, if that is not the disk's fault. */
  get shortage(): Shortage | undefined {
    return this.#shortage
  }

  /**
   * Settles like the work, or rejects with {@link StoreHungError}. `mayBeLong`: [stuck-operation-means-hung] does not
   * apply.
   */
  wait<Result>(work: Promise<Result>, mayBeLong = false): Promise<Result> {
    return new Promise((resolve, reject) => {
      const waiting = { reject, looks: this.#looks, answers: 0, mayBeLong }
      work.then(
        (result) => {
          this.#waiting.delete(waiting)
          resolve(result)
        },
        (error: unknown) => {
          this.#waiting.delete(waiting)
          reject(error)
        },
      )
      if (this.#failure) return reject(this.#failure)
      this.#waiting.add(waiting)
      this.#timer ??= this.#lookSoon()
    })
  }

  /** The same store, whose operations go through {@link wait}. */
  around(store: LogStore): LogStore {
    return new Proxy(store, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name)
        if (typeof member !== 'function') return member
        return (...args: unknown[]) => {
          // `close` still reaches the store, which gives up its lock if the disk ever answers.
          if (this.#failure && name !== 'close') return Promise.reject(this.#failure)
          const result: unknown = member.apply(target, args)
          return result instanceof Promise
            ? this.wait(result, name === 'purge' || name === 'importLog')
            : result
        }
      },
    })
  }

  /** Call it when nothing waits any more, so that no timer is left. */
  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#rest()
  }

  #lookSoon(): { cancel(): void } {
    const { clock } = this.#init
    const latest = clock.now() + 2 * LOOK_MS
    return clock.setTimer(LOOK_MS, () => {
      if (clock.now() <= latest) this.#look() // [stall-is-no-disk-fault]
      if (this.#waiting.size > 0) this.#timer = this.#lookSoon()
      else this.stop()
    })
  }

  #look(): void {
    const { timeoutMs, pool } = this.#init
    const isPoolPrompt = this.#isPoolPrompt
    this.#looks++
    // [shortage-is-no-disk-fault]
    if (isPoolPrompt && this.#inPool) this.#inPool.looks++
    else if (this.#outside?.hasBegun) this.#outside.looks++
    const syncLooks = (this.#inPool?.looks ?? 0) + (this.#outside?.looks ?? 0)
    if (syncLooks * LOOK_MS >= timeoutMs) return this.#fail('a sync', timeoutMs) // [slow-sync-means-hung]
    const [oldest] = this.#waiting
    const age = this.#looks - (oldest?.looks ?? this.#looks)
    if (age < PING_AFTER_LOOKS && this.#inPool === undefined) return this.#rest()
    const stuckMs = STUCK_FACTOR * timeoutMs
    if ((this.#oldestBrief?.answers ?? 0) * LOOK_MS >= stuckMs) return this.#fail('an operation', stuckMs) // [stuck-operation-means-hung]
    if (pool && this.#pingedAt === undefined) this.#ping(pool)
    if (pool && !isPoolPrompt && this.#outside === undefined) this.#probeOutside(pool)
    if (age >= PROBE_AFTER_LOOKS && this.#inPool === undefined) this.#probe()
  }

  get #isPoolPrompt(): boolean {
    return this.#pingedAt === undefined && this.#wasPingPrompt
  }

  get #oldestBrief(): DiskWaiter | undefined {
    return this.#waiting.values().find(({ mayBeLong }) => !mayBeLong)
  }

  #probe(): void {
    this.#inPool = { looks: 0, hasBegun: true }
    const answered = (): void => {
      this.#inPool = undefined
      if (this.#init.awaitsDescriptor?.()) return this.#lack('descriptors') // [shortage-is-no-disk-fault]
      if (this.#shortage === 'descriptors') this.#shortage = undefined
      const oldest = this.#oldestBrief
      if (oldest && this.#wasPingPrompt && !this.awaitsRoom()) oldest.answers++
    }
    this.#init.probe().then(answered, answered)
  }

  #ping(pool: ThreadPool): void {
    const { clock } = this.#init
    const latest = clock.now() + PROMPT_MS
    this.#pingedAt = this.#looks
    const answered = (): void => {
      this.#pingedAt = undefined
      this.#wasPingPrompt = clock.now() <= latest
      if (this.#wasPingPrompt && this.#shortage === 'threads') this.#shortage = undefined
    }
    pool.ping().then(answered, answered)
  }

  #probeOutside(pool: ThreadPool): void {
    const probe: OpenProbe = { looks: 0, hasBegun: false }
    this.#outside = probe
    const ended = (): void => {
      if (this.#outside !== probe) return
      this.#outside = undefined
      const isPingSlow = this.#looks - (this.#pingedAt ?? this.#looks) >= SLOW_LOOKS
      // The syncs of a slow disk fill the pool, too. Then a larger pool would be the wrong advice.
      if (isPingSlow && probe.looks < SLOW_LOOKS) this.#lack('threads')
    }
    const begun = (): void => {
      probe.hasBegun = true
    }
    pool.probeOutside(begun).then(ended, ended)
  }

  #lack(shortage: Shortage): void {
    if (this.#shortage === shortage || this.#waiting.size === 0) return
    this.#shortage = shortage
    this.onShortage(shortage)
  }

  /** No operation is late. */
  #rest(): void {
    this.#shortage = undefined
    this.#outside = undefined
    this.#wasPingPrompt = true
    this.#init.pool?.release()
  }

  #fail(what: string, ms: number): void {
    this.#failure = new StoreHungError(this.#init.path, what, ms)
    this.#hung.resolve(this.#failure)
    for (const { reject } of this.#waiting) reject(this.#failure)
    this.#waiting.clear()
  }
}
