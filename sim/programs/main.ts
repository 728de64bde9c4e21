// `npm run sim:programs` runs random programs under random faults, and judges them by the guarantees
// (docs/internals/simulator.md). It exits with 1 if a program has failed.

import { parseArgs } from 'node:util'
import { msOf } from '../../testnet/duration.ts'
import { check, shrunk } from './check.ts'
import { describe } from './describe.ts'
import { programOf } from './grammar.ts'
import { runSeries } from './series.ts'

const USAGE = `npm run sim:programs -- [options]

  --seeds n           how many programs to run (default 1000)
  --first n           the first seed (default 1)
  --for 10m           begin no program after this time
  --keep-going        go on after a failure
  --no-shrink         only name the seeds that fail
  --upgrade-every n   every n-th seed begins under the last release (default 20; 0: none)
  --seed n            run one program, and print all that happens
  --replay JSON       the same for a program that a failure has printed
  --shrink            with --seed or --replay: make the program small first
`

const { values } = parseArgs({
  allowNegative: true,
  options: {
    seeds: { type: 'string', default: '1000' },
    first: { type: 'string', default: '1' },
    for: { type: 'string' },
    'keep-going': { type: 'boolean', default: false },
    'upgrade-every': { type: 'string', default: '20' },
    seed: { type: 'string' },
    replay: { type: 'string' },
    shrink: { type: 'boolean' },
    help: { type: 'boolean', default: false },
  },
})

const say = (text: string): void => void process.stdout.write(`${text}\n`)

function numberOf(name: 'seeds' | 'first' | 'upgrade-every' | 'seed'): number {
  if (/^\d+$/.test(values[name] ?? '')) return Number(values[name])
  throw new Error(`--${name} is ${values[name]}: give a whole number`)
}

async function showOne(): Promise<boolean> {
  const ofSeed = (seed: number) => programOf(seed, seed % numberOf('upgrade-every') === 0)
  const whole = await check(
    values.replay === undefined ? await ofSeed(numberOf('seed')) : JSON.parse(values.replay),
  )
  const checked = values.shrink ? await shrunk(whole) : whole
  say(describe(checked, true))
  return checked.findings.length === 0
}

async function runMany(): Promise<boolean> {
  const forMs = values.for === undefined ? Number.POSITIVE_INFINITY : msOf(values.for)
  if (!(forMs > 0)) throw new Error(`--for is ${values.for}: give a duration, such as 90s or 10m`)
  const first = numberOf('first')
  const summary = await runSeries({
    first,
    count: numberOf('seeds'),
    upgradeEvery: numberOf('upgrade-every'),
    forMs,
    keepsGoing: values['keep-going'],
    shrinks: values.shrink !== false,
    report: say,
  })
  const { user, system } = process.cpuUsage()
  say(
    `${summary}\nseeds ${first} to ${first + summary.programs - 1}, ${Math.round((user + system) / 1e6)} s of CPU`,
  )
  return summary.failed === 0
}

if (values.help) say(USAGE)
else if (!(await ((values.seed ?? values.replay) === undefined ? runMany() : showOne()))) process.exitCode = 1
