// Watches between peers, with faults. testnet/in-process/watches.test.ts has what apps do with them.

import { beforeEach, describe, expect, test, vi } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { sweep } from '../../../test/sweep.ts'
import {
  type NodeInit,
  type RuntimeMesh,
  runtimeMesh,
} from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import type { MeshError } from '../../api/errors.ts'
import type { Watch, WatchState } from '../../api/watch.ts'
import { type InternalOptions, ON_COST } from '../../kernel/call/internal-options.ts'
import { historyOfRef } from '../../kernel/test-support/refs.ts'
import { restoreOne } from '../past/backup/test-support/restore-one.ts'
import { asRelay } from './reader.ts'
import { readWatchFrame, type ToHost, type ToWatcher } from './watch-frames.ts'

let runs = 0
let starts = 0
let held = Promise.withResolvers<void>()
beforeEach(() => {
  runs = 0
  starts = 0
  held = Promise.withResolvers()
})

interface Message {
  readonly text: string
}

class Room extends Actor<{ messages: Message[]; topic: { text: string }; naps: number }> {
  static readonly actorName = 'Room'
  static readonly options: ActorOptions = {
    methods: {
      view: { read: true },
      count: { read: true },
      atMost: { read: true },
      naps: { read: true },
      reused: { read: true },
    },
  }
  override state = { messages: [] as Message[], topic: { text: '' }, naps: 0 }
  readonly #reused = { counts: [0] }
  protected override onActivate(): void {
    starts++
  }
  post(text: string): void {
    this.state.messages.push({ text })
  }
  setTopic(text: string): void {
    this.state.topic.text = text
  }
  view(last = 1000) {
    runs++
    return { messages: this.state.messages.slice(-last), topic: this.state.topic }
  }
  count(): number {
    return this.state.messages.length
  }
  atMost(most: number): number {
    if (this.count() > most) throw new RangeError('too many')
    return this.count()
  }
  naps(): number {
    return this.state.naps
  }
  reused(): { counts: number[] } {
    this.#reused.counts[0] = this.count()
    return this.#reused
  }
}

const roomWith = (options: ActorOptions): typeof Room =>
  class extends Room {
    static override readonly options = { ...Room.options, ...options }
  }

const KEY = 'Room/x' as ActorKey

interface Seen<T> {
  readonly states: WatchState<T>[]
  /** Without repeats. */
  readonly values: T[]
  readonly last: WatchState<T> | undefined
}

function see<T>(watch: Watch<T>): Seen<T> {
  const states: WatchState<T>[] = []
  const values: T[] = []
  watch.subscribe((state) => {
    if (state.hasValue && (values.length === 0 || state.value !== values.at(-1)))
      values.push(state.value as T)
    states.push(state)
  })
  return {
    states,
    values,
    get last() {
      return states.at(-1)
    },
  }
}

type Frame = ToHost | ToWatcher

/** Collects the frames of watches that a peer sends. `fate` gives the delay of each copy that arrives. */
function tap(
  mesh: RuntimeMesh,
  name: string,
  fate: (frame: Frame) => readonly number[] = () => [0],
): Frame[] {
  const { peer, clock } = mesh.node(name)
  const sent: Frame[] = []
  const send = peer.sendService.bind(peer)
  peer.sendService = (to, body, isLate) => {
    const frame = body.service === 'watch' ? readWatchFrame(body.body) : undefined
    if (frame === undefined) return send(to, body, isLate)
    sent.push(frame)
    for (const ms of fate(frame)) clock.setTimer(ms, () => send(to, body))
    return true
  }
  return sent
}

const patchSizes = (frames: readonly Frame[]): number[] =>
  frames.flatMap((frame) => (frame.kind === 'update' && frame.patch ? frame.patch.length : []))

