// Notes what the files behind a module contain, while they still are what the peer has loaded. A later `chmod`, `touch` or
// checkout changes a file's times just as a deployment does, and only the content tells the two apart [worker-runs-peers-code].
//
// The search for imports is rough on purpose. A file that it finds in vain costs a read, and one that it misses is judged by its times.

import { readFileSync, realpathSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname } from 'node:path'
import type { Sliced } from '../../checkpoint/records/slices.ts'
import { isCode, isLoadable } from './compile.ts'
import { frameworkAliases } from './framework.ts'
import { type KnownCode, noteContent } from './known-code.ts'
import { isOfThisPackage, isOwn, Project } from './project.ts'

const IMPORT = /\b(from|import|require)\s*(?:\(\s*)?['"]([^'"\n]+)['"]/g

/** Notes in each of `codes` the files to which the module at `entry` leads, the nearest first. Never throws. */
export function* fingerprinting(entry: string, codes: readonly KnownCode[]): Sliced<void> {
  const noted = new Set<string>()
  const note = (path: string): void => {
    if (!noted.has(path)) for (const code of codes) noteContent(path, code)
    noted.add(path)
  }
  const project = new Project(entry, frameworkAliases(), note)
  const requests = new Set<string>()
  const found = new Set([entry])
  for (const path of found) {
    try {
      const file = realpathSync.native(path)
      if (isOfThisPackage(file) || !isLoadable(file)) continue
      note(path)
      note(file)
      // `source` also passes the file's tsconfig.json to `note`.
      const text = isOwn(file) ? project.source(file).text : readFileSync(file, 'utf8')
      for (const [, keyword, specifier = ''] of isCode(file) ? text.matchAll(IMPORT) : []) {
        const condition = keyword === 'require' ? 'require' : 'import'
        const request = [dirname(file), condition, specifier].join('\n')
        if (requests.has(request) || isBuiltin(specifier) || /^actor-mesh(\/|$)/.test(specifier)) continue
        requests.add(request)
        found.add(project.resolve(specifier, file, ['node', 'module-sync', condition]) ?? path)
      }
    } catch {
      // A worker that needs this file will say what is wrong with it.
    }
    yield undefined
  }
}
