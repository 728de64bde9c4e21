// Translates the operations of Better Auth into those of a draft. Outside of a transaction, each has a draft of its own.
//
// - [auth-no-drafted-login] A response has no cookie from a transaction whose commit has failed.

import { randomUUID } from 'node:crypto'
import type { BetterAuthOptions } from '@better-auth/core'
import { tryGetCurrentAuthEndpointContext } from '@better-auth/core/context'
import type { BetterAuthDBSchema } from '@better-auth/core/db'
import {
  type CleanedWhere,
  type CustomAdapter,
  createAdapterFactory,
  type DBAdapter,
  type ModelTarget,
} from '@better-auth/core/db/adapter'
import { Bypass, LoginCheck, MeshError, type MeshNode } from '../../index.ts'
import { AuthRecord, AuthSequence, AuthUser, type Stored } from './actors.ts'
import { type Fields, oneOf, type RecordPatch, type Sorting, type Where } from './conditions.ts'
import { AuthCounters, countersOn } from './counters.ts'
import { type AuthDraft, asApp, atomically, changing, falseIfBeaten, untilDone } from './draft.ts'
import { actorName, type Model, modelsOf } from './models.ts'
import { addPlugins, failedRequests } from './plugins.ts'
import { type AuthRow, chunksOf, find, idsOf, sorted } from './queries.ts'
import { AuthSweep, RECORDS_AT_ONCE } from './sweep.ts'

/** The classes that `meshAdapter` needs, whichever plugins you use: `actors: { ...authActors, Room }`. */
export const authActors = { AuthUser, AuthRecord, AuthSequence, AuthSweep, AuthCounters }

/** The page of an admin's list of users, as Better Auth documents it. */
const USERS_PER_PAGE = 100

interface Scope {
  node(): Promise<MeshNode>
  isInTransaction(): boolean
  run<Result>(work: (draft: AuthDraft) => Promise<Result>): Promise<Result>
}

/**
 * The option `database` of Better Auth. The node needs `authActors` among its classes, and the role `host`. Where there is no
 * node yet, as in a build, give a function: it is called for each operation.
 */
export function meshAdapter(
  node: MeshNode | (() => MeshNode | Promise<MeshNode>),
): (options: BetterAuthOptions) => DBAdapter {
  const outside: Scope = {
    node: async () => (typeof node === 'function' ? node() : node),
    isInTransaction: () => false,
    run: async (work) => atomically(await outside.node(), work),
  }
  return (options) => {
    addPlugins(options)
    const usersPerPage = options.advanced?.database?.defaultFindManyLimit ?? USERS_PER_PAGE
    return adapterIn(outside, withoutDefaultLimit(options), usersPerPage)
  }
}

/**
 * Better Auth applies its default limit to each query that names none, also where it means all. It would revoke only 100 of a user's
 * other sessions, or of a session's tokens, and answer with success. So the app's limit holds only for pages of users.
 */
function withoutDefaultLimit(options: BetterAuthOptions): BetterAuthOptions {
  const database = { ...options.advanced?.database, defaultFindManyLimit: Infinity }
  return { ...options, advanced: { ...options.advanced, database } }
}

function adapterIn(scope: Scope, options: BetterAuthOptions, usersPerPage: number): DBAdapter {
  return createAdapterFactory({
    config: {
      adapterId: 'actor-mesh',
      supportsArrays: true,
      transaction: (work) => transaction(scope, (inside) => work(adapterIn(inside, options, usersPerPage))),
    },
    adapter: ({ schema }) => operations(scope, schema, options, usersPerPage),
  })(options)
}

async function transaction<Result>(
  outside: Scope,
  work: (inside: Scope) => Promise<Result>,
): Promise<Result> {
  if (outside.isInTransaction()) return work(outside)
  const restoreLogin = rememberLogin()
  let isLoginDrafted = false
  const discardLogin = (): void => {
    if (isLoginDrafted) restoreLogin() // [auth-no-drafted-login]
    isLoginDrafted = false
  }
  try {
    return await outside.run(async (draft) => {
      discardLogin()
      const result = await within(draft, outside, work)
      isLoginDrafted = true
      return result
    })
  } catch (error) {
    discardLogin()
    throw error
  }
}

/** The operations of `work` take turns in the draft. Those of a background task that outlasts it are on their own. */
async function within<Result>(draft: AuthDraft, outside: Scope, work: (inside: Scope) => Promise<Result>) {
  let last: Promise<unknown> | undefined = Promise.resolve()
  try {
    return await work({
      node: outside.node,
      isInTransaction: () => last !== undefined,
      run(operation) {
        if (last === undefined) return outside.run(operation)
        const result = last.then(() => operation(draft))
        last = result.catch(() => {})
        return result
      },
    })
  } finally {
    const running = last
    last = undefined
    await running
  }
}

