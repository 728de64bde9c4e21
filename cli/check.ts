// `mesh check`: tries a release on all states, and changes nothing. The states always come from a backup: a running mesh
// sends a temporary one. Then the old release says which rows it makes of them, and the new one is tried.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { typeOfActor } from '../mesh/ids.ts'
import { Findings } from '../node/modules/release-check/index.ts'
import type { RequestOf } from '../node/ops/control/routes.ts'
import { type KeyOptions, readerKeyOf } from './helpers/archive-text.ts'
import { receiveBackup, withSource, withSourceAtNode, withTemporaryFolder } from './helpers/backup-files.ts'
import { checkText } from './helpers/check-text.ts'
import { ReleaseThread, type StatesToTry } from './helpers/check-thread.ts'
import { argument, type CommandRun, type CommandSpec, collect } from './helpers/command.ts'
import { ActorsModuleError, UsageError } from './helpers/errors.ts'
import { EXIT, type ExitCode } from './helpers/exit-codes.ts'
import { parseDuration } from './helpers/parse-time.ts'

/** Enough to load a large app on a busy machine. A peer would have given up on such a start long before. */
const TIMEOUT_MS = 30_000

interface Options extends KeyOptions {
  readonly backup?: string
  readonly old?: string
  readonly type?: readonly string[]
  readonly timeout?: number
}

export const checkCommand: CommandSpec = {
  usage: 'check <module>',
  summary: 'Try a new release on all states, and change nothing.',
  details: `<module> is as for "mesh node --actors". The states are those of the running mesh, or of --backup.

It names the states that would fail, duplicates of unique values, and stored work without a method, and says which indexes would change. It runs migrate, the constructor, loadState, the schema and the index functions, but no hook and no method.

It exits with ${EXIT.unfit} if it has found problems. Any other code but 0 means that it could not check.`,
  options: (command) => {
    command
      .option(
        '--backup <file>',
        'take the states from this backup (- is standard input); no node needs to run',
      )
      .option('--old <module>', 'the release to compare index rows with (default: that of the running node)')
      .option('--type <type>', 'check only this type; repeatable', collect)
      .option('--key-file <file>', 'with --backup: a file with its key (default: MESH_ARCHIVE_KEY_FILE)')
      .option(
        '--timeout <duration>',
        'how long the release may take to load, or for one actor (default: 30s)',
        (text) => parseDuration(text, '--timeout'),
      )
  },
  async run(run) {
    const threads: ReleaseThread[] = []
    const start: StartRelease = (...module) => threads[threads.push(threadFor(run, ...module)) - 1]!
    return withTemporaryFolder(run, (directory) =>
      check(run, directory, start).finally(() => {
        for (const thread of threads) thread.end()
      }),
    )
  },
}

type Backup = StatesToTry['backup']
type StartRelease = (module: string, flag: string, only: readonly string[]) => ReleaseThread

function threadFor(
  { io, options }: CommandRun,
  ...[module, flag, only]: Parameters<StartRelease>
): ReleaseThread {
  const { timeout = TIMEOUT_MS } = options<Options>()
  return new ReleaseThread({ module, flag, cwd: io.cwd, only }, timeout, io.err)
}

async function check(run: CommandRun, directory: string, start: StartRelease): Promise<ExitCode> {
  const { backup, keyFile, old, type: only = [] } = run.options<Options>()
  if (backup === undefined && keyFile !== undefined)
    throw new UsageError('a running mesh needs no key for a check. Leave --key-file out, or give --backup')
  const module = argument(run, 0)
  const release = start(module, 'the release', only)
  const outline = await release.load()
  const unknown = only.find((wanted) => !outline.some(({ type }) => type === wanted))
  if (unknown !== undefined) throw new UsageError(`--type: ${module} has no class ${unknown}`)

  const findings = new Findings(outline)
  const types = outline.map(({ type }) => type)
  const compareWithOld = async (states: Backup): Promise<void> => {
    if (old !== undefined)
      await tryOldRelease(start(old, '--old', types), { backup: states, directory }, findings)
  }
  if (backup !== undefined)
    return withSource(run, backup, async (url) => {
      const states = { url, ...readerKeyOf(run) }
      await compareWithOld(states)
      return tryRelease(run, release, { backup: states, directory }, findings)
    })

  // The key is never stored, so the file is of no use if a killed command leaves it behind.
  const key = randomBytes(32).toString('hex')
  const states = { url: join(directory, 'states.mesh'), key }
  await receiveBackup(run, states.url, {
    key,
    elsewhere: 'Set TMPDIR to a folder',
  })
  await compareWithOld(states)
  const indexed =
    old === undefined ? outline.flatMap(({ type, indexes }) => (indexes.length > 0 ? type : [])) : []
  const ask = (file: string) => askRunningNode(run, { file, key, types: indexed }, findings)
  // The node reads the file only for the rows of indexes.
  await (indexed.length === 0 ? ask(states.url) : withSourceAtNode(run, states.url, ask))
  return tryRelease(run, release, { backup: states, directory }, findings)
}

async function tryRelease(
  run: CommandRun,
  release: ReleaseThread,
  states: StatesToTry,
  findings: Findings,
): Promise<ExitCode> {
  let at: number | undefined
  const crash = await release.try(states, (message) => {
    if (message.t === 'tried') findings.addTrial(message.trial)
    if (message.t !== 'head') return
    at = message.at
    for (const problem of message.problems) findings.add(problem)
  })
  if (crash !== undefined) {
    const { actor, why } = crash
    findings.add(
      { kind: 'crash', subject: actor ? typeOfActor(actor) : argument(run, 0), why: `the release ${why}` },
      actor,
    )
  }
  const report = findings.report()
  run.print({ ...report, at }, () => checkText(report, at))
  return report.ok ? EXIT.ok : EXIT.unfit
}

async function tryOldRelease(old: ReleaseThread, states: StatesToTry, findings: Findings): Promise<void> {
  findings.addOldRelease(await old.load())
  const crash = await old.try(states, (message) => {
    if (message.t !== 'tried' || !message.trial.rows?.length) return
    const { actor, rows } = message.trial
    findings.addOldRows(
      actor,
      rows.map(({ digests }) => digests),
    )
  })
  if (crash !== undefined)
    throw new ActorsModuleError(
      `--old: ${crash.actor ? `for ${crash.actor}, ` : ''}that release ${crash.why}`,
    )
}

/** For the migrations that it knows of and, without --old, for its release and its rows of the indexes. */
function askRunningNode(
  run: CommandRun,
  request: RequestOf<'POST /v1/rows'>,
  findings: Findings,
): Promise<void> {
  const { dataDir, old } = run.options<Options>()
  return run.services.control(dataDir).follow('POST /v1/rows', request, (line) => {
    if ('actor' in line) return findings.addOldRows(line.actor, line.rows)
    if (old === undefined) findings.addOldRelease(line.outline)
    for (const { type, version } of line.migrating) findings.addMigration(type, version)
  })
}
