// Restores of actors whose code cannot start on their present state.

import { beforeEach, expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { Actor, type ActorClass } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { WideLedger } from './ledger.ts'

const IDLE_MS = 2000
/** Starts that have met the bad state. */
let badStarts = 0
/** Lets the starts that hang go on. */
let hanging: PromiseWithResolvers<void>
beforeEach(() => {
  badStarts = 0
  hanging = Promise.withResolvers()
})

/** Its start fails after the token `throw`, and hangs after `hang`. */
class Touchy extends Actor<{ tokens: string[] }> {
  static readonly actorName = 'Ledger'
  static readonly options: ActorOptions = {}
  override state = { tokens: [] as string[] }
  protected override async onActivate(): Promise<void> {
    if (await meet(this.state.tokens)) this.state.tokens = ['stale']
  }
  add(token: string): void {
    this.state.tokens.push(token)
  }
  all(): object {
    return this.state
  }
}

/** Resolves with true if it has hung. */
async function meet(tokens: readonly string[]): Promise<boolean> {
  if (!tokens.includes('throw') && !tokens.includes('hang')) return false
  badStarts++
  if (tokens.includes('throw')) throw new RangeError('a bad state')
  await hanging.promise
  return true
}

/** Record 2 of ledger `a` is sound, and record 3 has the token. */
async function spoiled(token: string, type: ActorClass = Touchy, idleMs = 0) {
  const types = [type, WideLedger]
  const at = await meshOf(5, { types: () => types, idleMs })
  await at.call(at.ids[0]!, 'a', 'add', 'good')
  await at.call(at.ids[0]!, 'a', 'add', token)
  const [from] = at.others(at.owner('a')) as [PeerId]
  const runtime = at.runtimes.get(from)!
  const ref = runtime.ref('Ledger', 'a').with({ timeoutMs: 4000 })
  return {
    at,
    types,
    from,
    runtime,
    ref,
    restore: (record: number) => restoreOne(runtime.past.backups, 'Ledger', 'a', { record }),
    /** The admin call of a restore to record 2, sent at once. So it has a known place among the calls of `ref`. */
    replace: () =>
      runtime.import('Ledger', { name: 'a', version: 0, state: { tokens: ['good'] } }, { replace: true }),
    kill: () => at.mesh.await(runtime.restart('Ledger', 'a', { force: true })),
  }
}

const asleep = (at: ActorMesh): Promise<unknown> =>
  at.mesh.until('it is passive', () => at.runtimes.get(at.owner('a'))!.host.passive === 1)

test('an actor whose start throws can be looked at and restored, and then answers the calls that wait', async () => {
  const { at, from, runtime, ref, restore, kill } = await spoiled('throw')
  await kill()
  const waiting = at.send(from, 'a', 'all')
  await at.mesh.clock.run(20_000) // its pauses are long by now
  expect((await at.mesh.await(historyOfRef(ref))).records.map(({ record }) => record)).toContain(2)
  const seen = await at.mesh.await(runtime.past.stateOf(at.key('a'), undefined))
  expect(seen.state).toEqual({ tokens: ['good', 'throw'] })
  await at.mesh.await(restore(2))
  expect(await at.mesh.await(waiting, 500)).toEqual({ tokens: ['good'] })
})

test('no code of a sleeping actor sees the state that a restore replaces', async () => {
  const { at, from, restore } = await spoiled('throw', Touchy, IDLE_MS)
  await asleep(at)
  expect(await code(at.mesh.await(restore(99)))).toBe('BAD_INPUT')
  await at.mesh.await(restore(2))
  expect(await at.tokens(from, 'a')).toEqual(['good'])
  expect(badStarts).toBe(0)
})

test.each([
  { where: 'in the peer’s thread', options: {} },
  { where: 'in a thread of its own', options: { isolation: { worker: import.meta.url } } },
])('a start that hangs is interrupted by a restore, $where', async ({ options }) => {
  class Hanging extends Touchy {
    static override readonly options: ActorOptions = options
  }
  const { at, from, restore, kill } = await spoiled('hang', Hanging)
  await kill()
  const waiting = at.send(from, 'a', 'all')
  await at.mesh.until('it hangs', () => badStarts === 1)
  await at.mesh.await(restore(2))
  hanging.resolve()
  expect(await at.mesh.await(waiting, 500)).toEqual({ tokens: ['good'] })
  await kill()
  expect(await at.tokens(from, 'a')).toEqual(['good'])
})

test('a restore restarts an actor that has used up its restarts', async () => {
  class Limited extends Touchy {
    static override readonly options: ActorOptions = { maxRestarts: 1 }
  }
  const { at, from, restore, kill } = await spoiled('throw', Limited)
  await kill()
  expect(await code(at.mesh.await(at.send(from, 'a', 'all', [], 3000)))).toBe('ACTOR_UNAVAILABLE')
  await at.mesh.await(restore(2))
  expect(await at.tokens(from, 'a')).toEqual(['good'])
})

test('a restore migrates the earlier state if the present one cannot be migrated', async () => {
  let failures = 0
  class Newer extends Touchy {
    static readonly version = 1
    static migrate({ tokens }: { tokens: string[] }): object {
      if (!tokens.includes('odd')) return { tokens: [...tokens, 'migrated'] }
      failures++
      throw new RangeError('a bad state')
    }
  }
  const { at, types, from } = await spoiled('odd', Touchy)
  types[0] = Newer
  for (const id of at.ids) at.mesh.kill(id)
  await at.mesh.await(Promise.all(at.ids.map((id) => at.mesh.start(id))))
  at.send(from, 'a', 'all', [])
  await at.mesh.until('its start has failed', () => failures > 0)
  const runtime = at.runtimes.get(from)!
  await at.mesh.await(restoreOne(runtime.past.backups, 'Ledger', 'a', { record: 2 }))
  const { state } = await at.mesh.await(runtime.past.stateOf(at.key('a'), undefined))
  expect(state).toEqual({ tokens: ['good', 'migrated'] })
  await at.mesh.await(runtime.restart('Ledger', 'a', { force: true }))
  expect(await at.tokens(from, 'a')).toEqual(['good', 'migrated'])
})

test('a restore works while the constructor throws', async () => {
  let isBroken = false
  class Unmade extends Touchy {
    constructor() {
      super()
      if (isBroken) throw new RangeError('no object')
    }
  }
  const { at, from, restore, kill } = await spoiled('odd', Unmade)
  isBroken = true
  await kill()
  await at.mesh.await(restore(2))
  isBroken = false
  expect(await at.tokens(from, 'a')).toEqual(['good'])
})

test.each(['throw', 'hang'])(
  'a restore works if the replacement of a spoiled object meets “%s”',
  async (token) => {
    class Own extends Actor {
      static readonly actorName = 'Ledger'
      #tokens: string[] = []
      protected override async onActivate(): Promise<void> {
        await meet(this.#tokens)
      }
      add(added: string): void {
        if (added === '') throw new RangeError('no token')
        this.#tokens.push(added)
      }
      all(): object {
        return this.getState()
      }
      getState(): { tokens: string[] } {
        return { tokens: this.#tokens }
      }
      loadState({ tokens }: { tokens: string[] }): void {
        this.#tokens = tokens
      }
    }
    const { at, from, restore } = await spoiled(token, Own)
    await code(at.call(from, 'a', 'add', ''))
    await at.mesh.await(restore(2))
    expect(await at.tokens(from, 'a')).toEqual(['good'])
  },
)

test('a restore interrupts an alarm that hangs on the present state, and the alarm then runs on the restored one', async () => {
  class Ringing extends Touchy {
    arm(): void {
      this.schedule.after(10, this.ring)
    }
    async ring(): Promise<void> {
      this.state.tokens.push((await meet(this.state.tokens)) ? 'stale' : 'rung')
    }
  }
  const { at, from, restore } = await spoiled('hang', Ringing)
  await at.call(from, 'a', 'arm')
  await at.mesh.until('it hangs', () => badStarts === 1)
  await at.mesh.await(restore(2))
  hanging.resolve()
  await at.mesh.clock.run(1000)
  expect([await at.tokens(from, 'a'), badStarts]).toEqual([['good', 'rung'], 1])
})

test('[admin-call-is-a-record] a restore takes effect once, although its answer is lost and the actor still cannot start', async () => {
  const { at, from, runtime, restore, kill } = await spoiled('throw')
  await at.call(from, 'a', 'add', 'more')
  await kill()
  const ref = runtime.ref('Ledger', 'a')
  at.onFrame = ({ frame }) => !(frame.kind === 'answer' && frame.answer.kind === 'result')
  const restoring = restore(3)
  await at.mesh.clock.run(4000)
  at.onFrame = () => true
  await at.mesh.await(restoring)
  const { records } = await at.mesh.await(historyOfRef(ref))
  expect(records.filter(({ kind }) => kind === 'restore')).toHaveLength(1)
})

test('calls and a restore keep their order while a sleeping actor starts', async () => {
  let pause = async (): Promise<void> => {}
  class Drowsy extends Touchy {
    protected override onActivate(): Promise<void> {
      return pause()
    }
  }
  const { at, from, ref, replace } = await spoiled('odd', Drowsy, IDLE_MS)
  pause = () => new Promise((resolve) => void at.mesh.clock.set(300, resolve))
  await asleep(at)
  await at.mesh.await(Promise.all([ref.add!('before'), replace(), ref.add!('after')]))
  expect(await at.tokens(from, 'a')).toEqual(['good', 'after'])
})

/** Its calls of `slowly` wait until the test lets them go on. */
function dawdling() {
  const goOn = Promise.withResolvers<void>()
  class Dawdling extends Touchy {
    async slowly(token: string): Promise<void> {
      await goOn.promise
      this.state.tokens.push(token)
    }
    arm(): void {
      this.schedule.after(10, this.ring)
    }
    async ring(): Promise<void> {
      await meet(this.state.tokens)
    }
  }
  return { Dawdling, goOn: goOn.resolve }
}

test('[admin-call-is-a-record] a restore that waited for a start is left to the object, also while it waits for its turn there', async () => {
  const { Dawdling, goOn } = dawdling()
  const { at, from, ref, replace } = await spoiled('odd', Dawdling, IDLE_MS)
  await asleep(at)
  const restored = vi.fn()
  const calls = Promise.all([ref.slowly!('slow'), replace().then(restored), ref.add!('after')])
  await at.mesh.clock.run(2000)
  expect(restored).not.toHaveBeenCalled()
  goOn()
  await at.mesh.await(calls)
  expect(await at.tokens(from, 'a')).toEqual(['good', 'after'])
})

test('[dropped-object-is-silent]: an interrupted method that returns after all does not give its object the calls of the next one', async () => {
  const { Dawdling, goOn } = dawdling()
  const { at, from, ref, restore } = await spoiled('hang', Dawdling)
  await at.call(from, 'a', 'arm')
  await at.mesh.until('it hangs', () => badStarts === 1)
  await at.mesh.await(restore(2))
  const calls = Promise.all([ref.slowly!('first'), ref.add!('second')])
  await at.mesh.clock.run(500)
  hanging.resolve()
  await at.mesh.clock.run(500)
  goOn()
  await at.mesh.await(calls)
  expect(await at.tokens(from, 'a')).toEqual(['good', 'first', 'second'])
})
