// Ledgers all over a testnet, which show after a fault whether a call was lost or repeated.

import { expect } from 'vitest'
import type { Testnet } from '../testnet.ts'
import { answering, isWhole } from '../view.ts'

export const running = (net: Testnet): readonly number[] =>
  net.peers.filter((peer) => peer.state.kind === 'running').map((peer) => peer.number)

export const whole = (net: Testnet): Promise<unknown> =>
  net.waitUntil('every actor has its copies on live peers', (views) =>
    answering(views).every(({ seen }) => isWhole(seen)),
  )

let sets = 0

export class Ledgers {
  readonly names: readonly string[]
  readonly #net: Testnet

  private constructor(net: Testnet) {
    const set = sets++
    this.names = Array.from({ length: 12 }, (_, i) => `ledger-${set}-${i}`)
    this.#net = net
  }

  /** New ledgers, each with the token 'before'. */
  static async fill(net: Testnet): Promise<Ledgers> {
    const ledgers = new Ledgers(net)
    await ledgers.add('before')
    return ledgers
  }

  /** The host of the first ledger. */
  host(): Promise<number> {
    return this.#net.hostOf('Ledger', this.names[0]!)
  }

  /** Adds one token to every ledger through the peers in turn. */
  async add(token: string, through: readonly number[] = running(this.#net)): Promise<void> {
    await Promise.all(
      this.names.map((name, i) =>
        this.#net.call(through[i % through.length]!, 'Ledger', name, 'add', [token]),
      ),
    )
  }

  /** Expects that every ledger holds exactly these tokens, in order. */
  async expectTokens(tokens: readonly string[], through: number = running(this.#net)[0]!): Promise<void> {
    for (const name of this.names)
      expect(await this.#net.call(through, 'Ledger', name, 'tokens'), name).toEqual(tokens)
  }
}
