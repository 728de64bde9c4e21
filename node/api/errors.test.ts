// The compiler runs most of these tests.

import { expect, expectTypeOf, test } from 'vitest'
import { ActorError, MeshError, PublicError } from './errors.ts'

function adviceFor(error: unknown): string {
  if (!(error instanceof MeshError)) return 'not of the mesh'
  switch (error.code) {
    case 'TAKEN':
      return `choose another ${error.index}`
    case 'ACTOR_UNAVAILABLE':
      expectTypeOf(error.since).toBeNumber()
      // @ts-expect-error: only TAKEN has an index
      return error.index
    // @ts-expect-error: no such code
    case 'TAKEM':
      return 'never'
    default:
      return error.code
  }
}

test('a switch on the code narrows the details', () => {
  expect(adviceFor(new MeshError('TAKEN', 'it is taken', { index: 'email' }))).toBe('choose another email')
  // @ts-expect-error: TAKEN needs its index
  expect(new MeshError('TAKEN', 'it is taken').index).toBeUndefined()
})

test('what a method throws is no MeshError, whatever its code', () => {
  const error = new PublicError('TAKEN')
  expect([error instanceof ActorError, adviceFor(error)]).toEqual([true, 'not of the mesh'])
})

test('the catalogue gives the usual `executed`, which an error can override', () => {
  expect(new MeshError('OVERLOADED', 'wait').executed).toBe('no')
  expect(new MeshError('OVERLOADED', 'wait', { executed: 'unknown' }).executed).toBe('unknown')
  expect(new MeshError('CALL_TIMEOUT', 'late').executed).toBeUndefined()
})
