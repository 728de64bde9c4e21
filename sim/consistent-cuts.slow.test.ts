// Takes backups again and again, while actors on several peers write, call each other and send. Each backup has every call
// that was answered before, and every change together with its causes.

import { expect, test } from 'vitest'
import { replay } from '../checkpoint/records/replay.ts'
import type { PeerId } from '../mesh/ids.ts'
import { sweep } from '../test/sweep.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import { type SimBackup, takeBackup } from './backup.ts'
import { Ledger, type LedgerState, WideLedger } from './ledger.ts'

const backUp = (at: ActorMesh, peer: PeerId) => takeBackup(at.mesh, at.runtimes.get(peer)!)

/** The content of a ledger in a mesh that is made from that backup. */
function tokensIn(at: ActorMesh, { registry, journals }: SimBackup, name: string): readonly string[] {
  for (const { journal, length, epoch } of registry.shards.of(at.key(name))!.segments) {
    const restored = replay(
      { actor: at.key(name), incarnation: 1, epoch },
      journals.get(journal)!.slice(0, length),
    )
    if (restored) return (restored.state as LedgerState).tokens
  }
  return []
}

/** Delays or drops the requests of that kind from one peer to another. */
function hinder(at: ActorMesh, from: PeerId, to: PeerId, kind: string, delayMs: () => number | 'lost'): void {
  const { driver } = at.mesh.peers.get(from)!
  const send = driver.sendService.bind(driver)
  driver.sendService = (peer, frame) => {
    if (peer !== to || (frame.body as { kind?: string }).kind !== kind) return send(peer, frame)
    const ms = delayMs()
    if (ms !== 'lost') at.mesh.clock.set(ms, () => send(peer, frame))
    return true
  }
}

sweep([61, 62, 63, 64])(
  '[present-has-answered-calls]: what is there has all that it came from, seed %i',
  async (seed) => {
    const at = await meshOf(5, { seed })
    const [zero, one, two, three] = at.ids
    await at.place('a', one!, 'a')
    await at.place('b', two!, 'b')
    let isOver = false
    const acknowledged: string[] = []
    const client = async (by: string, method: string, from: string, to: string): Promise<void> => {
      for (let n = 0; !isOver; n++) {
        await at.send(zero!, from, method, [`${by}${n}`, 'Ledger', to])
        acknowledged.push(`${by}${n}`)
      }
    }
    const clients = [
      client('relay', 'relay', 'a', 'b'),
      client('again', 'relay', 'a', 'b'),
      client('post', 'post', 'b', 'a'),
    ]
    for (let round = 0; round < 6; round++) {
      await at.mesh.clock.run(200 + 37 * round)
      const before = [...acknowledged]
      const backup = await at.mesh.await(backUp(at, three!))
      const [a, b] = [new Set(tokensIn(at, backup, 'a')), new Set(tokensIn(at, backup, 'b'))]
      for (const token of a) {
        if (token.endsWith('.b')) expect(b).toContain(token.replace(/b$/, 'other'))
        if (token.endsWith('.sent')) expect(b).toContain(token.replace('.sent', ''))
      }
      for (const token of before)
        expect(token.startsWith('post') ? b : a).toContain(token.startsWith('post') ? token : `${token}.b`)
    }
    isOver = true
    await at.mesh.await(Promise.all(clients))
  },
)

class ManualLedger extends Ledger {
  static override readonly options = { ...Ledger.options, durability: 'manual' as const }
}
Object.defineProperty(ManualLedger, 'name', { value: 'Ledger' })

test('[nothing-deferred-before-stamp]: a backup has no call without the relaxed ones that were answered before it', async () => {
  const at = await meshOf(4, { seed: 65, types: [ManualLedger, WideLedger] })
  const [zero, one, two, three] = at.ids
  await at.place('a', one!, 'a')
  await at.place('b', two!, 'b')
  hinder(at, three!, two!, 'flush', () => 300) // The host of `a` has flushed long before the host of `b`.
  let isOver = false
  const client = async (): Promise<void> => {
    for (let n = 0; !isOver; n++) for (const name of ['a', 'b']) await at.send(zero!, name, 'add', [`${n}`])
  }
  const calling = client()
  const backup = await at.mesh.await(backUp(at, three!))
  isOver = true
  await at.mesh.await(calling)
  const inB = tokensIn(at, backup, 'b').slice(1)
  expect(inB.length).toBeGreaterThan(2)
  expect(tokensIn(at, backup, 'a').slice(1, inB.length + 1)).toEqual(inB)

  const { host } = at.runtimes.get(one!)!
  expect(host.mustSync('Ledger')).toBe(false)
  let requests = 0
  hinder(at, three!, one!, 'flush', () => (requests++ === 0 ? 0 : 'lost'))
  await at.mesh.await(backUp(at, three!))
  expect([host.mustSync('Ledger'), requests]).toEqual([true, 2])
  await at.mesh.clock.run(10_000)
  expect(host.mustSync('Ledger')).toBe(false)
})

