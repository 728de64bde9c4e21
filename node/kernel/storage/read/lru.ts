// Items with weights, in the order of their last use. It evicts nothing by itself, because an actor may refuse to leave.
// Each operation takes constant time.

interface LruNode<Item> {
  readonly item: Item
  weight: number
  usedAt: number
  older: LruNode<Item> | undefined
  newer: LruNode<Item> | undefined
}

export class Lru<Item> {
  readonly #links = new Map<Item, LruNode<Item>>()
  #oldest: LruNode<Item> | undefined
  #newest: LruNode<Item> | undefined
  #weight = 0

  get size(): number {
    return this.#links.size
  }
  /** The sum of the weights of all items. */
  get weight(): number {
    return this.#weight
  }
  get oldest(): { readonly item: Item; readonly usedAt: number } | undefined {
    return this.#oldest
  }

  /** Adds the item, or makes it the newest. */
  use(item: Item, weight: number, usedAt: number): void {
    let link = this.#links.get(item)
    if (link === undefined) {
      link = { item, weight, usedAt, older: undefined, newer: undefined }
      this.#links.set(item, link)
    } else this.#unlink(link)
    link.weight = weight
    link.usedAt = usedAt
    link.older = this.#newest
    link.newer = undefined
    if (this.#newest === undefined) this.#oldest = link
    else this.#newest.newer = link
    this.#newest = link
    this.#weight += weight
  }

  delete(item: Item): void {
    const link = this.#links.get(item)
    if (link === undefined) return
    this.#links.delete(item)
    this.#unlink(link)
  }

  #unlink({ older, newer, weight }: LruNode<Item>): void {
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    this.#weight -= weight
  }
}
