// The report of `mesh check` for people.

import { commandLine } from '../../node/api/command-line.ts'
import type { CheckReport, IndexForecast, ReleaseFinding } from '../../node/modules/release-check/index.ts'
import { wrap } from './output.ts'

const counted = (count: number, one: string, many = `${one}s`): string =>
  `${count} ${count === 1 ? one : many}`

const REPAIR =
  'Correct the release. Or repair a state: "mesh export <type>/<name> > f.jsonl", edit that, and "mesh import --replace <type> f.jsonl".'

/** The heading and the advice for each kind of finding. */
const WORDS: Readonly<
  Record<ReleaseFinding['kind'], (finding: ReleaseFinding) => readonly [string, string?]>
> = {
  crash: () => ['the release has stopped the check, so the other actors were not tried'],
  layout: () => ['the mesh would refuse a peer with this class'],
  migration: () => ['it is too early for a higher version'],
  declaration: () => ['no peer would start with it'],
  class: ({ count, subject }) => [
    `the release has no class for ${counted(count, 'actor')}`,
    `Give a renamed class its old name: actors: { ${subject}: NewClass }. If other peers have the class, name the types of this module with --type. Otherwise keep the class, or remove it on purpose and run "${commandLine('mesh actors delete --all', [subject])}".`,
  ],
  state: ({ count }) => [`${counted(count, 'state')} would fail`, REPAIR],
  index: ({ count }) => [`the function fails for ${counted(count, 'actor')}`, REPAIR],
  duplicate: ({ count }) => [
    `${counted(count, 'actor')} would have the unique value of another`,
    'Give one of each pair another value before you deploy.',
  ],
  keys: ({ count }) => [
    `the unique keys of ${counted(count, 'actor')} would change, but the version of the index was not raised`,
    'Raise the option version of this index, as in unique(…, { version: 1 }), so that its values stay unique during the deployment.',
  ],
  work: ({ count }) => [
    `${counted(count, 'piece', 'pieces')} of stored work could not run`,
    'Keep it until that work is over. "mesh explain <type>/<name>" and "mesh dead-letters" show it.',
  ],
  arguments: ({ count }) => [`${counted(count, 'piece', 'pieces')} of stored work could not be converted`],
  rollback: () => ['warning: this release cannot simply be rolled back'],
}

function findingText(finding: ReleaseFinding): string {
  const { subject, count, examples } = finding
  const [heading, advice] = WORDS[finding.kind](finding)
  return [
    wrap(`${subject}: ${heading}`),
    ...examples.map(({ actor, why }) => wrap(actor === undefined ? why : `${actor}: ${why}`, '    ', '  ')),
    count > examples.length ? `  and ${count - examples.length} more\n` : '',
    advice === undefined ? '' : wrap(advice, '  '),
    '\n',
  ].join('')
}

function forecastText({ index, status, otherKeys, otherValues }: IndexForecast): string {
  const changes = [
    ...(otherKeys > 0 ? [`other keys for ${counted(otherKeys, 'actor')}`] : []),
    ...(otherValues > 0 ? [`other values for ${counted(otherValues, 'actor')}`] : []),
  ]
  const text = status === 'changed' ? changes.join(', ') : status === 'unknown' ? 'not compared' : status
  return wrap(`${index}: ${text}`)
}

/** `at`: the time of the states, in wall-clock milliseconds. */
export function checkText(
  { ok, actors, findings, warnings, indexes }: CheckReport,
  at: number | undefined,
): string {
  const states = `${counted(actors, 'state')}${at === undefined ? '' : ` as of ${new Date(at).toISOString()}`}`
  const verdict = ok ? 'no problems' : counted(findings.length, 'problem')
  const warned = warnings.length > 0 ? `, ${counted(warnings.length, 'warning')}` : ''
  return [
    ...[...findings, ...warnings].map(findingText),
    ...indexes.map(forecastText),
    indexes.length > 0 ? '\n' : '',
    `Tried ${states}: ${verdict}${warned}. Nothing was changed.\n`,
  ].join('')
}
