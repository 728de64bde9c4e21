// Draws latency over time as SVG, on a logarithmic scale.

import type { Timed } from '../harness/drive.ts'
import { measured } from '../harness/statistics.ts'

const [LEFT, RIGHT, TOP, BOTTOM] = [80, 780, 60, 320]
/** Of Okabe and Ito, which colour-blind readers can tell apart. */
const COLOURS = ['#0072b2', '#d55e00', '#009e73']

export interface Series {
  readonly name: string
  readonly timeline: readonly Timed[]
}

const label = (x: number, y: number, text: string, anchor = 'start', colour = '#333'): string =>
  `<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${colour}">${text}</text>`

const bySecond = ({ timeline }: Series) =>
  [...Map.groupBy(timeline, ({ dueMs }) => Math.floor(dueMs / 1000))]
    .sort(([a], [b]) => a - b)
    .map(([second, calls]) => ({
      second,
      ...measured(
        calls.map(({ tookMs }) => tookMs),
        1000,
      ),
    }))

export function plot(title: string, series: readonly Series[]): string {
  const lines = series.map(bySecond)
  const seconds = Math.max(...lines.flat().map(({ second }) => second + 1))
  const decades = Math.ceil(Math.log10(Math.max(10, ...lines.flat().map(({ p99Ms }) => p99Ms))))
  const tick = Math.ceil(seconds / 10)
  const x = (second: number): number => Math.round(LEFT + ((RIGHT - LEFT) * second) / seconds)
  const y = (ms: number): number =>
    Math.round(BOTTOM - ((BOTTOM - TOP) * Math.log10(Math.max(1, ms))) / decades)
  const curve = (n: number, metric: 'p50Ms' | 'p99Ms', style: string): string => {
    const points = lines[n]!.map((each) => `${x(each.second + 0.5)},${y(each[metric])}`)
    return `<polyline points="${points.join(' ')}" fill="none" stroke="${COLOURS[n]}" ${style}/>`
  }
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 810 350" font-family="sans-serif" font-size="13">',
    `<title>${title}</title>`,
    '<rect width="100%" height="100%" fill="white"/>',
    label(LEFT, 22, title),
    label(RIGHT, 44, 'p99 (solid) and median (dashed) of each second', 'end'),
    ...Array.from({ length: decades + 1 }, (_, n) => 10 ** n).flatMap((ms) => [
      `<path d="M${LEFT} ${y(ms)}H${RIGHT}" stroke="#ddd"/>`,
      label(LEFT - 8, y(ms) + 4, `${ms} ms`, 'end'),
    ]),
    ...Array.from({ length: Math.floor(seconds / tick) + 1 }, (_, n) =>
      label(x(n * tick), BOTTOM + 20, `${n * tick} s`, 'middle'),
    ),
    ...series.flatMap(({ name }, n) => [
      label(LEFT + n * 100, 44, name, 'start', COLOURS[n]),
      curve(n, 'p99Ms', 'stroke-width="2"'),
      curve(n, 'p50Ms', 'stroke-dasharray="4 3"'),
    ]),
    '</svg>\n',
  ].join('\n')
}
