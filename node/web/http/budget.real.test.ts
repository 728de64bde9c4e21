import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { Accounts, accountOf } from './accounts.ts'
import type { Budget } from './budget.ts'
import { type GatewayOptions, settingsOf } from './options.ts'
import { STREAM_HEADER } from './protocol.ts'
import { Seats } from './seats.ts'
import { connect, served } from './test-support/served.ts'

const MIB = 2 ** 20
const BOB = { authorization: 'Bearer bob' }
const refusedFor = (limit: string) => ({ status: 429, detail: expect.stringContaining(limit) })
const settingsWith = (options: Partial<GatewayOptions> = {}) =>
  settingsOf({ user: () => undefined, actors: () => ({}), ...options })
const accountsWith = (options?: Partial<GatewayOptions>) => new Accounts({}, settingsWith(options))
const seatsWith = (options?: Partial<GatewayOptions>) =>
  new Seats(settingsWith(options), accountsWith(options))
const ADA = accountOf('ada', undefined)

function fake(...toFake: ('performance' | 'setTimeout' | 'clearTimeout')[]): void {
  vi.useFakeTimers({ toFake })
  onTestFinished(() => void vi.useRealTimers())
}

describe('a budget', () => {
  beforeEach(() => fake('performance', 'setTimeout', 'clearTimeout'))

  it('lets work wait for a small debt, and says how long a large one takes', async () => {
    const budget = accountsWith().admit(ADA)
    const work = vi.fn(() => budget.bytes.pay(12 * MIB))
    const all = Promise.allSettled([1, 2, 3].map(() => budget.inTurn('time', work)))
    expect(work).toHaveBeenCalledTimes(1)
    await vi.advanceTimersByTimeAsync(5000)
    expect(work).toHaveBeenCalledTimes(2)
    expect((await all)[2]).toMatchObject({ reason: { problem: refusedFor('bytesPerSecond') } })
    budget.callMs.pay(500 + 25 * 59.5)
    expect(() => budget.check()).toThrow(
      expect.objectContaining({ problem: expect.objectContaining({ retryAfter: 60 }) }),
    )
  })

  it('refuses no work whose token arrives just as its wait is computed', async () => {
    const budget = accountsWith().admit(ADA)
    vi.spyOn(budget.requests, 'waitMs').mockReturnValueOnce(1)
    const turn = Promise.allSettled([budget.inTurn('request', () => 'done')])
    await vi.advanceTimersByTimeAsync(1)
    expect(await turn).toEqual([{ status: 'fulfilled', value: 'done' }])
  })

  it('charges work only for its own processor time, and does not read that for each small piece', () => {
    const { callMs } = accountsWith().admit(ADA)
    let usedMs = 0
    const cpuUsage = vi
      .spyOn(process, 'cpuUsage')
      .mockImplementation(() => ({ user: 1000 * usedMs, system: 0 }))
    onTestFinished(() => cpuUsage.mockRestore())
    const pay = vi.spyOn(callMs, 'pay')
    const pass = (clockMs: number, processorMs: number): void => {
      vi.advanceTimersByTime(clockMs)
      usedMs += processorMs
    }
    pass(3_600_000, 0) // Any earlier reading is old now.
    for (let n = 0; n < 100; n++) callMs.time(() => {})
    expect(cpuUsage).toHaveBeenCalledTimes(1)
    pass(50, 50) // Others work.
    callMs.time(() => pass(200, 7)) // The process is mostly paused.
    expect(pay).toHaveBeenLastCalledWith(expect.closeTo(7))
  })

  it('[answers-are-reserved]: begins few calls with large answers at a time, but waits for no slow one', async () => {
    const budget = accountsWith().admit(ADA)
    const answers: (() => void)[] = []
    for (let n = 0; n < 5; n++) void budget.inTurn('answer', () => answers.push(budget.reserve(2 * MIB)))
    expect(answers).toHaveLength(2)
    answers[0]!()
    await vi.advanceTimersByTimeAsync(0)
    expect(answers).toHaveLength(3)
    await vi.advanceTimersByTimeAsync(300)
    expect(answers).toHaveLength(5)
  })

  it('[savings-are-paced]: spends saved-up time with pauses, which are short even after a long call', async () => {
    const budget = accountsWith().admit(ADA)
    const work = vi.fn(() => budget.callMs.pay(10))
    for (let n = 0; n < 10; n++) void budget.inTurn('time', work)
    for (let n = 0; n < 10; n++) void budget.paced(work)
    expect(work).toHaveBeenCalledTimes(2)
    await vi.advanceTimersByTimeAsync(600)
    expect(work.mock.calls.length).toBeLessThan(12)
    await vi.advanceTimersByTimeAsync(900)
    expect(work).toHaveBeenCalledTimes(20)
    budget.callMs.pay(300)
    budget.check()
    expect(budget.callMs.pauseMs).toBeLessThanOrEqual(500)
  })

  it('keeps its debt while thousands of other users come and go', () => {
    const seats = seatsWith()
    const visit = (user: string): Budget => {
      const seat = seats.take(undefined)
      const budget = seats.assign(seat, accountOf(user, undefined), 'request')
      seats.free(seat)
      return budget
    }
    visit('ada').bytes.pay(100 * MIB)
    const unused = visit('bob')
    vi.advanceTimersByTime(1000)
    for (let n = 0; n < 2000; n++) visit(`${n}`)
    expect(() => visit('ada')).toThrow('bytesPerSecond')
    expect(visit('bob')).not.toBe(unused)
  })
})

