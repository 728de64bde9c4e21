// Directed scenarios of idempotency keys and sessions. `a` gets the keyed calls, and calls `b`.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { type InternalOptions, SESSION } from '../node/kernel/call/internal-options.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import { sweep } from '../test/sweep.ts'
import type { SentFrame } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { around, cutPairs } from './cuts.ts'
import { type Listed, Ledger as PlainLedger, WideLedger } from './ledger.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
const KEY = { idempotencyKey: 'k' }
const inSession = (n: number, floor = 1): InternalOptions => ({ [SESSION]: { id: 's', n, floor } })

async function stage(options: ActorOptions = {}, idleMs = 0) {
  /** What has happened in methods, also in runs that did not count. */
  const steps: string[] = []
  const callIds: string[] = []
  const hooks = { at: (_step: string): Promise<void> | void => {} }
  const step = (what: string): Promise<void> | void => {
    steps.push(what)
    return hooks.at(what)
  }
  class Ledger extends PlainLedger {
    static override readonly options = {
      ...options,
      methods: { all: { read: true }, look: { read: true }, ...options.methods },
    }
    async put(token: string): Promise<number> {
      callIds.push(this.context.callId)
      await step(`put ${token}`)
      this.context.signal.throwIfAborted()
      return this.state.tokens.push(token)
    }
    /** The arguments of its call depend on the state. */
    async order(token: string, timeoutMs = 30_000): Promise<number> {
      await step('begun')
      const b = this.context.actor('Ledger', 'b').with({ timeoutMs })
      await b.put!(`${token} after ${this.state.tokens.length}`)
      await step('called')
      return this.state.tokens.push(token)
    }
    large(): string {
      return 'x'.repeat(2 ** 21)
    }
    async sendThenCall(token: string): Promise<void> {
      await this.context.actor('Ledger', 'c').send.order!(`sent ${token}`)
      await this.context.actor('Ledger', 'b').put!(token)
    }
    putThere(token: string, idempotencyKey: string): Promise<unknown> {
      return this.context.actor('Ledger', 'b').with({ idempotencyKey }).put!(token)
    }
    has(token: string): boolean {
      return this.state.tokens.includes(token)
    }
    async look(token: string): Promise<number> {
      const { tokens } = (await this.context.actor('Ledger', 'b').all!()) as Listed
      await step(`look ${token}`)
      return tokens.length
    }
  }
  const at = await meshOf(5, { types: { Ledger, WideLedger }, idleMs })
  const [other, host, target, gateway] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', host, 'a')
  await at.place('b', target, 'b')
  const begin = (
    from: PeerId,
    how: InternalOptions,
    method: string,
    ...args: unknown[]
  ): Promise<unknown> => {
    const called = at.runtimes.get(from)!.call('Ledger', 'a', method, args, how)
    called.catch(() => {}) // nobody waits for the calls of a peer that is killed
    return called
  }
  const end = (called: Promise<unknown>): Promise<string> => at.mesh.await(code(called), 10 * MINUTE_MS)
  return {
    at,
    other,
    host,
    target,
    gateway,
    steps,
    callIds,
    hooks,
    begin,
    end,
    call: (...call: Parameters<typeof begin>): Promise<string> => end(begin(...call)),
    tokens: async (name: string) => (await at.tokens(other, name)).slice(1),
    /** The first run that reaches this step waits there until the returned function is called. */
    hold(what: string): () => void {
      const { promise, resolve } = Promise.withResolvers<void>()
      hooks.at = (now) => (now === what && steps.indexOf(what) === steps.length - 1 ? promise : undefined)
      return resolve
    },
    throwOnce(what: string): void {
      hooks.at = (now) => {
        if (now === what && steps.indexOf(what) === steps.length - 1) throw new Error('no')
      }
    },
    reached: (what: string) => at.mesh.until(what, () => steps.includes(what)),
    /** The wall clocks of these peers are set forward, and that has settled. */
    async leap(ms: number, peers = at.live): Promise<void> {
      for (const { clock } of peers) clock.jump(ms)
      await end(begin(other, { [SESSION]: { id: `leap ${at.mesh.clock.now}`, n: 0, floor: 0 } }, 'has', ''))
      await at.mesh.clock.run(16_000)
    },
  }
}

const THREW = 'ACTOR_ERROR'
const isNested = ({ frame }: SentFrame): boolean => frame.kind === 'call' && frame.method === 'put'

