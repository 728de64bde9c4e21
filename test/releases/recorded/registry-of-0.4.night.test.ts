// The real 0.4 and the present code apply the same random commands. They are made for the rules that only 0.4 had, which a
// recording hardly meets, because a head plans by the same rules.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { oldRulesOf } from '../../../checkpoint/old-formats/0.4-registry.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { logKey } from '../../../mesh/ids.ts'
import { BlockReader, snapshotBlocks } from '../../../mesh/registry/blocks.ts'
import { emptyRegistry, encodeRegistry, type RegistryTable } from '../../../mesh/registry/state.ts'
import { validateRegistry } from '../../../mesh/registry/validate.ts'
import { PLAIN } from '../../../mesh/test-support/classes.ts'
import { RegistryTwin, registryCodeOf } from './registry-twin.ts'

const PEERS = ['a', 'b', 'c']
const TYPES = ['Agent', 'Loner', 'Plain']
const KEYS = [{}, { keyId: 'k1' }, { keyId: 'k1' }, { keyId: 'k2', previousKeyIds: ['k1'] }, { keyId: 'k2' }]
const CODEC = { encode, decode, oldRulesOf }

type Pick = <Item>(items: readonly Item[]) => Item

function admission(table: RegistryTable, pick: Pick, n: number): object {
  const peer = pick(PEERS)
  const usual = { version: 0, methods: [], creates: [], layout: 'dedicated', options: PLAIN }
  const placement = { apartFrom: [pick(['Loner', 'Loner', 'Agent'])] }
  const capabilities = {
    Agent: { ...usual, layout: pick(['daemon', 'daemon', 'dedicated']) },
    Loner: { ...usual, options: { ...PLAIN, placement } },
    Plain: { ...usual, layout: 'hashed' },
  }
  const offer = { canHost: true, canKeep: true, types: TYPES, capabilities, ...pick(KEYS) }
  const entry = { peer, name: peer, store: peer, boot: `${peer}/${n}`, addresses: [], labels: {}, ...offer }
  return { kind: 'admit', entry, previous: [...table.boots.keys()] }
}

function commandFor(table: RegistryTable, pick: Pick, n: number): object {
  const boots = [...table.boots.values()].filter(({ status }) => status === 'live').map(({ boot }) => boot)
  if (boots.length === 0) return admission(table, pick, n)
  const shards = [...table.shards.values()]
  const owners = () => Object.fromEntries(shards.map(({ key }) => [key, pick(boots)]))
  const shard = () => ({
    kind: 'shard',
    actor: `${pick(TYPES)}/${pick([...PEERS, 'stranger'])}`,
    owner: pick(boots),
  })
  return pick<() => object>([
    () => admission(table, pick, n),
    () => admission(table, pick, n),
    shard,
    shard,
    () => ({
      kind: 'assign',
      shards: shards.map(({ key, epoch }) => ({ shard: key, epoch, owner: pick(boots) })),
    }),
    () => ({ kind: 'recover', boot: pick(boots), journals: {}, cause: '', at: n, owners: owners() }),
    () => ({ kind: pick(['useKey', 'dropKey']), keyId: pick(['k1', 'k2']) }),
    () => ({ kind: 'purged', round: table.erasure.round, retains: false }),
    () => ({ kind: pick(['attach', 'detach', 'use']), boot: pick(boots), feature: 'any' }),
    () => {
      if (shards.length === 0) return shard()
      const { key, epoch } = pick(shards)
      return { kind: 'occupy', shard: key, epoch, by: pick(['actor', 'tombstone', 'nothing']) }
    },
  ])()
}

test('the present code computes the tables of 0.4, and its next snapshot has none of the old rules', async () => {
  const code = await registryCodeOf('0.4')
  const founding = snapshotBlocks(emptyRegistry(logKey('mesh'), 2), CODEC)
  const seen = new Set<string>()
  const choices = fc.iterator(fc.noBias(fc.nat()), { minLength: Number.POSITIVE_INFINITY, noHistory: true })
  const property = fc.property(choices, (numbers) => {
    const pick: Pick = (items) => items[numbers.next().value! % items.length]!
    let twin = new RegistryTwin(code)
    for (const block of founding) twin.add(block)
    for (let n = 1; n <= 60; n++) {
      const { oldTable } = twin
      if (n === 30) {
        twin = new RegistryTwin(code)
        for (const block of code.snapshotBlocks(oldTable, CODEC)) twin.add(block)
      }
      const boot = pick([...oldTable.peers.values().map((peer) => peer.boot), 'a/0'])
      const issued = { boot, n, lowWaterMark: n, command: commandFor(oldTable, pick, n) }
      twin.add(encode({ kind: 'commands', commands: [issued] }))
      const { keyId, keyChange } = twin.oldTable as { keyId?: string; keyChange?: { from: string } }
      expect(twin.presentTable.oldRules?.keyIds).toEqual([keyId, keyChange?.from].filter(Boolean))
      if (keyChange) seen.add('a change of the key')
    }
    const next = new BlockReader(CODEC).next(snapshotBlocks(twin.presentTable, CODEC)[0]!)
    const { table } = next as { table: RegistryTable }
    validateRegistry(table)
    expect(JSON.stringify(encodeRegistry(table))).not.toMatch(/"(daemon|apartFrom|keyId|previousKeyIds)"/)
    expect(table.oldKeys?.ids ?? []).toEqual(twin.presentTable.oldRules?.keyIds)
  })
  await fc.assert(property, { numRuns: 300 })
  expect(seen).toContain('a change of the key')
})
