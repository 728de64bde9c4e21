// `mesh wait`: waits until the mesh is ready for the next step of a script.

import { setTimeout as sleep } from 'node:timers/promises'
import { shardKey } from '../mesh/ids.ts'
import { actorsIn } from '../mesh/registry/reports.ts'
import type { MemberStatus, NodeStatus } from '../node/api/admin.ts'
import { commandLine } from '../node/api/command-line.ts'
import type { GroupStatus } from '../node/api/status.ts'
import type { ControlClient } from '../node/ops/control/client.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { printable } from '../node/ops/observe/printable.ts'
import { visitorAdvice } from '../node/ops/observe/visitors.ts'
import { copiesOf, notWhole } from '../testnet/view.ts'
import type { CommandRun, CommandSpec, CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { migrationText } from './helpers/migration-text.ts'
import { copyProgress, count, duration } from './helpers/output.ts'
import { parseCount } from './helpers/parse.ts'
import { parseDuration } from './helpers/parse-time.ts'

const POLL_MS = 100
const CONFIRM_MS = 1000
/** At most this many actors are named for an unfulfilled condition. */
const MAX_LISTED = 3

/** A node's answers about its mesh at one moment. */
export interface MeshAnswers {
  readonly status: NodeStatus
  readonly members: readonly MemberStatus[]
  readonly groups: readonly GroupStatus[]
}

export interface WaitCondition {
  /** The condition as the user wrote it. */
  readonly name: string
  /** The current value, or undefined if the condition holds. */
  readonly lacks: (
    seen: MeshAnswers,
    control: ControlClient,
  ) => string | undefined | Promise<string | undefined>
}

interface Options extends CommonOptions {
  readonly for: readonly WaitCondition[]
  readonly timeout: number
}

export const waitCommand: CommandSpec = {
  usage: 'wait',
  summary: 'Wait until the mesh is ready for the next step of a script.',
  details: `Conditions, with commas between them; all have to hold at the same time:
  members=<n>  the node sees exactly n live peers, itself included; visitors and clients (the role call,
               or neither actors nor replicas) do not count
  head         there is a head, and it is alive
  replicas-ok  every actor runs, and as many live peers keep it as it asks for (or as there are);
               the registry is kept by as many as it can be; no replica is behind or damaged;
               the node is not a visitor; if the registry has one replica, it is here, and no visitor runs;
               the node's classes do not fail for many stored states (a few unfit ones do not count)
  migrated     every state has the version and the fields of its class

It also waits for a node that is not running yet, or is stopping. Exits 10 on timeout, and says which conditions are not met.`,
  options: (command) => {
    command
      .requiredOption('--for <conditions>', 'for example members=5,head,replicas-ok', parseConditions)
      .option(
        '--timeout <time>',
        'how long to wait',
        (text: string) => parseDuration(text, '--timeout'),
        30_000,
      )
  },
  async run(run) {
    const { for: conditions, timeout, json } = run.options<Options>()
    const began = performance.now()
    const deadline = began + timeout
    for (;;) {
      const lacking = await lackingNow(run, conditions, deadline)
      const waitedMs = Math.round(performance.now() - began)
      const listed = lacking.map(({ name, lacks }) => ({ condition: name, is: lacks }))
      if (lacking.length === 0) {
        run.print(
          { ok: true, waitedMs, lacking: listed },
          () => `${conditions.map(({ name }) => name).join(', ')}: reached after ${duration(waitedMs)}\n`,
        )
        return EXIT.ok
      }
      if (performance.now() >= deadline) {
        const [{ error } = {}] = lacking
        if (error !== undefined) throw error
        if (json) run.print({ ok: false, waitedMs, lacking: listed }, () => '')
        else run.io.err(`mesh: not after ${duration(timeout)}: ${textOf(lacking)}\n`)
        return EXIT.unavailable
      }
      await sleep(Math.min(POLL_MS, Math.max(1, deadline - performance.now())))
    }
  },
}

interface Lacking {
  readonly name: string
  readonly lacks: string
  /** Why no node answers. */
  readonly error?: ControlError
}

const textOf = (lacking: readonly Lacking[]): string =>
  lacking.map(({ name, lacks }) => `${name}: ${printable(lacks)}`).join('; ')

async function lackingNow(
  run: CommandRun,
  conditions: readonly WaitCondition[],
  deadline: number,
): Promise<readonly Lacking[]> {
  // Makes a new client each time, because a restarted node has another socket.
  const control = run.services.control(run.options().dataDir).until(deadline)
  try {
    const [status, members, groups] = [
      await control.send('GET /v1/status'),
      await control.send('GET /v1/members'),
      await control.send('GET /v1/groups'),
    ]
    if (status.stopping) return [{ name: 'node', lacks: 'it is stopping' }]
    const all = conditions.map(async ({ name, lacks }) => {
      const instead = await Promise.try(lacks, { status, members, groups }, control).catch((error) =>
        // The node has just answered, so it is the mesh that keeps it waiting.
        error.code === 'NO_ANSWER'
          ? 'the mesh has not answered. "mesh status" says why'
          : Promise.reject(error),
      )
      return instead === undefined ? [] : [{ name, lacks: instead }]
    })
    return (await Promise.all(all)).flat()
  } catch (error) {
    const isAbsent = error instanceof ControlError && ['NOT_RUNNING', 'NO_ANSWER'].includes(error.code)
    if (!isAbsent) throw error
    return [{ name: 'node', lacks: error.message, error }]
  }
}

function parseConditions(text: string): readonly WaitCondition[] {
  return text.split(',').map((each) => {
    const [name = '', value] = each.trim().split('=')
    if (name === 'members' && value !== undefined)
      return members(parseCount(value, '--for members=', 1, 10_000))
    if (name === 'head' && value === undefined) return { name, lacks: headless }
    if (name === 'replicas-ok' && value === undefined) return { name, lacks: notReady }
    if (name === 'migrated' && value === undefined) return { name, lacks: unmigrated }
    throw new UsageError(
      `--for: "${each.trim()}" is not a condition; write for example members=5,head,replicas-ok`,
    )
  })
}

const isServer = ({ visitor, role, host, keep }: MemberStatus): boolean =>
  !visitor && role !== 'call' && (host || keep)

const members = (wanted: number): WaitCondition => ({
  name: `members=${wanted}`,
  lacks: (seen) => {
    const alive = seen.members.filter(isServer).filter(({ liveness }) => liveness === 'alive')
    const others = seen.members.filter(({ liveness }) => liveness !== 'alive' && liveness !== 'left')
    if (alive.length === wanted) return undefined
    const missing = others.length > 0 ? `; not alive: ${some(others.map(({ name }) => name))}` : ''
    const sees = `it sees ${count(alive.length, 'live peer')}: ${alive.map(({ name }) => name).join(', ')}${missing}`
    return [sees, aboutVisitor(seen)].filter(Boolean).join('; ')
  },
})

function aboutVisitor({ members }: MeshAnswers): string | undefined {
  const found = members.find(({ liveness, visitor }) => liveness === 'alive' && visitor)
  return found && visitorAdvice(found.name)
}

function headless({ status, members }: MeshAnswers): string | undefined {
  const { head } = status
  if (head === null) return 'no peer is known as the head'
  const liveness = members.find(({ peerId }) => peerId === head.peerId)?.liveness ?? 'unknown'
  return liveness === 'alive' ? undefined : `the head ${head.name} is ${liveness}`
}

/** As with `/readyz`, a roll-out stops at the first host with a broken release. */
async function notReady(seen: MeshAnswers, control: ControlClient): Promise<string | undefined> {
  const { why } = await control.send('POST /v1/trials')
  // Whoever waits beside a single copy may take the visitor for a second one [only-copy-stays].
  return why ?? lackingCopies(seen) ?? (seen.status.registryReplicas === 1 ? aboutVisitor(seen) : undefined)
}

async function unmigrated({ status }: MeshAnswers, control: ControlClient): Promise<string | undefined> {
  if (!status.admitted) return 'the mesh has not admitted the node yet'
  const all = await control.send('GET /v1/migrations')
  const open = all.filter(({ phase }) => phase !== 'done')
  const failed = open.find(({ phase }) => phase === 'failed')
  const advice = failed ? `. "${commandLine('mesh actors migrate', [failed.type])}" says what to repair` : ''
  if (open.length > 0) return some(open.map(migrationText), '; ') + advice
  // A release that only adds fields shows once its pass has begun. Only a wait asks the hosts whether one is due.
  for (const { type } of all) {
    const answer = await control.send('POST /v1/migrate', { type, waitMs: CONFIRM_MS }).catch((error) => {
      if (error.code !== 'MESH_UNAVAILABLE') throw error
    })
    if (!answer?.hasEnded || answer.status?.phase !== 'done')
      return `the hosts of ${type} have not confirmed that its states are converted`
  }
  return undefined
}

function lackingCopies({ status, members, groups }: MeshAnswers): string | undefined {
  if (status.copying) return `replicas are catching up: ${some(status.copying.map(copyProgress), '; ')}`
  if (status.unsoundCopies.length > 0) return some(status.unsoundCopies, '; ')
  const lacking = notWhole({ members, groups })
  if (lacking.length === 0)
    return status.registrySafe ? undefined : 'the registry has fewer live replicas than it could'
  const listed = lacking.map((group) => {
    const { type, name, shard, status, replicasWanted, cause } = group
    const copies = `${copiesOf(group, members)} of ${count(replicasWanted, 'replica')}`
    const title = shard
      ? `${shardKey(type, shard.number)} with ${count(group.count, 'actor')}:`
      : `${type}/${name}`
    return `${title} ${status === 'running' ? copies : status}${cause === undefined ? '' : ` (${cause})`}`
  })
  return `${actorsIn(lacking)} of ${count(actorsIn(groups), 'actor')}: ${some(listed, '; ')}`
}

function some(names: readonly string[], separator = ', '): string {
  const more = names.length - MAX_LISTED
  const listed = names.slice(0, MAX_LISTED).join(separator)
  return more > 0 ? `${listed}${separator}and ${more} more` : listed
}
