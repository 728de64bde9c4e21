// Decoding is total, and accepts exactly what the protocol's types allow.

import { Encoder } from 'cbor-x'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { LogKey, PeerId } from '../../../mesh/ids.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import type { ServiceFrame } from '../../ports/ports.ts'
import { Lane } from './chunks.ts'
import {
  decodeFacts,
  decodeMeshMessage,
  decodePlain,
  decodeRelayedFrame,
  decodeServiceFrame,
  encodeMessage,
  encodeService,
  laneOf,
} from './codec.ts'
import * as schemas from './schemas.ts'
import { boot, commands, fact, log, peer, samples } from './test-support/samples.ts'

const over = (value: unknown): unknown => {
  const decoded = decodePlain(encodeMessage(value as MeshMessage) as Uint8Array)
  return decoded.ok ? decodeMeshMessage(decoded.value) : undefined
}

describe('decodeMeshMessage', () => {
  it.each(
    samples.map((sample) => [
      sample.kind === 'cmd'
        ? `cmd ${(sample as { issued: { command: { kind: string } } }).issued.command.kind}`
        : sample.kind,
      sample,
    ]),
  )('carries %s over unchanged', (_name, sample) => {
    expect(over(sample)).toEqual(sample)
  })

  it('has a sample of every kind of message and command, which the fuzzer needs as seeds', () => {
    const kinds = (all: readonly { readonly kind: string }[]) => new Set(all.map(({ kind }) => kind))
    expect(kinds(samples)).toEqual(new Set(Object.keys(schemas.messages)))
    expect(kinds(commands)).toEqual(new Set(Object.keys(schemas.commands)))
  })

  it('refuses to relay messages that prove a link, and relayed ones', () => {
    const ack = { kind: 'ack', log, store: 's', length: 1 }
    const held = { kind: 'held', log, store: 's', length: 3 }
    const once = { kind: 'relayed', from: peer, boot, message: held }
    expect(over(once)).toBeDefined()
    for (const message of [ack, once, { kind: 'relay', to: peer, message: held }]) {
      expect(over({ kind: 'relay', to: peer, message })).toBeUndefined()
      expect(over({ kind: 'relayed', from: peer, boot, message })).toBeUndefined()
    }
  })

  it('treats an optional field that is undefined as missing', () => {
    const message = { kind: 'records', log, from: 0, blocks: [], commit: 1 }
    expect(Object.keys(over({ ...message, round: undefined }) as object)).toEqual(Object.keys(message))
  })

  it('refuses messages with one field missing or of another type', () => {
    const optional = new Set(['signature', 'pointer', 'accepted', 'filled', 'round', 'lostAt', 'for'])
    for (const sample of samples) {
      for (const key of Object.keys(sample)) {
        const { [key]: _, ...rest } = sample as Record<string, unknown>
        if (!(optional.has(key) && sample.kind !== 'pointer')) expect(decodeMeshMessage(rest)).toBeUndefined()
        expect(decodeMeshMessage({ ...sample, [key]: Symbol('no') })).toBeUndefined()
      }
    }
    expect(decodeMeshMessage({ kind: 'ping', seq: -1, facts: [] })).toBeUndefined()
    expect(decodeFacts([{ ...fact, boot: `other/${'0'.repeat(32)}` }])).toBeUndefined()
  })

  it('is total: no value and no bytes make it throw', async () => {
    await fc.assert(
      fc.property(
        fc.anything({
          withBigInt: true,
          withMap: true,
          withSet: true,
          withTypedArray: true,
          withNullPrototype: true,
        }),
        (value) => {
          decodeMeshMessage(value)
          decodeFacts(value)
          decodeServiceFrame(value)
          decodeRelayedFrame(value)
        },
      ),
      { numRuns: 2_000 },
    )
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (garbage) => {
        const decoded = decodePlain(garbage)
        if (decoded.ok) decodeMeshMessage(decoded.value)
      }),
      { numRuns: 5_000 },
    )
  })

  it('is total for messages with a few bytes changed', async () => {
    const encoded = samples.map((sample) => encodeMessage(sample as unknown as MeshMessage) as Uint8Array)
    const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 })
    await fc.assert(
      fc.property(fc.constantFrom(...encoded), changes, (original, changed) => {
        const copy = Uint8Array.from(original)
        for (const [at, value] of changed) copy[at % copy.length] = value
        const decoded = decodePlain(copy)
        if (decoded.ok) decodeMeshMessage(decoded.value)
      }),
      { numRuns: 5_000 },
    )
  })
})

describe('service frames', () => {
  it('carry plain data, and refuse functions without throwing', () => {
    const body = {
      kind: 'call',
      n: 2 ** 40,
      left: 1.5,
      none: undefined,
      list: [null, true],
      bytes: Uint8Array.of(7),
    }
    const decoded = decodePlain(encodeService({ service: 's', body })!)
    expect(decoded.ok && decodeServiceFrame(decoded.value)).toEqual({ service: 's', body })
    expect(encodeService({ service: 's', body: () => 1 })).toBeUndefined()
  })

  it('name their receiver or their sender, never both, because they are passed on once', () => {
    const over = (frame: object): unknown => {
      const decoded = decodePlain(encodeService(frame as ServiceFrame)!)
      return decoded.ok ? decodeRelayedFrame(decoded.value) : undefined
    }
    const body = { map: new Map([['x', 1]]), bytes: Uint8Array.of(7) }
    const asked = { service: 's', body, to: peer }
    const passed = { service: 's', body, from: boot }
    expect([over(asked), over(passed)]).toEqual([asked, passed])
    expect(over(over(asked) as object)).toEqual(asked)
    expect([over({ ...asked, ...passed }), over({ service: 's', body })]).toEqual([undefined, undefined])
  })
})

it('refuses bytes that would decode to far more data', () => {
  const holdsItself = Uint8Array.of(0xd8, 28, 0x82, 0x80, 0xd8, 29, 0)
  const pattern = new Encoder({ structuredClone: true }).encode(/(a+)+b/)
  for (const bytes of [holdsItself, pattern]) expect(decodePlain(bytes).ok).toBe(false)
})

it('failure detection goes first, fetched blocks last', () => {
  expect(laneOf({ kind: 'ping', seq: 1, facts: [] })).toBe(Lane.membership)
  expect(laneOf({ kind: 'fetched', log: log as LogKey, from: 0, id: 0, proofs: [] })).toBe(Lane.bulk)
  const fetched = { kind: 'fetched', log: log as LogKey, from: 0, id: 0, proofs: [] } as const
  expect(laneOf({ kind: 'relay', to: peer as PeerId, message: fetched })).toBe(Lane.bulk)
  expect(laneOf({ kind: 'offer', log: log as LogKey })).toBe(Lane.protocol)
})
