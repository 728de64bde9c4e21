import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, unique, type Workflow } from '../../node/index.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'

/** What the ledger's next runs do first. */
let before: (() => unknown)[] = []
/** How the calls have ended that nobody has awaited. */
let settled: unknown[] = []

class Ledger extends Actor {
  static readonly options = { methods: { lines: { read: true } }, retry: { attempts: 3 } }
  override state = { lines: [] as string[] }
  async note(line: string) {
    await before.shift()?.()
    return this.state.lines.push(line)
  }
  async copy(line: string) {
    await this.context.actor(Ledger, 'copy').note(line)
    throw new Error('the printer is down')
  }
  inParts(line: string): void {
    if (line === 'the rest') throw new Error('the printer is down')
    this.state.lines.push(line)
    return this.checkpoint('the rest')
  }
  lines() {
    return this.state.lines
  }
}

const leave = (call: Promise<unknown>) =>
  void call.then(
    (result) => settled.push(result),
    ({ executed }) => settled.push(executed),
  )

class Till extends Actor {
  override state = { sales: 0 }
  get #ledger() {
    return this.context.actor(Ledger, 'main')
  }
  atOnce() {
    leave(this.#ledger.note('a'))
    leave(this.#ledger.note('b'))
  }
  async underWay() {
    leave(this.#ledger.note('a'))
    await this.context.actor(Ledger, 'other').note('x')
    leave(this.#ledger.with({ idempotencyKey: 'b' }).note('b'))
    this.state.sales++
  }
  andEnds() {
    this.atOnce()
    this.context.deleteSelf()
  }
  inAlarm() {
    this.schedule.after(0, this.underWay)
  }
  inStep() {
    this.workflows.start('sale', this._flow)
  }
  async _flow(flow: Workflow) {
    await flow.step('note', () => this.atOnce())
  }
  one(method: 'note' | 'copy' | 'inParts' = 'note') {
    leave(this.#ledger[method]('a'))
  }
  async later(line: string) {
    await this.#ledger.note(line)
  }
  async other(line: string) {
    await this.context.actor(Ledger, 'other').note(line)
  }
  ifThere() {
    leave(this.#ledger.with({ mustExist: true }).note('a'))
  }
  cancelled() {
    const stop = new AbortController()
    leave(this.#ledger.with({ signal: stop.signal }).note('a'))
    stop.abort()
  }
  throws() {
    this.one()
    throw new Error('no sale')
  }
  queries(): void {
    if (this.state.sales++ > 0) return
    leave(this.context.states(Ledger, ['main']))
    return this.checkpoint()
  }
  async rounds(kind: 'note' | 'lines', waits: boolean): Promise<number> {
    if (this.state.sales === 2) return this.state.sales
    const call = kind === 'note' ? this.#ledger.note('a') : this.#ledger.lines()
    if (waits) await call
    else leave(call)
    this.state.sales++
    return this.checkpoint()
  }
}

class Member extends Actor {
  static readonly indexes = { nick: unique((state: { nick: string }) => state.nick || undefined) }
  override state = { nick: '' }
  rename(nick: string) {
    this.state.nick = nick
    leave(this.context.actor(Ledger, 'main').note(nick))
  }
  /** The write begins only after the return. */
  renameQuietly(nick: string) {
    this.state.nick = nick
    leave(Promise.resolve().then(() => this.context.actor(Ledger, 'main').note(nick)))
  }
}

const actors = { Ledger, Till }

async function start(): Promise<TestMesh> {
  before = []
  settled = []
  const mesh = await createTestMesh({ actors, patienceMs: 0, log() {} })
  onTestFinished(() => mesh.close())
  return mesh
}

const linesOf = (mesh: TestMesh, name = 'main') => mesh.actor(Ledger, name).lines()

describe('[open-write-is-stored]', () => {
  sweep(['atOnce', 'underWay', 'andEnds', 'inAlarm', 'inStep'] as const)(
    '%s: the writes take effect once and in order, at every crash',
    async (method) => {
      before = []
      const only = (crash: string) => /^(before|after) \d+$/.test(crash)
      await everyCrash({ actors, only, log() {} }, async (mesh) => {
        await mesh.actor(Till, 'one')[method]()
        await mesh.advance('1 minute')
        expect(await linesOf(mesh)).toEqual(['a', 'b'])
        expect(await mesh.node.admin.deadLetters.list()).toEqual([])
      })
    },
  )

  test.each(['atOnce', 'inStep'] as const)('%s: their promises get the results', async (method) => {
    const mesh = await start()
    await mesh.actor(Till, 'one')[method]()
    await mesh.advance('1 s')
    expect(settled).toEqual([1, 2])
  })

  test('a write is not repeated although its caller has made later ones, and has lost its host', async () => {
    const mesh = await start()
    const { promise, resolve } = Promise.withResolvers<void>()
    before = [() => promise]
    const till = mesh.actor(Till, 'one')
    await till.one()
    await till.other('x')
    await mesh.crash(mesh.hostOf(till))
    resolve()
    await till.other('y')
    await mesh.advance('1 minute')
    expect([await linesOf(mesh), await mesh.node.admin.deadLetters.list()]).toEqual([['a'], []])
  })

  test('the retry of a write does not expire although its caller has made later writes to the same actor', async () => {
    const mesh = await start()
    before = [() => Promise.reject(new Error('not yet'))]
    await mesh.actor(Till, 'one').one()
    await mesh.advance('10ms')
    await mesh.actor(Till, 'one').later('x')
    await mesh.advance('1 minute')
    expect([await linesOf(mesh), await mesh.node.admin.deadLetters.list()]).toEqual([['x', 'a'], []])
  })

  test('a write may take longer than the call that has made it', async () => {
    const mesh = await start()
    const { promise, resolve } = Promise.withResolvers<void>()
    before = [() => promise, () => promise, () => promise]
    await mesh.actor(Till, 'one').one()
    await mesh.advance('45 s')
    resolve()
    await mesh.advance('1 minute')
    expect([await linesOf(mesh), await mesh.node.admin.deadLetters.list()]).toEqual([['a'], []])
  })

  const fail = () => Promise.reject(new Error('the disk is full'))

  test('a write that throws is retried, so its error leaves open whether it counts', async () => {
    const mesh = await start()
    before = [fail, fail]
    await mesh.actor(Till, 'one').one()
    await mesh.advance('1 minute')
    expect([await linesOf(mesh), settled]).toEqual([['a'], ['unknown']])
  })

  test('a write that always throws becomes a dead letter, which can be retried', async () => {
    const mesh = await start()
    before = [fail, fail, fail]
    await mesh.actor(Till, 'one').one()
    await mesh.advance('1 minute')
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject([{ method: 'note', attempts: 3 }])
    await mesh.node.admin.deadLetters.retry([letters[0]!.id])
    await mesh.advance('1 minute')
    expect(await linesOf(mesh)).toEqual(['a'])
  })

  test('the retry of its letter keeps mustExist', async () => {
    const mesh = await start()
    await mesh.actor(Till, 'one').ifThere()
    await mesh.advance('1 minute')
    const [letter] = await mesh.node.admin.deadLetters.list()
    await mesh.node.admin.deadLetters.retry([letter!.id])
    await mesh.advance('1 minute')
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ code: 'NOT_FOUND' }])
    expect(await mesh.node.hasActor(Ledger, 'main')).toBe(false)
  })

  test('[throw-after-effect-is-final] holds for it', async () => {
    const mesh = await start()
    await mesh.actor(Till, 'one').one('copy')
    await mesh.advance('1 minute')
    expect(await linesOf(mesh, 'copy')).toEqual(['a'])
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ method: 'copy', attempts: 1 }])
  })

  test('[repeat-needs-force]: the letter of a write that has thrown after a checkpoint lists that write', async () => {
    const mesh = await start()
    await mesh.actor(Till, 'one').one('inParts')
    await mesh.advance('1 minute')
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject([{ repeats: ['Ledger/main.inParts'] }])
    await mesh.node.admin.deadLetters.retry([letters[0]!.id])
    await mesh.advance('1 minute')
    expect(await linesOf(mesh)).toEqual(['a'])
  })

  test('a write whose method a unique index refuses is not made, and no letter lists it', async () => {
    before = []
    await using mesh = await createTestMesh({ actors: { Ledger, Member }, log() {} })
    await mesh.actor(Member, 'one').rename('ada')
    await mesh.actor(Member, 'two').send.rename('ada')
    await mesh.advance('2 minutes')
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject([{ code: 'TAKEN', attempts: 5 }])
    expect([await linesOf(mesh), letters[0]!.repeats ?? []]).toEqual([['ada'], []])
  })

  test.each(['cancelled', 'throws'] as const)('%s: the write is not made', async (method) => {
    const mesh = await start()
    await mesh
      .actor(Till, 'one')
      [method]()
      .catch(() => {})
    await mesh.advance('1 minute')
    expect([await linesOf(mesh), settled]).toEqual([[], ['no']])
  })
})

