import { expect, test } from 'vitest'
import { logKey } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { boot, peer, store } from '../test-support/role.ts'
import { roleIn } from './access.ts'
import { rescueRegistry } from './rescued.ts'
import type { Role } from './roles.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Command } from './types.ts'

/** The admin `a`, and admitted members with these roles. The key of an invite is its ID. */
function meshWith(roles: Record<string, Role> = {}) {
  const table = emptyRegistry(logKey('log-0'))
  let n = 0
  const apply = (by: string, command: Command): string => {
    const result = applyValidated(table, { boot: boot(by), n: ++n, lowWaterMark: n, command })
    return result.ok ? 'ok' : result.why
  }
  const admit = (name: string, by = name, more = {}): string => {
    const ids = { peer: peer(name), name, store: store(name), boot: boot(name) }
    const entry = { ...ids, addresses: [], labels: {}, types: ['A'], canHost: true, canKeep: true, ...more }
    return apply(by, { kind: 'admit', entry, previous: [] })
  }
  const invite = (id: string, uses = 1, role: Role = 'host') =>
    apply('a', { kind: 'invite', id, key: id, role, uses, at: 0, endsAt: 100 })
  const redeem = (key: string, name: string, at = 1) =>
    apply('a', { kind: 'redeem', key, proof: '', peer: peer(name), name, at })
  const leave = (name: string) =>
    (['leaving', 'left'] as const).map((kind) => apply(name, { kind, peer: peer(name), boot: boot(name) }))
  admit('a')
  apply('a', { kind: 'rotate', key: 'secret' })
  for (const [name, role] of Object.entries(roles))
    expect([invite(name, 2, role), redeem(name, name), admit(name)]).toEqual(['ok', 'ok', 'ok'])
  return { table, apply, admit, invite, redeem, leave, roleOf: (name: string) => roleIn(table, peer(name)) }
}

test('[invite-has-limits] an invite admits as many peers as it has uses, each once, until it ends', () => {
  const { table, apply, invite, redeem, roleOf } = meshWith()
  invite('two', 2, 'keep')
  invite('late')
  invite('gone')
  apply('a', { kind: 'withdraw', id: 'gone' })
  expect([...'bbcdc'].map((name) => redeem('two', name))).toEqual(['ok', 'ok', 'ok', 'invite-used', 'ok'])
  invite('two', 2) // repeated under a new boot
  expect([redeem('two', 'd'), redeem('late', 'd', 100), redeem('gone', 'd')]).toEqual([
    'invite-used',
    'invite-expired',
    'unknown-invite',
  ])
  redeem('secret', 'c')
  expect([...'bcd'].map(roleOf)).toEqual(['keep', 'admin', undefined])
  expect(decodeRegistry(encodeRegistry(table)).access).toEqual(table.access)
})

test('an invite only adds rights, so it turns no keeper into a caller, and no caller into a keeper', () => {
  const { redeem, roleOf } = meshWith({ c: 'call', k: 'keep', h: 'host' })
  redeem('c', 'k')
  redeem('k', 'c')
  expect([...'ck'].map(roleOf)).toEqual(['call', 'keep'])
  redeem('h', 'k')
  expect(roleOf('k')).toBe('host')
})

test('[expulsion-is-final] an expelled peer is not admitted again, and its commands are refused', () => {
  const { table, apply, admit, redeem } = meshWith({ b: 'host' })
  apply('a', { kind: 'expel', peer: peer('b'), at: 1 })
  expect([table.peers.has(peer('b')), table.boots.get(boot('b'))?.status]).toEqual([false, 'superseded'])
  expect([admit('b'), apply('b', { kind: 'noop' }), redeem('secret', 'b')]).toEqual(Array(3).fill('expelled'))
})

test('[demotion-revokes-credentials] whoever loses rights cannot get them back with what it has', () => {
  for (const loss of [
    { kind: 'expel', at: 1 },
    { kind: 'role', role: 'call' },
  ] as const) {
    const { apply, redeem } = meshWith({ b: 'host', c: 'admin' })
    apply('a', { ...loss, peer: peer('b') })
    expect([redeem('b', 'new'), redeem('secret', 'd')]).toEqual(['unknown-invite', 'ok'])
    const keys = [{}, { key: 'secret' }, { key: 'next' }]
    expect(keys.map((key) => apply('a', { ...loss, peer: peer('c'), ...key }))).toEqual([
      'not-allowed',
      'not-allowed',
      'ok',
    ])
    apply('a', { kind: 'rotate', key: 'secret' })
    expect([redeem('secret', 'e'), redeem('next', 'e')]).toEqual(['unknown-invite', 'ok'])
  }
})

