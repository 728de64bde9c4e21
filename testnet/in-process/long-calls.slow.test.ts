import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorOptions, type CallOptions, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

/** Methods wait for these, so the test decides how long they take. */
let gates = new Map<string, PromiseWithResolvers<void>>()
function gate(name: string): PromiseWithResolvers<void> {
  if (!gates.has(name)) gates.set(name, Promise.withResolvers())
  return gates.get(name)!
}
/** The gates at which a method has begun to wait, and those at which one was aborted. */
let begun: string[] = []
let aborted: string[] = []

class Plain extends Actor<{ done: string[] }> {
  static readonly options: ActorOptions = { methods: { done: { read: true } } }
  override state = { done: [] as string[] }
  async work(name: string, _data?: Uint8Array): Promise<number> {
    const { signal } = this.context
    const seen = aborted
    begun.push(name)
    await new Promise((resolve, reject) => {
      void gate(name).promise.then(resolve, reject)
      signal.addEventListener('abort', () => {
        seen.push(name)
        reject(signal.reason)
      })
    })
    return this.state.done.push(name)
  }
  note(name: string): number {
    return this.state.done.push(name)
  }
  /** Has the `depth`th actor below it call a worker for each name in turn. */
  async control(names: string[], depth = 0, options: CallOptions = {}): Promise<number> {
    if (depth > 0) await this.context.actor(Plain, `level ${depth}`).control(names, depth - 1, options)
    else for (const name of names) await this.context.actor(Threaded, 'worker').with(options).work(name)
    return this.state.done.push('controlled')
  }
  async thenAsk(first: string, second: string, options: CallOptions): Promise<number> {
    await this.context.actor(Threaded, 'worker').work(first)
    return this.context.actor(Plain, 'other').with(options).work(second)
  }
  /** Makes a checkpoint before each piece of work. */
  async train(names: string[], next?: string): Promise<number> {
    if (next !== undefined) await this.work(next)
    return names.length > 0 ? this.checkpoint(names.slice(1), names[0]) : this.state.done.length
  }
  delegate(names: string[]): Promise<number> {
    return this.context.actor(Threaded, 'worker').train(names)
  }
  stop(): void {
    this.workflows.cancel('flow')
  }
  large(): Uint8Array {
    this.note('asked')
    return new Uint8Array(1024 * 1024)
  }
  async fetch(): Promise<number> {
    return (await this.context.actor(Plain, 'store').large()).length
  }
  begin(how: 'send' | 'alarm' | 'step', timeoutMs?: number): void {
    if (how === 'send') void this.context.actor(Plain, this.context.name).send.control(['long'])
    else if (how === 'alarm') this.schedule.after(1, this.control, ['long'])
    else this.workflows.start('flow', this._flow, timeoutMs)
  }
  async _flow(flow: Workflow, timeoutMs?: number): Promise<void> {
    const options = { attempts: 1, ...(timeoutMs && { timeoutMs }) }
    const done = await flow
      .step('compute', () => this.context.actor(Plain, 'below').control(['long']), options)
      .then(
        () => 'controlled',
        (error) => error.code,
      )
    await flow.turn('note', () => this.state.done.push(done))
  }
  done(): string[] {
    return this.state.done
  }
}

class Threaded extends Plain {
  static override readonly options: ActorOptions = { isolation: 'worker' }
}

class Primary extends Actor<object> {
  static readonly options: ActorOptions = { methods: { noteAt: { transaction: true } } }
  override state = {}
  noteAt(name: string): Promise<number> {
    return this.context.actor(Plain, name).note('in a transaction')
  }
}

async function start(peers = 3): Promise<TestMesh> {
  gates = new Map()
  begun = []
  aborted = []
  const mesh = await createTestMesh({
    actors: { Plain, Primary, Threaded },
    peers,
    patienceMs: 1,
    log: () => {},
  })
  onTestFinished(() => mesh.close())
  return mesh
}

/** `outcome` is the result or the error's code, and undefined while the call is open. */
function open(call: Promise<unknown>): { outcome?: unknown } {
  const state: { outcome?: unknown } = {}
  call.then(
    (result) => Object.assign(state, { outcome: result }),
    (error) => Object.assign(state, { outcome: error.cause?.code ?? error.code ?? error.message }),
  )
  return state
}

