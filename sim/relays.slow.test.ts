// Two peers that have lost the link between them, but both reach others. The protocol must still work (docs/adr/0010).

import { expect, test } from 'vitest'
import { type PeerId, peerOfBoot } from '../mesh/ids.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import { type Stage, stage } from './stage.ts'

const unlink = (on: Stage, a: PeerId, b: PeerId): void => {
  on.mesh.network.cut(a, b)
  on.mesh.network.cut(b, a)
}

/** A host that is not the head, the other replicas of its journal, and all peers that are neither. */
function journalOfOther(on: Stage) {
  const { head } = on
  const journal = [...on.registry.journals.values()].find(
    ({ boot, status, replicas }) =>
      status.kind === 'open' &&
      peerOfBoot(boot) !== head &&
      replicas.length === 3 &&
      replicas.every(({ peer }) => peer !== head),
  )!
  const host = peerOfBoot(journal.boot)
  const replicas = journal.replicas.map(({ peer }) => peer).filter((peer) => peer !== host)
  return { journal, host, replicas: replicas as [PeerId, PeerId] }
}

const isRecovered = (on: Stage, boot: string) => () =>
  [...on.mesh.peers.values()].some(
    ({ driver }) =>
      driver.isHead &&
      [...driver.registry!.boots.values()].some((each) => each.boot === boot && each.status === 'dead'),
  )

test('a replica without a link to the head is still sealed and repaired', async () => {
  const on = await stage(31, 5)
  const { journal, host, replicas } = journalOfOther(on)
  unlink(on, on.head, replicas[0])
  await on.mesh.clock.run(6000)
  on.mesh.kill(host)
  await on.mesh.until('the boot is recovered', isRecovered(on, journal.boot), 5000)
  await on.whole()
})

test('replicas without any link to the head are sealed and repaired with a limited number of requests', async () => {
  const on = await stage(35, 7)
  const { journal, host, replicas } = journalOfOther(on)
  for (const replica of replicas) unlink(on, on.head, replica)
  await on.mesh.clock.run(3000)
  on.mesh.network.fate = (_from, to, message) =>
    message.kind === 'append' && message.log === journal.key && to === replicas[0] ? 'lost' : 0
  await on.mesh.clock.run(500)
  let asked = 0
  on.seen.push((from, _to, { kind }) => {
    if (from === on.head && kind === 'relay') asked++
  })
  on.mesh.kill(host)
  await on.mesh.until('the boot is recovered', isRecovered(on, journal.boot), 8000)
  expect(asked).toBeLessThan(100)
  await on.whole()
})

test('a replica gets missing blocks from one without a link to it', async () => {
  const on = await stage(32, 5)
  const { journal, host, replicas } = journalOfOther(on)
  const [behind, whole] = replicas
  unlink(on, behind, whole)
  await on.mesh.clock.run(3000)
  on.mesh.network.fate = (_from, to, message) =>
    message.kind === 'append' && message.log === journal.key && to === behind ? 'lost' : 0
  await on.mesh.clock.run(500)
  on.mesh.kill(host)
  await on.mesh.until('the boot is recovered', isRecovered(on, journal.boot), 5000)
  await on.whole()
})

test('a peer without a link to the head gets its commands committed, and new peers are admitted', async () => {
  const on = await stage(33, 5)
  const { head } = on
  const far = on.ids.find((id) => id !== head)!
  unlink(on, head, far)
  await on.mesh.clock.run(3000)
  const began = on.mesh.clock.now
  expect(await on.mesh.await(on.driver(far).command({ kind: 'noop' }))).toEqual({ ok: true })
  // A round trip over two hops, and a read of the record from another follower, which is asked again every resendMs.
  expect(on.mesh.clock.now - began).toBeLessThan(700)
  const joiner = on.mesh.name(9)
  on.ids.push(joiner)
  unlink(on, head, joiner)
  await on.start(joiner)
  await on.mesh.until('it is admitted', () => on.driver(joiner).admitted, 5000)
  await on.whole()
})

