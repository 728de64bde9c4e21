// Directed scenarios of histories and restores during faults.

import { expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { ActorHistory } from '../node/api/history.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

/** A ledger whose type promises its history. */
class Kept extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, history: { records: 20 } }
}

const ref = (at: ActorMesh, from: PeerId, name: string) => at.runtimes.get(from)!.ref('Ledger', name)
const history = (at: ActorMesh, from: PeerId, name = 'a'): Promise<ActorHistory> =>
  at.mesh.await(ref(at, from, name).history())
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

test('[exactly-once-in-state]: the host dies while it restores an earlier record: the restore takes effect once, or not at all', async () => {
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
    const outcome = await code(at.mesh.await(ref(at, zero, 'a').rewind({ record: earlier.record }), 90_000))
    if (at.mesh.peers.has(one)) at.mesh.kill(one)
    at.onFrame = () => true
    const tokens = await at.tokens(zero, 'a')
    if (outcome === 'BAD_INPUT') expect(tokens).toEqual(['a1', 'a2', 'a3'])
    else expect([Number(outcome) > target.record, tokens.length < 3, tokens[0]]).toEqual([true, true, 'a1'])
    const restores = (await history(at, zero)).records.filter(({ kind }) => kind === 'rewind')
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
    const record = numbers(await history(at, reader))[0]!
    const spies = at
      .replicas('a')
      .map((peer) => vi.spyOn(at.mesh.peers.get(peer)!.store, 'prove').mockImplementation(prove))
    const asked = () => at.runtimes.get(reader)!.stateOf(at.key('a'), record)
    await expect(at.mesh.await(asked())).rejects.toMatchObject({
      name: 'MeshUnavailableError',
      code: 'MESH_UNAVAILABLE',
      executed: 'no',
    })
    for (const spy of spies) spy.mockRestore()
    expect((await at.mesh.await(asked())).state).toMatchObject({ tokens: ['a1'] })
    expect(await code(at.mesh.await(ref(at, reader, 'a').rewind(undefined as never)))).toBe('BAD_INPUT')
  },
)

/** Checks that each addition has a record whose state can be read. */
async function expectAll(at: ActorMesh, from: PeerId, tokens: readonly string[]): Promise<void> {
  const { records } = await history(at, from)
  const adds = records.filter(({ method }) => method === 'add').toReversed()
  expect(adds).toHaveLength(tokens.length)
  for (const [n, { record, restorable }] of adds.entries()) {
    if (!restorable) continue
    const { state } = await at.mesh.await(at.runtimes.get(from)!.stateOf(at.key('a'), record), 90_000)
    expect(state).toMatchObject({ tokens: tokens.slice(0, n + 1) })
  }
}

test('[carry-before-retire]: hosts die one after the other while a promised history is copied: all of it survives', async () => {
  for (let moment = 0; moment < 6; moment++) {
    const at = await meshOf(6, { seed: moment + 1, types: [Kept, WideLedger] })
    const [zero] = at.ids as [PeerId]
    // A former host would have a journal already, which could lose two replicas at once.
    await at.call(zero, 'a', 'add', 'a1')
    if (at.owner('a') === zero) await at.move('a', at.ids[1]!)
    await at.settled('a')
    const one = at.owner('a')
    const tokens = ['a1']
    const add = async (token: string): Promise<void> => {
      await at.call(zero, 'a', 'add', token)
      tokens.push(token)
    }
    for (const token of ['a2', 'a3']) await add(token)
    at.mesh.kill(one)
    await add('a4')
    await at.mesh.clock.run(moment * 4)
    const owner = at.owner('a', zero)
    if (owner !== zero) {
      at.mesh.kill(owner)
      await add('a5')
    }
    await at.mesh.until('its old journals are given up', () => at.entry('a')!.segments.length === 0, 120_000)
    await expectAll(at, zero, tokens)
  }
})

test('[carry-before-retire]: an actor moves before its history is copied: all of it survives', async () => {
  const at = await meshOf(5, { types: [Kept, WideLedger] })
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.call(zero, 'a', 'add', 'a2')
  const tokens = ['a1', 'a2']
  for (const [n, to] of [two, three, one, two].entries()) {
    await at.move('a', to)
    await at.call(zero, 'a', 'add', `b${n}`)
    tokens.push(`b${n}`)
  }
  await at.mesh.until('its old journals are given up', () => at.entry('a')!.segments.length === 0, 120_000)
  await expectAll(at, zero, tokens)
})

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
  const listed = ref(at, reader, 'a').history()
  await at.mesh.until('the reader has asked', () => isAsked)
  at.onRestore = () => true
  at.mesh.kill(host)
  const { records, unreadable } = await at.mesh.await(listed)
  expect([records.length > 0, unreadable]).toEqual([true, []])
})
