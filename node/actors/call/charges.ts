// Tells a gateway what the calls of its users have caused, wherever and whenever that runs (ADR 0082).
//
//     gateway's peer          host of Ticket/7            host of User/eve
//     close(), payer eve ───▶ two index rows, a workflow
//                        ◀─── eve: 2.1 ms
//                             a step, an hour later ────▶ profile()
//                        ◀─── eve: 1.5 ms
//                        ◀─────────────────────────────── eve: 0.3 ms
//
// - [payer-follows-work] Calls, sends, alarms and workflows inherit the payer of the work that makes them, and store it.
//   So it outlasts sleep, moves and deployments.
// - [queued-work-is-prepaid] Work is also charged when it is queued. Otherwise any amount could be scheduled for later.
//
// A charge is sent once. One that is lost with a peer or a link is forgiven, because nothing but fairness depends on it.

import { MAX_PAYER } from '../../../checkpoint/records/seed.ts'
import { amount, flag, list, text, tuple } from '../../../checkpoint/shapes.ts'
import { BadInputError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { type MeshHandle, requestType } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import type { RuntimeEvents } from '../../ports/runtime-events.ts'
import { Debounce } from '../../ports/timing.ts'

/**
 * Processor time in a busy mesh of three, beside that of the app's code. Most of it is spent in batches, on other peers and
 * in other threads, where no clock can tell users apart. docs/performance.md compares them with the real costs.
 */
export const PRICE_MS = {
  call: 0.3,
  /** For each call in one: its lock, its vote and its commit. */
  transaction: 1.2,
  /** Of a send or an alarm. Its run then costs a call. */
  queued: 0.3,
  workflow: 2,
  workflowRecord: 0.6,
  /** For each beginning and each end of a step, a turn or a wait. */
  step: 0.3,
  /** An attempt under a limit takes two writes at the limiter. */
  slot: 4,
  row: 0.02,
  rowByte: 0.0001,
  /** Of arguments, results and changes. */
  byte: 0.00003,
} as const

/** Who pays for the running work. */
export interface Payer {
  /** As it is stored: the end of a peer's ID, and the call option `payer`. */
  readonly id: string
  readonly charge: (ms: number) => void
}

/** Characters of a peer's ID: 46 bits. */
const PEER_PART = 8
/** Small charges wait this long for others… */
const BATCH_MS = 100
/** …and a payer's sum of this size leaves at once, so that a burst is stopped while it lasts. */
const URGENT_MS = 10
/** A clock also runs while its process is paused, which must not cost a user hours. */
const MOST_MS = 1000
const ANSWER_MS = 5000

type Charge = readonly [payer: string, ms: number]

const CHARGES = requestType('charges', list(tuple<Charge>(text(MAX_PAYER), amount())), flag)

/** For a call that this peer's app makes. Throws BadInputError. */
export function payerId(mesh: MeshHandle, payer: string): string {
  const most = MAX_PAYER - PEER_PART
  if (typeof payer === 'string' && payer.length <= most && payer.isWellFormed())
    return mesh.self.slice(-PEER_PART).padStart(PEER_PART) + payer
  throw new BadInputError(
    `payer must be a text of at most ${most} whole characters: give a hash of the user's ID`,
  )
}

export class Charges {
  readonly #mesh: MeshHandle
  readonly #unsent = new Map<string, number>()
  readonly #soon: Debounce
  readonly #atOnce: Debounce

  constructor(mesh: MeshHandle, clock: Clock, events: RuntimeEvents) {
    this.#mesh = mesh
    this.#soon = new Debounce(clock, BATCH_MS, () => this.#send())
    this.#atOnce = new Debounce(clock, 0, () => this.#send())
    mesh.answer(CHARGES, (charges) => {
      events.charged?.(new Map(charges))
      return true
    })
  }

  readonly payerOf = (id: string | undefined): Payer | undefined =>
    id === undefined ? undefined : { id, charge: (ms) => this.#add(id, Math.min(ms, MOST_MS)) }

  stop(): void {
    this.#soon.stop()
    this.#atOnce.stop()
  }

  #add(id: string, ms: number): void {
    if (!(ms > 0)) return
    const sum = (this.#unsent.get(id) ?? 0) + ms
    this.#unsent.set(id, sum)
    outside(() => (sum < URGENT_MS ? this.#soon : this.#atOnce).ask())
  }

  #send(): void {
    const mesh = this.#mesh
    const peers = [mesh.self, ...mesh.members().map(({ peer }) => peer)]
    for (const [end, sums] of Map.groupBy(this.#unsent, ([id]) => id.slice(0, PEER_PART).trimStart())) {
      const peer = peers.find((each) => each.endsWith(end))
      const charges = sums.map(([id, ms]): Charge => [id.slice(PEER_PART), ms])
      if (peer !== undefined) mesh.ask(peer, CHARGES, charges, ANSWER_MS).catch(() => {})
    }
    this.#unsent.clear()
    this.stop()
  }
}
