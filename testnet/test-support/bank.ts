// Accounts that pay each other in transactions and by sends, and note each payment that they have made.

import { Actor } from '../../node/index.ts'

export const OPENING = 1000

export class Account extends Actor<{ balance: number; paid: string[] }> {
  static readonly options = { methods: { pay: { transaction: true }, look: { read: true } } }
  override state = { balance: OPENING, paid: [] as string[] }

  async pay(id: string, to: string, amount: number): Promise<void> {
    this.#withdraw(id, amount)
    await this.context.actor(Account, to).deposit(amount)
  }
  async post(id: string, to: string, amount: number): Promise<void> {
    this.#withdraw(id, amount)
    await this.context.actor(Account, to).send.deposit(amount)
  }
  deposit(amount: number): void {
    this.state.balance += amount
  }
  look(): Account['state'] {
    return this.state
  }
  #withdraw(id: string, amount: number): void {
    this.state.balance -= amount
    this.state.paid.push(id)
  }
}
