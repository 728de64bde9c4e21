// A gateway refuses options that it would otherwise ignore.

import { expect, test } from 'vitest'
import { settingsOf } from './options.ts'

test.each<[object, string]>([
  [{ budget: false }, 'budget is of type Boolean'],
  [{ limits: 1000 }, 'limits is of type Number'],
  [{ onError: console }, 'give a function'],
])('the options %# are refused', (options, text) => {
  expect(() => settingsOf({ user: () => undefined, actors: () => ({}), ...options })).toThrow(text)
})
