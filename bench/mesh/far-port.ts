// Makes a port of this machine seem far away.

import { HEALTHY } from '../../testnet/links/condition.ts'
import { LinkProxy } from '../../testnet/links/proxy.ts'
import { LinkTarget } from '../../testnet/links/target.ts'
import type { Tools } from '../harness/case.ts'

/** Resolves with a port that leads to the given one. `tripMs` gives the present duration of a round trip. */
export async function farPort(bench: Tools, port: number, tripMs: () => number): Promise<number> {
  const condition = () => ({ ...HEALTHY, delayMs: tripMs() / 2 })
  const target = new LinkTarget(port, () => {})
  const link = new LinkProxy({ target, there: condition, back: condition })
  bench.teardown(() => {
    target.end()
    link.end()
  })
  await link.open()
  return link.port
}
