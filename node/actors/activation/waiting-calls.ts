// Calls that wait until an actor's object is ready. They are limited and take turns as in a mailbox (mailbox.ts), and
// each waits as long as its caller does.

import type { ActorKey } from '../../../mesh/ids.ts'
import { MailboxFullError } from '../../api/errors.ts'
import type { Waits } from '../call/waits.ts'
import type { Answer, CallFrame, CancelFrame, Reply } from '../messages/frames.ts'
import { refusal } from '../messages/frames.ts'
import { type Activity, waitingOf } from './activity.ts'
import { isSend } from './callers.ts'
import { Mailbox } from './mailbox.ts'

export interface WaitingCall {
  readonly frame: CallFrame
  readonly reply: Reply
  readonly arrivedAt: number
}

export class WaitingCalls {
  readonly #waiting = new Mailbox<WaitingCall>()
  /** A send can wait for days, and is sent again every few seconds. Its copies must not fill the mailbox. */
  #byToken: Map<string, WaitingCall> | undefined
  readonly #actor: ActorKey
  readonly #limit: number
  #problem = ''
  #arrived: () => void = () => {}
  /** The calls that the latest hook waits for, while these calls wait for the hook. */
  hook: Waits | undefined

  constructor(actor: ActorKey, limit: number) {
    this.#actor = actor
    this.#limit = limit
  }

  get size(): number {
    return this.#waiting.size
  }

  /** Why the object is not ready; empty if nothing is wrong. */
  get problem(): string {
    return this.#problem
  }

  /** Tells all callers why they wait, also those that come later. Empty: nothing is wrong any more. */
  report(problem: string): void {
    if (problem === this.#problem) return
    this.#problem = problem
    if (problem !== '') for (const { reply } of this.#waiting) reply({ kind: 'waiting', why: problem })
  }

  /** Resolves when the next call arrives, or when all are taken out. */
  arrival(): Promise<void> {
    return new Promise((resolve) => {
      this.#arrived = resolve
    })
  }

  activity(now: number): Activity {
    return { ...waitingOf(this.#waiting, now), saving: 0, savingMs: 0, running: [], isStarting: true }
  }

  /** False if there was no room. Then the call has been answered. */
  add(call: WaitingCall): boolean {
    if (!this.has(call.frame.token) && !this.#push(call)) return false
    if (this.#problem !== '') call.reply({ kind: 'waiting', why: this.#problem })
    return true
  }

  #push(call: WaitingCall): boolean {
    const { id, token } = call.frame
    this.#byToken ??= new Map()
    // A repair gets in although the calls of a broken actor have filled the mailbox. It leaves again within moments.
    if (this.#waiting.size >= this.#limit && call.frame.system !== true) {
      const giving = this.#waiting.giveWay(id.caller)
      this.#refuse(giving ?? call)
      if (giving === undefined) return false
      this.#byToken.delete(giving.frame.token)
    }
    this.#waiting.push(id.caller, call)
    this.#byToken.set(token, call)
    this.#arrived()
    return true
  }

  /** Takes the call out. Undefined if it does not wait here. */
  take(token: string): WaitingCall | undefined {
    const call = this.#byToken?.get(token)
    this.#byToken?.delete(token)
    if (call !== undefined) this.#waiting.remove(call.frame.id.caller, call)
    return call
  }

  cancel({ token }: CancelFrame): void {
    this.take(token)
  }

  /** False if the call does not wait here. */
  refuse({ token }: Pick<CancelFrame, 'token'>, answer: Answer): boolean {
    const call = this.take(token)
    call?.reply(answer)
    return call !== undefined
  }

  has(token: string): boolean {
    return this.#byToken?.has(token) === true
  }

  takeAll(): readonly WaitingCall[] {
    this.#arrived()
    this.#byToken = undefined
    return this.#waiting.takeAll()
  }

  #refuse({ frame, reply }: WaitingCall): void {
    const message = `${this.#actor} is not ready and has ${this.#limit} waiting calls, which is its limit. Wait for answers`
    reply(isSend(frame.id) ? { kind: 'retry', why: message } : refusal(new MailboxFullError(message)))
  }
}
