// The methods of rerun-work.ts. A job books two items, and returns the receipts. Its habit says how a rerun could go wrong: most
// habits read the effect of their own first call, some differ by chance, and some throw.

import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { SimPeer } from '../../testnet/in-process/mesh.ts'
import { pick } from '../app-run.ts'
import { SIM_ISOLATION } from '../sim-worker.ts'

export const BOOKKEEPER_TYPE = 'Bookkeeper'
/** Several, so that most hosts have one that is at work. */
export const CLERKS = ['ann', 'bea', 'cyd']
export const SHELVES = ['books', 'spare']
export const BOSS = 'boss'
/** The longest pause after a call, in which faults can find the method half done. */
const PAUSE_MS = 500
/** The time-out of an impatient job's call. */
const PATIENCE_MS = 400
/** More than the attempts of a send, so that a job that throws or stalls each time becomes a dead letter, and then succeeds. */
const MOST_MISHAPS = 3

export const STARTS = [
  'call',
  'key',
  'nested',
  'send',
  'send of the app',
  'alarm',
  'step',
  'below step',
] as const
/** With the same answers, these make the same calls in each run. */
const STEADY = [
  'skips what is booked',
  'passes a read on',
  'tries another shelf',
  'runs branches',
  'books through another',
  'is impatient',
  'throws before it writes',
  'throws after a key',
  'throws after a write',
] as const
const ERRATIC = [
  'passes chance on',
  'passes chance with a key',
  'picks a shelf by chance',
  'leaves a call out by chance',
  'runs branches that ask alike',
] as const
export const HABITS = [...STEADY, ...ERRATIC]

export interface Plan {
  readonly job: number
  readonly clerk: string
  readonly start: (typeof STARTS)[number]
  readonly habit: (typeof HABITS)[number]
  /** The method takes a checkpoint between its two items. */
  readonly hasCheckpoint: boolean
}

/** A line in the books of a shelf, and also its receipt. */
export type Booking = readonly [item: string, shelf: string, line: number, detail: number]

export interface Books {
  bookings: Booking[]
  /** A clerk's own record of each job that it has finished. */
  finished: [job: number, receipts: Booking[]][]
}

/** What the jobs tell the outside, past the mesh. */
export interface JobWitness {
  random(): number
  /** A run is about to book `item`. */
  begins(item: string): void
  booked(plan: Plan, peer: SimPeer): void
  /** A run has ended, perhaps with `error`. */
  ended(plan: Plan, peer: SimPeer, error?: unknown): void
  /** Counts the job's planned throws and stalls, from 1. */
  nextMishap(plan: Plan): number
}

export const itemsOf = ({ job }: Plan): string[] => [`${job}a`, `${job}b`]
export const isErratic = ({ habit }: Plan): boolean => ERRATIC.some((each) => each === habit)

