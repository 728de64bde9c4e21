// The jobs of a process outside the mesh, which speaks HTTP and WebSocket.

import { on, once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect } from 'node:http2'
import { WebSocket } from 'ws'
import {
  decodeGatewayMessage,
  encodeBody,
  encodeMessage,
  PieceJoiner,
  SUBPROTOCOL,
} from '../../node/web/http/protocol.ts'
import { drive, each, type Plan } from '../harness/drive.ts'
import type { Measured } from '../harness/statistics.ts'

/** Calls go to the ports and the actors in turn. */
export interface Calls extends Plan {
  readonly ports: readonly number[]
  readonly actors: number
}

/** `*` in the path stands for the name of the actor. */
type Posts = Calls & { readonly path: string }

const agent = new Agent({ keepAlive: true })
const NO_ARGUMENTS = encodeBody([])

const drivePosts = (
  plan: Posts,
  post: (door: number, path: string, done: (status: unknown) => void) => void,
) =>
  drive(async (n) => {
    const path = plan.path.replace('*', `c${n % plan.actors}`)
    const status = await new Promise((done) => post(n % plan.ports.length, path, done))
    if (status !== 200) throw new Error(`${path}: ${status}`)
  }, plan)

export const http1 = (plan: Posts): Promise<Measured> =>
  drivePosts(plan, (door, path, done) =>
    request({ agent, host: '127.0.0.1', port: plan.ports[door], method: 'POST', path })
      .on('response', (response) => response.resume().on('end', () => done(response.statusCode)))
      .on('error', done)
      .end(),
  )

export function http2(plan: Posts): Promise<Measured> {
  const sessions = plan.ports.map((port) => connect(`http://127.0.0.1:${port}`))
  return drivePosts(plan, (door, path, done) => {
    const stream = sessions[door]!.request({ ':method': 'POST', ':path': path }, { endStream: true })
    stream
      .on('response', (headers) => stream.resume().on('end', () => done(headers[':status'])))
      .on('error', done)
  }).finally(() => sessions.map((session) => session.close()))
}

async function open(port: number): Promise<WebSocket> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/mesh`, SUBPROTOCOL)
  await once(socket, 'open')
  socket.send(encodeMessage({ kind: 'hello', session: crypto.randomUUID() }))
  await once(socket, 'message')
  return socket
}

/** Calls counters over as few WebSockets as their limit of open calls allows. */
export async function sockets(plan: Calls): Promise<Measured> {
  const callers = await Promise.all(
    Array.from({ length: Math.ceil(plan.inFlight / 64) }, async (_, at) => {
      const socket = await open(plan.ports[at % plan.ports.length]!)
      const waiting = new Map<number, PromiseWithResolvers<void>>()
      socket.on('message', (data) => {
        const { message } = decodeGatewayMessage(String(data))
        if (message.kind === 'result') waiting.get(message.n)?.resolve()
        if (message.kind === 'failed') waiting.get(message.n)?.reject(new Error(String(data)))
      })
      return { socket, waiting }
    }),
  )
  return drive(async (n) => {
    const { socket, waiting } = callers.find((caller) => caller.waiting.size < 64)!
    const answer = Promise.withResolvers<void>()
    const [floor = n] = waiting.set(n, answer).keys()
    const name = `c${n % plan.actors}`
    socket.send(
      encodeMessage({ kind: 'call', type: 'Counter', name, method: 'increment', n, floor }, NO_ARGUMENTS),
    )
    await answer.promise
    waiting.delete(n)
  }, plan).finally(() => callers.map(({ socket }) => socket.close()))
}

const watching: WebSocket[] = []
let got = { bytes: 0, messages: 0 }

/** Replaces the watchers. Each has its own WebSocket. Stalled ones read nothing after their first value. */
export async function watch(plan: {
  readonly port: number
  readonly name: string
  readonly count: number
  readonly isStalled?: true
}): Promise<void> {
  for (const socket of watching.splice(0)) socket.terminate()
  await each(plan.count, 50, async () => {
    const socket = await open(plan.port)
    watching.push(socket)
    socket.send(
      encodeMessage({ kind: 'watch', type: 'Wall', name: plan.name, method: 'view', id: 0 }, NO_ARGUMENTS),
    )
    const pieces = new PieceJoiner()
    for await (const [data] of on(socket, 'message')) if (pieces.add(String(data)) !== undefined) break
    if (plan.isStalled) socket.pause()
    socket.on('message', (data: Buffer) => {
      got.bytes += data.length
      got.messages++
    })
  })
}

/** What all watchers have got since the last request. */
export function received(): typeof got {
  const before = got
  got = { bytes: 0, messages: 0 }
  return before
}
