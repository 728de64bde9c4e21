import { expect, test } from 'vitest'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { Draft } from './draft.ts'

test('[searches-have-a-budget] a large cache is not searched in every write, and hides no mistake of another method', () => {
  let searches = 0
  const counter = new Proxy({}, { get: () => void searches++ })
  class Keeper {
    readonly cache: unknown[] = [counter, ...new Array(20_000).fill(0)]
    current: unknown
  }
  const owner = new Keeper()
  function write(method: string, code: (state: object) => unknown): void {
    const draft = new Draft(new StateCopies({}).newest)
    draft.call = { owner, origin: { method } } as never
    code(draft.state as object)
    draft.finish()
  }
  for (let round = 0; round < 100; round++) write('count', () => {})
  expect(searches).toBeLessThan(10)
  expect(() => write('count', (state) => (owner.current = state))).toThrow('this.current keeps')
  expect(() => write('fill', (state) => owner.cache.push(state))).toThrow('this.cache keeps')
})
