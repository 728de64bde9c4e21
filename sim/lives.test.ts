import { describe, expect, test } from 'vitest'
import { actorKey } from '../mesh/ids.ts'
import type { ListOperation } from '../testnet/check/linearizability.ts'
import { Lives } from './lives.ts'

const key = actorKey('Ledger', 'a')

/** The lives of one name, whose incarnations began in these epochs. */
function lives(...epochs: readonly number[]): Lives {
  const made = new Lives()
  for (const [index, epoch] of epochs.entries()) made.started({ actor: key, incarnation: index + 1, epoch })
  return made
}
const read = (life: number, start: number, end = start + 1): ListOperation => ({
  kind: 'read',
  what: 'read',
  start,
  end,
  place: { life, size: 0 },
})

describe('lives of a name', () => {
  test('a deleted name continues in its next life', () => {
    const of = lives(1, 4)
    of.asked(key)
    of.deleted(key, 2, 3)
    expect(of.check(key, [read(1, 0), read(4, 5)])).toEqual([])
  })

  test('a call during a deletion may see either life', () => {
    const of = lives(1, 4)
    of.asked(key)
    of.deleted(key, 2, 6)
    expect(of.check(key, [read(1, 3, 9), read(4, 5)])).toEqual([])
  })

  test('a second first state in the same incarnation is found', () => {
    const of = lives(1)
    of.asked(key)
    of.started({ actor: key, incarnation: 1, epoch: 2 })
    expect(of.check(key, [read(1, 0), read(2, 5)]).join()).toContain(
      'incarnation 1 began in epoch 1 and again',
    )
  })

  test('an additional life without a requested end, and one without an incarnation, are found', () => {
    expect(
      lives(1, 4)
        .check(key, [read(1, 0), read(4, 5)])
        .join(),
    ).toContain('2 lives, and 0 were asked')
    expect(
      lives(1)
        .check(key, [read(3, 0)])
        .join(),
    ).toContain('no host had it under epoch 3')
  })

  test('a deleted life that is seen again is found', () => {
    const of = lives(1, 4)
    of.asked(key)
    of.deleted(key, 2, 3)
    expect(of.check(key, [read(1, 0), read(1, 5)]).join()).toContain('saw life 1, which was deleted')
  })
})
