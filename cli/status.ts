// `mesh status`: shows the state of a peer and its mesh.

import { machineOf, peerId } from '../mesh/ids.ts'
import { withNames } from '../mesh/peer-names.ts'
import type { NodeStatus } from '../node/api/admin.ts'
import { archiveFacts } from './helpers/archive-text.ts'
import type { CommandSpec } from './helpers/command.ts'
import { migrationText } from './helpers/migration-text.ts'
import { copyProgress, count, duration, facts, megabytes, usage, wrap } from './helpers/output.ts'
import { type NameOf, peerNames } from './helpers/peers.ts'
import { upgradeFacts } from './helpers/upgrade-text.ts'

export const statusCommand: CommandSpec = {
  usage: 'status',
  summary: 'Show the state of the running node and its mesh.',
  async run(run) {
    const client = run.services.control(run.options().dataDir)
    const [own, metrics] = await Promise.all([
      client.send('GET /v1/status'),
      client.send('GET /v1/metrics').catch(() => []),
    ])
    // A stuck actor or an index replica is known to its host only.
    const measured = metrics.flatMap((each) => (each.missing === undefined ? [each] : []))
    const all = [own, ...measured.filter(({ peer }) => peer.peerId !== own.peerId)]
    const elsewhere = measured.filter(({ peer }) => machineOf(peerId(peer.peerId)) !== own.peerId)
    const warnings = [...new Set([own, ...elsewhere].flatMap((each) => each.warnings))]
    const indexes = all.flatMap((each) => each.indexes ?? [])
    const status: NodeStatus = { ...own, warnings, ...(indexes.length > 0 && { indexes }) }
    const nameOf = await peerNames(run, status.head ? [status.head] : [])
    run.print(status, () => describe(status, nameOf))
    return undefined
  },
}

const processText = ({
  pid,
  release,
  host,
  actors,
  silent,
}: NonNullable<NodeStatus['processes']>[number]): string =>
  [
    `process ${pid}`,
    release && `release ${release}`,
    host ? count(actors, 'actor') : 'only calls',
    silent && 'silent',
  ]
    .filter(Boolean)
    .join(', ')

function describe(status: NodeStatus, nameOf: NameOf): string {
  const head = status.head === null ? 'none yet' : status.isHead ? 'this peer' : nameOf(status.head.peerId)
  const missing = status.missingLinks.filter(({ lost }) => !lost).length
  const links = Object.entries({ missing, relayed: status.relayedLinks.length }).flatMap(([kind, n]) =>
    n > 0 ? `${n} ${kind}` : [],
  )
  const { retained } = status
  const lines = facts([
    ['peer', `${nameOf(status.peerId)}${status.stopping ? ', stopping' : ''}`],
    ['mesh', status.meshId || 'not reached yet'],
    ['admitted', status.admitted ? 'yes' : 'not yet: waiting for the head'],
    [
      'head',
      `${head}, term ${status.term}${status.generation > 0 ? ` after ${count(status.generation, 'rescue')}` : ''}`,
    ],
    ['members', status.members],
    ...(status.processes ?? []).map(
      (each, n) => [n === 0 ? 'holder' : 'attached', processText(each)] as const,
    ),
    ...(status.rollOut ? ([['rollout', status.rollOut]] as const) : []),
    ...(status.upgrade ? upgradeFacts(status.upgrade) : []),
    ...(status.migrations ?? []).map((each) => ['migration', migrationText(each)] as const),
    ...Array.from(
      Map.groupBy(status.indexes ?? [], ({ title, text }) => `${title} ${text}`).values(),
      (alike) =>
        [
          'index',
          `${alike[0]!.title} on ${alike.map(({ peer }) => peer.name).join(', ')}: ${alike[0]!.text}`,
        ] as const,
    ),
    [
      'actors',
      `${status.actorsHere} here, ${status.actorsTotal} in the mesh${status.countsComplete ? '' : ' (not all are counted yet)'}`,
    ],
    ...(Object.keys(status.resources).length > 0
      ? ([['resources', `${usage(status.resources)} used`]] as const)
      : []),
    [
      'registry',
      `${count(status.registryReplicas, 'replica')}${status.registrySafe ? '' : ', fewer than there could be'}`,
    ],
    ...(status.copying ?? []).map((each) => ['copying', copyProgress(each)] as const),
    ...(links.length > 0
      ? ([['links', `${links.join(', ')}: "mesh doctor" says which, and why`]] as const)
      : []),
    ...(retained
      ? ([
          [
            'retained',
            `${megabytes(retained.bytes)} of logs, since ${new Date(retained.since).toISOString()}`,
          ],
        ] as const)
      : []),
    ...(status.archive ? archiveFacts(status.archive) : ([['archive', 'none']] as const)),
    ['up', duration(status.uptimeMs)],
    ['memory', `${megabytes(status.memory.rss)}, heap ${megabytes(status.memory.heapUsed)}`],
    ['messages', `${status.messages.sent} sent, ${status.messages.received} received`],
  ])
  return (
    lines +
    status.risks
      .map(({ intended, text }) => (intended && !status.development ? wrap(`note: ${text}`, '  ', '') : ''))
      .join('') +
    status.warnings.map((warning) => wrap(`warning: ${withNames(warning, nameOf)}`, '  ', '')).join('')
  )
}
