import { describe, expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId, storeId } from '../ids.ts'
import type { JournalClass } from '../log-types.ts'
import type { PlacementDemands } from '../placement/occupancy.ts'
import type { Resources } from '../resources.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { PLAIN, withClasses } from '../test-support/classes.ts'
import { isNeeded } from './apply.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry, type RegistryTable } from './state.ts'
import type { Command, CommandResult } from './types.ts'

const plain: JournalClass = { replicas: 3 }
const key = actorKey('Counter', 'a')

/** A mesh of peers `a`, `b`, … with one admitted boot each, and a way to apply commands as any boot. */
class Table {
  readonly table: RegistryTable = emptyRegistry(logKey('log-0'))
  classes = withClasses({ Counter: {} })
  #n = 1

  apply(boot: string, command: Command): CommandResult {
    const n = this.#n++
    return applyValidated(this.table, { boot: this.boot(boot), n, lowWaterMark: n, command })
  }
  boot = (text: string) => bootId(peerId(text.slice(0, 1)), text.slice(1) || '1')
  admit(
    boot: string,
    store = boot.slice(0, 1),
    previous: string[] = [],
    resources?: Resources,
  ): CommandResult {
    const peer = peerId(boot.slice(0, 1))
    const entry = {
      peer,
      name: peer,
      store: storeId(store),
      boot: this.boot(boot),
      addresses: [],
      labels: {},
      ...this.classes,
      ...(resources && { resources }),
      canHost: true,
      canKeep: true,
    }
    return this.apply(boot, { kind: 'admit', entry, previous: previous.map(this.boot) })
  }
  leaving(boot: string): CommandResult {
    return this.apply(boot, { kind: 'leaving', peer: peerId(boot.slice(0, 1)), boot: this.boot(boot) })
  }
  left(boot: string): CommandResult {
    return this.apply(boot, { kind: 'left', peer: peerId(boot.slice(0, 1)), boot: this.boot(boot) })
  }
  open(boot: string, journal: string): CommandResult {
    const replicas = ['a', 'b', 'c'].map((peer) => ({ peer: peerId(peer), store: storeId(peer) }))
    return this.apply(boot, {
      kind: 'open',
      journal: logKey(journal),
      boot: this.boot(boot),
      class: plain,
      replicas,
    })
  }
  create(owner: string | null, actor = key): CommandResult {
    return this.apply('a', { kind: 'shard', actor, owner: owner === null ? null : this.boot(owner) })
  }
  recover(boot: string, journals: Record<string, number>, owner?: string): CommandResult {
    return this.apply('a', {
      kind: 'recover',
      boot: this.boot(boot),
      journals: Object.fromEntries(
        Object.entries(journals).map(([log, length]) => [log, { length, hash: 'h' }]),
      ),
      cause: 'its peer is dead',
      at: 0,
      owners: owner === undefined ? {} : { [key]: this.boot(owner) },
    })
  }
  trim(boot: string, journal: string, epoch: number, upTo = epoch): CommandResult {
    return this.apply(boot, {
      kind: 'trim',
      journal: logKey(journal),
      boot: this.boot(boot),
      shards: [{ shard: key, epoch, upTo }],
    })
  }
  get shard() {
    return this.table.shards.get(key)!
  }
  segments(): string[] {
    return this.shard.segments.map(({ journal, length, epoch }) => `${journal}<${length}@${epoch}`)
  }
}

function mesh(): Table {
  const table = new Table()
  for (const peer of ['a', 'b', 'c']) expect(table.admit(peer).ok).toBe(true)
  return table
}

