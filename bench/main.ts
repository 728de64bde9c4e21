// Measures real processes on this machine, each with its floor in the same run.
//
//   npm run bench                         every case
//   npm run bench -- durable reads        some of them
//   npm run bench -- --list               what there is
//   npm run bench -- --json > bench.json  rows as JSON; what is going on goes to stderr
//
// --rounds <n> (3)         number of measurements of each subject; the subjects take turns
// --for-ms <ms> (700)      duration of one measurement of calls in a loop
// --warm-up-ms <ms> (3000) duration of the calls before a subject is measured
// --metrics                `calls` and `durable` compare calls with metrics on all peers, and without a listener
// --size <n> (100000)      actors of `indexes` and `migration`; with 1000 the former leaves out the backfill and the memory, and takes a minute
// --stored-mb <n> (10000)  the data of `gigabytes` and `archive`, which need four times as much free disk
// --weights-mb <n,n> (8,48,512) the sizes of `checkpoints`
// --scenes <pattern>, --seed <n> (1)      the scenes of `growth` whose names match; their inputs
// --beside <checkout>      `start`, `cores`, `day`, `growth`, `live` and `stack` also measure another checkout, which must be built
//
// The options of `day`:
// --size <n> (100000), --rate <n> (300)   records; calls a second
// --seconds <n> (30)       the length of a turn of `steady`; the other times change in proportion
// --phases <a,b>           of steady, zipf, uniform, deploy, after, kill and backup, in any order, also repeated
// --systems <a,b>          of mesh, small-mesh, archived-mesh, postgres and etcd; all run at once, and take turns
// --plot <file>            draws the latency through the first deployment of each system, as SVG
// --host-flag=<flag>       for the Node.js of the hosts, such as --cpu-prof; can be repeated
// `stack` shares most of them, with defaults of its own. `live` and `peers-actors` take --host-flag.
// --phases and --systems apply to `stack` if it is the only case. So does --phases to `live`, which has game and chat.
//
// The tables show the median of the rounds, with their range in brackets.
// Exits with 1 if a case failed.

import { cpus, loadavg, release, totalmem } from 'node:os'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { LIVE_PHASES } from './cases/live.ts'
import { STACK_PHASES } from './cases/stack.ts'
import { allCases } from './cases.ts'
import { PHASES } from './day/phases.ts'
import { SYSTEMS } from './day/report.ts'
import { type Case, exitOnSignals, type Row, runCase } from './harness/case.ts'
import { serverFlags } from './harness/flags.ts'
import { tables } from './harness/table.ts'
import { STACKS } from './stack/report.ts'

interface Result {
  readonly case: string
  readonly seconds: number
  /** Average number of processes that wanted a processor, in the minute before the case and in its last minute. */
  readonly load: { readonly before: number; readonly after: number }
  readonly rows: readonly Row[]
  readonly error?: string
}

const say = (line: string): void => void process.stderr.write(`${line}\n`)
const wholeNumber = (name: string, text: string): number => {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 1)
    throw new Error(`--${name} ${text}: give a whole number from 1 on, such as --${name} 3`)
  return value
}

/** All that are known, unless the flag chooses some. */
const namesIn = <Name extends string>(
  flag: string,
  text: string | undefined,
  known: readonly Name[],
): readonly Name[] =>
  text?.split(',').map((given) => {
    const name = known.find((each) => each === given)
    if (name === undefined) throw new Error(`--${flag} ${given}: give some of ${known.join()}`)
    return name
  }) ?? known

async function measure(
  it: Case,
  options: { rounds: number; forMs: number; warmUpMs: number; metrics: boolean; beside: string | undefined },
): Promise<Result> {
  say(`— ${it.name}: ${it.about}`)
  const since = performance.now()
  const before = loadavg()[0] ?? 0
  const done = (rows: readonly Row[]): Result => ({
    case: it.name,
    seconds: Math.round((performance.now() - since) / 1000),
    load: { before, after: loadavg()[0] ?? 0 },
    rows,
  })
  try {
    return done(await runCase(it, { ...options, say: (line) => say(`  ${line}`) }))
  } catch (error) {
    return { ...done([]), error: error instanceof Error ? (error.stack ?? error.message) : `${error}` }
  }
}

