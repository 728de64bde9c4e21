// The clients of a chat and of a game.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { type ClientConnection, createClient } from '../../node/web/client/index.ts'
import { each, paced } from '../harness/drive.ts'
import { processorUs } from '../harness/processor.ts'
import type { Servers } from './meshes.ts'

export interface Plan {
  readonly type: 'Chat' | 'Game'
  readonly rooms: number
  readonly sockets: number
  readonly perSecond: number
  readonly messageOf: (n: number) => object
}

export const CHAT: Plan = {
  type: 'Chat',
  rooms: 15,
  sockets: 300,
  perSecond: 100,
  messageOf: () => ({ text: randomBytes(50).toString('hex') }),
}
export const GAME: Plan = {
  type: 'Game',
  rooms: 2,
  sockets: 32,
  perSecond: 32 * 20,
  messageOf: (seq) => ({ seat: (seq >> 1) % 16, seq }),
}

/** How the clients reach the servers. */
export interface Way {
  readonly servers: Servers
  readonly client: keyof typeof CLIENTS
  /** `spread`: each socket goes to the next gateway. `by room`: all of a room go to one, as with the proxy files that we ship. */
  readonly routing: 'spread' | 'by room'
}

interface Socket {
  send(message: object): unknown
  close(): unknown
}

type Hear = (message: { readonly n: number }) => void

const OPENING_AT_ONCE = 16
/** Time for the servers to end the connections of sockets that have closed. */
const CLOSING_MS = 500

const CLIENTS = {
  'raw sockets'(port: number, token: string, type: string, name: string, hear: Hear): Socket {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/mesh/${type}/${name}`, {
      headers: { authorization: token },
    })
    socket.on('message', (data) => hear(JSON.parse(String(data))))
    return { send: (message) => socket.send(JSON.stringify(message)), close: () => socket.close(1000) }
  },
  'our client'(port: number, token: string, type: string, name: string, hear: Hear): Socket {
    const client = createClient({ url: `http://127.0.0.1:${port}/mesh`, token, transport: 'websocket' })
    const room = client.actor(type, name) as unknown as { connect(): ClientConnection<object, { n: number }> }
    const connection = room.connect()
    connection.subscribe(hear)
    return { send: (message) => connection.send(message), close: () => client.close() }
  },
}

/** The processor time of the servers during `work`, in milliseconds. */
async function costMs({ processes }: Servers, work: () => Promise<unknown>): Promise<number> {
  const before = processorUs(processes)
  await work()
  return (processorUs(processes) - before) / 1000
}

/** The processor time of the servers, in milliseconds, and what the clients have heard. */
export interface Played {
  readonly msPerNewSocket: number
  readonly msPerClosedSocket: number
  readonly msPerSecond: number
  readonly heardPerSecond: number
}

let plays = 0

/** Fills new rooms, sends at the plan's rate, and closes the sockets. Throws if a socket misses a message. */
export async function play(
  { servers, client, routing }: Way,
  { type, rooms, sockets: count, perSecond, messageOf }: Plan,
  { warmUpMs, forMs }: { readonly warmUpMs: number; readonly forMs: number },
): Promise<Played> {
  const prefix = `${type}${plays++}`
  const sockets: Socket[] = []
  let heard = 0
  let gaps = 0
  let sent = 0
  const open = (n: number) =>
    new Promise<void>((opened) => {
      const room = n % rooms
      const seat = Math.floor(n / rooms)
      const port = servers.ports[(routing === 'spread' ? room + seat : room) % servers.ports.length]!
      let last: number | undefined
      sockets[n] = CLIENTS[client](port, `${prefix}-user-${n}`, type, `${prefix}-${room}`, (message) => {
        if (message.n !== (last ?? message.n - 1) + 1) gaps++
        last = message.n
        heard++
        opened()
      })
    })
  const send = async () => sockets[sent % count]!.send(messageOf(sent++))

  const openMs = await costMs(servers, () => each(count, OPENING_AT_ONCE, open))
  await paced(send, perSecond, sleep(warmUpMs))
  heard = 0
  const busyMs = await costMs(servers, () => paced(send, perSecond, sleep(forMs)))
  if (gaps > 0 || heard === 0) throw new Error(`${type}: ${heard} messages have arrived, with ${gaps} gaps`)
  const heardPerSecond = (heard * 1000) / forMs
  const closeMs = await costMs(servers, () => {
    for (const socket of sockets) socket.close()
    return sleep(CLOSING_MS)
  })
  return {
    msPerNewSocket: openMs / count,
    msPerClosedSocket: closeMs / count,
    msPerSecond: (busyMs * 1000) / forMs,
    heardPerSecond,
  }
}
