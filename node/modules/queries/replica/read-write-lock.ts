// Lets any number of readers work at once, or one writer. Each waits only for those that have come before it.

export class ReadWriteLock {
  #written: Promise<unknown> = Promise.resolve()
  readonly #reads = new Set<Promise<unknown>>()

  read<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#written.then(work, work)
    const forget = () => this.#reads.delete(done)
    this.#reads.add(done)
    done.then(forget, forget)
    return done
  }

  write<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = Promise.allSettled([this.#written, ...this.#reads]).then(work)
    this.#written = done
    return done
  }
}