describe('the end of an assignment [seal-or-hand-over], [new-owner-new-epoch]', () => {
  test('recover gives a new epoch, the sealed journals as segments, and an owner', () => {
    const table = mesh()
    table.open('b', 'J')
    table.create('b')
    expect(table.shard).toMatchObject({ epoch: 1, owner: table.boot('b') })
    expect(table.recover('b', { J: 7 }, 'c').ok).toBe(true)
    expect(table.shard).toMatchObject({ epoch: 2, owner: table.boot('c'), restarts: 1 })
    expect(table.segments()).toEqual(['J<7@1'])
    expect(table.table.reports[0]?.shards).toEqual([
      { shard: key, count: 1, outcome: 'recovered', detail: expect.stringContaining('J') },
    ])
  })

  test('a shard with an owner is not assigned another one', () => {
    const table = mesh()
    table.create('b')
    table.apply('a', { kind: 'assign', shards: [{ shard: key, epoch: 1, owner: table.boot('c') }] })
    expect(table.shard.owner).toBe(table.boot('b'))
  })

  test('an assignment made for an older epoch does nothing', () => {
    const table = mesh()
    table.open('b', 'J')
    table.create('b')
    table.recover('b', { J: 1 })
    expect(table.shard.owner).toBeNull()
    table.apply('a', { kind: 'assign', shards: [{ shard: key, epoch: 1, owner: table.boot('c') }] })
    expect(table.shard.owner).toBeNull()
    table.apply('a', { kind: 'assign', shards: [{ shard: key, epoch: 2, owner: table.boot('c') }] })
    expect(table.shard).toMatchObject({ owner: table.boot('c'), epoch: 2 })
  })

  test('a hand-over counts only from the owner, in its journal, under its epoch', () => {
    const table = mesh()
    table.open('b', 'J')
    table.open('c', 'K')
    table.create('b')
    table.apply('a', { kind: 'move', shard: key, epoch: 1, to: peerId('c') })
    const handOver = (boot: string, journal: string, epoch: number) =>
      table.apply(boot, {
        kind: 'handedOver',
        boot: table.boot(boot),
        journal: logKey(journal),
        length: 4,
        shards: [{ shard: key, epoch, owner: table.boot('c') }],
      })
    handOver('c', 'K', 1)
    handOver('b', 'J', 9)
    expect(handOver('b', 'K', 1).ok).toBe(false)
    expect(table.shard.owner).toBe(table.boot('b'))
    handOver('b', 'J', 1)
    expect(table.shard).toMatchObject({ owner: table.boot('c'), epoch: 2, status: { kind: 'running' } })
    expect(table.segments()).toEqual(['J<4@1'])
  })

  test('a recovered boot is no owner for its own shards', () => {
    const table = new Table()
    for (const boot of ['a', 'b']) table.admit(boot)
    table.create('b')
    table.recover('b', {}, 'b')
    expect(table.table.shards.get(key)).toMatchObject({ owner: null, status: { kind: 'running' } })
    expect(table.table.reports.at(-1)?.shards).toMatchObject([{ shard: key, outcome: 'waiting' }])
  })
})

describe('recover names exactly the open journals of the boot [recover-names-all-journals]', () => {
  test('one journal missing, or one too many, is rejected', () => {
    const table = mesh()
    table.open('b', 'J')
    table.open('b', 'K')
    expect(table.recover('b', { J: 1 })).toMatchObject({ ok: false, why: 'journals-changed' })
    expect(table.recover('b', { J: 1, K: 1, L: 1 })).toMatchObject({ ok: false, why: 'journals-changed' })
    expect(table.recover('b', { J: 1, K: 1 }).ok).toBe(true)
  })

  test('afterwards nothing of that boot is accepted', () => {
    const table = mesh()
    table.recover('b', {})
    expect(table.open('b', 'J')).toMatchObject({ ok: false, why: 'boot-dead' })
    expect(table.admit('b', 'b', ['b'])).toMatchObject({ ok: false, why: 'boot-dead' })
    table.create('b')
    expect(table.shard.owner).toBeNull()
  })
})

describe('journals are retired only when nothing may be read from them [retire-only-unneeded]', () => {
  test('an open journal, and a segment, are needed; after the trim they are not', () => {
    const table = mesh()
    table.open('b', 'J')
    table.create('b')
    expect(table.apply('a', { kind: 'retire', journals: [logKey('J')] })).toMatchObject({
      ok: false,
      why: 'journal-in-use',
    })
    table.recover('b', { J: 5 }, 'c')
    expect(table.apply('a', { kind: 'retire', journals: [logKey('J')] })).toMatchObject({
      ok: false,
      why: 'journal-in-use',
    })
    table.open('c', 'K')
    table.trim('b', 'J', 2)
    table.trim('c', 'J', 2, 0)
    table.trim('c', 'J', 1)
    expect(table.segments()).toEqual(['J<5@1'])
    table.trim('c', 'J', 2)
    expect(table.segments()).toEqual([])
    expect([...table.table.journals.values()].filter((each) => isNeeded(table.table, each))).toMatchObject([
      { key: 'K' },
    ])
    expect(table.apply('a', { kind: 'retire', journals: [logKey('J')] }).ok).toBe(true)
  })

  test('older segments of a shard outlive its move, and no trim comes between', () => {
    const table = mesh()
    table.open('b', 'J')
    table.create('b')
    table.recover('b', { J: 5 }, 'c')
    table.open('c', 'K')
    const handOver = () =>
      table.apply('c', {
        kind: 'handedOver',
        boot: table.boot('c'),
        journal: logKey('K'),
        length: 3,
        shards: [{ shard: key, epoch: table.shard.epoch, owner: null }],
      })
    const move = () =>
      table.apply('a', { kind: 'move', shard: key, epoch: table.shard.epoch, to: peerId('a') })
    move()
    // The copy that this tells of may lie beyond what the hand-over names.
    table.trim('c', 'J', 2)
    expect(table.segments()).toEqual(['J<5@1'])
    handOver()
    expect(table.segments()).toEqual(['K<3@2', 'J<5@1'])
    const shards = [{ shard: key, epoch: 3, owner: table.boot('c') }]
    table.apply('a', { kind: 'assign', shards })
    move()
    handOver()
    expect(table.segments()).toEqual(['K<3@3', 'K<3@2', 'J<5@1'])
  })

  test('a closed journal stays a segment of those that have not written in a newer one', () => {
    const table = mesh()
    table.open('b', 'J')
    table.create('b')
    table.open('b', 'K')
    table.apply('b', { kind: 'close', journal: logKey('J'), length: 9 })
    expect(table.segments()).toEqual(['J<9@1'])
    table.recover('b', { K: 2 }, 'c')
    expect(table.segments()).toEqual(['K<2@1', 'J<9@1'])
  })

  test('a recovery does not bring back a closed journal that was trimmed', () => {
    const table = mesh()
    table.open('b', 'J')
    table.create('b')
    table.open('b', 'K')
    table.apply('b', { kind: 'close', journal: logKey('J'), length: 9 })
    table.trim('b', 'J', 1)
    expect(table.segments()).toEqual([])
    table.recover('b', { K: 2 }, 'c')
    expect(table.segments()).toEqual(['K<2@1'])
  })
})

