// Directed scenarios of chains that span journals (ADR 0002). The ledgers are large, share one shard, and get short tokens.

import { describe, expect, test } from 'vitest'
import { readHeader } from '../checkpoint/records/records.ts'
import type { LogKey } from '../mesh/ids.ts'
import { giveUp, settleRecovery } from '../mesh/registry/recover.ts'
import type { RegistryTable } from '../mesh/registry/state.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

const STATE_BYTES = 40_000
/** These and `small23` share a shard even among the 32 of a class with `isolation`. */
const NAMES = ['a', 'b5', 'c104', 'd57']

/** The snapshots are in a cold segment. Any journal with only a few deltas is compacted. */
async function stage(options: ActorMeshOptions, classOptions: ActorOptions = {}) {
  class Room extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, ...classOptions }
    replace(token: string): void {
      this.state.tokens = [token]
    }
  }
  const settings = { shards: 1, journalMaxBytes: 640 * 1024 }
  const at = await meshOf(3, { types: [Room, WideLedger], settings, ...options })
  await at.place('small23', at.ids[1]!, 'first')
  for (const name of NAMES) await at.call(at.head, name, 'add', name.repeat(STATE_BYTES))
  const cold = await roll(at)
  expect(at.registry().journals.get(cold)?.coldSegment).toBeDefined()
  const said: string[] = []
  return {
    at,
    cold,
    said,
    async say(token: string): Promise<void> {
      said.push(token)
      await at.mesh.await(Promise.all(NAMES.map((name) => at.send(at.live[0]!.id, name, 'add', [token]))))
      await at.mesh.clock.run(1000)
    },
    async expectAll(tokens = said): Promise<void> {
      for (const name of NAMES) expect((await at.tokens(at.live[0]!.id, name)).slice(1)).toEqual(tokens)
    },
  }
}

function beginRoll(at: ActorMesh): LogKey {
  const { driver } = at.mesh.peers.get(at.owner('a'))!
  const { key: journal } = at.journals('a').at(-1)!
  driver.message(driver.self, driver.boot, { kind: 'roll', journal })
  return journal
}

async function roll(at: ActorMesh): Promise<LogKey> {
  const journal = beginRoll(at)
  await at.mesh.clock.run(4000)
  return journal
}

async function restartOwner(at: ActorMesh): Promise<void> {
  const id = at.owner('a')
  const boot = at.boot(id)
  at.mesh.kill(id)
  await at.mesh.start(id)
  await at.recovered(boot)
  await at.mesh.clock.run(4000)
}

/** The journals that have a whole state of any of the large ledgers. */
function withStates(at: ActorMesh): readonly LogKey[] {
  const hasState = ({ block }: { block: Uint8Array }): boolean =>
    readHeader(block).some(
      ({ actor, kind }) => kind !== 'delta' && NAMES.some((name) => at.key(name) === actor),
    )
  return [...at.registry().journals.keys()].filter((key) =>
    at.live.some(({ disk }) => disk.writtenLogs.get(key)?.some(hasState)),
  )
}

const runtimeOf = (at: ActorMesh) => at.runtimes.get(at.head)!

test.each<[string, ActorMeshOptions, ActorOptions]>([
  ['awake', {}, {}],
  ['asleep', { idleMs: 300 }, {}],
  ['that have to start at each owner', {}, { idleMs: 0, maxRestarts: 1 }],
  ['in threads', { idleMs: 300 }, { isolation: { worker: new URL(import.meta.url) } }],
])(
  'no roll, wake, move or failover writes a large state again: actors %s',
  async (_, options, classOptions) => {
    const { at, cold, say, expectAll } = await stage(options, classOptions)
    for (let n = 0; n < 12; n++) await say(`${n}`)
    await at.call(at.head, 'a', 'size') // Its answer is in no record.
    for (let n = 0; n < 2; n++) {
      const journal = await roll(at)
      expect(at.registry().journals.has(journal)).toBe(false)
    }
    await say('rolled')
    const home = at.owner('a')
    for (const to of [at.others(home)[0]!, home]) {
      await at.move('a', to)
      await say(`at ${to}`)
    }
    await restartOwner(at)
    await say('recovered')
    await expectAll()
    expect(withStates(at)).toEqual([cold])
  },
)

