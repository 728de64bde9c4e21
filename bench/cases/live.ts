// Connections through gateways, on one peer and on three. Sockets are spread over the gateways, as by a load balancer.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { type ClientConnection, createClient } from '../../node/web/client/index.ts'
import { built } from '../harness/built.ts'
import { type Case, metric, type Row } from '../harness/case.ts'
import { each, paced } from '../harness/drive.ts'
import { processorUs } from '../harness/processor.ts'

const CHAT = { type: 'Chat', rooms: 50, sockets: 1000, perSecond: 100 }
const GAME = { type: 'Game', rooms: 2, sockets: 32, perSecond: 32 * 20 }
const BUSY_MS = 4000
/** A quiet socket gets one ping in this time. */
const QUIET_MS = 20_000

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

export const live = (flags: readonly string[]): Case => ({
  name: 'live',
  about: 'processor time of the servers for a game, a chat, new sockets and quiet ones',
  async run(bench) {
    const fork = built<typeof import('../live/server.ts')>(
      new URL('../live/server.ts', import.meta.url),
      bench.directory(),
      flags,
    )
    const meshes = await Promise.all(
      [1, 3].map(async (size) => {
        const peers = await Promise.all(Array.from({ length: size }, fork))
        bench.teardown(() => Promise.all(peers.map((peer) => peer.close())))
        const ports: number[] = []
        for (const peer of peers) {
          const joining = ports.length > 0 && { invite: await peers[0]!.run('invite') }
          ports.push(await peer.run('start', { dataDir: bench.directory(), ...joining }))
        }
        return { title: size === 1 ? 'one peer' : 'three peers', peers, ports }
      }),
    )
    type LiveMesh = (typeof meshes)[0]
    const costMs = async ({ title, peers }: LiveMesh, what: string, work: () => Promise<unknown>) => {
      bench.say(`${title}: ${what}`)
      const before = processorUs(peers)
      await work()
      return (processorUs(peers) - before) / 1000
    }
    const quietly = (what: string, ms: number) =>
      Promise.all(meshes.map(async (mesh) => ((await costMs(mesh, what, () => sleep(ms))) * 1000) / ms))

    /** Fills the rooms, and sends at the plan's rate. Throws if a socket misses a message. */
    async function play(
      mesh: LiveMesh,
      kind: keyof typeof KINDS,
      plan: typeof CHAT,
      messageOf: (n: number) => object,
    ) {
      const { type, rooms, perSecond } = plan
      const sockets: { send(message: object): unknown; close(): unknown }[] = []
      let [heard, gaps, sent] = [0, 0, 0]
      const open = (n: number) =>
        new Promise<void>((opened) => {
          let last: number | undefined
          const port = mesh.ports[n % mesh.ports.length]!
          sockets[n] = KINDS[kind](
            port,
            `${kind[0]}${type}${n}`,
            type,
            `${kind[0]}${n % rooms}`,
            (message) => {
              if (message.n !== (last ?? message.n - 1) + 1) gaps++
              last = message.n
              heard++
              opened()
            },
          )
        })
      const send = async () => sockets[sent % plan.sockets]!.send(messageOf(sent++))
      const openMs = await costMs(mesh, `${type} opens`, () => each(plan.sockets, 16, open))
      await costMs(mesh, `${type} warms up`, () => paced(send, perSecond, sleep(bench.warmUpMs)))
      heard = 0
      const busyMs = await costMs(mesh, `${type} runs`, () => paced(send, perSecond, sleep(BUSY_MS)))
      if (gaps > 0 || heard === 0)
        throw new Error(`${type}: ${heard} messages have arrived, with ${gaps} gaps`)
      const close = () => sockets.map((socket) => socket.close())
      return {
        openMs,
        msPerSecond: (busyMs * 1000) / BUSY_MS,
        heardPerSecond: (heard * 1000) / BUSY_MS,
        close,
      }
    }

    await sleep(3000) // Shards are placed only on peers whose links have worked for this long.
    const rows: Row[] = []
    const quiet = new Map<string, number[]>()
    for (const kind of ['raw sockets', 'our client'] as const) {
      const chats = []
      for (const mesh of meshes) {
        const group = `${mesh.title}, ${kind}`
        const chat = await play(mesh, kind, CHAT, () => ({ text: randomBytes(50).toString('hex') }))
        const game = await play(mesh, kind, GAME, (seq) => ({ seat: (seq >> 1) % 16, seq }))
        game.close()
        chats.push(chat)
        rows.push(
          metric(group, 'a second of a room', 'ms', game.msPerSecond / GAME.rooms),
          metric(group, 'frames to each player', '1/s', game.heardPerSecond / GAME.sockets),
          metric(group, 'a durable message to 20', 'ms', (20 * chat.msPerSecond) / chat.heardPerSecond),
          metric(group, 'a new socket', 'ms', chat.openMs / CHAT.sockets),
        )
      }
      await sleep(3000) // The rooms fall asleep.
      quiet.set(kind, await quietly('quiet sockets', QUIET_MS))
      for (const chat of chats) chat.close()
      await sleep(3000)
    }
    await sleep(7000) // A gateway watches its event loop for 10 s after the last message.
    const rest = await quietly('rest', QUIET_MS / 2)
    for (const [n, { title }] of meshes.entries()) {
      rows.push(metric(title, 'a second at rest', 'ms', rest[n]!))
      for (const [kind, ms] of quiet)
        rows.push(metric(title, `beyond that, 1,000 quiet: ${kind}`, 'ms', ms[n]! - rest[n]!))
    }
    return rows
  },
})
