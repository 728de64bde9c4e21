// `npm run fuzz -- --for 2h [--only target] [--seed n]`; see docs/internals/simulator.md. Exits with 1 if it found a fault.

import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { Campaign, type Finding } from './campaign.ts'

const UNITS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000 }
const PROGRESS_MS = 60_000

function fail(error: unknown): never {
  console.error(error instanceof Error ? error.message : error)
  process.exit(2)
}
process.on('uncaughtException', fail)

const { values } = parseArgs({
  options: {
    for: { type: 'string', default: '1m' },
    only: { type: 'string', multiple: true, default: [] },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
  },
})
const forMs = Number(values.for.slice(0, -1)) * (UNITS[values.for.slice(-1)] ?? Number.NaN)
if (!(forMs > 0)) fail(`--for: "${values.for}" is not a duration; write for example 30s, 10m or 2h`)
if (!/^\d+$/.test(values.seed)) fail(`--seed: "${values.seed}" is not a whole number; write for example 7`)

const say = (line: string): unknown => process.stdout.write(`${line}\n`)
const counted = (count: number): string => count.toLocaleString('en')
const inWords = ({ target, kind, detail, place, input }: Finding): string =>
  `${target}: ${kind}: ${detail}${place === undefined ? '' : ` (${place})`}\n  ${input}`

const stop = new AbortController()
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => stop.abort())
const campaign = new Campaign(
  { seed: Number(values.seed), forMs, only: values.only, signal: stop.signal },
  (finding) => say(`found in ${inWords(finding)}`),
)

function totals(): string {
  const { targets, processorMs, findings } = campaign
  const executions = [...targets.values()].reduce((sum, each) => sum + each.executions, 0)
  const seconds = (ms: number): string => `${counted(Math.round(ms / 1000))} s`
  return `after ${seconds(performance.now())}: ${counted(executions)} executions, ${seconds(processorMs)} of processor time, ${findings.length} findings`
}

say(`fuzzing for ${values.for} with seed ${values.seed}`)
setInterval(() => say(totals()), PROGRESS_MS).unref()
await campaign.run()

const row = (name: string, ...cells: readonly string[]): unknown =>
  say(name.padEnd(20) + cells.map((cell) => cell.padStart(14)).join(''))
row('\ntarget'.padEnd(21), 'executions', 'branches', 'findings')
for (const [name, { executions, branches }] of campaign.targets)
  row(
    name,
    ...[executions, branches, campaign.findings.filter(({ target }) => target === name).length].map(counted),
  )
for (const finding of campaign.findings) say(`\n${inWords(finding)}`)
say(`\n${totals()}`)
process.exitCode = campaign.findings.length === 0 ? 0 : 1
