// The entry point of the command line. It runs one command of the table, and turns an error into a
// line and an exit code.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { shortId, withNames } from '../mesh/peer-names.ts'
import { loadEnvFiles } from '../node/adapters/env-files.ts'
import { dataDirIn } from '../node/adapters/environment.ts'
import type { TransportFactory } from '../node/net/transport/libp2p-node.ts'
import { createNode } from '../node/on-demand.ts'
import { ControlClient } from '../node/ops/control/client.ts'
import { printable } from '../node/ops/observe/printable.ts'
import { exitNow } from '../node/peer/platform/exit.ts'
import { fixHeapGrowth } from '../node/ports/heap-flags.ts'
import { loadCommands } from './commands.ts'
import { stepsText } from './helpers/advice.ts'
import { TESTNET_DIR } from './helpers/command.ts'
import { errorJson, InterruptedError, viewError } from './helpers/errors.ts'
import { EXIT, type ExitCode, exitCodeOf } from './helpers/exit-codes.ts'
import { type CliServices, guarded, type Io, processIo } from './helpers/io.ts'
import { wrap } from './helpers/output.ts'
import { parseAndRun } from './helpers/program.ts'
import { OutputError } from './helpers/standard-output.ts'

/** Long enough to write the rest of the output. */
const EXIT_GRACE_MS = 1_000

const realServices: CliServices = {
  async createNode(options) {
    const node = await createNode({ ...options, transports: [webSocketsOnDemand()] })
    fixHeapGrowth()
    return node
  },
  control: (dataDir) => new ControlClient(dataDir, sayWaiting, isHeld),
}

/** The lock needs a native module, so it is loaded only once no node has answered. */
async function isHeld(dataDir: string): Promise<boolean> {
  const { isLocked, lastHolderOf } = await import('../node/peer/directory/holder-lock.ts')
  return (await lastHolderOf(dataDir)) !== undefined && isLocked(dataDir)
}

/** Any invite may name a WebSocket. The transport is loaded together with libp2p, which a peer alone does not need. */
function webSocketsOnDemand(): TransportFactory {
  let factory: TransportFactory
  const load = async (): Promise<void> => {
    factory = (await import('@libp2p/websockets')).webSockets()
  }
  return Object.assign((components: never) => factory(components), { load })
}

function sayWaiting(): void {
  if (process.stderr.isTTY)
    process.stderr.write('Still waiting. "mesh status" says if the mesh is in trouble.\n')
}

/** Called by bin/mesh.mjs. Sets the process's exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  // The title replaces the arguments in the process list.
  if (argv.some((argument) => /^--invite(=|$)/.test(argument))) process.title = 'mesh node'
  if (argv[0] === 'dev') process.env['NODE_ENV'] ||= 'development'
  process.exitCode = loadSettings(argv) ?? (await runToLastByte(argv))
  // The request that nobody waits for any more is still open.
  if (process.exitCode === EXIT.interrupted) process.stderr.write('', () => process.exit())
  // Normally nothing is open any more. If a closed node left something behind, the command must still end.
  setTimeout(() => exitNow(), EXIT_GRACE_MS).unref()
  // Faster than a natural exit, which tears down the heap first.
  process.once('beforeExit', () => process.exit())
}

/** If stdout has failed, the process ends with the code for that, whatever the command has made of it. */
function ioOf(argv: readonly string[]): Io {
  const io = processIo((code, failure) =>
    exitNow(failure ? report(failure, guarded(io), flagsIn(argv)) : code),
  )
  return io
}

async function runToLastByte(argv: readonly string[]): Promise<ExitCode> {
  const io = ioOf(argv)
  const code = await run(argv, io, realServices)
  await io.flushed().catch(() => io.exit(code))
  return code
}

/** Every command reads the files that `mesh node` reads, or it would look for another peer. Returns an exit code if one is wrong. */
function loadSettings(argv: readonly string[]): ExitCode | undefined {
  try {
    // A new app must not inherit the settings of the folder from which it is made.
    if (!['init', 'help', '--help', '--version'].includes(argv[0] ?? 'help'))
      loadEnvFiles('.', process.env['NODE_ENV'] || 'production')
    return undefined
  } catch (error) {
    return report(error, guarded(ioOf(argv)), flagsIn(argv))
  }
}

const flagsIn = (argv: readonly string[]) => ({
  verbose: argv.includes('--verbose'),
  json: argv.includes('--json'),
})

/** Runs one command line (without `node` and the script) and resolves with its exit code. Never rejects. */
export async function run(argv: readonly string[], terminal: Io, services: CliServices): Promise<ExitCode> {
  const io = guarded(terminal)
  try {
    const dataDir = dataDirIn(io.env)
    return await parseAndRun(argv, await loadCommands(argv[0]), { io, services, dataDir })
  } catch (error) {
    return error instanceof OutputError ? EXIT.failed : report(error, io, flagsIn(argv)) // `ioOf` reports that one.
  }
}

function report(
  error: unknown,
  io: Io,
  flags: { readonly verbose: boolean; readonly json: boolean },
): ExitCode {
  const view = viewError(error)
  if (error instanceof OutputError && error.code === 'OUTPUT_CLOSED') return exitCodeOf(error.code) // `mesh actors | head` needs no message.
  // The message of a method's own error is printed unchanged.
  const line = flags.verbose || view.thrown ? view.line : withNames(view.line, shortId)
  const { code, executed, actor } = view
  if (flags.json) io.err(errorJson({ code, message: view.line, executed, actor }))
  else if (io.isErrTty) io.err(wrap(line, '  ', 'mesh: '))
  else io.err(`mesh: ${printable(line)}\n`)
  if (error instanceof InterruptedError) {
    if (!flags.json) io.err(stepsText(error.nextSteps))
    return EXIT.interrupted
  }
  if (view.code === 'NOT_RUNNING' && !flags.json && existsSync(resolve(io.cwd, TESTNET_DIR, 'peer-0')))
    io.err(
      `For the testnet here, give --data-dir ${TESTNET_DIR}/peer-<n>. "mesh testnet ls" says which peers run.\n`,
    )
  if (flags.verbose && view.stack !== undefined) io.err(`${view.stack}\n`)
  return exitCodeOf(code, { thrown: view.thrown, hasBegun: executed === 'unknown' })
}
