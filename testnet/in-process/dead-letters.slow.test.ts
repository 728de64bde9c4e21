import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { CLOSE } from '../../node/api/close.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { createTestMesh } from './index.ts'

/** The world outside of the mesh. */
const outside = { failures: 0, runs: 0, isDown: true, node: undefined as MeshNode | undefined }
beforeEach(() => {
  outside.failures = 0
  outside.runs = 0
  outside.isDown = true
})

class Mailer extends Actor<{ sent: string[] }> {
  static readonly options: ActorOptions = {}
  override state = { sent: [] as string[] }
  protected override onActivate() {
    if (outside.isDown && this.context.name.startsWith('down')) throw new Error('its database is down')
  }
  mail(to: string) {
    outside.runs++
    if (to === 'nobody' || outside.failures-- > 0) throw new Error('503')
    this.state.sent.push(to)
  }
  sent() {
    return this.state.sent
  }
}

class Order extends Actor {
  async tell(mailer: string, ...all: string[]) {
    for (const to of all) await this.context.actor(Mailer, mailer).send.mail(to)
  }
  async tellThrough(order: string, to: string) {
    await this.context.actor(Order, order).send.ask(to)
  }
  async ask(to: string) {
    await this.context.actor(Mailer, 'main').mail(to)
  }
  remind(ms: number, to: string) {
    this.schedule.after(ms, this._remind, to)
  }
  async _remind(to: string) {
    await this.ask(to)
  }
  nag(ms: number) {
    this.schedule.every(ms, this.ask, 'ada')
  }
  async finish(...mailers: string[]) {
    for (const mailer of mailers) await this.tell(mailer, 'first', 'last')
    await outside.node!.deleteActor('Order', this.context.name)
  }
}

async function stage(actors: Record<string, typeof Mailer | typeof Order> = { Mailer, Order }) {
  const lines: string[] = []
  const mesh = await createTestMesh({ peers: 3, actors, patienceMs: 10, log: (line) => lines.push(line) })
  onTestFinished(() => mesh.close())
  outside.node = mesh.node
  const warnings = () =>
    mesh.peers.map((peer) =>
      mesh
        .peer(peer)
        .admin.status()
        .warnings.filter((text) => text.includes('dead letter'))
        .join(),
    )
  const sent = (name = 'main') => mesh.actor(actors['Mailer'] as typeof Mailer, name).sent()
  return { mesh, node: mesh.node, order: mesh.actor(Order, 'one'), sent, warnings, lines }
}

test('[failed-send-is-dead-letter]: a send that fails for good is a dead letter, which all peers show, through sleep, moves and crashes', async () => {
  const { mesh, node, order, sent, warnings } = await stage()
  expect(await node.admin.deadLetters.list()).toEqual([])
  outside.failures = 5
  await order.tell('main', 'ada', 'bob')
  await mesh.advance('1 hour')
  expect(await sent()).toEqual(['bob'])
  await mesh.deploy()
  await mesh.crash(...mesh.peers)
  await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
  await mesh.advance('1 hour')
  for (const text of warnings())
    expect(text).toMatch(/^1 dead letter: a send to Mailer\/main .* mail \(Error: 503\)/)
  const letters = await node.admin.deadLetters.list()
  const from = { type: 'Order', name: 'one' }
  expect(letters).toMatchObject([
    { kind: 'send', type: 'Mailer', method: 'mail', args: ['ada'], from, attempts: 5 },
  ])
  expect((await node.admin.actors.explain('Order', 'one')).sentences.join()).toMatch(
    /Dead letter 1: .*Error: 503/,
  )

  await node.admin.deadLetters.retry([1], { force: true })
  await expect(node.admin.deadLetters.retry([1])).rejects.toMatchObject({ code: 'BAD_INPUT' })
  await mesh.advance('5 seconds')
  expect(await sent()).toEqual(['bob', 'ada'])
  expect(warnings()).toEqual(['', '', ''])
})

test('[retry-keeps-order]: a retry runs only if no later send of its sender has taken effect', async () => {
  const { mesh, order, sent } = await stage()
  const retry = async (...wanted: string[]) => {
    const letters = (await mesh.node.admin.deadLetters.list()).filter(({ args }) =>
      wanted.includes(args[0] as string),
    )
    await mesh.node.admin.deadLetters.retry(letters.map(({ id }) => id))
    await mesh.advance('5 minutes')
    return (await mesh.node.admin.deadLetters.list())
      .filter(({ code }) => code === 'OVERTAKEN')
      .map(({ args }) => args[0])
  }
  outside.failures = 30
  await order.tell('main', 'a', 'b', 'c', 'd', 'e')
  await mesh.advance('10 minutes')
  await retry('a') // It fails again, and is the newest letter now.
  await order.tell('other', 'x')
  await mesh.actor(Order, 'two').tell('main', 'y')
  await mesh.advance('1 second')
  expect(await retry('a', 'b', 'd')).toEqual([])
  await mesh.deploy()
  expect(await retry('c')).toEqual(['c'])
  await order.tell('main', 'f', 'nobody')
  await mesh.advance('5 minutes')
  await mesh.deploy()
  expect(await retry('e')).toEqual(['c', 'e'])
  await mesh.node.deleteActor('Order', 'one')
  await mesh.advance('10 minutes')
  await mesh.node.admin.deadLetters.retry((await mesh.node.admin.deadLetters.list()).map(({ id }) => id))
  await mesh.settle()
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject(Array(3).fill({ code: 'ERASED' }))
  expect(await sent()).toEqual(['y', 'a', 'b', 'd', 'f'])
})

