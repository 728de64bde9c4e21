// A transaction of Better Auth: its writes wait in memory, and one short transaction of the mesh commits them.
//
// A sign-up hashes a password and sets a cookie in the middle of its transaction. Inside `node.transaction`, that would
// count towards the five seconds of an attempt, and be repeated at each failover. Here are two sign-ups with one address:
//
//   first     address is free → hash → draft of user, account, session → commit
//   second       address is free → hash → draft of user, account, session → commit fails with TAKEN
//                                                                           → runs again → "user already exists"
//
// Reads see what is committed, with the draft laid over it, as under READ COMMITTED in SQL.
//
// - [auth-commit-checks] A commit changes a record only if that is still as its draft relied on.
// - [auth-no-orphans] A commit that adds a child locks its parent, and each record whose deletion would cascade to that.
//   One that deletes a record looks for new descendants under its lock, so it need not lock all of them.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { currentScope } from '../../actors/call/scope.ts'
import { outside } from '../../api/running-call.ts'
import { BadInputError, MeshError, type MeshNode, TakenError, type Transaction } from '../../index.ts'
import { AuthRecord, CONFLICT, conflict, type Expected, type Stored, type StoredReference } from './actors.ts'
import {
  type Condition,
  equalTo,
  type Fields,
  isSame,
  matches,
  oneOf,
  type Patch,
  patched,
  type Sorting,
  type Where,
} from './conditions.ts'
import { actorName, type Model, type Reference } from './models.ts'
import { chunksOf, count, find, namesWith, sorted, unknownChildren } from './queries.ts'

/** A transaction may call 256 actors. Far fewer also fit into its five seconds on a busy machine. */
export const RECORDS_AT_ONCE = 64

/** Each conflict means that another request has succeeded. The pauses between this many add up to about twelve seconds. */
const MAX_ATTEMPTS = 50

/** Where a commit takes its references from: a transaction, or the node if one call is all. */
type Source = Pick<Transaction, 'actor'>

interface Lock {
  readonly model: Model
  readonly name: string
  readonly expected: Expected
}

interface Write extends Lock {
  /** Undefined for a deletion. */
  readonly next: Stored | undefined
  /** If there are too many writes for one transaction, deletions with a high rank follow it. Rank 0 never does. */
  readonly rank: number
}

const keyOf = (model: Model, name: string): string => `${model.name}/${name}`
const nameOf = (model: Model, { fields }: Stored): string => actorName(model, fields['id'])

/** Finds the children that some records have by one reference. */
const childrenOf = (records: readonly Stored[], { field, target }: Reference): Condition =>
  oneOf(
    field,
    records.map(({ fields }) => fields[target]),
  )

/** A record keeps the references that only another release knows. */
const referencesOf = ({ parents }: Model, before?: Stored): StoredReference[] => [
  ...(before?.references.filter(({ field }) => !parents.some((each) => each.field === field)) ?? []),
  ...parents.map(({ field, parent, target, onDelete }) => ({ field, parent: parent.name, target, onDelete })),
]

/** Makes a write. It is no part of the method, job or step that has called Better Auth, which could not begin a transaction. */
export const asApp = <Result>(write: () => Promise<Result>): Promise<Result> =>
  currentScope() === undefined ? write() : outside(write)

/** For a `catch`: gives false if another request was first, and passes other errors on. */
export function falseIfBeaten(error: unknown): false {
  if (error instanceof MeshError && [CONFLICT, 'TAKEN'].includes(error.code)) return false
  throw error
}

/** Repeats an attempt as long as it gives false. */
export async function untilDone<Result>(attempt: () => Promise<Result | false>): Promise<Result> {
  for (let n = 0; n < MAX_ATTEMPTS; n++) {
    const result = await attempt()
    if (result !== false) return result
    if (n > 0) await sleep(Math.random() * 20 * n)
  }
  throw conflict()
}

/** Runs `work` on a new draft and commits that, again after a conflict. */
export async function atomically<Result>(
  node: MeshNode,
  work: (draft: AuthDraft) => Promise<Result>,
): Promise<Result> {
  const { result } = await untilDone(async () => {
    const draft = new AuthDraft(node)
    const result = await work(draft)
    return (await asApp(() => draft.commit())) && { result }
  })
  return result
}

/** Its caller runs one method at a time. */
export class AuthDraft {
  readonly #node: MeshNode
  readonly #writes = new Map<string, Write>()
  readonly #parents = new Map<string, Lock>()
  /** The deleted records that may have children. */
  readonly #removed: { readonly model: Model; readonly records: readonly Stored[] }[] = []

  constructor(node: MeshNode) {
    this.#node = node
  }

