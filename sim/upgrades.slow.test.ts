// Directed scenarios of an app that is upgraded peer by peer. An actor lives where its state can be read, and moves to
// peers that have the called methods.

import { expect, test } from 'vitest'
import { encodeBlock } from '../checkpoint/records/records.ts'
import { versionAt } from '../mesh/capabilities.ts'
import { actorKey, type PeerId, typeOfActor } from '../mesh/ids.ts'
import type { MeshError } from '../node/api/errors.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { Ledger, type LedgerState, WideLedger } from './ledger.ts'

class NewerLedger extends Ledger {
  static readonly actorName = 'Ledger'
  static readonly version = 1
  static readonly migrateWork = { 0: 'unchanged' } as const
  static migrate({ life, tokens }: LedgerState): LedgerState {
    return { life, tokens: [...tokens, 'migrated'] }
  }
  last(): string | undefined {
    return this.state.tokens.at(-1)
  }
}
class Reversible extends NewerLedger {
  static downgrade({ life, tokens }: LedgerState): LedgerState {
    return { life, tokens: tokens.filter((token) => token !== 'migrated') }
  }
}
/** Does not change the state. */
class LongerLedger extends Ledger {
  static readonly actorName = 'Ledger'
  last(): string | undefined {
    return this.state.tokens.at(-1)
  }
  armLast(ms: number): void {
    this.schedule.after(ms, this.note)
  }
  note(): void {
    this.state.tokens.push('noted')
  }
}

const index = (id: PeerId): number => Number(id.slice(-2))
/** Peers that get the newer class at their next start. */
async function mixed(peers: number, newer: Set<number>, type: typeof Ledger = NewerLedger) {
  const types = (id: PeerId) => [newer.has(index(id)) ? type : Ledger, WideLedger]
  const at = await meshOf(peers, { types })
  return { at, ids: at.ids as [PeerId, PeerId, PeerId, PeerId], problems: problemsOf(at) }
}
/** All statements of the registry about failed starts, and about owners that cannot read a state [owner-can-read-state]. */
function problemsOf(at: ActorMesh): string[] {
  const problems: string[] = []
  for (const { driver } of at.live)
    driver.onRegistry(({ shards, peers }) => {
      for (const { key, notices = [], owner, version = 0 } of shards.values()) {
        for (const { actor, text } of notices) problems.push(`${actor}: ${text}`)
        const peer = [...peers.values()].find(({ boot }) => boot === owner)
        if (peer && versionAt(peer, typeOfActor(key)) < version)
          problems.push(
            `[owner-can-read-state]: ${key} is of version ${version}, and its owner ${owner} has an older class`,
          )
      }
    })
  return problems
}

test('a peer with the older class joins, and the others leave: it gets no state that it cannot read', async () => {
  const { at, ids, problems } = await mixed(3, new Set([0, 1]))
  const [zero, one, two] = ids
  at.mesh.kill(two)
  const names = Array.from({ length: 12 }, (_, n) => `a${n}`)
  for (const name of names) await at.call(zero, name, 'add', 'x')
  await at.mesh.start(two)
  await at.mesh.clock.run(20_000)
  for (const name of names) expect(at.owner(name)).not.toBe(two)
  const boot = at.boot(zero)
  at.mesh.kill(zero)
  await at.recovered(boot)
  for (const name of names) expect(await at.call(two, name, 'size')).toMatchObject({ size: 1 })
  expect(names.map((name) => at.owner(name))).toEqual(names.map(() => one))
  expect(problems).toEqual([])
})

test('[owner-can-read-state]: a host is lost at any moment of a migration: the next one can read its records', async () => {
  const wasAnswered = new Set<boolean>()
  for (let ms = 0; ms < 120; ms += 5) {
    const { at, ids, problems } = await mixed(4, new Set([2, 3]))
    const [zero, one, two] = ids
    await at.place('a', zero, 'a1')
    const { key: shard, epoch } = at.entry('a')!
    at.mesh.peers
      .get(zero)!
      .driver.command({ kind: 'move', shard, epoch, to: two })
      .catch(() => {})
    await at.mesh.until('it is at its new owner', () => at.entry('a')?.owner === at.boot(two))
    const migrating = watch(at.send(two, 'a', 'size')) // A move alone starts no actor.
    await at.mesh.clock.run(ms)
    wasAnswered.add(migrating.settled)
    at.mesh.kill(two)
    const tokens = await at.tokens(one, 'a')
    expect(tokens.slice(0, 1)).toEqual(['a1'])
    expect(problems).toEqual([])
  }
  expect([...wasAnswered], 'the moments span the whole migration').toEqual([false, true])
})

