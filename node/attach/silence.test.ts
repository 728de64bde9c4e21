import { expect, test } from 'vitest'
import { BEAT_MS, Silence } from './silence.ts'

test.each([
  ['is stopped', false, 0, 10_000],
  ['is in an endless loop', true, BEAT_MS, 10_000],
  ['gets a tenth of a processor', true, BEAT_MS / 10, 1000],
  ['gets no processor', true, 0, 0],
  ['computes while its judge stalls', true, 10 * BEAT_MS, 10_000],
])('[slow-is-not-frozen]: the silence of a process that %s', (_, isRunnable, msPerLook, ownMs) => {
  let looks = 0
  const silence = new Silence(() => ({ isRunnable, processorMs: msPerLook * looks++ }))
  for (let n = 0; n <= 20; n++) silence.look(1)
  expect(silence).toMatchObject({ watchedMs: 10_000, ownMs })
  silence.end()
  silence.look(1)
  expect(silence).toMatchObject({ watchedMs: 0, ownMs: 0 })
})

test('all watched time counts if the system says nothing about the process', () => {
  const silence = new Silence()
  for (let n = 0; n <= 2; n++) silence.look(undefined)
  expect(silence.ownMs).toBe(2 * BEAT_MS)
})
