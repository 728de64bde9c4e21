// A small peer asks a large one for more than it could decode.

import { expect, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { runtimeMesh } from './test-support/runtime-mesh.ts'

const ROWS = 25_000
const rows = (length: number): object[] => Array.from({ length }, () => ({}))

class Sheet extends Actor {
  static readonly options = { methods: { read: { read: true } } }
  override state = { rows: [] as object[] }
  fill(count: number): object[] {
    this.state.rows = rows(count)
    return this.state.rows
  }
  read(): object[] {
    return this.state.rows
  }
}

test('a result, a watch and many states are weighed before they are decoded', async () => {
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Sheet], { limits: { stateBytes: 2 ** 30, arrayBytes: 2 ** 30 } })
  await mesh.await(runtime.ref(Sheet, 'first').read())
  const small = (await mesh.add('b', [], { limits: { stateBytes: 2 ** 20, arrayBytes: 2 ** 20 } })).runtime
  const refusal = { code: 'TOO_LARGE', message: expect.stringContaining('this peer allows 2 MiB') }
  const heavy = small.ref(Sheet, 'heavy')
  await expect(mesh.await(heavy.fill(2 * ROWS))).rejects.toMatchObject({ ...refusal, executed: 'unknown' })
  await expect(mesh.await(heavy.watch.read()[Symbol.asyncIterator]().next())).rejects.toMatchObject(refusal)
  for (const name of ['x', 'y'])
    expect(await mesh.await(small.ref(Sheet, name).fill(ROWS))).toHaveLength(ROWS)
  await expect(mesh.await(small.queries.states(Sheet, ['heavy', 'x', 'y']))).rejects.toMatchObject(refusal)
  expect(await mesh.await(small.queries.states(Sheet, ['heavy', 'x']))).toHaveLength(2)
})
