// A suspect is a call that may have crashed its last host. It is registered for a poison check before it runs
// (poison-checks.ts), so that a call that keeps crashing hosts is quarantined.
//
// - [client-repeat-is-suspect] A gateway can end together with the host, and the next one knows nothing of that. So calls
//   with a key, and up to 100 watches at a time, are suspects until a shard that has crashed runs steadily.
// - [suspicion-only-delays] The refusal of quarantined work is final only if that work is proven poison. Otherwise a send
//   or an alarm comes again, as the same call.
//
// Reads run beside the other calls of their actor. So a slow call may be there each time that yet another one ends their worker.
//
// - [blamed-call-runs-alone] In a worker, a call that was blamed waits for the running calls, and later calls wait for the blamed
//   one. If the worker is lost while that call has company, the call is not blamed again.
// - [solitude-has-an-end] A call may hang, or wait for a later one. So both waits end after a time, which grows with each shared
//   loss. A call that has used up its time lets the others go first after the loss.

import type { ActorClass } from '../../../api/actor.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { NO_LIMIT_MS, Signal, sleep } from '../../../ports/timing.ts'
import type { Answer, CallFrame, Reply } from '../../messages/frames.ts'
import { toFrame } from '../../messages/remote-error.ts'
import { type ActorEntry, isStandIn } from '../../type/actor-entry.ts'
import { COMPUTES, isReserved } from '../../type/reserved.ts'
import { type EndPoisonCheck, type PoisonChecks, quarantinedError, workOf } from './poison-checks.ts'

interface SuspectServices {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly poisonChecks: PoisonChecks
  readonly warn: (about: ActorEntry, text: string, error: unknown) => void
}

interface SuspectedActor {
  readonly entry: ActorEntry
  readonly info: { readonly name: string; readonly type: ActorClass }
  readonly services: SuspectServices
}

/** What a poison check needs of a pending call. */
interface SuspectCall {
  readonly frame: CallFrame
  endPoisonCheck?: EndPoisonCheck | undefined
  awaitsSolitude?: boolean
}

/** The most suspects in one registration: enough to save registry commits, and few enough to find the culprit after a crash. */
const MAX_TRIED_TOGETHER = 32
/** How long a blamed call waits for others, and then others for that call. Each shared loss makes it four times as long. */
const SOLITUDE_FIRST_MS = 2000
/**
 * After this many shared losses, a call is blamed as if it were alone: longer waits would harm the callers of its actor more than
 * a quarantine, which is only a pause. That does not hold for a pool, where nobody waits for an input, and a quarantine fails it.
 */
const MOST_SHARED_LOSSES = 2
/** Enough for the retries of the other calls to arrive [solitude-has-an-end]. */
const GIVE_WAY_MS = 1000

export function isSuspect(actor: SuspectedActor, call: SuspectCall): boolean {
  if (call.endPoisonCheck !== undefined || isReserved(actor.info.name)) return false
  return (
    (!isStandIn(actor.entry) && mayBeRetry(actor.entry, actor.services, call.frame)) || isBlamed(actor, call)
  )
}

/** Whether the call may have been at a host that was lost [client-repeat-is-suspect]. */
export const mayBeRetry = (
  entry: ActorEntry,
  { mesh }: SuspectServices,
  { lost = 0, key }: CallFrame,
): boolean => lost > 0 || (key !== undefined && mesh.registry?.shards.of(entry.key)?.crashes !== undefined)

const isBlamed = ({ entry, services }: SuspectedActor, { frame }: SuspectCall): boolean =>
  services.poisonChecks.lostWith(entry, () => workOf(frame)) > 0

/** Registers a suspect while its actor starts. Returns `reply`, wrapped so that the final answer ends the poison check. */
export function expectSuspect(
  entry: ActorEntry,
  services: SuspectServices,
  frame: CallFrame,
  reply: Reply,
): Reply {
  const end = mayBeRetry(entry, services, frame)
    ? services.poisonChecks.expect(entry, () => workOf(frame))
    : undefined
  if (end === undefined) return reply
  return (answer) => {
    if (answer.kind !== 'waiting' && answer.kind !== 'running') end()
    reply(answer)
  }
}

/** Registers the call, in one batch with the suspects queued behind it. Resolves with a refusal if the call is quarantined. */
export async function registerSuspect(
  actor: SuspectedActor,
  call: SuspectCall,
  waiting: () => Iterable<SuspectCall>,
  isOver: () => boolean,
): Promise<Answer | undefined> {
  const { entry, services } = actor
  // [suspect-gives-way], except in a pool, where a refusal would fail the input.
  const isInTheWay = (): boolean => !(COMPUTES in actor.info.type) && [...waiting()].length > 0
  const tryIt = async (each: SuspectCall): Promise<void> => {
    const end = await services.poisonChecks
      .begin(entry, workOf(each.frame), { isInTheWay })
      .catch(() => undefined)
    if (isOver()) end?.()
    else if (end !== undefined) each.endPoisonCheck = end
  }
  const others = [...waiting()].slice(0, MAX_TRIED_TOGETHER)
  const together = others.filter((other) => isSuspect(actor, other) && !isBlamed(actor, other))
  if (together.length === 0 || isBlamed(actor, call)) await tryIt(call)
  else await Promise.all([call, ...together].map(tryIt))
  if (call.endPoisonCheck !== undefined || isOver()) return undefined
  const work = workOf(call.frame)
  const error = quarantinedError(entry, work)
  services.warn(entry, 'a call is quarantined', error)
  // The runs that have made the call a suspect may have written to other actors [refusal-covers-one-frame].
  const frame = { ...toFrame(error), executed: 'unknown' } as const
  const refused = { kind: 'error', error: frame, isRefusal: true } as const
  return services.poisonChecks.isProven(entry, work) ? refused : { ...refused, isPostponed: true } // [suspicion-only-delays]
}

