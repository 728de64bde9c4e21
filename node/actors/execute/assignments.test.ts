import { inspect } from 'node:util'
import fc from 'fast-check'
import type { Patches } from 'mutative'
import { expect, test } from 'vitest'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { applyPatches } from '../../../checkpoint/records/replay.ts'
import { Draft } from './draft.ts'

type State = Record<string, unknown>

const first = (): State => ({ a: 0, b: 'x', bytes: new Uint8Array([1]), list: [1] })

const key = fc.constantFrom('a', 'b', 'bytes', 'list', 'other')
const leaf = fc.constantFrom(0, -0, 1, 'x', null, undefined, Number.NaN, new Uint8Array([2]))
const step = fc.oneof(
  { weight: 8, arbitrary: fc.tuple(key, leaf).map(([at, value]) => ['set', at, value] as const) },
  fc.tuple(fc.constantFrom('read', 'delete', 'push', 'keys'), key),
)
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

/** Returns what the step has seen. */
function take(state: State, [what, at, value]: Step): string {
  if (what === 'set') state[at] = value
  if (what === 'delete') delete state[at]
  if (what === 'push' && Array.isArray(state[at])) state[at].push(2)
  return what === 'keys' ? Object.keys(state).join() : inspect(state[at])
}

test('a method sees and leaves what it would with a plain object, whenever its draft begins', () => {
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const [base, plain] = [first(), first()]
      const draft = new Draft(base)
      const state = draft.state as State
      for (const each of steps) expect(take(state, each)).toBe(take(plain, each))
      expect(draft.state).toBe(state)
      const patches = draft.finish(base)
      const next = patches ? applyPatches(base, decodeUser(patches, undefined) as Patches) : base
      expect([inspect(next), inspect(base)]).toEqual([inspect(plain), inspect(first())])
    }),
    { numRuns: 1000 },
  )
})

test('a counter needs no draft, and no record if it ends where it began', () => {
  const base = { count: 1 }
  const draft = new Draft(base)
  const state = draft.state as typeof base
  state.count += 1
  state.count -= 1
  expect(draft.assignments).toBeDefined()
  expect(draft.finish(base)).toBeUndefined()
})

test.each(['finish', 'discard'] as const)('a state without a draft cannot be used after %s', (end) => {
  const base = { count: 1 }
  const draft = new Draft(base)
  const state = draft.state as typeof base
  state.count = 2
  draft[end](base)
  expect(() => state.count).toThrow('revoked')
  expect(() => Object.assign(state, { count: 3 })).toThrow('revoked')
  expect(base.count).toBe(1)
})

test('a value that cannot be stored is refused with its path', () => {
  const base = first()
  const draft = new Draft(base)
  ;(draft.state as State)['a'] = new DataView(new ArrayBuffer(1))
  expect(() => draft.finish(base)).toThrow('state.a is an instance of DataView')
})
