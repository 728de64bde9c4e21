import { expect, test, vi } from 'vitest'
import { Bench, pointerOf, store } from '../test-support/role.ts'
import { LogWriter } from './writer.ts'

const { key: log, keepers } = pointerOf('a', ['a', 'b', 'c'])

/** The writer on `a` has written one block. No keeper has answered yet, not even its own. */
function written() {
  const bench = new Bench('a', ['b', 'c'])
  const owner = { committed: vi.fn(), sealed: vi.fn(), keeperLost: vi.fn() }
  const writer = new LogWriter(bench.env, { key: log, class: 'journal', order: 1, keepers, length: 0 }, owner)
  writer.append(new Uint8Array(1), () => {})
  bench.settle()
  const acknowledge = (by: string) => writer.handle({ kind: 'ack', log, store: store(by), length: 1 })
  return { writer, owner, acknowledge }
}

test.each([
  ['a', 'b'],
  ['b', 'a'],
  ['b', 'c'],
])('W1 a block needs the answers of a majority: %s is not enough without %s', (first, second) => {
  const { owner, acknowledge } = written()
  acknowledge(first)
  expect(owner.committed).not.toHaveBeenCalled()
  acknowledge(second)
  expect(owner.committed).toHaveBeenCalledExactlyOnceWith(1)
})

test('W3 nothing is committed after one keeper has sealed the log', () => {
  const { writer, owner, acknowledge } = written()
  acknowledge('a')
  writer.handle({ kind: 'logSealed', log, store: store('b') })
  acknowledge('c')
  expect(owner.committed).not.toHaveBeenCalled()
  expect(owner.sealed).toHaveBeenCalledOnce()
})
