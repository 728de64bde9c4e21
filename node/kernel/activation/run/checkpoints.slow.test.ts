import { describe, expect, test } from 'vitest'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions, Durability } from '../../../api/actor-options.ts'
import { Counter } from '../../test-support/types.ts'
import { describeType } from '../../type/type-info.ts'

const IDLE_MS = 5000
const EVERY_MS = 1000
const EVERY_CALLS = 5

class Notes extends Actor<{ tokens: string[] }> {
  static readonly options: ActorOptions = {
    durability: { everyMs: EVERY_MS, everyCalls: EVERY_CALLS },
    methods: {
      pay: { durability: 'synced' },
      timed: { durability: { everyMs: EVERY_MS } },
      all: { read: true },
    },
    idleMs: IDLE_MS,
  }
  override state = { tokens: [] as string[] }
  add(token: string): number {
    return this.state.tokens.push(token)
  }
  timed(token: string): number {
    return this.state.tokens.push(token)
  }
  pay(token: string): number {
    return this.state.tokens.push(token)
  }
  all(): string[] {
    return [...this.state.tokens]
  }
  size(): number {
    return this.state.tokens.length
  }
  fail(): never {
    throw new RangeError(`at ${this.state.tokens.length}`)
  }
  async tell(token: string): Promise<number> {
    this.state.tokens.push(token)
    return this.context.actor(Counter, 'told').increment(1)
  }
  async post(token: string): Promise<void> {
    this.state.tokens.push(token)
    await this.context.actor(Counter, 'told').send.increment(1)
  }
  later(token: string, ms: number): void {
    this.schedule.after(ms, this.add, token)
  }
  save(): number {
    return this.state.tokens.length
  }
}
class ManualNotes extends Notes {
  static override readonly options: ActorOptions = {
    durability: 'manual',
    methods: { all: { read: true }, save: { durability: 'synced' } },
    idleMs: IDLE_MS,
  }
}
/** Sends to notes. */
class Sender extends Actor<{ sent: number }> {
  override state = { sent: 0 }
  async send(token: string): Promise<void> {
    this.state.sent++
    await this.context.actor(ManualNotes, 'x').send.add(token)
  }
}

async function peers(names: string, seed = 1): Promise<KernelMesh> {
  const mesh = kernelMesh(seed)
  for (const name of names) await mesh.add(name, [Notes, ManualNotes, Counter, Sender])
  return mesh
}

/** An actor with one durable token, and helpers of the tests. */
async function stage(type: typeof Notes | typeof ManualNotes, seed = 1) {
  const mesh = await peers('abcd', seed)
  const key = `${type.name}/x` as ActorKey
  const ref = mesh.node('a').runtime.ref(type, 'x')
  await mesh.await(ref.add('first'))
  await mesh.await(mesh.node('a').runtime.ref(Counter, 'told').increment(0))
  const host = () => mesh.hostOf(key)
  const saved = () => mesh.node(host()).runtime.host.savedOf(key)!
  if (type === Notes) await mesh.untilTrue(() => saved().unsaved === 0)
  /** From now on, replicas confirm the host, but do not acknowledge its blocks. */
  const hold = (): void => mesh.lose(['append'])
  const letGo = (): void => mesh.lose([])
  const settled = async (promise: Promise<unknown>, ms = 300): Promise<boolean> => {
    let is = false
    const done = (): void => {
      is = true
    }
    promise.then(done, done)
    await mesh.clock.run(ms)
    return is
  }
  /** A reference from a peer that is not the host, so that it survives the host. */
  const other = () => [...mesh.nodes.keys()].find((name) => name !== host())!
  const outside = mesh.node(other()).runtime.ref(type, 'x')
  return { mesh, key, ref: outside, host, saved, hold, letGo, settled, other }
}

