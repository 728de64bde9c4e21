// JavaScript's own classes for which CBOR has no tag: the Temporal types, URL, RegExp, ArrayBuffer and errors. An instance is
// stored as the name of its kind and a list of plain data. Browsers load this file, so it uses nothing of Node.js.
//
// - [equal-values-equal-data] Equal values have equal data, wherever they were made. So an error has no stack here. Otherwise a
//   rerun could not follow its trail, and a repeat would not fit its idempotency key.
// - [subclass-is-no-built-in] An instance of a subclass has no kind, because it would come back without its methods. Errors are
//   the exception: any code may throw any of them, so they come back as their nearest built-in class.

import type { TemporalApi } from '../temporal.ts'
import { isPlain, shallowCopy } from './patches.ts'

type Data = readonly unknown[]
type Members = Readonly<Record<string, unknown>>

/** Returns a Temporal that knows this calendar. */
export type TemporalSource = (calendar?: string) => TemporalApi

export interface BuiltIn {
  /** Stored with the data, so it never changes. */
  readonly name: string
  /** No method changes an instance, so calls and watchers share it. */
  readonly isImmutable: boolean
  /** Throws if the value cannot be stored, with a message that describes the value. */
  toData(value: object): Data
  /** Throws for data that {@link toData} does not make. The value may keep parts of `data`. */
  fromData(data: Data, temporal: TemporalSource): object
}

/** Throws unless `data` has exactly these results of `typeof`. Constructors would convert anything else. */
function checkTypes(data: Data, types: readonly string[]): void {
  if (data.length !== types.length || data.some((item, at) => typeof item !== types[at] || item === null))
    throw new TypeError('its data has the wrong form')
}

const DATE = ['isoYear', 'isoMonth', 'isoDay']
const TIME = ['hour', 'minute', 'second', 'millisecond', 'microsecond', 'nanosecond']

/** The arguments of each constructor. Texts would not do: that of a Duration is balanced, and an offset ages with its zone's rules. */
const TEMPORAL_ARGUMENTS = {
  Instant: ['epochNanoseconds'],
  ZonedDateTime: ['epochNanoseconds', 'timeZoneId', 'calendarId'],
  PlainDate: [...DATE, 'calendarId'],
  PlainTime: TIME,
  PlainDateTime: [...DATE, ...TIME, 'calendarId'],
  PlainYearMonth: ['isoYear', 'isoMonth', 'calendarId', 'isoDay'],
  PlainMonthDay: ['isoMonth', 'isoDay', 'calendarId', 'isoYear'],
  Duration: ['year', 'month', 'week', 'day', ...TIME].map((unit) => `${unit}s`),
}

/** The year, month and day in the ISO calendar, which only the text of a value tells. */
function isoDateOf(value: { toString(options: object): string }): readonly number[] {
  const [, ...parts] = /^([+-]?\d+)-(\d\d)-(\d\d)/.exec(value.toString({ calendarName: 'always' })) ?? []
  return parts.map(Number)
}

function temporalKind([type, fields]: readonly [string, readonly string[]]): BuiltIn {
  const types = fields.map((field) =>
    field === 'epochNanoseconds' ? 'bigint' : field.endsWith('Id') ? 'string' : 'number',
  )
  const hasDate = fields.includes('isoDay')
  return {
    name: `Temporal.${type}`,
    isImmutable: true,
    toData(value) {
      const date = hasDate ? isoDateOf(value) : []
      return fields.map((field) => date[DATE.indexOf(field)] ?? (value as Members)[field])
    },
    fromData(data, temporal) {
      checkTypes(data, types)
      const calendar = data[fields.indexOf('calendarId')] as string | undefined
      return Reflect.construct(Reflect.get(temporal(calendar), type), data)
    },
  }
}

const URL_KIND: BuiltIn = {
  name: 'URL',
  isImmutable: false,
  toData: (url: URL) => [url.href],
  fromData(data) {
    checkTypes(data, ['string'])
    return new URL(data[0] as string)
  },
}

/** The engine expands each `\p{…}` when it parses a pattern, some to thousands of strings. Many of them would exhaust the memory. */
const MAX_UNICODE_PROPERTIES = 100

