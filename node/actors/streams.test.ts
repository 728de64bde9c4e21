import { beforeEach, describe, expect, test } from 'vitest'
import {
  type NodeInit,
  type RuntimeMesh,
  runtimeMesh,
} from '../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../api/actor.ts'
import {
  ActorError,
  ActorUnavailableError,
  CallCancelledError,
  CallTimeoutError,
  MailboxFullError,
  StateError,
  UnknownMethodError,
} from '../api/errors.ts'
import type { ServiceFrame } from '../ports.ts'
import { STREAM_BYTES, STREAM_ITEMS, STREAM_SILENT_MS } from './messages/stream-limits.ts'

interface Numbers {
  items: Map<string, { n: number }>
  when: Date
}

/** How far each generator got, and which ones were ended. Kept outside of the state. */
const produced: number[] = []
const ended: string[] = []
let open = Promise.withResolvers<void>()
let broken = false

class Numbered extends Actor<Numbers> {
  override state: Numbers = { items: new Map(), when: new Date(1) }
  constructor() {
    super()
    if (broken) throw new Error('not ready')
  }
  put(name: string, n: number): number {
    this.state.items.set(name, { n })
    return this.state.items.size
  }
  async *all(): AsyncGenerator<{ readonly n: number }> {
    for (const item of this.state.items.values()) yield item
  }
  async *count(to: number, bytes = 0): AsyncGenerator<number | Uint8Array> {
    try {
      for (let n = 0; n < to; n++) {
        produced.push(n)
        yield bytes === 0 ? n : new Uint8Array(bytes).fill(n)
      }
    } finally {
      ended.push('count')
    }
  }
  async *thenFail(after: number): AsyncGenerator<number> {
    for (let n = 0; n < after; n++) yield n
    throw Object.assign(new RangeError('no more'), { code: 'NO_MORE' })
  }
  async *change(how: 'assign' | 'replace' | 'date' | 'late'): AsyncGenerator<number> {
    yield 1
    if (how === 'assign') this.state.items.get('a')!.n = 7
    if (how === 'replace') this.state = { items: new Map(), when: new Date() }
    if (how === 'date') this.state.when.setTime(99)
    if (how !== 'late') yield this.state.items.get('a')?.n ?? 0
    if (how === 'late') this.state.items.clear()
  }
  async *slow(): AsyncGenerator<string> {
    yield 'first'
    await open.promise
    yield 'second'
  }
  async *heed(): AsyncGenerator<string> {
    const { signal } = this.context
    try {
      yield 'begun'
      await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
      signal.throwIfAborted()
    } finally {
      ended.push('heed')
    }
  }
  async *relay(name: string): AsyncGenerator<number> {
    const other = this.context.actor(Numbered, name)
    await other.put('made by a generator', 5)
    for await (const { n } of other.all()) yield n * 10
  }
  async sum(name: string): Promise<number> {
    let sum = 0
    for await (const n of this.context.actor(Numbered, name).count(5)) sum += Number(n)
    return this.put('sum', sum) + sum
  }
  async *itself(): AsyncGenerator<number> {
    yield await this.context.actor(Numbered, this.context.name).put('x', 1)
  }
  size(): number {
    return this.state.items.size
  }
}

beforeEach(() => {
  produced.length = 0
  ended.length = 0
  open = Promise.withResolvers()
})

/** The actor lives on one of `hosts`. Peer `a` only makes calls. */
async function start(hosts = ['b', 'c', 'd'], init: NodeInit = {}): Promise<RuntimeMesh> {
  const mesh = runtimeMesh(4)
  await mesh.add('a', [])
  for (const name of hosts) await mesh.add(name, [Numbered], init)
  await mesh.await(mesh.node(hosts[0]!).runtime.create(Numbered, 'x'))
  await mesh.untilTrue(() => mesh.node('a').peer.registry?.actors.size === 1)
  return mesh
}
const from = (mesh: RuntimeMesh, caller = 'a') => mesh.node(caller).runtime.ref(Numbered, 'x')

async function collect<T>(items: AsyncIterable<T>, into: T[] = []): Promise<T[]> {
  for await (const item of items) into.push(item)
  return into
}
const failure = async (items: AsyncIterable<unknown>, into: unknown[] = []): Promise<unknown> =>
  collect(items, into).then(
    () => new Error('it came to an end'),
    (error: unknown) => error,
  )
const range = (to: number): number[] => Array.from({ length: to }, (_, n) => n)

function tap(mesh: RuntimeMesh, name: string): ServiceFrame[] {
  const { peer } = mesh.node(name)
  const sent: ServiceFrame[] = []
  const send = peer.sendService.bind(peer)
  peer.sendService = (to, frame) => {
    sent.push(frame)
    return send(to, frame)
  }
  return sent
}

