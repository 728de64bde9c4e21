// What apps do with workflows, on a test mesh. Each test gives the one class here its own code.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorOptions, type MeshError, PublicError, type Workflow } from '../../node/index.ts'
import { historyOfRef, statusOfRef } from '../../node/kernel/test-support/refs.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'

const DAY = 86_400_000
const ALWAYS = { cancellable: false }

type Code = (flow: Workflow, job: Job, round: number) => Promise<unknown>
let code: Code
/** What has happened outside the mesh. */
let world: string[]
/** Lets the service answer that `slowly` has asked. It takes no signal. */
let answer: () => void
const slowly = () =>
  new Promise<void>((resolve) => {
    answer = resolve
  }).then(does('booked'))

class Job extends Actor<{ notes: string[]; inbox: string[] }> {
  static readonly options: ActorOptions = {
    methods: { notes: { read: true }, open: { read: true }, view: { read: true } },
  }
  override state = { notes: [] as string[], inbox: [] as string[] }
  start(id = 'w', throws = false): boolean {
    const isNew = this.workflows.start(id, this._work, 0)
    if (throws) throw new Error('boom')
    return isNew
  }
  cancel(): boolean {
    return this.workflows.cancel('w')
  }
  override onActivate(): void {
    if (this.state.inbox.includes('always')) this.start()
  }
  post(text: string): void {
    this.state.inbox.push(text)
  }
  note(text: unknown): number {
    return this.state.notes.push(String(text))
  }
  noteIfPosted(text: string): void {
    if (this.state.inbox.length === 0) throw new Error('not yet')
    this.note(text)
  }
  async forward(to: string, text: string): Promise<void> {
    await this.context.actor(Job, to).note(text)
  }
  async book(): Promise<void> {
    await slowly()
  }
  notes(): string[] {
    return this.state.notes
  }
  open(): string[] {
    return this.workflows.list().map(({ status, error }) => error ?? status)
  }
  view(): string {
    return `${this.notes()} ${this.open()}`
  }
  _work(flow: Workflow, round: number): Promise<unknown> {
    return code(flow, this, round)
  }
}

async function begin(first: Code) {
  const lines: string[] = []
  const mesh = await createTestMesh({ actors: { Job }, log: (line) => lines.push(line), patienceMs: 10 })
  onTestFinished(() => mesh.close())
  return { mesh, lines, job: await started(mesh, first) }
}

async function started(mesh: TestMesh, first: Code) {
  code = first
  world = []
  const job = mesh.actor(Job, 'a')
  expect(await job.start()).toBe(true)
  await mesh.settle()
  return job
}

const does = (what: string) => () => world.push(what)
const fails = (what: string) => (): never => {
  world.push(what)
  throw new RangeError(`no ${what}`)
}
const hangs = ({ signal }: { signal: AbortSignal }): Promise<never> =>
  new Promise((_, reject) =>
    signal.addEventListener('abort', () => does('aborted')() && reject(signal.reason)),
  )
const codeOf = (error: unknown): string => (error as MeshError).code
const retryAll = async (mesh: TestMesh): Promise<void> => {
  await mesh.node.admin.deadLetters.retry((await mesh.node.admin.deadLetters.list()).map(({ id }) => id))
  await mesh.settle()
}

/** The ways in which a method comes to run from its top again. */
const RESTARTS = Object.entries<(mesh: TestMesh) => Promise<unknown>>({
  crash: (mesh) => mesh.crash(mesh.hostOf(mesh.actor(Job, 'a'))),
  passivation: (mesh) => mesh.advance('1h'),
  deployment: async (mesh) => {
    await mesh.deploy({ actors: { Job } })
  },
})

