import { beforeEach, describe, expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { AlarmFailed, SendFailed } from '../../ports/runtime-events.ts'
import { attempts, Inbox, runs, Sender } from '../test-support/task-queue-types.ts'

beforeEach(() => {
  attempts.failures.count = 0
  runs.idle = 0
})

interface Stage {
  readonly mesh: KernelMesh
  readonly sends: SendFailed[]
  readonly alarms: AlarmFailed[]
  readonly sender: ReturnType<typeof senderOf>
  /** Resolves with the texts that the inbox has received. */
  got(name: string): Promise<readonly string[]>
  /** Resolves when no sends are waiting anywhere. */
  sent(): Promise<void>
}

const senderOf = (mesh: KernelMesh, name = 's') => first(mesh).runtime.ref(Sender, name)
/** The app's peer, which runs no actors and never crashes. */
const first = (mesh: KernelMesh) => mesh.node('app')

async function stage(names = 'abcd', seed = 1): Promise<Stage> {
  const mesh = kernelMesh(seed)
  const sends: SendFailed[] = []
  const alarms: AlarmFailed[] = []
  const events = {
    sendFailed: (event: SendFailed) => void sends.push(event),
    alarmFailed: (event: AlarmFailed) => void alarms.push(event),
  }
  await mesh.add('app', [], { events })
  for (const name of names) await mesh.add(name, [Sender, Inbox], { events })
  return {
    mesh,
    sends,
    alarms,
    sender: senderOf(mesh),
    got: async (name) => mesh.await(first(mesh).runtime.ref(Inbox, name).all()),
    sent: () =>
      mesh.untilTrue(() =>
        [...mesh.nodes.values()].every(({ runtime }) => runtime.host.taskQueue.sends === 0),
      ),
  }
}

const failure = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    (value) => {
      throw new Error(`resolved with ${String(value)}`)
    },
    (error: unknown) => error,
  )

