// A good release, and with `?release=bad` one whose payments replace the balance.

import { Actor } from '../../node/index.ts'

const isBad = new URL(import.meta.url).searchParams.get('release') === 'bad'

export class Account extends Actor<{ cents: number }> {
  override state = { cents: 0 }
  pay(cents: number): number {
    this.state.cents = isBad ? cents : this.state.cents + cents
    return this.state.cents
  }
}

export class Payroll extends Actor<{ runs: number }> {
  override state = { runs: 0 }
  /** Resolves with the sum of the new balances. */
  async pay(from: number, count: number, cents: number): Promise<number> {
    const names = Array.from({ length: count }, (_, n) => `${from + n}`)
    const balances = await Promise.all(names.map((name) => this.context.actor(Account, name).pay(cents)))
    this.state.runs++
    return balances.reduce((a, b) => a + b)
  }
  runs(): number {
    return this.state.runs
  }
}