describe('[late-call-awaits-record]', () => {
  const options = { actors: { Ledger, Member }, log() {} }

  test('a call that begins after the return is not made if the change is refused', async () => {
    before = []
    settled = []
    await using mesh = await createTestMesh(options)
    await mesh.actor(Member, 'one').renameQuietly('ada')
    await mesh.advance('1 s')
    await expect(mesh.actor(Member, 'two').renameQuietly('ada')).rejects.toMatchObject({ code: 'TAKEN' })
    await mesh.advance('1 s')
    expect([await linesOf(mesh), settled]).toEqual([['ada'], [1, 'no']])
  })

  test('no crash doubles it', async () => {
    before = []
    await everyCrash({ ...options, only: (crash) => /^before \d+$/.test(crash) }, async (mesh) => {
      await mesh.actor(Member, 'one').renameQuietly('ada')
      await mesh.advance('1 minute')
      expect((await linesOf(mesh)).length).toBeLessThan(2)
    })
  })
})

test('[checkpoint-has-no-open-calls]: of a query', async () => {
  const mesh = await start()
  await expect(mesh.actor(Till, 'one').queries()).rejects.toThrow('had no answer')
})

test.each(['note', 'lines'] as const)('[checkpoint-has-no-open-calls]: of %s', async (kind) => {
  const mesh = await start()
  await expect(mesh.actor(Till, 'one').rounds(kind, false)).rejects.toMatchObject({
    code: 'BAD_STATE_CHANGE',
    message: expect.stringContaining(`while its call of Ledger/main.${kind} had no answer`),
  })
  expect(await linesOf(mesh)).toEqual([])
  expect(await mesh.actor(Till, 'one').rounds(kind, true)).toBe(2)
})
