// Promised work outlasts crashes and outages that it has not caused, and one actor's trouble stays its own.

import { expect, onTestFinished, test, vi } from 'vitest'
import { TaskQueue } from '../checkpoint/records/task-queue.ts'
import { isQuarantined } from '../mesh/registry/poison-checks.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { LiveActor } from '../node/kernel/activation/life/live-actor.ts'
import { ActivationLog } from '../node/kernel/activation/log/activation-log.ts'
import { sweep } from '../test/sweep.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { code, meshOf, noticeOf } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

/** `app` is the head, and hosts nothing. */
async function stage() {
  const app = nameOf(0)
  const world = { runs: 0, isDown: false }
  const pause = (ms: number) => new Promise<void>((resolve) => at.mesh.clock.set(ms, resolve))
  class Worker extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, retry: { attempts: 2 } }
    protected override onActivate(): void {
      if (world.isDown && this.context.name === 'c') throw new Error('its database is down')
    }
    async work(): Promise<void> {
      world.runs++
      await pause(2000)
      this.add('worked')
    }
    async transfer(): Promise<void> {
      await this.context.actor('Ledger', 'debtor').add!('debit')
      await this.context.actor('Ledger', 'c').with({ timeoutMs: 2000 }).add!('credit')
    }
    async delegate(): Promise<void> {
      await this.context.actor('Ledger', 'c').work!()
    }
    async hurry(): Promise<void> {
      await this.context.actor('Ledger', 'c').with({ timeoutMs: 500 }).dawdle!()
    }
    dawdle(): Promise<void> {
      return pause(60_000)
    }
    async promise(kind: string, method: 'work'): Promise<void> {
      if (kind === 'alarm') this.schedule.after(1, this[method])
      else if (kind === 'step') this.workflows.start('only', this._flow, method)
      else await this.context.actor('Ledger', 'b').send[method]!()
      if (kind === 'last send') this.context.deleteSelf()
    }
    async _flow(flow: Workflow, method: string): Promise<void> {
      await flow.step('only', () => this.context.actor('Ledger', 'b')[method]!())
    }
    begin(steps: number): void {
      this.workflows.start('only', this._steps, steps)
    }
    async _steps(flow: Workflow, steps: number): Promise<void> {
      for (let n = 0; n < steps; n++) await flow.step(`${n}`, () => ++world.runs && pause(2000))
      await flow.turn('last', () => void this.add('worked'))
    }
    async part(from: string): Promise<void> {
      await pause(500)
      await this.context.actor('Ledger', from).send.add!('farewell')
      this.context.deleteSelf()
    }
  }
  const at = await meshOf(4, {
    types: [Worker, WideLedger],
    settings: { rebalanceMoves: 0 },
    describe: (id) => ({ canHost: id !== app }),
  })
  const { mesh } = at
  const runtime = at.runtimes.get(app)!
  const crashIn = async (run: number, name = 'b'): Promise<void> => {
    await mesh.until(`run ${run} has begun`, () => world.runs >= run, 60_000)
    await mesh.clock.run(500)
    const host = at.owner(name)
    mesh.kill(host)
    await mesh.clock.run(500)
    await mesh.start(host)
  }
  const promise = (kind: string, method: string): Promise<unknown> =>
    kind === 'send of the app'
      ? mesh.await(runtime.ref('Ledger', 'b').send[method]!())
      : at.call(app, kind === 'alarm' ? 'b' : 'a', 'promise', kind, method)
  const letters = () => mesh.await(runtime.deadLetters.list())
  return { at, app, mesh, runtime, world, crashIn, promise, letters }
}

test.each(['send', 'last send', 'send of the app', 'alarm'])(
  '[suspicion-only-delays]: three crashes in a row only delay a %s',
  async (kind) => {
    const { at, app, mesh, crashIn, promise, letters } = await stage()
    await promise(kind, 'work')
    for (const run of [1, 2, 3]) await crashIn(run)
    await mesh.until('it is quarantined', () => at.entry('b')!.poisonChecks!.some(isQuarantined))
    await mesh.clock.run(35_000)
    expect([await at.tokens(app, 'b'), at.failed, await letters()]).toEqual([['worked'], [], []])
    expect(at.entry('b')!.poisonChecks).toBeUndefined()
  },
)