/** Three peers with a room that has one message. `near` and `far` are not its host. */
async function stage<R extends Room>(type: ActorClass<R> = Room as never, init: NodeInit = {}, seed = 1) {
  const mesh = runtimeMesh(seed)
  for (const name of ['a', 'b', 'c']) await mesh.add(name, [type], init)
  const at = (name: string) => mesh.node(name).runtime.ref(type as ActorClass<Room>, 'x')
  await mesh.await(at('a').post('first'))
  const host = mesh.hostOf(KEY)
  const [near, far] = ['a', 'b', 'c'].filter((name) => name !== host) as [string, string]
  const run = (ms: number) => mesh.clock.run(ms)
  /** Lets the watches begin, and then passivates the room as a lack of memory would. */
  const evict = async (): Promise<void> => {
    await run(200)
    mesh.node(host).runtime.host.awake(KEY)!.freeMemory()
    await mesh.untilTrue(() => mesh.node(host).runtime.host.passive === 1)
  }
  return { mesh, at, host, near, far, room: at(near), run, evict }
}

describe('what is shown', () => {
  test.each(['synced', 'manual'] as const)(
    '[watch-only-committed]: nothing before it is durable, with the durability %s and a synced watch',
    async (policy) => {
      const { mesh, room, host, run } = await stage(roomWith({ durability: policy }))
      const seen = see((policy === 'manual' ? room.with({ durability: 'synced' }) : room).watch.count())
      await mesh.await(room.post('second'))
      await mesh.untilTrue(() => seen.last?.value === 2)
      mesh.lose(['append'], host)
      room
        .with({ maxRetries: 0 })
        .post('lost')
        .catch(() => {})
      await run(500)
      expect(seen.last?.value).toBe(2)
      mesh.crash(host)
      await run(15_000)
      expect(await mesh.await(room.count())).toBe(2)
      expect(seen.last).toMatchObject({ value: 2, live: true, restarts: 0 })
    },
  )

  test('[watch-only-committed]: a watch outlasts a creation that is lost with its host', async () => {
    const mesh = runtimeMesh(1)
    for (const name of ['a', 'b', 'c']) await mesh.add(name, [Room])
    await mesh.await(mesh.node('a').runtime.ref(Room, 'x').count())
    const host = mesh.hostOf(KEY)
    const room = mesh.node(host === 'a' ? 'b' : 'a').runtime.ref(Room, 'x')
    const ended = vi.fn()
    room.watch.count().subscribe(({ isOver }) => isOver && ended())
    await mesh.clock.run(500)
    mesh.lose(['append'], host)
    const posted = room.post('first')
    await mesh.clock.run(500)
    mesh.crash(host)
    await mesh.await(posted) // Its retry creates another incarnation.
    await mesh.clock.run(5000)
    expect(ended).not.toHaveBeenCalled()
    expect(mesh.node(mesh.hostOf(KEY)).runtime.watches.streams.served).toBe(1)
  })

  test('[one-pass-at-a-time], [passes-are-throttled]: many watchers cost one run every 20 ms, and the last change arrives', async () => {
    const { mesh, at, host, near, far, run } = await stage()
    const all = [host, near, far].flatMap((name) =>
      Array.from({ length: 20 }, () => see(at(name).watch.view())),
    )
    await run(100)
    expect(mesh.node(host).runtime.watches.streams).toEqual({ begun: 1, served: 3 })
    expect(runs).toBeLessThanOrEqual(2) // The host's own watchers come a pass earlier.
    runs = 0
    for (let n = 0; n < 200; n++) {
      void at(host).post(`m${n}`)
      await run(1)
    }
    await run(100)
    expect(runs).toBeLessThanOrEqual(12)
    for (const seen of all) expect(seen.last?.value?.messages).toHaveLength(201)
    expect(all[20]!.last?.value).toBe(all[39]!.last?.value)
  })

  test('a change travels as a patch, and what is unchanged keeps its identity', async () => {
    const { mesh, room, host, run } = await stage()
    await mesh.await(Promise.all(Array.from({ length: 99 }, (_, n) => room.post(`${n}`.padEnd(100)))))
    const sent = tap(mesh, host)
    const seen = see(room.watch.view(100))
    const counts = see(room.watch.count())
    await run(100)
    await mesh.await(room.post('new'))
    await run(100)
    await mesh.await(room.setTopic('cats'))
    await run(100)
    const [first, second, third] = seen.values
    expect(second!.messages[0]).toBe(first!.messages[1])
    expect(second!.topic).toBe(first!.topic)
    expect(third!.messages).toBe(second!.messages)
    expect(third).toEqual(await mesh.await(room.view(100)))
    expect(counts.states.map(({ value }) => value)).toEqual([100, 101])
    expect(patchSizes(sent).filter((bytes) => bytes > 60)).toHaveLength(1)
    expect(() => third!.messages.reverse()).toThrow(TypeError)
  })

  test('a result that the method keeps and changes is compared by its content', async () => {
    const { mesh, room, run } = await stage()
    const seen = see(room.watch.reused())
    await run(100)
    await mesh.await(room.post('second'))
    await run(100)
    expect(seen.values).toEqual([{ counts: [1] }, { counts: [2] }])
  })

  test('[one-update-in-flight]: a slow link gets one combined patch, and delays nobody else', async () => {
    const { mesh, at, near, far, host, run } = await stage()
    const [slow, quick] = [see(at(near).watch.view()), see(at(far).watch.view())]
    await run(100)
    tap(mesh, near, () => [1000])
    for (let n = 0; n < 15; n++) {
      await mesh.await(at(host).post(`m${n}`))
      await run(50)
    }
    expect(quick.values).toHaveLength(16)
    await run(1000)
    expect(slow.values.map(({ messages }) => messages.length)).toEqual([1, 2, 16])
    expect(slow.values[2]!.messages[1]).toBe(slow.values[1]!.messages[1])
  })

  test('a slow link gets the last value before a deletion', async () => {
    const { mesh, at, near, host, run } = await stage()
    const slow = see(at(near).watch.count())
    await run(100)
    tap(mesh, near, () => [1000])
    for (const text of ['second', 'third']) {
      await mesh.await(at(host).post(text))
      await run(50)
    }
    await mesh.await(mesh.node(host).runtime.delete('Room', 'x'))
    await run(3000)
    expect(slow.values).toEqual([1, 2, 3])
    expect(slow.last?.error).toMatchObject({ code: 'ACTOR_DIED' })
  })

  test('[first-value-is-fresh]: who comes later begins with what a read would give, and `fresh` waits for the same', async () => {
    const { mesh, at, room, host, run } = await stage()
    const watch = room.watch.count()
    const early = see(watch)
    await run(100)
    tap(mesh, host, () => [300])
    await mesh.await(at(host).post('second'))
    await run(30)
    await mesh.await(at(host).post('third'))
    const late = see(room.watch.count())
    await mesh.await(watch.fresh())
    expect(early.last?.value).toBe(3)
    expect(late.values).toEqual([3])
  })

  sweep([1, 2, 3])(
    '[values-never-go-back]: lost, doubled and late frames do no harm (seed %i)',
    async (seed) => {
      const { mesh, at, near, far, host, run } = await stage(Room, {}, seed)
      let isRough = true
      const copies = () => [0, 1].flatMap(() => (mesh.random() < 0.4 ? [] : mesh.random() ** 4 * 4000))
      for (const name of [near, far, host]) tap(mesh, name, () => (isRough ? copies() : [0]))
      const seen = see(at(near).watch.view())
      const texts = ['first']
      for (let n = 0; n < 100; n++) {
        texts.push(`m${n}`)
        await mesh.await(at(far).post(`m${n}`))
        if (n % 40 === 39) await mesh.await(mesh.move(KEY, mesh.hostOf(KEY) === far ? host : far))
        await run(200)
      }
      isRough = false
      await run(8000)
      const lists = seen.values.map(({ messages }) => messages.map(({ text }) => text))
      expect(lists.length).toBeGreaterThan(3)
      expect(lists).toEqual(
        lists.map(({ length }) => texts.slice(0, length)).sort((a, b) => a.length - b.length),
      )
      expect(lists.at(-1)).toEqual(texts)
      expect(seen.last?.live).toBe(true)
    },
  )
})

