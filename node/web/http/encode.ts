// Writes values for clients. All equal watches of a peer share their values, so each is compared and written only once.

import { hash } from 'node:crypto'
import { types } from 'node:util'
import { isBytes, isError } from '../../../checkpoint/realms.ts'
import { shownOfError } from '../../../checkpoint/records/built-ins.ts'
import { weigh } from '../../../checkpoint/records/pieces.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import { weightOf } from '../../../checkpoint/records/weight.ts'
import type { WatchState } from '../../api/watch.ts'
import { heapFull } from '../../kernel/call/answer-weight.ts'
import { difference, isObject } from '../../kernel/draft/diff.ts'
import { hasHeapFor } from '../../ports/heap.ts'
import type { Encoding } from './decode.ts'
import { RequestRefused } from './problems.ts'
import { encodeBody } from './protocol.ts'

/** A value of up to this size is encoded without a look at the heap. */
const SMALL_BYTES = 64 * 1024
/** While a text is made, it exists in pieces and whole, and devalue keeps a table of all objects. */
const HEAP_PER_WEIGHT = 2

/** One line. Throws for a reference to an actor. */
export const encodeValue = (value: unknown, encoding: Encoding): string =>
  encoding === 'devalue' ? encodeBody(value) : JSON.stringify(value ?? null, forJson)

/** The same for a result or the value of a watch. Also throws OVERLOADED [full-heap-admits-nothing-large]. */
export function encodeAnswer(value: unknown, encoding: Encoding): string {
  if (weigh(value, SMALL_BYTES) > SMALL_BYTES) {
    const { heap, arrays } = weightOf(value)
    if (!hasHeapFor(HEAP_PER_WEIGHT * (heap + arrays))) throw heapFull('the text of a large value', 'unknown')
  }
  return encodeValue(value, encoding)
}

/** JSON.stringify alone would turn a Map into `{}`, and throw at a BigInt. A Temporal value and a URL have their `toJSON`. */
function forJson(this: Readonly<Record<string, unknown>>, key: string, converted: unknown): unknown {
  const value = this[key] // before its `toJSON`
  if (!isObject(value)) return typeof value === 'bigint' ? String(value) : value
  if (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype) return converted
  if (value instanceof Reference)
    throw new TypeError('a client cannot use a reference to an actor: give it the name')
  if (isBytes(value)) return Buffer.from(value).toString('base64')
  if (types.isMap(value) || types.isSet(value) || types.isTypedArray(value)) return [...value]
  if (types.isArrayBuffer(value)) return Buffer.from(value).toString('base64')
  if (types.isRegExp(value)) return String(value)
  if (!isError(value)) return converted
  const [, name, message, hidden, own] = shownOfError(value) // [errors-show-no-server]
  return { name, message, ...hidden, ...own }
}

/** The start of a row of devalue with such a tag. It occurs in no string, because the quotes in those are escaped. */
const BUILT_IN_ROW = /[[,]\["(?:BuiltIn|Float16Array)",/

/** Returns `body`, or throws if a client without `readsBuiltIns` cannot read it [unreadable-value-fails-alone]. */
export function forOldClient(body: string): string {
  if (!BUILT_IN_ROW.test(body)) return body
  throw new RequestRefused(
    'PAGE_OUTDATED',
    'This page cannot read a Temporal value, a URL, a RegExp, an ArrayBuffer, a Float16Array or an error. Reload it: it needs the client of actor-mesh 0.8 or later.',
  )
}

type State = WatchState<unknown>

/** Clients get a value at about the same time. Its text can be six times as large, and no budget pays for keeping it. */
const SHARED_MS = 250

interface Texts extends Record<Encoding, WeakMap<object, string>> {
  readonly patches: WeakMap<object, WeakMap<object, string | undefined>>
}

let recent: Texts | undefined

function recentTexts(): Texts {
  if (recent !== undefined) return recent
  recent = { json: new WeakMap(), devalue: new WeakMap(), patches: new WeakMap() }
  setTimeout(() => {
    recent = undefined
  }, SHARED_MS).unref()
  return recent
}

const keyOf = (state: State): object => (isObject(state.value) ? state.value : state)

function once<Made>(known: WeakMap<object, Made>, state: State, make: () => Made): Made {
  const key = keyOf(state)
  if (!known.has(key)) known.set(key, make())
  return known.get(key)!
}

const wholeText = (state: State, encoding: Encoding): string =>
  once(recentTexts()[encoding], state, () => encodeAnswer(state.value, encoding))

/** Undefined if the values are equal. */
function patchText(before: State, after: State): string | undefined {
  const toAfter = once(recentTexts().patches, after, () => new WeakMap())
  return once(toAfter, before, () => {
    const patch = difference(before.value, after.value)
    return patch && encodeAnswer(patch, 'devalue')
  })
}

/** `status`: the client has the value already. */
type WatchUpdate = { readonly kind: 'value' | 'patch' | 'status'; readonly body?: string }

/** What one client has of a watch. */
export class ClientCopy {
  /** What was sent last. Undefined before the first value. */
  state: State | undefined
  /** Stands for a value that the gateway has dropped, so that the client does not get the same one after each rest. */
  #digest: string | undefined

  /** [large-watch-rests] */
  dropValue(): void {
    this.state &&= { ...this.state, value: undefined, hasValue: false }
  }

  /** What brings the client to `state`. */
  changeTo(state: State, encoding: Encoding | 'patches'): WatchUpdate {
    const [before, digest] = [this.state, this.#digest]
    this.state = state
    if (!state.hasValue || (before?.hasValue && Object.is(before.value, state.value)))
      return { kind: 'status' }
    this.#digest = undefined
    if (before?.hasValue && encoding === 'patches') {
      const body = patchText(before, state)
      return body === undefined ? { kind: 'status' } : { kind: 'patch', body }
    }
    const body = wholeText(state, encoding === 'patches' ? 'devalue' : encoding)
    if (!state.live || before?.hasValue === false) this.#digest = hash('sha256', body)
    return digest !== undefined && digest === this.#digest ? { kind: 'status' } : { kind: 'value', body }
  }
}
