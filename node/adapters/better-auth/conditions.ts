// What the conditions, orders and updates of Better Auth mean for the fields of one record.

import type { CleanedWhere } from '@better-auth/core/db/adapter'

export type Fields = Readonly<Record<string, unknown>>

export interface WhereCondition extends Omit<CleanedWhere, 'value'> {
  readonly value: unknown
  /** What a record counts as having if it is older than the field. */
  readonly fallback?: unknown
}

export type Where = readonly WhereCondition[]

export interface RecordPatch {
  readonly set: Fields
  readonly increment?: Fields
  /** For a record that is older than a field. */
  readonly defaults?: Fields
}

export interface Sorting {
  readonly field: string
  readonly direction: 'asc' | 'desc'
}

export const oneOf = (field: string, values: readonly unknown[]): WhereCondition => ({
  field,
  value: values,
  operator: 'in',
  connector: 'AND',
  mode: 'sensitive',
})

export const equalTo = (field: string, value: unknown): WhereCondition => ({
  ...oneOf(field, []),
  operator: 'eq',
  value,
})

/** As in Better Auth's adapter for SQL, all conditions with AND must hold, and one of those with OR. */
export function matches(fields: Fields, where: Where): boolean {
  const { AND = [], OR } = Object.groupBy(where, ({ connector }) => connector ?? 'AND')
  return AND.every((each) => holds(fields, each)) && (OR?.some((each) => holds(fields, each)) ?? true)
}

const plain = (value: unknown): unknown => (value instanceof Date ? value.getTime() : value)

export const isSame = (a: unknown, b: unknown): boolean => plain(a) === plain(b)

/** Null comes first. Values of different types give NaN, so no comparison of them holds. */
export function compare(first: unknown, second: unknown): number {
  const [a, b] = [plain(first) ?? null, plain(second) ?? null]
  if (a === b) return 0
  if (a === null || b === null) return a === null ? -1 : 1
  if (typeof a !== typeof b) return Number.NaN
  return a < b ? -1 : a > b ? 1 : Number.NaN
}

/** For a call to one record: a condition on a list, which can have thousands of values, becomes one on the present value. */
export function narrowed(where: Where, fields: Fields): Where {
  return where.map((condition) => {
    const { field, operator, fallback = null } = condition
    const own = fields[field] === undefined ? fallback : fields[field]
    if ((operator !== 'in' && operator !== 'not_in') || (own !== null && typeof plain(own) === 'object'))
      return condition
    return holds(fields, condition)
      ? { ...condition, operator: 'eq', value: own }
      : { ...condition, operator: 'in', value: [] }
  })
}

/** The values of each `in` and `not_in`. Without a set, a list would be searched once for each of its records. */
const lists = new WeakMap<WhereCondition, ReadonlySet<unknown>>()

function holds(fields: Fields, condition: WhereCondition): boolean {
  const { field, operator = 'eq', value, mode, fallback = null } = condition
  const fold = (each: unknown): unknown =>
    mode === 'insensitive' && typeof each === 'string' ? each.toLowerCase() : plain(each)
  const [own, given] = [fold(fields[field] === undefined ? fallback : fields[field]), fold(value)]
  const order = own === null || (given ?? null) === null ? Number.NaN : compare(own, given)
  const areTexts = typeof own === 'string' && typeof given === 'string'
  const isListed = (): boolean => {
    const values = lists.get(condition) ?? new Set([value].flat().map(fold))
    lists.set(condition, values)
    return values.has(own)
  }
  switch (operator) {
    case 'eq':
      return own === given
    case 'ne':
      return own !== given
    case 'in':
      return own !== null && isListed()
    case 'not_in':
      return !isListed()
    case 'lt':
      return order < 0
    case 'lte':
      return order <= 0
    case 'gt':
      return order > 0
    case 'gte':
      return order >= 0
    case 'contains':
      return Array.isArray(own) ? own.map(fold).includes(given) : areTexts && own.includes(given)
    case 'starts_with':
      return areTexts && own.startsWith(given)
    case 'ends_with':
      return areTexts && own.endsWith(given)
  }
}

export function patched(stored: Fields, { set, increment = {}, defaults }: RecordPatch): Fields {
  const fields = { ...defaults, ...stored }
  const sums = Object.entries(increment).map(([field, by]) => [
    field,
    Number(fields[field] ?? 0) + Number(by),
  ])
  return { ...fields, ...Object.fromEntries(sums), ...set }
}
