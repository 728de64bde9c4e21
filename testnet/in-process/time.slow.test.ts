// The clock of a test mesh, as the test of an app meets it.

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { mock } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterEach, expect, test, vi } from 'vitest'
import { Actor, type ActorRef } from '../../node/api/actor.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh } from './index.ts'

const HOUR = 3600_000
const DAY = 24 * HOUR
const START = Date.UTC(2040, 0, 1)

/** What the method `wait` awaits. */
let outside: () => Promise<unknown> = async () => {}
afterEach(() => {
  vi.useRealTimers()
  mock.timers.reset()
  outside = async () => {}
})

class Diary extends Actor<{ born: Date; lines: [string, number][]; loads: number }> {
  override state = { born: new Date(), lines: [] as [string, number][], loads: 0 }
  protected override onActivate() {
    this.state.loads++
  }
  note(text: string) {
    this.state.lines.push([text, Date.now()])
  }
  at(when: number, text: string) {
    this.schedule.at(when, this.note, text)
  }
  every(ms: number, text: string) {
    this.schedule.every(ms, this.note, text)
  }
  chain(left: number) {
    this.note(`chain ${left}`)
    if (left > 0) this.schedule.at(new Date(Date.now() + 7 * HOUR), this.chain, left - 1)
  }
  async wait(text: string) {
    await outside()
    this.note(text)
  }
  async tell(other: string) {
    await this.context.actor(Diary, other).send.wait('sent')
  }
  waitAt(when: number) {
    this.schedule.at(when, this.wait, 'due')
  }
  async ask(other: string) {
    await outside()
    await this.context.actor(Diary, other).wait('asked')
  }
  askIn(ms: number, other: string) {
    this.schedule.after(ms, this.ask, other)
  }
  bounce() {
    this.schedule.after(20, this.bounce)
  }
  async echo() {
    await this.context.actor(Diary, this.context.name === 'a' ? 'b' : 'a').send.echo()
  }
  tellEvery(ms: number, other: string) {
    this.schedule.every(ms, this.tell, other)
  }
  waitEvery(ms: number) {
    this.schedule.every(ms, this.wait, 'again')
  }
  failIn(ms: number) {
    this.schedule.after(ms, this.fail)
  }
  fail() {
    throw new Error('no luck')
  }
  reborn(date = new Date()) {
    this.state.born = date
  }
  read() {
    return this.state
  }
  texts() {
    return this.state.lines.map(([text]) => text)
  }
}
const actors = { Diary }
const never = (): Promise<never> => new Promise(() => {})

test('[leap-only-when-quiet]: alarms of several actors run at their times: single ones, repeating ones, and those that alarms set', async () => {
  await using mesh = await createTestMesh({ actors, now: START })
  const [a, b] = [mesh.actor(Diary, 'a'), mesh.actor(Diary, 'b')]
  await a.at(START + 29 * DAY, 'late')
  await a.at(START + 5000, 'early')
  await a.at(START + 31 * DAY, 'too late')
  await b.chain(0)
  const since = mesh.now
  await b.chain(3)
  await b.every(10 * DAY, 'again')
  await mesh.crash(mesh.hostOf(a))
  await mesh.advance('30 days')
  const seconds = (ms: number) => Math.round(ms / 1000) * 1000
  expect((await a.read()).lines.map(([text, at]) => [text, seconds(at - START)])).toEqual([
    ['early', 5000],
    ['late', 29 * DAY],
  ])
  expect((await b.read()).lines.slice(1).map(([, at]) => seconds(at - since))).toEqual([
    ...[0, 7, 14, 21].map((hours) => hours * HOUR),
    ...[10, 20, 30].map((days) => days * DAY),
  ])
})

test('an alarm does not run early, and the clock moves exactly as far as it is told', async () => {
  await using mesh = await createTestMesh({ actors })
  const diary = mesh.actor(Diary, 'a')
  const due = mesh.now + DAY
  await diary.at(due, 'due')
  await mesh.advance(due - mesh.now - 1000)
  expect(mesh.now).toBe(due - 1000)
  await mesh.advance(980)
  expect(await diary.texts()).toEqual([])
  await mesh.advance(due - mesh.now)
  expect((await diary.read()).lines.map(([, at]) => at - due)).toEqual([expect.closeTo(0, -1)])
})

test('[only-actor-clock-leaps]: years pass without a failover, and with few messages; idle actors are passivated meanwhile', async () => {
  await using mesh = await createTestMesh({ actors })
  const events: string[] = []
  for (const event of ['peer:lost', 'head:changed', 'fenced', 'actor:recovered', 'actor:passivated'] as const)
    mesh.on(event, () => events.push(event))
  const diary = mesh.actor(Diary, 'a')
  await diary.at(mesh.now + 3000 * DAY, 'at last')
  const sent = () => mesh.peer(0).admin.status().messages.sent
  const before = sent()
  await mesh.advance('8 years')
  await mesh.advance('79 days')
  expect(events).toEqual(['actor:passivated'])
  expect(sent() - before).toBeLessThan(100)
  await mesh.advance('1 day')
  expect(await diary.read()).toMatchObject({ loads: 2, lines: [['at last', expect.any(Number)]] })
})

