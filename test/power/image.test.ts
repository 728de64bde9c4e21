import { expect, test } from 'vitest'
import { seededRandom } from '../../testnet/random.ts'
import { crashImage, type DiskState, Image, type Tear } from './image.ts'

const WRITES = 64
const START = 2 ** 20 + 512
const WRITE_BYTES = 4096

/** Ones were flushed, and twos over them are in the cache. No write begins at a page's start. */
function diskState(): DiskState {
  const flushed = new Image()
  flushed.write({ offset: START, bytes: Buffer.alloc(WRITES * WRITE_BYTES, 1) })
  const cached = Array.from({ length: WRITES }, (_, n) => ({
    offset: START + n * WRITE_BYTES,
    bytes: Buffer.alloc(WRITE_BYTES, 2),
  }))
  return { flushed, cached }
}

/** The mixtures of bytes that occur in the places of the writes. */
function mixturesIn(image: Image): Set<string> {
  const places = Array.from({ length: WRITES }, (_, n) => image.read(START + n * WRITE_BYTES, WRITE_BYTES))
  return new Set(places.map((bytes) => [...new Set(bytes)].sort().join('+')))
}

test.each<[Tear, string[]]>([
  ['no write', ['1']],
  ['some writes', ['1', '2']],
  ['some sectors', ['1+2']],
  ['all writes', ['2']],
])('a cut that keeps %s', (tear, mixtures) => {
  const state = diskState()
  expect(mixturesIn(crashImage(state, tear, seededRandom(1)))).toEqual(new Set(mixtures))
  expect(mixturesIn(state.flushed)).toEqual(new Set(['1']))
})

test('the seed decides which sectors survive', () => {
  const torn = (seed: number): Buffer =>
    crashImage(diskState(), 'some sectors', seededRandom(seed)).read(START, WRITES * WRITE_BYTES)
  expect(torn(1).equals(torn(1))).toBe(true)
  expect(torn(1).equals(torn(2))).toBe(false)
})
