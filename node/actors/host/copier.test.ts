import { expect, test, vi } from 'vitest'
import { actorKey, bootId, logKey, peerId } from '../../../mesh/ids.ts'
import type { ActorEntry, RegistryState } from '../../../mesh/registry/types.ts'
import { TestClock } from '../../../testnet/in-process/test-support/clocks.ts'
import { Copier, type CopierInit } from './copier.ts'

const boot = bootId(peerId('a'), '1')
const old = { journal: logKey('old'), length: 1, epoch: 1, order: 1 }

const entryOf = (name: string, incarnation: number): ActorEntry => ({
  key: actorKey('Counter', name),
  options: { maxRestarts: -1, class: { level: 'replicated', keepers: 1 }, labels: {} },
  init: new Uint8Array(),
  incarnation,
  epoch: incarnation * 2 - 1,
  home: boot,
  sources: [old],
  base: 0,
  restarts: 0,
  status: { kind: 'running' },
})

test('T2 an actor that waits for its turn is copied in its life at that time', async () => {
  const clock = new TestClock()
  const actors = new Map<string, ActorEntry>()
  const registry = { actors, journals: new Map() } as unknown as RegistryState
  const begun: ActorEntry[] = []
  const done: (() => void)[] = []
  const activationOf = (entry: ActorEntry) => {
    begun.push(entry)
    const copied = new Promise((_resolve, reject) => done.push(() => reject(new Error('it ended'))))
    return { log: {}, copy: () => copied }
  }
  const copier = new Copier({ mesh: { registry }, clock, boot, activationOf } as unknown as CopierInit)
  const first = Array.from({ length: 12 }, (_, index) => entryOf(`${index}`, 1))
  for (const entry of first) {
    actors.set(entry.key, entry)
    copier.consider(entry, undefined, registry)
  }
  expect(begun).toEqual(first.slice(0, 8))

  // Of the waiting actors, one is deleted and created again, one is gone, and one lives elsewhere.
  const again = { ...entryOf('8', 2), sources: [] }
  actors.set(again.key, again)
  actors.delete(first[9]!.key)
  actors.set(first[10]!.key, { ...first[10]!, home: bootId(peerId('b'), '1') })
  for (const end of done.splice(0)) end()
  await clock.run(0)
  expect(begun.slice(8, 10)).toEqual([again, first[11]])
  copier.stop()
})

test.each([
  [100, 234],
  [10_000, 24],
  [10_000_000, 8],
])('states of %d bytes that are in memory are copied %d at a time', (bytes, atATime) => {
  const entries = Array.from({ length: 300 }, (_, index) => entryOf(`${index}`, 1))
  const actors = new Map(entries.map((entry) => [entry.key, entry]))
  const registry = { actors, journals: new Map() } as unknown as RegistryState
  const copy = vi.fn(() => new Promise(() => {}))
  const activationOf = () => ({ log: { now: { bytes } }, copy })
  const init = { mesh: { registry }, clock: new TestClock(), boot, activationOf }
  const copier = new Copier(init as unknown as CopierInit)
  for (const entry of entries) copier.consider(entry, undefined, registry)
  expect(copy).toHaveBeenCalledTimes(atATime)
  copier.stop()
})

test('an actor that cannot be copied is retried after a pause, so the event loop continues', async () => {
  const clock = new TestClock()
  const entry = entryOf('a', 1)
  const registry = { actors: new Map([[entry.key, entry]]), journals: new Map() } as unknown as RegistryState
  let attempts = 0
  const activationOf = () => ({
    log: {},
    copy: () => {
      // Without a pause, no other work would ever run.
      if (++attempts > 1000) copier.stop()
      return Promise.reject(new Error('its first arguments can not be read'))
    },
  })
  const copier = new Copier({ mesh: { registry }, clock, boot, activationOf } as unknown as CopierInit)
  copier.consider(entry, undefined, registry)
  await clock.run(10_000)
  expect(attempts).toBeGreaterThan(5)
  expect(attempts).toBeLessThan(12)
  copier.stop()
})

test.each([
  ['for a second', 1000, 1500],
  ['for ever', 60_000, 5000],
])('T4 a crowd of calls comes first, if it lasts %s', async (_, crowdMs, waitedMs) => {
  const clock = new TestClock()
  const entry = entryOf('a', 1)
  const registry = { actors: new Map([[entry.key, entry]]), journals: new Map() } as unknown as RegistryState
  const copy = vi.fn(() => new Promise(() => {}))
  const activationOf = () => ({ log: {}, copy })
  const copier = new Copier({ mesh: { registry }, clock, boot, activationOf } as unknown as CopierInit)
  for (let ms = 0; ms <= waitedMs; ms += 100) {
    if (ms < crowdMs) for (let n = 0; n < 40; n++) copier.giveWay(Promise.resolve())
    if (ms === 0) copier.consider(entry, undefined, registry)
    if (ms <= waitedMs - 500) expect(copy).not.toHaveBeenCalled()
    await clock.run(100)
  }
  expect(copy).toHaveBeenCalledOnce()
  copier.stop()
})

test('T4 a copy that ends during a crowd of calls is reported after it', async () => {
  const clock = new TestClock()
  const entry = entryOf('a', 1)
  const registry = { actors: new Map([[entry.key, entry]]), journals: new Map() } as unknown as RegistryState
  const command = vi.fn()
  const activationOf = () => ({ log: {}, copy: async () => ({ journal: logKey('new'), index: 0 }) })
  const journals = { side: () => ({ sync: async () => true }) }
  const init = { mesh: { registry, command }, clock, boot, activationOf, journals }
  const copier = new Copier(init as unknown as CopierInit)
  copier.consider(entry, undefined, registry)
  for (let n = 0; n < 40; n++) copier.giveWay(Promise.resolve())
  await clock.run(400)
  expect(command).not.toHaveBeenCalled()
  await clock.run(400)
  expect(command).toHaveBeenCalledOnce()
  copier.stop()
})
