// The settings of a deployment, from environment variables. They are named after the flags of `mesh node`.

import type { ArchiveOptions } from '../api/archive.ts'
import { MeshError } from '../api/errors.ts'
import type { NodeOptions } from '../api/node.ts'
import { MIN_MEMORY_BYTES } from '../limits/memory-budget.ts'
import { defaultLog } from '../peer/default-log.ts'
import { readKey, readSecret } from './secret-files.ts'

type Environment = Readonly<Record<string, string | undefined>>

export const SECRET_VARIABLES = ['MESH_SECRET', 'MESH_INVITE']

/** Throws BAD_INPUT for a `~` that no shell or .env file has replaced, because the data would land in a folder of that name. */
export function dataDirIn(env: Environment): string {
  const dataDir = env['MESH_DATA_DIR'] || './mesh-data'
  if (!dataDir.startsWith('~')) return dataDir
  throw new MeshError(
    'BAD_INPUT',
    `MESH_DATA_DIR: write the full path in place of ~. If a folder with the name "~" has your data already, write ./${dataDir}`,
  )
}

/**
 * Frameworks run the app's modules while they build it. Most do that in the process of their command, such as
 * `astro build`. Next.js and SvelteKit use workers, which have these variables.
 */
export function isBuild({ env, argv }: Pick<NodeJS.Process, 'env' | 'argv'>): boolean {
  const [, program = '', command] = argv
  const isInstalledTool = program.split(/[\\/]/).includes('node_modules')
  if (isInstalledTool && (command === 'build' || command === 'generate')) return true
  return env['NEXT_PHASE'] === 'phase-production-build' || env['SVELTEKIT_FORK'] !== undefined
}

/** An empty invite is refused, because the peer would found a mesh of its own. */
export function inviteIn(env: Environment): string | undefined {
  if (env['MESH_INVITE'] !== '') return env['MESH_INVITE']
  throw new MeshError(
    'BAD_INPUT',
    'MESH_INVITE is empty. Set it to an invite, or unset it to bootstrap a mesh or rejoin one',
  )
}

const listOf = (text: string): readonly string[] => text.split(/[\s,]+/).filter(Boolean)

const VARIABLES: Readonly<Record<string, (text: string, name: string) => Partial<NodeOptions>>> = {
  MESH_NAME: (name) => ({ name }),
  MESH_LISTEN: (text) => ({ listen: listOf(text) }),
  MESH_ANNOUNCE: (text) => ({ announce: listOf(text) }),
  MESH_JOIN: (text) => ({ join: listOf(text) }),
  MESH_EXPECT(text) {
    if (/^[1-9]\d*$/.test(text)) return { expect: Number(text) }
    throw new MeshError('BAD_INPUT', `MESH_EXPECT: "${text}" is not a number of peers; write for example 3`)
  },
  MESH_SECRET: (secret) => ({ secret }),
  MESH_SECRET_FILE: (file, name) => ({ secret: readSecret(name, file, defaultLog) }),
  MESH_RETAINED: (text, name) => ({ retainedBytes: parseBytes(text, name, 0) }),
  MESH_DISK_RESERVE: (text, name) => ({ diskReserveBytes: parseBytes(text, name, 0) }),
  MESH_MEMORY: (text, name) => ({ memoryBytes: parseBytes(text, name, MIN_MEMORY_BYTES) }),
  MESH_METRICS: (metrics) => ({ metrics }),
}

/**
 * The `given` options win over the variables, and those of an archive do so one by one. Otherwise an address in the code
 * would drop the key in the environment. Throws BAD_INPUT.
 */
export function optionsIn(env: Environment, given: Partial<NodeOptions> = {}): NodeOptions {
  if (env['MESH_SECRET'] && env['MESH_SECRET_FILE'])
    throw new MeshError('BAD_INPUT', 'MESH_SECRET and MESH_SECRET_FILE are both set: unset one')
  if (env['MESH_JOIN'] !== undefined && listOf(env['MESH_JOIN']).length === 0)
    throw new MeshError(
      'BAD_INPUT',
      'MESH_JOIN is empty. Set it to addresses of peers, or unset it to bootstrap a mesh or rejoin one',
    )
  const invite = inviteIn(env)
  const own = typeof given.archive === 'string' ? { url: given.archive } : given.archive
  const archive = archiveIn(env, own ? { archive: own.url } : {})
  const variables = Object.entries(VARIABLES).map(([name, read]) => (env[name] ? read(env[name], name) : {}))
  return Object.assign(
    { dataDir: dataDirIn(env), ...(invite !== undefined && { invite }) },
    ...variables,
    given,
    (own ?? archive) && { archive: { ...archive, ...own } },
  )
}

