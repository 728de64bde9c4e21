// The options of a class are checked when it is described.

import { expect, test } from 'vitest'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { describeType } from './type-info.ts'

class Account extends Actor {
  static readonly options: ActorOptions = {
    methods: {
      balance: { read: true },
      rate: { read: true, volatile: true },
      open: { creates: true },
      transfer: { transaction: true, durability: 'synced' },
    },
    resources: { gpu: 1 },
    idleMs: 5,
  }
  open() {}
  close() {}
  transfer() {}
  balance() {}
  rate() {}
  _tidy() {}
  protected override onActivate() {}
}

function subclass(options: unknown, Base: ActorClass = class extends Account {}) {
  const info = describeType(Object.assign(class extends Base {}, { options }) as ActorClass, 'Savings')
  const { readOnly, volatile, creates, transactions } = info
  return { info, lists: [readOnly, volatile, creates, transactions].map((names) => [...names].join()) }
}

test('a subclass inherits all options that it does not set', () => {
  const { info, lists } = subclass({ replicas: 5, durability: 'manual' })
  expect(lists).toEqual(['balance,rate', 'rate', 'open', 'transfer'])
  expect([info.idleMs, info.options.placement]).toEqual([5, { resources: { gpu: 1 } }])
  expect(info.relaxed('transfer')).toBeUndefined()
  expect(info.relaxed('open')).toBeDefined()
})

test('a subclass keeps the thread of its base, unless it sets `isolation` to undefined', () => {
  class Trainer extends Actor {
    static readonly options = { isolation: { worker: import.meta.url } }
  }
  expect(subclass({ idleMs: 5000 }, Trainer).info.isolation?.module).toBe(import.meta.url)
  expect(subclass({ isolation: undefined }, Trainer).info.isolation).toBeUndefined()
})

test('a subclass changes only the parts of an entry that it names', () => {
  const methods = { transfer: { creates: true }, close: { transaction: true }, balance: { read: false } }
  expect(subclass({ methods }).lists).toEqual(['rate', 'rate', 'open,transfer', 'transfer,close'])
})

test.each<object>([{ open: { creates: false } }, { constructor: { creates: true } }])(
  'with %j, a subclass leaves the creation to createActor',
  (methods) => {
    const { creates, hasStandIns } = subclass({ methods, resources: undefined }).info
    expect([creates.size, hasStandIns]).toEqual([0, false])
  },
)

test.each([
  [{}, 'open,close', true],
  [{ close: { creates: false } }, 'open', true],
  [{ close: { creates: true } }, 'close', false],
  [{ constructor: { creates: true } }, '', false],
])('with the methods %j, "%s" create an actor', (methods, creators, hasStandIns) => {
  class Door extends Actor {
    open() {}
    close() {}
  }
  const { info } = subclass({ methods }, Door)
  expect([[...info.creates].join(), info.hasStandIns]).toEqual([creators, hasStandIns])
})

test.each([
  [{ readOnly: ['balance'] }, /options.readOnly does not exist. The options are .*methods/],
  [{ methods: ['balance'] }, "options.methods is [ 'balance' ], but must be an object"],
  [{ methods: { balance: true } }, 'methods.balance is true, but must be an object, such as { read: true }'],
  [
    { methods: { balanse: { read: true } } },
    /names balanse, which is not a method of Savings. It has .*balance/,
  ],
  [{ methods: { close: { raed: true } } }, 'methods.close.raed does not exist'],
  [{ methods: { close: { read: 'false' } } }, "methods.close.read is 'false', but must be true or false"],
  [{ methods: { close: { transaction: true, durability: 'manual' } } }, 'Remove its durability'],
  [{ methods: { close: { volatile: true } } }, 'methods.close is volatile, but not a read'],
  [{ methods: { open: { read: true } } }, 'methods.open is a read, so it cannot create'],
  [{ methods: { close: { replay: 'never' } } }, "methods.close.replay is 'never', but must be true or false"],
  [{ methods: { _tidy: { replay: false } } }, "methods._tidy can't have replay"],
  [{ methods: { _tidy: { read: true } } }, "methods._tidy can't have read"],
  [{ methods: { onActivate: { transaction: true } } }, "methods.onActivate can't have transaction"],
])('the options %j are refused with advice', (options, advice) => {
  expect(() => subclass(options)).toThrow(advice)
})
