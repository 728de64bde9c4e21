// The requests on the control socket. Most are operations of the node, and come from ../operations.ts. The others are here,
// because they turn values into JSON, or are no method of a node. Commands import only the types, through client.ts.
// Scripts use these routes: a breaking change gets a new version in the path.

import { Readable } from 'node:stream'
import {
  anything,
  count,
  flag,
  list,
  nullable,
  number,
  optional,
  text,
  where,
} from '../../../checkpoint/shapes.ts'
import { LARGEST_PAGE } from '../../api/actor-list.ts'
import type { ArchiveVerified, Progress } from '../../api/archive.ts'
import { hasCode } from '../../api/errors.ts'
import type { IndexRange } from '../../api/indexes.ts'
import type { KvEntry } from '../../api/kv.ts'
import type { MeshNode } from '../../api/node.ts'
import type { RestoreProgress } from '../../api/restoring.ts'
import { RECORD } from '../../api/watch.ts'
import { role } from '../../driver/registry-shapes.ts'
import type { RunningRows } from '../../modules/release-check/rows.ts'
import {
  callOperation,
  type DeclaredOperations,
  type MethodOf,
  OPERATION_NAMES,
  OPERATIONS,
  type OperationName,
} from '../operations.ts'
import { callRoutes } from './call-routes.ts'
import { type FileCopies, fileRoutes, type SendBackup } from './file-routes.ts'
import { handOver } from './hand-over.ts'
import { columnsOf } from './index-columns.ts'
import { type ExportOf, lineRoutes } from './line-routes.ts'
import { poolRoutes } from './pool-routes.ts'
import { toReadable } from './readable.ts'
import { type AnswerFrom, type RouteHandler, readOrRefuse, route, type SentTo, stream } from './serve.ts'
import { stateTable } from './state-table.ts'
import { fromArgument, fromPart, toTagged } from './tagged.ts'
import { fields, filled, positive } from './wire.ts'

type ControlledNode = Omit<MeshNode, 'dashboard'> & {
  readonly readiness: { whyUnproven(): Promise<string | undefined> }
}

type RowsIn = (
  backup: { url: string; key?: string },
  types: readonly string[],
  signal: AbortSignal,
) => AsyncIterable<RunningRows>

type ControlHandlers = ReturnType<typeof controlRoutes>
export type ControlRoute = keyof ControlHandlers
export type RequestOf<R extends ControlRoute> = SentTo<ControlHandlers[R]>
export type AnswerOf<R extends ControlRoute> = AnswerFrom<ControlHandlers[R]>

const LONGEST_WAIT_MS = 10_000
const shortWait = where<number>(
  (value) => Number.isInteger(value) && Number(value) > 0 && Number(value) <= LONGEST_WAIT_MS,
  `a whole number from 1 to ${LONGEST_WAIT_MS}`,
)
const actor = { type: filled, name: filled }
const key = text()
const ofIndex = { type: filled, index: filled }
const bound = optional(anything)
const range = {
  ...ofIndex,
  prefix: list(anything),
  gt: bound,
  gte: bound,
  lt: bound,
  lte: bound,
  allowPartial: optional(flag),
}
const someText = optional(text())

/** The running restores of actors, by the IDs that their clients have chosen. */
const restores = new Map<string, RestoreProgress>()

/**
 * Results, states and values are readable JSON (readable.ts). Paths are absolute, and as the node sees them (file-routes.ts). `actors`: the file
 * with the node's actors, if there is one. `rowsIn` serves `mesh check`.
 */
