// Holds work back, and later begins it in the order of its arrival.

export class Pause {
  #waiting: (() => void)[] | undefined

  get isOn(): boolean {
    return this.#waiting !== undefined
  }

  begin(): void {
    this.#waiting ??= []
  }

  /** All waiting work begins before this returns, so no newcomer overtakes it. */
  end(): void {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    for (const begin of waiting) begin()
  }

  /** Begins the work at once, or at the end of the pause. */
  pass<Result>(work: () => Promise<Result>): Promise<Result> {
    const waiting = this.#waiting
    return waiting ? new Promise((resolve) => waiting.push(() => resolve(work()))) : work()
  }
}