test('[time-passes-on-demand]: the clock stands still while the test does something else', async () => {
  await using mesh = await createTestMesh({ actors })
  await mesh.actor(Diary, 'a').note('first')
  await mesh.settle()
  const before = mesh.now
  await sleep(60)
  expect(mesh.now).toBe(before)
})

test('actors see the time of their own mesh, also in constructors; the test sees the real one', async () => {
  const RealDate = Date
  {
    await using one = await createTestMesh({ actors, now: new Date(START) })
    await using two = await createTestMesh({ actors, now: START + 1000 * DAY })
    await Promise.all([one.advance('1 day'), two.advance('2 days')])
    outside = () => sleep(2)
    const diaries = [one, two].map((mesh) => mesh.actor(Diary, 'a'))
    await Promise.all(diaries.map((diary) => diary.wait('now')))
    const days = (at: number) => Math.round((at - START) / DAY)
    const states = await Promise.all(diaries.map((diary) => diary.read()))
    expect(states.map(({ born, lines }) => [days(born.getTime()), days(lines[0]![1])])).toEqual([
      [1, 1],
      [1002, 1002],
    ])
    expect(states[0]!.born).toBeInstanceOf(RealDate)
    expect(Math.abs(Date.now() - RealDate.now())).toBeLessThan(1000)
    expect(Math.abs(Number(new Date(new Date())) - RealDate.now())).toBeLessThan(1000)
  }
  expect(Date).toBe(RealDate)
})

test('the fake timers of node:test can begin while a mesh is open, and a mesh can start at their time of 0', async () => {
  await using first = await createTestMesh({ actors, now: START })
  mock.timers.enable({ apis: ['Date'] })
  await using second = await createTestMesh({ actors })
  const states = await Promise.all([first, second].map((mesh) => mesh.actor(Diary, 'a').read()))
  expect(states.map(({ born }) => born.getUTCFullYear())).toEqual([2040, 1970])
})

test('explanations count by the time of the mesh', async () => {
  await using mesh = await createTestMesh({ actors, now: START })
  const diary = mesh.actor(Diary, 'a')
  await diary.note('first')
  await mesh.crash(mesh.hostOf(diary))
  await mesh.advance('5 minutes')
  expect((await mesh.node.admin.actors.explain('Diary', 'a')).sentences.join()).toMatch(/5 ?m\w* ago/)
})

test.each(['before', 'after'])(
  'fake timers that begin %s the mesh neither stop it nor move it',
  async (when) => {
    if (when === 'before') vi.useFakeTimers({ now: START })
    await using mesh = await createTestMesh({ actors, ...(when === 'after' && { now: START }) })
    if (when === 'after') vi.useFakeTimers({ now: START })
    const diary = mesh.actor(Diary, 'a')
    await diary.at(START + DAY, 'due')
    await diary.reborn(new Date())
    expect((await diary.read()).born.getTime()).toBe(START)
    vi.advanceTimersByTime(2 * DAY)
    expect(await diary.texts()).toEqual([])
    await mesh.crash(mesh.hostOf(diary))
    await mesh.advance('1 day')
    await diary.reborn()
    expect(await diary.texts()).toEqual(['due'])
    expect((await diary.read()).born.toISOString()).toMatch(/^2040-01-02T00:00/)
    expect(Date.now()).toBe(START + 2 * DAY)
    expect(vi.getTimerCount()).toBe(0)

    // A timer in an actor is a fake one, too.
    outside = () => new Promise((resolve) => setTimeout(resolve, 5000))
    const waiting = diary.wait('slept')
    await vi.waitFor(() => expect(vi.getTimerCount()).toBe(1), { interval: 5 })
    vi.advanceTimersByTime(5000)
    await waiting
  },
)

test('a test can mock Date.now and put it back while a mesh is open', async () => {
  await using mesh = await createTestMesh({ actors, now: START })
  const { now } = Date
  Date.now = () => 5
  await mesh.actor(Diary, 'a').note('mocked')
  const mocked = Date.now()
  Date.now = now
  expect(mocked).toBe(5)
  expect(Date.now()).toBeGreaterThan(5)
  expect((await mesh.actor(Diary, 'a').read()).lines[0]![1]).toBeGreaterThan(START)
})

