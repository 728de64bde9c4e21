// Calls with an argument and a result of 30 MB.

import type { Case, MetricRow } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { Worker } from '../harness/worker.ts'

export const largeCalls: Case = {
  name: 'large-calls',
  about: 'processor time of a call with 30 MB there and back, all peers in one process',
  async run(bench) {
    const dataDir = bench.directory()
    const peers = await Worker.start<typeof import('../mesh/large-calls.ts')>(
      new URL('../mesh/large-calls.ts', import.meta.url),
    )
    bench.teardown(() => peers.kill())
    const times = await peers.run('measure', { dataDir, rounds: bench.rounds })
    return [...times].map(
      ([name, { calls, json }]): MetricRow => ({
        kind: 'metric',
        group: '30 MB',
        name,
        unit: 's',
        value: spread(calls),
        ...(json.length > 0 && {
          ratio: { to: 'JSON', median: spread(json.map((floor, n) => calls[n]! / floor)).median },
        }),
      }),
    )
  },
}
