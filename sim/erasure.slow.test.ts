// Erasures in a mesh with many cold segments. testnet/in-process/erasure.slow.test.ts has what an app sees of them.

import { expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Command } from '../mesh/registry/types.ts'
import type { ActorClasses } from '../node/api/actor.ts'
import type { EraseOptions } from '../node/api/admin.ts'
import { isOnDisks } from '../testnet/in-process/mesh.ts'
import { meshOf } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

const NAMES = Array.from({ length: 200 }, (_, n) => `s${n}`)
const tokenOf = (name: string): string => `secret of ${name}`.padEnd(1500, '.')

async function stage() {
  let types: ActorClasses = [Ledger, WideLedger]
  let withoutClass = {}
  const at = await meshOf(3, {
    idleMs: 400,
    settings: { shards: 3, journalMaxBytes: 32 * 1024 },
    types: () => types,
    describe: () => withoutClass,
  })
  const { mesh } = at
  const runtime = () => at.runtimes.get(at.head)!
  const fill = async (names: readonly string[]): Promise<void> => {
    for (let from = 0; from < names.length; from += 10) {
      await mesh.await(
        Promise.all(
          names.slice(from, from + 10).map((name) => at.send(at.head, name, 'add', [tokenOf(name)])),
        ),
      )
      await mesh.clock.run(800)
    }
  }
  await mesh.await(runtime().kv.put('key', 'k'.repeat(30)))
  await fill(NAMES)
  const cold = [...at.registry().journals.values()].filter(({ coldSegment }) => coldSegment)
  expect(cold.length).toBeGreaterThan(6)
  return {
    at,
    cold,
    runtime,
    rewritten: () => cold.filter(({ key }) => !at.registry().shards.isListed(key)).length,
    erase: (options?: EraseOptions) => mesh.await(runtime().eraser.erase(options), 120_000),
    remove: (name: string) => mesh.await(runtime().delete('Ledger', name)),
    isStored: (text: string) => mesh.await(isOnDisks(at.live, text)),
    async expectAllBut(...gone: string[]): Promise<void> {
      const names = NAMES.filter((name) => !gone.includes(name))
      const read = await mesh.await(Promise.all(names.map((name) => at.send(at.head, name, 'all'))))
      expect(read).toMatchObject(names.map((name) => ({ tokens: [tokenOf(name)] })))
    },
    async restart(hasClass: boolean, ids = at.ids): Promise<void> {
      types = hasClass ? [Ledger, WideLedger] : [WideLedger]
      withoutClass = hasClass ? {} : { types: ['mesh:kv', 'WideLedger'] }
      for (const id of ids) mesh.kill(id)
      for (const id of ids) await mesh.start(id)
      await mesh.clock.run(8000)
    },
    loseReportsOf(id: PeerId): void {
      const { driver } = mesh.peers.get(id)!
      const command = driver.command.bind(driver)
      vi.spyOn(driver, 'command').mockImplementation((each, ms) =>
        each.kind === 'erasable' ? new Promise(() => {}) : command(each, ms),
      )
    },
    async nextWeek(): Promise<void> {
      for (const { clock } of at.live) clock.jump(8 * 24 * 3600_000)
      await mesh.clock.run(25_000)
    },
  }
}

test('[inspect-every-name]: only the segments with a deleted actor or key are rewritten, also if the name is used again', async () => {
  const on = await stage()
  await on.remove('s100')
  await on.at.call(on.at.head, 's100', 'add', 'the next of the name')
  await on.at.mesh.await(on.runtime().kv.delete('key'))
  expect([await on.isStored(tokenOf('s100')), await on.isStored(btoa('k'.repeat(15)))]).toEqual([true, true])
  expect(await on.erase()).toMatchObject({ done: true })
  expect([await on.isStored(tokenOf('s100')), await on.isStored(btoa('k'.repeat(15)))]).toEqual([
    false,
    false,
  ])
  expect(on.rewritten()).toBe(2)
  await on.expectAllBut('s100')
})