describe('a keyed call with a nested call takes effect once, although its gateway and its host die together', () => {
  const points = [
    'on its way',
    'begun',
    'entered',
    'nested runs',
    'nested answers',
    'called',
    'recorded',
    'answers',
  ]
  const kinds = { key: KEY, session: inSession(1) }
  const cases = points.flatMap((point) => (['key', 'session'] as const).map((kind) => [point, kind] as const))
  sweep(cases, 6)('%s, with a %s', async (point, kind) => {
    const { at, other, host, target, gateway, hooks, begin, call, tokens } = await stage()
    let isTime = false
    const reach = (now: string): boolean => {
      isTime ||= now === point
      return isTime
    }
    hooks.at = (step) => {
      if (reach(step.startsWith('put') ? 'nested runs' : step) && !step.startsWith('put'))
        return new Promise(() => {})
      if (step === 'called') at.mesh.clock.set(1, () => reach('recorded'))
      return undefined
    }
    at.onFrame = (sent) => {
      const { from, to, frame } = sent
      if (frame.kind === 'call') return !reach(isNested(sent) ? 'entered' : 'on its way')
      return !reach(from === target && to === host ? 'nested answers' : 'answers')
    }
    const first = watch(begin(gateway, kinds[kind], 'order', 'x'))
    await at.mesh.until(point, () => isTime)
    expect(first.settled).toBe(false)
    at.mesh.kill(host)
    at.mesh.kill(gateway)
    hooks.at = () => {}
    at.onFrame = () => true
    await at.mesh.start(gateway) // the replicas may need it for a majority
    const answer = await call(other, kinds[kind], 'order', 'x')
    expect([answer, await call(target, kinds[kind], 'order', 'x')]).toEqual(['2', '2'])
    expect([await tokens('a'), await tokens('b')]).toEqual([['x'], ['x after 1']])
  })
})

