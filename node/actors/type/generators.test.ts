import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import { describeType } from './type-info.ts'

/** The helpers that compilers add to a program for older engines. */
const __asyncGenerator = (_self: unknown, _args: unknown, run: () => unknown): unknown => run()
const tslib = { __asyncGenerator }
const _wrap_async_generator = (run: () => unknown): unknown => run
const _wrapAsyncGenerator = _wrap_async_generator as (run: () => unknown) => () => unknown

class Log extends Actor {
  async *native() {
    yield 1
  }
  *synchronous() {
    yield 1
  }
  typescript() {
    return __asyncGenerator(this, [], () => 1)
  }
  importedHelper() {
    // biome-ignore lint/complexity/noCommaOperator: TypeScript writes it so
    return (0, tslib.__asyncGenerator)(this, [], () => 1)
  }
  swc() {
    return _wrap_async_generator(() => 1)
  }
  babel() {
    return _wrapAsyncGenerator(() => this)()
  }
  plain() {
    return '__asyncGenerator'
  }
}

/** Describes a class whose only method is that one of Log. */
function describeWith(method: keyof Log, name: string) {
  class One extends Actor {}
  Object.defineProperty(One.prototype, name, { value: Log.prototype[method] })
  return describeType(One, 'One')
}

test.each(['native', 'synchronous', 'typescript', 'importedHelper', 'swc', 'babel'] as const)(
  'a generator is refused with advice, unless it is a helper: %s',
  (method) => {
    expect(() => describeWith(method, 'lines')).toThrow(/One.lines is a generator.*watch.*pages.*_lines/)
    expect([...describeWith(method, '_lines').allMethods]).toEqual([])
  },
)

test('a method that only names a helper of a compiler is no generator', () => {
  expect([...describeWith('plain', 'lines').methods]).toEqual(['lines'])
})
