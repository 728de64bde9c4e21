// The form of a command. Each is in the table in commands.ts, or among the `subcommands` of one that is.

import type { Command } from 'commander'
import type { ExitCode } from './exit-codes.ts'
import type { CliServices, Io } from './io.ts'

/** Where a testnet in the background lives, unless its commands name another directory. */
export const TESTNET_DIR = './mesh-testnet'

/** Options that every command has. */
export interface CommonOptions {
  readonly dataDir: string
  readonly json: boolean
  readonly verbose: boolean
}

export interface CommandSpec {
  /** The name and its arguments, as commander reads them: `call <actor> <method> [args...]`. */
  readonly usage: string
  readonly summary: string
  /** The command can destroy data. So it has the option --yes, and calls `confirm` first. */
  readonly destroys?: true
  /** Additional text for `mesh help <command>`. */
  readonly details?: string
  /** `mesh <command> <subcommand>`. Without a subcommand, `run` is called, or the help is shown. */
  readonly subcommands?: readonly CommandSpec[]
  /** Adds the command's own options. */
  options?(command: Command): void
  /** Resolves with the exit code; undefined means 0. Errors become one line and a code (errors.ts, exit-codes.ts). */
  run?(run: CommandRun): Promise<ExitCode | undefined>
}

export const nameOf = ({ usage }: CommandSpec): string => usage.split(' ')[0]!

/** One run of a command. */
export interface CommandRun {
  readonly args: readonly (string | readonly string[])[]
  options<Options extends CommonOptions>(): Options
  readonly io: Io
  readonly services: CliServices
  /** Prints `value` as JSON with --json, else the text. */
  print(value: unknown, text: () => string): void
}

/** Collects the values of an option that can be given several times. */
export const collect = (value: string, before: readonly string[] | undefined): readonly string[] => [
  ...(before ?? []),
  value,
]

export const argument = (run: CommandRun, index: number): string => {
  const value = run.args[index]
  if (typeof value !== 'string') throw new TypeError(`argument ${index} is missing`) // commander checked it
  return value
}
