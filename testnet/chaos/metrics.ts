// Sums up the faults of one kind, for tables.

import type { JudgedFault } from './availability.ts'
import { spread } from './measure.ts'

export const METRICS = ['othersMs', 'hitMs', 'servedAgainMs', 'tookMs', 'slowdown'] as const

export interface FaultMetric {
  readonly median: number
  readonly max: number
  /** Missing if the metric has no bound. */
  readonly bound?: number
}

/** As in {@link JudgedFault}. A metric is missing if no fault has it. */
export type FaultMetrics = { readonly times: number; readonly falseLosses: number } & {
  readonly [Key in (typeof METRICS)[number]]?: FaultMetric
}

export function metricsOf(faults: readonly JudgedFault[]): FaultMetrics {
  const metrics = METRICS.flatMap((key) => {
    const of = spread(faults.flatMap((fault) => fault[key] ?? []))
    if (of === undefined) return []
    const bounds = faults.flatMap((fault) => fault.bounds[key] ?? [])
    return [[key, { median: of.p50, max: of.max, ...(bounds.length > 0 && { bound: Math.max(...bounds) }) }]]
  })
  const falseLosses = faults.reduce((sum, fault) => sum + fault.falseLosses, 0)
  return { times: faults.length, falseLosses, ...Object.fromEntries(metrics) }
}
