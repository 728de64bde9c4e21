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
  readonly #nodes = new Map<Item, LruNode<Item>>()
  #oldest: LruNode<Item> | undefined
  #newest: LruNode<Item> | undefined
  #weight = 0

  get size(): number {
    return this.#nodes.size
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
    let node = this.#nodes.get(item)
    if (node === undefined) {
      node = { item, weight, usedAt, older: undefined, newer: undefined }
      this.#nodes.set(item, node)
    } else this.#unlink(node)
    node.weight = weight
    node.usedAt = usedAt
    node.older = this.#newest
    node.newer = undefined
    if (this.#newest === undefined) this.#oldest = node
    else this.#newest.newer = node
    this.#newest = node
    this.#weight += weight
  }

  delete(item: Item): void {
    const node = this.#nodes.get(item)
    if (node === undefined) return
    this.#nodes.delete(item)
    this.#unlink(node)
  }

  #unlink({ older, newer, weight }: LruNode<Item>): void {
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    this.#weight -= weight
  }
}