/** The wish of a blamed call to run alone. */
interface Claim {
  readonly call: SuspectCall
  readonly limitMs: number
  /** Until when other calls wait for this one, on the monotonic clock. */
  until: number
  company: 'not begun' | 'none' | 'some'
}

/** Decides when the calls of an object in a worker may begin [blamed-call-runs-alone]. */
export class Solitude {
  readonly #actor: SuspectedActor
  /** The number of the object's methods that run. */
  readonly #running: () => number
  readonly #isOver: () => boolean
  /** Of the blamed calls that wait or run, in the order of their arrival. */
  readonly #claims = new Map<SuspectCall, Claim>()
  /** Wakes the blamed calls that wait. */
  readonly #quieter: Signal
  /** Wakes the other calls that wait. */
  readonly #freed: Signal

  constructor(actor: SuspectedActor, running: () => number, isOver: () => boolean) {
    this.#actor = actor
    this.#running = running
    this.#isOver = isOver
    this.#quieter = new Signal(actor.services.clock)
    this.#freed = new Signal(actor.services.clock)
  }

  /** Call it when a method has returned, and when the object is discarded. */
  look(): void {
    this.#quieter.raise()
    if (this.#isOver()) this.#freed.raise()
  }

  /** `run` registers the call, and runs it after {@link admit}. */
  async runSuspect(call: SuspectCall, run: () => Promise<void>): Promise<void> {
    const { entry, services } = this.#actor
    const shared = services.poisonChecks.sharedLosses(entry, () => workOf(call.frame))
    const isKnown = shared !== undefined || isBlamed(this.#actor, call)
    if (!isKnown || !this.#forgives(shared?.count ?? 0) || this.#isNested(call)) return run()
    if (services.poisonChecks.isHeldBack(entry, workOf(call.frame))) return run() // A refusal must hold nobody up.
    if (shared?.hasOverstayed) await sleep(services.clock, GIVE_WAY_MS)
    const limitMs = Math.min(NO_LIMIT_MS, SOLITUDE_FIRST_MS * 4 ** (shared?.count ?? 0))
    const claim: Claim = { call, limitMs, until: services.clock.now() + limitMs, company: 'not begun' }
    this.#claims.set(call, claim)
    try {
      await this.#awaitTurn(claim)
      await run()
    } finally {
      this.#claims.delete(call)
      this.#quieter.raise()
      this.#freed.raise()
    }
  }

  /** Undefined if the call begins now. Otherwise ask again when the promise has resolved. */
  admit(call: SuspectCall): Promise<void> | undefined {
    const now = this.#actor.services.clock.now()
    const own = this.#claims.get(call)
    if (this.#isNested(call)) return undefined
    const until = this.#claims.values().reduce((last, claim) => Math.max(last, claim.until), now)
    if (own === undefined && until > now) return this.#wait(call, this.#freed, until)
    for (const claim of this.#claims.values()) if (claim.company === 'none') claim.company = 'some'
    if (own !== undefined) own.company = this.#running() === 0 ? 'none' : 'some'
    if (own?.company === 'none') own.until = now + own.limitMs
    this.#blameOnlyIfAlone(call, own)
    return undefined
  }

  async #awaitTurn(claim: Claim): Promise<void> {
    const { clock } = this.#actor.services
    const hasTurn = (): boolean => this.#running() === 0 && this.#claims.values().next().value === claim
    while (!hasTurn() && !this.#isOver() && clock.now() < claim.until)
      await this.#wait(claim.call, this.#quieter, claim.until)
    if (hasTurn()) claim.until = clock.now() + claim.limitMs // The registration has yet to come.
  }

  async #wait(call: SuspectCall, signal: Signal, until: number): Promise<void> {
    call.awaitsSolitude = true
    await signal.wait(until - this.#actor.services.clock.now())
    call.awaitsSolitude = false
  }

  /** `claim` is also missing if the blame of the call reached this peer's registry only after its retry. */
  #blameOnlyIfAlone(call: SuspectCall, claim: Claim | undefined): void {
    const { entry, services } = this.#actor
    const { poisonChecks, clock } = services
    const end = call.endPoisonCheck
    if (end === undefined) return
    const wasBlamed = claim !== undefined || isBlamed(this.#actor, call)
    const work = workOf(call.frame)
    const count = poisonChecks.sharedLosses(entry, () => work)?.count ?? 0
    const beganAlone = claim?.company === 'none'
    call.endPoisonCheck = (isLost = false) => {
      call.endPoisonCheck = end
      const isShared = isLost && wasBlamed && claim?.company !== 'none' && this.#forgives(count)
      const hasOverstayed = beganAlone && clock.now() >= claim.until
      if (isShared) poisonChecks.setSharedLosses(entry, work, { count: count + 1, hasOverstayed })
      else if (!isLost) poisonChecks.setSharedLosses(entry, work, undefined)
      end(isLost && !isShared)
    }
  }

  #forgives(sharedLosses: number): boolean {
    return sharedLosses < MOST_SHARED_LOSSES || COMPUTES in this.#actor.info.type
  }

  /** A running method of the actor waits for such a call, which therefore counts as a part of that method. */
  #isNested({ frame }: SuspectCall): boolean {
    return frame.chain.includes(this.#actor.entry.key)
  }
}