test('[one-segment-at-a-time]: while a backup keeps all journals, one is copied, and another peer goes on after a crash', async () => {
  const on = await stage()
  const { mesh, head } = on.at
  await on.erase({ all: true, waitMs: 0 })
  await mesh.until('it has begun', () => on.at.registry().erasure.condemned.length > 0)
  mesh.peers.get(head)!.driver.keepJournals('backup', 60_000)
  await mesh.clock.run(10_000)
  expect(on.rewritten()).toBe(1)
  await on.restart(true, [head])
  expect(await on.erase({ check: true })).toMatchObject({ done: true })
  expect(on.rewritten()).toBe(on.cold.length)
  await on.expectAllBut()
})

test('[deletion-is-reported]: the loss of a host stands for its report', async () => {
  const on = await stage()
  await on.nextWeek()
  // Also those of the others, who report a tombstone if they happen to copy it.
  for (const id of on.at.ids) on.loseReportsOf(id)
  await on.remove('s100')
  expect(on.at.registry().erasure.neededAt).toBeUndefined()
  on.at.mesh.kill(on.at.owner('s100'))
  await on.at.mesh.clock.run(8000)
  expect(on.at.registry().erasure.neededAt).toBeDefined()
})

test('[deletion-is-reported]: a mesh at rest writes nothing, once it has erased a deletion whose report was lost', {
  tags: 'night',
}, async () => {
  const on = await stage()
  const { at } = on
  await on.nextWeek()
  expect(at.registry().erasure.neededAt).toBeUndefined()
  const id = at.owner('s100')
  on.loseReportsOf(id)
  await on.remove('s100')
  await on.restart(true, [id])
  await on.nextWeek()
  expect(await on.isStored(tokenOf('s100'))).toBe(false)

  await at.mesh.await(on.runtime().delete('Ledger', 's50', { keepName: true }))
  for (const _ of ['state', 'tombstones']) await on.nextWeek()
  const logs = () => at.live.flatMap((peer) => peer.driver.soundCopies())
  const data = () => [
    at.registry().erasure,
    logs().filter(([key, length]) => length > 0 && at.registry().journals.has(key)),
  ]
  // The leap of the clocks can move shards, and a move copies a tiny journal. Such a week is no rest.
  const epochs = () => [...at.registry().shards.values()].map(({ epoch }) => epoch).join()
  const { erasure } = at.registry()
  let before = data()
  for (let weeks = 0, last = ''; weeks < 5 && last !== epochs(); weeks++) {
    last = epochs()
    before = data()
    await on.nextWeek()
  }
  expect(at.registry().erasure).toEqual(erasure)
  const afterLeap = logs()
  await at.mesh.clock.run(70_000)
  expect([data(), logs()]).toEqual([before, afterLeap])
})

test('without their class, shards are copied through many journals, also across a crash', {
  tags: 'night',
}, async () => {
  const on = await stage()
  await on.remove('s100')
  await on.restart(false)
  await on.erase({ all: true, waitMs: 0 })
  await on.at.mesh.until('some are copied', () => on.rewritten() > 2)
  await on.restart(false, on.at.ids.slice(0, 1))
  expect(await on.erase({ check: true })).toMatchObject({ done: true })
  expect(on.rewritten()).toBe(on.cold.length)
  await on.restart(true)
  expect(await on.at.exists('s100')).toBe(false)
  await on.expectAllBut('s100')
})

test('[lent-epoch-has-one-writer]: an epoch is lent once, and not while its shard has an owner', async () => {
  const { at, restart } = await stage()
  const isDone = async (command: Command) => (await at.mesh.await(at.live[0]!.driver.command(command))).ok
  const lending = (): Command => ({
    kind: 'lend',
    shards: [{ shard: at.entry('s0')!.key, epoch: at.entry('s0')!.epoch }],
  })
  expect(await isDone(lending())).toBe(false)
  await restart(false)
  const command = lending()
  expect([await isDone(command), await isDone(command)]).toEqual([true, false])
})
