// Directed scenarios of actors in their own workers, which are lost while their host lives.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { unique } from '../node/api/indexes.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { Ledger, OwnLedger } from './ledger.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

class IsolatedLedger extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, isolation: SIM_ISOLATION }
}
class LooseLedger extends IsolatedLedger {
  static override readonly options = { ...IsolatedLedger.options, durability: 'manual' }
}
class FieldsLedger extends OwnLedger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...OwnLedger.options, isolation: SIM_ISOLATION }
}
/** A ledger in the peer. */
class Other extends Actor<{ added: string[] }> {
  static readonly actorName = 'WideLedger'
  override state = { added: [] as string[] }
  add(token: string): number {
    return this.state.added.push(token)
  }
  size(): number {
    return this.state.added.length
  }
  added(): readonly string[] {
    return [...this.state.added]
  }
}

const mesh = (peers = 3, seed = 1): Promise<ActorMesh> =>
  meshOf(peers, { seed, types: [IsolatedLedger, Other] })
const lose = (at: ActorMesh, name: string): void => {
  expect(at.threads.get(at.owner(name))!.lose()).toBe(true)
}
const others = (at: ActorMesh, name: string): Promise<unknown> =>
  at.mesh.await(at.runtimes.get(at.head)!.call('WideLedger', name, 'added', []))

test('[states-in-commit-order]: a worker works on the state of the last record, however its host got that', async () => {
  const at = await mesh()
  const [zero] = at.ids as [PeerId]
  const tokens = Array.from({ length: 30 }, (_, n) => `t${n}`)
  await Promise.all(tokens.map((token) => at.call(zero, 'a', 'add', token)))
  expect(await at.tokens(zero, 'a')).toEqual(tokens)
})

test('[uncommitted-work-is-void], [exactly-once-in-state]: a worker is lost at every moment of a call: its effects happen once', async () => {
  for (let ms = 0; ms < 60; ms += 2) {
    const at = await mesh(3, ms + 1)
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'first')
    const call = at.send(zero, 'a', 'relay', ['t', 'WideLedger', 'o'])
    await at.mesh.clock.run(ms)
    lose(at, 'a')
    await at.mesh.await(call)
    expect(await at.tokens(zero, 'a'), `after ${ms} ms`).toEqual(['first', 't.a', 't.b'])
    expect(await others(at, 'o')).toEqual(['t.other'])
  }
})

test('[send-after-commit] [send-open-until-removed]: a worker is lost: its sends arrive once, and its alarms run', async () => {
  for (let ms = 0; ms < 40; ms += 4) {
    const at = await mesh(3, ms + 1)
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'first')
    const calls = [
      at.send(zero, 'a', 'post', ['p', 'WideLedger', 'o']),
      at.send(zero, 'a', 'post', ['q', 'WideLedger', 'o']),
      at.send(zero, 'a', 'arm', ['r', 30]),
    ]
    await at.mesh.clock.run(ms)
    lose(at, 'a')
    await at.mesh.await(Promise.all(calls))
    await at.mesh.clock.run(3000)
    const tokens = await at.tokens(zero, 'a')
    // A retried call may come after later ones, as after the loss of a host.
    expect([...tokens].sort(), `after ${ms} ms`).toEqual(['first', 'p', 'q', 'r', 'r.rung'])
    const sent = tokens.filter((token) => token === 'p' || token === 'q').map((token) => `${token}.sent`)
    expect(await others(at, 'o')).toEqual(sent)
    expect(at.failed).toEqual([])
  }
})

test('[send-open-until-removed]: a new object starts only when the answered calls of the former one are written', async () => {
  const at = await meshOf(7, { types: [IsolatedLedger, Other] })
  const [, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'first')
  await at.call(one, 'a', 'post', 'p', 'WideLedger', 'o')
  await at.mesh.clock.run(120) // the call was answered, and its answer waits for the next record
  const unsaved = (): number => at.runtimes.get(one)!.host.savedOf(at.key('a'))!.unsaved
  expect(unsaved()).toBe(0)
  at.split([one], at.replicas('a'))
  lose(at, 'a')
  expect(unsaved()).toBe(1)
  await at.mesh.clock.run(500)
  expect([unsaved(), at.threads.get(one)!.size]).toEqual([1, 0])
  at.mesh.network.heal()
  expect(await at.tokens(one, 'a')).toEqual(['first', 'p'])
})

