// A *layer* stands in for the copy of an object, a Map or a Set. It reads through to its base, and keeps only what has changed. So
// a transaction's working copy costs what the transaction changes, however large the tables of the state are.
//
// - [layer-acts-as-a-copy] Drafts, patches and encoders cannot tell a layer from a copy, not even by the order of its keys.
//
// The base must not change while its layer is in use. A layer never reaches code of the app, which gets views (node/kernel/draft/).

import { inheritChains } from '../collisions.ts'
import { type Owned, shallowCopy } from './patches.ts'

/** Copying a Map or Set with fewer members costs less than reading through a layer. */
const LEAST_MEMBERS = 256

type Base = Pick<ReadonlyMap<unknown, unknown>, 'has' | 'get' | 'size'> & { keys(): Iterable<unknown> }

/** The real entries of this Map are the keys that were added, and so come last. */
class MapLayer extends Map<unknown, unknown> {
  readonly #base: Base
  readonly #assigned = new Map<unknown, unknown>()
  readonly #removed = new Set<unknown>()

  constructor(base: Base) {
    super()
    this.#base = base
  }

  #keeps(key: unknown): boolean {
    return this.#base.has(key) && !this.#removed.has(key)
  }

  override get size(): number {
    return this.#base.size - this.#removed.size + super.size
  }

  override has(key: unknown): boolean {
    return this.#keeps(key) || super.has(key)
  }

  override get(key: unknown): unknown {
    if (!this.#keeps(key)) return super.get(key)
    return (this.#assigned.has(key) ? this.#assigned : this.#base).get(key)
  }

  override set(key: unknown, value: unknown): this {
    if (!this.#keeps(key)) return super.set(key, value)
    this.#assigned.set(key, value)
    return this
  }

  override delete(key: unknown): boolean {
    if (!this.#keeps(key)) return super.delete(key)
    this.#removed.add(key)
    return true
  }

  override *keys(): MapIterator<unknown> {
    for (const key of this.#base.keys()) if (!this.#removed.has(key)) yield key
    yield* super.keys()
  }

  override values(): MapIterator<unknown> {
    return this.keys().map((key) => this.get(key))
  }

  override entries(): MapIterator<[unknown, unknown]> {
    return this.keys().map((key) => [key, this.get(key)])
  }

  override [Symbol.iterator](): MapIterator<[unknown, unknown]> {
    return this.entries()
  }
}

class SetLayer extends Set<unknown> {
  /** Has each member as its own value. */
  readonly #members: MapLayer

  constructor(base: ReadonlySet<unknown>) {
    super()
    this.#members = new MapLayer({
      size: base.size,
      has: (key) => base.has(key),
      get: (key) => key,
      keys: () => base.keys(),
    })
  }

  override get size(): number {
    return this.#members.size
  }

  override has(key: unknown): boolean {
    return this.#members.has(key)
  }

  override add(key: unknown): this {
    this.#members.set(key, key)
    return this
  }

  override delete(key: unknown): boolean {
    return this.#members.delete(key)
  }

  override keys(): SetIterator<unknown> {
    return this.#members.keys()
  }

  override values(): SetIterator<unknown> {
    return this.keys()
  }

  override entries(): SetIterator<[unknown, unknown]> {
    return this.#members.entries()
  }

  override [Symbol.iterator](): SetIterator<unknown> {
    return this.keys()
  }
}

// The encoder refuses subclasses, which it knows by their `constructor` [layer-acts-as-a-copy].
MapLayer.prototype.constructor = Map
SetLayer.prototype.constructor = Set

function objectLayer(base: object): object {
  const members = new MapLayer({
    size: Number.NaN, // Counting the keys of an object would cost as much as a copy, and no trap needs their number.
    has: (key) => Object.hasOwn(base, key as PropertyKey),
    get: (key) => Reflect.get(base, key as PropertyKey),
    keys: () => Object.keys(base),
  })
  return new Proxy(Object.create(Object.getPrototypeOf(base)), {
    get: (empty, key) => (members.has(key) ? members.get(key) : Reflect.get(empty, key)),
    has: (empty, key) => members.has(key) || key in empty,
    set(_, key, value) {
      members.set(key, value)
      return true
    },
    deleteProperty(_, key) {
      members.delete(key)
      return true
    },
    // A real object orders the keys, because integer keys come first, wherever they were added.
    ownKeys: () => Object.keys(Object.fromEntries(members)),
    getOwnPropertyDescriptor: (_, key) =>
      members.has(key)
        ? { value: members.get(key), writable: true, enumerable: true, configurable: true }
        : undefined,
  })
}

/** Makes `patched` put a layer over each table that it changes. A list is copied, which the engine does in one piece. */
export class Layers extends WeakSet<object> implements Owned {
  readonly #leastMembers: number

  constructor(leastMembers = LEAST_MEMBERS) {
    super()
    this.#leastMembers = leastMembers
  }

  copyOf(container: object): object {
    if (Array.isArray(container)) return shallowCopy(container)
    if (!(container instanceof Map || container instanceof Set)) return objectLayer(container)
    if (container.size < this.#leastMembers) return shallowCopy(container)
    const layer = container instanceof Map ? new MapLayer(container) : new SetLayer(container)
    inheritChains(container, layer)
    return layer
  }
}
