import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { keysInUse } from './keys.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Command } from './types.ts'

const actor = actorKey('T', 'x')

/** Peers `a` and `b` with the key `old`, and an actor with first arguments. */
function mesh() {
  const table = emptyRegistry(logKey('log-0'))
  let n = 0
  const apply = (command: Command) =>
    applyValidated(table, { boot: bootId(peerId('a'), '1'), n: ++n, floor: n, command })
  const admit = (name: string, [keyId, ...previousKeyIds]: [string, ...string[]]) => {
    const peer = peerId(name)
    const fixed = { addresses: [], labels: {}, types: [], canHost: true, canKeep: true }
    const entry = {
      peer,
      name,
      store: storeId(name),
      boot: bootId(peer, '1'),
      ...fixed,
      keyId,
      previousKeyIds,
    }
    return apply({ kind: 'admit', entry, previous: [] })
  }
  admit('a', ['old'])
  admit('b', ['old'])
  const options = {
    maxRestarts: -1,
    class: { keepers: 3 },
    labels: {},
    keyId: 'old',
  } as const
  apply({ kind: 'create', again: false, actor, options, init: Uint8Array.of(1), home: null })
  return { table, apply, admit }
}

test('keys Y2, keys Y3: commands that come at the wrong time change nothing', () => {
  const { table, apply, admit } = mesh()
  const rekey = (keyId: string, incarnation: number, byte: number) =>
    apply({ kind: 'rekey', keyId, actors: [{ actor, incarnation, init: Uint8Array.of(byte) }] })
  admit('a', ['new', 'old'])
  apply({ kind: 'useKey', keyId: 'new' })
  expect(keysInUse(table)).toEqual(['old'])
  admit('b', ['new', 'old'])
  apply({ kind: 'useKey', keyId: 'new' })
  for (const name of ['a', 'b']) admit(name, ['newer', 'new', 'old'])
  apply({ kind: 'useKey', keyId: 'newer' })
  rekey('newer', 1, 2)
  rekey('new', 2, 3)
  apply({ kind: 'dropKey', keyId: 'old' })
  expect(keysInUse(decodeRegistry(encodeRegistry(table)))).toEqual(['new', 'old'])
  rekey('new', 1, 4)
  expect(table.actors.get(actor)).toMatchObject({ init: Uint8Array.of(4), options: { keyId: 'new' } })
  apply({ kind: 'dropKey', keyId: 'old' })
  expect(keysInUse(table)).toEqual(['new'])
  apply({ kind: 'useKey', keyId: 'newer' })
  expect(keysInUse(table)).toEqual(['newer', 'new'])
})