test('a peer that can only be reached through others gets no new tasks', async () => {
  const on = await stage(34, 5)
  const { head } = on
  const far = on.ids.at(-1)!
  unlink(on, head, far)
  await on.mesh.clock.run(3000)
  const { term } = on.driver(head).pointer!
  const near = on.ids.find((id) => id !== head && id !== far)!
  on.mesh.kill(near)
  await on.mesh.clock.run(500)
  await on.start(near)
  await on.mesh.clock.run(20_000)
  const newest = [...on.registry.journals.values()].filter(({ boot }) => boot === on.driver(near).boot)
  expect(newest.length).toBeGreaterThan(0)
  for (const { replicas } of newest) expect(replicas.map(({ peer }) => peer)).not.toContain(far)
  expect(on.driver(head).pointer!.term).toBeGreaterThanOrEqual(term)
  expect(on.head).toBe(head)
  await on.whole()
})

test('a host without a link to the head replaces a lost replica', async () => {
  const on = await stage(38, 6)
  const { host, replicas } = journalOfOther(on)
  unlink(on, on.head, host)
  await on.mesh.clock.run(3000)
  on.mesh.kill(replicas[0])
  const isKept = () => {
    const open = [...on.registry.journals.values()].filter(
      ({ boot, status }) => status.kind === 'open' && peerOfBoot(boot) === host,
    )
    return open.some(
      ({ replicas: now }) => now.length === 3 && now.every(({ peer }) => on.mesh.peers.has(peer)),
    )
  }
  await on.mesh.until('its newest journal has three replicas that live', isKept, 10_000)
  await on.whole()
})

test('a peer that hears nothing of the head tries to replace it, and replicas that hear the head refuse', async () => {
  const on = await stage(36, 5)
  const { head } = on
  const far = on.ids.find((id) => id !== head)!
  const { term } = on.driver(head).pointer!
  on.mesh.network.fate = (_from, to, { kind }) => (kind === 'records' && to === far ? 'lost' : 0)
  let seals = 0
  on.seen.push((from, _to, { kind }) => {
    if (from === far && kind === 'seal') seals++
  })
  await on.mesh.clock.run(10_000)
  expect(seals).toBeGreaterThan(0)
  expect(on.driver(head).pointer!.term).toBe(term)
  await on.whole()
})

test('[round-proves-head]: a head that only one peer hears is replaced, whatever that peer reports', async () => {
  const on = await stage(37, 5)
  const { head } = on
  const [near, ...rest] = on.ids.filter((id) => id !== head) as [PeerId, ...PeerId[]]
  const { term } = on.driver(head).pointer!
  for (const other of rest) unlink(on, head, other)
  await on.mesh.until('it is replaced', () => on.driver(near).pointer!.term > term, 6000)
  await on.whole()
})

test('[relay-names-sender]: relayed messages of an earlier boot have no effect', async () => {
  const on = await stage(35, 5)
  const { head } = on
  const joiner = on.mesh.name(9)
  on.ids.push(joiner)
  unlink(on, head, joiner)
  let held = 0
  on.mesh.network.fate = (_from, to, { kind, ...rest }) => {
    const { from, message } = rest as { from?: PeerId; message?: MeshMessage }
    if (
      kind !== 'relayed' ||
      to !== head ||
      from !== joiner ||
      message?.kind !== 'cmd' ||
      on.mesh.clock.now > ends
    )
      return 0
    held++
    return 6000
  }
  const ends = on.mesh.clock.now + 3000
  await on.start(joiner)
  await on.mesh.clock.run(3000)
  expect(held).toBeGreaterThan(0)
  // The peer was never admitted, loses its disk, and is admitted with a new one.
  on.mesh.wipe(joiner)
  on.mesh.network.heal()
  await on.start(joiner)
  await on.mesh.until('it is admitted', () => on.driver(joiner).admitted, 5000)
  const { boot } = on.driver(joiner)
  await on.mesh.clock.run(9000)
  expect([...on.mesh.peers.keys()]).toContain(joiner)
  expect(on.driver(joiner).boot).toBe(boot)
  expect(on.registry.peers.get(joiner)?.boot).toBe(boot)
  await on.whole()
})
