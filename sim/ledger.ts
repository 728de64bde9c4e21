// Actors that record all their calls, so that every answer shows what the actor had seen by then. history.ts compares
// these answers.

import { hash } from 'node:crypto'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions, Durability } from '../node/api/actor-options.ts'

/** `life` identifies the incarnation: the epoch of its creation. Seeds also distinguish those of one epoch (lives.ts). */
export interface LedgerState {
  life: number
  tokens: string[]
}
/** The `life` in the answer to a read of a ledger that does not exist. */
export const ABSENT = 0
export const NOBODY: Listed = { life: ABSENT, size: 0, tokens: [] }

export interface Seen {
  readonly life: number
  readonly size: number
}
export interface Listed extends Seen {
  readonly tokens: readonly string[]
}
/** Also has the answer of another ledger, if the method called one. */
export interface Relayed extends Seen {
  readonly other: Seen
}

export interface Tried extends Seen {
  readonly isAdded: boolean
}

export class Ledger extends Actor<LedgerState> {
  static readonly options: ActorOptions = {
    methods: { all: { read: true }, watch: { read: true }, addAndSave: { durability: 'synced' } },
    retry: { attempts: 2, delayMs: 200 },
  }
  override state: LedgerState = { life: 0, tokens: [] }
  constructor() {
    super()
    this.state.life = this.context.epoch
  }

  add(token: string): Seen {
    this.state.tokens.push(token)
    return this.#seen()
  }
  /** Always durable, even if the type's other answers can be lost. */
  addAndSave(token: string): Seen {
    return this.add(token)
  }
  all(): Listed {
    return { ...this.#seen(), tokens: [...this.state.tokens] }
  }
  /** A read that waits for its turn, because it has no `read: true`. */
  size(): Seen {
    return this.#seen()
  }
  addThenThrow(token: string): never {
    this.state.tokens.push(token)
    throw Object.assign(new Error('boom'), { life: this.state.life, size: this.state.tokens.length - 1 })
  }
  /** Does nothing, and returns false, if the other token is missing. */
  addAfter(token: string, other: string): boolean {
    const may = this.state.tokens.includes(other)
    if (may) this.state.tokens.push(token)
    return may
  }
  /** Changes nothing in every other state, so a second execution can have another outcome than the first. */
  addIfEven(token: string): Tried {
    const isAdded = this.state.tokens.length % 2 === 0
    return { ...(isAdded ? this.add(token) : this.#seen()), isAdded }
  }
  /** The same in another ledger. */
  async addThereIfEven(token: string, type: string, name: string): Promise<Tried> {
    return (await this.context.actor(type, name).addIfEven!(token)) as Tried
  }
  /** Writes here, then in another ledger, and here again. All of it happens once, whatever fails in between. */
  async relay(token: string, type: string, name: string): Promise<Relayed> {
    this.state.tokens.push(`${token}.a`)
    const other = (await this.context.actor(type, name).add!(`${token}.other`)) as Seen
    this.state.tokens.push(`${token}.b`)
    return { ...this.#seen(), other }
  }
  /** Reports the current state to another ledger, so that state must never be lost [output-gate]. */
  async mirror(token: string, type: string, name: string): Promise<Seen> {
    const { life, tokens } = this.state
    const base = JSON.stringify([this.context.key, life, tokens.length, brief(tokens.at(-1) ?? '')])
    return (await this.context.actor(type, name).add!(`${token} saw ${base}`)) as Seen
  }
  /** Reads another ledger from a read-only method, which runs alongside writes. */
  async watch(_token: string, type: string, name: string): Promise<Seen> {
    return (await this.context.actor(type, name).all!()) as Seen
  }
  /** Writes and keeps running for a while, so that faults happen during the call. */
  async slowly(token: string, type: string, name: string, times: number): Promise<Seen> {
    this.state.tokens.push(token)
    for (let time = 0; time < times; time++) await this.context.actor(type, name).size!()
    return this.#seen()
  }

  /** Writes here, and in another ledger by a one-way call. */
  async post(token: string, type: string, name: string): Promise<Seen> {
    this.state.tokens.push(token)
    await this.context.actor(type, name).send.add!(`${token}.sent`)
    return this.#seen()
  }
  /** The last write of this incarnation, and perhaps its last send. */
  async addAndEnd(token: string, to?: readonly [type: string, name: string]): Promise<Seen> {
    this.context.deleteSelf()
    return to ? this.post(token, ...to) : this.add(token)
  }
  async postAndThrow(token: string, type: string, name: string): Promise<never> {
    await this.context.actor(type, name).send.add!(`${token}.sent`)
    return this.addThenThrow(token)
  }
  /** Every other attempt throws. */
  addIfLucky(token: string): Seen {
    return hash('sha256', this.context.callId, 'buffer')[0]! % 2 === 0
      ? this.add(token)
      : this.addThenThrow(token)
  }
  /** Like `post` and `arm`, with work that may need a retry, or end as a dead letter. */
  async postUnsure(token: string, type: string, name: string): Promise<Seen> {
    await this.context.actor(type, name).send.addIfLucky!(`${token}.sent`)
    return this.add(token)
  }
  /** Sends several tokens, which must arrive in order although one of them may need a retry. */
  async postSeveral(token: string, type: string, name: string): Promise<Seen> {
    const { send } = this.context.actor(type, name)
    for (const [index, part] of partsOf(token).entries())
      await send[index === 3 ? 'addIfLucky' : 'add']!(part)
    return this.add(token)
  }
  armUnsure(token: string, ms: number): Seen {
    this.schedule.after(ms, this.addIfLucky, `${token}.rung`)
    return this.add(token)
  }
  /** Writes here, and again after a while. */
  arm(token: string, ms: number): Seen {
    this.state.tokens.push(token)
    this.schedule.after(ms, this.add, `${token}.rung`)
    return this.#seen()
  }
  /** Sets an alarm that writes in both ledgers. */
  armRelay(token: string, ms: number, type: string, name: string): Seen {
    this.state.tokens.push(token)
    this.schedule.after(ms, this.relay, token, type, name)
    return this.#seen()
  }
  every(id: string, ms: number): void {
    this.schedule.with({ id }).every(ms, this.add, id)
  }
  cancel(id: string): boolean {
    return this.schedule.cancel(id)
  }

  /** Calls `name`, which calls `back`. */
  async through(token: string, type: string, name: string, back: string): Promise<Relayed> {
    this.state.tokens.push(token)
    return (await this.context.actor(type, name).relay!(token, type, back)) as Relayed
  }

  #seen(): Seen {
    return { life: this.state.life, size: this.state.tokens.length }
  }
}

/** A ledger with five copies, and so with other journals than a plain one. */
export class WideLedger extends Ledger {
  static override readonly options: ActorOptions = { ...Ledger.options, replicas: 5 }
}

/** A ledger that keeps its state in its own field, which happens to have the same name. */
export class OwnLedger extends Ledger {
  getState(): LedgerState {
    return this.state
  }
  loadState(state: LedgerState): void {
    this.state = state
  }
}
export class OwnWideLedger extends WideLedger {
  getState(): LedgerState {
    return this.state
  }
  loadState(state: LedgerState): void {
    this.state = state
  }
}

/** The durability of ledgers that answer before they write. */
export const LOOSELY: Durability = { everyMs: 300, everyCalls: 4 }

/** What `postSeveral` sends. */
export const partsOf = (token: string): string[] =>
  Array.from({ length: 6 }, (_, index) => `${token}.part${index}`)

/** The token without the list of what it has seen. */
export const brief = (token: string): string => token.split(' saw ')[0]!
