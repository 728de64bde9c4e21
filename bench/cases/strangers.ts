// The cost of strangers for the peer that they pester. Everybody has the same address here, which is the worst case.

import { setTimeout as sleep } from 'node:timers/promises'
import { decodeInvite, encodeInvite } from '../../node/net/transport/invite.ts'
import type { Case, MetricRow } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { Worker } from '../harness/worker.ts'
import { startMesh } from '../mesh/mesh.ts'
import { ATTACKS } from '../mesh/stranger.ts'

const NOBODY = 'no stranger'
const METRICS = [
  { key: 'cpu', group: 'processor of the peer without calls, share of one', unit: '' },
  { key: 'rss', group: 'its resident memory', unit: 'MiB' },
  { key: 'p50Ms', group: 'a call, p50', unit: 'ms' },
  { key: 'p99Ms', group: 'a call, p99', unit: 'ms' },
  { key: 'stallMs', group: 'longest stall of its event loop', unit: 'ms' },
  { key: 'joinMs', group: 'a new peer joins', unit: 'ms' },
] as const

export const strangers: Case = {
  name: 'strangers',
  about: 'calls, joins, processor time and memory of a peer while strangers pester it',
  async run(bench) {
    const { hosts, client } = await startMesh(bench, 1)
    const host = hosts[0]!
    const start = async <Jobs extends object>(file: string): Promise<Worker<Jobs>> => {
      const worker = await Worker.start<Jobs>(new URL(file, import.meta.url))
      bench.teardown(() => worker.kill())
      return worker
    }
    const stranger = await start<typeof import('../mesh/stranger.ts')>('../mesh/stranger.ts')
    const joiner = await start<typeof import('../mesh/peer.ts')>('../mesh/peer.ts')
    const whole = decodeInvite(await host.run('invite'))
    const address = whole.addresses[0]!
    // Otherwise a new peer would just join through the client.
    const invite = encodeInvite({ ...whole, addresses: [address] })
    await client.run('create', { type: 'Echo', names: ['one'], inFlight: 1 })
    const calls = (forMs: number) =>
      client.run('calls', { type: 'Echo', method: 'echo', names: ['one'], inFlight: 1, bytes: 64, forMs })

    async function measure() {
      const before = await host.run('usage')
      const since = performance.now()
      await sleep(bench.forMs)
      const after = await host.run('usage')
      const cpu = (after.cpuUs - before.cpuUs) / 1000 / (performance.now() - since)
      const called = await calls(bench.forMs)
      const joining = performance.now()
      await joiner.run('start', { dataDir: bench.directory(), host: false, keep: false, invite })
      const joinMs = performance.now() - joining
      await joiner.run('leave')
      return { ...called, ...(await host.stalls()), cpu, rss: after.rss / 2 ** 20, joinMs }
    }

    await calls(bench.warmUpMs)
    const rows: MetricRow[] = []
    for (const name of [NOBODY, ...(Object.keys(ATTACKS) as (keyof typeof ATTACKS)[])] as const) {
      bench.say(name)
      await host.stalls()
      if (name !== NOBODY) await stranger.run('begin', { name, address })
      await sleep(bench.warmUpMs)
      const rounds = [await measure()]
      while (rounds.length < bench.rounds) rounds.push(await measure())
      await stranger.run('end')
      for (const { key, group, unit } of METRICS)
        rows.push({ kind: 'metric', group, name, unit, value: spread(rounds.map((round) => round[key])) })
    }
    return rows
  },
}
