// The part of a draft for a list. It is a piece table, as in text editors: ranges of the stored list, and between them
// the items that the call has inserted. So `push`, `shift` and `splice` cost the same in a list of any length.

import { isIndex, MAX_HOLES } from '../../../checkpoint/records/checked.ts'
import { UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { canSpread, type Patch, VALUE } from '../../../checkpoint/records/patches.ts'
import { actorOf, Reference } from '../../../checkpoint/records/reference.ts'
import { difference, isObject, listPatch } from './diff.ts'
import { NO_LIST, PART, Part, partOf, patchOf, plain, REFUSING, type ToPlain } from './draft-part.ts'
import { inherited, readOnly, setOn } from './inherited.ts'

type Key = string | symbol

interface Range {
  readonly from: number
  readonly length: number
}
type Piece = Range | unknown[]

/** Each access searches the pieces. With more of them, they are joined into one. */
const MOST_PIECES = 64
/** If a call has put items into this many more places than a quarter of the list, they have probably only moved. */
const FEW_PLACES = 8

export class ListPart extends Part<readonly unknown[]> implements ProxyHandler<object> {
  readonly view: object = new Proxy(NO_LIST, this)
  #length = this.stored.length
  /** Undefined while it is the stored list as a whole. */
  #pieces: Piece[] | undefined
  /** By stored index: the views that were handed out, and what was assigned. */
  readonly #items: unknown[] = []
  /** How many items were assigned or inserted. */
  #put = 0

  get length(): number {
    this.checkOpen()
    this.noteKeys()
    return this.#length
  }

  #reaches(index: number): boolean {
    this.checkOpen()
    if (index < this.#length) this.noteMember(index)
    else this.noteKeys()
    return index < this.#length
  }

  /** The piece with this index, and the place in it. */
  #find(index: number): readonly [Piece, number] {
    if (this.#pieces === undefined) return [{ from: 0, length: this.#length }, index]
    let rest = index
    for (const piece of this.#pieces) {
      if (rest < piece.length) return [piece, rest]
      rest -= piece.length
    }
    return [[], 0]
  }

  /** False for a hole. */
  holds(index: number): boolean {
    if (!this.#reaches(index)) return false
    if (this.touched === undefined) return index in this.stored
    const [piece, at] = this.#find(index)
    return Array.isArray(piece)
      ? at in piece
      : piece.from + at in this.stored || this.touched.has(piece.from + at)
  }

  /** `makesView` false: an object that the method has not reached yet stays the stored one. */
  read(index: number, makesView = true): unknown {
    if (!this.#reaches(index)) return undefined
    if (this.#pieces === undefined) return this.#atStored(index, makesView)
    const [piece, at] = this.#find(index)
    return Array.isArray(piece)
      ? this.whole.shield.cover(piece[at])
      : this.#atStored(piece.from + at, makesView)
  }

  #atStored(index: number, makesView: boolean): unknown {
    const known = this.#items[index]
    if (this.touched?.has(index)) return this.#put === 0 ? known : this.whole.shield.cover(known)
    if (known !== undefined) return known
    const stored = this.stored[index]
    if (!isObject(stored) || !makesView) return stored
    const seen = this.whole.see(stored, this, index)
    this.#items[index] = seen
    return seen
  }

  #write(index: number, given: unknown): void {
    this.whole.shield.coverEmpty(given)
    if (index >= this.length) {
      this.#resize(index)
      return this.replace(index, 0, [given])
    }
    const value = this.whole.adopt?.(given) ?? given
    const touched = this.touch()
    const [piece, at] = this.#find(index)
    if (Array.isArray(piece)) piece[at] = value
    else {
      touched.add(piece.from + at)
      this.#items[piece.from + at] = value
      this.#put++
    }
  }

  #resize(length: number): void {
    const holes = length - this.length
    if (holes > MAX_HOLES) throw new UnserialisableValue(this.path, `a list with ${holes} holes`)
    this.replace(Math.min(length, this.#length), Math.max(0, -holes), new Array(Math.max(0, holes)))
  }

  /** Keeps holes. */
  slice(from: number, to: number): unknown[] {
    const items: unknown[] = []
    for (let index = from; index < to; index++) if (this.holds(index)) items[index - from] = this.read(index)
    items.length = to - from
    return items
  }

  /** Takes over `given`, which may have holes. */
  replace(start: number, count: number, given: unknown[]): void {
    const items = this.whole.adopt ? given.map(this.whole.adopt) : given
    if (count === 0 && items.length === 0) return
    this.touch()
    const [piece, at] = this.#find(count > 0 || start === 0 ? start : start - 1)
    const offset = count > 0 || start === 0 ? at : at + 1
    this.#pieces ??= [{ from: 0, length: this.#length }]
    const isInside = Array.isArray(piece) && piece.length > 0 && offset + count <= piece.length
    if (isInside && canSpread(items)) piece.splice(offset, count, ...items)
    else {
      const first = cutAt(this.#pieces, start)
      this.#pieces.splice(first, cutAt(this.#pieces, start + count) - first, items)
      this.#pieces = this.#pieces.filter(({ length }) => length > 0)
    }
    this.#length += items.length - count
    this.#put += items.length
    if (this.#pieces.length <= MOST_PIECES) return
    this.#pieces = [this.slice(0, this.#length)]
    this.#put += this.#length
  }

  patch(): Patch | undefined {
    const { stored } = this
    // Sorting assigns every item. A comparison finds out where each came from, and costs no more than that did.
    if (this.#put > FEW_PLACES + stored.length / 4) return difference(stored, plain(this.view))
    const all = this.#pieces ?? [{ from: 0, length: stored.length }]
    const items: unknown[] = []
    for (const index of (this.touched ?? []) as Iterable<number>) {
      if (
        !all.some(
          (piece) => !Array.isArray(piece) && index >= piece.from && index < piece.from + piece.length,
        )
      )
        continue
      const present = this.#items[index]
      const patch = index in stored ? patchOf(stored[index], present) : [VALUE, plain(present)]
      if (patch !== undefined) items.push(index, patch)
    }
    const pieces: unknown[] = []
    for (const piece of all) {
      if (piece.length === 0) continue
      if (Array.isArray(piece)) pieces.push(piece.map(plain))
      else if (pieces.at(-1) === piece.from) pieces[pieces.length - 1] = piece.from + piece.length
      else pieces.push(piece.from, piece.from + piece.length)
    }
    const isWhole = this.#length === stored.length && pieces.length <= 2 && !pieces.some(Array.isArray)
    return isWhole && items.length === 0 ? undefined : listPatch(pieces, items)
  }

  toPlain(member: ToPlain): object {
    const stored = this.stored.slice()
    for (const index of (this.touched ?? []) as Iterable<number>) stored[index] = this.#items[index]
    const parts = (this.#pieces ?? [{ from: 0, length: stored.length }]).map((piece) => {
      if (Array.isArray(piece)) return piece.map((item) => member(item))
      const range = stored.slice(piece.from, piece.from + piece.length)
      return range.map((item, at) => (this.touched?.has(piece.from + at) ? member(item) : item))
    })
    return ([] as unknown[]).concat(...parts)
  }

  get(_: object, key: Key, receiver: unknown): unknown {
    if (key === PART) return receiver === this.view ? this : undefined
    if (key === 'length') return this.length
    if (typeof key === 'string' && isIndex(key)) return this.read(Number(key))
    return METHODS.get(key) ?? inherited(Array.prototype, key)
  }

  set(_: object, key: Key, value: unknown, receiver: unknown): boolean {
    if (receiver !== this.view) return setOn(receiver, key, value)
    if (key === 'length') this.#resize(lengthOf(Number(value)))
    else if (typeof key === 'string' && isIndex(key)) this.#write(Number(key), value)
    else throw new UnserialisableValue(this.path, `a list with a property ${String(key)}`)
    return true
  }

  has(_: object, key: Key): boolean {
    return typeof key === 'string' && isIndex(key) ? this.holds(Number(key)) : key in Array.prototype
  }

  deleteProperty(_: object, key: Key): boolean {
    if (typeof key === 'string' && isIndex(key) && this.holds(Number(key)))
      this.replace(Number(key), 1, new Array(1))
    return key !== 'length'
  }

  ownKeys(): Key[] {
    this.checkOpen()
    this.noteKeys()
    return Reflect.ownKeys(this.isTouched ? this.toPlain(() => 0) : this.stored)
  }

  getOwnPropertyDescriptor(_: object, key: Key): PropertyDescriptor | undefined {
    if (key === 'length')
      return { value: this.length, writable: true, enumerable: false, configurable: false }
    // It is a wrapper. Node.js compares the prototypes of two values instead, if the first has its own `constructor`.
    if (key === 'constructor') return { value: readOnly(Array), configurable: true }
    if (typeof key !== 'string' || !isIndex(key) || !this.holds(Number(key))) return undefined
    return { value: this.read(Number(key)), writable: true, enumerable: true, configurable: true }
  }
}
Object.assign(ListPart.prototype, REFUSING)

/** Splits the piece that contains `index`, so that one begins there. Returns the number of that piece. */
function cutAt(pieces: Piece[], index: number): number {
  let rest = index
  for (const [number, piece] of pieces.entries()) {
    if (rest === 0) return number
    if (rest < piece.length) {
      if (Array.isArray(piece)) pieces.splice(number + 1, 0, piece.splice(rest))
      else
        pieces.splice(
          number,
          1,
          { from: piece.from, length: rest },
          { from: piece.from + rest, length: piece.length - rest },
        )
      return number + 1
    }
    rest -= piece.length
  }
  return pieces.length
}

function lengthOf(wanted: number): number {
  if (wanted >>> 0 !== wanted) throw new RangeError('Invalid array length')
  return wanted >>> 0
}

const within = (value: number, most: number): number => Math.min(Math.max(value, 0), most)
const wholeOf = (value: unknown): number => Math.trunc(Number(value)) || 0

function splice(list: ListPart, args: unknown[]): unknown[] {
  const { length } = list
  const given = wholeOf(args[0])
  const start = within(given < 0 ? length + given : given, length)
  const count = args.length === 1 ? length - start : within(wholeOf(args[1]), length - start)
  const removed = list.slice(start, start + count)
  list.replace(start, count, args.slice(2))
  return removed
}

/** Calls the callback of `forEach` and its like for each item, until `stops` says so. */
function visit(
  list: ListPart,
  [callback, self]: unknown[],
  stops: (answer: unknown, item: unknown, index: number) => unknown,
  withHoles = false,
): number {
  if (typeof callback !== 'function') throw new TypeError(`${String(callback)} is not a function`)
  for (let index = 0, { length } = list; index < length; index++) {
    const item = list.read(index)
    if (item === undefined && !withHoles && !list.holds(index)) continue
    if (stops(callback.call(self, item, index, list.view), item, index) === true) return index
  }
  return -1
}

/** A search makes no new views: an object that the method searches for has its view already. */
function search(list: ListPart, args: unknown[], name: 'indexOf' | 'lastIndexOf' | 'includes'): unknown {
  const [item, ...rest] = args
  // Each call gets new objects for its references, so those are compared by their actors.
  if (item instanceof Reference) {
    const actors = Array.from({ length: list.length }, (_, index) => {
      const member = list.read(index, false)
      return member instanceof Reference && actorOf(member)
    })
    return Reflect.apply(Array.prototype[name], actors, [actorOf(item), ...rest])
  }
  if (!isObject(item) && !list.isTouched) {
    list.noteWhole()
    return Reflect.apply(Array.prototype[name], list.stored, args)
  }
  if (rest.length > 0 || name === 'lastIndexOf' || item === undefined || Number.isNaN(item))
    return Reflect.apply(Array.prototype[name], list.view, args)
  for (let index = 0, { length } = list; index < length; index++)
    if (list.read(index, false) === item) return name === 'includes' || index
  return name === 'includes' ? false : -1
}

/**
 * The engine's own methods work on a view, but item by item through its traps. So they would move every item for a
 * `shift`, and take several times as long to read them.
 */
const OWN: Readonly<Record<Key, (list: ListPart, args: unknown[]) => unknown>> = {
  splice,
  push(list, items) {
    list.replace(list.length, 0, items)
    return list.length
  },
  unshift(list, items) {
    list.replace(0, 0, items)
    return list.length
  },
  pop: (list) => splice(list, [-1, 1])[0],
  shift: (list) => splice(list, [0, 1])[0],
  forEach: (list, args) => void visit(list, args, () => false),
  some: (list, args) => visit(list, args, Boolean) >= 0,
  every: (list, args) => visit(list, args, (answer) => !answer) < 0,
  findIndex: (list, args) => visit(list, args, Boolean, true),
  find(list, args) {
    let last: unknown
    const index = visit(
      list,
      args,
      (answer, item) => {
        last = item
        return Boolean(answer)
      },
      true,
    )
    return index < 0 ? undefined : last
  },
  reduce(list, args) {
    const [callback, first] = args as [(...args: unknown[]) => unknown, unknown]
    if (args.length < 2 || typeof callback !== 'function')
      return Reflect.apply(Array.prototype.reduce, list.view, args)
    let sum = first
    for (let index = 0, { length } = list; index < length; index++)
      if (list.holds(index)) sum = callback(sum, list.read(index), index, list.view)
    return sum
  },
  includes: (list, args) => search(list, args, 'includes'),
  indexOf: (list, args) => search(list, args, 'indexOf'),
  lastIndexOf: (list, args) => search(list, args, 'lastIndexOf'),
  filter(list, args) {
    const kept: unknown[] = []
    visit(list, args, (answer, item) => void (answer && kept.push(item)))
    return kept
  },
  map(list, args) {
    const made = new Array(list.length)
    visit(list, args, (answer, _, index) => {
      made[index] = answer
    })
    return made
  },
  [Symbol.iterator](list) {
    let index = 0
    const next = (): IteratorResult<unknown> => {
      if (index < list.length) return { value: list.read(index++), done: false }
      index = Number.POSITIVE_INFINITY
      return { value: undefined, done: true }
    }
    return Iterator.from({ next })
  },
}

const METHODS = new Map<Key, unknown>(
  Reflect.ownKeys(OWN).map((key) => [
    key,
    readOnly(function (this: unknown, ...args: unknown[]): unknown {
      const list = partOf(this)
      if (!(list instanceof ListPart)) return Reflect.apply(Reflect.get(Array.prototype, key), this, args)
      list.checkOpen()
      return OWN[key]!(list, args)
    }),
  ]),
)
