// The path of a node's control socket. Normally it is `control.sock` in the data directory. The path of a Unix socket
// can have only about 104 bytes, so a longer one is replaced by one in a private directory below the system's temporary
// directory. Either way, `control.json` in the data directory names it, and only the owner can open both.
//
// `control.json` counts only in the directory for which it was written. A copy must not lead to the original's node.

import { lstatSync, mkdtempSync, readFileSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { number, object, text } from '../../../checkpoint/shapes.ts'

/** The system's buffer has 104 bytes on macOS and 108 on Linux, including a final zero. */
const MAX_SOCKET_PATH_BYTES = 103
const SOCKET = 'control.sock'

/** The content of `control.json`. */
export interface ControlLocation {
  readonly socket: string
  readonly pid: number
  /** Wall-clock milliseconds at which the node started. */
  readonly startedAt: number
}

const content = object<ControlLocation & { readonly directory: string }>({
  socket: text(),
  pid: number,
  startedAt: number,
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

const file = (dataDir: string): string => join(dataDir, 'control.json')
const isInside = (dataDir: string, socket: string): boolean => dirname(socket) === resolve(dataDir)

/** Chooses the path for a new socket, and creates a private directory for it if necessary. */
export function chooseSocketPath(dataDir: string): string {
  const inside = resolve(dataDir, SOCKET)
  if (Buffer.byteLength(inside) <= MAX_SOCKET_PATH_BYTES) return inside
  return join(mkdtempSync(join(tmpdir(), 'actor-mesh-')), SOCKET) // mkdtemp makes it 0700
}

export function writeLocation(dataDir: string, location: ControlLocation): void {
  // A relative path stays right if the directory is renamed, or seen from outside its container.
  const socket = isInside(dataDir, location.socket) ? relative(dataDir, location.socket) : location.socket
  const written = { ...location, socket, directory: identityOf(dataDir) }
  writeFileSync(file(dataDir), `${JSON.stringify(written)}\n`, { mode: 0o600 })
}

/**
 * The private directory of a killed node is removed sooner or later, and any user can then make one of that name. A
 * socket in there would hear the commands, and could answer them.
 */
function isOfTheNode(dataDir: string, socket: string): boolean {
  if (basename(socket) !== SOCKET) return false // The file is damaged.
  if (isInside(dataDir, socket)) return true
  const found = lstatSync(dirname(socket), { throwIfNoEntry: false })
  return found?.isDirectory() === true && found.uid === statSync(file(dataDir)).uid
}

/** The last location, or undefined if no node ever ran there or the file is unreadable. */
export function readLocation(dataDir: string): ControlLocation | undefined {
  try {
    const { directory, socket, ...rest } = content(JSON.parse(readFileSync(file(dataDir), 'utf8')))
    if (directory !== identityOf(dataDir)) return undefined
    const path = resolve(dataDir, socket)
    return { ...rest, socket: isOfTheNode(dataDir, path) ? path : resolve(dataDir, SOCKET) }
  } catch {
    return undefined
  }
}

/** Removes the socket, `control.json`, and the private directory if there was one. */
export function removeLocation(dataDir: string, socket: string): void {
  rmSync(socket, { force: true })
  if (readLocation(dataDir)?.socket === socket) rmSync(file(dataDir), { force: true })
  if (isInside(dataDir, socket)) return
  try {
    rmdirSync(dirname(socket)) // never recursive, because nobody has checked the path in control.json
  } catch {
    // The directory is gone already, or has other files.
  }
}
