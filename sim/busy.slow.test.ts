// Peers whose process is there, but takes no steps for seconds (docs/adr/0053).

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import { sweep } from '../test/sweep.ts'
import { ANSWERED_MS, UNTOUCHED_MS } from '../testnet/bounds.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { around, cutPairs } from './cuts.ts'
import { calls, commands, writes } from './waits.ts'

const { busyTimeoutMs } = defaultMeshSettings
const NEARLY_TOO_LONG_MS = busyTimeoutMs - 500

/** Each peer has one actor that is named after it. */
async function populated(size: number, settings = {}): Promise<ActorMesh> {
  const at = await meshOf(size, { settings: { rebalanceMoves: 0, ...settings } })
  for (const id of at.ids) await at.place(id, id, 'first')
  await at.mesh.clock.run(4000)
  return at
}

async function block(at: ActorMesh, ids: readonly PeerId[], ms: number): Promise<void> {
  for (const id of ids) at.mesh.freeze(id)
  await at.mesh.clock.run(ms)
  for (const id of ids) at.mesh.thaw(id)
}

async function expectNoHarm(at: ActorMesh): Promise<void> {
  await at.mesh.clock.run(ANSWERED_MS)
  const harm = at.live
    .flatMap(({ events }) => events)
    .filter((event) =>
      event.kind === 'peer' ? event.after === 'dead' : /fenced|recovering/.test(event.kind),
    )
  expect(harm).toEqual([])
  expect(at.ids.map((id) => at.owner(id))).toEqual(at.ids)
  for (const id of at.ids) expect(await at.tokens(at.head, id)).toContain('first')
}

const livenessOf = (at: ActorMesh, id: PeerId, seenBy = at.others(id)[0]!) =>
  at.mesh.peers
    .get(seenBy)!
    .driver.members()
    .find(({ peer }) => peer === id)?.liveness

/** The time until the peer's boot is recovered. */
async function recoveryMs(at: ActorMesh, id: PeerId, fault: () => unknown): Promise<number> {
  const boot = at.boot(id)
  const began = at.mesh.clock.now
  fault()
  await at.recovered(boot)
  return at.mesh.clock.now - began
}

sweep([2, 3, 5], 2)('each of %i peers is busy in turn, the head too, and keeps its actors', async (size) => {
  const at = await populated(size)
  writes(at, at.ids)
  for (const id of at.ids) await block(at, [id], NEARLY_TOO_LONG_MS)
  await expectNoHarm(at)
})

test('a peer that is busy again and again, for any time, does not wake up as cut off', async () => {
  const at = await populated(5)
  for (const ms of [1500, 2000, 2500, 3000, 4000, 8000, 8000, ...Array<number>(15).fill(900)]) {
    await block(at, [at.ids[3]!], ms)
    await at.mesh.clock.run(30)
  }
  await expectNoHarm(at)
})

test('a busy peer is not reported as out of reach while it is only suspect', async () => {
  const membership = { ...defaultMeshSettings.membership, suspicionMinMs: 4000, suspicionMaxMs: 4000 }
  const at = await populated(5, { membership })
  await block(at, [at.ids[3]!], 6000)
  await expectNoHarm(at)
})

test('peers that were busy themselves do not count that time against another one', async () => {
  const at = await populated(3)
  const [first, ...rest] = at.ids.toReversed()
  at.mesh.freeze(first!)
  await at.mesh.clock.run(5000)
  for (const id of rest) at.mesh.freeze(id)
  await at.mesh.clock.run(3000)
  at.mesh.thaw(first!)
  await block(at, rest, 5000)
  await expectNoHarm(at)
})

test('all peers are busy at once', async () => {
  const at = await populated(3)
  writes(at, at.ids)
  await block(at, at.ids, 3 * busyTimeoutMs)
  await expectNoHarm(at)
})

test('the duties of a busy head and replica move on, and its own calls are answered when it wakes', {
  tags: 'night',
}, async () => {
  const at = await populated(5)
  const { head } = at
  const rest = at.others(head)
  const [served, decided] = [calls(at, rest, rest), commands(at, rest)]
  const own = at.send(head, rest[0]!, 'add', ['own'])
  await block(at, [head], NEARLY_TOO_LONG_MS)
  expect(livenessOf(at, head)).toBe('busy')
  expect(served.longestMs).toBeLessThan(UNTOUCHED_MS)
  expect(decided.longestMs).toBeLessThan(ANSWERED_MS)
  await expectNoHarm(at)
  await own
  expect(await at.tokens(head, rest[0]!)).toEqual(['first', 'own'])
})

test('a peer that cannot reach the busy one does not have it recovered', async () => {
  const at = await populated(5)
  const [id, apart] = at.others(at.head)
  const boot = at.boot(id!)
  cutPairs(at.mesh.network, [[id!, apart!]])
  await block(at, [id!], NEARLY_TOO_LONG_MS)
  expect([livenessOf(at, id!, at.head), livenessOf(at, id!, apart)]).toEqual(['busy', 'dead'])
  expect(at.registry().boots.get(boot)?.status).toBe('live')
})

test.each([0, 4000, busyTimeoutMs])('a frozen peer is replaced after a busyTimeoutMs of %i', async (ms) => {
  const at = await populated(3, { busyTimeoutMs: ms })
  const id = at.ids[2]!
  const tookMs = await recoveryMs(at, id, () => at.mesh.freeze(id))
  expect(tookMs).toBeGreaterThan(ms)
  expect(tookMs).toBeLessThan(ms + 3500)
})

test.each([
  ['is killed', (at: ActorMesh, id: PeerId) => at.mesh.kill(id), 200],
  ['vanishes', (at: ActorMesh, id: PeerId) => cutPairs(at.mesh.network, around(id, at.ids)), 1500],
])('a busy peer that %s gets no more time', async (_, fault, mostMs) => {
  const at = await populated(3)
  const id = at.ids[2]!
  at.mesh.freeze(id)
  await at.mesh.until('it is busy', () => livenessOf(at, id) === 'busy')
  expect(await recoveryMs(at, id, () => fault(at, id))).toBeLessThan(mostMs)
})
