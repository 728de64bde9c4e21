// The states of some actors as a table for people: a column for each field, and a short text in each cell.
//
// Nobody knows the size of a state before it is read, and a page of the dashboard may name fifty of 100 MB each. So they are
// read in portions that begin with one, and the table ends early once they have cost enough. Its own size is always small.

import { types } from 'node:util'
import { isError, isMap, isSet } from '../../../checkpoint/realms.ts'
import { builtInOf } from '../../../checkpoint/records/built-ins.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import { hasCode } from '../../api/errors.ts'
import type { MeshNode } from '../../api/node.ts'
import { type InternalOptions, NO_HUGE_STATES, ON_COST } from '../../kernel/call/internal-options.ts'
import { toReadable } from './readable.ts'

const MOST_COLUMNS = 30
/** Of a cell or a title. */
const MOST_CHARACTERS = 100
const LARGEST_PORTION = 8
/** In the milliseconds of `ON_COST`: about 20 MB of states end a table, and 2 MB make it costly. */
const COST_MS = { most: 400, cheap: 40 }
const TIMEOUT_MS = 15_000

/** One text for each column, or null if the state lacks that field. `gone`: there is no such actor. */
type StateRow = readonly (string | null)[] | 'gone' | 'too large'

export interface StateTable {
  /** The fields, in the order in which they were found. */
  readonly columns: readonly string[]
  /** Some state has further fields. */
  readonly hasMoreFields: boolean
  /** For the first names, at least one. A row may lack its last cells. */
  readonly rows: readonly StateRow[]
  /** It should not be read again and again. */
  readonly isCostly: boolean
}

/** Rejects like `node.states`, but not for the size of a state. */
export async function stateTable(
  node: Pick<MeshNode, 'states'>,
  type: string,
  names: readonly string[],
): Promise<StateTable> {
  const columns = new Set<string>()
  const rows: StateRow[] = []
  let [costMs, hasMoreFields] = [0, false]
  const onCost = (ms: number): void => {
    costMs += ms
  }
  const rowOf = (state: unknown): StateRow => {
    if (state === undefined) return 'gone'
    const fields = isRecord(state) ? state : { state }
    for (const field of Object.keys(fields)) {
      if (columns.size < MOST_COLUMNS) columns.add(field)
      hasMoreFields ||= !columns.has(field)
    }
    return Array.from(columns, (field) => (Object.hasOwn(fields, field) ? cellOf(fields[field]) : null))
  }
  const deadline = performance.now() + TIMEOUT_MS
  for (let most = LARGEST_PORTION; rows.length < names.length && costMs < COST_MS.most;) {
    const some = names.slice(rows.length, rows.length + Math.min(most, rows.length + 1))
    const timeoutMs = Math.max(1, Math.round(deadline - performance.now()))
    const options: InternalOptions = { timeoutMs, [ON_COST]: onCost, [NO_HUGE_STATES]: true }
    try {
      rows.push(...(await node.states(type, some, options)).map(rowOf))
    } catch (error) {
      if (!hasCode(error, 'TOO_LARGE')) throw error
      most = 1 // to find the one
      if (some.length > 1) continue
      rows.push('too large')
      onCost(COST_MS.most)
    }
  }
  return { columns: Array.from(columns, cut), hasMoreFields, rows, isCostly: costMs > COST_MS.cheap }
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !isSingle(value) && itemsIn(value) === undefined

const isSingle = (value: unknown): boolean =>
  typeof value !== 'object' ||
  value === null ||
  value instanceof Reference ||
  types.isDate(value) ||
  builtInOf(value) !== undefined

/** For a value that `isSingle`. */
function textOf(value: unknown): string {
  if (types.isArrayBuffer(value)) return `${value.byteLength.toLocaleString('en')} bytes`
  return isError(value) ? `${value.name}: ${value.message}` : String(toReadable(value))
}

const itemsIn = (value: unknown): number | undefined =>
  Array.isArray(value) || types.isTypedArray(value)
    ? value.length
    : isMap(value) || isSet(value)
      ? value.size
      : undefined

const cut = (text: string): string =>
  text.length > MOST_CHARACTERS ? `${text.slice(0, MOST_CHARACTERS).toWellFormed()}…` : text

/** Such as `ada`, `{city: "Oslo"}` or `5,000 items: [1, 2, …`. */
function cellOf(value: unknown): string {
  if (isSingle(value)) return cut(textOf(value))
  let text = ''
  for (const piece of piecesOf(value)) {
    text += piece
    if (text.length <= MOST_CHARACTERS) continue
    const items = itemsIn(value)
    return cut(
      items === undefined ? text : `${items.toLocaleString('en')} ${items === 1 ? 'item' : 'items'}: ${text}`,
    )
  }
  return text
}

/** Piece by piece, so that only the beginning of a large value is looked at. */
function* piecesOf(value: unknown): Generator<string> {
  if (typeof value === 'string') return yield JSON.stringify(cut(value))
  if (isSingle(value)) return yield textOf(value)
  if (types.isTypedArray(value)) return yield `${value.byteLength.toLocaleString('en')} bytes`
  const isList = Array.isArray(value) || isSet(value)
  const entries: Iterable<readonly [unknown, unknown]> = isRecord(value)
    ? Object.keys(value)
        .values()
        .map((key) => [key, value[key]])
    : (value as ReadonlyMap<unknown, unknown>).entries()
  let separator = ''
  yield isList ? '[' : '{'
  for (const [key, item] of entries) {
    yield separator
    if (!isList) {
      yield* typeof key === 'string' ? [cut(key)] : piecesOf(key)
      yield ': '
    }
    yield* piecesOf(item)
    separator = ', '
  }
  yield isList ? ']' : '}'
}