describe('a call that has entered the task queue', () => {
  test('[enqueued-call-finishes]: is finished by the next host before other calls, although nobody repeats it', async () => {
    const { at, other, host, gateway, begin, call, hold, reached, tokens } = await stage()
    hold('called')
    void begin(gateway, KEY, 'order', 'x')
    await reached('called')
    at.mesh.kill(host)
    at.mesh.kill(gateway)
    const later = begin(other, { timeoutMs: MINUTE_MS }, 'put', 'y')
    await at.mesh.start(gateway)
    await at.mesh.await(later)
    expect([await tokens('a'), await tokens('b')]).toEqual([['x', 'y'], ['x after 1']])
    expect(await call(other, KEY, 'order', 'x')).toBe('2')
  })

  test.each(['aborts', 'times out'])(
    '[enqueued-call-finishes]: is finished although its caller %s',
    async (how) => {
      const { at, other, gateway, begin, call, end, hold, reached, tokens, steps } = await stage()
      const goOn = hold('put x after 1')
      const abort = new AbortController()
      const first = begin(gateway, { ...KEY, signal: abort.signal, timeoutMs: 1000 }, 'order', 'x')
      await reached('put x after 1')
      if (how === 'aborts') abort.abort()
      expect(await end(first)).toBe(how === 'aborts' ? 'CALL_CANCELLED' : 'CALL_TIMEOUT')
      await at.mesh.clock.run(7000)
      goOn()
      await at.mesh.clock.run(500)
      expect([await tokens('a'), await tokens('b')]).toEqual([['x'], ['x after 1']])
      expect(await call(other, KEY, 'order', 'x')).toBe('2')
      expect(steps).toEqual(['begun', 'put x after 1', 'called'])
    },
  )

  test('[enqueue-before-calling-out]: calls nobody before that is acknowledged', async () => {
    const { at, host, begin, steps } = await stage()
    at.mesh.network.fate = (from, _to, message) => (from === host && message.kind === 'append' ? 'lost' : 0)
    void begin(host, KEY, 'order', 'x')
    await at.mesh.clock.run(500)
    expect(steps).toEqual(['begun'])
  })

  test('[enqueue-before-calling-out]: the targets of its calls forget them, so their records do not grow', async () => {
    const { at, other, call } = await stage()
    const lowWaterMarks: number[] = []
    at.onFrame = (sent) => {
      if (isNested(sent) && sent.frame.kind === 'call')
        lowWaterMarks.push(sent.frame.id.n - sent.frame.lowWaterMarks.all)
      return true
    }
    for (const token of 'xyz') await call(other, { idempotencyKey: token }, 'order', token)
    expect(lowWaterMarks).toEqual([0, 0, 0])
  })

  test('[enqueue-before-calling-out]: its low-water mark is not above a send that its method has made before', async () => {
    const { at, other, call, tokens } = await stage()
    await call(other, KEY, 'sendThenCall', 'x')
    await at.mesh.clock.run(1000)
    expect([await tokens('b'), at.failed]).toEqual([['x', 'sent x after 0'], []])
  })

  test.each(['in place', 'after a move'])(
    '[interrupted-call-keeps-number]: if its last call timed out, its repeat finds the result of that: %s',
    async (where) => {
      const { at, other, host, target, gateway, call, tokens } = await stage()
      at.onFrame = ({ from, to }) => from !== target || to !== host
      expect(await call(gateway, KEY, 'order', 'x', 500)).toBe(THREW)
      at.onFrame = () => true
      if (where === 'after a move') await at.move('a', gateway)
      await call(other, { idempotencyKey: 'raises the low-water mark' }, 'sendThenCall', 'y')
      await at.mesh.clock.run(1000)
      expect(await tokens('a')).toEqual([])
      expect(await call(other, KEY, 'order', 'x', 500)).toBe('2')
      expect(await tokens('b')).toEqual(['x after 1', 'y', 'sent y after 0'])
    },
  )

  test('[interrupted-call-keeps-number]: if it was interrupted and never repeated, it holds the low-water mark for a day', async () => {
    const { at, other, target, call, leap } = await stage()
    at.onFrame = ({ from }) => from !== target
    await call(other, KEY, 'order', 'x', 500)
    const behind: boolean[] = []
    at.onFrame = (sent) => {
      if (isNested(sent) && sent.frame.kind === 'call')
        behind.push(sent.frame.lowWaterMarks.all < sent.frame.id.n)
      return true
    }
    await call(other, { idempotencyKey: 'y' }, 'order', 'y')
    await leap(DAY_MS + 10 * MINUTE_MS)
    await call(other, {}, 'put', 'a change')
    await call(other, { idempotencyKey: 'z' }, 'order', 'z')
    expect([behind[0], behind.at(-1)]).toEqual([true, false])
  })

  test('[interrupted-call-keeps-number]: if it throws at the next host with nobody to hear it, its repeat makes no new calls', async () => {
    const { at, other, host, begin, call, hold, hooks, reached, tokens, steps } = await stage()
    hold('called')
    void begin(host, KEY, 'order', 'x')
    await reached('called')
    hooks.at = (step) => {
      if (step === 'called') throw new Error('no')
    }
    at.mesh.kill(host)
    await at.mesh.until('it has run again', () => steps.lastIndexOf('called') > steps.indexOf('called'))
    expect(await call(other, KEY, 'order', 'x')).toBe(THREW)
    expect(await tokens('b')).toEqual(['x after 1'])
  })

  test.each(['has aborted', 'has timed out', 'is dead'])(
    '[interrupted-call-keeps-number]: if it throws when its caller %s, its repeat makes no new calls',
    async (how) => {
      const { at, other, gateway, begin, call, hooks, reached, tokens } = await stage()
      const { promise, reject } = Promise.withResolvers<void>()
      hooks.at = (step) => (step === 'called' ? promise : undefined)
      const abort = new AbortController()
      const timeoutMs = how === 'has timed out' ? 500 : MINUTE_MS
      void begin(gateway, { ...KEY, signal: abort.signal, timeoutMs }, 'order', 'x')
      await reached('called')
      if (how === 'has aborted') abort.abort()
      if (how === 'is dead') at.mesh.kill(gateway)
      await at.mesh.clock.run(5000)
      reject(new Error('no'))
      await at.mesh.clock.run(200)
      expect([await call(other, KEY, 'order', 'x'), await tokens('b')]).toEqual([THREW, ['x after 1']])
    },
  )

  test('[changed-call-keeps-key]: if it throws, its own retry and a repeat get the error at the next host', async () => {
    const { at, other, host, gateway, begin, call, end, throwOnce, tokens } = await stage()
    throwOnce('called')
    let isAnswered = false
    at.onFrame = ({ from, to }) => {
      isAnswered ||= from === host && to === gateway
      return !isAnswered
    }
    const first = begin(gateway, KEY, 'order', 'x')
    await at.mesh.until('its answer is lost', () => isAnswered)
    at.mesh.kill(host)
    at.onFrame = () => true
    expect([await end(first), await tokens('b')]).toEqual([THREW, ['x after 1']])
    expect([await call(other, KEY, 'order', 'x'), await tokens('b')]).toEqual([THREW, ['x after 1']])
  })

  test('runs in a worker as anywhere else', async () => {
    const { at, other, host, begin, call, hold, reached, tokens } = await stage({ isolation: SIM_ISOLATION })
    hold('called')
    void begin(host, KEY, 'order', 'x')
    await reached('called')
    at.mesh.kill(host)
    expect(await call(other, KEY, 'order', 'x')).toBe('2')
    for (const _ of 'xx') await call(other, {}, 'putThere', 'y', 'inner')
    expect(await tokens('b')).toEqual(['x after 1', 'y'])
  })
})

