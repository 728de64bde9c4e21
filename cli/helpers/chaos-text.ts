// The summary of a chaos run for people.

import type { Spread } from '../../testnet/chaos/measure.ts'
import { type FaultMetric, type FaultMetrics, METRICS, metricsOf } from '../../testnet/chaos/metrics.ts'
import type { ChaosSummary, Growth } from '../../testnet/chaos/summary.ts'
import { count, table } from './output.ts'

const ms = (value: number | undefined): string => (value === undefined ? '-' : `${Math.round(value)} ms`)
const MIB = 2 ** 20
/** How many of the longest waits are listed. */
const MOST_NAMED = 5

export function chaosText(summary: ChaosSummary): string {
  const { calls, seed } = summary
  const verdict = summary.ok
    ? 'Every promise held: nothing lost, nothing twice, one order per actor, everything came back.'
    : `FAILED (seed ${seed}):\n${[...summary.problems, ...summary.stuck].map((line) => `  ${line}\n`).join('')}`
  const codes = Object.entries(calls.byCode).map(([code, n]) => `${code} ${n}`)
  return [
    '',
    `${count(summary.peers, 'peer')}, ${summary.seconds} s, ${summary.workloads.join(', ')}: ${calls.acknowledged} calls acknowledged, ${calls.failed} ended with an error${codes.length > 0 ? ` (${codes.join(', ')})` : ''}`,
    '',
    faultTable(summary),
    ...availabilityText(summary),
    typeTable(summary),
    metrics(summary),
    verdict,
    '',
  ].join('\n')
}

const faultTable = ({ faults }: ChaosSummary): string =>
  table(faults, [
    { title: 'fault', value: ({ kind }) => kind },
    { title: 'happened', value: ({ happened }) => happened, align: 'right' },
    { title: 'skipped', value: ({ skipped }) => skipped, align: 'right' },
    { title: 'detected p50', value: ({ detectionMs }) => ms(detectionMs?.p50), align: 'right' },
    { title: 'p99', value: ({ detectionMs }) => ms(detectionMs?.p99), align: 'right' },
    { title: 'max', value: ({ detectionMs }) => ms(detectionMs?.max), align: 'right' },
    { title: 'actors asked', value: ({ recoveryMs }) => recoveryMs?.n ?? 0, align: 'right' },
    { title: 'first call p50', value: ({ recoveryMs }) => ms(recoveryMs?.p50), align: 'right' },
    { title: 'p99', value: ({ recoveryMs }) => ms(recoveryMs?.p99), align: 'right' },
    { title: 'max', value: ({ recoveryMs }) => ms(recoveryMs?.max), align: 'right' },
  ])

const TITLES: Readonly<Record<(typeof METRICS)[number], string>> = {
  othersMs: 'others waited',
  hitMs: 'for actors that were hit',
  servedAgainMs: 'served again after',
  tookMs: 'took',
  slowdown: 'slower by',
}

/** A Markdown table of median / maximum ≤ bound, in milliseconds. */
export function availabilityTable(title: string, rows: Readonly<Record<string, FaultMetrics>>): string {
  const cellOf = (metric: FaultMetric | undefined): string => {
    if (metric === undefined) return ''
    const { median, max, bound } = metric
    return `${median} / ${max}${bound === undefined ? '' : ` ≤ ${bound}`}`
  }
  const lines = [
    [title, 'times', 'false losses', ...METRICS.map((key) => TITLES[key])],
    [title, 'times', 'false losses', ...METRICS].map(() => '---'),
    ...Object.entries(rows).map(([name, metrics]) => [
      name,
      metrics.times,
      metrics.falseLosses,
      ...METRICS.map((key) => cellOf(metrics[key])),
    ]),
  ]
  return lines.map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}

function availabilityText({ availability, longestWaits }: ChaosSummary): readonly string[] {
  if (availability === undefined || longestWaits === undefined) return []
  const waits = Object.values(longestWaits).map((by) => {
    const longest = Object.entries(by).sort(([, a], [, b]) => b - a)
    return longest.slice(0, MOST_NAMED).map(([name, waited]) => `${name} ${ms(waited)}`)
  })
  const kinds = Map.groupBy(availability, ({ kind }) => kind)
  const byKind = Object.fromEntries([...kinds].map(([kind, faults]) => [kind, metricsOf(faults)]))
  const unjudged = availability.flatMap(({ isBusy, slowdown, breaches }) =>
    (isBusy ? breaches : []).map(
      (text) => `  ${text}, while the peers took ${slowdown} times as long for everything\n`,
    ),
  )
  return [
    `Faults that were alone, median / maximum ≤ bound in ms:\n${availabilityTable('fault', byKind)}`,
    `Longest waits for an answer: ${waits.map((some) => some.join(', ')).join('; ')}\n`,
    ...(unjudged.length > 0
      ? [`Beyond a bound, and not judged, as the machine was too busy:\n${unjudged.join('')}`]
      : []),
  ]
}

const typeTable = ({ types, endedByActors }: ChaosSummary): string =>
  `${table(types, [
    { title: 'actors', value: ({ type }) => type },
    { title: 'calls', value: ({ calls }) => calls, align: 'right' },
    {
      title: 'answered',
      value: ({ calls, answered }) => `${((100 * answered) / calls).toFixed(2)} %`,
      align: 'right',
    },
    { title: 'p50', value: ({ latencyMs }) => ms(latencyMs?.p50), align: 'right' },
    { title: 'p99', value: ({ latencyMs }) => ms(latencyMs?.p99), align: 'right' },
    { title: 'max', value: ({ latencyMs }) => ms(latencyMs?.max), align: 'right' },
  ])}${endedByActors > 0 ? `\n${count(endedByActors, 'time')} a peer was ended by an actor\n` : ''}`

function metrics(summary: ChaosSummary): string {
  const { calls, unavailableMs, heapBytes, rssBytes, descriptors, diskBytes, packets } = summary
  const spreads: readonly (readonly [string, Spread | undefined])[] = [
    ['latency of a call', calls.latencyMs],
    ['no answer for more than 1 s', unavailableMs],
  ]
  const growths: readonly (readonly [string, Growth | undefined, number])[] = [
    ['heap, MiB', heapBytes, MIB],
    ['resident, MiB', rssBytes, MIB],
    ['open files and sockets', descriptors, 1],
    ['disk, MiB', diskBytes, MIB],
  ]
  const grown = growths.filter(([, growth]) => growth !== undefined)
  return [
    table(spreads, [
      { title: '', value: ([name]) => name },
      { title: 'n', value: ([, spread]) => spread?.n ?? 0, align: 'right' },
      { title: 'p50', value: ([, spread]) => ms(spread?.p50), align: 'right' },
      { title: 'p99', value: ([, spread]) => ms(spread?.p99), align: 'right' },
      { title: 'max', value: ([, spread]) => ms(spread?.max), align: 'right' },
    ]),
    ...(packets === undefined
      ? []
      : [
          `packets lost: ${packets.lost}; segments of TCP sent again: ${packets.retransmitted}, of which ${packets.spurious} had arrived before\n`,
        ]),
    grown.length === 0
      ? ''
      : table(grown, [
          { title: 'per process', value: ([name]) => name },
          {
            title: 'at first',
            value: ([, growth, unit]) => Math.round(growth!.first / unit),
            align: 'right',
          },
          { title: 'at last', value: ([, growth, unit]) => Math.round(growth!.last / unit), align: 'right' },
        ]),
  ].join('\n')
}
