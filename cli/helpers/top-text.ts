// What `mesh top` shows: methods, busy actors and peers, as three tables.

import { withNames } from '../../mesh/peer-names.ts'
import type { ArchiveStatus } from '../../node/api/archive.ts'
import type { BusyActor, MeasuredPeer, MethodMetrics, PeerMetrics } from '../../node/api/metrics.ts'
import { errorsOf, measuredPeers, methodsOf, quantileMs } from '../../node/ops/observe/summary.ts'
import { newestText } from './archive-text.ts'
import { type Column, count, duration, megabytes, table, wrap } from './output.ts'
import type { NameOf } from './peers.ts'

/** The metrics at one moment. */
export interface Sample {
  /** Monotonic milliseconds. */
  readonly at: number
  readonly peers: readonly PeerMetrics[]
}

export const ORDERS = ['time', 'p99', 'errors', 'rate'] as const
export type Order = (typeof ORDERS)[number]

export interface TopOptions {
  readonly order: Order
  readonly nameOf: NameOf
  /** Show every method and actor. */
  readonly isWhole: boolean
  readonly archive?: ArchiveStatus | undefined
}

/** Rows of a table that has to fit on a screen. */
const MOST_ROWS = 10
const MOST_ERRORS = 3
const NAME_WIDTH = 36

interface Method extends MethodMetrics {
  readonly failed: number
  /** Runs per second since the sample before. */
  readonly rate: number
}

/** `before`: an earlier sample, for the rates. */
export function topText(now: Sample, before: Sample, options: TopOptions): string {
  const { nameOf, isWhole } = options
  const most = isWhole ? Number.POSITIVE_INFINITY : MOST_ROWS
  const methods = inOrder(ratedMethods(now, before), options.order)
  const actors = measuredPeers(now.peers)
    .flatMap(({ peer, actors }) => actors.map((actor) => ({ ...actor, host: nameOf(peer.peerId) })))
    .sort((a, b) => busyMs(b) - busyMs(a))
  const parts = [
    section('no method has run yet', notable(methods, most), methods.length, methodColumns),
    section('no actor has calls now', actors.slice(0, most), actors.length, actorColumns),
    table(now.peers, peerColumns(nameOf)),
  ]
  if (options.archive) parts.push(`newest moment in the archive: ${newestText(options.archive)}\n`)
  const errors = lastErrors(methods, isWhole)
  if (errors.length > 0) parts.push(errors.join(''))
  const warnings = new Set(measuredPeers(now.peers).flatMap((peer) => peer.warnings))
  if (warnings.size > 0)
    parts.push([...warnings].map((text) => wrap(`warning: ${withNames(text, nameOf)}`, '  ', '')).join(''))
  return parts.join('\n')
}

/** The newest first. */
function lastErrors(methods: readonly Method[], isWhole: boolean): readonly string[] {
  const all = methods
    .flatMap(({ type, method, lastError }) => (lastError ? { type, method, ...lastError } : []))
    .sort((a, b) => b.at - a.at)
  return (isWhole ? all : all.slice(0, MOST_ERRORS)).map(({ type, method, name, at, text }) =>
    wrap(
      `${method} failed on ${type}/${name} ${duration(Math.max(0, Date.now() - at))} ago: ${text}`,
      '  ',
      '',
    ),
  )
}

function section<Row>(
  none: string,
  rows: readonly Row[],
  all: number,
  columns: readonly Column<Row>[],
): string {
  if (rows.length === 0) return `${none}\n`
  const more = all - rows.length
  return table(rows, columns) + (more > 0 ? `and ${more} more: --all lists them\n` : '')
}

function ratedMethods(now: Sample, before: Sample): readonly Method[] {
  const known = new Map(
    methodsOf(before.peers).map(({ type, method, calls }) => [`${type}.${method}`, calls]),
  )
  const seconds = (now.at - before.at) / 1000
  return methodsOf(now.peers).map((method) => {
    const calls = method.calls - (known.get(`${method.type}.${method.method}`) ?? 0)
    return { ...method, failed: errorsOf(method), rate: seconds > 0 ? Math.max(0, calls) / seconds : 0 }
  })
}

const KEYS: Readonly<Record<Order, (method: Method) => number>> = {
  time: ({ times }) => times.sumMs,
  p99: ({ times }) => quantileMs(times, 0.99) ?? 0,
  errors: ({ failed }) => failed,
  rate: ({ rate }) => rate,
}