test('[owner-can-read-state]: an owner that finds a state too new for it loses the shard to a peer that can read it', async () => {
  const { at, ids } = await mixed(3, new Set([2]))
  const [zero, , two] = ids
  await at.place('a', zero, 'a1')
  const { key: shard, epoch } = at.entry('a')!
  const { driver } = at.mesh.peers.get(zero)!
  await at.mesh.await(
    driver.command({ kind: 'migrating', boot: at.boot(zero), version: 1, shards: [{ shard, epoch }] }),
  )
  await at.mesh.clock.run(2000)
  expect(at.owner('a')).toBe(two)
})

test('no remaining peer can read its state: the actor waits, says for what, and continues when the class is back', async () => {
  const newer = new Set([2])
  const { at, ids } = await mixed(3, newer)
  const [zero, , two] = ids
  await at.place('a', zero, 'a1')
  await at.move('a', two)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'migrated'])
  // Rolled back.
  newer.clear()
  at.mesh.kill(two)
  await at.mesh.start(two)
  const why =
    /its state has version 1 of Ledger, but the connected peers have version 0. Start a peer with the newer class/
  const error = await at.mesh.await(at.send(zero, 'a', 'all', [], 8000)).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
  expect((error as MeshError<'ACTOR_UNAVAILABLE'>).why).toMatch(why)
  newer.add(2)
  at.mesh.kill(two)
  await at.mesh.start(two)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'migrated'])
})

test('a migration that throws: the actor says why, and a peer with the older class can still read its state', async () => {
  class Faulty extends NewerLedger {
    static override migrate(): never {
      throw new RangeError('no such ledger')
    }
  }
  const { at, ids, problems } = await mixed(3, new Set([2]), Faulty)
  const [zero, one, two] = ids
  await at.place('a', zero, 'a1')
  await at.move('a', two)
  expect(await at.mesh.await(code(at.send(one, 'a', 'all', [], 3000)))).toBe('ACTOR_UNAVAILABLE')
  await at.move('a', zero)
  expect(await at.tokens(one, 'a')).toEqual(['a1'])
  expect(problems.join()).toContain('migrate failed for a state of version 0: RangeError: no such ledger')
})

test('a method that only the newer class has: the actor moves there, and unknown names are refused', async () => {
  const { at, ids } = await mixed(3, new Set([2]), LongerLedger)
  const [zero, one, two] = ids
  await at.place('a', zero, 'a1')
  expect(await at.call(one, 'a', 'last')).toBe('a1')
  expect(at.owner('a')).toBe(two)
  expect(await code(at.call(one, 'a', 'lost'))).toBe('UNKNOWN_METHOD')
  expect(await code(at.call(two, 'a', 'lost'))).toBe('UNKNOWN_METHOD')
})

test('each of two classes has a method that the other lacks: both calls succeed, without constant moves', async () => {
  class Renamed extends Ledger {
    static readonly actorName = 'Ledger'
    enter(token: string): ReturnType<Ledger['add']> {
      return this.add(token)
    }
  }
  class Named extends Ledger {
    static readonly actorName = 'Ledger'
    note(token: string): ReturnType<Ledger['add']> {
      return this.add(token)
    }
  }
  const at = await meshOf(3, { types: (id) => [index(id) === 2 ? Renamed : Named, WideLedger] })
  const [zero, , two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', zero, 'a1')
  const { epoch } = at.entry('a')!
  const end = at.mesh.clock.now + 10_000
  const calls = { enter: 0, note: 0 }
  const client = async (from: PeerId, method: 'enter' | 'note'): Promise<void> => {
    for (; at.mesh.clock.now < end; calls[method]++) await at.send(from, 'a', method, [method], 5000)
  }
  await at.mesh.await(Promise.all([client(two, 'enter'), client(zero, 'note'), client(zero, 'note')]))
  expect(Math.min(calls.enter, calls.note)).toBeGreaterThan(10)
  expect(at.entry('a')!.epoch - epoch).toBeLessThan(30)
})

test('an alarm of the newer class runs there, wherever the actor is at that time', async () => {
  const { at, ids } = await mixed(3, new Set([2]), LongerLedger)
  const [zero, one, two] = ids
  await at.place('a', two, 'a1')
  await at.call(two, 'a', 'armLast', 5000)
  await at.move('a', one)
  await at.mesh.clock.run(10_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'noted'])
  expect(at.failed).toEqual([])
})

