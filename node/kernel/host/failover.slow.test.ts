import { describe, expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import {
  type KernelMesh,
  type KernelPeer,
  type KernelPeerOptions,
  kernelMesh,
} from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { MeshError } from '../../api/errors.ts'
import { Counter, Relay, Store } from '../test-support/types.ts'

const types = [Counter, Store, Relay]

async function peers(names: string, seed = 1, init: KernelPeerOptions = {}): Promise<KernelMesh> {
  const mesh = kernelMesh(seed)
  for (const name of names) await mesh.add(name, types, init)
  return mesh
}
const other = (mesh: KernelMesh, not: string): KernelPeer =>
  [...mesh.nodes.values()].find((node) => node.peer.self !== not)!
const failure = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    (value) => {
      throw new Error(`resolved with ${String(value)}`)
    },
    (error: unknown) => error,
  )

describe('failover', () => {
  test('[no-acknowledged-call-is-lost]: a host crashes; every acknowledged call is there, and the next call says restored', async () => {
    const recovered: object[] = []
    const mesh = await peers('abcd', 1, { events: { recovered: (event) => recovered.push(event) } })
    const call = (name: string) => mesh.node(name).runtime.ref(Counter, 'x', 100)
    await mesh.await(call('a').increment(1))
    await mesh.await(call('a').note('before'))
    const host = mesh.hostOf('Counter/x')
    mesh.crash(host)
    const { runtime, peer } = other(mesh, host)
    const counter = runtime.ref(Counter, 'x', 100)
    expect(await mesh.await(counter.increment(1))).toBe(102)
    expect(await mesh.await(counter.note('after'))).toEqual(['before', 'after'])
    const where = await mesh.await(counter.where())
    expect(where).toMatchObject({ restored: true, restarts: 1, epoch: 2 })
    expect(recovered).toEqual([expect.objectContaining({ actor: 'Counter/x', epoch: 2, sequence: 3 })])
    expect(peer.registry).toBeDefined()
  })

  test('a host that has no registry yet survives what was meant for its last boot', async () => {
    const mesh = await peers('abc')
    const { runtime, peer: head } = mesh.node('a')
    const { self } = mesh.node('b').peer
    const late: ((to: KernelPeer['peer']) => void)[] = []
    mesh.network.traceService = (from, to, frame) => {
      if (from === head.self && to === self) late.push((peer) => peer.service(from, head.boot, frame))
    }
    mesh.network.trace = (from, to, message) => {
      if (from === head.self && to === self) late.push((peer) => peer.message(from, head.boot, message))
    }
    const counter = runtime.ref(Counter, 'x', 0)
    await mesh.await(counter.increment(1))
    await mesh.await(mesh.move('Counter/x', 'b'))
    await mesh.untilTrue(() => mesh.hostOf('Counter/x') === 'b')
    await mesh.await(runtime.transactions.run((tx) => tx.actor(Counter, 'x', 0).increment(1)))
    await mesh.await(runtime.has('Counter', 'x'))
    await mesh.await(counter.increment(1))
    const { key: shard, epoch } = mesh.registry.shards.of('Counter/x' as ActorKey)!
    const { key: journal } = mesh.journalsOf('b')[0]!

    mesh.isolate('b')
    mesh.crash('b')
    await mesh.start(self)
    await mesh.clock.run(100)
    const { peer } = mesh.node('b')
    expect(peer.registry).toBeUndefined()
    const suggestion = { kind: 'suggest', shard, epoch, to: head.self } as const
    expect(() => peer.message(head.self, head.boot, suggestion)).not.toThrow()
    peer.message(head.self, head.boot, { kind: 'roll', journal })
    for (const deliver of late.splice(0)) deliver(peer)
    await mesh.clock.run(1000)
    mesh.network.heal()
    expect(await mesh.await(mesh.node('b').runtime.ref(Counter, 'x', 0).increment(1))).toBe(4)
  })

  test('an idle actor is restored, copied and trimmed in the background, and old journals are retired', async () => {
    const mesh = await peers('abcd')
    for (let index = 0; index < 30; index++) {
      await mesh.await(mesh.node('a').runtime.ref(Counter, `n${index}`, index).increment(1))
    }
    mesh.crash('b')
    await mesh.clock.run(5000)
    const { shards, journals, boots } = mesh.registry
    for (const entry of shards.values())
      expect({ key: entry.key, segments: entry.segments }).toEqual({ key: entry.key, segments: [] })
    for (const journal of journals.values()) expect(boots.get(journal.boot)?.status).toBe('live')
    for (let index = 0; index < 30; index++) {
      expect(await mesh.await(mesh.node('c').runtime.ref(Counter, `n${index}`).get())).toBe(index + 1)
    }
  })

  test('[exactly-once-in-state]: a call whose answer was lost with its host returns its first result and has one effect', async () => {
    for (let seed = 1; seed < 20; seed++) {
      const mesh = await peers('abcd', seed)
      const { runtime } = mesh.node('a')
      await mesh.await(runtime.ref(Counter, 'x').increment(1))
      const host = mesh.hostOf('Counter/x')
      if (host === 'a') continue
      const calls = Array.from({ length: 5 }, () => runtime.ref(Counter, 'x').increment(1))
      await mesh.clock.run(mesh.random() * 15)
      mesh.crash(host)
      expect(await mesh.await(Promise.all(calls))).toEqual([2, 3, 4, 5, 6])
      expect(await mesh.await(runtime.ref(Counter, 'x').get())).toBe(6)
    }
  })

  test('[one-writer]: a host that is cut off answers neither writes nor reads nor errors, and its successor continues', async () => {
    const mesh = await peers('abcd')
    await mesh.await(mesh.node('a').runtime.ref(Counter, 'x').increment(1))
    const host = mesh.hostOf('Counter/x')
    mesh.abandon(host)
    const cutOff = mesh.node(host).runtime
    const outcomes = [
      cutOff.ref(Counter, 'x').increment(100),
      cutOff.ref(Counter, 'x').get(),
      cutOff.ref(Counter, 'x').peek(),
      cutOff.ref(Counter, 'x').failAfter(1),
    ].map((call) => call.catch(() => 'failed'))
    let settled = 0
    for (const outcome of outcomes) void outcome.then(() => settled++)
    expect(await mesh.await(other(mesh, host).runtime.ref(Counter, 'x').increment(1))).toBe(2)
    expect(settled).toBe(0)
    mesh.network.heal()
    // The cut-off peer is fenced. Its calls have IDs of its dead boot, so they are refused or time out.
    // Only the declared read asks again, and gets the successor's state [read-survives-fencing].
    expect(await mesh.await(Promise.all(outcomes))).toEqual(['failed', 'failed', 2, 'failed'])
    expect(await mesh.await(mesh.node(host).runtime.ref(Counter, 'x').get())).toBe(2)
  })

  test('[output-gate]: nothing of an unacknowledged change is seen: not by a reader, a thrower or another actor', async () => {
    const mesh = await peers('abc')
    const { runtime } = mesh.node('a')
    await mesh.await(runtime.ref(Counter, 'x').increment(1))
    await mesh.await(runtime.ref(Relay, 'r').forward('y', 1))
    mesh.lose(['append'])
    const write = runtime.ref(Counter, 'x').increment(10)
    await mesh.clock.run(20)
    const seen: string[] = []
    const note = (what: string, promise: Promise<unknown>) => {
      promise.then(
        () => seen.push(what),
        () => seen.push(what),
      )
      return promise.catch(() => {})
    }
    const relay = runtime.ref(Relay, 'r')
    const all = [
      note('write', write),
      note('read', runtime.ref(Counter, 'x').get()),
      note('throw', runtime.ref(Counter, 'x').failAfter(1)),
      note('relay', relay.forward('y', 1)),
      note('relay again', relay.forward('y', 1)),
    ]
    await mesh.clock.run(500)
    expect(seen).toEqual([])
    mesh.lose([])
    await mesh.await(Promise.all(all))
    expect(seen.slice().sort()).toEqual(['read', 'relay', 'relay again', 'throw', 'write'])
    expect(await mesh.await(runtime.ref(Counter, 'y').get())).toBe(3)
  })

  test('a false alarm: the host is fenced and gets a new boot, and the call continues with its ID', async () => {
    const mesh = await peers('abc')
    const { runtime } = mesh.node('a')
    for (let round = 0; round < 5; round++) {
      const call = runtime.ref(Counter, 'x').increment(1)
      await mesh.clock.run(mesh.random() * 10)
      const host = mesh.hostOf('Counter/x')
      if (host !== '' && host !== 'a') mesh.fence(host)
      expect(await mesh.await(call)).toBe(round + 1)
    }
  })

  test('nested calls are executed once when their caller is executed again', { tags: 'night' }, async () => {
    for (let seed = 1; seed < 25; seed++) {
      const mesh = await peers('abcde', seed)
      const { runtime } = mesh.node('a')
      await mesh.await(runtime.ref(Relay, 'r').twice('c', 1))
      const host = mesh.hostOf('Relay/r')
      if (host === 'a' || mesh.hostOf('Counter/c') === host) continue
      const call = runtime.ref(Relay, 'r').forward('c', 10)
      await mesh.clock.run(2 + mesh.random() * 25)
      mesh.crash(host)
      expect(await mesh.await(call)).toBe(12)
      expect(await mesh.await(runtime.ref(Counter, 'c').get())).toBe(12)
    }
  })

  test('a roll: the next write is a snapshot, idle actors are copied, and the old journal is removed', async () => {
    const mesh = await peers('abc')
    for (let index = 0; index < 10; index++)
      await mesh.await(mesh.node('a').runtime.ref(Counter, `n${index}`).increment(1))
    const host = mesh.hostOf('Counter/n0')
    const [before] = mesh.journalsOf(host)
    await mesh.await(mesh.roll(host))
    await mesh.clock.run(3000)
    expect(mesh.registry.journals.has(before!.key)).toBe(false)
    mesh.crash(host)
    for (let index = 0; index < 10; index++) {
      expect(await mesh.await(other(mesh, host).runtime.ref(Counter, `n${index}`).increment(1))).toBe(2)
    }
  })

  test('maxRetries: 0 fails a call whose host was lost instead of repeating it', async () => {
    const mesh = await peers('abcd')
    const { runtime } = mesh.node('a')
    await mesh.await(runtime.ref(Counter, 'x').increment(1))
    const host = mesh.hostOf('Counter/x')
    expect(host).not.toBe('a')
    const call = runtime.ref(Counter, 'x').with({ maxRetries: 0 }).slowly(1, 1_000_000)
    await mesh.clock.run(5)
    mesh.crash(host)
    const error = (await mesh.await(failure(call))) as MeshError<'ACTOR_UNAVAILABLE'>
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
    expect(error.executed).toBe('unknown')
  })

  test('[retry-joins-call], [cache-unwritten-answers]: a repeated call does not start again, neither while it runs nor after it threw', async () => {
    let runs = 0
    let lasts = Promise.resolve()
    class Once extends Actor<{ runs: number }> {
      override state = { runs: 0 }
      async slow(): Promise<number> {
        runs++
        this.state.runs++
        await lasts
        return this.state.runs
      }
      fail(): never {
        runs++
        throw new Error(`run ${runs}`)
      }
    }
    const mesh = kernelMesh()
    for (const name of ['a', 'b', 'c']) await mesh.add(name, [Once])
    const caller = [...mesh.nodes.values()][0]!
    await mesh.await(caller.runtime.ref(Once, 'x').slow())
    const host = mesh.hostOf('Once/x')
    const from = other(mesh, host)
    const frames: unknown[] = []
    const { sendService } = from.peer
    from.peer.sendService = (to, frame) => {
      const body = frame.body as { readonly kind?: string }
      const copies = body.kind === 'call' ? 3 : 1
      if (body.kind === 'call') frames.push(body)
      for (let copy = 1; copy < copies; copy++) sendService.call(from.peer, to, frame)
      return sendService.call(from.peer, to, frame)
    }
    runs = 0
    const { promise, resolve } = Promise.withResolvers<void>()
    lasts = promise
    const slow = from.runtime.ref(Once, 'x').slow()
    await mesh.clock.run(100) // the copies arrive while it runs
    resolve()
    expect(await mesh.await(slow)).toBe(2)
    expect(runs).toBe(1)
    const error = (await mesh.await(failure(from.runtime.ref(Once, 'x').fail()))) as Error
    sendService.call(from.peer, mesh.node(host).peer.self, { service: 'call', body: frames.at(-1) })
    await mesh.clock.run(100)
    expect({ runs, message: error.message, frames: frames.length }).toEqual({
      runs: 2,
      message: 'run 2',
      frames: 2,
    })
  })

  test('a state of many parts is restored, and a peer without a copy can read the journal', async () => {
    const mesh = await peers('abcdef', 3)
    const { runtime } = mesh.node('a')
    const big = new Uint8Array(5 * 1024 * 1024).map((_, index) => index % 251)
    await mesh.await(runtime.ref(Store, 's').put('big', big))
    await mesh.await(runtime.ref(Store, 's').put('small', 'after'))
    for (let round = 0; round < 4; round++) {
      const { key: actor, epoch } = mesh.registry.shards.of('Store/s' as ActorKey)!
      const replicas = new Set(
        [...mesh.registry.journals.values()].flatMap((log) => log.replicas.map((replica) => replica.peer)),
      )
      const to = [...mesh.nodes.keys()].find((name) => !replicas.has(name)) ?? mesh.node('b').peer.self
      await mesh.await(mesh.node('a').peer.command({ kind: 'move', shard: actor, epoch, to }))
      await mesh.untilTrue(() => mesh.hostOf('Store/s') === to || round > 2)
      const back = await mesh.await(runtime.ref(Store, 's').get('big'))
      expect(Buffer.compare(back as Uint8Array, big)).toBe(0)
      expect(await mesh.await(runtime.ref(Store, 's').get('small'))).toBe('after')
    }
  })
})

test.each([0, 50])(
  'a shard that returns to its owner keeps its actors, with an idle time of %d ms',
  async (idleMs) => {
    const mesh = kernelMesh()
    const { runtime, peer } = await mesh.add('a', [Counter], { limits: { idleMs } })
    await mesh.await(runtime.ref(Counter, 'x').increment(7))
    await mesh.clock.run(1000)
    const { key, epoch } = [...mesh.registry.shards.values()][0]!
    await mesh.await(peer.command({ kind: 'move', shard: key, epoch, to: peer.self }))
    await mesh.clock.run(5000)
    expect(mesh.registry.shards.get(key)).toMatchObject({ epoch: epoch + 1, segments: [] })
    expect(await mesh.await(runtime.ref(Counter, 'x').get())).toBe(7)
  },
)
