// How long clients waited for actors, from the history of a run.

import type { Recorded } from './workload.ts'

/** A stretch in which the clients of a peer waited for an actor and had no answer. */
export interface ClientWait {
  readonly peer: number
  readonly actor: string
  readonly from: number
  readonly to: number
}

/**
 * All waits, however short. An error is no answer, so a wait continues after it. Calls of clients whose process has
 * ended do not count.
 */
export function waits(history: readonly Recorded[]): readonly ClientWait[] {
  const found: ClientWait[] = []
  const asked = Map.groupBy(
    history.filter(({ end }) => end !== undefined),
    ({ id, type, name }) => `${id.slice(0, id.lastIndexOf('.'))} ${type}/${name}`,
  )
  for (const operations of asked.values()) {
    const { peer, type, name } = operations[0]!
    const moments = operations
      .flatMap(({ start, end, outcome }) => [
        { at: start, asks: 1, answered: false },
        { at: end!, asks: -1, answered: outcome === 'ok' },
      ])
      .sort((a, b) => a.at - b.at)
    let waiting = 0
    let from: number | undefined
    for (const { at, asks, answered } of moments) {
      waiting += asks
      from ??= at
      if (!answered && at !== moments.at(-1)!.at) continue
      found.push({ peer, actor: `${type}/${name}`, from, to: at })
      from = waiting > 0 ? at : undefined
    }
  }
  return found
}

/** In milliseconds, by the peer that the clients are at, and by actor. */
export function longestWaits(all: readonly ClientWait[]): Record<'peers' | 'actors', Record<string, number>> {
  const by = (keyOf: (wait: ClientWait) => string): Record<string, number> =>
    Object.fromEntries(
      [...Map.groupBy(all, keyOf)]
        .map(
          ([key, some]) =>
            [key, Math.round(some.reduce((most, { from, to }) => Math.max(most, to - from), 0))] as const,
        )
        .sort(([a], [b]) => a.localeCompare(b)),
    )
  return { peers: by(({ peer }) => `peer-${peer}`), actors: by(({ actor }) => actor) }
}
