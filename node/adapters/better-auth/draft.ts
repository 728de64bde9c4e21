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
// - [auth-no-orphans] A commit that adds a child locks its parent. One that deletes a parent looks for new children under that lock.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { BadInputError, MeshError, type MeshNode, TakenError } from '../../index.ts'
import { CONFLICT, conflict, type Expected, type Stored } from './actors.ts'
import {
  type Condition,
  type Fields,
  isSame,
  matches,
  oneOf,
  type Patch,
  patched,
  type Where,
} from './conditions.ts'
import { actorName, type Model } from './models.ts'
import { chunksOf, count, find, namesWith } from './queries.ts'

/** A transaction may call 256 actors. Far fewer also fit into its five seconds on a busy machine. */
export const RECORDS_AT_ONCE = 64

/** Each conflict means that another request has succeeded. The pauses between this many add up to about twelve seconds. */
const MAX_ATTEMPTS = 50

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
    return (await draft.commit()) && { result }
  })
  return result
}

/** Its caller runs one method at a time. */
export class AuthDraft {
  readonly #node: MeshNode
  readonly #writes = new Map<string, Write>()
  readonly #parents = new Map<string, Lock>()
  /** What finds the children of the deleted records. */
  readonly #orphans: { readonly model: Model; readonly condition: Condition }[] = []

  constructor(node: MeshNode) {
    this.#node = node
  }

  async find(model: Model, where: Where, limit = Infinity): Promise<Stored[]> {
    const own = [...this.#writes.values()].filter((write) => write.model.name === model.name)
    const drafted = own.flatMap(({ next }) => (next && matches(next.fields, where) ? [next] : []))
    if (drafted.length >= limit) return drafted.slice(0, limit)
    const committed = await find(this.#node, model, where, limit + own.length)
    const untouched = committed.filter((record) => !this.#writes.has(keyOf(model, nameOf(model, record))))
    return [...drafted, ...untouched].slice(0, limit)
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
      const next = { ...before, fields, unique: await this.#admit(model, fields, before) }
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
    await this.#remove(model, records, rank ?? records.length, ({ incarnation }) => ({ incarnation, where }))
    return records
  }

  async #remove(
    model: Model,
    records: readonly Stored[],
    rank: number,
    expect: (record: Stored) => Expected,
  ) {
    if (records.length === 0) return
    const children = model.children.map((reference) => ({
      ...reference,
      condition: oneOf(
        reference.field,
        records.map(({ fields }) => fields[reference.target]),
      ),
    }))
    for (const { child, onDelete, condition } of children)
      if (['restrict', 'no action'].includes(onDelete) && (await this.find(child, [condition], 1)).length > 0)
        throw new BadInputError(`A ${child.name} still refers to this ${model.name}. Delete that first.`)
    for (const record of records)
      this.#write({ model, name: nameOf(model, record), expected: expect(record), next: undefined, rank })
    for (const { child, field, onDelete, condition } of children) {
      this.#orphans.push({ model: child, condition })
      const value = onDelete === 'set default' ? (child.defaults[field] ?? null) : null
      if (onDelete === 'cascade') await this.delete(child, [condition], Number.MAX_SAFE_INTEGER)
      else await this.update(child, [condition], { set: { [field]: value } })
    }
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
    const references = model.parents.filter(({ field }) => isSet(field) && isNew(field))
    await Promise.all([
      ...taken.map((group) => this.#refuseTaken(model, fields, group)),
      ...references.map(async ({ field, parent, target }) => {
        const where = [oneOf(target, [fields[field]])]
        if (parent === model && matches(fields, where)) return
        const [record] = await this.find(parent, where, 1)
        if (record === undefined)
          throw new BadInputError(
            `The ${field} of this ${model.name} names no ${parent.name}. Create that first.`,
          )
        const [name, expected] = [nameOf(parent, record), { incarnation: record.incarnation, where }]
        this.#parents.set(keyOf(parent, name), { model: parent, name, expected })
      }),
    ])
    return [...(before?.unique.filter((group) => !group.some(isNew)) ?? []), ...taken]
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
    const node = this.#node
    const actor = ({ model, name }: Lock) => node.actor(model.type, name)
    const writes = [...this.#writes.values()].sort((a, b) => a.rank - b.rank)
    const parents = [...this.#parents].filter(([key]) => !this.#writes.has(key)).map(([, lock]) => lock)
    const { now = [], later = [] } = Object.groupBy(writes, ({ rank }, n) =>
      rank === 0 || n < RECORDS_AT_ONCE ? 'now' : 'later',
    )
    const apply = async (): Promise<true> => {
      await Promise.all(parents.map((lock) => actor(lock).check(lock.expected))) // [auth-no-orphans]
      await Promise.all(now.map((write) => actor(write).replace(write.expected, write.next)))
      await Promise.all(this.#orphans.map(({ model, condition }) => this.#refuseOrphans(model, condition)))
      await Promise.all(later.map((write) => actor(write).send.discard(write.expected.incarnation)))
      return true
    }
    const isOneCall = writes.length + parents.length + this.#orphans.length <= 1
    if (!(await (isOneCall ? apply() : node.transaction(apply)).catch(falseIfBeaten))) return false
    // The sends finish a large deletion if this process dies. These calls finish it before the answer.
    for (const chunk of chunksOf(later, RECORDS_AT_ONCE))
      await Promise.all(chunk.map((write) => actor(write).discard(write.expected.incarnation)))
    return true
  }

  async #refuseOrphans(model: Model, condition: Condition): Promise<void> {
    for await (const name of namesWith(this.#node, model, condition))
      if (!this.#writes.has(keyOf(model, name))) throw conflict() // [auth-no-orphans]
  }
}
