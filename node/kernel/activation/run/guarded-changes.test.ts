import { expect, test } from 'vitest'
import type { KeyClaim } from '../shared/guards.ts'
import { takeClaims } from './guarded-changes.ts'

const claimant = { isWanted: () => true, isPatient: false }

/** The claims of several guards. `held` has the names of those that are taken, and have not ended. */
function claimsOf(...names: string[]) {
  const held = new Set<string>()
  const take = async (name: string) => {
    if (name === 'taken') throw new Error(name)
    held.add(name)
    return () => void held.delete(name)
  }
  const claims = names.map(
    (name): KeyClaim => ({
      isChanged: true,
      keys: () => [name],
      take: () => (name === '' ? undefined : take(name)),
    }),
  )
  return { held, claims }
}

test('the claims of all guards are taken, and end together', async () => {
  const { held, claims } = claimsOf('', 'email', '', 'nickname')
  const end = await takeClaims(claims, claimant)
  expect([...held]).toEqual(['email', 'nickname'])
  end?.(undefined)
  expect([...held]).toEqual([])
})

test('a claim that fails ends those before it', async () => {
  const { held, claims } = claimsOf('email', 'taken', 'nickname')
  await expect(takeClaims(claims, claimant)).rejects.toThrow('taken')
  expect([...held]).toEqual([])
})

test('a change that adds no key waits for nothing', () => {
  expect(takeClaims(claimsOf('', '').claims, claimant)).toBeUndefined()
})
