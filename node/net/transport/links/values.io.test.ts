// Large values on real links. checkpoint/repeated-values.test.ts has the rules of what is remembered.

import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { writePlain } from '../../../../checkpoint/cbor-writer.ts'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { REMEMBERED_MS } from '../../../../checkpoint/repeated-values.ts'
import { share, spend } from '../../../../checkpoint/shared-buffers.ts'
import type { ServiceFrame } from '../../../ports/ports.ts'
import { Peers, type TestPeer, until } from '../test-support/peers.ts'

const MEGABYTE = 2 ** 20
const FEW_BYTES = 1000

async function pair(): Promise<readonly [TestPeer, TestPeer]> {
  const peers = new Peers()
  onTestFinished(() => peers.stop())
  return await peers.pair()
}

const callWith = (args: Uint8Array): ServiceFrame => ({ service: 'call', body: { args }, valuesAt: 0 })

/** Returns how many bytes the frame has added to the link's queue. */
function send(from: TestPeer, to: TestPeer, frame: ServiceFrame, flow?: string): number {
  const before = from.network.queued(to.id)
  expect(from.network.sendService(to.id, frame, flow)).toBe(true)
  return from.network.queued(to.id) - before
}

async function bodiesAt(peer: TestPeer, count: number): Promise<readonly unknown[]> {
  await until(() => peer.of('service').length === count)
  return peer.of('service').map(({ frame }) => frame.body)
}

const argsIn = (body: unknown): Uint8Array => (body as { args: Uint8Array }).args

test('[values-keep-one-lane] a repeat does not overtake its value, and keeps its place in its flow', async () => {
  const [a, b] = await pair()
  const weights = randomBytes(MEGABYTE)
  const all = [encode([1, weights]), encode([2, weights]), encode([3])]
  expect(send(a, b, callWith(all[0]!), 'first')).toBeGreaterThan(MEGABYTE)
  expect(send(a, b, callWith(all[1]!), 'second')).toBeLessThan(FEW_BYTES)
  send(a, b, { service: 'call', body: { args: all[2] } }, 'second')
  const bodies = await bodiesAt(b, all.length)
  expect(bodies.map((body, n) => Buffer.compare(argsIn(body), all[n]!))).toEqual([0, 0, 0])
})

test('both ends free a spent call when the link has forgotten its value', async () => {
  const [a, b] = await pair()
  const weights = randomBytes(MEGABYTE)
  const args = share(encode([weights]))
  send(a, b, callWith(args))
  spend(args) // The link has not written a byte yet.
  const arrived = argsIn((await bodiesAt(b, 1))[0])
  expect(Buffer.compare(arrived, encode([weights]))).toBe(0)
  spend(arrived)
  const now = performance.now.bind(performance)
  const later = vi.spyOn(performance, 'now').mockImplementation(() => now() + REMEMBERED_MS)
  onTestFinished(() => later.mockRestore())
  await until(() => args.length + arrived.length === 0)
  expect(send(a, b, callWith(encode([weights])))).toBeGreaterThan(MEGABYTE)
})

test('a value crosses once in the packets of attached processes, which their sender may change afterwards', async () => {
  const [a, b] = await pair()
  const weights = randomBytes(MEGABYTE)
  const packetOf = (n: number) =>
    Buffer.concat([Buffer.from('ids'), writePlain({ args: encode([n, weights]) })])
  const sizes = [1, 2].map((n) => {
    const body = packetOf(n)
    const bytes = send(a, b, { service: 'attached', body, valuesAt: 'ids'.length })
    body.fill(0)
    return bytes
  })
  expect(sizes[1]).toBeLessThan(FEW_BYTES)
  const bodies = await bodiesAt(b, 2)
  expect(bodies.map((body, n) => packetOf(n + 1).equals(body as Uint8Array))).toEqual([true, true])
})

test('a new link knows no value of the old one', async () => {
  const [a, b] = await pair()
  a.want(b)
  const args = encode([randomBytes(MEGABYTE)])
  send(a, b, callWith(args))
  await bodiesAt(b, 1)
  a.network.relink(b.id, b.boot)
  await until(() => a.of('connected').length === 2 && b.of('connected').length === 2)
  expect(send(a, b, callWith(args))).toBeGreaterThan(MEGABYTE)
  expect(Buffer.compare(argsIn((await bodiesAt(b, 2))[1]), args)).toBe(0)
})

test('a frame that another peer passes on has all its bytes', async () => {
  const [a, b] = await pair()
  const args = encode([randomBytes(MEGABYTE)])
  for (let n = 0; n < 2; n++) expect(send(a, b, { ...callWith(args), to: a.id })).toBeGreaterThan(MEGABYTE)
  for (const body of await bodiesAt(b, 2)) expect(Buffer.compare(argsIn(body), args)).toBe(0)
})
