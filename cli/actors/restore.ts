// `mesh actors restore`: gives actors their states of an earlier time, of a backup, or of a record.

import { randomUUID } from 'node:crypto'
import { commandLine } from '../../node/api/command-line.ts'
import type { Counted, RestoredActors } from '../../node/api/restoring.ts'
import type { RequestOf } from '../../node/ops/control/routes.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import { type KeyOptions, keyOf } from '../helpers/archive-text.ts'
import { withSource, withSourceAtNode } from '../helpers/backup-files.ts'
import { argument, type CommandRun, type CommandSpec } from '../helpers/command.ts'
import { confirm } from '../helpers/confirm.ts'
import { UsageError } from '../helpers/errors.ts'
import { EXIT, type ExitCode } from '../helpers/exit-codes.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { count, wrap } from '../helpers/output.ts'
import { parseActor, parseRecord } from '../helpers/parse.ts'
import { parseTime } from '../helpers/parse-time.ts'

interface Options extends KeyOptions {
  readonly at?: number
  readonly record?: number
  readonly prefix?: string
  readonly fromName?: string
  readonly toName?: string
  readonly source?: string
  readonly deleteCreated?: boolean
  readonly dryRun?: boolean
  readonly force?: boolean
  readonly yes?: boolean
}

type RestoreActorsRequest = Omit<RequestOf<'POST /v1/restore-actors'>, 'id'>

/** Between two looks at the progress. */
const LOOK_MS = 1000
const NAMES_SHOWN = 5

export const restoreCommand: CommandSpec = {
  usage: 'restore <actors>',
  summary: 'Take an actor, a range of names or a type back to an earlier state.',
  details: `<actors> is <type> or <type>/<name>. Each earlier state is written as a new record, so you can undo it. Calls that were answered stay answered, and other types keep their newer changes. "mesh actors history" lists the records of one actor.

  mesh actors restore Account --at 15m --dry-run
  mesh actors restore Account --prefix eu- --at 2026-03-01T14:30:00Z
  mesh actors restore Account/ada --record 8
  mesh actors restore Account/ada --source monday.backup`,
  destroys: true,
  options: (command) => {
    command.option('--at <time>', 'an ISO 8601 time, or how long ago, such as 15m', (text) =>
      parseTime(text, '--at'),
    )
    command.option('--record <n>', 'in place of --at: a record of one actor', (text) => parseRecord(text))
    command.option('--prefix <text>', 'only the names that begin with it')
    command.option('--from-name <name>', 'only this name and those after it')
    command.option('--to-name <name>', 'only this name and those before it')
    command.option(
      '--source <address>',
      'read a backup file (- is standard input) or an archive, not the past of this mesh',
    )
    command.option(
      '--key-file <file>',
      "with --source: a file with its key (default: that of the peer's archive)",
    )
    command.option('--delete-created', 'delete the actors that were created after that time')
    command.option('--force', 'also if that may undo only a part of a call, a send or a transaction')
    command.option('--dry-run', 'only show what would change')
  },
  async run(run) {
    const {
      at,
      record,
      prefix,
      fromName: gte,
      toName: lte,
      source,
      deleteCreated,
      dryRun,
      force,
    } = run.options<Options>()
    const { key } = keyOf(run)
    if (key !== undefined && source === undefined)
      throw new UsageError('--key-file is for --source. Give both, or neither')
    const asked = { at, record, prefix, gte, lte, source, key, deleteCreated, dryRun, force }
    const actors = argument(run, 0)
    if (record !== undefined && (at !== undefined || source !== undefined || !actors.includes('/')))
      throw new UsageError(
        '--record is for one actor, <type>/<name>, and goes with neither --at nor --source',
      )
    if (at === undefined && source === undefined && record === undefined)
      throw new UsageError(
        `say where to go back to, for example "${commandLine('mesh actors restore', [actors], { '--at': '15m' })}"`,
      )
    const request = { ...asked, ...(actors.includes('/') ? parseActor(actors) : { type: actors }) }
    if (source === undefined) return restore(run, request)
    return withSource(run, source, (own) =>
      withSourceAtNode(run, own, (atNode) => restore(run, { ...request, source: atNode })),
    )
  },
}

