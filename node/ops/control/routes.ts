// Every request on the control socket, once: the fields of its body, how long a client waits, and what the node does.
// The server (server.ts) and the client (client.ts) both take it from here, with the types. Commands load this file, so
// it imports nothing of the runtime. Scripts use these routes: a breaking change gets a new version in the path.

import {
  anything,
  count,
  type Fields,
  flag,
  list,
  nullable,
  number,
  object,
  optional,
  type Reader,
  text,
  where,
} from '../../../checkpoint/shapes.ts'
import { LARGEST_PAGE } from '../../api/actor-list.ts'
import type { CLOSE } from '../../api/close.ts'
import { CallCancelledError } from '../../api/errors.ts'
import type { IndexRange } from '../../api/indexes.ts'
import type { KvEntry } from '../../api/kv.ts'
import type { MeshNode } from '../../api/node.ts'
import type { RestoreProgress } from '../../api/restoring.ts'
import { role } from '../../driver/registry-shapes.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import { NO_LIMIT_MS } from '../../ports/timing.ts'
import { handOver } from './hand-over.ts'
import { columnsOf } from './index-columns.ts'
import { fromLine, toLine } from './lines.ts'
import { toReadable } from './readable.ts'
import { stateTable } from './state-table.ts'
import { fromTagged, toTagged } from './tagged.ts'
import { errorToWire, type WireError } from './wire.ts'

/** The members of a node that the socket offers. */
export type ControlledNode = Pick<
  MeshNode,
  | 'dataDir'
  | 'status'
  | 'members'
  | 'actors'
  | 'index'
  | 'states'
  | 'changes'
  | 'groups'
  | 'reports'
  | 'metrics'
  | 'actorState'
  | 'explainActor'
  | 'deadLetters'
  | 'deadLetterGroups'
  | 'workflows'
  | 'consumers'
  | 'resetConsumer'
  | 'retryDeadLetters'
  | 'dropDeadLetters'
  | 'terminateWorkflow'
  | 'jobs'
  | 'runJob'
  | 'resume'
  | 'invite'
  | 'invites'
  | 'withdrawInvite'
  | 'rotateSecret'
  | 'setRole'
  | 'removePeer'
  | 'expel'
  | 'call'
  | 'actor'
  | 'createActor'
  | 'restartActor'
  | 'deleteActor'
  | 'deleteType'
  | 'migrate'
  | 'migrations'
  | 'erase'
  | 'backup'
  | 'verifyArchive'
  | 'takeOverArchive'
  | 'setArchiveRetention'
  | 'restoreActors'
  | 'importActor'
  | 'rescueRegistry'
  | 'rescueActors'
  | 'kv'
  | 'leave'
  | 'on'
  | typeof CLOSE
> & { readonly readiness: { readonly whyUnproven: string | undefined } }

type Readers = Readonly<Record<string, (value: unknown) => unknown>>
type OptionalIn<R extends Readers> = {
  [K in keyof R]: R[K] extends { readonly isOptional: true } ? K : never
}[keyof R]
/** The body that these readers accept. `Absent`: what else an optional field may be. */
type Body<R extends Readers, Absent = never> = {
  readonly [K in Exclude<keyof R, OptionalIn<R>>]: ReturnType<R[K]>
} & { readonly [K in OptionalIn<R>]?: Exclude<ReturnType<R[K]>, undefined> | Absent }

interface Operation<R extends Readers, Answer> {
  readonly read: Reader<Body<R>>
  /** After this time the client gives up. */
  waitMs(body: Body<R, undefined>): number
  /** Its result is the body of the answer, or `{}` if it has none. `actors`: the file with the node's actors, if there is one. */
  handle(node: ControlledNode, body: Body<R>, actors: string | undefined): Answer | Promise<Answer>
}

const operation = <R extends Readers, Answer>(
  fields: R,
  waitMs: number | Operation<R, Answer>['waitMs'],
  handle: Operation<R, Answer>['handle'],
): Operation<R, Answer> => ({
  read: object(fields as unknown as Fields<Body<R>>),
  waitMs: typeof waitMs === 'number' ? () => waitMs : waitMs,
  handle,
})

/** A healthy node answers from memory. If it takes longer, it is stopped, or its machine is overloaded. */
const ANSWER_MS = 10_000
/** The node's own deadline fires first and says more. */
const afterCall = (timeoutMs = DEFAULT_TIMEOUT_MS): number => Math.min(timeoutMs + 5_000, NO_LIMIT_MS)
const CALL_MS = afterCall()
/** A look-up, and then an admin call. */
const IMPORT_MS = 2 * CALL_MS
/** The hand-over of actors waits for other peers. */
const LEAVE_MS = 60_000
/** Every replica has time to answer, and then every boot is recovered. */
const GIVE_UP_MS = 90_000
/** Enough for a hundred gigabytes. */
const COPY_MS = 6 * 3600_000

