// What every peer says about one more loss while all peers are alive.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { groupStatuses, memberStatuses } from '../node/ops/observe/node-status.ts'
import { risksOf, unsoundCopiesOf } from '../node/ops/observe/risks.ts'
import { notWhole } from '../testnet/view.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'

/** Three peers, with an actor on the first. */
async function three(): Promise<{ at: ActorMesh; ids: [PeerId, PeerId, PeerId] }> {
  const at = await meshOf(3)
  await at.place('a', at.ids[0]!, 'first')
  await at.settled('a')
  await allSay(at, undefined)
  return { at, ids: at.ids as [PeerId, PeerId, PeerId] }
}

const allSay = (at: ActorMesh, text: RegExp | undefined): Promise<void> =>
  at.mesh.until(`all peers say ${text ?? 'nothing'}`, () =>
    at.live.every(({ driver }) => {
      const risks = risksOf(driver)
      return text ? risks.some((risk) => text.test(risk.text)) : risks.length === 0
    }),
  )

test('a replica that answers pings, but gets no blocks of a journal', async () => {
  const { at, ids } = await three()
  at.mesh.network.fate = (_from, to, message) =>
    to === ids[2] && message.kind === 'append' && message.class !== 'registry' ? 'lost' : 0
  await at.call(ids[0], 'a', 'add', 'second')
  await allSay(at, /would stop Ledger actors: peer-02 has lagging replicas/)
  at.mesh.network.fate = undefined
  await allSay(at, undefined)
})

test('a replica that gets no blocks of the registry', async () => {
  const { at, ids } = await three()
  at.mesh.network.fate = (_from, to, message) =>
    to === ids[2] && message.kind === 'append' && message.class === 'registry' ? 'lost' : 0
  await at.mesh.await(at.live[0]!.driver.command({ kind: 'noop' }))
  await allSay(at, /would stop the registry: peer-02 has lagging replicas/)
})

const allName = (at: ActorMesh, ...sentences: string[]): Promise<void> =>
  at.mesh.until(`all peers name these copies: ${sentences}`, () =>
    at.live.every(({ driver }) => String(unsoundCopiesOf(driver)) === String(sentences)),
  )

test('a copy that is behind is named, also where four others make it no risk', async () => {
  const at = await meshOf(5)
  const { driver } = at.live[0]!
  await at.mesh.until('the registry has five replicas', () => driver.pointer?.replicas.length === 5)
  at.mesh.network.fate = (_from, to, { kind }) => (to === at.ids[4] && kind === 'append' ? 'lost' : 0)
  await at.mesh.await(driver.command({ kind: 'noop' }))
  await allName(at, 'peer-04 has lagging replicas')
  expect(risksOf(driver)).toEqual([])
  at.mesh.network.fate = undefined
  await allName(at)
})

test('a damaged copy is named until it is mended', async () => {
  const { at, ids } = await three()
  at.mesh.network.fate = (_from, to, { kind }) =>
    to === ids[2] && (kind === 'fetched' || kind === 'append') ? 'lost' : 0
  at.mesh.kill(ids[2])
  const disk = at.mesh.disks.get(ids[2])!
  disk.shorten(at.journals('a').at(-1)!.key, 0)
  await at.mesh.start(ids[2])
  await allName(at, 'peer-02 has damaged replicas')
  at.mesh.network.fate = undefined
  await allName(at)
})

test('a busy journal whose replicas answer a little late is no risk', async () => {
  const { at, ids } = await three()
  at.mesh.network.fate = (_from, to, { kind }) => (to === ids[2] && kind === 'append' ? 200 : 0)
  for (let n = 0; n < 150; n++) {
    await at.call(ids[0], 'a', 'add', String(n))
    await at.mesh.clock.run(100)
    expect(risksOf(at.live[1]!.driver)).toEqual([])
  }
})

test('two peers without a link depend on the third', async () => {
  const { at, ids } = await three()
  at.mesh.network.cut(ids[1], ids[2])
  await allSay(at, /^one more loss \(peer-00\) would stop .*: peer-01 has no link to peer-02/)
  at.mesh.network.heal()
  await allSay(at, undefined)
})

test('the last peer is a single one once the others are removed', async () => {
  const { at, ids } = await three()
  const { driver } = at.live[0]!
  for (const peer of ids.slice(1)) {
    await at.mesh.await(at.mesh.peers.get(peer)!.driver.leave())
    at.mesh.kill(peer)
    await allSay(at, /has stopped/)
    await at.mesh.await(driver.command({ kind: 'remove', peer }))
    await at.mesh.clock.run(5000)
  }
  expect(risksOf(driver)).toMatchObject([{ intended: true }])
})

test('a cold segment counts with the types that sleep in it, until its lost copy is made again', async () => {
  const at = await meshOf(4, { idleMs: 400, settings: { shards: 1, journalMaxBytes: 32 * 1024 } })
  const [head, owner] = at.ids as [PeerId, PeerId]
  await at.place('a', owner, 'first')
  for (let n = 0; n < 80; n++) {
    await at.call(head, `n${n}`, 'add', `${n}`.padEnd(600, '.'))
    await at.mesh.clock.run(50)
  }
  const coldSegment = () =>
    [...at.registry().journals.values()].find(({ coldSegment }) => coldSegment?.whole.length === 3)
  await at.mesh.until('there is a cold segment', () => coldSegment() !== undefined)
  await allSay(at, undefined)
  const isWhole = (): boolean => {
    const { driver } = at.live[0]!
    const groups = groupStatuses(driver, at.runtimes.get(head)!)
    return notWhole({ members: memberStatuses(driver), groups }).length === 0
  }
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'fetched' ? 'lost' : 0)
  at.mesh.kill(coldSegment()!.replicas.find(({ peer }) => peer !== head && peer !== owner)!.peer)
  await at.mesh.clock.run(15_000) // the open journals have new replicas by then
  await allSay(at, /would stop Ledger actors: \S+ is lost. The mesh is creating new replicas/)
  expect(isWhole()).toBe(false)
  at.mesh.network.fate = undefined
  await allSay(at, undefined)
  await at.mesh.until('all copies are there', isWhole)
})

const onComputers = (computers: string) =>
  meshOf(computers.length, { describe: (id) => ({ computer: computers[Number(id.slice(-2))]! }) })

test.each(['aabc', 'abca', 'aaabc', 'aabbcc'])(
  '[no-computer-has-majority]: on the computers %s, the loss of any of them stops nothing',
  { tags: 'night' },
  async (computers) => {
    for (const lost of new Set(computers)) {
      const at = await onComputers(computers)
      for (const id of at.ids) await at.place(id, id, 'first')
      await allSay(at, undefined)
      for (const [index, id] of at.ids.entries()) if (computers[index] === lost) at.mesh.kill(id)
      for (const id of at.ids) await at.call(at.live[0]!.id, id, 'add', 'second')
    }
  },
)

test.each([
  ['aab', /^the loss of the machine of peer-00 and peer-01 would stop .*Run peers on three machines$/],
  ['aaa', /^the loss of the machine of peer-00, peer-01 and peer-02 could destroy the last replica of/],
])(
  '[no-computer-has-majority]: on the computers %s, the status names the one that is needed',
  async (computers, text) => {
    const at = await onComputers(computers)
    await at.place('a', at.ids[0]!, 'first')
    await allSay(at, text)
    await at.mesh.until('it is the only risk', () => risksOf(at.live[0]!.driver).length === 1)
    expect(risksOf(at.live[0]!.driver)).toMatchObject([{ intended: true }])
  },
)