describe('a key', () => {
  test('is refused for other arguments and other methods, also while its call runs', async () => {
    const { other, gateway, begin, call, end, hold, reached, tokens } = await stage()
    const misuses = async () => [
      await call(other, KEY, 'put', 'y'),
      await call(other, KEY, 'has', 'x'),
      await call(other, KEY, 'all'),
    ]
    const goOn = hold('put x')
    const first = begin(gateway, KEY, 'put', 'x')
    await reached('put x')
    expect(await misuses()).toEqual(Array(3).fill('KEY_REUSED'))
    goOn()
    await end(first)
    expect(await misuses()).toEqual(Array(3).fill('KEY_REUSED'))
    expect(await tokens('a')).toEqual(['x'])
  })

  test('[keyed-write-once]: of two calls that wait with it for other arguments, one is refused', async () => {
    const { at, other, gateway, begin, end, hold, reached } = await stage()
    const goOn = hold('put first')
    void begin(other, {}, 'put', 'first')
    await reached('put first')
    const both = [begin(other, KEY, 'put', 'x'), begin(gateway, KEY, 'put', 'y')]
    await at.mesh.clock.run(200)
    goOn()
    expect([await end(both[0]!), await end(both[1]!)].sort()).toEqual(['3', 'KEY_REUSED'])
  })

  test.each(['returns', 'throws', 'is aborted', 'times out'])(
    '[repeats-share-answer]: a repeat joins a running call that %s',
    async (how) => {
      const { at, other, gateway, begin, end, hooks, reached, steps } = await stage()
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      hooks.at = () => promise
      const abort = new AbortController()
      const timeoutMs = how === 'times out' ? 500 : 5000
      void begin(gateway, { ...KEY, signal: abort.signal, timeoutMs }, 'put', 'x')
      await reached('put x')
      const repeat = begin(other, KEY, 'put', 'x')
      await at.mesh.clock.run(200)
      if (how === 'is aborted') abort.abort()
      await at.mesh.clock.run(1000)
      if (how === 'throws') reject(new Error('no'))
      else resolve()
      expect([await end(repeat), steps]).toEqual([how === 'throws' ? THREW : '2', ['put x']])
    },
  )

  test('[throw-frees-key]: is free again after its call threw, but a late copy of that call does not run', async () => {
    const { at, other, host, gateway, call, throwOnce, tokens } = await stage()
    throwOnce('put x')
    const frames: SentFrame[] = []
    at.onFrame = (sent) => frames.push(sent) > 0
    expect(await call(gateway, KEY, 'put', 'x')).toBe(THREW)
    at.repeat(frames[0]!, host)
    await at.mesh.clock.run(200)
    expect([await call(other, KEY, 'put', 'y'), await tokens('a')]).toEqual(['2', ['y']])
  })

  test('[keyed-write-once]: keeps the result of a call that changed nothing', async () => {
    const { at, other, host, gateway, call } = await stage()
    expect(await call(gateway, KEY, 'has', 'x')).toBe('false')
    await call(other, {}, 'put', 'x')
    at.mesh.kill(host)
    expect(await call(other, KEY, 'has', 'x')).toBe('false')
  })

  test('[keyed-read-stores-nothing]: of a read leaves nothing, so a repeat reads again', async () => {
    const { at, other, gateway, call } = await stage()
    expect(await call(gateway, KEY, 'look', 'x')).toBe('1')
    await at.call(other, 'b', 'add', 'x')
    expect(await call(other, KEY, 'look', 'x')).toBe('2')
    expect(await call(other, KEY, 'put', 'y')).toBe('2')
  })

  test('works for a call from inside a method, and belongs to one actor', async () => {
    const { other, gateway, call, tokens } = await stage()
    for (const from of [gateway, other]) expect(await call(from, {}, 'putThere', 'x', 'k')).toBe('2')
    expect(await call(other, {}, 'putThere', 'y', 'k')).toBe(THREW)
    expect([await call(other, KEY, 'put', 'y'), await tokens('b')]).toEqual(['2', ['x']])
  })

  test('gives its call a callId that is the same through every peer, and differs between keys and actors', async () => {
    const { other, gateway, call, callIds, throwOnce } = await stage()
    throwOnce('put x')
    for (const from of [gateway, other]) await call(from, KEY, 'put', 'x')
    await call(other, { idempotencyKey: 'another' }, 'put', 'x')
    await call(other, {}, 'putThere', 'x', 'k')
    for (const n of [1, 2]) await call(other, inSession(n), 'put', 'x')
    expect(callIds.map((id) => callIds.indexOf(id))).toEqual([0, 0, 2, 3, 4, 5])
  })

  test('[key-commits-with-change]: stays through snapshots, passivation, a move, a failover and a restore', async () => {
    const { at, other, target, gateway, call, steps } = await stage({}, 2000)
    const ref = at.runtimes.get(other)!.ref('Ledger', 'a')
    await call(gateway, KEY, 'put', 'x')
    await call(gateway, inSession(1), 'put', 'y')
    const [{ record } = { record: 0 }] = (await at.mesh.await(historyOfRef(ref))).records
    for (const happen of [
      () => at.mesh.await(Promise.all(Array.from({ length: 50 }, () => ref.add!('filler')))),
      () => at.mesh.clock.run(5000),
      () => at.move('a', target),
      () => at.mesh.kill(target),
      () => at.mesh.await(restoreOne(at.runtimes.get(other)!.past.backups, 'Ledger', 'a', { record })),
    ]) {
      await happen()
      expect([await call(other, KEY, 'put', 'x'), await call(other, inSession(1), 'put', 'y')]).toEqual([
        '2',
        '3',
      ])
    }
    expect(steps).toHaveLength(2)
  })

  test('[key-commits-with-change]: is lost together with its change under relaxed durability', async () => {
    const { at, other, host, gateway, call, tokens, steps } = await stage({
      durability: { everyMs: MINUTE_MS },
    })
    await call(gateway, KEY, 'put', 'x')
    at.mesh.kill(host)
    expect(await tokens('a')).toEqual([])
    for (const from of [other, gateway]) expect(await call(from, KEY, 'put', 'x')).toBe('2')
    expect([await tokens('a'), steps.length]).toEqual([['x'], 2])
  })

  test.each([
    ['key', KEY, DAY_MS],
    ['session', inSession(1), 15 * MINUTE_MS],
  ])(
    '[key-expires-by-time]: a %s lasts for its time, also at a host whose clock is ahead',
    { tags: 'night' },
    async (_, how, lifeMs) => {
      const { at, other, host, call, leap } = await stage()
      await call(other, how, 'put', 'x')
      await at.move('a', other)
      await leap(
        3 * MINUTE_MS,
        at.live.filter(({ id }) => id !== host),
      )
      await leap(lifeMs - MINUTE_MS)
      expect(await call(other, how, 'put', 'x')).toBe('2')
      await leap(5 * MINUTE_MS)
      expect(await call(other, how, 'put', 'x')).toBe('3')
    },
  )

  test('[owner-gets-a-share]: an owner without room is refused until its entries expire, and nobody else is', async () => {
    const { at, other, call, leap } = await stage()
    const rude = { ...KEY, keyOwner: 'rude' }
    const first = { ...rude, idempotencyKey: 'first' }
    expect(await call(other, first, 'put', 'x')).toBe('2')
    for (const n of [1, 2]) await call(other, { ...inSession(n), keyOwner: 'rude' }, 'large')
    await at.move('a', other)
    expect(await call(other, rude, 'put', 'y')).toBe('TOO_MANY_KEYS')
    expect(await call(other, first, 'put', 'x')).toBe('2')
    expect(await call(other, { ...first, keyOwner: 'polite' }, 'put', 'y')).toBe('3')
    expect(await call(other, KEY, 'put', 'z')).toBe('4')
    await leap(30 * MINUTE_MS)
    expect(await call(other, rude, 'put', 'w')).toBe('5')
  })

  test('is refused if it is unfit, or where it cannot work', async () => {
    const { at, other, call, end, steps } = await stage()
    const keys = ['', '\ud800', 7, null].map((idempotencyKey) => ({ idempotencyKey }))
    for (const how of keys) expect(await call(other, how as InternalOptions, 'put', 'x')).toBe('BAD_INPUT')
    expect(await call(other, { idempotencyKey: 'k'.repeat(2049) }, 'put', 'x')).toBe('TOO_LARGE')
    const runtime = at.runtimes.get(other)!
    const ref = runtime.ref('Ledger', 'a').with(KEY)
    expect(await end(ref.send.put!('x'))).toBe('BAD_INPUT')
    expect(steps).toEqual([])
  })
})

