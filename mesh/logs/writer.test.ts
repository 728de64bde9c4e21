import { expect, test, vi } from 'vitest'
import { Bench, pointerOf, store } from '../test-support/role.ts'
import { LogWriter } from './writer.ts'

const { key: log, replicas } = pointerOf('a', ['a', 'b', 'c'])

/** The writer on `a` has written one block. No replica has answered yet, not even its own. */
function written() {
  const bench = new Bench('a', ['b', 'c'])
  const delegate = { committed: vi.fn(), sealed: vi.fn(), replicaLost: vi.fn() }
  const writer = new LogWriter(
    bench.env,
    { key: log, class: 'journal', ordinal: 1, replicas, length: 0 },
    delegate,
  )
  writer.append(new Uint8Array(1), () => {})
  bench.settle()
  const acknowledge = (by: string) => writer.handle({ kind: 'ack', log, store: store(by), length: 1 })
  return { bench, writer, delegate, acknowledge }
}

test.each([
  ['a', 'b'],
  ['b', 'a'],
  ['b', 'c'],
])(
  '[commit-by-majority] a block needs the answers of a majority: %s is not enough without %s',
  (first, second) => {
    const { delegate, acknowledge } = written()
    acknowledge(first)
    expect(delegate.committed).not.toHaveBeenCalled()
    acknowledge(second)
    expect(delegate.committed).toHaveBeenCalledExactlyOnceWith(1)
  },
)

test('[seal-ends-writer] nothing is committed after one replica has sealed the log', () => {
  const { writer, delegate, acknowledge } = written()
  acknowledge('a')
  writer.handle({ kind: 'logSealed', log, store: store('b') })
  acknowledge('c')
  expect(delegate.committed).not.toHaveBeenCalled()
  expect(delegate.sealed).toHaveBeenCalledOnce()
})

test('a replica is behind only until it has caught up, and not until the next comparison', () => {
  const { bench, writer, acknowledge } = written()
  const behindAfter = (ms: number) => {
    bench.env.now += ms
    writer.tick()
    return writer.behind.map(({ peer }) => peer)
  }
  acknowledge('a')
  expect(behindAfter(5000)).toEqual([])
  expect(behindAfter(5000)).toEqual(['b', 'c'])
  acknowledge('b')
  expect(behindAfter(25)).toEqual(['c'])
})
