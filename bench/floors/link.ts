// Floor: a megabyte over one link of the transport, without a call. Both ends are in this process.

import { share, spend } from '../../checkpoint/shared-buffers.ts'
import { Peers, type TestPeer } from '../../node/net/transport/test-support/peers.ts'
import { payload } from '../harness/drive.ts'

let ends: readonly [TestPeer, TestPeer] | undefined
let arrive = (_bytes: Uint8Array): void => {}

export async function connect(): Promise<void> {
  ends = await new Peers().pair()
  // The test peer would keep all that it hears.
  ends[1].heard.push = (heard) => {
    if (heard.kind === 'service') arrive((heard.frame.body as { bytes: Uint8Array }).bytes)
    return 0
  }
}

/**
 * Sends distinct values one at a time, and resolves with their number. `isFreed`: both ends free their buffers as they do for calls.
 * Otherwise the frames are plain, and left to the garbage collector.
 */
export async function send(plan: {
  readonly bytes: number
  readonly forMs: number
  readonly isFreed: boolean
}): Promise<number> {
  const [from, to] = ends!
  const data = payload(plan.bytes)
  let count = 0
  for (const until = performance.now() + plan.forMs; performance.now() < until; count++) {
    const { promise, resolve } = Promise.withResolvers<Uint8Array>()
    arrive = resolve
    new DataView(data.buffer).setUint32(0, count)
    const bytes = plan.isFreed ? share(new Uint8Array(data)) : data
    from.network.sendService(to.id, {
      service: 'floor',
      body: { bytes },
      ...(plan.isFreed && { valuesAt: 0 }),
    })
    const arrived = await promise
    if (!plan.isFreed) continue
    spend(bytes)
    spend(arrived)
  }
  return count
}
