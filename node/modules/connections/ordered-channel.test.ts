import { expect, test } from 'vitest'
import { VirtualClock } from '../../../testnet/in-process/clock.ts'
import { OrderedChannel } from './ordered-channel.ts'
import type { HolderItem } from './stream-frames.ts'

test('lost, repeated and late frames leave no gap, and then the timers end [stream-has-no-gaps] [quiet-stream-is-free]', async () => {
  const timers = new VirtualClock()
  const clock = { now: () => timers.now, wall: () => timers.now, setTimer: timers.set.bind(timers) }
  const arrived: number[] = []
  let frames = 0
  const channelTo = (other: () => OrderedChannel<HolderItem, HolderItem>) =>
    new OrderedChannel<HolderItem, HolderItem>(clock, {
      lagMs: () => 0,
      transmit: (batch) => {
        const delaysMs = [[1], [], [700], [1, 30], [1]][frames++ % 5] ?? []
        for (const ms of delaysMs)
          timers.set(ms, () => arrived.push(...(other().receive(batch) ?? []).map(({ n }) => n)))
      },
    })
  const sender: OrderedChannel<HolderItem, HolderItem> = channelTo(() => receiver)
  const receiver = channelTo(() => sender)
  const all = Array.from({ length: 100 }, (_, n) => n)
  for (const n of all)
    timers.set(n * 10, () => sender.send({ kind: 'input', n, bytes: new Uint8Array(200_000) }))
  while (timers.nextInMs < Number.POSITIVE_INFINITY && timers.now < 600_000) {
    timers.step()
    await Promise.resolve()
  }
  expect([arrived, sender.bytes, timers.nextInMs]).toEqual([all, 0, Number.POSITIVE_INFINITY])
})