describe('at every crash', () => {
  test('[outcome-is-final], [attempt-after-commit]: a finished step is not repeated, a turn counts once, and `catch` compensates', async () => {
    await everyCrash({ actors: { Job } }, async (mesh, crash) => {
      const keys = new Set<string>()
      const job = await started(mesh, async (flow, job) => {
        const seat = await flow.step('book', ({ key }) => {
          keys.add(key)
          world.push('book')
          return new Map([['seat', 7]])
        })
        await flow.turn('booked', () => job.note(seat.get('seat')))
        await flow.sleep('rest', DAY)
        try {
          await flow.step('pay', fails('pay'), { attempts: 1 })
        } catch {
          await flow.step('undo', ({ key }) => keys.add(key) && world.push('undo'))
        } finally {
          await flow.turn('end', () => job.note('end'))
        }
      })
      await mesh.advance('2 days')
      expect([await job.view(), keys.size]).toEqual(['7,end ', 2])
      expect(world.join()).toMatch(
        crash?.startsWith('before') ? /^(book,){1,2}pay(,undo){1,2}$/ : /^book,(pay,)?undo$/,
      )
    })
  })

  test('[interrupted-step-keeps-number]: calls with the key of a step take effect once in all its attempts, and those that threw run again', {
    tags: 'night',
  }, async () => {
    await everyCrash({ actors: { Job } }, async (mesh) => {
      await started(mesh, (flow, { context }) =>
        flow.step('call', async ({ key }) => {
          await context.actor(Job, 'b').with({ idempotencyKey: key }).note('direct')
          await context.actor(Job, 'c').with({ idempotencyKey: key }).forward('b', 'forwarded')
          await context.actor(Job, 'b').noteIfPosted('late')
        }),
      )
      await mesh.actor(Job, 'b').post('now')
      await mesh.advance('1h')
      expect(await mesh.actor(Job, 'b').notes()).toEqual(['direct', 'forwarded', 'late'])
    })
  })

  test('[turn-is-atomic]: a workflow ends in the record of its last turn', async () => {
    await everyCrash({ actors: { Job } }, async (mesh) => {
      const job = await started(mesh, (flow, job) => flow.turn('end', () => job.note('end')))
      const { records } = await historyOfRef(job)
      expect(await job.view()).toBe('end ')
      expect(records.filter(({ kind }) => kind === 'workflow').length).toBeLessThanOrEqual(1)
    })
  })
})

test('a start belongs to the change of its call, and is refused while its ID is open', async () => {
  const { mesh, job } = await begin((flow) => flow.sleep('rest', DAY))
  await expect(job.start('other', true)).rejects.toThrow('boom')
  expect([await job.start(), await job.open()]).toEqual([false, ['running']])
  const views = job.watch.open()[Symbol.asyncIterator]()
  await views.next()
  await mesh.advance('25h')
  expect([(await views.next()).value, await job.start()]).toEqual([[], true])
  await Promise.all(Array.from({ length: 99 }, (_, n) => job.start(`${n}`)))
  await expect(job.start('more')).rejects.toMatchObject({ code: 'TASK_QUEUE_FULL' })
})

test('`until` drops its change while it waits, wakes from passivation, and has a time-out', async () => {
  const { mesh, job } = await begin(async (flow, job) => {
    try {
      for (const name of ['first', 'second']) {
        const got = await flow.until(name, () => job.note('looked') && job.state.inbox.shift(), {
          timeoutMs: DAY,
        })
        await flow.turn(`${name} seen`, () => job.note(got))
      }
    } finally {
      world.push('finally')
    }
  })
  mesh.on('actor:passivated', does('passivated'))
  await mesh.advance('23h')
  await job.post('yes')
  await mesh.advance('23h')
  expect(world).toEqual(['passivated', 'passivated'])
  expect(await job.view()).toBe('looked,yes running')
  await mesh.advance('2h')
  expect(await job.view()).toBe('looked,yes,undefined ')
})

test('`until` sees that another workflow has ended', async () => {
  const { mesh, job } = await begin(async (flow, job) => {
    if (flow.id === 'child') return flow.sleep('rest', 10_000)
    await flow.turn('begin', () => job.start('child'))
    await flow.until('alone', () => job.open().length === 1)
  })
  await mesh.advance('1m')
  expect(await job.open()).toEqual([])
})

