// Too much load, on virtual time. A method computes by moving the clock, so that timers become late as in a real process.

import { describe, expect, test, vi } from 'vitest'
import { actorKey } from '../../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { CallOptions } from '../../../api/call-options.ts'
import type { MeshError } from '../../../api/errors.ts'
import type { RuntimeLimits } from '../../../limits/runtime-limits.ts'
import { sleep } from '../../../ports/timing.ts'

let mesh: KernelMesh
let door = Promise.withResolvers<void>()
let hookMs = 0

class Mill extends Actor {
  static readonly options = { methods: { look: { read: true }, count: { read: true } }, idleMs: 60_000 }
  override state = { count: 0 }
  override onActivate(): void {
    mesh.clock.skip(hookMs)
  }
  override onDeactivate(): void {
    mesh.clock.skip(hookMs)
  }
  grind(ms: number): void {
    mesh.clock.skip(ms)
    this.state.count++
  }
  async grindLater(ms: number): Promise<void> {
    mesh.clock.skip(0.001) // on a real clock, everything takes some time
    await Promise.resolve()
    this.grind(ms)
  }
  look(ms: number): void {
    mesh.clock.skip(ms)
  }
  async wait(ms: number): Promise<void> {
    await sleep(mesh.node('a').clock, ms)
    this.state.count++
  }
  async hang(_ballast?: Uint8Array): Promise<void> {
    await door.promise
  }
  count(): number {
    return this.state.count
  }
}

/** `a` is the host, `b` and `c` only call. */
async function start(limits: Partial<RuntimeLimits> = {}): Promise<void> {
  door = Promise.withResolvers()
  hookMs = 0
  mesh = kernelMesh()
  await mesh.add('a', [Mill], { limits })
  for (const name of ['b', 'c']) await mesh.add(name, [], { limits })
}

const call = (from: string, name: string, method: string, arg?: unknown, options?: CallOptions) =>
  mesh
    .node(from)
    .runtime.call('Mill', name, method, [arg], options)
    .then(
      () => 'answered',
      ({ code, executed }: MeshError) => `${code} ${executed}`,
    )
const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n))
const kinds = async (calls: readonly Promise<string>[]): Promise<string[]> =>
  [...new Set(await mesh.await(Promise.all(calls)))].sort()

/** Returns a function that gives the longest delay of a timer so far. */
function watchStalls(): () => number {
  let longest = 0
  const tick = (dueAt: number): void => {
    longest = Math.max(longest, mesh.clock.now - dueAt)
    const next = mesh.clock.now + 5
    mesh.clock.set(5, () => tick(next))
  }
  tick(mesh.clock.now)
  return () => longest
}

describe('turns', () => {
  test.each([
    ['writes', 'grind', 100],
    ['reads', 'look', 100],
    ['methods that compute after an await', 'grindLater', 500],
  ])('%s of many actors leave time for timers', async (_, method, mostMs) => {
    await start()
    await kinds(times(300, (n) => call('a', `${n}`, 'grind', 0)))
    const longest = watchStalls()
    expect(await kinds(times(600, (n) => call('a', `${n % 300}`, method, 3)))).toEqual(['answered'])
    expect(longest()).toBeLessThan(mostMs)
  })

  test('crowds that are passivated or started leave time for timers', async () => {
    await start()
    await kinds(times(400, (n) => call('a', `${n}`, 'grind', 0)))
    hookMs = 2
    const longest = watchStalls()
    await mesh.untilTrue(() => mesh.node('a').runtime.host.passive >= 400, 120_000)
    // A start runs no code of the actor before its first await. On a real clock, that part takes some time, too.
    mesh.node('a').clock.now = () => {
      mesh.clock.skip(0.001)
      return mesh.clock.now
    }
    expect(await kinds(times(400, (n) => call('a', `${n}`, 'grind', 0)))).toEqual(['answered'])
    expect(longest()).toBeLessThan(500)
  })

  test('an actor with a long mailbox does not delay another one', async () => {
    await start()
    await kinds([call('a', 'hot', 'grind', 0), call('a', 'other', 'grind', 0)])
    const crowd = times(1000, () => call('a', 'hot', 'grind', 3))
    const since = mesh.clock.now
    await mesh.await(call('a', 'other', 'grind', 0))
    expect(mesh.clock.now - since).toBeLessThan(1000)
    await kinds(crowd)
  })
})

