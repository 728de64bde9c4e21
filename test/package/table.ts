// The table in docs/reference/compatibility.md.

import type { Setup } from './trial.ts'

const TABLE = /^\| setup \|.*\n(?:\|.*\n)*/m

const lineOf = (cells: readonly string[]): string =>
  `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|\n`

/** `asClaimed`: it worked, or was refused with its sentence. `usual`: the versions that apply if a setup names none. */
export function rowOf(
  { name, tools = [], refusal, note = '' }: Setup,
  asClaimed: boolean,
  usual: readonly string[],
): string {
  const nameOf = (tool: string): string => tool.slice(0, tool.lastIndexOf('@'))
  const versions = [...tools, ...usual.filter((each) => !tools.map(nameOf).includes(nameOf(each)))]
  const claim = refusal === undefined ? 'works' : `**no**: “${refusal} …”`
  const list = versions.map((tool) => tool.replace(/(?<=.)@/, ' ')).join(', ')
  return lineOf([name, asClaimed ? claim : '**fails**', note, list])
}

/** `rows`: by the names of the setups that were tried. The others keep the rows that they have. */
export function withRows(
  document: string,
  setups: readonly Setup[],
  rows: ReadonlyMap<string, string>,
): string {
  return document.replace(TABLE, (table) => {
    const [head, rule, ...before] = table.split(/(?<=\n)/)
    const all = setups.map(
      ({ name }) =>
        rows.get(name) ??
        before.find((row) => row.startsWith(`| ${name} |`)) ??
        lineOf([name, 'not tried', '', '']),
    )
    return [head, rule, ...all].join('')
  })
}