describe('a session', () => {
  test('[session-confirms-answers]: keeps results and errors until its low-water mark has passed them, and never runs those calls again', async () => {
    const { at, other, host, gateway, call, throwOnce, tokens } = await stage()
    throwOnce('put y')
    const both = async (from: PeerId) => [
      await call(from, inSession(1), 'put', 'x'),
      await call(from, inSession(2), 'put', 'y'),
    ]
    expect(await both(gateway)).toEqual(['2', THREW])
    at.mesh.kill(host)
    expect(await both(other)).toEqual(['2', THREW])
    expect(await call(other, inSession(2), 'put', 'z')).toBe('KEY_REUSED')
    await call(other, inSession(3, 2), 'put', 'z')
    expect([await both(gateway), await tokens('a')]).toEqual([
      ['CALL_EXPIRED', THREW],
      ['x', 'z'],
    ])
  })

  test.each(['nobody', 'the first peer', 'the first peer and the host'])(
    'keeps the order of its calls when they are resent through another peer, and %s dies',
    async (who) => {
      const { at, other, host, gateway, begin, hold, reached, tokens } = await stage()
      const all = Array.from({ length: 12 }, (_, n) => `t${n}`)
      const send = (from: PeerId, some: readonly string[]) =>
        some.map((token, n) => begin(from, { ...inSession(n + 1), timeoutMs: MINUTE_MS }, 'put', token))
      const goOn = hold('put t2')
      send(gateway, all.slice(0, 8))
      await reached('put t2')
      if (who !== 'nobody') at.mesh.kill(gateway)
      if (who.endsWith('host')) at.mesh.kill(host)
      const resent = Promise.all(send(other, all))
      if (who !== 'nobody') await at.mesh.start(gateway)
      await at.mesh.clock.run(200)
      goOn()
      expect(await at.mesh.await(resent)).toEqual(all.map((_, n) => n + 2))
      expect(await tokens('a')).toEqual(all)
    },
  )
})

