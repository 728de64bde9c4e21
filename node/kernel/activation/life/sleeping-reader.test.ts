// Reads of sleeping actors: when they need no activation, and that nothing shows the difference.

import { expect, onTestFinished, test, vi } from 'vitest'
import type { ActorKey } from '../../../../mesh/ids.ts'
import {
  type KernelPeerOptions,
  kernelMesh,
} from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { ACTOR_BYTES } from '../../../limits/runtime-limits.ts'
import { Host } from '../../host/host.ts'
import { Compactor } from '../../storage/compaction/compactor.ts'
import { JournalWriter } from '../../storage/write/journal-writer.ts'
import { STEP } from '../../type/reserved.ts'
import { ActivationLog } from '../log/activation-log.ts'

const IDLE_MS = 1000

/** The purses `x` and `y` have 10 coins each, and sleep. */
async function stage(peers = 'a', limits: KernelPeerOptions['limits'] = {}) {
  const seen = { starts: 0, objects: 0 }
  const scripts: ((self: Purse) => unknown)[] = []
  class Purse extends Actor {
    static readonly options = {
      methods: {
        coins: { read: true },
        look: { read: true },
        uses: { read: true },
        give: { transaction: true },
      },
    }
    override state = { coins: 0 }
    readonly number = ++seen.objects
    #uses = 0
    coins(): number {
      return this.state.coins
    }
    async uses(): Promise<number> {
      return ++this.#uses
    }
    look(script: number): unknown {
      return scripts[script]!(this)
    }
    put(coins: number): void {
      this.state.coins += coins
    }
    putLater(): void {
      this.schedule.after(20 * IDLE_MS, this.put, 1)
    }
    async give(to: string): Promise<void> {
      this.put(-1)
      await this.context.actor(Purse, to).put(1)
    }
  }
  const mesh = kernelMesh()
  const events = {
    started: ({ actor }: { actor: string }) => void (actor.startsWith('Purse') && seen.starts++),
  }
  for (const name of peers) await mesh.add(name, [Purse], { limits: { idleMs: IDLE_MS, ...limits }, events })
  const purse = (name = 'x', at = 'a') => mesh.node(at).runtime.ref(Purse, name)
  const script = (code: (self: Purse) => unknown): number => scripts.push(code) - 1
  const sleep = async (): Promise<void> => {
    await mesh.clock.run(3 * IDLE_MS)
    Object.assign(seen, { starts: 0, objects: 0 })
  }
  const moveTo = async (host: string, name = 'x'): Promise<void> => {
    if (mesh.hostOf(`Purse/${name}`) !== host) void mesh.move(`Purse/${name}`, host)
    await mesh.untilTrue(() => mesh.hostOf(`Purse/${name}`) === host)
  }
  await mesh.await(Promise.all([purse('x').put(10), purse('y').put(10)]))
  await sleep()
  return { mesh, Purse, purse, script, seen, sleep, moveTo }
}

test.each(['a', 'abc'])(
  'on the peers %s, reads start no actor, also async ones and those with a key',
  async (peers) => {
    const { mesh, purse, seen } = await stage(peers)
    const keyed = purse('y').with({ idempotencyKey: 'k' })
    expect(await mesh.await(Promise.all([purse().coins(), purse().uses(), keyed.coins()]))).toEqual([
      10, 1, 10,
    ])
    expect(seen).toEqual({ starts: 0, objects: 2 })
  },
)

test('a write goes on with the object of the reads, whose private fields stay', async () => {
  const { mesh, purse, seen } = await stage()
  for (const uses of [1, 2]) expect(await mesh.await(purse().uses())).toBe(uses)
  await mesh.await(purse().put(1))
  expect(await mesh.await(purse().uses())).toBe(3)
  expect(seen).toEqual({ starts: 1, objects: 1 })
})

test('[reader-yields-to-activation]: calls keep their order, and a read after a write sees that write', async () => {
  const { mesh, purse, sleep } = await stage('abc')
  const calls = () => Promise.all([purse().coins(), purse().put(1), purse().coins()])
  expect(await mesh.await(calls())).toEqual([10, undefined, 11])
  await sleep()
  expect(await mesh.await(purse().coins())).toBe(11)
  expect(await mesh.await(calls())).toEqual([11, undefined, 12])
})

