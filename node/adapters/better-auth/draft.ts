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
//   So a deleted record gets no further descendant, and a sweep finds those that came after the draft had looked.
//   A commit with two phases checks those records after its reservations, which a sweep finds as well.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { tryGetCurrentAuthEndpointContext } from '@better-auth/core/context'
import {
  ActorError,
  Bypass,
  currentCall,
  MeshError,
  type MeshNode,
  outside,
  type Transaction,
} from '../../index.ts'
import {
  AuthUser,
  CONFLICT,
  conflict,
  type Reservation,
  type Stored,
  type StoredReference,
  uniqueKeysOf,
  type WritePrecondition,
} from './actors.ts'
import {
  equalTo,
  type Fields,
  isSame,
  matches,
  narrowed,
  oneOf,
  patched,
  type RecordPatch,
  type Sorting,
  type Where,
  type WhereCondition,
} from './conditions.ts'
import { actorName, type ForeignKey, type Model } from './models.ts'
import { chunksOf, count, find, namesWith, sorted, unknownChildren } from './queries.ts'
import { AuthSweep, noWork, RECORDS_AT_ONCE, type SweepWork, TAKE_OVER_MS } from './sweep.ts'

/** A transaction may change 8 MiB of one actor. */
const WRITES_PER_PART = 4096
/** A commit that has to check more records than this takes two phases. */
const LOCKS_AT_ONCE = 2 * RECORDS_AT_ONCE
/** How often a sweep asks again for a record that another commit has reserved. */
const RESERVED_POLL_MS = 100
/** The rank of a write that follows from the deletion of a parent. */
const CONSEQUENCE = Number.MAX_SAFE_INTEGER

/** Each conflict means that another request has succeeded. The pauses between this many add up to about twelve seconds. */
const MAX_ATTEMPTS = 50

/** Where a commit takes its references from: a transaction, or the node if one call is all. */
type RefSource = Pick<Transaction, 'actor'>

interface RecordLock {
  readonly model: Model
  readonly name: string
  readonly expected: WritePrecondition
}

interface DraftWrite extends RecordLock {
  /** Undefined for a creation. */
  readonly before: Stored | undefined
  /** Undefined for a deletion. */
  readonly next: Stored | undefined
  /**
   * The number of records that its operation writes. If a draft is too large for one transaction, the writes with a high rank
   * are left to a sweep unchecked. Rank 0 never is: such a write takes an ID or a unique value, or moves a record to another parent.
   */
  readonly rank: number
  /** A sweep applies `patches`, or deletes the record, if that still meets `where`. */
  readonly where: Where
  readonly patches: readonly RecordPatch[]
  /** Whether a sweep finds the record by its deleted parent, and needs no list. */
  readonly isImplied: boolean
}

/** Why a write is made: `field` has named a deleted record. A sweep makes the same write for the incarnations in `parents`. */
interface CascadeCause {
  readonly field: string
  readonly parents: ReadonlySet<string>
}

type Children = ForeignKey & { readonly condition: WhereCondition }

const keyOf = (model: Model, name: string): string => `${model.name}/${name}`
const actorOf = (from: RefSource, { model, name }: RecordLock) => from.actor(model.type, name)
const nameOf = (model: Model, { fields }: Stored): string => actorName(model, fields['id'])

/** Finds the children that some records have by one reference. */
const childrenOf = (records: readonly Stored[], { field, target }: ForeignKey): WhereCondition =>
  oneOf(
    field,
    records.map(({ fields }) => fields[target]),
  )

const isRestricting = ({ onDelete }: ForeignKey): boolean =>
  onDelete === 'restrict' || onDelete === 'no action'

/** Makes a write. It is no part of the method, job or step that has called Better Auth, which could not begin a transaction. */
export const asApp = <Result>(write: () => Promise<Result>): Promise<Result> =>
  currentCall()?.outside(write) ?? write()

/**
 * Changes records. The mesh cannot tell a repeat of that, so a method that has called Better Auth must not run again. A read or a
 * transaction may only look a session up, which renews or removes it from time to time [node-write-is-refused].
 */
