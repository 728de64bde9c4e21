// Warnings in simulated time: of real actors on a mesh in memory, and of what a peer's machine does.

import { expect, test } from 'vitest'
import { parseActorKey } from '../../../mesh/ids.ts'
import type { Liveness } from '../../../mesh/membership/types.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import { CallWarnings } from './call-warnings.ts'
import { DiskTrend } from './disk-trend.ts'
import { HeadChanges } from './head-changes.ts'
import type { Warning } from './lasting-warnings.ts'
import { Warnings } from './warnings.ts'

interface Watched {
  readonly mesh: RuntimeMesh
  readonly warnings: Warnings
  /** What the log got. */
  readonly told: string[]
  /** Lets time pass, with a look at every second of it. */
  readonly pass: (seconds: number) => Promise<void>
}

const GB = 2 ** 30

/** A mesh of one peer that has the actors. */
async function watched(
  ofMesh: () => readonly Warning[] = () => [],
  background = { share: 0, backlog: { compaction: 0, inventory: 0 } },
): Promise<Watched> {
  const mesh = runtimeMesh()
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => void mesh.clock.set(ms, resolve))
  class Ship extends Actor<{ sent: number }> {
    override state = { sent: 0 }
    async send(ms: number): Promise<void> {
      await sleep(ms)
      this.state.sent++
    }
    async tow(other: string): Promise<void> {
      const ship = this.context.actor('Ship', other) as unknown as Ship
      await ship.send(60_000)
    }
  }
  class Slow extends Actor<object> {
    override state = {}
    override async onActivate(): Promise<void> {
      await sleep(20_000)
    }
    ping(): void {}
  }
  const { runtime } = await mesh.add('a', [Ship, Slow])
  const told: string[] = []
  const warnings = new Warnings({
    background,
    runtime,
    ofMesh,
    busyTimeoutMs: 10_000,
    roomBytes: () => 100 * GB,
    warn: (code, text) => void told.push(`${code} ${text}`),
  })
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await mesh.clock.run(1000)
      warnings.look(mesh.clock.now)
    }
  }
  return { mesh, warnings, told, pass }
}

const call = ({ mesh }: Watched, type: string, name: string, method: string, ...args: unknown[]): void =>
  void mesh
    .node('a')
    .runtime.call(type, name, method, args, { timeoutMs: 600_000 })
    .catch(() => {})

test('a method that hangs is told once, with its actor, who waits and what to do, and again when it is over', async () => {
  const peer = await watched()
  call(peer, 'Ship', 'x', 'send', 60_000)
  for (let calls = 0; calls < 3; calls++) call(peer, 'Ship', 'x', 'send', 1)
  await peer.pass(4)
  expect(peer.warnings.full).toEqual({ warnings: [] })
  await peer.pass(10)
  expect(peer.told).toEqual([
    expect.stringMatching(
      /^LONG_CALL Ship\.send has been running on Ship\/x for [78] s, and 3 calls wait for it\. If it hangs, "mesh actors restart --force Ship\/x"/,
    ),
  ])
  const text = expect.stringContaining('on Ship/x for 14 s')
  expect(peer.warnings.full).toEqual({
    warnings: [text],
    warningDetails: [{ code: 'LONG_CALL', text, actors: [{ type: 'Ship', name: 'x' }] }],
  })
  await peer.pass(50)
  expect(peer.warnings.full).toEqual({ warnings: [] })
  await peer.pass(10)
  expect(peer.told.slice(1)).toEqual([
    'LONG_CALL resolved: no call of Ship.send is running unusually long on this peer',
  ])
})

test('a lock that lasts is told with its transaction, and without the advice for a method', () => {
  const lock = { primary: parseActorKey('Ship/y') }
  const running = [{ method: '#lock', forMs: 8000, lock }]
  const activity = { waiting: 0, waitingMs: 0, saving: 0, savingMs: 0, running }
  const warnings = new CallWarnings({
    host: {
      activity: () => [[parseActorKey('Ship/x'), activity]],
      problemOf: () => '',
      savedOf: () => undefined,
    },
  })
  expect(warnings.look(0).map(({ text }) => text)).toEqual([
    'Ship/x has been locked for 8 s by a transaction of the app. It has voted, and waits for the decision of Ship/y. "mesh explain Ship/x" says more',
  ])
})

