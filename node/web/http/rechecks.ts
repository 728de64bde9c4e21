// Has all gateways of a mesh check a user or an actor again. Each watches one built-in actor with the last requests.
//
// - [no-recheck-is-missed] A gateway that was cut off catches up, and checks everything if it cannot tell what it has
//   missed. A check that was running when a request arrived may have seen the old rights, so another one follows.

import { hasCode } from '../../api/errors.ts'
import type { MeshNode } from '../../api/node.ts'
import type { Watch, WatchState } from '../../api/watch.ts'
import { KEPT_RECHECKS, type RecentRechecks, RecheckLog } from '../../modules/rechecks/recheck-log.ts'
import { RequestRefused } from './problems.ts'

/** A login or a watch. */
export interface Recheckable {
  readonly subjects: readonly string[]
  /** {@link Rechecks.version} from before its last check. */
  readonly version: number
  /** Rejects if the access has ended. */
  check(): Promise<unknown>
  /** Resolves when the access has no more effects. Never rejects. */
  end(error: unknown): void | Promise<void>
}

const RETRY_MS = 1000

export class Rechecks {
  readonly #node: MeshNode
  readonly #timeoutMs: number
  readonly #followers = new Map<string, Set<() => Promise<void>>>()
  /** Begins with the first follower, so that a gateway for plain requests costs the mesh nothing. */
  #watch: Watch<RecentRechecks> | undefined
  #version = 0
  #isClosed = false

  /** A check that takes longer than `timeoutMs` has failed. */
  constructor(node: MeshNode, timeoutMs: number) {
    this.#node = node
    this.#timeoutMs = timeoutMs
  }

  /** Rises with each request that arrives. */
  get version(): number {
    return this.#version
  }

  /** This gateway does not wait for the log, which it may be unable to reach. */
  async request(subject: string): Promise<void> {
    await Promise.all([this.#check([subject]), this.#log.add(subject)])
  }

  /** Returns the function that stops following. */
  follow(checked: Recheckable): () => void {
    let { version } = checked
    let isStopped = false
    let last = Promise.resolve()
    const check = async (): Promise<void> => {
      if (isStopped || version === this.#version) return
      version = this.#version
      await within(this.#timeoutMs, checked.check()).catch((error) => isStopped || checked.end(error))
    }
    const follower = (): Promise<void> => {
      last = last.then(check)
      return last
    }
    for (const subject of checked.subjects)
      this.#followers.set(subject, (this.#followers.get(subject) ?? new Set()).add(follower))
    if (version !== this.#version) void follower() // [no-recheck-is-missed]
    if (this.#watch === undefined) this.#begin()
    return () => {
      isStopped = true
      for (const subject of checked.subjects) {
        const followers = this.#followers.get(subject)
        if (followers?.delete(follower) && followers.size === 0) this.#followers.delete(subject)
      }
    }
  }

  close(): void {
    this.#isClosed = true
    this.#watch?.close()
  }

  get #log() {
    return this.#node.actor(RecheckLog, 'all')
  }

  #begin(): void {
    if (this.#isClosed) return
    // A watch that has failed may have lost its log.
    let seen = { count: 0, restarts: this.#watch === undefined ? 0 : -1 }
    try {
      this.#watch = this.#log.watch.recent()
    } catch (error) {
      if (hasCode(error, 'MESH_UNAVAILABLE')) return // The node is closing, and its gateways with it.
      throw error
    }
    this.#watch.subscribe(({ value, isOver, restarts }: WatchState<RecentRechecks>) => {
      if (isOver) return void setTimeout(() => this.#begin(), RETRY_MS).unref()
      const { count, subjects } = value!
      const length = count - seen.count
      if (restarts !== seen.restarts || length < 0 || length > KEPT_RECHECKS)
        void this.#check([...this.#followers.keys()]) // [no-recheck-is-missed]
      else if (length > 0)
        void this.#check(Array.from({ length }, (_, n) => subjects[(seen.count + n) % KEPT_RECHECKS]!))
      seen = { count, restarts }
    })
  }

  async #check(subjects: readonly string[]): Promise<void> {
    this.#version++
    const followers = [...new Set(subjects)].flatMap((subject) => [...(this.#followers.get(subject) ?? [])])
    await Promise.all(followers.map((follower) => follower()))
  }
}

/** An access must not last because its check hangs. */
export function within<Result>(timeoutMs: number, check: Promise<Result>): Promise<Result> {
  const { promise, reject } = Promise.withResolvers<never>()
  const late = (): void => reject(new RequestRefused('UNAVAILABLE', 'Your access cannot be checked now.'))
  const timer = setTimeout(late, timeoutMs).unref()
  return Promise.race([check, promise]).finally(() => clearTimeout(timer))
}
