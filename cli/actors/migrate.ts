// `mesh actors migrate`: shows how far the states have been converted, waits for that, or takes them back for a rollback.

import type { MigrationStatus } from '../../mesh/registry/migrations.ts'
import type { IndexStatus } from '../../node/api/indexes.ts'
import type { ControlClient } from '../../node/ops/control/client.ts'
import { ControlError } from '../../node/ops/control/wire.ts'
import { advised } from '../helpers/advice.ts'
import type { CommandRun, CommandSpec, CommonOptions } from '../helpers/command.ts'
import { confirm } from '../helpers/confirm.ts'
import { UsageError } from '../helpers/errors.ts'
import { EXIT } from '../helpers/exit-codes.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { migrationText, percent } from '../helpers/migration-text.ts'
import { count, table, wrap } from '../helpers/output.ts'
import { parseCount } from '../helpers/parse.ts'

interface Options extends CommonOptions {
  readonly to?: number
}

/** Between two looks at the progress. */
const LOOK_MS = 1000

interface FailedIndex extends Required<Pick<IndexStatus, 'failed' | 'failures'>> {
  readonly index: string
}

export const migrateCommand: CommandSpec = {
  usage: 'migrate [type]',
  summary: 'Follow the migration of stored states, or downgrade them for a rollback.',
  details: `The mesh converts the states by itself after a deployment. With a type, this waits until that has ended, lists the actors that have failed, and exits with 1 if there are any. Ctrl-C ends only the wait.

  mesh actors migrate
  mesh actors migrate Account
  mesh actors migrate Account --to 1`,
  destroys: true,
  options: (command) => {
    command.option(
      '--to <version>',
      "convert all states with the class's downgrade; the newest version undoes that",
      (text) => parseCount(text, '--to', 0, Number.MAX_SAFE_INTEGER),
    )
  },
  async run(run) {
    const [type] = run.args as [string?]
    const { dataDir, to } = run.options<Options>()
    const control = run.services.control(dataDir)
    if (type === undefined) {
      if (to !== undefined)
        throw new UsageError('--to needs a type, as in "mesh actors migrate Order --to 2"')
      const all = await control.send('GET /v1/migrations')
      run.print(all, () => overview(all))
      return undefined
    }
    if (to !== undefined)
      await confirm(
        run,
        `converts every state of ${type} to version ${to}. If its class is newer, what only that version stores is lost, and calls then wait for a host with the older release`,
      )
    const status = await waitFor(run, follow(run, control, type), 'The migration goes on', [
      advised(run, 'actors migrate', type),
      'waits for it again',
    ])
    const indexes = status.isDowngrade ? [] : await failedIndexes(control, type)
    run.print({ ...status, indexes }, () => outcome(status, indexes))
    await run.io.flushed()
    return status.failed > 0 || indexes.length > 0 ? EXIT.failed : undefined
  },
}

async function follow(run: CommandRun, control: ControlClient, type: string): Promise<MigrationStatus> {
  const { to, json } = run.options<Options>()
  // Only the first request names the version. Otherwise two commands with different versions would take turns for ever.
  for (let said = '', requested = to; ; requested = undefined) {
    const { hasEnded, status } = await control.send('POST /v1/migrate', {
      type,
      to: requested,
      waitMs: LOOK_MS,
    })
    if (status === undefined) continue
    if (to !== undefined && status.version !== to && (hasEnded || status.isDowngrade))
      throw new ControlError({
        code: 'CALL_CANCELLED',
        message: `somebody has asked for another version meanwhile: the states of ${type} get version ${status.version}`,
      })
    if (hasEnded) return status
    // A pass may be about to begin, while the status is still that of the last one.
    if (json || status.phase === 'done' || status.phase === 'failed') continue
    if (migrationText(status) !== said) run.io.err(`${migrationText(status)}\n`)
    said = migrationText(status)
  }
}

async function failedIndexes(control: ControlClient, type: string): Promise<readonly FailedIndex[]> {
  const names = (await control.send('GET /v1/members'))
    .flatMap(({ liveness, host, indexes = [] }) => (host && liveness === 'alive' ? indexes : []))
    .flatMap((index) => (index.type === type ? index.name : []))
  const all = [...new Set(names)].map(async (index) => {
    const { failed = 0, failures = [] } = await control.send('POST /v1/index/status', { type, index })
    return { index, failed, failures }
  })
  return (await Promise.all(all)).filter(({ failed }) => failed > 0)
}

function overview(all: readonly MigrationStatus[]): string {
  if (all.length === 0) return 'no running host has a class\n'
  return table(all, [
    { title: 'type', value: ({ type }) => type },
    { title: 'version', value: ({ version, isDowngrade }) => (isDowngrade ? `back to ${version}` : version) },
    { title: 'phase', value: ({ phase }) => phase },
    { title: 'progress', value: ({ progress }) => percent(progress), align: 'right' },
    { title: 'converted', value: ({ converted }) => converted, align: 'right' },
    { title: 'failed', value: ({ failed }) => failed, align: 'right' },
  ])
}

function outcome(status: MigrationStatus, indexes: readonly FailedIndex[]): string {
  const { type, failed, unfit } = status
  const ofIndexes = indexes.map(({ index, failed, failures }) => {
    const named = failures.map(({ name, why }) => ({ actor: `${type}/${name}`, why }))
    return `${type}.indexes.${index} cannot make the rows of ${count(failed, 'actor')}:\n${listed(named, failed)}`
  })
  return `${migrationText(status)}\n${listed(unfit, failed)}${ofIndexes.join('')}${nextStep(status)}`
}

function listed(named: MigrationStatus['unfit'], all: number): string {
  const more = all > named.length ? `  and ${all - named.length} more\n` : ''
  return named.map(({ actor, why }) => wrap(`${actor}: ${why}`, '    ', '  ')).join('') + more
}

function nextStep({ type, version, isDowngrade, failed }: MigrationStatus): string {
  if (!isDowngrade) return ''
  const rest = failed > 0 ? 'The old release cannot start the actors above until they are repaired. ' : ''
  return wrap(
    `${rest}Now replace the remaining hosts with the release whose ${type} has version ${version}. Calls of ${type} wait until one of them runs.`,
  )
}