/** The class for one process. */
export function bookkeeperOn(peer: SimPeer, witness: JobWitness, isIsolated: boolean) {
  const { random } = witness
  const pause = (): Promise<void> => sleep(peer.clock, random() * PAUSE_MS)
  const hasMishap = (plan: Plan): boolean => witness.nextMishap(plan) <= 1 + (plan.job % MOST_MISHAPS)
  const mayThrow = (plan: Plan): void => {
    if (hasMishap(plan)) throw new Error('boom')
  }
  const witnessed = async <Result>(plan: Plan, run: Promise<Result>): Promise<Result> => {
    try {
      const result = await run
      witness.ended(plan, peer)
      return result
    } catch (error) {
      witness.ended(plan, peer, error)
      throw error
    }
  }

  return class Bookkeeper extends Actor<Books> {
    static readonly options: ActorOptions = {
      methods: { has: { read: true }, count: { read: true } },
      retry: { attempts: 2, delayMs: 200 },
      ...(isIsolated && { isolation: SIM_ISOLATION }),
    }
    override state: Books = { bookings: [], finished: [] }

    // The boss

    async delegate(plan: Plan): Promise<Booking[] | undefined> {
      const clerk = this.context.actor(Bookkeeper, plan.clerk)
      if (plan.start === 'nested') return witnessed(plan, clerk.work(plan))
      if (plan.start === 'send') await clerk.send.work(plan)
      else this.workflows.start(`${plan.job}`, this._delegating, plan)
      return undefined
    }
    async _delegating(flow: Workflow, plan: Plan): Promise<void> {
      await flow.step('delegate', () => this.context.actor(Bookkeeper, plan.clerk).work(plan))
    }

    // A clerk

    prepare(plan: Plan): void {
      if (plan.start === 'alarm') this.schedule.after(0, this.work, plan)
      else this.workflows.start(`${plan.job}`, this._working, plan)
    }
    async _working(flow: Workflow, plan: Plan): Promise<void> {
      const receipts = await flow.step('book', () => witnessed(plan, this.#bookAll(plan, itemsOf(plan))))
      await flow.turn('finish', () => void this.state.finished.push([plan.job, receipts]))
    }
    /** `earlier`: the receipts from before the checkpoint. */
    async work(plan: Plan, earlier?: Booking[]): Promise<Booking[]> {
      const all = itemsOf(plan)
      const items = plan.hasCheckpoint ? [all[earlier ? 1 : 0]!] : all
      const receipts = [...(earlier ?? []), ...(await witnessed(plan, this.#bookAll(plan, items)))]
      if (plan.hasCheckpoint && !earlier) return this.checkpoint(plan, receipts)
      this.state.finished.push([plan.job, receipts])
      return receipts
    }

    async #bookAll(plan: Plan, items: readonly string[]): Promise<Booking[]> {
      const bookOne = async (item: string): Promise<Booking[]> => {
        witness.begins(item)
        const receipt = await this.#book(plan, item)
        witness.booked(plan, peer)
        await pause()
        return receipt ? [receipt] : []
      }
      if (plan.habit.startsWith('runs branches')) return (await Promise.all(items.map(bookOne))).flat()
      const receipts: Booking[] = []
      for (const item of items) receipts.push(...(await bookOne(item)))
      return receipts
    }

    async #book(plan: Plan, item: string): Promise<Booking | undefined> {
      const books = this.context.actor(Bookkeeper, 'books')
      const spare = this.context.actor(Bookkeeper, 'spare')
      const keyed = books.with({ idempotencyKey: item })
      const chance = Math.floor(random() * 3)
      const isLast = item.endsWith('b')
      switch (plan.habit) {
        case 'skips what is booked':
          return (await books.has(item)) ? undefined : books.book(item, 0)
        case 'passes a read on':
          return books.book(item, await books.count())
        case 'tries another shelf':
          return (await books.bookIfEven(item, isLast).catch(unlessOdd)) ?? spare.book(item, 0)
        case 'runs branches':
        case 'runs branches that ask alike': {
          await pause()
          // A trail cannot tell equal requests apart, so a rerun in another order gives each branch the other's answer.
          const count = await books.count(plan.habit === 'runs branches' ? item : '')
          await pause()
          return (isLast ? spare : books).book(item, count)
        }
        case 'books through another':
          return spare.passOn(item)
        case 'passes chance with a key':
          return keyed.book(item, chance)
        case 'is impatient':
          return isLast ? spare.with({ timeoutMs: PATIENCE_MS }).bookSlowly(plan, item) : books.book(item, 0)
        case 'throws before it writes':
          if (!isLast) mayThrow(plan)
          return books.book(item, 0)
        case 'throws after a key':
        case 'throws after a write': {
          const receipt = await (plan.habit === 'throws after a key' ? keyed : books).book(item, 0)
          if (isLast) mayThrow(plan)
          return receipt
        }
        case 'passes chance on':
          return books.book(item, chance)
        case 'picks a shelf by chance':
          return this.context.actor(Bookkeeper, pick(random, SHELVES)).book(item, 0)
        case 'leaves a call out by chance':
          return chance === 0 ? undefined : books.book(item, 0)
      }
    }

    // A shelf

    book(item: string, detail: number): Booking {
      const booking = [item, this.context.name, this.state.bookings.length, detail] as const
      this.state.bookings.push(booking)
      return booking
    }
    /** A second execution can have another outcome than the first, which has changed nothing. */
    bookIfEven(item: string, throws: boolean): Booking | undefined {
      if (this.state.bookings.length % 2 === 0) return this.book(item, 0)
      if (throws) throw new Error('odd')
      return undefined
    }
    async bookSlowly(plan: Plan, item: string): Promise<Booking> {
      if (hasMishap(plan)) await sleep(peer.clock, 2 * PATIENCE_MS)
      this.context.signal.throwIfAborted()
      return this.book(item, 0)
    }
    async passOn(item: string): Promise<Booking> {
      const books = this.context.actor(Bookkeeper, 'books')
      const receipt = await books.book(item, await books.count())
      await pause()
      return receipt
    }
    has(item: string): boolean {
      return this.state.bookings.some(([booked]) => booked === item)
    }
    count(_asker?: string): number {
      return this.state.bookings.length
    }
    /** Not declared as a read, so that the actor wakes, and its task queue can be seen. */
    all(): Books {
      return this.state
    }
  }
}

function unlessOdd(error: Error): undefined {
  if (error.message !== 'odd') throw error
}
