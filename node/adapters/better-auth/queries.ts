// Finds committed records. One condition chooses the candidates, and all conditions are then applied to their states.
//
// Take "the member with this organization and this user". The index has 5,000 members of the organization, and three
// memberships of the user. Two counts tell that, and three states are read. Only a query without any equality or bound,
// such as an admin's search for a part of a name, reads all records of its model.

import {
  type IndexQuery,
  type IndexRange,
  type IndexRef,
  type KeyPart,
  MeshError,
  type MeshNode,
} from '../../index.ts'
import { AuthRecord, keyOf, type Stored } from './actors.ts'
import { compare, matches, type Sorting, type Where, type WhereCondition } from './conditions.ts'
import { actorName, type ForeignKey, type Model, unknownModel } from './models.ts'

/** The most names or rows that one request takes. */
const PER_REQUEST = 1000
/** A page compares each row with each prefix, and holds the event loop meanwhile. */
const PREFIXES_PER_REQUEST = 100
/** As long as a call. By default, a query waits only five seconds for an index that is new. */
const PATIENT = { timeoutMs: 30_000 }

export const chunksOf = <Item>(items: readonly Item[], size: number): Item[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size))

const indexOf = (node: MeshNode, model: Model) =>
  node.index(model.type, 'fields').with(PATIENT) as IndexRef<KeyPart | readonly KeyPart[], undefined, Stored>

const valuesOf = ({ operator, value }: WhereCondition): readonly unknown[] =>
  operator === 'in' ? [value].flat() : [value]

/** Whether the index has all records that meet a condition. It has no rows for null, or for fields that a record lacks. */
const isIndexed = (condition: WhereCondition): boolean =>
  condition.value !== null && !matches({}, [condition])

const isEquality = ({ operator }: WhereCondition): boolean => operator === 'eq' || operator === 'in'

function rangesOf(model: Model, equality: WhereCondition): IndexRange[] {
  const keys = valuesOf(equality).map((value) =>
    keyOf(value)?.slice(0, equality.mode === 'insensitive' ? 1 : 2),
  )
  const prefixes = keys.flatMap((key) => (key ? [[model.name, equality.field, ...key]] : []))
  return chunksOf(prefixes, PREFIXES_PER_REQUEST).map((prefixes) => ({ prefixes }))
}

const everything = (model: Model): IndexRange[] => [{ prefix: [model.name, 'id'] }]

async function sizeOf(node: MeshNode, model: Model, ranges: readonly IndexRange[]): Promise<number> {
  const counts = await Promise.all(ranges.map((range) => indexOf(node, model).count(range)))
  return counts.reduce((sum, count) => sum + count, 0)
}

/** Whether each record of the model has a row for the field, so that none has null there, or is older than it. */
async function isInAll(node: MeshNode, model: Model, field: string): Promise<boolean> {
  const { rows } = await indexOf(node, model).counts({
    prefixes: ['id', field].map((each) => [model.name, each]),
  })
  return rows[0]?.count === rows[1]?.count
}

/** The index can answer for a field's default, too, if no record relies on that. */
async function withoutFallback(
  node: MeshNode,
  model: Model,
  condition: WhereCondition,
): Promise<WhereCondition> {
  const bare = { ...condition, fallback: undefined }
  return !isIndexed(condition) && isIndexed(bare) && (await isInAll(node, model, bare.field))
    ? bare
    : condition
}

async function plan(node: MeshNode, model: Model, where: Where): Promise<readonly IndexRange[] | undefined> {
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
  const bare = await Promise.all(where.map((each) => withoutFallback(node, model, each)))
  return bare.some((each, n) => each !== where[n]) ? plan(node, model, bare) : undefined
}

/** One read can have 64 MiB of states, so large records are read in smaller numbers. */
async function readUpTo<Result>(limit: number, read: (limit: number) => Promise<Result>): Promise<Result> {
  try {
    return await read(limit)
  } catch (error) {
    if (limit <= 1 || !(error instanceof MeshError && error.code === 'TOO_LARGE')) throw error
    return readUpTo(Math.ceil(limit / 4), read)
  }
}

async function* statesIn(node: MeshNode, model: Model, range: IndexQuery, wanted: number) {
  let after: string | undefined
  do {
    const limit = after === undefined ? Math.min(Math.ceil(wanted), PER_REQUEST) : PER_REQUEST
    const page = await readUpTo(limit, (limit) =>
      indexOf(node, model).page({ ...range, limit, after, states: true }),
    )
    yield* page.rows.map(({ state }) => state)
    after = page.next
  } while (after !== undefined)
}

