// The limits for data from a connection before its peer has proven the secret.

import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'
import { expect, onTestFinished, test } from 'vitest'
import { PACKET_COST, UNAUTHENTICATED_BYTES, UNAUTHENTICATED_TURN_BYTES } from '../limits.ts'
import { distrust, trust } from './strangers.ts'

function start() {
  const taken: Uint8Array[] = []
  const ends: Error[] = []
  const connection = {
    timeline: { open: 0 },
    status: 'open',
    muxer: {},
    onData: (data: Uint8Array) => void taken.push(data),
    abort: (error: Error) => void ends.push(error),
  }
  distrust(connection as unknown as MultiaddrConnection)
  const bring = (bytes: number): Buffer => {
    const data = randomBytes(bytes)
    connection.onData(data)
    return data
  }
  const prove = (): void => trust(connection as unknown as Connection)
  onTestFinished(() => nextTurn(prove()))
  return { bring, taken: () => Buffer.concat(taken), ends, prove }
}

test('[unauthenticated-byte-limit] a connection is cut off with the first byte too many, which nobody reads', async () => {
  const { bring, taken, ends } = start()
  const allowed = Buffer.concat([bring(UNAUTHENTICATED_BYTES - PACKET_COST), bring(1)])
  expect(ends).toEqual([])
  bring(1)
  expect(ends).toHaveLength(1)
  await expect.poll(() => taken().equals(allowed)).toBe(true)
})

test('[unauthenticated-byte-limit] the connection of a member has no limit, and keeps its order', () => {
  const { bring, taken, ends, prove } = start()
  const before = bring(UNAUTHENTICATED_BYTES)
  prove()
  const all = Buffer.concat([before, bring(3 * UNAUTHENTICATED_BYTES)])
  expect([taken().equals(all), ends]).toEqual([true, []])
})

test('[unauthenticated-reads-yield] all strangers together get a part of each turn, and a short message does not wait for long ones', async () => {
  const [first, second, short] = [start(), start(), start()]
  first.bring(UNAUTHENTICATED_BYTES)
  second.bring(UNAUTHENTICATED_BYTES)
  short.bring(100)
  expect([first, second, short].map(({ taken }) => taken().length)).toEqual([
    UNAUTHENTICATED_TURN_BYTES,
    0,
    0,
  ])
  await nextTurn()
  expect(short.taken()).toHaveLength(100)
  expect(first.taken().length + second.taken().length).toBeLessThanOrEqual(2 * UNAUTHENTICATED_TURN_BYTES)
})