test('[outcome-is-final]: parallel names get their outcomes in the same order in every run', async () => {
  const { mesh, job } = await begin(async (flow, job) => {
    const order: number[] = []
    await Promise.all([3, 1, 2].map((n) => flow.sleep(`${n}`, n * 60_000).then(() => order.push(n))))
    await flow.sleep('long', DAY)
    await flow.turn('end', () => job.note(order))
  })
  await mesh.advance('2 days')
  expect(await job.notes()).toEqual(['1,2,3'])
})

test('a step has retries with pauses, and a time limit; a PublicError is final', async () => {
  const times: number[] = []
  const { mesh, job } = await begin(async (flow, job) => {
    const errors = [
      await flow
        .step('flaky', () => times.push(Date.now()) && fails('luck')(), { attempts: 3 })
        .catch(String),
      await flow.step('slow', hangs, { attempts: 2, timeoutMs: 5000 }).catch(codeOf),
      await flow
        .step('refused', () => does('asked')() && Promise.reject(new PublicError('FULL')))
        .catch(codeOf),
    ]
    await flow.turn('end', () => job.note(errors))
  })
  await mesh.advance('1h')
  expect(await job.notes()).toEqual(['RangeError: no luck,STEP_TIMEOUT,FULL'])
  expect(times.map((at) => Math.round((at - times[0]!) / 1000))).toEqual([0, 1, 5])
  expect(world.slice(3)).toEqual(['aborted', 'aborted', 'asked'])
})

test('updates are in order, share records, come before the result, and end with their attempt', async () => {
  const { job } = await begin(async (flow, job) => {
    let late = (): void => {}
    await flow.step('tokens', ({ update }) => {
      for (let n = 0; n < 100; n++) update(() => job.note(n))
      late = () => update(() => job.note('late'))
    })
    await flow.step('next', () => late())
    await flow.turn('end', () => job.note('end'))
  })
  expect(await job.notes()).toEqual([...Array.from({ length: 100 }, (_, n) => `${n}`), 'end'])
  expect((await historyOfRef(job)).records.length).toBeLessThan(8)
})

test.each<[string, Code]>([
  [
    'a cancellation',
    (flow) => Promise.all([flow.step('a', slowly), flow.step('b', hangs), flow.sleep('c', DAY)]),
  ],
  [
    'a cancellation of a call',
    (flow, { context }) =>
      flow.step('a', () => context.actor(Job, 'b').book()).then(() => flow.sleep('c', DAY)),
  ],
  ['a time-out', (flow) => flow.step('a', slowly, { timeoutMs: 100, attempts: 1 })],
  [
    'an error in another branch',
    (flow) =>
      Promise.all([
        flow.step('a', fails('car'), { attempts: 1 }),
        flow.step('b', () => {}).then(() => flow.step('c', slowly)),
      ]),
  ],
])('[compensation-waits]: undoing waits for a step that goes on after %s', async (cause, book) => {
  const { mesh, job } = await begin((flow, ...rest) =>
    book(flow, ...rest).catch(() => flow.step('undo', does('undone'), ALWAYS)),
  )
  if (cause.includes('cancellation')) await job.cancel()
  await mesh.advance('2s')
  answer()
  await mesh.advance('2s')
  expect([world.slice(-2), await job.open()]).toEqual([['booked', 'undone'], []])
})

test('[compensation-waits]: a leave waits for an attempt that undoing waits for', async () => {
  const { mesh, job } = await begin((flow) =>
    flow
      .step('a', slowly, { timeoutMs: 100, attempts: 1 })
      .catch(() => flow.step('undo', does('undone'), ALWAYS)),
  )
  await mesh.advance('1s')
  const left = mesh.peer(mesh.hostOf(job)).leave()
  await mesh.advance('3s')
  answer()
  await left
  await mesh.advance('2s')
  expect(world).toEqual(['booked', 'undone'])
})

