// How a method sees the objects in its state: with their own members, and without those that every object inherits. An
// app's users often choose the keys. So `items['constructor']` is undefined until somebody sets it. The key `__proto__`
// is refused with its path, because a value there would change every object of the process, including those of other
// actors.
//
// A view is a proxy in front of a draft, or of an object that the method itself has put into its state. It contains
// nothing.

import { inspect } from 'node:util'
import { isDraft, original } from 'mutative'
import { isIndex } from '../../../checkpoint/records/checked.ts'
import { memberPath, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { isPlain, MAX_HOLES } from '../../../checkpoint/records/exact.ts'
import { StateError } from '../../api/errors.ts'
import { CircleSearch } from './circles.ts'

/** The property through which a view returns the object behind it. */
const BEHIND = Symbol('behind')

/** The step to a part of the stored state for which there is no draft. A change of it would be in no record. */
const UNDRAFTED = Symbol('undrafted')

/** The object behind a view. Returns any other value unchanged. */
export const unviewed = (value: unknown): unknown =>
  typeof value === 'object' && value !== null
    ? ((value as { readonly [BEHIND]?: object })[BEHIND] ?? value)
    : value

/** Prints the object behind a view. Otherwise Node.js would print the view's target, which is empty. */
function printed(this: object): unknown {
  try {
    if (Array.isArray(this)) return this.slice()
    if (this instanceof Map) return new Map(this)
    return this instanceof Set ? new Set(this) : { ...this }
  } catch {
    return '[part of a state, of a call that is over]'
  }
}

// The target of all proxies. With a real target, the engine would check every property again.
const NOTHING = { [inspect.custom]: printed }
const NO_LIST: unknown[] = Object.assign([], NOTHING)

/** The views of one draft. Each object has exactly one, so views can be compared. */
export class Views {
  /** Made on demand, like all tables here. */
  #views: Map<object, object> | undefined
  /** A list was changed in a way that patches cannot express: a hole was made, or filled with undefined. */
  areBeyondPatches = false
  /** A part of the state was put into another place. */
  haveMoved = false
  /** Containers in which a key was deleted and set again (key-order.ts). */
  reordered: Set<{ readonly steps: readonly unknown[] }> | undefined
  /** Objects that the method has put into the state, with their paths. */
  #put: Map<object, () => string> | undefined

  /** `path` is called only if the object cannot be stored. */
  put(value: unknown, path: () => string): void {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
    this.#put ??= new Map()
    this.#put.set(value, path)
    this.haveMoved ||= isDraft(value)
  }

  /** Throws if an object contains itself. */
  refuseCircles(): void {
    if (this.#put === undefined) return
    const search = new CircleSearch()
    for (const [value, path] of this.#put) {
      const what = search.find(value)
      if (what !== undefined) throw new UnserialisableValue(path(), what)
    }
    this.#put = undefined
  }

  of(value: unknown, above?: ViewHandler, step: unknown = 'state'): unknown {
    if (typeof value !== 'object' || value === null) return value
    const known = this.#views?.get(value)
    if (known !== undefined) return known
    const view = unviewed(value) === value ? this.#make(value, above, step) : undefined
    if (view === undefined) return value
    this.#views ??= new Map()
    this.#views.set(value, view)
    return view
  }

  #make(value: object, above: ViewHandler | undefined, step: unknown): object | undefined {
    if (Array.isArray(value)) return new Proxy(NO_LIST, new ListView(value, this, above, step))
    if (isPlain(value)) return new Proxy(NOTHING, new RecordView(value, this, above, step))
    const isCollection = value instanceof Map || value instanceof Set
    return isCollection ? new Proxy(NOTHING, new CollectionView(value, this, above, step)) : undefined
  }
}

type Key = string | symbol

/** The proxy handler of one view, with the object's path for errors. */
class ViewHandler<Value extends object = object> implements ProxyHandler<object> {
  protected readonly value: Value
  protected readonly views: Views
  readonly #above: ViewHandler | undefined
  readonly #step: unknown
  /** Made on demand. */
  #deleted: Set<unknown> | undefined

  constructor(value: Value, views: Views, above: ViewHandler | undefined, step: unknown) {
    this.value = value
    this.views = views
    this.#above = above
    this.#step = step
  }

  get path(): string {
    return this.#above === undefined ? String(this.#step) : this.#above.pathTo(this.#step)
  }

  /** The keys that led from the state to the object, when the method first saw it. */
  get steps(): readonly unknown[] {
    return this.#above === undefined ? [] : [...this.#above.steps, this.#step]
  }

  protected changing(): void {
    if (this.#step !== UNDRAFTED) return this.#above?.changing()
    throw new StateError(
      `a key or a property descriptor of ${this.#above?.path} was changed in place, which the mesh can't notice. Delete the entry, and set a changed copy`,
    )
  }
  protected wasDeleted(key: unknown): boolean {
    return this.#deleted?.has(key) === true
  }
  protected deleting(key: unknown): void {
    this.#deleted ??= new Set()
    this.#deleted.add(key)
  }
  protected setting(key: unknown): void {
    if (!this.wasDeleted(key) || !isDraft(this.value)) return
    this.views.reordered ??= new Set()
    this.views.reordered.add(this)
  }

  pathTo(step: unknown): string {
    return memberPath(this.path, String(step))
  }

  protected see(value: unknown, step: unknown): unknown {
    return this.views.of(value, this, step)
  }

  get(_: object, key: Key): unknown {
    if (key === BEHIND) return this.value
    const value = (this.value as Readonly<Record<Key, unknown>>)[key]
    return typeof key === 'symbol' ? value : this.see(value, key)
  }
  set(_: object, key: Key, value: unknown): boolean {
    this.changing()
    const own = unviewed(value)
    this.views.put(own, () => this.pathTo(key))
    return Reflect.set(this.value, key, own)
  }
  has(_: object, key: Key): boolean {
    return Reflect.has(this.value, key)
  }
  deleteProperty(_: object, key: Key): boolean {
    this.changing()
    return Reflect.deleteProperty(this.value, key)
  }
  ownKeys(): Key[] {
    return Reflect.ownKeys(this.value)
  }
  getOwnPropertyDescriptor(target: object, key: Key): PropertyDescriptor | undefined {
    const own = Reflect.getOwnPropertyDescriptor(this.value, key)
    const configurable = Reflect.getOwnPropertyDescriptor(target, key)?.configurable ?? true
    if (own === undefined) return undefined
    const isStored = isDraft(this.value) && Reflect.get(original(this.value), key) === own.value
    return { ...own, value: this.see(own.value, isStored ? UNDRAFTED : key), writable: true, configurable }
  }
  defineProperty(_: object, key: Key, descriptor: PropertyDescriptor): boolean {
    this.changing()
    return Reflect.defineProperty(this.value, key, descriptor)
  }
  // Both would change the shared target.
  preventExtensions(): boolean {
    return false
  }
  setPrototypeOf(): boolean {
    return false
  }
  getPrototypeOf(): object | null {
    return Reflect.getPrototypeOf(this.value)
  }
}

class RecordView extends ViewHandler {
  override get(target: object, key: Key): unknown {
    if (key === Symbol.toPrimitive) return () => '[object Object]' // without it a text with an object in it throws
    return key in Object.prototype && !Object.hasOwn(this.value, key) ? undefined : super.get(target, key)
  }
  override has(_: object, key: Key): boolean {
    return Object.hasOwn(this.value, key)
  }
  override set(target: object, key: Key, value: unknown): boolean {
    if (key === '__proto__') throw new UnserialisableValue(this.path, 'an object with a key __proto__')
    this.setting(key)
    return super.set(target, key, value)
  }
  override deleteProperty(target: object, key: Key): boolean {
    this.deleting(key)
    return super.deleteProperty(target, key)
  }
}

class ListView extends ViewHandler<readonly unknown[]> {
  override pathTo(step: unknown): string {
    return `${this.path}[${String(step)}]`
  }
  override get(target: object, key: Key): unknown {
    const value = super.get(target, key)
    if (key !== 'includes' && key !== 'indexOf' && key !== 'lastIndexOf') return value
    // The searched item can be an object behind a view.
    return (item: unknown, ...from: number[]): unknown =>
      Reflect.apply(value as () => unknown, this.see(this.value, ''), [this.see(item, ''), ...from])
  }
  override set(target: object, key: Key, value: unknown): boolean {
    if (key !== 'length' && !isIndex(String(key)))
      throw new UnserialisableValue(this.path, `a list with a property ${String(key)}`)
    const hole = (key === 'length' ? Number(value) : Number(key)) - this.value.length
    if (hole > MAX_HOLES) throw new UnserialisableValue(this.path, `a list with ${hole} holes`)
    if (hole > 0 || (value === undefined && this.#wasHole(key))) this.views.areBeyondPatches = true
    return super.set(target, key, value)
  }
  /** To patches, a hole and undefined are the same. */
  #wasHole(key: Key): boolean {
    const before = isDraft(this.value) ? original(this.value) : []
    return Number(key) < before.length && !(key in before)
  }
}

type Collection = ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>

const CHANGING: ReadonlySet<Key> = new Set(['set', 'add', 'delete', 'clear'])

/** Of a Map or a Set: what goes in is unviewed, what comes out is seen. */
class CollectionView extends ViewHandler<Collection> {
  /** An entry was added or deleted. From then on, a draft works on a copy. */
  #isResized = false

  override pathTo(step: unknown): string {
    return `${this.path}.get(${JSON.stringify(step)})`
  }
  override get(_: object, key: Key): unknown {
    const { value } = this
    if (key === BEHIND) return value
    const member: unknown = Reflect.get(value, key, value)
    if (typeof member !== 'function' || key === 'constructor') return member
    if (key === 'forEach')
      return (callback: (...args: unknown[]) => void, self?: unknown): void => {
        for (const [step, item] of this.#entries()) callback.call(self, item, step, this.see(value, ''))
      }
    if (key === 'entries' || (key === Symbol.iterator && value instanceof Map)) return () => this.#entries()
    if (key === 'keys' || key === 'values' || key === Symbol.iterator)
      return () => this.#items(key === 'keys' ? 0 : 1)
    return (...args: unknown[]): unknown => {
      const own = args.map(unviewed)
      // A collection that the method has made from parts of the state contains their views.
      if (own[0] !== args[0] && !isDraft(value) && value.has(args[0])) own[0] = args[0]
      if (CHANGING.has(key)) this.#prepare(key, own)
      const { size } = value
      const result: unknown = Reflect.apply(member, value, own)
      this.#isResized ||= value.size !== size
      return this.see(result, args[0])
    }
  }

  #prepare(method: Key, args: readonly unknown[]): void {
    const [key] = args
    this.changing()
    if (method === 'set' && isDraft(key))
      throw new UnserialisableValue(this.path, 'a Map with a part of the state as a key')
    if (method === 'delete') this.deleting(key)
    else if (method === 'clear') for (const each of this.value.keys()) this.deleting(each)
    else {
      this.views.put(args.at(-1), () => this.pathTo(key))
      this.setting(key)
    }
  }

  /** An iterator from before the draft's copy would miss new entries, and visit deleted ones. So it is replaced. */
  *#entries(): Generator<readonly [unknown, unknown], undefined> {
    const visited: unknown[] = []
    if (!this.#isResized)
      for (const [key, item] of this.value.entries()) {
        visited.push(key)
        yield this.#entry(key, item)
        if (this.#isResized) break
      }
    if (!this.#isResized) return
    const done = new Set(visited)
    for (const [key, item] of this.value.entries())
      if (!done.has(key) || this.wasDeleted(key)) yield this.#entry(key, item)
  }
  #entry(key: unknown, item: unknown): readonly [unknown, unknown] {
    const { value } = this
    const isStored = typeof key === 'object' && isDraft(value) && original(value).has(key)
    return [this.see(key, isStored ? UNDRAFTED : key), this.see(item, key)]
  }
  *#items(which: 0 | 1): Generator<unknown, undefined> {
    for (const entry of this.#entries()) yield entry[which]
  }
}
