// Compares the effects of methods on a state, and what they see of it, with the same actions on plain objects.

import { inspect } from 'node:util'
import fc from 'fast-check'
import type { Patches } from 'mutative'
import { expect, test } from 'vitest'
import { decodeUser, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { applyPatches } from '../../../checkpoint/records/replay.ts'
import { Draft } from './draft.ts'
import { type Box, callsOn, copy, empty, exactly, put, type Shop, touch } from './test-support/draft.ts'

/** The state after a call with this action, according to its record. */
function after<State extends object>(state: State, work: (state: State) => void): State {
  const draft = new Draft(state)
  work(draft.state as State)
  const patches = draft.finish(state)
  const next = patches && applyPatches(state, decodeUser(patches, undefined) as Patches)
  return (next ?? state) as State
}

test('whatever a method does to its state, the record equals the result for plain objects', () => {
  fc.assert(
    fc.property(callsOn(), (calls) => {
      let state = empty()
      const plain = empty()
      for (const steps of calls) {
        state = after(state, (drafted) => {
          for (const [run, given] of steps) run(drafted, given)
        })
        for (const [run, given] of steps) run(plain, given)
        expect(exactly(state)).toBe(exactly(plain))
      }
    }),
    { numRuns: 1000 },
  )
})

test.each<[string, (shop: Shop) => unknown]>([
  ['a key of a Map is used again', ({ carts }) => touch(carts, 0)],
  ['an item of a Set is used again', ({ seen }) => touch(seen, 0)],
  ['a key of an object is used again', ({ items }) => touch(items, 0)],
  ['a Map is cleared and filled backwards', ({ carts }) => [carts.clear(), carts.set('b', 2).set('a', 1)]],
  ['a deleted member becomes undefined', ({ items }) => [delete items['a'], put(items, 'a', undefined)]],
  [
    'a loop deletes and adds entries ahead of it',
    ({ carts }) =>
      carts.forEach(
        (_, key) => void (key === 'a' ? [carts.delete('b'), carts.set('c', 0)] : carts.set(key, 'visited')),
      ),
  ],
  [
    'a longer list gets into three places',
    (shop) => [
      shop.rows.push(1),
      put(shop.items, 'x', shop.rows),
      shop.seen.size,
      put(shop, 'seen', shop.rows),
    ],
  ],
  ['a hole becomes undefined', ({ rows }) => put(rows, 0, undefined)],
])('the record has it when %s', (_, change) => {
  const items = { a: { n: 1 }, b: 2 }
  const plain = copy<Shop>({
    items,
    rows: Array(2),
    carts: new Map(Object.entries(items)),
    seen: new Set('ab'),
  })
  const recorded = after(copy(plain), change)
  change(plain)
  expect(exactly(recorded)).toBe(exactly(plain))
})

interface Team {
  members: Set<{ tasks: number[] }>
  pairs: Set<number[]>
  former?: { pairs: Set<number[]> }
}

test.each<[string, (team: Team) => unknown]>([
  ['all items change deep inside', ({ members }) => [...members].map(({ tasks }) => tasks.push(1))],
  [
    'it is made again from its items',
    (team) => Object.assign(team, { pairs: new Set(team.pairs) }).pairs.delete([...team.pairs][0]!),
  ],
  ['an item is found twice', ({ pairs }) => [[...pairs][0]!.push(3), [...pairs][0]!.push(4)]],
  [
    'an item changes its order',
    ({ members }) => [...members].map((each) => touch(Object.assign(each, { n: 1 }), 0)),
  ],
  [
    'it moves and changes',
    (team) => Object.assign(team, { former: { pairs: team.pairs }, pairs: new Set() }).former.pairs.add([5]),
  ],
])('a Set of objects has every change when %s', (_, change) => {
  const plain: Team = { members: new Set([{ tasks: [] }, { tasks: [] }]), pairs: new Set([[1, 2]]) }
  const recorded = after(copy(plain), change)
  change(plain)
  expect(exactly(recorded)).toBe(exactly(plain))
})

test.each<[string, (shop: Shop) => unknown]>([
  [
    'of state.carts was changed in place',
    ({ carts }) => ([...carts.keys()][0] as { list: number[] }).list.push(1),
  ],
  ['of state was changed in place', (shop) => Object.getOwnPropertyDescriptor(shop, 'seen')!.value.add(1)],
  ['state.carts is a Map with a part of the state as a key', ({ carts, items }) => carts.set(items, 1)],
  ['state.rows is a list with a property -1', ({ rows }) => put(rows, -1, 1)],
])('a change that no record could have is refused: %s', (message, change) => {
  const state: Shop = { ...empty(), carts: new Map([[{ list: [] }, 1]]) }
  const before = exactly(state)
  expect(() => after(state, change)).toThrow(message)
  expect(exactly(state)).toBe(before)
})

test('the use of one key of a large cache is a small record', () => {
  const state = { cache: new Map(Array.from({ length: 1000 }, (_, n) => [`key ${n}`, { n }])) }
  const draft = new Draft(state)
  touch((draft.state as typeof state).cache, 500)
  expect(draft.finish(state)?.length).toBeLessThan(200)
})

const count = (box: Box, key: string): void => {
  box[key] = ((box[key] as number | undefined) ?? 0) + 1
}

test.each(Object.getOwnPropertyNames(Object.prototype).filter((name) => name !== '__proto__'))(
  'what users call %s is nothing until it is there, in what the same call made too',
  (name) => {
    const once = after({ ...empty(), carts: new Map([['x', {}]]), rows: [{}] }, ({ items, carts, rows }) => {
      for (const box of [items, carts.get('x'), rows[0]] as Box[]) {
        expect([box[name], name in box, Object.keys(box)]).toEqual([undefined, false, []])
        count(box, name)
      }
    })
    const twice = after(once, (shop) => {
      count(shop.items, name)
      shop.items['new'] = {}
      count(shop.items['new'] as Box, name)
    })
    expect(twice).toEqual({
      items: { [name]: 2, new: { [name]: 1 } },
      carts: new Map([['x', { [name]: 1 }]]),
      rows: [{ [name]: 1 }],
      seen: new Set(),
    })
  },
)

test('a value under __proto__ is refused with its path, and affects nobody', () => {
  const attacks: readonly ((shop: Shop) => void)[] = [
    ({ items }) => count(items, '__proto__'),
    ({ items }) => {
      const name = '__proto__'
      items[name] ??= {}
      put(items[name], 'polluted', 1)
    },
    ({ items }) => void Object.assign(items, JSON.parse('{"__proto__":{"polluted":1}}')),
    (shop) => {
      shop.items = {}
      count(shop.items, '__proto__')
    },
    (shop) => {
      shop.items = JSON.parse('{"__proto__":{"polluted":1}}') as Box
    },
  ]
  for (const attack of attacks) {
    expect(() => after(empty(), attack)).toThrow(UnserialisableValue)
    expect(() => after(empty(), attack)).toThrow('state.items is an object with a key __proto__')
    expect(({} as Box)['polluted']).toBeUndefined()
  }
})

test.each([
  [[]],
  [[1]],
  [['a', 'b']],
  [[[1]]],
  [{ a: 1 }],
  [new Date(5)],
  [new Set([[1]])],
  [true],
  [null],
  [5n],
])('a Map keeps the key %o, beside others, and what is changed below it', (key) => {
  const others = (): [unknown, unknown][] => [
    [1, 'one'],
    ['a', new Map([['b', 2]])],
  ]
  const put = after({ map: new Map(others()) }, ({ map }) => void map.set(key, { n: 1 }))
  expect(put.map).toEqual(new Map([...others(), [key, { n: 1 }]]))
  const changed = after(put, ({ map }) => {
    ;([...map.values()].at(-1) as { n: number }).n++
  })
  expect(changed.map).toEqual(new Map([...others(), [key, { n: 2 }]]))
  const gone = after(changed, ({ map }) => void map.delete([...map.keys()].at(-1)))
  expect(gone.map).toEqual(new Map(others()))
})

test.each([
  [0, -0],
  [-0, 0],
])('in a list %o gives way to %o, whatever was there in between', (before, zero) => {
  const put = (...values: readonly number[]): unknown[] =>
    after({ ...empty(), rows: [1, before] }, ({ rows }) => {
      for (const value of values) rows[1] = value
    }).rows
  expect(put(zero)).toEqual([1, zero])
  expect(put(5, zero)).toEqual([1, zero])
  expect(put(zero, before)).toEqual([1, before])
})

test('a large index that was meant as a key does not create a list of a billion items', () => {
  expect(() => after(empty(), ({ rows }) => put(rows, 2_000_000_000, 'x'))).toThrow(
    'state.rows is a list with',
  )
  expect(() => after(empty(), ({ rows }) => put(rows, 'length', 2_000_000_000))).toThrow('2000000000 holes')
})

test('the objects in a state can be compared, found, spread and iterated as usual', () => {
  const state = { rows: [{ n: 1 }, { n: 2 }], byName: new Map([['a', { n: 3 }]]), tags: new Set(['x']) }
  after(state, ({ rows, byName, tags }) => {
    const made = { n: 9 }
    rows.push(made)
    expect([rows.includes(made), rows.indexOf(rows[1]!), rows.find(({ n }) => n === 2) === rows[1]]).toEqual([
      true,
      1,
      true,
    ])
    expect([
      Array.isArray(rows),
      byName instanceof Map,
      tags instanceof Set,
      rows[0] instanceof Object,
    ]).toEqual([true, true, true, true])
    expect([...byName.values()].map(({ n }) => n)).toEqual([3])
    expect([...byName].map(([name, { n }]) => [name, n])).toEqual([['a', 3]])
    expect({ ...rows[0], ...byName.get('a') }).toEqual({ n: 3 })
    expect(JSON.stringify({ rows, tags: [...tags] })).toBe('{"rows":[{"n":1},{"n":2},{"n":9}],"tags":["x"]}')
    expect(byName.set('b', made)).toBe(byName)
    expect([byName.size, tags.size, Object.entries(rows[0]!)]).toEqual([2, 1, [['n', 1]]])
    expect(copy({ rows, byName, tags })).toEqual({
      rows: [{ n: 1 }, { n: 2 }, { n: 9 }],
      byName: new Map([
        ['a', { n: 3 }],
        ['b', { n: 9 }],
      ]),
      tags: new Set(['x']),
    })
    byName.forEach((value, key, all) => {
      expect(all.get(key)).toBe(value)
    })
  })
})

test('the objects in a state are printed like plain ones, in texts too, and after the call', () => {
  const state = {
    items: { a: { n: 1 } },
    rows: [{ n: 2 }],
    carts: new Map([['x', { n: 3 }]]),
    seen: new Set([4]),
  }
  let kept: unknown
  after(state, (drafted) => {
    kept = drafted
    expect(inspect(drafted)).toBe(inspect(state))
    const made = { n: 5 }
    for (const each of [drafted, state]) {
      each.rows.push(made)
      each.items = { a: each.rows[0]! }
      expect(`${each.items} ${each.rows}`).toBe('[object Object] [object Object],[object Object]')
    }
    expect(inspect(drafted)).toBe(inspect(state))
  })
  expect(inspect(kept)).toContain('a call that is over')
})

test('a method that freezes its state, or changes its prototype, fails without an effect on other actors', () => {
  class Item {}
  for (const part of ['items', 'rows', 'carts', 'seen'] as const)
    for (const attack of [
      Object.freeze,
      Object.preventExtensions,
      (value: object) => Object.setPrototypeOf(value, Item.prototype) as object,
    ]) {
      expect(() => after(empty(), (shop) => attack(shop[part]))).toThrow('returned falsish')
      const other = after(empty(), ({ items, rows }) => {
        items['a'] = 1
        rows.push(1)
        expect([Object.keys(items), Object.keys(rows)]).toEqual([['a'], ['0']])
      })
      expect(other).toEqual({ ...empty(), items: { a: 1 }, rows: [1] })
    }
})

interface Branch {
  name: string
  branches: Branch[]
  parent?: unknown
}
test.each<[string, (tree: { root: Branch; byName: Map<string, unknown>; all: Set<unknown> }) => void]>([
  ['state.root.branches[0].parent', ({ root }) => void Object.assign(root.branches[0]!, { parent: root })],
  [
    'state.root.branches[1]',
    ({ root }) => void root.branches.push({ name: 'new', branches: [], parent: root }),
  ],
  [
    'state.byName.get("all")',
    ({ byName }) => {
      const all = { byName: {} }
      byName.set('all', all)
      all.byName = byName
    },
  ],
  ['state.all', (state) => void Object.assign(state, { all: new Set([state]) })],
])('an object that contains itself is refused at once: %s', (path, work) => {
  // Copied level by level, this much would take minutes.
  const many = Array.from({ length: 500 }, (_, at) => ({ name: `${at}`, branches: [] }))
  const root = { name: 'root', branches: [{ name: 'first', branches: many }] }
  const state = { root, byName: new Map<string, unknown>(), all: new Set<unknown>() }
  const draft = new Draft(state)
  work(draft.state as typeof state)
  const refusal = expect.objectContaining({ path, what: 'an object that contains itself' })
  expect(() => draft.finish(state)).toThrow(refusal)
})

test('an object that moves within a state and back is in no circle', () => {
  const tree = { left: { leaf: 1 } as Record<string, unknown>, right: {} as Record<string, unknown> }
  const moved = after(tree, (state) => {
    const { left } = state
    left['up'] = state.right // one below the other…
    delete left['up']
    state.right['up'] = left // …and then the other way round
    state.left = state.right
  })
  expect(moved).toEqual({ left: { up: { leaf: 1 } }, right: { up: { leaf: 1 } } })
})

test('a result may hold parts of the state anywhere, and is refused if it has no end', () => {
  const draft = new Draft({ rows: [{ n: 1 }], tags: new Set(['x']) })
  const { rows, tags } = draft.state as { rows: { n: number }[]; tags: Set<string> }
  rows.push({ n: 2 })
  const [first, second] = rows
  const holey: unknown[] = Array(3)
  holey[1] = { second }
  const result = [holey, new Map<unknown, unknown>([[tags, new Set([first])]]), { deep: [{ rows }] }, 7]
  expect(decodeUser(draft.encodeResult(result), undefined)).toEqual([
    // biome-ignore lint/suspicious/noSparseArray: it comes back with its holes
    [, { second: { n: 2 } }, ,],
    new Map([[new Set(['x']), new Set([{ n: 1 }])]]),
    { deep: [{ rows: [{ n: 1 }, { n: 2 }] }] },
    7,
  ])
  let doubled: object = { leaf: 1 }
  for (let level = 0; level < 40; level++) doubled = { left: doubled, right: doubled }
  expect(() => draft.encodeResult(doubled)).toThrow('too many uses of the same objects')
  const circle: { self?: unknown; first: unknown } = { first }
  circle.self = circle
  expect(() => draft.encodeResult(circle)).toThrow('a reference to an object that contains it')
})

test('a member that ends as it began causes no record', () => {
  const base = { count: 1 }
  const draft = new Draft(base)
  const state = draft.state as typeof base
  state.count += 1
  state.count -= 1
  expect(draft.finish(base)).toBeUndefined()
})

test.each(['finish', 'discard'] as const)('a state cannot be used after %s', (end) => {
  const base = { count: 1 }
  const [used, unused] = [new Draft(base), new Draft(base)]
  const state = used.state as typeof base
  state.count = 2
  for (const draft of [used, unused]) draft[end](base)
  expect(() => state.count).toThrow('revoked')
  expect(() => Object.assign(state, { count: 3 })).toThrow('revoked')
  expect(() => Object.assign(unused.state as object, { count: 3 })).toThrow('revoked')
  expect(base.count).toBe(1)
})

test('a value that cannot be stored is refused with its path', () => {
  const put = (state: Box) => Object.assign(state, { a: new DataView(new ArrayBuffer(1)) })
  expect(() => after({ a: 0 }, put)).toThrow('state.a is an instance of DataView')
})
