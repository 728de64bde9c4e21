// The table of the README: durable objects behind HTTP and WebSockets, in each system that has them. The systems run one after
// the other, so that none pays for the upkeep of another.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Bench, type Case, metric, type Row } from '../harness/case.ts'
import { memoryMiB } from '../harness/processor.ts'
import { meshes, SETTLE_MS, type Servers } from '../live/meshes.ts'
import { CHAT, GAME, play } from '../live/play.ts'
import { startWebClient } from '../mesh/mesh.ts'
import { skipped } from './foreign.ts'
import { RESTATE_HOW, startRestate } from './restate.ts'
import { startWorkerd, WORKERD_HOW } from './workerd.ts'

const COUNTERS = 100
const IN_FLIGHT = 64
const CALLS_MS = 6000
const PLAY_MS = 4000
const RETRY_MS = 20
/** A request that a killed server has swallowed is repeated after this time. */
const PATIENCE_MS = 10_000

/** How a system is called. `*` in the path stands for the name of a counter. */
const WAYS = {
  gateway: { protocol: 'http1', path: '/mesh/Counter/*/increment', hasSockets: true },
  restate: { protocol: 'http2', path: '/Counter/*/increment', hasSockets: false },
} as const

export const peersActors = (flags: readonly string[]): Case => ({
  name: 'peers-actors',
  about: 'calls, a chat, a game and a kill, beside the runtime of Durable Objects and Restate',
  async run(bench) {
    const start = meshes(bench, flags)
    const rows: Row[] = []
    for (const size of [1, 3] as const) rows.push(...(await measure(bench, await start(size), WAYS.gateway)))
    for (const [name, how, startRival, way] of [
      ['workerd', WORKERD_HOW, startWorkerd, WAYS.gateway],
      ['Restate', RESTATE_HOW, startRestate, WAYS.restate],
    ] as const) {
      const rival = await startRival(bench)
      if (rival === undefined) rows.push(skipped(name, how))
      else rows.push({ kind: 'note', text: rival.version }, ...(await measure(bench, rival.servers, way)))
    }
    return rows
  },
})

/** Ends the servers. */
async function measure(bench: Bench, servers: Servers, way: (typeof WAYS)[keyof typeof WAYS]) {
  const { title, processes, ports } = servers
  const client = await startWebClient(bench)
  const call = (inFlight: number, forMs: number) =>
    client.run(way.protocol, { inFlight, forMs, bytes: 0, ports, actors: COUNTERS, path: way.path })
  await sleep(SETTLE_MS)
  bench.say(`${title}: calls`)
  await call(IN_FLIGHT, Math.max(bench.warmUpMs, CALLS_MS))
  const rows = [
    metric(title, 'a durable call, p50', 'ms', (await call(1, CALLS_MS / 2)).p50Ms),
    metric(title, `such calls, ${IN_FLIGHT} at a time`, '1/s', (await call(IN_FLIGHT, CALLS_MS)).perSecond),
    metric(title, 'memory after them', 'MiB', memoryMiB(processes)),
  ]
  if (way.hasSockets) {
    bench.say(`${title}: a chat and a game`)
    const sockets = { servers, client: 'raw sockets', routing: 'by room' } as const
    const times = { warmUpMs: bench.warmUpMs, forMs: PLAY_MS }
    const chat = await play(sockets, CHAT, times)
    const game = await play(sockets, GAME, times)
    rows.push(
      metric(title, 'CPU time: a durable message to 20', 'ms', (20 * chat.msPerSecond) / chat.heardPerSecond),
      metric(title, 'CPU time: a second of a game', 'ms', game.msPerSecond / GAME.rooms),
    )
    await sleep(SETTLE_MS) // The rooms store the ends of their sockets.
  }
  if (ports.length > 1)
    rows.push(metric(title, 'all answer after kill -9', 'ms', await failover(servers, way.path)))
  await Promise.all(processes.map((each) => each.kill()))
  return rows
}

/** Kills the last server, and resolves with the milliseconds until each counter has answered. Rejects if one has lost a call. */
async function failover({ processes, ports }: Servers, path: string): Promise<number> {
  const increment = async (n: number): Promise<number> => {
    const url = `http://127.0.0.1:${ports[n % (ports.length - 1)]}${path.replace('*', `c${n}`)}`
    for (; ; await sleep(RETRY_MS)) {
      const response = await fetch(url, { method: 'POST', signal: AbortSignal.timeout(PATIENCE_MS) }).catch(
        () => {},
      )
      const text = await response?.text()
      if (response?.ok) return Number(text)
    }
  }
  const incrementAll = () => Promise.all(Array.from({ length: COUNTERS }, (_, n) => increment(n)))
  const before = await incrementAll()
  const began = performance.now()
  await processes[ports.length - 1]!.kill()
  for (const [n, count] of (await incrementAll()).entries())
    if (!(count > before[n]!)) throw new Error(`counter ${n} has gone from ${before[n]} to ${count}`)
  return performance.now() - began
}
