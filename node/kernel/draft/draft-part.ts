// A container of the state, as one call sees it. The method gets its `view`, which behaves like the container. The stored
// container is only read: what the method changes is kept in the part, and becomes a patch when the call ends.
//
// What the method itself puts into the state gets no part. It stays the object that it is, and is read at the end.

import { inspect, types } from 'node:util'
import { isOrdinary, isTooDeep } from '../../../checkpoint/records/checked.ts'
import { isPlain, type Patch, shallowCopy } from '../../../checkpoint/records/patches.ts'
import { StateError } from '../../api/errors.ts'
import { difference, isObject, pathTo } from './diff.ts'
import type { Footprint, Place } from './footprint.ts'
import type { Shield } from './inherited.ts'

/** The property through which a view returns its part. */
export const PART = Symbol('part')

export const partOf = (value: unknown): Part | undefined =>
  isObject(value) ? (value as { readonly [PART]?: Part })[PART] : undefined

/** What the parts of one call share. */
export interface Whole {
  readonly isOver: boolean
  /** Only in a tracked read. */
  readonly reads: Footprint | undefined
  readonly shield: Shield
  /** What the method gets in place of a stored object. */
  see(stored: object, parent: Part, key: unknown): unknown
  /** Only in a workflow: gets each value that is put into the state, and returns what to put there (frozen-copies.ts). */
  readonly adopt: ((value: unknown) => unknown) | undefined
  /** The method has deleted this key of a stored object. */
  noteDeleted(stored: object, key: unknown): void
  /** For changes that no view is told of: `look` is called before the changes are read. */
  atEnd(look: () => void): void
}

/** Gives a value with plain data in place of views. */
export type ToPlain = (value: unknown) => unknown

export abstract class Part<Stored extends object = object> {
  readonly stored: Stored
  protected readonly whole: Whole
  readonly parent: Part | undefined
  readonly #key: unknown
  /** In the read set, if there is one. */
  readonly #place: Place | undefined
  /** The stored keys whose values were assigned, or changed inside. Undefined while nothing at all has changed. */
  protected touched: Set<unknown> | undefined
  abstract readonly view: object

  constructor(stored: Stored, whole: Whole, parent: Part | undefined, key: unknown) {
    this.stored = stored
    this.whole = whole
    this.parent = parent
    this.#key = key
    this.#place = parent === undefined ? whole.reads?.state : whole.reads?.at(parent.#place!, key)
  }

