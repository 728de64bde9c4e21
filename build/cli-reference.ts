// Makes docs/reference/cli.md from the help of the commands, and from the docstrings of the exit codes.

import { Command, Help, type Option } from 'commander'
import { loadCommands } from '../cli/commands.ts'
import { type CommandSpec, nameOf } from '../cli/helpers/command.ts'
import { EXIT } from '../cli/helpers/exit-codes.ts'
import { addOptions } from '../cli/helpers/program.ts'
import { dataDirIn } from '../node/adapters/environment.ts'
import type { Docstrings } from './docstrings.ts'
import { code, page, table } from './markdown.ts'

export const CLI_PATH = 'docs/reference/cli.md'

/** The environment variables by who reads them. A test compares the names with those in the sources. */
export const VARIABLES = {
  '`mesh node`, `startMesh` and the adapters for frameworks read these:': {
    MESH_DATA_DIR: '`--data-dir`, for every command',
    MESH_INVITE: 'the invite itself, in place of `--invite-file`',
    MESH_RELEASE: '`--release`. `createNode` reads it too',
    MESH_MEMORY: '`--memory`',
    MESH_DISK_RESERVE: '`--disk-reserve`',
    MESH_RETAINED: '`--retained`',
    MESH_ARCHIVE: '`--archive`',
    MESH_ARCHIVE_KEY_FILE:
      '`--archive-key-file`. It is also the default key for reading an archive or a backup',
    MESH_OLD_KEY_FILE:
      'a file with the keys of a mesh that 0.4 has encrypted, one on each line. `createNode` and every command read it too',
    MESH_ARCHIVE_DAYS: '`--archive-days`',
    MESH_ARCHIVE_RESTORE: '`--archive-restore`: 1 or 0',
  },
  'Only `startMesh` and the adapters read these. `mesh node` does not, so give it the flag:': {
    MESH_NAME: '`--name`',
    MESH_LISTEN: '`--listen`, with commas between addresses',
    MESH_ANNOUNCE: '`--announce`, with commas between addresses',
    MESH_JOIN: '`--join`, with commas between addresses',
    MESH_EXPECT: '`--expect`',
    MESH_SECRET_FILE: '`--secret-file`',
    MESH_SECRET: 'the secret itself, in place of `MESH_SECRET_FILE`',
    MESH_METRICS: '`--metrics`',
  },
  'Others:': {
    MESH_PROCESSES: '`--processes` of `mesh node`',
    MESH_TESTNET_DIR: '`--dir` of the `mesh testnet` commands',
    MESH_ALLOWED_HOSTS:
      'host names beside `localhost` that a development server answers, with commas between them',
  },
}

export async function cliText(docstrings: Docstrings): Promise<string> {
  const commands = await loadCommands()
  const exitCodes = docstrings
    .membersOf('cli/helpers/exit-codes.ts', 'EXIT')
    .map(({ name, docstring }) => [String(EXIT[name as keyof typeof EXIT]), docstring])
  return page([
    '# The `mesh` command',
    "The command is `mesh` in the scripts of a project. In a terminal, write `npx actor-mesh`: with the short name, npx could fetch a stranger's package.\n`npm run build` writes this page from what `mesh help <command>` prints.",
    table(
      ['command', 'what it does'],
      commands.map((spec) => [`[${code(nameOf(spec))}](#mesh-${nameOf(spec)})`, escaped(spec.summary)]),
    ),
    'At the end are the [exit codes](#exit-codes) and the [environment variables](#environment-variables).',
    '## Options of every command',
    'Most commands talk to the node that runs in `--data-dir`, over a socket that only its owner can open. Where a command takes a peer, write its name or the end of its ID.',
    optionTable(COMMON_OPTIONS),
    'With `--json`, an error goes to stderr as `{"error":{"code","message"}}`. `status`, `reports`, `actors`, `members`, `workflows` and `jobs` print what [`node.admin`](api.md#admin) returns.',
    'A command that destroys data asks first. Without a terminal and without `--yes`, it does nothing and exits with 2.',
    ...commands.flatMap((spec) => sectionsOf(spec, 'mesh', '##')),
    '## Exit codes',
    'A number never changes its meaning.',
    table(['code', 'meaning'], exitCodes),
    '## Environment variables',
    'Flags and options win over variables. All commands but `init` load the `.env` files of the working directory.',
    ...Object.entries(VARIABLES).flatMap(([readers, variables]) => [
      readers,
      table(
        ['variable', 'stands for'],
        Object.entries(variables).map(([name, meaning]) => [code(name), meaning]),
      ),
    ]),
  ])
}

function sectionsOf(spec: CommandSpec, parent: string, heading: string): readonly string[] {
  const name = `${parent} ${nameOf(spec)}`
  const own = optionsOf(spec).filter(({ long }) => !COMMON_OPTIONS.some((common) => common.long === long))
  return [
    `${heading} ${code(name)}`,
    ...(spec.usage === nameOf(spec) ? [] : [fenced(`${parent} ${spec.usage}`)]),
    escaped(spec.summary),
    ...(spec.details === undefined ? [] : blocksOf(spec.details)),
    ...(own.length === 0 ? [] : [optionTable(own)]),
    ...(spec.subcommands ?? []).flatMap((each) => sectionsOf(each, name, `${heading}#`)),
  ]
}

const help = new Help()

function optionsOf(spec: CommandSpec): readonly Option[] {
  const command = new Command().helpOption(false)
  addOptions(command, spec, dataDirIn({}))
  return help.visibleOptions(command)
}

const COMMON_OPTIONS = optionsOf({ usage: '', summary: '' })

const optionTable = (options: readonly Option[]): string =>
  table(
    ['flag', 'meaning'],
    options.map((option) => [
      code(option.flags),
      option.description && escaped(help.optionDescription(option).replace(' (default: false)', '')),
    ]),
  )

/** In a help text, indented lines are examples or columns, which must keep their layout. */
const blocksOf = (details: string): readonly string[] =>
  (details.match(/(?:^ {2}.*\n?)+|^\S.*/gm) ?? []).map((block) =>
    block.startsWith(' ') ? fenced(block.replace(/^ {2}/gm, '').trimEnd()) : escaped(block),
  )

const fenced = (text: string): string => `\`\`\`text\n${text}\n\`\`\``

/** Help is plain text. Markdown would take its `<type>` for a tag, and hide it. */
const escaped = (text: string): string => text.replace(/[<*\\]/g, '\\$&')
