import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { ActorKey, CallerId } from '../../../mesh/ids.ts'
import type { CallFrame, CallProtocolFrame } from './frames.ts'
import { pack, readBody } from './packed.ts'

const count = fc.nat({ max: Number.MAX_SAFE_INTEGER })
const text = fc.string({ unit: 'grapheme', maxLength: 300 })
const bytes = fc.uint8Array({ maxLength: 300 }).map((each) => Buffer.from(each))
const call: fc.Arbitrary<CallFrame> = fc.record({
  kind: fc.constant('call' as const),
  token: text,
  id: fc.record({ caller: text.map((each) => each as CallerId), n: count, path: fc.constant('') }),
  lowWaterMarks: fc.record({ own: count, all: count }),
  chain: fc.constant([]),
  actor: text.map((each) => each as ActorKey),
  epoch: count,
  method: text,
  args: bytes,
  seed: fc.record({ id: fc.string(), at: fc.maxSafeNat() }),
  leftMs: count,
})
const again = fc.tuple(call, count).map(([frame, lost]): CallFrame => ({ ...frame, lost }))
const following = fc.tuple(call, count).map(([frame, after]): CallFrame => ({ ...frame, after }))
const key = fc.record({ name: text, digest: text, n: count, floor: count, isSession: fc.boolean() })
const keyed = fc.tuple(call, key).map(([frame, key]): CallFrame => ({ ...frame, key }))
const flagged = fc.tuple(fc.oneof(call, again, keyed), count, count).map(
  ([frame, from, to]): CallFrame => ({
    ...frame,
    isTimed: true,
    lowWaterMarks: { ...frame.lowWaterMarks, confirmed: [from, to] },
  }),
)
const result: fc.Arbitrary<CallProtocolFrame> = fc.record({
  kind: fc.constant('answer' as const),
  token: text,
  answer: fc.record({ kind: fc.constant('result' as const), result: bytes }),
})

describe('packed frames', () => {
  test('the usual call and its result come back unchanged', async () => {
    await fc.assert(
      fc.property(fc.oneof(call, again, following, keyed, flagged, result), (frame) => {
        expect(readBody(pack(frame))).toEqual(frame)
      }),
    )
  })

  test("a caller's versions come back, and a single one takes no more room", async () => {
    const { version: _, ...plain } = (await fc.sample(call, { numRuns: 1 }))[0] as CallFrame
    const single = { ...plain, versions: [3, 3] }
    const range = { ...plain, versions: [0, 2] }
    expect([readBody(pack(single)), readBody(pack(range))]).toEqual([single, range])
    expect(pack(single)).toHaveLength(pack(plain)!.length)
  })

  test('all other frames stay plain data', async () => {
    const [usual] = await fc.sample(call, { numRuns: 1 })
    for (const more of [
      { system: true },
      { incarnation: 1 },
      { resumes: usual!.id },
      { init: new Uint8Array() },
      { lost: 1, after: 1 },
      { lost: 1, key: (await fc.sample(key, { numRuns: 1 }))[0] },
      { durability: 'synced' },
      { chain: ['A/a'] },
      { id: { ...usual!.id, path: 'a.0' } },
      { actor: 'x'.repeat(3000) },
      { args: new Uint8Array(1_000_000) },
    ])
      expect(pack({ ...usual, ...more })).toBeUndefined()
    expect(pack({ kind: 'answer', token: '', answer: { kind: 'retry', why: '' } })).toBeUndefined()
  })

  test('a seed that no record could store is refused in both forms', async () => {
    const frame = { ...(await fc.sample(call, { numRuns: 1 }))[0]!, seed: { id: 'x'.repeat(65), at: 0 } }
    expect([readBody(frame), readBody(pack(frame))]).toEqual([undefined, undefined])
  })

  test('incomplete bytes are not a frame', async () => {
    await fc.assert(
      fc.property(fc.oneof(call, again, following, keyed), fc.nat(), (frame, at) => {
        const whole = pack({ ...frame, args: new Uint8Array() })!
        expect(readBody(whole.subarray(0, at % whole.length))).toBeUndefined()
      }),
    )
  })
})
