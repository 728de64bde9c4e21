import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { PLAIN, withClasses } from '../test-support/classes.ts'
import { purged } from './erasure.ts'
import { keysInUse } from './keys.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Command } from './types.ts'

const journal = logKey('J')
const actor = actorKey('T', 'x')

/** Peers `a` and `b` with the key `old`, and a shard and a journal. */
function mesh(classes = withClasses({ T: {} })) {
  const table = emptyRegistry(logKey('log-0'))
  let n = 0
  const apply = (command: Command) =>
    applyValidated(table, { boot: bootId(peerId('a'), '1'), n: ++n, lowWaterMark: n, command })
  const admit = (name: string, [keyId, ...previousKeyIds]: [string, ...string[]]) => {
    const peer = peerId(name)
    const fixed = { addresses: [], labels: {}, ...classes, canHost: true, canKeep: true }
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
  apply({ kind: 'shard', actor, owner: null })
  const replicas = [{ peer: peerId('a'), store: storeId('a') }]
  apply({ kind: 'open', journal, boot: bootId(peerId('a'), '1'), class: PLAIN.class, replicas })
  return { table, apply, admit }
}

test('[key-change-needs-all], [old-key-until-retired]: commands that come at the wrong time change nothing', () => {
  const { table, apply, admit } = mesh()
  admit('a', ['new', 'old'])
  apply({ kind: 'useKey', keyId: 'new' })
  expect(keysInUse(table)).toEqual(['old'])
  admit('b', ['new', 'old'])
  apply({ kind: 'useKey', keyId: 'new' })
  for (const name of ['a', 'b']) admit(name, ['newer', 'new', 'old'])
  apply({ kind: 'useKey', keyId: 'newer' })
  apply({ kind: 'close', journal, length: 1 })
  apply({ kind: 'dropKey', keyId: 'old' })
  expect(keysInUse(decodeRegistry(encodeRegistry(table)))).toEqual(['new', 'old'])
  apply({ kind: 'retire', journals: [journal] })
  for (const peer of table.peers.keys())
    purged(table, peer, { kind: 'purged', round: table.erasure.round, retains: false })
  apply({ kind: 'dropKey', keyId: 'old' })
  expect(table.shards.get(actor)!.options.keyId).toBe('new')
  expect(keysInUse(table)).toEqual(['new'])
  apply({ kind: 'useKey', keyId: 'newer' })
  expect(keysInUse(table)).toEqual(['newer', 'new'])
})

test('[old-key-until-retired]: the old key stays until each running peer has purged its files', () => {
  const { table, apply, admit } = mesh(withClasses({ T: { indexes: { mine: 'x' } } }))
  for (const name of ['a', 'b']) admit(name, ['new', 'old'])
  apply({ kind: 'useKey', keyId: 'new' })
  apply({ kind: 'close', journal, length: 1 })
  apply({ kind: 'retire', journals: [journal] })
  for (const name of ['a', 'b']) {
    expect(keysInUse(table)).toEqual(['new', 'old'])
    purged(table, peerId(name), { kind: 'purged', round: table.erasure.round, retains: false })
    apply({ kind: 'dropKey', keyId: 'old' })
  }
  expect(keysInUse(table)).toEqual(['new'])
})
