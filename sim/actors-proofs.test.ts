// Directed scenarios of calls that ask for more than their type: a sync at a majority.

import { expect, test } from 'vitest'
import type { LogKey, PeerId } from '../mesh/ids.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import type { Durability } from '../node/api/call-options.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { type Seen, SyncedLedger } from './ledger.ts'

/** A call's result, and the end of the actor's journal at the moment of the answer. */
interface Proven {
  readonly value: Seen
  readonly journal: LogKey
  readonly length: number
}

function proven(at: ActorMesh, from: PeerId, token: string, durability?: Durability): Promise<Proven> {
  const options = { timeoutMs: 60_000, ...(durability && { durability }) }
  const added = at.runtimes.get(from)!.call('Ledger', 'a', 'add', [token], options)
  const call = added.then((value) => {
    const { key: journal } = at.journals('a').at(-1)!
    const { length } = at.mesh.disks.get(at.home('a'))!.writtenLogs.get(journal) ?? []
    return { value: value as Seen, journal, length }
  })
  call.catch(() => {})
  return call
}
/** Keepers with all of that on their disks. */
const onDisk = (at: ActorMesh, { journal, length }: Proven): PeerId[] =>
  at.keepers('a').filter((peer) => at.mesh.disks.get(peer)!.durableLength(journal) >= length)

/** Delays the reports that the newest block is on the keeper's disk. Reports that it was written arrive earlier. */
const isAckOfSync = (message: MeshMessage): boolean =>
  message.kind === 'ack' && message.synced > 0 && message.synced === message.length

async function stage(
  seed: number,
  options: ActorMeshOptions = {},
): Promise<{ at: ActorMesh; one: PeerId; caller: PeerId }> {
  const at = await meshOf(5, { seed, ...options })
  const one = at.ids[1]!
  await at.place('a', one, 'a1')
  const [caller] = at.others(one, ...at.keepers('a'))
  return { at, one, caller: caller! }
}

test('writer W5: a synced call is on the disks of a majority when it is answered, and an ordinary one is not', async () => {
  const { at, caller } = await stage(3)
  const plain = await at.mesh.await(proven(at, caller, 'plain'))
  expect(onDisk(at, plain).length).toBeLessThan(2)
  const synced = await at.mesh.await(proven(at, caller, 'synced', 'synced'))
  expect(onDisk(at, synced).length).toBeGreaterThanOrEqual(2)
  expect(synced.length).toBeGreaterThan(plain.length)
})

test.each(['replicated', 'synced'] as const)(
  'a synced type stays synced if a call asks for %s',
  async (level) => {
    class Synced extends SyncedLedger {
      static readonly actorName = 'Ledger'
    }
    const { at, caller } = await stage(3, { types: [Synced, SyncedLedger] })
    expect(onDisk(at, await at.mesh.await(proven(at, caller, 'a2', level))).length).toBeGreaterThanOrEqual(2)
  },
)

test('writer W5: an error is answered when the state that the call saw is on the disks of a majority', async () => {
  const { at, caller } = await stage(10)
  const plain = await at.mesh.await(proven(at, caller, 'plain'))
  expect(onDisk(at, plain).length).toBeLessThan(2)
  const options = { timeoutMs: 60_000, durability: 'synced' } as const
  const threw = code(at.runtimes.get(caller)!.call('Ledger', 'a', 'addThenThrow', ['never'], options))
  expect(await at.mesh.await(threw)).toBe('ACTOR_ERROR')
  expect(onDisk(at, plain).length).toBeGreaterThanOrEqual(2)
})

test('writer W5: one keeper’s disk is not enough', async () => {
  const { at, one, caller } = await stage(4)
  at.mesh.network.fate = (_from, to, message) =>
    isAckOfSync(message) && to === one && _from !== one ? 'lost' : 0
  const call = proven(at, caller, 'a2', 'synced')
  const seen = watch(call)
  await at.mesh.clock.run(3000)
  expect(seen.settled).toBe(false)
  at.mesh.network.fate = undefined
  expect(onDisk(at, await at.mesh.await(call)).length).toBeGreaterThanOrEqual(2)
})

/** Besides the host, only one keeper answers. It has written its data, but not synced it. */
async function unsynced(seed: number) {
  const { at, one, caller } = await stage(seed)
  const [answering, silent] = at.keepers('a').filter((peer) => peer !== one) as [PeerId, PeerId]
  at.mesh.network.fate = (from, to, { kind }) =>
    kind === 'ack' && from === silent && to === one ? 'lost' : 0
  const plain = await at.mesh.await(proven(at, caller, 'plain'))
  expect(onDisk(at, plain)).not.toContain(answering)
  return { at, caller, plain, answering, silent }
}

