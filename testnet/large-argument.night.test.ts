import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { SlowNet } from './test-support/slow-net.ts'

test('a large argument on a slow link is sent once, beside pings on a connection of their own, and small calls overtake it', async () => {
  const slow = await SlowNet.start({ peer: () => ({ settings: { shards: 1 } }) })
  const host = await slow.host()
  const caller = (host + 1) % 3
  slow.limit(500_000)
  await slow.carries(2.5e6, host, async () => {
    const large = slow.call(caller, 'take', new Uint8Array(randomBytes(2.5e6)))
    await expect.poll(() => slow.links.connections(caller, host), { timeout: 4000 }).toBe(2) // [control-on-demand]
    const small = slow.net.call(caller, 'Files', 'small', 'count', [])
    expect(await Promise.race([large, small])).toBe(1)
    expect(await large).toBe(2.5e6)
  })
})
