// The entry point of the command line. It runs one command of the table, and turns an error into a
// line and an exit code.

import { parseArgs } from 'node:util'
import { shortId, withNames } from '../mesh/peer-names.ts'
import { ControlClient } from '../node/control/client.ts'
import { exitNow } from '../node/platform/exit.ts'
import { printable } from '../node/printable.ts'
import { loadCommands } from './commands.ts'
import type { CommandSpec, CommonOptions, Perform, Run } from './helpers/command.ts'
import { viewError } from './helpers/errors.ts'
import { EXIT, type ExitCode, exitCodeOf } from './helpers/exit-codes.ts'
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
    const node = await (await import('../node/peer/create-node.ts')).createNode(options)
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
  setTimeout(() => exitNow(), EXIT_GRACE_MS).unref()
  // Unlike the usual end, this does not take the heap apart first.
  process.once('beforeExit', () => process.exit())
}

/** Runs one command line (without `node` and the script) and resolves with its exit code. Never rejects. */
export async function run(argv: readonly string[], terminal: Io, services: Services): Promise<ExitCode> {
  const io = guarded(terminal)
  const flags = { verbose: argv.includes('--verbose'), json: argv.includes('--json') }
  const dataDir = io.env['MESH_DATA_DIR'] || DEFAULT_DATA_DIR
  const perform: Perform = async (spec, args, options) => {
    const print: Run['print'] = (value, text) =>
      io.out(options.json ? `${JSON.stringify(value, null, 2)}\n` : text())
    return (
      (await spec.run({ args, options: <Options>() => options as Options, io, services, print })) ?? EXIT.ok
    )
  }
  try {
    const specs = await loadCommands(argv[0])
    // commander would take a sixth of the processor time of such a command.
    const options = commonOptions(specs[0]!, argv, dataDir)
    if (options !== undefined) return await perform(specs[0]!, [], options)
    const { parseAndRun } = await import('./helpers/program.ts')
    return await parseAndRun(argv, specs, { io, dataDir, perform })
  } catch (error) {
    return report(error, io, flags)
  }
}

/** Undefined unless the command line has only a command without arguments or options of its own, and the common options. */
function commonOptions(
  spec: CommandSpec,
  argv: readonly string[],
  dataDir: string,
): CommonOptions | undefined {
  if (spec.usage !== argv[0] || spec.options !== undefined) return undefined
  const flag = { type: 'boolean', default: false } as const
  const options = { 'data-dir': { type: 'string', default: dataDir }, json: flag, verbose: flag } as const
  try {
    const { json, verbose, 'data-dir': given } = parseArgs({ args: argv.slice(1), options }).values
    return { dataDir: given, json, verbose }
  } catch {
    return undefined // commander says what is wrong, or prints the help.
  }
}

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