const inOrder = (methods: readonly Method[], order: Order): readonly Method[] =>
  methods.toSorted((a, b) => KEYS[order](b) - KEYS[order](a))

/** The top rows, plus the worst by each other order, so that busy methods do not hide failing ones. */
function notable(methods: readonly Method[], most: number): readonly Method[] {
  if (methods.length <= most) return methods
  const worst = ORDERS.flatMap((order) => inOrder(methods, order).slice(0, 2)).filter(
    (method) => method.failed > 0 || method.calls > 0,
  )
  const shown = [...new Set([...worst, ...methods])].slice(0, most)
  return methods.filter((method) => shown.includes(method))
}

const busyMs = ({ waitingMs, running }: BusyActor): number => Math.max(waitingMs, running?.forMs ?? 0)

const clipped = (text: string): string =>
  text.length > NAME_WIDTH ? `${text.slice(0, NAME_WIDTH - 1)}…` : text
const time = (ms: number | undefined): string =>
  ms === undefined ? '' : ms < 10 ? `${ms.toFixed(1)} ms` : duration(ms)
const some = (n: number): string => (n === 0 ? '' : `${n}`)

const methodColumns: readonly Column<Method>[] = [
  { title: 'method', value: ({ type, method }) => clipped(`${type}.${method}`) },
  { title: 'calls', value: ({ calls }) => calls, align: 'right' },
  { title: 'per s', value: ({ rate }) => (rate >= 10 ? Math.round(rate) : rate.toFixed(1)), align: 'right' },
  { title: 'now', value: ({ running }) => some(running), align: 'right' },
  { title: 'median', value: ({ times }) => time(quantileMs(times, 0.5)), align: 'right' },
  { title: '99 %', value: ({ times }) => time(quantileMs(times, 0.99)), align: 'right' },
  { title: 'errors', value: ({ failed }) => some(failed), align: 'right' },
  { title: 'mostly', value: mostly },
]

function mostly({ errors }: Method): string {
  const [first] = Object.entries(errors).sort(([, a], [, b]) => b - a)
  return first?.[0].slice(0, 20) ?? ''
}

const actorColumns: readonly Column<BusyActor & { readonly host: string }>[] = [
  { title: 'actor', value: ({ type, name }) => clipped(`${type}/${name}`) },
  { title: 'host', value: ({ host }) => host },
  { title: 'waiting', value: ({ waiting }) => some(waiting), align: 'right' },
  {
    title: 'waited',
    value: ({ waiting, waitingMs }) => (waiting > 0 ? time(waitingMs) : ''),
    align: 'right',
  },
  { title: 'runs', value: runs },
  { title: 'for', value: ({ running }) => time(running?.forMs), align: 'right' },
]

function runs({ running, isStarting, saving }: BusyActor): string {
  if (running?.method === '#lock') return '(is locked by a transaction)'
  if (running !== undefined)
    return clipped(running.awaits === undefined ? running.method : `${running.method} → ${running.awaits}`)
  if (isStarting === true) return '(is being loaded)'
  return saving > 0 ? `(${count(saving, 'change')} on the way to replicas)` : ''
}

const ofMeasured =
  (value: (peer: MeasuredPeer) => string) =>
  (peer: PeerMetrics): string =>
    peer.missing === undefined ? value(peer) : ''

const peerColumns = (nameOf: NameOf): readonly Column<PeerMetrics>[] => [
  { title: 'peer', value: ({ peer }) => nameOf(peer.peerId) },
  { title: 'cores', value: ofMeasured(({ processor }) => processor.toFixed(2)), align: 'right' },
  { title: 'late by', value: ofMeasured(({ eventLoop }) => time(eventLoop.p99Ms)), align: 'right' },
  { title: 'at most', value: ofMeasured(({ eventLoop }) => time(eventLoop.maxMs)), align: 'right' },
  { title: 'memory', value: ofMeasured(({ memory }) => megabytes(memory.rss)), align: 'right' },
  { title: 'disk', value: ofMeasured(({ disk: { used } }) => megabytes(usedBytes(used))), align: 'right' },
  { title: 'free', value: ofMeasured(({ disk }) => megabytes(disk.free)), align: 'right' },
  { title: 'note', value: ({ missing = '' }) => missing },
]

const usedBytes = (used: MeasuredPeer['disk']['used']): number =>
  Object.values(used).reduce((sum, bytes) => sum + bytes, 0)
