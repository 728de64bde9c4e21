// `mesh archive`: shows the continuous backup, verifies it, and lets a mesh go on at the address of a former one.

import { isInBucket } from '../checkpoint/archive/address.ts'
import type { ArchiveVerified, VerifiedTimeline } from '../node/api/archive.ts'
import { verifyArchive } from '../node/on-demand.ts'
import {
  archiveFacts,
  gapText,
  iso,
  type KeyOptions,
  lacksLine,
  readerKeyOf,
  size,
  withProgress,
} from './helpers/archive-text.ts'
import { withSource } from './helpers/backup-files.ts'
import { argument, type CommandRun, type CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT, type ExitCode } from './helpers/exit-codes.ts'
import { count, facts, wrap } from './helpers/output.ts'
import { peerNames } from './helpers/peers.ts'

const NONE =
  'This peer knows of no archive. To back the mesh up continuously, start its hosts with --archive <directory or s3://bucket/prefix>.'

const verifyCommand: CommandSpec = {
  usage: 'verify [address]',
  summary: 'Read a whole archive or backup file, and list its bad objects.',
  details:
    'Without an address, the running peer reads its own archive, and the mesh uploads again what is damaged and still in use. With a directory, s3://bucket/prefix or a backup file (- is standard input), no mesh is needed. It exits with 1 if an object is missing, damaged or forged.',
  options: (command) => {
    command.option(
      '--key-file <file>',
      'with an address: a file with its key (default: MESH_ARCHIVE_KEY_FILE)',
    )
  },
  async run(run) {
    const [address] = run.args
    const { dataDir, keyFile } = run.options<KeyOptions>()
    const isGiven = typeof address === 'string'
    if (!isGiven && keyFile !== undefined)
      throw new UsageError('the running node uses its own key. Leave --key-file out, or give an address')
    const verified = await withProgress(run, 'verifying', (onProgress) =>
      isGiven
        ? withSource(run, address, async (url, name) => ({
            ...(await verifyArchive({ url, ...readerKeyOf(run) }, { onProgress })),
            address: name,
          }))
        : run.services.control(dataDir).verifyArchive(onProgress),
    )
    run.print(verified, () => verifiedText(verified, !isGiven))
    return verified.problems.length > 0 ? EXIT.failed : EXIT.ok
  },
}

const takeOverCommand: CommandSpec = {
  usage: 'take-over',
  summary: 'Let this mesh take over the archive of another mesh.',
  details:
    'Use it only if the other mesh is gone for good: the command fails while that mesh is running. This mesh starts its own timeline in the archive, and restores then return the state of this mesh.',
  destroys: true,
  async run(run) {
    await confirm(
      run,
      'makes this mesh the successor of the one whose archive is at its address. Restores then give the state of this mesh, and the former timeline is deleted after the retention. The other mesh must be gone for good. To get its data back, use "mesh restore" instead',
    )
    await run.services.control(run.options().dataDir).send('POST /v1/archive/take-over')
    await show(run) // It may still have the problem that this has ended.
    return EXIT.ok
  },
}

const retentionCommand: CommandSpec = {
  usage: 'retention <days>',
  summary: 'Set how far back the archive can be restored.',
  details:
    'The archive remembers its retention. A peer can extend it with --archive-days, but only this command shortens it.',
  destroys: true,
  async run(run) {
    const days = Number(argument(run, 0))
    if (!(days > 0 && Number.isFinite(days)))
      throw new UsageError(`"${argument(run, 0)}" is not a number of days; write for example 30`)
    await confirm(run, `deletes the restore points of the archive that are older than ${count(days, 'day')}`)
    await run.services.control(run.options().dataDir).send('POST /v1/archive/retention', { days })
    return show(run)
  },
}

export const archiveCommand: CommandSpec = {
  usage: 'archive',
  summary: 'Show or verify the continuous backup.',
  details:
    'Without a subcommand, it shows the restore points of the running mesh, and exits with 1 while the upload fails.',
  subcommands: [verifyCommand, takeOverCommand, retentionCommand],
  run: show,
}

async function show(run: CommandRun): Promise<ExitCode> {
  const { archive, members } = await run.services.control(run.options().dataDir).send('GET /v1/status')
  if (archive === undefined) {
    run.print(null, () => wrap(NONE))
    return EXIT.ok
  }
  const { address, timeline, retentionDays, problem } = archive
  const archiver = archive.archiver === undefined ? 'none yet' : (await peerNames(run, []))(archive.archiver)
  const note = `note: unless all hosts share that directory, only the archiver's is current`
  run.print(
    archive,
    () =>
      facts([
        ...archiveFacts(archive),
        ...(retentionDays === undefined ? [] : [['  kept for', count(retentionDays, 'day')] as const]),
        ['archiver', `${archiver}${timeline === undefined ? '' : `, in timeline ${timeline}`}`],
        ...(problem === undefined ? [] : [['problem', problem] as const]),
      ]) + (!isInBucket(address) && members > 1 ? wrap(note, '  ', '') : ''),
  )
  return problem === undefined ? EXIT.ok : EXIT.failed
}

function verifiedText({ address, timelines, problems }: ArchiveVerified, isRunning: boolean): string {
  const advice = isRunning
    ? 'The mesh now uploads again those that it still uses. If a second verification still lists some, only earlier restore points need them, and those are unusable until you put the objects back'
    : 'Restore points that need these objects are unusable until you put the objects back. If the mesh runs, "mesh archive verify" without an address has it upload again what it still uses'
  return [
    ...timelines.map(timelineText),
    ...problems.map(({ object, why }) => `bad: ${object} ${why}\n`),
    problems.length === 0
      ? `${address} is healthy\n`
      : wrap(`${address} has ${count(problems.length, 'bad object')}. ${advice}.`),
  ].join('')
}

function timelineText({
  timeline,
  meshId,
  oldest,
  newest,
  gaps,
  objects,
  bytes,
  lacks,
}: VerifiedTimeline): string {
  const title = timeline === 0 ? 'backup' : `timeline ${timeline}`
  const moments =
    oldest === undefined || newest === undefined ? 'none' : `from ${iso(oldest)} to ${iso(newest)}`
  return `${title} of mesh ${meshId.slice(0, 8)}: ${count(objects, 'object')}, ${size(bytes)}\n${facts(
    [['restore points', moments], ...gaps.map((gap) => ['gap', gapText(gap)] as const)],
    '  ',
  )}${lacksLine(lacks)}`
}
