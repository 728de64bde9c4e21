// All that users can name, as a text: each export with its declaration, and each command with its options. The members of
// the types are the options, the events and the codes of errors.

import { Command } from 'commander'
import { type Declaration, readApi } from '../build/api-reference.ts'
import { loadCommands } from '../cli/commands.ts'
import type { CommandSpec } from '../cli/helpers/command.ts'

/** `entries`: the folders of `dist` that users can import. */
export async function publicApi(dist: string, entries: readonly string[]): Promise<string> {
  const exports = entries.flatMap((entry) => {
    const { exported, parts } = readApi(dist, [entry])
    return [`# ${entry}`, ...linesOf(exported), `# ${entry}: parts of these`, ...linesOf(parts)]
  })
  const commands = (await loadCommands()).flatMap((spec) => usagesOf(spec, 'mesh'))
  return `${[...exports, '# commands', ...commands].join('\n')}\n`
}

const linesOf = (declarations: readonly Declaration[]): readonly string[] =>
  declarations
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ code }) => code.replaceAll(/ *\/\*\*.*?\*\/\n|readonly /gs, ''))

function usagesOf({ usage, options, subcommands = [] }: CommandSpec, parent: string): readonly string[] {
  const command = new Command()
  options?.(command)
  const own = [parent, usage, ...command.options.map(({ long }) => long)].join(' ')
  return [own, ...subcommands.flatMap((each) => usagesOf(each, `${parent} ${usage}`))]
}
