import { expect, test } from 'vitest'
import { Addresses } from './addresses.ts'
import type { PeerId } from './ids.ts'
import type { Liveness } from './membership/types.ts'
import type { MeshParts } from './parts.ts'
import { NO_ACCESS } from './registry/state.ts'
import { Bench, boot, peer, pointerOf } from './test-support/role.ts'

/** What the peer `a` wants to be connected to, given where each source has the peer `b`. */
function wanted(b: {
  readonly disk?: string
  readonly pointer?: string
  readonly registry?: string
  readonly view?: readonly [Liveness, string]
}): ReadonlyMap<PeerId, readonly string[]> | undefined {
  const { env } = new Bench('a', [])
  const [id, list] = [peer('b'), (address: string | undefined) => (address === undefined ? [] : [address])]
  const members = b.view
    ? [{ peer: id, boot: boot('b'), liveness: b.view[0], description: { addresses: [b.view[1]] } }]
    : []
  const parts = {
    env,
    membership: { members: () => members },
    pointers: { current: { ...pointerOf('a', ['a', 'b']), addresses: { [id]: list(b.pointer) } } },
    follower: {
      state: b.registry && {
        access: NO_ACCESS,
        boots: new Map(),
        peers: new Map([[id, { peer: id, addresses: [b.registry] }]]),
      },
    },
  } as unknown as MeshParts
  new Addresses(parts, b.disk === undefined ? {} : { [id]: [b.disk] }).tick()
  return env.takeEffects().find((effect) => effect.type === 'want')?.peers
}

test('a peer that is not here is looked for wherever anybody heard of it, the last place first', () => {
  const all = { disk: 'disk', pointer: 'pointer', registry: 'registry' }
  expect(wanted(all)?.get(peer('b'))).toEqual(['disk', 'registry', 'pointer'])
  expect(wanted({ ...all, view: ['dead', 'view'] })?.get(peer('b'))).toEqual([
    'view',
    'disk',
    'registry',
    'pointer',
  ])
})

test('a peer that is here has the addresses that it tells, and old ones are forgotten', () => {
  const view = ['alive', 'view'] as const
  expect(wanted({ disk: 'disk', pointer: 'pointer', registry: 'registry', view })?.get(peer('b'))).toEqual([
    'view',
  ])
})

test('who left is looked for only while it keeps copies', () => {
  expect(wanted({ registry: 'registry', view: ['left', 'view'] })?.size).toBe(1)
  expect(wanted({ disk: 'disk', pointer: 'pointer', view: ['left', 'view'] })?.size).toBe(0)
})
