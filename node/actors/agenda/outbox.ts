// The outbox of one actor at one home: delivers its sends. Each is an ordinary call whose caller is the actor itself.
//
//  S1 An entry is sent only after its record is acknowledged. So every later home knows the entry under the same
//     number, and each number stands for one call.
//  S2 The caller of an entry is the actor's incarnation, whatever its boot. So a target's call table recognises
//     deliveries of former homes (guarantees G3), and keeps them while the incarnation may repeat them.
//  S3 A number counts as open in the floors until the record that removes its entry is acknowledged. So if another home
//     delivers the entry again, it gets the first answer, and never `expired`.
//  S4 Each target gets one entry at a time, in the order of their numbers. No record of the target mentions an error.
//     So after an error, the next entry waits until the failed one is removed for good. Otherwise a repetition could
//     take effect later.
//  S5 An entry is meant for one incarnation of its target. Another incarnation is another actor.

import type { AgendaChange, SendEntry } from '../../../checkpoint/records/agenda.ts'
import type { CallFloors } from '../../../checkpoint/records/call-table.ts'
import { type ActorCaller, type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { Backoff, Debounce, NO_LIMIT_MS, sleep } from '../../timing.ts'
import { DELIVERY_PAUSE_FIRST_MS, DELIVERY_PAUSE_MOST_MS, MAX_TARGETS_AT_ONCE, SETTLE_MS } from './limits.ts'
import type { OpenNumbers } from './open-numbers.ts'
import type { AgendaServices } from './services.ts'

export interface OutboxInit {
  readonly services: AgendaServices
  readonly actor: ActorKey
  readonly caller: ActorCaller
  readonly open: OpenNumbers
  /**
   * A lost home may have delivered entries up to this number, and the host of the target may have been lost with one of
   * them.
   */
  readonly deliveredUpTo: number
  /** Resolves when the record is acknowledged. Throws or rejects if the actor has ended here. */
  readonly commit: (changes: readonly AgendaChange[]) => Promise<void>
}

export class Outbox {
  readonly #init: OutboxInit
  /** Entries that may be sent, by target. If the target is in `#serving`, the first one is on its way. */
  readonly #queues = new Map<ActorKey, SendEntry[]>()
  readonly #serving = new Set<ActorKey>()
  #answered: number[] = []
  readonly #settle: Debounce
  #stopped = false

  constructor(init: OutboxInit) {
    this.#init = init
    this.#settle = new Debounce(init.services.clock, SETTLE_MS, () => void this.#commit().catch(() => {}))
  }

  /** True if nothing is on its way, and nothing has to be written. */
  get isQuiet(): boolean {
    return this.#queues.size === 0 && this.#answered.length === 0
  }

  /** Takes an entry whose record is acknowledged (S1). */
  add(entry: SendEntry): void {
    const queue = this.#queues.get(entry.target)
    if (queue === undefined) this.#queues.set(entry.target, [entry])
    else queue.push(entry)
    this.#work()
  }

  /** Returns the changes for the next record: the entries that were answered. */
  settled(): readonly AgendaChange[] {
    const answered = this.#answered
    this.#answered = []
    this.#settle.stop()
    return answered.map((n) => ['answered', n])
  }

  /** Sends nothing more. One more record can contain the answered entries. */
  stop(): void {
    if (this.#stopped) return
    this.#stopped = true
    this.#commit().catch(() => {})
  }

  #work(): void {
    for (const target of this.#queues.keys()) {
      if (this.#stopped || this.#serving.size >= MAX_TARGETS_AT_ONCE) return
      if (this.#serving.has(target)) continue
      this.#serving.add(target)
      void this.#serve(target).finally(() => {
        this.#serving.delete(target)
        if (this.#queues.get(target)?.length === 0) this.#queues.delete(target)
        this.#work()
      })
    }
  }

  /** Ends when the target's queue is empty, or when the actor has ended here. */
  async #serve(target: ActorKey): Promise<void> {
    const queue = this.#queues.get(target)!
    try {
      for (let entry = queue[0]; entry !== undefined && !this.#stopped; entry = queue[0]) {
        const error = await this.#deliver(entry)
        if (this.#stopped) break
        queue.shift() // S4
        this.#answered.push(entry.n)
        if (error === undefined) {
          this.#settle.ask()
          continue
        }
        await this.#commit() // S4
        this.#report(entry, error)
      }
    } catch {
      queue.length = 0 // the actor has ended here, and its next home has the entries
    }
  }

  /** Resolves with the error of the call, or with undefined for a result. Rejects if the actor has ended here. */
  async #deliver(entry: SendEntry): Promise<unknown> {
    const { services, actor, caller, open, deliveredUpTo } = this.#init
    const pause = new Backoff(DELIVERY_PAUSE_FIRST_MS, DELIVERY_PAUSE_MOST_MS)
    const { n, target, incarnation, method, args, init, trace } = entry
    const floors = (): CallFloors => ({ own: open.lowestTo(target), all: open.lowest() }) // S3
    const call = {
      target: services.target(target, init),
      incarnation,
      method,
      args,
      chain: [],
      identity: { id: { caller, n, path: '' }, floors }, // S2
      timeoutMs: NO_LIMIT_MS,
      retries: -1,
      signal: undefined,
      lost: n <= deliveredUpTo ? 1 : 0,
      trace,
    }
    for (;;) {
      if (this.#stopped) throw new Error(`${actor} has left this peer`)
      try {
        const { error } = await services.deliver(call, () => this.#stopped)
        return error
      } catch {
        await sleep(services.clock, pause.next()) // there was no answer, so the same number is sent again
      }
    }
  }

  async #commit(): Promise<void> {
    const changes = this.settled()
    if (changes.length > 0) await this.#init.commit(changes)
  }

  #report({ target, method }: SendEntry, error: unknown): void {
    const { services, actor } = this.#init
    const event = { from: actor, type: typeOfActor(target), name: nameOfActor(target), method, error }
    void Promise.resolve(event).then(services.sendFailed) // an error of a listener must not end the agenda
  }
}
