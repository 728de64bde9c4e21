// What the rig needs of the machine that it runs on.

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { withSystemPath } from '../../testnet/packets/namespace.ts'

export const FILE_SYSTEMS = ['ext4', 'xfs', 'btrfs'] as const
export type FileSystem = (typeof FILE_SYSTEMS)[number]

const succeeds = (program: string, ...args: string[]): boolean =>
  spawnSync(program, args, { env: withSystemPath(process.env) }).status === 0

/** Empty if the rig can run here. */
export function missingFor(fileSystems: readonly FileSystem[]): readonly string[] {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return ['Linux and root']
  const programs = [
    'setpriv',
    'unshare',
    'nsenter',
    'ip',
    'nbdfuse',
    ...fileSystems.map((name) => `mkfs.${name}`),
  ]
  const isInKernel = (name: string): boolean =>
    readFileSync('/proc/filesystems', 'utf8').includes(`\t${name}\n`) || succeeds('modinfo', name)
  return [
    ...programs.filter((name) => !succeeds('sh', '-c', `command -v ${name}`)),
    ...['/dev/fuse', '/dev/loop-control'].filter((path) => !existsSync(path)),
    ...fileSystems.filter((name) => !isInKernel(name)).map((name) => `${name} in the kernel`),
    ...(succeeds('unshare', '--mount', '--net', 'true') ? [] : ['the right to make namespaces']),
  ]
}