describe('generators', () => {
  test('outgoing-stream I1: items arrive in order on every peer, even without the class', async () => {
    const mesh = await start()
    for (const caller of ['a', 'b', 'c'])
      expect(await mesh.await(collect(from(mesh, caller).count(500)))).toEqual(range(500))
    const untyped = mesh.node('a').runtime.iterate('Numbered', 'x', 'count', [3])
    expect(await mesh.await(collect(untyped))).toEqual([0, 1, 2])
    expect(await mesh.await(collect(from(mesh).count(0)))).toEqual([])
  })

  test('hosted-stream S1: a generator reads the state from its start, and delays nobody', async () => {
    const mesh = await start()
    const x = from(mesh)
    for (const [name, n] of [
      ['a', 1],
      ['b', 2],
      ['c', 3],
    ] as const)
      await mesh.await(x.put(name, n))
    const items = x.all()[Symbol.asyncIterator]()
    expect((await mesh.await(items.next())).value).toEqual({ n: 1 })
    const slow = x.slow()[Symbol.asyncIterator]()
    await mesh.await(slow.next())
    expect(await mesh.await(x.put('d', 4))).toBe(4) // runs alongside both generators
    expect((await mesh.await(items.next())).value).toEqual({ n: 2 })
    expect((await mesh.await(items.next())).value).toEqual({ n: 3 })
    expect((await mesh.await(items.next())).done).toBe(true)
    open.resolve()
    expect((await mesh.await(slow.next())).value).toBe('second')
  })

  test('hosted-stream S1: a generator that changes the state fails, and sends no item after the change', async () => {
    const mesh = await start()
    const x = from(mesh)
    await mesh.await(x.put('a', 1))
    for (const how of ['assign', 'replace', 'date', 'late'] as const) {
      const items: unknown[] = []
      expect(await mesh.await(failure(x.change(how), items))).toBeInstanceOf(StateError)
      expect(items).toEqual([1])
    }
    expect(await mesh.await(collect(x.all()))).toEqual([{ n: 1 }])
  })

  test('hosted-stream S2: no item leaves before its state is acknowledged', async () => {
    const mesh = await start()
    const x = from(mesh)
    await mesh.await(x.put('a', 1))
    const host = mesh.hostOf('Numbered/x')
    mesh.lose(['append'], host)
    const writing = x.put('b', 2)
    await mesh.clock.run(50)
    const items: unknown[] = []
    const reading = collect(x.all(), items)
    await mesh.clock.run(500)
    expect(items).toEqual([]) // {n: 2} is only in memory there, and may still be lost
    mesh.lose([])
    await mesh.await(Promise.all([writing, reading]))
    expect(items).toEqual([{ n: 1 }, { n: 2 }])
  })

  test('hosted-stream S3: if the caller pauses, so does the generator, with a limited number of items on their way', async () => {
    const mesh = await start()
    const items = from(mesh).count(10_000)[Symbol.asyncIterator]()
    await mesh.await(items.next())
    await mesh.clock.run(5 * STREAM_SILENT_MS) // the caller takes nothing, but is still there
    expect(produced.length).toBeLessThanOrEqual(STREAM_ITEMS + 1)
    for (let n = 1; n < 100; n++) expect((await mesh.await(items.next())).value).toBe(n)
    expect(produced.length).toBeLessThanOrEqual(100 + STREAM_ITEMS)
    await mesh.await(items.return!())
  })

  test('hosted-stream S3: the size of these items is limited as well, but a single item may be larger', async () => {
    const mesh = await start()
    const bytes = STREAM_BYTES / 4
    const items = from(mesh).count(100, bytes)[Symbol.asyncIterator]()
    await mesh.await(items.next())
    await mesh.clock.run(1000)
    expect(produced.length).toBeLessThanOrEqual(6)
    await mesh.await(items.return!())
    const large = await mesh.await(collect(from(mesh).count(5, 3 * STREAM_BYTES)))
    expect(large.map((item) => [(item as Uint8Array).length, (item as Uint8Array)[0]])).toEqual(
      range(5).map((n) => [3 * STREAM_BYTES, n]),
    )
  })

  test('hosted-stream S4: leaving the loop ends the generator at its host, and runs its finally blocks', async () => {
    const mesh = await start()
    for await (const n of untilDone(mesh, from(mesh).count(1_000_000))) if (n === 200) break
    await mesh.clock.run(1000) // at once, not when the host finds its caller silent
    expect(ended).toEqual(['count'])
    const far = produced.length
    await mesh.clock.run(1000)
    expect(produced.length).toBe(far)
  })

  test('hosted-stream S4: a cancellation rejects at once, and ends a waiting generator', async () => {
    const mesh = await start()
    const giveUp = new AbortController()
    const items = from(mesh).with({ signal: giveUp.signal }).heed()[Symbol.asyncIterator]()
    await mesh.await(items.next())
    const next = items.next().catch((error: unknown) => error)
    await mesh.clock.run(100)
    const before = mesh.clock.now
    giveUp.abort()
    expect(await next).toBeInstanceOf(CallCancelledError)
    expect(mesh.clock.now).toBe(before)
    await mesh.untilTrue(() => ended.includes('heed'))
  })

  test('hosted-stream S4: a generator ends if its caller is gone', async () => {
    const mesh = await start()
    const items = from(mesh).heed()[Symbol.asyncIterator]()
    await mesh.await(items.next())
    mesh.crash('a')
    await mesh.clock.run(2 * STREAM_SILENT_MS)
    expect(ended).toEqual(['heed'])
  })

  test('an error comes after the items before it, with class, code and message', async () => {
    const mesh = await start()
    const items: unknown[] = []
    const error = (await mesh.await(failure(from(mesh).thenFail(100), items))) as ActorError
    expect(error).toBeInstanceOf(ActorError)
    expect([error.name, error.code, error.message]).toEqual(['RangeError', 'NO_MORE', 'no more'])
    expect(items).toEqual(range(100))
  })

  test('a wait beyond the time-out ends the generator; slow items within it do not', async () => {
    const mesh = await start()
    const items: unknown[] = []
    const error = await mesh.await(failure(from(mesh).with({ timeoutMs: 1000 }).slow(), items))
    expect(error).toBeInstanceOf(CallTimeoutError)
    expect(items).toEqual(['first'])
    const patient = from(mesh).with({ timeoutMs: 1000 }).count(5)[Symbol.asyncIterator]()
    for (const n of range(5)) {
      expect((await mesh.await(patient.next())).value).toBe(n)
      await mesh.clock.run(5000) // the time-out applies to the generator, not to the loop
    }
  })

  test('calls of a generator, also to its own actor, and generators of a method', async () => {
    const mesh = await start()
    expect(await mesh.await(collect(from(mesh).relay('y')))).toEqual([50])
    expect(await mesh.await(from(mesh).sum('y'))).toBe(11)
    expect(await mesh.await(collect(from(mesh).itself()))).toEqual([2])
  })

  test('only generators can be iterated, whether the caller has the class or not', async () => {
    const mesh = await start()
    for (const caller of ['a', 'b']) {
      const { runtime } = mesh.node(caller)
      const called = runtime.call('Numbered', 'x', 'count', [1]).catch((error: unknown) => error)
      expect(await mesh.await(called)).toBeInstanceOf(UnknownMethodError)
      for (const method of ['put', 'nothing'])
        expect(await mesh.await(failure(runtime.iterate('Numbered', 'x', method, ['a', 1])))).toBeInstanceOf(
          UnknownMethodError,
        )
    }
  })

  test('generators count as calls of the mailbox', async () => {
    const mesh = await start(['b'], { limits: { mailboxLimit: 3 } })
    const held = range(3).map(() => from(mesh).heed()[Symbol.asyncIterator]())
    for (const items of held) await mesh.await(items.next())
    expect(await mesh.await(failure(from(mesh).count(1)))).toBeInstanceOf(MailboxFullError)
    await held[0]!.return!()
    await mesh.clock.run(100)
    expect(await mesh.await(collect(from(mesh).count(1)))).toEqual([0])
  })
})

