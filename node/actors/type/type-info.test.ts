// The options of a class are checked when it is described.

import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import { describeType } from './type-info.ts'

test('a class that asks for a history is told what keeps one', () => {
  class Contract extends Actor {}
  Object.assign(Contract, { options: { history: { days: 30 } } })
  expect(() => describeType(Contract)).toThrow(/Contract.options.history does not exist.*last day.*archive/)
})
