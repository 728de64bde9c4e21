// `mesh reports`: lists the actors of lost peers, and whether each was recovered.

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
    command.option('--all', 'also list the recovered actors, not only their number', false)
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
  const name = nameOf(report.boot.slice(0, report.boot.indexOf('/')))
  const by = (outcome: string): number => actorsIn(report.actors.filter((actor) => actor.outcome === outcome))
  const counts = (['recovered', 'uncertain', 'lost', 'waiting', 'stopped', 'dead'] as const)
    .filter((outcome) => by(outcome) > 0)
    .map((outcome) => `${by(outcome)} ${outcome}`)
  // A report names first the actors that need a person.
  const rest = report.actors.at(-1)?.outcome === 'recovered' ? 'were recovered too' : 'are not listed'
  const more = report.more > 0 ? `, and ${report.more} more that ${rest}` : ''
  const listed = report.actors.filter((actor) => all || actor.outcome !== 'recovered')
  const when = new Date(report.at).toISOString()
  const line = (text: string, indent = '  '): string => wrap(withNames(text, nameOf), `${indent}  `, indent)
  if (report.kind === 'rescue') return line(`${when}  rescue on ${name}: ${report.cause}`, '')
  return [
    line(`${when}  ${name} was lost: ${report.cause}`, ''),
    line(`${count(actorsIn(report.actors) + report.more, 'actor')}: ${counts.join(', ') || 'none'}${more}`),
    ...listed.map(({ actor, count: unnamed, outcome, detail }) =>
      line(`${unnamed ? `${count(unnamed, 'actor')} of ` : ''}${actor}: ${outcome}, ${detail}`),
    ),
  ].join('')
}
