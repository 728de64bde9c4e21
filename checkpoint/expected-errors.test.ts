import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { type ErrorKind, rethrowUnless, SYSTEM_ERROR } from './expected-errors.ts'
import { WrongShape } from './shapes.ts'

test.each<[string, () => unknown, ErrorKind]>([
  ['a class', () => JSON.parse('{'), SyntaxError],
  ['a class of another realm', () => runInNewContext('JSON.parse("{")'), SyntaxError],
  ['a code', () => new URL('nowhere'), 'ERR_INVALID_URL'],
  ['the system', () => readFileSync(import.meta.dirname), SYSTEM_ERROR],
])('[catch-blames-only-its-error]: an error is known by %s', async (_, fail, kind) => {
  const error = await Promise.try(fail).catch((thrown: unknown) => thrown)
  rethrowUnless(error, WrongShape, kind)
  expect(() => rethrowUnless(error, WrongShape, 'ENOENT')).toThrow(error)
  for (const other of [new ReferenceError('a bug'), 'no error'])
    expect(() => rethrowUnless(other, kind)).toThrow()
})
