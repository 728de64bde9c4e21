// What a passivation and a move write, and what wakes an actor afterwards (ADR 0042).

import { describe, expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { livingIn } from '../mesh/registry/shard-table.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { leave } from '../node/peer/leave.ts'
import { sleep } from '../node/ports/timing.ts'
import { sweep } from '../test/sweep.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { Ledger, type Listed, WideLedger } from './ledger.ts'

const JOURNAL_BYTES = 64 * 1024
const IDLE_MS = 400

const started: string[] = []
/** The name of an actor whose start throws. */
let broken = ''
let onStop = (): void => {}
let onWork = async (): Promise<void> => {}

class Member extends Ledger {
  static readonly actorName = 'Ledger'
  protected override onActivate(): void {
    if (this.context.name === broken) throw new Error('not yet')
    started.push(this.context.name)
  }
  protected override onDeactivate(): void {
    onStop()
  }
  async work(): Promise<void> {
    await onWork()
  }
  wait(): void {
    this.workflows.start('w', this._wait)
  }
  async _wait(flow: Workflow): Promise<void> {
    await flow.until('never', () => false)
  }
}

function stage(options: ActorMeshOptions = {}): Promise<ActorMesh> {
  onStop = () => {}
  broken = ''
  const settings = { shards: 1, journalMaxBytes: JOURNAL_BYTES, rebalanceMoves: 0, ...options.settings }
  return meshOf(3, { types: [Member, WideLedger], ...options, settings })
}

const tokenOf = (name: string): string => name.padEnd(1000, '.')

async function fill(at: ActorMesh, count: number, from = 0): Promise<string[]> {
  const names = Array.from({ length: count }, (_, n) => `s${from + n}`)
  await at.mesh.await(Promise.all(names.map((name) => at.send(at.head, name, 'add', [tokenOf(name)]))))
  return names
}

async function expectFilled(at: ActorMesh, names: readonly string[]): Promise<void> {
  const all = await at.mesh.await(Promise.all(names.map((name) => at.send(at.head, name, 'all'))))
  expect(all.map((each) => (each as Listed).tokens)).toEqual(names.map((name) => [tokenOf(name)]))
}

/** Counts the bytes of journals that peers send each other from now on. */
function traffic(at: ActorMesh, only?: PeerId): { bytes: number } {
  const sent = { bytes: 0 }
  at.mesh.network.onDelivery = (_from, to, message) => {
    if ((message.kind !== 'append' && message.kind !== 'fetched') || to !== (only ?? to)) return
    if (at.live.some(({ driver }) => driver.registry?.journals.has(message.log)))
      for (const { length } of message.proofs) sent.bytes += length
  }
  return sent
}

const moveAway = (at: ActorMesh): Promise<void> => at.move('a', at.others(at.owner('a'))[0]!)

async function loseOwner(at: ActorMesh): Promise<void> {
  const boot = at.entry('a')!.owner!
  at.mesh.kill(at.owner('a'))
  await at.recovered(boot)
}

async function stop(at: ActorMesh, id: PeerId): Promise<void> {
  const { driver } = at.mesh.peers.get(id)!
  await at.mesh.await(leave(driver, at.runtimes.get(id)!))
  expect(driver.handedOver).toBe(true)
  at.mesh.kill(id)
}

test('[record-says-when-due]: a passivation writes nothing, until the deltas are in many blocks', async () => {
  const at = await stage({ idleMs: IDLE_MS })
  const tokens = Array.from({ length: 12 }, (_, n) => `${n}`)
  const writing: string[] = []
  started.length = 0
  for (const token of tokens) {
    await at.call(at.head, 'a', 'add', token)
    await at.mesh.clock.run(IDLE_MS / 2)
    const sent = traffic(at)
    await at.mesh.clock.run(2 * IDLE_MS)
    if (sent.bytes > 0) writing.push(token)
  }
  expect([started.length, writing.length]).toEqual([tokens.length, 1])
  expect(await at.tokens(at.head, 'a')).toEqual(tokens)
})

describe.each([
  ['a move', moveAway],
  ['a crash', loseOwner],
])('after %s', (_, change) => {
  test.each([0, IDLE_MS])(
    '[record-says-when-due]: only an actor with an alarm starts, at its time, idleMs %i',
    async (idleMs) => {
      const at = await stage({ idleMs })
      await fill(at, 20)
      await at.call(at.head, 'a', 'arm', 'x', 6000 + 3 * idleMs)
      await at.mesh.clock.run(3 * idleMs)
      started.length = 0
      await change(at)
      await at.mesh.clock.run(2000)
      expect(started).toEqual([])
      await at.mesh.clock.run(4500)
      expect(started).toEqual(['a'])
      expect(await at.tokens(at.head, 'a')).toEqual(['x', 'x.rung'])
    },
  )

  test('[record-says-when-due]: a send is delivered without a call to its sender', async () => {
    const at = await stage()
    await fill(at, 20)
    broken = 'b'
    await at.call(at.head, 'a', 'post', 'x', 'Ledger', 'b')
    started.length = 0
    await change(at)
    broken = ''
    await at.mesh.until('the sender has started', () => started.includes('a'))
    await at.mesh.clock.run(5000)
    expect(await at.tokens(at.head, 'b')).toEqual(['x.sent'])
  })

  test.each([0, IDLE_MS])('a waiting workflow meets the code of its new owner, idleMs %i', async (idleMs) => {
    const at = await stage({ idleMs })
    await fill(at, 20)
    await at.call(at.head, 'a', 'wait')
    await at.mesh.clock.run(3 * IDLE_MS)
    started.length = 0
    await change(at)
    await at.mesh.clock.run(3000)
    expect(started).toEqual(['a'])
  })
})

test('[move-rewrites-nothing]: awake actors move there and back without a record, and are counted', async () => {
  const at = await stage()
  const names = await fill(at, 20)
  await at.mesh.clock.run(50)
  const first = at.owner('a')
  const sent = traffic(at)
  for (const to of [...at.others(first), first]) {
    await at.move('a', to)
    await expectFilled(at, names)
    await at.mesh.clock.run(2000)
    expect(livingIn([at.entry('a')!])).toBe(names.length)
  }
  expect(sent.bytes).toBe(0)
  await loseOwner(at)
  await expectFilled(at, names)
})

test('a shard that keeps moving between two open journals does not collect segments', async () => {
  const at = await stage()
  const owners = at.others(at.head)
  const names = await fill(at, 3)
  for (let n = 0; n < 16; n++) {
    await at.move('a', owners.find((id) => id !== at.owner('a'))!)
    if (n < 2) names.push(...(await fill(at, 3, names.length)))
    await at.mesh.clock.run(500)
  }
  expect(at.entry('a')!.segments.length).toBeLessThan(10)
  await expectFilled(at, names)
})

test('[few-shards-at-a-time]: the last turn leaves slow calls the time to finish', {
  tags: 'night',
}, async () => {
  const at = await stage({
    settings: { shards: 12, journalMaxBytes: 256 * JOURNAL_BYTES, leaveTimeoutMs: 5000 },
  })
  const names = await fill(at, 480)
  const [owner] = at.others(at.head) as [PeerId]
  for (const name of names) if (at.owner(name) !== owner) await at.move(name, owner)
  await expectFilled(at, names)
  const { clock } = at.mesh.peers.get(at.head)!
  let runs = 0
  onWork = () => {
    runs++
    return sleep(clock, 2800)
  }
  const onePerShard = [...new Map(names.map((name) => [at.entry(name)!.key, name])).values()]
  const calls = [...onePerShard, ...onePerShard].map((name) => at.send(at.head, name, 'work'))
  await at.mesh.clock.run(1400)
  await stop(at, owner)
  await at.mesh.await(Promise.all(calls))
  expect(runs).toBe(calls.length)
})

test.each([0, 800])(
  '[few-shards-at-a-time]: a crowded shard stops only when the one before it has moved, with a head that takes %i ms',
  { tags: 'night' },
  async (headMs) => {
    const at = await stage({ settings: { shards: 2, journalMaxBytes: 256 * JOURNAL_BYTES } })
    const names = await fill(at, 600)
    const owner = at.owner(names[0]!)
    for (const name of names) if (at.owner(name) !== owner) await at.move(name, owner)
    await expectFilled(at, names)
    const { driver, clock } = at.mesh.peers.get(owner)!
    const shards = [...new Set(names.map((name) => at.entry(name)!.key))]
    const command = driver.command.bind(driver)
    vi.spyOn(driver, 'command').mockImplementation((...args) =>
      sleep(clock, headMs).then(() => command(...args)),
    )
    const stillHere = new Set<number>()
    onStop = () =>
      stillHere.add(shards.filter((key) => driver.registry!.shards.get(key)!.owner === driver.boot).length)
    await stop(at, owner)
    expect([...stillHere]).toEqual([2, 1])
  },
)

async function crowd(count: number) {
  const at = await stage({ settings: { shards: 6 } })
  const names: string[] = []
  while (names.length < count) {
    names.push(...(await fill(at, 50, names.length)))
    await at.mesh.clock.run(2500)
  }
  expect(
    at
      .registry()
      .journals.values()
      .some(({ coldSegment }) => coldSegment),
  ).toBe(true)
  return { at, names }
}

sweep([250, 1000])(
  'a rolling deployment sends less than one journal, with %i awake actors',
  async (count) => {
    const { at, names } = await crowd(count)
    const sent = traffic(at)
    for (const id of at.ids) {
      await stop(at, id)
      await at.mesh.clock.run(4500)
      await at.mesh.start(id)
      await at.mesh.clock.run(4500)
    }
    expect(sent.bytes).toBeLessThan(JOURNAL_BYTES)
    await expectFilled(at, names)
  },
)

test('a peer that returns with its disk fetches only what it has missed', async () => {
  const { at, names } = await crowd(400)
  const [away] = at.others(at.head) as [PeerId]
  await stop(at, away)
  const missed = traffic(at)
  for (const name of names.slice(0, 30)) await at.call(at.head, name, 'add', 'more')
  await at.mesh.clock.run(4500)
  const fetched = traffic(at, away)
  await at.mesh.start(away)
  await at.mesh.clock.run(10_000)
  expect(fetched.bytes).toBeGreaterThan(30_000)
  expect(fetched.bytes).toBeLessThan(1.2 * missed.bytes)
})
