// A rescue from a disk whose copy of the registry is older than its journals (docs/adr/0009).

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Copied } from '../mesh/log-types.ts'
import { sweep } from '../test/sweep.ts'
import { ActorMesh, type ActorMeshOptions } from './actor-mesh.ts'

/** After `fallBehind`, the peer `last` stores no more of the registry. `rescue` leaves only its disk. */
async function stage(options: ActorMeshOptions) {
  const on = await ActorMesh.of(3, options)
  const [first, second, last] = on.ids as [PeerId, PeerId, PeerId]
  const driver = () => on.mesh.peers.get(last)!.driver
  const fallBehind = (isLost = (logClass: string): boolean => logClass === 'registry'): void => {
    on.mesh.network.fate = (_from, to, message) =>
      to === last && message.kind === 'append' && isLost(message.class) ? 'lost' : 0
  }
  const rescue = async (copied?: Copied): Promise<void> => {
    await on.mesh.clock.run(100)
    for (const { id } of on.live) on.mesh.kill(id)
    on.mesh.network.fate = undefined
    const disk = on.mesh.disks.get(last)!
    const image = disk.image()
    if (copied) disk.restore({ ...image, hardState: { ...image.hardState!, copied } })
    await on.mesh.start(last)
    const result = await on.mesh.await(driver().rescue(true))
    if (!result.ok) throw new Error(result.detail)
    await on.mesh.until(
      'every boot is recovered',
      () =>
        driver().admitted &&
        !driver()
          .registry!.boots.values()
          .some(({ lossAccepted }) => lossAccepted),
    )
  }
  const outcomes = (name: string) =>
    on
      .registry(last)
      .reports.flatMap(({ shards }) => shards)
      .flatMap(({ shard, outcome }) => (shard === on.entry(name, last)?.key ? outcome : []))
  return { on, first, second, last, fallBehind, rescue, outcomes }
}

sweep([
  [1, 128, 10_000, 0],
  [2, 128, 4, 0],
  [3, 1, 10_000, 0],
  [4, 2, 4, 0],
  [5, 2, 8, 20],
  [6, 128, 8, 20],
])(
  'a rescue finds what was written after the end of its registry: seed %i, %i shards, journals of %i blocks',
  async (seed, shards, journalMaxBlocks, idleMs) => {
    const { on, first, second, last, fallBehind, rescue, outcomes } = await stage({
      seed,
      idleMs,
      settings: { shards, journalMaxBlocks },
    })
    const written = new Map<string, string[]>()
    const add = async (name: string, token: string): Promise<void> => {
      await on.call(first, name, 'add', token)
      written.set(name, [...(written.get(name) ?? []), token])
    }
    for (const name of ['stays', 'moves', 'sleeps', 'again']) await add(name, 'before')
    await on.mesh.await(on.runtimes.get(first)!.kv.put('old', 1))
    fallBehind()
    await on.mesh.await(on.runtimes.get(first)!.delete('Ledger', 'again'))
    written.delete('again')
    for (const [round, to] of [second, first, last, second].entries()) {
      if (on.owner('moves') !== to) await on.move('moves', to)
      for (const name of ['stays', 'moves', 'again', `new-${round}`, 'wide-of-a-new-type'])
        await add(name, `${round}`)
    }
    for (const key of ['old', 'new']) await on.mesh.await(on.runtimes.get(first)!.kv.put(key, 2))
    await rescue()
    for (const name of ['stays', 'moves', 'new-0']) expect(outcomes(name), name).toContain('uncertain')
    for (const name of written.keys()) expect(outcomes(name), name).not.toContain('recovered')
    for (const key of ['old', 'new'])
      expect(await on.mesh.await(on.runtimes.get(last)!.kv.get(key))).toMatchObject({ value: 2 })
    for (const name of written.keys()) await on.call(last, name, 'add', 'after')
    await on.mesh.clock.run(10_000)
    on.mesh.kill(last)
    await on.mesh.start(last)
    for (const [name, tokens] of written)
      expect(await on.tokens(last, name), name).toEqual([...tokens, 'after'])
    on.end()
  },
)

test('an actor of which the remaining disk has nothing is reported as lost', async () => {
  const { on, first, last, fallBehind, rescue, outcomes } = await stage({
    describe: (id) => ({ canHost: !id.endsWith('2') }),
  })
  fallBehind((logClass) => logClass !== 'registry')
  await on.place('a', first, 'paid')
  await rescue()
  expect(new Set(outcomes('a'))).toEqual(new Set(['lost']))
  expect(on.entry('a', last)!.segments).toEqual([])
})

test('a copy of the last disk can be rescued, and one that is torn says what to do first', async () => {
  const { on, first, last, rescue } = await stage({})
  await on.place('a', first, 'paid')
  await expect(rescue('torn')).rejects.toThrow('--moved')
  await rescue('whole')
  expect(await on.tokens(last, 'a')).toEqual(['paid'])
})
