import { expect, test } from 'vitest'
import { Bench, peer, pointerOf, store } from '../test-support/role.ts'
import { TRANSFER_STALLED_MS } from '../transfer-lags.ts'
import { LogWriter } from './writer.ts'

const { key: log, replicas } = pointerOf('a', ['a', 'b', 'c'])
const BLOCK = new Uint8Array(256 * 1024)

function writing() {
  const bench = new Bench('a', ['b', 'c'])
  const delegate = { committed: () => {}, sealed: () => {} }
  const writer = new LogWriter(
    bench.env,
    { key: log, class: 'journal', ordinal: 1, replicas, length: 0 },
    delegate,
  )
  return {
    append(count: number, block = BLOCK): void {
      for (let n = 0; n < count; n++) writer.append(block, () => {})
      bench.settle()
    },
    acknowledge(by: string, length: number, refused?: number): void {
      writer.handle({ kind: 'ack', log, store: store(by), length, ...(refused !== undefined && { refused }) })
      bench.settle()
    },
    /** With `isMoving`, the transport reports that B's link still carries the blocks. */
    pass(ms: number, isMoving = true): void {
      bench.env.now += ms
      if (isMoving) bench.env.transferLags.reported(peer('b'), bench.env.now)
      writer.tick()
      bench.settle()
    },
    /** The blocks that were sent to that replica, with all their copies. */
    sentTo: (name: string): number =>
      bench.sent.reduce(
        (sum, { to, message }) =>
          sum + (to === name && message.kind === 'append' ? message.proofs.length : 0),
        0,
      ),
  }
}

/** B and C have both needed a second for two blocks. Four more are appended. */
function slowUplink() {
  const at = writing()
  at.append(2)
  at.pass(1000)
  at.acknowledge('b', 2)
  at.acknowledge('c', 2)
  at.append(4)
  at.pass(500)
  return at
}

test('[resend-only-after-refusal] a silent replica gets no block twice, and one gap is filled once', () => {
  const at = writing()
  at.append(3, new Uint8Array(1))
  for (let n = 0; n < 20; n++) at.pass(500, false)
  expect(at.sentTo('c')).toBe(3)
  at.acknowledge('c', 1, 0)
  at.pass(5000, false)
  at.acknowledge('c', 1, 0)
  expect(at.sentTo('c')).toBe(5)
})

test('[large-resends-back-off] the pause after a refusal ends when the blocks have arrived', () => {
  const at = writing()
  at.append(1)
  at.acknowledge('c', 0, 0)
  at.acknowledge('c', 1)
  at.append(1, new Uint8Array(1))
  at.acknowledge('c', 1, 1)
  expect(at.sentTo('c')).toBe(4)
})

test('[spare-waits-on-slow-uplink] the spare replica gets the rest, once, when the preferred one has everything', () => {
  const at = slowUplink()
  expect([at.sentTo('b'), at.sentTo('c')]).toEqual([6, 2])
  at.acknowledge('b', 6)
  at.pass(TRANSFER_STALLED_MS, false)
  expect(at.sentTo('c')).toBe(6)
})

test('[spare-waits-only-for-transfers] it does not wait for a replica that has frozen, or for ever', () => {
  const frozen = slowUplink()
  frozen.pass(TRANSFER_STALLED_MS, false)
  expect(frozen.sentTo('c')).toBe(6)
  const busy = slowUplink()
  busy.pass(30_000)
  expect(busy.sentTo('c')).toBe(6)
})

test('[faster-replica-is-preferred] a replica that gets ahead is not held back', () => {
  const at = writing()
  at.append(3)
  at.pass(1000)
  at.acknowledge('b', 1)
  at.acknowledge('c', 3)
  at.append(4)
  expect(at.sentTo('c')).toBe(7)
})

test('on fast links, all replicas get each block at once', () => {
  const at = writing()
  at.append(2)
  at.pass(20)
  at.acknowledge('b', 2)
  at.append(8)
  expect(at.sentTo('c')).toBe(10)
})

test('[bounded-unacknowledged-bytes] a silent replica is not sent a whole checkpoint', () => {
  const at = writing()
  at.append(200)
  expect(at.sentTo('c')).toBe(64)
})
