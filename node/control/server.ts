// The answers of a running node on its local control socket (serve.ts).

import {
  anything,
  flag,
  list,
  number,
  object,
  optional,
  record,
  text,
  where,
} from '../../checkpoint/shapes.ts'
import type { MeshNode } from '../api/node.ts'
import { handOver } from '../hand-over.ts'
import { kvHandlers, streamWatch } from './kv.ts'
import { toReadable } from './readable.ts'
import { bodyOf, type ControlServer, RequestError, type Routes, serve } from './serve.ts'
import {
  type CallRequest,
  type ControlMethods,
  type ControlRoute,
  type ForkRequest,
  type HistoryRequest,
  KV_WATCH_ROUTE,
} from './wire.ts'

/** The methods of a node that the socket offers. */
export type ControlledNode = Pick<
  MeshNode,
  | 'dataDir'
  | 'status'
  | 'members'
  | 'actors'
  | 'reports'
  | 'figures'
  | 'actorState'
  | 'explainActor'
  | 'deadLetters'
  | 'retryDeadLetters'
  | 'dropDeadLetters'
  | 'invite'
  | 'invites'
  | 'withdrawInvite'
  | 'rotateSecret'
  | 'expel'
  | 'call'
  | 'actor'
  | 'createActor'
  | 'stopActor'
  | 'killActor'
  | 'restartActor'
  | 'deleteActor'
  | 'backup'
  | 'backupPeer'
  | 'restoreActor'
  | 'rescue'
  | 'recover'
  | 'kv'
  | 'leave'
  | 'on'
  | 'close'
>

type Handlers = {
  readonly [R in ControlRoute]: (
    body: unknown,
  ) => ControlMethods[R]['response'] | Promise<ControlMethods[R]['response']>
}

const filled = text(Number.POSITIVE_INFINITY, 1)
const positive = where<number>((value) => typeof value === 'number' && value > 0, 'a positive number')
const target = { type: filled, name: filled }
const actor = object<ControlMethods['POST /v1/stop']['request']>(target)
const call = object<CallRequest>({
  ...target,
  method: filled,
  args: list(anything),
  timeoutMs: optional(positive),
})
const create = object<ControlMethods['POST /v1/create']['request']>({
  ...target,
  init: list(anything),
  options: optional(record(text(), anything)),
})
const kill = object<ControlMethods['POST /v1/kill']['request']>({ ...target, restart: flag })
const history = object<HistoryRequest>({ ...target, limit: optional(positive), before: optional(positive) })
const state = object<ControlMethods['POST /v1/state']['request']>({ ...target, record: optional(positive) })
const restore = object<ControlMethods['POST /v1/restore']['request']>({ ...target, record: positive })
const letterQuery = object<ControlMethods['POST /v1/dead-letters']['request']>({
  actor: optional(filled),
  limit: optional(positive),
})
const letters = object<ControlMethods['POST /v1/dead-letters/retry']['request']>({ ids: list(positive) })
const file = object<ControlMethods['POST /v1/backup']['request']>({ file: filled })
const restoreActor = object<ControlMethods['POST /v1/restore-actor']['request']>({ ...target, file: filled })
const fork = object<ForkRequest>({ ...target, as: filled, record: optional(positive) })
const invite = object<ControlMethods['POST /v1/invite']['request']>({
  uses: optional(number),
  expiresInMs: optional(number),
})
const withdraw = object<ControlMethods['POST /v1/withdraw']['request']>({ id: filled })
const graceMs = optional(number)
const rotate = object<ControlMethods['POST /v1/rotate']['request']>({ graceMs })
const expel = object<ControlMethods['POST /v1/expel']['request']>({
  peer: filled,
  graceMs,
  force: optional(flag),
})
const rescue = object<ControlMethods['POST /v1/rescue']['request']>({ acceptLoss: flag })
const recover = object<ControlMethods['POST /v1/recover']['request']>({ target: filled, acceptLoss: flag })

const ARGUMENTS_LENGTH = 200

function argumentsText(args: readonly unknown[]): string {
  const all = JSON.stringify(toReadable(args)).slice(1, -1)
  return all.length <= ARGUMENTS_LENGTH ? all : `${all.slice(0, ARGUMENTS_LENGTH)}…`
}

