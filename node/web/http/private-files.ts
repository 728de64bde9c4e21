// Which files no page may serve and no build may ship. A data directory is known by what is in it, because it can have any
// name, and may be that of another peer.

import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  realpathSync,
  statSync,
} from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BACKUP_MARK } from '../../../checkpoint/archive/backup-file.ts'
import { MeshError } from '../../api/errors.ts'
import { foldersAbove, isFile, isInside, isInstalled } from '../../loader/paths.ts'

const PRIVATE_NAME = /^(\.env(\..*|rc)?|\.npmrc|.*\.(env|key|secret))$/i
const VARIABLES = ['MESH_SECRET_FILE', 'MESH_ARCHIVE_KEY_FILE', 'MESH_OLD_KEY_FILE', 'MESH_ARCHIVE']

const named = new Set<string>()

/** For a file or folder that this process was told to use. */
export const markPrivate = (path: string): void => void named.add(resolve(path))

/** `path`: absolute. What a symbolic link leads to counts as well. False for anything but a file. */
export function isPrivateFile(path: string): boolean {
  if (!isFile(path)) return false
  const real = realpathSync.native(path)
  if (givenPlaces().some((place) => isInside(place, real)) || foldersAbove(real).some(isPrivateFolder))
    return true
  // Packages come with keys that they need, and that are no secret.
  if (isInstalled(real)) return basename(real).startsWith('.env')
  if ([path, real].some((each) => PRIVATE_NAME.test(basename(each)))) return true
  return real.endsWith('.pem') ? readFileSync(real).includes('PRIVATE KEY') : isBackup(real)
}

/** For a folder that a framework serves as it is. Throws BAD_INPUT. */
export function checkPublicFolder(folder: string): void {
  if (!existsSync(folder)) return
  const found = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .find(isPrivateFile)
  if (found !== undefined)
    throw new MeshError(
      'BAD_INPUT',
      `everybody could download ${found}, which holds a secret or data: move it out of ${folder}`,
    )
}

const givenPlaces = (): readonly string[] =>
  [...named, ...VARIABLES.map((name) => process.env[name] ?? '')]
    .map((place) => (place.startsWith('file:') ? fileURLToPath(place) : place))
    .filter(existsSync)
    .map((place) => realpathSync.native(place))

/** A data directory, the folder of a testnet, an archive, or the history of git. */
function isPrivateFolder(folder: string): boolean {
  const has = (...names: string[]): boolean => names.every((name) => existsSync(join(folder, name)))
  return (
    basename(folder) === '.git' ||
    has('identity.key', 'store') ||
    has('peer-0/identity.key', 'mesh.secret') ||
    (has('manifests') &&
      statSync(join(folder, 'manifests')).isDirectory() &&
      readdirSync(join(folder, 'manifests')).some((name) => /^\d{10}$/.test(name)))
  )
}

function isBackup(file: string): boolean {
  const head = Buffer.alloc(BACKUP_MARK.length)
  const descriptor = openSync(file, 'r')
  try {
    readSync(descriptor, head)
  } finally {
    closeSync(descriptor)
  }
  return head.toString('latin1') === BACKUP_MARK
}
