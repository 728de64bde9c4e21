// A gateway on a test mesh behind a real server, and a client that says exactly what a test tells it.

import { on, once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import { type ClientOptions, WebSocket } from 'ws'
import { z } from 'zod'
import { createTestMesh } from '../../../../testnet/in-process/index.ts'
import { Actor, PublicError } from '../../../index.ts'
import { CLIENT_BYTES } from '../../../limits/memory-budget.ts'
import { type Access, createGateway, type GatewayOptions, type GatewayUser, USER } from '../index.ts'
import {
  type ClientMessage,
  decodeGatewayMessage,
  encodeBody,
  encodeMessage,
  PieceJoiner,
  SUBPROTOCOL,
} from '../protocol.ts'

export class Room extends Actor<{ lines: string[] }> {
  static readonly options = {
    methods: {
      view: { read: true },
      echo: { read: true },
      banner: { read: true },
      wall: { read: true },
      count: { read: true },
    },
  }
  override state = { lines: [] as string[] }
  say(from: GatewayUser, text: string) {
    if (text === 'rude')
      throw new PublicError('RUDE', 'Be kind.', { status: 409, data: { words: new Set([text]) } })
    if (text === 'bug') throw Object.assign(new Error('secret'), { name: 'PublicError', status: 400 })
    return this.state.lines.push(`${from.id}: ${text}`)
  }
  view() {
    return this.state.lines
  }
  async count() {
    return this.state.lines.length
  }
  echo(value: unknown) {
    return value
  }
  /** Changes as a whole with each line. */
  banner(bytes: number) {
    return String.fromCharCode(65 + this.state.lines.length).repeat(bytes)
  }
  /** Grows by `bytes` with each line. */
  wall(bytes: number) {
    return 'x'.repeat(bytes * this.state.lines.length)
  }
  clear() {
    this._clear()
  }
  _clear() {
    this.state.lines = []
  }
}

export const SESSION = 'a-session-of-a-test'
export const LOBBY = { type: 'Room', name: 'lobby' }

type Options = Partial<Omit<GatewayOptions, 'actors' | 'lists' | 'user'>> & {
  readonly peers?: number
  readonly clientBytes?: number
  /** What `user` makes of a token. */
  readonly login?: (
    id: string,
    former?: GatewayUser,
  ) => GatewayUser | undefined | Promise<GatewayUser | undefined>
  readonly allow?: (user: GatewayUser, access: Access) => boolean | Promise<boolean>
}

/** A user's token is their ID. Each may use the lobby, and the room of their own name. */
export async function served({
  allow = ({ id }, { name }) => [id, 'lobby'].includes(name),
  login = (id) => ({ id }),
  peers = 1,
  clientBytes,
  ...more
}: Options = {}) {
  const mesh = await createTestMesh({ actors: { Room }, peers })
  Reflect.set(mesh.node, CLIENT_BYTES, clientBytes)
  const errors: unknown[] = []
  const gateway = createGateway(mesh.node, {
    user: ({ headers }, _node, former) => {
      const id = headers.get('authorization')?.slice('Bearer '.length)
      return id ? login(id, former) : undefined
    },
    actors: (expose) => ({
      Room: expose(Room, {
        allow,
        methods: {
          say: [USER, z.string()],
          view: [],
          count: [],
          echo: [z.unknown()],
          banner: [z.number()],
          wall: [z.number()],
        },
      }),
    }),
    onError: (error) => errors.push(error),
    ...more,
  })
  const server = createServer()
  gateway.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(async () => {
    await gateway.close()
    server.close().closeAllConnections()
    await mesh.close()
  })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
  /** A GET if it has no body. */
  const request = (path: string, body?: RequestInit['body'], headers: Record<string, string> = {}) =>
    new Request(`${url}/${path}`, {
      headers: { authorization: 'Bearer ada', ...headers },
      ...(body !== undefined && { method: 'POST', body, duplex: 'half' }),
    })
  const signIn = async (token = 'ada', options?: ClientOptions) => {
    const client = await connect(url, options)
    client.send({ kind: 'hello', session: SESSION, token })
    return { ...client, first: await client.next() }
  }
  return { mesh, gateway, server, url, errors, request, signIn, lobby: mesh.actor(Room, 'lobby') }
}

export async function connect(url: string, options?: ClientOptions) {
  const socket = new WebSocket(url, SUBPROTOCOL, options)
  onTestFinished(() => socket.terminate())
  const messages = on(socket, 'message', { close: ['close'] })
  const closed = new Promise<number>((resolve) => socket.on('close', resolve))
  await once(socket, 'open')
  const send = (message: ClientMessage, body?: unknown): void =>
    socket.send(encodeMessage(message, body === undefined ? undefined : encodeBody(body)))
  const pieces = new PieceJoiner()
  const next = async (): Promise<{ readonly kind: string; readonly body: unknown }> => {
    const text = pieces.add(String((await messages.next()).value?.[0]))
    if (text === undefined) return next()
    const { message, body } = decodeGatewayMessage(text)
    return message.kind === 'beat' ? next() : { ...message, body }
  }
  const call = (n: number, method: string, ...args: unknown[]) =>
    send({ kind: 'call', ...LOBBY, n, floor: 0, method }, args)
  const watch = (id: number, method: string, ...args: unknown[]) =>
    send({ kind: 'watch', ...LOBBY, id, method }, args)
  return { socket, closed, send, next, call, watch }
}
