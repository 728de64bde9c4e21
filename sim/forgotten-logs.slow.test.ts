// The names of retired logs are forgotten [forget-only-below-mark], and late messages do not create these logs again.

import { expect, test } from 'vitest'
import { type LogKey, type PeerId, peerOfBoot } from '../mesh/ids.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import { type Stage, stage, threeCopies } from './stage.ts'

const names = (on: Stage, id: PeerId): string[] => Object.keys(on.mesh.disks.get(id)!.durableHardState!.logs)

/** Cuts `some` off from the others. Their streams still look open. */
const separate = (on: Stage, some: readonly PeerId[], cut: 'noticed' | 'unnoticed'): void => {
  for (const a of some)
    for (const b of on.ids)
      if (!some.includes(b)) {
        on.mesh.network.cut(a, b, cut)
        on.mesh.network.cut(b, a, cut)
      }
}

/** Waits until no disk of these peers has the name of the log any more. */
const forgotten = (on: Stage, log: LogKey, ids: readonly PeerId[]) =>
  on.mesh.until('its name is forgotten', () => ids.every((id) => !names(on, id).includes(log)))

test('replicas that have forgotten a retired journal do not acknowledge writes of its returning host', async () => {
  const on = await stage(41, 5, threeCopies, { retiredNames: 1 })
  const journal = [...on.registry.journals.values()].find(
    ({ boot, replicas }) => peerOfBoot(boot) !== on.head && replicas.every(({ peer }) => peer !== on.head),
  )!
  const host = peerOfBoot(journal.boot)
  const replicas = journal.replicas.map(({ peer }) => peer).filter((peer) => peer !== host)
  separate(on, [host], 'unnoticed')
  await forgotten(on, journal.key, replicas)
  await on.mesh.clock.run(3000)
  for (const replica of replicas) {
    on.mesh.kill(replica)
    await on.start(replica)
  }
  await on.mesh.until('they are admitted', () => replicas.every((id) => on.driver(id).admitted))
  await on.mesh.clock.run(2000)
  // It meets its replicas again without news of the past. A candidate would read that in the registry.
  on.mesh.network.fate = (from, to, { kind }) =>
    (to === host && ['records', 'view', 'ping'].includes(kind)) ||
    (from === host && ['seal', 'relay'].includes(kind))
      ? 'lost'
      : 0
  const answers: string[] = []
  on.seen.push((from, to, message) => {
    if (to !== host || !replicas.includes(from) || !('log' in message) || message.log !== journal.key) return
    answers.push(message.kind)
  })
  for (const replica of replicas) {
    on.mesh.network.mend(host, replica)
    on.mesh.network.reset(host, replica)
  }
  await on.mesh.clock.run(1500)
  on.sound()
  expect(answers).toContain('unknown')
  expect(answers).not.toContain('ack')
  await on.whole()
})

test('a candidate of an old term gets no vote about a forgotten registry log', {
  tags: 'night',
}, async () => {
  const on = await stage(42, 5, threeCopies, { retiredNames: 1, registryMaxBlocks: 20 })
  const { pointer } = on.driver(on.head)
  const { key, replicas } = pointer!
  const behind = on.ids.at(-1)!
  const votes: MeshMessage[] = []
  on.seen.push((_from, to, message) => {
    if (to === behind && (message.kind === 'sealed' || message.kind === 'accepted') && message.log === key)
      votes.push(message)
  })
  on.mesh.kill(behind)
  // Each new host extends the registry log, which leads to new terms.
  const others = replicas.map(({ peer }) => peer).filter((peer) => peer !== behind)
  for (let round = 0; names(on, others[0]!).includes(key) || names(on, others[1]!).includes(key); round++) {
    expect(round).toBeLessThan(40)
    const id = on.ids[1 + (round % 3)]!
    on.mesh.kill(id)
    await on.mesh.clock.run(1500)
    await on.start(id)
    await on.mesh.clock.run(1500)
  }
  // The peer returns without any news, so it seals the log that it knows.
  on.mesh.network.fate = (_from, to, { kind }) =>
    to === behind && ['pointer', 'records', 'append'].includes(kind) ? 'lost' : 0
  let asked = 0
  on.seen.push((from, to, message) => {
    if (from === behind && to !== behind && message.kind === 'seal' && message.log === key) asked++
  })
  await on.start(behind)
  await on.mesh.clock.run(8000)
  expect(asked).toBeGreaterThan(0)
  expect(votes).toEqual([])
  on.sound()
  await on.whole()
})

test('names of retired logs do not pile up', async () => {
  const on = await stage(43, 3, threeCopies, { journalMaxBlocks: 8, retiredNames: 4 })
  await on.mesh.clock.run(6000)
  expect(on.registry.nextOrdinal).toBeGreaterThan(60)
  for (const id of on.ids) expect(names(on, id).length).toBeLessThan(30)
  on.sound()
  await on.whole()
})

test('a replica answers for a journal that it never heard of, even if it has forgotten others meanwhile', async () => {
  const on = await stage(45, 5, threeCopies, { retiredNames: 1 })
  const journal = () =>
    [...on.registry.journals.values()].find(
      ({ boot, replicas }) => peerOfBoot(boot) === host && replicas.every(({ peer }) => peer !== on.head),
    )!
  const host = on.ids.at(-1)!
  let deaf: PeerId | undefined
  on.mesh.network.fate = (from, to, message) => {
    if (from !== host || message.kind !== 'append' || message.class === 'registry') return 0
    deaf ??= to
    return deaf === to ? 'lost' : 0
  }
  on.mesh.kill(host)
  await on.start(host)
  await on.mesh.until('it writes', () => on.oracle.lastWrite.has(on.mesh.peers.get(host)!))
  const { key, boot, ordinal } = journal()
  // The replica forgets the journal of this peer, once that is retired.
  const other = [...on.registry.journals.values()]
    .filter(({ replicas }) => replicas.some(({ peer }) => peer === deaf))
    .map((each) => peerOfBoot(each.boot))
    .find((id) => id !== host && id !== deaf && id !== on.head)!
  on.mesh.kill(other)
  await on.mesh.clock.run(2000)
  await on.start(other)
  const lowWaterMark = () => on.mesh.disks.get(deaf!)!.durableHardState!.journalLowWaterMark ?? 0
  await on.mesh.until('what was retired is forgotten', () => lowWaterMark() > ordinal, 20_000)
  on.mesh.kill(host)
  on.mesh.network.fate = undefined
  await on.mesh.until(
    'it is recovered',
    () => on.registry.boots.get(boot)?.status !== 'live' || !on.registry.boots.has(boot),
    5000,
  )
  expect(names(on, deaf!)).toContain(key)
  await on.whole()
})

test('[forget-only-below-mark]: a host that ends before it learns that its journal is open still answers for it', async () => {
  const on = await stage(45, 2, threeCopies, { journalMaxBlocks: 8, retiredNames: 1 })
  const host = on.ids[1]!
  expect(on.head).not.toBe(host)
  on.mesh.network.fate = (_from, to, { kind }) => (to === host && kind === 'done' ? 'lost' : 0)
  const since = on.registry.nextOrdinal
  await on.mesh.until('one is open, its host does not know, and older ones were forgotten', () =>
    [...on.registry.journals.values()].some(
      ({ boot, ordinal }) =>
        peerOfBoot(boot) === host &&
        ordinal >= since &&
        ordinal < (on.mesh.disks.get(host)!.durableJournalLowWaterMark ?? 0),
    ),
  )
  on.mesh.kill(host)
  await on.whole()
})