/**
 * Better Auth sets the cookies of a new session before its commit, and sends them also with an error. With `cookieCache`, the
 * loser of a race would then be signed in as a user who was never stored. The returned function takes that back.
 */
function rememberLogin(): () => void {
  const request = tryGetCurrentAuthEndpointContext()
  const headers = request && 'responseHeaders' in request ? request.responseHeaders : undefined
  if (request === undefined || !(headers instanceof Headers)) return () => {}
  const [cookies, session] = [headers.getSetCookie(), request.context.newSession]
  return () => {
    headers.delete('set-cookie')
    for (const cookie of cookies) headers.append('set-cookie', cookie)
    request.context.setNewSession(session)
  }
}

/** The ends of the latest operations of each request. */
const latestOperations = new WeakMap<object, Promise<unknown>[]>()

/**
 * Runs a search or a deletion for the present request. A revocation begins one of each for all sessions of a user at once, and
 * thousands would time out together. So each operation waits for the 64th before it.
 */
function forRequest<Result>(model: Model, operation: () => Promise<Result>): Promise<Result> {
  const request = tryGetCurrentAuthEndpointContext()
  if (request === undefined) return operation()
  const latest = latestOperations.get(request) ?? []
  latestOperations.set(request, latest)
  const result = latest.length < RECORDS_AT_ONCE ? operation() : latest.shift()!.then(operation)
  // A sign-out only logs the error of a session that it could not find or delete, and would answer with 200.
  const noteFailure = (): void => {
    if (model.name !== 'session') return
    request.setStatus?.(503) // [auth-no-false-sign-out]
    failedRequests.add(request.context)
  }
  latest.push(result.catch(noteFailure))
  return result
}

type AdapterQuery = ModelTarget & {
  readonly where?: CleanedWhere[] | undefined
  readonly select?: string[] | undefined
}

/** Better Auth speaks of tables and columns, which an app can rename. Records keep the names that its code uses. */
function translate(schema: BetterAuthDBSchema, models: ReadonlyMap<string, Model>, query: AdapterQuery) {
  const key = query.modelKey ?? query.model
  const [model, attributes] = [models.get(key), schema[key]?.fields]
  if (model === undefined || attributes === undefined)
    throw new MeshError('BAD_INPUT', `Better Auth has no model ${key}. Add the plugin that declares it.`)
  const columns = new Map(
    Object.entries(attributes).map(([field, { fieldName }]) => [fieldName || field, field]),
  )
  columns.set('id', 'id')
  const fieldOf = (column: string): string => columns.get(column) ?? column
  const valueIn = ({ fields }: AuthRow, field: string): unknown =>
    fields[field] === undefined ? (model.defaults[field] ?? null) : fields[field]
  const where: Where = (query.where ?? []).map(({ field: column, value, ...rest }) => {
    const field = fieldOf(column)
    const isDateText = attributes[field]?.type === 'date' && typeof value === 'string'
    return { ...rest, field, value: isDateText ? new Date(value) : value, fallback: model.defaults[field] }
  })
  const selected = [...columns].filter(([, field]) => !query.select?.length || query.select.includes(field))
  return {
    model,
    where,
    fieldsOf: (row: unknown): Fields =>
      Object.fromEntries(Object.entries(row ?? {}).map(([column, value]) => [fieldOf(column), value])),
    rowOf: <Result>(record: AuthRow | undefined): Result =>
      (record
        ? Object.fromEntries(selected.map(([column, field]) => [column, valueIn(record, field)]))
        : null) as Result,
  }
}

function operations(
  scope: Scope,
  schema: BetterAuthDBSchema,
  options: BetterAuthOptions,
  usersPerPage: number,
): CustomAdapter {
  const models = modelsOf(schema, options)
  const read = (query: AdapterQuery) => translate(schema, models, query)
  const newId = async ({ name }: Model): Promise<string | number> =>
    options.advanced?.database?.generateId === 'serial'
      ? scope.node().then((node) => asApp(() => Bypass.ignoring(() => node.actor(AuthSequence, name).next())))
      : randomUUID()
  const tableOf = (model: Model): RecordTable =>
    model.name === 'rateLimit' ? counterTable(scope, model, options) : recordTable(scope, model)
  const deleteMany = (query: AdapterQuery): Promise<number> => {
    const { model, where } = read(query)
    return forRequest(model, () => tableOf(model).deleteMany(where))
  }
  return {
    async create(query) {
      const { model, fieldsOf, rowOf } = read(query)
      const fields = { ...fieldsOf(query.data), id: query.data['id'] ?? (await newId(model)) }
      return rowOf(await tableOf(model).create(fields))
    },
    async findOne(query) {
      const { model, where, rowOf } = read(query)
      const check = LoginCheck.current
      const [record] = await tableOf(model).find(where, 1)
      if (record && model.name === 'user') check?.reliesOn(String(record.fields['id']))
      return rowOf(record)
    },
    async findMany({ sortBy, offset = 0, limit, ...query }) {
      const { model, where, rowOf } = read(query)
      const isPage = limit === Infinity && model.name === 'user' && !where.some(({ field }) => field === 'id')
      const end = offset + (isPage ? usersPerPage : limit)
      const records = await forRequest(model, () => tableOf(model).find(where, end, sortBy))
      return records.slice(offset).map((record) => rowOf(record))
    },
    count(query) {
      const { model, where } = read(query)
      return tableOf(model).count(where)
    },
    async update(query) {
      const { model, where, fieldsOf, rowOf } = read(query)
      return rowOf(await tableOf(model).update(where, { set: fieldsOf(query.update) }, Infinity))
    },
    async incrementOne(query) {
      const { model, where, fieldsOf, rowOf } = read(query)
      const patch = { set: fieldsOf(query.set), increment: fieldsOf(query.increment) }
      return rowOf(await tableOf(model).update(where, patch, 1))
    },
    updateMany(query) {
      const { model, where, fieldsOf } = read(query)
      return tableOf(model).updateMany(where, { set: fieldsOf(query.update) })
    },
    async consumeOne(query) {
      const { model, where, rowOf } = read(query)
      return rowOf(await tableOf(model).consume(where))
    },
    async delete(query) {
      if (query.where.length > 0) await deleteMany(query)
    },
    deleteMany,
  }
}

