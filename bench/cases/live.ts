// Connections through gateways, on one peer and on three.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Case, metric, type Row } from '../harness/case.ts'
import { meshes as meshesOf, SETTLE_MS } from '../live/meshes.ts'
import { CHAT, costMs, GAME, play } from '../live/play.ts'

/** A quiet socket gets one ping in this time. */
const QUIET_MS = 20_000

export const live = (flags: readonly string[]): Case => ({
  name: 'live',
  about: 'processor time of the servers for a game, a chat, new sockets and quiet ones',
  async run(bench) {
    const start = meshesOf(bench, flags)
    const meshes = await Promise.all([start(1), start(3)])
    const quietly = (what: string, ms: number) =>
      Promise.all(
        meshes.map(async (mesh) => ((await costMs(bench, mesh, what, () => sleep(ms))) * 1000) / ms),
      )

    await sleep(SETTLE_MS)
    const rows: Row[] = []
    const quiet = new Map<string, number[]>()
    for (const kind of ['raw sockets', 'our client'] as const) {
      const chats = []
      for (const mesh of meshes) {
        const group = `${mesh.title}, ${kind}`
        const chat = await play(bench, mesh, kind, CHAT)
        const game = await play(bench, mesh, kind, GAME)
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
