// Incident reports: a bounded list in the registry, so that every peer can say what became of each shard [nothing-silent].

import type { RegistryTable } from './state.ts'
import type { Report, ShardReport } from './types.ts'

/** Shards named one by one in a report; the rest are counted. Keeps the registry's snapshot small. */
const MAX_REPORTED_SHARDS = 200
/** Incident reports kept. */
const MAX_REPORTS = 50

/** The outcome for a shard. Its text is made only if the report names the shard. */
export type ShardOutcome = Omit<ShardReport, 'detail'> & { readonly detail: () => string }

export function addReport(
  table: RegistryTable,
  what: Pick<Report, 'kind' | 'at' | 'boot' | 'cause'>,
  shards: readonly ShardOutcome[],
): void {
  const rank = ({ outcome }: ShardOutcome): number =>
    outcome === 'recovered' ? 4 : outcome === 'uncertain' ? 2 : 0
  // If not all fit, those that need an operator are named first.
  const listed = shards.length > MAX_REPORTED_SHARDS ? shards.toSorted((a, b) => rank(a) - rank(b)) : shards
  table.reports.push({
    id: table.nextReport++,
    ...what,
    shards: listed.slice(0, MAX_REPORTED_SHARDS).map((each) => ({ ...each, detail: each.detail() })),
    more: actorsIn(listed.slice(MAX_REPORTED_SHARDS)),
  })
  if (table.reports.length > MAX_REPORTS) table.reports.splice(0, table.reports.length - MAX_REPORTS)
}

/** The total number of actors in these entries. */
export const actorsIn = (lines: readonly { readonly count: number }[]): number =>
  lines.reduce((sum, { count }) => sum + count, 0)
