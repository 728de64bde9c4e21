import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { patched } from '../../../checkpoint/records/patches.ts'
import { difference, encodePatch } from './diff.ts'
import { fieldsOf, withNewFields } from './new-fields.ts'
import { UnknownFields } from './unknown-fields.ts'

const older = { email: '', tax: { rate: 0, kind: '' } }
const large = 'x'.repeat(10_000)
const newer = { token: large, email: '', tax: { rate: 0, sum: large, kind: '' } }
const rolledBack = withNewFields({ state: newer, version: 0, fields: fieldsOf(newer) }, older)

test('paths are marked once, and are plain again for a class that declares them', () => {
  expect(rolledBack.fields).toEqual(['?/token', '/email', '/tax', '/tax/rate', '?/tax/sum', '/tax/kind'])
  expect(withNewFields(rolledBack, older)).toBe(rolledBack)
  expect(withNewFields(rolledBack, newer).fields).toEqual(fieldsOf(newer))
  expect(UnknownFields.among(fieldsOf(newer))).toBeUndefined()
})

test('[keep-unknown-fields] keeping them does not write them again', () => {
  const spare = (next: object) =>
    UnknownFields.among(rolledBack.fields)!.spare(newer, difference(newer, next))
  expect(spare(older)).toBeUndefined()
  for (const next of [{ ...older, email: 'a' }, { other: 1 }, { email: '', tax: { other: 1 } }])
    expect(encodePatch(newer, spare(next)!).length).toBeLessThan(100)
})

test('[keep-unknown-fields] any replacement gives its own fields, and the unknown ones that it lacks', async () => {
  const table = (keys: string[], value: fc.Arbitrary<unknown>) =>
    fc.dictionary(fc.constantFrom(...keys), value, { minKeys: 1, noNullPrototype: true })
  const tax = table(['rate', 'kind', 'sum', 'other', '1'], fc.nat(1))
  await fc.assert(
    fc.property(table(['email', 'tax', 'token', 'other'], tax), (next) => {
      const unknown = UnknownFields.among(rolledBack.fields)!
      const patch = unknown.spare(newer, difference(newer, next))!
      const inner = next['tax'] === undefined ? {} : { tax: { sum: large, ...next['tax'] } }
      const state = patched(structuredClone(newer), patch)
      expect(state).toEqual({ token: large, ...next, ...inner })
      // Otherwise a read with `getState` would count as a change.
      expect(unknown.spare(state, difference(state, next))).toBeUndefined()
    }),
  )
})
