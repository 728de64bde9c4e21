// The indexes that a class declares, and the entries that they make of a state.

import { hash } from 'node:crypto'
import { inspect, types } from 'node:util'
import { TooDeepValue } from '../../../../checkpoint/records/checked.ts'
import { checkUser, encode } from '../../../../checkpoint/records/codec.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { ActorClass } from '../../../api/actor.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import type { Index, IndexEntry, IndexKey } from '../../../api/indexes.ts'
import { checkNames } from '../../../api/option-names.ts'
import { snapshot } from '../../../api/snapshot.ts'
import type { Declaration } from '../../../kernel/type/known-types.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { checkedSortable, partsOf } from './index-keys.ts'

/** The most entries of one actor in one index. A change makes them all again at once, which takes some milliseconds. */
export const MOST_ENTRIES = 10_000
/** The most bytes of those entries. They are made, sent and written at once, which takes many times as much memory. */
export const ENTRIES_BYTES = 6 * 1024 * 1024
/** So that the largest page fits into a frame. */
export const VALUE_BYTES = 16 * 1024

export interface IndexInfo extends Pick<Index, 'of' | 'isUnique'> {
  readonly name: string
  /** As messages name it: `Ticket.indexes.mine`. */
  readonly title: string
  /** What the class declares about the index, as in `2` or `2 unique`. The function may change while this text stays. */
  readonly definition: string
  /** A hash of the function's source text. Another text is a reason to check keys again; the same text proves nothing. */
  readonly text: string
}

const known = new WeakMap<TypeInfo, readonly IndexInfo[]>()

/** Always the same objects for one `info`. Throws BAD_INPUT. */
export function indexesOf(info: TypeInfo | undefined): readonly IndexInfo[] {
  if (info === undefined) return []
  const cached = known.get(info)
  if (cached !== undefined) return cached
  const indexes = readIndexes(info.name, info.type)
  known.set(info, indexes)
  return indexes
}

/** Checks `static indexes`, and tells other peers their definitions, and the texts of the unique ones. */
export const declaredIndexes: Declaration = (info) => {
  const definitions = indexesOf(info).map(({ name, definition }) => [name, definition] as const)
  const texts = indexesOf(info).flatMap(({ name, isUnique, text }) =>
    isUnique ? [[name, text] as const] : [],
  )
  return {
    ...(definitions.length > 0 && { indexes: Object.fromEntries(definitions) }),
    ...(texts.length > 0 && { uniqueTexts: Object.fromEntries(texts) }),
  }
}

function readIndexes(type: string, { indexes = {} }: ActorClass): readonly IndexInfo[] {
  return Object.entries(indexes).map(([name, declared]) => {
    const title = `${type}.indexes.${name}`
    if (typeof declared?.of !== 'function' || !/^[A-Za-z][\w-]{0,99}$/.test(name))
      throw new MeshError(
        'BAD_INPUT',
        `${title} is not an index. Write static indexes = { byDate: index((state) => ({ key: state.date })) }, with names of letters and digits`,
      )
    const { of, isUnique, options } = declared
    checkNames(options, { version: true }, title)
    const { version = 0 } = options
    if (!Number.isSafeInteger(version) || version < 0)
      throw new MeshError(
        'BAD_INPUT',
        `the version of ${title} is ${version}, but must be a whole number of at least 0`,
      )
    const text = hash('sha256', `${of}`, 'base64url').slice(0, 12)
    return { name, title, of, isUnique, text, definition: isUnique ? `${version} unique` : `${version}` }
  })
}

export const isUniqueDefinition = (definition: string): boolean => definition.endsWith('unique')

/** Higher for the later of two definitions. An index can become unique without another version. */
export const rankOf = (definition: string): number =>
  2 * Number.parseInt(definition, 10) + Number(isUniqueDefinition(definition))

/** An actor's entries by their sortable keys. Of two entries with one key, the last counts. */
export type Entries = ReadonlyMap<string, readonly [key: IndexKey, value: unknown]> & {
  readonly bytes?: number
}

