// [failure-ends-one-call]. Each test makes one step of the runtime throw while it runs a call.

import { expect, onTestFinished, test, vi } from 'vitest'
import { InvariantError } from '../../../../mesh/invariant.ts'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { LocalExecutor } from '../../execute/local-executor.ts'
import { TaskQueueRunner } from '../../task-queue/task-queue-runner.ts'
import { AnsweredCalls } from '../answers/answered-calls.ts'
import { EnteredCalls } from '../answers/entered-calls.ts'

class Counter extends Actor {
  static readonly options = { methods: { count: { read: true } } }
  override state = { count: 0 }
  count(): number {
    return this.state.count
  }
  add(): number {
    return ++this.state.count
  }
  refuse(): void {
    throw new Error('a refusal of the app')
  }
  countTo(end: number): unknown {
    return ++this.state.count < end ? this.checkpoint() : this.state.count
  }
}

async function counterAtOne() {
  const mesh = kernelMesh()
  const { runtime } = await mesh.add('host', [Counter])
  const counter = runtime.ref(Counter, 'c')
  await mesh.await(counter.add())
  return { mesh, runtime, counter }
}

/** The next `times` calls of the method throw `error`. */
function inject(owner: object, method: string, error: Error, times = 1): void {
  const spy = vi.spyOn(owner as Record<string, () => unknown>, method)
  for (let n = 0; n < times; n++) spy.mockThrowOnce(error)
  onTestFinished(() => spy.mockRestore())
}

const HALTED = [expect.stringMatching('has halted an actor: .*injected')]

test.each([
  ['a write', LocalExecutor.prototype, 'run', 'add'],
  ['a read', LocalExecutor.prototype, 'run', 'count'],
  ['a throw', AnsweredCalls.prototype, 'addUnrecorded', 'refuse'],
  ['a checkpoint', EnteredCalls.prototype, 'store', 'countTo'],
] as const)(
  'a broken invariant in %s halts the actor, and is no error of the method',
  async (_, owner, step, method) => {
    const { mesh, counter } = await counterAtOne()
    inject(owner, step, new InvariantError('injected'))
    await expect(mesh.await<unknown>(counter[method](3))).rejects.toThrow('halted by a bug')
    expect(mesh.failures.splice(0)).toEqual(HALTED)
  },
)

test('an error that cannot be answered halts the actor', async () => {
  const { mesh, counter } = await counterAtOne()
  inject(AnsweredCalls.prototype, 'addUnrecorded', new Error('injected'), 2)
  await expect(mesh.await(counter.refuse())).rejects.toThrow('halted by a bug')
  expect(mesh.failures.splice(0)).toEqual(HALTED)
})

test('an error between the creation of an actor and its record halts the actor', async () => {
  const { mesh, runtime } = await counterAtOne()
  inject(TaskQueueRunner.prototype, 'created', new Error('injected'))
  await expect(mesh.await(runtime.ref(Counter, 'new').add())).rejects.toThrow('halted by a bug')
  expect(mesh.failures.splice(0)).toEqual(HALTED)
})

test('a broken invariant in a stand-in is reported, and another stand-in answers the read', async () => {
  const { mesh, runtime } = await counterAtOne()
  inject(LocalExecutor.prototype, 'run', new InvariantError('injected'))
  expect(await mesh.await(runtime.ref(Counter, 'absent').count())).toBe(0)
  expect(mesh.failures.splice(0)).toEqual([expect.stringContaining('injected')])
})

test('an unknown error before the record ends only that call, which has changed nothing', async () => {
  const { mesh, counter } = await counterAtOne()
  inject(LocalExecutor.prototype, 'run', new Error('injected'))
  await expect(mesh.await(counter.add())).rejects.toThrow('injected')
  expect(await mesh.await(counter.add())).toBe(2)
})

test.each([
  ['result', 'add', 2],
  ['checkpoint', 'countTo', 5],
] as const)(
  '[failure-after-record-ends-object] the next object goes on from a recorded %s',
  async (_, method, count) => {
    const { mesh, counter } = await counterAtOne()
    inject(LocalExecutor.prototype, 'changed', new Error('injected'))
    expect(await mesh.await<unknown>(counter[method](5))).toBe(count)
    expect(await mesh.await(counter.count())).toBe(count)
  },
)