test('[rewrite-after-roll] changes that a rolled journal never acknowledges are restated, without their state', async () => {
  const { at, cold, say, said, expectAll } = await stage({})
  await say('before')
  const { key } = at.journals('a').at(-1)!
  at.mesh.network.fate = (_from, _to, message) => (message.kind === 'ack' && message.log === key ? 'lost' : 1)
  const calls = NAMES.map((name) => at.send(at.head, name, 'add', ['under way']))
  await at.mesh.clock.run(100)
  await roll(at)
  await at.mesh.await(Promise.all(calls))
  at.mesh.network.fate = () => 1
  await restartOwner(at)
  await expectAll([...said, 'under way'])
  expect(withStates(at)).toEqual([cold])
})

test('a release with a new field writes only that field, once', async () => {
  let release = 0
  class Room extends Ledger {
    static readonly actorName = 'Ledger'
    override state = { life: 1, tokens: [], look: { size: 1, ...(release > 0 && { colour: release }) } }
    takeColour(): number | undefined {
      const { colour } = this.state.look
      delete this.state.look.colour
      return colour
    }
  }
  const { at, cold, say } = await stage({ types: [Room, WideLedger], idleMs: 300 })
  for (const expected of [undefined, 1, undefined]) {
    expect(await at.call(at.head, 'a', 'takeColour')).toBe(expected)
    await say(`${release}`)
    release++
    await restartOwner(at)
  }
  expect(await at.call(at.head, 'b5', 'takeColour')).toBe(1)
  expect(withStates(at)).toEqual([cold])
})

test('the alarm of a sleeping actor rings after its deltas were restated', async () => {
  const { at } = await stage({ idleMs: 300 })
  await at.call(at.head, 'a', 'armRelay', 'rung', 20_000, 'Ledger', 'small23')
  await restartOwner(at)
  await at.mesh.clock.run(25_000)
  expect(await at.tokens(at.head, 'small23')).toHaveLength(2)
})

test('[one-activation] a call waits while the deltas of its sleeping actor are restated', async () => {
  const { at, say, said, expectAll } = await stage({ idleMs: 300 })
  await say('before')
  const old = beginRoll(at)
  const isNext = (log: LogKey): boolean => log !== old && at.registry().journals.has(log)
  at.mesh.network.fate = (_from, _to, message) => (message.kind === 'ack' && isNext(message.log) ? 'lost' : 1)
  await at.mesh.clock.run(1500)
  const calls = NAMES.map((name) => at.send(at.head, name, 'add', ['meanwhile']))
  await at.mesh.clock.run(200)
  at.mesh.network.fate = () => 1
  await at.mesh.await(Promise.all(calls))
  await at.mesh.clock.run(4000)
  await restartOwner(at)
  await expectAll([...said, 'meanwhile'])
})