describe('a user', () => {
  async function start(budget: NonNullable<GatewayOptions['budget']>) {
    const all = await served({ budget, allow: () => true })
    fake('performance') // so that no bucket refills
    const ask = (...parts: Parameters<typeof all.request>) => all.gateway.fetch(all.request(...parts))
    return { ...all, ask, json: async (...parts: Parameters<typeof ask>) => (await ask(...parts)).json() }
  }

  it('has one rate for sockets and requests, refused ones included', async () => {
    const { signIn, ask } = await start({ requestsPerSecond: 1 })
    for (const ada of [await signIn(), await signIn()]) {
      ada.call(0, 'unlisted')
      await ada.next()
    }
    expect((await ask('Room/lobby/view')).status).toBe(200)
    const { status, headers } = await ask('Room/lobby/view')
    expect([status, headers.get('retry-after')]).toEqual([429, '1'])
    expect((await signIn()).first).toMatchObject({ kind: 'closing', body: { status: 429, retryAfter: 1 } })
    expect((await ask('Room/lobby/view', undefined, BOB)).status).toBe(200)
  })

  it('creates only so many actors, and still reaches those that exist', async () => {
    const { json, mesh } = await start({ newActorsPerMinute: 2 })
    const say = (name: string, headers = {}) => json(`Room/${name}/say`, '["hi"]', headers)
    await mesh.node.createActor('Room', 'old')
    expect([await say('a'), await say('a'), await say('b'), await say('old')]).toEqual([1, 2, 1, 1])
    expect(await say('c')).toMatchObject({ ...refusedFor('newActors'), executed: 'no', retryAfter: 30 })
    expect(await say('c', BOB)).toBe(1)
  })

  it('is refused while a large answer is unread', async () => {
    const { ask, json } = await start({ heldBytes: MIB })
    const unread = await ask(`Room/lobby/banner?args=[${MIB}]`)
    expect(await json('Room/lobby/view')).toMatchObject(refusedFor('heldBytes'))
    expect(await unread.json()).toHaveLength(MIB)
    expect(await json('Room/lobby/view')).toEqual([])
  })

  it('leaves little in a socket that it does not read, and nothing after its end', async () => {
    const { signIn, server, ask } = await start({
      heldBytes: MIB,
      bytesPerSecond: 1e12,
      requestsPerSecond: 1e6,
    })
    const [[raw], ada] = await Promise.all([once(server, 'connection'), signIn()])
    const status = async () => (await ask('Room/lobby/view')).status
    raw.cork()
    for (let n = 0; n < 64; n++) ada.call(n, 'banner', MIB)
    await expect.poll(status, { timeout: 20_000 }).toBe(429)
    expect(raw.writableLength).toBeLessThan(4 * MIB)
    raw.destroy()
    await expect.poll(status, { timeout: 20_000 }).toBe(200)
  })

  it('has only so many watches over all sockets, and can call beside them', async () => {
    const { signIn } = await start({ heldBytes: 400 * 1024 })
    const [ada, again, bob] = [await signIn(), await signIn(), await signIn('bob')]
    const watched = async (client: typeof ada, id: number) => {
      client.watch(id, 'echo', id)
      return (await client.next()).body
    }
    for (const id of [0, 1, 2, 3]) expect(await watched(ada, id)).toBe(id)
    expect(await watched(again, 4)).toMatchObject(refusedFor('heldBytes'))
    expect(await watched(bob, 5)).toBe(5)
    again.call(0, 'echo', 7)
    expect((await again.next()).body).toBe(7)
    ada.send({ kind: 'end', id: 0 })
    expect(await watched(ada, 6)).toBe(6)
  })

  it('[first-run-is-paid]: pays for a watch that it has ended before its value', async () => {
    const { signIn, json } = await start({ bytesPerSecond: 10_000 })
    const ada = await signIn()
    ada.watch(0, 'banner', MIB)
    ada.send({ kind: 'end', id: 0 })
    await expect
      .poll(() => json('Room/lobby/view'), { timeout: 10_000 })
      .toMatchObject(refusedFor('bytesPerSecond'))
  })

  it('gets no more batches forwarded by sending their bodies late', async () => {
    const { gateway, request, mesh } = await served({ budget: { bytesPerSecond: 100_000, heldBytes: MIB } })
    fake('performance', 'setTimeout', 'clearTimeout')
    const headers = { [STREAM_HEADER]: `${mesh.node.peerId},${crypto.randomUUID()},1,0` }
    const bodies = Array.from({ length: 10 }, () => new TransformStream())
    const answers = Promise.all(
      bodies.map(({ readable }) => gateway.fetch(request('stream', readable, headers))),
    )
    for (const { writable } of bodies) {
      await vi.advanceTimersByTimeAsync(1)
      const writer = writable.getWriter()
      await Promise.allSettled([writer.write(new Uint8Array(400_000)), writer.close()])
    }
    await vi.advanceTimersByTimeAsync(6000)
    expect((await answers).filter(({ status }) => status === 429).length).toBeGreaterThan(7)
  })

  it('pays for a body that is refused, and still read', async () => {
    const { request, json } = await start({ bytesPerSecond: 10_000 })
    expect((await fetch(request('Room/lobby/unlisted', new Uint8Array(MIB)))).status).toBe(404)
    await expect.poll(() => json('Room/lobby/unlisted')).toMatchObject(refusedFor('bytesPerSecond'))
  })

  it('loses a socket for half a message beyond the budget, and for a flood of pings', async () => {
    const { signIn } = await start({ heldBytes: 200_000 })
    const [ada, bob] = [await signIn(), await signIn('bob')]
    ada.socket.send('x'.repeat(500_000), { fin: false })
    for (let n = 0; n < 300; n++) bob.socket.ping()
    expect(await ada.next()).toMatchObject({ kind: 'closing', body: refusedFor('heldBytes') })
    expect(await bob.closed).toBe(1006)
  })
})

