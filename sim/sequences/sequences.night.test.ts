import { expect, test } from 'vitest'
import { type Event, mirrored, sequences } from './events.ts'
import { runNumbered, runSequence, SEQUENCES } from './run.ts'

const parsed = (text: string): Event[] => text.split(', ') as Event[]

test('of two mirror images, one is listed', () => {
  const listed = new Set(SEQUENCES.map(String))
  const twice = SEQUENCES.filter((events) => / [bc]/.test(`${events}`) && listed.has(`${mirrored(events)}`))
  expect([twice, listed.size]).toEqual([[], 11_573])
  expect(listed).toContain('stop a,stop b,stop c,wipe c')
})

test('after any two events, two of three machines have every answered call, and serve', {
  timeout: 600_000,
}, async () => {
  for (const index of sequences(2).keys()) expect((await runNumbered(index + 1)).problems).toEqual([])
})

test.each([
  'stop a, stop b, stop c, wipe c',
  'kill c, wait, stop a, wipe b',
  'power a, power b, power c',
  'stop a, return a, stop b, return b, stop c, wipe a',
  'wipe a, return a, wait, wipe b, return b, wait, wipe c',
])('two of three machines are enough after: %s', async (events) => {
  expect((await runSequence(parsed(events), 3, 1)).problems).toEqual([])
})

test.each([
  'power a, power b, power c',
  'kill-holder a, return a, power b',
  'kill-process a, cut b, kill-holder c',
  'stop a, kill-process b, wipe c',
])('two of three machines with attached processes are enough after: %s', async (events) => {
  expect((await runSequence(parsed(events), 3, 1, {}, true)).problems).toEqual([])
})

test.each([
  'stop a, stop b, stop c, stop d, stop e, wipe d, wipe e',
  'kill a, kill b, wait, stop c, wipe d, wipe e',
  'power a, power b, power c, power d, power e',
  'cut a, stop b, wait, return a, power c, return b, wipe d',
  'wipe a, wipe b, return a, return b, wait, wipe c, wipe d',
])('three of five machines are enough after: %s', async (events) => {
  expect((await runSequence(parsed(events), 5, 1)).problems).toEqual([])
})
