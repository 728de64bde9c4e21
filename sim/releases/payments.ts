// The stored work of a generated release. A till orders a payment, and the bank books it some releases later. Each payment
// is worth as many euros as its ID says, so any code that gets an amount can tell whether that is in its own unit.

import { Actor, type ActorClass } from '../../node/api/actor.ts'
import type { StoredWork } from '../../node/api/migrations.ts'
import type { Schedule, ScheduledCall } from '../../node/api/schedule-types.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { UnfitWork } from '../../node/kernel/type/stored-work.ts'
import type { Model } from './model.ts'
import { type Release, unitAfter } from './release.ts'

export const WAYS = ['alarm', 'interval', 'send', 'constructor', 'workflow'] as const
export type Way = (typeof WAYS)[number]
export const TILLS = ['one', 'two']
export const BANK = 'bank'

interface Order {
  readonly id: number
  readonly way: Way
  /** On the monotonic clock of the simulation. */
  readonly dueAt: number
}

const scaled =
  (factor: number) =>
  (work: StoredWork): StoredWork => {
    work.args[1] = Math.round(work.args[1] * factor)
    for (const step of Object.keys(work.results)) work.results[step] = Math.round(work.results[step] * factor)
    return work
  }

function readable(schedule: Pick<Schedule<unknown>, 'list'>): readonly ScheduledCall[] {
  try {
    return schedule.list()
  } catch (error) {
    if (error instanceof UnfitWork) return []
    throw error
  }
}

function migrateWorkOf({ steps, laterSteps = [] }: Release): NonNullable<ActorClass['migrateWork']> {
  return Object.fromEntries([
    ...steps.map((step, from) => [from, step === 'scale' ? scaled(100) : 'unchanged']),
    ...laterSteps.map((step, n) => [steps.length + n + 1, step === 'scale' ? scaled(1 / 100) : 'unchanged']),
  ])
}

export function tillOf(release: Release, model: Model, now: () => number): ActorClass {
  const version = release.steps.length
  const unit = unitAfter(release.steps)
  const check = (who: string, { id, way }: Order, amount: number): void => {
    if (amount !== id * unit)
      model.wrong.push(`${who} of version ${version} has got ${amount} for the payment ${id} by ${way}`)
  }

  class Till extends Actor<{ booked: number[] }> {
    static readonly version = version
    static readonly options = {
      methods: { booked: { read: true } },
      retry: { attempts: 5, delayMs: 700, factor: 1 },
    }
    override state = { booked: [] as number[] }

    constructor(order?: Order, amount = 0) {
      super()
      if (order) check('the constructor', order, amount)
    }

    /** A client may ask twice. The bank would then book twice, so a till remembers its orders, too. */
    async order(order: Order): Promise<void> {
      const { id, way, dueAt } = order
      const [amount, ms] = [id * unit, Math.max(1000, dueAt - now())]
      if (this.state.booked.includes(id)) return
      this.state.booked.push(id)
      for (const { args } of readable(this.schedule)) check('the list', args[0] as Order, args[1] as number)
      if (way === 'alarm') this.schedule.after(ms, this._pay, order, amount)
      if (way === 'interval') this.schedule.with({ id: `${id}` }).every(1000, this._poll, order, amount)
      if (way === 'workflow') this.workflows.start(`${id}`, this._flow, order, amount)
      if (way === 'send') await this.context.actor('Till', `for ${id}`).send['forward']!(order, amount)
      if (way === 'constructor')
        await this.context.actor('Till', `for ${id}`, order, amount).send['forward']!(order, amount)
    }

    /** A send that is much too early becomes a dead letter. */
    async forward(order: Order, amount: number): Promise<void> {
      if (now() < order.dueAt) throw new Error('too early')
      await this._pay(order, amount)
    }

    async _poll(order: Order, amount: number): Promise<void> {
      check('an interval', order, amount)
      if (now() < order.dueAt) return
      this.schedule.cancel(`${order.id}`)
      await this._pay(order, amount)
    }

    async _flow(flow: Workflow, order: Order, amount: number): Promise<void> {
      const quoted = await flow.step('quote', () => amount)
      await flow.sleep('first', (order.dueAt - now()) / 2)
      const confirmed = await flow.turn('confirm', () => quoted)
      await flow.sleep('second', order.dueAt - now())
      for (const each of [amount, quoted]) check('a workflow', order, each)
      await flow.turn('pay', () => void this._pay(order, confirmed))
    }

    async _pay(order: Order, amount: number): Promise<void> {
      check('a till', order, amount)
      await this.context.actor('Till', BANK).send['book']!(order, amount)
    }

    book(order: Order, amount: number): void {
      check('the bank', order, amount)
      this.state.booked.push(order.id)
    }

    booked(): readonly number[] {
      return this.state.booked
    }
  }
  const convert = (from: number, to: number, state: object, args: number[]): object => {
    const [before, after] = [from, to].map((at) => unitAfter(release.steps.slice(0, at)))
    if (args[1]) args[1] = (args[1] * after!) / before!
    return state
  }
  const migrate = (state: object, from: number, args: number[]) => convert(from, version, state, args)
  const downgrade = (state: object, to: number, args: number[]) => convert(version, to, state, args)
  return Object.assign(
    Till,
    version > 0 && { migrate, downgrade },
    !release.forgetsWork && { migrateWork: migrateWorkOf(release) },
  )
}
