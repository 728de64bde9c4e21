// A registry whose majority is lost for good, and its rescue (docs/adr/0009).

import { describe, expect, test } from 'vitest'
import { generationOf } from '../mesh/generation.ts'
import type { RescueResult } from '../mesh/head/rescue-result.ts'
import type { BootId, PeerId } from '../mesh/ids.ts'
import { recoverBoot } from '../node/ops/giving-up.ts'
import { ActorMesh } from './actor-mesh.ts'
import { code } from './actor-stage.ts'
import { commands } from './waits.ts'

const driver = (on: ActorMesh, id: PeerId) => on.mesh.peers.get(id)!.driver
const rescue = (on: ActorMesh, at: PeerId, acceptLoss = true): Promise<RescueResult> =>
  on.mesh.await(driver(on, at).rescue(acceptLoss))
const replicasOfRegistry = (on: ActorMesh): PeerId[] =>
  driver(on, on.live[0]!.id).pointer!.replicas.map(({ peer }) => peer)

/** Every running peer is admitted in the same generation, and no recovery is waiting. */
const settled = (on: ActorMesh, generation: number) =>
  on.mesh.until('everybody is admitted after the rescue, every boot recovered', () =>
    on.live.every(
      ({ driver: { admitted, pointer, registry } }) =>
        admitted &&
        generationOf(pointer!.term) === generation &&
        [...registry!.boots.values()].every(
          ({ status, lossAccepted }) => status !== 'superseded' && !lossAccepted,
        ),
    ),
  )

/** Seven peers with one actor each. Two of the registry's five replicas remain. */
async function withoutMajority(seed: number) {
  const on = await ActorMesh.of(7, { seed })
  const names = on.ids.map((_, index) => `actor-${index}`)
  for (const [index, name] of names.entries()) await on.place(name, on.ids[index]!, 'before')
  const lost = replicasOfRegistry(on).slice(0, 3)
  for (const id of lost) on.mesh.kill(id)
  await on.mesh.clock.run(8000)
  return { on, names, lost }
}