/** Runs the app's function. The entries share nothing with the state. Throws BAD_INPUT or TOO_LARGE. */
export function entriesOf({ of, title, isUnique }: IndexInfo, state: object, name: string): Entries {
  const entries = new Map<string, readonly [IndexKey, unknown]>()
  let bytes = 0
  const nameBytes = Buffer.byteLength(name) // Each row has the name.
  try {
    for (const entry of listOf(of(state as never, name), isUnique)) {
      if (!entry) continue
      if (!isEntry(entry))
        throw new Error(`it returned ${kindOf(entry)}. Return { key, value }, a list of those, or false`)
      checkNames(entry, { key: true, value: true }, 'its entry')
      const [key, value] = [copyOfKey(entry.key), snapshot(entry.value)]
      if (isUnique && partsOf(key).some(isEmpty)) continue
      const valueBytes = bytesOf(value)
      if (valueBytes > VALUE_BYTES)
        throw new MeshError(
          'TOO_LARGE',
          `its value has more than ${VALUE_BYTES} bytes. Keep only what a list shows`,
        )
      const text = checkedSortable(key, 'its key')
      if (entries.set(text, [key, value]).size > MOST_ENTRIES) throw tooMany(`${MOST_ENTRIES} entries`)
      bytes += Buffer.byteLength(text) + nameBytes + valueBytes
      if (bytes > ENTRIES_BYTES) throw tooMany(`${ENTRIES_BYTES} bytes`, SMALLER_VALUES)
    }
  } catch (cause) {
    const code = hasCode(cause, 'TOO_LARGE') || cause instanceof TooDeepValue ? 'TOO_LARGE' : 'BAD_INPUT'
    throw new MeshError(code, `${title} failed for ${JSON.stringify(name)}: ${reasonOf(cause)}`, {
      cause,
    })
  }
  return Object.assign(entries, { bytes })
}

const copyOfKey = (key: IndexKey): IndexKey =>
  Array.isArray(key) ? Array.from(key, snapshot) : snapshot(key)

/** The estimate of `checkUser` leaves out the names of properties, which a user may choose. */
function bytesOf(value: unknown): number {
  if (value === undefined) return 0
  if (typeof value === 'string') return Buffer.byteLength(value)
  const estimate = checkUser(value, 'value')
  return typeof value === 'object' && estimate <= VALUE_BYTES ? encode(value).length : estimate
}

const SMALLER_VALUES =
  'Each row has its own copy of its value, so leave large ones out, and read pages with { states: true }. Or else make'

const tooMany = (limit: string, advice = 'Make'): Error =>
  new MeshError(
    'TOO_LARGE',
    `it returned more than ${limit}. ${advice} each item an actor of its own. For pairs, such as a user and an article, see docs/guide/relations.md`,
  )

/** Like NULL in SQL, an empty part equals nothing. So any number of a team's members can be without a nickname. */
const isEmpty = (part: unknown): boolean => part === undefined || part === null || part === ''

const isEntry = (value: unknown): value is IndexEntry =>
  typeof value === 'object' && value !== null && 'key' in value

/** Describes a value for an error, without its content, which may be secret. */
const kindOf = (value: unknown): string =>
  typeof value === 'object' ? inspect(value, { depth: -1 }) : `a ${typeof value}`

function listOf(made: unknown, isUnique: boolean): readonly unknown[] {
  if (types.isPromise(made)) {
    made.catch(() => {}) // Nobody waits for it.
    throw new Error('it is asynchronous. Compute the entries at once, from the state alone')
  }
  const list: readonly unknown[] = Array.isArray(made) ? made : [made]
  // A unique index may return a bare key. But a list of only `false` is what `&&` leaves, and means no entry.
  const isKey = isUnique && !list.some(isEntry) && !list.every((part) => part === false)
  return isKey ? [{ key: made }] : list
}
