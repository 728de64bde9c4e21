// Directed scenarios of histories and restores during faults.

import { expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { ActorHistory } from '../node/api/history.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'

const ref = (at: ActorMesh, from: PeerId, name: string) => at.runtimes.get(from)!.ref('Ledger', name)
const history = (at: ActorMesh, from: PeerId, name = 'a'): Promise<ActorHistory> =>
  at.mesh.await(historyOfRef(ref(at, from, name)))
const numbers = ({ records }: ActorHistory): readonly number[] => records.map(({ record }) => record)

test('[read-only-committed]: an unacknowledged record is in no history, and its number goes to another record', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.call(zero, 'a', 'add', 'a2')
  const before = await history(at, one)
  const boot = at.boot(one)
  at.split([one], at.others(one))
  const lost = watch(at.send(one, 'a', 'add', ['lost']))
  await at.mesh.clock.run(500)
  expect([numbers(await history(at, one))[0], lost.settled]).toEqual([numbers(before)[0], false])
  await at.recovered(boot)
  await at.call(zero, 'a', 'add', 'a3')
  at.mesh.network.heal()
  await at.mesh.until('the old host has a new boot', () => at.mesh.peers.get(one)!.driver.admitted)
  await at.mesh.clock.run(5000)
  // The call was repeated under the new boot, or abandoned. In both cases, every peer lists the acknowledged records.
  const [first, ...others] = await Promise.all(at.ids.map((id) => history(at, id)))
  for (const other of others) expect(other).toEqual(first)
  const tokens = await at.tokens(zero, 'a')
  const adds = first!.records.filter(({ method }) => method === 'add')
  expect(adds.length).toBeLessThanOrEqual(tokens.length)
  expect(new Set(numbers(first!)).size).toBe(first!.records.length)
})

test('[exactly-once-in-state]: the host dies while it restores an earlier record: the restore takes effect once, or not at all', {
  tags: 'night',
}, async () => {
  let restored = 0
  for (let moment = 0; moment < 8; moment++) {
    const at = await meshOf(5, { seed: moment + 1 })
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'a1')
    for (const token of ['a2', 'a3']) await at.call(zero, 'a', 'add', token)
    const { records } = await history(at, zero)
    const target = records.find(({ restorable, method }) => restorable && method === 'add')!
    // Everything except the newest change.
    const earlier = records.find(({ restorable, record }) => restorable && record < target.record)
    if (earlier === undefined) continue
    let left = moment
    at.onFrame = ({ from, to }) => {
      if ((from === one || to === one) && left-- === 0) at.mesh.clock.set(0, () => at.mesh.kill(one))
      return true
    }
    const outcome = await code(
      at.mesh.await(
        restoreOne(at.runtimes.get(zero)!.past.backups, 'Ledger', 'a', { record: earlier.record }),
        90_000,
      ),
    )
    if (at.mesh.peers.has(one)) at.mesh.kill(one)
    at.onFrame = () => true
    const tokens = await at.tokens(zero, 'a')
    if (outcome === 'BAD_INPUT') expect(tokens).toEqual(['a1', 'a2', 'a3'])
    else expect([outcome, tokens.length < 3, tokens[0]]).toEqual([undefined, true, 'a1'])
    const restores = (await history(at, zero)).records.filter(({ kind }) => kind === 'restore')
    expect(restores.length).toBeLessThanOrEqual(1)
    if (outcome !== 'BAD_INPUT') restored++
  }
  expect(restored).toBeGreaterThan(3)
})

test.each([
  ['are silent', () => new Promise<never>(() => {})],
  ['fail', () => Promise.reject(new Error('EIO'))],
])(
  'replicas that %s when they are asked for a listed record: the app gets errors of the catalogue',
  async (_, prove) => {
    const at = await meshOf(5)
    await at.place('a', at.ids[1]!, 'a1')
    const [reader] = at.others(...at.replicas('a')) as [PeerId]
    const record = numbers(await history(at, at.ids[1]!))[0]! // The reader would keep the blocks.
    const spies = at
      .replicas('a')
      .map((peer) => vi.spyOn(at.mesh.peers.get(peer)!.store, 'prove').mockImplementation(prove))
    const asked = () => at.runtimes.get(reader)!.past.stateOf(at.key('a'), record)
    await expect(at.mesh.await(asked())).rejects.toMatchObject({
      name: 'MeshError',
      code: 'MESH_UNAVAILABLE',
      executed: 'no',
    })
    for (const spy of spies) spy.mockRestore()
    expect((await at.mesh.await(asked())).state).toMatchObject({ tokens: ['a1'] })
    expect(
      await code(at.mesh.await(restoreOne(at.runtimes.get(reader)!.past.backups, 'Ledger', 'a', {}))),
    ).toBe('BAD_INPUT')
  },
)

test('a history is not empty because the records went to another journal while it was read', async () => {
  const at = await meshOf(3)
  const [reader, host] = at.others(at.head) as [PeerId, PeerId]
  await at.place('a', host, 'a1')
  await at.call(reader, 'a', 'add', 'a2')
  let isAsked = false
  at.onRestore = () => {
    isAsked = true
    return false
  }
  const listed = historyOfRef(ref(at, reader, 'a'))
  await at.mesh.until('the reader has asked', () => isAsked)
  at.onRestore = () => true
  at.mesh.kill(host)
  const { records, unreadable } = await at.mesh.await(listed)
  expect([records.length > 0, unreadable]).toEqual([true, []])
})