test('a method that waits for another actor is told with what it waits for', async () => {
  const peer = await watched()
  call(peer, 'Ship', 'x', 'tow', 'y')
  await peer.pass(10)
  expect(peer.told).toEqual([
    expect.stringMatching(/^LONG_CALL Ship\.tow .* on Ship\/x for \d s\. It waits for an answer of Ship\/y$/),
    expect.stringMatching(
      /^LONG_CALL Ship\.send .* on Ship\/y for \d s\. If it hangs, "mesh actors restart --force Ship\/y"/,
    ),
  ])
})

test('an actor that always has reads on their way to its replicas causes no warning, and one whose reads stay there is', () => {
  const actor = parseActorKey('Ship/x')
  const told = (savingMs: number): number => {
    const reads = { waiting: 0, waitingMs: 0, saving: 5, savingMs, running: [] }
    const warnings = new CallWarnings({
      host: {
        activity: () => [[actor, reads]],
        problemOf: () => '',
        savedOf: () => ({ durable: 7, unsaved: 0 }),
      },
    })
    return Array.from({ length: 20 }, (_, second) => warnings.look(second * 1000)).flat().length
  }
  expect(told(3)).toBe(0)
  expect(told(8000)).toBeGreaterThan(0)
})

test('calls that wait for a moving transfer cause no warning', () => {
  const running = [{ method: 'train', forMs: 60_000 }]
  const activity = {
    waiting: 0,
    waitingMs: 0,
    saving: 1,
    savingMs: 60_000,
    running,
    isStoring: true,
  } as const
  const warnings = new CallWarnings({
    host: {
      activity: () => [[parseActorKey('Ship/x'), activity]],
      problemOf: () => '',
      savedOf: () => ({ durable: 7, unsaved: 1 }),
    },
  })
  expect(Array.from({ length: 20 }, (_, second) => warnings.look(second * 1000)).flat()).toEqual([])
})

test('somebody who watches the key-value store causes no warning', async () => {
  const peer = await watched()
  const { kv } = peer.mesh.node('a').runtime
  const over = new AbortController()
  const watching = (async () => {
    for await (const _ of kv.watch('x', { signal: over.signal }));
  })().catch(() => {})
  await peer.pass(30)
  expect(peer.mesh.node('a').runtime.watches.streams.served).toBe(1)
  expect(peer.told).toEqual([])
  over.abort()
  await peer.mesh.await(watching)
})

test('a method that usually takes long is told only when it takes much longer', async () => {
  const peer = await watched()
  for (let runs = 0; runs < 4; runs++) {
    call(peer, 'Ship', 'x', 'send', 10_000)
    await peer.pass(30)
  }
  peer.told.length = 0
  call(peer, 'Ship', 'x', 'send', 25_000)
  await peer.pass(50)
  expect(peer.told).toEqual([])
  call(peer, 'Ship', 'x', 'send', 60_000)
  await peer.pass(40)
  expect(peer.told).toEqual([expect.stringMatching(/for \d\d s \(usually \d+ s\)/)])
})

test('60 calls that wait for one slow actor are told, and a burst that is over within a second is not', async () => {
  const peer = await watched()
  for (let calls = 0; calls < 60; calls++) call(peer, 'Ship', 'burst', 'send', 10)
  await peer.pass(20)
  expect(peer.told).toEqual([])
  for (let calls = 0; calls < 60; calls++) call(peer, 'Ship', 'x', 'send', 500)
  await peer.pass(10)
  expect(peer.told).toEqual([
    expect.stringMatching(
      /^LONG_MAILBOX \d\d calls wait for Ship\/x, the first one for \d s: .* Make Ship\.send faster/,
    ),
  ])
  await peer.pass(60)
  expect(peer.told).toHaveLength(2)
  expect(peer.told[1]).toContain('resolved: ')
})

