// A computation that is cancelled or times out in the midst of a round, and is started again, makes each round once.

import { describe, expect, onTestFinished, test } from 'vitest'
import type { CallOptions } from '../../node/api/call-options.ts'
import { Actor, type ActorOptions, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

/** Takes as long as the test wants. `where` is the name of a worker, or a place in the coordinator's method. */
let compute: (where: string, round: number, signal: AbortSignal) => unknown

const WORKERS = ['fast', 'slow']

class Worker extends Actor {
  // A call of an isolated actor may take any time.
  static readonly options = { isolation: { worker: import.meta.url }, methods: { steps: { read: true } } }
  override state = { steps: 0 }
  async step() {
    await compute(this.context.name, this.state.steps, this.context.signal)
    this.state.steps++
  }
  steps() {
    return this.state.steps
  }
}

class Job extends Actor {
  static readonly options: ActorOptions = { methods: { rounds: { read: true } } }
  override state = { rounds: 0 }
  async train(rounds: number): Promise<number> {
    if (this.state.rounds >= rounds) return this.state.rounds
    await compute('coordinator', this.state.rounds, this.context.signal)
    // A coordinator that does without the workers that fail.
    await Promise.allSettled(WORKERS.map((name) => this.context.actor(Worker, name).step()))
    await this.context.actor(Worker, 'server').step()
    await compute('end', this.state.rounds, this.context.signal)
    this.state.rounds++
    return this.checkpoint()
  }
  async lenient(rounds: number): Promise<void> {
    if (this.state.rounds >= rounds) return
    await compute('late', this.state.rounds, new AbortController().signal)
    await Promise.allSettled([...WORKERS, 'server'].map((name) => this.context.actor(Worker, name).step()))
    this.state.rounds++
    return this.checkpoint()
  }
  async visit(name: string, isDone = false): Promise<void> {
    if (isDone) return
    await this.context.actor(Worker, name).step()
    await compute('slow', 0, this.context.signal)
    return this.checkpoint(name, true)
  }
  async plain() {
    await this.context.actor(Worker, 'slow').step()
  }
  rounds() {
    return this.state.rounds
  }
}

class Boss extends Actor {
  delegate(rounds: number) {
    return this.context.actor(Job, 'one').train(rounds)
  }
  start() {
    this.workflows.start('training', this._flow)
  }
  stop() {
    this.workflows.cancel('training')
  }
  async _flow(flow: Workflow) {
    await flow.step('train', () => this.context.actor(Job, 'one').train(50))
  }
}

async function stage() {
  const actors = { Job, Worker, Boss }
  const peers = [{ actors: { Job } }, { actors: { Job } }, { actors: { Worker, Boss } }]
  const mesh = await createTestMesh({ peers, actors, patienceMs: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  const node = mesh.peer(2)
  const job = node.actor(Job, 'one')
  const planned = new Map<string, (signal: AbortSignal) => Promise<void>>()
  compute = (where, round, signal) => {
    const work = planned.get(`${where} ${round}`)
    planned.delete(`${where} ${round}`)
    return work?.(signal)
  }
  /** Resolves when that work begins, with the function that lets it end. An abort ends the work with an error. */
  const reach = (where: string, round: number) =>
    new Promise<{ goOn(): void; signal: AbortSignal }>((reached) =>
      planned.set(
        `${where} ${round}`,
        (signal) =>
          new Promise((goOn, fail) => {
            signal.addEventListener('abort', () => fail(signal.reason))
            reached({ goOn, signal })
          }),
      ),
    )
  const expectRounds = async (rounds: number): Promise<void> => {
    await mesh.advance('1s')
    const steps = [...WORKERS, 'server'].map((name) => node.actor(Worker, name).steps())
    expect(await Promise.all([job.rounds(), ...steps])).toEqual([rounds, rounds, rounds, rounds])
  }
  /** Begins `call`, and cancels it while the slow worker makes the step of `round`. */
  const cancelIn = async (round: number, call: (options: CallOptions) => Promise<unknown>) => {
    const stop = new AbortController()
    const reached = reach('slow', round)
    const answer = call({ signal: stop.signal })
    const slow = await reached
    stop.abort()
    await expect(answer).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
    await mesh.advance('10s')
    return slow
  }
  return { mesh, node, job, reach, expectRounds, cancelIn }
}

describe('[call-stops-between-rounds]', () => {
  test.each([{}, { idempotencyKey: 'k' }])('a cancellation of a call with %o', async (options) => {
    const { job, expectRounds, cancelIn } = await stage()
    const train = (own: CallOptions) => job.with({ ...options, ...own }).train(5)
    ;(await cancelIn(2, train)).goOn()
    await expectRounds(3)
    // The new call has made no checkpoint yet.
    ;(await cancelIn(3, train)).goOn()
    await expectRounds(4)
    expect(await train({})).toBe(5)
    await expectRounds(5)
  })

  test('a call with a key that is cancelled before any checkpoint stops at its first', async () => {
    const { job, expectRounds, cancelIn } = await stage()
    ;(await cancelIn(0, (own) => job.with({ idempotencyKey: 'k', ...own }).train(5))).goOn()
    await expectRounds(1)
  })

  test('a cancellation of the method that waits for the call', async () => {
    const { node, expectRounds, cancelIn } = await stage()
    ;(await cancelIn(2, (own) => node.actor(Boss, 'a').with(own).delegate(5))).goOn()
    await expectRounds(3)
  })

  test('a cancellation of the workflow whose step waits for the call', async () => {
    const { mesh, node, reach, expectRounds } = await stage()
    const [slow] = await Promise.all([reach('slow', 2), node.actor(Boss, 'a').start()])
    await node.actor(Boss, 'a').stop()
    await mesh.advance('2m')
    slow.goOn()
    await expectRounds(3)
  })

  test.each([false, true])('a timeout (with a crash afterwards: %s)', async (crashes) => {
    const { mesh, job, reach, expectRounds } = await stage()
    const reached = reach('slow', 2)
    const answer = job.with({ timeoutMs: 2000 }).train(5)
    const timedOut = expect(answer).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
    const slow = await reached
    await mesh.advance('10s')
    await timedOut
    if (crashes) await mesh.crash(mesh.hostOf(job))
    slow.goOn()
    await mesh.advance('10s')
    await expectRounds(3)
    expect(await job.train(5)).toBe(5)
    await expectRounds(5)
  })

  test.each([
    ['2m', false],
    ['7m', true],
  ])('a round that stands still for %s is aborted: %s', async (time, isAborted) => {
    const { mesh, job, reach, expectRounds } = await stage()
    const reached = reach('end', 2)
    const timedOut = expect(job.train(5)).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
    const { goOn, signal } = await reached
    await mesh.advance(time)
    await timedOut
    expect(signal.aborted).toBe(isAborted)
    goOn()
    if (!isAborted) await expectRounds(3)
  })

  test('the death of the caller', async () => {
    const { mesh, job, reach, expectRounds } = await stage()
    await job.train(1)
    const reached = reach('slow', 2)
    const caller = 1 - mesh.hostOf(job)
    mesh
      .peer(caller)
      .actor(Job, 'one')
      .train(5)
      .catch(() => {})
    const slow = await reached
    await mesh.crash(caller)
    await mesh.advance('2m')
    slow.goOn()
    await expectRounds(5)
  })

  test('a restart waits for the round', async () => {
    const { mesh, node, job, reach, expectRounds } = await stage()
    const reached = reach('slow', 2)
    const ended = expect(job.train(5)).rejects.toMatchObject({ code: 'ACTOR_DIED' })
    const slow = await reached
    const restarted = node.admin.actors.restart(Job, 'one')
    await mesh.advance('10s')
    slow.goOn()
    await Promise.all([restarted, ended])
    await expectRounds(3)
  })

  test.each(['restart', 'deletion'])(
    'a forced %s aborts the calls of the round, which is not resumed',
    async (how) => {
      const { mesh, node, job, cancelIn } = await stage()
      const { signal } = await cancelIn(2, (own) => job.with(own).train(5))
      expect(signal.aborted).toBe(false)
      if (how === 'restart') await node.admin.actors.restart(Job, 'one', { force: true })
      else await node.deleteActor(Job, 'one', { force: true })
      await mesh.advance('1s')
      expect(signal.aborted).toBe(true)
      await mesh.advance('1m')
      expect(await node.actor(Worker, 'server').steps()).toBe(2)
    },
  )
})

describe('[split-round-is-reported]', () => {
  const SPLIT = { code: 'AMBIGUOUS_RERUN', message: expect.stringContaining('before its first checkpoint') }

  test.each([{}, { idempotencyKey: 'k' }])(
    'by the next call, with %o, also at another host',
    async (options) => {
      const { mesh, node, job, cancelIn } = await stage()
      const { signal } = await cancelIn(0, (own) => job.with(own).train(5))
      expect(signal.aborted).toBe(true)
      await mesh.crash(mesh.hostOf(job))
      await expect(job.with(options).train(5)).rejects.toMatchObject(SPLIT)
      const steps = () =>
        Promise.all([job.rounds(), ...WORKERS.map((name) => node.actor(Worker, name).steps())])
      expect(await steps()).toEqual([1, 2, 1])
      expect(await job.with(options).train(5)).toBe(5)
      expect(await steps()).toEqual([5, 6, 5])
    },
  )

  test.each(['train', 'lenient'] as const)('after a timeout of %s', async (method) => {
    const { mesh, job, reach } = await stage()
    const reached = reach('slow', 0)
    const answer = job.with({ timeoutMs: 2000 })[method](5)
    const timedOut = expect(answer).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
    await reached
    await mesh.advance('10s')
    await timedOut
    await expect(job[method](5)).rejects.toMatchObject(SPLIT)
    expect(await job.rounds()).toBe(1)
  })

  test('after a timeout of a nested call', async () => {
    const { mesh, node, job, reach } = await stage()
    const reached = reach('slow', 0)
    const answer = node.actor(Boss, 'a').with({ timeoutMs: 2000 }).delegate(5)
    const timedOut = expect(answer).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
    await reached
    await mesh.advance('10s')
    await timedOut
    await expect(job.train(1)).rejects.toMatchObject(SPLIT)
  })

  test('by the dead letter of a send, which no retry hides', async () => {
    const { mesh, node, job, cancelIn } = await stage()
    await cancelIn(0, (own) => job.with(own).train(5))
    await job.send.train(5)
    await mesh.advance('10m')
    expect(await job.rounds()).toBe(1)
    expect(JSON.stringify(await node.admin.deadLetters.list())).toContain('before its first checkpoint')
  })

  test('by a repeat of the aborted call, and not by other work of its method', async () => {
    const { job, cancelIn } = await stage()
    await cancelIn(0, (own) => job.with(own).visit('fast'))
    await job.visit('server')
    await expect(job.visit('fast')).rejects.toMatchObject(SPLIT)
    await job.visit('fast')
  })

  test('but not if the aborted run has written nothing', async () => {
    const { mesh, job, reach, expectRounds } = await stage()
    const stop = new AbortController()
    const reached = reach('coordinator', 0)
    const answer = job.with({ signal: stop.signal }).train(5)
    await reached
    stop.abort()
    await expect(answer).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
    await mesh.advance('1s')
    expect(await job.train(5)).toBe(5)
    await expectRounds(5)
  })
})

test('[actor-remembers-rounds]', async () => {
  const { mesh, job, expectRounds, cancelIn } = await stage()
  await job.train(2)
  await mesh.crash(mesh.hostOf(job))
  ;(await cancelIn(2, (own) => job.with(own).train(5))).goOn()
  await expectRounds(3)
})

test('a round that has called nobody is aborted at once', async () => {
  const { mesh, job, reach, expectRounds } = await stage()
  const stop = new AbortController()
  const reached = reach('coordinator', 2)
  const answer = job.with({ signal: stop.signal }).train(5)
  const { signal } = await reached
  stop.abort()
  await expect(answer).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
  await mesh.advance('1s')
  expect(signal.aborted).toBe(true)
  await expectRounds(2)
})

test('[refused-round-is-not-stored]', async () => {
  const { mesh, job, reach, expectRounds } = await stage()
  const stop = new AbortController()
  const reached = reach('late', 2)
  const answer = job.with({ signal: stop.signal }).lenient(5)
  const { goOn } = await reached
  stop.abort()
  await expect(answer).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
  await mesh.advance('1s')
  goOn()
  await expectRounds(2)
})

test('the abort of a method without checkpoints reaches its calls', async () => {
  const { job, cancelIn } = await stage()
  const { signal } = await cancelIn(0, (own) => job.with(own).plain())
  expect(signal.aborted).toBe(true)
})
