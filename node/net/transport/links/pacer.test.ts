// Two pacers, joined as in the simulator.

import { expect, test } from 'vitest'
import { VirtualClock } from '../../../../testnet/in-process/clock.ts'
import { Bottleneck, SlowEnd } from '../../../../testnet/in-process/slow-stream.ts'
import { Lane } from '../chunks.ts'

function linked(bytesPerSecond: number, delayMs: number) {
  const clock = new VirtualClock()
  const link = { isCut: false, delayMs, reports: [] as { at: number; lagMs: number }[] }
  const endOf = (): SlowEnd => {
    const bottleneck = new Bottleneck(bytesPerSecond)
    return new SlowEnd({
      clock,
      schedule: (run) => run(),
      report: (lagMs) => link.reports.push({ at: clock.now, lagMs }),
      carry: (bytes, isControl, arrived) =>
        clock.set(bottleneck.pass(bytes, isControl, clock.now) + link.delayMs, () => link.isCut || arrived()),
    })
  }
  const sender = endOf()
  sender.other = endOf()
  sender.other.other = sender
  /** `tookMs` is set when the frame has arrived. */
  const send = (length: number): { tookMs?: number } => {
    const began = clock.now
    const sent: { tookMs?: number } = {}
    sender.send({ lane: Lane.service, bytes: new Uint8Array(length) }, () => {
      sent.tookMs = clock.now - began
    })
    return sent
  }
  return { clock, link, send }
}

test.each([
  [125_000, 20],
  [1e6, 1],
  [1e6, 100],
  [1e7, 20],
])(
  '[large-frames-are-paced] at %i bytes a second and %i ms, the link is full, and its queue is short',
  async (rate, delayMs) => {
    const { clock, send } = linked(rate, delayMs)
    const large = send(4 * rate)
    await clock.run(3000)
    const small = send(100)
    await clock.run(5000)
    expect(large.tookMs).toBeLessThan(4400 + 12 * delayMs)
    expect(small.tookMs).toBeLessThan(200 + 2 * delayMs)
  },
)

test('[reports-need-arrivals] the lag covers the whole transfer, and the reports end with it, or with a cut', async () => {
  const { clock, link, send } = linked(1e6, 10)
  send(2e6)
  await clock.run(3000)
  const running = link.reports.filter(({ lagMs }) => lagMs > 0)
  expect(Math.max(...running.map(({ at, lagMs }) => at - lagMs))).toBeLessThan(50)
  expect(link.reports.at(-1)!.lagMs).toBe(0)
  send(2e6)
  await clock.run(500)
  link.isCut = true
  link.reports.length = 0
  await clock.run(3000)
  expect(link.reports).toEqual([])
})

test('a queue of other traffic does not starve a transfer', async () => {
  const { clock, link, send } = linked(2e6, 10)
  send(1e5)
  await clock.run(2000)
  link.delayMs = 120
  const large = send(4e6)
  await clock.run(20_000)
  expect(large.tookMs).toBeLessThan(8000) // A quarter of the link.
})

test('small frames on a fast link are no transfer', async () => {
  const { clock, link, send } = linked(1e8, 1)
  for (let n = 0; n < 500; n++) {
    send(500)
    await clock.run(1)
  }
  expect(link.reports).toEqual([])
})
