// Takes the consistent cut of a backup again and again, while actors on several peers write, call each other and send. Each
// backup contains every change together with its causes.

import { expect, test } from 'vitest'
import { replay } from '../checkpoint/records/replay.ts'
import type { PeerId } from '../mesh/ids.ts'
import type { ConsistentCut } from '../node/actors/backup/consistent-cut.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import { Ledger, type LedgerState, WideLedger } from './ledger.ts'

/** The content of the ledgers in a mesh that is made from that moment. */
function tokensIn(at: ActorMesh, { registry }: ConsistentCut, name: string): readonly string[] {
  const { segments } = registry.shards.of(at.key(name))!
  for (const { journal, length, epoch } of segments) {
    const copies = [...at.mesh.disks.values()].map((disk) => disk.writtenLogs.get(journal) ?? [])
    const blocks = copies.find((copy) => copy.length >= length)!.slice(0, length)
    const life = { actor: at.key(name), incarnation: 1, epoch }
    const restored = replay(
      life,
      blocks.map(({ block }) => block),
    )
    if (restored) return (restored.state as LedgerState).tokens
  }
  return []
}

test.each([61, 62, 63, 64])(
  '[drain-before-cut]: what is there has all that it came from, seed %i',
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
      const consistentCut = await at.mesh.await(at.runtimes.get(three!)!.backups.consistentCuts.take())
      expect(consistentCut.busy).toEqual([])
      const [a, b] = [new Set(tokensIn(at, consistentCut, 'a')), new Set(tokensIn(at, consistentCut, 'b'))]
      for (const token of b) if (token.endsWith('.other')) expect(a).toContain(token.replace('.other', '.b'))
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

test.each([71, 72, 73])(
  '[watermark-is-final]: a call that goes on and an actor that moves leave nothing out, seed %i',
  async (seed) => {
    const at = await meshOf(5, { seed, types: [Ledger2, WideLedger] })
    const [zero, one, two, three, four] = at.ids
    const { driver } = at.mesh.peers.get(three!)!
    // One host is asked later than the others.
    const send = driver.sendService.bind(driver)
    driver.sendService = (to, frame) => {
      if (to !== two || (frame.body as { kind?: string }).kind !== 'watermark') return send(to, frame)
      at.mesh.clock.set(300, () => send(to, frame))
      return true
    }
    await at.place('a', one!, 'a')
    await at.place('b', two!, 'b')
    void at.send(zero!, 'x', 'pairs', [100_000], 600_000)
    for (let round = 0; round < 5; round++) {
      await at.mesh.clock.run(100 + 31 * round)
      const taken = at.runtimes.get(three!)!.backups.consistentCuts.take()
      await at.mesh.clock.run(2900 + 20 * round)
      const { key: shard, epoch } = at.entry('a')!
      const to = [one!, four!][round % 2]!
      driver.command({ kind: 'move', shard, epoch, to }).catch(() => {})
      const consistentCut = await at.mesh.await(taken, 120_000)
      expect(consistentCut.busy.length).toBeGreaterThan(0)
      const [a, b] = [new Set(tokensIn(at, consistentCut, 'a')), tokensIn(at, consistentCut, 'b')]
      expect(b.length).toBeGreaterThan(round)
      for (const token of b) if (token.endsWith('.after')) expect(a).toContain(token.replace('.after', ''))
    }
  },
)

test('[one-cut-at-a-time]: simultaneous backups run one after the other, and calls wait no longer than for one', async () => {
  const at = await meshOf(2)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a')
  // Both begin with themselves, long before they hear of each other.
  for (const peer of at.ids) {
    const { driver } = at.mesh.peers.get(peer)!
    const send = driver.sendService.bind(driver)
    driver.sendService = (to, frame) => {
      if (frame.service === 'call') return send(to, frame)
      at.mesh.clock.set(100, () => send(to, frame))
      return true
    }
  }
  let longest = 0
  let isOver = false
  const client = async (): Promise<void> => {
    for (let n = 0; !isOver; n++) {
      const since = at.mesh.clock.now
      await at.send(zero, 'a', 'add', [`a${n}`])
      longest = Math.max(longest, at.mesh.clock.now - since)
    }
  }
  const calls = client()
  const taken = at.ids.map((peer) => at.runtimes.get(peer)!.backups.consistentCuts.take())
  for (const { busy } of await at.mesh.await(Promise.all(taken), 3000)) expect(busy).toEqual([])
  isOver = true
  await at.mesh.await(calls)
  expect(longest).toBeLessThan(1000)
})

test('after a backup, a peer can leave as quickly as before, because no journals are kept for the backup', async () => {
  const at = await meshOf(5)
  const [zero, , , three, four] = at.ids as [PeerId, PeerId, PeerId, PeerId, PeerId]
  for (let n = 0; n < 12; n++) await at.call(zero, `a${n}`, 'add', 'a')
  const { consistentCuts } = at.runtimes.get(zero)!.backups
  await at.mesh.await(consistentCuts.take())
  consistentCuts.done()
  for (const peer of [four, three]) {
    expect(await at.mesh.await(at.mesh.peers.get(peer)!.driver.leave(), 5000)).toBe(true)
    at.mesh.kill(peer)
  }
})

test('[ask-all-before-hold]: a backup that waits for a silent peer delays nobody', async () => {
  const at = await meshOf(5)
  const [zero, one, , , four] = at.ids as [PeerId, PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a')
  at.mesh.freeze(four)
  const taken = at.runtimes.get(zero)!.backups.consistentCuts.take()
  const seen = watch(taken)
  let longest = 0
  for (let n = 0; !seen.settled; n++) {
    const since = at.mesh.clock.now
    await at.call(zero, 'a', 'add', `a${n}`)
    longest = Math.max(longest, at.mesh.clock.now - since)
    await at.mesh.clock.run(20)
  }
  expect((await taken).busy).toEqual([])
  expect(longest).toBeLessThan(1000)
})

test('[drain-before-cut]: the backup also waits for calls whose actor is still starting', async () => {
  let pause = async (): Promise<void> => {}
  class Slow extends Ledger2 {
    static readonly actorName = 'Ledger'
    protected override onActivate(): Promise<void> {
      return pause()
    }
  }
  const at = await meshOf(3, { types: [Slow, WideLedger] })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  for (const name of ['a', 'b', 'c', 'd']) await at.place(name, zero, name)
  pause = () => new Promise((resolve) => void at.mesh.clock.set(2500, resolve))
  await at.move('c', one)
  // One host is busy for a while, and another one for long, once its actor has started.
  void at.send(zero, 'd', 'slowly', ['d1', 'Ledger', 'a', 5])
  void at.send(two, 'c', 'pairs', [100_000], 600_000)
  await at.mesh.clock.run(20)
  const { busy } = await at.mesh.await(at.runtimes.get(two)!.backups.consistentCuts.take())
  expect(busy).toEqual([one])
})

/** A mesh whose ledgers can take their time. */
async function slowMesh(): Promise<ActorMesh> {
  class Slow extends Ledger {
    static readonly actorName = 'Ledger'
    /** Adds a token to the other ledger, if there is one, and after a pause to itself. */
    async ponder(token: string, ms: number, other?: string): Promise<void> {
      if (other !== undefined) await this.context.actor(Ledger, other).add!(token)
      await new Promise<void>((resolve) => void at.mesh.clock.set(ms, resolve))
      this.add(token)
    }
  }
  const at: ActorMesh = await meshOf(3, { types: [Slow, WideLedger] })
  for (const name of ['a', 'b', 'c', 'd']) await at.place(name, at.ids[1]!, name)
  return at
}

test.each([
  { what: 'runs alone', ms: 20_000, other: undefined, afterMs: -500, isWhole: false },
  { what: 'has called another actor', ms: 20_000, other: 'b', afterMs: -500, isWhole: false },
  { what: 'ends in time', ms: 2500, other: 'b', afterMs: -100, isWhole: true },
  { what: 'begins during the backup', ms: 20_000, other: 'b', afterMs: 200, isWhole: false },
  { what: 'begins during the backup, and ends in time', ms: 2500, other: 'b', afterMs: 200, isWhole: true },
])(
  '[long-call-holds-nobody]: a long call holds up no other actor, if it $what',
  async ({ ms, other, afterMs, isWhole }) => {
    const at = await slowMesh()
    const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
    at.mesh.clock.set(500 + afterMs, () => void at.send(zero, 'a', 'ponder', ['long', ms, other]))
    await at.mesh.clock.run(400)
    void at.send(zero, 'd', 'ponder', ['short', 500])
    await at.mesh.clock.run(100)
    const taken = at.runtimes.get(two)!.backups.consistentCuts.take()
    const seen = watch(taken)
    let longest = 0
    for (let n = 0; !seen.settled; n++) {
      const since = at.mesh.clock.now
      await at.call(zero, 'c', 'add', `c${n}`)
      longest = Math.max(longest, at.mesh.clock.now - since)
    }
    expect(longest).toBeLessThan(400)
    expect((await taken).busy).toEqual(isWhole ? [] : [one])
    expect(tokensIn(at, await taken, 'a').includes('long')).toBe(isWhole)
  },
)

test('[drain-before-cut] [long-call-holds-nobody]: slow calls that overlap without end are in the backup as a whole', async () => {
  const at = await slowMesh()
  const [zero, , two] = at.ids as [PeerId, PeerId, PeerId]
  let isOver = false
  const client = async (name: string, ms: number): Promise<void> => {
    for (let n = 0; !isOver; n++) await at.send(zero, name, 'ponder', [`${name}${n}`, ms, 'b'])
  }
  const clients = [client('a', 900), client('c', 1300), client('d', 1700)]
  await at.mesh.clock.run(1000)
  const consistentCut = await at.mesh.await(at.runtimes.get(two)!.backups.consistentCuts.take())
  expect(consistentCut.busy).toEqual([])
  const own = ['a', 'c', 'd'].flatMap((name) => tokensIn(at, consistentCut, name).slice(1))
  expect(tokensIn(at, consistentCut, 'b').slice(1).toSorted()).toEqual(own.toSorted())
  isOver = true
  await at.mesh.await(Promise.all(clients))
})

test('[writer-reports-length]: a peer that has just restarted does not answer for the journals of its last process', async () => {
  const at = await meshOf(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'kept')
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0)
  at.mesh.kill(one)
  await at.mesh.start(one)
  await at.mesh.clock.run(500)
  const cut = at.runtimes
    .get(zero)!
    .backups.consistentCuts.take()
    .then((taken) => tokensIn(at, taken, 'a'))
  await at.mesh.clock.run(2000)
  at.mesh.network.fate = undefined
  expect(await at.mesh.await(cut)).toEqual(['kept'])
})
