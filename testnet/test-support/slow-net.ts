// Three real peers with slow links, for tests which show that a transfer is not taken for a failure.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import type { ProxiedLinks } from '../links/proxied.ts'
import { createTestnet, type Testnet, type TestnetOptions } from '../testnet.ts'

const PEERS = [0, 1, 2]
/** Pings and heartbeats, and the headers of the transfer's packets. */
const OVERHEAD = 1.25
/** A new mesh gives its head's place to the lowest ID once that is stable, which begins a term. */
const HEAD_MOVES_MS = defaultMeshSettings.membership.holdDownMs + 2000

export class SlowNet {
  readonly net: Testnet
  readonly links: ProxiedLinks

  private constructor(net: Testnet) {
    this.net = net
    this.links = net.links as ProxiedLinks
  }

  /** The actor `Files/large` exists, and the links are still fast. */
  static async start(options: TestnetOptions = {}): Promise<SlowNet> {
    const actors = import.meta.resolve('./file-actors.ts')
    const slow = new SlowNet(
      await createTestnet(3, { actors, links: true, teardown: onTestFinished, ...options }),
    )
    await slow.call(0, 'count')
    await sleep(HEAD_MOVES_MS)
    await slow.net.settled()
    return slow
  }

  limit(bytesPerSecond: number): void {
    const change = { delayMs: 20, bytesPerSecond }
    this.links.update(this.links.directions.map((direction) => ({ ...direction, change })))
  }

  call(from: number, method: string, ...args: unknown[]): Promise<unknown> {
    return this.net.call(from, 'Files', 'large', method, args, 100_000)
  }

  host(): Promise<number> {
    return this.net.hostOf('Files', 'large')
  }

  /** Runs `work`, which has to bring `bytes` to the peer `to`. Expects no second copy, no election, and no lost host. */
  async carries<Result>(bytes: number, to: number, work: () => Promise<Result>): Promise<Result> {
    const received = (): number => PEERS.reduce((sum, from) => sum + this.links.bytes(from, to), 0)
    const before = { received: received(), failures: await this.#failures() }
    const result = await work()
    await expect.poll(() => received() - before.received, { timeout: 60_000 }).toBeGreaterThan(bytes)
    await sleep(2000) // A second copy would be on its way by now.
    expect(received() - before.received).toBeLessThan(OVERHEAD * bytes)
    expect(await this.#failures()).toEqual(before.failures)
    return result
  }

  async #failures(): Promise<{ readonly term: number; readonly reports: number }> {
    const running = PEERS.filter((peer) => this.net.peer(peer).pid !== undefined)
    const all = await Promise.all(running.map((peer) => this.net.status(peer)))
    return {
      term: Math.max(...all.map(({ status }) => status.term ?? 0)),
      reports: Math.max(...all.map(({ reports }) => reports.length)),
    }
  }
}