test('a letter that fails again returns with its sender, and a dropped one is gone', async () => {
  const { mesh, node, order, warnings } = await stage()
  await order.tell('main', 'nobody')
  await mesh.advance('5 minutes')
  await node.admin.deadLetters.retry([1])
  await mesh.advance('5 minutes')
  expect(await node.admin.deadLetters.list({ actor: 'Order/one' })).toMatchObject([
    { id: 2, args: ['nobody'] },
  ])
  await expect(node.admin.deadLetters.drop([2, 7])).rejects.toThrow('there is no dead letter 7')
  await node.admin.deadLetters.drop([2])
  await mesh.advance('5 seconds')
  expect([await node.admin.deadLetters.list(), warnings()]).toEqual([[], ['', '', '']])
})

test('[failed-send-is-dead-letter]: a letter arrives after one with a higher number', async () => {
  const { mesh, node, order } = await stage()
  await mesh.actor(Mailer, 'gone').sent()
  await node.deleteActor('Mailer', 'gone', { keepName: true })
  await order.tell('main', 'nobody')
  await order.tell('gone', 'ada')
  await mesh.advance('5 minutes')
  expect((await node.admin.deadLetters.list()).map(({ name, attempts }) => [name, attempts])).toEqual([
    ['gone', 1],
    ['main', 5],
  ])
})

test('[send-retry-keeps-number], [alarm-retry-is-new-call]: a retry is a new attempt, also for the actors that its method calls', async () => {
  const { mesh, node, order, sent } = await stage()
  for (const begin of [
    () => order.tell('main', 'a'),
    () => order.tellThrough('two', 'b'),
    () => order.remind(10, 'c'),
  ]) {
    outside.failures = 2
    await begin()
    await mesh.advance('1 minute')
  }
  expect([await sent(), outside.runs, await node.admin.deadLetters.list()]).toEqual([['a', 'b', 'c'], 9, []])
})

test('a type sets its retries, and a failover keeps their count', async () => {
  class Patient extends Mailer {
    static override readonly options = { retry: { attempts: 3, delayMs: 600_000, factor: 1 } }
  }
  const { mesh, node, order } = await stage({ Mailer: Patient, Order })
  await order.tell('main', 'nobody')
  await mesh.advance('15 minutes')
  await mesh.crash(mesh.hostOf(order))
  expect([outside.runs, await node.admin.deadLetters.list()]).toEqual([2, []])
  await mesh.advance('15 minutes')
  expect([outside.runs, await node.admin.deadLetters.list()]).toMatchObject([3, [{ attempts: 3 }]])
})

test.each([{ attempts: 0 }, { delayMs: Number.NaN }, { tries: 3 }, 3])(
  'the retry policy %j is refused',
  async (retry) => {
    class Wrong extends Mailer {
      static override readonly options = { retry } as ActorOptions
    }
    await expect(stage({ Mailer: Wrong })).rejects.toThrow('Mailer.options.retry')
  },
)

test('a send of the app is retried by the mesh, and then kept, also if its peer is gone', async () => {
  const { mesh, node, sent } = await stage()
  outside.failures = 1
  await mesh.peer(0).actor(Mailer, 'main').send.mail('ada')
  await mesh.peer(0).actor(Mailer, 'other').send.mail('nobody')
  await mesh.advance(500)
  await mesh.crash(0)
  await mesh.advance('5 minutes')
  expect(await sent()).toEqual(['ada'])
  expect(await node.admin.deadLetters.list()).toMatchObject([
    { from: undefined, args: ['nobody'], attempts: 5 },
  ])
})

test('failed sends of the app do not wait for each other', async () => {
  const { mesh, node } = await stage()
  for (let n = 0; n < 20; n++) await mesh.actor(Mailer, 'main').send.mail('nobody')
  await mesh.advance('3 minutes')
  expect(await node.admin.deadLetters.list()).toHaveLength(20)
})

test('a send of the app outlives its node, which has closed while the target could not start', async () => {
  const { mesh } = await stage()
  await mesh.peer(0).actor(Mailer, 'down').send.mail('ada')
  await mesh.peer(0)[CLOSE]()
  outside.isDown = false
  await mesh.advance('2 minutes')
  expect(await mesh.actor(Mailer, 'down').sent()).toEqual(['ada'])
})

