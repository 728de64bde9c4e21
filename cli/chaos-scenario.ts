// `mesh chaos --scenario`: repeats single half-broken networks, and measures how long clients waited.

import { messageOf } from '../node/transport/errors.ts'
import type { JudgedFault } from '../testnet/chaos/availability.ts'
import { type ChaosOptions, runChaos } from '../testnet/chaos/chaos.ts'
import { type Figures, figuresOf } from '../testnet/chaos/figures.ts'
import { SCENARIOS, type Scenario, type ScenarioName } from '../testnet/chaos/scenarios.ts'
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

type TrialOptions = Omit<ChaosOptions, 'seconds' | 'kinds' | 'scenario' | 'netns'> & {
  readonly times: number
}

/** Runs each scenario `times` times, with consecutive seeds. A mesh that does not recover is replaced by a new one. */
export async function runTrials(
  { names, ...options }: TrialOptions & { readonly names: readonly ScenarioName[] },
  print: (text: string) => void,
): Promise<TrialsReport> {
  const [trials, problems]: [ScenarioTrial[], string[]] = [[], []]
  const scenarios: Partial<Record<ScenarioName, Figures>> = {}
  for (const name of names) {
    print(`${name}: ${SCENARIOS[name].text}\n`)
    for (let done = 0; done < options.times; ) {
      const seed = options.seed + done
      const run = await runOnOneMesh(name, { ...options, seed, times: options.times - done })
      for (const trial of run.trials) print(textOf(trial))
      const found = run.problems.map((text) => `${name}, from seed ${seed} on: ${text}`)
      for (const problem of found) print(`${problem}\n`)
      trials.push(...run.trials)
      problems.push(...found)
      done += Math.max(1, run.trials.length)
    }
    scenarios[name] = figuresOf(trials.filter(({ scenario }) => scenario === name))
  }
  const isGood = ({ breaches, isBusy }: ScenarioTrial): boolean => isBusy || breaches.length === 0
  const ok = problems.length === 0 && trials.length === options.times * names.length && trials.every(isGood)
  return { ok, scenarios, trials, problems }
}

async function runOnOneMesh(
  name: ScenarioName,
  options: TrialOptions,
): Promise<Pick<TrialsReport, 'trials' | 'problems'>> {
  const scenario: Scenario = SCENARIOS[name]
  const { peers = options.peers } = scenario
  try {
    const result = await runChaos({ ...options, peers, seconds: 0, kinds: [], scenario, netns: true })
    return {
      trials: result.availability.map((judged, n) => ({ scenario: name, seed: options.seed + n, ...judged })),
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