const filled = text(Number.POSITIVE_INFINITY, 1)
const positive = where<number>((value) => typeof value === 'number' && value > 0, 'a positive number')
const shortWait = where<number>(
  (value) => Number.isInteger(value) && Number(value) > 0 && Number(value) <= ANSWER_MS,
  `a whole number from 1 to ${ANSWER_MS}`,
)
const actor = { type: filled, name: filled }
/** An absolute path on the node's machine. */
const file = filled
/** `key`: that of the backup or the archive, in hex or base64. */
const backup = { file, key: optional(filled) }
const keyOption = (key: string | undefined) => (key === undefined ? {} : { key })
const ids = list(positive)
const key = text()
const ofIndex = { type: filled, index: filled }
const bound = optional(anything)
const range = { ...ofIndex, prefix: list(anything), gt: bound, gte: bound, lt: bound, lte: bound }
const someName = optional(text())

/** The running restores of actors, by the IDs that their clients have chosen. */
const restores = new Map<string, RestoreProgress>()

/** Results, states and values are readable JSON (readable.ts). */
export const ROUTES = {
  'GET /v1/status': operation({}, ANSWER_MS, (node) => node.status()),
  'GET /v1/members': operation({}, ANSWER_MS, (node) => node.members()),
  'GET /v1/groups': operation({}, ANSWER_MS, (node) => node.groups()),
  'POST /v1/actors': operation(
    { type: optional(filled), prefix: optional(text()), after: optional(filled), limit: optional(positive) },
    CALL_MS,
    (node, query) => node.actors({ ...query, allowPartial: true }),
  ),
  'GET /v1/reports': operation({}, ANSWER_MS, (node) => node.reports()),
  'GET /v1/metrics': operation({}, ANSWER_MS, (node) => node.metrics()),

  'POST /v1/index/status': operation(ofIndex, CALL_MS, (node, { type, index }) =>
    node.index(type, index).status(),
  ),
  'POST /v1/index/count': operation(range, CALL_MS, async (node, { type, index, ...keys }) => ({
    count: await node.index(type, index).count(rangeOf(keys)),
  })),
  /** Keys and `rows` are tagged JSON (tagged.ts). `columns` has the same for people. */
  'POST /v1/index/page': operation(
    { ...range, reverse: optional(flag), limit: optional(positive), after: optional(filled) },
    CALL_MS,
    async (node, { type, index, reverse, limit, after, ...keys }) => {
      const { rows, next } = await node.index(type, index).page({ ...rangeOf(keys), reverse, limit, after })
      const tagged = rows.map(({ name, key, value }) => ({
        name,
        key: toTagged(key),
        ...(value !== undefined && { value: toTagged(value) }),
      }))
      return { rows: tagged, columns: columnsOf(rows), next }
    },
  ),

  'GET /v1/invites': operation({}, ANSWER_MS, (node) => node.invites()),
  'POST /v1/invite': operation(
    { role: optional(role), uses: optional(number), expiresInMs: optional(number) },
    CALL_MS,
    async (node, options, actors) => ({ invite: await node.invite(options), ...(actors && { actors }) }),
  ),
  'POST /v1/withdraw': operation({ id: filled }, CALL_MS, (node, { id }) => node.withdrawInvite(id)),
  'POST /v1/rotate': operation({}, CALL_MS, (node) => node.rotateSecret()),
  'POST /v1/role': operation({ peer: filled, role }, GIVE_UP_MS, (node, asked) =>
    node.setRole(asked.peer, asked.role),
  ),
  'POST /v1/remove': operation({ peer: filled }, COPY_MS, (node, { peer }) => node.removePeer(peer)),
  'POST /v1/expel': operation(
    { peer: filled, force: optional(flag) },
    GIVE_UP_MS,
    (node, { peer, ...options }) => node.expel(peer, options),
  ),
  /** Answers once the node has closed. `handedOver` is false if the others have to recover some of its actors. */
  'POST /v1/leave': operation({}, LEAVE_MS, async (node) => ({ handedOver: await handOver(node) })),

  /** `result` is left out if the method returned undefined. */
  'POST /v1/call': operation(
    { ...actor, method: filled, args: list(anything), timeoutMs: optional(positive) },
    ({ timeoutMs }) => afterCall(timeoutMs),
    async (node, { type, name, method, args, ...options }) => ({
      result: toReadable(await node.call(type, name, method, args, options)),
    }),
  ),
  'POST /v1/create': operation(
    { ...actor, init: list(anything) },
    CALL_MS,
    (node, { type, name, ...options }) => node.createActor(type, name, options),
  ),
  'POST /v1/restart': operation(
    { ...actor, force: optional(flag) },
    CALL_MS,
    (node, { type, name, ...options }) => node.restartActor(type, name, options),
  ),
  'POST /v1/delete-type': operation({ type: actor.type }, CALL_MS, (node, { type }) => node.deleteType(type)),
  'POST /v1/delete': operation(
    { ...actor, force: optional(flag), keepName: optional(flag) },
    CALL_MS,
    (node, { type, name, ...options }) => node.deleteActor(type, name, options),
  ),
  'POST /v1/explain': operation(actor, CALL_MS, (node, { type, name }) => node.explainActor(type, name)),

  'POST /v1/state': operation(
    { ...actor, record: optional(positive) },
    CALL_MS,
    async (node, { type, name, ...options }) => {
      const { fields: _, ...found } = await node.actorState(type, name, options)
      return { ...found, state: toReadable(found.state), args: toReadable(found.args) }
    },
  ),
  'POST /v1/state-table': operation(
    { type: filled, names: list(filled, LARGEST_PAGE) },
    CALL_MS,
    (node, { type, names }) => stateTable(node, type, names),
  ),
  /** The stored state as a line of an export (lines.ts). */
  'POST /v1/export': operation(actor, CALL_MS, async (node, { type, name }) => {
    const found = await node.actorState(type, name)
    return { line: toLine({ ...found, name }), notes: found.notes }
  }),
  /** Answers for each line whether it has changed anything, or with its error. No name may come twice. */
  'POST /v1/import': operation(
    { type: filled, lines: list(anything), replace: flag },
    IMPORT_MS,
    (node, { type, lines, replace }) =>
      Promise.all(
        lines
          .map(fromLine)
          .map(
            (line): Promise<boolean | WireError> =>
              node.importActor(type, line, { replace }).catch(errorToWire),
          ),
      ),
  ),
  'POST /v1/history': operation(
    { ...actor, limit: optional(positive), before: optional(positive) },
    CALL_MS,
    (node, { type, name, ...page }) => node.actor(type, name).history(page),
  ),

  'POST /v1/dead-letters': operation(
    { actor: optional(filled), ids: optional(ids), limit: optional(positive) },
    CALL_MS,
    async (node, query) =>
      (await node.deadLetters(query)).map((letter) => ({ ...letter, args: shortened(letter.args) })),
  ),
  'POST /v1/dead-letters/groups': operation({ actor: optional(filled) }, CALL_MS, (node, query) =>
    node.deadLetterGroups(query),
  ),
  'POST /v1/dead-letters/retry': operation({ ids, force: optional(flag) }, CALL_MS, (node, { ids, force }) =>
    node.retryDeadLetters(ids, { force }),
  ),
  'POST /v1/dead-letters/drop': operation({ ids }, CALL_MS, (node, { ids }) => node.dropDeadLetters(ids)),
  'POST /v1/workflows': operation(
    { type: optional(filled), method: optional(filled), after: optional(filled), limit: optional(positive) },
    CALL_MS,
    (node, query) => node.workflows(query),
  ),
  'POST /v1/jobs': operation({}, CALL_MS, (node) => node.jobs()),
  'POST /v1/jobs/run': operation({ name: filled }, CALL_MS, (node, { name }) => node.runJob(name)),
  'POST /v1/resume': operation({}, CALL_MS, (node) => node.resume()),
  'POST /v1/consumers': operation({}, CALL_MS, (node) => node.consumers()),
  'POST /v1/consumers/reset': operation({ name: filled }, CALL_MS, (node, { name }) =>
    node.resetConsumer(name),
  ),
  'POST /v1/terminate': operation({ ...actor, id: filled }, CALL_MS, (node, { type, name, id }) =>
    node.terminateWorkflow(type, name, id),
  ),

  'GET /v1/migrations': operation({}, ANSWER_MS, (node) => node.migrations()),
  /** A migration can take hours, so this answers after `waitMs` at the latest. `status` is left out while no host has the type. */
  'POST /v1/migrate': operation(
    { type: filled, to: optional(count), waitMs: shortWait },
    CALL_MS,
    async (node, { type, to, waitMs }) => {
      try {
        return {
          hasEnded: true,
          status: await node.migrate(type, { to, signal: AbortSignal.timeout(waitMs) }),
        }
      } catch (error) {
        if (!(error instanceof CallCancelledError)) throw error
        return { hasEnded: false, status: node.migrations().find((each) => each.type === type) }
      }
    },
  ),
  /** Has the host try its classes on stored states. `why` is left out once they have passed. */
  'POST /v1/trials': operation({}, ANSWER_MS, ({ readiness }) => ({ why: readiness.whyUnproven })),

  'POST /v1/erase': operation(
    { check: optional(flag), all: optional(flag) },
    COPY_MS,
    (node, { check, all }) => node.erase({ check, all }),
  ),
  'POST /v1/backup': operation(backup, COPY_MS, (node, { file, key }) => node.backup(file, keyOption(key))),
  'POST /v1/archive/take-over': operation({}, GIVE_UP_MS, (node) => node.takeOverArchive()),
  'POST /v1/archive/retention': operation({ days: number }, GIVE_UP_MS, (node, { days }) =>
    node.setArchiveRetention(days),
  ),
  /** For the dashboard, which may neither name a source nor touch more than one actor. */
  'POST /v1/restore-record': operation(
    { ...actor, record: positive },
    CALL_MS,
    async (node, { type, ...from }) => void (await node.restoreActors(type, from)),
  ),
  'POST /v1/restore-actors': operation(
    {
      id: filled,
      type: filled,
      at: optional(number),
      record: optional(positive),
      name: someName,
      prefix: someName,
      gte: someName,
      lte: someName,
      source: optional(filled),
      key: backup.key,
      deleteCreated: optional(flag),
      dryRun: optional(flag),
    },
    COPY_MS,
    (node, { id, type, source, key, ...options }) =>
      node
        .restoreActors(type, {
          ...options,
          source: source && { url: source, ...keyOption(key) },
          onProgress: (progress) => restores.set(id, progress),
        })
        .finally(() => restores.delete(id)),
  ),
  /** `progress` is left out before the first actors are compared, and after the end. */
  'POST /v1/restore-progress': operation({ id: filled }, ANSWER_MS, (_, { id }) => ({
    progress: restores.get(id),
  })),
  /** Answers when every boot is recovered, or after half a minute with the current state. */
  'POST /v1/rescue-registry': operation({ acceptLoss: flag }, GIVE_UP_MS, (node, options) =>
    node.rescueRegistry(options),
  ),
  'POST /v1/rescue-actors': operation(
    { target: filled, acceptLoss: flag },
    GIVE_UP_MS,
    (node, { target, ...options }) => node.rescueActors(target, options),
  ),

  'POST /v1/kv/get': operation({ key }, CALL_MS, async ({ kv }, { key }) => ({
    entry: readable(await kv.get(key)),
  })),
  'POST /v1/kv/put': operation({ key, value: anything }, CALL_MS, async ({ kv }, { key, value }) => ({
    version: await kv.put(key, value),
  })),
  /** `expected`: null if there must be no such key. */
  'POST /v1/kv/swap': operation(
    { key, expected: nullable(count), value: anything },
    CALL_MS,
    async ({ kv }, { key, expected, value }) => {
      const done = await kv.compareAndSet(key, expected ?? undefined, value)
      return done.ok ? done : { ok: false as const, current: readable(done.current) }
    },
  ),
  'POST /v1/kv/delete': operation(
    { key, ifVersion: optional(count) },
    CALL_MS,
    async ({ kv }, { key, ...options }) => ({ deleted: await kv.delete(key, options) }),
  ),
  'POST /v1/kv/keys': operation({ prefix: key }, CALL_MS, async ({ kv }, { prefix }) => ({
    keys: await kv.keys(prefix),
  })),
}

