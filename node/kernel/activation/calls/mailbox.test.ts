import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type BootId, bootId, peerId } from '../../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { MeshError } from '../../../api/errors.ts'
import type { ServiceFrame } from '../../../ports/ports.ts'
import { Mailbox } from './mailbox.ts'

const caller = (index: number): BootId => bootId(peerId(`p${index}`), '0'.repeat(32))

describe('mailbox', () => {
  test('[callers-take-turns], [fifo-per-caller]: random callers take turns, and each one’s calls keep their order', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.oneof(fc.integer({ min: 0, max: 4 }), fc.constant('take' as const))),
        (steps) => {
          const mailbox = new Mailbox<readonly [number, number]>()
          const sent = [0, 0, 0, 0, 0]
          const taken = [0, 0, 0, 0, 0]
          /** For each caller: the calls of others that ran since its first one began to wait. */
          const others: number[][] = [[], [], [], [], []]
          for (const step of steps) {
            if (step !== 'take') {
              mailbox.push(caller(step), [step, sent[step]!++])
              continue
            }
            const call = mailbox.shift()
            expect(call === undefined).toBe(sent.every((count, index) => count === taken[index]))
            if (call === undefined) continue
            const [who, n] = call
            expect(n).toBe(taken[who]!++) // [fifo-per-caller]
            for (const [index, seen] of others.entries()) {
              if (index === who || sent[index] === taken[index]) others[index] = []
              else seen.push(who)
              // [callers-take-turns]: no caller has two turns before a waiting one has its first.
              expect(new Set(others[index]).size).toBe(others[index]!.length)
            }
          }
          expect(mailbox.size).toBe(sent.reduce((sum, count, index) => sum + count - taken[index]!, 0))
          expect([...mailbox]).toHaveLength(mailbox.size)
        },
      ),
    )
  })

  test('[shed-largest-caller] the caller with most waiting calls loses its newest one, but not to a caller with as many', () => {
    const mailbox = new Mailbox<string>()
    for (const call of ['a1', 'a2', 'a3']) mailbox.push(caller(0), call)
    mailbox.push(caller(1), 'b1')
    expect(mailbox.giveWay(caller(0))).toBe(undefined)
    expect(mailbox.giveWay(caller(2))).toBe('a3')
    expect(mailbox.giveWay(caller(1))).toBe(undefined)
    expect(mailbox.giveWay(caller(2))).toBe('a2')
    expect(mailbox.giveWay(caller(2))).toBe(undefined)
    expect(mailbox.takeAll()).toEqual(['a1', 'b1'])
    expect(mailbox.remove(caller(1), 'b1')).toBe(false)
  })
})

let open = Promise.withResolvers<void>()
let broken = false

class Desk extends Actor<{ served: string[] }> {
  override state = { served: [] as string[] }
  constructor() {
    super()
    if (broken) throw new Error('not ready')
  }
  async serve(who: string): Promise<void> {
    if (who === 'first') await open.promise
    this.state.served.push(who)
  }
  served(): readonly string[] {
    return this.state.served
  }
}

type Outcome = 'done' | 'full'
const outcome = (call: Promise<unknown>): Promise<Outcome> =>
  call.then(
    () => 'done' as const,
    (error: unknown) => {
      expect(error).toMatchObject({ name: 'MeshError', code: 'MAILBOX_FULL' })
      expect((error as MeshError<'MAILBOX_FULL'>).executed).toBe('no')
      return 'full' as const
    },
  )