describe('watchers that share a watch', () => {
  let hour = 0
  let work = (): void => {}
  class Shop extends Room {
    static override readonly options = {
      methods: { hour: { read: true }, stock: { read: true }, slow: { read: true } },
      idleMs: 1000,
    }
    hour(): number {
      return hour
    }
    stock() {
      const things = new Map([[{ id: 1 }, new Set([new Date(5)])]])
      return { count: this.count(), things, bytes: [Uint8Array.of(1), Buffer.of(2)], kept: new Map([[1, 2]]) }
    }
    slow(): boolean {
      work()
      return this.atMost(2) > 0
    }
  }
  async function shop() {
    const staged = await stage(Shop)
    return { ...staged, watch: (name: string) => staged.mesh.node(name).runtime.ref(Shop, 'x').watch }
  }

  test.each([100, 5000])(
    '[first-value-is-fresh]: a result that depends on the time, after %i ms',
    async (ms) => {
      const { mesh, watch, near, far, run } = await shop()
      const first = watch(near).hour()
      const early = see(first)
      for (const name of [near, far]) {
        await run(ms)
        hour++
        const late = see(watch(name).hour())
        await run(200)
        expect(late.values).toEqual([hour])
      }
      hour++
      await mesh.await(first.fresh())
      expect(early.last?.value).toBe(hour)
    },
  )

  test('[watcher-cannot-corrupt]: what cannot be frozen is its own, and is replaced in the next value', async () => {
    const { mesh, room, watch, near, run } = await shop()
    const [rough, other] = [see(watch(near).stock()), see(watch(near).stock())]
    await run(100)
    const right = await mesh.await(mesh.node(near).runtime.ref(Shop, 'x').stock())
    const { things, bytes, kept } = rough.values[0]!
    for (const [key, dates] of things) {
      expect(() => key.id++).toThrow(TypeError)
      for (const date of dates) date.setTime(0)
      dates.clear()
    }
    things.clear()
    structuredClone(bytes[0], { transfer: [bytes[0]!.buffer] })
    bytes[1]!.fill(0)
    expect(() => Object.assign(rough.last!, { value: 0 })).toThrow(TypeError)
    expect(other.last?.value).toEqual(right)
    await mesh.await(room.post('second'))
    await run(100)
    expect(rough.last?.value).toEqual({ ...right, count: 2 })
    expect(rough.last?.value?.kept).toBe(kept)
  })

  test('relays split the time of each run, also without a new value, but pay for no newcomer', async () => {
    const { mesh, room, watch, near, far, host, run } = await shop()
    const { clock } = mesh.node(host)
    const now = clock.now.bind(clock)
    let workedMs = 0
    clock.now = () => now() + workedMs
    work = () => {
      workedMs += 40
    }
    const costs = [0, 0, 0]
    const relays = [near, near, far].map((name, at) => {
      const relay = watch(name).slow()
      asRelay(relay, (ms) => {
        costs[at]! += Math.round(ms)
      })
      see(relay)
      return relay
    })
    await run(200)
    expect(costs.reduce((sum, ms) => sum + ms)).toBe(workedMs)
    costs.fill(0)
    const [newcomer, own] = [watch(far).slow(), [] as number[]]
    asRelay(newcomer, (ms) => own.push(Math.round(ms)))
    await mesh.await(newcomer.fresh())
    expect(own).toEqual([40])
    await mesh.await(
      mesh
        .node(far)
        .runtime.ref(Shop, 'x')
        .with({ [ON_COST]: (ms: number) => own.push(ms) } as InternalOptions)
        .slow(),
    )
    expect(own[1]).toBeGreaterThanOrEqual(39) // A call learns its time, too.
    const before = workedMs
    await mesh.await(relays[0]!.fresh())
    expect(workedMs).toBe(before)
    await mesh.await(room.post('the same result'))
    await run(200)
    expect(costs).toEqual([10, 10, 20])
    await mesh.await(room.post('an error'))
    await run(200)
    expect(costs).toEqual([20, 20, 40])
  })
})

