// `return this.checkpoint()` in a method: what survives, who goes on, and what ends such a call.

import { setTimeout } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, unique } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

/** Stands for the work of one step, which takes as long as the test wants. */
let compute: (step: number) => unknown

class Tally extends Actor {
  static readonly options = { methods: { counts: { read: true } } }
  override state = { calls: 0, sends: 0 }
  add(what: 'calls' | 'sends') {
    return ++this.state[what]
  }
  start(steps: number) {
    void this.context.actor(Job, 'one').send.run(steps, true)
  }
  counts() {
    return this.state
  }
}

class Job extends Actor {
  static readonly options: object = { methods: { progress: { read: true }, atomic: { transaction: true } } }
  static readonly indexes = { label: unique((state: { label: string }) => state.label) }
  override state = { step: 0, weights: new Float64Array(200), ids: [] as string[], label: '' }
  /** With `hasKeys`, a send that throws is retried. */
  async run(steps: number, hasKeys = false): Promise<number> {
    const tally = this.context.actor(Tally, 'all')
    const { state } = this
    if (state.step >= steps) return state.step
    await tally.with(hasKeys ? { idempotencyKey: this.context.randomUUID() } : {}).add('calls')
    await compute(state.step)
    void tally.send.add('sends')
    state.weights[state.step++] = 1
    state.ids.push(this.context.randomUUID())
    return this.checkpoint()
  }
  async together() {
    const tally = this.context.actor(Tally, 'all')
    const branch = async (n: number) => {
      this.state.weights[n] = await tally.add('calls')
    }
    if (this.state.weights[0] !== 0) return void (await compute(0))
    await Promise.all([0, 1, 2].map(branch))
    return this.checkpoint()
  }
  later(how: 'send' | 'alarm', steps: number) {
    if (how === 'alarm') this.schedule.after(0, this.run, steps)
    else void this.context.actor(Job, this.context.name).send.run(steps)
  }
  progress() {
    const { step, weights, ids } = this.state
    return { step, sum: weights.reduce((a, b) => a + b), ids: new Set(ids).size }
  }
  name(label: string) {
    this.state.label = label
    if (label !== '') return this.checkpoint('')
  }
  take(label: string) {
    this.state.label = label
  }
  atomic() {
    return this.checkpoint()
  }
}

