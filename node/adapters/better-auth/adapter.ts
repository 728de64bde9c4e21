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
import { BadInputError, type MeshNode } from '../../index.ts'
import { AuthSequence, type Stored } from './actors.ts'
import { type Fields, oneOf, type Patch, type Where } from './conditions.ts'
import { type AuthDraft, asApp, atomically, falseIfBeaten, RECORDS_AT_ONCE, untilDone } from './draft.ts'
import { actorName, type Model, modelsOf } from './models.ts'
import { chunksOf, find, idsOf } from './queries.ts'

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
  return (options) => adapterIn(outside, options)
}

function adapterIn(scope: Scope, options: BetterAuthOptions): DBAdapter {
  return createAdapterFactory({
    config: {
      adapterId: 'actor-mesh',
      supportsArrays: true,
      transaction: (work) => transaction(scope, (inside) => work(adapterIn(inside, options))),
    },
    adapter: ({ schema }) => operations(scope, schema, options),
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

type Query = ModelTarget & {
  readonly where?: CleanedWhere[] | undefined
  readonly select?: string[] | undefined
}

/** Better Auth speaks of tables and columns, which an app can rename. Records keep the names that its code uses. */
function translate(schema: BetterAuthDBSchema, models: ReadonlyMap<string, Model>, query: Query) {
  const key = query.modelKey ?? query.model
  const [model, attributes] = [models.get(key), schema[key]?.fields]
  if (model === undefined || attributes === undefined)
    throw new BadInputError(`Better Auth has no model ${key}. Add the plugin that declares it.`)
  const columns = new Map(
    Object.entries(attributes).map(([field, { fieldName }]) => [fieldName || field, field]),
  )
  columns.set('id', 'id')
  const fieldOf = (column: string): string => columns.get(column) ?? column
  const valueIn = ({ fields }: Stored, field: string): unknown =>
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
    rowOf: <Row>(record: Stored | undefined): Row =>
      (record
        ? Object.fromEntries(selected.map(([column, field]) => [column, valueIn(record, field)]))
        : null) as Row,
  }
}

function operations(scope: Scope, schema: BetterAuthDBSchema, options: BetterAuthOptions): CustomAdapter {
  const models = modelsOf(schema, options)
  const read = (query: Query) => translate(schema, models, query)
  const newId = async ({ name }: Model): Promise<string | number> =>
    options.advanced?.database?.generateId === 'serial'
      ? scope.node().then((node) => asApp(() => node.actor(AuthSequence, name).next()))
      : randomUUID()
  const deleteMany = (query: Query): Promise<number> => {
    const { model, where } = read(query)
    return inBatches(scope, model, where, (draft, batch) => draft.delete(model, batch))
  }
  return {
    async create(query) {
      const { model, fieldsOf, rowOf } = read(query)
      const fields = { ...fieldsOf(query.data), id: query.data['id'] ?? (await newId(model)) }
      return rowOf(await scope.run((draft) => draft.create(model, fields)))
    },
    async findOne(query) {
      const { model, where, rowOf } = read(query)
      return rowOf((await scope.run((draft) => draft.find(model, where, 1)))[0])
    },
    async findMany({ sortBy, offset = 0, limit, ...query }) {
      const { model, where, rowOf } = read(query)
      const records = await scope.run((draft) => draft.find(model, where, offset + limit, sortBy))
      return records.slice(offset).map((record) => rowOf(record))
    },
    count(query) {
      const { model, where } = read(query)
      return scope.run((draft) => draft.count(model, where))
    },
    async update(query) {
      const { model, where, fieldsOf, rowOf } = read(query)
      return rowOf(await update(scope, model, where, { set: fieldsOf(query.update) }, Infinity))
    },
    async incrementOne(query) {
      const { model, where, fieldsOf, rowOf } = read(query)
      const patch = { set: fieldsOf(query.set), increment: fieldsOf(query.increment) }
      return rowOf(await update(scope, model, where, patch, 1))
    },
    updateMany(query) {
      const { model, where, fieldsOf } = read(query)
      const patch = { set: fieldsOf(query.update) }
      return inBatches(scope, model, where, (draft, batch) => draft.update(model, batch, patch))
    },
    async consumeOne(query) {
      const { model, where, rowOf } = read(query)
      return rowOf((await scope.run((draft) => draft.consume(model, where)))[0])
    },
    async delete(query) {
      if (query.where.length > 0) await deleteMany(query)
    },
    deleteMany,
  }
}

/** An update of one record that concerns no other needs no draft, so the requests of a rate limit do not conflict. */
async function update(scope: Scope, model: Model, where: Where, patch: Patch, limit: number) {
  const inDraft = async () => (await scope.run((draft) => draft.update(model, where, patch, limit)))[0]
  const changes = (field: string): boolean => field in patch.set || field in (patch.increment ?? {})
  const constrained = ['id', ...model.unique.flat(), ...model.parents.map(({ field }) => field)]
  if (scope.isInTransaction() || constrained.some(changes)) return inDraft()
  const node = await scope.node()
  return untilDone<Stored | undefined>(async () => {
    const [record, another] = await find(node, model, where, Math.min(limit, 2))
    if (record === undefined) return undefined
    if (another !== undefined || record.unique.flat().some(changes)) return inDraft()
    const actor = node.actor(model.type, actorName(model, record.fields['id']))
    const expected = { incarnation: record.incarnation, where }
    return asApp(() => actor.patch(expected, patch, model.defaults)).catch(falseIfBeaten)
  })
}

/**
 * The last write of several batches for each model. They take turns, because many requests at once ask to delete all old
 * counters of the rate limit. After a flood, each of them would read all counters, and compete for each batch.
 */
const largeWrites = new WeakMap<Model, Promise<unknown>>()

/** Outside of a transaction, any number of records can be written, with one commit for each batch. Gives their number. */
async function inBatches(
  scope: Scope,
  model: Model,
  where: Where,
  write: (draft: AuthDraft, batch: Where) => Promise<readonly Stored[]>,
): Promise<number> {
  if (scope.isInTransaction()) return (await scope.run((draft) => write(draft, where))).length
  const node = await scope.node()
  const writeAll = async (ids: readonly unknown[]): Promise<number> => {
    let written = 0
    for (const batch of chunksOf(ids, RECORDS_AT_ONCE))
      written += (await scope.run((draft) => write(draft, [oneOf('id', batch), ...where]))).length
    return written
  }
  const first = await idsOf(node, model, where, RECORDS_AT_ONCE + 1)
  if (first.length <= RECORDS_AT_ONCE) return writeAll(first)
  const written = Promise.allSettled([largeWrites.get(model)]).then(async () =>
    writeAll(await idsOf(node, model, where)),
  )
  largeWrites.set(model, written)
  return written
}
