// Whether an actor takes a new call. Two things can refuse one: the host's backlog, if it is full or the call would wait too long,
// and the actor's own `mailboxLimit`. In a full mailbox, a caller with many calls gives way to one with few (mailbox.ts).
//
// - [unchecked-may-have-run] An unchecked call may be the retry of one that was executed. So its refusal does not say
//   that it was not.
// - [users-take-turns] In the mailbox, each `keyOwner` of an app is a caller of its own. Otherwise one user's calls would
//   hold up all users of that gateway.

import { ownerIn } from '../../../../checkpoint/records/key-table.ts'
import { typeOfActor } from '../../../../mesh/ids.ts'
import { MeshError } from '../../../api/errors.ts'
import { weightOfCall } from '../../../limits/runtime-limits.ts'
import { QueuePatience } from '../../call/window.ts'
import { type Answer, type CallFrame, refusal } from '../../messages/frames.ts'
import { overloadedAnswer } from '../shared/backlog.ts'
import { isSend } from '../shared/callers.ts'
import type { HostServices } from '../shared/services.ts'
import type { MethodCall, PendingCall } from './call.ts'
import type { Mailbox } from './mailbox.ts'

/** The `keyOwner` of an app's call. Empty for nested calls, which have to keep their order whoever owns them. */
const userOf = ({ chain, key, owner = '' }: CallFrame): string =>
  chain.length > 0 ? '' : key ? ownerIn(key.name) : owner

/**
 * The mailbox's name for the caller. Each user of a gateway counts as a caller [users-take-turns]. The reads and writes of a
 * method have IDs of different callers, so they go by their actor, and keep their order.
 */
export const callerOf = (frame: CallFrame): string => frame.chain.at(-1) ?? userOf(frame) + frame.id.caller

/** With this many callers in the mailbox, a new user's call waits about as long as the first call in line has waited. */
const CROWD = 100

/** What admission needs of `PendingCalls`. */
interface AdmittedCalls {
  readonly services: Pick<HostServices, 'clock' | 'limits' | 'backlog'>
  readonly owner: { readonly hasObject: boolean }
  readonly size: number
  readonly first: MethodCall | undefined
  readonly computedAt: number
  isHeldByComputation(): boolean
  answer(call: PendingCall, answer: Answer): void
  noteRefused(frame: CallFrame): void
}

export class Admission {
  readonly #pending: AdmittedCalls
  readonly #mailbox: Mailbox<MethodCall>
  readonly #patience = new QueuePatience()
  /** Made once: thousands of calls may be refused in one round of the event loop, and an error costs more than a call. */
  #fullAnswer: Answer | undefined

  constructor(pending: AdmittedCalls, mailbox: Mailbox<MethodCall>) {
    this.#pending = pending
    this.#mailbox = mailbox
  }

  /** Makes room for a new call, or returns its refusal. */
  admit(frame: CallFrame): Answer | undefined {
    const { backlog } = this.#pending.services
    // An actor without calls may exceed the limit, so that actors that hang cannot shut out idle ones [bounded-backlog].
    const isFull =
      this.#pending.size > 0
        ? backlog.isFullAt(frame.actor, weightOfCall(frame.args))
        : backlog.isFullFor(frame.args.length)
    if (isSend(frame.id)) {
      if (isFull) return { kind: 'retry', why: 'its host is overloaded' }
    } else {
      // A wait for the actor's start is no overload, and `report` tells the callers its reason.
      const first = this.#pending.owner.hasObject ? this.#firstBefore(frame) : undefined
      if (isFull || backlog.isBehind(frame, first && this.#lateSince(first, frame), this.#patience))
        return overloadedAnswer()
    }
    return this.#makeRoom(frame) ? undefined : this.#full(frame)
  }

  /** The queued call whose wait so far predicts how long `frame` would wait. */
  #firstBefore(frame: CallFrame): MethodCall | undefined {
    const isInCrowd = this.#mailbox.callers >= CROWD && userOf(frame) !== ''
    return this.#mailbox.firstOf(callerOf(frame)) ?? (isInCrowd ? this.#pending.first : undefined)
  }

  /** A new call without a time-out would wait for computations, so the time that `first` has spent behind them is no overload. */
  #lateSince(first: PendingCall, { isTimed }: CallFrame): number {
    if (isTimed) return first.arrivedAt
    return this.#pending.isHeldByComputation()
      ? this.#pending.services.clock.now()
      : Math.max(first.arrivedAt, this.#pending.computedAt)
  }

  /** Without an object, the call may be the retry of one that has run, so its error says `unknown` [unchecked-may-have-run]. */
  ifUnchecked(refused: Answer): Answer {
    if (this.#pending.owner.hasObject || refused.kind !== 'error') return refused
    return { ...refused, error: { ...refused.error, executed: 'unknown' } }
  }

  #makeRoom(frame: CallFrame): boolean {
    // A send behind another send can wait at its sender, so it leaves half of the mailbox to calls, which would fail.
    if (frame.after !== undefined && isSend(frame.id))
      return this.#pending.size < this.#pending.services.limits.mailboxLimit / 2
    if (this.#pending.size < this.#pending.services.limits.mailboxLimit) return true
    // A read that a reader has begun stays, because a refusal tells the caller that the method has not run.
    const giving = this.#mailbox.giveWay(callerOf(frame), (call) => call.begun !== undefined)
    if (giving === undefined) return false
    this.#pending.noteRefused(giving.frame)
    this.#pending.answer(giving, this.ifUnchecked(this.#full(giving.frame)))
    return true
  }

  /** A send gets a temporary refusal, because it can wait until there is room. */
  #full({ id, actor }: CallFrame): Answer {
    if (isSend(id)) return { kind: 'retry', why: 'its mailbox is full' }
    const message = `${typeOfActor(actor)} has ${this.#pending.services.limits.mailboxLimit} waiting calls, which is its limit. Call it less often, or wait for answers`
    this.#fullAnswer ??= refusal(new MeshError('MAILBOX_FULL', message))
    return this.#fullAnswer
  }
}
