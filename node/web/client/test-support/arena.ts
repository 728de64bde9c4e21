// Three classes with connections on a test mesh, behind two gateways.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { onTestFinished, vi } from 'vitest'
import { type ClientOptions as SocketOptions, WebSocket } from 'ws'
import { z } from 'zod'
import { createTestMesh } from '../../../../testnet/in-process/index.ts'
import { Actor, type CloseReason, type Connection, PublicError } from '../../../index.ts'
import { createGateway, defineGateway, type GatewayOptions } from '../../http/index.ts'
import { type ClientOptions, createClient } from '../index.ts'
import { listening } from './balancer.ts'

interface Game {
  user: { id: string }
  receives: { say: string } | { kick: number; reason: string }
  sends: { type: 'welcome' } | { type: 'said'; text: string }
}

export class Arena extends Actor<{ log: string[] }, Game> {
  static readonly options = { methods: { log: { read: true }, backlogs: { read: true } } }
  override state = { log: [] as string[] }
  protected override onConnect(connection: Connection<Game>) {
    if (connection.user.id === 'late') throw new PublicError('FULL', 'The arena is full.')
    if (connection.user.id === 'unlucky') throw new Error('secret')
    this.state.log.push(`+${connection.user.id}`)
    connection.send({ type: 'welcome' })
  }
  protected override onResume() {}
  protected override onMessage(connection: Connection<Game>, message: Game['receives']) {
    if ('kick' in message) return connection.close(message.kick, message.reason)
    if (message.say === 'bug') throw new Error('secret')
    if (message.say === 'foul') throw new PublicError('FOUL', 'It is not your turn.')
    this.state.log.push(message.say)
    this.shout(message.say, 1)
  }
  protected override onDisconnect({ user }: Connection<Game>, { code, reason }: CloseReason) {
    this.state.log.push(`-${user.id} ${code} ${reason}`)
  }
  shout(text: string, times: number, skippable = false) {
    this.connections.broadcast({ type: 'said', text: text.repeat(times) }, { skippable })
  }
  backlogs() {
    return Array.from(this.connections, ({ bufferedAmount }) => bufferedAmount)
  }
  log() {
    return this.state.log
  }
}

export class Echo extends Actor {
  protected override onResume() {}
  protected override onMessage(connection: Connection, message: unknown) {
    connection.send(message === 'an object' ? {} : message)
  }
}

/** Is awaited for each message of a Board. */
export const onPost = vi.fn((_message: unknown): unknown => undefined)

/** Has no `onResume`. */
export class Board extends Actor {
  protected override async onMessage(connection: Connection, message: unknown) {
    await onPost(message)
    connection.send(message)
  }
}

type Options = Pick<GatewayOptions, 'limits' | 'budget'> & { readonly peers?: number }

/** A user's token is their ID. `banned` has IDs without a login, and `barred` those that `allow` refuses. */
export async function play({ peers = 1, ...more }: Options = {}) {
  const mesh = await createTestMesh({ actors: { Arena, Echo, Board }, peers })
  onPost.mockReset()
  /** Is awaited in `user`, and in the `allow` of an Arena. */
  const onCheck = vi.fn((_check: 'user' | 'allow'): unknown => undefined)
  const [banned, barred, errors] = [new Set<string>(), new Set<string>(), [] as unknown[]]
  const options = defineGateway({
    async user({ url, headers }) {
      await onCheck('user')
      const id = headers.get('authorization')?.slice('Bearer '.length) ?? new URL(url).searchParams.get('as')
      return id && !banned.has(id) ? { id, budgetGroup: 'visitors' } : undefined
    },
    actors: (expose) => ({
      Arena: expose(Arena, {
        async allow({ id }, { kind }) {
          await onCheck('allow')
          return kind === 'connect' && !barred.has(id)
        },
        methods: {},
        connect: z.union([z.object({ say: z.string() }), z.object({ kick: z.number(), reason: z.string() })]),
      }),
      Echo: expose(Echo, {
        allow: () => true,
        methods: {},
        connect: { raw: z.unknown().refine(async () => true) },
      }),
      Board: expose(Board, { allow: ({ id }) => !barred.has(id), methods: {}, connect: z.unknown() }),
      Closed: expose(Arena, { allow: () => true, methods: {} }),
    }),
    onError: (error) => errors.push(error),
    ...more,
  })
  const serve = async () => {
    const gateway = createGateway(mesh.node, options)
    const server = createServer()
    gateway.attach(server)
    onTestFinished(() => gateway.close())
    return { gateway, ...(await listening(server)) }
  }
  // The mesh is on virtual time, and the sockets are not.
  let isRunning = true
  const running = (async () => {
    for (; isRunning; await new Promise((resume) => setTimeout(resume, 2))) await mesh.settle()
  })()
  onTestFinished(async () => {
    isRunning = false
    await running
    await mesh.close()
  })
  const [first, second] = [await serve(), await serve()]
  const clientOf = (token: string, given: Partial<ClientOptions> = {}) => {
    const client = createClient<typeof options>({ url: [first.url, second.url], token, ...given })
    onTestFinished(client.close)
    return client
  }
  const rawSocket = async (
    path: string,
    { url = first.url, ...more }: SocketOptions & { url?: string } = {},
  ) => {
    const socket = new WebSocket(`${url}/${path}`, more)
    const heard: (string | Buffer)[] = []
    socket.on('message', (data: Buffer, isBinary) => heard.push(isBinary ? data : String(data)))
    const closed = new Promise((resolve) => socket.on('close', (code, why) => resolve(`${code} ${why}`)))
    onTestFinished(() => socket.terminate())
    await once(socket, 'open')
    return { socket, heard, closed }
  }
  const logOf = (name: string) =>
    mesh
      .actor(Arena, name)
      .log()
      .catch(() => [])
  return {
    mesh,
    first,
    second,
    banned,
    barred,
    errors,
    onCheck,
    clientOf,
    rawSocket,
    logOf,
    log: () => logOf('a'),
  }
}