export type Route = keyof typeof ROUTES
export type RequestOf<R extends Route> = Parameters<(typeof ROUTES)[R]['waitMs']>[0]
export type AnswerOf<R extends Route> = Awaited<ReturnType<(typeof ROUTES)[R]['handle']>>

/** The routes without their individual types, for generic code. */
export const OPERATIONS: Readonly<Record<Route, AnyOperation>> = ROUTES
interface AnyOperation {
  read(body: unknown): object
  waitMs(body: object): number
  handle(node: ControlledNode, body: object, actors: string | undefined): unknown
}

const rangeOf = (keys: object): IndexRange =>
  Object.fromEntries(Object.entries(keys).map(([name, json]) => [name, fromTagged(json)]))

/** Null: no such key. */
const readable = (entry: KvEntry | undefined): KvEntry | null =>
  entry === undefined ? null : { ...entry, value: toReadable(entry.value) ?? null }

const ARGUMENTS_LENGTH = 200

/** A line of JSON. The arguments of all dead letters could be larger than an answer may be. */
function shortened(args: readonly unknown[]): string {
  const all = JSON.stringify(toReadable(args)).slice(1, -1)
  return all.length <= ARGUMENTS_LENGTH ? all : `${all.slice(0, ARGUMENTS_LENGTH)}…`
}
