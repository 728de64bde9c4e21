// Disk use under a long load: three peers, one hundred actors of constant size, one million durable calls. The size of
// a data directory must depend on the present state, not on the number of calls.
//
//   node bench/disk-use.ts [--calls 1000000] [--actors 100] [--state-kib 100] [--json]
//
// Exits with 1 if a peer ever needed more than docs/guarantees.md promises.

import { parseArgs } from 'node:util'
import { runDiskUse } from './disk-use/run.ts'

const { values } = parseArgs({
  options: {
    calls: { type: 'string', default: '1000000' },
    actors: { type: 'string', default: '100' },
    'state-kib': { type: 'string', default: '100' },
    json: { type: 'boolean', default: false },
  },
})
const ends: (() => Promise<void>)[] = []
try {
  const outcome = await runDiskUse({
    calls: Number(values.calls),
    actors: Number(values.actors),
    stateKiB: Number(values['state-kib']),
    say: (line) => void process.stderr.write(`${line}\n`),
    teardown: (end) => void ends.push(end),
  })
  const text = values.json
    ? JSON.stringify(outcome, null, 2)
    : Object.entries(outcome)
        .map(([metric, value]) => `${metric.padEnd(22)}${JSON.stringify(value)}`)
        .join('\n')
  process.stdout.write(`${text}\n`)
  process.exitCode = outcome.ok ? 0 : 1
} finally {
  for (const end of ends) await end()
}
