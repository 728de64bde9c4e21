import { expect, test } from 'vitest'
import { toReadable } from './readable.ts'

test('weights are shown by their type and size, and small arrays by their content', () => {
  const state = { weights: new Float32Array(12_000_000), bias: Float32Array.of(0.5), key: Uint8Array.of(1) }
  expect(toReadable(state)).toEqual({
    weights: '[Float32Array of 48000000 bytes]',
    bias: { 0: 0.5 },
    key: 'base64:AQ==',
  })
})
