// The command that starts a worker: the peer's Node.js, with the peer's flags and environment as far as those suit a worker.
//
// - [memory-limit-holds] No flag of the peer overrides a worker's `memoryMb`, neither on the command line nor in NODE_OPTIONS.

import { existsSync, readlinkSync } from 'node:fs'

export interface WorkerCommand {
  readonly file: string
  readonly flags: readonly string[]
  readonly env: NodeJS.ProcessEnv
}

/** With Node's default, each idle worker could keep over 100 MB of garbage. */
const SEMI_SPACE_MB = 4

/** These flags would run another program than the worker's, or read again the files that have made the peer's environment. */
const ONLY_FOR_PEER = /^(-[eip]|-pe|--(eval|print|input-type|interactive|(test|watch|env-file)[\w-]*))(=|$)/
/** These flags win over `--max-old-space-size` in any order. */
const OVERRIDES_LIMIT = /"?--max[-_](old[-_]space[-_]size[-_]percentage|heap[-_]size)\b(?:[= ]+[\d."]+)?/
/** The debugger's port is taken by the peer. Only a later flag also undoes one in NODE_OPTIONS. */
const NO_DEBUGGER = ['--no-inspect', '--no-inspect-brk', '--no-inspect-wait']

const OWN_EXECUTABLE = '/proc/self/exe'

export function workerCommand(
  memoryMb: number | undefined,
  { execArgv, env }: Pick<NodeJS.Process, 'execArgv' | 'env'> = process,
): WorkerCommand {
  const file = ownNode()
  const flags = [
    ...without(ONLY_FOR_PEER, execArgv),
    ...NO_DEBUGGER,
    `--max-semi-space-size=${SEMI_SPACE_MB}`,
  ]
  if (memoryMb === undefined) return { file, flags, env }
  // [memory-limit-holds] Of two flags with one name the last counts, and the command line comes after NODE_OPTIONS.
  return {
    file,
    flags: [...without(OVERRIDES_LIMIT, flags), `--max-old-space-size=${memoryMb}`],
    env: { ...env, NODE_OPTIONS: env['NODE_OPTIONS']?.replace(new RegExp(OVERRIDES_LIMIT, 'g'), '') },
  }
}

/** Leaves out each flag that matches, and its value, which may be the next argument. */
function without(unwanted: RegExp, flags: readonly string[]): string[] {
  let isKept = true
  return flags.filter((argument) => {
    if (argument.startsWith('-')) isKept = !unwanted.test(argument)
    return isKept
  })
}

/** An update may have replaced or removed the file of Node.js. Only Linux can still run the old file. */
function ownNode(): string {
  try {
    const isReplaced = readlinkSync(OWN_EXECUTABLE).endsWith(' (deleted)') || !existsSync(process.execPath)
    return isReplaced ? OWN_EXECUTABLE : process.execPath
  } catch {
    return process.execPath
  }
}