describe('sends', () => {
  test('sends resolve at once, are delivered once and in order, and leave the task queue', async () => {
    const { mesh, sender, got, sent } = await stage()
    expect(await mesh.await(sender.send('x', '1', '2', '3'))).toBe(3)
    await mesh.await(sender.send('x', '4'))
    await mesh.await(sender.send('y', 'other'))
    await sent()
    expect(await got('x')).toEqual(['1', '2', '3', '4'])
    expect(await got('y')).toEqual(['other'])
  })

  test('sends wait for room in a small mailbox, and keep their order', async () => {
    const { mesh, sender, got, sent } = await stage('')
    for (const name of 'abc') await mesh.add(name, [Sender, Inbox], { limits: { mailboxLimit: 8 } })
    const texts = Array.from({ length: 100 }, (_, index) => String(index))
    await mesh.await(sender.send('x', ...texts))
    await sent()
    expect(await got('x')).toEqual(texts)
  })

  test('a method that throws sends and schedules nothing', async () => {
    const { mesh, sender, got, sent } = await stage()
    await mesh.await(failure(sender.sendAndThrow('x', 'never')))
    await mesh.await(failure(sender.afterAndThrow(10)))
    await mesh.await(sender.send('x', 'yes'))
    await sent()
    await mesh.clock.run(5000)
    expect(await got('x')).toEqual(['yes'])
    expect(await mesh.await(sender.rung())).toEqual([])
  })

  test('[sender-is-incarnation], [send-open-until-removed]: the host dies at any moment of a delivery: each send arrives once, in order', async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { mesh, sender, got, sent } = await stage('abcd', seed)
      await mesh.await(sender.send('x', '0'))
      const texts = Array.from({ length: 6 }, (_, index) => String(index + 1))
      await mesh.await(sender.send('x', ...texts))
      await mesh.clock.run(mesh.random() * 60)
      mesh.crash(mesh.hostOf('Sender/s'))
      await mesh.clock.run(1000)
      await sent()
      expect(await got('x'), `seed ${seed}`).toEqual(['0', ...texts])
    }
  })

  test('the host of the target dies: each send arrives once, in order', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const { mesh, sender, got, sent } = await stage('abcd', seed)
      await mesh.await(sender.send('x', '0', '1', '2', '3', '4'))
      await mesh.clock.run(mesh.random() * 60)
      const host = mesh.hostOf('Inbox/x')
      if (host !== '') mesh.crash(host)
      await mesh.clock.run(1000)
      await sent()
      expect(await got('x'), `seed ${seed}`).toEqual(['0', '1', '2', '3', '4'])
    }
  })

  test('a host that is cut off and comes back, and one that is fenced, deliver nothing twice', {
    tags: 'night',
  }, async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { mesh, sender, got, sent } = await stage('abcde', seed)
      await mesh.await(sender.send('x', '0', '1', '2'))
      const host = mesh.hostOf('Sender/s')
      if (seed % 2 === 0) mesh.fence(host)
      else mesh.abandon(host)
      await mesh.clock.run(3000)
      mesh.network.heal()
      await mesh.await(sender.send('x', '3'))
      await mesh.clock.run(3000)
      await sent()
      expect(await got('x'), `seed ${seed}`).toEqual(['0', '1', '2', '3'])
    }
  })

  test('a move takes the task queue along', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { mesh, sender, got, sent } = await stage('abcd', seed)
      await mesh.await(sender.send('x', '0', '1', '2', '3'))
      await mesh.await(mesh.move('Sender/s'))
      await mesh.await(sender.send('x', '4'))
      await mesh.clock.run(1000)
      await sent()
      expect(await got('x'), `seed ${seed}`).toEqual(['0', '1', '2', '3', '4'])
    }
  })

  test('a send that changes nothing also has a record, which a repetition at another owner finds', async () => {
    const { mesh, sender, got, sent } = await stage('abcdef', 3)
    await mesh.await(sender.send('x', 'first'))
    await sent()
    const before = await got('x')
    const host = mesh.hostOf('Sender/s')
    if (mesh.hostOf('Inbox/x') === host) await mesh.await(mesh.move('Inbox/x'))
    await mesh.clock.run(1000)
    await mesh.await(sender.idle('x'))
    mesh.lose(['append'], host) // so the send is answered, and never removed
    await mesh.clock.run(100)
    expect(runs.idle).toBe(1)
    const target = mesh.hostOf('Inbox/x')
    mesh.crash(target)
    await mesh.restart(target)
    mesh.crash(host)
    mesh.lose([])
    await mesh.clock.run(5000)
    await sent()
    expect(await got('x')).toEqual(before)
    expect(runs.idle).toBe(1)
  })

  test('an error of the target is reported once its entry is removed for good, and the next sends arrive', async () => {
    const { mesh, sender, sends, got, sent } = await stage()
    await mesh.await(sender.refused('x', 'bad'))
    await mesh.await(sender.send('x', 'good'))
    await sent()
    expect(await got('x')).toEqual(['good'])
    await mesh.untilTrue(() => sends.length > 0)
    expect(sends).toEqual([
      expect.objectContaining({ from: 'Sender/s', type: 'Inbox', name: 'x', method: 'refuse' }),
    ])
    expect(String(sends[0]!.error)).toContain('no bad')
  })

  test('[sends-in-order]: a failure is reported only when nobody can deliver the send again', async () => {
    const { mesh, sender, sends } = await stage('abcdef')
    await mesh.await(sender.send('x', 'first'))
    await mesh.clock.run(1000)
    const refusing = sender.refused('x', 'bad')
    const host = mesh.hostOf('Sender/s')
    await mesh.await(refusing)
    mesh.lose(['append'], host) // the removal is not acknowledged
    await mesh.clock.run(2000)
    expect(sends).toEqual([])
    mesh.lose([])
    await mesh.untilTrue(() => sends.length > 0)
  })

  test('a send to a target that was stopped fails with a report; its successor gets nothing of it', async () => {
    const { mesh, sender, sends, got, sent } = await stage()
    await mesh.await(sender.send('x', 'old'))
    await sent()
    const { runtime } = first(mesh)
    await mesh.await(runtime.delete('Inbox', 'x', { keepName: true }))
    await mesh.await(sender.send('x', 'to nobody'))
    await mesh.untilTrue(() => sends.length > 0)
    expect(sends).toEqual([expect.objectContaining({ name: 'x' })])
    expect(sends[0]!.error).toMatchObject({ code: 'NOT_FOUND', wasDeleted: true })
    await mesh.await(mesh.node('a').runtime.create(Inbox, 'x'))
    await mesh.await(sender.send('x', 'new'))
    await sent()
    expect(await got('x')).toEqual(['new'])
  })

  test('too many waiting sends are refused with an error that changes nothing', async () => {
    const { mesh, sender, got, sent } = await stage()
    const error = await mesh.await(failure(sender.flood('x', 10_001)))
    expect(error).toMatchObject({ code: 'TASK_QUEUE_FULL', executed: 'no' })
    expect(error).toMatchObject({ name: 'MeshError', code: 'TASK_QUEUE_FULL' })
    await mesh.await(sender.send('x', 'one'))
    await sent()
    expect(await got('x')).toEqual(['one'])
  })

  test('a read-only method cannot send', async () => {
    const { mesh, sender } = await stage()
    expect(await mesh.await(failure(sender.look('x')))).toMatchObject({
      name: 'MeshError',
      code: 'BAD_STATE_CHANGE',
    })
  })

  test('outside of an actor, a send resolves when it is stored, and a failure is reported', async () => {
    const { mesh, sends, got } = await stage()
    const { runtime } = first(mesh)
    await mesh.await(runtime.ref(Inbox, 'x').send.put('from the app'))
    await mesh.await(runtime.ref(Inbox, 'x').send.refuse('bad'))
    await mesh.untilTrue(() => sends.length > 0)
    expect(await got('x')).toEqual(['from the app'])
    expect(sends).toEqual([expect.objectContaining({ from: undefined, method: 'refuse' })])
    expect(await failure(runtime.ref(Inbox, 'x').send.put((() => {}) as unknown as string))).toMatchObject({
      code: 'UNSERIALISABLE_STATE',
    })
  })

  test("a class's own method `send` is still called by its name", async () => {
    const { mesh, sender, got, sent } = await stage()
    await mesh.await(sender.send.send('x', 'one way'))
    await mesh.clock.run(1000)
    await sent()
    expect(await got('x')).toEqual(['one way'])
  })
})

