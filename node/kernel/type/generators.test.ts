import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import { describeType } from './type-info.ts'

class Log extends Actor {
  async *native() {
    yield 1
  }
  *synchronous() {
    yield 1
  }
}

/** Describes a class whose only method is that one of Log. */
function describeWith(method: keyof Log, name: string) {
  class One extends Actor {}
  Object.defineProperty(One.prototype, name, { value: Log.prototype[method] })
  return describeType(One, 'One')
}

test.each(['native', 'synchronous'] as const)(
  'a generator is refused with advice, unless it is a helper: %s',
  (method) => {
    expect(() => describeWith(method, 'lines')).toThrow(/One.lines is a generator.*watch.*pages.*_lines/)
    expect([...describeWith(method, '_lines').allMethods]).toEqual([])
  },
)