describe('durability: { everyMs, everyCalls }', () => {
  test('[checkpoint-when-due] the calls of a checkpoint are answered at once, and written together', async () => {
    const { mesh, ref, saved, hold, letGo, settled } = await stage(Notes)
    hold()
    for (let n = 1; n < EVERY_CALLS; n++) await mesh.await(ref.add(`t${n}`))
    expect(saved()).toMatchObject({ unsaved: EVERY_CALLS - 1 })
    letGo()
    await mesh.clock.run(100)
    expect(saved().unsaved).toBe(EVERY_CALLS - 1)
    await mesh.await(ref.add('the one that makes a checkpoint'))
    await mesh.clock.run(100)
    expect(saved().unsaved).toBe(0)
    expect(await settled(ref.add('alone'), EVERY_MS / 2)).toBe(true)
    expect(saved().unsaved).toBe(1)
    await mesh.clock.run(EVERY_MS)
    expect(saved().unsaved).toBe(0)
  })

  test('[bounded-unsaved-calls] callers wait if more than twice the calls of a checkpoint would be unsaved', async () => {
    const { mesh, ref, saved, hold, letGo, settled } = await stage(Notes)
    hold()
    for (let n = 0; n < 2 * EVERY_CALLS; n++) expect(await settled(ref.add(`t${n}`), 20)).toBe(true)
    const late = ref.add('late')
    expect(await settled(late, 500)).toBe(false)
    letGo()
    await mesh.await(late)
    await mesh.clock.run(100)
    expect(saved().unsaved).toBeLessThanOrEqual(2 * EVERY_CALLS)
  })

  test('[bounded-unsaved-calls] callers wait if an answered call would stay unsaved for more than twice the interval', async () => {
    const { mesh, ref, hold, letGo, settled } = await stage(Notes)
    hold()
    expect(await settled(ref.timed('t0'), 0.9 * EVERY_MS)).toBe(true)
    expect(await settled(ref.timed('t1'), 0.9 * EVERY_MS)).toBe(true)
    expect(await settled(ref.timed('t2'), 0.3 * EVERY_MS)).toBe(true)
    const late = ref.timed('t3')
    expect(await settled(late, 500)).toBe(false)
    letGo()
    await mesh.await(late)
  })

  test('the host dies: only the last answered calls are lost, within the limit', async () => {
    for (let seed = 1; seed <= 15; seed++) {
      const { mesh, key, ref, host } = await stage(Notes, seed)
      const answered = ['first']
      const before = 3 + Math.floor(mesh.random() * 25)
      for (let n = 0; n < before; n++) {
        await mesh.await(ref.add(`t${n}`))
        answered.push(`t${n}`)
      }
      const old = host()
      mesh.crash(old)
      await mesh.untilTrue(() => mesh.hostOf(key) !== old && mesh.hostOf(key) !== '')
      const kept = await mesh.await(ref.all())
      expect(kept).toEqual(answered.slice(0, kept.length))
      expect(kept.length).toBeGreaterThanOrEqual(answered.length - 2 * EVERY_CALLS)
    }
  })

  test('a host that is cut off stops answering at the limit, and its successor has all durable calls', async () => {
    const { mesh, key, host, saved } = await stage(Notes)
    const old = host()
    const here = mesh.node(old).runtime.ref(Notes, 'x')
    const durable = saved().durable
    mesh.abandon(old)
    let answered = 0
    for (let n = 0; n < 4 * EVERY_CALLS; n++)
      here.add(`lost${n}`).then(
        () => answered++,
        () => {},
      )
    let read = false
    here.all().then(
      () => {
        read = true
      },
      () => {},
    )
    await mesh.untilTrue(() => mesh.hostOf(key) !== old && mesh.hostOf(key) !== '')
    await mesh.clock.run(3 * EVERY_MS)
    expect(answered).toBeLessThanOrEqual(2 * EVERY_CALLS)
    expect(read).toBe(false) // a read must confirm that this is still the host
    const now = mesh.hostOf(key)
    const kept = await mesh.await(mesh.node(now).runtime.ref(Notes, 'x').all())
    expect(kept).toEqual(['first'])
    expect(durable).toBeGreaterThanOrEqual(1)
  })

  test('reads, and methods that throw, see unsaved changes without making them durable', async () => {
    const { mesh, ref, saved, hold } = await stage(Notes)
    hold()
    await mesh.await(ref.add('t1'))
    expect(await mesh.await(ref.all())).toEqual(['first', 't1'])
    expect(await mesh.await(ref.size())).toBe(2)
    await expect(mesh.await(ref.fail())).rejects.toMatchObject({ message: 'at 2' })
    expect(saved().unsaved).toBe(1)
  })

  test('a method with synced is answered when its change and all earlier ones are durable', async () => {
    const { mesh, ref, saved, hold, letGo, settled } = await stage(Notes)
    hold()
    await mesh.await(ref.add('t1'))
    const paid = ref.pay('t2')
    expect(await settled(paid)).toBe(false)
    letGo()
    expect(await mesh.await(paid)).toBe(3)
    expect(saved().unsaved).toBe(0)
  })

  test('[relaxed-only-to-caller], [output-gate]: an effect on others waits for all earlier calls, and makes its call durable', async () => {
    const { mesh, ref, saved, hold, letGo, settled } = await stage(Notes)
    const told = mesh.node('a').runtime.ref(Counter, 'told')
    for (const method of ['tell', 'post'] as const) {
      const before = await mesh.await(told.peek())
      await mesh.await(ref.add(`before ${method}`))
      hold()
      const call: Promise<unknown> = ref[method](`by ${method}`)
      expect(await settled(call)).toBe(false)
      // No call may come before, because it would be running there, and a read would wait for it.
      const peek = told.peek()
      expect(await settled(peek)).toBe(true)
      expect(await peek).toBe(before)
      letGo()
      await mesh.await(call)
      expect(saved().unsaved).toBe(0)
      await mesh.clock.run(200)
      expect(await mesh.await(told.peek())).toBe(before + 1)
    }
    hold()
    const later = ref.later('rung', 10)
    expect(await settled(later)).toBe(false)
    letGo()
    await mesh.await(later)
    await mesh.clock.run(1000)
    expect(saved().unsaved).toBe(0)
    expect(await mesh.await(ref.all())).toContain('rung')
  })

  test('[start-is-a-change]: the very first call is answered when the actor is durable, and not before', async () => {
    const { mesh, host, hold, letGo } = await stage(Notes)
    hold()
    const answered = new Set<string>()
    const calls = Array.from({ length: 40 }, (_, n) => {
      const call = mesh.node('a').runtime.ref(Notes, `y${n}`).add('first')
      call.then(
        () => answered.add(`y${n}`),
        () => {},
      )
      return call
    })
    await mesh.clock.run(500)
    const held = calls.flatMap((_, n) => (mesh.hostOf(`Notes/y${n}`) === host() ? `y${n}` : []))
    expect(held.length).toBeGreaterThan(0)
    expect(held.filter((name) => answered.has(name))).toEqual([])
    letGo()
    await mesh.await(Promise.all(calls))
  })

  test('a copy of a call that was answered before it was written gets the same answer, and changes nothing', async () => {
    const { mesh, ref, host, other, hold } = await stage(Notes)
    const { peer } = mesh.node(other())
    const frames: { to: string; frame: Parameters<typeof peer.sendService>[1] }[] = []
    const send = peer.sendService.bind(peer)
    peer.sendService = (to, frame) => {
      if ((frame.body as { kind?: string }).kind === 'call') frames.push({ to, frame })
      return send(to, frame)
    }
    hold()
    expect(await mesh.await(ref.add('once'))).toBe(2)
    expect(host()).toBe(frames[0]!.to)
    for (const { to, frame } of frames) send(to as never, frame)
    await mesh.clock.run(200)
    expect(await mesh.await(ref.all())).toEqual(['first', 'once'])
  })
})

