// Replicas that are 40 ms away, with syncs of 5 ms.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { sweep } from '../test/sweep.ts'
import { seededRandom } from '../testnet/random.ts'
import { ActorMesh, type ActorMeshOptions } from './actor-mesh.ts'

const TRIP_MS = 40
const SYNC_MS = 5
/** With a state of this size, changes stay deltas, also in another journal. */
const FIRST = '.'.repeat(50_000)

async function farApart(options?: ActorMeshOptions) {
  const on = await ActorMesh.of(3, options)
  const [host, other] = on.others(on.head) as [PeerId, PeerId]
  await on.place('x', host, FIRST)
  on.mesh.network.maxDelayMs = 0
  on.mesh.network.chaos = () => ({ heldMs: TRIP_MS / 2 })
  for (const id of on.ids) on.mesh.diskSlowness.set(id, SYNC_MS / 3) // A simulated sync takes 3 ms.
  return { on, host, other }
}

/** Makes calls at random moments, without waiting for them. Each resolves with its duration. */
async function load(on: ActorMesh, from: PeerId, count: number, perSecond: number) {
  const { clock } = on.mesh
  const random = seededRandom(count)
  const calls: Promise<number>[] = []
  for (let n = 0; n < count; n++) {
    await clock.run((-Math.log(1 - random()) * 1000) / perSecond)
    const since = clock.now
    calls.push(on.send(from, 'x', 'add', [`${n}`]).then(() => clock.now - since))
  }
  return calls
}

test.each([
  { perSecond: 100, trips: 1.15, changesPerBlock: 1 },
  { perSecond: 2000, trips: 1.35, changesPerBlock: 20 },
])(
  '[paced-pipeline]: at $perSecond calls a second, a change does not wait for the round trip of another',
  { tags: 'night' },
  async ({ perSecond, trips, changesPerBlock }) => {
    const { on, host } = await farApart()
    let blocks = 0
    const count = () => blocks++
    subscribe('actor-mesh:append', count)
    onTestFinished(() => void unsubscribe('actor-mesh:append', count))
    const times = await on.mesh.await(Promise.all(await load(on, host, 600, perSecond)))
    times.sort((a, b) => a - b)
    expect(times[times.length / 2]).toBeLessThan(trips * (TRIP_MS + SYNC_MS))
    expect(times.length / blocks).toBeGreaterThanOrEqual(changesPerBlock)
    on.end()
  },
)

const FAULTS: Record<string, (on: ActorMesh, host: PeerId) => void> = {
  'the host is killed': (on, host) => on.mesh.kill(host),
  'a replica is killed': (on) => on.mesh.kill(on.head),
  'the journal rolls': (on, host) =>
    on.mesh.peers
      .get(host)!
      .driver.message(on.head, on.boot(on.head), { kind: 'roll', journal: on.journals('x').at(-1)!.key }),
  'a block is lost': (on, host) => {
    let left = 2
    on.mesh.network.fate = (from, _to, { kind }) =>
      from === host && kind === 'append' && left-- > 0 ? 'lost' : 0
  },
}

sweep(Object.keys(FAULTS))('with several blocks in flight %s, and each call counts once', async (fault) => {
  const { on, host, other } = await farApart()
  on.mesh.clock.set(200, () => FAULTS[fault]!(on, host))
  const calls = await load(on, other, 150, 200)
  await on.mesh.await(Promise.all(calls))
  // The state is read from the disks.
  for (const { id } of on.live) on.mesh.kill(id)
  for (const id of on.ids) await on.mesh.start(id)
  expect((await on.tokens(other, 'x')).toSorted()).toEqual([FIRST, ...calls.map((_, n) => `${n}`)].sort())
  on.end()
})
