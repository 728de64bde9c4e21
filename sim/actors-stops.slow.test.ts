// Planned stops: they finish the work that is under way, and never count as crashes. And what a limit of restarts does.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import { Actor, type ActorOptions } from '../node/index.ts'
import { meshWarnings } from '../node/ops/observe/mesh-warnings.ts'
import { leave } from '../node/peer/leave.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, noticeOf, watch } from './actor-stage.ts'
import { meshWithJobs } from './jobs.ts'

type How = 'leave' | 'close'

/** Does what a node does. Resolves with the time that it took. */
async function stop(at: ActorMesh, id: PeerId, how: How): Promise<number> {
  const { driver } = at.mesh.peers.get(id)!
  const runtime = at.runtimes.get(id)!
  const began = at.mesh.clock.now
  if (how === 'leave') await leave(driver, runtime)
  const [isSaved] = await Promise.all([runtime.finish('closing'), driver.announceStop()])
  if (isSaved) await driver.announceFinished()
  runtime.close()
  at.mesh.kill(id)
  return at.mesh.clock.now - began
}

const STRICT = { maxRestarts: 0, maxRetries: 0 }

/** A mesh with an actor on each peer, named like it, which no crash would leave running. */
async function strictMesh(peers: number) {
  const made = await meshWithJobs(peers, STRICT)
  const { at, place, ref, done } = made
  for (const id of at.ids) {
    await place(id, id)
    await at.mesh.await(ref(id, id).work('before'))
  }
  const expectUntouched = async (): Promise<void> => {
    await at.mesh.clock.run(10_000)
    for (const id of at.ids) {
      expect(await code(done(at.live[0]!.id, id))).toBe('["before"]')
      expect(at.entry(id)!.restarts).toBe(0)
    }
  }
  return { ...made, expectUntouched }
}

test.each([
  [1, 'leave'],
  [1, 'close'],
  [3, 'leave'],
  [3, 'close'],
] as const)(
  '[only-crashes-count]: peers stop in turn and return, and no restart is counted: %i by %s',
  async (peers, how) => {
    const { at, expectUntouched } = await strictMesh(peers)
    for (const id of at.ids) await at.mesh.await(stop(at, id, how))
    for (const id of at.ids) await at.mesh.start(id)
    await expectUntouched()
  },
)

test.each(['leave', 'close'] as const)(
  '[only-crashes-count]: all peers %s at once, and one returns late',
  async (how) => {
    const { at, expectUntouched } = await strictMesh(3)
    await at.mesh.await(Promise.all(at.ids.map((id) => stop(at, id, how))))
    for (const id of at.ids) {
      if (id === at.ids.at(-1)) await at.mesh.clock.run(20_000)
      await at.mesh.start(id)
    }
    await expectUntouched()
  },
)

test('[only-crashes-count]: the last peer to close had no majority, and the others return without it', async () => {
  const { at, expectUntouched } = await strictMesh(3)
  for (const id of at.ids) await at.mesh.await(stop(at, id, 'close'))
  for (const id of at.ids.slice(0, 2)) await at.mesh.start(id)
  await expectUntouched()
})

test.each(['leave', 'close'] as const)(
  '[only-crashes-count]: a rolling restart by %s counts nothing',
  async (how) => {
    const { at, expectUntouched } = await strictMesh(3)
    for (const id of at.ids) {
      await at.mesh.await(stop(at, id, how))
      await at.mesh.clock.run(3000)
      await at.mesh.start(id)
      await at.mesh.clock.run(5000)
    }
    await expectUntouched()
  },
)

