// What the conditions, orders and updates of Better Auth mean for the fields of one record.

import type { CleanedWhere } from '@better-auth/core/db/adapter'

export type Fields = Readonly<Record<string, unknown>>

export interface Condition extends Omit<CleanedWhere, 'value'> {
  readonly value: unknown
  /** What a record counts as having if it is older than the field. */
  readonly fallback?: unknown
}

export type Where = readonly Condition[]

export interface Patch {
  readonly set: Fields
  readonly increment?: Fields
}

export interface Sorting {
  readonly field: string
  readonly direction: 'asc' | 'desc'
}

export const oneOf = (field: string, values: readonly unknown[]): Condition => ({
  field,
  value: values,
  operator: 'in',
  connector: 'AND',
  mode: 'sensitive',
})

export const equalTo = (field: string, value: unknown): Condition => ({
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

function holds(fields: Fields, { field, operator = 'eq', value, mode, fallback = null }: Condition): boolean {
  const fold = (each: unknown): unknown =>
    mode === 'insensitive' && typeof each === 'string' ? each.toLowerCase() : plain(each)
  const [own, given] = [fold(fields[field] === undefined ? fallback : fields[field]), fold(value)]
  const order = own === null || (given ?? null) === null ? Number.NaN : compare(own, given)
  const areTexts = typeof own === 'string' && typeof given === 'string'
  switch (operator) {
    case 'eq':
      return own === given
    case 'ne':
      return own !== given
    case 'in':
      return own !== null && [value].flat().some((each) => fold(each) === own)
    case 'not_in':
      return [value].flat().every((each) => fold(each) !== own)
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

export function patched(fields: Fields, { set, increment = {} }: Patch): Fields {
  const sums = Object.entries(increment).map(([field, by]) => [
    field,
    Number(fields[field] ?? 0) + Number(by),
  ])
  return { ...fields, ...Object.fromEntries(sums), ...set }
}
