// Calls whose last host was lost while it had them, and which may have caused that. Each is put on record before it
// begins (trials.ts), so that a call that ends its hosts is set aside.

import { sleep } from '../../timing.ts'
import type { CallFrame, Reply } from '../messages/frames.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { isStandIn } from '../type/actor-entry.ts'
import { isReserved } from '../type/reserved.ts'
import type { WorkflowParts } from '../workflow/parts.ts'
import type { Job } from './jobs.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import { setAsideError, workOf } from './trials.ts'

/** Enough to make the commits cheap, and few enough to find the culprit if their host is lost. */
const MAX_TRIED_TOGETHER = 32
/** How often a workflow that is set aside asks whether its pause is over. */
const ASIDE_LOOK_MS = 1000

type Actor = Pick<LiveActorInit, 'entry' | 'info' | 'services'>

export function isSuspect(actor: Actor, job: Job): boolean {
  if (job.endTrial !== undefined || isReserved(actor.info.name) || isStandIn(actor.entry)) return false
  return (job.frame.lost ?? 0) > 0 || isBlamed(actor, job)
}

const isBlamed = ({ entry, services }: Actor, { frame }: Job): boolean =>
  services.trials.lostWith(entry, () => workOf(entry, frame)) > 0

/** Puts a suspect on record while it waits for its actor to start. Returns the function for its answers. */
export function expecting(
  entry: ActorEntry,
  { trials }: Actor['services'],
  frame: CallFrame,
  reply: Reply,
): Reply {
  const end = (frame.lost ?? 0) > 0 ? trials.expect(entry, () => workOf(entry, frame)) : undefined
  if (end === undefined) return reply
  return (answer) => {
    if (answer.kind !== 'waiting') end()
    reply(answer)
  }
}

/**
 * Resolves when the call is on record, or with the reason why it was set aside. Calls that wait behind it are put on
 * record with it.
 */
export async function putOnRecord(
  actor: Actor,
  job: Job,
  waiting: Iterable<Job>,
  isOver: () => boolean,
): Promise<Error | undefined> {
  const { entry, services } = actor
  const tryIt = async (each: Job): Promise<void> => {
    const end = await services.trials.begin(entry, workOf(entry, each.frame)).catch(() => undefined)
    if (isOver()) end?.()
    else if (end !== undefined) each.endTrial = end
  }
  const others = [...waiting].slice(0, MAX_TRIED_TOGETHER)
  const together = others.filter((other) => isSuspect(actor, other) && !isBlamed(actor, other))
  if (together.length === 0 || isBlamed(actor, job)) await tryIt(job)
  else await Promise.all([job, ...together].map(tryIt))
  return job.endTrial === undefined ? setAsideError(entry, workOf(entry, job.frame)) : undefined
}

/** A workflow has no caller who could count its lost hosts. So each is a suspect after its actor has lost one. */
export const workflowTrials =
  ({ entry, services: { trials, clock, warn } }: Actor): WorkflowParts['putOnTrial'] =>
  async (query, isWanted) => {
    const work = workOf(entry, query)
    if (!trials.isSuspectStart(entry, false) && trials.lostWith(entry, () => work) === 0) return undefined
    for (let looks = 0; isWanted(); looks++) {
      const end = await trials.begin(entry, work)
      if (end !== undefined) return end
      if (looks === 0) warn(entry, 'a workflow is set aside', setAsideError(entry, work))
      await sleep(clock, ASIDE_LOOK_MS)
    }
    return undefined
  }
