import { Duplex } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { actorKey } from '../../mesh/ids.ts'
import type { CallOptions } from '../api/call-options.ts'
import { Channel } from './channel.ts'
import { Forwarder } from './forwarder.ts'
import type { Envelope } from './protocol.ts'

/** Makes a call through holders that never answer it. */
function calling(options: CallOptions) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const forwarder = new Forwarder('data', 1000)
  const seen: { code?: string; sent: unknown[] } = { sent: [] }
  const connect = (): Channel => {
    const channel = Channel.over(new Duplex({ read() {} }), () => undefined)
    vi.spyOn(channel, 'ask').mockImplementation(async (kind, envelope) => {
      if (kind === 'register') return 'holder/1'
      seen.sent.push((envelope as Envelope).options)
      await channel.closed
      return Channel.prototype.ask.call(channel, kind, envelope)
    })
    forwarder.connect(channel)
    return channel
  }
  forwarder
    .ask({ kind: 'call', to: actorKey('T', 'a'), what: 'T/a.train', body: () => ({}) as never, options })
    .catch(({ code }) => Object.assign(seen, { code }))
  const hearFor = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await vi.advanceTimersByTimeAsync(1000)
      forwarder.heard()
    }
  }
  return { seen, connect, hearFor }
}

test('a call without a time-out waits while a holder is heard, also for the next holder, and then for 30 s', async () => {
  const { seen, connect, hearFor } = calling({})
  const first = connect()
  await hearFor(595)
  first.close()
  await vi.advanceTimersByTimeAsync(29_000)
  connect()
  await hearFor(600)
  await vi.advanceTimersByTimeAsync(29_000)
  expect(seen).toEqual({ sent: [{}, {}] })
  await vi.advanceTimersByTimeAsync(2000)
  expect(seen.code).toBe('ACTOR_UNAVAILABLE')
})

test('a time-out holds although the holder is heard', async () => {
  const { seen, connect, hearFor } = calling({ timeoutMs: 60_000 })
  connect()
  await hearFor(61)
  expect(seen).toEqual({ sent: [{ timeoutMs: 60_000 }], code: 'ACTOR_UNAVAILABLE' })
})
