// Formats rows as Markdown tables with aligned columns, for terminals and documents.

import type { CallsRow, MetricRow, Row } from './case.ts'
import type { Spread } from './statistics.ts'

/** Three significant digits, without an exponent: 0.0123, 1.23, 12.3, 123, 1230. */
export function short(value: number): string {
  if (!Number.isFinite(value)) return '–'
  if (value === 0) return '0'
  const digits = Math.max(0, 2 - Math.floor(Math.log10(Math.abs(value))))
  return Number(value.toPrecision(3))
    .toFixed(Math.min(digits, 6))
    .replace(/(\.\d*?)0+$/, '$1')
    .replace(/\.$/, '')
}

/** The median, with its confidence interval or else the range of the rounds in brackets. */
export function shown({ median, min, max, confidence }: Spread): string {
  if (confidence !== undefined) return `${short(median)} (95 %: ${confidence.map(short).join('–')})`
  return min === max ? short(median) : `${short(median)} (${short(min)}–${short(max)})`
}

/** The tables of one case, one for each group, followed by its notes. */
export function tables(rows: readonly Row[]): string {
  const groups = [...new Set(rows.flatMap((row) => (row.kind === 'note' ? [] : [row.group])))]
  const parts = groups.flatMap((group) => {
    const calls = rows.filter((row): row is CallsRow => row.kind === 'calls' && row.group === group)
    const metrics = rows.filter((row): row is MetricRow => row.kind === 'metric' && row.group === group)
    return [
      ...(calls.length > 0 ? [aligned(callsTable(group, calls))] : []),
      ...(metrics.length > 0 ? [aligned(metricsTable(group, metrics))] : []),
    ]
  })
  const notes = rows.flatMap((row) => (row.kind === 'note' ? [row.text] : []))
  return [...parts, ...(notes.length > 0 ? [notes.join('\n')] : [])].join('\n\n')
}

function callsTable(group: string, rows: readonly CallsRow[]): readonly (readonly string[])[] {
  const head = [
    group,
    'p50 ms',
    'p99 ms',
    'per second',
    'processor µs',
    'ratio',
    'longest stall (own work) ms',
  ]
  const body = rows.map(({ subject, p50Ms, p99Ms, perSecond, cpuUs, ratios, stalls }) => [
    subject,
    shown(p50Ms),
    short(p99Ms.median),
    shown(perSecond),
    cpuUs === undefined ? '' : shown(cpuUs),
    ratios
      .map((each) => `${shown(each)} × the ${each.by === 'latency' ? 'time' : 'rate'} of ${each.to}`)
      .join('; '),
    stalls === undefined ? '' : `${short(stalls.stallMs)} (${short(stalls.workMs)})`,
  ])
  return [head, ...body]
}

function metricsTable(group: string, rows: readonly MetricRow[]): readonly (readonly string[])[] {
  const body = rows.map(({ name, unit, value, ratio }) => [
    name,
    `${shown(value)} ${unit}`,
    ratio === undefined ? '' : `${short(ratio.median)} × ${ratio.to}`,
  ])
  return [[group, 'metric', 'ratio'], ...body]
}

/** Leaves out columns that are empty in every line. */
export function aligned(lines: readonly (readonly string[])[]): string {
  const [head = [], ...body] = lines
  const columns = head.map((_, column) => column).filter((column) => body.some((line) => line[column] !== ''))
  const width = (column: number): number => Math.max(3, ...lines.map((line) => line[column]?.length ?? 0))
  const row = (line: readonly string[]): string =>
    `| ${columns.map((column) => (line[column] ?? '').padEnd(width(column))).join(' | ')} |`
  const rule = `| ${columns.map((column) => '-'.repeat(width(column))).join(' | ')} |`
  return [row(head), rule, ...body.map(row)].join('\n')
}