describe('the life of the actor', () => {
  test('after a move or a failover, an unchanged value is not sent again, and a changed one keeps its parts', async () => {
    const { mesh, room, host, far, run } = await stage()
    const seen = see(room.watch.view())
    await run(100)
    const sent = tap(mesh, far)
    await mesh.await(mesh.move(KEY, far))
    await run(500)
    expect(mesh.hostOf(KEY)).toBe(far)
    expect(sent.some(({ kind }) => kind === 'update')).toBe(true)
    expect(patchSizes(sent)).toEqual([])
    expect(seen.states).toHaveLength(1)
    expect(mesh.node(host).runtime.watches.streams.served).toBe(0)
    mesh.crash(far)
    await mesh.await(room.post('second'))
    await mesh.untilTrue(() => seen.values.length === 2)
    expect(seen.values[1]!.messages[0]).toBe(seen.values[0]!.messages[0])
  })

  test('[watch-yields-to-memory]: a watched actor is passivated only for memory, and is followed when it wakes', async () => {
    const { mesh, at, room, host, far, run, evict } = await stage(roomWith({ idleMs: 1000 }))
    const seen = see(room.watch.view())
    await run(20_000)
    expect(mesh.node(host).runtime.host.passive).toBe(0)
    await evict()
    await run(20_000)
    expect([starts, mesh.node(host).runtime.host.passive, seen.last?.live]).toEqual([1, 1, true])
    const other = see(at(far).watch.view())
    await run(200)
    expect([starts, other.values]).toEqual([2, seen.values])
    await evict()
    await mesh.await(room.post('second'))
    await run(200)
    expect(seen.values.map(({ messages }) => messages.length)).toEqual([1, 2])
  })

  test('what onDeactivate changes is shown, and does not wake the actor', async () => {
    class Napping extends roomWith({ idleMs: 1000 }) {
      protected override onDeactivate(): void {
        this.state.naps++
      }
    }
    const { mesh, room, host, run, evict } = await stage(Napping)
    const seen = see(room.watch.naps())
    await evict()
    await run(10_000)
    expect([seen.values, starts, mesh.node(host).runtime.host.passive]).toEqual([[0, 1], 1, 1])
  })

  test('a restore is a change like any other, also of a passivated actor', async () => {
    const { mesh, room, host, run, evict } = await stage()
    const [{ record }] = (await mesh.await(historyOfRef(room))).records as [{ record: number }] & object[]
    await mesh.await(room.post('second'))
    const seen = see(room.watch.count())
    await evict()
    await mesh.await(restoreOne(mesh.node(host).runtime.past.backups, 'Room', 'x', { record }))
    await run(200)
    expect([seen.values, seen.last?.restarts]).toEqual([[2, 1], 0])
  })

  test('[fresh-needs-confirmation], [live-needs-proof]: a host that cannot confirm its journal does not look quiet', async () => {
    const { mesh, at, room, host, far, run } = await stage()
    const seen = see(room.watch.count())
    await run(20_000)
    expect(seen.states).toHaveLength(1)
    mesh.lose(['confirm'], host)
    const late = see(at(far).watch.count())
    await run(5500)
    expect(seen.last).toMatchObject({ value: 1, live: false })
    expect(late.states).toEqual([])
    await expect(mesh.await(room.with({ timeoutMs: 500 }).watch.count().fresh())).rejects.toMatchObject({
      code: 'ACTOR_UNAVAILABLE',
    })
    mesh.lose([])
    await mesh.untilTrue(() => seen.last?.live === true && late.values.length === 1)
  })

  test('a watcher on a host that was cut off and replaced goes on at the next host', async () => {
    const { mesh, at, room, host, run } = await stage()
    const seen = see(at(host).watch.count())
    await run(100)
    mesh.abandon(host)
    await mesh.await(room.post('second'))
    await run(6000)
    expect(seen.last).toMatchObject({ value: 1, live: false })
    mesh.network.heal()
    await mesh.untilTrue(() => seen.last?.value === 2 && seen.last.live)
  })

  test('the host forgets a watcher that has gone, and one that was only cut off comes back', async () => {
    const { mesh, at, room, near, host, run } = await stage()
    const seen = see(room.watch.count())
    await run(100)
    let isCut = true
    tap(mesh, near, () => (isCut ? [] : [0]))
    await run(20_000)
    expect(mesh.node(host).runtime.watches.streams.served).toBe(0)
    await mesh.await(at(host).post('second'))
    isCut = false
    await mesh.untilTrue(() => seen.last?.value === 2 && seen.last.live)
  })

  test('after an accepted loss it begins anew and says so, however far the actor has come since', async () => {
    const { mesh, at, room, near, far, host, run } = await stage(roomWith({ replicas: 1 }))
    const seen = see(room.watch.count())
    await run(100)
    let isCut = true
    tap(mesh, near, () => (isCut ? [] : [0]))
    const { boot } = mesh.node(host).peer
    mesh.crash(host)
    await run(10_000)
    await mesh.await(mesh.node(far).peer.command({ kind: 'acceptLoss', boot, refusal: null }))
    await mesh.untilTrue(() => ![host, ''].includes(mesh.hostOf(KEY)))
    if (mesh.hostOf(KEY) === near) await mesh.await(mesh.move(KEY, far))
    for (const text of 'abcde') await mesh.await(at(far).setTopic(text))
    isCut = false
    await mesh.untilTrue(() => seen.last?.live === true)
    expect(seen.last).toMatchObject({ value: 0, restarts: 1 })
    const late = see(room.watch.count())
    await run(100)
    expect(late.last).toMatchObject({ value: 0, restarts: 0 })
  })
})