describe('alarms', () => {
  test('alarms run once at their time, late ones at once, cancelled and replaced ones never', async () => {
    const { mesh, sender } = await stage()
    await mesh.await(sender.after(2000, 'two'))
    await mesh.await(sender.after(1000, 'one'))
    await mesh.await(sender.after(-500, 'late'))
    await mesh.await(sender.after(1500, 'replaced', 'own'))
    await mesh.await(sender.after(3000, 'three', 'own'))
    const gone = await mesh.await(sender.after(1200, 'cancelled'))
    expect(await mesh.await(sender.cancel(gone))).toBe(true)
    expect(await mesh.await(sender.cancel(gone))).toBe(false)
    expect((await mesh.await(sender.alarms())).map((text) => text.replace(/^#\d+/, '#'))).toEqual([
      '# ring one',
      '# ring two',
      'own ring three',
    ])
    await mesh.clock.run(1100)
    expect(await mesh.await(sender.rung())).toEqual(['late', 'one'])
    await mesh.clock.run(5000)
    expect(await mesh.await(sender.rung())).toEqual(['late', 'one', 'two', 'three'])
    expect(await mesh.await(sender.alarms())).toEqual([])
  })

  test('[cancelled-alarm-never-runs]: an alarm that is cancelled while it waits for its turn does not run', async () => {
    const { mesh, sender } = await stage()
    await mesh.await(sender.after(1000, 'never', 'own'))
    await mesh.clock.run(900)
    const slow = sender.slowly(60)
    await mesh.clock.run(10)
    const cancelled = sender.cancel('own')
    await mesh.clock.run(5000)
    expect(await mesh.await(Promise.all([slow, cancelled]))).toEqual([undefined, true])
    expect(await mesh.await(sender.rung())).toEqual([])
  })

  test('[alarm-commits-once]: the host dies at any moment around the time: the change happens once', async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { mesh, sender } = await stage('abcd', seed)
      await mesh.await(sender.after(500, 'once'))
      await mesh.clock.run(460 + mesh.random() * 60)
      mesh.crash(mesh.hostOf('Sender/s'))
      await mesh.clock.run(4000)
      expect(await mesh.await(sender.rung()), `seed ${seed}`).toEqual(['once'])
      expect(await mesh.await(sender.alarms()), `seed ${seed}`).toEqual([])
    }
  })

  test('[alarm-start-is-recorded]: the calls of its method take effect once, although the method runs again at the next owner', {
    tags: 'night',
  }, async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { mesh, sender, got } = await stage('abcd', seed)
      await mesh.await(sender.tell(500, 'x', 'told'))
      await mesh.clock.run(500 + mesh.random() * 60)
      mesh.crash(mesh.hostOf('Sender/s'))
      await mesh.clock.run(8000)
      expect(await got('x'), `seed ${seed}`).toEqual(['told'])
      expect(await mesh.await(sender.rung()), `seed ${seed}`).toEqual(['told'])
    }
  })

  test('an interval continues at a new owner, and runs once if it missed several times', async () => {
    const { mesh, sender } = await stage()
    await mesh.await(sender.every(1000, 'tick'))
    await mesh.clock.run(3500)
    expect(await mesh.await(sender.rung())).toHaveLength(3)
    for (const name of 'abcd') mesh.crash(name)
    await mesh.clock.run(10_000)
    await mesh.restart(...'abcd')
    await mesh.clock.run(1500)
    const after = (await mesh.await(sender.rung())).length
    expect(after).toBeGreaterThanOrEqual(4)
    expect(after).toBeLessThanOrEqual(6)
    await mesh.clock.run(3000)
    expect((await mesh.await(sender.rung())).length).toBe(after + 3)
    expect(await mesh.await(sender.cancel('tick'))).toBe(true)
    await mesh.clock.run(3000)
    expect((await mesh.await(sender.rung())).length).toBeLessThanOrEqual(after + 4)
  })

  test('an alarm whose method throws is retried, reported each time, and leaves the schedule after five attempts', async () => {
    const { mesh, sender, alarms } = await stage()
    await mesh.await(sender.fail(100, 2))
    await mesh.clock.run(30_000)
    expect(alarms.map(({ attempt, willRetry }) => [attempt, willRetry])).toEqual([
      [1, true],
      [2, true],
    ])
    expect(await mesh.await(sender.rung())).toEqual(['not kept'])
    attempts.failures.count = 0
    await mesh.await(sender.fail(100, 99))
    await mesh.clock.run(300_000)
    expect(alarms.slice(2).map(({ attempt, willRetry }) => [attempt, willRetry])).toEqual([
      [1, true],
      [2, true],
      [3, true],
      [4, true],
      [5, false],
    ])
    expect(alarms[6]).toMatchObject({ actor: 'Sender/s', id: 'failing', method: 'throwing' })
    expect(attempts.failures.count).toBe(5)
    expect(await mesh.await(sender.alarms())).toEqual([])
  })

  test('refused: a missing method, a time too far away, an interval that is too short, a reserved ID', async () => {
    class Wrong extends Sender {
      wrong(kind: string): void {
        if (kind === 'method') this.schedule.after(1, 'nothing' as 'ring')
        if (kind === 'far') this.schedule.after(11 * 366 * 24 * 3600 * 1000, 'ring')
        if (kind === 'nan') this.schedule.at(new Date(Number.NaN), 'ring')
        if (kind === 'short') this.schedule.every(0, 'ring')
        if (kind === 'id') this.schedule.with({ id: '#1' }).after(1, 'ring')
        if (kind === 'many') for (let n = 0; n < 1001; n++) this.schedule.after(1000, 'ring')
        if (kind === 'large') this.schedule.after(1, 'ring', 'x'.repeat(70_000))
      }
    }
    const mesh = kernelMesh()
    await mesh.add('a', [Wrong])
    const { runtime } = mesh.node('a')
    const wrong = (kind: string): Promise<unknown> => mesh.await(failure(runtime.ref(Wrong, 'w').wrong(kind)))
    expect(await wrong('method')).toMatchObject({ name: 'MeshError', code: 'UNKNOWN_METHOD' })
    for (const kind of ['far', 'nan', 'short', 'id'])
      expect(await wrong(kind)).toMatchObject({ code: 'BAD_INPUT' })
    expect(await wrong('many')).toMatchObject({ code: 'TASK_QUEUE_FULL' })
    expect(await wrong('large')).toMatchObject({ code: 'TOO_LARGE' })
  })
})