describe('mesh rescue', () => {
  test('is refused while the registry has its majority, or a peer hears the head', async () => {
    const on = await ActorMesh.of(5)
    expect(await rescue(on, on.ids[2]!)).toMatchObject({ ok: false, why: 'not-needed' })
    on.mesh.kill(on.ids[0]!)
    await on.mesh.clock.run(5000)
    expect(await rescue(on, on.ids[4]!)).toMatchObject({ ok: false, why: 'not-needed' })
    expect(generationOf(driver(on, on.ids[4]!).pointer!.term)).toBe(0)
  })

  test.each([21, 22, 23])(
    'says nothing of a head that is gone, however late its last words are told, seed %i',
    async (seed) => {
      const on = await ActorMesh.of(5, { seed })
      const { head } = on
      const [one, other] = on.others(head) as [PeerId, PeerId]
      const answered = new Set<PeerId>()
      // The other peer answers at once if it has not noticed the loss yet, and later slowly. It also passes on news of
      // the head.
      on.mesh.network.fate = (from, _to, { kind }) => {
        if (from !== other || (kind !== 'surveyed' && kind !== 'records')) return 0
        if (kind === 'records') return 1500
        const isFirst = !answered.has(from)
        answered.add(from)
        return isFirst ? 0 : 2200
      }
      for (const id of on.others(one, other)) on.mesh.kill(id)
      expect(await rescue(on, one, false)).toMatchObject({ ok: true, done: false })
    },
  )

  test('ends although the registry is due for compaction all the time', async () => {
    const on = await ActorMesh.of(3, { settings: { registryMaxBlocks: 20 } })
    const last = on.others(on.head)[0]!
    await on.place('a', on.head, 'before')
    for (const id of on.others(last)) on.mesh.kill(id)
    await on.mesh.clock.run(8000)
    await rescue(on, last)
    commands(on, [last])
    await settled(on, 1)
    expect(await on.tokens(last, 'a')).toEqual(['before'])
  })

  test('is reported as done only once its pointer is on the disk', async () => {
    const on = await ActorMesh.of(3)
    const last = on.others(on.head)[0]!
    for (const id of on.others(last)) on.mesh.kill(id)
    await on.mesh.clock.run(8000)
    const onDisk = driver(on, last)
      .rescue(true)
      .then(() => on.mesh.disks.get(last)!.durableHardState!.pointer!.term)
    expect(generationOf(await on.mesh.await(onDisk))).toBe(1)
  })

  test('is refused while a majority of the replicas is there, even without a head', async () => {
    const on = await ActorMesh.of(5)
    on.mesh.network.fate = (_from, _to, message) => (message.kind === 'seal' && message.registry ? 'lost' : 0)
    on.mesh.kill(on.head)
    await on.mesh.clock.run(8000)
    const result = await rescue(on, on.live[0]!.id)
    expect(result).toMatchObject({ ok: false, why: 'not-needed' })
    expect(!result.ok && result.detail).toContain("4 of the registry's 5 replicas")
  })

  test('a disk that is newer than the rescued registry does not count as a copy', async () => {
    const on = await ActorMesh.of(7, { seed: 12 })
    const replicas = replicasOfRegistry(on)
    const [newer, other] = on.ids.filter((id) => !replicas.includes(id)) as [PeerId, PeerId]
    const at = replicas[4]!
    on.split([at], on.ids)
    // Admitted under a boot that the remaining peer never learns of.
    on.mesh.kill(newer)
    await on.mesh.start(newer)
    on.split([at], on.ids)
    await on.mesh.until('it is admitted', () => driver(on, newer).admitted)
    const { boot } = driver(on, newer)
    await on.mesh.until('its disk remembers no older boot', () => {
      const { boots } = on.mesh.disks.get(newer)!.durableHardState!
      return boots.length === 1 && boots[0] === boot
    })
    expect(driver(on, newer).pointer!.replicas.some(({ peer }) => peer === newer)).toBe(false)
    for (const id of [...replicas.slice(0, 4), other, newer]) on.mesh.kill(id)
    on.mesh.network.heal()
    await on.mesh.start(newer)
    await on.mesh.clock.run(8000)
    expect(driver(on, at).registry!.boots.has(boot)).toBe(false)
    expect(await rescue(on, at)).toMatchObject({ ok: true, done: true })
    await settled(on, 1)
    expect(on.mesh.peers.has(newer)).toBe(true)
    on.end()
  })

  test('without accepting the loss, it only says what it would do', async () => {
    const { on, lost } = await withoutMajority(2)
    const at = on.live[0]!.id
    const before = driver(on, at).pointer
    const result = await rescue(on, at, false)
    expect(result).toMatchObject({ ok: true, done: false, account: { term: before!.term } })
    expect(result.ok && [...result.account.missing].sort()).toEqual([...lost].sort())
    await on.mesh.clock.run(5000)
    for (const { driver: each } of on.live) expect(each.pointer).toEqual(before)
  })

  test('restores the registry and every actor from the remaining copies, and reports each', async () => {
    const { on, names, lost } = await withoutMajority(3)
    expect(await rescue(on, on.live[0]!.id)).toMatchObject({ ok: true, done: true })
    await settled(on, 1)
    const state = on.registry()
    expect(state.reports.some(({ kind }) => kind === 'rescue')).toBe(true)
    const told = state.reports.flatMap(({ shards }) => shards)
    for (const [index, name] of names.entries()) {
      const tokens = await on.tokens(on.live[1]!.id, name)
      const details = told.filter(({ shard }) => shard === on.entry(name)!.key).map(({ detail }) => detail)
      expect(details.length).toBeGreaterThan(0)
      // No loss is silent: if the state is incomplete, the report says so.
      if (!tokens.includes('before')) expect(details.join()).toContain('possible loss')
      if (!lost.includes(on.ids[index]!)) expect(tokens).toContain('before')
    }
    for (const name of names) await on.call(on.live[1]!.id, name, 'add', 'after')
    expect(on.mesh.failures).toEqual([])
  })

  test('an old peer that returns follows with a new boot, and its longer copies stay on its disk', async () => {
    const { on, names, lost } = await withoutMajority(4)
    await rescue(on, on.live[0]!.id)
    await settled(on, 1)
    await on.mesh.clock.run(20_000)
    const before = new Map(lost.map((id) => [id, on.mesh.disks.get(id)!.durableHardState!]))
    for (const id of lost) await on.mesh.start(id)
    await settled(on, 1)
    await on.mesh.clock.run(20_000)
    for (const id of lost) {
      const { logs, pointer } = on.mesh.disks.get(id)!.durableHardState!
      expect(generationOf(pointer!.term)).toBe(1)
      const kept = Object.values(before.get(id)!.logs).filter(
        ({ class: of, ordinal, retired }) => of === 'registry' && ordinal >= 0 && !retired,
      )
      expect(kept.length).toBeGreaterThan(0)
      for (const { key } of kept) expect(logs[key]?.retired).toBeUndefined()
      const cut = driver(on, on.ids[6]!).registry!.cutJournals
      for (const [key, length] of cut) {
        const held = on.mesh.disks.get(id)!.writtenLogs.get(key)?.length ?? 0
        if (held > length) expect(logs[key]?.retired).toBeUndefined()
      }
    }
    for (const name of names) await on.call(lost[0]!, name, 'add', 'after')
    expect(on.mesh.failures).toEqual([])
  })

  test('the lost majority was alive elsewhere: it keeps what it has answered, and both halves warn', async () => {
    const on = await ActorMesh.of(7, { seed: 5 })
    const majority = replicasOfRegistry(on).slice(0, 3)
    const rest = on.ids.filter((id) => !majority.includes(id))
    on.split(majority, rest)
    await on.mesh.clock.run(10_000)
    expect(await rescue(on, rest[0]!)).toMatchObject({ ok: true, done: true })
    await on.mesh.clock.run(20_000)
    expect(generationOf(driver(on, majority[0]!).pointer!.term)).toBe(0)
    // They have continued, in journals that the rescued registry does not know.
    await on.call(majority[0]!, 'before', 'add', 'one')
    on.mesh.network.heal()
    await on.mesh.clock.run(20_000)
    for (const id of on.ids) expect(driver(on, id).diverged().size).toBeGreaterThan(0)
    expect(await on.tokens(majority[1]!, 'before')).toEqual(['one'])
    // The advice of the warning.
    for (const id of rest) on.mesh.wipe(id)
    for (const id of rest) await on.mesh.start(id)
    await on.mesh.until('they have joined again', () => rest.every((id) => driver(on, id).admitted))
    expect(await on.tokens(rest[0]!, 'before')).toEqual(['one'])
    expect(on.mesh.failures).toEqual([])
  })

  test('the results of two rescues in two halves are never merged: both sides refuse with an error', async () => {
    const on = await ActorMesh.of(7, { seed: 6 })
    const replicas = replicasOfRegistry(on)
    const spare = on.ids.filter((id) => !replicas.includes(id))
    for (const id of replicas.slice(0, 3)) on.mesh.kill(id)
    const one = [replicas[3]!, spare[0]!]
    const two = [replicas[4]!, spare[1]!]
    on.split(one, two)
    await on.mesh.clock.run(10_000)
    for (const half of [one, two]) expect(await rescue(on, half[0]!)).toMatchObject({ ok: true, done: true })
    await settled(on, 1)
    const keys = new Map(on.live.map(({ id }) => [id, driver(on, id).pointer!.rescues]))
    on.mesh.network.heal()
    await on.mesh.clock.run(30_000)
    for (const { id, events } of on.live) {
      expect(driver(on, id).pointer!.rescues).toEqual(keys.get(id))
      expect(events.some((event) => event.kind === 'warning' && event.code === 'FORKED')).toBe(true)
      expect([...driver(on, id).diverged().keys()].sort()).toEqual([...(one.includes(id) ? two : one)].sort())
    }
    for (const [half, name] of [
      [one, 'one'],
      [two, 'two'],
    ] as const) {
      await on.call(half[0]!, name, 'add', name)
      expect(await on.tokens(half[1]!, name)).toEqual([name])
    }
    // A peer that was away during both follows the first one that it meets, and refuses the others.
    await on.mesh.start(replicas[0]!)
    await on.mesh.until('it is admitted', () => driver(on, replicas[0]!).admitted)
    expect(driver(on, replicas[0]!).diverged().size).toBeGreaterThan(0)
    expect(on.mesh.failures).toEqual([])
  })

  test('if two connected peers begin a rescue at the same moment, one of them gives up', async () => {
    const { on } = await withoutMajority(7)
    const [first, second] = on.live.map(({ id }) => id) as [PeerId, PeerId]
    const results = await on.mesh.await(
      Promise.all([driver(on, second).rescue(true), driver(on, first).rescue(true)]),
    )
    expect(results.filter(({ ok }) => ok)).toHaveLength(1)
    await settled(on, 1)
    expect(on.live.every(({ driver: each }) => each.diverged().size === 0)).toBe(true)
  })
})

