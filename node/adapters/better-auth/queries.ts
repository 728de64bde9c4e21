// Finds committed records. One condition chooses the candidates, and all conditions are then applied to their states.
//
// Take "the member with this organization and this user". The index has 5,000 members of the organization, and three
// memberships of the user. Two counts tell that, and three states are read. Only a query without any equality or bound,
// such as an admin's search for a part of a name, reads all records of its model.

import type { IndexRange, IndexRef, KeyPart, MeshNode } from '../../index.ts'
import { keyOf, type Stored } from './actors.ts'
import { type Condition, matches, type Where } from './conditions.ts'
import { actorName, type Model } from './models.ts'

/** The most names, prefixes or rows that one request takes. */
const PER_REQUEST = 1000

export const chunksOf = <Item>(items: readonly Item[], size: number): Item[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size))

const indexOf = (node: MeshNode, model: Model) =>
  node.index(model.type, 'fields') as IndexRef<KeyPart | readonly KeyPart[], undefined, Stored>

const valuesOf = ({ operator, value }: Condition): readonly unknown[] =>
  operator === 'in' ? [value].flat() : [value]

/** Whether the index has all records that meet a condition. It has no rows for null, or for fields that a record lacks. */
const isIndexed = (condition: Condition): boolean => condition.value !== null && !matches({}, [condition])

const isEquality = ({ operator }: Condition): boolean => operator === 'eq' || operator === 'in'

function rangesOf(model: Model, equality: Condition): IndexRange[] {
  const keys = valuesOf(equality).map((value) =>
    keyOf(value)?.slice(0, equality.mode === 'insensitive' ? 1 : 2),
  )
  const prefixes = keys.flatMap((key) => (key ? [[model.name, equality.field, ...key]] : []))
  return chunksOf(prefixes, PER_REQUEST).map((prefixes) => ({ prefixes }))
}

const everything = (model: Model): IndexRange[] => [{ prefix: [model.name, 'id'] }]

async function sizeOf(node: MeshNode, model: Model, ranges: readonly IndexRange[]): Promise<number> {
  const counts = await Promise.all(ranges.map((range) => indexOf(node, model).count(range)))
  return counts.reduce((sum, count) => sum + count, 0)
}

async function plan(node: MeshNode, model: Model, where: Where): Promise<readonly IndexRange[]> {
  const required = where.filter((each) => each.connector !== 'OR' && isIndexed(each))
  const equalities = required.filter(isEquality)
  const selective = equalities.filter(({ field }) => model.selective.includes(field))
  const choices = (selective.length > 0 ? selective : equalities).map((each) => rangesOf(model, each))
  const either = where.filter(({ connector }) => connector === 'OR')
  if (either.length > 0 && either.every((each) => isEquality(each) && isIndexed(each)))
    choices.push(either.flatMap((each) => rangesOf(model, each)))
  const sizes = choices.length > 1 ? await Promise.all(choices.map((each) => sizeOf(node, model, each))) : [0]
  const smallest = choices[sizes.indexOf(Math.min(...sizes))]
  if (smallest !== undefined) return smallest

  for (const { field, operator = 'eq', value } of required) {
    const bound = keyOf(value)?.[0]
    if (typeof bound === 'number' && ['lt', 'lte', 'gt', 'gte'].includes(operator))
      return [{ prefix: [model.name, field], [operator]: bound }]
  }
  return everything(model)
}

async function* candidates(node: MeshNode, model: Model, where: Where, wanted: number) {
  const ids = where.find(
    (each) =>
      each.field === 'id' && each.connector !== 'OR' && each.mode !== 'insensitive' && isEquality(each),
  )
  if (ids !== undefined) {
    const names = valuesOf(ids).map((id) => actorName(model, id))
    for (const chunk of chunksOf(names, PER_REQUEST)) yield* await node.states(model.type, chunk)
    return
  }
  for (const range of await plan(node, model, where)) {
    let after: string | undefined
    do {
      const limit = after === undefined ? Math.min(Math.ceil(wanted), PER_REQUEST) : PER_REQUEST
      const page = await indexOf(node, model).page({ ...range, limit, after, states: true })
      yield* page.rows.map(({ state }) => state)
      after = page.next
    } while (after !== undefined)
  }
}

/** Up to `limit` records. Their order means nothing, but stays the same. */
export async function find(node: MeshNode, model: Model, where: Where, limit = Infinity): Promise<Stored[]> {
  if (!(limit > 0)) return []
  const found = new Map<unknown, Stored>()
  for await (const record of candidates(node, model, where, limit)) {
    if (record !== undefined && matches(record.fields, where)) found.set(record.fields['id'], record)
    if (found.size >= limit) break
  }
  return [...found.values()]
}

export async function count(node: MeshNode, model: Model, where: Where): Promise<number> {
  const [first] = where
  if (first === undefined) return sizeOf(node, model, everything(model))
  const isExact =
    where.length === 1 && first.operator === 'eq' && first.mode !== 'insensitive' && isIndexed(first)
  return isExact ? sizeOf(node, model, rangesOf(model, first)) : (await find(node, model, where)).length
}

/** The actors that meet an equality. This reads no states, so it works in a transaction of the mesh. */
export async function* namesWith(node: MeshNode, model: Model, equality: Condition): AsyncIterable<string> {
  for (const range of rangesOf(model, equality)) {
    let after: string | undefined
    do {
      const page = await indexOf(node, model).page({ ...range, limit: PER_REQUEST, after })
      yield* page.rows.map(({ name }) => name)
      after = page.next
    } while (after !== undefined)
  }
}
