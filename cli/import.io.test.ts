// `mesh import` against real nodes. testnet/in-process/import.slow.test.ts has what an import does to one actor.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { builtInSamples, comparable } from '../checkpoint/test-support/built-ins.ts'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, type NodeOptions, unique } from '../node/index.ts'
import { cli, fakeNode, tempDir } from './test-support/run-cli.ts'

interface State {
  email: string
  trial?: boolean
  data?: unknown
}

class Account extends Actor<State> {
  static readonly indexes = { email: unique((s: State) => s.email) }
  override state: State = { email: '', trial: true }
  readonly #currency: string
  constructor(currency = 'EUR') {
    super()
    this.#currency = currency
  }
  set(email: string, data?: unknown): void {
    delete this.state.trial
    Object.assign(this.state, { email, data })
  }
  get() {
    return { ...this.state, currency: this.#currency }
  }
}

async function stage(options: Partial<NodeOptions> = {}) {
  const dataDir = options.dataDir ?? tempDir()
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const node = await createNode({ actors: { Account }, control: true, logger, ...options, dataDir })
  onTestFinished(() => node[CLOSE]())
  const mesh = (line: string, input = '') => cli(line.split(' '), { env: { MESH_DATA_DIR: dataDir }, input })
  return { node, mesh, dataDir }
}

function fileWith(text: string | Buffer): string {
  const file = join(tempDir(), 'actors.jsonl')
  writeFileSync(file, text)
  return file
}

const lineOf = (name: string, email: string) => JSON.stringify({ name, version: 0, state: { email } })

test('an export makes the same actors in an empty mesh', async () => {
  const from = await stage()
  const data = [
    new Map<unknown, unknown>([[1n, new Set([undefined, new Date(5)])]]),
    [Float32Array.of(Number.NaN, -0), BigInt64Array.of(-1n), Uint8Array.of(1), Buffer.of(2), -Infinity],
    { $date: '\u202e\u2028\r\n\ud800', $$: { constructor: 1 } },
  ]
  await from.node.actor(Account, 'ada', 'CHF').set('a@x', data)
  await from.node.actor(Account, 'bob').set('b@x', from.node.actor(Account, 'cy', 'USD'))
  const { out } = await from.mesh('export Account')
  const { node, mesh } = await stage()
  expect(await mesh('import Account', out)).toEqual({ code: 0, out: 'imported 2 actors\n', err: '' })
  expect(await node.actor(Account, 'ada').get()).toStrictEqual({ email: 'a@x', data, currency: 'CHF' })
  const cy = (await node.actor(Account, 'bob').get()).data as { get(): unknown }
  expect(await cy.get()).toMatchObject({ currency: 'USD' })
  expect((await node.index(Account, 'email').get('b@x'))?.name).toBe('bob')

  await node.actor(Account, 'ada').set('new@x')
  expect((await mesh('import Account', out)).out).toMatch(/^imported 0 actors, skipped 2 .*--replace/)
  expect((await node.actor(Account, 'ada').get()).email).toBe('new@x')
})

test('the last line of a name counts, a later line can free a value, and a bad line stops no other', async () => {
  const { node, mesh } = await stage()
  await node.actor(Account, 'ada').set('a@x')
  await node.actor(Account, 'gone').set('g@x')
  const lines = [
    lineOf('bob', 'first@x'),
    lineOf('bob', 'a@x'),
    lineOf('gone', 'g@x'),
    ...Array.from({ length: 140 }, (_, n) => lineOf(`u${n}`, `${n}@x`)),
    lineOf('ada', 'moved@x'),
    lineOf('thief', '0@x'),
    '{"name":"new","version":1,"state":{}}',
    '{"name":"gone","deleted":true}',
    '{"name":"never","deleted":true}',
  ]
  const { code, out, err } = await mesh(`import --replace Account ${fileWith(`${lines.join('\r\n')}\n\n`)}`)
  expect([code, out]).toEqual([14, 'imported 142 actors, deleted 1, 2 failed, skipped 1 (deleted already)\n'])
  expect(err).toMatch(/^mesh: line 145, Account\/thief: .*\nmesh: line 146, Account\/new: .*version 1/)
  const emails = node.index(Account, 'email')
  expect([(await emails.get('a@x'))?.name, await emails.count()]).toEqual(['bob', 142])
  const partly = await mesh('import Account', `{"name":"new","version":1,"state":{}}\n${lineOf('cy', 'c@x')}`)
  expect(partly).toMatchObject({ code: 1, out: 'imported 1 actor, 1 failed\n' })
})

test('an empty input is fine, but not with a file in place of the type', async () => {
  const { mesh } = await stage()
  expect(await mesh('import Account')).toMatchObject({ code: 0, out: 'imported 0 actors\n' })
  expect(await mesh('import accounts.jsonl')).toMatchObject({
    code: 1,
    err: expect.stringContaining('type first'),
  })
})

test('an actor whose migration throws is repaired with a line of the old or the new version', async () => {
  const first = await stage()
  for (const name of ['ada', 'bob']) await first.node.actor(Account, name).set(`${name}@x`, null)
  await first.node[CLOSE]()
  class Next extends Account {
    static readonly version = 1
    static migrate = (state: State) => ({ ...state, data: (state.data as string).toUpperCase() })
  }
  const { node, mesh } = await stage({ dataDir: first.dataDir, actors: { Account: Next } })
  await expect(node.actor(Next, 'ada').with({ timeoutMs: 500 }).get()).rejects.toThrow()
  for await (const _ of node.changes(Next, { follow: false, allowPartial: true })); // marks both states as skipped
  const [ada, bob] = [(await mesh('export Account/ada')).out, (await mesh('export Account/bob')).out]
  expect(JSON.parse(ada)).toMatchObject({ name: 'ada', version: 0, state: { data: null } })
  const repair = (line: string) => mesh(`import --replace Account ${fileWith(line)}`)
  expect(await repair(ada)).toMatchObject({ code: 2, err: expect.stringContaining('migrate failed') })
  expect(await repair(ada.replace('null', '"old"'))).toMatchObject({ code: 0 })
  expect(await repair(bob.replace('null', '"new"').replace('"version":0', '"version":1'))).toMatchObject({
    code: 0,
  })
  expect((await node.actor(Next, 'ada').get()).data).toBe('OLD')
  expect((await node.actor(Next, 'bob').get()).data).toBe('new')
  expect((await mesh('export Account/nobody')).code).toBe(12)
})

test.each([
  ['{"name":', 'is not JSON'],
  ['{"name":"a,"version":0}\n', 'is not JSON'],
  ['[{"name":"a","deleted":true}', 'no "]"'],
  ['[{"name":"a","deleted":true},]', '"{" must come here'],
  ['{"name":"a","version":0,"state":{"id":1234567890123456789}}', 'at state.id'],
  ['{"name":"a","version":0,"state":{"__proto__":{}}}', 'at state.__proto__'],
  ['{"name":"a","version":0}', '"deleted":true'],
  ['{"name":"","version":0,"state":{}}', '"name":"…"'],
  ['{"name":"a","state":{}}', '"version" must'],
  ['{"name":"a","version":0,"state":"{}"}', '"state" must'],
  ['{"name":"a","version":0,"state":{},"args":1}', '"args" must'],
  ['{"name":"a","version":0,"state":{},"arg":[]}', 'arg does not exist'],
  ['{"name":"a","version":0,"state":{"at":{"$date":"soon"}}}', '$date'],
  ['{"name":"a","version":0,"state":{"$price":1}}', '$$price'],
  ['{"name":"a","version":0,"state":{"$map":[1]}}', '$map'],
])('%s is refused before anything is imported', async (line, advice) => {
  const node = await fakeNode()
  const { code, err } = await cli(['import', 'Account'], { node, input: `${lineOf('ok', '')}\n${line}` })
  expect([code, node.asked]).toEqual([2, []])
  expect(err).toContain('line 2: ')
  expect(err).toContain(advice)
})

test('any state survives an export and an import', async () => {
  const bytes = fc.uint8Array()
  const leaf = fc.oneof(
    fc.constantFrom(undefined, null, true, 2 ** 60, 1e21, -0),
    fc.double(),
    fc.double({ min: 2 ** 52, max: 1e22 }),
    fc.bigInt(),
    fc.date(),
    fc.string({ unit: fc.nat(0xffff).map((unit) => String.fromCharCode(unit)) }),
    fc.string({ unit: fc.constantFrom(...'"\\{}[],\n\0\ufeff\ufffd😀') }),
    bytes,
    bytes.map((each) => Buffer.from(each)),
    fc.int16Array(),
    fc.uint32Array(),
    fc.float32Array(),
    fc.float64Array(),
    fc.bigInt64Array(),
  )
  const key = fc
    .oneof(fc.constantFrom('$date', '$', '$$', '', '7'), fc.string())
    .filter((each) => each !== '__proto__')
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      leaf,
      fc.array(tie('value'), { maxLength: 4 }),
      fc.array(tie('value'), { maxLength: 4 }).map((items) => new Set(items)),
      fc.array(fc.tuple(leaf, tie('value')), { maxLength: 4 }).map((pairs) => new Map(pairs)),
      fc.dictionary(key, tie('value'), { maxKeys: 4, noNullPrototype: true }),
    ),
  }))
  const states = await fc.sample(fc.array(value, { minLength: 20 }), { seed: 1, numRuns: 12 })
  const from = await stage()
  await Promise.all(states.map((data, n) => from.node.actor(Account, `${n}`).set(`${n}`, data)))
  const { node, mesh } = await stage()
  expect(await mesh('import Account', (await from.mesh('export Account')).out)).toMatchObject({ code: 0 })
  for (const [n, data] of states.entries())
    expect((await node.actor(Account, `${n}`).get()).data).toStrictEqual(data)
})