describe('generators under failover', () => {
  test('outgoing-stream I2: the host is lost in the middle: the caller gets the items that have arrived, then an error with their number', async () => {
    const mesh = await start()
    const items: unknown[] = []
    const iterator = from(mesh).count(100_000)[Symbol.asyncIterator]()
    for (const n of range(10)) items.push((await mesh.await(iterator.next())).value ?? n)
    mesh.crash(mesh.hostOf('Numbered/x'))
    const error = (await mesh.await(
      failure({ [Symbol.asyncIterator]: () => iterator }, items),
    )) as ActorUnavailableError
    expect(error).toBeInstanceOf(ActorUnavailableError)
    expect([error.code, error.executed, error.items]).toEqual(['ACTOR_UNAVAILABLE', 'unknown', items.length])
    expect(items).toEqual(range(items.length))
    expect(items.length).toBeGreaterThanOrEqual(10)
    expect(await mesh.await(collect(from(mesh).count(3)))).toEqual(range(3))
  })

  test('outgoing-stream I2: the same if the host is replaced while it lives, and if the actor moves', async () => {
    for (const how of ['fence', 'isolate', 'move'] as const) {
      const mesh = await start()
      const iterator = from(mesh).count(100_000)[Symbol.asyncIterator]()
      await mesh.await(iterator.next())
      const host = mesh.hostOf('Numbered/x')
      if (how === 'fence') mesh.fence(host)
      else if (how === 'isolate') mesh.abandon(host)
      else void mesh.move('Numbered/x')
      const error = await mesh.await(failure({ [Symbol.asyncIterator]: () => iterator }))
      expect(error, how).toBeInstanceOf(ActorUnavailableError)
    }
  })

  test('outgoing-stream I2: if the host is lost before the first item, the generator starts again elsewhere, and the caller notices nothing', async () => {
    const mesh = await start()
    await mesh.await(from(mesh).put('a', 1))
    const host = mesh.hostOf('Numbered/x')
    mesh.lose(['append', 'confirm'], host) // nothing is confirmed
    const all = collect(from(mesh).all())
    await mesh.clock.run(100)
    mesh.crash(host)
    expect(await mesh.await(all)).toEqual([{ n: 1 }])
  })

  test('outgoing-stream I1, hosted-stream S3: items arrive once and in order, even if a link loses, repeats or delays them', async () => {
    const mesh = await start()
    await mesh.await(from(mesh).size())
    const host = mesh.hostOf('Numbered/x')
    const { peer } = mesh.node(host)
    const send = peer.sendService.bind(peer)
    peer.sendService = (to, frame) => {
      const { answer } = frame.body as { readonly answer?: { readonly kind: string } }
      if (answer === undefined || !['items', 'end'].includes(answer.kind)) return send(to, frame)
      const chance = mesh.random()
      if (chance < 0.2) return false
      if (chance < 0.4) send(to, frame)
      if (chance < 0.5) mesh.clock.set(50, () => void send(to, frame))
      return send(to, frame)
    }
    expect(await mesh.await(collect(from(mesh).count(1000)), 120_000)).toEqual(range(1000))
    const items: unknown[] = []
    expect(await mesh.await(failure(from(mesh).thenFail(300), items))).toBeInstanceOf(ActorError)
    expect(items).toEqual(range(300))
  })

  test('a broken link that returns loses nothing', async () => {
    const mesh = await start()
    const items: unknown[] = []
    const iterator = from(mesh).count(2000)[Symbol.asyncIterator]()
    await mesh.await(iterator.next())
    const reading = collect({ [Symbol.asyncIterator]: () => iterator }, items)
    for (let cut = 0; cut < 5; cut++) {
      await mesh.clock.run(10)
      mesh.isolate('a')
      await mesh.clock.run(300)
      mesh.network.heal()
    }
    await mesh.await(reading)
    expect(items).toEqual(range(2000).slice(1))
  })

  test('hosted-stream S4: a generator that is cancelled while its actor is not ready never begins', async () => {
    const mesh = await start()
    await mesh.await(from(mesh).size())
    const host = mesh.hostOf('Numbered/x')
    mesh.lose(['append', 'confirm'], host)
    const giveUp = new AbortController()
    broken = true
    mesh.crash(host)
    const call = failure(from(mesh).with({ signal: giveUp.signal }).count(3))
    await mesh.clock.run(500)
    expect(mesh.hostOf('Numbered/x')).not.toBe('')
    giveUp.abort()
    expect(await mesh.await(call)).toBeInstanceOf(CallCancelledError)
    await mesh.clock.run(100)
    broken = false
    await mesh.clock.run(10_000)
    expect(await mesh.await(from(mesh).size())).toBe(0)
    expect(produced).toEqual([])
  })

  test('hosted-stream S4: a late copy of an opening frame starts nothing', async () => {
    const mesh = await start()
    await mesh.await(from(mesh).size())
    const sent = tap(mesh, 'a')
    expect(await mesh.await(collect(from(mesh).count(3)))).toEqual(range(3))
    const far = produced.length
    mesh.node('a').peer.sendService(mesh.node(mesh.hostOf('Numbered/x')).peer.self, sent[0]!)
    await mesh.clock.run(1000)
    expect(produced.length).toBe(far)
  })
})

/** Advances the virtual time while it waits for each item. */
async function* untilDone<T>(mesh: RuntimeMesh, items: AsyncIterable<T>): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]()
  try {
    for (;;) {
      const step = await mesh.await(iterator.next())
      if (step.done === true) return
      yield step.value
    }
  } finally {
    await iterator.return?.()
  }
}
