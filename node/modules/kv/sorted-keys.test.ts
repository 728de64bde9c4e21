import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { SortedKeys } from './sorted-keys.ts'

const text = fc.string({ unit: fc.constantFrom('a', 'b', '/', '\uffff', '😀'), maxLength: 3 })
const step = fc.tuple(fc.constantFrom('put', 'put', 'delete', 'list', 'list', 'commit', 'undo'), text)

test('[sorted-keys-follow-revision] a prefix finds the keys of the state, also after changes that were undone', () => {
  const property = fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
    const sorted = new SortedKeys()
    let committed = { revision: 0, entries: new Map<string, number>() }
    let state = structuredClone(committed)
    for (const [kind, key] of steps) {
      if (kind === 'put') sorted.follow(++state.revision, key, state.entries.set(key, 0).has(key))
      if (kind === 'delete' && state.entries.delete(key)) sorted.follow(++state.revision, key, false)
      if (kind === 'commit') committed = structuredClone(state)
      if (kind === 'undo') state = structuredClone(committed)
      if (kind !== 'list') continue
      const seen = key.length % 2 === 0 ? state : committed // A read beside a transaction sees the committed state.
      const prefix = key.slice(1)
      const wanted = [...seen.entries.keys()].filter((each) => each.startsWith(prefix)).sort()
      expect(sorted.startingWith(prefix, seen)).toEqual(wanted)
    }
  })
  fc.assert(property, { seed: 1, numRuns: 500 })
})

test('only the first request reads all keys', () => {
  const sorted = new SortedKeys()
  const entries = new Map([['b', 0]])
  const keys = vi.spyOn(entries, 'keys')
  sorted.startingWith('', { revision: 1, entries })
  sorted.follow(2, 'a', true)
  expect(sorted.startingWith('', { revision: 2, entries })).toEqual(['a', 'b'])
  expect(keys).toHaveBeenCalledOnce()
})