describe('[cancellation-keeps-results]', () => {
  test.each(RESTARTS)(
    'it stays in force, and a new start waits for its end, through a %s',
    async (_, restart) => {
      const { mesh, job } = await begin(async (flow) => {
        for (const n of [1, 2, 3]) {
          await Promise.allSettled([flow.step(`mail ${n}`, does(`${n}`)), flow.sleep(`rest ${n}`, DAY)])
          await flow.sleep(`pause ${n}`, DAY, ALWAYS)
        }
        await flow.step('tidy', does('tidy'), ALWAYS)
      })
      for (const _ of [1, 2])
        expect([await job.cancel(), await job.start(), await job.start()]).toEqual([true, true, false])
      await restart(mesh)
      expect(await job.open()).toEqual(['cancelled', 'queued'])
      await mesh.advance('10 days')
      expect([world.join(), await job.open()]).toEqual(['1,tidy,1,2,3,tidy', []])
    },
  )

  test.each([true, false])(
    'a step in a `catch` fails the workflow until it says cancellable: %s',
    async (cancellable) => {
      let options = {}
      const { mesh, job } = await begin((flow) =>
        flow.sleep('rest', DAY).catch(() => flow.step('refund', does('refund'), options)),
      )
      await job.cancel()
      await mesh.settle()
      expect([await job.cancel(), await job.view()]).toEqual([
        false,
        expect.stringContaining('"refund" did not run'),
      ])
      options = { cancellable }
      await retryAll(mesh)
      expect([world, await job.open()]).toEqual([cancellable ? [] : ['refund'], []])
    },
  )

  test('a cancellation aborts the step, and survives a crash', async () => {
    const { mesh, job } = await begin(async (flow, job) => {
      try {
        await flow.step('model', (step) => {
          step.update(() => job.note('half'))
          return hangs(step)
        })
      } finally {
        await flow.sleep('tidy', 60_000, ALWAYS)
        await flow.turn('end', () => job.note('end'), ALWAYS)
      }
    })
    expect([await job.view(), await job.cancel()]).toEqual(['half running', true])
    await mesh.settle()
    expect([world, await job.cancel()]).toEqual([['aborted'], false])
    await mesh.crash(mesh.hostOf(job))
    expect(await job.view()).toBe('half cancelled')
    await mesh.advance('1h')
    expect([await job.view(), await mesh.node.admin.deadLetters.list()]).toEqual(['half,end ', []])
  })

  test('each branch undoes its work, although the first one ends the method', async () => {
    const { mesh, job } = await begin((flow) =>
      Promise.all(
        [1, 2].map((n) =>
          flow.sleep(`rest ${n}`, DAY).finally(async () => {
            await flow.sleep(`pause ${n}`, n * DAY, ALWAYS)
            await flow.step(`undo ${n}`, does(`${n}`), ALWAYS)
          }),
        ),
      ),
    )
    await job.cancel()
    await mesh.advance('3 days')
    expect([world, await job.open()]).toEqual([['1', '2'], []])
  })

  test('it reaches all parallel names of a workflow that was not in memory', async () => {
    const { mesh, job } = await begin((flow) => {
      const branch = async (awaits: number): Promise<void> => {
        for (let n = 0; n < awaits; n++) await undefined
        await flow.until(`after ${awaits}`, () => false)
      }
      return Promise.allSettled([branch(0), branch(50)])
    })
    await mesh.advance('1h')
    await job.cancel()
    await mesh.settle()
    expect(await job.open()).toEqual([])
  })

  test('it passes by what is not cancellable, and hits the next name', async () => {
    const refunded = Promise.withResolvers<string>()
    const { mesh, job } = await begin(async (flow, job) => {
      const first = await flow.step('refund', () => refunded.promise, { cancellable: false })
      const second = await flow.step('mail', does('mail')).catch(codeOf)
      await flow.turn('end', () => job.note([first, second]), ALWAYS)
    })
    await job.cancel()
    refunded.resolve('refunded')
    await mesh.settle()
    expect([await job.notes(), world]).toEqual([['refunded,WORKFLOW_CANCELLED'], []])
  })
})