test('[real-time-for-outside-work]: methods that await files and real timers get no time-outs, also in nested calls and alarms', async () => {
  await using mesh = await createTestMesh({ actors })
  outside = () => Promise.all([sleep(40), readFile(import.meta.filename)])
  const before = { mesh: mesh.now, real: performance.now() }
  await mesh.actor(Diary, 'a').ask('b')
  expect(mesh.now - before.mesh).toBeLessThan(performance.now() - before.real + 100)
  await mesh.actor(Diary, 'a').askIn(HOUR, 'b')
  await mesh.advance('1 day')
  const { lines } = await mesh.actor(Diary, 'b').read()
  expect(lines.map(([, at]) => Math.round((at - before.mesh) / 60_000))).toEqual([0, 60])
})

test('[real-time-for-outside-work]: a method keeps its real time after its call has timed out, so the next call does not time out', async () => {
  await using mesh = await createTestMesh({ actors })
  const diary = mesh.actor(Diary, 'a')
  await diary.note('first')
  outside = () => sleep(200)
  await expect(diary.with({ timeoutMs: 20 }).wait('late')).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
  const before = { mesh: mesh.now, real: performance.now() }
  expect(await diary.texts()).toEqual(['first', 'late'])
  expect(mesh.now - before.mesh).toBeLessThan(performance.now() - before.real + 100)
})

test('a method that never returns: its call times out in real time, or by advance, which says what it leaves behind', async () => {
  const log: string[] = []
  await using mesh = await createTestMesh({ actors, patienceMs: 20, log: (line) => log.push(line) })
  outside = never
  const short = mesh.actor(Diary, 'a').with({ timeoutMs: 50 }).wait('never')
  await expect(short).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
  const long = mesh
    .actor(Diary, 'b')
    .wait('never')
    .catch((error: unknown) => error)
  await mesh.advance('1 minute')
  expect(await long).toMatchObject({ code: 'CALL_TIMEOUT' })
  const named = (pattern: RegExp) => log.flatMap((line) => pattern.exec(line)?.[1] ?? [])
  expect(named(/^actor-mesh: (\S+): wait has waited 20 ms .* patienceMs$/)).toEqual(['Diary/a', 'Diary/b'])
  expect(named(/(\S+)\.wait still ran 5000 ms after its caller had given up/)).toEqual(['Diary/a', 'Diary/b'])
  expect(log).toHaveLength(4)
})

test('a failing alarm is retried after its pauses, and reported', async () => {
  const log: string[] = []
  await using mesh = await createTestMesh({ actors, log: (line) => log.push(line) })
  await mesh.actor(Diary, 'a').failIn(DAY)
  const due = mesh.now + DAY
  const seconds: number[] = []
  mesh.on('alarm:failed', () => seconds.push(Math.round(Math.abs(mesh.now - due) / 1000)))
  await mesh.advance('2 days')
  expect(seconds).toEqual([0, 1, 5, 21, 85])
  expect(log[0]).toMatch(/Diary\/a: the method of an alarm failed, and will be retried: no luck/)
})

test('a watch continues after a long time', async () => {
  await using mesh = await createTestMesh({ actors })
  const seen: unknown[] = []
  const watching = (async () => {
    for await (const change of mesh.kv.watch('key')) if (seen.push(change.kind) === 2) return
  })()
  await mesh.kv.put('key', 1)
  await mesh.advance('30 days')
  await mesh.kv.delete('key')
  await watching
  expect(seen).toEqual(['put', 'delete'])
})

sweep(['sends', 'calls', 'alarms'])(
  '[advance-terminates]: the last work of advance may wait for more than a second in all: %s',
  async (kind) => {
    const log: string[] = []
    await using mesh = await createTestMesh({ actors, log: (line) => log.push(line) })
    const diary = mesh.actor(Diary, 'a')
    let done = 0
    outside = () => sleep(300).then(() => done++)
    await diary.note('first')
    const due = mesh.now + DAY
    for (let n = 0; n < 5; n++) {
      if (kind === 'sends') await diary.tell('b')
      else if (kind === 'calls') void diary.wait('called')
      else await diary.waitAt(due)
    }
    await mesh.advance(kind === 'alarms' ? due - mesh.now : 0)
    expect({ done, log }).toEqual({ done: 5, log: [] })
  },
)

test.each([
  ['bounce', []],
  ['echo', [expect.stringContaining('ended before all calls, sends and alarms')]],
] as const)(
  '[advance-terminates]: an actor that is busy for ever does not keep advance and close from ending: %s',
  { tags: 'night' },
  async (method, warnings) => {
    const log: string[] = []
    await using mesh = await createTestMesh({ actors, log: (line) => log.push(line) })
    await mesh.actor(Diary, 'a')[method]()
    const before = mesh.now
    await mesh.advance(10)
    expect(mesh.now - before).toBeLessThan(2000)
    expect(log).toEqual(warnings)
  },
)

