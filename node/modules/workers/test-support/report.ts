// A report in a worker, which reads the index and the feed of bills.

import { Actor } from '../../../api/actor.ts'
import { index } from '../../../api/indexes.ts'

export class Bill extends Actor {
  static readonly indexes = { amounts: index((s: { amount: number }) => ({ key: s.amount })) }
  override state = { amount: 0 }
  set(amount: number): void {
    this.state.amount = amount
  }
}

export class Report extends Actor {
  static readonly options = { isolation: { worker: import.meta.url } }
  async page(allowPartial: boolean): Promise<unknown> {
    const amounts = this.context.index('Bill', 'amounts').with({ timeoutMs: allowPartial ? 30_000 : 500 })
    const { rows, incomplete } = await amounts.page({ allowPartial })
    return [rows.length, incomplete]
  }
  async nameOf(amount: number): Promise<string | undefined> {
    return (await this.context.index('Bill', 'amounts').get(amount))?.name
  }
  async feed(allowPartial: boolean): Promise<unknown> {
    const feed = this.context.changes(Bill, { allowPartial })
    const changes = await Array.fromAsync(feed)
    return [changes.length, feed.incomplete]
  }
}
