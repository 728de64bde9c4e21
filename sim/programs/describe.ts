// Prints a checked program for a person: what is wrong, the program as a tree, and the command that runs it again.

import type { DeadLetter } from '../../node/api/dead-letters.ts'
import type { Checked } from './check.ts'
import { link } from './link.ts'
import type { Outcome } from './play.ts'
import type { Op } from './program.ts'

const fieldsOf = (fields: object): string =>
  Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => (value === true ? name : `${name}=${value}`))
    .join(' ')

const treeOf = (ops: readonly Op[] = [], indent = '  '): string[] =>
  ops.flatMap(({ kind, id, ops: script, to, back, actor = '', ...fields }) => [
    `${indent}${id} ${actor} ${fieldsOf(fields)}`.trimEnd(),
    ...treeOf(script, `${indent}  `),
  ])

const letterOf = ({ kind, args, cause }: DeadLetter): string =>
  `${kind} ${(args[0] as Op | undefined)?.id}: ${cause}`

function storyOf({ told, states, archived, retried, letters, world }: Outcome): string[] {
  const notes = [...archived, ...[...states].map(([actor, state]) => [actor, state.notes] as const)]
  return [
    ...[...told].map(([id, seen]) => `told of ${id}: ${JSON.stringify(seen)}`),
    ...notes.flatMap(([actor, own]) => own.map((note) => `note of ${actor}: ${JSON.stringify(note)}`)),
    ...[...world.bank.bookings].map(([id, byKey]) => `paid by ${id}: ${JSON.stringify([...byKey])}`),
    ...retried.map((letter) => `retried letter: ${letterOf(letter)}`),
    ...letters.map((letter) => `dead letter: ${letterOf(letter)}`),
  ]
}

/** `withStory`: also all that has happened, and all that is left. */
export function describe({ program, findings, excuses, outcome, log }: Checked, withStory = false): string {
  const { app, faults, types, ...settings } = program
  return [
    ...findings.map(({ kind, about }) => (/^\S+$/.test(about) ? `${kind}: ${about}` : about)),
    ...[...new Set(excuses)].map((excuse) => `excused: ${excuse}`),
    `  ${fieldsOf(settings)}`,
    ...treeOf(link(program)),
    ...faults.map(({ kind, ...fields }) => `  ${kind} ${fieldsOf(fields)}`),
    ...(withStory ? log : []),
    ...(withStory && outcome ? storyOf(outcome) : []),
    `node sim/programs/main.ts --replay '${JSON.stringify(program)}'\n`,
  ].join('\n')
}
