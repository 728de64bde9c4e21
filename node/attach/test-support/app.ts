// An app for several processes on one data directory.

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type CloseReason, type Connection, index, PublicError } from '../../index.ts'

export class Lobby extends Actor {
  static readonly options = { methods: { events: { read: true } } }
  override state = { events: [] as string[] }

  protected override onConnect({ user }: Connection) {
    if (user === 'mallory') throw new PublicError('BANNED', 'not you')
    this.state.events.push(`+${user}`)
  }
  protected override onResume(): void {}
  protected override onMessage(_: Connection, message: unknown) {
    this.connections.broadcast(message)
  }
  protected override onDisconnect({ user }: Connection, { code }: CloseReason) {
    this.state.events.push(`-${user} ${code}`)
  }
  events() {
    return this.state.events
  }
}

export class Purse extends Actor {
  static readonly options = {
    methods: {
      coins: { read: true },
      tokens: { read: true },
      friend: { read: true },
      echo: { read: true },
      guess: { durability: 'manual' },
    },
  }
  static readonly indexes = { byCoins: index((state: { coins: number }) => ({ key: state.coins })) }
  override state = { coins: 0, tokens: [] as number[] }
  readonly #object = crypto.randomUUID()

  place() {
    return { pid: process.pid, object: this.#object }
  }
  echo(value: unknown) {
    return value
  }
  add(coins = 1) {
    this.state.coins += coins
    return this.state.coins
  }
  guess(token: number) {
    this.state.tokens.push(token)
  }
  note(token: number) {
    return this.state.tokens.push(token)
  }
  async addTo(name: string, pauseMs = 0): Promise<number> {
    await this.context.actor(Purse, name).add()
    await sleep(pauseMs)
    return this.add()
  }
  refuse(): void {
    throw new PublicError('EMPTY', 'no coins', { data: { since: new Date(5) } })
  }
  crash(): void {
    process.kill(process.pid, 'SIGKILL')
  }
  coins() {
    return this.state.coins
  }
  tokens() {
    return this.state.tokens
  }
  friend(name: string): unknown {
    return this.context.actor(Purse, name)
  }
}
