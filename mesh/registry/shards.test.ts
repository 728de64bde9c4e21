import { describe, expect, test } from 'vitest'
import type { Capability } from '../capabilities.ts'
import { actorKey, type BootId, bootId, logKey, peerId, peerOfBoot, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { PLAIN, withClasses } from '../test-support/classes.ts'
import { isOnDisks, wholeReplicas } from './cold-segments.ts'
import { MAX_ENDED_SENDERS } from './ended-senders.ts'
import { sizeOf } from './shard-table.ts'
import { decodeRegistry, emptyRegistry, encodeRegistry } from './state.ts'
import type { Command, Notice, ShardTally } from './types.ts'

const [a, b, c] = [bootId(peerId('a'), '1'), bootId(peerId('b'), '1'), bootId(peerId('c'), '1')]
const [x, y] = [actorKey('T', 'x'), actorKey('T', 'y')]
const replicasOf = (peers: string) => [...peers].map((peer) => ({ peer: peerId(peer), store: storeId(peer) }))
const journalOf = (boot: BootId) => logKey(`of ${boot}`)
const journal = journalOf(a)
const HUGE = Number.MAX_SAFE_INTEGER

type Class = Partial<Capability>
const HASHED: Class = { layout: 'hashed' }
const WITH_GPU: Class = { options: { ...PLAIN, placement: { resources: { gpu: 1 } } } }

/** Two hosts of the type T, with a journal and a GPU each. A hashed type has one shard. */
function stage(first = HASHED) {
  const table = emptyRegistry(logKey('mesh'), 1)
  let n = 0
  const apply = (command: Command, boot = a) => {
    const result = applyValidated(table, { boot, n: ++n, lowWaterMark: n, command })
    const restored = decodeRegistry(structuredClone(encodeRegistry(table)))
    expect(encodeRegistry(restored)).toEqual(encodeRegistry(table))
    return result.ok ? 'ok' : result.why
  }
  const admit = (boot: BootId, T: Class, canHost = true) => {
    const peer = peerOfBoot(boot)
    const able = {
      addresses: [],
      labels: {},
      ...withClasses({ T }),
      resources: { gpu: 1 },
      canHost,
      canKeep: true,
    }
    const entry = { peer, name: peer, store: storeId(peer), boot, ...able }
    return apply({ kind: 'admit', entry, previous: [] }, boot)
  }
  for (const boot of [a, b]) {
    admit(boot, first)
    apply(
      { kind: 'open', journal: journalOf(boot), boot, class: PLAIN.class, replicas: replicasOf('abc') },
      boot,
    )
  }
  const use = (owner: BootId | null = a, actor = x) => apply({ kind: 'shard', actor, owner })
  const shard = (actor = x) => table.shards.of(actor)!
  const now = () => ({ shard: shard().key, epoch: shard().epoch })
  const move = (owner: BootId) => {
    const boot = shard().owner!
    apply({ kind: 'move', ...now() })
    apply(
      { kind: 'handedOver', boot, journal: journalOf(boot), length: 1, shards: [{ ...now(), owner }] },
      boot,
    )
  }
  const crashB = () => {
    const journals = { [journalOf(b)]: { length: 1, hash: '' } }
    apply({ kind: 'recover', boot: b, journals, cause: '', at: 0, owners: { [shard().key]: a } })
  }
  return { table, apply, admit, use, shard, now, move, crashB }
}

describe('shard', () => {
  test.each([
    ['hashed', 'T', 'x', 'ok', ['T shard 0']],
    ['dedicated', 'T', 'x', 'ok', ['T/x']],
    ['dedicated', 'T', 'T shard 0', 'ok', ['T/T shard 0']],
    ['dedicated', 'T', '__proto__/', 'ok', ['T/__proto__/']],
    ['hashed', 'U', 'x', 'unknown-type', []],
    ['hashed', '__proto__', 'x', 'unknown-type', []],
  ] as const)('%s, for %s/%s: %s', (layout, type, name, result, keys) => {
    const { table, use } = stage({ layout })
    expect([use(a, actorKey(type, name)), [...table.shards.keys()]]).toEqual([result, keys])
  })

  test.each([
    [a, a],
    [c, null],
    [null, null],
  ])('a first use for %s gives the owner %s, and a second one changes nothing', (asked, owner) => {
    const { use, shard } = stage()
    expect([use(asked), use(b, y)]).toEqual(['ok', 'ok'])
    expect(shard()).toMatchObject({ owner, epoch: 1 })
  })
})

test('[workers-spread] a new shard of workers has one busy thread, until its owner reports another number', () => {
  const { table, use, apply, shard } = stage({ ...HASHED, options: { ...PLAIN, isolated: true } })
  const report = (boot: BootId, epoch: number, busyThreads: number): number => {
    apply({ kind: 'busy', boot, shards: [{ shard: shard().key, epoch, busyThreads }] }, boot)
    return table.shards.at(a).busyThreads
  }
  use(a)
  expect([report(b, 1, 5), report(a, 2, 5), report(a, 1, 5), report(a, 1, 0)]).toEqual([1, 1, 5, 0])
  expect(table.shards.types.get('T')?.shards).toBe(32)
})

describe('occupy', () => {
  test.each([
    ['from another boot', WITH_GPU, a, b, {}],
    ['of an earlier epoch', WITH_GPU, a, a, { epoch: 0 }],
    ['of a huge epoch', WITH_GPU, null, a, { epoch: HUGE }],
    ['of an unused shard', WITH_GPU, a, a, { shard: y }],
    ['of a hashed shard', HASHED, a, a, {}],
    ['of a hashed shard without an owner', HASHED, null, a, {}],
    ['of a name in a hashed shard', HASHED, null, a, { shard: x }],
  ])('%s is refused', (_, type, owner, issuer, change) => {
    const { table, apply, use, shard, now } = stage(type)
    use(owner)
    const before = shard()
    for (const by of ['actor', 'tombstone', 'nothing'] as const)
      expect(apply({ kind: 'occupy', ...now(), ...change, by }, issuer)).toBe('stale-epoch')
    expect([shard(), table.droppedEpoch]).toEqual([before, 0])
  })

  test('a shard without an owner can only be dropped', () => {
    const { table, apply, use, now } = stage(WITH_GPU)
    use(null)
    const results = (['actor', 'tombstone', 'nothing'] as const).map((by) =>
      apply({ kind: 'occupy', ...now(), by }),
    )
    expect([results, table.shards.size]).toEqual([['stale-epoch', 'stale-epoch', 'ok'], 0])
  })

  test('[epoch-never-repeats]: not even after a younger shard was dropped, too', () => {
    const { apply, use, shard, now, move } = stage(WITH_GPU)
    use()
    use(null, y)
    move(a)
    apply({ kind: 'occupy', ...now(), by: 'nothing' })
    apply({ kind: 'occupy', shard: y, epoch: 1, by: 'nothing' })
    use()
    expect(shard()).toMatchObject({ epoch: 3, owner: a, segments: [] })
  })

  test('[vacant-shard-holds-nothing]: it takes its resources back if they are free, and moves otherwise', () => {
    const { table, apply, use, shard, now, move } = stage(WITH_GPU)
    const holds = (by: 'actor' | 'tombstone') => {
      apply({ kind: 'occupy', ...now(), by })
      return table.shards.at(a).used('gpu') > 0
    }
    use()
    expect((['tombstone', 'actor', 'actor', 'tombstone'] as const).map(holds)).toEqual([
      false,
      true,
      true,
      false,
    ])
    use(a, y)
    move(a)
    expect([shard().owner, shard(y).owner, sizeOf(shard())]).toEqual([a, a, 0])
    holds('actor')
    expect(shard()).toMatchObject({ vacancy: 'wanted', status: { kind: 'moving' } })
    move(a)
    expect([shard().owner, shard().vacancy]).toEqual([null, undefined])
  })
})

describe('counted', () => {
  function counting() {
    const staged = stage()
    staged.use()
    const count = (...tally: ShardTally) => {
      staged.apply({ kind: 'counted', shards: [staged.shard().key, y].map((shard) => ({ shard, tally })) })
      return sizeOf(staged.shard())
    }
    return { ...staged, count }
  }

  test('each creation and deletion counts once, however often and late it is told', () => {
    const { apply, now, move, count } = counting()
    expect([count(1, 5, 1), count(1, 5, 1), count(1, 3, 0)]).toEqual([4, 4, 4])
    move(b)
    expect([count(2, 0, 5), count(1, 7, 1)]).toEqual([0, 1])
    apply({ kind: 'trim', journal, boot: b, shards: [{ ...now(), upTo: 1 }] }, b)
    expect([count(2, 2, 5), count(1, 7, 1)]).toEqual([3, 3])
  })

  test.each([
    [0, 5, 0, 0],
    [HUGE, 5, 0, 0],
    [1, HUGE, 0, 2 ** 32],
    [1, 0, HUGE, 0],
  ])('epoch %d with %d created and %d deleted gives %d', (epoch, created, deleted, size) => {
    expect(counting().count(epoch, created, deleted)).toBe(size)
  })
})

describe('notice', () => {
  function noticing() {
    const staged = stage()
    staged.use()
    const shown = () => staged.shard().notices?.map(({ text }) => text)
    const tell = (name: string, status: Notice['status'], { text = name, epoch = 1, boot = a } = {}) => {
      staged.apply(
        { kind: 'notice', boot, notices: [{ actor: actorKey('T', name), status, text, epoch }] },
        boot,
      )
      return shown()
    }
    return { ...staged, shown, tell }
  }

  test.each([
    [{ text: 'new' }, ['new']],
    [{ text: '' }, undefined],
    [{ text: '', boot: b }, ['x']],
    [{ text: '', epoch: HUGE }, ['x']],
  ])('%j leaves %j', (change, texts) => {
    const { tell } = noticing()
    tell('x', 'halted')
    expect(tell('x', 'halted', change)).toEqual(texts)
  })

  test('a full shard drops a stopped actor first, and then the oldest', () => {
    const { tell, shown } = noticing()
    const names = Array.from({ length: 18 }, (_, n) => `${n}`)
    for (const name of names) tell(name, name === '5' ? 'stopped' : 'halted')
    expect(shown()).toEqual(names.filter((name) => name !== '0' && name !== '5'))
  })

  test('only a failing start is forgotten at the next owner', () => {
    const { tell, shown, move } = noticing()
    for (const status of ['running', 'failing', 'halted', 'stopped'] as const) tell(status, status)
    move(b)
    expect(shown()).toEqual(['running', 'halted', 'stopped'])
  })
})

test('[ended-sender-stays-refused]: the list has the newest senders once, and counts those that have left it', () => {
  const { table, apply } = stage()
  const senders = Array.from({ length: MAX_ENDED_SENDERS }, (_, n) => `${n}`)
  apply({ kind: 'ended', senders: ['', '__proto__', ''] })
  apply({ kind: 'ended', senders: [...senders, '0'] })
  expect([[...table.endedSenders.digests], table.endedSenders.dropped]).toEqual([senders, 2])
})

test.each([
  [a, 2, undefined],
  [a, 1, 1],
  [a, HUGE, 1],
  [b, 2, 1],
])('steady for %s in epoch %d leaves %s crashes', (boot, epoch, crashes) => {
  const { apply, use, shard, crashB } = stage()
  use(b)
  crashB()
  apply({ kind: 'steady', boot, shards: [y, shard().key].map((key) => ({ shard: key, epoch })) })
  expect([shard().crashes, shard().restarts]).toEqual([crashes, 1])
})

describe('[options-follow-class]', () => {
  const options = { ...PLAIN, class: { replicas: 5 } }
  const NEWER = { ...HASHED, options }

  test.each(['is upgraded', 'crashes', 'leaves'])(
    'when the last older host %s, a shard moves, and then has them',
    (how) => {
      const { apply, admit, use, shard, move, crashB } = stage()
      use()
      admit(c, HASHED, false)
      admit(a, NEWER)
      expect(shard().status.kind).toBe('running')
      if (how === 'is upgraded') admit(b, NEWER)
      else if (how === 'crashes') crashB()
      else {
        apply({ kind: 'close', journal: journalOf(b), length: 0 }, b)
        for (const kind of ['leaving', 'left'] as const) apply({ kind, peer: peerId('b'), boot: b }, b)
      }
      expect(shard()).toMatchObject({ options: PLAIN, status: { kind: 'moving', to: 'a' } })
      move(a)
      expect(shard()).toMatchObject({ options, status: { kind: 'running' } })
    },
  )

  test('a shard without an owner has them at once', () => {
    const { admit, use, shard } = stage()
    use(null)
    for (const boot of [a, b]) admit(boot, NEWER)
    expect(shard()).toMatchObject({ options, epoch: 1 })
  })

  test('another order of the same options moves nothing', () => {
    const { admit, use, shard } = stage({ options: { ...PLAIN, labels: { toJSON: '1', zone: '2' } } })
    use()
    for (const boot of [a, b])
      admit(boot, { options: { labels: { zone: '2', toJSON: '1' }, class: PLAIN.class } })
    expect(shard().status.kind).toBe('running')
  })
})

describe('[shard-never-changes]', () => {
  test.each([
    ['hashed', 'used', 'dedicated', 'class-conflict', 'hashed'],
    ['hashed', 'unused', 'dedicated', 'ok', 'dedicated'],
    ['dedicated', 'used', 'hashed', 'ok', 'dedicated'],
    ['dedicated', 'unused', 'hashed', 'ok', 'hashed'],
  ] as const)('a %s type that is %s gets %s classes: %s, %s', (before, usage, layout, result, after) => {
    const { table, admit, use } = stage({ layout: before })
    if (usage === 'used') use(a, actorKey('T', 'a'))
    for (const boot of [c, a, b]) expect(admit(boot, { layout })).toBe(result)
    expect([table.shards.types.get('T')!.layout, table.boots.has(c)]).toEqual([after, result === 'ok'])
  })

  test('while the classes of an unused type differ, it has dedicated shards, which both can use', () => {
    const { admit, use, shard } = stage()
    admit(c, WITH_GPU)
    use()
    expect([shard().key, admit(a, WITH_GPU)]).toEqual([x, 'ok'])
  })

  test('the class of a peer that cannot host is no conflict', () => {
    const { admit, use } = stage()
    use()
    expect(admit(c, WITH_GPU, false)).toBe('ok')
  })
})

test('[copy-before-replica-swap]: a store keeps a cold segment once it has all of it, and none is dropped before all wanted ones have', () => {
  const { table, apply } = stage()
  const entry = () => table.journals.get(journal)!
  const stored = (store: string) => {
    apply({ kind: 'stored', journal, store: storeId(store) })
    const sets = [entry().replicas, wholeReplicas(entry())]
    return [
      ...sets.map((replicas) =>
        replicas
          .map(({ peer }) => peer)
          .sort()
          .join(''),
      ),
      isOnDisks(entry()),
    ]
  }
  apply({ kind: 'markCold', journal, bytes: 9 })
  expect(entry().coldSegment).toBeUndefined()
  apply({ kind: 'close', journal, length: 5 })
  apply({ kind: 'markCold', journal, bytes: 9 })
  expect([...'aad'].map(stored).at(-1)).toEqual(['abc', 'a', false])
  expect(stored('b')).toEqual(['abc', 'ab', true])
  for (const peers of ['ade', '']) apply({ kind: 'rekeep', journal, replicas: replicasOf(peers) })
  expect(stored('d')).toEqual(['abcd', 'abd', true])
  expect(stored('e')).toEqual(['ade', 'ade', true])
  // A former replica may have deleted its copy.
  apply({ kind: 'rekeep', journal, replicas: replicasOf('abd') })
  expect(stored('a')).toEqual(['ade', 'ade', true])
})
