// Prints the result for each planted bug as a Markdown table.

export interface Row {
  readonly name: string
  readonly rule: string
  readonly breaks: string
  readonly seconds: number
  /** The test or seed that found the bug. Undefined if none did; then `why` has the reason. */
  readonly by?: string
  /** The part of the detector that had run by then. */
  readonly after?: string
  /** The message of the detector. */
  readonly what?: string
  readonly why?: string
  /** None of the named tests of `.ci/run` has found the bug, but a nightly test or a seed has. */
  readonly isNightly?: boolean
}

const HEAD = ['mutant', 'rule', 'what it breaks', 'caught by', 'after', 's']

export function table(rows: readonly Row[]): string {
  const lines = rows.map(({ name, rule, breaks, by, after, seconds }) =>
    line([name, rule, breaks, by ?? '**not caught**', after ?? '', String(seconds)]),
  )
  const missed = rows.filter(({ by }) => by === undefined)
  const tail = missed.map(({ name, why }) => `\n${name}: ${why ?? ''}\n`)
  const nightly = rows.filter(({ by, isNightly }) => by !== undefined && isNightly).map(({ name }) => name)
  const caught = `${rows.length - missed.length} of ${rows.length} caught, ${nightly.length} of them only at night`
  const summary = nightly.length > 0 ? `${caught}: ${nightly.join(', ')}` : caught
  return [line(HEAD), line(HEAD.map(() => '---')), ...lines, '', summary, ''].join('\n').concat(...tail)
}

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`
