// The texts of `mesh node`: at the start, how to add a peer, and for events.

import { checkAddress } from '../../checkpoint/archive/address.ts'
import { shortId } from '../../mesh/peer-names.ts'
import { actorsIn } from '../../mesh/registry/reports.ts'
import { HOSTS, isAmong } from '../../mesh/registry/roles.ts'
import type { MemberStatus } from '../../node/api/admin.ts'
import type { ArchiveOptions } from '../../node/api/archive.ts'
import { commandLine } from '../../node/api/command-line.ts'
import type { ActorRecovered, MeshNode, NodeEvents, NodeOptions } from '../../node/api/node.ts'
import { isResolved } from '../../node/ops/observe/lasting-warnings.ts'
import { FENCED_TEXT } from '../../node/peer/node-events.ts'
import { count, facts, shortAddress } from './output.ts'

type EnvVariables = Readonly<Record<string, string | undefined>>

const LISTEN_FOR_ALL = '--listen 0.0.0.0:4001'

/** Where our package is not installed, npx fetches the package of the given name, and `mesh` is a stranger's. */
const THROUGH_NPX = 'npx actor-mesh'

/** If a package manager has started this program, the user's shell does not find `mesh`. */
const invocation = (env: EnvVariables): string => (env['npm_command'] === undefined ? 'mesh' : THROUGH_NPX)

/**
 * The command that adds a peer, to be typed elsewhere. Other users can see arguments, but not the environment.
 * `dataDir` is for a peer on this machine. One on another machine must listen: else the invited peers would reach each
 * other only through this one, and the mesh would stop with it.
 */
export function inviteCommandLine(invite: string, actors?: string, dataDir?: string): string {
  const words = dataDir === undefined ? `${THROUGH_NPX} node ${LISTEN_FOR_ALL}` : `${THROUGH_NPX} node`
  const command = commandLine(words, [], { '--data-dir': dataDir, '--actors': actors || undefined })
  // Each shell of Windows sets a variable in another way, and only administrators see the arguments of others there.
  return process.platform === 'win32' ? `${command} --invite ${invite}` : `MESH_INVITE=${invite} ${command}`
}

const isLoopback = (address: string): boolean =>
  /^\/ip4\/127\./.test(address) || address.startsWith('/ip6/::1/') || /^\/dns[46]?\/localhost\//.test(address)

/** If only this machine can be reached, suggests a data directory for the next peer, because each needs its own. */
export function nextDataDir(members: readonly MemberStatus[], dataDir: string): string | undefined {
  const addresses = members.flatMap((member) =>
    member.self || member.liveness === 'alive' ? member.addresses : [],
  )
  const local = addresses.length > 0 && addresses.every(isLoopback)
  return local ? `${dataDir}-${members.filter((member) => member.liveness !== 'left').length + 1}` : undefined
}

/** The first line, before anything that can take time. */
export const startingText = ({ dataDir, invite, join }: NodeOptions): string =>
  `starting a peer in ${dataDir}${invite === undefined && join === undefined ? '' : ', to join a mesh'}\n`

export interface StartText {
  readonly node: Pick<MeshNode, 'name' | 'peerId' | 'dataDir' | 'admin'>
  readonly types: readonly string[]
  readonly env: EnvVariables
  /** Shows the whole peer ID. */
  readonly isVerbose: boolean
  readonly archive?: ArchiveOptions | undefined
}

const archiveText = (archive: ArchiveOptions): string =>
  `${checkAddress(archive)}${archive.retentionDays ? `, for ${count(archive.retentionDays, 'day')} at least` : ''}`