type RecordTable = ReturnType<typeof recordTable>

const recordTable = (scope: Scope, model: Model) => ({
  create: (fields: Fields) => scope.run<AuthRow>((draft) => draft.create(model, fields)),
  find: (where: Where, limit: number, by?: Sorting) =>
    scope.run<AuthRow[]>((draft) => draft.find(model, where, limit, by)),
  count: (where: Where) => scope.run((draft) => draft.count(model, where)),
  update: (where: Where, patch: RecordPatch, limit: number): Promise<AuthRow | undefined> =>
    update(scope, model, where, patch, limit),
  updateMany: (where: Where, patch: RecordPatch) =>
    inBatches(scope, model, where, (draft, batch) => draft.update(model, batch, patch)),
  consume: (where: Where) =>
    scope.run<AuthRow | undefined>(async (draft) => (await draft.consume(model, where))[0]),
  deleteMany: (where: Where) => inBatches(scope, model, where, (draft, batch) => draft.delete(model, batch)),
})

function counterTable(scope: Scope, model: Model, options: BetterAuthOptions): RecordTable {
  const counters = async () => countersOn(await scope.node(), options)
  const find = async (where: Where) => (await counters()).find(where)
  const write = async (where: Where, patch?: RecordPatch, limit?: number) =>
    (await counters()).write(where, patch, limit)
  return {
    create: async (fields) => (await counters()).create(fields),
    find: async (where, limit, by) => sorted(model, await find(where), by).slice(0, limit),
    count: async (where) => (await find(where)).length,
    update: async (where, patch, limit) => (await write(where, patch, limit))[0],
    updateMany: async (where, patch) => (await write(where, patch)).length,
    consume: async (where) => (await write(where, undefined, 1))[0],
    deleteMany: async (where) => (await write(where)).length,
  }
}

/** An update of one record that concerns no other needs no draft, so the requests that count the uses of an API key do not conflict. */
async function update(scope: Scope, model: Model, where: Where, patch: RecordPatch, limit: number) {
  const inDraft = async () => (await scope.run((draft) => draft.update(model, where, patch, limit)))[0]
  const isChanged = (field: string): boolean => field in patch.set || field in (patch.increment ?? {})
  const constrained = ['id', ...model.unique.flat(), ...model.parents.map(({ field }) => field)]
  if (scope.isInTransaction() || constrained.some(isChanged)) return inDraft()
  const node = await scope.node()
  return untilDone<Stored | undefined>(async () => {
    const [record, another] = await find(node, model, where, Math.min(limit, 2))
    if (record === undefined) return undefined
    if (another !== undefined || record.unique.flat().some(isChanged)) return inDraft()
    const actor = node.actor(model.type, actorName(model, record.fields['id']))
    const expected = { incarnation: record.incarnation, where }
    return changing(() => actor.patch(expected, { ...patch, defaults: model.defaults })).catch(falseIfBeaten)
  })
}

/** Outside of a transaction, any number of records can be written, with one commit for each batch. Gives their number. */
async function inBatches(
  scope: Scope,
  model: Model,
  where: Where,
  write: (draft: AuthDraft, batch: Where) => Promise<readonly Stored[]>,
): Promise<number> {
  if (scope.isInTransaction()) return (await scope.run((draft) => write(draft, where))).length
  let written = 0
  for (const batch of chunksOf(await idsOf(await scope.node(), model, where), RECORDS_AT_ONCE))
    written += (await scope.run((draft) => write(draft, [oneOf('id', batch), ...where]))).length
  return written
}
