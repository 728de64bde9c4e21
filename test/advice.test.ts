// Advice must work: each command, flag and method of the node that a document, an example or a message names exists.

import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Command } from 'commander'
import { expect, test } from 'vitest'
import { loadCommands } from '../cli/commands.ts'
import { type CommandSpec, nameOf } from '../cli/helpers/command.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

const FOLDERS = '{bench,bin,checkpoint,cli,docs,examples,mesh,node,starter,test,testnet}'
const TEXTS = '{*.{ts,tsx,js,mjs,cjs,json,html,md,svg,sh,yml,yaml,service},Dockerfile}'
/** The changelog names what is gone, tests name what is wrong, and api.md is made from the code. */
const SKIPPED = /(CHANGELOG\.md|api\.md|\.test\.tsx?|package-lock\.json)$/

const files = globSync(['*.md', `${FOLDERS}/**/${TEXTS}`], { cwd: ROOT, exclude: ['**/node_modules/**'] })
  .filter((path) => !SKIPPED.test(path))
  .map((path) => ({ path, text: read(path) }))

const commands = await loadCommands()

/** In prose, "the mesh waits" is no command. One is quoted, begins a line, or follows a program or a shell's operator. */
const COMMAND_LINE =
  /(?:^ *|[`"]|\$[ (]|npx |npm exec |-- |&& |\| |mesh-\d |proceed: |bin\/)mesh(?:\.mjs)? ([a-z][a-z-]*(?![\w$])[^`"'&#;)\\\n]*)/gm

const COMMON_FLAGS = ['--data-dir', '--json', '--verbose', '--help']

function faultsOf(line: string): readonly string[] {
  const words = line.split(' | mesh ')[0]!.split(/ +/)
  if (words[0] === 'help') return []
  const named = (specs: readonly CommandSpec[], word?: string) => specs.find((spec) => nameOf(spec) === word)
  const command = named(commands, words[0])
  const hasSubcommand = command?.subcommands !== undefined && /^[a-z]/.test(words[1] ?? '')
  const spec = hasSubcommand ? named(command.subcommands!, words[1]) : command
  if (spec === undefined) return [`mesh ${line}`]
  const parser = new Command()
  spec.options?.(parser)
  const known = [...COMMON_FLAGS, ...parser.options.map(({ long }) => long), spec.destroys && '--yes']
  const flags = words.join(' ').match(/--[a-z][a-z-]*/g) ?? []
  return flags.filter((flag) => !known.includes(flag)).map((flag) => `${flag} in mesh ${line}`)
}

const commandLinesIn = (text: string): readonly string[] =>
  [...text.replaceAll(/\$\{invocation\(.*?\)\}/g, 'mesh').matchAll(COMMAND_LINE)].map(([, line]) => line!)

test('the commands that are named exist, with their flags', () => {
  const lines = files.flatMap(({ path, text }) => commandLinesIn(text).map((line) => ({ path, line })))
  expect(lines.length).toBeGreaterThan(500)
  expect(lines.flatMap(({ path, line }) => faultsOf(line).map((fault) => `${path}: ${fault}`))).toEqual([])
})

test.each([
  'Run "mesh evict a".',
  'Run `mesh members kick a`.',
  '  mesh members expel a --now',
  'npx mesh top',
])('it finds the mistake in: %s', (text) => expect(commandLinesIn(text).flatMap(faultsOf)).toHaveLength(1))

test('the methods of the node that are named exist', () => {
  const [, members = ''] = read('node/api/node.ts').split('export interface MeshNode')
  // The code itself is checked by the compiler, and has other things called `node`.
  const named = files.flatMap(({ path, text }) =>
    [
      ...text.matchAll(
        path.endsWith('.md') ? /(?:`|\b)node\.(\w+)\(|`node\.(\w+)`/g : /(?:`|run |call |or )node\.(\w+)/g,
      ),
    ].map((match) => ({ path, name: match[1] ?? match[2]! })),
  )
  const exists = (name: string) => name === 'ts' || new RegExp(`^  (readonly )?${name}\\b`, 'm').test(members)
  expect(named.length).toBeGreaterThan(100)
  expect(named.filter(({ name }) => !exists(name))).toEqual([])
})