test('[rewrite-after-roll]: a worker is lost, and a journal closes without its last record', async () => {
  const at = await meshOf(7, { types: [IsolatedLedger, Other] })
  const [, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'first')
  for (const replica of at.replicas('a')) if (replica !== one) at.mesh.kill(replica)
  watch(at.send(one, 'a', 'add', ['second']))
  await at.mesh.clock.run(50)
  expect(at.runtimes.get(one)!.host.savedOf(at.key('a'))!.unsaved).toBe(1)
  lose(at, 'a')
  expect(await at.tokens(one, 'a')).toEqual(['first', 'second'])
})

test('a call without retries fails with the reason why the worker ended, and another call continues', async () => {
  const at = await mesh()
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'first')
  const runtime = at.runtimes.get(zero)!
  const call = runtime.call('Ledger', 'a', 'slowly', ['t', 'WideLedger', 'o', 20], { maxRetries: 0 })
  const seen = watch(call)
  await at.mesh.clock.run(40)
  expect(seen.settled).toBe(false)
  lose(at, 'a')
  expect(await at.mesh.await(code(call))).toBe('ACTOR_UNAVAILABLE')
  expect(await at.tokens(zero, 'a')).toEqual(['first'])
})

test('[relaxed-only-to-caller]: a synced method in a worker: the saved changes survive the loss of the host', async () => {
  const at = await meshOf(3, { types: [LooseLedger, Other] })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'first')
  await at.call(zero, 'a', 'add', 'saved')
  const saving = at.send(zero, 'a', 'addAndSave', ['by itself'])
  // Before it is answered, the change of its caller is written, because others may know of it.
  await at.mesh.await(saving)
  await at.call(zero, 'a', 'add', 'lost')
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  expect(await at.tokens(zero, 'a')).toEqual(['first', 'saved', 'by itself'])
})

test('answers under a relaxed policy survive the loss of the worker', async () => {
  const at = await meshOf(3, { types: [LooseLedger, Other] })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'first')
  await at.call(zero, 'a', 'add', 'answered')
  lose(at, 'a')
  await at.call(zero, 'a', 'add', 'after')
  expect(await at.tokens(zero, 'a')).toEqual(['first', 'answered', 'after'])
})

test('[failure-discards-object], [atomic-calls]: an object with its own fields is replaced after a throw', async () => {
  const at = await meshOf(3, { types: [FieldsLedger, Other] })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'first')
  const thrown = at.runtimes.get(zero)!.call('Ledger', 'a', 'addThenThrow', ['never'])
  expect(await at.mesh.await(code(thrown))).toBe('ACTOR_ERROR')
  expect(await at.tokens(zero, 'a')).toEqual(['first'])
  for (let ms = 0; ms < 30; ms += 3) {
    const again = at.runtimes.get(zero)!.call('Ledger', 'a', 'addThenThrow', ['never'])
    const seen = code(again)
    await at.mesh.clock.run(ms)
    lose(at, 'a')
    expect(await at.mesh.await(seen), `after ${ms} ms`).toBe('ACTOR_ERROR')
    await at.call(zero, 'a', 'add', `${ms}`)
  }
  expect(await at.tokens(zero, 'a')).toEqual(['first', ...Array.from({ length: 10 }, (_, n) => `${n * 3}`)])
})

test('the host dies just after a worker did, and while it starts another', async () => {
  for (const ms of [0, 5, 60]) {
    const at = await mesh(4, ms + 1)
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'first')
    await at.call(zero, 'a', 'add', 'told')
    const call = at.send(zero, 'a', 'relay', ['t', 'WideLedger', 'o'])
    await at.mesh.clock.run(20)
    lose(at, 'a')
    await at.mesh.clock.run(ms)
    const boot = at.boot(one)
    at.mesh.kill(one)
    await at.recovered(boot)
    await at.mesh.await(call)
    expect(await at.tokens(zero, 'a')).toEqual(['first', 'told', 't.a', 't.b'])
    expect(await others(at, 'o')).toEqual(['t.other'])
  }
})

