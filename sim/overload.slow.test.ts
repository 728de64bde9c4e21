// Peers that are behind with their work. Copies of what they have not answered yet must not put them further behind.

import { describe, expect, test } from 'vitest'
import { nameOfActor, type PeerId } from '../mesh/ids.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import { PoisonChecks, START } from '../node/kernel/activation/poison/poison-checks.ts'
import { PeerClock, VirtualClock } from '../testnet/in-process/clock.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'

const LARGE = 'x'.repeat(100_000)
/** Long enough for 32 repeats at the usual interval. */
const BEHIND_MS = 8000
const FEW = 6

describe('[retries-take-turns]: 1,000 calls wait for one host', () => {
  async function crowd() {
    const at = await meshOf(5)
    const [caller, host, other] = at.others(at.head) as [PeerId, PeerId, PeerId]
    await at.place('busy', host, 'first')
    await at.place('calm', other, 'first')
    const sent = { busy: 0, calm: 0, arrive: false }
    at.onFrame = ({ from, frame }) => {
      if (from !== caller || frame.kind !== 'call') return true
      return frame.actor === at.key('calm') ? ++sent.calm > 1 : ++sent.busy > 0 && sent.arrive
    }
    const calls = Promise.all(
      Array.from({ length: 1000 }, (_, n) => at.send(caller, 'busy', 'add', [`${n}`])),
    )
    return { at, caller, host, sent, calls }
  }

  test('late ones are repeated by the hundred each second, and calls to other hosts do not wait for them', async () => {
    const { at, caller, sent, calls } = await crowd()
    await at.mesh.clock.run(200)
    const calm = watch(at.send(caller, 'calm', 'size'))
    await at.mesh.clock.run(3300)
    expect([sent.busy, calm.settled]).toEqual([1100, true])
    sent.arrive = true
    await at.mesh.await(calls, 15_000)
    expect(await at.tokens(caller, 'busy')).toHaveLength(1001)
  })

  test('if their host is lost while they wait for that, they reach the next one within a second or two', async () => {
    const { at, caller, host, sent, calls } = await crowd()
    await at.mesh.clock.run(3500)
    at.mesh.kill(host)
    sent.arrive = true
    await at.mesh.await(calls, 2500)
    expect(await at.tokens(caller, 'busy')).toHaveLength(1001)
  })

  test('if their host is lost, they and new calls keep their order at the next one', async () => {
    const { at, caller, host, calls } = await crowd()
    const arrived: number[] = []
    at.mesh.kill(host)
    at.onFrame = ({ from, to, frame }) => {
      if (from === caller && to !== host && frame.kind === 'call') arrived.push(frame.id.n)
      return true
    }
    at.mesh.peers.get(caller)!.driver.onRegistry(() => {
      if (at.owner('busy', caller) !== host) at.mesh.clock.set(0, () => void at.send(caller, 'busy', 'size'))
    })
    await at.mesh.await(calls, 2500)
    expect(arrived.length).toBeGreaterThan(1000)
    expect([...new Set(arrived)]).toEqual([...new Set(arrived)].toSorted((a, b) => a - b))
  })
})

test.each(['dead', 'restarted'])('a head with many actors recovers a %s peer without a rest', async (how) => {
  const at = await meshOf(5)
  const [host] = at.others(at.head) as [PeerId]
  await at.place('busy', host, 'first')
  // The rest depends only on this number.
  Object.defineProperty(at.registry().shards, 'size', { value: 25_000 })
  const { driver } = at.mesh.peers.get(at.head)!
  let seals = 0
  at.mesh.network.fate = (_from, _to, { kind }) => {
    if (kind === 'seal') seals++
    return 0
  }
  const lost = at.boot(host)
  at.mesh.kill(host)
  if (how === 'restarted') void at.mesh.start(host)
  await at.mesh.until('the head knows', () =>
    driver.members().every(({ boot, liveness }) => boot !== lost || liveness === 'dead'),
  )
  expect(seals).toBeGreaterThan(0)
})