describe('a host that is behind', () => {
  test('[admit-whole-burst]: a burst that takes many seconds is answered', async () => {
    await start()
    await kinds([call('b', 'm', 'wait', 0)])
    const first = times(800, () => call('b', 'm', 'wait', 10))
    await mesh.clock.run(2000)
    expect(await kinds([...first, ...times(800, () => call('b', 'm', 'wait', 10))])).toEqual(['answered'])
  })

  test('[short-queue-under-overload]: lasting overload is refused, no call times out, and the queue is gone soon afterwards', {
    tags: 'night',
  }, async () => {
    await start()
    await kinds([call('b', 'm', 'wait', 0)])
    const calls: Promise<string>[] = []
    const options = { timeoutMs: 15_000 }
    for (let ms = 0; ms < 25_000; ms += 100) {
      calls.push(...times(50, () => call('b', 'm', 'wait', 4, options)))
      if (ms === 12_000) calls.push(call('c', 'm', 'wait', 0).then((outcome) => `other caller ${outcome}`))
      await mesh.clock.run(100)
    }
    const since = mesh.clock.now
    // Late calls make their caller try forwarding. A frame that was under way then has gone twice
    // [refusal-covers-one-frame].
    const outcomes = (await kinds(calls)).filter((outcome) => outcome !== 'OVERLOADED unknown')
    expect(outcomes).toEqual(['OVERLOADED no', 'answered', 'other caller answered'])
    expect(mesh.clock.now - since).toBeLessThan(2500)
    const answered = (await Promise.all(calls)).filter((outcome) => outcome.endsWith('answered'))
    expect(await mesh.await(mesh.node('b').runtime.call('Mill', 'm', 'count', []))).toBe(answered.length + 1)
  })

  test('a few calls may wait for a slow method', async () => {
    await start()
    const first = times(2, () => call('b', 'm', 'wait', 12_000))
    await mesh.clock.run(11_000)
    expect(await kinds([...first, call('b', 'm', 'wait', 0)])).toEqual(['answered'])
  })

  test('[bounded-backlog]: the calls of all callers have a limit in bytes, which leaves other actors their first call', async () => {
    await start({ pendingBytes: 100_000 })
    await kinds([call('b', 'm', 'grind', 0), call('b', 'other', 'grind', 0)])
    const held = ['b', 'c'].map((from) => call(from, 'm', 'hang', new Uint8Array(100_000)))
    await mesh.clock.run(100)
    expect(await kinds([call('a', 'm', 'grind', 0)])).toEqual(['OVERLOADED no'])
    expect(await kinds([call('a', 'other', 'grind', 0)])).toEqual(['answered'])
    door.resolve()
    await kinds(held)
    expect(await kinds(times(2, () => call('a', 'm', 'wait', 1)))).toEqual(['answered'])
  })
})

describe('a caller with too many unanswered calls', () => {
  test('gets no more calls or sends out, until some are answered', async () => {
    await start({ pendingBytes: 20_000 })
    const held = times(10, () => call('b', 'm', 'hang'))
    expect(await kinds([call('b', 'other', 'grind', 0)])).toEqual(['OVERLOADED no'])
    const send = mesh.node('b').runtime.ref('Mill', 'other').send['grind']!(0)
    await expect(mesh.await(send)).rejects.toMatchObject({ code: 'OVERLOADED', executed: 'no' })
    door.resolve()
    expect(await kinds(held)).toEqual(['answered'])
    expect(await mesh.await(mesh.node('b').runtime.call('Mill', 'other', 'count', []))).toBe(0)
  })

  test.each([
    ['its own peer', { pendingBytes: 2000 }],
    ['a full mailbox on its own peer', { mailboxLimit: 1 }],
  ])('lets time pass if it calls again whenever %s refuses', async (_, limits) => {
    await start(limits)
    await kinds([call('a', 'm', 'grind', 0)])
    void call('a', 'm', 'wait', 100)
    const insist = async (): Promise<number> => {
      let tries = 1
      while (tries < 1000 && (await call('a', 'm', 'grind', 0)) !== 'answered') tries++
      return tries
    }
    expect(await mesh.await(insist())).toBeLessThan(1000)
  })
})

