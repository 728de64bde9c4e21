// The gate, with streams in place of sockets and the clock in the test's hand. stranger.night.test.ts has real ones.

import { EventEmitter } from 'node:events'
import type { Server, Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { AddressFilter, type AddressLists } from '../address-lists.ts'
import {
  ADDRESS_BUDGET,
  ALL_UNAUTHENTICATED_BUDGET,
  CONNECTION_COST,
  GREETING_COST,
  UNAUTHENTICATED_BYTES,
  UNAUTHENTICATED_MS,
} from '../limits.ts'
import { SocketGate } from './gate.ts'
import { distrust, trust } from './strangers.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => void vi.useRealTimers())

const pass = (ms = 0): Promise<unknown> => vi.advanceTimersByTimeAsync(ms)

function start(lists: AddressLists = {}) {
  const accepted: PassThrough[] = []
  const server = Object.assign(new EventEmitter(), { listening: true })
  server.on('connection', (socket) => accepted.push(socket))
  const gate = new SocketGate({ isAllowed: new AddressFilter(lists).allows, warn: () => {} })
  gate.guard(server as unknown as Server)
  async function connect(remoteAddress: string, count = 1, greeting = 'hello'): Promise<PassThrough[]> {
    const sockets = Array.from({ length: count }, () =>
      Object.assign(new PassThrough(), { remoteAddress, bytesRead: 0 }),
    )
    for (const socket of sockets) {
      server.emit('connection', socket)
      if (greeting !== '') socket.write(greeting)
    }
    await pass()
    return sockets
  }
  return { accepted, connect, gate }
}

function prove(socket: PassThrough): void {
  const connection = { timeline: {}, muxer: {}, onData: () => {} }
  distrust(connection as unknown as MultiaddrConnection, socket as unknown as Socket)
  trust(connection as unknown as Connection)
}

const open = (sockets: readonly PassThrough[]): number => sockets.filter(({ destroyed }) => !destroyed).length

test.each([
  ['10.1.2.3', 1],
  ['::ffff:10.1.2.3', 1],
  ['fd00::1', 1],
  ['10.0.0.9', 0],
  ['::ffff:10.0.0.9', 0],
  ['11.0.0.1', 0],
  ['::1', 0],
])('[close-excluded-addresses] the lists decide about %s', async (host, expected) => {
  const { connect } = start({ allow: ['10.0.0.0/8', 'fd00::/8'], deny: ['10.0.0.9'] })
  expect(open(await connect(host, 1, ''))).toBe(expected)
})

test.each(['', 'localhost', '10.0.0.1:4001', '10.0.0.0/', '10.0.0.0/33', '10.0.0.0/8/8'])(
  'the entry "%s" is refused',
  (entry) =>
    expect(() => new AddressFilter({ deny: [entry] })).toThrow(`deny has "${entry}": give an IP address`),
)

test('[bounded-waiting-sockets] silent sockets are limited, push out only their own kind, and never reach libp2p', async () => {
  const { accepted, connect } = start()
  const slow = await connect('slow', 1, '')
  const flood = await connect('a', 1300, '')
  expect(open(flood)).toBe(ADDRESS_BUDGET.waiting)
  for (const host of 'bcd') flood.push(...(await connect(host, 200, '')))
  expect([open(flood), open(slow)]).toEqual([ALL_UNAUTHENTICATED_BUDGET.waiting - 1, 1])
  const greeting = await connect('a')
  expect(accepted).toEqual(greeting)
})

test('[bounded-waiting-sockets] a socket that begins with more than a greeting is closed', async () => {
  const { accepted, connect } = start()
  expect([open(await connect('a', 1, 'x'.repeat(GREETING_COST + 1))), accepted]).toEqual([0, []])
})

test.each([
  ['one address', ADDRESS_BUDGET, () => 'a'],
  ['ever new addresses', ALL_UNAUTHENTICATED_BUDGET, (n: number) => `${n}`],
])(
  '[handshake-needs-budget] strangers from %s get their budget, and no more',
  async (_, { handshakes, bytesPerSecond }, hostOf) => {
    const { accepted, connect } = start()
    for (let n = 0; n < 600; n++) {
      await connect(hostOf(n))
      for (const socket of accepted) if (socket.writable) socket.end(Buffer.alloc(UNAUTHENTICATED_BYTES))
      await pass(100)
    }
    const paid = handshakes + (60 * bytesPerSecond) / (CONNECTION_COST + UNAUTHENTICATED_BYTES)
    expect(accepted.length).toBeLessThanOrEqual(paid)
    expect(accepted.length).toBeGreaterThan(paid - 3)
  },
)

test('[handshake-needs-budget] members pay nothing, however many share an address', async () => {
  const { accepted, connect } = start()
  for (let n = 0; n < 300; n++) prove((await connect('a'))[0]!)
  expect(accepted).toHaveLength(300)
})

test('[members-have-own-budget] during a flood, a member gets in at once, and a new address is next', async () => {
  const { accepted, connect, gate } = start()
  gate.metMemberAt('10.0.0.1')
  for (const host of 'abc') await connect(host, 80)
  await pass(100)
  accepted.length = 0
  const [joiner] = await connect('joiner')
  const [member] = await connect('::ffff:10.0.0.1')
  expect(accepted).toEqual([member])
  await pass(1000)
  expect(accepted[1]).toBe(joiner)
})

test('[handshake-time-limit] only the socket of a member stays open', async () => {
  const { connect } = start()
  const [member, ...others] = [...(await connect('a', 2)), ...(await connect('a', 1, ''))]
  prove(member!)
  await pass(UNAUTHENTICATED_MS)
  expect([open([member!]), open(others)]).toEqual([1, 0])
})
