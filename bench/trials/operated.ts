// A testnet as its operator sees it: peers with `/readyz`, and a steady load whose answers are checked at the end.

import { ReservedPorts } from '../../node/peer/platform/reserved-ports.ts'
import { DemoTally } from '../../testnet/demo/tally.ts'
import type { LoadReport } from '../../testnet/ipc.ts'
import type { Testnet } from '../../testnet/testnet.ts'
import { type Outcome, round, sleep } from './trial.ts'

const PATIENCE_MS = 600_000

export const running = (net: Testnet): readonly number[] =>
  net.peers.filter((peer) => peer.state.kind === 'running').map((peer) => peer.number)

/** Adds one token to every ledger. The running peers take turns as callers. */
export async function addToAll(net: Testnet, token: string, names: readonly string[]): Promise<void> {
  const through = running(net)
  await Promise.all(
    names.map((name, i) => net.call(through[i % through.length] as number, 'Ledger', name, 'add', [token])),
  )
}

/** They stay reserved until the trial's process ends. */
export async function freeAddresses(count: number): Promise<readonly string[]> {
  return (await new ReservedPorts().takeMany(count)).map((port) => `127.0.0.1:${port}`)
}

/** Resolves with the milliseconds until the peer with that metrics address says ok. */
export async function untilReady(address: string): Promise<number> {
  for (const since = performance.now(); ; await sleep(50)) {
    const answer = await fetch(`http://${address}/readyz`).then((response) => response.text(), String)
    const waitedMs = round(performance.now() - since)
    if (answer === 'ok\n') return waitedMs
    if (waitedMs > PATIENCE_MS) throw new Error(`not ready after ${waitedMs} ms: ${answer}`)
  }
}

export class LedgerLoad {
  readonly #names: readonly string[]
  readonly #tally = new DemoTally()
  readonly #failures: string[] = []
  #longestMs = 0

  constructor(names: readonly string[]) {
    this.#names = names
  }

  readonly onLoad = (_index: number, { acks, failures }: LoadReport): void => {
    this.#failures.push(...failures.map(({ code }) => code))
    for (const ack of acks) {
      this.#tally.ack(ack)
      this.#longestMs = Math.max(this.#longestMs, ack.at - ack.sentAt)
    }
  }

  begin(net: Testnet, index: number): Promise<undefined> {
    const prefix = `p${index}.${net.peer(index).starts}`
    return net.load(index, {
      type: 'Ledger',
      method: 'add',
      names: this.#names,
      perSecond: 20,
      prefix,
      timeoutMs: 30_000,
    })
  }

  async end(net: Testnet): Promise<Outcome> {
    await Promise.all(running(net).map((index) => net.unload(index)))
    const ledgers = new Map<string, string[]>()
    for (const name of this.#names)
      ledgers.set(name, (await net.call(running(net)[0]!, 'Ledger', name, 'tokens')) as string[])
    const { lost, twice } = this.#tally.compare(ledgers)
    const [{ acknowledged }, failed] = [this.#tally, this.#failures]
    const ok = acknowledged > 0 && lost.length + twice.length + failed.length === 0
    return { ok, acknowledged, lost, twice, failed, longestCallMs: this.#longestMs }
  }
}
