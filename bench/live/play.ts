// The clients of a chat and of a game. Sockets are spread over the servers, as by a load balancer.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { type ClientConnection, createClient } from '../../node/web/client/index.ts'
import type { Bench } from '../harness/case.ts'
import { each, paced } from '../harness/drive.ts'
import { processorUs } from '../harness/processor.ts'
import type { Servers } from './meshes.ts'

export const CHAT = {
  type: 'Chat',
  rooms: 50,
  sockets: 1000,
  perSecond: 100,
  messageOf: (_n: number): object => ({ text: randomBytes(50).toString('hex') }),
}
export const GAME = {
  type: 'Game',
  rooms: 2,
  sockets: 32,
  perSecond: 32 * 20,
  messageOf: (seq: number): object => ({ seat: (seq >> 1) % 16, seq }),
}
const BUSY_MS = 4000

type Hear = (message: { readonly n: number }) => void

const KINDS = {
  'raw sockets'(port: number, token: string, type: string, name: string, hear: Hear) {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/mesh/${type}/${name}`, {
      headers: { authorization: token },
    })
    socket.on('message', (data) => hear(JSON.parse(String(data))))
    return { send: (message: object) => socket.send(JSON.stringify(message)), close: () => socket.close() }
  },
  'our client'(port: number, token: string, type: string, name: string, hear: Hear) {
    const client = createClient({ url: `http://127.0.0.1:${port}/mesh`, token, transport: 'websocket' })
    const room = client.actor(type, name) as unknown as { connect(): ClientConnection<object, { n: number }> }
    const connection = room.connect()
    connection.subscribe(hear)
    return { send: (message: object) => connection.send(message), close: () => client.close() }
  },
}

/** The processor time of the servers during `work`, in milliseconds. */
export async function costMs(bench: Bench, servers: Servers, what: string, work: () => Promise<unknown>) {
  bench.say(`${servers.title}: ${what}`)
  const before = processorUs(servers.processes)
  await work()
  return (processorUs(servers.processes) - before) / 1000
}

/** Fills the rooms, and sends at the plan's rate. Throws if a socket misses a message. */
export async function play(bench: Bench, servers: Servers, kind: keyof typeof KINDS, plan: typeof CHAT) {
  const { type, rooms, perSecond, messageOf } = plan
  const sockets: { send(message: object): unknown; close(): unknown }[] = []
  let [heard, gaps, sent] = [0, 0, 0]
  const open = (n: number) =>
    new Promise<void>((opened) => {
      let last: number | undefined
      const port = servers.ports[n % servers.ports.length]!
      sockets[n] = KINDS[kind](port, `${kind[0]}${type}${n}`, type, `${kind[0]}${n % rooms}`, (message) => {
        if (message.n !== (last ?? message.n - 1) + 1) gaps++
        last = message.n
        heard++
        opened()
      })
    })
  const send = async () => sockets[sent % plan.sockets]!.send(messageOf(sent++))
  const openMs = await costMs(bench, servers, `${type} opens`, () => each(plan.sockets, 16, open))
  await costMs(bench, servers, `${type} warms up`, () => paced(send, perSecond, sleep(bench.warmUpMs)))
  heard = 0
  const busyMs = await costMs(bench, servers, `${type} runs`, () => paced(send, perSecond, sleep(BUSY_MS)))
  if (gaps > 0 || heard === 0) throw new Error(`${type}: ${heard} messages have arrived, with ${gaps} gaps`)
  const close = () => sockets.map((socket) => socket.close())
  return {
    openMs,
    msPerSecond: (busyMs * 1000) / BUSY_MS,
    heardPerSecond: (heard * 1000) / BUSY_MS,
    close,
  }
}