describe('what a refusal says', () => {
  class Slow extends Mill {
    static override readonly options = { ...Mill.options, idleMs: 400 }
    override async onActivate(): Promise<void> {
      if (this.state.count > 0) await door.promise
    }
  }
  const slow = (from: string, method: string): Promise<unknown> =>
    mesh
      .node(from)
      .runtime.call('Slow', 's', method, [0])
      .catch(({ code, executed }: MeshError) => `${code} ${executed}`)

  test('[unchecked-may-have-run]: a full mailbox of a starting actor does not tell the retry of an executed call that it was not', async () => {
    await start()
    await mesh.add('d', [Slow], { limits: { mailboxLimit: 1 } })
    await mesh.await(mesh.node('d').runtime.create(Slow, 's'))
    await mesh.await(slow('b', 'look'))
    const { peer } = mesh.node('d')
    const { sendService } = peer
    peer.sendService = () => true // the answer is lost
    const executed = slow('b', 'grind')
    await mesh.clock.run(1500)
    peer.sendService = sendService
    const waiting = slow('c', 'count')
    await mesh.clock.run(100)
    expect(await mesh.await(slow('a', 'grind'))).toBe('MAILBOX_FULL no')
    expect(await mesh.await(executed)).toBe('MAILBOX_FULL unknown')
    door.resolve()
    expect(await mesh.await(waiting)).toBe(1)
  })

  // The caller cannot tell by itself here, because it has sent only one frame in that epoch [refusal-covers-one-frame].
  test('[unchecked-may-have-run]: a full mailbox of a starting actor does not deny a call that was executed before a move', async () => {
    await start()
    const { peer: host, runtime } = await mesh.add('d', [Slow], { limits: { mailboxLimit: 1 } })
    await mesh.await(runtime.create(Slow, 's'))
    await mesh.await(slow('b', 'look'))
    const lost = vi.spyOn(host, 'sendService').mockReturnValue(true)
    const executed = slow('b', 'grind')
    await mesh.clock.run(100)
    const { peer: caller } = mesh.node('b')
    const held = vi.spyOn(caller, 'sendService').mockReturnValue(true)
    await mesh.await(mesh.move('Slow/s', 'd'))
    await mesh.untilTrue(() => caller.registry!.shards.of(actorKey('Slow', 's'))!.epoch > 1)
    lost.mockRestore()
    const waiting = slow('c', 'count')
    await mesh.clock.run(100)
    const frames = [...held.mock.calls]
    held.mockRestore()
    for (const frame of frames) caller.sendService(...frame)
    expect(await mesh.await(executed)).toBe('MAILBOX_FULL unknown')
    door.resolve()
    expect(await mesh.await(waiting)).toBe(1)
  })
})

describe('the window of a caller', () => {
  const BALLAST = new Uint8Array(1024 * 1024)

  test('[bounded-calls-in-flight], [window-keeps-order]: a flood waits at its caller, and neither it nor calls that hang shut out other actors', async () => {
    await start()
    await kinds([call('b', 'hot', 'grind', 0), call('b', 'other', 'grind', 0)])
    const flood = times(40, () => call('b', 'hot', 'hang', BALLAST))
    expect(mesh.node('b').runtime.client.pending).toBe(40)
    const since = mesh.clock.now
    expect(await kinds([call('b', 'other', 'grind', 0)])).toEqual(['answered'])
    expect(mesh.clock.now - since).toBeLessThan(1500)
    door.resolve()
    expect(await kinds(flood)).toEqual(['answered'])
  })

  test('[window-sheds-load]: a call that waits there can be aborted or run out of time, and later ones are refused', {
    tags: 'night',
  }, async () => {
    await start()
    await kinds([call('b', 'hot', 'grind', 0)])
    const flood = times(100, () => call('b', 'hot', 'hang', BALLAST))
    const abort = new AbortController()
    const waiting = [{ signal: abort.signal }, { timeoutMs: 100 }].map((each) =>
      call('b', 'hot', 'grind', 0, each),
    )
    abort.abort()
    const since = mesh.clock.now
    expect(await kinds(waiting)).toEqual([expect.stringMatching(/ no$/), expect.stringMatching(/ no$/)])
    expect(mesh.clock.now - since).toBeLessThan(200)
    await mesh.await(sleep(mesh.node('b').clock, 7000))
    expect(await kinds([call('b', 'hot', 'grind', 0)])).toEqual(['OVERLOADED no'])
    door.resolve()
    expect(await kinds(flood)).toEqual(['answered'])
  })
})

test('[refusals-go-first]: a write whose refusal was lost with its host does not run after a later one', async () => {
  await start({ mailboxLimit: 1 })
  await kinds([call('b', 'one', 'grind', 0)])
  await mesh.add('d', [Mill])
  const { peer, clock } = mesh.node('b')
  const deaf = vi.spyOn(peer, 'service').mockImplementation(() => {})
  const calls = [call('c', 'one', 'wait', 50)]
  await mesh.await(sleep(clock, 20))
  calls.push(call('b', 'one', 'grind', 0))
  await mesh.await(sleep(clock, 100))
  calls.push(call('b', 'one', 'grind', 0))
  await mesh.await(sleep(clock, 100))
  mesh.crash('a')
  await mesh.await(sleep(clock, 20))
  deaf.mockRestore()
  expect(await mesh.await(Promise.all(calls))).toEqual([
    'answered',
    expect.stringMatching(/^OVERLOADED/),
    'answered',
  ])
  expect(await mesh.await(mesh.node('b').runtime.call('Mill', 'one', 'count', []))).toBe(3)
})
