// An actor in a worker that writes its outside effects into a file, and ends its worker at given moments.

import { appendFileSync, readFileSync } from 'node:fs'
import { Actor } from '../../../index.ts'

/** Returns how often the file has the line now. */
function note(file: string, line: string): number {
  appendFileSync(file, `${line}\n`)
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((each) => each === line).length
}

/** Each answer is higher than the last, although the method is a read. */
export class Ticker extends Actor {
  static readonly options = { methods: { price: { read: true } } }
  #price = 30
  open(): void {}
  price(): number {
    this.#price += 10
    return this.#price
  }
}

export class Till extends Actor {
  static readonly options = { isolation: { worker: import.meta.url } }

  open(): void {}

  /** The first worker ends in the work `pay`. */
  async payOnce(file: string): Promise<unknown> {
    const ticker = this.context.actor(Ticker, 'a')
    const refusal = await this.context.once('ask', () => note(file, 'ask') && ticker.price()).catch(String)
    const price = await ticker.price()
    const receipt = await this.context.once('pay', () => {
      if (note(file, `pay ${price} ${this.context.idempotencyKey}`) === 1) process.exit()
      return { price, ticker }
    })
    return { refusal, price: receipt.price, next: await receipt.ticker.price() }
  }

  /** The bank's first answer is lost, and the second attempt throws after its mail. */
  async payAndMail(file: string): Promise<number> {
    const price = await this.context.actor(Ticker, 'd').price()
    await this.context.once('pay', () => {
      if (note(file, `pay ${price} ${this.context.idempotencyKey}`) === 1) throw new Error('socket hang up')
    })
    await this.context.once('mail', () => note(file, 'mail'))
    if (note(file, 'print') === 1) throw new Error('no paper')
    return price
  }

  async payWithKey(file: string): Promise<number> {
    const price = await this.context.actor(Ticker, 'b').price()
    if (note(file, this.context.idempotencyKey) > 1) return price
    await this.context.actor(Ticker, 'c').price() // The peer's thread has heard of the key when it answers this read.
    process.exit()
  }
}
