// Writes the programs of documents (snippets.ts) into a folder, checks their types, and runs them against the present sources.

import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, onTestFinished } from 'vitest'
import { PACKAGES, snippetsOf } from './snippets.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))

export interface WrittenProgram {
  /** Of its document. */
  readonly path: string
  readonly name: string
  readonly main: string
}

/** A folder that lasts for one file of tests. */
export class SnippetFolder {
  readonly path: string

  constructor() {
    // Neither linted nor published, and not below node_modules, where Node does not run TypeScript.
    mkdirSync(join(ROOT, 'dist'), { recursive: true })
    this.path = mkdtempSync(join(ROOT, 'dist/snippets-'))
    afterAll(() => rmSync(this.path, { recursive: true, force: true }))
  }

  /** Writes the programs of the document at `path` below `base`, which has to be inside the project. */
  add(
    path: string,
    base = ROOT,
  ): { readonly programs: readonly WrittenProgram[]; readonly loose: readonly number[] } {
    const folder = (program: string): string =>
      posix.join(relative(ROOT, this.path), path.replace(/\.md$/, ''), program)
    const document = join(base, path)
    const { programs, loose } = snippetsOf(readFileSync(document, 'utf8'), relative(ROOT, document), folder)
    const written = programs.map(({ name, files }) => {
      mkdirSync(join(ROOT, folder(name)), { recursive: true })
      for (const [file, text] of files) writeFileSync(join(ROOT, folder(name), file), text)
      return { path, name, main: join(ROOT, folder(name), 'main.ts') }
    })
    return { programs: written, loose }
  }

  /** What the compiler says about all TypeScript in the folder. */
  typeErrors(): Promise<string> {
    const options = { noUnusedLocals: false, noUnusedParameters: false, types: ['node'] }
    const config = {
      extends: '../../tsconfig.json',
      compilerOptions: options,
      include: ['**/*.ts', '../../checkpoint/**/*.d.ts', '../../node/**/*.d.ts'],
    }
    writeFileSync(join(this.path, 'tsconfig.json'), JSON.stringify(config))
    return failureOfNode([join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', this.path], ROOT)
  }
}

/** The output of Node.js if it fails with these arguments, and otherwise an empty text. Without `cwd`, it runs in an empty directory. */
export function failureOfNode(argv: readonly string[], cwd = emptyDirectory()): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, argv, { cwd, timeout: 110_000 }, (error, out, err) =>
      resolve(error === null ? '' : `${out}${err}` || error.message),
    )
  })
}

function emptyDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'snippet-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

const SOURCE_URLS = Object.entries(PACKAGES).map(([name, path]) => [
  name,
  new URL(`../${path}`, import.meta.url).href,
])

/** Some programs import examples, which would get the classes of another copy from dist/. */
const EXAMPLES_USE_SOURCES = `process.getBuiltinModule('module').registerHooks({
  resolve: (name, context, next) => next(new Map(${JSON.stringify(SOURCE_URLS)}).get(name) ?? name, context),
})`

export function failureOfProgram({ main }: WrittenProgram): Promise<string> {
  // The program ends after its last line, whatever it has left open.
  const program = `${EXAMPLES_USE_SOURCES}; await import(process.argv[1]); process.exit(0)`
  return failureOfNode(['--input-type=module', '-e', program, main])
}
