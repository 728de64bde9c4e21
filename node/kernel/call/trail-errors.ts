// What a trail (trail.ts) tells the app when a run cannot be repeated or retried.

import { inspect, isDeepStrictEqual } from 'node:util'
import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import type { TrailLine } from '../../../checkpoint/records/trails.ts'
import { MeshError } from '../../api/errors.ts'
import { differingDetails } from './request-details.ts'
import { isKept } from './trail-memory.ts'

/** The parts of a `Trail` that an error names. */
interface FailedTrail {
  readonly store: { readonly title: string; readonly lines: readonly TrailLine[] }
  readonly effects: string | undefined
}

/** The parts of a `TrailRequest` that an error compares. */
interface ComparedRequest {
  readonly title: string
  readonly args: Uint8Array
  readonly version?: number | undefined
  readonly details?: string | undefined
}

/** Why `work` gets no retry after it has thrown. `effects`: the writes that a retry would repeat. */
export const whyNotRetried = (work: string, effects: string): string =>
  `${work} has thrown after its call of ${effects}, so it is not retried: a retry would repeat that change. To have such work retried, give its calls an idempotencyKey that follows from this.context.idempotencyKey, make them with ref.send, or use a transaction. If a repeat does no harm, as at a rate limiter, give the called method replay: false`

const MISMATCH_ADVICE =
  'A rerun has to make the same calls with the same arguments. Take times and IDs from this.context.time and this.context.randomUUID(). Get what differs from run to run through this.context.once, or pass it on with ref.send. If it does no harm to call a method anew or not at all, as for a setting that is cached, give that method replay: false'

const UNREPEATABLE_ADVICE =
  'Take references from this.context, and read through the node inside this.context.once. Pass on what a feed or a watch gives with ref.send, or put it into this.state and return this.checkpoint() before the calls. A checkpoint also begins a new trail of calls'

const OUTDATED = 'a stored answer of its this.context.once is from version'

const OUTDATED_ADVICE =
  "Check what its works of once have done, because a forced retry runs them again. Before a release raises the version, let such work end, or declare the old version 'unchanged' in migrateWork"

const SHORTER_ADVICE =
  'Return this.checkpoint() after fewer calls, or split a step into several. Or make the writes with ref.send, or give replay: false to a read whose answer may differ in a rerun'

/** A limit that a trail has passed. `why` completes the sentence "It cannot run again, because …". */
export interface Overflow {
  readonly why: string
  readonly advice: string
}

export const tooManyCalls = (mostCalls: number): Overflow => ({
  why: `it has made more than ${mostCalls} calls`,
  advice: SHORTER_ADVICE,
})

export const tooManyBytes = (mostBytes: number): Overflow => ({
  why: `the results of its calls do not fit into the ${Math.floor(mostBytes / 2 ** 20)} MiB that the large trails of its peer share`,
  advice: `${SHORTER_ADVICE}. The room for trails grows with the peer's memoryBytes, up to 2 GiB`,
})

/** [full-trail-refuses-writes] */
export const couldNotRunAgain = (trail: FailedTrail, { why, advice }: Overflow): MeshError =>
  new MeshError(
    'AMBIGUOUS_RERUN',
    `${trail.store.title} could not run again after a crash, because ${why}. So this write is not made.${halfDone(trail)} ${advice}`,
    { executed: 'no' },
  )

/** The `why` of {@link cannotRunAgain} for [outdated-answer-fails-rerun]. */
export const outdatedAnswer = (type: string, version: number): string =>
  `${OUTDATED} ${version} of ${type}, and may mean something else now`

/** `why`: from the line `unrepeatable` [unstored-input-forbids-rerun], or from {@link outdatedAnswer}. */
export const cannotRunAgain = (trail: FailedTrail, why: string): MeshError =>
  ambiguous(
    trail,
    `cannot run again, because ${why}`,
    why.startsWith(OUTDATED) ? OUTDATED_ADVICE : UNREPEATABLE_ADVICE,
  )

/** The warning for a rerun that waits for its stored request with the title `missing` (trail-standstill.ts). */
export const standsStill = (
  { store }: FailedTrail,
  missing: string,
  waitedMs: number,
  leftMs: number,
): string =>
  `${store.title} runs again, and has waited ${Math.round(waitedMs / 1000)} s for its own call of ${missing}, which its first run made next. Its other calls wait for that one, for up to ${Math.ceil(leftMs / 1000)} s more. If the call does not come, the rerun fails with AMBIGUOUS_RERUN`

/** The rerun has not made the `stored` request. `held`: the requests that it has made instead [rerun-follows-trail]. */
export function rerunDiffers(
  trail: FailedTrail,
  stored: ComparedRequest,
  held: readonly ComparedRequest[],
): MeshError {
  const { title, args, version } = stored
  const made = held.find((request) => request.title === title) ?? held[0]
  if (made?.title === title && made.version !== version) {
    const how = `cannot run again, because it has called ${title} with another version of that class`
    return ambiguous(
      trail,
      how,
      'Let running calls end before a release changes what a method takes or returns',
    )
  }
  const differing = made?.title === title ? differingDetails(stored.details, made.details) : []
  if (differing.length > 0) {
    const how = `has run again, but its call of ${title} differs from that of its first run in ${differing.join(' and ')}`
    return ambiguous(trail, how, MISMATCH_ADVICE)
  }
  const first = shown(title, args, made?.title === title ? made.args : undefined)
  const now = made ? `calls ${shown(made.title, made.args, made.title === title ? args : undefined)}` : 'ends'
  return ambiguous(trail, `has run again, but ${now} where its first run called ${first}`, MISMATCH_ADVICE)
}

const ambiguous = (trail: FailedTrail, how: string, advice: string): MeshError =>
  new MeshError(
    'AMBIGUOUS_RERUN',
    `${trail.store.title} ${trail.store.lines.some(isKept) ? 'is retried after a throw' : 'was interrupted'}, and ${how}.${halfDone(trail)} ${advice}`,
  )

const halfDone = ({ effects }: FailedTrail): string =>
  effects === undefined ? '' : ` It may be half done, so check the effect of ${effects}.`

/** A request for an error. Arguments may be secrets, so only those are shown in which it differs from `other`. */
function shown(title: string, args: Uint8Array, other: Uint8Array | undefined): string {
  const own = argumentsIn(args)
  const others = other && argumentsIn(other)
  if (own === undefined || others === undefined) return `${title}(${own?.length === 0 ? '' : '…'})`
  const each = own.map((value, n) =>
    isDeepStrictEqual(encode(value), encode(others[n])) // To Node's comparison, all Temporal values of a class are equal.
      ? '…'
      : inspect(value, { depth: 1, breakLength: Infinity, maxStringLength: 40 }),
  )
  return `${title}(${each.join(', ')})`
}

/** Undefined if the fingerprint is a hash. */
function argumentsIn(args: Uint8Array): readonly unknown[] | undefined {
  const value = args.length === 0 ? [] : decodeUser(args, (referent) => new Reference(referent))
  return Array.isArray(value) ? value : undefined
}
