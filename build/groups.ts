// Which modules share a file of the bundle. Left alone, rolldown makes a file for each set of importers. A peer would load
// forty, and a small file takes longer to find and to link than to compile.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { ChunkingContext, CodeSplittingGroup } from 'rolldown'
import { ENTRIES } from '../node/entries.ts'
import { ROOT } from './project.ts'

const PEER = 'node/peer/create-node.ts'
const { index, cli, worker, test, 'peer-process': peerProcess, ...others } = ENTRIES
const COMMANDS = readdirSync(join(ROOT, 'cli')).map((name) => `cli/${name}`)

/** A module goes into the first file for which each list has a program that imports it, directly or not. */
const FILES: Readonly<Record<string, readonly (readonly string[])[]>> = {
  common: [[index], [cli, 'cli/helpers/program.ts']],
  api: [[index]],
  control: [[cli], [PEER, peerProcess, ...Object.values(others)]],
  commands: [[cli]],
  shared: [[PEER], [...COMMANDS, ...Object.values(others)]],
  execution: [[PEER], [worker]],
  protocol: [[PEER], [test]],
  peer: [[PEER]],
}

export const groups = (): CodeSplittingGroup[] =>
  Object.entries(FILES).map(([name, lists]) => {
    let imported: readonly ReadonlySet<string>[] | undefined
    return {
      debugName: name,
      name(id, context) {
        imported ??= lists.map((programs) => importedBy(programs, context))
        return imported.every((modules) => modules.has(id)) ? name : null
      },
    }
  })

/** The programs and their static imports. */
function importedBy(programs: readonly string[], context: ChunkingContext): ReadonlySet<string> {
  const modules = new Set(programs.map((path) => join(ROOT, path)))
  for (const id of modules) for (const next of context.getModuleInfo(id)?.importedIds ?? []) modules.add(next)
  return modules
}
