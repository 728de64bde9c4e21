// One app for 0.1, 0.2, 0.3 and the present code. Under an old release, some of its work stops half done, and never goes on.

import { isDeepStrictEqual } from 'node:util'
import type * as Library from '../../../node/index.ts'
import type { Workflow } from '../../../node/index.ts'

export type EarlyRelease = '0.1' | '0.2' | '0.3'

/** A request to a service outside of the mesh, which would tell repeats by their keys. */
export interface Payment {
  readonly what: string
  readonly key: string
}

export const YEAR_MS = 365 * 86_400_000
/** Values that plain CBOR would change. */
export const odd = (): unknown[] => [-0, 'half \ud83d', Object.assign([1], { 3: 4 }), 2n ** 70n, new Date(5)]

/** `release`: undefined for the present code. */
export function appOf(
  { Actor, unique }: typeof Library,
  release: EarlyRelease | undefined,
  payments: Payment[],
) {
  const stall = (): Promise<void> | undefined => release && new Promise<void>(() => {})

  class Account extends Actor {
    override state = { credits: [] as string[] }
    credit(what: string): number {
      return this.state.credits.push(what)
    }
    credits(): string[] {
      return this.state.credits
    }
  }

  class Doc extends Actor {
    static version = release ? 2 : 3
    static migrate = (state: object, from: number): object => ({ ...state, from })
    static options = { idleMs: 300 }
    override state = {
      from: 0,
      list: [] as unknown[],
      map: new Map<unknown, { n: number }>(),
      set: new Set<number>(),
      stock: { tea: 1 } as Record<string, number>,
      weights: new Float64Array(),
    }
    readonly #title: unknown
    constructor(title?: unknown) {
      super()
      this.#title = title
    }
    edit(n: number): void {
      const { list, map, set, stock } = this.state
      list.splice(n % 3, n % 2, n, { n })
      if (n % 7 === 0) list.length = 1
      if (n % 5 === 0) list.push(odd())
      const known = map.get(n % 4)
      if (known) known.n += n
      else map.set(n % 4, { n })
      map.delete(n % 9)
      set.add(n % 6).delete((n + 2) % 5)
      stock[`item ${n % 3}`] = n
      delete stock['tea']
    }
    /** Large enough for a snapshot in pieces, and in several parts. */
    grow(): void {
      this.state.weights = Float64Array.from({ length: 300_000 }, (_, n) => n / 7)
      for (let n = 0; n < 3000; n++) this.state.map.set(`key ${n}`.repeat(10), { n })
    }
    view(): { title: unknown; state: Doc['state'] } {
      return { title: this.#title, state: this.state }
    }
  }

  /** Each piece of work has an order of its own, because a stalled method blocks its actor. */
  class Order extends Actor {
    static options =
      release === '0.1' ? {} : { retry: { attempts: 2, delayMs: 600_000, maxDelayMs: 600_000 } }
    override state = { isApproved: false, receipt: '', sent: 0, peer: undefined as unknown }

    #pay(what: string): void {
      const { context } = this
      payments.push({ what, key: release && release < '0.3' ? context.callId : context.idempotencyKey })
    }
    #credit(what: string): Promise<number> {
      return this.context.actor(Account, 'main').credit(what)
    }

    /** Stalls after a write to another actor. */
    async half(what: string): Promise<void> {
      await this.#credit(what)
      this.#pay(what)
      await stall()
      this.state.receipt = what
    }
    /** Stalls, and leaves no sign in the mesh that it has begun. */
    async unseen(what: string): Promise<void> {
      this.#pay(what)
      await stall()
      await this.#credit(what)
    }
    async whole(what: string, values = odd()): Promise<void> {
      await this.#credit(
        isDeepStrictEqual([...values], [...odd()]) ? what : `${what}, with changed arguments`,
      )
    }
    async refused(what: string): Promise<void> {
      this.#pay(what)
      if (release) throw new Error('the bank is closed')
      await this.#credit(what)
    }

    async post(
      target: string,
      calls: readonly [method: 'half' | 'unseen' | 'whole' | 'refused', ...unknown[]][],
    ) {
      const { send } = this.context.actor(Order, target)
      for (const [method, ...args] of calls) await Reflect.apply(send[method], send, args)
    }
    async pump(): Promise<void> {
      await this.context.actor(Account, 'pumped').send.credit(String(++this.state.sent))
    }
    plan(ms: number, method: 'half' | 'whole' | 'refused', what: string): void {
      this.schedule.with({ id: what }).after(ms, method, what)
    }
    repeat(ms: number, what: string): void {
      this.schedule.with({ id: what }).every(ms, 'half', what)
    }
    cancel(id: string): void {
      this.schedule.cancel(id)
    }
    remember(): void {
      this.state.peer = this.context.actor(Doc, 'referred', odd())
    }
    follow(): Promise<unknown> {
      return (this.state.peer as { view(): Promise<unknown> }).view()
    }
    view(): { receipt: string; sent: number; alarms: string[] } {
      const { receipt, sent } = this.state
      return { receipt, sent, alarms: this.schedule.list().map(({ id }) => id) }
    }

    ship(what: string): void {
      this.workflows.start('ship', this._ship, what)
    }
    approve(): void {
      this.state.isApproved = true
    }
    async _ship(flow: Workflow, what: string): Promise<void> {
      const receipt = await flow.step('reserve', async () => {
        await this.#credit(`${what} reserved`)
        return `${what} by ${release}`
      })
      await flow.until('approval', () => this.state.isApproved)
      const charge = async ({ key }: { readonly key: string }): Promise<void> => {
        payments.push({ what, key })
        if (release && what === 'failed workflow') throw new Error('the bank is closed')
        await this.#credit(`${what} charged`)
        await stall()
      }
      await flow.step('charge', charge, { attempts: 1 })
      await flow.turn('end', () => {
        this.state.receipt = receipt
      })
    }
  }

  /** Its work fails for good at once. */
  class Fragile extends Order {
    static override options = release === '0.1' ? {} : { retry: { attempts: 1, delayMs: 1, maxDelayMs: 1 } }
  }

  /** It has an entry of its own in each registry. */
  class Machine extends Account {
    static options = { resources: { slots: 1 } }
  }

  class User extends Actor {
    static indexes = unique && { email: unique((state: { email: string }) => state.email || undefined) }
    override state = { email: '' }
    take(email: string): void {
      this.state.email = email
    }
  }

  return { Account, Doc, Order, Fragile, Machine, User }
}

export const JOBS = { yearly: { cron: '0 0 1 1 *', timeZone: 'UTC', actor: 'Order', method: 'pump' } }
