// Shards that need the mesh's key [registry-checks-placement], [one-mesh-key].

import { expect, test } from 'vitest'
import { actorKey, type BootId, bootId, logKey, peerId, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { withClasses } from '../test-support/classes.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Command, CommandResult } from './types.ts'

const shard = actorKey('Counter', 'b')

class Table {
  table = emptyRegistry(logKey('log-0'))
  #n = 1

  boot = (peer: string): BootId => bootId(peerId(peer), '1')
  apply(command: Command): CommandResult {
    const n = this.#n++
    return applyValidated(this.table, { boot: this.boot('a'), n, lowWaterMark: n, command })
  }
  admit(name: string, keyId?: string): CommandResult {
    const peer = peerId(name)
    const entry = {
      peer,
      name,
      store: storeId(name),
      boot: this.boot(name),
      addresses: [],
      labels: {},
      ...withClasses({ Counter: { layout: 'dedicated' } }),
      ...(keyId === undefined ? {} : { keyId }),
      canHost: true,
      canKeep: true,
    }
    return this.apply({ kind: 'admit', entry, previous: [] })
  }
  create(owner: string): CommandResult {
    return this.apply({ kind: 'shard', actor: shard, owner: this.boot(owner) })
  }
  assign(owner: string): BootId | null {
    const { epoch } = this.table.shards.get(shard)!
    this.apply({ kind: 'assign', shards: [{ shard, epoch, owner: this.boot(owner) }] })
    return this.table.shards.get(shard)!.owner
  }
}
const why = (result: CommandResult): string => (result.ok ? 'ok' : result.why)

test('[registry-checks-placement]: an encrypted shard has no owner without its key', () => {
  const at = new Table()
  at.admit('a', 'k1')
  at.admit('b')
  expect(why(at.create('b'))).toBe('ok')
  expect(at.table.shards.get(shard)!.owner).toBeNull()
  expect(at.assign('b')).toBeNull()
  expect(at.assign('a')).toBe(at.boot('a'))
})

test('[one-mesh-key]: the first peer with a key decides on it while there is no shard; others have that one, or none', () => {
  const at = new Table()
  expect([at.admit('a'), at.admit('b', 'k1'), at.admit('c', 'k2'), at.admit('d', 'k1')].map(why)).toEqual([
    'ok',
    'ok',
    'wrong-key',
    'ok',
  ])
  expect(at.table.keyId).toBe('k1')
  expect(why(at.create('b'))).toBe('ok')
  expect(at.table.shards.get(shard)!.options.keyId).toBe('k1')
  at.table = decodeRegistry(encodeRegistry(at.table))
  expect(why(at.admit('e', 'k2'))).toBe('wrong-key')
})

test('[one-mesh-key]: a mesh with a shard that is not encrypted takes no peer with a key', () => {
  const at = new Table()
  at.admit('a')
  at.create('a')
  expect(why(at.admit('b', 'k1'))).toBe('wrong-key')
  expect(why(at.admit('b'))).toBe('ok')
})
