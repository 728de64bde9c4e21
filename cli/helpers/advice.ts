// Commands that the output advises, and that people paste into a shell.

import { dataDirIn } from '../../node/adapters/environment.ts'
import { commandLine } from '../../node/api/command-line.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import type { CommandRun } from './command.ts'

/** A command from {@link advised}, and what it does. */
export type NextStep = readonly [command: string, effect: string]

/** `mesh explain 'Team/red team'`, for the node that `run` has asked. `command` may have flags. */
export function advised(run: CommandRun, command: string, subject?: string): string {
  const { dataDir } = run.options()
  const flags = { '--data-dir': dataDir === dataDirIn(run.io.env) ? undefined : dataDir }
  return commandLine(['mesh', command].join(' '), subject === undefined ? [] : [subject], flags)
}

/** One line for each step. It is never wrapped, and its effect is a comment, so that the whole line can be pasted. */
export function stepsText(steps: readonly NextStep[]): string {
  const width = Math.max(...steps.map(([command]) => command.length))
  return steps.map(([command, effect]) => `  ${printable(command).padEnd(width)}  # ${effect}\n`).join('')
}