function handlers(node: ControlledNode, actors: string | undefined): Handlers {
  return {
    ...kvHandlers(node.kv),
    'GET /v1/status': () => node.status(),
    'GET /v1/members': () => node.members(),
    'GET /v1/actors': () => node.actors(),
    'GET /v1/reports': () => node.reports(),
    'GET /v1/figures': () => node.figures(),
    'POST /v1/invite': async (body) => ({
      invite: await node.invite(bodyOf(invite, body ?? {})),
      ...(actors && { actors }),
    }),
    'GET /v1/invites': () => node.invites(),
    'POST /v1/withdraw': async (body) => {
      await node.withdrawInvite(bodyOf(withdraw, body).id)
      return {}
    },
    'POST /v1/rotate': (body) => node.rotateSecret(bodyOf(rotate, body)),
    'POST /v1/expel': (body) => {
      const { peer, ...options } = bodyOf(expel, body)
      return node.expel(peer, options)
    },
    'POST /v1/call': async (body) => {
      const { type, name, method, args, ...options } = bodyOf(call, body)
      const result = toReadable(await node.call(type, name, method, args, options))
      return result === undefined ? {} : { result }
    },
    'POST /v1/create': async (body) => {
      const { type, name, ...options } = bodyOf(create, body)
      await node.createActor(type, name, options)
      return {}
    },
    'POST /v1/stop': async (body) => {
      const { type, name } = bodyOf(actor, body)
      await node.stopActor(type, name)
      return {}
    },
    'POST /v1/restart': async (body) => {
      const { type, name } = bodyOf(actor, body)
      await node.restartActor(type, name)
      return {}
    },
    'POST /v1/kill': async (body) => {
      const { type, name, restart } = bodyOf(kill, body)
      await node.killActor(type, name, { restart })
      return {}
    },
    'POST /v1/delete': async (body) => {
      const { type, name } = bodyOf(actor, body)
      await node.deleteActor(type, name)
      return {}
    },
    'POST /v1/history': (body) => {
      const { type, name, ...page } = bodyOf(history, body)
      return node.actor(type, name).history(page)
    },
    'POST /v1/state': async (body) => {
      const { type, name, ...options } = bodyOf(state, body)
      const found = await node.actorState(type, name, options)
      return { ...found, state: toReadable(found.state) }
    },
    'POST /v1/explain': (body) => {
      const { type, name } = bodyOf(actor, body)
      return node.explainActor(type, name)
    },
    'POST /v1/dead-letters': async (body) =>
      (await node.deadLetters(bodyOf(letterQuery, body))).map((letter) => ({
        ...letter,
        args: argumentsText(letter.args),
      })),
    'POST /v1/dead-letters/retry': async (body) => {
      await node.retryDeadLetters(bodyOf(letters, body).ids)
      return {}
    },
    'POST /v1/dead-letters/drop': async (body) => {
      await node.dropDeadLetters(bodyOf(letters, body).ids)
      return {}
    },
    'POST /v1/restore': async (body) => {
      const { type, name, record } = bodyOf(restore, body)
      return { record: await node.actor(type, name).restore({ record }) }
    },
    'POST /v1/backup': (body) => node.backup(bodyOf(file, body).file),
    'POST /v1/backup-peer': async (body) => {
      await node.backupPeer(bodyOf(file, body).file)
      return {}
    },
    'POST /v1/restore-actor': async (body) => {
      const { file, type, name } = bodyOf(restoreActor, body)
      await node.restoreActor(file, type, name)
      return {}
    },
    'POST /v1/fork': async (body) => {
      const { type, name, as, ...from } = bodyOf(fork, body)
      await node.actor(type, name).fork(as, from)
      return {}
    },
    'POST /v1/rescue': (body) => node.rescue(bodyOf(rescue, body)),
    'POST /v1/recover': (body) => {
      const { target, ...options } = bodyOf(recover, body)
      return node.recover(target, options)
    },
    'POST /v1/leave': async () => ({ handedOver: await handOver(node) }),
  }
}

/** `actors`: the file from which the node's actors come, if there is one. */
export function startControlServer(node: ControlledNode, actors?: string): Promise<ControlServer> {
  const { dataDir } = node
  const watch: Routes[string] = (body, response) => streamWatch(node.kv, body, response)
  return serve(dataDir, { ...handlers(node, actors), [KV_WATCH_ROUTE]: watch }, () => {
    const message = `a node is already running in ${dataDir}. Stop it, or use another data directory`
    return new RequestError(409, 'DATA_DIR_IN_USE', message)
  })
}
