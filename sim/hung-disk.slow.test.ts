// A disk that hangs stops its peer, and the others go on. Nothing else is mistaken for that (node/driver/disk-watch.ts).

import { expect, test } from 'vitest'
import type { LogStore } from '../checkpoint/store/port.ts'
import { logKey } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import { DiskWatch, type DiskWatchInit } from '../node/driver/disk-watch.ts'
import { sleep } from '../node/ports/timing.ts'
import { PeerClock, VirtualClock } from '../testnet/in-process/clock.ts'
import { Stage } from './stage.ts'

const { diskTimeoutMs } = defaultMeshSettings
const FOR_EVER = 1e9

function watched(): Promise<Stage> {
  const on = new Stage(1, 3)
  on.mesh.watchesDisks = true
  return on.begin()
}

test.each(['head', 'other'])(
  '[slow-sync-means-hung]: the disk of the %s hangs, and its journals are recovered',
  async (who) => {
    const on = await watched()
    const { mesh } = on
    const bad = on.ids.find((id) => (id === on.head) === (who === 'head'))!
    const { boot } = on.driver(bad)
    const stops: string[] = []
    mesh.onFatal = (_id, { message }) => void stops.push(message)
    mesh.diskSlowness.set(bad, FOR_EVER)
    await mesh.until('its peer stops', () => !mesh.peers.has(bad), diskTimeoutMs + 5000)
    expect(stops).toEqual([expect.stringContaining(`The disk of ${bad} hangs`)])
    await mesh.until('the others have recovered it', () =>
      [...mesh.peers.values()].every(({ driver }) => driver.registry?.boots.get(boot)?.status !== 'live'),
    )
    mesh.diskSlowness.clear()
    await on.whole()
  },
)

test('a disk whose syncs take seconds stops nobody', async () => {
  const on = await watched()
  on.mesh.diskSlowness.set(on.head, 1500)
  await on.mesh.clock.run(4 * diskTimeoutMs)
  on.mesh.diskSlowness.clear()
  await on.whole()
})

/** A watch whose probes take `syncMs`. */
function watching(
  syncMs: number,
  init: (takes: (ms: number) => Promise<void>) => Partial<DiskWatchInit> = () => ({}),
) {
  const time = new VirtualClock()
  const clock = new PeerClock(time, (run) => run(), 0)
  const watch = new DiskWatch({
    clock,
    path: '/data',
    timeoutMs: diskTimeoutMs,
    probe: () => sleep(clock, syncMs),
    ...init((ms) => sleep(clock, ms)),
  })
  const outcomes: string[] = []
  const follow = (work: Promise<unknown>): void =>
    void work.then(
      () => outcomes.push('done'),
      ({ message }: Error) => outcomes.push(message),
    )
  return { time, watch, outcomes, follow, takes: (ms: number) => sleep(clock, ms) }
}

test('an operation may stand for many slow syncs', async () => {
  const { time, watch, outcomes, follow, takes } = watching(8000)
  follow(watch.wait(takes(20 * 8000)))
  await time.run(200_000)
  expect(outcomes).toEqual(['done'])
})

test('[stuck-operation-means-hung]: only reads hang; then every operation fails, and close does not wait', async () => {
  const { time, watch, outcomes, follow, takes } = watching(1)
  const never = () => takes(FOR_EVER)
  const store = watch.around({ length: never, close: never, sync: async () => {} } as unknown as LogStore)
  follow(store.length(logKey('a')))
  await time.run(4 * diskTimeoutMs)
  follow(store.sync())
  follow(store.close())
  await time.run(1)
  expect(outcomes).toEqual(Array(3).fill(expect.stringContaining('/data hangs: an operation')))
})

test('an opening may take long while the disk answers', async () => {
  const { time, watch, outcomes, follow, takes } = watching(1)
  follow(watch.wait(takes(10 * diskTimeoutMs), true))
  await time.run(11 * diskTimeoutMs)
  expect(outcomes).toEqual(['done'])
})

test('[stall-is-no-disk-fault]: time in which the process does not run is not held against the disk', async () => {
  const time = new VirtualClock()
  const clock = new PeerClock(time, (run) => run(), 0)
  const answer = Promise.withResolvers<void>()
  const watch = new DiskWatch({ clock, path: '/data', timeoutMs: diskTimeoutMs, probe: () => answer.promise })
  const waiting = watch.wait(answer.promise)
  await time.run(5000)
  for (let pause = 0; pause < 100; pause++) {
    time.skip(60_000)
    time.step()
  }
  answer.resolve()
  await expect(waiting).resolves.toBeUndefined()
})

/** A watch whose tasks wait `queueMs` in the pool, and whose own thread takes `startMs` to run. */
const behindPool = ({ queueMs = 0, syncMs = 1, startMs = 50 }) =>
  watching(5 * queueMs + syncMs, (takes) => ({
    pool: {
      ping: () => takes(queueMs),
      probeOutside: (onBegun) =>
        takes(startMs)
          .then(onBegun)
          .then(() => takes(syncMs)),
      release: () => {},
    },
  }))

test.each([
  ['stays full', { queueMs: FOR_EVER }, 'threads'],
  ['is always seconds behind', { queueMs: 4000 }, 'threads'],
  ['is a little behind', { queueMs: 150 }, undefined],
  ['is full, and no thread gets a processor', { queueMs: FOR_EVER, startMs: FOR_EVER }, undefined],
  ['is full of slow syncs', { queueMs: 8000, syncMs: 8000 }, undefined],
])('[shortage-is-no-disk-fault]: a pool that %s stops nobody', async (_, times, shortage) => {
  const { time, watch, outcomes, follow, takes } = behindPool(times)
  follow(watch.wait(takes(20 * diskTimeoutMs)))
  await time.run(19 * diskTimeoutMs)
  expect(watch.shortage).toBe(shortage)
  await time.run(2 * diskTimeoutMs)
  expect(outcomes).toEqual(['done'])
  expect(watch.shortage).toBeUndefined()
})

test.each([0, 300, FOR_EVER])(
  '[slow-sync-means-hung]: a hung disk is found in time while tasks wait %i ms in the pool',
  async (queueMs) => {
    const { time, watch, outcomes, follow, takes } = behindPool({ queueMs, syncMs: FOR_EVER })
    follow(watch.wait(takes(FOR_EVER)))
    await time.run(diskTimeoutMs + 2001)
    expect(outcomes).toEqual([expect.stringContaining('/data hangs: a sync')])
  },
)

test('[shortage-is-no-disk-fault]: a lack of descriptors is named, and stops nobody', async () => {
  const { time, watch, outcomes, follow, takes } = watching(1, () => ({ awaitsDescriptor: () => true }))
  follow(watch.wait(takes(10 * diskTimeoutMs)))
  await time.run(9 * diskTimeoutMs)
  expect(watch.shortage).toBe('descriptors')
  await time.run(2 * diskTimeoutMs)
  expect(outcomes).toEqual(['done'])
})

test('[stuck-operation-means-hung]: a long queue that moves is only load', async () => {
  const { time, watch, outcomes, follow, takes } = watching(1)
  for (let n = 1; n <= 10; n++) follow(watch.wait(takes(n * diskTimeoutMs)))
  await time.run(11 * diskTimeoutMs)
  expect(outcomes).toEqual(Array(10).fill('done'))
})
