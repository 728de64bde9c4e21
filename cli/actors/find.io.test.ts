// `mesh actors find` and `mesh export`, against a real node, and a fake one for what goes wrong.

import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../../node/api/close.ts'
import { Actor, createNode, index } from '../../node/index.ts'
import { cli, fakeNode, startCli, tempDir } from '../test-support/run-cli.ts'

class Ticket extends Actor {
  static readonly indexes = {
    mine: index((s: Ticket['state']) => ({ key: [s.assignee, s.at], value: { title: s.title } })),
  }
  override state = { assignee: '' as string | null, at: new Date(0), title: '' as unknown }
  set(assignee: string | null, year: number, title: unknown): void {
    this.state = { assignee, at: new Date(`${year}`), title }
  }
}
class Other extends Ticket {}

async function stage() {
  const dataDir = tempDir()
  const node = await createNode({ dataDir, actors: { Ticket, Other }, control: true })
  onTestFinished(() => node[CLOSE]())
  await node.actor(Ticket, 'a').set('ada', 2001, 'first')
  await node.actor(Ticket, 'b').set('ada', 2002, 'second\u001b')
  await node.actor(Ticket, 'c').set(null, 2003, 3n)
  const setup = { env: { MESH_DATA_DIR: dataDir } }
  return { node, setup, mesh: (line: string) => cli(line.split(' '), setup) }
}

const linesOf = (out: string) =>
  out
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line))

test('find shows columns, pages, ranges and counts', async () => {
  const { mesh } = await stage()
  const { out } = await mesh('actors find Ticket mine ada --reverse --limit 1')
  expect(out).toMatch(/^ACTOR +KEY 1 +KEY 2 +TITLE\nTicket\/b +ada +2002-01-01\S+ +second\?\n/)
  const next = await mesh(`actors find Ticket mine ada --reverse --json ${/--after \S+/.exec(out)}`)
  expect(JSON.parse(next.out)).toEqual({
    rows: [{ name: 'a', key: ['ada', { $date: '2001-01-01T00:00:00.000Z' }], value: { title: 'first' } }],
  })
  for (const range of ['ada --gt {"$date":"2001-06-01"}', 'null', '--lte [null]'])
    expect((await mesh(`actors find Ticket mine ${range} --count`)).out, range).toBe('1\n')
  expect(await mesh('actors find Ticket mine bob')).toMatchObject({
    code: 0,
    out: expect.stringContaining('no rows'),
  })
  expect(await mesh('actors find Ticket yours')).toMatchObject({
    code: 2,
    err: expect.stringContaining('It has mine'),
  })
  expect((await mesh('actors find Ticket mine {"$date":"soon"}')).code).toBe(2)
})

test('find needs --allow-partial while an actor fails its migration', async () => {
  class Picky extends Ticket {
    static readonly version = 1
    static migrate(state: Ticket['state']): Ticket['state'] {
      if (state.assignee === null) throw new Error('nobody has it')
      return state
    }
  }
  const { node: before, setup, mesh } = await stage()
  await before.index(Ticket, 'mine').count()
  await before[CLOSE]()
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const dataDir = setup.env.MESH_DATA_DIR
  const node = await createNode({ dataDir, actors: { Ticket: Picky, Other }, control: true, logger })
  onTestFinished(() => node[CLOSE]())
  await node.admin.actors.migrate('Ticket')
  const page = await mesh('actors find Ticket mine --allow-partial --json')
  expect([page.code, JSON.parse(page.out)]).toMatchObject([0, { rows: { length: 3 }, incomplete: true }])
  expect(await mesh('actors find Ticket mine --allow-partial --count')).toMatchObject({ code: 0, out: '3\n' })
  expect(await mesh('actors find Ticket mine')).toMatchObject({
    code: 10,
    out: '',
    err: expect.stringContaining('--allow-partial'),
  })
})

test('find shows the progress of an index that is not ready, and no rows', async () => {
  const node = await fakeNode()
  const status = vi.fn(async () => ({ ready: false, progress: 0.4, rows: 7, why: 'it has read 40 %' }))
  Object.assign(node, { index: () => ({ status, with: () => ({ count: async () => 20 }) }) })
  const err = expect.stringContaining('7 rows so far: it has read 40 %')
  expect(await cli(['actors', 'find', 'T', 'i', '--timeout', '1ms'], { node })).toEqual({
    code: 10,
    out: '',
    err,
  })
  status
    .mockResolvedValueOnce(await status())
    .mockResolvedValue({ ready: true, progress: 1, rows: 20, why: '' })
  expect(await cli(['actors', 'find', 'T', 'i', '--count'], { node })).toEqual({ code: 0, out: '20\n', err })
})

test('export gives all states, goes on from a cursor, follows, and loses no value', async () => {
  const { node, mesh, setup } = await stage()
  const all = await mesh('export Ticket')
  expect(all.code).toBe(0)
  expect(new Set(linesOf(all.out).map(({ name }) => name))).toEqual(new Set('abc'))
  const { cursor } = linesOf(all.out).at(-1)
  await node.deleteActor('Ticket', 'a')
  const following = startCli(['export', 'Ticket', '--after', cursor, '--follow'], setup)
  const sees = (line: object) =>
    vi.waitFor(() => expect(linesOf(following.out()).at(-1)).toMatchObject(line), 30_000)
  await sees({ name: 'a', deleted: true })
  const values = [
    [new Map([[1n, new Set([undefined])]]), { $map: [[{ $bigint: '1' }, { $set: [{ $undefined: true }] }]] }],
    [Float32Array.of(Number.NaN, -0), { $Float32Array: [{ $number: 'NaN' }, { $number: '-0' }] }],
    [Uint8Array.of(1), { $bytes: 'AQ==' }],
    [{ $date: '\u202e\u2028\n' }, { $$date: '\u202e\u2028\n' }],
    [node.actor(Ticket, 'c'), { $actor: ['Ticket', 'c'] }],
  ]
  await node.actor(Ticket, 'b').set(
    'ada',
    2002,
    values.map(([value]) => value),
  )
  await sees({ name: 'b', state: { title: values.map(([, json]) => json) } })
  following.signal()
  expect(await following.exit).toBe(0)
  expect((await mesh(`export Other --after ${cursor}`)).code).toBe(13)
  expect((await mesh('export Ticket --after nonsense')).code).toBe(2)
  expect((await mesh('export Tickets')).code).toBe(1)
})

test('an export waits for a slow reader, and does not pass for whole when it is interrupted', async () => {
  const node = await fakeNode()
  let given = 0
  Object.assign(node, {
    async *changes() {
      while (given++ < 200) yield { name: 'a', state: 'x'.repeat(100_000), cursor: 'c' }
    },
  })
  const read = Promise.withResolvers<void>()
  const run = startCli(['export', 'T', '--data-dir', node.dataDir], { flushed: read.promise })
  await vi.waitFor(() => expect(run.out()).not.toBe(''), 30_000)
  for (let n = 0; n < 10; n++) await cli(['members'], { node })
  expect(linesOf(run.out())).toHaveLength(1)
  expect(given).toBeLessThan(200)
  run.signal()
  read.resolve()
  expect(await run.exit).toBe(130)
})

test('the time-out holds while the index does not answer', async () => {
  const node = await fakeNode()
  vi.spyOn(node, 'index').mockReturnValue({ status: () => new Promise(() => {}) } as never)
  expect(await cli(['actors', 'find', 'Ticket', 'mine', '--timeout', '50ms'], { node })).toMatchObject({
    code: 10,
    err: expect.stringContaining('has not answered in time'),
  })
})