test('writer W5: after a power failure, the unsynced writes of a keeper do not count, and the call waits for others', async () => {
  const { at, caller, plain, answering, silent } = await unsynced(9)
  const { journal } = plain
  at.mesh.kill(answering, true)
  await at.mesh.start(answering)
  let said = 0
  at.mesh.network.trace = (from, _to, message) => {
    if (from === answering && message.kind === 'ack' && message.log === journal) said++
  }
  const seen = await at.mesh.await(proven(at, caller, 'more', 'synced'))
  expect(said).toBe(0)
  expect(onDisk(at, seen).length).toBeGreaterThanOrEqual(2)
  // All machines lose their power. Everything that was reported as synced survives.
  at.mesh.network.fate = undefined
  for (const id of at.ids) at.mesh.kill(id, true)
  for (const id of at.ids) at.mesh.begin(id).catch(() => {})
  await at.mesh.until('everybody is back', () => at.live.length === at.ids.length)
  expect(await at.tokens(silent, 'a')).toEqual(['a1', 'plain', 'more'])
})

test('the host asks again for a lost answer of a keeper', async () => {
  const { at, one, caller } = await stage(5)
  let lost = 0
  at.mesh.network.fate = (from, to, message) =>
    isAckOfSync(message) && to === one && from !== one && lost++ < 2 ? 'lost' : 0
  await at.mesh.await(proven(at, caller, 'a2', 'synced'), 10_000)
  expect(lost).toBeGreaterThanOrEqual(2)
})

test('the host dies while its keepers sync: the next one syncs the record at its own keepers', async () => {
  const { at, one, caller } = await stage(6)
  let held = true
  at.mesh.network.fate = (from, to, message) =>
    held && message.kind === 'ack' && message.synced > 0 && to === one && from !== one ? 'lost' : 0
  const call = proven(at, caller, 'a2', 'synced')
  await at.mesh.clock.run(1000)
  const boot = at.boot(one)
  at.mesh.kill(one)
  held = false
  await at.recovered(boot)
  const seen = await at.mesh.await(call, 60_000)
  expect(seen.value.size).toBe(2)
  expect(onDisk(at, seen).length).toBeGreaterThanOrEqual(2)
  expect(await at.tokens(caller, 'a')).toEqual(['a1', 'a2'])
})

test('no caller waits for ever if journals roll meanwhile', async () => {
  const at = await meshOf(5, { seed: 7, settings: { journalMaxBlocks: 6 } })
  await at.place('a', at.ids[1]!, 'a1')
  for (let n = 0; n < 40; n++) {
    const all = [proven(at, at.ids[2]!, `s${n}`, 'synced'), proven(at, at.ids[3]!, `r${n}`)]
    await at.mesh.await(Promise.all(all), 20_000)
  }
  expect((await at.tokens(at.ids[2]!, 'a')).length).toBe(81)
})

test.each([undefined, 'synced'] as const)(
  'writer W6: a keeper that missed a block catches up while calls go on (%s)',
  async (level) => {
    const { at, one, caller } = await stage(4)
    const behind = at.keepers('a').find((peer) => peer !== one)!
    let missed: { readonly log: LogKey; readonly index: number } | undefined
    let held = 0
    at.mesh.network.fate = (from, to, message) => {
      if (message.kind === 'ack' && from === behind && message.log === missed?.log) held = message.length
      if (missed || message.kind !== 'append' || from !== one || to !== behind) return 0
      if (message.proofs.length === 0) return 0
      missed = { log: message.log, index: message.from }
      return 'lost'
    }
    const until = at.mesh.clock.now + 4 * defaultMeshSettings.resendMs
    for (let n = 0; at.mesh.clock.now < until; n++) await at.mesh.await(proven(at, caller, `b${n}`, level))
    expect(held).toBeGreaterThan(missed!.index + 5)
  },
)

test('writer W6: a keeper with a slow disk gets no block twice while calls go on', async () => {
  const { at, one, caller } = await stage(4)
  const slow = at.keepers('a').find((peer) => peer !== one)!
  const { key } = at.journals('a').at(-1)!
  at.mesh.diskSlowness.set(slow, 300)
  const sent: number[] = []
  at.mesh.network.trace = (_from, to, message) => {
    if (message.kind === 'append' && message.log === key && to === slow)
      sent.push(...message.proofs.map((_, n) => message.from + n))
  }
  const calls: Promise<Proven>[] = []
  for (let n = 0; n < 300; n++) {
    calls.push(proven(at, caller, `b${n}`, 'synced'))
    await at.mesh.clock.run(10)
  }
  await at.mesh.await(Promise.all(calls))
  expect(sent.length).toBeGreaterThan(50)
  expect(sent).toEqual([...new Set(sent)])
})
