// The entry point of the command line. It builds the commands from their table, runs one, and turns an error into a
// line and an exit code.

import { readFileSync } from 'node:fs'
import { Command, CommanderError } from 'commander'
import { shortId, withNames } from '../mesh/peer-names.ts'
import { ControlClient } from '../node/control/client.ts'
import { PACKAGE_ROOT } from '../node/entries.ts'
import { printable } from '../node/printable.ts'
import { loadCommands } from './commands.ts'
import type { CommandSpec, CommonOptions, Run } from './helpers/command.ts'
import { viewError } from './helpers/errors.ts'
import { EXIT, EXIT_CODE_TABLE, type ExitCode, exitCodeOf } from './helpers/exit-codes.ts'
import { guarded, type Io, processIo, type Services } from './helpers/io.ts'
import { wrap } from './helpers/output.ts'
import { collectStartGarbage } from './helpers/start-garbage.ts'

/** The data directory if neither --data-dir nor MESH_DATA_DIR is set. */
const DEFAULT_DATA_DIR = './mesh-data'

/** Long enough to write the rest of the output. */
const EXIT_GRACE_MS = 1_000

const realServices: Services = {
  // Loaded only by the command that needs it, so that the others stay fast.
  async createNode(options) {
    const node = await (await import('../node/create-node.ts')).createNode(options)
    collectStartGarbage()
    return node
  },
  control: (dataDir) => new ControlClient(dataDir, sayWaiting),
}

function sayWaiting(): void {
  if (process.stderr.isTTY)
    process.stderr.write('Still waiting. "mesh status" says if the mesh is in trouble.\n')
}

/** Called by bin/mesh.mjs. Sets the process's exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(EXIT.ok) // `mesh actors | head`
    throw error
  })
  // The title replaces the arguments in the process list.
  if (argv.some((argument) => /^--invite(=|$)/.test(argument))) process.title = 'mesh node'
  process.exitCode = await run(argv, processIo(), realServices)
  // Normally nothing is open any more. If a closed node left something behind, the command must still end.
  setTimeout(() => process.exit(), EXIT_GRACE_MS).unref()
  // Unlike the usual end, this does not take the heap apart first.
  process.once('beforeExit', () => process.exit())
}

/** Runs one command line (without `node` and the script) and resolves with its exit code. Never rejects. */
export async function run(argv: readonly string[], terminal: Io, services: Services): Promise<ExitCode> {
  const io = guarded(terminal)
  const flags = { verbose: argv.includes('--verbose'), json: argv.includes('--json') }
  let exitCode: ExitCode = EXIT.ok
  const program = newProgram(io)
  for (const spec of await loadCommands(argv[0])) {
    addCommand(program, spec, io, services, async (spec, run) => {
      exitCode = (await spec.run(run)) ?? EXIT.ok
    })
  }
  try {
    await program.parseAsync([...argv], { from: 'user' })
    return exitCode
  } catch (error) {
    if (error instanceof CommanderError) return afterCommander(error)
    return report(error, io, flags)
  }
}

function newProgram(io: Io): Command {
  return new Command('mesh')
    .description('Actors that outlive the machine they run on: an embedded peer-to-peer mesh.')
    .version(version(), '--version')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text),
      outputError: (text, write) =>
        write(
          `mesh: ${text
            .replace(/^error: /, '')
            .trim()
            .replace(/\s*\n\s*/g, ' ')}\n`,
        ),
    })
    .addHelpText(
      'after',
      `\nExit codes:\n${EXIT_CODE_TABLE.map(([code, text]) => `  ${String(code).padStart(3)}  ${text}\n`).join('')}`,
    )
}

function addCommand(
  parent: Command,
  spec: CommandSpec,
  io: Io,
  services: Services,
  action: (spec: CommandSpec, run: Run) => Promise<void>,
): void {
  const dataDir = io.env['MESH_DATA_DIR'] || DEFAULT_DATA_DIR
  const command = parent
    .command(spec.usage)
    .summary(spec.summary)
    .description(spec.details === undefined ? spec.summary : `${spec.summary}\n\n${spec.details}`)
    .option('--data-dir <dir>', "the peer's data directory; also MESH_DATA_DIR", dataDir)
    .option('--json', 'print JSON for programs', false)
    .option('--verbose', 'say more, with stack traces of errors', false)
  spec.options?.(command)
  // Options after the name of a subcommand belong to the subcommand.
  if (spec.subcommands !== undefined) command.enablePositionalOptions()
  for (const each of spec.subcommands ?? []) addCommand(command, each, io, services, action)
  command.action(async () => {
    const options = command.opts<CommonOptions>()
    await action(spec, {
      args: command.processedArgs,
      options: <Options extends CommonOptions>() => command.opts<Options>(),
      io,
      services,
      print: (value, text) => io.out(options.json ? `${JSON.stringify(value, null, 2)}\n` : text()),
    })
  })
}

/** Commander has already printed the error. A request for help or the version is no error. */
const afterCommander = (error: CommanderError): ExitCode => (error.exitCode === 0 ? EXIT.ok : EXIT.usage)

function report(
  error: unknown,
  io: Io,
  flags: { readonly verbose: boolean; readonly json: boolean },
): ExitCode {
  const view = viewError(error)
  // The message of a method's own error is printed unchanged.
  const line = flags.verbose || view.thrown ? view.line : withNames(view.line, shortId)
  if (flags.json) io.err(`${JSON.stringify({ error: { code: view.code, message: view.line } })}\n`)
  else if (io.isErrTty) io.err(wrap(line, '  ', 'mesh: '))
  else io.err(`mesh: ${printable(line)}\n`)
  if (flags.verbose && view.stack !== undefined) io.err(`${view.stack}\n`)
  return exitCodeOf(view.code, view.thrown)
}

const version = (): string => JSON.parse(readFileSync(new URL('package.json', PACKAGE_ROOT), 'utf8')).version