describe('[retries-take-turns]', () => {
  async function placed() {
    const at = await meshOf(4)
    const [caller, host] = at.others(at.head) as [PeerId, PeerId]
    await at.place('a', host, 'first')
    return { at, caller, host }
  }

  test.each([
    ['host', 1],
    ['host', 20],
    ['link', 10],
    ['link', 30],
  ] as const)('300 calls keep their order around a lost %s, %d ms', async (lost, ms) => {
    const { at, caller, host } = await placed()
    const tokens = Array.from({ length: 300 }, (_, n) => `${n}`)
    if (lost === 'host') at.mesh.kill(host)
    else {
      at.split([caller], [host])
      at.mesh.network.reset(caller, host)
    }
    await at.mesh.clock.run(lost === 'host' ? ms : 1)
    const calls = Promise.all(tokens.map((token) => at.send(caller, 'a', 'add', [token])))
    await at.mesh.clock.run(ms)
    at.mesh.network.heal()
    await at.mesh.await(calls)
    expect(await at.tokens(caller, 'a')).toEqual(['first', ...tokens])
  })

  test('a lost frame is repeated in time, however many late calls are before it', async () => {
    const { at, caller } = await placed()
    let copies = 0
    at.onFrame = ({ frame }) => frame.kind !== 'call' || (frame.method === 'add' && ++copies > 1)
    for (let n = 0; n < 1000; n++) void at.send(caller, 'a', 'size')
    await at.mesh.clock.run(200)
    await at.mesh.await(at.send(caller, 'a', 'add', ['second'], 8000))
  })
})

test('[blame-only-running-work]: a record that was late, but is committed, lets no later work begin without its own', async () => {
  const time = new VirtualClock()
  const entry = { key: 'T/a', epoch: 2, crashes: 1 } as never
  let [takesMs, committed] = [1500, 0]
  const command = async ({ kind }: { readonly kind: string }): Promise<void> => {
    await new Promise<void>((resolve) => time.set(takesMs, resolve))
    if (kind === 'trying') committed++
  }
  const mesh = { command, registry: { shards: { of: () => entry } } }
  const poisonChecks = new PoisonChecks({
    culprits: { reportedAt: () => undefined },
    clock: new PeerClock(time, (run) => run(), 0),
    boot: 'p/1',
    mesh,
  } as never)
  poisonChecks.expect(entry, () => START)
  await time.run(2000)
  takesMs = 10
  await poisonChecks.begin(entry, START)
  const call = watch(poisonChecks.begin(entry, { method: 'poison', args: '' }))
  await time.run(100, () => call.settled)
  expect(committed).toBe(2)
})