describe.each([
  ['awake', 0],
  ['asleep', 300],
])('actors that are %s', (_, idleMs) => {
  test('[copy-before-drop] the segment with a snapshot goes only after the state was written again', {
    tags: 'night',
  }, async () => {
    const { at, cold, say } = await stage({ idleMs })
    await say('later')
    await at.mesh.await(runtimeOf(at).delete('Ledger', 'b5'))
    await at.mesh.await(at.live[0]!.driver.command({ kind: 'erase', at: 0 }))
    await at.mesh.until('it is retired', () => !at.registry().journals.has(cold))
    await restartOwner(at)
    expect((await at.tokens(at.head, 'a')).slice(1)).toEqual(['later'])
    expect(await at.exists('b5')).toBe(false)
  })

  test('a fragment in the middle of a chain is compacted without the state', async () => {
    const { at, cold, say, expectAll } = await stage({ idleMs })
    await say('x')
    await at.call(at.head, 'neighbour', 'add', 'n'.repeat(4 * STATE_BYTES))
    const middle = await roll(at)
    await say('y')
    await at.mesh.await(runtimeOf(at).delete('Ledger', 'neighbour'))
    await at.mesh.until('it is retired', () => !at.registry().journals.has(middle))
    await restartOwner(at)
    await expectAll()
    expect(withStates(at)).toEqual([cold])
  })

  test('the erasure of a neighbour copies only the deltas beside it', async () => {
    const { at, cold, say, expectAll } = await stage({ idleMs })
    await say('x')
    await at.call(at.head, 'neighbour', 'add', 'secret')
    await at.mesh.await(runtimeOf(at).delete('Ledger', 'neighbour'))
    const { key } = at.journals('a').at(-1)!
    await at.mesh.await(at.live[0]!.driver.command({ kind: 'erase', at: 0, answers: true }))
    await at.mesh.clock.run(10_000)
    expect(at.registry().journals.has(key)).toBe(false)
    await expectAll()
    expect(withStates(at)).toEqual([cold])
  })

  test('a record is restored through fragments in several journals', async () => {
    const { at, say } = await stage({ idleMs })
    await say('x')
    await restartOwner(at)
    for (const token of ['y', 'z']) await say(token)
    const ref = runtimeOf(at).ref('Ledger', 'a')
    const { records } = await at.mesh.await(historyOfRef(ref))
    const [z, y] = records.filter(({ method, restorable }) => method === 'add' && restorable)
    for (const [n, { record }] of [y!, z!].entries()) {
      await at.mesh.await(restoreOne(runtimeOf(at).past.backups, 'Ledger', 'a', { record }))
      expect((await at.tokens(at.head, 'a')).slice(1)).toEqual(['x', 'y', 'z'].slice(0, n + 2))
    }
  })

  test('after the accepted loss of a snapshot, a state in memory is saved, and any other name is free', async () => {
    const { at, cold, say } = await stage({ idleMs })
    const { boot } = at.registry().journals.get(cold)!
    await restartOwner(at)
    await say('later')
    // What the head commits if no replica has the journal any more.
    for (const { driver } of at.live) {
      const table = driver.registry as RegistryTable
      table.boots.set(boot, giveUp(table.boots.get(boot)!))
      const journals = { [cold]: { length: 0, hash: '', loss: { answered: 0, replicas: 3 } } }
      expect(
        settleRecovery(table, { kind: 'recover', boot, journals, owners: {}, at: 0, cause: '' }).ok,
      ).toBe(true)
    }
    await at.call(at.head, 'wide', 'add', 'the registry changes')
    await at.mesh.clock.run(2000)
    await at.call(at.head, 'a', 'add', 'after')
    await restartOwner(at)
    expect(await at.tokens(at.head, 'a')).toHaveLength(idleMs ? 1 : 3)
    expect(await at.tokens(at.head, 'b5')).toHaveLength(idleMs ? 0 : 2)
  })
})

test('a history does not offer a delta whose base is gone', async () => {
  const { at, cold, say } = await stage({})
  at.mesh.retainedBytes = 0
  await say('x')
  const offered = async () => {
    const { records } = await at.mesh.await(historyOfRef(runtimeOf(at).ref('Ledger', 'a'), { limit: 2 }))
    return records.filter(({ foldedInto }) => !foldedInto).map(({ restorable }) => restorable)
  }
  await say('y')
  expect(await offered()).toEqual([true, true])
  await at.call(at.head, 'a', 'replace', 'z'.repeat(2 * STATE_BYTES))
  for (const name of NAMES.slice(1)) await at.mesh.await(runtimeOf(at).delete('Ledger', name))
  await at.mesh.until('it is retired', () => !at.registry().journals.has(cold))
  expect(await offered()).toEqual([true, false])
})