test.each([
  ['send', 40, (diary: ActorRef<Diary>, n: number) => diary.tellEvery(1000, `sink ${n}`)],
  ['wait for most of their interval', 3, (diary: ActorRef<Diary>) => diary.waitEvery(1000)],
])(
  '[advance-terminates]: repeating alarms that %s leave no quiet moment, and need none',
  { tags: 'night' },
  async (what, count, begin) => {
    const log: string[] = []
    await using mesh = await createTestMesh({ actors, log: (line) => log.push(line) })
    mesh.kv
      .watch('key')
      [Symbol.asyncIterator]()
      .next()
      .catch(() => {}) // ends with the mesh
    const start = mesh.now
    for (let n = 0; n < count; n++) {
      await mesh.advance(Math.max(0, start + (n * 1000) / count - mesh.now))
      await begin(mesh.actor(Diary, `${n}`), n)
    }
    if (what !== 'send') outside = () => sleep(500)
    await mesh.advance('1s')
    expect(log).toEqual([])
  },
)

test('[advance-terminates]: settle waits for work that waits for a timer of the mesh, such as a cycle of calls', async () => {
  await using mesh = await createTestMesh({ actors })
  const [a, b] = [mesh.actor(Diary, 'a'), mesh.actor(Diary, 'b')]
  await Promise.all([a.note('first'), b.note('first')])
  outside = () => sleep(5)
  let results: string[] = []
  void Promise.allSettled([a.ask('b'), b.ask('a')]).then((all) => {
    results = all.map(({ status }) => status).sort()
  })
  await mesh.settle()
  expect(results).toEqual(['fulfilled', 'rejected'])
})

const url = (path: string): string => JSON.stringify(new URL(path, import.meta.url).href)

async function outputOf(program: string): Promise<string> {
  const args = ['--input-type=module', '-e', program]
  const options = { timeout: 50_000 }
  return (await promisify(execFile)(process.execPath, args, options)).stdout
}

test('fake timers that begin before the import get an error, where the mesh would never start', async () => {
  const program = `
    import { mock } from 'node:test'
    mock.timers.enable()
    const { createTestMesh } = await import(${url('./index.ts')})
    await createTestMesh().catch((error) => console.log(error.code, error.message))`
  expect(await outputOf(program)).toMatch(/^BAD_INPUT fake timers were on .* Import it before they begin/)
})

test('a program loads neither libp2p nor hypercore, and ends by itself, with or without close', async () => {
  const program = `
    import { registerHooks } from 'node:module'
    const heavy = new Set()
    registerHooks({ resolve(name, context, next) {
      if (/libp2p|hypercore|corestore|rocksdb|sodium|pino/.test(name)) heavy.add(name)
      return next(name, context)
    } })
    const { createTestMesh } = await import(${url('./index.ts')})
    const { Actor } = await import(${url('../../node/api/actor.ts')})
    class Clock extends Actor { begin() { this.schedule.every(1000, 'tick') } tick() {} }
    const meshes = [await createTestMesh({ actors: { Clock } }), await createTestMesh({ actors: { Clock } })]
    for (const mesh of meshes) await mesh.actor(Clock, 'a').begin()
    await meshes[0].settle()
    await meshes[1].close()
    await new Promise(setImmediate).then(() => new Promise(setImmediate))
    console.log([...heavy], process.getActiveResourcesInfo().filter((name) => /Timeout|Immediate/.test(name)))`
  expect(await outputOf(program)).toBe('[] []\n')
})

test.each([
  ['were copied', 10],
  ['are in a cold segment', 200_000],
])(
  '[leap-only-when-quiet]: no leap passes the alarms of sleepers that %s after the loss of their host',
  async (_, bytes) => {
    const rung: number[] = []
    class Sleeper extends Actor {
      override state = { ballast: new Uint8Array(bytes) }
      at(when: number) {
        this.schedule.at(when, this.ring)
      }
      ring() {
        rung.push(Math.floor((Date.now() - START) / 1000) / 3600)
      }
    }
    await using mesh = await createTestMesh({ actors: { Sleeper }, now: START })
    const hours = Array.from({ length: 12 }, (_, n) => 10 + 7 * n)
    for (const hour of hours) await mesh.actor(Sleeper, `${hour}`).at(START + hour * HOUR)
    await mesh.advance(HOUR)
    await mesh.crash(mesh.peers[0]!)
    await mesh.advance(HOUR)
    expect((await mesh.node.admin.actors.list()).actors).toHaveLength(hours.length)
    for (const hour of hours) expect(await mesh.node.hasActor(Sleeper, `${hour}`)).toBe(true)
    await mesh.advance(4 * DAY)
    expect(rung).toEqual(hours)
  },
)