describe('a full mailbox', () => {
  const start = async (): Promise<KernelMesh> => {
    open = Promise.withResolvers()
    const mesh = kernelMesh(2)
    await mesh.add('a', [Desk], { limits: { mailboxLimit: 8 } })
    for (const name of ['b', 'c']) await mesh.add(name, [])
    await mesh.await(mesh.node('b').runtime.call('Desk', 'd', 'served', []))
    return mesh
  }
  const callsOf = (mesh: KernelMesh, peer: string, names: readonly string[]): Promise<Outcome>[] =>
    names.map((name) => outcome(mesh.node(peer).runtime.call('Desk', 'd', 'serve', [name])))
  const names = (prefix: string, count: number): string[] =>
    Array.from({ length: count }, (_, index) => `${prefix}${index}`)

  test('a caller with many calls does not keep others out, and callers take turns', async () => {
    const mesh = await start()
    const flood = callsOf(mesh, 'b', ['first', ...names('b', 20)])
    await mesh.clock.run(100)
    const others = callsOf(mesh, 'c', names('c', 2))
    await mesh.clock.run(100)
    open.resolve()
    expect(await mesh.await(Promise.all(others))).toEqual(['done', 'done'])
    const flooded = await mesh.await(Promise.all(flood))
    expect(flooded.map((each) => each === 'done')).toEqual([...Array(6).fill(true), ...Array(15).fill(false)])
    expect(await mesh.await(mesh.node('c').runtime.call('Desk', 'd', 'served', []))).toEqual([
      'first',
      'b0',
      'c0',
      'b1',
      'c1',
      'b2',
      'b3',
      'b4',
    ])
  })

  test('a refused call stays refused: a late copy gets the same answer and never runs', async () => {
    const mesh = await start()
    const { peer } = mesh.node('b')
    const sent: ServiceFrame[] = []
    const send = peer.sendService.bind(peer)
    peer.sendService = (to, frame) => {
      sent.push(frame)
      return send(to, frame)
    }
    const flood = callsOf(mesh, 'b', ['first', ...names('b', 8)])
    await mesh.clock.run(100)
    const gaveWay = sent[7]!
    const refused = sent[8]!
    const other = callsOf(mesh, 'c', ['c0'])
    await mesh.clock.run(100)
    open.resolve()
    await mesh.await(Promise.all([...flood, ...other]))
    for (const frame of [gaveWay, refused]) peer.sendService(mesh.node('a').peer.self, frame)
    await mesh.clock.run(1000)
    const served = await mesh.await(mesh.node('c').runtime.call('Desk', 'd', 'served', []))
    expect(served).toEqual(['first', 'b0', 'c0', ...names('b', 6).slice(1)])
  })

  test('the same holds while the actor is not ready yet', async () => {
    const mesh = await start()
    broken = true
    mesh.crash('a')
    await mesh.add('a', [Desk], { limits: { mailboxLimit: 8 } })
    await mesh.clock.run(100)
    open.resolve()
    const flood = callsOf(mesh, 'b', names('b', 12))
    await mesh.clock.run(100)
    const others = callsOf(mesh, 'c', names('c', 2))
    await mesh.clock.run(100)
    broken = false
    expect(await mesh.await(Promise.all(others))).toEqual(['done', 'done'])
    const flooded = await mesh.await(Promise.all(flood))
    expect(flooded.filter((each) => each === 'done')).toHaveLength(6)
  })
})

test('while many waiting calls run one after the other, timers still fire', async () => {
  const mesh = kernelMesh()
  let worked = 0
  class Mill extends Actor<{ sacks: number }> {
    override state = { sacks: 0 }
    async open(): Promise<void> {
      await open.promise
    }
    grind(): number {
      worked += 5
      mesh.clock.skip(5)
      return ++this.state.sacks
    }
  }
  open = Promise.withResolvers()
  const mill = (await mesh.add('a', [Mill])).runtime.ref(Mill, 'm')
  const opening = mill.open()
  await mesh.clock.run(100)
  const sacks = Array.from({ length: 100 }, () => mill.grind())
  const atTimer = new Promise<number>((resolve) => {
    mesh.clock.set(0, () => resolve(worked))
  })
  open.resolve()
  expect(await mesh.await(atTimer)).toBeLessThan(100)
  await mesh.await(opening)
  expect(await mesh.await(Promise.all(sacks))).toEqual(sacks.map((_, index) => index + 1))
})