async function* candidates(node: MeshNode, model: Model, where: Where, wanted: number) {
  const ids = where.find(
    (each) =>
      each.field === 'id' && each.connector !== 'OR' && each.mode !== 'insensitive' && isEquality(each),
  )
  if (ids !== undefined) {
    const names = valuesOf(ids).map((id) => actorName(model, id))
    while (names.length > 0) {
      const states = await readUpTo(PER_REQUEST, (limit) => node.states(model.type, names.slice(0, limit)))
      names.splice(0, states.length)
      yield* states
    }
    return
  }
  for (const range of (await plan(node, model, where)) ?? everything(model))
    yield* statesIn(node, model, range, wanted)
}

/** Each record comes once, even if it moves in the index meanwhile. */
async function* matching(records: AsyncIterable<Stored | undefined>, where: Where): AsyncIterable<Stored> {
  const seen = new Set<unknown>()
  for await (const record of records) {
    if (record === undefined || seen.has(record.fields['id']) || !matches(record.fields, where)) continue
    seen.add(record.fields['id'])
    yield record
  }
}

export type AuthRow = Pick<Stored, 'fields'>

export function sorted<Each extends AuthRow>(model: Model, records: Each[], by: Sorting | undefined): Each[] {
  if (by === undefined) return records
  const valueIn = ({ fields }: AuthRow) =>
    (fields[by.field] === undefined ? model.defaults : fields)[by.field]
  return records.sort((a, b) => (by.direction === 'desc' ? -1 : 1) * compare(valueIn(a), valueIn(b)))
}

/** The first `limit` records. Without `by`, their order means nothing, but stays the same. */
export async function find(
  node: MeshNode,
  model: Model,
  where: Where,
  limit = Infinity,
  by?: Sorting,
): Promise<Stored[]> {
  if (!(limit > 0)) return []
  const isSortedByIndex =
    by !== undefined &&
    where.length === 0 &&
    model.sorted.includes(by.field) &&
    (await isInAll(node, model, by.field))
  const wanted = by === undefined || isSortedByIndex ? limit : Infinity
  const records = isSortedByIndex
    ? statesIn(node, model, { prefix: [model.name, by.field], reverse: by.direction === 'desc' }, wanted)
    : candidates(node, model, where, wanted)
  let found: Stored[] = []
  for await (const record of matching(records, where)) {
    if (found.push(record) >= wanted) break
    if (found.length >= 2 * limit + PER_REQUEST) found = sorted(model, found, by).slice(0, limit)
  }
  return sorted(model, found, by).slice(0, limit)
}

export async function idsOf(node: MeshNode, model: Model, where: Where): Promise<unknown[]> {
  const ids: unknown[] = []
  for await (const { fields } of matching(candidates(node, model, where, Infinity), where))
    ids.push(fields['id'])
  return ids
}

export async function count(node: MeshNode, model: Model, where: Where): Promise<number> {
  const [first] = where
  if (first === undefined) return sizeOf(node, model, everything(model))
  const isExact =
    where.length === 1 &&
    first.operator === 'eq' &&
    first.mode !== 'insensitive' &&
    isIndexed(await withoutFallback(node, model, first))
  return isExact ? sizeOf(node, model, rangesOf(model, first)) : (await idsOf(node, model, where)).length
}

/**
 * The references to a model from the records of plugins that this process lacks. While a release with organizations is rolled
 * out, for example, an older server must delete a user's memberships, too. The index keeps these counts, so no record is read.
 */
export async function unknownChildren(node: MeshNode, parent: Model): Promise<ForeignKey[]> {
  if (parent.mayBeOutlived) return []
  const index = node.index(AuthRecord, 'references').with(PATIENT)
  const { rows } = await index.counts({ prefix: [parent.name], limit: PER_REQUEST })
  return rows.flatMap(({ prefix }) => {
    const [name, field, target, onDelete] = JSON.parse(String(prefix[1]))
    return parent.known.includes(name)
      ? []
      : [{ child: unknownModel(name, parent.known), field, parent, target, onDelete }]
  })
}

/** The actors that meet an equality. This reads no states, so it works in a transaction of the mesh. */
export async function* namesWith(
  node: MeshNode,
  model: Model,
  equality: WhereCondition,
): AsyncIterable<string> {
  for (const range of rangesOf(model, equality)) {
    let after: string | undefined
    do {
      const page = await indexOf(node, model).page({ ...range, limit: PER_REQUEST, after })
      yield* page.rows.map(({ name }) => name)
      after = page.next
    } while (after !== undefined)
  }
}
