// Random programs that hand parts of a state to libraries, and freeze them. Each runs on a draft and on plain JavaScript.

import { isDeepStrictEqual, types } from 'node:util'
import { dequal } from 'dequal'
import * as toolkit from 'es-toolkit'
import * as fc from 'fast-check'
import { enableMapSet, produce } from 'immer'
import _ from 'lodash'
import { expect, test } from 'vitest'
import { UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { MeshError } from '../../api/errors.ts'
import { isObject } from './diff.ts'
import { Draft } from './draft.ts'
import { type Box, copy, exactly, recorded, run, type Step, state, step } from './test-support/draft.ts'

enableMapSet()

/** `equal` is a plain copy of the part, and `made` another value. */
type Use = (part: Box, given: { readonly equal: Box; readonly made: Box }) => unknown

const comparing =
  (isEqual: (a: unknown, b: unknown) => boolean): Use =>
  (part, { equal, made }) => [
    isEqual(part, equal),
    isEqual(equal, part),
    isEqual(part, made),
    isEqual(made, part),
  ]

/** Puts what `make` returns in the place of the part's first member. */
const replacing =
  (make: (member: Box, made: Box) => unknown): Use =>
  (part, { made }) => {
    const [key] = Object.keys(part)
    if (key !== undefined) part[key] = make(part[key] as Box, made)
  }

function change(draft: unknown, made: unknown): void {
  if (draft instanceof Map) draft.set('a', made)
  else if (draft instanceof Set) draft.add(made)
  else if (Array.isArray(draft)) draft.unshift(made)
  else if (_.isPlainObject(draft)) Object.assign(draft as Box, { a: made })
}

const USES: Readonly<Record<string, Use>> = {
  dequal: comparing(dequal),
  isDeepStrictEqual: comparing(isDeepStrictEqual),
  'lodash isEqual': comparing(_.isEqual),
  'toolkit isEqual': comparing(toolkit.isEqual),
  kinds: (part) => [_.isPlainObject(part), _.isEmpty(part), _.size(part)],
  'lodash cloneDeep': replacing((member) => _.cloneDeep(member)),
  'lodash clone': replacing((member) => _.clone(member)),
  'toolkit cloneDeep': replacing((member) => toolkit.cloneDeep(member)),
  'toolkit clone': replacing((member) => toolkit.clone(member)),
  'lodash merge': (part, { made }) => _.merge(part, made),
  'toolkit isPlainObject': (part) => toolkit.isPlainObject(part),
  'toolkit merge': (part, { made }) => toolkit.merge(part, made),
  'lodash set': (part, { made }) => _.set(part, 'a.b', made),
  'lodash unset': (part) => _.unset(part, 'a'),
  produce: replacing((member, made) => produce(member, (draft) => change(draft, made))),
  'produce, as a preview': (part, { made }) => produce(part, (draft) => change(draft, made)),
  freeze: (part) => Object.isFrozen(Object.freeze(part)),
  seal: (part) => Object.isSealed(Object.seal(part)),
  preventExtensions: (part) =>
    Object.getOwnPropertyNames(types.isMap(part) || types.isSet(part) ? {} : Object.preventExtensions(part)),
}

/**
 * These begin a call of their own. They ask for the prototype's prototype, and so do not take an object for plain while the shield
 * covers it. No prototype but `Object.prototype` can satisfy both them and `instanceof Object`.
 */
const NEED_A_NEW_CALL: ReadonlySet<unknown> = new Set(['toolkit isPlainObject', 'toolkit merge'])

/** The containers in a value, the outer ones first. */
function containersIn(value: unknown): readonly Box[] {
  const all = new Set([value])
  for (const each of all) {
    if (!isObject(each) || types.isDate(each) || types.isTypedArray(each)) all.delete(each)
    else for (const member of each instanceof Map ? each.values() : Object.values(each)) all.add(member)
  }
  return [...all] as Box[]
}

const isRefusal = (error: unknown): boolean =>
  error instanceof MeshError || error instanceof UnserialisableValue

/** What the move gives. The engine words its errors differently for a proxy, so only their class counts. */
function play(owner: { state: unknown }, [name, move]: readonly [string | undefined, Step]): unknown {
  try {
    if (name === undefined) return run(owner, [move])
    const all = containersIn(owner.state)
    const part = all[move.on % all.length]!
    return exactly(copy(USES[name]!(part, { equal: copy(part), made: copy(move.value as Box) })))
  } catch (error) {
    return isRefusal(error) ? error : (error as Error).name
  }
}

test('libraries get from a state what they get from plain data, or a clear error', async () => {
  const move = fc.tuple(fc.option(fc.constantFrom(...Object.keys(USES)), { nil: undefined, freq: 3 }), step)
  let [programs, finished] = [0, 0]
  await fc.assert(
    fc.property(state, fc.array(move, { maxLength: 8, size: 'max' }), (first, moves) => {
      programs++
      const copies = new StateCopies(copy(first))
      let draft = new Draft(copies.newest)
      const plain = { state: copy(first) }
      function endCall(): void {
        const record = draft.finish()
        if (record !== undefined) copies.apply(record, undefined, 0)
        plain.state = copy(plain.state)
        expect(exactly(copies.newest.state)).toBe(exactly(plain.state))
        draft = new Draft(copies.newest)
      }
      try {
        for (const each of moves) {
          if (NEED_A_NEW_CALL.has(each[0])) endCall()
          const got = play(draft, each)
          if (isRefusal(got)) throw got
          const wanted = play(plain, each)
          if (isRefusal(wanted)) throw wanted // The program has made plain data that no state can have.
          expect(got).toEqual(wanted)
        }
        endCall()
      } catch (error) {
        if (isRefusal(error)) return
        throw error
      } finally {
        draft.discard()
      }
      finished++
    }),
    { numRuns: 300 },
  )
  expect(finished / programs).toBeGreaterThan(0.7)
})

test('a frozen view refuses changes in its own call only', () => {
  const first = { rows: [{ n: 1 }], user: { name: 'ada' } }
  const frozen = recorded(first, ({ rows, user }) => {
    rows.push({ n: 2 })
    Object.freeze(rows)
    Object.freeze(user)
    for (const write of [() => rows.push({ n: 3 }), () => rows.shift(), () => (user.name = 'bob')])
      expect(write).toThrow(TypeError)
    rows[0]!.n = 5
  })
  expect(recorded(frozen.state, ({ rows }) => rows.push({ n: 3 })).state).toEqual({
    rows: [{ n: 5 }, { n: 2 }, { n: 3 }],
    user: { name: 'ada' },
  })
})