test('[first-admin-sets-secret] once the mesh has a secret, an unlisted key can do nothing', () => {
  const { apply, admit } = meshWith()
  expect([admit('x'), admit('x', 'a'), apply('x', { kind: 'rotate', key: 'own' })]).toEqual(
    Array(3).fill('not-allowed'),
  )
})

test('[hosts-can-appoint-admin] most of the hosts make an admin, but only while none runs', () => {
  const { table, apply, admit, leave, roleOf } = meshWith({ b: 'host', c: 'host', d: 'host', k: 'keep' })
  const nominate = (by: string) => apply(by, { kind: 'nominate', peer: peer('b') })
  expect(nominate('b')).toBe('not-allowed')
  leave('a')
  expect([...[...'bbk'].map(nominate), roleOf('b')]).toEqual(['ok', 'ok', 'not-allowed', 'host'])
  table.boots.delete(boot('a')) // it returns under the same name of a boot
  admit('a')
  leave('a')
  expect([nominate('c'), roleOf('b'), nominate('d'), roleOf('b')]).toEqual(['ok', 'host', 'ok', 'admin'])
})

test('a rescuer that its copy does not list is a host', () => {
  const { table, admit } = meshWith()
  rescueRegistry(table, { generation: 1, boot: boot('b'), at: 0, cause: '' })
  expect(admit('b')).toBe('ok')
})

test('[issuer-speaks-for-itself] a peer speaks only for itself, and offers only what its role allows', () => {
  const { table, apply, admit } = meshWith({ b: 'host', k: 'keep', c: 'call' })
  expect([
    admit('b', 'c'),
    admit('c', 'c', { boot: boot('b', '1') }),
    apply('b', { kind: 'leaving', peer: peer('a'), boot: boot('a') }),
    apply('k', { kind: 'stored', journal: logKey('j'), store: store('b') }),
  ]).toEqual(Array(4).fill('not-allowed'))
  expect([admit('c', 'c', { hasArchiveKey: true }), table.peers.get(peer('c'))!.hasArchiveKey]).toEqual([
    'ok',
    undefined,
  ])
  expect([...'kc'].map((name) => table.peers.get(peer(name)))).toMatchObject([
    { canHost: false, canKeep: true, types: [] },
    { canHost: false, canKeep: false, types: [] },
  ])
})

test('ended invites and peers that have left do not pile up', () => {
  const { table, admit, invite, redeem, leave } = meshWith()
  for (let n = 0; n < 30; n++) {
    redeem('secret', `machine ${n}`)
    admit(`machine ${n}`)
    leave(`machine ${n}`)
  }
  expect(table.access.members).toHaveLength(11)
  for (let n = 0; n < 1100; n++) {
    invite(`${n}`)
    redeem(`${n}`, `peer ${n}`)
  }
  expect([table.access.invites.length, table.access.members.length]).toEqual([101, 1000])
})

test('a host lets a dead peer leave, which stays listed only if it was invited', () => {
  const { apply, roleOf } = meshWith({ b: 'host', c: 'host', d: 'host', e: 'host' })
  for (const name of 'ae') {
    apply('b', { kind: 'recover', boot: boot(name), journals: {}, cause: '', at: 0, owners: {} })
    for (const kind of ['leaving', 'left'] as const)
      expect(apply('b', { kind, peer: peer(name), boot: boot(name) })).toBe('ok')
  }
  expect([...'ae'].map(roleOf)).toEqual([undefined, 'host'])
})

test('scripts that come and go do not push a former replica out of the members', () => {
  const { table, admit, redeem, leave, roleOf } = meshWith()
  for (const name of ['server', ...Array.from({ length: 30 }, (_, n) => `script${n}`)]) {
    redeem('secret', name)
    admit(name, name, { canKeep: name === 'server' })
    leave(name)
  }
  expect([roleOf('server'), table.access.members.length]).toEqual(['admin', 11])
})
