// Directed scenarios of what is on the disks when a call is answered.

import { expect, test } from 'vitest'
import type { LogKey, PeerId } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import type { Seen } from './ledger.ts'

/** A call's result, and the end of the actor's journal at the moment of the answer. */
interface Proven {
  readonly value: Seen
  readonly journal: LogKey
  readonly length: number
}

function proven(at: ActorMesh, from: PeerId, token: string): Promise<Proven> {
  const options = { timeoutMs: 60_000 }
  const added = at.runtimes.get(from)!.call('Ledger', 'a', 'add', [token], options)
  const call = added.then((value) => {
    const { key: journal } = at.journals('a').at(-1)!
    const { length } = at.mesh.disks.get(at.owner('a'))!.writtenLogs.get(journal) ?? []
    return { value: value as Seen, journal, length }
  })
  call.catch(() => {})
  return call
}
/** Replicas with all of that on their disks. */
const onDisk = (at: ActorMesh, { journal, length }: Proven): PeerId[] =>
  at.replicas('a').filter((peer) => at.mesh.disks.get(peer)!.durableLength(journal) >= length)

async function stage(
  seed: number,
  options: ActorMeshOptions = {},
): Promise<{ at: ActorMesh; one: PeerId; caller: PeerId }> {
  const at = await meshOf(5, { seed, ...options })
  const one = at.ids[1]!
  await at.place('a', one, 'a1')
  const [caller] = at.others(one, ...at.replicas('a'))
  return { at, one, caller: caller! }
}

test('[sync-before-reply]: a call is on the disks of a majority when it is answered', async () => {
  const { at, caller } = await stage(3)
  expect(onDisk(at, await at.mesh.await(proven(at, caller, 'a2'))).length).toBeGreaterThanOrEqual(2)
})

test('[commit-by-majority]: one replica’s disk is not enough', async () => {
  const { at, one, caller } = await stage(4)
  at.mesh.network.fate = (_from, to, message) =>
    message.kind === 'ack' && to === one && _from !== one ? 'lost' : 0
  const call = proven(at, caller, 'a2')
  const seen = watch(call)
  await at.mesh.clock.run(3000)
  expect(seen.settled).toBe(false)
  at.mesh.network.fate = undefined
  expect(onDisk(at, await at.mesh.await(call)).length).toBeGreaterThanOrEqual(2)
})

test.each([0, 1, 2])(
  'the power fails everywhere, and peer %i stays off: the other two have every call',
  async (off) => {
    const at = await meshOf(3)
    for (const id of at.ids) await at.place(id, id, 'first')
    await at.mesh.clock.run(10_000)
    await at.mesh.await(Promise.all(at.ids.map((id) => at.send(id, id, 'add', ['last']))))
    for (const id of at.ids) at.mesh.kill(id, true)
    const back = at.ids.toSpliced(off, 1)
    for (const id of back) await at.mesh.start(id)
    for (const id of at.ids) expect(await at.tokens(back[0]!, id)).toEqual(['first', 'last'])
  },
)

test('the host asks again for a lost answer of a replica', async () => {
  const { at, one, caller } = await stage(5)
  let lost = 0
  at.mesh.network.fate = (from, to, message) =>
    message.kind === 'ack' && to === one && from !== one && lost++ < 2 ? 'lost' : 0
  await at.mesh.await(proven(at, caller, 'a2'), 10_000)
  expect(lost).toBeGreaterThanOrEqual(2)
})

test('no caller waits for ever if journals roll meanwhile', async () => {
  const at = await meshOf(5, { seed: 7, settings: { journalMaxBlocks: 6 } })
  await at.place('a', at.ids[1]!, 'a1')
  for (let n = 0; n < 40; n++) {
    const all = [proven(at, at.ids[2]!, `s${n}`), proven(at, at.ids[3]!, `r${n}`)]
    await at.mesh.await(Promise.all(all), 20_000)
  }
  expect((await at.tokens(at.ids[2]!, 'a')).length).toBe(81)
})

test('[resend-missed-blocks]: a replica that missed a block catches up while calls go on', async () => {
  const { at, one, caller } = await stage(4)
  const behind = at.replicas('a').find((peer) => peer !== one)!
  let missed: { readonly log: LogKey; readonly blockNumber: number } | undefined
  let held = 0
  at.mesh.network.fate = (from, to, message) => {
    if (message.kind === 'ack' && from === behind && message.log === missed?.log) held = message.length
    if (missed || message.kind !== 'append' || from !== one || to !== behind) return 0
    if (message.proofs.length === 0) return 0
    missed = { log: message.log, blockNumber: message.from }
    return 'lost'
  }
  const until = at.mesh.clock.now + 4 * defaultMeshSettings.resendMs
  for (let n = 0; at.mesh.clock.now < until; n++) await at.mesh.await(proven(at, caller, `b${n}`))
  expect(held).toBeGreaterThan(missed!.blockNumber + 5)
})

test('[resend-missed-blocks]: a replica with a slow disk gets no block twice while calls go on', async () => {
  const { at, one, caller } = await stage(4)
  const slow = at.replicas('a').find((peer) => peer !== one)!
  const { key } = at.journals('a').at(-1)!
  at.mesh.diskSlowness.set(slow, 300)
  const sent: number[] = []
  at.mesh.network.trace = (_from, to, message) => {
    if (message.kind === 'append' && message.log === key && to === slow)
      sent.push(...message.proofs.map((_, n) => message.from + n))
  }
  const calls: Promise<Proven>[] = []
  for (let n = 0; n < 300; n++) {
    calls.push(proven(at, caller, `b${n}`))
    await at.mesh.clock.run(10)
  }
  await at.mesh.await(Promise.all(calls))
  expect(sent.length).toBeGreaterThan(50)
  expect(sent).toEqual([...new Set(sent)])
})
