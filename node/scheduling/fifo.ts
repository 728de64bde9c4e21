// A queue for very many items. `shift` of an array copies all others once it has some ten thousand.

export class Fifo<Item> {
  #items: (Item | undefined)[] = []
  #first = 0

  get size(): number {
    return this.#items.length - this.#first
  }
  get first(): Item | undefined {
    return this.#items[this.#first]
  }

  push(item: Item): void {
    this.#items.push(item)
  }

  shift(): Item | undefined {
    const item = this.first
    if (item === undefined) return undefined
    this.#items[this.#first++] = undefined
    if (this.#first >= this.size) {
      this.#items = this.#items.slice(this.#first)
      this.#first = 0
    }
    return item
  }

  toArray(): Item[] {
    return this.#items.slice(this.#first) as Item[]
  }
}