export async function changing<Result>(write: () => Promise<Result>): Promise<Result> {
  if (Bypass.refusing && tryGetCurrentAuthEndpointContext()?.path === '/get-session') return outside(write)
  Bypass.checkWrite('a write of Better Auth')
  await currentCall()?.forbidRerun('Better Auth')
  return asApp(write)
}

/** For a `catch`: gives false if another request was first, and passes other errors on. */
export function falseIfBeaten(error: unknown): false {
  const code = error instanceof MeshError || error instanceof ActorError ? error.code : undefined
  if (code === CONFLICT || code === 'TAKEN') return false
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

const hookHasWritten = (target: string): Error =>
  new MeshError(
    'AMBIGUOUS_RERUN',
    `a transaction of Better Auth had to run again, but one of its hooks has written to ${target}, and would do that twice. That write stays, and the transaction has changed nothing. Make the write in an after hook. If the called method only reads, give it read: true`,
  )

/** Runs `work` on a new draft and commits that, again after a conflict. */
export async function atomically<Result>(
  node: MeshNode,
  work: (draft: AuthDraft) => Promise<Result>,
): Promise<Result> {
  const { result } = await untilDone(async () => {
    const draft = new AuthDraft(node)
    const bypass = new Bypass()
    const result = await bypass.watchFunction(() => work(draft))
    if (!draft.hasWrites || (await changing(() => draft.commit()))) return { result }
    if (bypass.written !== undefined) throw hookHasWritten(bypass.written) // [write-beside-forbids-retry]
    return false
  })
  return result
}

/** Its caller runs one method at a time. */
export class AuthDraft {
  readonly #node: MeshNode
  readonly #writes = new Map<string, DraftWrite>()
  readonly #parents = new Map<string, RecordLock>()
  /** The deleted records that may have children. */
  readonly #removed: { model: Model; records: readonly Stored[]; children: readonly Children[] }[] = []

  constructor(node: MeshNode) {
    this.#node = node
  }

  get hasWrites(): boolean {
    return this.#writes.size > 0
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
    const [{ unique, references }] = await Promise.all([
      this.#admit(model, fields),
      this.#refuseTaken(model, fields, ['id']),
    ])
    const next = {
      model: model.name,
      fields,
      unique,
      references,
      expires: model.expires,
      incarnation: randomUUID(),
      revision: 0,
    }
    this.#write(model, next, { expected: { incarnation: '' }, next, rank: 0, where: [], patches: [] })
    return next
  }

  async update(
    model: Model,
    where: Where,
    given: RecordPatch,
    limit = Infinity,
    cause?: CascadeCause,
  ): Promise<Stored[]> {
    const patch = { ...given, defaults: model.defaults }
    const records = await this.find(model, where, limit)
    const updated: Stored[] = []
    for (const before of records) {
      const { incarnation, revision } = before
      const fields = patched(before.fields, patch)
      if (fields['id'] !== before.fields['id'])
        throw new MeshError(
          'BAD_INPUT',
          `The ID of a ${model.name} cannot change. Create another one instead.`,
        )
      const { unique, references, isConstrained } = await this.#admit(model, fields, before)
      const next = { ...before, fields, unique, references }
      const rank = cause ? CONSEQUENCE : isConstrained ? 0 : records.length
      const expected = { incarnation, revision }
      this.#write(model, before, { expected, next, rank, where, patches: [patch] }, cause)
      updated.push(next)
    }
    return updated
  }

  /** Deletes one record, and gives it exactly as it was then. */
  async consume(model: Model, where: Where): Promise<Stored[]> {
    const records = await this.find(model, where, 1)
    await this.#remove(model, records, ({ incarnation, revision }) => ({ incarnation, revision }), 0)
    return records
  }

  /** A change that leaves a record within `where` is no conflict. So a thief cannot keep a session by refreshing it. */
  async delete(model: Model, where: Where, cause?: CascadeCause): Promise<Stored[]> {
    const records = await this.find(model, where)
    const expect = ({ incarnation, fields }: Stored) => ({ incarnation, where: narrowed(where, fields) })
    await this.#remove(model, records, expect, cause ? CONSEQUENCE : records.length, cause)
    return records
  }

  async #remove(
    model: Model,
    records: readonly Stored[],
    expect: (record: Stored) => WritePrecondition,
    rank: number,
    cause?: CascadeCause,
  ): Promise<void> {
    if (records.length === 0) return
    const children = await this.#children(model, records)
    for (const { child, condition } of children.filter(isRestricting))
      if ((await this.find(child, [condition], 1)).length > 0)
        throw new MeshError(
          'BAD_INPUT',
          `A ${child.name} still refers to this ${model.name}. Delete that first.`,
        )
    for (const record of records) {
      const expected = expect(record)
      const write = { expected, next: undefined, rank, where: expected.where ?? [], patches: [] }
      this.#write(model, record, write, cause)
    }
    if (children.length > 0 && !model.mayBeOutlived) this.#removed.push({ model, records, children })
    const parents = new Set(model.mayBeOutlived ? [] : records.map(({ incarnation }) => incarnation))
    for (const { child, field, onDelete, condition } of children) {
      const value = onDelete === 'set default' ? (child.defaults[field] ?? null) : null
      if (onDelete === 'cascade') await this.delete(child, [condition], { field, parents })
      else {
        const cause = { field, parents: value === null ? parents : new Set<string>() }
        await this.update(child, [condition], { set: { [field]: value } }, Infinity, cause)
      }
    }
  }

  async #children(model: Model, records: readonly Stored[]): Promise<Children[]> {
    const references = [...model.children, ...(await unknownChildren(this.#node, model))]
    return references.map((reference) => ({ ...reference, condition: childrenOf(records, reference) }))
  }

  /** The first write to a record says what the draft relies on, and the last one what becomes of it. */
  #write(
    model: Model,
    record: Stored,
    given: Omit<DraftWrite, 'model' | 'name' | 'before' | 'isImplied'>,
    cause?: CascadeCause,
  ): void {
    const name = nameOf(model, record)
    const reference = record.references.find(({ field }) => field === cause?.field)
    const isImplied = cause?.parents.has(reference?.incarnation ?? '') ?? false
    const before = given.expected.incarnation === '' ? undefined : record
    const write = { ...given, model, name, before, isImplied, where: narrowed(given.where, record.fields) }
    const earlier = this.#writes.get(keyOf(model, name))
    this.#writes.set(keyOf(model, name), earlier ? merged(earlier, write) : write)
  }

  /** Checks the unique values and the parents that a write adds, and gives those that the record then has. */
  async #admit(model: Model, fields: Fields, before?: Stored) {
    const old = before && { ...model.defaults, ...before.fields }
    const isNew = (field: string): boolean => !isSame(old?.[field], fields[field])
    const isSet = (field: string): boolean => (fields[field] ?? null) !== null
    const taken = model.unique.filter((group) => group.every(isSet) && group.some(isNew))
    const storedReference = async (reference: ForeignKey): Promise<StoredReference> => {
      const { field, parent, target, onDelete } = reference
      const incarnation = isNew(field)
        ? await this.#relyOnParent(reference, fields, new Set())
        : before?.references.find((each) => each.field === field)?.incarnation
      return { field, parent: parent.name, target, onDelete, incarnation }
    }
    const [known] = await Promise.all([
      Promise.all(model.parents.map(storedReference)),
      ...taken.map((group) => this.#refuseTaken(model, fields, group)),
    ])
    // A record keeps the references that only another release knows.
    const unknown = (before?.references ?? [])
      .filter(({ field }) => !known.some((each) => each.field === field))
      .map((each) => (isNew(each.field) ? { ...each, incarnation: undefined } : each))
    return {
      unique: [...(before?.unique.filter((group) => !group.some(isNew)) ?? []), ...taken],
      references: [...unknown, ...known],
      isConstrained:
        taken.length > 0 ||
        known.some(({ field, onDelete }) => isNew(field) && (isSet(field) || onDelete === 'cascade')),
    }
  }

  /** Gives the incarnation of the parent, if `field` names another record. */
  async #relyOnParent(
    { child, field, parent, target }: ForeignKey,
    fields: Fields,
    seen: Set<string>,
  ): Promise<string | undefined> {
    const where = [oneOf(target, [fields[field]])]
    if ((fields[field] ?? null) === null || (parent === child && matches(fields, where))) return undefined
    const [record] = await this.find(parent, where, 1)
    if (record === undefined)
      throw new MeshError(
        'BAD_INPUT',
        `The ${field} of this ${child.name} names no ${parent.name}. Create that first.`,
      )
    const name = nameOf(parent, record)
    const key = keyOf(parent, name)
    if (seen.has(key)) return record.incarnation
    seen.add(key)
    const cascades = parent.parents.filter(({ onDelete }) => onDelete === 'cascade')
    const unmoved = cascades.map(({ field }) => equalTo(field, record.fields[field] ?? null))
    const expected = { incarnation: record.incarnation, where: [...where, ...unmoved] }
    this.#parents.set(key, { model: parent, name, expected })
    await Promise.all(cascades.map((above) => this.#relyOnParent(above, record.fields, seen)))
    return record.incarnation
  }

  /**
   * The unique index decides races, at the commit. This check fails at the write, where Better Auth expects the error. It also
   * finds the records from before the fields became unique.
   */
  async #refuseTaken(model: Model, fields: Fields, group: readonly string[]): Promise<void> {
    const where = group.map((field) => oneOf(field, [fields[field]]))
    if ((await this.find(model, where, 1)).length > 0)
      throw new MeshError('TAKEN', `Another ${model.name} has this ${group.join(' and ')}.`, {
        index: 'unique',
      })
  }

  /** Gives false, and changes nothing, if another request was first. */
  async commit(): Promise<boolean> {
    const node = this.#node
    const { now, later } = this.#divide()
    const parents = [...this.#parents].filter(([key]) => !this.#writes.has(key)).map(([, lock]) => lock)
    const restricting = this.#removed.flatMap(({ children }) => children.filter(isRestricting))
    const isNow = new Set(now.map(({ model, name }) => keyOf(model, name)))
    const deletedParents = this.#removed.flatMap(({ model, records }) =>
      records.filter((record) => isNow.has(keyOf(model, nameOf(model, record)))),
    )
    const [work, ...parts] = partsOf(later, deletedParents)
    const sweep = randomUUID()

    const inOnePhase = async (tx: RefSource): Promise<true> => {
      await Promise.all(parents.map((lock) => actorOf(tx, lock).check(lock.expected))) // [auth-no-orphans]
      await Promise.all(now.map((write) => actorOf(tx, write).replace(write.expected, write.next)))
      await Promise.all(restricting.map((each) => this.#restrict(each)))
      if (work) await tx.actor(AuthSweep, sweep).start(work)
      return true
    }
    const inTwoPhases = async (): Promise<true> => {
      const whileOpen = (calls: (tx: RefSource) => Promise<void>[]) =>
        node.transaction(async (tx) => {
          await tx.actor(AuthSweep, sweep).renew()
          await Promise.all(calls(tx))
        })
      for (const batch of chunksOf(reservationsOf(now, sweep), RECORDS_AT_ONCE))
        await whileOpen((tx) => batch.map(([write, own]) => actorOf(tx, write).reserve(write.expected, own)))
      for (const batch of chunksOf(parents, RECORDS_AT_ONCE))
        await whileOpen((tx) => batch.map((lock) => actorOf(tx, lock).check(lock.expected))) // [auth-no-orphans]
      for (const each of restricting) await this.#restrict(each)
      for (const part of parts) await node.actor(AuthSweep, sweep).addPart(part)
      await whileOpen((tx) => [tx.actor(AuthSweep, sweep).start(work ?? noWork())])
      return true
    }

    const locks = now.length + parents.length
    const hasManyQueries =
      restricting.length > RECORDS_AT_ONCE || (restricting.length > 0 && this.#writes.size > WRITES_PER_PART)
    if (locks > LOCKS_AT_ONCE || parts.length > 0 || hasManyQueries) {
      const isCommitted = await keepingOpen(node, sweep, inTwoPhases).catch(falseIfBeaten)
      await finish(node, sweep)
      return isCommitted
    }
    const isOneCall = locks <= 1 && work === undefined
    const isCommitted = await (isOneCall ? inOnePhase(node) : node.transaction(inOnePhase)).catch(
      falseIfBeaten,
    )
    if (isCommitted && work) await finish(node, sweep)
    return isCommitted
  }

  /** The commit checks the writes in `now`, and can fail for them. It leaves those in `later` to a sweep. */
  #divide(): { now: DraftWrite[]; later: DraftWrite[] } {
    const writes = [...this.#writes.values()].sort((a, b) => a.rank - b.rank)
    if (writes.length <= RECORDS_AT_ONCE) return { now: writes, later: [] }
    const taken = new Set(writes.flatMap(({ rank, next }) => (rank === 0 ? uniqueKeysOf(next) : [])))
    const { now = [], later = [] } = Object.groupBy(writes, ({ model, name, rank, before, next }, n) => {
      const hasRoom = n < RECORDS_AT_ONCE && rank <= RECORDS_AT_ONCE
      // Plugins use an update of one record as a lock, so it must not be skipped.
      const isRefusable = rank === 0 || (rank === 1 && next !== undefined)
      const givesUpKey = taken.size > 0 && uniqueKeysOf(before).some((key) => taken.has(key))
      return hasRoom || isRefusable || givesUpKey || this.#parents.has(keyOf(model, name)) ? 'now' : 'later'
    })
    return { now, later }
  }

  /** Reads through the node, because the parent's lock or reservation already keeps new children away [auth-no-orphans]. */
  async #restrict(children: Children): Promise<void> {
    for await (const name of namesWith(this.#node, children.child, children.condition))
      if (!this.#writes.has(keyOf(children.child, name))) throw conflict() // [auth-no-orphans]
  }
}

function merged(earlier: DraftWrite, write: DraftWrite): DraftWrite {
  const isDeletion = write.next === undefined
  return {
    ...earlier,
    next: write.next,
    rank: Math.min(earlier.rank, write.rank),
    where: isDeletion ? [] : earlier.where,
    patches: [...earlier.patches, ...write.patches],
    isImplied: write.isImplied && (isDeletion || earlier.isImplied),
  }
}

/** Opens a commit with two phases, and keeps its sweep from aborting it while `commit` runs. */
async function keepingOpen(node: MeshNode, name: string, commit: () => Promise<true>): Promise<true> {
  const sweep = node.actor(AuthSweep, name)
  await sweep.open()
  // If a renewal is missed, the commit itself finds out.
  const renewals = setInterval(() => sweep.renew().catch(() => {}), TAKE_OVER_MS)
  return commit().finally(() => clearInterval(renewals))
}

async function finish(node: MeshNode, sweep: string): Promise<void> {
  const waitIfReserved = (error: unknown) => falseIfBeaten(error) || sleep(RESERVED_POLL_MS, true)
  while (await node.actor(AuthSweep, sweep).step(TAKE_OVER_MS).catch(waitIfReserved));
}

/** A key that moves between two records of the commit stays with the first until the commit, so an abort cannot lose it. */
function reservationsOf(writes: readonly DraftWrite[], sweep: string): [DraftWrite, Reservation][] {
  const holders = new Map(
    writes.flatMap(({ name, before }) => uniqueKeysOf(before).map((key) => [key, name])),
  )
  return writes.map((write, position) => {
    const present = uniqueKeysOf(write.before)
    const added = uniqueKeysOf(write.next).filter((key) => !present.includes(key))
    const keys = [...present, ...added.filter((key) => !holders.has(key))]
    const awaited = added.filter((key) => holders.has(key)).map((key) => [key, holders.get(key)!] as const)
    return [write, { sweep, position, next: write.next, keys, awaited }]
  })
}

function partsOf(later: readonly DraftWrite[], deletedParents: readonly Stored[]): SweepWork[] {
  const listed = later.filter(({ isImplied }) => !isImplied)
  const incarnations = deletedParents.map(({ incarnation }) => incarnation)
  const [lists, parents] = [chunksOf(listed, WRITES_PER_PART), chunksOf(incarnations, WRITES_PER_PART)]
  return Array.from({ length: Math.max(lists.length, parents.length) }, (_, n) => {
    const chunk = lists[n] ?? []
    const patches = [...new Set(chunk.flatMap((write) => write.patches))]
    const writes = chunk.map((write) => ({
      isUser: write.model.type === AuthUser,
      name: write.name,
      expected: { incarnation: write.expected.incarnation, where: write.where },
      patches: write.next && write.patches.map((patch) => patches.indexOf(patch)),
    }))
    return { writes, patches, parents: parents[n] ?? [] }
  })
}
