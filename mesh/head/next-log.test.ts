import { expect, test } from 'vitest'
import { emptyRegistry } from '../registry/state.ts'
import { Bench, pointerOf } from '../test-support/role.ts'
import { NextLog } from './next-log.ts'

test('a snapshot is written only once its log is recorded, so that a crash leaves no orphan', () => {
  const bench = new Bench('z', ['a', 'b', 'c'])
  const pointer = pointerOf('a', ['a', 'b', 'c'])
  const waiting: (() => void)[] = []
  new NextLog(bench.env, {
    ...pointer,
    table: emptyRegistry(pointer.meshId),
    holds: (_log, _term, then) => waiting.push(then),
    ready: () => {},
    failed: () => {},
  })
  bench.settle()
  expect(bench.blocks.size).toBe(0)
  for (const then of waiting) then()
  bench.settle()
  expect(bench.blocks.size).toBe(1)
})
