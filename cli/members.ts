// `mesh members`: lists the peers, as this one sees them.

import { shortId } from '../mesh/peer-names.ts'
import type { MemberStatus } from '../node/api/node.ts'
import type { CommandSpec } from './helpers/command.ts'
import { type Column, duration, shortAddress, table, usage } from './helpers/output.ts'

export const membersCommand: CommandSpec = {
  usage: 'members',
  summary: 'List the peers as the running node sees them.',
  details: 'Columns that do not fit are left out; --verbose shows them all, with whole IDs.',
  async run(run) {
    const { dataDir, verbose } = run.options()
    const members = await run.services.control(dataDir).send('GET /v1/members')
    run.print(members, () => table(members, columns(verbose), { isWide: verbose }))
    return undefined
  },
}

const roles = (member: MemberStatus): string =>
  [
    member.self && 'this peer',
    member.head && 'head',
    !member.host && 'hosts nothing',
    !member.keep && 'keeps nothing',
  ]
    .filter((role) => role !== false)
    .join(', ')

const state = ({ expelled, liveness, relay }: MemberStatus): string =>
  expelled ? 'expelled' : `${liveness}${relay ? ` via ${relay.name}` : ''}`

const columns = (isVerbose: boolean): readonly Column<MemberStatus>[] => [
  { title: 'name', value: (member) => member.name },
  { title: 'peer', value: ({ peerId }) => (isVerbose ? peerId : shortId(peerId)) },
  { title: 'state', value: state },
  { title: 'for', value: (member) => duration(member.sinceMs) },
  { title: 'role', value: roles },
  { title: 'actors', value: (member) => member.actors, align: 'right' },
  { title: 'types', value: (member) => member.types.join(' ') },
  {
    title: 'labels',
    value: (member) =>
      Object.entries(member.labels)
        .map(([key, value]) => `${key}=${value}`)
        .join(' '),
  },
  { title: 'used', value: (member) => usage(member.resources) },
  { title: 'addresses', value: (member) => member.addresses.map(shortAddress).join(' ') },
]
