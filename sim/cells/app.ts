// The app of the cells. Each scenario has a type of its own, whose actor Ada owes the bank 20 euros.
// Each version of the app counts in a unit that is ten times smaller, so the bank notices an amount that nobody has converted.

import type { ActorClass, ActorClasses, AnyRef } from '../../node/api/actor.ts'
import type { Connection } from '../../node/api/connections.ts'
import type { MeshDefinition } from '../../node/api/definition.ts'
import type { StoredWork } from '../../node/api/migrations.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import type { Library } from './library.ts'

export const DEBT = 20
export const ADA = 'shop:ada'
const BOB = 'shop:bob'
/** Alarms and sleeps outlast two actions. */
export const LATER_MS = 30 * 60_000
/** The versions are 0, 1 and 2. */
const VERSIONS = 3

export interface AppRelease {
  readonly version: number
  readonly hasPlacementKey: boolean
  readonly hasDebtors: boolean
  /** The release can use nothing that is stored: it has no `migrateWork`, its `migrate` refuses debts, and its jobs lack their methods. */
  readonly isUnfit?: true
}

/** Until the bank opens, work that would pay hangs or throws, and so stays stored. */
export class OpeningHours {
  isOpen = false
  /** The types of the workers that have begun an input since the opening. */
  readonly workers = new Set<string>()
  /** Lets a method wait on the simulator's clock. */
  readonly nap: () => Promise<void>
  readonly #opening = Promise.withResolvers<void>()
  readonly opened = this.#opening.promise

  constructor(nap: () => Promise<void>) {
    this.nap = nap
  }

  open(): void {
    this.isOpen = true
    this.#opening.resolve()
  }

  check(): void {
    if (!this.isOpen) throw new Error('the bank is closed')
  }
}

/** What a scenario says about its type. */
export interface DebtorType {
  /** The first failure of a send, an alarm or a step makes a dead letter. Otherwise it is retried for hours. */
  readonly givesUp?: true
  /** The class is the worker of a pool. */
  readonly isWorker?: true
  /** Its actors never share a host with the teller. */
  readonly isApart?: true
  /** The method that a job calls. */
  readonly job?: string
}

export const debtIn = (version: number): number => DEBT * 10 ** version

interface Owing {
  owed: number
  changes: number
  partner?: AnyRef
}