/** The flags of `mesh node` win over the variables. Throws BAD_INPUT. */
export function archiveIn(
  env: Environment,
  flags: {
    readonly archive?: string
    readonly archiveKeyFile?: string
    readonly archiveDays?: string
    readonly archiveRestore?: boolean
  } = {},
): ArchiveOptions | undefined {
  // Whoever sets this variable takes the disks and the archive for encrypted.
  if (env['MESH_ENCRYPTION_KEY_FILE'])
    throw new MeshError(
      'BAD_INPUT',
      'MESH_ENCRYPTION_KEY_FILE is set, but a peer does not encrypt its data directory. Put that on an encrypted volume, and give the key of the archive in MESH_ARCHIVE_KEY_FILE. For data that 0.4 has encrypted, also name the file in MESH_OLD_KEY_FILE',
    )
  if (env['MESH_ARCHIVE_KEY_FILE'] === '')
    throw new MeshError(
      'BAD_INPUT',
      'MESH_ARCHIVE_KEY_FILE is empty. Set it to a file with the key, or unset it to do without encryption',
    )
  const keyFile = flags.archiveKeyFile ?? env['MESH_ARCHIVE_KEY_FILE']
  const keyName = flags.archiveKeyFile === undefined ? 'MESH_ARCHIVE_KEY_FILE' : '--archive-key-file'
  const url = flags.archive ?? (env['MESH_ARCHIVE'] || undefined)
  const days = flags.archiveDays ?? (env['MESH_ARCHIVE_DAYS'] || undefined)
  const daysName = flags.archiveDays === undefined ? 'MESH_ARCHIVE_DAYS' : '--archive-days'
  if (days !== undefined && (!/^\d+(\.\d+)?$/.test(days) || Number(days) === 0))
    throw new MeshError('BAD_INPUT', `${daysName}: "${days}" is not a number of days; write for example 30`)
  const restore = flags.archiveRestore === true || isOn(env, 'MESH_ARCHIVE_RESTORE')
  if (url !== undefined)
    return {
      url,
      ...(keyFile !== undefined && { key: readKey(keyName, keyFile) }),
      ...(days !== undefined && { retentionDays: Number(days) }),
      ...(restore && { restore }),
    }
  if (keyFile === undefined && days === undefined && !restore) return undefined
  const restoreName = flags.archiveRestore ? '--archive-restore' : 'MESH_ARCHIVE_RESTORE'
  throw new MeshError(
    'BAD_INPUT',
    `${keyFile !== undefined ? keyName : restore ? restoreName : daysName} is set, but there is no archive. Give its address in MESH_ARCHIVE or with --archive`,
  )
}

function isOn(env: Environment, name: string): boolean {
  const text = env[name] || '0'
  if (/^(1|true|0|false)$/.test(text)) return text === '1' || text === 'true'
  throw new MeshError('BAD_INPUT', `${name}: "${text}" is neither on nor off; write 1 or 0`)
}

const MIB = 2 ** 20

/**
 * `512MiB`, `2Gi`, `1.5 GB` → bytes. `name` is that of a flag or a variable. A number alone may be meant as megabytes. So it
 * counts only in a variable, where Kubernetes passes a limit in bytes, and only from a MiB on.
 */
export function parseBytes(text: string, name: string, min: number): number {
  const [, amount, unit, prefix = ' ', binary] =
    /^(\d+(?:\.\d+)?)(?: ?(B|([KMGT])(I)?B?))?$/.exec(text.trim().toUpperCase()) ?? []
  const bytes = Math.floor(Number(amount) * (binary ? 1024 : 1000) ** ' KMGT'.indexOf(prefix))
  if (unit === undefined && bytes > 0 && (name.startsWith('--') || bytes < MIB))
    throw new MeshError(
      'BAD_INPUT',
      `${name}: "${text}" has no unit; write ${amount}${bytes < MIB ? 'MiB' : 'B'}`,
    )
  if (!(bytes >= min))
    throw new MeshError(
      'BAD_INPUT',
      `${name}: "${text}" is not a size of at least ${min / MIB}MiB; write for example 512MiB or 2GiB`,
    )
  return bytes
}
