// `mesh reports`: lists the shards of lost peers, and whether each was recovered.

import { isAttached, isHashed, machineOf, peerOfBoot } from '../mesh/ids.ts'
import { withNames } from '../mesh/peer-names.ts'
import { actorsIn } from '../mesh/registry/reports.ts'
import type { Report } from '../mesh/registry/types.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { count, wrap } from './helpers/output.ts'
import { type NameOf, peerNames } from './helpers/peers.ts'

interface Options extends CommonOptions {
  readonly all: boolean
}

export const reportsCommand: CommandSpec = {
  usage: 'reports',
  summary: 'Say which actors of lost peers were recovered.',
  options: (command) => {
    command.option('--all', 'also list the shards that were recovered', false)
  },
  async run(run) {
    const { dataDir, all } = run.options<Options>()
    const client = run.services.control(dataDir)
    const reports = await client.send('GET /v1/reports')
    if (reports.length === 0) {
      run.print([], () => 'nothing to report: no peer was lost\n')
      return undefined
    }
    const nameOf = await peerNames(run)
    run.print(reports, () => describeReports(reports, nameOf, all))
    return undefined
  },
}

export const describeReports = (reports: readonly Report[], nameOf: NameOf, all: boolean): string =>
  reports.map((report) => describe(report, nameOf, all)).join('\n')

function describe(report: Report, nameOf: NameOf, all: boolean): string {
  const peer = peerOfBoot(report.boot)
  const name = `${isAttached(peer) ? 'a process of ' : ''}${nameOf(machineOf(peer))}`
  const by = (outcome: string): number => actorsIn(report.shards.filter((shard) => shard.outcome === outcome))
  const counts = (['recovered', 'uncertain', 'lost', 'waiting'] as const)
    .filter((outcome) => by(outcome) > 0)
    .map((outcome) => `${by(outcome)} ${outcome}`)
  // A report names first the shards that need a person.
  const rest = report.shards.at(-1)?.outcome === 'recovered' ? 'were recovered too' : 'are not listed'
  const more = report.more > 0 ? `, and ${report.more} more that ${rest}` : ''
  const listed = report.shards.filter((shard) => all || shard.outcome !== 'recovered')
  const when = new Date(report.at).toISOString()
  const line = (text: string, indent = '  '): string => wrap(withNames(text, nameOf), `${indent}  `, indent)
  if (report.kind === 'rescue') return line(`${when}  rescue on ${name}: ${report.cause}`, '')
  return [
    line(`${when}  ${name} was lost: ${report.cause}`, ''),
    line(`${count(actorsIn(report.shards) + report.more, 'actor')}: ${counts.join(', ') || 'none'}${more}`),
    ...listed.map(({ shard, count: size, outcome, detail }) =>
      line(`${shard}${isHashed(shard) ? ` (${count(size, 'actor')})` : ''}: ${outcome}, ${detail}`),
    ),
  ].join('')
}
