// A shop in a worker, whose module has the accounts of the release that counts euros.

import { Actor, type ActorRef } from '../../../api/actor.ts'

export class Account extends Actor {
  override state = { charged: 0 }
  constructor(fee = 0) {
    super()
    this.state.charged = fee
  }
  charge(amount: number): number {
    this.state.charged += amount
    return this.state.charged
  }
}

export class Shop extends Actor {
  static readonly options = { isolation: { worker: import.meta.url } }
  override state = { account: undefined as ActorRef<Account> | undefined }
  charge(): Promise<number> {
    return this.context.actor(Account, 'ada').charge(20)
  }
  remember(): void {
    this.state.account = this.context.actor('Account', 'new', 20) as never
  }
  use(): Promise<number> {
    return this.state.account!.charge(0)
  }
}
