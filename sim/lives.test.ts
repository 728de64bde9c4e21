import { describe, expect, test } from 'vitest'
import { actorKey } from '../mesh/ids.ts'
import type { ListOperation } from '../testnet/check/linearizability.ts'
import { ABSENT } from './ledger.ts'
import { Lives } from './lives.ts'

const key = actorKey('Ledger', 'a')

/** Two lives of one name in one epoch. */
function lives(incarnations = [1, 2]) {
  const of = new Lives()
  const start = { key, actor: key, epoch: 1, restored: false }
  const [first, second] = incarnations.map((incarnation) => {
    const life = of.name(start)
    of.started({ ...start, incarnation })
    return life
  }) as [number, number]
  return { of, first, second, check: (...operations: ListOperation[]) => of.check(key, operations).join() }
}
const read = (life: number, start: number, size = life === ABSENT ? 0 : 1): ListOperation => ({
  kind: 'read',
  what: 'read',
  start,
  end: start + 1,
  place: { life, size },
})

describe('lives of a name', () => {
  test('a call during a deletion may see either life, and a later one only the next', () => {
    const { of, first, second, check } = lives()
    of.asked(key)
    of.deleted(key, { start: 2, end: 6 })
    expect(check(read(first, 0), read(first, 5), read(second, 5), read(second, 7))).toBe('')
    expect(check(read(first, 0), read(first, 7))).toContain('was deleted by 6')
  })

  test('a second first state in the same incarnation, and one without an incarnation, are found', () => {
    const { of, first, second, check } = lives([1, 1])
    of.asked(key)
    expect(check(read(first, 0), read(second, 5))).toContain('incarnation 1, and an earlier one 1')
    expect(check(read(3, 0))).toContain('no host has started life 3')
  })

  test('only a provisional life may end unasked', () => {
    const { first, second, check } = lives()
    expect(check(read(first, 0, 0), read(ABSENT, 2), read(second, 5))).toBe('')
    for (const next of [second, ABSENT])
      expect(check(read(first, 0), read(next, 5, 0))).toContain('0 were asked')
  })

  test('a read that misses an actor is found', () => {
    const { of, first, check } = lives()
    of.asked(key)
    expect(check(read(first, 0), read(ABSENT, 2), read(first, 4))).toContain('found no actor')
  })

  test('a repeated call that deletes the next actor, too, is found', () => {
    const { of, first, second, check } = lives()
    of.asked(key)
    of.deleted(key, { start: 2, end: 3, life: second })
    expect(check(read(first, 0), read(second, 2))).toContain('1 were asked')
  })

  test('a stopped name has no next life until it is freed', () => {
    const { of, second, check } = lives()
    of.deleted(key, { start: 2, end: 3, keepName: true })
    expect(check(read(second, 5))).toContain('was deleted by 3')
    of.freed(key)
    expect(check(read(second, 5))).toBe('')
  })
})