test('[only-crashes-count]: a process manager kills a peer whose leave takes too long, and nothing is counted', async () => {
  const { at, ref, expectUntouched } = await strictMesh(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  watch(ref(zero, one).slowly(20_000))
  watch(stop(at, zero, 'leave'))
  await at.mesh.clock.run(10_000)
  at.mesh.kill(zero)
  await expectUntouched()
})

test('[only-crashes-count]: a crash after a planned stop counts', async () => {
  const { at, done } = await strictMesh(1)
  const [only] = at.ids as [PeerId]
  await at.mesh.await(stop(at, only, 'leave'))
  await at.mesh.start(only)
  await done(only, only)
  at.mesh.kill(only)
  await at.mesh.start(only)
  expect(await code(done(only, only))).toBe('ACTOR_UNAVAILABLE')
})

test('[planned-restart-is-no-loss]: a peer that is alone neither warns of its leave nor reports it, but reports a crash', async () => {
  const { at, done } = await strictMesh(1)
  const [only] = at.ids as [PeerId]
  const { driver } = at.mesh.peers.get(only)!
  await at.mesh.await(leave(driver, at.runtimes.get(only)!))
  expect(meshWarnings(driver, 60_000)).toEqual([])
  await at.mesh.await(stop(at, only, 'close'))
  await at.mesh.start(only)
  await done(only, only)
  expect(at.registry().reports).toEqual([])
  at.mesh.kill(only)
  await at.mesh.start(only)
  await at.mesh.clock.run(10_000)
  expect(at.registry().reports).toMatchObject([{ kind: 'lost' }])
})

test('[planned-restart-is-no-loss]: a peer that is alone and is killed during its stop gets a report, because nothing proves that it has written everything', async () => {
  const { at, ref, place, done } = await meshWithJobs(1, { durability: 'manual' })
  const [only] = at.ids as [PeerId]
  await place(only, only)
  await at.mesh.await(ref(only, only).work('deferred'))
  watch(ref(only, only).slowly(20_000))
  watch(stop(at, only, 'leave'))
  await at.mesh.clock.run(1000)
  at.mesh.kill(only)
  await at.mesh.start(only)
  expect(await at.mesh.await(done(only, only))).toEqual(['deferred']) // [stop-defers-nothing]
  expect(at.registry().reports).toMatchObject([{ kind: 'lost' }])
})

test.each([
  { how: 'leave', who: 'its host', hookMs: 60_000, callMs: 0 },
  { how: 'leave', who: 'its host', hookMs: 2000, callMs: 60_000 },
  { how: 'close', who: 'all peers', hookMs: 500, callMs: 0 },
  { how: 'close', who: 'all peers', hookMs: 0, callMs: 500 },
] as const)(
  '[stop-defers-nothing]: a $how of $who loses no answered call, with a hook of $hookMs ms and a call of $callMs ms',
  async ({ how, who, hookMs, callMs }) => {
    let isSlow = false
    const pause = async (ms: number): Promise<void> => {
      if (isSlow) await new Promise<void>((resolve) => void at.mesh.clock.set(ms, () => resolve()))
    }
    class Ledger extends Actor {
      static readonly options: ActorOptions = { durability: 'manual' }
      override state = { count: 0 }
      add(): number {
        return ++this.state.count
      }
      slowly(): Promise<void> {
        return pause(callMs)
      }
      protected override onDeactivate(): Promise<void> {
        return pause(hookMs)
      }
    }
    const at = await meshOf(3, { types: [Ledger], settings: { leaveTimeoutMs: 5000 } })
    const ref = (id: PeerId) => at.runtimes.get(id)!.ref(Ledger, 'x')
    await at.mesh.await(ref(at.ids[0]!).add())
    await at.mesh.clock.run(3000)
    const host = at.owner('x')!
    const [other] = at.others(host) as [PeerId]
    for (let n = 2; n <= 5; n++) await at.mesh.await(ref(other).add())
    isSlow = true
    watch(ref(other).slowly())
    await at.mesh.clock.run(50)
    const stopped = who === 'its host' ? [host] : at.ids
    await at.mesh.await(Promise.all(stopped.map((id) => stop(at, id, how))))
    isSlow = false
    for (const id of stopped) await at.mesh.start(id)
    expect(await at.mesh.await(ref(other).add(), 120_000)).toBe(6)
  },
)

test('[planned-move-is-free]: calls that may not be retried follow their actor when its host leaves', async () => {
  const { at, ref, begun } = await strictMesh(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  const calls = ['x', 'y', 'z'].map((job) => code(ref(zero, one).work(job, 3000)))
  await at.mesh.clock.run(100)
  await at.mesh.await(stop(at, one, 'leave'))
  expect(await at.mesh.await(Promise.all(calls))).toEqual(['"x"', '"y"', '"z"'])
  expect(begun.slice(3)).toEqual(['x', 'y', 'z'])
})

test.each([
  ['another peer runs', 3, 0, 1],
  ['another peer makes', 3, 1, 0],
  ['the only peer makes and runs', 1, 0, 0],
])('a leave finishes the calls and sends that %s', async (_, peers, caller, host) => {
  const { at, ref, place, begun, done } = await meshWithJobs(peers)
  const [from, owner] = [at.ids[caller]!, at.ids[host]!]
  await place('a', owner)
  const a = ref(from, 'a')
  const answers = Promise.all([
    code(a.work('first', 3000).then(() => a.work('third', 100))),
    code(a.send.work('second', 3000).then(() => a.slowly(7000))),
  ])
  await at.mesh.clock.run(100)
  expect(await at.mesh.await(stop(at, at.ids[0]!, 'leave'))).toBeLessThan(11_000)
  expect(await at.mesh.await(answers)).toEqual(['"third"', '7000'])
  await at.mesh.start(at.ids[0]!)
  expect(await done(from, 'a')).toEqual(['first', 'second', 'third'])
  expect([begun, at.failed]).toEqual([['first', 'read', 'second', 'third'], []])
})

test.each([1, 3])(
  'all peers leave at once, and %i of them still get the answers to their waiting calls',
  async (busy) => {
    const { at, ref } = await strictMesh(3)
    const calls = at.ids
      .slice(0, busy)
      .flatMap((id, index) => ['x', 'y', 'z'].map((job) => ref(id, at.ids[(index + 1) % 3]!).work(job, 2000)))
      .map(code)
    await at.mesh.clock.run(100)
    await at.mesh.await(Promise.all(at.ids.map((id) => stop(at, id, 'leave'))))
    expect(new Set(await at.mesh.await(Promise.all(calls)))).toEqual(new Set(['"x"', '"y"', '"z"']))
  },
)

test('the only peer lets a running alarm end with its calls, and keeps later ones for its next start', async () => {
  const { at, ref, begun, done } = await meshWithJobs(1)
  const [only] = at.ids as [PeerId]
  for (const job of ['now', 'later']) await at.mesh.await(ref(only, 'a').arm(job, 6000, 'b'))
  await at.mesh.clock.run(1000)
  await at.mesh.await(stop(at, only, 'leave'))
  expect(begun).toEqual(['now', 'now'])
  await at.mesh.start(only)
  await at.mesh.clock.run(10_000)
  expect([await done(only, 'b'), begun.length]).toEqual([['now', 'later'], 4])
})

test('neither a busy app nor a watch holds a leave up, and calls that come too late have no effect', async () => {
  const { at, ref, place } = await meshWithJobs(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await place('a', one)
  watch(at.runtimes.get(zero)!.kv.watch('key')[Symbol.asyncIterator]().next())
  const busy = (async () => {
    for (;;) await ref(zero, 'a').work('again', 300)
  })().catch((error: unknown) => error)
  await at.mesh.clock.run(1000)
  expect(await at.mesh.await(stop(at, zero, 'leave'))).toBeLessThan(5000)
  expect(await at.mesh.await(busy)).toMatchObject({ code: 'MESH_UNAVAILABLE', executed: 'no' })
})

test('work without an end leaves time for the hand-over, and is no crash', async () => {
  const { at, ref, place, expectUntouched } = await strictMesh(3)
  const [zero] = at.ids as [PeerId]
  await place('stuck', zero)
  watch(ref(zero, 'stuck').with({ timeoutMs: 100_000 }).untilAborted())
  expect(await at.mesh.await(stop(at, zero, 'leave'))).toBeLessThan(defaultMeshSettings.leaveTimeoutMs)
  await expectUntouched()
  expect(at.entry('stuck')!.restarts).toBe(0)
})

test.each(['restart', 'kill'] as const)(
  'an actor beyond its restarts waits with its state, alarms and sends, through further losses, until a %s',
  { tags: 'night' },
  async (how) => {
    const { at, ref, done, begun } = await strictMesh(5)
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.mesh.await(ref(zero, one).arm('alarm', 0, 'other'))
    at.mesh.kill(one)
    await at.mesh.clock.run(5000)
    const began = at.mesh.clock.now
    const error = await done(zero, one).catch((caught: unknown) => caught)
    expect(at.mesh.clock.now - began).toBeLessThan(100)
    expect(error).toMatchObject({
      code: 'ACTOR_UNAVAILABLE',
      executed: 'no',
      message: expect.stringMatching(
        /"mesh actors restart Ledger\/.*admin.actors.restart.*"mesh actors delete /,
      ),
    })
    await at.mesh.await(ref(zero, one).send.work('sent'))
    // A send that is on its way when the host dies may have run, and this class allows no second attempt.
    await at.mesh.clock.run(3000)
    await at.mesh.until('its state is copied', () => at.entry(one)!.segments.length === 0)
    await at.mesh.start(one)
    if (at.owner(one) === zero) await at.move(one, at.ids[2]!)
    at.mesh.kill(at.owner(one))
    await at.mesh.clock.run(40_000)
    expect([noticeOf(at, one)?.status, begun.slice(5)]).toEqual(['halted', []])
    const runtime = at.runtimes.get(zero)!
    await at.mesh.await(
      how === 'kill' ? runtime.restart('Ledger', one, { force: true }) : runtime.restart('Ledger', one),
    )
    await at.mesh.clock.run(2000)
    expect((await done(zero, one)).toSorted()).toEqual(['alarm', 'before', 'sent'])
  },
)

test('a halted actor is not started, although its type starts without a call', async () => {
  const { at, ref, begun } = await meshWithJobs(1, { ...STRICT, idleMs: 0 })
  const [only] = at.ids as [PeerId]
  await at.mesh.await(ref(only, only).arm('alarm', 0, only))
  at.mesh.kill(only)
  await at.mesh.start(only)
  await at.mesh.clock.run(20_000)
  expect([noticeOf(at, only)?.status, begun]).toEqual(['halted', []])
  await at.mesh.await(at.runtimes.get(only)!.restart('Ledger', only))
  await at.mesh.until('its alarm rings', () => begun.length > 0)
})

test('a halted actor can be deleted', async () => {
  const { at, done } = await strictMesh(1)
  const [only] = at.ids as [PeerId]
  const runtime = at.runtimes.get(only)!
  await at.mesh.await(runtime.restart('Ledger', only, { force: true }))
  expect(await code(done(only, only))).toBe('ACTOR_UNAVAILABLE')
  await at.mesh.await(runtime.delete('Ledger', only))
  expect(await done(only, only)).toEqual([])
})