/** `ran` has the steps that were begun. */
async function stage(peers = 4) {
  const mesh = await createTestMesh({ peers, actors: { Job, Tally }, patienceMs: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  const job = mesh.actor(Job, 'one')
  const ran: number[] = []
  const planned = new Map<number, () => unknown>()
  compute = (step) => {
    const work = planned.get(step)
    ran.push(step)
    planned.delete(step)
    return work?.()
  }
  /** Resolves when that step first runs, with the function that lets it end. */
  const reach = (step: number) =>
    new Promise<() => void>((reached) => planned.set(step, () => new Promise<void>(reached)))
  const crash = () => mesh.crash(mesh.hostOf(job))
  const expectDone = async (steps: number, calls = steps) => {
    await mesh.advance('1 minute')
    expect(await job.progress()).toEqual({ step: steps, sum: steps, ids: steps })
    expect(await mesh.actor(Tally, 'all').counts()).toEqual({ calls, sends: steps })
  }
  return { mesh, job, ran, planned, reach, crash, expectDone }
}

function diverge(): never {
  throw new Error('diverged')
}

describe('[checkpoint-ends-method]: only the step since the last checkpoint runs again', () => {
  test.each([{}, { idempotencyKey: 'k' }])('for a call with %o', async (options) => {
    const { job, ran, reach, crash, expectDone } = await stage()
    const [reached, answer] = [reach(3), job.with(options).run(6)]
    await reached
    expect(await job.progress()).toEqual({ step: 3, sum: 3, ids: 3 })
    await crash()
    expect(await answer).toBe(6)
    expect(ran).toEqual([0, 1, 2, 3, 3, 4, 5])
    await expectDone(6)
  })

  test.each(['send', 'alarm'] as const)(
    'for the %s, whose dead letter makes new calls after a throw',
    async (how) => {
      const { mesh, job, ran, planned, reach, crash, expectDone } = await stage()
      planned.set(4, diverge)
      await Promise.all([reach(2), job.later(how, 6)])
      await crash()
      await expectDone(4, 5)
      const letters = await mesh.node.admin.deadLetters.list()
      expect(letters).toMatchObject([{ code: 'AMBIGUOUS_RERUN' }])
      await mesh.node.admin.deadLetters.retry(
        letters.map(({ id }) => id),
        { force: true },
      )
      await expectDone(6, 7)
      expect(ran).toEqual([0, 1, 2, 2, 3, 4, 4, 5])
    },
  )
})

test('[checkpointed-call-outlives-caller]: a single peer goes on by itself, before any other write', async () => {
  const { mesh, job, reach, expectDone } = await stage(1)
  job.run(5).catch(() => {})
  await reach(2)
  await mesh.crash(0)
  await mesh.restart(0)
  expect(await job.run(0)).toBe(5)
  await expectDone(5)
})

test('the retry of a send that has thrown does not overtake the call that was running', async () => {
  const { mesh, job, planned, reach, crash } = await stage()
  planned.set(1, diverge)
  await mesh.actor(Tally, 'starter').start(50)
  await mesh.settle()
  const [reached, answer] = [reach(3), job.run(5)]
  await reached
  await mesh.advance('10 seconds')
  await crash()
  expect(await answer).toBe(5)
})

test('a checkpoint after parallel branches saves what all of them have done', async () => {
  const { mesh, job, reach, crash } = await stage()
  const answer = job.together()
  await reach(0)
  await crash()
  await answer
  expect(await mesh.actor(Tally, 'all').counts()).toMatchObject({ calls: 3 })
})

test('a throw goes back to the last checkpoint, and the call does not come again', async () => {
  const { job, planned, crash, expectDone } = await stage()
  planned.set(2, diverge)
  await expect(job.run(5)).rejects.toThrow('diverged')
  await crash()
  await expectDone(2, 3)
})

test.each([{}, { idempotencyKey: 'k' }])('a cancellation ends a resumed call with %o', async (options) => {
  const { job, reach, crash, expectDone } = await stage()
  const stop = new AbortController()
  const [first, second] = [reach(1), reach(4)]
  const answer = job.with({ ...options, signal: stop.signal }).run(50)
  await first
  await crash()
  const goOn = await second
  stop.abort()
  await expect(answer).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
  await job.progress()
  goOn()
  await expectDone(5)
})

test.each([
  ['was cancelled in a failover ends with its lease', true, 10, false],
  ['has lost its caller goes on', false, 10, true],
  ['has lost its caller, and then hangs, is ended', false, 300, false],
])('a call that %s', async (_, isCancelled, secondsPerStep, isFinished) => {
  const { mesh, job, reach } = await stage(isCancelled ? 4 : 1)
  const stop = new AbortController()
  const caller = isCancelled ? job : mesh.peer(0).actor(Job, 'one')
  caller
    .with({ signal: stop.signal })
    .run(12)
    .catch(() => {})
  await reach(1)
  let goOn = () => {}
  compute = () => new Promise<void>((resolve) => (goOn = resolve))
  const host = mesh.hostOf(job)
  await mesh.crash(host)
  if (isCancelled) stop.abort()
  await mesh.restart(host)
  for (let n = 0; n < 14; n++) {
    await mesh.advance(secondsPerStep * 1000)
    goOn()
    await mesh.settle()
  }
  expect((await job.progress()).step === 12).toBe(isFinished)
})

test('a restart ends a send at its next checkpoint, and its dead letter goes on from there', async () => {
  const { mesh, job, reach, expectDone } = await stage()
  const [goOn] = await Promise.all([reach(2), job.later('send', 6)])
  const restarted = mesh.node.admin.actors.restart(Job, 'one')
  await job.progress()
  goOn()
  await restarted
  await expectDone(3)
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters).toMatchObject([{ code: 'ACTOR_DIED' }])
  await mesh.node.admin.deadLetters.retry(letters.map(({ id }) => id))
  await expectDone(6)
})

test('[call-moves-at-checkpoint]: a deployment neither waits for the call, nor repeats a step', {
  tags: 'night',
}, async () => {
  const { mesh, job, ran, expectDone } = await stage(3)
  let isDeployed = false
  let slowStep: Promise<void> | undefined
  compute = (step) => {
    ran.push(step)
    // Within a longer step, the virtual clock could pass the whole time-out of the leave, which rightly repeats the step.
    if (!isDeployed) slowStep = setTimeout(10)
    return slowStep
  }
  await job.later('alarm', 200)
  await mesh.restart(mesh.hostOf(job))
  isDeployed = true
  expect(ran.length).toBeLessThan(200)
  await slowStep // It takes real time, for which `advance` has no patience here.
  await expectDone(200)
  expect(ran).toEqual(Array.from({ length: 200 }, (_, n) => n))
})

test('[progress-clears-blame]: crashes with a step between them never add up', async () => {
  const { mesh, job, reach } = await stage(3)
  const steps = [1, 2, 3, 4, 5, 6].map(reach)
  const answer = job.run(7)
  for (const reached of steps) {
    await Promise.race([reached, answer])
    const host = mesh.hostOf(job)
    await mesh.crash(host)
    await mesh.restart(host)
  }
  expect(await answer).toBe(7)
})

test('a checkpoint that an index refuses fails the call', async () => {
  const { mesh, job } = await stage(1)
  await mesh.actor(Job, 'other').take('x')
  await expect(job.name('x')).rejects.toMatchObject({ code: 'TAKEN' })
})

test('a transaction takes no checkpoint', async () => {
  const { job } = await stage(1)
  await expect(job.atomic()).rejects.toThrow("can't take a checkpoint in a transaction")
})