async function restore(run: CommandRun, request: RestoreActorsRequest): Promise<ExitCode | undefined> {
  let { at } = request
  if (!request.dryRun && !run.options<Options>().yes) {
    const plan = await send(run, { ...request, dryRun: true })
    if (isNone(plan)) return restore(run, { ...request, dryRun: true })
    const deleted = request.deleteCreated ? `, and deletes ${plan.createdSince.count}` : ''
    if (run.io.isInteractive || !run.options().json) run.io.err(textOf(plan, { ...request, dryRun: true }))
    if (!request.force && plan.splitFrom.count + plan.unchecked.count > 0)
      throw new UsageError(
        'that may undo only a part of some calls, sends or transactions, so nothing was changed. To restore all the same, add --force',
      )
    await confirm(
      run,
      `replaces the states of ${count(plan.changed.count + plan.broughtBack.count, 'actor')}${deleted}`,
    )
    if (request.record === undefined) at = plan.at // A source may have got a newer moment meanwhile.
  }
  const result = await send(run, { ...request, at })
  run.print(
    result,
    () =>
      textOf(result, request) + (request.dryRun || isNone(result) ? 'Nothing was changed\n' : undoOf(result)),
  )
  await run.io.flushed()
  return result.failed.count > 0 || isNone(result) ? EXIT.failed : undefined
}

async function send(run: CommandRun, request: RestoreActorsRequest): Promise<RestoredActors> {
  const { dataDir, json } = run.options()
  const control = run.services.control(dataDir)
  const id = randomUUID()
  const same = request.at === undefined ? '' : ` with --at ${iso(request.at)}`
  let hasWarned = false
  const look = async (): Promise<void> => {
    const { progress } = await control.send('POST /v1/restore-progress', { id })
    if (progress === undefined) return
    const { compared, toWrite, written } = progress
    if (!hasWarned && !request.dryRun)
      run.io.err(`Ctrl-C ends only the wait. If the peer is lost, repeat the command${same}\n`)
    hasWarned = true
    run.io.err(
      written > 0 ? `${written} of ${toWrite} written\n` : `${compared} compared, ${toWrite} to write\n`,
    )
  }
  // The request itself reports a peer that is gone.
  const timer = json ? undefined : setInterval(() => look().catch(() => {}), LOOK_MS)
  const goesOn = request.dryRun
    ? 'Nothing was changed'
    : `The node goes on with the restore. To see what is left, add --dry-run, and repeat the command${same}`
  return waitFor(run, control.send('POST /v1/restore-actors', { ...request, id }), goesOn).finally(() =>
    clearInterval(timer),
  )
}

const iso = (time: number): string => new Date(time).toISOString()

const isNone = ({ changed, broughtBack, createdSince, unchanged, failed }: RestoredActors): boolean =>
  [changed, broughtBack, createdSince, unchanged, failed].every(({ count }) => count === 0)

function textOf(result: RestoredActors, { type, dryRun, deleteCreated }: RestoreActorsRequest): string {
  const line = <Item>(
    { count, first }: Counted<Item>,
    what: string,
    show: (item: Item) => string = String,
  ): string => {
    const names = first.slice(0, NAMES_SHOWN).map(show).join(', ') + (count > NAMES_SHOWN ? ', …' : '')
    return count === 0 ? '' : wrap(printable(`${count} ${what}: ${names}`), '      ', '  ')
  }
  const send = ({ from, to, method }: RestoredActors['sentAgain']['first'][number]) =>
    `${method} from ${from} to ${to}`
  const done = (verb: string): string => (dryRun ? `to be ${verb}` : verb)
  return [
    `${printable(type)} as of ${iso(result.at)}\n`,
    line(result.changed, done('changed')),
    ...result.examples.map(
      ({ name, field, before, after }) => `    ${printable(`${name}.${field}: ${before} → ${after}`)}\n`,
    ),
    line(result.broughtBack, done('brought back')),
    line(
      result.createdSince,
      `created since, and ${deleteCreated ? done('deleted') : 'kept (--delete-created deletes them)'}`,
    ),
    isNone(result) ? '  no such actor, neither then nor now\n' : `  ${result.unchanged.count} unchanged\n`,
    line(result.sentAgain, `on their way at that time, and ${done('sent again')}`, send),
    line(result.stillUnderWay, 'on their way now, or dead letters (repeat this once they have ended)', send),
    line(result.splitFrom, 'in calls, sends or transactions with them, but not restored (needs --force)'),
    line(
      result.unchecked,
      'with records that are gone, so their calls, sends and transactions are unknown (needs --force)',
    ),
    result.failed.count > 0 ? `  ${result.failed.count} failed:\n` : '',
    ...result.failed.first.map(({ name, why }) => wrap(printable(`${name}: ${why}`), '      ', '    ')),
  ].join('')
}

const undoOf = ({ undoAt, broughtBack }: RestoredActors): string =>
  wrap(
    `To undo it, restore the same actors with --at ${iso(undoAt)}${broughtBack.count > 0 ? ' --delete-created' : ''}`,
  )
