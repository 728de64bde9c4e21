// Repeats single half-broken networks under the clients and checks of `mesh chaos`, and measures how long clients waited.

import { availabilityTable } from '../../cli/helpers/chaos-text.ts'
import { withoutDump } from '../../cli/helpers/testnet-errors.ts'
import { messageOf } from '../../node/net/transport/errors.ts'
import type { JudgedFault } from '../../testnet/chaos/availability.ts'
import { runChaos } from '../../testnet/chaos/chaos.ts'
import { metricsOf } from '../../testnet/chaos/metrics.ts'
import { packetsHere } from '../../testnet/packets/available.ts'
import { SCENARIOS, type Scenario } from '../scenarios/scenarios.ts'
import { stage } from '../scenarios/stage.ts'
import type { Outcome, Trial } from './trial.ts'

interface Planned {
  readonly name: string
  readonly scenario: Scenario
  readonly seed: number
}
type Judged = Planned & JudgedFault

/**
 * Runs each scenario `times` times, with consecutive seeds. Scenarios that need the same kind of mesh take turns in one,
 * so that a machine whose speed changes affects them alike. A mesh that does not recover is replaced by a new one.
 */
export async function scenarios(trial: Trial): Promise<Outcome> {
  const { times, first, only, say } = trial
  const chosen = Object.entries<Scenario>(SCENARIOS).filter(([name]) => new RegExp(only).test(name))
  if (chosen.length === 0)
    return { ok: false, problems: [`--only matches none of ${Object.keys(SCENARIOS).join(', ')}`] }
  const packets = packetsHere()
  if ('missing' in packets)
    return { ok: false, problems: [`this machine cannot lose packets: ${packets.missing}`] }
  for (const [name, { text }] of chosen) say(`${name}: ${text}`)
  const planned = Array.from({ length: times }, (_, n) =>
    chosen.map(([name, scenario]): Planned => ({ name, scenario, seed: first + n })),
  ).flat()
  const [judged, problems]: [Judged[], string[]] = [[], []]
  for (const left of Map.groupBy(planned, ({ scenario }) => `${scenario.peers} ${scenario.links}`).values())
    while (left.length > 0) {
      const run = await runOnOneMesh(left, trial)
      for (const each of run.judged) say(textOf(each))
      const { name, seed } = left.splice(0, Math.max(1, run.judged.length)).at(-1)!
      judged.push(...run.judged)
      problems.push(...run.problems.map((text) => `until ${name}, seed ${seed}: ${text}`))
    }
  const metrics = Object.fromEntries(
    chosen.map(([name]) => [name, metricsOf(judged.filter((each) => each.name === name))]),
  )
  say(`\nMedian / maximum ≤ bound, in ms:\n\n${availabilityTable('scenario', metrics)}`)
  const isGood = ({ breaches, isBusy }: Judged): boolean => isBusy || breaches.length === 0
  const ok = problems.length === 0 && judged.length === planned.length && judged.every(isGood)
  return { ok, problems, ...metrics }
}

async function runOnOneMesh(
  planned: readonly Planned[],
  { first, clients, pace, teardown, ...trial }: Trial,
): Promise<{ readonly judged: readonly Judged[]; readonly problems: readonly string[] }> {
  const { peers = trial.peers, links } = planned[0]!.scenario
  try {
    const result = await runChaos({
      peers,
      links,
      netns: true,
      script: planned.map(
        ({ scenario, seed }) =>
          (on) =>
            stage(scenario, seed, on),
      ),
      seed: first,
      seconds: 0,
      kinds: [],
      gapMs: 0,
      workloads: ['counter'],
      clientsPerPeer: clients,
      paceMs: pace,
      teardown,
    })
    return {
      judged: result.availability.map((fault, n) => ({ ...planned[n]!, ...fault })),
      problems: [
        ...result.problems.map(({ promise, text }) => `${promise}: ${text}`),
        ...result.stuck.map((text) => text.split('\n')[0]!), // without what every peer saw
      ],
    }
  } catch (error) {
    return { judged: [], problems: [messageOf(withoutDump(error))] }
  }
}

function textOf({ name, seed, breaches, isBusy }: Judged): string {
  const busy = isBusy && breaches.length > 0 ? ' (the machine was too busy to tell)' : ''
  const found = breaches.map((text) => `\n  ${text}`).join('')
  return `${name}, seed ${seed}${busy}:${found || ' within all bounds'}`
}