test('an array, pretty-printed lines and UTF-16 are imported, and an error names its line in them', async () => {
  const { node, mesh } = await stage()
  const actors = ['é', '}"'].map((name) => ({ name, version: 0, state: { email: name, data: [17] } }))
  const pretty = JSON.stringify(actors, null, 2)
  const inputs = [
    JSON.stringify(actors),
    actors.map((each) => JSON.stringify(each, null, 2)).join('\n'),
    Buffer.from(`\ufeff${pretty.replaceAll('\n', '\r\n')}`, 'utf16le'),
  ]
  for (const input of inputs)
    expect((await mesh(`import --replace Account ${fileWith(input)}`)).out).toBe('imported 2 actors\n')
  expect(await node.actor(Account, 'é').get()).toMatchObject({ email: 'é', data: [17] })
  for (const wrong of ['1e999', '{"$date":"2030-02-30"}', 'None']) {
    const { err } = await mesh('import Account', pretty.replace(/17(?!.*17)/s, wrong))
    expect(err).toMatch(/^mesh: line 18: .* \[1\]\.state\.data\[0\]/)
  }
})

test('an import stops when the mesh is unavailable, and says how to go on', async () => {
  const node = await fakeNode()
  node.admin.actors.import = () =>
    Promise.reject(Object.assign(new Error('no head'), { code: 'MESH_UNAVAILABLE' }))
  expect(await cli(['import', 'Account'], { node, input: lineOf('a', '') })).toMatchObject({
    code: 10,
    err: expect.stringContaining('line 1, and goes on if you run it again'),
  })
})