export const controlRoutes = (
  node: ControlledNode,
  actors: string | undefined,
  rowsIn: RowsIn,
  exportOf: ExportOf,
  sendBackup: SendBackup,
  copies: FileCopies,
) => ({
  ...operationRoutes(node),
  ...callRoutes(node),
  ...poolRoutes(node),
  ...lineRoutes(node, exportOf),
  ...fileRoutes(sendBackup, copies),

  'POST /v1/create': route({ ...actor, init: list(fromArgument) }, ({ type, name, init }) =>
    node.createActor(type, name, { init }),
  ),
  'POST /v1/actors': route(
    { type: optional(filled), prefix: someText, after: optional(filled), limit: optional(positive) },
    (query) => node.admin.actors.list({ ...query, allowPartial: true }),
  ),
  'POST /v1/index/status': route(ofIndex, ({ type, index }) => node.index(type, index).status()),
  'POST /v1/index/count': route(range, async ({ type, index, allowPartial, ...keys }) => ({
    count: await node.index(type, index).with({ allowPartial }).count(rangeOf(keys)),
  })),
  /** Keys and `rows` are tagged JSON (tagged.ts). `columns` has the same for people. */
  'POST /v1/index/page': route(
    { ...range, reverse: optional(flag), limit: optional(positive), after: optional(filled) },
    async ({ type, index, reverse, limit, after, allowPartial, ...keys }) => {
      const { rows, ...page } = await node
        .index(type, index)
        .page({ ...rangeOf(keys), reverse, limit, after, allowPartial })
      const tagged = rows.map(({ name, key, value }) => ({
        name,
        key: toTagged(key),
        ...(value !== undefined && { value: toTagged(value) }),
      }))
      return { rows: tagged, columns: columnsOf(rows), ...page }
    },
  ),

  'POST /v1/invite': route(
    { role: optional(role), uses: optional(number), expiresInMs: optional(number) },
    async (options) => ({ invite: await node.admin.members.invite(options), ...(actors && { actors }) }),
  ),
  /** Answers once the node has closed. `handedOver` is false if the others have to recover some of its actors. */
  'POST /v1/leave': route({}, async () => ({ handedOver: await handOver(node) })),

  'POST /v1/state': route({ ...actor, record: optional(positive) }, async ({ type, name, ...options }) => {
    const { fields: _, ...found } = await node.admin.actors.state(type, name, options)
    return { ...found, state: toReadable(found.state), args: toReadable(found.args) }
  }),
  'POST /v1/state-table': route({ type: filled, names: list(filled, LARGEST_PAGE) }, ({ type, names }) =>
    stateTable(node, type, names),
  ),
  /** Each line has the number of the actor's newest record. */
  'POST /v1/watch': stream(
    { type: text(), name: text() },
    ({ type, name }, signal) => node.actor(type, name).with({ signal }).watch[RECORD]!(),
    Number,
  ),
  /** The stored state as a line of an export (lines.ts). */
  'POST /v1/history': route(
    { ...actor, limit: optional(positive), before: optional(positive) },
    ({ type, name, ...page }) => node.admin.actors.history(type, name, page),
  ),
  'POST /v1/dead-letters': route(
    { actor: optional(filled), ids: optional(list(positive)), limit: optional(positive) },
    async (query) =>
      (await node.admin.deadLetters.list(query)).map((letter) => ({
        ...letter,
        args: shortened(letter.args),
      })),
  ),

  /** A migration can take hours, so this waits only `waitMs` for it. `status` is left out while no host has the type. */
  'POST /v1/migrate': route(
    { type: filled, to: optional(count), waitMs: shortWait },
    async ({ type, to, waitMs }) => {
      try {
        return {
          hasEnded: true,
          status: await node.admin.actors.migrate(type, { to, signal: AbortSignal.timeout(waitMs) }),
        }
      } catch (error) {
        if (!hasCode(error, 'CALL_CANCELLED')) throw error
        return { hasEnded: false, status: node.admin.actors.migrations().find((each) => each.type === type) }
      }
    },
  ),
  /** Has the host try its classes on stored states. `why` is left out once they have passed. */
  'POST /v1/trials': route({}, async () => ({ why: await node.readiness.whyUnproven() })),
  /** The digests of the index rows that the node makes of the states in a backup. */
  'POST /v1/rows': stream(
    { file: text(), key: someText, types: list(text()) },
    ({ file, types, ...key }, signal) => rowsIn({ url: file, ...key }, types, signal),
  ),

  /** A stream, because it can take hours: the progress again and again, and then the result. */
  'POST /v1/archive/verify': stream({}, (_, signal) => verification(node, signal)),
  /** For the dashboard, which may neither name a source nor touch more than one actor. */
  'POST /v1/restore-record': route({ ...actor, record: positive }, async ({ type, ...from }) => {
    await node.admin.actors.restore(type, from)
  }),
  /** `key`: that of the source, in hex or base64. */
  'POST /v1/restore-actors': route(
    {
      id: filled,
      type: filled,
      at: optional(number),
      record: optional(positive),
      name: someText,
      prefix: someText,
      gte: someText,
      lte: someText,
      source: optional(filled),
      key: optional(filled),
      deleteCreated: optional(flag),
      dryRun: optional(flag),
      force: optional(flag),
    },
    ({ id, type, source, key, ...options }) =>
      copies.keepFor(
        source,
        node.admin.actors
          .restore(type, {
            ...options,
            source: source && { url: source, ...(key && { key }) },
            onProgress: (progress) => restores.set(id, progress),
          })
          .finally(() => restores.delete(id)),
      ),
  ),
  /** `progress` is left out before the first actors are compared, and after the end. */
  'POST /v1/restore-progress': route({ id: filled }, ({ id }) => ({ progress: restores.get(id) })),

  'POST /v1/kv/get': route({ key }, async ({ key }) => ({ entry: readable(await node.kv.get(key)) })),
  'POST /v1/kv/put': route({ key, value: fromArgument }, async ({ key, value }) => ({
    version: await node.kv.put(key, value),
  })),
  /** `expected`: null if there must be no such key. */
  'POST /v1/kv/swap': route(
    { key, expected: nullable(count), value: fromArgument },
    async ({ key, expected, value }) => {
      const done = await node.kv.compareAndSet(key, expected ?? undefined, value)
      return done.ok ? done : { ok: false as const, current: readable(done.current) }
    },
  ),
  'POST /v1/kv/delete': route({ key, ifVersion: optional(count) }, async ({ key, ...options }) => ({
    deleted: await node.kv.delete(key, options),
  })),
})

