// `mesh chaos --scenario`: repeats single half-broken networks, and measures how long clients waited.

import { messageOf } from '../node/transport/errors.ts'
import type { JudgedFault } from '../testnet/chaos/availability.ts'
import { type ChaosOptions, runChaos, type Trial } from '../testnet/chaos/chaos.ts'
import { type Figures, figuresOf } from '../testnet/chaos/figures.ts'
import { SCENARIOS, type ScenarioName } from '../testnet/chaos/scenarios.ts'
import { availabilityTable } from './helpers/chaos-text.ts'
import { withoutDump } from './helpers/testnet-errors.ts'

export interface ScenarioTrial extends JudgedFault {
  readonly scenario: ScenarioName
  readonly seed: number
}

export interface TrialsReport {
  /** All trials took place, none broke a promise, and waits were within their bounds unless the machine was too busy. */
  readonly ok: boolean
  readonly scenarios: Readonly<Partial<Record<ScenarioName, Figures>>>
  readonly trials: readonly ScenarioTrial[]
  /** Broken promises, trials that did not recover, and meshes that did not start. */
  readonly problems: readonly string[]
}

type TrialOptions = Omit<ChaosOptions, 'seconds' | 'kinds' | 'trials' | 'netns'>
type NamedTrial = Trial & { readonly name: ScenarioName }

/**
 * Runs each scenario `times` times, with consecutive seeds. Scenarios that need the same kind of mesh take turns in one,
 * so that a machine whose speed changes affects them alike. A mesh that does not recover is replaced by a new one.
 */
export async function runTrials(
  {
    names,
    times,
    ...options
  }: TrialOptions & { readonly names: readonly ScenarioName[]; readonly times: number },
  print: (text: string) => void,
): Promise<TrialsReport> {
  const [trials, problems]: [ScenarioTrial[], string[]] = [[], []]
  const planned = Array.from({ length: times }, (_, n) =>
    names.map((name): NamedTrial => ({ name, scenario: SCENARIOS[name], seed: options.seed + n })),
  ).flat()
  for (const name of names) print(`${name}: ${SCENARIOS[name].text}\n`)
  for (const left of Map.groupBy(planned, ({ scenario }) => `${scenario.peers} ${scenario.links}`).values())
    while (left.length > 0) {
      const run = await runOnOneMesh(left, options)
      for (const trial of run.trials) print(textOf(trial))
      const { name, seed } = left.splice(0, Math.max(1, run.trials.length)).at(-1)!
      const found = run.problems.map((text) => `until ${name}, seed ${seed}: ${text}`)
      for (const problem of found) print(`${problem}\n`)
      trials.push(...run.trials)
      problems.push(...found)
    }
  const scenarios = Object.fromEntries(
    names.map((name) => [name, figuresOf(trials.filter(({ scenario }) => scenario === name))]),
  )
  const isGood = ({ breaches, isBusy }: ScenarioTrial): boolean => isBusy || breaches.length === 0
  const ok = problems.length === 0 && trials.length === planned.length && trials.every(isGood)
  return { ok, scenarios, trials, problems }
}

async function runOnOneMesh(
  trials: readonly NamedTrial[],
  options: TrialOptions,
): Promise<Pick<TrialsReport, 'trials' | 'problems'>> {
  const { peers = options.peers } = trials[0]!.scenario
  try {
    const result = await runChaos({ ...options, peers, seconds: 0, kinds: [], trials, netns: true })
    return {
      trials: result.availability.map((judged, n) => ({
        scenario: trials[n]!.name,
        seed: trials[n]!.seed,
        ...judged,
      })),
      problems: [
        ...result.problems.map(({ promise, text }) => `${promise}: ${text}`),
        ...result.stuck.map((text) => text.split('\n')[0]!), // without what every peer saw
      ],
    }
  } catch (error) {
    return { trials: [], problems: [messageOf(withoutDump(error))] }
  }
}

function textOf({ scenario, seed, breaches, isBusy }: ScenarioTrial): string {
  const busy = isBusy && breaches.length > 0 ? ' (the machine was too busy to tell)' : ''
  const found = breaches.map((text) => `\n  ${text}`).join('')
  return `${scenario}, seed ${seed}${busy}:${found || ' within all bounds'}\n`
}

export const trialsText = ({ scenarios, problems }: TrialsReport): string =>
  `\nMedian / maximum ≤ bound, in ms:\n\n${availabilityTable('scenario', scenarios)}${problems.map((text) => `\n${text}`).join('')}\n`
