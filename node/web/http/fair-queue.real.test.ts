import { TokenBucket } from 'limiter'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { CLIENT_BYTES } from '../../limits/memory-budget.ts'
import { Accounts, accountOf } from './accounts.ts'
import { StrangersLane } from './credentials.ts'
import { FairQueue, FairQueueLane } from './fair-queue.ts'
import { settingsOf } from './options.ts'
import { served } from './test-support/served.ts'

const range = (length: number) => Array.from({ length }, (_, n) => n)

describe('the fair queue', () => {
  /** How much later than its timers the clock is. */
  let lateMs = 0
  let idleMs = 0
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout', 'setImmediate'] })
    const now = vi.spyOn(performance, 'now').mockImplementation(() => Date.now() + lateMs)
    const timing = vi.spyOn(performance, 'nodeTiming', 'get')
    timing.mockImplementation(() => ({ idleTime: idleMs }) as typeof performance.nodeTiming)
    return () => {
      now.mockRestore()
      timing.mockRestore()
      vi.useRealTimers()
    }
  })

  /** Lets the timers advance. Each 20 ms of them take `blockedMs` longer, and the loop is idle for `idleEachMs` of that. */
  async function pass(ms: number, blockedMs = 0, idleEachMs = blockedMs > 0 ? 0 : 20) {
    for (let left = ms; left > 0; left -= 20) {
      lateMs += blockedMs
      idleMs += idleEachMs
      await vi.advanceTimersByTimeAsync(20)
    }
  }

  function start() {
    const queue = new FairQueue(true)
    const begun: string[] = []
    /** A user who has used so many seconds of the budget. */
    const user = (name: string, usedSeconds: number, parent?: FairQueueLane) => {
      const lane = new FairQueueLane(queue, 100, parent)
      lane.add(usedSeconds)
      return (requests = 1, timeoutMs = 60_000) =>
        Promise.all(range(requests).map(async () => (await lane.turn(timeoutMs)) && begun.push(name) > 0))
    }
    const count = (name: string) => begun.filter((each) => each === name).length
    return { queue, begun, user, count }
  }

  it('[least-used-goes-first], however many have come before', async () => {
    const { begun, user } = start()
    for (const n of range(1000)) void user('eve', 10 + n)()
    void user('bob', 2)()
    void user('ada', 1)()
    await pass(20)
    expect(begun).toHaveLength(1002)
    expect(begun.slice(255, 259)).toEqual(['eve', 'ada', 'bob', 'eve'])
  })

  it('strangers get every fourth start, whatever the users have used', async () => {
    const { queue, begun, user } = start()
    const strangers = new StrangersLane(queue, 100)
    void user('stranger', 0, strangers)(1000)
    void user('ada', 0)(30)
    void user('eve', 60)(30)
    await pass(20)
    const next = begun.slice(256, 256 + 80)
    expect(next.filter((name) => name === 'stranger')).toHaveLength(20)
    expect(next.lastIndexOf('ada')).toBeLessThan(next.indexOf('eve'))
  })

  it('the members of a group take turns', async () => {
    const { queue, begun, user } = start()
    const firm = new FairQueueLane(queue, 400)
    void user('eve', 0, firm)(1000)
    void user('ada', 0, firm)()
    await pass(20)
    expect(begun.indexOf('ada')).toBe(257)
  })

  it('[lateness-admits-less]: a heavy user pauses for a light one, until the event loop is prompt again', async () => {
    const { queue, user, count } = start()
    const [ada, eve] = [user('ada', 0.01), user('eve', 4)]
    await ada()
    await pass(500, 40)
    expect(queue.pressure).toBe(1)
    void eve(100)
    void ada(5)
    await pass(20, 40)
    expect(count('ada')).toBe(6)
    await pass(1000, 40)
    expect(count('eve')).toBeLessThan(13) // in three seconds
    await pass(2500)
    expect([queue.pressure, count('eve')]).toEqual([0, 100])
  })

  it('[lateness-admits-less]: a lone user does not pause, and begins only a few requests in each iteration', async () => {
    const { user, count } = start()
    const eve = user('eve', 20)
    await eve()
    await pass(500, 40)
    void eve(100)
    for (const _ of range(5)) await null
    expect(count('eve')).toBe(1 + 8)
    await pass(20, 40)
    expect(count('eve')).toBe(101)
  })

  it('a request that gets no turn in time gives up, and the next one takes its place', async () => {
    const { user } = start()
    const [ada, eve] = [user('ada', 0), user('eve', 20)]
    await ada()
    await pass(500, 40)
    const turns = Promise.all([eve(3, 50), eve()])
    await pass(2000, 40)
    expect(await turns).toEqual([[true, false, false], [true]])
  })

  /** The budgets of a gateway whose loop has been late for seconds. Bob has asked once, and has his answer. */
  async function late(idleEachMs: number) {
    const settings = settingsOf({ user: () => undefined, actors: () => ({}) })
    const accounts = new Accounts({ [CLIENT_BYTES]: 2 ** 30 }, settings)
    const budgetOf = (user: string, group?: string) => accounts.admit(accountOf(user, group))
    const bob = budgetOf('bob')
    await bob.fairTurn()
    bob.reserve(0)()
    const goOn = (ms: number) => pass(ms / 3, 40, idleEachMs)
    await goOn(1800)
    expect(accounts.queue.pressure).toBe(1)
    /** How many of 20 calls of a user who has used much begin within 60 ms. */
    const promptCalls = async (user: string, group?: string) => {
      const budget = budgetOf(user, group)
      budget.bytes.pay(8 * 2 ** 20)
      let begun = 0
      for (const _ of range(20))
        budget.fairTurn().then(
          () => begun++,
          () => {},
        )
      await goOn(60)
      return begun
    }
    return { bob, budgetOf, goOn, promptCalls }
  }

  it('[pauses-serve-somebody]: in a late loop with idle time, a heavy user pauses only while an answer is overdue', async () => {
    const { bob, goOn, promptCalls } = await late(20)
    const answered = bob.reserve(0)
    expect(await promptCalls('ada')).toBe(20)
    await goOn(600)
    expect(await promptCalls('eve')).toBe(1)
    answered()
    await goOn(60)
    expect(await promptCalls('kim')).toBe(20)
  })

  it('[pauses-serve-somebody]: nobody pauses for a method that takes long by itself, or for an answer of their own', async () => {
    const { bob, budgetOf, goOn, promptCalls } = await late(20)
    bob.reserve(0)
    await goOn(2100)
    expect(await promptCalls('ada')).toBe(20)
    budgetOf('eve', 'firm').reserve(0)
    await goOn(600)
    expect(await promptCalls('eve', 'firm')).toBe(20)
  })

  it('[pauses-serve-somebody]: in a saturated loop, heavy users pause for one who only sends messages', async () => {
    const { budgetOf, goOn, promptCalls } = await late(0)
    for (const _ of range(12)) {
      budgetOf('player').messageTurn(() => true)
      await goOn(960)
    }
    expect(await promptCalls('eve')).toBe(1)
  })

  it('[pauses-leave-a-share]: three calls a second never queue up, whatever they cost and whoever waits', async () => {
    const { bob, budgetOf, goOn } = await late(0)
    const ada = budgetOf('ada')
    let begun = 0
    for (const n of range(90)) {
      if (n % 15 === 0) void bob.fairTurn()
      ada.callMs.pay(8)
      void ada.fairTurn().then(() => begun++)
      await goOn(300)
      expect(begun).toBe(n + 1)
    }
  })

  it.each([
    ['has idle time', 20, 1, 10],
    ['is saturated', 0, 8, 80],
  ])('messages and watches cost more only if that helps: the loop %s', async (_, idleEachMs, times, ms) => {
    const ada = (await late(idleEachMs)).budgetOf('ada')
    const requests = vi.spyOn(ada.requests, 'pay')
    const watchMs = vi.spyOn(ada.watchMs, 'pay')
    ada.messageTurn(() => true)
    ada.payForWatch(10, false)
    expect(requests).toHaveBeenCalledWith(0.1 * times)
    expect(watchMs).toHaveBeenCalledWith(ms)
  })

  it('[messages-wait-for-rates]: 100 a second pass at once in a saturated loop, also beside calls that wait', async () => {
    const { bob, budgetOf, goOn } = await late(0)
    const ada = budgetOf('ada', 'players')
    for (const budget of [ada, budgetOf('eve', 'players')])
      for (const _ of range(100)) budget.inTurn('answer', () => budget.reserve(2 ** 22)).catch(() => {})
    for (const n of range(500)) {
      if (n % 50 === 0) void bob.fairTurn()
      for (const _ of range(6)) expect(ada.messageTurn(() => true)).toBeUndefined()
      await goOn(60)
    }
  })

  it('an idle gateway keeps no timer', async () => {
    const { user } = start()
    await user('ada', 0)()
    await pass(11_000)
    expect(vi.getTimerCount()).toBe(0)
  })
})

