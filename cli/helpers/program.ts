// Reads a command line with commander, which also prints the help.

import { Command, CommanderError } from 'commander'
import { ownRelease } from '../../node/entries.ts'
import type { CommandRun, CommandSpec, CommonOptions } from './command.ts'
import { UsageError } from './errors.ts'
import { EXIT, type ExitCode } from './exit-codes.ts'
import type { CliServices, Io } from './io.ts'
import { overview } from './overview.ts'
import { refuseUnknownCommand } from './unknown-command.ts'

/** `dataDir` is the default of --data-dir. Rejects with what the command throws. */
export async function parseAndRun(
  argv: readonly string[],
  specs: readonly CommandSpec[],
  { io, services, dataDir }: { readonly io: Io; readonly services: CliServices; readonly dataDir: string },
): Promise<ExitCode> {
  const words = argv[0] === 'help' ? [...argv.slice(1), '--help'] : [...argv]
  refuseUnknownCommand(words, specs)
  let exitCode: ExitCode = EXIT.ok
  const program = newProgram(io)
  program.helpInformation = () => overview(specs)
  for (const spec of specs) {
    addCommand(program, spec, dataDir, async (spec, command) => {
      const given = { ...command.opts<CommonOptions>(), ...givenBefore(command) }
      const options = <Options>() => given as Options
      const print: CommandRun['print'] = (value, text) =>
        io.out(given.json ? `${JSON.stringify(value, null, 2)}\n` : text())
      exitCode = (await spec.run?.({ args: command.processedArgs, options, io, services, print })) ?? EXIT.ok
    })
  }
  try {
    await program.parseAsync(words, { from: 'user' })
    return exitCode
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    if (error.exitCode === 0) return EXIT.ok // A request for help or the version is no error.
    if (error.code === 'commander.help') return EXIT.usage // A subcommand is missing, and commander has listed them.
    throw new UsageError(error.message.replace(/^error: /, ''))
  }
}

/** Options before the name of a subcommand count, too. Otherwise `mesh members --data-dir a invite` would ask another peer. */
function givenBefore({ parent }: Command): Partial<CommonOptions> {
  const given = Object.entries(parent!.opts()).filter(
    ([name]) => parent!.getOptionValueSource(name) === 'cli',
  )
  return Object.fromEntries(given)
}

function newProgram(io: Io): Command {
  return new Command('mesh')
    .version(ownRelease(), '--version')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text),
      outputError: () => {}, // It is thrown too, and then printed like every other error.
    })
}

function addCommand(
  parent: Command,
  spec: CommandSpec,
  dataDir: string,
  action: (spec: CommandSpec, command: Command) => Promise<void>,
): void {
  const command = parent
    .command(spec.usage)
    .helpCommand(false)
    .configureHelp({ subcommandTerm: (each) => each.name() })
    .summary(spec.summary)
    .description(spec.details === undefined ? spec.summary : `${spec.summary}\n\n${spec.details}`)
  addOptions(command, spec, dataDir)
  // Options after the name of a subcommand belong to the subcommand.
  if (spec.subcommands !== undefined) command.enablePositionalOptions()
  for (const each of spec.subcommands ?? []) addCommand(command, each, dataDir, action)
  if (spec.run !== undefined) command.action(() => action(spec, command))
}

/** Adds the options of every command, and those of this one. */
export function addOptions(command: Command, spec: CommandSpec, dataDir: string): void {
  command
    .option('--data-dir <dir>', "the peer's data directory; also MESH_DATA_DIR", dataDir)
    .option('--json', 'print JSON for programs', false)
    .option('--verbose', 'say more, with stack traces of errors', false)
  spec.options?.(command)
  if (spec.destroys) command.option('-y, --yes', 'do not ask before data is destroyed', false)
}