test("JavaScript's own values go through an export and an import, and are arguments and results of commands", async () => {
  const { node, mesh } = await stage()
  const data = builtInSamples()
  const dataOf = async (name: string) => comparable((await node.actor(Account, name).get()).data)
  await node.actor(Account, 'ada').set('a@x', data)
  const { out } = await mesh('export Account')
  expect((await mesh('export Account/ada')).out).toContain(JSON.stringify(JSON.parse(out).state))
  await node.actor(Account, 'ada').set('a@x')
  expect((await mesh('import Account --replace', out)).code).toBe(0)
  expect(await dataOf('ada')).toEqual(comparable(data))

  const argument = JSON.stringify(JSON.parse(out).state.data).replaceAll(' ', '\\u0020')
  expect((await mesh(`call Account/bob set b@x ${argument}`)).code).toBe(0)
  expect(await dataOf('bob')).toEqual(comparable(data))
  await mesh(`kv put all ${argument}`)
  expect(comparable((await node.kv.get('all'))?.value)).toEqual(comparable(data))
  await mesh('actors create Account/cy {"$URL":"a:b"}')
  expect((await node.actor(Account, 'cy').get()).currency).toEqual(new URL('a:b'))
  await mesh('call Account/cy set c@x [{"$ref":"#"},{"$$set":1},{"$set":1,"$inc":2}]')
  expect(await dataOf('cy')).toEqual(comparable([{ $ref: '#' }, { $set: 1 }, { $set: 1, $inc: 2 }]))
  expect(await mesh('call Account/cy set c@x {"$PlainDate":"2030-02-30"}')).toMatchObject({
    code: 2,
    err: expect.stringContaining('"2030-01-31"'),
  })

  const shown = {
    zoned: String(data.zoned),
    url: data.url.href,
    pattern: String(data.pattern),
    buffer: 'base64:AQID',
    error: { name: 'RangeError', message: 'too far', cause: { message: 'why' }, at: [[1, [2]]] },
  }
  expect(JSON.parse((await mesh('call Account/bob get')).out).data).toMatchObject(shown)
  expect(JSON.parse((await mesh('actors state Account/bob --json')).out).state.data).toMatchObject(shown)
})