async function finish(mesh: TestMesh, ...names: string[]): Promise<void> {
  for (const name of names) gate(name).resolve()
  await mesh.settle()
}

describe.each([1, 3])('on %i peers, a caller without a time-out', (peers) => {
  test('waits for a method in a thread, and for the calls that queue behind it', async () => {
    const mesh = await start(peers)
    const worker = mesh.actor(Threaded, 'worker')
    const calls = [open(worker.work('long')), open(worker.note('next')), open(worker.work('last'))]
    await mesh.advance('1 hour')
    await finish(mesh, 'long')
    await mesh.advance('2 minutes')
    await finish(mesh, 'last')
    expect(calls).toEqual([{ outcome: 1 }, { outcome: 2 }, { outcome: 3 }])
    expect(begun).toEqual(['long', 'last'])
  })

  test('waits for controllers on several levels, whose later calls get their time too', async () => {
    const mesh = await start(peers)
    const call = open(mesh.actor(Plain, 'top').control(['first', 'second'], 15))
    for (const name of ['first', 'second']) {
      await mesh.advance('3 minutes')
      await finish(mesh, name)
    }
    expect(call).toEqual({ outcome: 1 })
    expect(begun).toEqual(['first', 'second'])
  })

  test.each(['send', 'alarm', 'step'] as const)('waits below: %s', async (how) => {
    const mesh = await start(peers)
    const top = mesh.actor(Plain, 'top')
    await top.begin(how)
    await mesh.advance('25 minutes')
    await finish(mesh, 'long')
    expect(await top.done()).toEqual(['controlled'])
    expect(begun).toEqual(['long'])
  })
})

describe('[only-computations-run-long]', () => {
  test('a method that hangs, a call behind it and a transaction behind a computation fail after 30 s', async () => {
    const mesh = await start()
    const plain = mesh.actor(Plain, 'hung')
    await mesh.actor(Plain, 'busy').note('created')
    open(mesh.actor(Plain, 'busy').control(['long']))
    const calls = [plain.work('a'), plain.work('b'), mesh.actor(Primary, 'one').noteAt('busy')].map(open)
    await mesh.advance('32 seconds')
    expect(calls.map(({ outcome }) => outcome)).toEqual(['CALL_TIMEOUT', 'CALL_TIMEOUT', expect.any(String)])
  })

  test('a method on the thread of its peer has time while it makes checkpoints, and no longer', async () => {
    const mesh = await start()
    const names = ['a', 'b', 'c', 'd', 'e']
    const call = open(mesh.actor(Plain, 'top').train([...names, 'hung']))
    for (const name of names) {
      await mesh.advance('20 seconds')
      await finish(mesh, name)
    }
    await mesh.advance('30 seconds')
    expect(call).toEqual({})
    await mesh.advance('31 seconds')
    expect([call, aborted.at(-1)]).toEqual([{ outcome: 'CALL_TIMEOUT' }, 'hung'])
  })

  test('a controller makes many calls that are each too short for a poll', async () => {
    const mesh = await start()
    const since = mesh.now
    const names = Array.from({ length: 25 }, (_, round) => `round ${round}`)
    const call = open(mesh.actor(Plain, 'top').control(names, 1))
    for (const name of names) {
      await mesh.advance(500)
      await finish(mesh, name)
    }
    expect(mesh.now - since).toBeGreaterThan(40_000)
    expect(call).toEqual({ outcome: 1 })
  })

  test('after a computation, a nested call that hangs still fails', async () => {
    const mesh = await start()
    const call = open(mesh.actor(Plain, 'top').thenAsk('long', 'hung', {}))
    await mesh.advance('2 minutes')
    await finish(mesh, 'long')
    await mesh.advance('20 seconds')
    expect(call).toEqual({})
    await mesh.advance('12 seconds')
    expect(call).toEqual({ outcome: 'CALL_TIMEOUT' })
  })

  test('a thread can give a slow nested call more time than its own lease has', async () => {
    const mesh = await start()
    gate('first').resolve()
    const call = open(mesh.actor(Threaded, 'top').thenAsk('first', 'slow', { timeoutMs: 300_000 }))
    await mesh.advance('4 minutes')
    await finish(mesh, 'slow')
    expect(call).toEqual({ outcome: 1 })
  })

  test('an actor that becomes unavailable fails its caller after 30 s', async () => {
    const mesh = await start(1)
    const call = open(mesh.actor(Threaded, 'worker').work('long'))
    await mesh.advance('2 minutes')
    await mesh.crash(0)
    expect(call).toEqual({})
    await mesh.advance('25 seconds')
    expect(call).toEqual({ outcome: 'ACTOR_UNAVAILABLE' })
  })

  test('a long queue behind a computation is no overload', async () => {
    const mesh = await start(1)
    const worker = mesh.actor(Threaded, 'worker')
    const calls = [open(worker.work('long')), ...Array.from({ length: 600 }, () => open(worker.note('task')))]
    await mesh.advance('40 seconds')
    const [late, timed] = [open(worker.note('late')), open(worker.with({ timeoutMs: 30_000 }).note('timed'))]
    await mesh.settle()
    await finish(mesh, 'long')
    expect([calls.at(-1), late, timed]).toEqual([
      { outcome: 601 },
      { outcome: 602 },
      { outcome: 'OVERLOADED' },
    ])
  })

  test('arguments that take longer to send again than a lease lasts', async () => {
    const mesh = await start(1)
    const call = open(mesh.actor(Threaded, 'worker').work('long', new Uint8Array(32 * 1024 * 1024)))
    await mesh.advance('2 minutes')
    await finish(mesh, 'long')
    expect(call).toEqual({ outcome: 1 })
  })
})