  /** Call one of these three for every look at `stored` whose result the method gets [footprint-only-widens]. */
  noteMember(key: unknown): void {
    if (this.#place !== undefined && typeof key !== 'symbol') this.whole.reads!.at(this.#place, key)
  }

  noteKeys(): void {
    if (this.#place !== undefined) this.#place.hasKeys = true
  }

  noteWhole(): void {
    if (this.#place !== undefined) Part.#exactPlace(this).isWhole = true
  }

  /** A search looks at all items, but returns few. */
  static #exactPlace(part: Part): Place {
    const { parent, whole } = part
    return parent === undefined ? part.#place! : whole.reads!.at(Part.#exactPlace(parent), part.#key, true)
  }

  /** Where the call found it. */
  get path(): string {
    return this.parent === undefined ? 'state' : pathTo(this.parent.path, this.parent.stored, this.#key)
  }

  get isTouched(): boolean {
    return this.touched !== undefined
  }

  /** Call it for every change. Returns {@link touched}. */
  touch(): Set<unknown> {
    this.noteWhole() // A read may make a change and undo it.
    if (this.touched === undefined) this.parent?.touch().add(this.#key)
    this.touched ??= new Set()
    return this.touched
  }

  /** Call it for every use: after its call, the stored container changes without notice. */
  checkOpen(): void {
    if (!this.whole.isOver) return
    throw new StateError(
      `${this.path} was used after its call had ended. Await the work inside the method, or keep a copy: snapshot(value) from actor-mesh`,
    )
  }

  /** What has changed in a touched part; undefined if nothing has, after all. */
  abstract patch(): Patch | undefined

  /** A plain container with the current members of a touched part. */
  abstract toPlain(member: ToPlain): object
}

/** The patch for a place in the state, given what the method now finds there. */
export function patchOf(stored: unknown, present: unknown): Patch | undefined {
  const part = partOf(present)
  if (part === undefined || part.stored !== stored) return difference(stored, plain(present))
  part.checkOpen()
  return part.isTouched ? part.patch() : undefined
}

/** Replaces the views in a value by plain data. That shares unchanged parts with the state, so it must only be read. */
export const plain: ToPlain = (value) => (isObject(value) ? new Unviewing(false).value(value) : value)

/** Like {@link plain}, but copies all that is not a part of the state. So it is stable while that state is held. */
export const lasting: ToPlain = (value) => new Unviewing(true).value(value)

/** Visiting a container again costs less than remembering it, unless a few of them are used again and again. */
const MOST_FORGOTTEN = 1_000_000

class Unviewing {
  /** The containers around the current value. */
  readonly #above: object[] = []
  #containers = 0
  /** Those after the first {@link MOST_FORGOTTEN}, with what they became. */
  #known: Map<object, unknown> | undefined

  readonly #copies: boolean

  constructor(copies: boolean) {
    this.#copies = copies
  }

  readonly value: ToPlain = (value) => {
    if (!isObject(value)) return value
    const part = partOf(value)
    part?.checkOpen()
    part?.noteWhole()
    if (part?.isTouched === false) return part.stored
    // Cycles and excessive depth are left for the encoder to refuse.
    if (this.#above.includes(value) || isTooDeep(this.#above.length)) return value
    if (this.#known?.has(value)) return this.#known.get(value)
    this.#above.push(value)
    const made = part?.toPlain(this.value) ?? this.#madeByMethod(value)
    this.#above.pop()
    if (++this.#containers === MOST_FORGOTTEN) this.#known = new Map()
    this.#known?.set(value, made)
    return made
  }

  /** Copies it if it has a view inside. */
  #madeByMethod(value: object): object {
    if (value instanceof Map || value instanceof Set) {
      const old = [...value]
      const entries = this.value(old) as [unknown, unknown][]
      if (entries === old || !isOrdinary(value)) return value
      return value instanceof Map ? new Map(entries) : new Set(entries)
    }
    const mustCopy = this.#copies && isOrdinary(value)
    if (!Array.isArray(value) && !isPlain(value)) return mustCopy ? leafCopy(value) : value
    let copy = mustCopy ? shallowCopy(value as Record<string, unknown>) : undefined
    // The keys of a list cost a string each.
    if (Array.isArray(value) && !Object.values(value).some(isObject)) return copy ?? value
    for (const key of Object.keys(value)) {
      const member = (value as Readonly<Record<string, unknown>>)[key]
      const made = this.value(member)
      if (Object.is(made, member)) continue
      if (copy === undefined && !isOrdinary(value)) return value // A copy would hide what is wrong with it.
      copy ??= shallowCopy(value as Record<string, unknown>)
      copy[key] = made
    }
    return copy ?? value
  }
}

/** Copies a Date or binary data, and leaves anything else as it is. Buffer's own `slice` copies nothing. */
export function leafCopy(value: object): object {
  if (types.isDate(value)) return new Date(value.getTime())
  return types.isTypedArray(value) ? Uint8Array.prototype.slice.call(value) : value
}

/** Node.js prints the inside of a view, which is empty, unless the view has this function. */
export function printed(this: object): unknown {
  try {
    return shallowCopy(this)
  } catch {
    return '[part of a state, of a call that is over]'
  }
}

/** What the engine calls a view in its errors, such as that of `structuredClone`. */
export const VIEW_NAME = 'part of this.state'

/** The targets of all proxies. With the stored container as its target, the engine would check each answer against it. */
export const NO_RECORD: object = {
  [inspect.custom]: printed,
  [Symbol.toStringTag]: VIEW_NAME,
  toString: undefined, // Otherwise the engine takes the name of the class.
}
export const NO_LIST: object = Object.assign([], NO_RECORD)

/** A part whose view is a proxy, with the part as its handler. */
export type Trapping = Part & Required<Pick<ProxyHandler<object>, 'set' | 'getOwnPropertyDescriptor'>>

/** Proxy traps that refuse what cannot be stored: freezing, prototypes and accessors. */
export const REFUSING = {
  preventExtensions(this: Trapping): never {
    return refuse(this, 'be frozen or sealed')
  },
  setPrototypeOf(this: Trapping): never {
    return refuse(this, 'get another prototype')
  },
  defineProperty(this: Trapping, target: object, key: string | symbol, wanted: PropertyDescriptor): boolean {
    const had = this.getOwnPropertyDescriptor(target, key)
    const { value, writable, enumerable, configurable } = { ...had, ...wanted }
    const isOrdinary =
      writable && enumerable === (had?.enumerable ?? true) && configurable === (had?.configurable ?? true)
    if (!isOrdinary || 'get' in wanted || 'set' in wanted)
      refuse(this, `get a getter, a setter, or a hidden or read-only property (${String(key)})`)
    return this.set(target, key, value, this.view)
  },
}

function refuse({ path }: Part, what: string): never {
  throw new StateError(
    `${path} cannot ${what}, because the state is plain data. Do that with a copy: snapshot(value) from actor-mesh`,
  )
}
