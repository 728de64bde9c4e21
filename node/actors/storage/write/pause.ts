// A barrier that releases its waiters in FIFO order.

export class Pause {
  #on: PromiseWithResolvers<void> | undefined
  #waiting = 0

  /** True until all waiters have continued, so that no newcomer overtakes them. */
  get isOn(): boolean {
    return this.#on !== undefined || this.#waiting > 0
  }

  begin(): void {
    this.#on ??= Promise.withResolvers()
  }

  end(): void {
    this.#on?.resolve()
    this.#on = undefined
  }

  async over(): Promise<void> {
    this.#waiting++
    await this.#on?.promise
    this.#waiting--
  }
}