test('a leave waits for a running step, and begins no other', async () => {
  const paid = Promise.withResolvers<void>()
  const { mesh, job } = await begin(async (flow, job) => {
    await flow.step('pay', () => paid.promise, { attempts: 1 })
    const peer = await flow.step('ship', () => job.context.peer, { attempts: 1 })
    await flow.turn('end', () => job.note(peer))
  })
  const host = mesh.peer(mesh.hostOf(job))
  const left = host.leave()
  await job.post('it answers meanwhile')
  paid.resolve()
  await left
  await mesh.settle()
  expect(await job.notes()).toEqual([statusOfRef(job)!.peer!.peerId])
  expect(await job.notes()).not.toEqual([host.peerId])
})

test('a loop starts its successor, and a forgotten `await` loses nothing', async () => {
  const { job } = await begin(async (flow, job, round) => {
    if (round < 3)
      await flow.turn('next', () => job.note(round) && job.workflows.start(flow.id, job._work, round + 1))
    else void flow.turn('end', () => job.note('end'))
  })
  expect(await job.view()).toBe('0,1,2,end ')
})

describe('a workflow that fails', () => {
  const paying =
    (pay: () => unknown): Code =>
    async (flow, job) => {
      await flow.step('book', does('book'))
      await flow.step('pay', pay, { attempts: 2 })
      await flow.turn('end', () => job.note('end'))
    }

  test('is reported and explained, and its retry continues at the failed step', async () => {
    const { mesh, job } = await begin(paying(fails('pay')))
    mesh.on('workflow:failed', ({ type, name, id }) => world.push(`${type}/${name} ${id}`))
    await mesh.advance('1h')
    const cause = 'RangeError: no pay'
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([
      { kind: 'workflow', workflow: 'w', method: '_work', attempts: 2, cause },
    ])
    const steps = [
      { name: 'book', status: 'done', attempts: 1 },
      { name: 'pay', status: 'failed', attempts: 2, errors: [{ text: cause }, { text: cause }] },
    ]
    expect(await mesh.node.admin.actors.explain('Job', 'a')).toMatchObject({
      answers: true,
      workflows: [{ id: 'w', status: 'failed', steps }],
    })
    code = paying(does('paid'))
    await retryAll(mesh)
    expect([await job.view(), world]).toEqual(['end ', ['book', 'pay', 'pay', 'Job/a w', 'paid']])
  })

  test('is not replaced by a start in onActivate', async () => {
    const { mesh, job } = await begin(async () => fails('luck')())
    await job.post('always')
    await mesh.advance('1h')
    expect([await job.open(), world]).toEqual([['RangeError: no luck'], ['luck']])
  })

  test('does not go on after it has undone its work', async () => {
    const undoing =
      (pay: () => unknown): Code =>
      (flow, ...rest) =>
        paying(pay)(flow, ...rest).catch((error) =>
          flow.step('undo', does('undo')).then(() => Promise.reject(error)),
        )
    const { mesh } = await begin(undoing(fails('pay')))
    await mesh.advance('1h')
    code = undoing(does('paid'))
    await retryAll(mesh)
    expect(world).toEqual(['book', 'pay', 'pay', 'undo'])
    expect(await mesh.node.admin.deadLetters.list()).toHaveLength(1)
  })

  test.each(['start', 'cancel', 'drop', 'delete'] as const)(
    'goes with its dead letter by a %s',
    async (how) => {
      const { mesh, job } = await begin(async () => fails('luck')())
      code = async () => {}
      const [letter] = await mesh.node.admin.deadLetters.list()
      if (how === 'delete') await mesh.node.deleteActor('Job', 'a')
      else await (how === 'drop' ? mesh.node.admin.deadLetters.drop([letter!.id]) : job[how]())
      await mesh.advance('1h')
      const stubs = how === 'delete' ? [{ kind: 'workflow', code: 'ERASED' }] : []
      expect([await job.open(), await mesh.node.admin.deadLetters.list()]).toMatchObject([[], stubs])
    },
  )
})