describe('[time-out-is-final]', () => {
  test.each<[string, (mesh: TestMesh) => Promise<unknown>]>([
    ['of the call', (mesh) => mesh.actor(Threaded, 'worker').with({ timeoutMs: 120_000 }).work('long')],
    [
      'of an outer call',
      (mesh) => mesh.actor(Plain, 'top').with({ timeoutMs: 120_000 }).control(['long'], 1),
    ],
    ['of a nested call', (mesh) => mesh.actor(Plain, 'top').control(['long'], 0, { timeoutMs: 120_000 })],
  ])('a time-out %s ends a computation, and not before', async (_, make) => {
    const mesh = await start()
    const call = open(make(mesh))
    await mesh.advance('115 seconds')
    expect([call, aborted]).toEqual([{}, []])
    await mesh.advance('6 seconds')
    expect([call, aborted]).toEqual([{ outcome: 'CALL_TIMEOUT' }, ['long']])
  })

  test('so does that of a step', async () => {
    const mesh = await start()
    const top = mesh.actor(Plain, 'top')
    await top.begin('step', 120_000)
    await mesh.advance('115 seconds')
    expect(await top.done()).toEqual([])
    await mesh.advance('50 seconds')
    expect([await top.done(), aborted]).toEqual([['STEP_TIMEOUT'], ['long']])
  })

  test('Infinity is no time-out', async () => {
    const mesh = await start()
    const options = { timeoutMs: Number.POSITIVE_INFINITY }
    const call = open(mesh.actor(Plain, 'top').with(options).control(['long'], 1, options))
    await mesh.advance('10 minutes')
    await finish(mesh, 'long')
    expect([call, begun]).toEqual([{ outcome: 1 }, ['long']])
  })
})

test('while a call computes, other actors still forget the results that its caller has', {
  tags: 'night',
}, async () => {
  const mesh = await start()
  const call = open(mesh.actor(Threaded, 'worker').work('long'))
  await mesh.advance('10 seconds')
  const fetchMany = async (): Promise<void> => {
    for (let round = 0; round < 40; round++) await mesh.actor(Plain, 'top').fetch()
  }
  await fetchMany()
  await mesh.crash(mesh.hostOf(mesh.actor(Plain, 'store')))
  await fetchMany()
  await finish(mesh, 'long')
  expect([call, (await mesh.actor(Plain, 'store').done()).length]).toEqual([{ outcome: 1 }, 80])
})