describe('mesh rescue', () => {
  const giveUp = (on: ActorMesh, at: PeerId, boot: BootId) =>
    on.mesh.await(driver(on, at).command({ kind: 'acceptLoss', boot, refusal: null }))
  const reported = (on: ActorMesh, name: string): string =>
    on
      .registry()
      .reports.flatMap(({ shards }) => shards)
      .filter(({ shard }) => shard === on.entry(name)!.key)
      .map(({ detail }) => detail)
      .join()

  /** An actor whose host is neither the head nor a replica of the registry, so its loss affects only its journal. */
  async function hosted(seed: number) {
    const on = await ActorMesh.of(7, { seed })
    const kept = replicasOfRegistry(on)
    const host = on.ids.find((id) => !kept.includes(id))!
    await on.place('a', host, 'before')
    const boot = on.boot(host)
    const replicas = on.replicas('a').filter((id) => id !== host)
    const at = on.ids.find((id) => id !== host && !replicas.includes(id))!
    return { on, host, boot, replicas, at }
  }

  test('is refused if the boot is alive, is being recovered, or was recovered', async () => {
    const { on, host, boot, at } = await hosted(8)
    expect(await giveUp(on, at, boot)).toMatchObject({ ok: false, why: 'recoverable' })
    on.mesh.kill(host)
    expect(await giveUp(on, at, boot)).toMatchObject({ ok: false, why: 'recoverable' })
    await on.recovered(boot)
    expect(await giveUp(on, at, boot)).toMatchObject({ ok: false, why: 'recoverable' })
    const nobody = `${host}/0` as BootId
    expect(await giveUp(on, at, nobody)).toMatchObject({ ok: false, why: 'unknown-boot' })
    expect(await on.tokens(at, 'a')).toEqual(['before'])
  })

  test('a new head decides once it knows which peers are there, so the request need not be repeated', async () => {
    const { on, host, boot, replicas } = await hosted(20)
    const { head } = on
    const gone = replicas.find((id) => id !== head)!
    const at = on.others(host, head, gone).at(-1)!
    for (const id of [host, gone]) on.mesh.kill(id)
    await on.mesh.clock.run(5000)
    on.mesh.kill(head)
    await on.mesh.until('there is a new head', () => on.live.some(({ driver: each }) => each.isHead))
    expect(await giveUp(on, at, boot)).toEqual({ ok: true })
    await on.recovered(boot)
  })

  test('uses the copy of the last of three replicas, and says that more may be lost', async () => {
    const { on, host, boot, replicas, at } = await hosted(9)
    const [gone, left] = replicas as [PeerId, PeerId]
    // The remaining replica lacks the last record, although that was acknowledged.
    on.mesh.network.fate = (from, to, message) =>
      message.kind === 'append' && from === host && to === left ? 'lost' : 0
    await on.call(host, 'a', 'add', 'after')
    on.mesh.kill(host)
    on.mesh.kill(gone)
    on.mesh.network.fate = undefined
    await on.mesh.clock.run(10_000)
    expect(on.registry().boots.get(boot)?.status).toBe('live')
    expect(await giveUp(on, at, boot)).toEqual({ ok: true })
    await on.recovered(boot)
    expect(await on.tokens(at, 'a')).toEqual(['before'])
    expect(reported(on, 'a')).toContain('possible loss: 1 of 3 replicas')
    await on.call(at, 'a', 'add', 'new')
    // The longer copies return, and are kept for people. The actor continues from its present state.
    const cut = [...on.registry().cutJournals.keys()][0]!
    await on.mesh.start(host)
    await on.mesh.start(gone)
    await on.mesh.clock.run(30_000)
    for (const id of [host, gone]) {
      expect(on.mesh.disks.get(id)!.durableHardState!.logs[cut]?.retired).toBeUndefined()
      expect(on.mesh.disks.get(id)!.writtenLogs.get(cut)!.length).toBeGreaterThan(
        on.registry().cutJournals.get(cut)!,
      )
    }
    expect(await on.tokens(at, 'a')).toEqual(['before', 'new'])
    on.end()
  })

  test.each([14, 15, 16])(
    '[seal-reply-is-stable]: what a repair had brought to the last replica before it broke off is not left out, seed %i',
    async (seed) => {
      const { on, host, boot, replicas, at } = await hosted(seed)
      const [whole, short] = replicas as [PeerId, PeerId]
      on.mesh.network.fate = (from, to, message) => {
        if (message.kind === 'append' && from === host && to === short) return 'lost'
        return message.kind === 'held' ? 'lost' : 0
      }
      await on.call(host, 'a', 'add', 'after')
      const { key } = on.journals('a').at(-1)!
      const held = (id: PeerId) => on.mesh.disks.get(id)!.writtenLogs.get(key)?.length ?? 0
      expect(held(short)).toBeLessThan(held(whole))
      on.mesh.kill(host)
      await on.mesh.until('the short copy is repaired, and the head does not know', () => {
        return held(short) === held(whole)
      })
      on.mesh.kill(whole)
      await on.mesh.clock.run(15_000)
      on.mesh.network.fate = undefined
      expect(on.registry().boots.get(boot)?.status).not.toBe('dead')
      expect(await giveUp(on, at, boot)).toEqual({ ok: true })
      await on.recovered(boot)
      expect(await on.tokens(at, 'a')).toEqual(['before', 'after'])
      expect(reported(on, 'a')).toContain(`what it held beyond record ${held(whole)} is gone`)
      on.end()
    },
  )

  test('without any replica, the actor begins again, and the report says so', async () => {
    const { on, host, boot, replicas, at } = await hosted(10)
    for (const id of [host, ...replicas]) on.mesh.kill(id)
    await on.mesh.until('the registry goes on', () => on.live.some(({ driver: each }) => each.isHead))
    await on.mesh.clock.run(10_000)
    expect(await giveUp(on, at, boot)).toEqual({ ok: true })
    await on.recovered(boot)
    expect(reported(on, 'a')).toContain('empty; possible loss: 0 of 3 replicas')
    expect(await on.tokens(at, 'a')).toEqual([])
    on.end()
  })

  test('a recovered boot whose journals were lost before they were copied can be given up, too', async () => {
    const { on, host, boot, replicas, at } = await hosted(11)
    // Nobody may read the journal, so the actor waits at its new owner, with this journal as its segment.
    on.onRestore = () => false
    const copies = new Set([host, ...replicas])
    on.mesh.kill(host)
    await on.recovered(boot)
    await on.mesh.until('it has an owner', () => on.entry('a')?.owner != null)
    const holder = on.owner('a')
    for (const id of copies) if (id !== holder) on.mesh.kill(id)
    if (copies.has(holder)) on.mesh.kill(holder)
    await on.mesh.clock.run(15_000)
    on.onRestore = () => true
    const waiting = on.live[0]!.id
    expect(await giveUp(on, waiting, boot)).toEqual({ ok: true })
    expect(await on.tokens(waiting, 'a')).toEqual([])
    expect(reported(on, 'a')).toContain('possible loss')
    on.end()
    expect(at).toBeDefined()
  })

  test.each([17, 18])(
    'a boot that was recovered, of whose journal only a shorter copy is left, can be given up too, seed %i',
    async (seed) => {
      const { on, host, boot, replicas, at } = await hosted(seed)
      const [whole, short] = replicas as [PeerId, PeerId]
      on.mesh.network.fate = (from, to, message) =>
        message.kind === 'append' && from === host && to === short ? 'lost' : 0
      await on.call(host, 'a', 'add', 'after')
      on.mesh.kill(short)
      on.mesh.network.fate = undefined
      // It returns, and is recovered from its own disk and the only other copy. Both are then lost.
      on.mesh.kill(host)
      on.onRestore = () => false
      await on.mesh.start(host)
      await on.recovered(boot)
      for (const id of [host, whole]) on.mesh.kill(id)
      await on.mesh.start(short)
      await on.mesh.clock.run(15_000)
      on.onRestore = () => true
      const waiting = code(on.mesh.await(on.send(at, 'a', 'all', [], 5000)))
      expect(await waiting).toBe('ACTOR_UNAVAILABLE')
      expect(await giveUp(on, at, boot)).toEqual({ ok: true })
      expect(await on.tokens(at, 'a')).toEqual(['before'])
      expect(reported(on, 'a')).toContain('possible loss: 1 of 3 replicas')
      on.end()
    },
  )

  test('a head knows about missing replicas even after it has begun a new term', async () => {
    const { on, host, boot, replicas, at } = await hosted(19)
    const { head } = on
    const gone = replicas.find((id) => id !== head && replicasOfRegistry(on).includes(id))!
    for (const id of [host, gone]) on.mesh.kill(id)
    const waits = () => driver(on, head).recoveries().get(boot)?.lacksReplicas === true
    await on.mesh.until('replicas are missing', waits)
    const { term } = driver(on, head).pointer!
    // One of them keeps the registry, and another peer replaces it in the next term.
    await on.mesh.until('its next term begins', () => driver(on, head).pointer!.term > term)
    await on.mesh.until('it is head of that', () => driver(on, head).isHead)
    await on.mesh.until('it recovers again', () => driver(on, head).recoveries().has(boot))
    expect(driver(on, head).recoveries().get(boot)!.lacksReplicas).toBe(true)
    expect(await giveUp(on, at, boot)).toEqual({ ok: true })
    await on.recovered(boot)
    expect(await on.tokens(at, 'a')).toEqual(['before'])
    on.end()
  })

  test('[command-applies-once]: a peer that was cut off does not repeat the acceptance of a loss', async () => {
    const { on, host, boot, replicas } = await hosted(13)
    const [gone, left] = replicas as [PeerId, PeerId]
    const at = on.others(on.head, host, gone, left).at(-1)!
    const own = on.boot(at)
    on.onRestore = () => false
    for (const id of [host, gone]) on.mesh.kill(id)
    await on.mesh.clock.run(10_000)
    on.mesh.network.fate = (_from, to, { kind }) =>
      to === at && (kind === 'done' || kind === 'records') ? 'lost' : 0
    const accepted = code(recoverBoot(driver(on, at), boot, true))
    await on.mesh.until('the loss is accepted', () => on.registry().boots.get(boot)?.lossAccepted === true)
    on.split([at], on.others(at))
    on.mesh.network.fate = undefined
    await on.recovered(boot)
    // Only the last replica has data of the actor, and it is away for a moment.
    on.mesh.kill(left)
    await on.recovered(own)
    on.mesh.network.heal()
    await on.mesh.clock.run(40_000)
    await on.mesh.start(left)
    on.onRestore = () => true
    expect(await on.tokens(on.head, 'a')).toEqual(['before'])
    expect(await on.mesh.await(accepted)).toBe('MESH_UNAVAILABLE')
    on.end()
  })
})