describe('who is who', () => {
  test('a restart with its disk supersedes the old boot; a copy of the disk is foreign', () => {
    const table = mesh()
    expect(table.admit('b2', 'b', ['b'])).toEqual({ ok: true })
    expect(table.table.boots.get(table.boot('b'))?.status).toBe('superseded')
    expect(table.admit('b3', 'b', ['b'])).toMatchObject({ ok: false, why: 'store-foreign' })
    expect(table.admit('b3', 'c', ['b'])).toMatchObject({ ok: false, why: 'store-foreign' })
    expect(table.admit('b3', 'wiped', [])).toEqual({ ok: true })
  })

  test('an older state of a disk is foreign after another disk had its place; its newest state is not', () => {
    const table = mesh()
    expect(table.admit('b2', 'b', ['b'])).toEqual({ ok: true })
    expect(table.admit('b3', 'wiped', [])).toEqual({ ok: true })
    expect(table.admit('b4', 'b', ['b'])).toMatchObject({ ok: false, why: 'store-foreign' })
    expect(table.admit('b5', 'b', ['b2'])).toEqual({ ok: true })
  })

  test('a disk that left says nothing any more, and may come back, whatever boots it had before', () => {
    const table = mesh()
    expect(table.admit('b2', 'b', ['b'])).toEqual({ ok: true })
    table.recover('b', {})
    expect(table.leaving('b2').ok).toBe(true)
    expect(table.left('b2').ok).toBe(true)
    expect(table.admit('b3', 'another', [])).toEqual({ ok: true })
    expect(table.admit('b4', 'b', ['b2'])).toEqual({ ok: true })
  })
})

describe('who leaves [commit-before-departure]', () => {
  test('leaveUnannounced: nobody leaves who may still be made an owner, and a replica keeps its entry', () => {
    const table = mesh()
    expect(table.left('c')).toMatchObject({ why: 'not-leaving' })
    table.open('b', 'J')
    table.leaving('c')
    expect([table.left('c'), table.table.peers.size]).toEqual([{ ok: true }, 3])
    table.recover('b', { J: 0 })
    table.apply('a', { kind: 'retire', journals: [logKey('J')] })
    table.apply('a', { kind: 'left', peer: peerId('c'), boot: table.boot('c') })
    expect(table.table.peers.size).toBe(2)
  })
})

