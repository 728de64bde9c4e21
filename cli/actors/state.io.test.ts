import { expect, onTestFinished, test, vi } from 'vitest'
import { cli, fakeNode } from '../test-support/run-cli.ts'

const CLEAR = '\u001b[2J'

test('state: nested, shortened, and harmless for a terminal', async () => {
  const node = await fakeNode()
  const state = {
    owner: `ada${CLEAR}\u009b2J`,
    lines: Array.from({ length: 50 }, (_, n) => ({ sku: `article ${n}`, amount: n })),
    text: 'x'.repeat(1000),
    seen: new Map([[`a${CLEAR}`, 1]]),
  }
  node.currentState = {
    state,
    record: 7,
    at: 0,
    version: 0,
    args: [],
    fields: [],
    taskQueue: [`The alarm "${CLEAR}" runs ship.`],
    notes: ['ship has been running for 12 s.'],
  }
  const { code, out } = await cli(['actors', 'state', 'Cart/ada'], { node })
  expect(code).toBe(0)
  expect(out).toContain('Cart/ada, record 7, 1970-01-01T00:00:00.000Z\n{\n  owner: "ada')
  expect(out).toContain('    { sku: "article 19", amount: 19 }\n    … 30 items more\n  ]\n')
  expect(out).toContain(`text: "${'x'.repeat(53)}"… 947 characters more\n`)
  expect(out).toMatch(/}\nThe alarm ".*" runs ship\.\nship has been running for 12 s\.\n$/)
  // biome-ignore lint/suspicious/noControlCharactersInRegex: none may be left
  expect(out).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f]/)
  const { state: whole } = JSON.parse((await cli(['actors', 'state', 'Cart/ada', '--json'], { node })).out)
  expect(whole).toEqual({ ...state, seen: { [`a${CLEAR}`]: 1 } })
})

test('JSON and errors steer no terminal either, and JSON keeps its meaning', async () => {
  const node = await fakeNode()
  const state = `${CLEAR}\\\u009b2J\u202e\u007f`
  node.currentState = {
    state: [state],
    record: 1,
    at: 0,
    version: 0,
    args: [],
    fields: [],
    taskQueue: [],
    notes: [],
  }
  const { out } = await cli(['actors', 'state', 'Cart/ada', '--json'], { node })
  const { err } = await cli(['actors', 'state', 'Cart/ada', `--${state}`], { node })
  expect(out + err).toMatch(/^[\n -~]+$/)
  expect(JSON.parse(out).state).toEqual([state])
})

test('state: an earlier record, and a part of it', async () => {
  const node = await fakeNode()
  node.currentState = {
    state: { orders: [{ 'a.b': [1, 2] }] },
    record: 3,
    at: undefined,
    version: 0,
    args: [],
    fields: [],
    taskQueue: [],
    notes: [],
  }
  const part = (path: string) =>
    cli(['actors', 'state', 'Cart/ada', '--record', '3', '--path', path], { node })
  expect(await part('orders[0]["a.b"][1]')).toMatchObject({ code: 0, out: 'Cart/ada, record 3\n2\n' })
  expect(node.asked).toEqual(['state Cart/ada 3'])
  expect(await part('orders[4].sku')).toMatchObject({
    code: 2,
    err: expect.stringContaining('there is no [4] in orders'),
  })
  expect(await part('orders..x')).toMatchObject({ code: 2, err: expect.stringContaining('is not a path') })
})

test('explain: sentences, and what to do', async () => {
  const node = await fakeNode()
  expect(await cli(['explain', 'Cart/ada'], { node })).toEqual({
    code: 0,
    out: 'Cart/ada answers calls.\nWhat to do: Start 1 more peer.\n',
    err: '',
  })
  expect(JSON.parse((await cli(['explain', 'Cart/ada', '--json'], { node })).out)).toMatchObject({
    answers: true,
  })
})

test('explain: a workflow is a time line, with errors and what is due', async () => {
  const node = await fakeNode()
  const errors = [{ at: 500, text: 'Error: overloaded' }]
  const steps = [
    { name: 'model', kind: 'step', status: 'done', attempts: 2, startedAt: 0, endedAt: 2000, errors },
    { name: 'yes', kind: 'until', status: 'waiting', attempts: 0, startedAt: 2000, dueAt: 9000, errors: [] },
  ] as const
  const workflows = [{ id: 'answer', method: '_answer', status: 'running', startedAt: 0, steps }] as const
  const explained = await node.admin.actors.explain('Cart', 'ada')
  node.admin.actors.explain = async () => ({ ...explained, advice: [], workflows })
  vi.setSystemTime(5000)
  onTestFinished(() => void vi.useRealTimers())
  expect((await cli(['explain', 'Cart/ada'], { node })).out).toBe(`Cart/ada answers calls.

The workflow "answer" (_answer) began at 1970-01-01T00:00:00.000Z, and is running.
         +0 ms  step   model  done after 2.0 s, 2 attempts
       +500 ms  error  Error: overloaded
        +2.0 s  until  yes    waiting for 3.0 s, times out in 4.0 s
`)
})