sweep(['send', 'last send', 'send of the app', 'alarm', 'step'])(
  '[outage-uses-no-attempt]: a %s outlasts the outage of an actor that it calls',
  async (kind) => {
    const { at, app, mesh, world, promise, letters } = await stage()
    world.isDown = true
    await promise(kind, 'transfer')
    await mesh.clock.run(40_000)
    world.isDown = false
    await mesh.clock.run(60_000)
    const books = [await at.tokens(app, 'debtor'), await at.tokens(app, 'c')]
    expect([books, await letters()]).toEqual([[['debit'], ['credit']], []])
  },
)

test.each(['send', 'step'])('and a %s outlasts the quarantine of its call', async (kind) => {
  const { at, app, mesh, crashIn, promise, letters } = await stage()
  await promise(kind, 'delegate')
  for (const run of [1, 2, 3]) await crashIn(run, 'c')
  await mesh.clock.run(60_000)
  expect([await at.tokens(app, 'c'), await letters()]).toEqual([['worked'], []])
})

test('but a method that is too slow is no outage', async () => {
  const { mesh, promise, letters } = await stage()
  await promise('send', 'hurry')
  await mesh.clock.run(20_000)
  expect(await letters()).toMatchObject([{ method: 'hurry', attempts: 2 }])
})

test('[crash-uses-no-attempt]: a step with two attempts outlasts three crashes, and pauses after them', async () => {
  const { at, app, mesh, world, crashIn } = await stage()
  await at.call(app, 'b', 'begin', 1)
  for (const run of [1, 2, 3]) await crashIn(run)
  await mesh.clock.run(15_000)
  expect(world.runs).toBe(3)
  await mesh.clock.run(15_000)
  expect(await at.tokens(app, 'b')).toEqual(['worked'])
})

test('crashes in different steps of a workflow do not add up', async () => {
  const { at, app, mesh, crashIn } = await stage()
  await at.call(app, 'b', 'begin', 4)
  for (const run of [1, 3, 5, 7]) await crashIn(run)
  await mesh.clock.run(8000)
  expect(await at.tokens(app, 'b')).toEqual(['worked'])
})

test('two deleted actors with last sends to each other do not wait for ever', async () => {
  const { at, app, mesh } = await stage()
  await mesh.await(Promise.all([at.send(app, 'a', 'part', ['b']), at.send(app, 'b', 'part', ['a'])]))
  await mesh.clock.run(3000)
  expect([...(await at.tokens(app, 'a')), ...(await at.tokens(app, 'b'))]).toEqual(['farewell'])
  expect(at.failed).toMatchObject([{ error: { code: 'REENTRANT_CALL' }, willRetry: false }])
})

function plantBug<Class extends object>(prototype: Class, method: keyof Class & string): void {
  const spy = vi.spyOn(prototype as Record<string, () => unknown>, method).mockImplementationOnce(() => {
    throw new Error('a bug')
  })
  onTestFinished(() => spy.mockRestore())
}

test.each([
  ['a task', () => plantBug(ActivationLog.prototype, 'writeTombstone'), 'actor'],
  ['an effect', () => plantBug(LiveActor.prototype, 'serve'), 'actor'],
  ['a snapshot', () => plantBug(TaskQueue.prototype, 'toData'), 'shard'],
])('[bug-halts-one-actor]: an error in %s', async (_, plant, remedy) => {
  const { at, app, mesh, runtime } = await stage()
  await at.place('b', at.ids[1]!, 'first')
  await at.place('a', at.ids[1]!, 'first')
  plant()
  await at.call(app, 'a', 'part', 'b')
  expect(await code(at.call(app, 'a', 'add', 'refused'))).toBe('ACTOR_UNAVAILABLE')
  await mesh.clock.run(1000)
  expect(mesh.failures.splice(0)).toEqual([expect.stringMatching(/has halted an actor.*a bug/)])
  expect([noticeOf(at, 'a')?.status, at.live.length]).toEqual(['halted', 4])
  expect([await at.tokens(app, 'b'), at.owner('b')]).toEqual([['first', 'farewell'], at.ids[1]])
  if (remedy === 'actor') await code(mesh.await(runtime.restart('Ledger', 'a')))
  else await at.move('a', at.ids[2]!)
  await at.call(app, 'a', 'add', 'next')
  await mesh.clock.run(1000)
  expect([await at.tokens(app, 'a'), noticeOf(at, 'a')]).toEqual([['next'], undefined])
  mesh.failures.length = 0 // The hand-over of a failed log fails, too.
})
