import { expect, test } from 'vitest'
import { Accounts } from './accounts.ts'
import { SharedFrame } from './frames.ts'
import { settingsOf } from './options.ts'

test('[shared-frame-counts-once] a frame counts for the first user who has not read it', () => {
  const settings = settingsOf({ user: () => undefined, actors: () => ({}), budget: { heldBytes: 1000 } })
  const accounts = new Accounts({}, settings)
  const budgets = ['ada', 'bob', 'eve'].map((user) => accounts.admit(user))
  const areFull = () => budgets.map(({ holdings }) => holdings.refusalOf('request') !== undefined)
  const frame = SharedFrame.ofMessage('x'.repeat(2000), true)
  const [ada, bob, eve] = budgets.map((budget) => frame.hold(budget))
  bob!()
  expect(areFull()).toEqual([true, false, false])
  ada!()
  expect(areFull()).toEqual([false, false, true])
  eve!()
  expect(budgets.every(({ holdings }) => holdings.isEmpty)).toBe(true)
})
