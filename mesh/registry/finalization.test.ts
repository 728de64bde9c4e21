import { expect, test } from 'vitest'
import { logKey } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { boot, peer, store } from '../test-support/role.ts'
import { NEWEST_VERSION, NewerVersion } from '../versions.ts'
import { refusalAtHead } from './permissions.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Command, CommandOf } from './types.ts'

/** At version 1, with the admin `a`, the host `b` and the caller `c`. */
function meshOf06() {
  const table = emptyRegistry(logKey('log-0'))
  let n = 0
  const issued = (by: string, command: Command) => ({ boot: boot(by), n: ++n, lowWaterMark: n, command })
  const apply = (by: string, command: Command) =>
    expect(applyValidated(table, issued(by, command))).toEqual({ ok: true })
  const admit = (name: string) => {
    const ids = { peer: peer(name), name, store: store(name), boot: boot(name) }
    const entry = { ...ids, addresses: [], labels: {}, types: [], canHost: true, canKeep: true }
    apply(name, { kind: 'admit', entry, previous: [] })
  }
  admit('a')
  apply('a', { kind: 'rotate', key: 'secret' })
  for (const [name, role] of [
    ['b', 'host'],
    ['c', 'call'],
  ] as const) {
    apply('a', { kind: 'invite', id: name, key: name, role, uses: 1, at: 0, endsAt: 100 })
    apply('a', { kind: 'redeem', key: name, proof: '', peer: peer(name), name, at: 1 })
    admit(name)
  }
  /** Each of these peers takes the step, which always succeeds [noop-always-succeeds]. Returns both versions. */
  const step = (names: string, fields: Omit<CommandOf<'noop'>, 'kind'>) => {
    for (const name of names) apply(name, { kind: 'noop', ...fields })
    return [table.version, table.nextVersion]
  }
  return { table, issued, apply, admit, step }
}

test('only an admin finalizes, and only when every listed peer knows the version', () => {
  const { step } = meshOf06()
  step('ab', { knows: 2 })
  expect(step('a', { finalize: 2 })).toEqual([1, 1])
  step('c', { knows: 2 })
  expect(step('bc', { finalize: 2 })).toEqual([1, 1])
  expect(step('a', { finalize: 2 })).toEqual([1, 2])
})

test('a peer that is admitted again has to say again what it knows, because it may have gone back', () => {
  const { step, admit } = meshOf06()
  step('abc', { knows: 2 })
  admit('b')
  expect(step('a', { finalize: 2 })).toEqual([1, 1])
})

test.each(['is marked', 'leaves'])('[mark-before-rise] the version rises when the last peer %s', (how) => {
  const { table, step, apply } = meshOf06()
  step('abc', { knows: 2 })
  step('a', { finalize: 2 })
  expect(step('ab', { marked: 2 })).toEqual([1, 2])
  expect(decodeRegistry(encodeRegistry(table))).toMatchObject({ version: 1, nextVersion: 2 })
  if (how === 'is marked') step('c', { marked: 2 })
  else for (const kind of ['leaving', 'left'] as const) apply('c', { kind, peer: peer('c'), boot: boot('c') })
  expect(decodeRegistry(encodeRegistry(table))).toMatchObject({ version: 2, nextVersion: 2 })
})

test('[marked-host-resumes-finalization] the mark of a host counts as a finalization, and that of a caller does not', () => {
  const { step } = meshOf06()
  expect(step('c', { marked: 2 })).toEqual([1, 1])
  expect(step('b', { marked: 2 })).toEqual([1, 2])
})

test.each(['finalize', 'marked'])(
  '[head-logs-known-versions] the head refuses a %s above its own version',
  (field) => {
    const { table, issued } = meshOf06()
    const head = { self: peer('a'), door: undefined as never, newestVersion: NEWEST_VERSION }
    const refusal = (version: number) =>
      refusalAtHead(head, table, issued('b', { kind: 'noop', [field]: version }))
    expect(refusal(NEWEST_VERSION)).toBeUndefined()
    expect(refusal(NEWEST_VERSION + 1)).toMatchObject({ ok: false })
  },
)

test('[stop-above-own-version] neither a command nor a snapshot takes a table above the newest version', () => {
  const { table, step } = meshOf06()
  const snapshot = { ...(encodeRegistry(table) as object), nextVersion: NEWEST_VERSION + 1 }
  expect(() => decodeRegistry(snapshot)).toThrow(NewerVersion)
  expect(() => step('b', { marked: NEWEST_VERSION + 1 })).toThrow(NewerVersion)
})