test.each<[string, Code]>([
  ['can use this.state only in a turn. Write await flow.turn', async (_, job) => job.note('x')],
  ['or update(() => …) inside it', (flow, job) => flow.step('s', () => job.note('x'))],
  ['can call actors only in a step', (_, job) => job.context.actor(Job, 'b').note('x')],
  [
    "can send only in a turn. Write await flow.turn('a name', () => …) before or after the step",
    (flow, job) => flow.step('s', () => job.context.actor(Job, 'b').send.note('x')),
  ],
  ['the name "first" is used twice', (flow) => flow.step('first', does('again'))],
  ["which can't be stored", (flow) => flow.step('s', () => new WeakMap())],
  [
    'send the data in parts',
    (flow, job) =>
      flow.turn(
        't',
        () => job.note('x') && void job.context.actor(Job, 'b').send.note(new Uint8Array(17 << 20)),
      ),
  ],
  ['needs a function for each branch', (flow) => flow.race('r', {})],
  ['needs a list of functions', (flow) => flow.all([Promise.resolve()] as never)],
  ['Give that option to flow.race', (flow) => flow.race('r', { z: () => flow.sleep('z', 1, ALWAYS) })],
  [
    '() => …) before or after the step',
    (flow, job) => flow.step('s', ({ update }) => update(() => job.start('child'))),
  ],
  [
    'keep plain data there',
    (flow, job) => flow.step('s', ({ update }) => update(() => job.post(new WeakMap() as never))),
  ],
  ['returned while "s" was waiting', async (flow) => void flow.sleep('s', 1)],
  [
    'results are frozen copies',
    (flow) => flow.step('s', () => [1]).then((list) => flow.turn('t', () => list.pop())),
  ],
  [
    'an object that it has put into the state',
    async (flow, job) => {
      const inbox: string[] = []
      await flow.turn('t', () => void Object.assign(job.state, { inbox }))
      await flow.step('s', ({ update }) => update(() => inbox.push('x')))
    },
  ],
  ['is asynchronous', (flow, job) => flow.turn('t', async () => job.note('x'))],
  ['returned a promise', (flow, job) => flow.turn('t', () => Promise.resolve(job.note('x')))],
  ['"inner" is inside a step', (flow) => flow.step('s', () => flow.sleep('inner', 1))],
  ['got no function', (flow) => flow.step('s', Promise.resolve() as never)],
  ["can't be a name", (flow) => flow.sleep(5 as never, 5)],
  ['give milliseconds', (flow) => flow.sleep('s', '1 day' as never)],
  ['options.retries does not exist', (flow) => flow.step('s', () => {}, { retries: 1 } as never)],
  ['Return less', (flow, job) => flow.turn('t', () => job.note('x') && new Uint8Array(17 << 20))],
  [
    'starts its successor',
    async (flow) => {
      for (let n = 0; ; n++) await flow.turn(`${n}`, () => {})
    },
  ],
])(
  '[bug-is-no-outcome]: a mistake fails the workflow, is not caught, and loses nothing: %s',
  async (advice, wrong) => {
    const around =
      (middle: Code): Code =>
      async (flow, ...rest) => {
        await flow.step('first', does('first'))
        await middle(flow, ...rest).catch(() => flow.step('undo', does('undo')))
      }
    const { mesh, job } = await begin(around(wrong))
    expect(await job.open()).toEqual([expect.stringContaining(advice)])
    code = around(async () => {})
    await retryAll(mesh)
    expect([await job.view(), world]).toEqual([' ', ['first']])
  },
)