describe('[large-resends-back-off]: a large message without an answer is repeated only a few times', () => {
  /** Loses and counts the messages that fit. */
  function losing(at: ActorMesh, fits: (message: MeshMessage, to: PeerId) => boolean): { copies: number } {
    const lost = { copies: 0 }
    at.mesh.network.fate = (_from, to, message) => (fits(message, to) && ++lost.copies > 0 ? 'lost' : 0)
    return lost
  }

  async function replicaBehind() {
    const at = await meshOf(3)
    const [host, replica] = at.others(at.head) as [PeerId, PeerId]
    await at.place('a', host, 'first')
    await at.mesh.clock.run(1000)
    const { key } = at.journals('a').at(-1)!
    const isBlocks = (message: MeshMessage): boolean =>
      message.kind === 'append' && message.log === key && message.proofs.length > 0
    const lost = losing(at, (message, to) => to === replica && isBlocks(message))
    await at.call(host, 'a', 'add', LARGE)
    await at.mesh.clock.run(BEHIND_MS)
    return { at, host, replica, lost }
  }

  test('blocks for a replica', async () => {
    expect((await replicaBehind()).lost.copies).toBeLessThanOrEqual(FEW)
  })

  test('[new-link-resets-backoff]: blocks that are lost again after a new link are repeated soon', async () => {
    const { at, host, replica, lost } = await replicaBehind()
    lost.copies = 0
    at.mesh.network.reset(host, replica)
    await at.mesh.clock.run(1500)
    expect(lost.copies).toBeGreaterThanOrEqual(2)
  })

  test('a small block does not wait for the pauses of a catch-up that is over', async () => {
    const at = await meshOf(3)
    const [host, replica] = at.others(at.head) as [PeerId, PeerId]
    await at.place('a', host, 'first')
    at.split([host], [replica])
    at.mesh.network.reset(host, replica)
    for (let n = 0; n < 4; n++) await at.call(host, 'a', 'add', `${n}`.repeat(700_000))
    at.mesh.network.heal()
    await at.mesh.clock.run(200)
    const { key } = at.journals('a').at(-1)!
    let copies = 0
    losing(at, (sent, to) => sent.kind === 'append' && sent.log === key && (to !== replica || ++copies === 1))
    await at.mesh.await(at.send(host, 'a', 'add', ['small']), 1000)
  })

  /** Each of that many shards gets 64 KB of notices. */
  async function enlargeRegistry(at: ActorMesh, shards: number): Promise<void> {
    const table = at.registry().shards
    const actors = Array.from({ length: 4000 }, (_, n) => at.key(`${n}`))
    for (const alike of Map.groupBy(actors, (actor) => table.keyOf(actor))
      .values()
      .take(shards)) {
      const name = nameOfActor(alike[0]!)
      await at.tokens(at.head, name)
      const { epoch } = at.entry(name)!
      const { driver } = at.mesh.peers.get(at.owner(name))!
      const notices = alike.map((actor) => ({
        actor,
        epoch,
        status: 'halted' as const,
        text: LARGE.slice(0, 4000),
      }))
      expect(await at.mesh.await(driver.command({ kind: 'notice', boot: driver.boot, notices }))).toEqual({
        ok: true,
      })
    }
  }

  test('a newcomer gets a large registry with its first request', async () => {
    const at = await meshOf(3)
    await enlargeRegistry(at, 25)
    for (const n of [3, 4]) {
      await at.mesh.start(at.mesh.name(n), false)
      await at.mesh.clock.run(300)
      expect(at.live.every(({ driver }) => driver.admitted)).toBe(true)
    }
  })

  test.each([
    ['follow', 'records'],
    ['fetch', 'fetched'],
  ] as const)('the answer to %s', async (request, answer) => {
    const at = await meshOf(3)
    const { driver } = at.mesh.peers.get(at.head)!
    await enlargeRegistry(at, 1)
    const asker = at.mesh.peers.get(at.others(at.head)[0]!)!
    const lost = losing(at, (message) => message.kind === answer && 'from' in message && message.from === 0)
    const log = driver.pointer!.key
    for (let ms = 0; ms < BEHIND_MS; ms += 250) {
      driver.message(asker.id, asker.driver.boot, {
        kind: request,
        log,
        from: 0,
        upTo: 1000,
        id: 1,
      } as never)
      await at.mesh.clock.run(250)
    }
    expect(lost.copies).toBeGreaterThan(1)
    expect(lost.copies).toBeLessThanOrEqual(FEW)
  })

  async function commandBehind() {
    const at = await meshOf(3)
    const { driver } = at.mesh.peers.get(at.others(at.head)[0]!)!
    const shards = Array.from({ length: 500 }, (_, n) => ({ shard: at.key(`${n}`), epoch: 1 }))
    const lost = losing(at, ({ kind }) => kind === 'cmd')
    const done = driver.command({ kind: 'steady', boot: driver.boot, shards })
    await at.mesh.clock.run(BEHIND_MS)
    return { at, driver, lost, done }
  }

  test('a command about many shards, which is committed in the end', async () => {
    const { at, lost, done } = await commandBehind()
    expect(lost.copies).toBeLessThanOrEqual(FEW)
    at.mesh.network.fate = undefined
    expect(await at.mesh.await(done, 5000)).toEqual({ ok: true })
  })

  test('[new-link-resets-backoff]: a new link ends the pause of a command', async () => {
    const { at, driver, lost, done } = await commandBehind()
    const copies = lost.copies
    await at.mesh.until('a long pause begins', () => lost.copies > copies)
    at.mesh.network.fate = undefined
    at.mesh.network.reset(driver.self, at.head)
    expect(await at.mesh.await(done, 1500)).toEqual({ ok: true })
  })
})

test('a head does not begin one term after the other for a peer that gets no snapshot', async () => {
  const at = await meshOf(4)
  const fifth = at.mesh.name(4)
  const tried = new Set<string>()
  at.mesh.network.fate = (_from, to, message) => {
    if (to !== fifth || message.kind !== 'append' || message.class !== 'registry') return 0
    tried.add(message.log)
    return 'lost'
  }
  await at.mesh.start(fifth)
  await at.mesh.clock.run(30_000)
  // Each attempt takes almost three seconds, and another peer may become head during it.
  expect(tried.size).toBeGreaterThan(0)
  expect(tried.size).toBeLessThanOrEqual(6)
})
