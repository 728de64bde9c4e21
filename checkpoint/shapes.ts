// Reads plain data from outside: the messages of peers, the files of a data directory, the requests on a local socket.
// A reader returns a value of its type, with the fields of that type and no others. It stops at the first mistake, and
// says which field it is.

import { isBytes } from './realms.ts'

export interface ShapeReader<Value> {
  /** Throws {@link WrongShape}. */
  (value: unknown): Value
  /** Never set. With it, the compiler refuses a reader that accepts only some values of the type. */
  readonly takes?: (value: Value) => void
}

/** The reader of a field that may be missing. */
export interface Optional<Value> extends ShapeReader<Value | undefined> {
  readonly isOptional: true
}

/** A reader for each field of a type. */
export type ShapeFields<Type> = {
  readonly [Name in keyof Type]-?: Partial<Pick<Type, Name>> extends Pick<Type, Name>
    ? Optional<Exclude<Type[Name], undefined>>
    : ShapeReader<Type[Name]>
}

/** The fields of each member of a union, by the value of the field that distinguishes the members. */
export type Variants<Union, Tag extends keyof Union> = {
  readonly [Name in Union[Tag] & string]: ShapeFields<
    Omit<Extract<Union, { readonly [_ in Tag]: Name }>, Tag>
  >
}

export class WrongShape extends Error {
  override name = 'WrongShape'
  readonly #wanted: string
  /** The field with the mistake, such as `actors.3.epoch`; empty if it is the value itself. */
  path = ''
  /** All values that the field may have, if there is such a list. With them, a test finds each kind that has no fixed bytes. */
  readonly choices: readonly unknown[] | undefined

  constructor(wanted: string, choices?: readonly unknown[]) {
    super(`it has to be ${wanted}`)
    this.#wanted = wanted
    this.choices = choices
  }

  /** Called for each object and list around the mistake, from the inside out. */
  within(name: string | number): this {
    // Other peers may have chosen the name, which is written to logs.
    this.path = `${String(name).slice(0, 64)}${this.path && '.'}${this.path}`
    this.message = `"${this.path}" has to be ${this.#wanted}`
    return this
  }
}

const located = (error: unknown, name: string | number): unknown =>
  error instanceof WrongShape ? error.within(name) : error

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Accepts the values that pass a test. `wanted` describes them, and follows "it has to be". */
export const where =
  <Value>(
    isRight: (value: unknown) => boolean,
    wanted: string,
    choices?: readonly Value[],
  ): ShapeReader<Value> =>
  (value) => {
    if (!isRight(value)) throw new WrongShape(wanted, choices)
    return value as Value
  }

export const anything: ShapeReader<unknown> = (value) => value
export const flag = where<boolean>((value) => typeof value === 'boolean', 'true or false')
export const bytes = where<Uint8Array>(isBytes, 'bytes')
const upTo = (most: number): string => (Number.isFinite(most) ? `, ${most} long at most` : '')
/** `most`: the greatest length, in UTF-16 units. */
export const text = <Text extends string>(most = Number.POSITIVE_INFINITY, least = 0): ShapeReader<Text> =>
  where(
    (value) => typeof value === 'string' && value.length <= most && value.length >= least,
    `a${least > 0 ? ' non-empty' : ''} string${upTo(most)}`,
  )
export const integer = (least: number): ShapeReader<number> =>
  where((value) => Number.isSafeInteger(value) && (value as number) >= least, `a whole number from ${least}`)
export const count = integer(0)
export const number = where<number>(Number.isFinite, 'a number')
export const amount = (most = Number.MAX_VALUE): ShapeReader<number> =>
  where((value) => typeof value === 'number' && value >= 0 && value <= most, 'a number from 0')
export const oneOf = <const Value extends string | boolean | null>(...values: Value[]): ShapeReader<Value> =>
  where(
    (value) => values.includes(value as Value),
    values.map((value) => JSON.stringify(value)).join(' or '),
    values,
  )

export const optional = <Value>(read: ShapeReader<Value>): Optional<Value> =>
  Object.assign((value: unknown) => (value === undefined ? undefined : read(value)), {
    isOptional: true as const,
  })
export const nullable =
  <Value>(read: ShapeReader<Value>): ShapeReader<Value | null> =>
  (value) =>
    value === null ? null : read(value)

export const list =
  <Item>(read: ShapeReader<Item>, most = Number.POSITIVE_INFINITY): ShapeReader<readonly Item[]> =>
  (value) => {
    if (!Array.isArray(value) || value.length > most) throw new WrongShape(`a list${upTo(most)}`)
    const items: Item[] = []
    try {
      for (const item of value) {
        // A few bytes can declare thousands of holes.
        if (item === undefined && !(items.length in value)) throw new WrongShape('there')
        items.push(read(item))
      }
    } catch (error) {
      throw located(error, items.length)
    }
    return items
  }

/** A list whose items have a reader each. Returns the list itself, with any further items that it has. */
export const tuple =
  <Items extends readonly unknown[]>(
    ...readers: readonly ((value: unknown) => unknown)[]
  ): ShapeReader<Items> =>
  (value) => {
    if (!Array.isArray(value)) throw new WrongShape('a list')
    let at = 0
    try {
      for (; at < readers.length; at++) readers[at]!(value[at])
    } catch (error) {
      throw located(error, at)
    }
    return value as unknown as Items
  }

/** An object with any names as keys. */
export const record =
  <Name extends string, Value>(
    readName: ShapeReader<Name>,
    read: ShapeReader<Value>,
  ): ShapeReader<Readonly<Record<Name, Value>>> =>
  (value) => {
    // A Map would look like an object without names.
    if (!isObject(value) || !isPlain(value) || Object.hasOwn(value, '__proto__'))
      throw new WrongShape('an object')
    const values: Partial<Record<Name, Value>> = {}
    for (const name of Object.keys(value)) {
      try {
        values[readName(name)] = read(value[name])
      } catch (error) {
        throw located(error, name)
      }
    }
    return values as Record<Name, Value>
  }

const isPlain = (value: object): boolean => {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

export function object<Type>(fields: ShapeFields<Type>): ShapeReader<Type> {
  const readers = Object.entries(fields as Readonly<Record<string, (value: unknown) => unknown>>)
  return (value) => {
    if (!isObject(value)) throw new WrongShape('an object')
    const result: Record<string, unknown> = {}
    for (const [name, read] of readers) {
      try {
        const field = read(value[name])
        if (field !== undefined) result[name] = field
      } catch (error) {
        throw located(error, name)
      }
    }
    return result as Type
  }
}

/** A union whose members differ in the text of one field. */
export function variants<Union, Tag extends keyof Union & string>(
  tag: Tag,
  members: Variants<Union, Tag>,
): ShapeReader<Union> {
  // A Map has no inherited names.
  const readers = new Map<unknown, ShapeReader<Union>>(
    Object.entries<ShapeFields<unknown>>(members).map(([name, fields]) => [
      name,
      object({ [tag]: oneOf(name), ...fields } as ShapeFields<Union>),
    ]),
  )
  return (value) => {
    const read = readers.get(isObject(value) ? value[tag] : undefined)
    if (read === undefined) throw new WrongShape('known', Object.keys(members)).within(tag)
    return read(value)
  }
}

/** Undefined if the value has another shape, or throws when it is read. `refused` gets the reason. */
export function tryRead<Value>(
  read: ShapeReader<Value>,
  value: unknown,
  refused?: (why: string) => void,
): Value | undefined {
  try {
    return read(value)
  } catch (error) {
    refused?.(error instanceof WrongShape ? error.message : 'it cannot be read')
    return undefined
  }
}