describe('commands are applied once [command-applies-once]', () => {
  test('the same number gives the first result; below the low-water mark it is refused', () => {
    const table = mesh()
    const boot = table.boot('a')
    table.create(null)
    const command: Command = { kind: 'occupy', shard: key, epoch: 1, by: 'nothing' }
    const drop = (n: number, lowWaterMark: number) =>
      applyValidated(table.table, { boot, n, lowWaterMark, command })
    expect(drop(100, 100)).toEqual({ ok: true })
    expect(drop(100, 100)).toEqual({ ok: true })
    expect(drop(101, 101)).toMatchObject({ why: 'stale-epoch' })
    expect(drop(100, 100)).toMatchObject({ why: 'expired' })
  })

  test('what a dead boot asks for again is not done again, although its numbers are forgotten', () => {
    const table = mesh()
    const command: Command = { kind: 'shard', actor: key, owner: null }
    const create = () =>
      applyValidated(table.table, { boot: table.boot('b'), n: 100, lowWaterMark: 100, command })
    expect(create()).toEqual({ ok: true })
    table.recover('b', {})
    table.apply('a', { kind: 'occupy', shard: key, epoch: 1, by: 'nothing' })
    expect(create()).toMatchObject({ why: 'boot-dead' })
    expect(table.shard).toBeUndefined()
    expect(table.table.issued.has(table.boot('b'))).toBe(false)
  })

  test('openAfterRecovery: a boot that was superseded opens no journal', () => {
    const table = mesh()
    expect(table.admit('b2', 'b', ['b'])).toEqual({ ok: true })
    expect(table.open('b', 'J')).toMatchObject({ why: 'boot-dead' })
    expect(table.open('b2', 'J')).toEqual({ ok: true })
  })

  test('what left finds its boot dead when it asks again, and is forgotten in the end', () => {
    const table = mesh()
    for (let n = 0; n < 1000; n++) {
      const boot = `d${n}`
      expect(table.admit(boot, `d${n}`)).toEqual({ ok: true })
      expect(table.leaving(boot)).toEqual({ ok: true })
      const command: Command = { kind: 'left', peer: peerId('d'), boot: table.boot(boot) }
      const left = () =>
        applyValidated(table.table, { boot: table.boot(boot), n: 10_000, lowWaterMark: 10_000, command })
      expect(left()).toEqual({ ok: true })
      expect(left()).toMatchObject({ why: 'boot-dead' })
    }
    expect(table.table.boots.size).toBeLessThan(300)
    expect(table.table.issued.size).toBeLessThan(300)
  })
})

test('a snapshot holds everything', () => {
  const table = mesh()
  table.open('b', 'J')
  table.create('b')
  table.recover('b', { J: 5 }, 'c')
  expect(decodeRegistry(structuredClone(encodeRegistry(table.table)))).toEqual(table.table)
})

describe('[registry-checks-placement] an owner has room', () => {
  const [first, second] = [actorKey('First', 'x'), actorKey('Second', 'x')]
  const town = (ofFirst: PlacementDemands, ofSecond = ofFirst) => {
    const table = new Table()
    table.classes = withClasses({
      First: { options: { ...PLAIN, placement: ofFirst } },
      Second: { options: { ...PLAIN, placement: ofSecond } },
    })
    for (const boot of ['a', 'b']) table.admit(boot, boot, [], { slots: 1 })
    return table
  }
  const owners = ({ table }: Table) => [first, second].map((key) => table.shards.get(key)?.owner ?? null)

  test('for resources: whatever the head decided, the second one waits, and is given what the first one frees', () => {
    const table = town({ resources: { slots: 0.7 } })
    for (const shard of [first, second]) table.create('a', shard)
    expect(owners(table)).toEqual([table.boot('a'), null])
    const assign = () =>
      table.apply('a', { kind: 'assign', shards: [{ shard: second, epoch: 1, owner: table.boot('a') }] })
    assign()
    expect(owners(table)[1]).toBe(null)
    table.apply('a', { kind: 'occupy', shard: first, epoch: 1, by: 'tombstone' })
    assign()
    expect(owners(table)[1]).toBe(table.boot('a'))
  })

  test('at the end of a move, too, where its own place at its owner counts no more', () => {
    const table = town({ resources: { slots: 1 } })
    table.open('a', 'J')
    table.create('a', first)
    table.create('b', second)
    const handOver = (epoch: number, owner: string) => {
      table.apply('a', { kind: 'move', shard: first, epoch, to: peerId(owner) })
      const shards = [{ shard: first, epoch, owner: table.boot(owner) }]
      table.apply('a', { kind: 'handedOver', boot: table.boot('a'), journal: logKey('J'), length: 1, shards })
    }
    handOver(1, 'a')
    expect(owners(table)).toEqual([table.boot('a'), table.boot('b')])
    handOver(2, 'b')
    expect(owners(table)).toEqual([null, table.boot('b')])
  })

  test('after a recovery', () => {
    const table = town({ resources: { slots: 1 } })
    for (const [shard, owner] of [
      [first, 'a'],
      [second, 'b'],
    ] as const)
      table.create(owner, shard)
    table.apply('b', {
      kind: 'recover',
      boot: table.boot('a'),
      journals: {},
      cause: 'its peer is dead',
      at: 0,
      owners: { [first]: table.boot('b') },
    })
    expect(owners(table)).toEqual([null, table.boot('b')])
    expect(table.table.reports[0]?.shards).toMatchObject([{ shard: first, outcome: 'waiting' }])
  })
})