describe('a stranger', () => {
  it('makes refusals late with large bodies', async () => {
    const { request } = await served()
    const discarded = vi.spyOn(Seats.prototype, 'discarded')
    onTestFinished(() => discarded.mockRestore())
    const large = request('Room/lobby/say', new Uint8Array(MIB), { authorization: '' })
    expect((await fetch(large)).status).toBe(401)
    await expect.poll(() => discarded.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0)).toBe(MIB)

    fake('performance')
    const seats = seatsWith()
    const isPrompt = () => Promise.race([seats.beforeRefusal().then(() => true), setImmediate(false)])
    expect(await isPrompt()).toBe(true)
    seats.discarded(1000 * MIB)
    expect(await isPrompt()).toBe(false)
    vi.advanceTimersByTime(1100)
    expect(await isPrompt()).toBe(true)
  })

  it('keeps no Request in memory with a silent socket', async () => {
    const { url } = await served()
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementationOnce(() => {}) // `queryObjects` is experimental.
    const before = queryObjects(Request, { format: 'count' })
    warnings.mockRestore()
    for (let n = 0; n < 10; n++) await connect(url)
    expect(queryObjects(Request, { format: 'count' })).toBeLessThan(before + 5)
  })
})

describe('[strangers-make-room]', () => {
  it('silent sockets keep no user out', async () => {
    const { url, signIn } = await served({ limits: { maxStrangers: 2, maxConnections: 1 } })
    const [oldest] = [await connect(url), await connect(url)]
    expect((await signIn()).first.kind).toBe('welcome')
    expect(await oldest.next()).toMatchObject({ kind: 'closing', body: { status: 429 } })
  })

  it('nor do silent streams, although a framework hides their address', async () => {
    const { gateway, request } = await served({ limits: { maxStrangers: 2, maxConnections: 1 } })
    const [oldest] = [0, 1, 2].map(() => gateway.fetch(request('stream', new ReadableStream())))
    expect((await gateway.fetch(request('Room/lobby/view'))).status).toBe(200)
    expect((await oldest!).status).toBe(429)
  })

  it('the network with the most gives way', () => {
    const seats = seatsWith({ limits: { maxStrangers: 3 } })
    const ended: string[] = []
    for (const address of ['192.0.2.1', '2001:db8::1', '2001:db8::2', '2001:db8::3', '192.0.2.2']) {
      const seat = seats.take(address)
      seat.end = () => void ended.push(address)
      seats.awaitHello(seat)
    }
    expect(ended).toEqual(['2001:db8::1', '2001:db8::2'])
  })
})
