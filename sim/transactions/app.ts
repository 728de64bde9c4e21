// The app of the runs: lists, to which transactions append. Its second release stores them in another shape, so a prepared
// change that met a migrated state would show.

import { Actor, type ActorClasses, type AnyRef } from '../../node/api/actor.ts'
import { PublicError } from '../../node/api/errors.ts'
import { index, unique } from '../../node/api/indexes.ts'

/** What one transaction does. `tree`: each list calls the next one. `parallel`: the first calls all others at once. */
export interface Plan {
  readonly id: string
  readonly steps: readonly (readonly [action: 'append' | 'read', list: string])[]
  readonly shape: 'row' | 'tree' | 'parallel'
  /** The last list that it appends to also sends its ID here. */
  readonly tells: boolean
  readonly throws: boolean
}

export type Seen = readonly (readonly [list: string, items: readonly string[]])[]
export interface Viewed {
  readonly lists: readonly (readonly string[])[]
  readonly seats: readonly string[]
}
type Refs = (name: string) => AnyRef

export const TOLD = 'told'

/** Does the steps from `from` on, by calls. */
export async function callSteps(refs: Refs, plan: Plan, from: number): Promise<Seen> {
  const { steps, shape } = plan
  const call = async (n: number): Promise<Seen> => {
    const [action, list] = steps[n]!
    const isLast = shape !== 'tree' || n === steps.length - 1
    if (action === 'read' && isLast) return [[list, (await refs(list)['read']!()) as string[]]]
    return (await refs(list)['step']!(plan, n)) as Seen
  }
  const numbers = [...steps.keys()].slice(from, shape === 'tree' ? from + 1 : undefined)
  if (shape === 'parallel') return (await Promise.all(numbers.map(call))).flat()
  const seen: Seen[] = []
  for (const n of numbers) seen.push(await call(n))
  return seen.flat()
}

export function typesOf(version: 0 | 1, isSlow: () => Promise<void>, hasClerk: boolean): ActorClasses {
  const field = version === 0 ? 'items' : 'entries'

  class List extends Actor<Record<string, string[]>> {
    static readonly version = version
    static readonly options = {
      methods: { read: { read: true }, run: { transaction: true }, _run: { transaction: true } },
      retry: { attempts: 1 },
    }
    override state: Record<string, string[]> = { [field]: [] }

    read(): string[] {
      return this.state[field]!
    }
    append(id: string): string[] {
      const before = [...this.read()]
      this.read().push(id)
      return before
    }
    /** A plain call that waits for another list, and so can be in a deadlock with a transaction. */
    async touch(other: string): Promise<void> {
      await this.#list(other)['nothing']!()
    }
    nothing(): void {}

    async step(plan: Plan, n: number): Promise<Seen> {
      const own = this.#act(plan, n)
      await isSlow()
      return plan.shape === 'tree' ? [...own, ...(await callSteps(this.#list, plan, n + 1))] : own
    }
    async run(plan: Plan): Promise<Seen> {
      const seen = [...this.#act(plan, 0), ...(await callSteps(this.#list, plan, 1))]
      if (plan.throws) throw new PublicError('REFUSED', 'as planned')
      return seen
    }
    later(plan: Plan, how: 'alarm' | 'send'): void {
      if (how === 'alarm') this.schedule.after(30, this._run, plan)
      else void this.#list(plan.steps[0]![1]).send['run']!(plan)
    }
    async _run(plan: Plan): Promise<void> {
      await this.run(plan)
    }

    readonly #list: Refs = (name) => this.context.actor('List', name)

    #act({ id, steps, tells }: Plan, n: number): Seen {
      const [action, list] = steps[n]!
      const isLastAppend = n === steps.findLastIndex(([each]) => each === 'append')
      if (tells && isLastAppend) void this.#list(TOLD).send['append']!(id)
      return [[list, action === 'append' ? this.append(id) : [...this.read()]]]
    }
  }

  if (version === 1)
    Object.assign(List, {
      migrate: ({ items }: { items: string[] }) => ({ entries: items }),
      migrateWork: { 0: 'unchanged' },
    })

  /** Seats change hands, but each always has exactly one holder. A guest exists only while it holds one. */
  class Guest extends Actor<{ seat: string }> {
    static readonly options = {
      methods: { seat: { read: true }, sit: { creates: true }, pass: { transaction: true } },
    }
    static readonly indexes = { seat: unique((state: { seat: string }) => state.seat) }
    override state = { seat: '' }

    seat(): string {
      return this.state.seat
    }
    sit(seat: string): string {
      const before = this.state.seat
      this.state.seat = seat
      return before
    }
    /** Swaps with the other guest, or leaves if that one is new. */
    async pass(to: string): Promise<void> {
      this.state.seat = (await this.context.actor('Guest', to)['sit']!(this.state.seat)) as string
      if (this.state.seat === '') this.context.deleteSelf()
    }
  }

  /** Its number is the count of the tickets that its queue had before. So the numbers of a queue have no gaps and no repeats. */
  class Ticket extends Actor<{ queue: string; number: number; side: number }> {
    static readonly options = { methods: { draw: { transaction: true } } }
    static readonly indexes = {
      number: index(({ queue, number }: Ticket['state']) => ({ key: [queue, number] })),
      side: index(({ side }: Ticket['state']) => ({ key: [side] })),
    }
    override state = { queue: '', number: 0, side: 0 }

    async draw(queue: string): Promise<void> {
      if (this.state.queue !== '') return
      const number = await this.context.index('Ticket', 'number').count({ prefix: [queue] })
      await isSlow()
      this.state = { queue, number, side: 0 }
    }
    /** A plain call, which moves a row from one range to another. */
    turn(): void {
      this.state.side = 1 - this.state.side
    }
  }

  /** A primary that only some releases have. */
  class Clerk extends Actor {
    static readonly options = { methods: { run: { transaction: true } } }
    async run(plan: Plan): Promise<Seen> {
      const seen = await callSteps((name) => this.context.actor('List', name), plan, 0)
      if (plan.throws) throw new PublicError('REFUSED', 'as planned')
      return seen
    }
  }

  /** A live query with each kind of input. */
  class View extends Actor {
    static readonly options = { methods: { all: { read: true }, items: { read: true } } }
    async all([called, nested, ...stored]: readonly string[]): Promise<Viewed> {
      const { actor, index, states } = this.context
      const { rows } = await index(Guest, 'seat').page()
      const lists = [
        await actor('List', called!)['read']!(),
        await actor('View', 'inner')['items']!(nested),
        ...(await states('List', stored)).map((state) => Object.values(state ?? {}).flat()),
      ]
      return { lists: lists as string[][], seats: rows.map(({ key }) => key as string) }
    }
    async items(list: string): Promise<unknown> {
      return this.context.actor('List', list)['read']!()
    }
  }

  return { List, Guest, Ticket, View, ...(hasClerk && { Clerk }) }
}
