// A command's files are the command's: it writes and reads them as its own user, in its own folders. The node, which may see other
// ones, sends and gets their bytes (node/ops/control/file-routes.ts).

import { createReadStream, mkdtempSync, rmSync } from 'node:fs'
import { stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkAddress, isInBucket } from '../../checkpoint/archive/address.ts'
import { writeWhole } from '../../checkpoint/archive/whole-file.ts'
import { rethrowUnless, SYSTEM_ERROR } from '../../checkpoint/expected-errors.ts'
import { reasonOf } from '../../checkpoint/store/errors.ts'
import type { SentBackup } from '../../node/ops/control/file-routes.ts'
import { identityOf } from '../../node/ops/control/location.ts'
import { ControlError } from '../../node/ops/control/wire.ts'
import type { CommandRun } from './command.ts'
import { UsageError } from './errors.ts'
import { EXIT } from './exit-codes.ts'

/** In place of a file's name: standard input or output. */
export const PIPE = '-'

/** Resolves when the file and its folder are synced. `elsewhere` says how to choose another folder. */
export async function receiveBackup(
  run: CommandRun,
  file: string,
  {
    elsewhere,
    signal,
    ...key
  }: { readonly elsewhere: string; readonly signal?: AbortSignal; readonly key?: string },
): Promise<SentBackup> {
  const control = run.services.control(run.options().dataDir)
  try {
    return await writeWhole(file, (write) => control.backup(key, write, signal))
  } catch (cause) {
    if (cause instanceof ControlError || cause instanceof UsageError || signal?.aborted) throw cause
    throw new UsageError(
      `writing the backup to ${file} failed: ${reasonOf(cause)}. ${elsewhere} with room, to which this user can write`,
      { cause },
    )
  }
}

/** The folder is removed at the end, also after Ctrl-C. */
export async function withTemporaryFolder<Result>(
  { io }: CommandRun,
  use: (folder: string) => Promise<Result>,
): Promise<Result> {
  let folder: string
  try {
    folder = mkdtempSync(join(tmpdir(), 'mesh-'))
  } catch (cause) {
    throw noTemporaryFile(cause)
  }
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  let exiting: NodeJS.Immediate | undefined
  // `use` may have a listener too, which gets a turn to end the command with its own message.
  const unlisten = io.onSignal(() => {
    exiting ??= setImmediate(() => {
      remove()
      io.exit(EXIT.interrupted)
    })
  })
  process.once('exit', remove)
  try {
    return await use(folder)
  } finally {
    clearImmediate(exiting)
    process.off('exit', remove)
    unlisten()
    remove()
  }
}

const noTemporaryFile = (cause: unknown): UsageError =>
  new UsageError(
    `a temporary copy of the backup cannot be made: ${reasonOf(cause)}. Set TMPDIR to a folder with room for it`,
    { cause },
  )

/**
 * Gives `use` the address of the archive or backup file that a person has named, in its normal form, and a name for
 * it. A backup is not read from front to back, so one that comes through a pipe waits in a temporary file.
 */
export async function withSource<Result>(
  run: CommandRun,
  given: string,
  use: (address: string, name: string) => Promise<Result>,
): Promise<Result> {
  const { io } = run
  if (given === PIPE && io.isInteractive)
    throw new UsageError(
      '- is standard input, which is a terminal here. Pipe a backup into the command, or name its file',
    )
  const address = given === PIPE ? undefined : addressOf(given, io.cwd)
  if (address !== undefined) {
    const found = isInBucket(address) ? undefined : await stat(address).catch(() => undefined)
    if (!found?.isFIFO() && !found?.isSocket()) return use(address, address)
  }
  return withTemporaryFolder(run, async (folder) => {
    const copy = join(folder, 'backup')
    const name = address ?? 'standard input'
    // A generator opens the pipe only once `writeFile` listens, so no error of the stream comes too early.
    async function* piped(): AsyncGenerator<Buffer> {
      try {
        yield* address === undefined ? io.input() : createReadStream(address)
      } catch (cause) {
        rethrowUnless(cause, SYSTEM_ERROR)
        throw new UsageError(`${name} cannot be read: ${reasonOf(cause)}`, { cause })
      }
    }
    await writeFile(copy, piped(), { mode: 0o600 }).catch((cause: unknown) => {
      rethrowUnless(cause, SYSTEM_ERROR)
      throw noTemporaryFile(cause)
    })
    return renaming(copy, name, () => use(copy, name))
  })
}

function addressOf(url: string, cwd: string): string {
  try {
    return checkAddress({ url }, cwd)
  } catch (error) {
    rethrowUnless(error, RangeError)
    throw new ControlError({ code: 'BAD_INPUT', message: reasonOf(error) })
  }
}

/** Gives `use` an address at which the node reads what this command reads at `address`. */
export async function withSourceAtNode<Result>(
  run: CommandRun,
  address: string,
  use: (address: string) => Promise<Result>,
): Promise<Result> {
  if (isInBucket(address)) return use(address)
  const control = run.services.control(run.options().dataDir)
  const seen = await control.send('POST /v1/files/look', { path: address })
  if (seen.identity !== undefined && seen.identity === identityOf(address)) return use(address)
  const own = await stat(address).catch((error: Error) => error)
  if (own instanceof Error) {
    if (seen.isFolder) return use(address) // An archive that only the node has mounted.
    throw new UsageError(`${address} cannot be read: ${own.message}. Check the address`)
  }
  if (!own.isFile())
    throw new UsageError(
      `the node cannot read ${address}, because it has another user, or other folders. Put the archive where the node's user can read it, which under systemd is outside /tmp and /home`,
    )
  return control.withCopy(address, (copy) => renaming(copy, address, use))
}

/** Runs `use` on a copy. Its errors name the original, which is what the person knows. */
function renaming<Result>(
  copy: string,
  original: string,
  use: (copy: string) => Promise<Result>,
): Promise<Result> {
  const rename = (text: string): string => text.replaceAll(copy, () => original)
  return use(copy).catch((error: unknown) => {
    if (error instanceof ControlError)
      throw new ControlError({ ...error.wire, message: rename(error.message) })
    if (error instanceof Error) error.message = rename(error.message)
    throw error
  })
}
