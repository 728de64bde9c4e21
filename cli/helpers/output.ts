// Formats text for people: aligned columns, short IDs, durations.

import type { ResourceStatus } from '../../node/api/admin.ts'
import { ADVISED } from '../../node/api/command-line.ts'
import type { CopyStatus } from '../../node/api/status.ts'
import { printable } from '../../node/ops/observe/printable.ts'

export interface Column<Row> {
  readonly title: string
  readonly value: (row: Row) => string | number
  readonly align?: 'right'
}

/** Lines for people are at most this long, where possible. */
const WIDTH = 100
const GAP = 2

/**
 * A table without borders. It leaves out columns that are empty in every row, and the last columns if the lines would
 * get too long, unless `isWide`. Control characters become `?`. `note` returns a text to print below a row.
 */
export function table<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  {
    isWide = false,
    note = () => '',
  }: { readonly isWide?: boolean; readonly note?: (row: Row) => string } = {},
): string {
  const filled = columns
    .map((column) => ({ column, texts: rows.map((row) => printable(String(column.value(row)))) }))
    .filter(({ texts }) => texts.some((text) => text !== ''))
    .map(({ column, texts }) => {
      const width = texts.reduce((most, text) => Math.max(most, text.length), column.title.length)
      const pad = (text: string) => (column.align === 'right' ? text.padStart(width) : text.padEnd(width))
      return [column.title.toUpperCase(), ...texts].map(pad)
    })
  let width = -GAP
  const cells = filled.filter(([title = '']) => {
    width += GAP + title.length
    return isWide || width <= WIDTH
  })
  const lineOf = (line: number): string =>
    `${cells
      .map((column) => column[line])
      .join(' '.repeat(GAP))
      .trimEnd()}\n`
  const noteOf = (row: Row): string => (note(row) === '' ? '' : wrap(note(row), '  '))
  return `${lineOf(0)}${rows.map((row, index) => `${lineOf(index + 1)}${noteOf(row)}`).join('')}`
}

/** Wraps a text, but no command in it. Each line begins with `indent`, the first one with `first`. */
export function wrap(text: string, indent = '', first = indent): string {
  const lines: string[] = []
  let line = first
  // No printable text has a NUL, so that keeps the words of a command together.
  const glued = printable(text).replace(ADVISED, (command) => command.replaceAll(' ', '\0'))
  for (const word of glued.split(' ')) {
    const isBegun = line !== first && line !== indent
    if (isBegun && line.length + 1 + word.length > WIDTH) {
      lines.push(line)
      line = indent + word
    } else line += isBegun ? ` ${word}` : word
  }
  return [...lines, line].map((each) => `${each.replaceAll('\0', ' ')}\n`).join('')
}

/** Two columns of name and value, names aligned. */
export function facts(pairs: readonly (readonly [string, string | number])[], indent = ''): string {
  const width = Math.max(...pairs.map(([name]) => name.length))
  return pairs
    .map(([name, value]) =>
      wrap(String(value), ' '.repeat(indent.length + width + GAP), `${indent}${name.padEnd(width + GAP)}`),
    )
    .join('')
}

/** A multiaddress as people write it: `host:port`, without the peer ID. */
export const shortAddress = (address: string): string =>
  address.replace(/\/p2p\/\w+$/, '').replace(/^\/(?:ip4|dns[46]?)\/([^/]+)\/tcp\/(\d+)$/, '$1:$2')

/** `gpu 1/2 slots 0/10`: the used and the offered amounts. */
export const usage = (resources: Readonly<Record<string, ResourceStatus>>): string =>
  Object.entries(resources)
    .map(([name, { offered, used }]) => `${name} ${used}/${offered}`)
    .join(' ')

export function duration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`
  const seconds = ms / 1000
  if (seconds < 60) return `${seconds.toFixed(1)} s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 60) return `${minutes} min ${Math.floor(seconds % 60)} s`
  const hours = Math.floor(minutes / 60)
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`
}

export const megabytes = (bytes: number): string => `${Math.round(bytes / 1e6)} MB`

/** `shop-3 has 1200 MB of 4800 MB (25 %), about 18.0 s left`. */
export function copyProgress({ peer, doneBytes, totalBytes, leftMs }: CopyStatus): string {
  const percent = Math.floor((100 * doneBytes) / totalBytes)
  const left = leftMs === null ? '' : `, about ${duration(leftMs)} left`
  return `${peer.name} has ${megabytes(doneBytes)} of ${megabytes(totalBytes)} (${percent} %)${left}`
}

export const count = (n: number, one: string, many = `${one}s`): string => `${n} ${n === 1 ? one : many}`

/** The p-th percentile (0…1) by nearest rank. Undefined for an empty list. */
export function percentile(values: readonly number[], p: number): number | undefined {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.max(0, Math.ceil(p * sorted.length) - 1)]
}
