// A fair readers-writer lock for each log. Operations on one log run in the order of their calls, and only consecutive reads
// overlap. Those on different logs do not wait for each other.

interface TurnQueue {
  /** Resolves when all work so far has settled. */
  readonly all: Promise<void>
  /** Resolves when the last work of `take` has settled. */
  readonly exclusive: Promise<void>
}

const FREE: TurnQueue = { all: Promise.resolve(), exclusive: Promise.resolve() }

export class Turns<Key> {
  readonly #queues = new Map<Key, TurnQueue>()

  /** Runs `work` when all earlier work for this key has settled. */
  take<Result>(key: Key, work: () => Promise<Result>): Promise<Result> {
    const mine = (this.#queues.get(key) ?? FREE).all.then(work)
    this.#add(key, mine)
    return mine
  }

  /** Like {@link take}, but does not wait for other work of `share`. */
  share<Result>(key: Key, work: () => Promise<Result>): Promise<Result> {
    const { all, exclusive } = this.#queues.get(key) ?? FREE
    const mine = exclusive.then(work)
    this.#add(key, Promise.allSettled([all, mine]), exclusive)
    return mine
  }

  busy(key: Key): boolean {
    return this.#queues.has(key)
  }

  /** Resolves when no operation is running. */
  async idle(): Promise<void> {
    while (this.#queues.size > 0) await Promise.all(this.#queues.values().map(({ all }) => all))
  }

  #add(key: Key, last: Promise<unknown>, exclusive?: Promise<void>): void {
    const forget = () => {
      if (this.#queues.get(key)?.all === all) this.#queues.delete(key)
    }
    const all: Promise<void> = last.then(forget, forget)
    this.#queues.set(key, { all, exclusive: exclusive ?? all })
  }
}