describe('the end', () => {
  test.each(['stop', 'delete'] as const)(
    '[watch-targets-incarnation]: `%s` ends the watch, and nothing is left of it',
    async (how) => {
      const { mesh, room, near, far, host, run } = await stage()
      const seen = see(room.watch.count())
      await run(100)
      await mesh.await(mesh.node(far).runtime.delete('Room', 'x', { keepName: how === 'stop' }))
      await run(1000)
      expect(seen.last).toMatchObject({ value: 1, live: false, isOver: true, error: { code: 'ACTOR_DIED' } })
      expect(mesh.registry.shards.of(KEY)!.notices?.[0]?.status === 'stopped').toBe(how === 'stop')
      for (const name of [near, host])
        expect(mesh.node(name).runtime.watches.streams).toEqual({ begun: 0, served: 0 })
    },
  )

  test('an error of the method ends its own watch only', async () => {
    const { mesh, room, run } = await stage()
    const [failing, other] = [see(room.watch.atMost(1)), see(room.watch.atMost(5))]
    await run(100)
    await mesh.await(room.post('second'))
    await run(100)
    expect(failing.last).toMatchObject({ isOver: true, error: { name: 'RangeError', message: 'too many' } })
    expect(other.last).toMatchObject({ value: 2, isOver: false })
  })

  test('a watcher that comes after the state is good again does not get the earlier error', async () => {
    const { mesh, at, room, host, run } = await stage()
    const [{ record }] = (await mesh.await(historyOfRef(room))).records as [{ record: number }] & object[]
    const early = see(room.watch.atMost(1))
    await run(100)
    tap(mesh, host, ({ kind }) => [kind === 'over' ? 500 : 0])
    await mesh.await(at(host).post('second'))
    await run(50)
    await mesh.await(restoreOne(mesh.node(host).runtime.past.backups, 'Room', 'x', { record }))
    const late = see(room.watch.atMost(1))
    await run(1500)
    expect(early.last?.isOver).toBe(true)
    expect(late.last).toMatchObject({ value: 1, isOver: false })
  })

  test('limits: different watches of one actor, the size of a value and of arguments', async () => {
    const { mesh, room, at, far, run } = await stage(Room, { limits: { watchLimit: 2, maxBytes: 1000 } })
    const all = [see(room.watch.view(1)), see(room.watch.view(2))]
    await run(100)
    all.push(see(room.watch.view(3)), see(at(far).watch.view(1)))
    await run(100)
    expect(all.map(({ last }) => (last?.error as MeshError | undefined)?.code)).toEqual([
      undefined,
      undefined,
      'OVERLOADED',
      undefined,
    ])
    for (const letter of 'ab') await mesh.await(room.post(letter.repeat(600)))
    await run(100)
    await expect(mesh.await(at(far).watch.view(2).fresh())).rejects.toMatchObject({ code: 'TOO_LARGE' })
    expect(() => room.watch.view('x'.repeat(70_000) as never)).toThrow('over the limit of 65536')
  })

  test('a host without the method or the class says so', async () => {
    const { mesh } = await stage()
    const { runtime } = await mesh.add('d', [])
    const ends = (method: string) => mesh.await(runtime.ref('Room', 'x').watch[method]!().fresh())
    await expect(ends('post')).rejects.toThrow('give it read: true in Room.options.methods')
    await expect(ends('missing')).rejects.toMatchObject({ code: 'UNKNOWN_METHOD' })
    await expect(mesh.await(runtime.ref('Hall', 'x').watch.view!().fresh())).rejects.toMatchObject({
      code: 'UNKNOWN_TYPE',
    })
  })
})