describe("durability: 'manual'", () => {
  test('nothing is written before the class asks for it, and then everything', async () => {
    const { mesh, ref, saved } = await stage(ManualNotes)
    for (let n = 0; n < 300; n++) await mesh.await(ref.add(`t${n}`))
    expect(saved().unsaved).toBeGreaterThanOrEqual(300)
    expect(await mesh.await(ref.save())).toBe(301)
    expect(saved().unsaved).toBe(0)
    await mesh.await(ref.add('after'))
    expect(saved().unsaved).toBe(1)
  })

  test('the host dies: the state is that of the last checkpoint', async () => {
    const { mesh, ref, host, key } = await stage(ManualNotes)
    await mesh.await(ref.add('saved'))
    await mesh.await(ref.save())
    await mesh.await(ref.add('lost'))
    const old = host()
    mesh.crash(old)
    await mesh.untilTrue(() => mesh.hostOf(key) !== old && mesh.hostOf(key) !== '')
    expect(await mesh.await(ref.all())).toEqual(['first', 'saved'])
  })

  test('everything is written before an actor is passivated, moved or killed', async () => {
    const { mesh, ref, host, key, saved } = await stage(ManualNotes)
    await mesh.await(ref.add('before a rest'))
    await mesh.untilTrue(() => mesh.node(host()).runtime.host.passive === 1)
    expect(saved().unsaved).toBe(0)
    await mesh.await(ref.add('before a move'))
    const to = [...mesh.nodes.keys()].find((name) => name !== host())!
    void mesh.move(key, to)
    await mesh.untilTrue(() => host() === to)
    expect(await mesh.await(ref.add('before a kill'))).toBe(4)
    await mesh.await(mesh.node('a').runtime.restart('ManualNotes', 'x', { force: true }))
    expect(await mesh.await(ref.all())).toEqual(['first', 'before a rest', 'before a move', 'before a kill'])
  })

  test('a received send is durable before its sender removes it', async () => {
    const { mesh, ref, host, key, saved } = await stage(ManualNotes)
    const sender = mesh.node('a').runtime.ref(Sender, 's')
    await mesh.await(ref.add('before'))
    await mesh.await(sender.send('sent'))
    await mesh.clock.run(500)
    expect(saved().unsaved).toBe(0)
    const old = host()
    mesh.crash(old)
    await mesh.untilTrue(() => mesh.hostOf(key) !== old && mesh.hostOf(key) !== '')
    expect(await mesh.await(ref.all())).toEqual(['first', 'before', 'sent'])
  })
})

test('invalid policies of a type are refused at once', () => {
  const of = (options: ActorOptions) => () => {
    class Odd extends Actor {
      static readonly options = options
      go(): void {}
    }
    return describeType(Odd)
  }
  for (const checkpoint of [{}, { everyMs: 0 }, { everyCalls: 1.5 }, { every: 5 }, 'never', null, 5])
    expect(of({ durability: checkpoint as Durability })).toThrow(
      /Odd.options.durability is .*'synced', 'manual'/,
    )
  expect(of({ methods: { gone: { durability: 'manual' } } })).toThrow(
    'Odd.options.methods names gone, which is not a method of Odd',
  )
  expect(of({ methods: { go: { durability: { everyMs: -1 } } } })).toThrow(
    'methods.go.durability is {"everyMs":-1}',
  )
})
