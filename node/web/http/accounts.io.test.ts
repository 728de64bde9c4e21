// The tree of budgets: the peer's memory, its gateways, their groups and their users.

import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { CLIENT_BYTES } from '../../limits/memory-budget.ts'
import { Accounts, accountOf } from './accounts.ts'
import { type GatewayOptions, settingsOf } from './options.ts'
import { Seats } from './seats.ts'
import { served } from './test-support/served.ts'

const MIB = 2 ** 20
const range = (length: number) => Array.from({ length }, (_, n) => n)

function gatewayOn(node = { [CLIENT_BYTES]: 64 * MIB }, options: Partial<GatewayOptions> = {}) {
  const settings = settingsOf({ user: () => undefined, actors: () => ({}), ...options })
  const accounts = new Accounts(node, settings)
  const seats = new Seats(settings, accounts)
  const evicted: string[] = []
  /** Whether the user gets a seat. */
  const enter = (user: string, group?: string, kind: 'connection' | 'request' = 'connection'): boolean => {
    const seat = seats.take(undefined)
    seat.end = () => void evicted.push(user)
    vi.advanceTimersByTime(10) // so that no rate refuses
    try {
      return seats.assign(seat, accountOf(user, group), kind) !== undefined
    } catch {
      seats.free(seat)
      return false
    }
  }
  const budgetOf = (user: string, group?: string) => accounts.admit(accountOf(user, group))
  return { accounts, seats, enter, evicted, budgetOf }
}

describe('budgets', () => {
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
    return () => vi.useRealTimers()
  })

  it.each([{}, { maxConnections: 100 }])('[largest-gives-way], with the limits %j', (limits) => {
    const { enter, evicted } = gatewayOn(undefined, { limits })
    for (const n of range(2000)) enter(`eve ${n % 10}`)
    expect([enter('eve 0'), evicted]).toEqual([false, []])
    expect([enter('ada'), enter('ada')]).toEqual([true, true])
    expect(evicted).toEqual([expect.stringContaining('eve'), expect.stringContaining('eve')])
  })

  it('[calls-keep-headroom]: equal users do not push each other out, and all can call', () => {
    const { enter, evicted } = gatewayOn()
    expect(range(2000).filter((n) => enter(`${n}`))).toHaveLength(717)
    for (const n of range(2000)) enter(`${n % 10}`, undefined, 'request')
    expect(enter('ada', undefined, 'request')).toBe(true)
    expect(evicted.filter((user) => Number(user) >= 10)).toEqual([])
  })

  it('a group fills only its part, and gives way as a whole', () => {
    const { enter, evicted } = gatewayOn()
    expect(range(2000).filter((n) => enter(`visitor ${n}`, 'visitors'))).toHaveLength(359)
    expect(range(600).every((n) => enter(`${n}`))).toBe(true)
    expect(evicted).toEqual(range(242).map((n) => `visitor ${n}`))
  })

  it('the gateways of a node share its memory', () => {
    const node = { [CLIENT_BYTES]: 64 * MIB }
    const [first, second] = [gatewayOn(node), gatewayOn(node)]
    for (const n of range(1000)) first.enter(`${n}`)
    expect([second.enter('ada'), first.evicted]).toEqual([true, ['0']])
  })

  it('[strangers-make-room], also if the memory is too small for `maxStrangers`', () => {
    const { seats } = gatewayOn(undefined, { limits: { maxStrangers: 5000 } })
    const end = vi.fn()
    for (const _ of range(2000)) seats.awaitHello(Object.assign(seats.take('10.0.0.1'), { end }))
    expect(end).toHaveBeenCalledTimes(2000 - 512)
  })

  it('new members bring a group no new rates, and one member cannot use them up', () => {
    const { budgetOf } = gatewayOn(undefined, { groupBudgets: { large: { callMsPerSecond: 1000 } } })
    for (const group of ['visitors', 'large'])
      for (const n of range(21)) budgetOf(`${n}`, group).callMs.pay(100)
    expect(() => budgetOf('new', 'visitors')).toThrow('Your group has used up its budget of callMsPerSecond')
    budgetOf('eve', 'firm').callMs.pay(60_000)
    for (const group of [undefined, 'large', 'firm']) budgetOf('ada', group)
  })

  it('the members of a group take turns, and begin only some calls before the first is paid', async () => {
    const { budgetOf } = gatewayOn()
    const begun: string[] = []
    for (const user of [...range(32).map(String), 'eve', 'eve', 'eve', 'ada']) {
      const budget = budgetOf(user, 'visitors')
      void budget.inTurn('answer', () => begun.push(user) && budget.reserve(MIB / 4))
    }
    await vi.advanceTimersByTimeAsync(100)
    expect(begun).toHaveLength(32)
    await vi.advanceTimersByTimeAsync(300)
    expect(begun.slice(32)).toEqual(['eve', 'ada', 'eve', 'eve'])
  })

  it('large answers of all users wait for the memory of the peer, and small ones do not', () => {
    const { budgetOf } = gatewayOn()
    const begun: number[] = []
    for (const [n, bytes] of [8 * MIB, 8 * MIB, 8 * MIB, 1000].entries()) {
      const budget = budgetOf(`${n}`)
      void budget.inTurn('answer', () => begun.push(n) && budget.reserve(bytes), { answerBytes: bytes })
    }
    expect(begun).toEqual([0, 1, 3])
  })

  it.each([undefined, 'firm'])(
    'a large answer gets its turn during a flood of them, in the group %s',
    async (group) => {
      const { budgetOf } = gatewayOn()
      const begun: string[] = []
      for (const user of [...range(200).map((n) => `eve ${n % 2}`), 'ada']) {
        const budget = budgetOf(user, user === 'ada' ? group : undefined)
        const begin = () => begun.push(user) && setTimeout(budget.reserve(8 * MIB), 7)
        void budget.inTurn('answer', begin, { answerBytes: 8 * MIB })
      }
      await vi.advanceTimersByTimeAsync(1000)
      expect(begun).toHaveLength(201)
      expect(begun.indexOf('ada')).toBeLessThan(5)
    },
  )
})

