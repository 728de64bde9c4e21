import { afterEach, expect, test } from 'vitest'
import { actorKey } from '../../../mesh/ids.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { methodRan } from '../../api/channels.ts'
import type { MethodMetrics } from '../../api/metrics.ts'
import { Counter, Store } from '../../kernel/test-support/types.ts'
import { MethodTable } from './method-table.ts'

const ends: (() => void)[] = []
afterEach(() => {
  for (const end of ends.splice(0)) end()
})

async function measuredMesh(): Promise<{ mesh: RuntimeMesh; metrics: (method: string) => MethodMetrics[] }> {
  const mesh = runtimeMesh()
  const tables: MethodTable[] = []
  for (const name of ['a', 'b', 'c']) {
    const { peer } = await mesh.add(name, [Counter, Store])
    const table = new MethodTable(peer.self)
    tables.push(table)
    ends.push(() => table.stop())
  }
  const metrics = (method: string): MethodMetrics[] =>
    tables.flatMap((table) => table.metrics([])).filter((each) => each.method === method)
  return { mesh, metrics }
}

test('a run counts once, on the peer that has the actor, whoever called it', async () => {
  const { mesh, metrics } = await measuredMesh()
  for (const name of ['a', 'b', 'c', 'a'])
    await mesh.await(mesh.node(name).runtime.ref(Counter, 'x').increment())
  const [only, ...others] = metrics('increment')
  expect(others).toEqual([])
  expect(only).toMatchObject({ type: 'Counter', calls: 4, errors: {} })
  expect(only!.times.buckets.reduce((sum, count) => sum + count)).toBe(4)
})

test('what a method throws counts once in the mesh, by its code or class', async () => {
  const { mesh, metrics } = await measuredMesh()
  const failed = (method: string) =>
    mesh.await(
      mesh
        .node('a')
        .runtime.call('Counter', 'x', method, [1])
        .catch(() => {}),
    )
  await failed('failAfter')
  await failed('failAfter')
  await failed('bad')
  expect(metrics('failAfter').map(({ calls, errors }) => ({ calls, errors }))).toEqual([
    { calls: 2, errors: { NOPE: 2 } },
  ])
  expect(metrics('bad').map(({ errors }) => errors)).toEqual([{ BAD_STATE_CHANGE: 1 }])
})

test('recent errors have a limit for each actor, and for the number of actors', () => {
  const table = new MethodTable('a')
  ends.push(() => table.stop())
  const run = { peer: 'a', type: 'Room', method: 'say', by: 'call', waitedMs: 0, durationMs: 0 } as const
  const fail = (name: string, errorText: string) =>
    methodRan.publish({ ...run, name, error: 'NOPE', errorText })
  const textsOf = (name: string) => table.errorsOf(actorKey('Room', name)).map(({ text }) => text)
  fail('quiet', 'x'.repeat(10_000))
  for (let n = 0; n < 1000; n++) fail('loud', `${n}`)
  expect([textsOf('quiet'), textsOf('loud').length, textsOf('loud')[0]]).toEqual([
    ['x'.repeat(300)],
    10,
    '999',
  ])
  for (let n = 0; n < 199; n++) fail(`${n}`, 'once')
  expect([textsOf('quiet'), textsOf('loud').length]).toEqual([[], 10])
})

test('a call that nobody answers counts at its caller', async () => {
  const { mesh, metrics } = await measuredMesh()
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.call('Counter', 'x', 'get', []))
  mesh.isolate('a')
  const late = runtime.call('Counter', 'new', 'get', [], { timeoutMs: 100 }).catch(() => {})
  await mesh.await(late)
  const errors = metrics('get').flatMap((each) => Object.keys(each.errors))
  expect(errors).toEqual(['ACTOR_UNAVAILABLE'])
})
