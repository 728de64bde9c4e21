// Machines with several processes (docs/adr/0078).

import { expect, test, vi } from 'vitest'
import { anything, text } from '../checkpoint/shapes.ts'
import { attachedPeer, machineOf, type PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { index } from '../node/api/indexes.ts'
import { requestToEachHost, SilentPeer } from '../node/driver/mesh-handle.ts'
import { packetOf } from '../node/net/attached/packets.ts'
import { leave } from '../node/peer/leave.ts'
import { sweep } from '../test/sweep.ts'
import { EPOCH, type SimPeer } from '../testnet/in-process/mesh.ts'
import { runtimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'

class Counter extends Actor {
  override state = { count: 0 }
  /** Starts again with each object. */
  #calls = 0
  add(): readonly [count: number, calls: number] {
    return [++this.state.count, ++this.#calls]
  }
}

const NAMES = Array.from({ length: 40 }, (_, n) => `${n}`)

async function machines(names: string, processes: number) {
  const mesh = runtimeMesh()
  for (const machine of names) await mesh.add(machine, [Counter])
  for (const machine of names)
    for (let n = 1; n < processes; n++) await mesh.add(attachedPeer(machine as PeerId, `${n}`), [Counter])
  const addAll = (at: string) =>
    mesh.await(Promise.all(NAMES.map((name) => mesh.node(at).runtime.ref(Counter, name).add())))
  const hosts = () => NAMES.map((name) => mesh.hostOf(`Counter/${name}`) as string as PeerId)
  return { mesh, addAll, hosts }
}

test.each(['a', 'abc'])(
  'a lost process moves only its actors, and within its machine (machines %s) [holder-judges-processes]',
  async (names) => {
    const { mesh, addAll, hosts } = await machines(names, 3)
    await addAll('a.1')
    const before = hosts()
    expect(new Set(before).size).toBe(3 * names.length)
    mesh.crash('a.2')
    expect(await addAll('a.1')).toEqual(before.map((host) => [2, host === 'a.2' ? 1 : 2]))
    expect(hosts().map(machineOf)).toEqual(before.map(machineOf))
  },
)

test.each(['a', 'abc'])(
  'actors stay in memory while the holder changes (machines %s) [processes-outlive-holder]',
  async (names) => {
    const { mesh, addAll, hosts } = await machines(names, 3)
    await addAll('a.1')
    const before = hosts()
    mesh.crash('a')
    await mesh.clock.run(3000)
    await mesh.add('a', [Counter])
    expect(await addAll('a.1')).toEqual(before.map((host) => [2, host === 'a' ? 1 : 2]))
  },
)

sweep(
  [
    { names: 'a', end: 'leaves', busyMs: 9500, nextHolderMs: 300, opensAfterMs: 0 },
    { names: 'abc', end: 'crashes', busyMs: 9500, nextHolderMs: 300, opensAfterMs: 0 },
    { names: 'abc', end: 'leaves', busyMs: 9500, nextHolderMs: 12_000, opensAfterMs: 0 },
    { names: 'abc', end: 'crashes', busyMs: 9500, nextHolderMs: 12_000, opensAfterMs: 0 },
    { names: 'a', end: 'crashes', busyMs: 0, nextHolderMs: 300, opensAfterMs: 20_000 },
  ],
  2,
)('a survivor keeps its actors [survivor-gets-whole-time]: %o', async (story) => {
  const { mesh, addAll, hosts } = await machines(story.names, 2)
  await addAll('a.1')
  const before = hosts()
  mesh.freeze('a.1' as PeerId)
  mesh.clock.set(story.busyMs, () => mesh.thaw('a.1' as PeerId))
  if (story.end === 'leaves') await mesh.await(leave(mesh.node('a').peer, mesh.node('a').runtime))
  mesh.crash('a')
  await mesh.clock.run(story.nextHolderMs)
  mesh.pipes.opensAfterMs = story.opensAfterMs
  await mesh.add('a', [Counter])
  await mesh.clock.run(story.busyMs + story.opensAfterMs)
  const answers = await addAll('a.1')
  const kept = answers.filter((_, n) => before[n] === 'a.1')
  expect(new Set(kept.map(String))).toEqual(new Set(['2,2']))
})

test('a head that only hears from others that a holder has exited waits, too [processes-outlive-holder]', async () => {
  const { mesh, addAll, hosts } = await machines('abc', 2)
  await addAll('a.1')
  const before = hosts()
  mesh.network.cut('a' as PeerId, 'c' as PeerId)
  await mesh.clock.run(1100)
  mesh.crash('c')
  await mesh.clock.run(6000)
  mesh.network.heal()
  await mesh.add('c', [Counter])
  const kept = (await addAll('a.1')).filter((_, n) => before[n] === 'c.1')
  expect(new Set(kept.map(String))).toEqual(new Set(['2,2']))
})

test.each([
  ['stays frozen', 12_000],
  ['ends', 3000],
])('a survivor that %s loses its actors within %i ms', async (fate, withinMs) => {
  const { mesh, addAll, hosts } = await machines('a', 2)
  await addAll('a.1')
  mesh.freeze('a.1' as PeerId)
  mesh.crash('a')
  await mesh.add('a', [Counter])
  if (fate === 'ends') mesh.crash('a.1')
  await mesh.clock.run(withinMs)
  expect(hosts()).not.toContain('a.1')
})

test('a host that leaves between two holders hands over to the second [attached-host-awaits-holder]', async () => {
  const { mesh, addAll, hosts } = await machines('a', 2)
  await addAll('a.1')
  await mesh.await(leave(mesh.node('a').peer, mesh.node('a').runtime))
  await mesh.clock.run(10)
  mesh.crash('a')
  const { peer, runtime } = mesh.node('a.1')
  const left = leave(peer, runtime).then(hosts)
  await mesh.clock.run(6000)
  await mesh.add('a', [Counter])
  expect(await mesh.await(left)).not.toContain('a.1')
  expect(peer.handedOver).toBe(true)
})

test.each(['a.1', 'b'])(
  '%s has not handed over if it was given up before it could [recovered-is-not-handed-over]',
  async (id) => {
    const { mesh, addAll } = await machines('abc', 2)
    await addAll('c.1')
    const { peer, runtime } = mesh.node(id)
    mesh.freeze(id as PeerId)
    await mesh.clock.run(mesh.settings.busyTimeoutMs + 4000)
    const left = leave(peer, runtime)
    mesh.thaw(id as PeerId)
    await mesh.await(left)
    expect(peer.handedOver).toBe(false)
  },
)

test.each(['a', 'abc'])(
  'a call takes effect once, whenever the holder of its caller ends (machines %s)',
  async (names) => {
    const { mesh } = await machines(names, 2)
    const add = () => mesh.node('a.1').runtime.ref(Counter, 'one').add()
    for (const [n, afterMs] of [0, 1, 2, 4, 8, 16].entries()) {
      const added = add()
      await mesh.clock.run(afterMs)
      mesh.crash('a')
      await mesh.restart('a')
      expect((await mesh.await(added))[0]).toBe(n + 1)
    }
  },
)

test('a process gets no copies, although it offers to keep them [one-copy-per-machine]', async () => {
  const { mesh, addAll } = await machines('a', 3) // A `KernelMesh` makes that offer for each peer.
  await addAll('a.1')
  await mesh.clock.run(10_000)
  const logs = [mesh.node('a').peer.pointer!, ...mesh.registry.journals.values()]
  expect(new Set(logs.flatMap(({ replicas }) => replicas.map(({ peer }) => peer)))).toEqual(new Set(['a']))
  expect([...mesh.registry.peers.values()].filter(({ canKeep }) => canKeep)).toHaveLength(1)
})

test('a holder waits for its stopping processes [holder-leaves-last]', async () => {
  const { mesh, addAll } = await machines('abc', 2)
  await addAll('a.1')
  const [holder, process] = [mesh.node('c').peer, mesh.node('c.1').peer]
  await mesh.await(process.announceStop())
  const left: string[] = []
  const leave = ({ self }: typeof holder) =>
    mesh
      .node(self)
      .peer.leave()
      .then(() => left.push(self))
  const holderLeft = leave(holder)
  await mesh.clock.run(3000) // The process finishes its last calls.
  await mesh.await(Promise.all([holderLeft, leave(process)]))
  expect(left).toEqual(['c.1', 'c'])
})

test('a machine cannot speak for the process of another [machine-speaks-for-its-processes]', async () => {
  const { mesh } = await machines('abc', 2)
  const heard: string[] = []
  const { peer: receiver } = mesh.node('a')
  vi.spyOn(receiver, 'service').mockImplementation((from, _boot, { body }) => {
    if (body === 'hello') heard.push(from)
  })
  for (const from of ['b.1', 'c.1']) {
    const body = packetOf(mesh.node(from).peer.boot, receiver.self, { service: 'tell', body: 'hello' })
    mesh.node('c').peer.sendService(receiver.self, { service: 'attached', body })
  }
  await mesh.clock.run(100)
  expect(heard).toEqual(['c.1'])
})

const WHO_ASKS = requestToEachHost('cut', anything, text())

/** Each peer of machine b answers with its own name and the asker's. `outcomes` fills as `a.1` hears from them. */
async function bundles() {
  const { mesh } = await machines('ab', 3)
  const peers = ['b', 'b.1', 'b.2'] as PeerId[]
  for (const peer of peers) mesh.node(peer).peer.answer(WHO_ASKS, (_, from) => `${peer} to ${from}`)
  const askAll = (): readonly string[] => {
    const outcomes: string[] = []
    for (const peer of peers)
      void mesh
        .node('a.1')
        .peer.ask(peer, WHO_ASKS, null, 1000)
        .catch((error: Error) => `${peer} ${error.message}`)
        .then((outcome) => outcomes.push(outcome))
    return outcomes
  }
  return { mesh, askAll }
}

test('a frozen or ended process holds up no other answer of its machine [bundle-awaits-nobody]', async () => {
  const { mesh, askAll } = await bundles()
  mesh.freeze('b.1' as PeerId)
  mesh.crash('b.2')
  await mesh.clock.run(10)
  const outcomes = askAll()
  await mesh.clock.run(50)
  expect(outcomes.toSorted()).toEqual(['b to a.1', 'b.2 is not connected'])
  await mesh.clock.run(1000)
  expect(outcomes.slice(2)).toEqual(['b.1 does not answer'])
})

test.each(['a', 'a.1'])(
  'a bundle of %s fails with the link to its holder [lost-link-ends-requests]',
  async (asker) => {
    const { mesh } = await machines('ab', 3)
    const errors: unknown[] = []
    for (const peer of ['b.1', 'b.2'] as PeerId[]) {
      mesh.node(peer).peer.answer(WHO_ASKS, () => new Promise<string>(() => {}))
      mesh
        .node(asker)
        .peer.ask(peer, WHO_ASKS, null, 30_000)
        .catch((error) => errors.push(error))
    }
    await mesh.clock.run(50)
    mesh.crash('b')
    await mesh.clock.run(100)
    expect(errors).toEqual([new SilentPeer(false), new SilentPeer(false)])
  },
)

test('a holder drops a bundle that is too long, and no asker makes one [bundle-is-bounded]', async () => {
  const { mesh } = await machines('ab', 2)
  const [{ peer: asker }, peer] = [mesh.node('a'), 'b.1' as PeerId]
  const answer = vi.fn(() => 'here')
  mesh.node(peer).peer.answer(WHO_ASKS, answer)
  const requests = Array.from({ length: 1000 }, (_, n) => ({ id: `${n}`, peer, timeoutMs: 1000 }))
  asker.sendService('b' as PeerId, { service: 'ask', body: { kind: WHO_ASKS.kind, requests } })
  await mesh.clock.run(50)
  expect(answer).toHaveBeenCalledTimes(0)
  await mesh.await(Promise.all(requests.map(() => asker.ask(peer, WHO_ASKS, null, 1000))))
  expect(answer).toHaveBeenCalledTimes(requests.length)
})

test('a process learns who asks, but only from its own holder [bundle-keeps-asker]', async () => {
  const { mesh, askAll } = await bundles()
  const outcomes = askAll()
  await mesh.clock.run(50)
  expect(outcomes.toSorted()).toEqual(['b to a.1', 'b.1 to a.1', 'b.2 to a.1'])
  const told: unknown[] = []
  const { peer: forger } = mesh.node('a.2')
  const claim = { id: 'forged', asker: 'a.1' }
  forger.onService('tell', (_from, _boot, body) => told.push(body))
  for (const [to, body] of [
    ['b.1', claim],
    ['b', claim],
    ['b', { requests: [{ ...claim, peer: 'b.2', timeoutMs: 1000 }] }],
    ['b', { requests: [{ ...claim, peer: 'a', timeoutMs: 1000 }] }], // A holder asks no other machine.
  ] as const)
    forger.sendService(to as PeerId, { service: 'ask', body: { kind: WHO_ASKS.kind, ...body } })
  await mesh.clock.run(50)
  const answers = (told.flat() as { answer: string }[]).map(({ answer }) => answer)
  expect(answers.sort()).toEqual(['b to a.2', 'b.1 to a.2', 'b.2 to a.2'])
})

test('an index gets the last change of a host that has ended, although the type had no host for a while', async () => {
  class Player extends Actor<{ score: number }> {
    static readonly indexes = { score: index(({ score }: { score: number }) => ({ key: score })) }
    override state = { score: 0 }
    set(score: number): void {
      this.state.score = score
    }
  }
  const mesh = runtimeMesh()
  mesh.withoutActors.add('a') // As a holder that has started beside an attached host.
  const { runtime } = await mesh.add('a', [Player])
  await mesh.add('a.1', [Player])
  const set = (score: number) => mesh.await(runtime.ref(Player, 'ada').set(score))
  const count = (score: number) => mesh.await(runtime.index('Player', 'score').count({ prefix: [score] }))
  await set(1)
  expect(await count(1)).toBe(1)
  await set(2)
  mesh.crash('a.1') // The index pauses between its passes, so it has not seen that change.
  await mesh.untilTrue(() => mesh.hostOf('Player/ada') === '')
  await mesh.clock.run(3000)
  await mesh.add('a.2', [Player])
  expect([await count(1), await count(2)]).toEqual([0, 1])
})

test('the processes of a machine whose holder does not return lose their actors, and are forgotten', async () => {
  const { mesh, addAll, hosts } = await machines('abc', 2)
  await addAll('a.1')
  const stranded = mesh.node('c.1').peer
  const { boot } = stranded
  mesh.crash('c')
  expect((await addAll('a.1')).map(([count]) => count)).toEqual(NAMES.map(() => 2))
  expect(hosts().map(machineOf)).not.toContain('c')
  await mesh.untilTrue(() => !mesh.registry.peers.has(stranded.self))
  await mesh.restart('c')
  await mesh.untilTrue(() => stranded.boot !== boot && stranded.admitted)
  expect((await addAll('c.1')).map(([count]) => count)).toEqual(NAMES.map(() => 3))
})

test('two processes stop relaying once the link of their machines has answered [link-ends-forwarding]', async () => {
  const { mesh, addAll, hosts } = await machines('abc', 2)
  await addAll('a.1')
  const counter = mesh.node('a.1').runtime.ref(Counter, NAMES[hosts().indexOf('b.1' as PeerId)]!)
  let relayed = 0
  mesh.network.traceService = (_from, _to, { to }) => {
    if (to !== undefined) relayed++
  }
  const keepCalling = async () => {
    for (let n = 0; n < 10; n++) {
      await mesh.await(counter.add())
      await mesh.clock.run(300)
    }
  }
  mesh.freeze('b.1' as PeerId)
  const late = counter.add()
  await mesh.untilTrue(() => relayed > 0) // The caller repeats its call through c.
  mesh.thaw('b.1' as PeerId)
  await mesh.await(late)
  await keepCalling()
  relayed = 0
  await keepCalling()
  expect(relayed).toBe(0)
})

test('the registry does not collect the purges of ended processes', async () => {
  const { mesh } = await machines('a', 2)
  const purged = () => mesh.registry.erasure.purged.map(({ peer }) => peer as string).sort()
  await mesh.await(mesh.node('a').peer.command({ kind: 'erase', at: EPOCH }))
  await mesh.untilTrue(() => mesh.registry.erasure.round > 1 && purged().length === 2)
  mesh.crash('a.1')
  await mesh.untilTrue(() => mesh.registry.peers.size === 1)
  await mesh.add('a.2', [Counter])
  await mesh.untilTrue(() => purged().includes('a.2'))
  expect(purged()).toEqual(['a', 'a.2'])
})

sweep([
  { kind: 'expel', peer: 'd' as PeerId, at: EPOCH },
  { kind: 'role', peer: 'd' as PeerId, role: 'call' },
] as const)('after "$kind", the processes of that machine run no actors either', async (command) => {
  const { mesh, addAll, hosts } = await machines('abcd', 2)
  await addAll('a.1')
  expect(hosts()).toContain('d.1')
  expect(await mesh.await(mesh.node('a').peer.command(command))).toEqual({ ok: true })
  expect((await addAll('a.1')).map(([count]) => count)).toEqual(NAMES.map(() => 2))
  await mesh.clock.run(5000)
  expect(hosts().map(machineOf)).not.toContain('d')
  expect((await addAll('b.1')).map(([count]) => count)).toEqual(NAMES.map(() => 3))
})

test.each(['a', 'ab', 'abc'])(
  'no process waits for a time-out if all stop at once (machines %s)',
  async (names) => {
    const { mesh, addAll } = await machines(names, 2)
    await addAll('a.1')
    const peers = [...mesh.peers.values()]
    const began = mesh.clock.now
    const stop = async ({ id, driver }: SimPeer) => {
      await leave(driver, mesh.node(id).runtime)
      mesh.crash(id)
      return [id, mesh.clock.now - began < 2 * mesh.settings.headTimeoutMs ? 'soon' : mesh.clock.now - began]
    }
    expect(await mesh.await(Promise.all(peers.map(stop)), 120_000)).toEqual(
      peers.map(({ id }) => [id, 'soon']),
    )
    await mesh.restart(...names)
    expect((await addAll('a')).map(([count]) => count)).toEqual(NAMES.map(() => 2))
  },
)