test('[downgrade-is-final]: a rollback peer by peer, in which the command hands the actors to the older class', async () => {
  const newer = new Set([1, 2])
  const { at, ids, problems } = await mixed(3, newer, Reversible)
  const [zero, one, two] = ids
  await at.place('a', zero, 'a1')
  await at.move('a', one)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'migrated'])
  const meanwhile = at.send(zero, 'a', 'add', ['meanwhile'])
  await at.mesh.await(at.runtimes.get(zero)!.queries.migrator.finish('Ledger', { to: 0 }))
  await at.mesh.await(meanwhile)
  newer.clear()
  for (const id of [one, two]) {
    const leaving = at.send(zero, 'a', 'add', [`while ${id} leaves`])
    expect(await at.mesh.await(at.mesh.peers.get(id)!.driver.leave())).toBe(true)
    at.mesh.kill(id)
    await at.mesh.await(leaving)
    await at.mesh.start(id)
  }
  expect(await at.tokens(one, 'a')).toEqual(['a1', 'meanwhile', `while ${one} leaves`, `while ${two} leaves`])
  expect(at.entry('a')!.version ?? 0).toBe(0)
  expect(problems).toEqual([])
})

test('a rollback goes on without an unreadable record', async () => {
  const at = await meshOf(5, {
    types: (id) => [index(id) < 3 ? Ledger : Reversible],
    settings: { shards: 1, rebalanceMoves: 0 },
  })
  const [zero, , , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', three, 'a1')
  const { epoch, options } = at.entry('a')!
  const journal = await at.mesh.await(at.mesh.peers.get(three)!.driver.journal(options.class))
  const bytes = new Uint8Array([99])
  const head = { actor: actorKey('Ledger', 'bad'), incarnation: 1, epoch, sequence: 1, part: 0, parts: 1 }
  await at.mesh.await(journal.append(encodeBlock([{ ...head, kind: 'snapshot', bytes }])))
  await at.call(zero, 'b', 'add', 'b1')
  at.mesh.kill(three)
  await at.call(zero, 'b', 'add', 'b2')
  const { unfit } = await at.mesh.await(at.runtimes.get(zero)!.queries.migrator.finish('Ledger', { to: 0 }))
  expect(unfit).toEqual([{ actor: 'Ledger/bad', why: expect.stringContaining('cannot be read') }])
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'b2'])
  await expect(at.mesh.await(at.send(zero, 'bad', 'all', [], 2000))).rejects.toThrow(
    expect.objectContaining({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' }),
  )
})

test('[owner-preference-order]: one of three peers is upgraded and rolled back: nothing was migrated meanwhile, and nobody waits', async () => {
  const newer = new Set<number>()
  const { at, ids, problems } = await mixed(3, newer)
  const [zero, one, two] = ids
  const names = Array.from({ length: 30 }, (_, n) => `a${n}`)
  for (const name of names) await at.call(zero, name, 'add', 'x')
  for (const upgraded of [[2], []]) {
    newer.clear()
    for (const each of upgraded) newer.add(each)
    const boot = at.boot(two)
    at.mesh.kill(two)
    await at.recovered(boot)
    await at.mesh.start(two)
    await at.mesh.clock.run(20_000)
    const late = `late ${upgraded.length}`
    await at.call(two, late, 'add', 'x')
    for (const name of [...names, late]) expect(await at.tokens(one, name)).toEqual(['x'])
    expect(at.registry().shards.at(at.boot(two)).load > 0).toBe(upgraded.length === 0)
  }
  expect(problems).toEqual([])
})