describe('before `user` has run', () => {
  async function start(options: Parameters<typeof served>[0] = {}) {
    const asked: string[] = []
    let answers: Promise<void> | undefined
    const all = await served({
      async login(token) {
        asked.push(token)
        await answers
        return token.startsWith('wrong') ? undefined : { id: token.split('.')[0]! }
      },
      ...options,
    })
    const status = async (token: string) => {
      const request = all.request('Room/lobby/view', undefined, { authorization: `Bearer ${token}` })
      return (await all.gateway.fetch(request)).status
    }
    /** Keeps `user` from answering until the result is called. */
    const stall = () => {
      const { promise, resolve } = Promise.withResolvers<void>()
      answers = promise
      return resolve
    }
    return { ...all, asked, status, stall }
  }

  it('[known-credentials-pay-first]: a user beyond the budget causes no further runs, on any transport', async () => {
    // On a slow machine, the budget would refill while the socket opens.
    using _ = vi.spyOn(TokenBucket.prototype, 'drip').mockReturnValue(false)
    const { asked, status, signIn, gateway, request } = await start({ budget: { requestsPerSecond: 1 } })
    await status('ada')
    const statuses = await Promise.all(range(50).map(() => status('ada')))
    expect(new Set(statuses)).toEqual(new Set([200, 429]))
    expect((await signIn()).first).toMatchObject({ kind: 'closing', body: { status: 429 } })
    const events = request('Room/lobby/view', undefined, { accept: 'text/event-stream' })
    expect((await gateway.fetch(events)).status).toBe(429)
    expect(asked.length).toBeLessThan(10)
    expect(await status('bob')).toBe(200)
  })

  it('[known-credentials-pay-first] grants nothing, and follows what `user` says', async () => {
    let id: string | undefined = 'eve'
    const { status } = await start({
      login: () => (id ? { id } : undefined),
      budget: { requestsPerSecond: 1 },
    })
    expect(await status('same')).toBe(200)
    id = undefined
    expect(await status('same')).toBe(401)
    // This app reads another header, so the token says nothing about the budget.
    for (id of ['eve', 'ada']) expect(await status('same')).toBe(200)
    id = 'eve'
    expect(await Promise.all(range(10).map(() => status('same')))).toContain(429)
    id = 'bob'
    expect(await status('same')).toBe(200)
  })

  it('[strangers-take-turns]: a newcomer overtakes a flood with one token', async () => {
    const { asked, status } = await start()
    const flood = Promise.all(range(1000).map(() => status('wrong')))
    expect(await status('ada')).toBe(200)
    expect(asked.indexOf('ada')).toBeLessThan(260)
    await flood
  })

  it('[strangers-take-turns]: a known user overtakes a flood of new tokens, which cannot make the gateway forget her', async () => {
    const { asked, status } = await start()
    await status('ada')
    for (const _ of range(2)) {
      asked.length = 0
      const flood = Promise.all(range(1000).map((n) => status(`wrong ${n}`)))
      expect(await status('ada')).toBe(200)
      expect(asked.indexOf('ada')).toBeLessThanOrEqual(512) // She is in the second iteration.
      await flood
      for (const n of range(40)) await status(`eve.${n}`)
    }
  })

  it('[strangers-take-turns]: only the first request of a newcomer waits for a flood of new tokens', async () => {
    const { asked, status } = await start()
    const flood = (from: number) => range(800).map((n) => status(`wrong ${from + n}`))
    const [before, ofAda, after] = [flood(0), range(5).map(() => status('ada')), flood(800)]
    expect(await Promise.all(ofAda)).toEqual([200, 200, 200, 200, 200])
    expect(asked.lastIndexOf('ada')).toBeLessThan(1400)
    await Promise.all([...before, ...after])
  })

  it.each([
    ['one token', () => 'wrong', 32, 200],
    ['new tokens', (n: number) => `wrong ${n}`, 48, 429],
  ])(
    'a flood with %s fills only a part of the memory, and keeps no known user out',
    async (_, token, runs, ofNewcomer) => {
      const { asked, status, stall, signIn } = await start({ clientBytes: 4 * 2 ** 20 })
      await status('ada')
      const answer = stall()
      const flood = Promise.all(range(90).map((n) => status(token(n))))
      const others = Promise.all([status('ada'), status('bob'), signIn()])
      await expect.poll(() => asked.filter((each) => each === 'ada')).toHaveLength(3)
      expect(asked.filter((each) => each.startsWith('wrong'))).toHaveLength(runs)
      answer()
      expect(await others).toMatchObject([200, ofNewcomer, { first: { kind: 'welcome' } }])
      await flood
    },
  )
})
