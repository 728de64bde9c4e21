// One expensive action that many callers want at once. Calls made while a run is under way share the next one. A run
// serves only calls from before its beginning, which makes a shared sync safe.

export class SharedRun<Result = void> {
  readonly #run: () => Promise<Result>
  #current: Promise<unknown> = Promise.resolve()
  #next: Promise<Result> | undefined

  constructor(run: () => Promise<Result>) {
    this.#run = run
  }

  /** Resolves when a run that begins after this call has ended. Rejects with the error of that run. */
  request(): Promise<Result> {
    this.#next ??= this.#begin()
    return this.#next
  }

  async #begin(): Promise<Result> {
    // Waits at least one microtask, so that calls of the same turn share a run even if none is under way.
    await this.#current.catch(() => {})
    this.#current = this.#next ?? this.#current
    this.#next = undefined
    return this.#run()
  }
}
