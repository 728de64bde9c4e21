// Reads of actors that do not exist, while registries lag and peers are lost.

import { expect, test } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

test('a peer whose registry lags does not miss an actor whose first call was answered', async () => {
  const at = await meshOf(4)
  const [writer, reader] = at.others(at.head)
  at.mesh.network.fate = (_from, to, { kind }) => (to === reader && kind === 'records' ? 'lost' : 0)
  await at.call(at.head, 'warm', 'all')
  let name = ''
  // The reader cannot be an owner now, so some attempts may hang.
  for (let n = 0; name === ''; n++) {
    const added = watch(at.send(writer!, `new-${n}`, 'add', ['first']))
    await at.mesh.clock.run(100)
    if (added.settled) name = `new-${n}`
  }
  expect(at.entry(name, reader)).toBeUndefined()
  const read = at.send(reader!, name, 'all')
  await at.mesh.clock.run(100)
  at.mesh.network.fate = undefined
  expect(await at.mesh.await(read)).toMatchObject({ tokens: ['first'] })
})

test('[catch-up-is-fresh]: a catch-up does not take the confirmation that was asked for an earlier one', async () => {
  const at = await meshOf(3)
  const [writer, reader] = at.others(at.head)
  await at.call(writer!, 'warm', 'add', 'so that no journal has to be opened')
  at.mesh.network.fate = (_from, to, { kind }) => (to === reader && kind === 'peeked' ? 300 : 0)
  const { driver } = at.mesh.peers.get(reader!)!
  const earlier = driver.catchUp()
  await at.mesh.clock.run(50)
  const later = watch(driver.catchUp())
  await at.mesh.await(earlier)
  expect(later.settled).toBe(false)
  await at.mesh.until('the next round is over', () => later.settled)
})

test('[quorum-read-meets-commit]: a head that was replaced without knowing it confirms no catch-up and no absence', async () => {
  const at = await meshOf(3)
  const old = at.head
  const rest = at.others(old)
  at.split([old], rest)
  await at.call(rest[0]!, 'new', 'add', 'first')
  expect(at.entry('new', old)).toBeUndefined()
  const { driver } = at.mesh.peers.get(old)!
  expect(driver.isHead).toBe(true)
  expect(await at.mesh.await(code(driver.catchUp(3000)))).toBe('MESH_UNAVAILABLE')
  expect(await at.mesh.await(code(at.send(old, 'new', 'all', [], 3000)))).toBe('ACTOR_UNAVAILABLE')
})

test('[quorum-read-meets-commit]: a catch-up waits for the commands that a majority has', async () => {
  const at = await meshOf(3)
  const [writer, reader] = at.others(at.head)
  const isKeptFrom = (to: string, kind: string) => to === reader && (kind === 'records' || kind === 'append')
  at.mesh.network.fate = (_from, to, { kind }) => (isKeptFrom(to, kind) ? 'lost' : 0)
  await at.mesh.await(at.mesh.peers.get(writer!)!.driver.command({ kind: 'noop' }))
  const caughtUp = watch(at.mesh.peers.get(reader!)!.driver.catchUp())
  await at.mesh.clock.run(200)
  expect(caughtUp.settled).toBe(false)
  at.mesh.network.fate = undefined
  await at.mesh.until('the reader has the command', () => caughtUp.settled)
})

test('[quorum-read-meets-commit]: a sealed registry confirms nothing, although it has not grown', async () => {
  const at = await meshOf(3)
  const old = at.head
  const { driver } = at.mesh.peers.get(old)!
  // The others have sealed the log, and store no pointer to its successor.
  at.mesh.network.fate = (from, to, { kind }) =>
    kind === 'accept' || ((from === old || to === old) && !kind.startsWith('peek')) ? 'lost' : 0
  await at.mesh.clock.run(10_000)
  expect(await at.mesh.await(code(driver.catchUp(3000)))).toBe('MESH_UNAVAILABLE')
})

test('a catch-up takes one round trip, and does not need the head', async () => {
  const at = await meshOf(3)
  const [reader] = at.others(at.head)
  const { head } = at
  await at.mesh.clock.run(2000)
  at.mesh.network.fate = (from, to) => (from === head || to === head ? 'lost' : 20)
  const caughtUp = watch(at.mesh.peers.get(reader!)!.driver.catchUp())
  await at.mesh.clock.run(50)
  expect(caughtUp.settled).toBe(true)
})

test('[only-creators-create] a flood of reads writes nothing once their shard has an owner', async () => {
  const at = await meshOf(3, { settings: { shards: 1 } })
  await at.tokens(at.head, 'first')
  await at.mesh.clock.run(1000)
  const [reader] = at.others(at.head)
  const sent: string[] = []
  at.mesh.network.trace = (_from, _to, message) => {
    if (message.kind === 'cmd' || (message.kind === 'append' && message.proofs.length > 0))
      sent.push(message.kind)
  }
  await at.mesh.await(Promise.all(Array.from({ length: 500 }, (_, n) => at.send(reader!, `no-${n}`, 'all'))))
  expect(sent).toEqual([])
  expect(await at.exists('no-0')).toBe(false)
})

test('a peer that gets the records of the registry but no answers still confirms an absence', async () => {
  const at = await meshOf(3)
  const [reader] = at.others(at.head)
  at.mesh.network.fate = (_from, to, { kind }) =>
    to === reader && (kind === 'done' || kind === 'peeked') ? 'lost' : 0
  expect(await at.tokens(reader!, 'nobody')).toEqual([])
})

test('a read of a class with isolation runs in a worker, of which there are few at a time, and none stays beyond its idleMs', async () => {
  class Ledger extends Actor<{ name: string }> {
    static readonly options = { isolation: SIM_ISOLATION, idleMs: 5000, methods: { all: { read: true } } }
    override state = { name: this.context.name }
    all(): string {
      return this.state.name
    }
  }
  const at = await meshOf(1, { types: [Ledger] })
  const threads = at.threads.get(at.head)!
  const names = Array.from({ length: 50 }, (_, n) => `no-${n}`)
  const reads = Promise.all(names.map((name) => at.send(at.head, name, 'all')))
  await at.mesh.clock.run(50)
  expect(threads.size).toBe(16)
  expect(await at.mesh.await(reads)).toEqual(names)
  await at.mesh.clock.run(4000)
  expect(threads.size).toBe(16)
  await at.mesh.clock.run(2500)
  expect(threads.size).toBe(0)

  threads.stillborn = 1
  expect(await at.call(at.head, 'unlucky', 'all')).toBe('unlucky')
  threads.stillborn = 2
  expect(await at.mesh.await(code(at.send(at.head, 'deadly', 'all')))).toBe('ACTOR_UNAVAILABLE')
  expect(await at.exists('no-0')).toBe(false)
})

test('an owner that was replaced without knowing it confirms no absence', async () => {
  const at = await meshOf(3, { settings: { shards: 1 } })
  const old = at.others(at.head)[0]!
  await at.place('a', old, 'a1')
  at.split([old], at.others(old))
  await at.call(at.head, 'new', 'add', 'first')
  const runtime = at.runtimes.get(old)!
  // A stand-in, a refusal and a lookup each ask for their own confirmation.
  const answers = [
    at.send(old, 'new', 'all', [], 3000),
    runtime.call('Ledger', 'new', 'all', [], { mustExist: true, timeoutMs: 3000 }),
    runtime.has('Ledger', 'new'),
  ]
  for (const answer of await at.mesh.await(Promise.all(answers.map(code))))
    expect(answer).toMatch(/UNAVAILABLE|TIMEOUT/)
})