export function startText({ node, types, env, isVerbose, archive }: StartText): string {
  const status = node.admin.status()
  if (status.attached)
    return `Process ${status.processes?.[0]?.pid} runs the peer in ${node.dataDir} already. This one is attached to it, as one more process of that peer.\nFor a second peer, use another --data-dir and an invite.\n`
  const addresses = node.admin.members.list().find((member) => member.self)?.addresses ?? []
  const next = nextDataDir(node.admin.members.list(), node.dataDir)
  const others = status.members - 1
  const role = node.admin.members.list().find((member) => member.self)?.role ?? 'admin'
  const none = isAmong(role, HOSTS)
    ? 'none; this peer only keeps replicas. To run actors, add --actors ./actors.js'
    : `none; this peer has the role ${role}`
  const about = facts(
    [
      ['peer', isVerbose ? node.peerId : shortId(node.peerId)],
      [
        'mesh',
        `${status.meshId || 'not reached yet'}${others > 0 ? ` (with ${count(others, 'other peer')})` : ''}`,
      ],
      ...(addresses.length > 0 ? addresses : ['none']).map(
        (address, i) => [i === 0 ? 'address' : '', shortAddress(address)] as const,
      ),
      ['actors', types.join(', ') || none],
      ['data', node.dataDir],
      ...(archive ? [['archive', archiveText(archive)] as const] : []),
    ],
    '  ',
  )
  const add =
    role !== 'admin'
      ? `To add a peer, run "${invocation(env)} members invite" on an admin, such as the first peer.\n`
      : `To add a peer, run "${commandLine(`${invocation(env)} members invite`, [], { '--data-dir': node.dataDir })}": it prints the command.\n`
  const reach = next
    ? `This peer listens on this machine only. For peers elsewhere, start it with ${LISTEN_FOR_ALL}.\n`
    : ''
  return `${node.name} is up\n${about}\n${add}${reach}\n`
}

/** Lines about the shards of one lost peer: each one that was not recovered, and the number of actors in the others. */
export function recoveredLines(shards: readonly ActorRecovered[]): readonly string[] {
  const good = shards.filter(({ outcome }) => outcome === 'recovered')
  const bad = shards.filter(({ outcome }) => outcome !== 'recovered')
  const types = Array.from(
    Map.groupBy(good, ({ type }) => type),
    ([type, alike]) => count(actorsIn(alike), `${type} actor`),
  )
  return [
    ...bad.map(({ shard, outcome, detail }) => `${shard} is ${outcome}: ${detail}`),
    ...(good.length > 0 ? [`${types.join(', ')} recovered ("mesh reports --all" says more)`] : []),
  ]
}

const said = (error: unknown): string => (error instanceof Error ? error.message : String(error))

/** One line per event. Recoveries have {@link recoveredLines}; ordinary starts and stops of actors are not logged. */
export const EVENT_TEXT: {
  readonly [E in Exclude<keyof NodeEvents, `actor:${string}`>]: (
    detail: NodeEvents[E],
    self: string,
  ) => string
} = {
  audit: ({ text }) => text,
  'peer:joined': (peer) => `${peer.name} (${shortId(peer.peerId)}) joined`,
  'peer:lost': (peer) =>
    peer.liveness === 'left'
      ? `${peer.name} left`
      : `${peer.name} (${shortId(peer.peerId)}) is lost: recovering its actors`,
  'head:changed': ({ head, term }, self) =>
    head === null
      ? 'the mesh has no head at the moment'
      : `${head.peerId === self ? 'this peer' : head.name} is the head now (term ${term})`,
  fenced: () => FENCED_TEXT,
  'send:failed': ({ from, type, name, method, attempt, willRetry, error }) =>
    `${from ? `${from.type}/${from.name} sent` : 'the app sent'} ${method} to ${type}/${name}, which failed ${attemptText(attempt, willRetry)}: ${said(error)}`,
  'alarm:failed': ({ type, name, id, method, attempt, willRetry, error }) =>
    `alarm ${id} of ${type}/${name}: ${method} failed ${attemptText(attempt, willRetry)}: ${said(error)}`,
  'workflow:failed': ({ type, name, id, error }) =>
    `workflow ${id} of ${type}/${name} failed: ${said(error)}`,
  warning: ({ text }) => (isResolved(text) ? text : `warning: ${text}`),
}

const attemptText = (attempt: number, willRetry: boolean): string =>
  `(attempt ${attempt}${willRetry ? ', to be retried' : ', the last one'})`