function debtorOf({ Actor }: Library, version: number, hours: OpeningHours) {
  const debt = debtIn(version)
  type Seat = { user: undefined; data: number }
  return class Debtor extends Actor<Owing, Seat> {
    override state: Owing = { owed: 0, changes: 0 }
    readonly #fee: number
    constructor(fee = 0) {
      super()
      this.#fee = fee
    }
    change() {
      this.state.changes++
    }
    forget() {
      this.state = { owed: 0, changes: this.state.changes + 1 }
    }
    pay(amount: number) {
      if (amount > 0)
        void this.context.actor('Bank', 'all').send['book']!(this.context.type, amount / 10 ** version)
    }
    payIfOpen(amount: number) {
      hours.check()
      this.pay(amount)
    }
    async payWhenOpen(amount: number) {
      await hours.opened
      this.pay(amount)
    }

    owe() {
      this.state.owed += debt
      return this.state.owed
    }
    payOwed() {
      this.pay(this.state.owed)
    }
    payFee() {
      this.pay(this.#fee)
    }
    choosePartner() {
      this.state.partner = this.context.actor(this.context.type, BOB, debt)
    }
    askPartner() {
      const { partner } = this.state
      if (partner) void partner.send['payFee']!()
    }
    askBob() {
      void this.context.actor(this.context.type, BOB).send['payIfOpen']!(debt)
    }
    payLater() {
      this.schedule.after(LATER_MS, this.pay, debt)
    }
    paySoon() {
      this.schedule.after(1, this.payIfOpen, debt)
    }
    async payInRounds(amount = debt): Promise<void> {
      if (hours.isOpen) return this.pay(amount)
      await hours.nap()
      this.state.changes++
      return this.checkpoint(this.payInRounds, amount)
    }
    /** The answer is large enough for an erasure to remove it. */
    async _quote(amount: number) {
      return (await this.context.once('quote', () => ({ amount, customer: ADA }))).amount
    }
    async payQuoteIfOpen() {
      this.payIfOpen(await this._quote(debt))
    }
    async payQuote() {
      await this.payWhenOpen(await this._quote(debt))
    }
    payOnTime(dueAt: Date) {
      this.payIfOpen(dueAt instanceof Date ? debt : 1)
    }

    begin(workflow: '_sleep' | '_fail' | '_ask') {
      this.workflows.start('pay', this[workflow], debt / 2)
    }
    async _sleep(flow: Workflow, half: number) {
      const rest = await flow.step('quote', () => debt / 2)
      await flow.sleep('wait', LATER_MS)
      await flow.turn('pay', () => this.pay(half + rest))
    }
    async _fail(flow: Workflow, half: number) {
      const rest = await flow.step('quote', () => debt / 2)
      await flow.step('check', () => hours.check())
      await flow.turn('pay', () => this.pay(half + rest))
    }
    async _ask(flow: Workflow, half: number) {
      const rest = await flow.step('quote', async () => {
        const quote = await this._quote(debt / 2)
        await hours.opened
        return quote
      })
      await flow.turn('pay', () => this.pay(half + rest))
    }

    protected override onConnect(connection: Connection<Seat>) {
      connection.setData(debt)
    }
    protected override onResume() {}
    protected override onDisconnect({ data }: Connection<Seat>) {
      this.pay(data!)
    }
  }
}

function workerOf({ PoolWorker }: Library, hours: OpeningHours) {
  return class Worker extends PoolWorker {
    /** Returns its input. The name of its type says what happens before the bank opens. */
    async work(amount: number) {
      if (hours.isOpen) hours.workers.add(this.context.type)
      if (this.context.type === 'PoolInput') await hours.opened
      if (this.context.type === 'PoolFailure') hours.check()
      return amount
    }
    forget() {
      Object.assign(this.state, { changedAt: this.context.callId })
    }
  }
}

/** The static members with which a class of `version` converts what any other version has stored. */
function conversionsOf(version: number) {
  const scaled = (value: unknown, by: number): unknown =>
    typeof value === 'number' ? Math.round(value * 10 ** by) : value
  const convertState = (state: Owing, by: number, args: unknown[]) => {
    if (args.length > 0) args[0] = scaled(args[0], by)
    return 'owed' in state ? { ...state, owed: scaled(state.owed, by) } : state
  }
  const convertWork = (by: number) => (work: StoredWork) => ({
    method: work.method,
    args: work.args.map((value) => scaled(value, by)),
    results: Object.fromEntries(
      Object.entries(work.results).map(([step, value]) => [step, scaled(value, by)]),
    ),
  })
  const others = Array.from({ length: VERSIONS }, (_, other) => other).filter((other) => other !== version)
  return {
    version,
    ...(version > 0 && {
      migrate: (state: Owing, from: number, args: unknown[]) => convertState(state, version - from, args),
      downgrade: (state: Owing, to: number, args: unknown[]) => convertState(state, to - version, args),
    }),
    migrateWork: Object.fromEntries(others.map((other) => [other, convertWork(Math.sign(version - other))])),
  }
}

function refuseDebts(state: Owing, _from: number, args: unknown[]): Owing {
  if (state.owed > 0 || args.length > 0) throw new Error('this release knows no debts')
  return state
}

export function appOf(
  library: Library,
  types: Readonly<Record<string, DebtorType>>,
  { version, hasPlacementKey, hasDebtors, isUnfit }: AppRelease,
  hours: OpeningHours,
): MeshDefinition {
  const wanted = hasDebtors ? Object.entries(types) : []
  const classOf = ({ givesUp, isWorker, isApart }: DebtorType): ActorClass =>
    Object.assign(isWorker ? workerOf(library, hours) : debtorOf(library, version, hours), {
      ...(isUnfit ? { version, migrate: refuseDebts } : conversionsOf(version)),
      options: {
        retry: { attempts: givesUp ? 1 : 100, delayMs: 5 * 60_000, factor: 1, maxDelayMs: 5 * 60_000 },
        ...(isApart && { labels: { room: 'shop' } }),
        ...(hasPlacementKey && { placementKey: { before: ':' } }),
      },
    })
  const jobs = wanted.flatMap(([actor, { job }]) => {
    if (job === undefined) return []
    return [
      [
        actor,
        { cron: '0 0 1 1 *', timeZone: 'UTC', actor, name: ADA, method: isUnfit ? 'gone' : job },
      ] as const,
    ]
  })
  return {
    actors: {
      ...deskOf(library),
      ...Object.fromEntries(wanted.map(([name, type]) => [name, classOf(type)])),
    },
    jobs: Object.fromEntries(jobs),
  }
}

/** The bank and the teller, which no release changes. */
function deskOf({ Actor }: Library): ActorClasses {
  class Bank extends Actor {
    override state = { booked: [] as [type: string, euros: number][] }
    book(type: string, euros: number) {
      this.state.booked.push([type, euros])
    }
    booked() {
      return this.state.booked
    }
  }
  class Teller extends Actor {
    static readonly options = { labels: { room: 'desk' }, methods: { sell: { transaction: true } } }
    override state = { sales: 0 }
    async sell(type: string) {
      this.state.sales++
      await this.context.actor(type, ADA)['payLater']!()
    }
  }
  return { Bank, Teller }
}
