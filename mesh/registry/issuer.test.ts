import { expect, test } from 'vitest'
import { PointerStore } from '../pointer.ts'
import { Bench, pointerAfter, pointerOf, storedAs } from '../test-support/role.ts'
import { applyIssued } from './apply.ts'
import { snapshotBlocks } from './blocks.ts'
import { Follower } from './follower.ts'
import { Issuer } from './issuer.ts'
import { emptyRegistry } from './state.ts'

test('a command is repeated as soon as another log follows, also one of the same head, which forgot it', () => {
  const bench = new Bench('z', ['a'])
  const { env } = bench
  const pointer = pointerOf('a', ['a'])
  const pointers = new PointerStore(env, storedAs(pointer), () => {})
  const issuer = new Issuer(env, pointers, new Follower(env))
  const sent = (): number => {
    issuer.tick()
    bench.settle()
    return bench.take('cmd').length
  }
  issuer.issue({ kind: 'noop' }, () => {})
  expect([sent(), sent()]).toEqual([1, 0])
  pointers.adopt(pointerAfter(pointer))
  bench.settle()
  expect([sent(), sent()]).toEqual([1, 0])
})

test("a command whose answer was lost gets its result from this peer's registry", () => {
  const bench = new Bench('z', ['a'])
  const { env } = bench
  const pointer = pointerOf('a', ['a'])
  const follower = new Follower(env)
  follower.moveTo(pointer)
  const issuer = new Issuer(env, new PointerStore(env, storedAs(pointer), () => {}), follower)
  const results: unknown[] = []
  for (const _ of ['committed', 'lost']) issuer.issue({ kind: 'noop' }, (result) => results.push(result))
  bench.settle()
  const table = emptyRegistry(pointer.meshId)
  const result = applyIssued(table, bench.take('cmd')[0]!.issued)
  for (const block of snapshotBlocks(table, env.codec)) follower.apply(block)
  env.now += env.settings.resendMs * 2
  issuer.tick()
  bench.settle()
  expect(results).toEqual([result])
  expect(bench.take('cmd').map(({ issued }) => issued.n)).toEqual([2])
})
