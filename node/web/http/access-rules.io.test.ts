// [undefined-opens-nothing]: a rule that lacks a part lets nobody in.

import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, index } from '../../index.ts'
import { exposeIndex } from './expose.ts'
import { createGateway } from './gateway.ts'

class Paper extends Actor<{ level: number }> {
  static readonly indexes = { byLevel: index(({ level }: Paper['state']) => ({ key: ['firm', level] })) }
  override state = { level: 0 }
  write(level: number): void {
    this.state.level = level
  }
}

const prefix = ['firm'] as const

async function start(login: object = {}) {
  const mesh = await createTestMesh({ peers: [{ actors: { Paper } }], log: () => {} })
  onTestFinished(() => mesh.close())
  for (const level of [1, 9]) await mesh.actor(Paper, `${level}`).write(level)
  /** The body of the answer, or else what the app has heard, or else the status. */
  async function read(range: unknown, method = 'count', headers = {}): Promise<unknown> {
    const errors: unknown[] = []
    const gateway = createGateway(mesh.node, {
      user: () => ({ id: 'ada', ...login }),
      actors: () => ({}),
      lists: () => ({ papers: exposeIndex(Paper, 'byLevel', { range: () => range as false }) }),
      onError: (error) => errors.push(error),
    })
    onTestFinished(() => gateway.close())
    const answer = await gateway.fetch(
      new Request(`http://localhost/mesh/lists/papers/${method}`, { headers }),
    )
    return answer.ok ? answer.json() : (errors[0] ?? answer.status)
  }
  return { mesh, read }
}

test('a range that lacks a part is an error, in a page, a count and a watch', async () => {
  const { read } = await start()
  const lacking = [undefined, null, Number.NaN, new Date(Number.NaN), [], [undefined], Array(1), [[1]]]
  for (const range of [
    ...['gt', 'gte', 'lt', 'lte'].flatMap((name) => lacking.map((bound) => ({ prefix, [name]: bound }))),
    ...[undefined, null, ['firm', undefined], Array(1), [[]]].map((prefix) => ({ prefix })),
    ...[undefined, [undefined], Array(1), [[]], [prefix, []], [[undefined]]].map((prefixes) => ({
      prefixes,
    })),
    { prefix: [], prefixes: undefined },
    { prefix, ltee: 1 },
    {},
    true,
  ])
    for (const [method, accept] of [
      ['count', '*/*'],
      ['page', '*/*'],
      ['page', 'text/event-stream'],
    ])
      expect(await read(range, method, { accept }), inspect(range)).toMatchObject({ code: 'BAD_INPUT' })
})

test('no range is a refusal, no prefixes are no rows, and an inherited bound counts', async () => {
  const { read } = await start()
  expect(await read(undefined)).toBe(403)
  expect(await read({ prefixes: [] })).toBe(0)
  expect(await read(Object.create({ prefix, lte: 1 }))).toBe(1)
  expect(await read({ prefix })).toBe(2)
})

test('the compiler finds a bound that is misspelt, or may be undefined', () => {
  // @ts-expect-error: no range has that field
  exposeIndex(Paper, 'byLevel', { range: () => ({ prefix, ltee: 1 }) })
  // @ts-expect-error: the user may have no clearance
  exposeIndex(Paper, 'byLevel', { range: ({ id }) => ({ prefix, lte: new Map([['ada', 1]]).get(id) }) })
})

test('a login whose end is in seconds is an error, and does not count as expired', async () => {
  const { read } = await start({ loginExpiresAt: new Date(Date.now() / 1000) })
  expect(String(await read({ prefix }))).toContain('multiply it by 1000')
})

test('a login whose end is undefined is an error, and so is a rule that does not exist', async () => {
  const { mesh, read } = await start({ loginExpiresAt: undefined })
  expect(String(await read({ prefix }))).toContain('loginExpiresAt is undefined')
  const rules = { allow: () => true, deny: () => true, methods: {} }
  expect(() =>
    createGateway(mesh.node, {
      user: () => undefined,
      actors: (expose) => ({ Paper: expose(Paper, rules) }),
    }),
  ).toThrow('actors.Paper.deny does not exist')
})
