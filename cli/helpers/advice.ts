// Commands that the output advises, and that people paste into a shell.

import { dataDirIn } from '../../node/adapters/environment.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import { quote } from '../../node/ops/observe/shell-quote.ts'
import type { CommandRun } from './command.ts'

/** A command from {@link advised}, and what it does. */
export type NextStep = readonly [command: string, effect: string]

/**
 * `mesh explain 'Team/red team'`, for the node that `run` has asked. `command` may have flags. `subject` is a user's text, so the
 * shell must take it for one word, and `mesh` for no flag.
 */
export function advised(run: CommandRun, command: string, subject?: string): string {
  const { dataDir } = run.options()
  const words = ['mesh', command]
  if (dataDir !== dataDirIn(run.io.env)) words.push('--data-dir', quote(dataDir))
  if (subject?.startsWith('-')) words.push('--')
  if (subject !== undefined) words.push(quote(subject))
  return words.join(' ')
}

/** One line for each step. It is never wrapped, and its effect is a comment, so that the whole line can be pasted. */
export function stepsText(steps: readonly NextStep[]): string {
  const width = Math.max(...steps.map(([command]) => command.length))
  return steps.map(([command, effect]) => `  ${printable(command).padEnd(width)}  # ${effect}\n`).join('')
}
