// Two classes with connections on a test mesh, behind two gateways.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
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
  static readonly options = { methods: { log: { read: true } } }
  override state = { log: [] as string[] }
  protected override onConnect(connection: Connection<Game>) {
    if (connection.user.id === 'late') throw new PublicError('FULL', 'The arena is full.')
    this.state.log.push(`+${connection.user.id}`)
    connection.send({ type: 'welcome' })
  }
  protected override onMessage(connection: Connection<Game>, message: Game['receives']) {
    if ('kick' in message) return connection.close(message.kick, message.reason)
    if (message.say === 'bug') throw new Error('secret')
    this.state.log.push(message.say)
    this.shout(message.say, 1)
  }
  protected override onDisconnect({ user }: Connection<Game>, { code, reason }: CloseReason) {
    this.state.log.push(`-${user.id} ${code} ${reason}`)
  }
  shout(text: string, times: number) {
    this.connections.broadcast({ type: 'said', text: text.repeat(times) })
  }
  log() {
    return this.state.log
  }
}

export class Echo extends Actor {
  protected override onMessage(connection: Connection, message: unknown) {
    connection.send(message)
  }
}

type Options = Pick<GatewayOptions, 'limits' | 'budget'> & { readonly peers?: number }

/** A user's token is their ID. `banned` has IDs without a login, and `barred` those that `allow` refuses. */
export async function play({ peers = 1, ...more }: Options = {}) {
  const mesh = await createTestMesh({ actors: { Arena, Echo }, peers })
  const [banned, barred, errors] = [new Set<string>(), new Set<string>(), [] as unknown[]]
  const options = defineGateway({
    user({ url, headers }) {
      const id = headers.get('authorization')?.slice('Bearer '.length) ?? new URL(url).searchParams.get('as')
      return id && !banned.has(id) ? { id, budgetGroup: 'visitors' } : undefined
    },
    actors: (expose) => ({
      Arena: expose(Arena, {
        allow: ({ id }, { kind }) => kind === 'connect' && !barred.has(id),
        methods: {},
        connect: z.union([z.object({ say: z.string() }), z.object({ kick: z.number(), reason: z.string() })]),
      }),
      Echo: expose(Echo, {
        allow: () => true,
        methods: {},
        connect: { raw: z.unknown().refine(async () => true) },
      }),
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
  const rawSocket = async (path: string, origin?: string) => {
    const socket = new WebSocket(`${first.url}/${path}`, { ...(origin && { origin }) })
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
  return { mesh, first, second, banned, barred, errors, clientOf, rawSocket, logOf, log: () => logOf('a') }
}
