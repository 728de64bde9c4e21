// What a mesh does while nobody calls it, and that its sleep delays nothing.

import { expect, test } from 'vitest'
import { logKey, type PeerId } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import { sweep } from '../test/sweep.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { around, cutPairs } from './cuts.ts'

const { tickMs, resendMs } = defaultMeshSettings
const SETTLE_MS = 6000
const SEEDS = 3

async function restingMesh(size: number, seed = 1): Promise<ActorMesh> {
  const at = await meshOf(size, { seed, settings: { rebalanceMoves: 0 } })
  for (const id of at.ids) await at.place(id, id, 'first')
  await at.mesh.clock.run(SETTLE_MS)
  return at
}

/** Of all peers together, with the timers of the kernel and the modules. */
async function countsPerSecond(at: ActorMesh): Promise<{ wakeUps: number; messages: number }> {
  const seconds = 30
  let wakeUps = 0
  for (const { clock } of at.live) {
    const setTimer = clock.setTimer.bind(clock)
    clock.setTimer = (delayMs, callback) =>
      setTimer(delayMs, () => {
        wakeUps++
        callback()
      })
  }
  const sent = () => at.live.reduce((sum, { driver }) => sum + driver.messages.sent, 0)
  const before = sent()
  await at.mesh.clock.run(seconds * 1000)
  return { wakeUps: wakeUps / seconds, messages: (sent() - before) / seconds }
}

test.each([
  { size: 1, lost: 0, wakeUps: 2, messages: 0 },
  { size: 3, lost: 0, wakeUps: 23, messages: 54 },
  { size: 3, lost: 1, wakeUps: 17, messages: 32 },
])('a mesh of $size with $lost lost has $wakeUps wake-ups and $messages messages a second', async (most) => {
  const at = await restingMesh(most.size)
  for (const id of at.ids.slice(0, most.lost)) at.mesh.kill(id)
  await at.mesh.clock.run(3 * SETTLE_MS)
  const { wakeUps, messages } = await countsPerSecond(at)
  expect(wakeUps).toBeLessThanOrEqual(most.wakeUps)
  expect(messages).toBeLessThanOrEqual(most.messages)
})

test('[sleep-is-bounded] a peer that is alone hears itself as the head, also after a pause in its sleep', async () => {
  const at = await restingMesh(1)
  const { driver } = at.live[0]!
  expect(await at.mesh.clock.run(10_000, () => !driver.hearsHead)).toBe(false)
  at.mesh.clock.skip(1600)
  driver.load(0)
  expect(driver.hearsHead).toBe(true)
})

test('a peer that was alone does not take its sleep for a stall', async () => {
  const at = await restingMesh(1)
  const excuses: unknown[] = []
  at.mesh.network.trace = (_from, _to, message) => message.kind === 'pong' && excuses.push(message.blocked)
  await at.mesh.start(at.mesh.name(1))
  await at.mesh.clock.run(2000)
  expect(new Set(excuses)).toEqual(new Set([undefined]))
})

test.each([
  { kind: 'confirm', method: 'all', retryMs: 0 },
  { kind: 'append', method: 'add', retryMs: resendMs },
])('a lost $kind of the first call after a rest is repeated in time', async ({ kind, method, retryMs }) => {
  const at = await restingMesh(3)
  const { clock, network } = at.mesh
  for (const id of at.others(at.head)) {
    await at.tokens(id, id)
    await clock.run(SETTLE_MS)
    let lostAt: number | undefined
    network.fate = (from, _to, message) => {
      if (from !== id || message.kind !== kind) return 0
      lostAt ??= clock.now
      return lostAt === clock.now ? 'lost' : 0
    }
    await at.call(id, id, method, 'second')
    expect(clock.now - lostAt!).toBeLessThan(retryMs + 2 * tickMs)
  }
})

const FAULTS: Record<string, (at: ActorMesh, id: PeerId) => unknown> = {
  killed: (at, id) => at.mesh.kill(id),
  frozen: (at, id) => at.mesh.freeze(id),
  'cut off': (at, id) => cutPairs(at.mesh.network, around(id, at.ids)),
}

/** An input that changes nothing, but is no routine, keeps each peer ticking. */
function keepAwake(at: ActorMesh): void {
  for (const { driver, frozen } of at.live) if (!frozen) driver.roll(logKey('0'.repeat(64)))
  at.mesh.clock.set(resendMs, () => keepAwake(at))
}

sweep(
  Object.keys(FAULTS).flatMap((fault) => [['head', fault] as const, ['host', fault] as const]),
  2,
)(
  '[only-routine-rests] a %s that is %s is recovered as soon as by peers that never sleep',
  async (role, fault) => {
    const recoveryMs = async (seed: number, isAwake: boolean): Promise<number> => {
      const at = await restingMesh(3, seed)
      if (isAwake) keepAwake(at)
      await at.mesh.clock.run(1000 + 37 * seed)
      const id = role === 'head' ? at.head : at.others(at.head)[0]!
      const boot = at.boot(id)
      const began = at.mesh.clock.now
      FAULTS[fault]!(at, id)
      await at.recovered(boot)
      return at.mesh.clock.now - began
    }
    for (let seed = 1; seed <= SEEDS; seed++)
      expect(await recoveryMs(seed, false)).toBeLessThanOrEqual((await recoveryMs(seed, true)) + tickMs)
  },
)