test('new code that has lost the method, or changed the kind of a name, loses nothing', async () => {
  const right: Code = (flow) => flow.step('first', does('first')).then(() => flow.sleep('rest', DAY))
  const { mesh, job } = await begin(right)
  class Without extends Actor {}
  await mesh.deploy({ actors: { Job: Without } })
  await mesh.settle()
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ code: 'UNKNOWN_METHOD' }])
  code = (flow) => flow.turn('first', () => {})
  await mesh.deploy({ actors: { Job } })
  await mesh.advance('1m')
  expect(await job.open()).toEqual([expect.stringContaining('Give it a new name')])
  code = right
  await retryAll(mesh)
  await mesh.advance('25h')
  expect([await job.open(), world]).toEqual([[], ['first']])
})

test.each<[string, Code, string[]]>([
  ['runs', (flow) => flow.step('s', hangs, ALWAYS).finally(does('finally')), ['aborted']],
  ['sleeps', (flow) => flow.sleep('s', DAY, ALWAYS).finally(does('finally')), []],
  ['has failed', async () => fails('luck')(), ['luck']],
])('a person terminates a workflow that %s', async (_, work, seen) => {
  const { mesh, job } = await begin(work)
  await mesh.advance('9m')
  await mesh.node.admin.workflows.terminate(Job, 'a', 'w')
  await mesh.crash(mesh.hostOf(job))
  await mesh.advance('2 days')
  expect([world, await job.open(), await mesh.node.admin.deadLetters.list()]).toEqual([seen, [], []])
  await expect(mesh.node.admin.workflows.terminate(Job, 'a', 'w')).rejects.toThrow('has no workflow "w"')
})

describe('[changed-code-must-fit]: new code', () => {
  /** Branches side by side, each a row of names. `~` marks a sleep, and `+` an added step. */
  const release =
    (text: string): Code =>
    async (flow) => {
      const branch = async (names: string): Promise<void> => {
        for (const name of names.split(' '))
          await (name[0] === '~'
            ? flow.sleep(name, DAY)
            : flow.step(name, does(name), { added: name[0] === '+' }))
      }
      await Promise.all(text.split(' | ').map(branch)).catch(async () => {
        await flow.step('refund', does('refund'), ALWAYS)
        await flow.sleep('rest', DAY, ALWAYS)
      })
    }

  test.each(RESTARTS)('does not revive a cancelled order after a %s', async (_, restart) => {
    const { mesh, job } = await begin(release('pay ~grace ship'))
    await job.cancel()
    await mesh.settle()
    code = release('pay ~renamed ship')
    await restart(mesh)
    await mesh.advance('3 days')
    expect([world.join(), await job.view()]).toEqual([
      'pay,refund',
      expect.stringContaining('has "~grace" (cancelled)'),
    ])
  })

  test.each([
    ['a ~w z', 'A ~w z'],
    ['a ~w z', 'a z'],
    ['a ~w z', '+n A ~w z'],
    ['a | b c ~w z', 'A | b c ~w z'],
  ])('fails without loss from %s to %s, also at a retry', async (before, after) => {
    const { mesh, job } = await begin(release(before))
    code = release(after)
    await mesh.advance('2 days')
    await retryAll(mesh)
    expect(await job.view()).toContain('but its code asks for')
    code = release(after[0] === '+' ? `+n ${before}` : before)
    await retryAll(mesh)
    expect([world.filter((name) => /[aAz]/.test(name)), await job.open()]).toEqual([['a', 'z'], []])
  })

  test.each([
    ['+n a ~w z', 'a,+n,z'],
    ['~w y z', 'a,y,z'],
    ['a ~w z | n', 'a,n,z'],
  ])('goes on from a ~w z to %s', async (after, seen) => {
    const { mesh, job } = await begin(release('a ~w z'))
    code = release(after)
    await mesh.advance('2 days')
    expect([world.toSorted(), await job.open()]).toEqual([seen.split(',').sort(), []])
  })
})
