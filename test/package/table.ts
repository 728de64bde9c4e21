// The table in docs/reference/compatibility.md, and the line of versions below it.

import type { Setup } from './trial.ts'

const TABLE = /^\| setup \|.*\n(?:\|.*\n)*/m
const VERSIONS = /^Versions: (.*)\.$/m

const toolsOf = ({ tools = [] }: Setup): string[] => tools.map((tool) => tool.replace(/(?<=.)@/, ' '))

const lineOf = (cells: readonly string[]): string =>
  `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|\n`

/** `asClaimed`: it worked, or was refused with its sentence. */
export function rowOf({ name, refusal, note = '' }: Setup, asClaimed: boolean): string {
  const claim = refusal === undefined ? 'works' : `**no**: “${refusal} …”`
  return lineOf([name, asClaimed ? claim : '**fails**', note])
}

/** Whether the document says that the setup works, or that it does not. */
export const hasVerdict = (document: string, { name }: Setup): boolean =>
  document.includes(`\n| ${name} |`) && !document.includes(`\n| ${name} | not tried |`)

/** `rows`: by the names of the setups that were tried. The others keep the rows that they have. */
export function withRows(
  document: string,
  setups: readonly Setup[],
  rows: ReadonlyMap<string, string>,
): string {
  const withTable = document.replace(TABLE, (table) => {
    const [head, rule, ...before] = table.split(/(?<=\n)/)
    const all = setups.map(
      ({ name }) =>
        rows.get(name) ??
        before.find((row) => row.startsWith(`| ${name} |`)) ??
        lineOf([name, 'not tried', '']),
    )
    return [head, rule, ...all].join('')
  })
  return withTable.replace(VERSIONS, (_line, listed: string) => {
    // A setup that was not tried now keeps only the versions with which it was tried before.
    const before = listed.split(', ')
    const tools = setups.flatMap((setup) =>
      toolsOf(setup).filter((tool) => rows.has(setup.name) || before.includes(tool)),
    )
    const versions = new Set([...tools, `node ${process.versions.node}`].toSorted())
    return `Versions: ${[...versions].join(', ')}.`
  })
}