  async find(model: Model, where: Where, limit = Infinity, by?: Sorting): Promise<Stored[]> {
    const own = [...this.#writes.values()].filter((write) => write.model.name === model.name)
    const drafted = own.flatMap(({ next }) => (next && matches(next.fields, where) ? [next] : []))
    if (by === undefined && drafted.length >= limit) return drafted.slice(0, limit)
    const committed = await find(this.#node, model, where, limit + own.length, by)
    const untouched = committed.filter((record) => !this.#writes.has(keyOf(model, nameOf(model, record))))
    return sorted(model, [...drafted, ...untouched], by).slice(0, limit)
  }

  async count(model: Model, where: Where): Promise<number> {
    const isTouched = this.#writes.values().some((write) => write.model.name === model.name)
    return isTouched ? (await this.find(model, where)).length : count(this.#node, model, where)
  }

  async create(model: Model, fields: Fields): Promise<Stored> {
    const [unique] = await Promise.all([this.#admit(model, fields), this.#refuseTaken(model, fields, ['id'])])
    const next = {
      model: model.name,
      fields,
      unique,
      references: referencesOf(model),
      expires: model.expires,
      incarnation: randomUUID(),
      revision: 0,
    }
    this.#write({ model, name: nameOf(model, next), expected: { incarnation: '' }, next, rank: 0 })
    return next
  }

  async update(model: Model, where: Where, patch: Patch, limit = Infinity): Promise<Stored[]> {
    const updated: Stored[] = []
    for (const before of await this.find(model, where, limit)) {
      const { incarnation, revision } = before
      const fields = patched({ ...model.defaults, ...before.fields }, patch)
      if (fields['id'] !== before.fields['id'])
        throw new BadInputError(`The ID of a ${model.name} cannot change. Create another one instead.`)
      const unique = await this.#admit(model, fields, before)
      const next = { ...before, fields, unique, references: referencesOf(model, before) }
      this.#write({ model, name: nameOf(model, next), expected: { incarnation, revision }, next, rank: 0 })
      updated.push(next)
    }
    return updated
  }

  /** Deletes one record, and gives it exactly as it was then. */
  async consume(model: Model, where: Where): Promise<Stored[]> {
    const records = await this.find(model, where, 1)
    await this.#remove(model, records, 0, ({ incarnation, revision }) => ({ incarnation, revision }))
    return records
  }

  /** A change that leaves a record within `where` is no conflict. So a thief cannot keep a session by refreshing it. */
  async delete(model: Model, where: Where, rank?: number): Promise<Stored[]> {
    const records = await this.find(model, where)
    await this.#remove(model, records, rank, ({ incarnation }) => ({ incarnation, where }))
    return records
  }

  async #remove(
    model: Model,
    records: readonly Stored[],
    givenRank: number | undefined,
    expect: (record: Stored) => Expected,
  ) {
    if (records.length === 0) return
    const children = await this.#children(model, records)
    // The record with which a cascade begins is never left to a send [auth-no-orphans].
    const rank = givenRank ?? (children.length > 0 && !model.expires ? 0 : records.length)
    for (const { child, onDelete, condition } of children)
      if (['restrict', 'no action'].includes(onDelete) && (await this.find(child, [condition], 1)).length > 0)
        throw new BadInputError(`A ${child.name} still refers to this ${model.name}. Delete that first.`)
    for (const record of records)
      this.#write({ model, name: nameOf(model, record), expected: expect(record), next: undefined, rank })
    if (children.length > 0) this.#removed.push({ model, records })
    for (const { child, field, onDelete, condition } of children) {
      const value = onDelete === 'set default' ? (child.defaults[field] ?? null) : null
      if (onDelete === 'cascade') await this.delete(child, [condition], Number.MAX_SAFE_INTEGER)
      else await this.update(child, [condition], { set: { [field]: value } })
    }
  }

  async #children(model: Model, records: readonly Stored[]) {
    const references = [...model.children, ...(await unknownChildren(this.#node, model))]
    return references.map((reference) => ({ ...reference, condition: childrenOf(records, reference) }))
  }

  /** The first write to a record says what the draft relies on, and the last one what becomes of it. */
  #write(write: Write): void {
    const key = keyOf(write.model, write.name)
    const earlier = this.#writes.get(key)
    this.#writes.set(key, earlier ? { ...earlier, next: write.next, rank: 0 } : write)
  }

  /** Checks the unique values and the parents that a write adds, and gives the unique groups that the record then holds. */
  async #admit(model: Model, fields: Fields, before?: Stored): Promise<Stored['unique']> {
    const old = before && { ...model.defaults, ...before.fields }
    const isNew = (field: string): boolean => !isSame(old?.[field], fields[field])
    const isSet = (field: string): boolean => (fields[field] ?? null) !== null
    const taken = model.unique.filter((group) => group.every(isSet) && group.some(isNew))
    const references = model.parents.filter(({ field }) => isNew(field))
    await Promise.all([
      ...taken.map((group) => this.#refuseTaken(model, fields, group)),
      ...references.map((reference) => this.#relyOnParent(reference, fields, new Set())),
    ])
    return [...(before?.unique.filter((group) => !group.some(isNew)) ?? []), ...taken]
  }

  async #relyOnParent(
    { child, field, parent, target }: Reference,
    fields: Fields,
    seen: Set<string>,
  ): Promise<void> {
    const where = [oneOf(target, [fields[field]])]
    if ((fields[field] ?? null) === null || (parent === child && matches(fields, where))) return
    const [record] = await this.find(parent, where, 1)
    if (record === undefined)
      throw new BadInputError(
        `The ${field} of this ${child.name} names no ${parent.name}. Create that first.`,
      )
    const name = nameOf(parent, record)
    const key = keyOf(parent, name)
    if (seen.has(key)) return
    seen.add(key)
    const cascades = parent.parents.filter(({ onDelete }) => onDelete === 'cascade')
    const unmoved = cascades.map(({ field }) => equalTo(field, record.fields[field] ?? null))
    const expected = { incarnation: record.incarnation, where: [...where, ...unmoved] }
    this.#parents.set(key, { model: parent, name, expected })
    await Promise.all(cascades.map((above) => this.#relyOnParent(above, record.fields, seen)))
  }

  /**
   * The unique index decides races, at the commit. This check fails at the write, where Better Auth expects the error. It also
   * finds the records from before the fields became unique.
   */
  async #refuseTaken(model: Model, fields: Fields, group: readonly string[]): Promise<void> {
    const where = group.map((field) => oneOf(field, [fields[field]]))
    if ((await this.find(model, where, 1)).length > 0)
      throw new TakenError(`Another ${model.name} has this ${group.join(' and ')}.`, 'unique')
  }

  /** Gives false, and changes nothing, if another request was first. */
  async commit(): Promise<boolean> {
    if (this.#writes.size === 0) return true
    const node = this.#node
    const actor = (from: Source, { model, name }: Lock) => from.actor(model.type, name)
    const writes = [...this.#writes.values()].sort((a, b) => a.rank - b.rank)
    const parents = [...this.#parents].filter(([key]) => !this.#writes.has(key)).map(([, lock]) => lock)
    const { now = [], later = [] } = Object.groupBy(writes, ({ rank }, n) =>
      rank === 0 || n < RECORDS_AT_ONCE ? 'now' : 'later',
    )
    const sweeps = sweepsOf(later)
    const apply = async (tx: Source): Promise<true> => {
      const sweeper = tx.actor(AuthRecord, `sweep-${randomUUID()}`)
      await Promise.all(parents.map((lock) => actor(tx, lock).check(lock.expected))) // [auth-no-orphans]
      await Promise.all(now.map((write) => actor(tx, write).replace(write.expected, write.next)))
      await Promise.all(this.#removed.map(({ model, records }) => this.#refuseOrphans(model, records)))
      await Promise.all(sweeps.map((sweep) => sweeper.send.sweep(...sweep)))
      return true
    }
    const isOneCall = writes.length + parents.length + this.#removed.length <= 1
    if (!(await (isOneCall ? apply(node) : node.transaction(apply)).catch(falseIfBeaten))) return false
    // The sends finish a large deletion if this process dies. These calls finish it before the answer.
    for (const chunk of chunksOf(later, RECORDS_AT_ONCE))
      await Promise.all(chunk.map((write) => actor(node, write).discard(write.expected)))
    return true
  }

  /** Reads through the node, because the lock on the parent already keeps new children away [auth-no-orphans]. */
  async #refuseOrphans(model: Model, records: readonly Stored[]): Promise<void> {
    await Promise.all(
      (await this.#children(model, records)).map(async ({ child, condition }) => {
        for await (const name of namesWith(this.#node, child, condition))
          if (!this.#writes.has(keyOf(child, name))) throw conflict() // [auth-no-orphans]
      }),
    )
  }
}

/** One send has many deletions, because a transaction can make only so many. Those with one `where` are of one model. */
function sweepsOf(deletions: readonly Write[]): Parameters<AuthRecord['sweep']>[] {
  return [...Map.groupBy(deletions, ({ expected }) => expected.where)].flatMap(([where = [], writes]) =>
    chunksOf(writes, RECORDS_AT_ONCE).map(
      (chunk): Parameters<AuthRecord['sweep']> => [
        chunk[0]!.model.type.actorName,
        chunk.map(({ name, expected }) => [name, expected.incarnation]),
        where,
      ],
    ),
  )
}
