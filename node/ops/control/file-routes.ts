// The files of commands. A node may have another user, a private /tmp or another container than the command, so a path may mean
// another file to it, or none. So the node sends a backup as bytes, and gets a copy of each file that it cannot read itself.
//
// - [copies-are-temporary] A copy lasts as long as the request that has asked for it, and the work that reads it. What a crash
//   leaves behind goes at the next start, because no erasure would find it.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { access, appendFile, constants, mkdir, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ByteSink } from '../../../checkpoint/archive/whole-file.ts'
import { count, optional, text } from '../../../checkpoint/shapes.ts'
import type { BackupOptions, BackupOutcome } from '../../api/admin.ts'
import { MeshError } from '../../api/errors.ts'
import { identityOf } from './location.ts'
import { badInput, route, stream } from './serve.ts'
import { filled, PIECE_BYTES } from './wire.ts'

export type SentBackup = Omit<BackupOutcome, 'file'>
export type SendBackup = (write: ByteSink, options: BackupOptions) => Promise<SentBackup>

/** The copies of commands' files, in a folder of the node. */
export class FileCopies {
  readonly #folder: string
  readonly #roomBytes: () => Promise<number>
  /** By the path of each copy, the work that reads it. */
  readonly #readers = new Map<string, Promise<unknown>[]>()

  constructor(folder: string, roomBytes: () => Promise<number>) {
    this.#folder = folder
    this.#roomBytes = roomBytes
  }

  /** Yields the path of an empty file, which lasts until the signal is aborted [copies-are-temporary]. */
  async *open(bytes: number, signal: AbortSignal): AsyncGenerator<{ readonly path: string }> {
    if (bytes > (await this.#roomBytes()))
      throw new MeshError(
        'DISK_FULL',
        `the node cannot read that file, and its disk has no room for a copy of ${bytes} bytes. Put the file where the node's user can read it, which under systemd is outside /tmp and /home`,
      )
    const path = join(this.#folder, randomUUID())
    const readers: Promise<unknown>[] = []
    await mkdir(this.#folder, { recursive: true, mode: 0o700 })
    await writeFile(path, '', { mode: 0o600 })
    this.#readers.set(path, readers)
    try {
      yield { path }
      if (!signal.aborted) await once(signal, 'abort')
    } finally {
      this.#readers.delete(path)
      await Promise.allSettled(readers)
      await rm(path, { force: true })
    }
  }

  append(path: string, bytes: Uint8Array): Promise<void> {
    if (!this.#readers.has(path)) throw badInput('the node has no such copy any more. Run the command again')
    return this.keepFor(path, appendFile(path, bytes))
  }

  /** If `path` is a copy, it stays until `work` has ended. Returns `work`. */
  keepFor<Result>(path: string | undefined, work: Promise<Result>): Promise<Result> {
    if (path !== undefined) this.#readers.get(path)?.push(work)
    return work
  }
}

export const fileRoutes = (sendBackup: SendBackup, copies: FileCopies) => ({
  /** The bytes of a backup file in base64, and then the result. */
  'POST /v1/backup/bytes': stream({ key: optional(filled) }, (options) => backupLines(sendBackup, options)),
  /** What the node can read at that path. `identity` is left out if there is nothing. */
  'POST /v1/files/look': route({ path: filled }, ({ path }) => lookAt(path)),
  'POST /v1/files/copy': stream({ bytes: count }, ({ bytes }, signal) => copies.open(bytes, signal)),
  'POST /v1/files/append': route({ path: filled, base64: text() }, ({ path, base64 }) =>
    copies.append(path, Buffer.from(base64, 'base64')),
  ),
})

type BackupLine = { readonly base64: string } | SentBackup

/** Each write waits for the reader of the lines, and fails once that has stopped. */
function backupLines(sendBackup: SendBackup, options: BackupOptions): AsyncIterable<BackupLine> {
  const { readable, writable } = new TransformStream<BackupLine, BackupLine>()
  const writer = writable.getWriter()
  const write: ByteSink = async ({ buffer, byteOffset, length }) => {
    const bytes = Buffer.from(buffer, byteOffset, length)
    for (let from = 0; from < length; from += PIECE_BYTES)
      await writer.write({ base64: bytes.toString('base64', from, from + PIECE_BYTES) })
  }
  sendBackup(write, options)
    .then((sent) => writer.write(sent))
    .then(() => writer.close())
    .catch((error: unknown) => writer.abort(error))
  return readable
}

async function lookAt(
  path: string,
): Promise<{ readonly identity?: string | undefined; readonly isFolder?: boolean }> {
  try {
    const isFolder = (await stat(path)).isDirectory()
    await access(path, isFolder ? constants.R_OK | constants.X_OK : constants.R_OK)
    return { identity: identityOf(path), isFolder }
  } catch {
    return {}
  }
}
