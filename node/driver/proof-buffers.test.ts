import { expect, test } from 'vitest'
import { InvariantError } from '../../mesh/invariant.ts'
import { joinFrame, wasSent, wereStored, willSend } from './proof-buffers.ts'

const large = (): Buffer => Buffer.alloc(100_000, 7)

test('a proof is freed when all links have sent it, even if one is done before the next begins', async () => {
  const proof = large()
  willSend(proof)
  wasSent(proof)
  willSend(proof)
  for (const part of [proof.subarray(0, 10), proof.subarray(10)]) {
    await Promise.resolve()
    expect(proof.length).toBe(100_000)
    wasSent(part)
  }
  await Promise.resolve()
  expect(proof.length).toBe(0)
})

test('a proof is freed once, if two links send it within one turn', async () => {
  const proof = large()
  for (let link = 0; link < 2; link++) {
    willSend(proof)
    wasSent(proof)
  }
  await Promise.resolve()
  expect(proof.length).toBe(0)
})

test('a proof that shares its buffer stays', async () => {
  const proof = large().subarray(1)
  willSend(proof)
  wasSent(proof)
  await Promise.resolve()
  expect(proof.length).toBe(99_999)
})

test('[only-owner-frees] a link cannot report more bytes than it has got', () => {
  const proof = large()
  willSend(proof)
  wasSent(proof.subarray(10))
  expect(() => wasSent(proof.subarray(10))).toThrow(InvariantError)
})

test('stored proofs free their frame, but no buffer of anybody else', () => {
  const [whole, shared, foreign] = [large(), large().subarray(1), large()]
  const frame = joinFrame([whole, shared])
  expect([whole.length, shared.length, frame.length]).toEqual([0, 99_999, 199_999])
  wereStored([frame.subarray(1, 10), frame.subarray(10), foreign])
  expect([frame.length, foreign.length]).toEqual([0, 100_000])
})

test('a frame below 64 KiB stays, because the store may have a view of its proof', () => {
  const frame = joinFrame([Buffer.alloc(20_000), Buffer.alloc(20_000)])
  wereStored([frame.subarray(10_000)])
  expect(frame.length).toBe(40_000)
})
