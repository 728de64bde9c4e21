// [class-recovers-alone]: a host has actors of two classes, and only one of them keeps a quorum. Names with `wide-` have the other.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

class LoneLedger extends WideLedger {
  static readonly actorName = 'WideLedger'
  static override readonly options = { ...Ledger.options, replicas: 1 }
}

async function begin(options: ActorMeshOptions = {}) {
  const at = await meshOf(3, { types: [Ledger, LoneLedger], ...options })
  const [host, other] = at.others(at.head) as [PeerId, PeerId]
  await at.place('a', host, 'a1')
  await at.place('wide-a', host, 'lone1')
  expect(at.replicas('wide-a')).toEqual([host])
  return { at, host, other, boot: at.boot(host) }
}

const outcomeWithin = (at: ActorMesh, from: PeerId, name: string, ms: number): Promise<string> =>
  at.mesh.await(code(at.send(from, name, 'size', [], ms)))

const reportedShards = (at: ActorMesh) =>
  at.registry().reports.map(({ shards }) => shards.map(({ shard, outcome }) => [shard, outcome]))

test('the class with a quorum fails over, and the other one when its host returns', async () => {
  const { at, host, other, boot } = await begin()
  at.mesh.kill(host)
  await at.mesh.await(at.send(other, 'a', 'add', ['a2'], 5000))
  expect(await outcomeWithin(at, other, 'wide-a', 20_000)).toBe('ACTOR_UNAVAILABLE')
  expect(at.entry('wide-a')!.owner).toBe(boot)

  await at.mesh.start(host)
  await at.recovered(boot)
  expect(await at.tokens(other, 'a')).toEqual(['a1', 'a2'])
  expect(await at.tokens(other, 'wide-a')).toEqual(['lone1'])
  expect(reportedShards(at)).toEqual(['a', 'wide-a'].map((name) => [[at.entry(name)!.key, 'recovered']]))
})

test('an accepted loss costs only the class without a quorum', async () => {
  const { at, host, other, boot } = await begin()
  at.mesh.kill(host)
  await at.call(other, 'a', 'add', 'a2')
  const { driver } = at.mesh.peers.get(at.head)!
  expect(await at.mesh.await(driver.command({ kind: 'acceptLoss', boot, refusal: null }))).toEqual({
    ok: true,
  })
  await at.recovered(boot)
  expect(await at.tokens(other, 'a')).toEqual(['a1', 'a2'])
  expect(await at.tokens(other, 'wide-a')).toEqual([])
})

test.each([
  ['has a journal', false],
  ['has none yet', true],
])('a host that is only cut off answers nothing more for a class that %s', async (_, hasNoJournal) => {
  const at = await meshOf(3, { types: [Ledger, LoneLedger] })
  const [host, other] = at.others(at.head) as [PeerId, PeerId]
  await at.place('wide-a', host, 'lone1')
  await at.place('a', hasNoJournal ? other : host, 'a1')
  if (hasNoJournal) {
    await at.mesh.await(at.runtimes.get(other)!.host.awake(at.key('a'))!.passivate(true) ?? Promise.resolve())
    await at.move('a', host)
  }
  expect(at.journals('a')).toHaveLength(hasNoJournal ? 1 : 2)
  const boot = at.boot(host)
  at.split([host], at.ids)
  await at.call(other, 'a', 'add', 'a2')
  expect(await outcomeWithin(at, host, 'a', 5000)).toMatch(/^(CALL_TIMEOUT|\w+_UNAVAILABLE)$/)
  await at.call(host, 'wide-a', 'add', 'lone2') // Its only replica is within its reach.

  at.mesh.network.heal()
  await at.recovered(boot)
  expect(await at.tokens(host, 'a')).toEqual(['a1', 'a2'])
  expect(await at.tokens(other, 'wide-a')).toEqual(['lone1', 'lone2'])
})

test('a partial recovery ends the boot, and leaves the shards of each journal that it does not name', async () => {
  const { at, host, other, boot } = await begin()
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0)
  const { driver } = at.mesh.peers.get(other)!
  const command = {
    kind: 'recover',
    boot,
    journals: {},
    isPartial: true,
    cause: '',
    at: 0,
    owners: {},
  } as const
  expect(await at.mesh.await(driver.command(command))).toEqual({ ok: true })
  expect(at.registry(other).boots.get(boot)!.status).toBe('superseded')
  expect([at.owner('a', other), at.owner('wide-a', other)]).toEqual([host, host])
})
