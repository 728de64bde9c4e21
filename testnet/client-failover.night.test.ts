// Clients on both transports, whose gateway is a real peer that fails while they call.

import { expect, onTestFinished, test } from 'vitest'
import { createClient } from '../node/web/client/index.ts'
import { createTestnet, type Testnet } from './index.ts'
import type { gateway } from './test-support/tally-app.ts'

const FAULTS: Record<string, (net: Testnet) => unknown> = {
  'cut off': (net) => net.links.isolate([0]),
  frozen: (net) => net.peer(0).freeze(),
  killed: (net) => net.peer(0).kill(),
}
/** Enough for each peer to host one, most likely. */
const ACTORS_PER_CLIENT = 6
/** Less than a gateway waits for an actor, so only another gateway can answer in time. */
const TIMEOUT_MS = 25_000

test.each(Object.keys(FAULTS))('each call takes effect once if its gateway is %s', async (fault) => {
  const actors = import.meta.resolve('./test-support/tally-app.ts')
  const net = await createTestnet(3, { teardown: onTestFinished, actors, links: true, http: {} })
  const url = net.peers.map(({ httpPort }) => `http://127.0.0.1:${httpPort}/mesh`)
  const tallies = (['websocket', 'http'] as const).flatMap((transport) => {
    const client = createClient<typeof gateway>({ url, transport })
    onTestFinished(client.close)
    return Array.from({ length: ACTORS_PER_CLIENT }, (_, n) =>
      client.actor('Tally', `${transport}-${n}`).with({ timeoutMs: TIMEOUT_MS }),
    )
  })
  const addToAll = () => Promise.all(tallies.map((tally) => tally.add()))
  await addToAll()
  const underWay = addToAll()
  await FAULTS[fault]!(net)
  expect(await Promise.all([underWay, addToAll()])).toEqual([2, 3].map((count) => tallies.map(() => count)))
})
