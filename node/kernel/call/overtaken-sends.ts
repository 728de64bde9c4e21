// Warns of a call that overtakes a send of its own method or transaction:
//
//     await account.send.set('granted')      leaves after the return, because a throw has to take it back
//     await account.set('revoked')           leaves now, so the account ends as granted
//
// The call cannot wait for the send, which would be a deadlock. It is not refused either: `send.log(…)` before `charge(…)` is a
// correct program, and only its author knows whether the two methods commute.

import { typeOfActor } from '../../../mesh/ids.ts'
import { BoundedMap } from './cancellation.ts'
import { mayWrite } from './nested-calls.ts'
import type { CallScope } from './scope.ts'
import type { Target } from './target.ts'

/** A program has far fewer such places. The limit is for methods that are named at run time. */
const MOST_WARNINGS = 1000

export class OvertakenSends {
  readonly #warn: (text: string) => void
  readonly #warned = new BoundedMap(MOST_WARNINGS)

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** Call it when the code of `scope` calls `method`. Warns once for each sender and pair of methods. */
  noteCall(scope: CallScope, target: Target, method: string): void {
    const sent = scope.lastSendTo(target.key)
    if (sent === undefined || !mayWrite(target, method)) return
    const { origin } = scope
    const sender = origin ? `${typeOfActor(origin.actor)}.${origin.method}` : 'a transaction'
    const text = `${sender} sends ${target.type}.${sent}, and then calls ${method} of the same actor. The call takes effect first, because the send leaves only after the return. Send both, or call both. If that order is meant, write the send after the call`
    if (this.#warned.has(text)) return
    this.#warned.add(text, true)
    this.#warn(text)
  }
}