test('a leave stores the sends of the app, and one that fails afterwards is kept', async () => {
  const gates = new Map(['first', 'late'].map((to) => [to, Promise.withResolvers<void>()]))
  class Slow extends Mailer {
    override async mail(to: string) {
      await gates.get(to)!.promise
      if (to === 'late') throw new Error('503')
    }
  }
  const { mesh } = await stage({ Mailer: Slow, Order })
  const app = mesh.peer(2)
  await app.actor(Slow, 'main').send.mail('first')
  const late = app.actor(Slow, 'main').send.mail('late')
  const left = app.leave()
  await late
  for (const gate of gates.values()) {
    gate.resolve()
    await mesh.advance('3 seconds')
  }
  await left
  await mesh.advance('5 minutes')
  expect(await mesh.peer(0).admin.deadLetters.list()).toMatchObject([{ args: ['late'] }])
})

test('a letter for which there is no room waits with its sender', {
  tags: 'night',
  timeout: 60_000,
}, async () => {
  class Refuser extends Mailer {
    static override readonly options = { retry: { attempts: 1 } }
  }
  const { mesh, node, order, lines } = await stage({ Mailer: Refuser, Order })
  outside.failures = 2
  for (const letter of 'ab') {
    await order.tell('main', letter.repeat(9 * 1024 * 1024))
    await mesh.advance('10 seconds')
  }
  expect(lines.join()).toContain('the mesh keeps at most')
  await node.admin.deadLetters.drop([1])
  await mesh.advance('2 minutes')
  expect((await node.admin.deadLetters.list()).map(({ id, args: [to] }) => [id, (to as string)[0]])).toEqual([
    [2, 'b'],
  ])
})

test('[alarm-retry-is-new-call]: an alarm that fails for good is a dead letter, which can be retried until its actor is deleted', async () => {
  const { mesh, node, order, sent } = await stage()
  outside.failures = 10
  await order.remind(10, 'ada')
  await mesh.advance('5 minutes')
  await mesh.actor(Order, 'two').remind(10, 'bob')
  await mesh.advance('5 minutes')
  expect(await node.admin.deadLetters.list()).toMatchObject([
    { kind: 'alarm', name: 'one', method: '_remind' },
    { name: 'two' },
  ])
  await node.deleteActor('Order', 'two')
  await node.admin.deadLetters.retry([1])
  await mesh.advance('5 seconds')
  expect(await sent()).toEqual(['ada'])
  expect(await node.admin.deadLetters.list()).toEqual([])
})

test('an interval is retried until its next time, keeps its rhythm, and has one letter for all failed runs', async () => {
  const { mesh, node, order, sent } = await stage()
  outside.failures = 9
  await order.nag(10_000)
  await mesh.advance('39 seconds')
  expect(await node.admin.deadLetters.list()).toMatchObject([{ attempts: 3, runs: 3 }])
  await mesh.advance('2 seconds')
  expect(await sent()).toEqual(['ada'])
})

test("the letter of an interval begins anew after it was dropped, and is no other actor's", async () => {
  const { mesh, node, order } = await stage()
  outside.failures = Infinity
  await Promise.all([order.nag(10_000), mesh.actor(Order, 'other').nag(10_000)])
  await mesh.advance('19 seconds')
  await node.admin.deadLetters.drop([1])
  await mesh.advance('20 seconds')
  expect((await node.admin.deadLetters.list()).map(({ id, runs }) => `${id}: ${runs}`).sort()).toEqual([
    '2: 3',
    '3: 2',
  ])
})

test('work whose method a release has renamed is a dead letter, and runs when the method is back', async () => {
  class Renamed extends Actor {}
  const { mesh, node, order, sent } = await stage()
  await order.remind(3_600_000, 'ada')
  await mesh.deploy({ actors: { Mailer, Order: Renamed } })
  await mesh.advance('2 hours')
  expect(await node.admin.deadLetters.list()).toMatchObject([
    { method: '_remind', code: 'UNKNOWN_METHOD', attempts: 1 },
  ])
  await mesh.restart(1, { actors: { Mailer, Order } })
  await mesh.advance('1 minute')
  expect([await sent(), await node.admin.deadLetters.list()]).toEqual([['ada'], []])
})

test.each([false, true])(
  '[last-sends-have-no-deadline]: the last sends of an actor that deletes itself wait for their target; crash: %s',
  async (crashes) => {
    const { mesh, node, order, sent } = await stage()
    await order.finish('main', 'down')
    if (crashes) await mesh.crash(mesh.hostOf(order))
    await mesh.advance('3 minutes')
    expect(await sent()).toEqual(['first', 'last'])
    outside.isDown = false
    outside.failures = 3
    await mesh.advance('1 minute')
    expect([await sent('down'), await node.admin.deadLetters.list()]).toEqual([['first', 'last'], []])
    expect((await node.admin.actors.list({ type: 'Order' })).actors).toEqual([])
  },
)

test('[sends-in-order]: unavailable targets hold up no other send', { tags: 'night' }, async () => {
  const { mesh, order, sent } = await stage()
  for (let n = 0; n < 100; n++) await order.tell(`down${n}`, 'ada')
  await order.tell('main', 'ada')
  await mesh.advance('1 second')
  expect(await sent()).toEqual(['ada'])
})
