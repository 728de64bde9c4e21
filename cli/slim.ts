// `mesh slim`: deletes the package's binaries for other platforms. It only ever unlinks files of its own package, so a
// store that shares them by hard links stays whole.

import { accessSync, constants, existsSync, readdirSync, realpathSync, rmSync, statSync } from 'node:fs'
import { isAbsolute, join, relative, sep } from 'node:path'
import { PREBUILDS } from '../node/platform/addons.ts'
import { PLATFORM } from '../node/platform/system.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { megabytes } from './helpers/output.ts'

export interface Slimmed {
  readonly folder: string
  readonly kept: string
  readonly removed: readonly string[]
  readonly removedBytes: number
}

export const slimCommand: CommandSpec = {
  usage: 'slim',
  summary: 'Delete the binaries of actor-mesh that are for other platforms.',
  details:
    'Run it in your project, after the installation. It changes no other package, and refuses a copy of actor-mesh that other projects may share.',
  options(command) {
    command.option('--platform <os-cpu>', 'the platform to keep, such as linux-arm64', PLATFORM)
  },
  async run(run) {
    const { platform } = run.options<CommonOptions & { readonly platform: string }>()
    const slimmed = slim(PREBUILDS, run.io.cwd, platform)
    const { folder, kept, removed, removedBytes } = slimmed
    run.print(slimmed, () =>
      removed.length === 0
        ? `nothing to remove: ${folder} has only ${kept}\n`
        : `removed ${removed.join(', ')} from ${folder}\nkept ${kept}; ${megabytes(removedBytes)} less\n`,
    )
    return undefined
  },
}

/** `prebuilds` has one folder for each platform. Throws UsageError before anything is deleted. */
export function slim(prebuilds: string, cwd: string, kept: string): Slimmed {
  const folder = existsSync(prebuilds) ? realpathSync(prebuilds) : prebuilds // A clone may have no build.
  if (!belongsTo(folder, realpathSync(cwd)))
    throw new UsageError(
      `${folder} is not installed in the project at ${cwd}, so other projects may need it, and nothing was removed. Run "mesh slim" in a project with its own copy: not a link, a global installation or a shared store`,
    )
  const platforms = readdirSync(folder)
    .filter((name) => statSync(join(folder, name)).isDirectory())
    .sort()
  if (!platforms.includes(kept))
    throw new UsageError(
      `there are no binaries for ${kept}, only for ${platforms.join(', ')}, and nothing was removed. Name one of these with --platform, or install actor-mesh again to get all`,
    )
  const removed = platforms.filter((platform) => platform !== kept)
  if (removed.length > 0 && !mayChange(folder))
    throw new UsageError(
      `this user may not change ${folder}, and nothing was removed. Run "mesh slim" as the user who installed the package, while it can be written`,
    )
  const files = removed.flatMap((platform) =>
    readdirSync(join(folder, platform)).map((file) => join(folder, platform, file)),
  )
  const removedBytes = files.reduce((sum, file) => sum + statSync(file).size, 0)
  for (const platform of removed) rmSync(join(folder, platform), { recursive: true })
  return { folder, kept, removed, removedBytes }
}

function mayChange(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK)
    return true
  } catch {
    return false
  }
}

/** Whether `cwd` is in the project that has the folder in its node_modules, or where Yarn unpacks binaries. */
function belongsTo(folder: string, cwd: string): boolean {
  const [installed] = /^.*?[\\/](?=node_modules[\\/]|\.yarn[\\/]unplugged[\\/])/.exec(folder) ?? []
  if (installed === undefined) return false
  const way = relative(installed, cwd)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}