function printed({ name, about }: Case, { seconds, load, rows, error }: Result): string {
  const title = `## ${name}: ${about}`
  const how = `${seconds} s, load ${load.before.toFixed(1)} to ${load.after.toFixed(1)}`
  return [title, error === undefined ? tables(rows) : `FAILED: ${error}`, how].join('\n\n')
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      rounds: { type: 'string', default: '3' },
      'for-ms': { type: 'string', default: '700' },
      'warm-up-ms': { type: 'string', default: '3000' },
      metrics: { type: 'boolean', default: false },
      beside: { type: 'string' },
      size: { type: 'string' },
      'stored-mb': { type: 'string', default: '10000' },
      'weights-mb': { type: 'string', default: '8,48,512' },
      rate: { type: 'string', default: '300' },
      seconds: { type: 'string' },
      phases: { type: 'string' },
      systems: { type: 'string' },
      plot: { type: 'string' },
      scenes: { type: 'string', default: '' },
      seed: { type: 'string', default: '1' },
      'host-flag': { type: 'string', multiple: true, default: [] },
      json: { type: 'boolean', default: false },
      list: { type: 'boolean', default: false },
    },
  })
  const chosen = { phases: values.phases, systems: values.systems }
  const ofStack = positionals.join() === 'stack' ? chosen : undefined
  const ofLive = positionals.join() === 'live' ? chosen : undefined
  const ofDay = ofStack || ofLive ? undefined : chosen
  // As docs/operating/production.md tells apps to start. A later flag overrides an earlier one.
  const hostFlags = [...serverFlags(), ...values['host-flag']]
  const cases = allCases(
    {
      size: wholeNumber('size', values.size ?? '100000'),
      rate: wholeNumber('rate', values.rate),
      seconds: wholeNumber('seconds', values.seconds ?? '30'),
      phases: namesIn('phases', ofDay?.phases, PHASES),
      systems: namesIn('systems', ofDay?.systems, SYSTEMS),
      plot: values.plot,
      hostFlags,
    },
    {
      size: wholeNumber('size', values.size ?? '30000'),
      seconds: wholeNumber('seconds', values.seconds ?? '3'),
      phases: namesIn('phases', ofStack?.phases, STACK_PHASES),
      systems: namesIn('systems', ofStack?.systems, STACKS),
      hostFlags,
    },
    wholeNumber('stored-mb', values['stored-mb']) * 1e6,
    values['weights-mb'].split(',').map((text) => wholeNumber('weights-mb', text) * 1e6),
    namesIn('phases', ofLive?.phases, LIVE_PHASES),
    { scenes: new RegExp(values.scenes), seed: wholeNumber('seed', values.seed), hostFlags },
  )
  const list = cases.map(({ name, about }) => `${name.padEnd(16)}${about}`).join('\n')
  if (values.list) {
    process.stdout.write(`${list}\n`)
    return
  }
  const unknown = positionals.filter((name) => !cases.some((each) => each.name === name))
  if (unknown.length > 0) throw new Error(`no case is called ${unknown.join(', ')}; there are:\n${list}`)
  const options = {
    rounds: wholeNumber('rounds', values.rounds),
    forMs: wholeNumber('for-ms', values['for-ms']),
    warmUpMs: wholeNumber('warm-up-ms', values['warm-up-ms']),
    metrics: values.metrics,
    beside: values.beside && resolve(values.beside),
  }
  const [cpu] = cpus()
  const machine = {
    processors: cpus().length,
    model: cpu?.model.trim() ?? '',
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    system: `${process.platform} ${release()}`,
    node: process.version,
  }
  const results: Result[] = []
  if (!values.json)
    process.stdout.write(
      `${machine.processors} × ${machine.model}, ${machine.memoryGiB} GiB, ${machine.system}, node ${machine.node}\n`,
    )
  for (const it of cases.filter(({ name }) => positionals.length === 0 || positionals.includes(name))) {
    const result = await measure(it, options)
    results.push(result)
    if (!values.json) process.stdout.write(`\n${printed(it, result)}\n`)
  }
  if (values.json) process.stdout.write(`${JSON.stringify({ machine, ...options, results }, null, 2)}\n`)
  process.exitCode = results.every(({ error }) => error === undefined) ? 0 : 1
}

exitOnSignals()
await main().catch((error: Error) => {
  say(error.message)
  process.exitCode = 2
})
