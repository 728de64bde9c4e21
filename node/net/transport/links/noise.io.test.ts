import { randomBytes } from 'node:crypto'
import type { MessageStream } from '@libp2p/interface'
import { afterEach, expect, it, vi } from 'vitest'
import { free } from '../../../../checkpoint/owned-bytes.ts'
import { InvariantError } from '../../../../mesh/invariant.ts'
import { type Kind, secure } from '../test-support/noise-pair.ts'
import { sodiumCrypto } from './noise.ts'

/** Sizes of packets, including 1200 bytes, from which on noise uses another cipher. */
const SIZES = [0, 1, 15, 16, 1199, 1200, 12_000, 65_519, 65_520, 200_000]

const ends: (() => unknown)[] = []
afterEach(async () => {
  vi.restoreAllMocks()
  for (const end of ends.splice(0)) await end()
})

async function arrived(at: MessageStream, bytes: number): Promise<Buffer> {
  const parts: Uint8Array[] = []
  const whole = Promise.withResolvers<void>()
  let size = 0
  at.addEventListener('message', ({ data }) => {
    parts.push(data.subarray())
    size += data.byteLength
    if (size >= bytes) whole.resolve()
  })
  at.addEventListener('close', ({ error }) => whole.reject(error ?? new Error('closed')))
  await whole.promise
  return Buffer.concat(parts)
}

const PAIRS: readonly (readonly [Kind, Kind])[] = [
  ['cheaper', 'as libp2p has it'],
  ['as libp2p has it', 'cheaper'],
  ['cheaper', 'cheaper'],
]

it.each(PAIRS)(
  '[sodium-encrypts] a peer with noise %s understands one with noise %s, and is understood',
  async (one, other) => {
    const { near, far } = await secure(ends, one, other)
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      const messages = SIZES.map((size) => randomBytes(size))
      const sent = Buffer.concat(messages)
      const received = arrived(to, sent.length)
      for (const message of messages) {
        from.send(message)
        await from.onDrain()
      }
      expect((await received).equals(sent)).toBe(true)
    }
  },
)

const packet = (sealed: Uint8Array): Uint8Array =>
  Buffer.concat([Uint8Array.of(sealed.length >> 8, sealed.length & 0xff), sealed])
const flipped = (bytes: Uint8Array, at: number): Uint8Array =>
  bytes.map((byte, n) => (n === at ? byte ^ 1 : byte))
const FORGERIES: Readonly<Record<string, (sealed: Uint8Array) => Uint8Array>> = {
  'another text': (sealed) => flipped(sealed, 0),
  'another tag': (sealed) => flipped(sealed, sealed.length - 1),
  'its last byte missing': (sealed) => sealed.subarray(0, -1),
  'no text': (sealed) => sealed.subarray(-16),
  'less than a tag': (sealed) => sealed.subarray(0, 15),
}

it.each(Object.keys(FORGERIES).flatMap((how) => [100, 2_000].map((size) => [how, size] as const)))(
  '[sodium-encrypts] a packet with %s, of %i bytes, ends the connection',
  async (how, size) => {
    for (const kind of ['as libp2p has it', 'cheaper'] as const) {
      const { raw, near, far } = await secure(ends, 'cheaper', kind)
      const { send } = raw
      raw.send = (data) => send.call(raw, packet(FORGERIES[how]!(data.subarray(2))))
      const received = arrived(far, 1)
      near.send(randomBytes(size))
      await expect(received, kind).rejects.toThrow()
      expect(far.status, kind).toBe('aborted')
    }
  },
)

it('[reader-stops-without-throw] reading a packet throws no error', async () => {
  const { near, far } = await secure(ends, 'cheaper', 'cheaper')
  const thrown = vi.spyOn(globalThis, 'RangeError')
  const received = arrived(far, 100)
  near.send(randomBytes(100))
  await received
  expect(thrown).not.toHaveBeenCalled()
})

it('[reader-stops-without-throw] a length can arrive byte by byte', async () => {
  const { raw, near, far } = await secure(ends, 'cheaper', 'cheaper')
  const { send } = raw
  raw.send = (data) => [...data.subarray()].every((byte) => send.call(raw, Uint8Array.of(byte)))
  const received = arrived(far, 3)
  near.send(Uint8Array.of(1, 2, 3))
  expect([...(await received)]).toEqual([1, 2, 3])
})

it('[freed-bytes-throw] a part that is freed before its encryption is not sent as an empty one', () => {
  const [nonce, key] = [new Uint8Array(12), new Uint8Array(32)]
  const bytes = Buffer.alloc(20_000)
  free(bytes)
  expect(() => sodiumCrypto.chaCha20Poly1305Encrypt(bytes, nonce, new Uint8Array(), key)).toThrow(
    InvariantError,
  )
})