describe('a class with its own fields', () => {
  class Tally extends Actor {
    static readonly options = { methods: { all: { read: true }, broken: { read: true } } }
    #numbers: number[] = []
    #starts = 0
    getState() {
      return { numbers: this.#numbers, starts: this.#starts }
    }
    loadState({ numbers, starts }: { numbers: number[]; starts: number }): void {
      this.#numbers = numbers
      this.#starts = starts
    }
    protected override onActivate(): void {
      this.#starts++
    }
    add(n: number): void {
      this.#numbers.push(n)
    }
    async addAndFail(n: number): Promise<void> {
      this.#numbers.push(n)
      await held.promise
      throw new Error('no')
    }
    all(): number[] {
      return this.#numbers
    }
    broken(): never {
      this.#numbers.push(-1)
      throw new Error('broken')
    }
  }

  async function tally() {
    const mesh = runtimeMesh()
    return { mesh, ref: (await mesh.add('a', [Tally])).runtime.ref(Tally, 'x') }
  }

  test('[own-state-is-exclusive]: a watch waits its turn, and never sees what a failing call has changed', async () => {
    const { mesh, ref } = await tally()
    const seen = see(ref.watch.all())
    await mesh.untilTrue(() => seen.values.length === 1)
    void ref.add(1)
    const failed = vi.fn()
    ref.addAndFail(2).catch(failed)
    await mesh.clock.run(200)
    held.resolve()
    await mesh.await(ref.add(3))
    await mesh.clock.run(200)
    expect(failed).toHaveBeenCalled()
    expect(seen.values.flat()).not.toContain(2)
    expect(seen.last).toMatchObject({ value: [1, 3], isOver: false })
  })

  test('[failure-discards-object]: a watched method that throws leaves no trace for the others', async () => {
    const { mesh, ref } = await tally()
    await mesh.await(ref.add(1))
    const [broken, seen] = [see(ref.watch.broken()), see(ref.watch.all())]
    await mesh.clock.run(500)
    expect(broken.last?.error?.message).toBe('broken')
    expect(seen.last).toMatchObject({ value: [1], isOver: false })
  })
})

test('a host that has no registry yet survives the frames of a watch that were meant for its last boot', async () => {
  const { mesh, host, near, room, run } = await stage()
  const [{ peer: sender }, { self }] = [mesh.node(near), mesh.node(host).peer]
  const late: (() => void)[] = []
  mesh.network.traceService = (from, to, frame) => {
    if (from === near && to === host) late.push(() => mesh.node(host).peer.service(from, sender.boot, frame))
  }
  room.watch.count().subscribe(() => {})
  await run(500)
  mesh.isolate(host)
  mesh.crash(host)
  await mesh.start(self)
  await run(100)
  expect(mesh.node(host).peer.registry).toBeUndefined()
  expect(late).not.toEqual([])
  for (const deliver of late.splice(0)) deliver()
  await run(1000)
  mesh.network.heal()
  expect(await mesh.await(room.count())).toBe(1)
})
