// The metrics of several peers as those of one mesh.

import { type MeasuredPeer, type MethodMetrics, type PeerMetrics, TIME_BOUNDS_MS } from '../../api/metrics.ts'

export const measuredPeers = (all: readonly PeerMetrics[]): readonly MeasuredPeer[] =>
  all.filter((each): each is MeasuredPeer => each.missing === undefined)

/** Each method once, with what all peers counted. */
export function methodsOf(all: readonly PeerMetrics[]): readonly MethodMetrics[] {
  const methods = new Map<string, MethodMetrics>()
  for (const each of measuredPeers(all).flatMap((peer) => peer.methods)) {
    const key = `${each.type}.${each.method}`
    const before = methods.get(key)
    methods.set(key, before === undefined ? each : added(before, each))
  }
  return [...methods.values()]
}

function added(one: MethodMetrics, other: MethodMetrics): MethodMetrics {
  const errors = { ...one.errors }
  for (const [code, count] of Object.entries(other.errors)) errors[code] = (errors[code] ?? 0) + count
  return {
    // This keeps the newer of their last errors.
    ...((other.lastError?.at ?? 0) > (one.lastError?.at ?? 0) ? other : one),
    calls: one.calls + other.calls,
    running: one.running + other.running,
    errors,
    times: {
      sumMs: one.times.sumMs + other.times.sumMs,
      maxMs: Math.max(one.times.maxMs, other.times.maxMs),
      buckets: one.times.buckets.map((count, index) => count + (other.times.buckets[index] ?? 0)),
    },
  }
}

export const errorsOf = ({ errors }: Pick<MethodMetrics, 'errors'>): number =>
  Object.values(errors).reduce((sum, count) => sum + count, 0)

/** The time within which this share of the runs ended, rounded up to a bound of the histogram; undefined if none ended. */
export function quantileMs({ buckets, maxMs }: MethodMetrics['times'], share: number): number | undefined {
  const runs = buckets.reduce((sum, count) => sum + count, 0)
  if (runs === 0) return undefined
  let ended = 0
  const index = buckets.findIndex((count) => {
    ended += count
    return ended >= share * runs
  })
  return Math.min(maxMs, TIME_BOUNDS_MS[index] ?? maxMs)
}