test('[executor-fails-alone]: a worker is lost at the moment when its object is made, for a new actor and for a stored one', async () => {
  const at = await mesh()
  const [zero] = at.ids as [PeerId]
  for (const threads of at.threads.values()) threads.stillborn = 2
  await at.call(zero, 'a', 'add', 'first')
  const threads = at.threads.get(at.owner('a'))!
  threads.stillborn = 2
  lose(at, 'a')
  await at.call(zero, 'a', 'add', 'second')
  expect(threads.stillborn).toBe(0)
  expect(await at.tokens(zero, 'a')).toEqual(['first', 'second'])
})

test('a host has no room for a worker for a while: even a new actor waits for it', async () => {
  const at = await mesh()
  const [zero] = at.ids as [PeerId]
  for (const threads of at.threads.values()) threads.refused = 2
  await at.call(zero, 'a', 'add', 'first')
  expect(await at.tokens(zero, 'a')).toEqual(['first'])
})

test('a worker that is still starting ends when its actor is stopped', async () => {
  const at = await mesh()
  const [zero] = at.ids as [PeerId]
  const runtime = at.runtimes.get(zero)!
  const running = (): number => [...at.threads.values()].reduce((sum, { size }) => sum + size, 0)
  for (let n = 0; n < 12; n++) {
    const name = `n${n}`
    const first = code(runtime.call('Ledger', name, 'add', ['t']))
    await at.mesh.until('its thread starts', () => running() > 0)
    await at.mesh.clock.run(n / 2)
    await at.mesh.await(runtime.delete('Ledger', name, { keepName: true }))
    expect(running()).toBe(0)
    await at.mesh.await(first)
  }
})

test('workers end with their objects: moved away, stopped, passive, of a fenced host', async () => {
  const at = await meshOf(3, { types: [IsolatedLedger, Other], idleMs: 2000 })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  const threads = (peer: PeerId): number => at.threads.get(peer)!.size
  await at.place('a', one, 'first')
  expect(threads(one)).toBe(1)
  await at.move('a', two)
  await at.call(zero, 'a', 'add', 'there')
  expect([threads(one), threads(two)]).toEqual([0, 1])
  await at.mesh.until('it is passive', () => threads(two) === 0)
  expect(await at.tokens(zero, 'a')).toEqual(['first', 'there'])
  expect(threads(two)).toBe(1)
  at.split([two], at.others(two))
  const boot = at.boot(two)
  await at.recovered(boot)
  at.mesh.network.heal()
  await at.mesh.until('its former host knows', () => at.boot(two) !== boot)
  expect(threads(two)).toBe(0)
  expect(await at.tokens(zero, 'a')).toEqual(['first', 'there'])
})

test('[change-fits-indexes]: a worker does not keep a change that an index has refused', async () => {
  class Exclusive extends Other {
    static readonly options = { isolation: SIM_ISOLATION }
    static indexes = { tokens: unique((s: Other['state']) => s.added.map((key) => ({ key }))) }
  }
  const at = await meshOf(3, { seed: 1, types: [IsolatedLedger, Exclusive] })
  const add = (name: string, token: unknown) =>
    at.mesh.await(at.runtimes.get(at.head)!.call('WideLedger', name, 'add', [token]))
  await add('a', 't')
  await add('b', 'u')
  expect([await code(add('b', 't')), await code(add('b', {}))]).toEqual(['TAKEN', 'BAD_INPUT'])
  expect(await others(at, 'b')).toEqual(['u'])
})

