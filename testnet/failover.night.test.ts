// Real processes: the host is killed while its actors are passivated. Other tests are in
// task-queue.night.test.ts, isolation.night.test.ts (threads), large-state.alone.test.ts (snapshots) and upgrade.night.test.ts (migrations).

import { expect, onTestFinished, test } from 'vitest'
import type { Slept } from './test-support/failover-actors.ts'
import { createTestnet } from './testnet.ts'

const actors = new URL('./test-support/failover-actors.ts', import.meta.url).href

test('the host of passivated actors is killed: the next calls find their whole states on other peers', async () => {
  const resting = new Set<string>()
  const net = await createTestnet(4, {
    actors,
    teardown: onTestFinished,
    onEvent: (_, { event, detail }) => void (event === 'actor:passivated' && resting.add(detail.name)),
  })
  const names = Array.from({ length: 12 }, (_, n) => `s${n}`)
  const noted = (n: number): readonly [string, number][] => [
    [`one of ${n}`, n],
    [`two of ${n}`, n + 1],
  ]
  // The notes of one actor are sent at once, so it is passivated only after all of them.
  await Promise.all(
    names.flatMap((name, n) => noted(n).map((note) => net.call(0, 'Sleeper', name, 'note', note))),
  )
  await expect.poll(() => [...resting].sort(), { timeout: 30_000 }).toEqual([...names].sort())
  const host = await net.hostOf('Sleeper', names[0]!)
  const lost = net.peer(host).peerId
  const other = net.peers.find(({ number }) => number !== host)!.number
  await net.kill(host)
  for (const [n, name] of names.entries()) {
    const found = (await net.call(other, 'Sleeper', name, 'look')) as Slept
    expect(found.notes).toEqual(new Map(noted(n).map(([text, at]) => [text, new Date(at)])))
    expect(found.restored).toBe(true)
    expect(found.peer).not.toBe(lost)
  }
})