/** Writes in one ledger after the other until it is stopped. */
class Ledger2 extends Ledger {
  async pairs(count: number): Promise<void> {
    for (let n = 0; n < count; n++)
      for (const [name, token] of [
        ['a', `${n}`],
        ['b', `${n}.after`],
      ] as const)
        await this.context.actor(Ledger, name).add!(token)
  }
}
Object.defineProperty(Ledger2, 'name', { value: 'Ledger' })

sweep([71, 72, 73])(
  '[watermark-is-final]: a call that goes on and an actor that moves leave nothing out, seed %i',
  async (seed) => {
    const at = await meshOf(5, { seed, types: [Ledger2, WideLedger] })
    const [zero, one, two, three, four] = at.ids
    const { driver } = at.mesh.peers.get(three!)!
    hinder(at, three!, two!, 'watermark', () => 300) // One host is asked later than the others.
    await at.place('a', one!, 'a')
    await at.place('b', two!, 'b')
    void at.send(zero!, 'x', 'pairs', [100_000], 600_000)
    for (let round = 0; round < 5; round++) {
      await at.mesh.clock.run(100 + 31 * round)
      const taken = backUp(at, three!)
      await at.mesh.clock.run(200 + 100 * round)
      const { key: shard, epoch } = at.entry('a')!
      const to = [one!, four!][round % 2]!
      driver.command({ kind: 'move', shard, epoch, to }).catch(() => {})
      const backup = await at.mesh.await(taken, 120_000)
      const [a, b] = [new Set(tokensIn(at, backup, 'a')), tokensIn(at, backup, 'b')]
      expect(b.length).toBeGreaterThan(round)
      for (const token of b) if (token.endsWith('.after')) expect(a).toContain(token.replace('.after', ''))
    }
  },
)

test('after simultaneous backups, a peer can leave as quickly as before, because no journals are kept for them', async () => {
  const at = await meshOf(5)
  const [zero, , , three, four] = at.ids as [PeerId, PeerId, PeerId, PeerId, PeerId]
  for (let n = 0; n < 12; n++) await at.call(zero, `a${n}`, 'add', 'a')
  await at.mesh.await(Promise.all([backUp(at, zero), backUp(at, zero), backUp(at, three)]))
  for (const peer of [four, three]) {
    expect(await at.mesh.await(at.mesh.peers.get(peer)!.driver.leave(), 5000)).toBe(true)
    at.mesh.kill(peer)
  }
})

test('a backup that waits for a silent peer delays nobody', { tags: 'night' }, async () => {
  const at = await meshOf(5)
  const [zero, one, , , four] = at.ids as [PeerId, PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a')
  await at.place('b', four, 'b')
  at.mesh.freeze(four)
  const taken = backUp(at, zero)
  const seen = watch(taken)
  let longest = 0
  for (let n = 0; !seen.settled; n++) {
    const since = at.mesh.clock.now
    await at.call(zero, 'a', 'add', `a${n}`)
    longest = Math.max(longest, at.mesh.clock.now - since)
    await at.mesh.clock.run(20)
  }
  expect(tokensIn(at, await taken, 'b')).toEqual(['b'])
  expect(longest).toBeLessThan(1000)
})

test('a running call delays no backup, which has only what the call has done to others', async () => {
  class Slow extends Ledger {
    static readonly actorName = 'Ledger'
    async ponder(token: string, other: string): Promise<void> {
      await this.context.actor(Ledger, other).add!(token)
      await new Promise<void>((resolve) => void at.mesh.clock.set(20_000, resolve))
      this.add(token)
    }
  }
  const at: ActorMesh = await meshOf(3, { types: [Slow, WideLedger] })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  for (const name of ['a', 'b']) await at.place(name, one, name)
  void at.send(zero, 'a', 'ponder', ['long', 'b'])
  await at.mesh.clock.run(500)
  const backup = await at.mesh.await(backUp(at, two), 250)
  expect([tokensIn(at, backup, 'a'), tokensIn(at, backup, 'b')]).toEqual([['a'], ['b', 'long']])
})

test('[present-has-answered-calls]: also those with relaxed durability, whose host misses the first request', async () => {
  class Relaxed extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = {
      ...Ledger.options,
      durability: { everyMs: 600_000, everyCalls: 10_000 },
    }
  }
  const at = await meshOf(3, { types: [Relaxed, WideLedger] })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a')
  await at.call(zero, 'a', 'add', 'deferred')
  let asked = 0
  hinder(at, two, one, 'flush', () => (asked++ === 0 ? 'lost' : 0))
  expect(tokensIn(at, await at.mesh.await(backUp(at, two)), 'a')).toEqual(['a', 'deferred'])
})

test('[writer-reports-length]: a peer that has just restarted does not answer for the journals of its last process', async () => {
  const at = await meshOf(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'kept')
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0)
  at.mesh.kill(one)
  await at.mesh.start(one)
  await at.mesh.clock.run(500)
  const cut = backUp(at, zero).then((taken) => tokensIn(at, taken, 'a'))
  await at.mesh.clock.run(2000)
  at.mesh.network.fate = undefined
  expect(await at.mesh.await(cut)).toEqual(['kept'])
})
