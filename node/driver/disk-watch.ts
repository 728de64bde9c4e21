// Turns a disk that hangs into a disk that has failed. Its peer still answers probes, so nobody else would notice, and
// its actors would wait for ever.
//
// The age of an operation says little, because it may stand for many syncs of a slow disk. So while one waits, the
// watch gives the disk a task of a known size: one small write with one sync.
//
// - [slow-sync-means-hung] The disk hangs if that one sync takes `timeoutMs`.
// - [stuck-operation-means-hung] It also hangs if an operation still waits after many such syncs, because only reads or
//   one file may be affected.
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
}

interface DiskWaiter {
  readonly reject: (error: Error) => void
  /** The counts of ticks and of answered probes when the operation began. */
  readonly looks: number
  readonly answers: number
  readonly mayBeLong: boolean
}

const LOOK_MS = 500
/** Operations of a usual disk end long before this many ticks, so it is never probed. */
const PROBE_AFTER_LOOKS = 4
/** [stuck-operation-means-hung], as a multiple of `timeoutMs` on a disk whose syncs are fast. */
const STUCK_FACTOR = 3

export class DiskWatch {
  /** While true, operations wait for room on the disk, and are not stuck. */
  awaitsRoom = (): boolean => false
  readonly #init: DiskWatchInit
  readonly #hung = Promise.withResolvers<StoreHungError>()
  /** Oldest first. */
  readonly #waiting = new Set<DiskWaiter>()
  #timer: { cancel(): void } | undefined
  #looks = 0
  #answers = 0
  /** The tick at which the unanswered probe began. */
  #probedAt: number | undefined
  #failure: StoreHungError | undefined

  constructor(init: DiskWatchInit) {
    this.#init = init
  }

  /** Resolves if the disk hangs. That is final. */
  get hung(): Promise<StoreHungError> {
    return this.#hung.promise
  }

  /**
   * Settles like the work, or rejects with {@link StoreHungError}. `mayBeLong`: [stuck-operation-means-hung] does not
   * apply.
   */
  wait<Result>(work: Promise<Result>, mayBeLong = false): Promise<Result> {
    return new Promise((resolve, reject) => {
      const waiting = { reject, looks: this.#looks, answers: this.#answers, mayBeLong }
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
  }

  #lookSoon(): { cancel(): void } {
    const { clock } = this.#init
    const latest = clock.now() + 2 * LOOK_MS
    return clock.setTimer(LOOK_MS, () => {
      if (clock.now() <= latest) this.#look() // [stall-is-no-disk-fault]
      this.#timer = this.#waiting.size > 0 ? this.#lookSoon() : undefined
    })
  }

  #look(): void {
    const { timeoutMs, probe } = this.#init
    this.#looks++
    if (this.#probedAt !== undefined) {
      if ((this.#looks - this.#probedAt) * LOOK_MS >= timeoutMs) this.#fail('a sync', timeoutMs) // [slow-sync-means-hung]
      return
    }
    const [oldest] = this.#waiting
    if (oldest === undefined || this.#looks - oldest.looks < PROBE_AFTER_LOOKS) return
    const stuckMs = STUCK_FACTOR * timeoutMs
    const brief = this.#waiting.values().find(({ mayBeLong }) => !mayBeLong)
    if (brief !== undefined && (this.#answers - brief.answers) * LOOK_MS >= stuckMs)
      return this.#fail('an operation', stuckMs) // [stuck-operation-means-hung]
    this.#probedAt = this.#looks
    const answered = (): void => {
      this.#probedAt = undefined
      if (!this.awaitsRoom()) this.#answers++
    }
    probe().then(answered, answered)
  }

  #fail(what: string, ms: number): void {
    this.#failure = new StoreHungError(this.#init.path, what, ms)
    this.#hung.resolve(this.#failure)
    for (const { reject } of this.#waiting) reject(this.#failure)
    this.#waiting.clear()
  }
}
