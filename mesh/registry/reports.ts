// Incident reports: a bounded list in the registry, so that every peer can say what became of each actor (guarantees G6).

import type { RegistryTable } from './state.ts'
import type { ActorReport, Report } from './types.ts'

/** Actors named one by one in a report; the rest are counted. Keeps the registry's snapshot small. */
const MAX_REPORTED_ACTORS = 200
/** Incident reports kept. */
const MAX_REPORTS = 50

/** The outcome for an actor. Its text is made only if the report names the actor. */
export type Outcome = Omit<ActorReport, 'detail'> & { readonly detail: () => string }

export function addReport(
  table: RegistryTable,
  what: Pick<Report, 'kind' | 'at' | 'boot' | 'cause'>,
  actors: readonly Outcome[],
): void {
  const rank = ({ outcome, count }: Outcome): number =>
    (outcome === 'recovered' ? 4 : outcome === 'uncertain' ? 2 : 0) + Number(count === undefined)
  // If not all fit, those that need a person are named first, and shards before single actors.
  const listed = actors.length > MAX_REPORTED_ACTORS ? actors.toSorted((a, b) => rank(a) - rank(b)) : actors
  table.reports.push({
    id: table.nextReport++,
    ...what,
    actors: listed.slice(0, MAX_REPORTED_ACTORS).map((each) => ({ ...each, detail: each.detail() })),
    more: actorsIn(listed.slice(MAX_REPORTED_ACTORS)),
  })
  if (table.reports.length > MAX_REPORTS) table.reports.splice(0, table.reports.length - MAX_REPORTS)
}

/** How many actors these lines stand for. */
export const actorsIn = (lines: readonly { readonly count?: number }[]): number =>
  lines.reduce((sum, { count = 1 }) => sum + count, 0)
