import { expect, test } from 'vitest'
import { type ActorKey, peerId } from '../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { OwnState } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { ActorError } from '../../api/errors.ts'
import { Counter } from '../test-support/types.ts'
import { describeType } from '../type/type-info.ts'

interface Saved {
  readonly total: number
  readonly seen: Map<string, number>
  readonly weights: Float64Array
}
let made = 0
let started: string[] = []
let broken = false

/** Ray's worker, which keeps its state in fields. */
class Worker extends Actor implements OwnState<Saved> {
  static readonly options: ActorOptions = { methods: { look: { read: true } }, idleMs: 2000 }
  #total = 0
  readonly #seen = new Map<string, number>()
  #weights: Float64Array = new Float64Array(3)
  #object = ++made

  protected override async onActivate(restored: boolean): Promise<void> {
    started.push(`${restored} ${this.#total}`)
  }
  getState(): Saved {
    return { total: this.#total, seen: this.#seen, weights: this.#weights }
  }
  loadState({ total, seen, weights }: Saved): void {
    if (broken) throw new RangeError('broken')
    this.#total = total
    for (const [name, times] of seen) this.#seen.set(name, times)
    this.#weights = weights
  }
  perform(task: string, by: number): number {
    this.#total += by
    this.#seen.set(task, (this.#seen.get(task) ?? 0) + 1)
    this.#weights[1]! += by // in place: it is nobody else's
    return this.#total
  }
  async slowly(by: number, turns: number): Promise<number> {
    this.#total += by
    for (let turn = 0; turn < turns; turn++) await this.context.actor(Counter, 'side').peek()
    this.#total += by
    return this.#total
  }
  failHalfway(): never {
    this.perform('half', 1000)
    throw new RangeError('halfway')
  }
  unspeakable(): unknown {
    this.#total += 1000
    return () => {}
  }
  look(): { total: number; seen: [string, number][]; weight: number } {
    return { total: this.#total, seen: [...this.#seen], weight: this.#weights[1]! }
  }
  sneak(): void {
    this.#total++
  }
  objectNumber(): number {
    return this.#object
  }
}
class Sneaky extends Worker {
  static override readonly options: ActorOptions = {
    methods: { look: { read: true }, sneak: { read: true } },
  }
}
/** As on Ray's page, the field with the state is named `state`. */
class Page extends Actor<{ tasks: number }> implements OwnState<{ tasks: number }> {
  override state = { tasks: 0 }
  performTask(): number {
    return ++this.state.tasks
  }
  getState(): { tasks: number } {
    return this.state
  }
  loadState(state: { tasks: number }): void {
    this.state = state
  }
}

async function peers(names = 'abcd', seed = 1): Promise<KernelMesh> {
  made = 0
  started = []
  broken = false
  const mesh = kernelMesh(seed)
  for (const name of names) await mesh.add(name, [Worker, Sneaky, Page, Counter])
  return mesh
}
const crash = async (mesh: KernelMesh, key: string): Promise<string> => {
  const old = mesh.hostOf(key)
  mesh.crash(old)
  await mesh.untilTrue(() => mesh.hostOf(key) !== old && mesh.hostOf(key) !== '')
  return [...mesh.nodes.keys()][0]!
}

test('[own-state-is-diffed] the next owner gets the result of getState, including binary data that was changed in place', async () => {
  const mesh = await peers()
  const worker = mesh.node('a').runtime.ref(Worker, 'x')
  expect(await mesh.await(worker.perform('one', 5))).toBe(5)
  expect(await mesh.await(worker.perform('two', 7))).toBe(12)
  const there = await crash(mesh, 'Worker/x')
  const again = mesh.node(there).runtime.ref(Worker, 'x')
  expect(await mesh.await(again.look())).toEqual({
    total: 12,
    seen: [
      ['one', 1],
      ['two', 1],
    ],
    weight: 12,
  })
  expect(await mesh.await(again.perform('one', 1))).toBe(13)
  expect(started).toEqual(['false 0', 'true 12'])
})

test('[failure-discards-object], [atomic-calls]: a call that throws leaves nothing behind: the next one gets a new object with the state from before', async () => {
  const mesh = await peers()
  const worker = mesh.node('a').runtime.ref(Worker, 'x')
  await mesh.await(worker.perform('one', 5))
  const before = await mesh.await(worker.objectNumber())
  await expect(mesh.await(worker.failHalfway())).rejects.toBeInstanceOf(ActorError)
  expect(await mesh.await(worker.look())).toEqual({ total: 5, seen: [['one', 1]], weight: 5 })
  expect(await mesh.await(worker.objectNumber())).toBe(before + 1)
  await expect(mesh.await(worker.unspeakable())).rejects.toMatchObject({ code: 'UNSERIALISABLE_STATE' })
  expect(await mesh.await(worker.perform('one', 1))).toBe(6)
  expect(started).toEqual(['false 0', 'true 5', 'true 5'])
})

test('[failure-discards-object] calls that wait behind one that throws run on the new object, in their order', async () => {
  const mesh = await peers()
  const worker = mesh.node('a').runtime.ref(Worker, 'x')
  await mesh.await(worker.perform('one', 5))
  const calls = [
    worker.perform('a', 1),
    worker.failHalfway().catch(() => -1),
    worker.perform('b', 1),
    worker.failHalfway().catch(() => -1),
    worker.perform('c', 1),
  ]
  expect(await mesh.await(Promise.all(calls))).toEqual([6, -1, 7, -1, 8])
})

test('[failure-discards-object] if no new object can be made, it is retried: the calls wait, and status says why', async () => {
  const mesh = await peers()
  const worker = mesh.node('a').runtime.ref(Worker, 'x')
  await mesh.await(worker.perform('one', 5))
  broken = true
  await expect(mesh.await(worker.failHalfway())).rejects.toBeInstanceOf(ActorError)
  const waiting = worker.perform('one', 1)
  await mesh.clock.run(500)
  const { runtime } = mesh.node(mesh.hostOf('Worker/x'))
  expect(runtime.host.problemOf('Worker/x' as ActorKey)).toContain(
    'Worker.loadState failed: RangeError: broken',
  )
  broken = false
  expect(await mesh.await(waiting)).toBe(6)
  expect(runtime.host.problemOf('Worker/x' as ActorKey)).toBe('')
})

test('[own-state-is-exclusive] a read waits for a running write, and a read that changes fields fails and leaves nothing behind', async () => {
  const mesh = await peers()
  const worker = mesh.node('a').runtime.ref(Sneaky, 'x')
  const slow = worker.slowly(1, 5)
  const look = worker.look()
  expect(await mesh.await(slow)).toBe(2)
  expect(await mesh.await(look)).toMatchObject({ total: 2 })
  await expect(mesh.await(worker.sneak())).rejects.toMatchObject({ code: 'BAD_STATE_CHANGE' })
  expect(await mesh.await(worker.look())).toMatchObject({ total: 2 })
})

test('the example of Ray’s page works: a field named state, and both methods called from outside', async () => {
  const mesh = await peers('abcde')
  const page = mesh.node('a').runtime.ref(Page, 'x')
  await mesh.await(page.performTask())
  const saved = await mesh.await(page.getState())
  await mesh.await(page.performTask())
  await mesh.await(page.loadState(saved))
  expect(await mesh.await(page.performTask())).toBe(2)
  const there = await crash(mesh, 'Page/x')
  expect(await mesh.await(mesh.node(there).runtime.ref(Page, 'x').performTask())).toBe(3)
  await mesh.clock.run(2000)
  const then = await crash(mesh, 'Page/x')
  expect(await mesh.await(mesh.node(then).runtime.ref(Page, 'x').performTask())).toBe(4)
})

test('it is passivated and moves like any other actor', async () => {
  const mesh = await peers()
  const worker = mesh.node('a').runtime.ref(Worker, 'x')
  await mesh.await(worker.perform('one', 5))
  await expect(mesh.await(worker.failHalfway())).rejects.toBeInstanceOf(ActorError)
  const host = () => mesh.node(mesh.hostOf('Worker/x')).runtime
  await mesh.untilTrue(() => host().host.passive === 1)
  expect(await mesh.await(worker.perform('one', 1))).toBe(6)
  const { key: actor, epoch } = mesh.registry.shards.of('Worker/x' as ActorKey)!
  const to = [...mesh.nodes.keys()].find((name) => name !== mesh.hostOf('Worker/x'))!
  void mesh.node('a').peer.command({ kind: 'move', shard: actor, epoch, to: mesh.node(to).peer.self })
  await mesh.untilTrue(() => mesh.hostOf('Worker/x') === to)
  expect(await mesh.await(worker.look())).toMatchObject({ total: 6 })
})

test('[exactly-once-in-state], [atomic-calls]: hosts die in the middle of calls, some of which throw: each that was answered happened once', async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const mesh = await peers('abcde', seed)
    const caller = 'a'
    const worker = mesh.node(caller).runtime.ref(Worker, 'x')
    let sum = 0
    for (let round = 0; round < 12; round++) {
      const fails = mesh.random() < 0.3
      const by = 1 + Math.floor(mesh.random() * 9)
      const call = fails ? worker.failHalfway().catch(() => undefined) : worker.perform('task', by)
      await mesh.clock.run(mesh.random() * 12)
      const host = mesh.hostOf('Worker/x')
      if (mesh.random() < 0.25 && host !== caller && mesh.nodes.has(peerId(host)) && mesh.nodes.size > 3)
        mesh.crash(host)
      if (!fails) sum += by
      const result = await mesh.await<unknown>(call)
      if (!fails) expect(result).toBe(sum)
    }
    expect(await mesh.await(worker.look())).toMatchObject({ total: sum, weight: sum })
  }
})

test('only one of the methods is refused with an explanation', () => {
  class Half extends Actor {
    getState(): object {
      return {}
    }
  }
  expect(() => describeType(Half)).toThrow(
    'Half has getState and no loadState: a class with both keeps its state in its own fields; rename getState',
  )
})

test('a getState that returns no plain object fails the call, with an explanation', async () => {
  let gives: unknown = {}
  class Odd extends Actor implements OwnState<unknown> {
    getState(): unknown {
      return gives
    }
    loadState(): void {}
    go(): void {}
  }
  const mesh = kernelMesh(1)
  for (const name of 'abc') await mesh.add(name, [Odd])
  const odd = mesh.node('a').runtime.ref(Odd, 'x')
  await mesh.await(odd.go())
  for (const [wrong, message] of [
    [5, 'Odd.getState() gave 5: return the state, an object, at once'],
    [Promise.resolve({}), 'Odd.getState() gave a promise'],
    [{ socket: () => {} }, 'Odd.go: state.socket is the function'],
  ] as const) {
    gives = wrong
    const failed = odd.go()
    failed.catch(() => {})
    await mesh.clock.run(200)
    gives = {}
    await expect(mesh.await(failed)).rejects.toMatchObject({
      message: expect.stringContaining(message),
    })
  }
})
