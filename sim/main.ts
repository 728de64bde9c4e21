// `npm run sim`: runs many seeds in several processes, and prints one report. docs/internals/simulator.md explains it.

import { Command, CommanderError, InvalidArgumentError, Option } from 'commander'
import { MODES, type Mode } from './modes.ts'
import { PROCESS_SEQUENCES, SEQUENCES } from './sequences/run.ts'
import { SeedPool } from './swarm/pool.ts'
import { Report } from './swarm/report.ts'

/** A broken promise takes precedence over an exception, and an exception over a missed deadline. */
const EXIT = { ok: 0, safety: 1, liveness: 2, crash: 3, usage: 64, interrupted: 130 } as const

const SEEDS = 1000
const ALL: Partial<Record<Mode, number>> = {
  sequences: SEQUENCES.length,
  'process-sequences': PROCESS_SEQUENCES.length,
}
const PROGRESS_EVERY_MS = 60_000

interface Options {
  readonly seeds?: number
  readonly first: number
  readonly seed?: number
  readonly trace?: true
  readonly stacks?: true
  readonly mode: Mode
  readonly workers: number
  readonly json?: true
}

const integer =
  (least: number) =>
  (text: string): number => {
    const value = Number(text)
    if (Number.isSafeInteger(value) && value >= least && value < 2 ** 32) return value
    throw new InvalidArgumentError(`It must be a whole number from ${least} to ${2 ** 32 - 1}.`)
  }

function parse(argv: readonly string[]): Options {
  const modes = new Map<Mode, Option>()
  const modeOption = (mode: Mode, description: string): Option => {
    const earlier = [...modes.values()].map((each) => each.attributeName())
    return modes.set(mode, new Option(`--${mode}`, description).conflicts(earlier)).get(mode)!
  }
  const program = new Command('npm run sim --')
    .description(
      'Simulates whole meshes under random faults. One seed decides everything that happens in its run.',
    )
    .addOption(
      new Option('--seeds <n>', `how many seeds to run (default: ${SEEDS}, or all sequences)`).argParser(
        integer(1),
      ),
    )
    .addOption(new Option('--first <seed>', 'the first of them').argParser(integer(0)).default(1))
    .addOption(
      new Option('--seed <seed>', 'run this one alone').argParser(integer(0)).conflicts(['seeds', 'first']),
    )
    .addOption(new Option('--trace', 'with --seed: tell everything that happens, with its virtual time'))
    .addOption(
      new Option('--stacks', 'with --seed: give errors their stack traces, which can change the run'),
    )
    .addOption(modeOption('damage', 'damage disks in every seed, not only in some'))
    .addOption(modeOption('sequences', 'each seed is one sequence of events on three peers'))
    .addOption(modeOption('process-sequences', 'the same on three machines with attached processes'))
    .addOption(modeOption('workflows', 'each seed runs generated workflows'))
    .addOption(modeOption('half-broken', 'a half-broken network in every seed, with timed calls'))
    .addOption(modeOption('indexes', 'each seed checks indexes and the change feed'))
    .addOption(modeOption('releases', 'each seed deploys generated releases over old states'))
    .addOption(modeOption('transactions', 'each seed checks transactions beside plain calls'))
    .addOption(modeOption('keyed-transactions', 'the same under placement keys that change'))
    .addOption(modeOption('keyed-apps', 'indexes, workflows, connections or releases under such keys'))
    .addOption(modeOption('connections', 'each seed checks connections and intervals'))
    .addOption(modeOption('slow-links', 'each seed sends megabytes over links with rates and queues'))
    .addOption(
      modeOption('mesh-versions', 'each seed upgrades a mesh of the last release, goes back, and finalizes'),
    )
    .addOption(new Option('--workers <n>', 'processes to run in').argParser(integer(1)).default(2))
    .addOption(new Option('--json', 'one JSON object at the end, instead of text'))
    .exitOverride()
    .parse([...argv], { from: 'user' })
  const [mode = 'random'] = [...modes].find(([, each]) => program.getOptionValue(each.attributeName())) ?? []
  const options = { ...program.opts<Options>(), mode }
  for (const flag of ['trace', 'stacks'] as const)
    if (options[flag] && options.seed === undefined)
      program.error(`error: --${flag} tells of one run: name it with --seed`, { exitCode: EXIT.usage })
  return options
}

async function main(): Promise<number> {
  const options = parse(process.argv.slice(2))
  const { seed, json, mode } = options
  const first = seed ?? options.first
  const last = seed ?? options.first + (options.seeds ?? ALL[mode] ?? SEEDS) - 1
  const report = new Report(mode === 'random' ? [] : [`--${mode}`])
  const print = (text: string): void => void process.stdout.write(`${text}\n`)
  const say = (text: string): void => {
    if (!json && text !== '') print(text)
  }
  say(`seeds ${first} to ${last}`)
  let isWhole = true
  if (seed === undefined) {
    const pool = new SeedPool(Math.min(options.workers, last - first + 1))
    const progress = setInterval(() => console.error(report.progress(last - first + 1)), PROGRESS_EVERY_MS)
    process.once('SIGINT', () => pool.stop())
    await pool.run(first, last, (result) => say(report.add(result)), mode)
    clearInterval(progress)
    isWhole = !pool.isStopped
  } else {
    const shown = { ...(options.trace && { trace: say }), stacks: options.stacks === true }
    say(report.add(await MODES[mode](seed, shown)))
  }
  print(json ? JSON.stringify(report.toJson(first, last)) : report.summary())
  return isWhole || report.outcome !== 'ok' ? EXIT[report.outcome] : EXIT.interrupted
}

try {
  process.exitCode = await main()
} catch (error) {
  if (!(error instanceof CommanderError)) throw error
  process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.usage
}