function checkPattern(source: string): string {
  if (source.split(/\\p\{/i, MAX_UNICODE_PROPERTIES + 2).length <= MAX_UNICODE_PROPERTIES + 1) return source
  throw new RangeError(`it has more than ${MAX_UNICODE_PROPERTIES} Unicode properties, so keep its source`)
}

const REG_EXP: BuiltIn = {
  name: 'RegExp',
  isImmutable: false,
  toData: ({ source, flags, lastIndex }: RegExp) => [checkPattern(source), flags, Number(lastIndex)],
  fromData(data) {
    checkTypes(data, ['string', 'string', 'number'])
    const [source, flags, lastIndex] = data as [string, string, number]
    return Object.assign(new RegExp(checkPattern(source), flags), { lastIndex })
  },
}

export const ARRAY_BUFFER: BuiltIn = {
  name: 'ArrayBuffer',
  isImmutable: false,
  toData(buffer: ArrayBuffer) {
    if (buffer.resizable) throw new TypeError('it is resizable, so keep buffer.slice()')
    return [new Uint8Array(buffer)]
  },
  fromData(data) {
    const [bytes] = data
    if (data.length !== 1 || !(bytes instanceof Uint8Array)) throw new TypeError('its data are no bytes')
    return (bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)).buffer
  },
}

const ERROR_CLASSES: ReadonlySet<unknown> = new Set([
  'Error',
  'EvalError',
  'RangeError',
  'ReferenceError',
  'SyntaxError',
  'TypeError',
  'URIError',
  'AggregateError',
  'SuppressedError',
  'DOMException',
])

/** The properties that the built-in classes give their errors, and that are not enumerable. */
const HIDDEN_IN_ERRORS = ['cause', 'errors', 'error', 'suppressed']

/** Goes by names, because the error may be of another realm. A built-in class extends `Error` directly, or is `Error`. */
function errorClassOf(error: object): string {
  const names: unknown[] = []
  for (let above = Object.getPrototypeOf(error); above !== null; above = Object.getPrototypeOf(above))
    if (Object.hasOwn(above, 'constructor')) names.push(above.constructor?.name)
  const name = names[names.lastIndexOf('Error') - 1]
  return ERROR_CLASSES.has(name) ? (name as string) : 'Error'
}

type ErrorData = readonly [type: string, name: string, message: string, hidden: Members, own: Members]

function newError(type: string, name: string, message: string): Error {
  if (type === 'DOMException') return new DOMException(message, name)
  // A browser may lack SuppressedError.
  const error = Reflect.construct(
    Error,
    message === '' ? [] : [message],
    Reflect.get(globalThis, type) ?? Error,
  )
  return error as Error
}

function define(error: Error, members: Members, enumerable: boolean): void {
  for (const [key, value] of Object.entries(members)) {
    if (enumerable) Reflect.deleteProperty(error, key) // Or an own `message` would keep its place in front.
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true })
  }
}

export const ERROR: BuiltIn = {
  name: 'Error',
  isImmutable: false,
  toData(error: Error): ErrorData {
    const own = Object.keys(error).filter((key) => key !== 'stack') // [equal-values-equal-data]
    const hidden = HIDDEN_IN_ERRORS.filter((key) => Object.hasOwn(error, key) && !own.includes(key))
    const members = (keys: readonly string[]): Members =>
      Object.fromEntries(keys.map((key) => [key, Reflect.get(error, key)]))
    return [errorClassOf(error), String(error.name), String(error.message), members(hidden), members(own)]
  },
  fromData(data) {
    checkTypes(data, ['string', 'string', 'string', 'object', 'object'])
    const [type, name, message, hidden, own] = data as ErrorData
    const fits = isPlain(hidden) && isPlain(own) && !Object.hasOwn(own, 'stack')
    if (
      !fits ||
      !ERROR_CLASSES.has(type) ||
      Object.keys(hidden).some((key) => !HIDDEN_IN_ERRORS.includes(key))
    )
      throw new TypeError('its data has the wrong form')
    const error = newError(type, name, message)
    error.stack = message === '' ? name : `${name}: ${message}` // The decoder's own frames would mislead.
    define(error, error.name === name ? hidden : { name, ...hidden }, false)
    define(error, own, true)
    return error
  },
}

