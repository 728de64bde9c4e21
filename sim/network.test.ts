// The simulated network when packets are dropped without notice. It behaves like real streams, with the same delays.

import { expect, test } from 'vitest'
import { peerId } from '../mesh/ids.ts'
import type { NetworkListener } from '../node/ports/ports.ts'
import { VirtualClock } from '../testnet/in-process/clock.ts'
import { SimNetwork } from '../testnet/in-process/network.ts'
import { behindBridge, ring } from './cuts.ts'

const [a, b] = [peerId('a'), peerId('b')]

/** Two connected peers. `heard` has the messages that `b` got, with their times. */
async function pair() {
  const clock = new VirtualClock()
  const network = new SimNetwork(clock, () => 0.5)
  const heard: string[] = []
  const closed: number[] = []
  const listener = {
    connected: () => {},
    disconnected: () => void closed.push(clock.now),
    service: (_from, _boot, { body }) => void heard.push(`${body} at ${Math.round(clock.now)}`),
  } as Partial<NetworkListener> as NetworkListener
  const attach = (peer: typeof a) =>
    network.attach({
      peer,
      boot: () => `${peer}/1` as never,
      listener,
      schedule: (run) => run(),
      seeds: new Set(),
      wanted: new Set(),
    })
  const [one] = [attach(a), attach(b)]
  one.want(new Map([[b, []]]))
  const say = (body: string) => one.sendService(b, { service: 'test', body })
  return { clock, network, heard, closed, say }
}

test('data that was sent into an unnoticed cut arrives in order, once TCP repeats it', async () => {
  const { clock, network, heard, closed, say } = await pair()
  network.cut(a, b, 'unnoticed')
  say('1')
  await clock.run(7000)
  say('2')
  network.mend(a, b)
  await clock.run(1000)
  say('3')
  expect(heard).toEqual([])
  await clock.run(6000)
  expect(heard).toEqual(['1 at 12603', '2 at 12603', '3 at 12603'])
  expect(closed).toEqual([])
})

test('a closed stream loses its waiting data, and a new one works at once', async () => {
  const { clock, network, heard, say } = await pair()
  network.cut(a, b, 'unnoticed')
  say('1')
  await clock.run(7000)
  network.mend(a, b)
  network.reset(a, b)
  network.maintain()
  say('2')
  await clock.run(10_000)
  expect(heard).toEqual(['2 at 7003'])
})

test('the transport closes a stream that was silent for long', async () => {
  const { clock, network, closed, say } = await pair()
  network.cut(a, b, 'unnoticed')
  say('1')
  await clock.run(19_000)
  network.maintain()
  expect(closed).toEqual([])
  await clock.run(2000)
  network.maintain()
  expect(closed).toEqual([21_000, 21_000])
})

test('a stream with lost packets is slow but in order, and normal again afterwards', async () => {
  const { clock, network, heard, say } = await pair()
  network.grey.set(b, 0.6)
  say('1')
  say('2')
  await clock.run(1000)
  expect(heard).toEqual([])
  network.grey.delete(b)
  await clock.run(1000)
  say('3')
  await clock.run(1000)
  expect(heard).toEqual(['1 at 1403', '2 at 1403', '3 at 2003'])
})

test('partly broken networks: which pairs are cut', () => {
  const ids = ['a', 'b', 'c', 'd', 'e'].map(peerId)
  const names = (pairs: readonly (readonly string[])[]) => pairs.map((each) => each.join('')).join(' ')
  expect(names(behindBridge(a, b, ids))).toBe('ac ad ae')
  expect(names(ring(ids))).toBe('ac ad bd be ce')
})
