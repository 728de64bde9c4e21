// A data directory has one owner, and is private.
//
// A cron job under root opens the directory while the server is down. The files that it replaces then belong to root, and the
// server cannot start. Worse, the server's user can plant a link there, through which root would overwrite any file.
//
// - [only-owner-writes] A process writes into a data directory only if the peer's files there belong to its user. Root also
//   needs to own the directory itself. Other users need not, because a volume's mount point usually belongs to root.
//
// Windows has no such owners and modes. A directory inherits the permissions of its parent there.

import type { Stats } from 'node:fs'
import { appendFile, chmod, lstat, readdir, readFile, readlink, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { commandLine } from '../../api/command-line.ts'
import { MeshError } from '../../api/errors.ts'

/** Files that a file system, a desktop or a project puts into an empty directory. */
export const STRAYS = new Set(['lost+found', '.DS_Store', '.gitkeep', '.gitignore'])

/** What a peer keeps in its directory. None ends in `.json`, because nodemon restarts its app when such a file changes. */
const OWN_NAMES = [
  'lock',
  'holder.info',
  'store',
  'inventory',
  'rows',
  'retained',
  'incoming',
  'page-parts',
  'page-receipts',
  'identity.key',
  'mesh.secret',
  'control.sock',
  ...['peer', 'access', 'listen', 'control', 'releases'].map((name) => `${name}.info`),
]
/** The folder for copies of commands' files (ops/control/file-routes.ts). */
export const copiesIn = (dataDir: string): string => join(dataDir, 'incoming')

/** The endings of a file that is being replaced, of the marker of a restore, and of a store that was set aside. */
const ENDING = /\.([0-9a-f]{8}|restoring|damaged-\w+)$/
const isOwnName = (name: string): boolean => OWN_NAMES.includes(name.replace(ENDING, ''))

const ROOT = 0
const PRIVATE = 0o700

/** For what does not exist, or cannot be looked at. Whoever opens that gets the system's reason. */
const nothing = (): undefined => undefined

/** A link of root's counts as nobody's, and so do the files of a share that has no owners and shows them all as root's. */
const isNobodys = ({ uid, mode }: Stats): boolean => uid === ROOT && (mode & 0o002) !== 0

export interface OtherOwner {
  readonly path: string
  readonly uid: number
  readonly refusal: MeshError
}

/**
 * Says why this process must not write into the directory [only-owner-writes], or gives undefined.
 * `deep`: also looks below the top, for what an earlier command of another user has left.
 */
export async function otherOwnerOf(dataDir: string, deep = false): Promise<OtherOwner | undefined> {
  const self = process.geteuid?.()
  const top = await stat(dataDir).catch(nothing)
  if (self === undefined || !top?.isDirectory()) return undefined
  const refusal = (path: string, { uid }: Stats): OtherOwner => {
    const handOver = commandLine('sudo chown -R', [self, `${dataDir}/`])
    const advice =
      uid === ROOT || (top.uid === self && self !== ROOT)
        ? `Stop what that user runs on the directory, and take it over: ${handOver}. For a new volume in Kubernetes, set fsGroup`
        : `Run it as that user: sudo -u '#${uid}', or --user ${uid} in Docker, or runAsUser in Kubernetes. Or stop that user's server, and take the directory over: ${handOver}`
    const text = `${path} belongs to another user (${uid}) than this process (${self}), and a data directory has one owner. ${advice}`
    return { path, uid, refusal: new MeshError('DATA_DIR_UNREADABLE', text) }
  }
  const names = await readdir(dataDir).catch(nothing)
  if (top.uid !== self && (self === ROOT || names === undefined)) return refusal(dataDir, top)
  const link = (await lstat(dataDir).catch(nothing)) ?? top
  if (self === ROOT && link.uid !== ROOT) return refusal(dataDir, link)
  const paths = (names ?? []).filter(isOwnName).map((name) => join(dataDir, name))
  for (const path of paths) {
    const found = await lstat(path).catch(nothing)
    if (found === undefined) continue
    if (found.uid !== self && !isNobodys(found)) return refusal(path, found)
    if (deep && found.isDirectory())
      for (const name of (await readdir(path).catch(nothing)) ?? []) paths.push(join(path, name))
  }
  return undefined
}

/** Rejects with a DATA_DIR_ code. */
export async function refuseOtherOwner(dataDir: string, deep = false): Promise<void> {
  const other = await otherOwnerOf(dataDir, deep)
  if (other !== undefined) throw other.refusal
}

/** What keeps this absolute path from being a directory, whoever owns it. Undefined if nothing does. */
export async function obstacleAt(path: string): Promise<string | undefined> {
  const found = await stat(path).catch(nothing)
  if (found !== undefined)
    return found.isDirectory() ? undefined : `${path} is a file. Choose a folder with --data-dir`
  const target = await readlink(path).catch(nothing)
  if (target !== undefined)
    return `${path} is a link to ${target}, which cannot be reached. Mount or create that, or choose another folder with --data-dir`
  return dirname(path) === path ? undefined : obstacleAt(dirname(path))
}

/**
 * Closes the directory to other users, and hides it from git and from the tools that follow `.gitignore`. If it also has the
 * user's own files, that is done only for the peer's. A mount point of root's, or a full disk, does not make this fail.
 */
export async function makePrivate(dataDir: string): Promise<void> {
  const names = await readdir(dataDir)
  const isShared = names.some((name) => !isOwnName(name) && !STRAYS.has(name))
  for (const name of [...(isShared ? [] : ['.']), ...names.filter(isOwnName)]) {
    const path = join(dataDir, name)
    const found = await stat(path).catch(nothing)
    if (found?.isDirectory() && (found.mode & 0o077) !== 0) await chmod(path, PRIVATE).catch(nothing)
  }
  const file = join(dataDir, '.gitignore')
  if ((await lstat(file).catch(nothing))?.isFile() === false) return
  const text = await readFile(file, 'utf8').catch(() => '')
  const present = text.split(/\r?\n/)
  const wanted = isShared ? [...OWN_NAMES, 'store.damaged-*'].map((name) => `/${name}`) : ['*']
  const missing = present.includes('*') ? [] : wanted.filter((line) => !present.includes(line))
  if (missing.length > 0)
    await appendFile(file, `${present.at(-1) ? '\n' : ''}${missing.join('\n')}\n`, { mode: 0o600 }).catch(
      nothing,
    )
}
