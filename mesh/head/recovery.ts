// Recovery of one lost boot by the head (docs/internals/protocol.md). It seals each open journal of the boot at a
// majority of the replicas, repairs them up to the longest sealed length, and then commits the result as one registry
// command. journal-recovery.ts does this for one journal.

import type { Env } from '../env.ts'
import type { BootId, LogKey, PeerId } from '../ids.ts'
import type { Force, LogMessage } from '../messages.ts'
import type { JournalEnd, JournalEntry } from '../registry/types.ts'
import { JournalRecovery } from './journal-recovery.ts'

/** The status of a running recovery, for operators. */
export interface WaitingRecovery {
  /** In words; empty if it waits for nothing. */
  readonly waitingFor: string
  /** Some replicas have been missing for a while. They must return, or an operator must accept the loss. */
  readonly lacksReplicas: boolean
}

export class Recovery implements WaitingRecovery {
  readonly boot: BootId
  readonly #env: Env
  readonly #term: number
  readonly #journals: Map<LogKey, JournalRecovery>
  readonly lossAccepted: boolean
  #force: Force
  #askedAt = Number.NEGATIVE_INFINITY

  constructor(
    env: Env,
    init: {
      boot: BootId
      term: number
      journals: readonly JournalEntry[]
      force: Force
      lossAccepted: boolean
      waitingSince: number
    },
  ) {
    this.#env = env
    this.boot = init.boot
    this.lossAccepted = init.lossAccepted
    this.#term = init.term
    this.#force = init.force
    this.#journals = new Map(
      init.journals.map((journal) => [
        journal.key,
        new JournalRecovery(env, journal, init.lossAccepted, init.waitingSince),
      ]),
    )
    this.#ask()
  }

  /** Whether this is the recovery of exactly these journals. */
  isOf(journals: readonly JournalEntry[], lossAccepted: boolean): boolean {
    return (
      this.lossAccepted === lossAccepted &&
      this.#journals.size === journals.length &&
      journals.every(({ key }) => this.#journals.has(key))
    )
  }

  /** There is new proof that the boot is dead. */
  force(force: Force): void {
    if (this.#force === 'none') this.#force = force
  }

  /** The ends of the journals, once each is sealed and repaired. */
  get result(): Readonly<Record<LogKey, JournalEnd>> | undefined {
    const journals: Record<LogKey, JournalEnd> = {}
    for (const [key, { end }] of this.#journals) {
      if (!end) return undefined
      journals[key] = end
    }
    return journals
  }

  /** The ends of the other journals, if some are stuck and none is still under way [class-recovers-alone]. */
  get partialResult(): Record<LogKey, JournalEnd> | undefined {
    const unended = [...this.#journals.values()].filter(({ end }) => !end)
    if (unended.length === 0 || this.lossAccepted || !unended.every(({ isStuck }) => isStuck))
      return undefined
    return Object.fromEntries([...this.#journals].flatMap(([key, { end }]) => (end ? [[key, end]] : [])))
  }

  /** What this recovery still waits for, in words. */
  get waitingFor(): string {
    return [...this.#journals.values()].flatMap(({ waitingFor }) => waitingFor || []).join('; ')
  }

  /** Enough replicas of every journal have answered, so no acknowledged record is lost. */
  get isSealed(): boolean {
    return [...this.#journals.values()].every(({ isSealed }) => isSealed)
  }

  /** Some replicas have been missing for a while. */
  get lacksReplicas(): boolean {
    return [...this.#journals.values()].some(({ lacksReplicas }) => lacksReplicas)
  }

  handle(from: PeerId, message: LogMessage): void {
    const journal = this.#journals.get(message.log)
    if (!journal) return
    if (message.kind === 'held') journal.held(from, message)
    else if (message.kind === 'sealed' && journal.sealed(from, message)) this.#ask()
  }

  tick(): void {
    for (const journal of this.#journals.values()) journal.tick()
    if (this.#env.now - this.#askedAt >= this.#env.settings.resendMs) this.#ask()
  }

  reconnected(): void {
    this.#ask()
  }

  #ask(): void {
    this.#askedAt = this.#env.now
    for (const journal of this.#journals.values()) journal.ask(this.#term, this.#force)
  }
}