/** The data of an error that a gateway's client may see [errors-show-no-server]. */
export function shownOfError(error: Error): ErrorData {
  const [type, name, message, hidden, { remoteStack, ...own }] = ERROR.toData(error) as ErrorData
  // The `data` of an ActorError has the members of what an actor has thrown, with the stacks of the errors among them.
  // Only a PublicError has a `status`, and its `data` is meant for clients.
  const isPassedOn = remoteStack !== undefined && own['status'] === undefined
  const { syscall, cmd } = isPassedOn ? Object(own['data']) : own
  const { code } = own
  const text = typeof code === 'string' ? code : name
  if ((syscall ?? cmd) !== undefined || text.endsWith('MODULE_NOT_FOUND'))
    return [type, name, text, {}, { code }]
  return [type, name, message, hidden, isPassedOn ? { ...own, data: {} } : own]
}

const BY_NAME: ReadonlyMap<unknown, BuiltIn> = new Map(
  [...Object.entries(TEMPORAL_ARGUMENTS).map(temporalKind), URL_KIND, REG_EXP, ARRAY_BUFFER, ERROR].map(
    (kind) => [kind.name, kind],
  ),
)

export const builtInNamed = (name: unknown): BuiltIn | undefined => BY_NAME.get(name)

/** Such as `Date`. Unlike `instanceof`, the tag is the same in all realms, and for the classes of a polyfill. */
const tagOf = (value: object): string => Object.prototype.toString.call(value).slice('[object '.length, -1)

/** Undefined for plain data, dates, typed arrays, and instances that cannot be stored. */
export function builtInOf(value: object): BuiltIn | undefined {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === Array.prototype || prototype === null) return undefined
  if (ArrayBuffer.isView(value)) return undefined
  const type: unknown = Object.hasOwn(prototype, 'constructor') && prototype.constructor
  if (type === Date || type === Map || type === Set || type === Object) return undefined // Only to save time.
  if (value instanceof Error || Error.isError?.(value)) return ERROR
  if (typeof type !== 'function') return undefined
  if (type === URL) return URL_KIND
  const kind = BY_NAME.get(tagOf(value))
  if (kind === undefined || kind === URL_KIND || kind === ERROR) return undefined
  const base: object | null = Object.getPrototypeOf(type.prototype)
  return base !== null && Object.getPrototypeOf(base) === null ? kind : undefined // [subclass-is-no-built-in]
}

const noTemporal: TemporalSource = () => {
  throw new TypeError('a value that cannot change needs no copy')
}

/** A value like `value`, with the results of `member` in place of an error's cause and own data. */
export function copyOfBuiltIn(kind: BuiltIn, value: object, member: (value: unknown) => unknown): object {
  if (kind.isImmutable) return value
  if (kind === ARRAY_BUFFER) return (value as ArrayBuffer).slice(0)
  return kind.fromData(kind.toData(value).map(member), noTemporal)
}

/** A deep copy of decoded data. `other` gets the instances that are no data, which are the references to actors. */
export function copyOfData(value: unknown, other: (value: object) => unknown = (same) => same): unknown {
  if (typeof value !== 'object' || value === null) return value
  const inner = (member: unknown): unknown => copyOfData(member, other)
  if (Array.isArray(value)) return value.map(inner)
  if (value instanceof Set) return new Set([...value].map(inner))
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [inner(key), inner(item)]))
  if (ArrayBuffer.isView(value)) return Uint8Array.prototype.slice.call(value) // Buffer's own `slice` copies nothing.
  if (isPlain(value)) {
    const copy = shallowCopy(value as Record<string, unknown>)
    for (const key of Object.keys(copy)) copy[key] = inner(copy[key])
    return copy
  }
  const kind = builtInOf(value)
  if (kind !== undefined) return copyOfBuiltIn(kind, value, inner)
  return tagOf(value) === 'Date' ? new Date(value as Date) : other(value)
}
