import { describe, expect, test } from 'vitest'
import { type ActorKey, actorKey, type BootId, bootId, logKey, peerId, peerOfBoot, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { namesIn, sizeOf } from './actor-table.ts'
import { isOnDisks, wholeKeepers } from './archived.ts'
import {
  calledEpoch,
  forgetName,
  isReplaced,
  lastOf,
  livingIncarnation,
  MAX_FORGOTTEN_NAMES,
  nextLife,
} from './life-numbers.ts'
import { livingMember, MAX_KNOWN, viewOf } from './shards.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Births, Command, ShardMember } from './types.ts'

const [a, b] = [bootId(peerId('a'), '1'), bootId(peerId('b'), '1')]
const [x, y] = [actorKey('T', 'x'), actorKey('T', 'y')]
const options = { maxRestarts: -1, class: { keepers: 3 }, labels: {} } as const
const keepersOf = (peers: string) => [...peers].map((peer) => ({ peer: peerId(peer), store: storeId(peer) }))
const journalOf = (boot: BootId) => logKey(`of ${boot}`)
const journal = journalOf(a)

/** Two hosts with a journal each. All names have one shard. */
function stage(home: BootId | null = a) {
  const table = emptyRegistry(logKey('mesh'), 1)
  let n = 0
  const apply = (command: Command, boot = a) => applyValidated(table, { boot, n: ++n, floor: n, command })
  for (const boot of [a, b]) {
    const peer = peerOfBoot(boot)
    const able = { addresses: [], labels: {}, types: ['T'], canHost: true, canKeep: true }
    apply(
      { kind: 'admit', entry: { peer, name: peer, store: storeId(peer), boot, ...able }, previous: [] },
      boot,
    )
    apply(
      { kind: 'open', journal: journalOf(boot), boot, class: options.class, keepers: keepersOf('abc') },
      boot,
    )
  }
  apply({ kind: 'shard', actor: x, options, home })
  const key = table.actors.shardOf(x)
  const group = (actor = key) => table.actors.groupOf(actor)!
  const release = (actor: ActorKey, to: BootId | null) => {
    const boot = group(actor).home!
    const actors = [{ actor, epoch: group(actor).epoch, home: to, keepsSources: true as const }]
    apply({ kind: 'released', boot, journal: journalOf(boot), length: 1, actors }, boot)
  }
  const move = (actor: ActorKey, to: BootId) => {
    apply({ kind: 'move', actor, epoch: group(actor).epoch, to: peerOfBoot(to) })
    release(actor, to)
  }
  const detach = (actor: ActorKey, seen: Partial<ShardMember> = {}) => {
    const { epoch } = group()
    const asOf = table.forgotten.next.incarnation
    apply({ kind: 'detach', actors: [{ actor, incarnation: 1, epoch, shardEpoch: epoch, asOf, ...seen }] })
    return table.actors.has(actor)
  }
  const attach = (actor: ActorKey, boot: BootId, epoch = group(actor).epoch) => {
    apply({ kind: 'attach', journal: journalOf(boot), actors: [{ actor, epoch }] }, boot)
    return !table.actors.has(actor)
  }
  const remove = (actor: ActorKey) => {
    detach(actor)
    apply({ kind: 'delete', actor, incarnation: group(actor).incarnation })
    if (table.actors.has(actor)) release(actor, null)
  }
  const count = (births: Births, ...names: ActorKey[]) => {
    const known = names.map((actor) => ({ actor, incarnation: 1 }))
    apply({ kind: 'counted', actors: [{ actor: key, births, known }] })
    return sizeOf(group())
  }
  /** Deletes so many actors without a shard that all earlier names could be forgotten. */
  const flood = () => {
    for (let n = 0; n <= MAX_FORGOTTEN_NAMES; n++)
      forgetName(table, { ...group(), key: actorKey('U', `${n}`) })
  }
  return { table, key, apply, group, move, detach, attach, remove, count, flood }
}

describe('members', () => {
  test('shards S1: a detached actor keeps its home, epoch and sources, and no longer follows its shard', () => {
    const { key, apply, group, move, detach } = stage()
    move(key, b)
    apply({ kind: 'shard', actor: y, options, home: a }) // it exists already
    const { epoch, sources } = group()
    detach(x)
    move(key, a)
    detach(x)
    expect(group(x)).toMatchObject({ key: x, home: b, epoch, sources })
    expect(group(y)).toMatchObject({ key, home: a })
  })

  test('shards S2: only the present home can say that a name is free', () => {
    const { key, apply, group, move } = stage()
    move(key, b)
    const create = {
      kind: 'create',
      again: true,
      actor: y,
      options,
      init: new Uint8Array(),
      home: a,
    } as const
    for (const refused of [
      apply(create, b),
      apply({ ...create, shardEpoch: 1 }, b),
      apply({ ...create, shardEpoch: 2 }, a),
    ])
      expect(refused).toMatchObject({ why: 'in-shard' })
    apply({ ...create, shardEpoch: 2 }, b)
    expect(group(y)).toMatchObject({ key: y, home: b, epoch: 2 })
  })

  test('shards S2: a member is not detached on a word from before a move, or before its deletion', () => {
    const { key, apply, group, move, detach, remove, flood } = stage()
    move(key, b)
    expect(detach(x, { shardEpoch: 1 })).toBe(false)
    remove(x)
    expect(detach(x, { asOf: 1 })).toBe(false)
    apply({ kind: 'buried', actors: [{ actor: x, incarnation: 1, epoch: group().epoch }] })
    flood()
    expect([detach(x, { asOf: 1 }), detach(y)]).toEqual([false, true])
  })

  test('shards S3: a deleted name is remembered until the log of its shard has that very deletion', () => {
    const { table, key, apply, group, move, remove, flood } = stage()
    const bury = (incarnation: number, epoch: number) =>
      apply({ kind: 'buried', actors: [{ actor: x, incarnation, epoch }] })
    remove(x)
    bury(2, 1)
    apply({ kind: 'move', actor: key, epoch: 1, to: peerId('b') })
    bury(1, 1)
    move(key, b)
    bury(1, 1)
    expect(decodeRegistry(encodeRegistry(table)).forgotten).toEqual(table.forgotten)
    flood()
    const record = { incarnation: 1, epoch: 1 }
    expect([x, y].map((name) => livingMember(table, group(), name, record)?.key)).toEqual([undefined, y])
    bury(1, group().epoch)
    flood()
    expect(table.forgotten.names.has(x)).toBe(false)
  })

  test('shards S4: an actor returns only at the home of its shard, through a journal that is open', () => {
    const { key, apply, group, move, detach, attach } = stage()
    for (const name of [x, y]) detach(name)
    move(key, b)
    expect([attach(x, a), attach(x, b)]).toEqual([false, false])
    for (const name of [x, y]) move(name, b)
    expect([attach(x, b, 1), attach(x, b)]).toEqual([false, true])
    apply({ kind: 'close', journal: journalOf(b), length: 5 }, b)
    expect(attach(y, b)).toBe(false)
    expect(group(x).sources[0]).toMatchObject({ journal: journalOf(b), length: 5 })
  })

  test('guarantees R6: an actor does not return to an epoch that it has left, nor while it stops', () => {
    const { apply, move, detach, attach } = stage()
    for (const name of [x, y]) detach(name)
    move(x, a)
    apply({ kind: 'stop', actor: y, incarnation: 1 })
    expect([attach(x, a), attach(y, a)]).toEqual([false, false])
  })
})

describe('life numbers', () => {
  test('a call means the life of its moment, whatever other names are deleted', () => {
    const { table, group, detach, remove } = stage()
    const early = livingIncarnation(table, x)
    remove(y)
    const late = livingIncarnation(table, x)
    const replaced = (name: ActorKey) => [early, late].map((meant) => isReplaced(table, name, meant))
    expect([replaced(x), replaced(y)]).toEqual([
      [false, false],
      [true, false],
    ])
    detach(x)
    expect(lastOf(group(x))).toBe(late)
    remove(x)
    expect(replaced(x)).toEqual([true, true])
    expect(nextLife(table, x).incarnation).toBeGreaterThan(late)
  })

  test('apply A7: a second life is called by the epoch of its shard, whose next epoch is above its own', () => {
    const { table, key, group, move, detach, remove } = stage()
    remove(x)
    const life = nextLife(table, x)
    detach(x, life)
    expect([group(x).epoch > 1, calledEpoch(group(x))]).toEqual([true, 1])
    move(key, b)
    expect(viewOf(table, y)!.epoch).toBeGreaterThan(life.epoch)
  })

  test('only a shard without a home is dissolved, and its successor has a higher epoch', () => {
    const { table, key, apply, group } = stage(null)
    apply({ kind: 'dissolve', actor: key, epoch: 1 })
    expect(table.actors.size).toBe(0)
    apply({ kind: 'shard', actor: x, options, home: a })
    apply({ kind: 'dissolve', actor: key, epoch: group().epoch })
    expect(group().epoch).toBeGreaterThan(1)
  })
})

describe('the census', () => {
  test('each birth counts once, however often and late it is told', () => {
    const { key, apply, move, count } = stage()
    expect([count([1, 5]), count([1, 5]), count([1, 3])]).toEqual([5, 5, 5])
    move(key, b)
    expect([count([2, 1]), count([1, 7])]).toEqual([6, 8])
    apply({ kind: 'trim', journal, boot: b, actors: [{ actor: key, epoch: 2, upTo: 1 }] }, b)
    expect([count([2, 2]), count([1, 7])]).toEqual([9, 9])
  })

  test('it names a few members, and none that has left', () => {
    const { key, group, detach, attach, remove, count } = stage()
    const others = Array.from({ length: 18 }, (_, n) => actorKey('T', `${n}`))
    detach(x)
    remove(y)
    expect(count([1, 20], x, y, ...others)).toBe(18)
    expect(namesIn(group())).toEqual([...others.slice(0, MAX_KNOWN), key])
    attach(x, a)
    expect(sizeOf(group())).toBe(19)
  })
})

test('archived Z1: a store keeps an archive once it has all of it, and none is dropped before all wanted ones have', () => {
  const { table, apply } = stage()
  const entry = () => table.journals.get(journal)!
  const stored = (store: string) => {
    apply({ kind: 'stored', journal, store: storeId(store) })
    const sets = [entry().keepers, wholeKeepers(entry())]
    return [
      ...sets.map((keepers) =>
        keepers
          .map(({ peer }) => peer)
          .sort()
          .join(''),
      ),
      isOnDisks(entry()),
    ]
  }
  apply({ kind: 'archive', journal, bytes: 9 })
  expect(entry().archive).toBeUndefined()
  apply({ kind: 'close', journal, length: 5 })
  apply({ kind: 'archive', journal, bytes: 9 })
  expect([...'aad'].map(stored).at(-1)).toEqual(['abc', 'a', false])
  expect(stored('b')).toEqual(['abc', 'ab', true])
  for (const peers of ['ade', '']) apply({ kind: 'rekeep', journal, keepers: keepersOf(peers) })
  expect(stored('d')).toEqual(['abcd', 'abd', true])
  expect(stored('e')).toEqual(['ade', 'ade', true])
  // A former keeper may have deleted its copy.
  apply({ kind: 'rekeep', journal, keepers: keepersOf('abd') })
  expect(stored('a')).toEqual(['ade', 'ade', true])
})
