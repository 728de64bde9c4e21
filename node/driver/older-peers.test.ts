import { expect, test } from 'vitest'
import { bootId, logKey, peerId, storeId } from '../../mesh/ids.ts'
import { emptyRegistry } from '../../mesh/registry/state.ts'
import { acceptsFromOld, frameForOld, messageForOld } from './older-peers.ts'

const [peer, log, store] = [peerId('old'), logKey('log'), storeId('store')]
const boot = bootId(peer, '1')
const ballot = { n: 1, boot }
const seal = { kind: 'seal', log, store, order: 1, ballot, registry: true, force: 'cut-off' } as const

test('O1 the vote of a copy does not reach an old peer, nor pass through one', () => {
  const vote = { kind: 'accepted', log, store, ballot } as const
  expect(messageForOld(vote)).toBe(vote)
  const message = { ...vote, copied: true } as const
  expect(messageForOld(message)).toBeUndefined()
  expect(messageForOld({ kind: 'relay', to: peer, message })).toBeUndefined()
})

test('O2 an old peer seals the registry only while its boot is admitted', () => {
  const registry = emptyRegistry(log)
  expect(acceptsFromOld(seal, boot, undefined)).toBe(false)
  expect(acceptsFromOld(seal, boot, registry)).toBe(false)
  registry.boots.set(boot, { boot, store, status: 'dead' })
  expect(acceptsFromOld(seal, boot, registry)).toBe(false)
  registry.boots.set(boot, { boot, store, status: 'live' })
  expect(acceptsFromOld(seal, boot, registry)).toBe(true)
})

test('a seal keeps its force, under a name that an old peer knows', () => {
  const relayed = { kind: 'relayed', from: peer, boot, message: seal } as const
  expect(messageForOld(relayed)).toEqual({ ...relayed, message: { ...seal, force: 'refused' } })
})

test('frames take no detour through an old peer, or to one', () => {
  expect(frameForOld({ service: 'call', body: {}, to: peer })).toBeUndefined()
  expect(frameForOld({ service: 'call', body: {}, from: boot })).toBeUndefined()
})