describe('[keyed-call-survives-fencing]: a keyed call whose peer is cut off and replaced', () => {
  /** The cut begins while the method runs. */
  async function cutOff(caller: 'gateway' | 'host' | 'other', how: InternalOptions, method = 'order') {
    const made = await stage()
    const { at, begin, hold, reached } = made
    const from = made[caller]
    const step = method === 'order' ? 'put x after 1' : 'look x'
    const resume = hold(step)
    const called = begin(from, how, method, 'x')
    await reached(step)
    const mend = cutPairs(at.mesh.network, around(from, at.ids))
    resume()
    await at.recovered(at.boot(from))
    return { ...made, called, mend }
  }

  test.each([
    ['gateway', KEY],
    ['gateway', inSession(1)],
    ['host', KEY],
    ['other', inSession(1)],
  ] as const)('gets its result, and takes effect once: from the %s, with %j', async (caller, how) => {
    const { called, mend, end, tokens } = await cutOff(caller, how)
    mend()
    expect(await end(called)).toBe('2')
    expect([await tokens('a'), await tokens('b')]).toEqual([['x'], ['x after 1']])
  })

  test.each(['gateway', 'host'] as const)(
    'also if it is a read that calls others: from the %s',
    async (caller) => {
      const { called, mend, end } = await cutOff(caller, inSession(1), 'look')
      mend()
      expect(await end(called)).toBe('1')
    },
  )

  test('leaves the repeat to its caller after minutes, because its actor will forget it', {
    tags: 'night',
  }, async () => {
    const { at, called, mend, end } = await cutOff('gateway', { ...inSession(1), timeoutMs: DAY_MS })
    await at.mesh.clock.run(5 * MINUTE_MS)
    mend()
    expect(await end(called)).toBe('MESH_UNAVAILABLE')
  })
})
