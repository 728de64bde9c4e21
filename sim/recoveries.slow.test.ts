// Directed scenarios of the recovery of a lost boot: reports of replicas, missing blocks, and a host that is still
// alive.

import { expect, test } from 'vitest'
import { type PeerId, peerOfBoot } from '../mesh/ids.ts'
import type { JournalEntry } from '../mesh/registry/types.ts'
import { type Stage, stage } from './stage.ts'

function openJournal(on: Stage, host: PeerId): JournalEntry {
  const { boot } = on.driver(host)
  return [...on.registry.journals.values()].find(
    ({ boot: of, status }) => of === boot && status.kind === 'open',
  )!
}

const isDead = (on: Stage, { boot }: JournalEntry): boolean =>
  [...on.mesh.peers.values()].some(
    ({ driver }) => driver.isHead && driver.registry?.boots.get(boot)?.status === 'dead',
  )

test('forgetSeal: a replica that restarts still refuses what it sealed', async () => {
  const on = await stage(21, 5)
  const host = on.ids[3]!
  const journal = openJournal(on, host)
  const replica = journal.replicas.map(({ peer }) => peer).find((peer) => peer !== host && peer !== on.head)!
  on.mesh.freeze(host)
  let restarted = false
  on.mesh.network.fate = (from, to, message) => {
    const { kind } = message
    // The recovery does not end, so the journal stays in use, and the replica is not asked again.
    if (kind === 'sealed' && message.log === journal.key) return 'lost'
    if (restarted && kind === 'seal' && to === replica) return 'lost'
    // No peer that knows of the replacement reaches the host.
    return to === host && (from !== replica || ['records', 'pointer'].includes(kind)) ? 'lost' : 0
  }
  const sealed = () => on.mesh.disks.get(replica)!.durableLog(journal.key)?.seal !== undefined
  await on.mesh.until('the replica sealed it', sealed)
  on.mesh.kill(replica)
  restarted = true
  await on.start(replica)
  const answers: string[] = []
  on.seen.push((from, to, message) => {
    const isAnswer = message.kind === 'logSealed' || message.kind === 'ack'
    if (from === replica && to === host && isAnswer && message.log === journal.key) answers.push(message.kind)
  })
  on.mesh.thaw(host)
  await on.mesh.until('the replica answers', () => answers.length > 0)
  expect(answers[0]).toBe('logSealed')
  on.sound()
  await on.whole()
})

const losses = [
  ['a replica whose power failed has all that it acknowledged', 'power'],
  ['unknownCounts: a replica that lost its disk does not speak for what was on it', 'disk'],
] as const
for (const [title, loss] of losses)
  test(title, async () => {
    const on = await stage(22, 5)
    const host = on.ids[3]!
    const journal = openJournal(on, host)
    const [first, second] = journal.replicas.map(({ peer }) => peer).filter((peer) => peer !== host)
    // One replica falls behind, so the host and the other replica alone have the blocks that are acknowledged now.
    on.mesh.network.fate = (_from, to, message) =>
      to === second && message.kind === 'append' && message.log === journal.key ? 'lost' : 0
    await on.mesh.clock.run(300)
    const acknowledged = on.oracle.acknowledged.get(journal.key)!
    on.mesh.kill(host)
    if (loss === 'power') on.mesh.kill(first!, true)
    else on.mesh.wipe(first!)
    await on.mesh.clock.run(50)
    await on.start(first!)
    await on.mesh.clock.run(10_000)
    on.sound()
    expect(on.mesh.peers.has(host)).toBe(false)
    await on.whole()
    expect(on.oracle.ended.get(journal.key)).toBeGreaterThanOrEqual(acknowledged)
  })

