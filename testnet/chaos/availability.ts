// How each fault affected peers that it did not hit, and whether that is within the bounds (testnet/bounds.ts).
//
// - [judge-isolated-faults] Only faults that happen alone are judged: the effects of earlier ones have ended, and it is
//   judged until the next one begins.
// - [judge-single-peer-faults] Waits for actors are judged only if a fault hits one peer: if two are gone, an actor may
//   have lost its majority.
// - [skip-starved-runs] If the peers had to wait for a processor, the metrics say nothing about the mesh. The report
//   says so, and the run does not fail.

import { defaultMeshSettings } from '../../mesh/settings.ts'
import { ALWAYS_ANSWERED_MS, ANSWERED_MS, allowedSlow, SERVED_AGAIN_MS, UNTOUCHED_MS } from '../bounds.ts'
import type { FaultRecord } from './faults.ts'
import type { PeerLoss } from './measure.ts'
import type { FaultKind } from './plan.ts'
import { type ResourceSample, slowdown } from './sample.ts'
import { type ClientWait, waits } from './waits.ts'
import type { Recorded } from './workload.ts'

/** Slower than this, peers miss each other's heartbeats, whatever the protocol does. */
const MOST_SLOWDOWN = 4

export interface Availability {
  /** How often a peer was declared dead by one that could reach it all the time. */
  readonly falseLosses: number
  /** The longest wait at a peer that was not hit, for an actor on a peer that was not hit. */
  readonly othersMs: number
  /** The longest wait at a peer that was not hit, for an actor on a peer that was hit. */
  readonly hitMs: number
  /** From the repair until the clients of the peers that were hit had an answer from every actor that they called. */
  readonly servedAgainMs: number
}

/** The metrics of one fault, until another one began or the run ended. */
export function availability(
  all: readonly ClientWait[],
  losses: readonly PeerLoss[],
  { began, mended = Number.POSITIVE_INFINITY, peers, actors, links }: FaultRecord,
  until = Number.POSITIVE_INFINITY,
): Availability {
  const during = all.filter(({ from, to }) => to > began && from < until)
  const longest = (since: number, isMeant: (wait: ClientWait) => boolean): number =>
    Math.round(
      during
        .filter(isMeant)
        .reduce((most, { from, to }) => Math.max(most, Math.min(to, until) - Math.max(from, since)), 0),
    )
  const isHit = ({ peer }: ClientWait): boolean => peers.includes(peer)
  const livedThere = ({ actor }: ClientWait): boolean => actors.includes(actor)
  const wereApart = ({ by, lost }: PeerLoss): boolean =>
    links.length === 0
      ? peers.includes(by) || peers.includes(lost)
      : links.some(({ from, to }) => (from === by && to === lost) || (from === lost && to === by))
  return {
    falseLosses: losses.filter((loss) => loss.at > began && loss.at < until && !loss.left && !wereApart(loss))
      .length,
    othersMs: longest(began, (wait) => !isHit(wait) && !livedThere(wait)),
    hitMs: longest(began, (wait) => !isHit(wait) && livedThere(wait)),
    servedAgainMs: longest(mended, isHit),
  }
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
const SAYS: Readonly<Record<keyof Availability, (value: number) => string>> = {
  falseLosses: (times) => `peers declared dead by others that they were never cut off from: ${times}`,
  othersMs: (ms) => `an actor elsewhere did not answer a peer that was not hit for ${seconds(ms)}`,
  hitMs: (ms) => `an actor that lived there answered no other peer for ${seconds(ms)}`,
  servedAgainMs: (ms) => `an actor did not answer who had a network again for ${seconds(ms)}`,
}

const boundsOf = ({ kind, peers, links }: FaultRecord, answeredMs: number): Partial<Availability> => ({
  falseLosses: 0,
  ...(peers.length === 0 && { othersMs: answeredMs }),
  ...(peers.length === 1 && { othersMs: UNTOUCHED_MS, hitMs: answeredMs }), // [judge-single-peer-faults]
  ...(kind === 'freeze' && { hitMs: defaultMeshSettings.busyTimeoutMs + answeredMs }),
  ...(kind === 'hung-disk' && { hitMs: defaultMeshSettings.diskTimeoutMs + ANSWERED_MS + answeredMs }),
  ...((links.length > 0 || kind === 'isolate-host') && { servedAgainMs: SERVED_AGAIN_MS }),
})

const exceeded = (found: Availability, bounds: Partial<Availability>): (keyof Availability)[] =>
  (Object.keys(SAYS) as (keyof Availability)[]).filter(
    (key) => found[key] > (bounds[key] ?? Number.POSITIVE_INFINITY),
  )

export interface JudgedFault extends Availability {
  readonly kind: FaultKind
  readonly peers: readonly number[]
  /** How long the action during the fault took: leaving, joining or starting again. */
  readonly tookMs?: number
  /** The bounds that apply to this fault, by metric. */
  readonly bounds: Readonly<Partial<Record<string, number>>>
  /** The {@link slowdown} of the peers during the fault. */
  readonly slowdown: number
  /** Metrics beyond their bounds, in words. */
  readonly breaches: readonly string[]
  /** The machine was too busy to judge this fault [skip-starved-runs]. */
  readonly isBusy: boolean
}

/** The observations of a run. */
interface ChaosObservations {
  readonly history: readonly Recorded[]
  readonly losses: readonly PeerLoss[]
  readonly faults: readonly FaultRecord[]
  readonly samples: readonly ResourceSample[]
  /** On the machine's clock. */
  readonly began: number
}

/**
 * The faults that happened alone [judge-isolated-faults]: earlier ones had ended `settledMs` before, or the mesh had
 * recovered from them.
 */
export function judgedFaults(
  { history, losses, faults, samples, began }: ChaosObservations,
  settledMs: number,
): readonly JudgedFault[] {
  const all = waits(history)
  const happened = faults.filter(({ skipped }) => skipped === undefined)
  const alone = [...happened.entries()].filter(([i, fault]) =>
    happened.slice(0, i).every(({ ended = Number.POSITIVE_INFINITY }) => ended + settledMs <= fault.began),
  )
  let slowLeft = allowedSlow(alone.length)
  return alone.map(([i, fault]) => {
    const { kind, peers, tookMs } = fault
    const until = happened[i + 1]?.began
    const found = availability(all, losses, fault, until)
    const slower = slowdown(samples, fault.began - began, (until ?? Number.POSITIVE_INFINITY) - began)
    const isBusy = slower > MOST_SLOWDOWN
    const usual = boundsOf(fault, ANSWERED_MS)
    const isExcused = !isBusy && slowLeft > 0 && exceeded(found, usual).length > 0
    if (isExcused) slowLeft--
    const bounds = isExcused ? boundsOf(fault, ALWAYS_ANSWERED_MS) : usual
    const where = peers.length === 0 ? kind : `${kind}, peer ${peers.join(' and ')}`
    const breaches = exceeded(found, bounds).map((key) => `${where}: ${SAYS[key](found[key])}`)
    const took = tookMs === undefined ? {} : { tookMs: Math.round(tookMs) }
    return { kind, peers, ...took, ...found, bounds, slowdown: slower, breaches, isBusy }
  })
}
