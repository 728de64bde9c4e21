// Calls between two peers without a link, which both reach other peers (docs/adr/0010).

import { expect, test } from 'vitest'
import { type BootId, bootId, type PeerId } from '../mesh/ids.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { takeBackup } from './backup.ts'
import { cutPairs } from './cuts.ts'
import { slowLoop } from './slow-loop.ts'
import { calls } from './waits.ts'

const took = async (at: ActorMesh, work: () => Promise<unknown>): Promise<number> => {
  const began = at.mesh.clock.now
  await work()
  return at.mesh.clock.now - began
}

/** An actor on a host that is not the head, another replica of it, and two peers that are neither. */
async function placed(at: ActorMesh) {
  const host = at.others(at.head)[0]!
  await at.place('a', host, 'a0')
  const replica = at.replicas('a').find((peer) => peer !== host)!
  const [caller, other] = at.others(host, replica, at.head) as [PeerId, PeerId]
  return { host, replica, caller, other }
}

test('a peer that has no link to the host is answered through another one', async () => {
  const at = await meshOf(5)
  const { host, caller } = await placed(at)
  at.split([caller], [host])
  // Sent while the stream still looks open. A second later the link is found to be lost, and the call goes through
  // others.
  expect(await took(at, () => at.call(caller, 'a', 'add', 'a1'))).toBeLessThan(2500)
  const many = async (): Promise<void> => {
    for (let n = 2; n < 20; n++) await at.call(caller, 'a', 'add', `a${n}`)
  }
  expect(await took(at, many)).toBeLessThan(1000)
  expect(await at.tokens(caller, 'a')).toEqual(Array.from({ length: 20 }, (_, n) => `a${n}`))
})

test('a peer that has no link to the host either says so, and the next one is asked at once', async () => {
  const at = await meshOf(5)
  const { host, caller } = await placed(at)
  at.split([caller], [host])
  await at.mesh.clock.run(2500) // by then, the caller knows that the link is lost
  let relay: PeerId | undefined
  at.mesh.network.chaos = (from, to, what) => {
    if (relay !== undefined || what !== 'frame' || from !== caller) return
    relay = to
    at.split([relay], [host])
    at.mesh.network.reset(relay, host)
  }
  expect(await took(at, () => at.call(caller, 'a', 'size'))).toBeLessThan(200)
  expect(relay).toBeDefined()
})

test('if two peers lose frames, they go through a third, each attempt a second later, and later frames at once', async () => {
  const at = await meshOf(5)
  const { host, caller } = await placed(at)
  at.split([caller], [host])
  await at.mesh.clock.run(2500)
  const silent = new Set<PeerId>()
  at.mesh.network.chaos = (from, to, what) => {
    if (what !== 'frame' || from !== caller) return
    if (silent.size < 2) silent.add(to)
    return silent.has(to) ? { lost: true } : undefined
  }
  expect(await took(at, () => at.call(caller, 'a', 'size'))).toBeLessThan(3000)
  expect(silent.size).toBe(2)
  for (let n = 0; n < 10; n++) {
    await at.mesh.clock.run(2500)
    expect(await took(at, () => at.call(caller, 'a', 'size'))).toBeLessThan(100)
  }
})

test('a link dies unnoticed: only the first call waits until that is detected', async () => {
  const at = await meshOf(5)
  const { host, caller } = await placed(at)
  cutPairs(at.mesh.network, [[caller, host]])
  expect(await took(at, () => at.call(caller, 'a', 'add', 'a1'))).toBeLessThan(3000)
  for (let n = 0; n < 10; n++) {
    await at.mesh.clock.run(500)
    expect(await took(at, () => at.call(caller, 'a', 'size'))).toBeLessThan(200)
  }
})

test('a link dies unnoticed on busy peers: a late call also goes through other peers', async () => {
  const at = await meshOf(5)
  const { host, caller } = await placed(at)
  for (const id of at.ids) slowLoop(at.mesh, id, at.mesh.random)
  cutPairs(at.mesh.network, [[caller, host]])
  for (let n = 0; n < 5; n++)
    expect(await took(at, () => at.call(caller, 'a', 'add', `${n}`))).toBeLessThan(8000)
  expect(await at.tokens(caller, 'a')).toEqual(['a0', '0', '1', '2', '3', '4'])
})

test('a call without retries does not go through other peers to a dead host', async () => {
  const at = await meshOf(5)
  const { host, replica, caller } = await placed(at)
  at.mesh.kill(host)
  at.mesh.kill(replica)
  await at.mesh.clock.run(3000)
  const call = at.runtimes
    .get(caller)!
    .call('Ledger', 'a', 'add', ['a1'], { maxRetries: 0, timeoutMs: 60_000 })
  await at.mesh.clock.run(3000)
  await at.mesh.start(replica)
  await at.mesh.await(call)
  expect(await at.tokens(caller, 'a')).toEqual(['a0', 'a1'])
})

