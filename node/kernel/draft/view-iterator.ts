// The iterator of a list, Map or Set of the state. `Iterator.from` would give the same helpers, at several times the cost of a step.

export const END = Symbol('end')

export class ViewIterator<Item> extends Iterator<Item, undefined> {
  /** Undefined after the end, which is final even if the container grows again. */
  #step: (() => Item | typeof END) | undefined

  constructor(step: () => Item | typeof END) {
    super()
    this.#step = step
  }

  next(): IteratorResult<Item, undefined> {
    const value = this.#step === undefined ? END : this.#step()
    if (value !== END) return { value, done: false }
    this.#step = undefined
    return { value: undefined, done: true }
  }
}