it('visitors share their group over all transports, and the app does not see the field', async () => {
  const allow = vi.fn((_user: object) => true)
  const { gateway, request, signIn } = await served({
    allow,
    login: (id) => (id === 'ada' ? { id } : { id, budgetGroup: 'visitors' }),
    groupBudgets: { default: { newActorsPerMinute: 1 } },
  })
  const say = (user: string) => request(`Room/${user}/say`, '["hi"]', { authorization: `Bearer ${user}` })
  expect((await gateway.fetch(say('a'))).status).toBe(200)
  expect(allow.mock.lastCall![0]).toStrictEqual({ id: 'a' })
  expect([(await gateway.fetch(say('b'))).status, (await fetch(say('c'))).status]).toEqual([429, 429])
  const socket = await signIn('d')
  socket.call(0, 'say', 'hi')
  expect(await socket.next()).toMatchObject({ body: { status: 429 } })
  expect((await fetch(say('ada'))).status).toBe(200)
})

describe('with visitors who have no group', () => {
  it('a watch can grow while their connections fill the memory', async () => {
    const { gateway, request, signIn, lobby } = await served({ clientBytes: 8 * MIB })
    const ada = await signIn()
    vi.useFakeTimers({
      toFake: ['setTimeout', 'clearTimeout'],
      shouldAdvanceTime: true,
      shouldClearNativeTimers: true,
    })
    onTestFinished(() => void vi.useRealTimers())
    ada.watch(1, 'view')
    await ada.next()
    for (let n = 0; (await signIn(`visitor ${n}`)).first.kind === 'welcome'; n++);
    for (const text of ['one', 'two']) {
      await lobby.say({ id: 'bob' }, text)
      expect(await ada.next()).toMatchObject({ kind: 'patch' })
      await vi.advanceTimersByTimeAsync(1000) // The value is weighed again.
    }
    expect((await gateway.fetch(request('Room/lobby/view'))).status).toBe(200)
  })

  it('[slow-transfers-give-way]: their unfinished bodies keep nobody from calling', async () => {
    const { gateway, request } = await served({ clientBytes: MIB, limits: { sendTimeoutMs: 600_000 } })
    const statuses = []
    for (const n of range(100)) {
      const isRead = Promise.withResolvers<unknown>()
      const body = new ReadableStream({ pull: isRead.resolve }, { highWaterMark: 0 })
      const answer = gateway.fetch(request('Room/lobby/echo', body, { authorization: `Bearer ${n}` }))
      statuses.push(answer.then(({ status }) => status))
      await Promise.race([answer, isRead.promise])
    }
    expect((await gateway.fetch(request('Room/lobby/say', '["hi"]'))).status).toBe(200)
    expect(await statuses[0]).toBe(429)
  })
})