test('a read that waits runs once, and keeps its state beside a later write', async () => {
  const { mesh, purse, script } = await stage()
  const door = Promise.withResolvers<void>()
  const waits = vi.fn((self: { coins(): number }) => door.promise.then(() => self.coins()))
  const read = purse().look(script(waits))
  await mesh.clock.run(3 * IDLE_MS)
  await mesh.await(purse().put(1))
  door.resolve()
  expect(await mesh.await(read)).toBe(10)
  expect(waits).toHaveBeenCalledOnce()
})

test('a read that waits gets its signal at its deadline', async () => {
  const { mesh, purse, script } = await stage()
  const aborted = vi.fn()
  const hangs = script(({ context }) => new Promise(() => context.signal.addEventListener('abort', aborted)))
  await expect(mesh.await(purse().with({ timeoutMs: 500 }).look(hangs))).rejects.toThrow()
  await mesh.clock.run(100)
  expect(aborted).toHaveBeenCalledOnce()
})

test('a read may call another sleeping actor, and fails if it changes the state', async () => {
  const { mesh, Purse, purse, script, seen } = await stage('abc')
  expect(await mesh.await(purse().look(script(({ context }) => context.actor(Purse, 'y').coins())))).toBe(10)
  expect(seen.starts).toBe(1)
  const changes = vi.fn((self: { put(coins: number): void }) => self.put(1))
  await expect(mesh.await(purse('y').look(script(changes)))).rejects.toThrow(/is a read/)
  expect(changes).toHaveBeenCalledOnce()
  expect(await mesh.await(purse('y').coins())).toBe(10)
})

test('a read sees the alarms of a sleeping actor, which still ring', async () => {
  const { mesh, purse, script, seen, sleep } = await stage()
  await mesh.await(purse().putLater())
  await sleep()
  expect(await mesh.await(purse().look(script((self) => Reflect.get(self, 'schedule').list().length)))).toBe(
    1,
  )
  expect(seen.starts).toBe(0)
  await mesh.clock.run(20 * IDLE_MS)
  expect(await mesh.await(purse().coins())).toBe(11)
})

test('the object ends when it is idle, when memory is short, and when its shard moves', async () => {
  const { mesh, purse, script, sleep, moveTo } = await stage('abc', { actorBytes: ACTOR_BYTES })
  for (const name of 'xy') await moveTo('a', name)
  const ends = [
    sleep,
    () => mesh.await(purse('y').coins()).then(() => mesh.clock.run(300)),
    () => moveTo('b'),
  ]
  for (const end of ends) {
    const ended = vi.fn()
    await mesh.await(purse().look(script(({ context }) => context.lifetime.addEventListener('abort', ended))))
    expect(ended).not.toHaveBeenCalled()
    await end()
    expect(ended).toHaveBeenCalledOnce()
  }
})

test('a read that has returned does not run again because its shard moves', async () => {
  const { mesh, purse, script, sleep, moveTo } = await stage('abc')
  await moveTo('a')
  await sleep()
  mesh.network.fate = (_from, _to, { kind }) => (kind === 'confirm' ? 10 : 0)
  const runs = vi.fn(() => 7)
  const read = purse().look(script(runs))
  await mesh.untilTrue(() => runs.mock.calls.length > 0)
  const { residents } = mesh.node('a').runtime.host
  residents.shut(residents.shardOf('Purse/x' as ActorKey)!)
  await moveTo('b')
  expect(await mesh.await(read)).toBe(7)
  expect(runs).toHaveBeenCalledOnce()
})

test('[durable-before-output]: a replaced owner answers no read of a sleeping actor', async () => {
  const { mesh, purse, sleep, moveTo } = await stage('abc')
  await moveTo('c')
  await sleep()
  expect(await mesh.await(purse('x', 'c').coins())).toBe(10)
  mesh.abandon('c')
  await mesh.await(purse().put(1))
  await expect(mesh.await(purse('x', 'c').with({ timeoutMs: 500 }).coins())).rejects.toThrow()
})

