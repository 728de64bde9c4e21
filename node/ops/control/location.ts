// Where the local socket of a directory is, and how to reach it.
//
// It is `control.sock` in the directory itself, so containers that share nothing but the volume reach each other.
// On Windows it is a named pipe (pipe.ts), whose name and passwords are in `control.info`.
//
// `control.info` counts only in the directory for which it was written. A copy must not lead to the original's node.

import { once } from 'node:events'
import {
  closeSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createConnection, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { number, object, optional, text } from '../../../checkpoint/shapes.ts'
import { isServerOf, type NamedPipe, pipeShape, usesPipes } from './pipe.ts'

/** The system's buffer has 104 bytes on macOS and 108 on Linux, including a final zero. */
const MAX_SOCKET_PATH_BYTES = 103

/** The content of `control.info`. */
export interface ControlLocation {
  readonly pid: number
  readonly pipe?: NamedPipe
}

const content = object<ControlLocation & { readonly directory: string }>({
  pid: number,
  pipe: optional(pipeShape),
  directory: text(),
})

/** The same for all paths that lead to a file or directory, and another one for its copy. Undefined if none leads there. */
export function identityOf(path: string): string | undefined {
  try {
    const { dev, ino } = statSync(path, { bigint: true })
    return `${dev}:${ino}`
  } catch {
    return undefined
  }
}

const fileIn = (directory: string): string => join(directory, 'control.info')
export const socketIn = (directory: string): string => resolve(directory, 'control.sock')

export const isForbidden = (error: unknown): boolean =>
  ['EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')

export function writeLocation(directory: string, location: ControlLocation): void {
  const written = { ...location, directory: identityOf(directory) }
  writeFileSync(fileIn(directory), `${JSON.stringify(written)}\n`, { mode: 0o600 })
}

/** The last location, or undefined if no node ever ran there or the file is damaged. Throws if it is another user's. */
export function readLocation(directory: string): ControlLocation | undefined {
  try {
    const found = content(JSON.parse(readFileSync(fileIn(directory), 'utf8')))
    return found.directory === identityOf(directory) ? found : undefined
  } catch (error) {
    if (isForbidden(error)) throw error
    return undefined
  }
}

export function removeLocation(directory: string): void {
  rmSync(fileIn(directory), { force: true })
  rmSync(socketIn(directory), { force: true })
}

/** Calls `use` with a path to the same place that fits into the address of a socket, and is valid until `use` returns. */
export function withShortPath<Result>(path: string, use: (short: string) => Result): Result {
  if (Buffer.byteLength(path) <= MAX_SOCKET_PATH_BYTES) return use(path)
  if (process.platform === 'linux') {
    // Unlike a link, this works in a container that may write to nothing but its volume.
    const descriptor = openSync(dirname(path), 'r')
    try {
      return use(`/proc/self/fd/${descriptor}/${basename(path)}`)
    } finally {
      closeSync(descriptor)
    }
  }
  const links = mkdtempSync(join(tmpdir(), 'mesh-'))
  try {
    symlinkSync(dirname(path), join(links, 'to'))
    return use(join(links, 'to', basename(path)))
  } finally {
    rmSync(links, { recursive: true })
  }
}

/** Connects to whoever serves the directory now. Rejects with the system's error. The signal destroys the connection. */
export async function connectTo(directory: string, signal: AbortSignal): Promise<Socket> {
  const connect = async (path: string): Promise<Socket> => {
    const socket = createConnection({ path, signal })
    await once(socket, 'connect')
    return socket
  }
  if (!usesPipes()) return withShortPath(socketIn(directory), connect)
  const pipe = readLocation(directory)?.pipe
  if (pipe !== undefined) {
    const socket = await connect(pipe.name)
    if (await isServerOf(pipe, socket)) return socket
  }
  throw Object.assign(new Error(`nobody serves ${directory}`), { code: 'ECONNREFUSED' })
}
