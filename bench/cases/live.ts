// Connections through gateways, on one peer and on three, beside workerd and another checkout. The systems take turns, and each
// turn has new rooms.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Bench, Case, MetricRow, Row } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { meshes, SETTLE_MS } from '../live/meshes.ts'
import { CHAT, GAME, type Plan, type Played, play, type Way } from '../live/play.ts'
import { skipped } from '../peers/foreign.ts'
import { startWorkerd, WORKERD_HOW } from '../peers/workerd.ts'

export const LIVE_PHASES = ['game', 'chat'] as const
export type LivePhase = (typeof LIVE_PHASES)[number]

interface Phase {
  readonly plan: Plan
  readonly times: Parameters<typeof play>[2]
  readonly figures: readonly (readonly [group: string, unit: string, of: (played: Played) => number])[]
}

const PHASES: Record<LivePhase, Phase> = {
  game: {
    plan: GAME,
    times: { warmUpMs: 300, forMs: 1500 },
    figures: [
      ['a second of a game', 'ms', ({ msPerSecond }) => msPerSecond / GAME.rooms],
      ['frames to each player', '1/s', ({ heardPerSecond }) => heardPerSecond / GAME.sockets],
    ],
  },
  chat: {
    plan: CHAT,
    times: { warmUpMs: 100, forMs: 700 },
    figures: [
      [
        'a durable message to 20',
        'ms',
        ({ msPerSecond, heardPerSecond }) => (20 * msPerSecond) / heardPerSecond,
      ],
      ['a new socket', 'ms', ({ msPerNewSocket }) => msPerNewSocket],
      ['a socket that closes', 'ms', ({ msPerClosedSocket }) => msPerClosedSocket],
    ],
  },
}

const WORKERD = 'workerd'
const BESIDE = ', beside'

export const live = (flags: readonly string[], phases: readonly LivePhase[]): Case => ({
  name: 'live',
  about: 'processor time of the servers for a game, a chat and new sockets, beside workerd',
  async run(bench) {
    const ways = new Map(await waysToMeshes(bench, flags))
    if (bench.beside !== undefined)
      for (const [name, way] of await waysToMeshes(bench, flags, bench.beside)) ways.set(name + BESIDE, way)
    const workerd = await startWorkerd(bench)
    if (workerd) ways.set(WORKERD, { servers: workerd.servers, client: 'raw sockets', routing: 'spread' })
    await sleep(SETTLE_MS)
    const rows: Row[] = [workerd ? { kind: 'note', text: workerd.version } : skipped(WORKERD, WORKERD_HOW)]
    for (const phase of phases) rows.push(...(await measure(bench, ways, PHASES[phase])))
    return rows
  },
})

/** Successive ways lead to different servers, so that none pays for the rooms of the turn before. */
async function waysToMeshes(
  bench: Bench,
  flags: readonly string[],
  checkout?: string,
): Promise<readonly (readonly [name: string, way: Way])[]> {
  const start = meshes(bench, flags, checkout)
  const [one, three] = await Promise.all([start(1), start(3)])
  return [
    ['three peers, sockets spread', { servers: three, client: 'raw sockets', routing: 'spread' }],
    ['one peer', { servers: one, client: 'raw sockets', routing: 'spread' }],
    ['three peers, a gateway for a room', { servers: three, client: 'raw sockets', routing: 'by room' }],
    ['one peer, our client', { servers: one, client: 'our client', routing: 'spread' }],
  ]
}

async function measure(
  { rounds, warmUpMs, say }: Bench,
  ways: ReadonlyMap<string, Way>,
  { plan, times, figures }: Phase,
): Promise<readonly MetricRow[]> {
  say(`${plan.type}: warming up`)
  await Promise.all(Array.from(ways.values(), (way) => play(way, plan, { ...times, warmUpMs })))
  const turns = new Map(Array.from(ways.keys(), (name) => [name, [] as Played[]]))
  for (let round = 1; round <= rounds; round++)
    for (const [name, way] of ways) {
      say(`${plan.type}, ${name}, ${round}/${rounds}`)
      turns.get(name)!.push(await play(way, plan, times))
    }
  return figures.flatMap(([group, unit, of]) =>
    Array.from(turns, ([name, played]): MetricRow => {
      const to = turns.has(name + BESIDE) ? name + BESIDE : WORKERD
      const ratios = turns.get(to)?.map((other, round) => of(played[round]!) / of(other))
      const ratio = ratios && name !== to && { ratio: { to, median: spread(ratios).median } }
      return { kind: 'metric', group, name, unit, value: spread(played.map(of)), ...ratio }
    }),
  )
}