test('[reader-skips-no-work]: a read waits for a transaction that the actor has prepared at its last owner', async () => {
  const { mesh, purse, moveTo } = await stage('abc')
  await moveTo('a', 'x')
  await moveTo('b', 'y')
  const prepared = () => mesh.node('b').runtime.host.awake('Purse/y' as ActorKey)?.log.now?.taskQueue.prepared
  // Once y has voted, no further step arrives. And nothing but the read looks at y.
  let isCut = false
  const { receive } = Host.prototype
  onTestFinished(() => void vi.restoreAllMocks())
  const cut = vi.spyOn(Host.prototype, 'receive').mockImplementation(function (this: Host, frame, reply) {
    isCut ||= prepared() !== undefined
    if (!isCut || frame.method !== STEP) receive.call(this, frame, reply)
  })
  vi.spyOn(mesh.node('a').runtime.host.residents, 'wake').mockResolvedValue()
  vi.spyOn(mesh.node('c').runtime.host.residents, 'wake').mockResolvedValue()
  vi.spyOn(Compactor.prototype, 'look').mockReturnValue()
  const given = purse().with({ timeoutMs: 600_000 }).give('y')
  await mesh.untilTrue(() => isCut)
  mesh.crash('b')
  await mesh.untilTrue(() => !['', 'b'].includes(mesh.hostOf('Purse/y')))
  await mesh.untilTrue(() => !mesh.registry.shards.of('Purse/y' as ActorKey)?.crashes, 120_000)
  const read = purse('y').coins()
  await mesh.clock.run(500)
  cut.mockRestore()
  expect(await mesh.await(read)).toBe(11)
  await mesh.await(given)
})

test('after a deployment, a read wakes the actor for a new field or a new hook', async () => {
  const { mesh, Purse: Former, purse, seen, sleep } = await stage()
  const deploy = async (type: typeof Former): Promise<void> => {
    mesh.release([Object.defineProperty(type, 'name', { value: 'Purse' })])
    mesh.crash('a')
    await mesh.restart('a')
    await mesh.untilTrue(() => !mesh.registry.shards.of('Purse/x' as ActorKey)?.crashes, 120_000)
    await sleep()
    read = () => mesh.await(mesh.node('a').runtime.ref(type, 'x').coins())
  }
  let read = () => mesh.await(purse().coins())
  class WithToken extends Former {
    override state = { coins: 0, token: Math.random() }
    override coins(): number {
      return this.state.token
    }
  }
  await deploy(WithToken)
  const token = await read()
  await sleep()
  expect([typeof token, await read(), seen.starts]).toEqual(['number', token, 0])
  await deploy(
    class extends WithToken {
      override onActivate(): void {
        this.state.token = 7
      }
    },
  )
  expect(await read()).toBe(7)
})

test('a full mailbox sheds no read that has run', async () => {
  const { mesh, purse, script, sleep, moveTo } = await stage('abc', { mailboxLimit: 4 })
  await moveTo('a')
  await sleep()
  await mesh.await(purse().coins())
  const confirmed = Promise.withResolvers<void>()
  const slow = vi.spyOn(JournalWriter.prototype, 'confirm').mockReturnValue(confirmed.promise)
  onTestFinished(() => slow.mockRestore())
  const runs = vi.fn()
  const reads = Promise.allSettled([...'aaaab'].map((at) => purse('x', at).look(script(runs))))
  await mesh.clock.run(200)
  confirmed.resolve()
  const refused = (await mesh.await(reads)).filter(({ status }) => status === 'rejected')
  expect(refused).toMatchObject([{ reason: { code: 'MAILBOX_FULL', executed: 'no' } }])
  expect(runs).toHaveBeenCalledTimes(4)
})

test('a forced restart interrupts a read that no live actor has taken over yet', async () => {
  const { mesh, purse, script } = await stage()
  await mesh.await(purse().coins())
  const hangsOnce = vi.fn<() => unknown>(() => 'again').mockReturnValueOnce(new Promise(() => {}))
  const loaded = Promise.withResolvers<void>()
  const { load } = ActivationLog.prototype
  const slow = vi.spyOn(ActivationLog.prototype, 'load').mockImplementation(function (this: ActivationLog) {
    return loaded.promise.then(() => load.call(this))
  })
  onTestFinished(() => slow.mockRestore())
  const read = purse().look(script(hangsOnce))
  const restarted = mesh.node('a').runtime.restart('Purse', 'x', { force: true })
  await mesh.clock.run(200)
  loaded.resolve()
  await mesh.await(restarted)
  expect(await mesh.await(read)).toBe('again')
})
