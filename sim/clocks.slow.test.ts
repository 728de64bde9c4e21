// Wrong wall clocks. The actor `a` has a key and an alarm, and no such clock may end either before its time.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { meshWarnings } from '../node/ops/observe/mesh-warnings.ts'
import type { ActorMeshOptions } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'

const HOUR_MS = 3_600_000
/** Longer than a new setting takes to count. */
const SETTLED_MS = 25_000

async function stage(peers: number, options: ActorMeshOptions = {}) {
  const ahead = new Map<PeerId, number>()
  const at = await meshOf(peers, { ...options, aheadMs: (id) => ahead.get(id) ?? 0 })
  const [first, last] = [at.ids[0]!, at.ids.at(-1)!]
  const keys = new Set<string>()
  const arm = (idempotencyKey: string): Promise<unknown> => {
    keys.add(idempotencyKey)
    const args = [idempotencyKey, 12 * HOUR_MS]
    return at.mesh.await(at.runtimes.get(last)!.call('Ledger', 'a', 'arm', args, { idempotencyKey }))
  }
  await arm('before')
  return {
    at,
    first,
    last,
    arm,
    set(id: PeerId, ms: number): void {
      at.mesh.peers.get(id)?.clock.jump(ms - (ahead.get(id) ?? 0))
      ahead.set(id, ms)
    },
    /** The peers that any peer warns of. */
    blamed(): readonly string[] {
      const warnings = at.live.flatMap(({ driver }) => meshWarnings(driver, 0))
      return at.ids.filter((id) => warnings.some(({ key }) => key === `clock ${id}`))
    },
    /** Waits, and repeats all calls. */
    async expectNoHarm(): Promise<void> {
      await at.mesh.clock.run(SETTLED_MS)
      for (const key of keys) await arm(key)
      expect(await at.tokens(first, 'a')).toEqual([...keys])
    },
  }
}

describe.each([25 * HOUR_MS, -25 * HOUR_MS])('a clock that is %i ms ahead', (ms) => {
  test.each([
    ['head', 3],
    ['caller', 3],
    ['head', 2],
    ['caller', 2],
  ])('costs the %s of %i peers its actors, until it is corrected', async (who, peers) => {
    const { at, last, arm, set, blamed, expectNoHarm } = await stage(peers)
    const wrong = who === 'head' ? at.head : last
    if (at.owner('a') !== wrong) await at.move('a', wrong)
    const { pointer } = at.live[0]!.driver
    set(wrong, ms)
    await arm('meanwhile')
    await at.mesh.clock.run(3000)
    for (const name of 'bcdefghijk') await at.call(wrong, name, 'add', 'x')
    await expectNoHarm()
    expect(blamed()).toEqual([wrong])
    const load = (): number => at.registry().shards.at(at.boot(wrong)).load
    expect([load(), at.entry('k')!.epoch]).toEqual([0, at.entry('b')!.epoch])
    expect(at.live[0]!.driver.pointer).toEqual(pointer)
    set(wrong, 0)
    await expectNoHarm()
    expect(blamed()).toEqual([])
    await at.call(wrong, 'wide', 'add', 'x')
    expect(load()).toBeGreaterThan(0)
  })

  test('[wrong-clock-defers]: the only host keeps its actors, which go by the time of the replicas', async () => {
    let host: PeerId | undefined
    const { at, first, arm, set, blamed, expectNoHarm } = await stage(3, {
      describe(id) {
        host ??= id
        return { canHost: id === host }
      },
    })
    at.mesh.kill(first)
    set(first, ms)
    await at.mesh.start(first)
    await arm('right after the start')
    await expectNoHarm()
    expect([blamed(), at.owner('a')]).toEqual([[first], first])
    set(first, 0)
    await expectNoHarm()
  })

  test('[majority-sets-time]: a wrong clock does not win when the only other peer restarts', async () => {
    const { at, first, last, set, blamed, expectNoHarm } = await stage(2)
    for (const id of [last, first]) {
      at.mesh.kill(id)
      set(last, ms)
      await at.mesh.clock.run(5000)
      await at.mesh.start(id)
      await expectNoHarm()
      expect(blamed()).toEqual([last])
    }
  })

  test('[follow-settled-time]: leaves no trace if it is corrected soon after the start', async () => {
    const { at, last, arm, set, expectNoHarm } = await stage(3)
    at.mesh.kill(last)
    set(last, ms)
    await at.mesh.clock.run(5000)
    await at.mesh.start(last)
    await at.mesh.clock.run(3000)
    set(last, 0)
    await at.mesh.clock.run(3000)
    await at.move('a', last)
    await arm('after the correction')
    await expectNoHarm()
  })

  test('does no harm if its peer is the first of a cold start', async () => {
    const { at, first, set, blamed, expectNoHarm } = await stage(3)
    for (const id of at.ids) at.mesh.kill(id)
    set(first, ms)
    for (const id of at.ids) {
      await at.mesh.start(id)
      await at.mesh.clock.run(10_000)
    }
    await expectNoHarm()
    expect(blamed()).toEqual([first])
  })
})

test('callers do not outvote a host', async () => {
  let host: PeerId | undefined
  const { at, first, set, blamed, expectNoHarm } = await stage(3, {
    describe(id) {
      host ??= id
      return { canHost: id === host, canKeep: id === host }
    },
  })
  for (const id of at.others(first)) set(id, 25 * HOUR_MS)
  await expectNoHarm()
  expect(blamed()).toEqual(at.others(first))
})

test('[stepped-clock-has-no-vote]: no clock is wrong after all machines have slept, or one was frozen', async () => {
  const { at, last, set, blamed } = await stage(3)
  const expectNoBlame = async (): Promise<void> => {
    for (let ms = 0; ms < SETTLED_MS; ms += 50) {
      await at.mesh.clock.run(50)
      expect(blamed()).toEqual([])
    }
  }
  for (const id of at.ids) set(id, HOUR_MS)
  await expectNoBlame()
  at.mesh.freeze(last)
  await at.mesh.clock.run(60_000)
  at.mesh.thaw(last)
  await expectNoBlame()
})
