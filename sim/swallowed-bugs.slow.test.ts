// [bug-is-never-swallowed]. Each case makes one step of the runtime throw, in the midst of work whose errors a `catch` gets.

import { expect, onTestFinished, test, vi } from 'vitest'
import { ActorLog } from '../checkpoint/records/actor-log.ts'
import { CallTable } from '../checkpoint/records/call-table.ts'
import type { TaskQueueChange } from '../checkpoint/records/task-queue.ts'
import { InvariantError } from '../mesh/invariant.ts'
import { Actor } from '../node/api/actor.ts'
import { Fenced } from '../node/driver/mesh-handle.ts'
import { Branch } from '../node/kernel/activation/branch/branch.ts'
import { Tentative } from '../node/kernel/activation/branch/tentative.ts'
import { PendingCalls } from '../node/kernel/activation/calls/pending-calls.ts'
import { Execution } from '../node/kernel/activation/run/execution.ts'
import { currentStrayed } from '../node/kernel/call/scope.ts'
import { Outbox } from '../node/kernel/task-queue/outbox.ts'
import { SendQueue } from '../node/kernel/task-queue/send-queue.ts'
import { TaskQueueRunner } from '../node/kernel/task-queue/task-queue-runner.ts'
import { Voting } from '../node/kernel/transaction/voting.ts'
import { runtimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'
import { code } from './actor-stage.ts'

class Purse extends Actor {
  static readonly options = { methods: { give: { transaction: true }, coins: { read: true } } }
  override state = { coins: 10 }
  coins(): number {
    return this.state.coins
  }
  put(coins: number): void {
    this.state.coins += coins
  }
  /** Stands for a promise of the runtime that a call of this method has started. */
  stray(): void {
    currentStrayed()?.(broken())
  }
  putSoon(): void {
    this.schedule.after(10, this.put, 1)
  }
  async post(): Promise<void> {
    await this.context.actor(Purse, 'b').send.put(1)
  }
  async give(isFaulty = false): Promise<void> {
    await this.context.actor(Purse, 'b').put(5)
    if (isFaulty) throw new TypeError('a mistake of the app')
    this.put(-5)
  }
}

/** Each purse has its own host, which has the same name. So a transaction takes two phases. */
async function stage() {
  const mesh = runtimeMesh()
  const { runtime: app } = await mesh.add('app', [])
  for (const name of 'ab') await mesh.add(name, [Purse])
  const purse = (name: string) => app.ref(Purse, name)
  for (const name of 'ab') {
    await mesh.await(purse(name).put(0))
    if (mesh.hostOf(`Purse/${name}`) !== name) await mesh.await(mesh.move(`Purse/${name}`, name))
    await mesh.untilTrue(() => mesh.hostOf(`Purse/${name}`) === name)
    await mesh.await(purse(name).put(0))
  }
  await mesh.clock.run(1000)
  return { mesh, app, purse }
}
type Stage = Awaited<ReturnType<typeof stage>>

/** The next call of that method throws `error`, if its arguments pass `when`. */
function throwOnce(owner: object, method: string, error: Error, when = (..._: never[]) => true): void {
  const methods = owner as Record<string, (...args: never[]) => unknown>
  const original = methods[method]!
  const spy = vi.spyOn(methods, method).mockImplementation(function (this: unknown, ...args) {
    if (!when(...args)) return original.apply(this, args)
    spy.mockRestore()
    throw error
  })
  onTestFinished(() => spy.mockRestore())
}

const has =
  (kind: TaskQueueChange[0]) =>
  (changes: readonly TaskQueueChange[] = []) =>
    changes.some(([each]) => each === kind)
const records = (kind: TaskQueueChange[0]) => (_patch: never, _call: never, changes: never) =>
  has(kind)(changes)

const bug = (): Error => new TypeError('injected')
/** For work whose `catch` gets the app's errors too, so that a TypeError proves nothing. */
const broken = (): Error => new InvariantError('injected')

interface Case {
  readonly halts: 'a' | 'b'
  readonly inject: () => void
  readonly act: (at: Stage) => Promise<unknown>
}

const give: Case['act'] = ({ purse }) => purse('a').give()
const post: Case['act'] = ({ purse }) => purse('a').post()
const putSoon: Case['act'] = ({ purse }) => purse('a').putSoon()

const CASES: Readonly<Record<string, Case>> = {
  'a record is applied': {
    halts: 'a',
    inject: () => throwOnce(CallTable.prototype, 'settle', bug()),
    act: ({ purse }) => purse('a').put(1),
  },
  'a call gets its turn after a wait': {
    halts: 'a',
    inject: () => {
      const waits = vi.spyOn(Execution.prototype, 'prepare').mockResolvedValueOnce()
      onTestFinished(() => waits.mockRestore())
      throwOnce(PendingCalls.prototype, 'next', broken())
    },
    act: ({ purse }) => purse('a').put(1),
  },
  'the tasks of a record are noted': {
    halts: 'a',
    inject: () => throwOnce(TaskQueueRunner.prototype, 'ring', bug()),
    act: putSoon,
  },
  'an acknowledged send is queued': {
    halts: 'a',
    inject: () => throwOnce(Outbox.prototype, 'add', bug()),
    act: post,
  },
  'a line of sends is delivered': {
    halts: 'a',
    inject: () => throwOnce(SendQueue.prototype, 'answer', bug()),
    act: post,
  },
  'delivered sends are recorded': {
    halts: 'a',
    inject: () => throwOnce(ActorLog.prototype, 'commitTaskQueue', bug(), has('answered')),
    act: post,
  },
  'nobody awaits a promise': { halts: 'a', inject() {}, act: ({ purse }) => purse('a').stray() },
  'an alarm rings': {
    halts: 'a',
    inject: () => throwOnce(ActorLog.prototype, 'commitTaskQueue', bug(), has('begun')),
    act: putSoon,
  },
  'a branch adds a change': {
    halts: 'b',
    inject: () => throwOnce(Tentative.prototype, 'add', broken()),
    act: give,
  },
  'a primary commits': {
    halts: 'a',
    inject: () => throwOnce(Voting.prototype, 'validateReads', broken()),
    act: give,
  },
  'a participant prepares': {
    halts: 'b',
    inject: () => throwOnce(ActorLog.prototype, 'commit', bug(), records('prepared')),
    act: give,
  },
  'a participant is told to commit': {
    halts: 'b',
    inject: () => throwOnce(Branch.prototype, 'commit', bug()),
    act: give,
  },
  'a participant has asked for the outcome': {
    halts: 'b',
    inject() {
      throwOnce(
        Voting.prototype,
        'validateReads',
        new Error('the primary gives its object up, and tells nobody'),
      )
      throwOnce(ActorLog.prototype, 'commit', bug(), records('resolved'))
    },
    act: give,
  },
  'a decision is delivered': {
    halts: 'a',
    inject: () => throwOnce(ActorLog.prototype, 'commit', bug(), records('delivered')),
    act: give,
  },
}

test.each(Object.entries(CASES))(
  'a bug while %s halts that actor alone',
  async (_, { halts, inject, act }) => {
    const at = await stage()
    inject()
    act(at).catch(() => {})
    await at.mesh.clock.run(3000)
    expect(at.mesh.failures.splice(0)).toEqual([
      expect.stringMatching(`^${halts} has halted an actor: .*injected`),
    ])
    await expect(at.mesh.await(at.purse(halts).put(0))).rejects.toThrow('halted by a bug')
  },
)

test('nothing of a half-applied record is stored, and the next owner goes on', async () => {
  const { mesh, purse } = await stage()
  throwOnce(CallTable.prototype, 'settle', bug())
  await expect(mesh.await(purse('a').put(1))).rejects.toThrow()
  await mesh.await(mesh.move('Purse/a', 'b'))
  await mesh.untilTrue(() => mesh.hostOf('Purse/a') === 'b')
  expect(await mesh.await(purse('a').coins())).toBe(10)
  expect(mesh.failures.splice(0)).toHaveLength(1)
})

test('a broken invariant is no refusal of an admin call: it halts the actor, and the call is repeated', async () => {
  const { mesh, app } = await stage()
  throwOnce(ActorLog.prototype, 'commit', broken(), records('health'))
  await mesh.await(app.restart(Purse, 'a'))
  expect(mesh.failures.splice(0)).toEqual([expect.stringContaining('injected')])
})

test("the app's TypeError and a fenced boot halt nobody", async () => {
  const { mesh, purse } = await stage()
  expect(await mesh.await(code(purse('a').give(true)))).toBe('ACTOR_ERROR')
  throwOnce(
    ActorLog.prototype,
    'commitTaskQueue',
    new Fenced(mesh.peers.values().next().value!.driver.boot),
    has('begun'),
  )
  await mesh.await(purse('a').putSoon())
  await mesh.clock.run(3000)
  expect(mesh.failures).toEqual([])
})