test('a peer without a link to the head learns of new owners within a second, without trying to replace the head', async () => {
  const at = await meshOf(5)
  const { head } = at
  const [one, two, far] = at.others(head) as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { term } = at.mesh.peers.get(head)!.driver.pointer!
  at.split([far], [head])
  let seals = 0
  const { trace } = at.mesh.network
  at.mesh.network.trace = (from, to, message) => {
    trace?.(from, to, message)
    if (from === far && message.kind === 'seal') seals++
  }
  await at.mesh.clock.run(10_000)
  await at.move('a', two)
  expect(await took(at, () => at.mesh.until('it is told', () => at.owner('a', far) === two))).toBeLessThan(
    1000,
  )
  await at.mesh.clock.run(10_000)
  expect(seals).toBe(0)
  expect(at.head).toBe(head)
  expect(at.mesh.peers.get(head)!.driver.pointer!.term).toBe(term)
})

test('a new owner that has no link to any replica of its actor reads the state through others', async () => {
  const at = await meshOf(8, { seed: 2 })
  const host = at.others(at.head)[0]!
  await at.place('a', host, 'a0')
  const replicas = at.replicas('a')
  const owner = at.others(at.head, ...replicas).at(-2)!
  await at.place('b', owner, 'b0')
  expect(at.replicas('b').filter((peer) => replicas.includes(peer))).toEqual([])
  at.split([owner], replicas)
  await at.mesh.clock.run(2500)
  await at.move('a', owner)
  expect(await took(at, () => at.tokens(owner, 'a'))).toBeLessThan(500)
  expect(await at.tokens(host, 'a')).toEqual(['a0'])
})

test('[relay-names-sender]: a frame is accepted only from the present boot of its sender', async () => {
  const at = await meshOf(3)
  const [one, two, three] = at.ids as [PeerId, PeerId, PeerId]
  const { driver } = at.mesh.peers.get(one)!
  const heard: unknown[] = []
  driver.onService('test' as never, (from, boot, body) => heard.push([from, boot, body]))
  const passOn = (from: BootId, body: number): void =>
    driver.service(two, at.boot(two), { service: 'test', body, from })
  passOn(bootId(three, 'earlier'), 1)
  passOn(at.boot(three), 2)
  expect(heard).toEqual([[three, at.boot(three), 2]])
})

test('large results, creations and backups also work through other peers', { tags: 'night' }, async () => {
  const at = await meshOf(5)
  const { host, caller, other } = await placed(at)
  await at.call(host, 'a', 'add', 'x'.repeat(5_000_000))
  at.split([caller], at.others(caller, other))
  await at.mesh.clock.run(2500)
  expect(await took(at, () => at.tokens(caller, 'a'))).toBeLessThan(200)
  expect(await took(at, () => at.call(caller, 'new', 'add', 'n1'))).toBeLessThan(1000)
  await at.mesh.await(takeBackup(at.mesh, at.runtimes.get(caller)!))
})

test('[link-ends-forwarding]: forwarding ends once the link works, however many calls are on their way', async () => {
  // In a single run, the link's regular ping can come in time by chance.
  for (const seed of [12, 13, 14, 15]) {
    const at = await meshOf(seed)
    const { host, caller } = await placed(at)
    const { network, clock } = at.mesh
    const relayedAt: number[] = []
    network.traceService = (_from, _to, frame) => void (frame.to !== undefined && relayedAt.push(clock.now))
    // The call is lost, so its second copy also goes through another peer.
    network.chaos = (_from, _to, what) => (what === 'frame' ? { lost: true } : undefined)
    const late = at.send(caller, 'a', 'size')
    await clock.run(2500)
    network.chaos = (_from, _to, what) => (what === 'frame' ? { heldMs: 10 } : undefined)
    for (let client = 0; client < 20; client++) {
      calls(at, [caller], ['a'])
      await clock.run(5)
    }
    await at.mesh.await(late)
    await clock.run(2000)
    expect(at.owner('a')).toBe(host)
    expect(relayedAt.at(-1)! - relayedAt[0]!, `seed ${seed}`).toBeLessThan(200)
  }
})

test('a lost call is repeated after three seconds, whatever wakes it meanwhile', async () => {
  const at = await meshOf(5)
  const { caller, host } = await placed(at)
  const { network, clock } = at.mesh
  network.chaos = (_from, _to, what) => (what === 'frame' ? { lost: true } : undefined)
  clock.set(2000, () => {
    // An answer that came by way of another peer would repeat all calls at once.
    network.chaos = (from, to, what) =>
      what === 'frame' && from === caller && to !== host ? { lost: true } : undefined
  })
  void at.send(caller, 'a', 'size') // its repetition wakes the next one, a moment too early
  await clock.run(50)
  const ms = await took(at, () => at.call(caller, 'a', 'size'))
  expect(ms).toBeGreaterThanOrEqual(3000) // Otherwise something else has repeated it.
  expect(ms).toBeLessThan(3200)
})
