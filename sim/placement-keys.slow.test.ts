// Placement keys on whole peers: where actors live, and how a type that has actors gets a key.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { type ActorKey, typeOfActor } from '../mesh/ids.ts'
import { livingIn, sizeOf } from '../mesh/registry/shard-table.ts'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { Residents } from '../node/kernel/host/residents.ts'
import { CompactionWriter } from '../node/kernel/storage/compaction/compaction-writer.ts'
import { pendingKeys } from '../node/ops/observe/key-warnings.ts'
import { sleep } from '../node/ports/timing.ts'
import { sweep } from '../test/sweep.ts'
import { RuntimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'
import { takeBackup } from './backup.ts'
import { MODES } from './modes.ts'

const KEY: ActorOptions = { placementKey: { before: ':' } }
const TENANTS = Array.from({ length: 12 }, (_, n) => `t${n}`)
const NAMES = TENANTS.flatMap((tenant) => ['ada', 'bob', 'cy:d'].map((user) => `${tenant}:${user}`))
const DAY_MS = 26 * 3600_000

function classesWith(ofAccount: ActorOptions, ofTeam: ActorOptions = KEY) {
  class Account extends Actor<{ cents: number; note: string }> {
    static readonly options: ActorOptions = {
      methods: { get: { read: true }, give: { transaction: true } },
      ...ofAccount,
    }
    override state = { cents: 0, note: '' }
    get() {
      return this.state.cents
    }
    add(cents: number, note = '') {
      this.state.note ||= note
      this.state.cents += cents
      return this.state.cents
    }
    addLater(ms: number, cents: number) {
      this.schedule.after(ms, this.add, cents)
    }
    async give(to: string, cents: number) {
      this.state.cents -= cents
      await this.context.actor('Account', to)['add']!(cents)
    }
    quit() {
      this.context.deleteSelf()
    }
  }
  class Team extends Actor {
    static readonly options = ofTeam
    open() {}
  }
  return { Account, Team }
}

async function stage(ofAccount: ActorOptions, settings = {}, seed = 1) {
  const mesh = new RuntimeMesh(seed, { shards: 16, ...settings })
  onTestFinished(() => mesh.close())
  for (const name of 'abc') await mesh.add(name, classesWith(ofAccount))
  const runtime = () => [...mesh.nodes.values()].at(-1)!.runtime
  const call = (type: string, name: string, method: string, ...args: unknown[]) =>
    runtime().call(type, name, method, args)
  const each = (names: readonly string[], method: string, ...args: unknown[]) =>
    mesh.await(Promise.all(names.map((name) => call('Account', name, method, ...args))))
  const openTeams = () => mesh.await(Promise.all(TENANTS.map((tenant) => call('Team', tenant, 'open'))))
  const hostsOf = (tenant: string) =>
    new Set([
      mesh.hostOf(`Team/${tenant}`),
      ...NAMES.filter((name) => name.startsWith(`${tenant}:`)).map((name) => mesh.hostOf(`Account/${name}`)),
    ])
  const areTogether = () => TENANTS.every((tenant) => hostsOf(tenant).size === 1 && !hostsOf(tenant).has(''))
  const known = () => mesh.registry.shards.types.get('Account')!
  const shards = () => [...mesh.registry.shards.values()].filter(({ key }) => typeOfActor(key) === 'Account')
  const deploy = async (options: ActorOptions, peers = 'abc') => {
    mesh.release(classesWith(options))
    for (const name of peers) {
      mesh.crash(name)
      await mesh.restart(name)
    }
  }
  const inForce = (separator: string | undefined) =>
    mesh.untilTrue(
      () =>
        known().keySeparator === separator &&
        shards().every(({ owner, census }) => owner !== null && census?.estimate === undefined),
      120_000,
    )
  const listed = async () =>
    (await mesh.await(runtime().directory.listComplete({ prefix: 'Account/', after: '', limit: 1000 })))
      .actors
  const wait = (ms: number) => mesh.clock.run(ms, () => false)
  return { mesh, call, each, openTeams, hostsOf, areTogether, known, shards, deploy, inForce, listed, wait }
}

describe('actors with one key', () => {
  test('[group-moves-together] share a host across types, also after a move and a failover, and the keys are spread', async () => {
    const { mesh, each, openTeams, hostsOf, areTogether } = await stage(KEY)
    await each(NAMES, 'add', 1)
    await openTeams()
    expect(areTogether()).toBe(true)
    expect(new Set(TENANTS.flatMap((tenant) => [...hostsOf(tenant)])).size).toBe(3)

    const to = mesh.hostOf('Team/t0') === 'a' ? 'b' : 'a'
    await mesh.await(mesh.move('Team/t0', to))
    expect(mesh.registry.shards.of('Account/t0:ada' as ActorKey)?.status).toEqual({ kind: 'moving', to })
    await mesh.untilTrue(() => areTogether() && mesh.hostOf('Team/t0') === to)

    mesh.crash(to)
    await mesh.untilTrue(() => TENANTS.every((tenant) => !hostsOf(tenant).has(to)))
    expect(areTogether()).toBe(true)
    expect(await each(NAMES, 'get')).toEqual(NAMES.map(() => 1))
  })

  test('move as one to a new peer, and then rest', async () => {
    const { mesh, each, openTeams, hostsOf, areTogether, wait } = await stage(KEY, { rebalanceMoves: 4 })
    await each(NAMES, 'add', 1)
    await openTeams()
    await mesh.add('d', classesWith(KEY))
    await mesh.untilTrue(() => TENANTS.some((tenant) => hostsOf(tenant).has('d')))
    await wait(20_000)
    const epochs = () => [...mesh.registry.shards.values()].map(({ epoch }) => epoch)
    const before = epochs()
    await wait(20_000)
    expect(epochs()).toEqual(before)
    expect(areTogether()).toBe(true)
  })

  test('go where all their classes can live, and follow a class that comes later', async () => {
    const { mesh, each, openTeams, hostsOf, areTogether } = await stage(KEY)
    await each(NAMES, 'add', 1)
    const picky = classesWith(KEY, { ...KEY, labels: { disk: 'ssd' } })
    mesh.release(picky)
    for (const name of 'abc') {
      mesh.labels = name === 'c' ? { disk: 'ssd' } : {}
      mesh.crash(name)
      await mesh.restart(name)
    }
    await openTeams()
    await mesh.untilTrue(areTogether)
    expect(new Set(TENANTS.flatMap((tenant) => [...hostsOf(tenant)]))).toEqual(new Set(['c']))
  })

  test('commit a transaction in one block', async () => {
    const { mesh, call, each } = await stage(KEY)
    await each(NAMES, 'add', 5)
    const host = mesh.hostOf('Account/t1:ada')
    const before = await mesh.blocksOf(host)
    await mesh.await(call('Account', 't1:ada', 'give', 't1:bob', 2))
    expect((await mesh.blocksOf(host)) - before).toBe(1)
    expect(await each(['t1:ada', 't1:bob'], 'get')).toEqual([3, 7])
  })
})

describe('a type that has actors', () => {
  test('gets, changes and loses a key, with its states, alarms and counts', async () => {
    const { mesh, each, openTeams, areTogether, shards, deploy, inForce, listed, wait } = await stage(
      {},
      { journalMaxBytes: 20_000 },
    )
    await each(NAMES, 'add', 1, 'x'.repeat(2000))
    await each(NAMES, 'addLater', 200_000, 10)
    await each(['t0:gone'], 'add', 1)
    await each(['t0:gone'], 'quit')
    await openTeams()
    await wait(3000)
    expect(mesh.registry.journals.coldBytes).toBeGreaterThan(0)
    expect(areTogether()).toBe(false)

    for (const [round, before] of [':', 'a', undefined].entries()) {
      await deploy(before === undefined ? {} : { placementKey: { before } })
      await inForce(before)
      if (before === ':') await mesh.untilTrue(areTogether)
      expect(await each(NAMES.slice(0, 5), 'add', 1)).toEqual(Array(5).fill(round + 2))
      const actors = await listed()
      expect(actors.map(({ key }) => key)).toEqual(NAMES.map((name) => `Account/${name}`).sort())
      const byShard = Map.groupBy(actors, ({ key }) => mesh.registry.shards.keyOf(key))
      expect(shards().map(sizeOf)).toEqual(shards().map(({ key }) => byShard.get(key)?.length ?? 0))
    }
    await wait(200_000)
    expect(await each(NAMES, 'get')).toEqual(NAMES.map((_, n) => (n < 5 ? 14 : 11)))
    expect(livingIn(shards())).toBe(NAMES.length)
  })

  test('does not count a stopped actor under its new key', async () => {
    const { mesh, each, shards, deploy, inForce } = await stage({})
    await each(NAMES, 'add', 1)
    await mesh.await(mesh.node('a').runtime.deleteActor('Account', 't0:ada', { keepName: true }))
    await deploy(KEY)
    await inForce(':')
    expect(livingIn(shards())).toBe(NAMES.length - 1)
  })

  test('waits until all hosts have the class, and says so', async () => {
    const { mesh, each, known, deploy, inForce, wait } = await stage({})
    await each(NAMES, 'add', 1)
    await deploy(KEY, 'ab')
    await wait(5000)
    expect(known()).not.toHaveProperty('rekeying')
    expect(pendingKeys(mesh.registry)).toMatchObject([
      { code: 'KEY_PENDING', text: expect.stringContaining('same class: c still has') },
    ])
    await deploy(KEY, 'c')
    await inForce(':')
    expect(pendingKeys(mesh.registry)).toEqual([])
  })

  test('[switch-needs-able-hosts] keeps most actors running if the only host of a newer version is lost', async () => {
    const { mesh, call, each, known, deploy, inForce, wait } = await stage({})
    await each(NAMES, 'add', 1)
    const keyed = classesWith(KEY)
    class Account extends keyed.Account {
      static readonly version = 1
      static migrate(state: object) {
        return state
      }
    }
    const restartWithNewer = async (name: string) => {
      mesh.release({ ...keyed, Account })
      await mesh.restart(name)
    }
    mesh.crash('c')
    await restartWithNewer('c')
    await mesh.await(mesh.move('Account/t0:ada', 'c'))
    await mesh.untilTrue(() => mesh.hostOf('Account/t0:ada') === 'c')
    await each(['t0:ada'], 'add', 0)
    await deploy(KEY, 'ab')
    await wait(30_000)
    expect(pendingKeys(mesh.registry)).toMatchObject([{ text: expect.stringContaining('newest version') }])

    const spared = NAMES.filter((name) => !mesh.registry.shards.of(`Account/${name}` as ActorKey)?.version)
    mesh.crash('c')
    await wait(30_000)
    expect(known().keySeparator).toBeUndefined()
    expect(await mesh.await(mesh.node('a').runtime.call('Account', spared[0]!, 'get', []))).toBe(1)

    await restartWithNewer('c')
    for (const name of 'ab') {
      mesh.crash(name)
      await restartWithNewer(name)
    }
    await inForce(':')
    expect(await mesh.await(call('Account', 't0:ada', 'get'))).toBe(1)
  })

  test('wakes no actor for the copy at a host that has begun to close, which would report its change as lost', async () => {
    const { mesh, each, deploy, wait } = await stage({ idleMs: 100 })
    await each(NAMES, 'add', 1)
    await wait(1000)
    const copy = vi.spyOn(CompactionWriter.prototype, 'copy')
    await deploy({ ...KEY, idleMs: 100 })
    copy.mockClear()
    await mesh.untilTrue(() => copy.mock.calls.length > 0)
    const runtimes = Array.from(mesh.nodes.values(), ({ runtime }) => runtime)
    for (const runtime of runtimes) void runtime.finish('closing')
    await wait(0)
    const woken = vi.spyOn(Residents.prototype, 'activationOf')
    onTestFinished(() => void vi.restoreAllMocks())
    await wait(1000)
    expect(woken).not.toHaveBeenCalled()
  })

  test('gives its change up if its class is removed, so that its tombstones can go', async () => {
    const { mesh, each, known, deploy } = await stage({})
    await each(NAMES, 'add', 1)
    await deploy(KEY)
    await mesh.untilTrue(() => known().rekeying !== undefined)
    mesh.release({ Team: classesWith(KEY).Team })
    for (const name of 'abc') mesh.crash(name)
    await mesh.restart(...'abc')
    await mesh.untilTrue(() => known().rekeying === undefined)
    expect(known().keySeparator).toBeUndefined()
  })

  test('is counted by a backup that comes before its owners have counted it', async () => {
    const { mesh, each, known, deploy } = await stage({})
    await each(NAMES, 'add', 1)
    await deploy(KEY)
    for (const { runtime } of mesh.nodes.values()) {
      const handle = runtime.parts.mesh
      const command = handle.command.bind(handle)
      vi.spyOn(handle, 'command').mockImplementation((its, ...rest) =>
        its.kind === 'recounted' ? Promise.reject(new Error('no head')) : command(its, ...rest),
      )
    }
    await mesh.untilTrue(() => known().keySeparator === ':')
    await each(['t0:ada', 't1:bob'], 'quit')
    await each(['t1:bob', 't2:new'], 'add', 1)
    expect(mesh.registry.shards.of('Account/t0' as ActorKey)?.census).toHaveProperty('estimate')

    const { shards } = (await mesh.await(takeBackup(mesh, mesh.node('a').runtime))).registry
    const living = [...NAMES.slice(1), 't2:new'].map((name) => `Account/${name}` as ActorKey)
    const byShard = Map.groupBy(living, (actor) => shards.keyOf(actor))
    for (const { key, census } of shards.values().filter(({ key }) => typeOfActor(key) === 'Account'))
      expect(census).toEqual({ count: byShard.get(key)?.length ?? 0, tallies: expect.anything() })
  })

  sweep([1, 2, 3])(
    '[paused-shards-leave-together] fails no call meanwhile, and holds none for long (seed %d)',
    async (seed) => {
      const { mesh, call, each, known, deploy, inForce } = await stage({ maxRetries: 0 }, {}, seed)
      await each(NAMES, 'add', 100)
      await deploy({ ...KEY, maxRetries: 0 })
      await mesh.untilTrue(() => mesh.registry.boots.values().every(({ status }) => status !== 'superseded'))
      await mesh.await(mesh.node('c').peer.catchUp())
      expect(known().keySeparator).toBeUndefined()
      let isOver = false
      let longestMs = 0
      const pick = () => NAMES[Math.floor(mesh.random() * NAMES.length)]!
      const transfer = async () => {
        while (!isOver) {
          const from = pick()
          const to = pick()
          const since = mesh.clock.now
          await (from === to ? call('Account', from, 'add', 0) : call('Account', from, 'give', to, 1))
          longestMs = Math.max(longestMs, mesh.clock.now - since)
          await sleep(mesh.node('a').clock, 5)
        }
      }
      const transfers = Promise.all(Array.from({ length: 6 }, transfer))
      await inForce(':')
      isOver = true
      await mesh.await(transfers)
      expect(longestMs).toBeLessThan(2500)
      const cents = (await each(NAMES, 'get')) as number[]
      expect(cents.reduce((sum, its) => sum + its)).toBe(100 * NAMES.length)
    },
  )

  test('[switch-needs-new-journals] an actor whose tombstone is gone does not return from a journal of other shards', async () => {
    const { mesh, each, known, deploy, inForce, listed, wait } = await stage(
      { idleMs: 100 },
      { journalMaxBytes: 200_000 },
    )
    await each(NAMES, 'add', 1)
    const first = mesh.hostOf('Account/t0:ada')
    const second = first === 'a' ? 'b' : 'a'
    const journal = mesh.journalsOf(first)[0]!.key
    const shardOf = (name: string) => mesh.registry.shards.of(`Account/${name}` as ActorKey)!
    await mesh.await(mesh.move('Account/t0:ada', second))
    await mesh.untilTrue(
      () => mesh.hostOf('Account/t0:ada') === second && shardOf('t0:ada').segments.length === 0,
    )
    await each(
      NAMES.filter((name) => mesh.hostOf(`Account/${name}`) === first),
      'add',
      0,
      'x'.repeat(12_000),
    )
    await mesh.await(mesh.roll(first))
    await each(['t0:ada'], 'quit')
    await wait(1000)
    for (const { clock } of mesh.nodes.values()) clock.jump(DAY_MS)
    await wait(70_000) // Until the peers trust the new time.
    await mesh.await(mesh.roll(second))
    await mesh.untilTrue(() => known().forgotten !== undefined)
    expect(mesh.registry.shards.isListed(journal, 'Account')).toBe(true)

    // The journal is small, and would otherwise be gone before any switch.
    const copy = vi.spyOn(CompactionWriter.prototype, 'copy').mockRejectedValue(new Error('as planned'))
    onTestFinished(() => copy.mockRestore())
    await deploy({ ...KEY, idleMs: 100 })
    await wait(10_000)
    expect((await listed()).map(({ key }) => key)).not.toContain('Account/t0:ada')
    expect(known().keySeparator).toBeUndefined()
    copy.mockRestore()
    await inForce(':')
    expect((await listed()).map(({ key }) => key)).not.toContain('Account/t0:ada')
    expect(await each(['t0:ada', 't0:bob'], 'get')).toEqual([0, 1])
  })

  test('[key-pause-is-bounded] goes on as it was if a host is lost for long in the pause', async () => {
    const { mesh, call, each, known, deploy, inForce } = await stage({ replicas: 1 })
    await each(NAMES, 'add', 1)
    await deploy({ ...KEY, replicas: 1 })
    await mesh.untilTrue(() => known().rekeying?.isPaused === true)
    const lost = mesh.hostOf(`Account/${NAMES.find((name) => mesh.hostOf(`Account/${name}`) > 'a')}`)
    const spared = NAMES.filter((name) => ![lost, ''].includes(mesh.hostOf(`Account/${name}`)))
    mesh.crash(lost)
    await mesh.untilTrue(() => known().rekeying?.isPaused !== true, 15_000)
    expect(known().keySeparator).toBeUndefined()
    await mesh.await(Promise.any(spared.map((name) => call('Account', name, 'get'))), 5000)
    await mesh.restart(lost)
    await inForce(':')
    expect(await each(NAMES, 'get')).toEqual(NAMES.map(() => 1))
  })
})

sweep([2, 3, 5])(
  'the transactions of seed %d are strictly serializable under changing keys',
  async (seed) => {
    expect((await MODES['keyed-transactions'](seed)).problems).toEqual([])
  },
)

sweep([1, 4, 7, 10])('the app of seed %d keeps its promises under changing keys', async (seed) => {
  expect((await MODES['keyed-apps'](seed)).problems).toEqual([])
})