describe('through faults', () => {
  test('a worker below a long time-out goes on from a checkpoint that is older than a lease', async () => {
    const mesh = await start()
    const worker = mesh.actor(Threaded, 'worker')
    const call = open(mesh.actor(Plain, 'top').with({ timeoutMs: 3_600_000 }).delegate(['long']))
    await mesh.advance('3 minutes')
    await mesh.crash(mesh.hostOf(worker))
    await mesh.advance('3 minutes')
    await finish(mesh, 'long')
    expect([call, await mesh.node.admin.deadLetters.list()]).toEqual([{ outcome: 1 }, []])
  })

  test('[lease-needs-a-waiter] a cancelled workflow stops the computation below its step', async () => {
    const mesh = await start()
    const top = mesh.actor(Plain, 'top')
    await top.begin('step')
    await mesh.advance('2 minutes')
    await top.stop()
    await mesh.advance('70 seconds')
    expect(aborted).toContain('long')
  })

  test.each([{}, { idempotencyKey: 'job' }])(
    'a call with %o outlasts failovers of worker and controller, and a deployment',
    async (options) => {
      const mesh = await start()
      const [top, worker] = [mesh.actor(Plain, 'top'), mesh.actor(Threaded, 'worker')]
      const call = open(top.with(options).control(['long']))
      for (const actor of [worker, top]) {
        await mesh.advance('6 minutes')
        const host = mesh.hostOf(actor)
        await mesh.crash(host)
        await mesh.restart(host)
      }
      await mesh.advance('6 minutes')
      await mesh.deploy()
      await mesh.advance('6 minutes')
      await finish(mesh, 'long')
      expect(call).toEqual({ outcome: 1 })
      expect(await worker.done()).toEqual(['long'])
    },
  )

  /** Makes the call through a peer that hosts neither actor, and ends that peer. */
  async function orphan(mesh: TestMesh, options: CallOptions): Promise<void> {
    const actors = [mesh.actor(Plain, 'top'), mesh.actor(Threaded, 'worker')]
    for (const actor of actors) await actor.note('placed')
    const caller = mesh.peers.find((peer) => actors.every((actor) => mesh.hostOf(actor) !== peer))!
    open(mesh.peer(caller).actor(Plain, 'top').with(options).control(['long']))
    await mesh.advance('2 minutes')
    await mesh.crash(caller)
  }

  test('[lease-needs-a-waiter] the computation is aborted when its caller has died', async () => {
    const mesh = await start()
    const worker = mesh.actor(Threaded, 'worker')
    await worker.note('placed')
    const caller = mesh.peers.find((peer) => mesh.hostOf(worker) !== peer)!
    open(mesh.peer(caller).actor(Threaded, 'worker').work('long'))
    await mesh.advance('2 minutes')
    await mesh.crash(caller)
    await mesh.advance('31 seconds')
    expect(aborted).toEqual(['long'])
  })

  test.each([{}, { idempotencyKey: 'job' }])(
    'a call with %o that has called others is finished without its caller, however long that takes',
    async (options) => {
      const mesh = await start()
      await orphan(mesh, options)
      await mesh.advance('20 minutes')
      await finish(mesh, 'long')
      expect([await mesh.actor(Plain, 'top').done(), begun]).toEqual([['placed', 'controlled'], ['long']])
    },
  )

  test('[changed-call-keeps-key] also if the call throws long after its first 30 s', async () => {
    const mesh = await start()
    const top = mesh.actor(Plain, 'top').with({ idempotencyKey: 'job' })
    gate('first').resolve()
    const call = open(top.control(['first', 'long']))
    await mesh.advance('2 minutes')
    gate('long').reject(new Error('diverged'))
    await mesh.settle()
    expect(call.outcome).toBeDefined()
    gates.delete('long')
    gate('long').resolve()
    await expect(top.control(['first', 'long'])).rejects.toThrow('diverged')
    expect(await mesh.actor(Threaded, 'worker').done()).toEqual(['first'])
  })
})
