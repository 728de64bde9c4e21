// `mesh members`: lists the peers, as this one sees them.

import { shortId } from '../../mesh/peer-names.ts'
import { HOSTS, isAmong, KEEPERS, type Roles } from '../../mesh/registry/roles.ts'
import type { MemberStatus, ProcessStatus } from '../../node/api/admin.ts'
import type { CommandSpec } from '../helpers/command.ts'
import { type Column, duration, shortAddress, table, usage, wrap } from '../helpers/output.ts'
import { expelCommand } from './expel.ts'
import { inviteCommand, invitesCommand, withdrawCommand } from './invite.ts'
import { removeCommand } from './remove.ts'
import { rotateSecretCommand } from './rotate-secret.ts'
import { setRoleCommand } from './set-role.ts'

export const membersCommand: CommandSpec = {
  usage: 'members',
  summary: 'List the peers as the running node sees them.',
  details:
    'Every key that can open a link is listed, with its role. A machine with several processes has them below it. Columns that do not fit are left out; --verbose shows them all, with whole IDs.',
  subcommands: [
    inviteCommand,
    invitesCommand,
    withdrawCommand,
    setRoleCommand,
    removeCommand,
    expelCommand,
    rotateSecretCommand,
  ],
  async run(run) {
    const { dataDir, verbose } = run.options()
    const client = run.services.control(dataDir)
    const [members, { rollOut }] = await Promise.all([
      client.send('GET /v1/members'),
      client.send('GET /v1/status'),
    ])
    run.print(
      members,
      () =>
        table(members.flatMap(rowsOf), columns(verbose), { isWide: verbose }) +
        (rollOut ? wrap(`rollout: ${rollOut}`) : ''),
    )
    return undefined
  },
}

/** A machine, or one of its processes. */
type MemberRow = MemberStatus | (ProcessStatus & { readonly isHolder: boolean })

const rowsOf = (member: MemberStatus): readonly MemberRow[] => [
  member,
  ...(member.processes ?? []).map((process, n) => ({ ...process, isHolder: n === 0 })),
]

const either =
  (
    ofMachine: Column<MemberStatus>['value'],
    ofProcess: (process: Exclude<MemberRow, MemberStatus>) => string = () => '',
  ): Column<MemberRow>['value'] =>
  (row) =>
    'isHolder' in row ? ofProcess(row) : ofMachine(row)

/** Whether the role allows that duty. Only then is it worth showing that the peer has opted out. */
const isChoice = ({ liveness, role = 'admin' }: MemberStatus, roles: Roles): boolean =>
  liveness !== 'left' && isAmong(role, roles)

const roles = (member: MemberStatus): string =>
  [
    member.role ?? false,
    member.self && 'this peer',
    member.head && 'head',
    member.visitor === true && 'visitor',
    isChoice(member, HOSTS) && !member.host && 'hosts nothing',
    isChoice(member, KEEPERS) && !member.keep && 'keeps nothing',
  ]
    .filter((role) => role !== false)
    .join(', ')

const state = ({ expelled, liveness, relay }: MemberStatus): string =>
  expelled ? 'expelled' : `${liveness}${relay ? ` via ${relay.name}` : ''}`

const columns = (isVerbose: boolean): readonly Column<MemberRow>[] => [
  {
    title: 'name',
    value: either(
      ({ name }) => name,
      ({ name }) => `  ${name}`,
    ),
  },
  { title: 'peer', value: either(({ peerId }) => (isVerbose ? peerId : shortId(peerId))) },
  { title: 'state', value: either(state, ({ silent }) => (silent ? 'silent' : '')) },
  { title: 'for', value: either(({ sinceMs }) => (sinceMs > 0 ? duration(sinceMs) : '')) },
  {
    title: 'role',
    value: either(roles, ({ isHolder, host }) => (isHolder ? 'holder' : host ? '' : 'only calls')),
  },
  { title: 'actors', value: (member) => member.actors, align: 'right' },
  { title: 'release', value: ({ release = '' }) => (isVerbose ? release : release.slice(0, 16)) },
  { title: 'types', value: either((member) => member.types.join(' ')) },
  {
    title: 'labels',
    value: either((member) =>
      Object.entries(member.labels)
        .map(([key, value]) => `${key}=${value}`)
        .join(' '),
    ),
  },
  { title: 'used', value: either((member) => usage(member.resources)) },
  { title: 'invited by', value: either(({ invitedBy }) => invitedBy?.name ?? '') },
  { title: 'addresses', value: either((member) => member.addresses.map(shortAddress).join(' ')) },
]
