// The options of a class are checked when it is described.

import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { describeType } from './type-info.ts'

test('a class that asks for a history is told what keeps one', () => {
  class Contract extends Actor {}
  Object.assign(Contract, { options: { history: { days: 30 } } })
  expect(() => describeType(Contract)).toThrow(/Contract.options.history does not exist.*last day.*archive/)
})

class Account extends Actor {
  static readonly options: ActorOptions = {
    readOnly: ['balance', 'rate'],
    volatile: ['rate'],
    creates: ['open'],
    transactions: ['transfer'],
    checkpointPerMethod: { transfer: 'every-call' },
    idleMs: 5,
  }
  open() {}
  close() {}
  transfer() {}
  balance() {}
  rate() {}
}

function subclass(options: ActorOptions) {
  class Between extends Account {}
  const info = describeType(Object.assign(class extends Between {}, { options }), 'Savings')
  const { readOnly, volatile, creates, transactions } = info
  return { info, lists: [readOnly, volatile, creates, transactions].map((names) => [...names].join()) }
}

test('a subclass with options of its own keeps what its base says about methods, and nothing else', () => {
  const { info, lists } = subclass({ replicas: 5, checkpoint: 'manual' })
  expect(lists).toEqual(['balance,rate', 'rate', 'open', 'transfer'])
  expect([info.relaxed('transfer'), info.idleMs]).toEqual([undefined, undefined])
  expect(info.relaxed('open')).toBeDefined()
})

test('a subclass adds to the transactions of its base, and can replace its reads and creating methods', () => {
  const { lists } = subclass({ readOnly: ['balance'], creates: [], transactions: ['close'] })
  expect(lists).toEqual(['balance', '', '', 'transfer,close'])
})
