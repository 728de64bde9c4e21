// Values that would do nothing, or something else than their author meant, are refused with advice.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { Actor, index, type MeshNode, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

const NOW = Date.UTC(2030, 0)
const DAY = 24 * 3600_000
const SECONDS = (NOW + 30 * DAY) / 1000

const WAITS = {
  seconds: (flow: Workflow) => flow.sleep('month', SECONDS - Date.now()),
  deadline: (flow: Workflow) => flow.step('pay', () => {}, { timeoutMs: Date.now() + 5000 }),
  number: (flow: Workflow) => flow.step('pay', () => {}, 5000 as never),
  text: (flow: Workflow) => flow.sleep('nap', 1, { cancellable: 'false' as never }),
}

class Plan extends Actor<{ rung: number }> {
  static indexes = { byRung: index((state: { rung: number }) => ({ key: state.rung })) }
  static options = { methods: { rung: { read: true } } }
  override state = { rung: 0 }
  rung() {
    return this.state.rung
  }
  at(when: Date | number) {
    this.schedule.at(when, this.ring)
  }
  after(ms: number) {
    this.schedule.after(ms, this.ring)
  }
  ring() {
    return ++this.state.rung
  }
  begin(wait: keyof typeof WAITS) {
    this.workflows.start(wait, this._wait, wait)
  }
  async _wait(flow: Workflow, wait: keyof typeof WAITS) {
    await WAITS[wait](flow)
  }
}

let mesh: TestMesh
beforeAll(async () => {
  mesh = await createTestMesh({ peers: 1, actors: { Plan }, now: NOW, log() {} })
  await mesh.actor(Plan, 'a').ring()
})
afterAll(() => mesh.close())

/** What JavaScript, or a value of the type `any`, lets through. */
const wrong = (value: unknown): never => value as never
const refusal = (text: string) => ({ code: 'BAD_INPUT', message: expect.stringContaining(text) })
const plan = () => mesh.actor(Plan, 'a')

test.each<[string, (node: MeshNode) => unknown]>([
  ['multiply it by 1000', () => plan().at(SECONDS)],
  ['multiply it by 1000', () => plan().at(new Date(SECONDS))],
  ['multiply it by 1000', () => plan().after(SECONDS - mesh.now)],
  ['multiply it by 1000', (node) => node.admin.actors.restore(Plan, { at: NOW / 1000 })],
  ['multiply it by 1000', () => createTestMesh({ now: NOW / 1000 })],

  ['of type Number', () => plan().with(wrong(5000))],
  ['of type AbortSignal', () => plan().with(wrong(AbortSignal.abort()))],
  ['of type Number', (node) => node.kv.put('key', 1, wrong(60))],
  ['of type Number', (node) => node.kv.delete('key', wrong(3))],
  ['of type Boolean', (node) => node.deleteActor(Plan, 'a', wrong(true))],
  ['of type Array', (node) => node.createActor(Plan, 'b', wrong([]))],

  ['options.limt does not exist', (node) => node.admin.actors.history(Plan, 'a', wrong({ limt: 1 }))],
  ['options.at does not exist', (node) => node.admin.actors.state(Plan, 'a', wrong({ at: NOW }))],

  ["timeoutMs is '5000'", () => plan().with({ timeoutMs: wrong('5000') })],
  ['give a duration', () => plan().with({ timeoutMs: NOW + 5000 })],
  ['give a duration', (node) => node.index(Plan, 'byRung').with({ timeoutMs: 2 ** 31 })],
  ['give a duration', (node) => node.transaction((_tx) => {}, { timeoutMs: wrong(true) })],
  ['maxRetries is NaN', () => plan().with({ maxRetries: Number.NaN })],
  ['maxRetries is -2', () => plan().with({ maxRetries: -2 })],
  ['give a number', (node) => node.admin.actors.erase({ waitMs: wrong('5') })],
  ['give a list', (node) => node.createActor(Plan, 'b', { init: wrong('ada') })],
  ['give a string', (node) => node.admin.deadLetters.list({ actor: wrong(Plan) })],
  ['not a function', (node) => node.on('warning', wrong(undefined))],

  ['give an AbortSignal', () => plan().with({ signal: wrong(new AbortController()) })],
  ['give an AbortSignal', (node) => node.states(Plan, ['a'], { signal: wrong(new AbortController()) })],
  ['give an AbortSignal', (node) => node.kv.watch('key', { signal: wrong(new AbortController()) })],
  [
    'give an AbortSignal',
    (node) => node.admin.actors.migrate(Plan, { signal: wrong(new AbortController()) }),
  ],

  ['takes no mustExist', () => mesh.node.actor('Plan', 'a').with({ mustExist: true }).watch['rung']!()],
  ['takes no idempotencyKey', () => plan().with({ idempotencyKey: 'k' }).connect()],
  ['takes no durability', () => plan().with({ durability: 'synced' }).connect()],

  ['give true or false', () => plan().with({ mustExist: wrong('false') })],
  ['give true or false', (node) => node.changes(Plan, { follow: wrong('false') })],
  ['give true or false', (node) => node.deleteActor(Plan, 'a', { force: wrong('false') })],
  ['give true or false', (node) => node.admin.actors.restart(Plan, 'a', { force: wrong('false') })],
  ['give true or false', (node) => node.admin.deadLetters.retry([1], { force: wrong('true') })],
  ['give true or false', (node) => node.admin.actors.erase({ all: wrong('false') })],
  [
    'give true or false',
    (node) => node.admin.actors.restore(Plan, { at: NOW, deleteCreated: wrong('false') }),
  ],
  [
    'give true or false',
    (node) =>
      node.admin.actors.import(Plan, { name: 'a', state: {}, version: 0 }, { replace: wrong('true') }),
  ],
  ['give true or false', () => createTestMesh({ peers: [{ host: wrong('false') }] })],
])('request %# is refused: %s', async (text, request) => {
  await expect(async () => request(mesh.node)).rejects.toMatchObject(refusal(text))
})

test.each<[keyof typeof WAITS, string]>([
  ['seconds', 'multiply it by 1000'],
  ['deadline', 'give a duration'],
  ['number', 'of type Number'],
  ['text', 'give true or false'],
])('a workflow fails for its option: %s', async (wait, text) => {
  const errors: unknown[] = []
  const off = mesh.on('workflow:failed', ({ error }) => errors.push(error))
  await mesh.actor(Plan, wait).begin(wait)
  await mesh.settle()
  off()
  expect(errors).toMatchObject([refusal(text)])
})

test.each<[unknown, string]>([
  ['5', 'replicas is of type String'],
  [{ copies: 5 }, 'replicas.copies does not exist'],
  [{ peers: 'ada' }, 'give a list of peers'],
])('a class with the replicas %j is refused', async (replicas, text) => {
  class Kept extends Actor {
    static options = { replicas: wrong(replicas) }
  }
  await expect(createTestMesh({ actors: { Kept: wrong(Kept) } })).rejects.toMatchObject(refusal(text))
})

test.each([0, DAY, NOW - 400 * DAY])('an alarm for the past time %i rings at once', async (when) => {
  const overdue = mesh.actor(Plan, `${when}`).with({ timeoutMs: Number.POSITIVE_INFINITY })
  await overdue.at(when)
  await mesh.advance(1000)
  expect(await overdue.ring()).toBe(2)
})

test('a test whose clock begins at 0 can set an alarm for February 1970', async () => {
  await mesh.close()
  mesh = await createTestMesh({ peers: 1, actors: { Plan }, now: 0 })
  await expect(plan().at(40 * DAY)).resolves.toBeUndefined()
})