test('only-one-replica-has-the-tail-and-dies-in-repair: nobody waits for unacknowledged blocks', async () => {
  // Chance decides whether others are asked for the last blocks, or the head counted enough copies without them. Four
  // cases are enough.
  for (const seed of [31, 33, 37, 38]) {
    const on = await stage(seed, 7, { replicas: 5 })
    const host = on.ids[5]!
    const { boot } = on.driver(host)
    const journal = [...on.registry.journals.values()].find(
      (each) => each.boot === boot && each.status.kind === 'open' && each.replicas.length === 5,
    )!
    const registryReplicas = on.driver(on.head).pointer!.replicas.map(({ peer }) => peer)
    const others = journal.replicas.map(({ peer }) => peer).filter((peer) => peer !== host)
    const tail = others.find((peer) => peer !== on.head && !registryReplicas.includes(peer)) ?? others.at(-1)!
    on.mesh.network.fate = (_from, to, message) =>
      to !== tail && message.kind === 'append' && message.log === journal.key ? 'lost' : 0
    await on.mesh.clock.run(200)
    on.mesh.kill(host)
    // It answers before the last of the others, so all replicas must get the blocks that it alone has.
    const late = others.filter((peer) => peer !== tail && peer !== on.head).at(-1)
    on.mesh.network.fate = (from, _to, { kind }) => (kind === 'sealed' && from === late ? 300 : 0)
    let died = false
    on.seen.push((_from, to, message) => {
      if (message.kind !== 'fetch' || message.log !== journal.key || to !== tail || died) return
      died = true
      on.mesh.kill(tail)
    })
    await on.mesh.until('it died in repair', () => died, 10_000)
    await on.mesh.until('the boot of the host is recovered without it', () => isDead(on, journal), 5000)
    expect(on.mesh.peers.has(tail)).toBe(false)
    expect(peerOfBoot(journal.boot)).toBe(host)
    await on.whole()
  }
})

test('[admitted-before-voting] oldDiskAfterAnother: an old disk that returns after an empty one has no vote', async () => {
  const on = await stage(23, 5)
  const host = on.ids[3]!
  const journal = openJournal(on, host)
  const [first, second] = journal.replicas.map(({ peer }) => peer).filter((peer) => peer !== host)
  const image = on.mesh.disks.get(first!)!.image()
  on.mesh.kill(first!)
  await on.start(first!)
  await on.mesh.until('it is back', () => on.driver(first!).admitted)
  // One replica falls behind, so the host and the other replica alone have the blocks that are acknowledged now.
  on.mesh.network.fate = (_from, to, message) =>
    to === second && message.kind === 'append' && message.log === journal.key ? 'lost' : 0
  await on.mesh.clock.run(300)
  const acknowledged = on.oracle.acknowledged.get(journal.key)!
  on.mesh.kill(host)
  on.mesh.wipe(first!)
  await on.start(first!)
  await on.mesh.until('the empty disk is admitted', () => on.driver(first!).admitted)
  on.mesh.kill(first!)
  on.mesh.disks.get(first!)!.restore(image)
  await on.start(first!)
  await on.whole()
  expect(on.mesh.disks.get(first!)!.storeId).not.toBe(image.hardState?.storeId)
  expect(on.oracle.ended.get(journal.key)).toBeGreaterThanOrEqual(acknowledged)
})

test('a host that starts again before anybody misses it is reported as started again, not as cut off', async () => {
  const on = await stage(23, 5)
  const host = on.ids[3]!
  const { boot } = on.driver(host)
  // The new boot is seen, but not admitted before the old one is recovered.
  on.mesh.network.fate = (from, _to, { kind }) => (from === host && kind === 'cmd' ? 'lost' : 0)
  for (const id of on.ids) if (id !== host) on.mesh.network.cut(host, id, 'unnoticed')
  on.mesh.kill(host)
  const started = on.start(host)
  on.mesh.network.heal()
  await started
  const report = () => on.registry.reports.find((each) => each.boot === boot)
  await on.mesh.until('the old boot is recovered', () => report() !== undefined)
  expect(report()?.cause).toBe('its peer started again')
  await on.whole()
})

test('a head that often compacts the registry still recovers a peer that it has never heard of', async () => {
  const on = await stage(1, 3, undefined, { registryMaxBlocks: 10 })
  const journal = openJournal(on, on.ids[2]!)
  for (const id of on.ids) on.mesh.kill(id)
  for (const id of on.ids.slice(0, 2)) await on.start(id)
  const driver = on.driver(on.ids[0]!)
  const { term } = driver.pointer!
  const end = on.mesh.clock.now + 3 * on.mesh.settings.absentPeerGraceMs
  while (!isDead(on, journal) && on.mesh.clock.now < end) {
    await on.mesh.await(driver.command({ kind: 'noop' }))
    await on.mesh.clock.run(100)
  }
  expect(driver.pointer!.term).toBeGreaterThan(term + 2)
  expect(isDead(on, journal)).toBe(true)
  on.sound()
})