type RouteOf<Name extends OperationName> = DeclaredOperations[Name] extends {
  readonly route: infer Its extends readonly [string, ...unknown[]]
}
  ? Its
  : never
/** The fields of all these readers. */
type SentBy<Readers> = Readers extends readonly [infer First, ...infer Rest]
  ? (First extends { readonly sent?: infer Sent } ? Sent : unknown) & SentBy<Rest>
  : Record<never, never>
type OperationRoutes = {
  [Name in OperationName as RouteOf<Name>[0]]: RouteHandler<
    SentBy<RouteOf<Name>>,
    Awaited<ReturnType<MethodOf<Name>>>
  >
}

/** An operation without a `route` cannot be reached, and one with it gets only what its readers return. */
function operationRoutes(node: ControlledNode): OperationRoutes {
  const routes: Record<string, RouteHandler> = {}
  for (const name of OPERATION_NAMES) {
    const [path, ...readers] = OPERATIONS[name].route ?? []
    if (path === undefined) continue
    routes[path] = (body) => {
      readOrRefuse(fields({}), body) // Even without arguments, the body has to be an object.
      return callOperation(
        node,
        name,
        readers.map((read) => readOrRefuse(read, body)),
      )
    }
  }
  return routes as OperationRoutes
}

function verification(node: ControlledNode, signal: AbortSignal): AsyncIterable<Progress | ArchiveVerified> {
  const lines = new Readable({ objectMode: true, read() {} })
  const onProgress = (progress: Progress): void => {
    signal.throwIfAborted() // Nobody waits for the rest, and a bucket charges for it.
    if (lines.readableLength === 0) lines.push(progress)
  }
  node.admin.archive.verify({ onProgress }).then(
    (verified) => {
      lines.push(verified)
      lines.push(null)
    },
    (error: Error) => lines.destroy(error),
  )
  return lines
}

const rangeOf = (keys: object): IndexRange =>
  Object.fromEntries(Object.entries(keys).map(([name, json]) => [name, fromPart(json, name)]))

/** Null: no such key. */
const readable = (entry: KvEntry | undefined): KvEntry | null =>
  entry === undefined ? null : { ...entry, value: toReadable(entry.value) ?? null }

const ARGUMENTS_LENGTH = 200

/** A line of JSON. The arguments of all dead letters could be larger than an answer may be. */
function shortened(args: readonly unknown[]): string {
  const all = JSON.stringify(toReadable(args)).slice(1, -1)
  return all.length <= ARGUMENTS_LENGTH ? all : `${all.slice(0, ARGUMENTS_LENGTH)}…`
}