test('an actor that does not get ready is told, with what others may not hear apart', async () => {
  const peer = await watched()
  call(peer, 'Slow', 'x', 'ping')
  await peer.pass(15)
  expect(peer.told).toEqual([
    expect.stringMatching(
      /^NOT_READY Slow\/x has not been ready for \d s, and 1 call waits for it: its constructor or onActivate/,
    ),
  ])
  expect(peer.warnings.shared.warnings).toEqual([expect.stringMatching(/1 call waits for it$/)])
  await peer.pass(30)
  expect(peer.told).toHaveLength(2)
})

test('calls that wait for silent replicas are told', async () => {
  const peer = await watched()
  for (const name of 'bc') await peer.mesh.add(name, [])
  await peer.mesh.await(peer.mesh.node('a').runtime.call('Ship', 'x', 'send', [1]))
  peer.mesh.lose(['append', 'confirm'])
  call(peer, 'Ship', 'x', 'send', 1)
  await peer.pass(15)
  expect(peer.told).toEqual([expect.stringMatching(/^NOT_SAVED calls of Ship\/x .* for \d s/)])
})

test('a warning of the mesh that comes and goes is told once, and one of a moment never', async () => {
  const warning: Warning = { key: 'x', code: 'AT_RISK', text: 'it is bad', over: 'it is good' }
  let present: readonly Warning[] = []
  const peer = await watched(() => present)
  present = [warning]
  await peer.pass(1)
  present = []
  await peer.pass(20)
  expect(peer.told).toEqual([])
  for (let times = 0; times < 10; times++) {
    present = [warning]
    await peer.pass(4)
    present = []
    await peer.pass(4)
  }
  expect(peer.told).toEqual(['AT_RISK it is bad'])
  await peer.pass(10)
  expect(peer.told).toEqual(['AT_RISK it is bad', 'AT_RISK resolved: it is good'])
})

function watchedHeads() {
  const liveness = new Map<string, Liveness>()
  const peers = new Map<string, { leaving: boolean }>()
  const members = () => ['a', 'b', 'c'].map((peer) => ({ peer, liveness: liveness.get(peer) ?? 'alive' }))
  const changes = new HeadChanges({ members, registry: { peers } } as never)
  const begin = (head: string, second: number) => {
    changes.began({ peerId: head, name: head }, second * 1000)
    return changes.warnings(second * 1000)
  }
  return { changes, liveness, peers, begin }
}

test('a head that is lost often causes a warning, and one that is replaced does not', () => {
  const { changes, liveness, begin } = watchedHeads()
  expect([begin('a', 0), begin('b', 10), begin('b', 11), begin('c', 20)].flat()).toEqual([])
  liveness.set('c', 'dead')
  expect(begin('a', 60)).toMatchObject([{ text: expect.stringMatching(/lost 3 times .* is now a\./) }])
  expect(changes.warnings(131_000)).toEqual([])
  expect(changes.count).toBe(3)
})

test('the hand-overs of a deployment are no losses of the head', () => {
  const { changes, liveness, peers, begin } = watchedHeads()
  begin('a', 0)
  peers.set('a', { leaving: true })
  begin('b', 5)
  liveness.set('b', 'left')
  begin('c', 10)
  expect(begin('a', 15)).toEqual([])
  expect(changes.count).toBe(0)
})

test('a disk that will be full is told in time, and one that a backup fills for a moment is not', () => {
  const trend = new DiskTrend()
  const minute = 60_000
  for (let at = 0; at < 5; at++) trend.measured((100 - 5 * at) * GB, at * minute)
  expect(trend.look()).toEqual([])
  for (let at = 5; at < 70; at++) trend.measured(100 * GB, at * minute)
  expect(trend.look()).toEqual([])
  for (let at = 70; at < 140; at++) trend.measured((100 - 0.2 * (at - 70)) * GB, at * minute)
  expect(trend.look()).toMatchObject([{ text: expect.stringMatching(/full in about 7 h/) }])
})

test('background work that slows the calls is named', async () => {
  const background = { share: 0.2, backlog: { compaction: 200 * 2 ** 20, inventory: 0 } }
  const peer = await watched(undefined, background)
  await peer.pass(5)
  expect(peer.told).toEqual([])
  background.share = 0.7
  await peer.pass(5)
  expect(peer.told).toEqual([
    expect.stringMatching(/^BACKLOG the mesh's own compaction is behind by 200 MiB/),
  ])
})
