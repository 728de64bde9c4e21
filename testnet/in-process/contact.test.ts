import { describe, expect, test } from 'vitest'
import { type PeerId, peerId } from '../../mesh/ids.ts'
import { seededRandom } from '../random.ts'
import { Contact, NEVER } from './contact.ts'

const ids = ['a', 'b', 'c', 'd'].map(peerId)
const [a, b, c, d] = ids as [PeerId, PeerId, PeerId, PeerId]

function running() {
  const time = { now: 0 }
  const contact = new Contact(() => time.now)
  for (const id of ids) contact.runs(id)
  return { time, contact }
}

test('a link that is cut in one direction does not count, and works since both are repaired', () => {
  const { time, contact } = running()
  time.now = 10
  contact.cut(a, b)
  contact.cut(b, a)
  time.now = 20
  contact.mend(a, b)
  expect(contact.direct(b, a)).toBe(NEVER)
  time.now = 30
  contact.mend(b, a)
  contact.mend(b, a)
  expect(contact.direct(b, a)).toBe(30)
  expect(contact.direct(a, c)).toBe(0)
})

test('a peer that is frozen and has a slow disk counts again when both have ended', () => {
  const { time, contact } = running()
  contact.stops(a, 'frozen')
  contact.stops(a, 'slow disk')
  time.now = 5
  contact.runs(a, 'frozen')
  expect(contact.direct(a, a)).toBe(NEVER)
  time.now = 7
  contact.runs(a, 'slow disk')
  expect(contact.direct(a, a)).toBe(7)
  expect(contact.direct(peerId('unknown'), a)).toBe(NEVER)
})

test('a majority is reached since the last necessary peer came', () => {
  const { time, contact } = running()
  for (const id of [b, c, d]) contact.cut(a, id)
  expect(contact.majority(a, [a, b, c])).toBe(NEVER)
  time.now = 3
  contact.mend(a, d)
  time.now = 4
  contact.mend(a, c)
  expect(contact.majority(a, [a, b, c])).toBe(4)
  expect(contact.majority(a, [a, d])).toBe(3)
  expect(contact.overOne(a, b)).toBe(3)
  expect(contact.majority(a, [])).toBe(NEVER)
})

describe('agrees with a slow implementation that remembers every moment', () => {
  test.each([1, 2, 3, 4, 5])('seed %d', (seed) => {
    const random = seededRandom(seed)
    const { time, contact } = running()
    const cut = new Set<string>()
    const stopped = new Set<PeerId>()
    /** For each moment: the pairs whose link has worked since then. */
    const moments: Set<string>[] = []
    const passes = (x: PeerId, y: PeerId): boolean =>
      !stopped.has(x) && !stopped.has(y) && !cut.has(`${x}${y}`) && !cut.has(`${y}${x}`)
    const since = (x: PeerId, y: PeerId): number => {
      if (!passes(x, y)) return NEVER
      const broken = moments.findLastIndex((pairs) => !pairs.has(`${x}${y}`))
      return broken + 1
    }
    for (time.now = 0; time.now < 400; time.now++) {
      const [x, y] = [ids[Math.floor(random() * 4)]!, ids[Math.floor(random() * 4)]!]
      const draw = random()
      if (draw < 0.2 && x !== y) {
        cut.add(`${x}${y}`)
        contact.cut(x, y)
      } else if (draw < 0.6) {
        cut.delete(`${x}${y}`)
        contact.mend(x, y)
      } else if (draw < 0.65) {
        stopped.add(x)
        contact.stops(x)
      } else if (draw < 0.9) {
        stopped.delete(x)
        contact.runs(x)
      }
      for (const one of ids) for (const two of ids) expect(contact.direct(one, two)).toBe(since(one, two))
      moments.push(
        new Set(ids.flatMap((one) => ids.filter((two) => passes(one, two)).map((two) => `${one}${two}`))),
      )
    }
  })
})
