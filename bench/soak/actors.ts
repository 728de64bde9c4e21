// The actors of the stories. No state grows with time.

import { Actor, type Connection, index, unique, type Workflow } from '../../node/index.ts'
import { Adder, Squarer } from './workers.ts'

/** Short, so that most alarms and workflows find their actor asleep. */
const options = { idleMs: 2000, methods: { read: { read: true } } } as const

export class Tally extends Actor {
  static readonly options = options
  override state = { count: 0 }

  add(): number {
    return ++this.state.count
  }
  read(): number {
    return this.state.count
  }
}

export class Reminder extends Actor {
  static readonly options = options
  override state = { count: 0, rungAt: 0, hasSlept: false }
  #wasSetHere = false

  set(at: number): void {
    this.#wasSetHere = true
    this.schedule.at(at, this.ring)
  }
  ring(): void {
    this.state.count++
    this.state.rungAt = Date.now()
    this.state.hasSlept = !this.#wasSetHere
  }
  read() {
    return this.state
  }
}

/** What each workflow adds to the tally with the name of its order. */
export const EFFECTS = 3

export class Order extends Actor {
  static readonly options = options
  override state = { count: 0 }

  /** False if the last workflow has not ended. */
  place(sleepMs: number): boolean {
    return this.workflows.start('order', this._fulfil, sleepMs)
  }
  read(): number {
    return this.state.count
  }
  async _fulfil(flow: Workflow, sleepMs: number): Promise<void> {
    const tally = () => this.context.actor(Tally, this.context.name)
    await flow.step('reserve', ({ key }) => tally().with({ idempotencyKey: key }).add())
    await flow.sleep('wait', sleepMs)
    await flow.step('charge', ({ key }) => tally().with({ idempotencyKey: key }).add())
    await flow.turn('end', () => {
      this.state.count++
      void tally().send.add()
    })
  }
}

/** What each call of a courier adds to the inbox. */
export const DELIVERIES = 2

export class Courier extends Actor {
  static readonly options = { idleMs: options.idleMs }

  async deliver(inbox: string): Promise<void> {
    const tally = this.context.actor(Tally, inbox)
    await tally.add()
    void tally.send.add()
  }
}

export class Account extends Actor {
  static readonly options = options
  override state = { balance: 0 }

  add(amount: number): void {
    this.state.balance += amount
  }
  read(): number {
    return this.state.balance
  }
}

export class TeamAccount extends Account {
  static override readonly options = { ...options, placementKey: { before: ':' } }
}

export class Member extends Actor {
  static readonly options = { idleMs: options.idleMs }
  static readonly indexes = {
    email: unique((state: Member['state']) => state.email),
    club: index((state: Member['state']) => state.club !== '' && { key: [state.club, state.email] }),
  }
  override state = { email: '', club: '' }

  join(club: string, email: string): void {
    this.state = { email, club }
  }
}

type Moves = Map<string, number>
type Play = { user: string; receives: number; sends: Moves }

/** Each tick shows the last move of each player. */
export class Room extends Actor<{ moves: Moves }, Play> {
  static readonly options = {
    ...options,
    methods: { ...options.methods, _tick: { everyMs: 100 } },
    durability: { everyMs: 250 },
  }
  override state = { moves: new Map<string, number>() }

  protected override onConnect({ user }: Connection<Play>): void {
    this.state.moves.set(user, 0)
  }
  protected override onResume(): void {}
  protected override onMessage({ user }: Connection<Play>, move: number): void {
    this.state.moves.set(user, move)
  }
  protected override onDisconnect({ user }: Connection<Play>): void {
    this.state.moves.delete(user)
  }
  _tick(): void {
    this.connections.broadcast(this.state.moves, { skippable: true })
  }
  read(): Moves {
    return this.state.moves
  }
}

export const actors = { Tally, Reminder, Order, Courier, Account, TeamAccount, Member, Room, Adder, Squarer }
