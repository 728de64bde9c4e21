// What an app does besides plain calls. Each story takes a while, and checks its own outcome.
// Alarms and workflows use their actors again and count on, so an effect that is repeated much later still shows.

import { setTimeout as sleep } from 'node:timers/promises'
import type { MeshNode } from '../../node/index.ts'
import { each } from '../harness/drive.ts'
import { EFFECTS, Order, Reminder, Tally } from './host.ts'

const WATCHES = 20
const IN_FLIGHT = 16

export interface StoryPlan {
  /** The longest wait in a story. */
  readonly longestMs: number
  /** Work that is this late counts as lost. Nobody looks earlier, because a look would wake the actor. */
  readonly patienceMs: number
  /** No wait goes beyond this time of `Date.now()`. */
  readonly until: number
  readonly wrong: (text: string) => void
  readonly failed: (error: unknown) => void
}

/** An actor, and how many stories it has had. */
interface Used {
  readonly name: string
  count: number
}

interface Watched extends Used {
  answered: number
  seen: number
}

export class Stories {
  readonly done = { alarms: 0, alarmsAsleep: 0, workflows: 0, watchedValues: 0, deletions: 0 }
  /** Of the alarms that were checked since somebody emptied it. */
  readonly lateMs: number[] = []
  readonly #node: MeshNode
  readonly #plan: StoryPlan
  readonly #running = new Set<Promise<void>>()
  /** Free for the next story. One whose call has failed never returns here, because its count is unknown. */
  readonly #reminders: Used[] = []
  readonly #orders: Used[] = []
  readonly #watched: Watched[] = []
  readonly #deleted = new Set<string>()
  readonly #unsubscribes: (() => void)[] = []
  #rounds = 0

  constructor(node: MeshNode, plan: StoryPlan) {
    this.#node = node
    this.#plan = plan
  }

  /** Begins one story of each kind. */
  begin(): void {
    const n = this.#rounds++
    for (const story of [this.#alarm(n), this.#workflow(n), this.#change(n), this.#deletion(n)]) {
      const running = story.catch(this.#plan.failed).finally(() => this.#running.delete(running))
      this.#running.add(running)
    }
  }

  /** Waits for all stories, and checks what they have left. */
  async finish(): Promise<void> {
    const { failed } = this.#plan
    await Promise.all(this.#running)
    for (const unsubscribe of this.#unsubscribes) unsubscribe()
    await Promise.all([
      each(this.#reminders.length, IN_FLIGHT, (n) => this.#checkReminder(this.#reminders[n]!).catch(failed)),
      each(this.#orders.length, IN_FLIGHT, (n) => this.#checkOrder(this.#orders[n]!).catch(failed)),
      this.#checkDeleted().catch(failed),
    ])
  }

  async #alarm(n: number): Promise<void> {
    const reminder = this.#reminders.shift() ?? { name: `reminder-${n}`, count: 0 }
    const waitMs = this.#drawMs()
    const at = Date.now() + waitMs
    await this.#node.actor(Reminder, reminder.name).set(at)
    reminder.count++
    await sleep(waitMs + this.#plan.patienceMs)
    const { rungAt, hasSlept, isRight } = await this.#checkReminder(reminder)
    if (!isRight) return
    if (rungAt < at) this.#plan.wrong(`${reminder.name} rang ${at - rungAt} ms early`)
    this.lateMs.push(rungAt - at)
    this.done.alarms++
    if (hasSlept) this.done.alarmsAsleep++
    this.#reminders.push(reminder)
  }

  async #checkReminder({ name, count }: Used) {
    const lookedAt = Date.now()
    const seen = await this.#node.actor(Reminder, name).read()
    if (seen.rungAt >= lookedAt) this.#plan.wrong(`${name} rang only when it was called`)
    return { ...seen, isRight: this.#expect(`rings of ${name}`, seen.count, count) }
  }

  async #workflow(n: number): Promise<void> {
    const order = this.#orders.shift() ?? { name: `order-${n}`, count: 0 }
    const waitMs = this.#drawMs()
    if (
      !this.#expect(`start of ${order.name}`, await this.#node.actor(Order, order.name).place(waitMs), true)
    )
      return
    order.count++
    await sleep(waitMs + this.#plan.patienceMs)
    if (!(await this.#checkOrder(order))) return
    this.done.workflows++
    this.#orders.push(order)
  }

  async #checkOrder({ name, count }: Used): Promise<boolean> {
    // The effects come first, because the order is still asleep then.
    const effects = await this.#node.actor(Tally, name).read()
    const ended = await this.#node.actor(Order, name).read()
    return (
      this.#expect(`ended workflows of ${name}`, ended, count) &&
      this.#expect(`effects of ${name}`, effects, EFFECTS * count)
    )
  }

  async #change(n: number): Promise<void> {
    if (n < WATCHES) this.#watch(`watched-${n}`)
    const watched = this.#watched[n % WATCHES]!
    watched.count++
    await this.#node.actor(Tally, watched.name).add()
    const least = ++watched.answered
    await sleep(this.#plan.patienceMs)
    if (watched.seen < least)
      this.#plan.wrong(`the watch of ${watched.name} stays at ${watched.seen}, below ${least}`)
  }

  #watch(name: string): void {
    const watched = { name, count: 0, answered: 0, seen: 0 }
    this.#watched.push(watched)
    const watch = this.#node.actor(Tally, name).watch.read()
    const unsubscribe = watch.subscribe(({ value, error }) => {
      if (error !== undefined) this.#plan.failed(error)
      if (value === undefined || value === watched.seen) return
      if (value < watched.seen || value > watched.count)
        this.#plan.wrong(
          `the watch of ${name} went from ${watched.seen} to ${value} after ${watched.count} changes`,
        )
      watched.seen = value
      this.done.watchedValues++
    })
    this.#unsubscribes.push(unsubscribe)
  }

  /** Each has a new name, so whatever a deletion leaves behind adds up. */
  async #deletion(n: number): Promise<void> {
    const name = `guest-${n}`
    const guest = this.#node.actor(Tally, name)
    for (const life of ['first', 'second']) {
      this.#expect(`${name} at the start of its ${life} life`, await guest.add(), 1)
      await sleep(this.#drawMs() / 2)
      this.#expect(`${name} at the end of its ${life} life`, await guest.read(), 1)
      await this.#node.deleteActor(Tally, name)
      await sleep(this.#drawMs() / 2)
      this.#expect(
        `existence of ${name} after its ${life} life`,
        await this.#node.hasActor(Tally, name),
        false,
      )
      this.done.deletions++
    }
    this.#deleted.add(name)
  }

  async #checkDeleted(): Promise<void> {
    const { actors } = await this.#node.admin.actors.list({ type: Tally, prefix: 'guest-', limit: 1000 })
    for (const { name } of actors)
      if (this.#deleted.has(name)) this.#plan.wrong(`${name} is listed after its deletion`)
  }

  /** Many short waits, and some long ones. */
  #drawMs(): number {
    const { longestMs, until } = this.#plan
    return Math.round(Math.random() ** 2 * Math.max(0, Math.min(longestMs, until - Date.now())))
  }

  #expect<Value>(what: string, seen: Value, expected: Value): boolean {
    if (seen !== expected) this.#plan.wrong(`${what}: ${seen} instead of ${expected}`)
    return seen === expected
  }
}