/** A method of `Computing` goes on only when a test lets it, so its worker can be blocked meanwhile. */
async function computation(seed: number) {
  const rounds: (() => void)[] = []
  const hooks: string[] = []
  class Computing extends Actor<{ step: number }> {
    static readonly actorName = 'Ledger'
    static readonly options = { isolation: SIM_ISOLATION, methods: { step: { read: true } } }
    override state = { step: 0 }
    protected override onDeactivate(): void {
      hooks.push('onDeactivate')
    }
    add(): void {}
    async train(steps: number): Promise<number> {
      if (this.state.step < steps) {
        this.state.step++
        await new Promise<void>((resolve) => rounds.push(resolve))
        return this.checkpoint()
      }
      return this.state.step
    }
    step(): number {
      return this.state.step
    }
  }
  const at = await meshOf(3, { seed, types: [Computing] })
  const [caller, host, other] = at.ids as [PeerId, PeerId, PeerId]
  await at.call(caller, 'a', 'add')
  if (at.owner('a') !== host) await at.move('a', host)
  await at.call(caller, 'a', 'add')
  hooks.length = 0
  const training = at.send(caller, 'a', 'train', [3], 600_000)
  /** Resolves with the function that ends the next round. */
  const compute = async (ms: number): Promise<() => void> => {
    await at.mesh.until('a round has begun', () => rounds.length > 0, 60_000)
    at.threads.get(at.owner('a'))!.block(ms)
    return rounds.shift()!
  }
  const read = (): Promise<unknown> => at.mesh.await(at.send(caller, 'a', 'step', [], 2000))
  return { at, host, other, training, compute, read, hooks }
}

test('[reader-has-same-state]: reads follow the checkpoints of a blocked worker, also at its next host, and the reader ends', async () => {
  const { at, host, training, compute, read } = await computation(1)
  for (const step of [0, 1]) {
    const endRound = await compute(5000)
    expect(await read()).toBe(step)
    await at.mesh.clock.run(5000)
    endRound()
  }
  await compute(5000)
  at.mesh.kill(host)
  const endRound = await compute(5000)
  expect(await read()).toBe(2)
  const threads = at.threads.get(at.owner('a'))!
  expect(threads.size).toBe(2)
  endRound()
  expect(await at.mesh.await(training)).toBe(3)
  await at.mesh.until('the reader has ended', () => threads.size === 1, 15_000)
})

test('a call that moves at a checkpoint leaves its worker free for onDeactivate', async () => {
  const { at, host, other, compute, hooks } = await computation(2)
  const endRound = await compute(1500)
  await at.mesh.clock.run(1000)
  const moved = at.move('a', other)
  await at.mesh.clock.run(500)
  endRound()
  await moved
  expect([hooks, at.threads.get(host)!.size]).toEqual([['onDeactivate'], 0])
})

test('a move that cannot wait for a checkpoint ends the worker, and the call goes on at the next host', async () => {
  const { at, host, other, training, compute, hooks } = await computation(3)
  await compute(3600_000)
  const { key: shard, epoch } = at.entry('a')!
  await at.mesh.await(at.mesh.peers.get(at.head)!.driver.command({ kind: 'move', shard, epoch, to: other }))
  await at.mesh.until('the actor has left', () => at.owner('a') === other, 120_000)
  expect([hooks, at.threads.get(host)!.size]).toEqual([[], 0])
  for (let round = 0; round < 3; round++) (await compute(0))()
  expect(await at.mesh.await(training)).toBe(3)
})

test('a watched actor ticks in its worker, and in the next one when that is lost', async () => {
  const lives: AbortSignal[] = []
  class Clock extends Actor {
    static readonly actorName = 'Ledger'
    static readonly options = {
      isolation: SIM_ISOLATION,
      methods: { ticks: { read: true }, _tick: { everyMs: 50 } },
    }
    override state = { ticks: 0 }
    protected override onActivate(): void {
      lives.push(this.context.lifetime)
    }
    open(): void {}
    _tick(): void {
      this.state.ticks++
    }
    ticks(): number {
      return this.state.ticks
    }
  }
  const at = await meshOf(3, { types: [Clock] })
  const runtime = at.runtimes.get(at.head)!
  await at.mesh.await(runtime.ref(Clock, 'a').open())
  let ticks = 0
  runtime
    .ref(Clock, 'a')
    .watch.ticks()
    .subscribe(({ value = 0 }) => {
      ticks = value
    })
  await at.mesh.clock.run(1000)
  lose(at, 'a')
  await at.mesh.clock.run(1000)
  const before = ticks
  await at.mesh.clock.run(1000)
  expect(Math.abs(ticks - before - 20)).toBeLessThanOrEqual(1)
  expect(lives.map(({ aborted }) => aborted)).toEqual([true, false])
})
