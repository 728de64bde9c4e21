// Notes what the files behind a module contain, while they still are what the peer has loaded. A later `chmod`, `touch` or
// checkout changes a file's times just as a deployment does, and only the content tells the two apart [worker-runs-peers-code].
//
// An `import` is syntax, so a lexer finds it, also if it has not run yet. A `require` is only a call, so Node.js says what that has
// loaded. Any other file, such as one with a computed name, is judged by its times until a worker has loaded it.

import { readFileSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { parse } from 'es-module-lexer'
import type { Sliced } from '../../checkpoint/records/slices.ts'
import { compile, isCode, isLoadable } from './compile.ts'
import { frameworkAliases } from './framework.ts'
import { type KnownCode, noteContent } from './known-code.ts'
import { isOfThisPackage, isOwn, Project } from './project.ts'

const CONDITIONS = ['node', 'module-sync', 'import']

/** Notes in each of `codes` the files to which the module at `entry` leads, the nearest first. Never throws. */
export function* fingerprinting(entry: string, codes: readonly KnownCode[]): Sliced<void> {
  const noted = new Set<string>()
  const note = (path: string): void => {
    if (!noted.has(path)) for (const code of codes) noteContent(path, code)
    noted.add(path)
  }
  const project = new Project(entry, frameworkAliases(), note)
  const required = createRequire(entry).cache
  const requests = new Set<string>()
  const found = new Set([entry])
  for (const path of found) {
    try {
      const file = realpathSync.native(path)
      if (isOfThisPackage(file) || !isLoadable(file)) continue
      note(path)
      note(file)
      for (const { filename } of required[file]?.children ?? []) found.add(filename)
      for (const specifier of importsOf(file, project)) {
        const request = [dirname(file), specifier].join('\n')
        if (requests.has(request) || /^actor-mesh(\/|$)/.test(specifier)) continue
        requests.add(request)
        found.add(project.resolve(specifier, file, CONDITIONS) ?? path)
      }
    } catch {
      // A worker that needs this file will say what is wrong with it.
    }
    yield undefined
  }
}

function importsOf(file: string, project: Project): readonly string[] {
  if (!isCode(file)) return []
  if (!isOwn(file)) return specifiersIn(readFileSync(file, 'utf8'))
  const source = project.source(file) // This also has the file's tsconfig.json noted.
  try {
    return specifiersIn(source.text)
  } catch {
    // The lexer refuses some TypeScript and JSX. The compiler reads those, but would cost every peer with workers its memory.
    return specifiersIn(compile(source).code)
  }
}

function specifiersIn(code: string): readonly string[] {
  const [imports] = parse(code)
  return imports.flatMap((each) => (each.type === 'dynamic' && each.glob ? [] : (each.specifier ?? [])))
}
