// Refuses a word that is no command, and names the commands that are most like it, under whichever subject they are.

import { type CommandSpec, nameOf } from './command.ts'
import { UsageError } from './errors.ts'

/** Throws UsageError unless the command line begins with an option, or with a command and perhaps its subcommand. */
export function refuseUnknownCommand(
  [first, second]: readonly string[],
  specs: readonly CommandSpec[],
): void {
  if (!isWord(first)) return
  const spec = specs.find((each) => nameOf(each) === first)
  if (spec === undefined) throw unknown([], first, pathsOf(specs))
  const { subcommands } = spec
  if (subcommands && isWord(second) && !subcommands.some((each) => nameOf(each) === second))
    throw unknown([first], second, pathsOf(subcommands))
}

const isWord = (text: string | undefined): text is string => text !== undefined && !text.startsWith('-')

const pathsOf = (specs: readonly CommandSpec[]): readonly (readonly string[])[] =>
  specs.flatMap((spec) => [
    [nameOf(spec)],
    ...pathsOf(spec.subcommands ?? []).map((path) => [nameOf(spec), ...path]),
  ])

function unknown(
  subject: readonly string[],
  word: string,
  paths: readonly (readonly string[])[],
): UsageError {
  const quoted = (...words: string[]): string => `"${['mesh', ...subject, ...words].join(' ')}"`
  const distanceTo = (path: readonly string[]): number => {
    const name = path.at(-1)!
    if (word.length > 2 * name.length) return word.length // Too far to be advised, and slow to compare if huge.
    return Math.min(...[name, ...name.split('-')].map((part) => editDistance(word, part)))
  }
  const least = Math.min(...paths.map(distanceTo))
  const nearest = paths.filter((path) => distanceTo(path) === least)
  const advice =
    least <= word.length / 3
      ? `Did you mean ${nearest.map((path) => quoted(...path)).join(' or ')}?`
      : `${quoted('--help')} lists the commands`
  return new UsageError(`${quoted(word)} is not a command. ${advice}`)
}

/** Levenshtein's distance. */
function editDistance(from: string, to: string): number {
  let above = Array.from({ length: to.length + 1 }, (_, n) => n)
  for (const letter of from) {
    const row = [above[0]! + 1]
    for (let n = 0; n < to.length; n++)
      row.push(Math.min(row[n]! + 1, above[n + 1]! + 1, above[n]! + (letter === to[n] ? 0 : 1)))
    above = row
  }
  return above[to.length]!
}
