// A pass over the change feed with `follow: false`, while the mesh changes under it.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { actorKey } from '../../mesh/ids.ts'
import { Actor } from '../../node/api/actor.ts'
import type { Change } from '../../node/api/indexes.ts'
import { PastLogs } from '../../node/modules/past/index.ts'
import { Background } from '../../node/scheduling/background.ts'
import { cursorOf, textOfCursor } from '../../node/test-support/formats-of-modules.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, type TestMesh } from './index.ts'
import { runtimeMesh } from './test-support/runtime-mesh.ts'

class Account extends Actor {
  override state = { cents: 0 }
  set(cents: number): void {
    this.state.cents = cents
  }
}

class Migrated extends Account {
  static readonly version = 1
  static migrate = (state: Account['state']) => state
}

const NAMES = Array.from({ length: 40 }, (_, n) => `a${n}`).sort()

const setAll = (mesh: TestMesh, names: readonly string[], cents: number) =>
  Promise.all(names.map((name) => mesh.node.call('Account', name, 'set', [cents])))

/** One pass. `meanwhile` runs after its fifth change. */
async function pass(mesh: TestMesh, after?: string, meanwhile?: () => Promise<void>) {
  const changes: Change[] = []
  for await (const change of mesh.node.changes('Account', { after, follow: false }))
    if (changes.push(change) === 5) await meanwhile?.()
  return { changes, names: changes.map(({ name }) => name).sort(), cursor: changes.at(-1)?.cursor }
}

/** The accounts have records in the journals of several hosts. */
async function stage(): Promise<TestMesh> {
  const mesh = await createTestMesh({ peers: 3, actors: { Account }, log: () => {} })
  onTestFinished(() => mesh.close())
  for (const name of NAMES) await setAll(mesh, [name], 1)
  return mesh
}

test.each([1, 3])(
  '[scan-is-awaited]: with %i peers, a scan is no background work, and can be resumed',
  { tags: 'night' },
  async (peers) => {
    const mesh = await createTestMesh({ peers, actors: { Account } })
    onTestFinished(() => mesh.close())
    const many = Array.from({ length: 600 }, (_, n) => `a${n}`).sort()
    await setAll(mesh, many, 1)
    const spend = vi.spyOn(Background.prototype, 'spend')
    onTestFinished(() => spend.mockRestore())
    const { names, changes } = await pass(mesh)
    expect(names).toEqual(many)
    const rest = changes.slice(150).map(({ name }) => name)
    expect((await pass(mesh, changes[149]!.cursor)).names).toEqual(rest.sort())
    expect(spend.mock.calls.map(([work]) => work)).not.toContain('backfill')
  },
)

test('a scan of sleeping and awake actors in many blocks gives the newest state of each, from any cursor on', async () => {
  const mesh = await createTestMesh({ peers: 1, actors: { Account } })
  onTestFinished(() => mesh.close())
  const many = Array.from({ length: 300 }, (_, n) => `a${n}`) // A `SCAN` reads fewer blocks.
  for (const name of many) await setAll(mesh, [name], 1)
  await mesh.advance('11 minutes')
  await setAll(mesh, ['a7'], 2)
  const { changes, names } = await pass(mesh)
  expect(names).toEqual(many.toSorted())
  expect(changes.map(({ state }) => state)).toEqual(
    changes.map(({ name }) => ({ cents: name === 'a7' ? 2 : 1 })),
  )
  for (const n of [0, 100, 280]) {
    const rest = changes.slice(n + 1).map(({ name }) => name)
    expect((await pass(mesh, changes[n]!.cursor)).names).toEqual(rest.sort())
  }
})

test('a scan waits for a sleeping actor that compaction has locked, although its state is in the cache', async () => {
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Account])
  await mesh.await(runtime.ref(Account, 'ada').set(1))
  await mesh.clock.run(11 * 60_000)
  const { residents } = runtime.host
  const copy = Promise.withResolvers<undefined>()
  void residents.rewrite(residents.inMemory(actorKey('Account', 'ada'))!, () => copy.promise)
  const names: string[] = []
  const scan = (async () => {
    for await (const { name } of runtime.queries.changes('Account', { follow: false })) names.push(name)
  })()
  await mesh.clock.run(500)
  expect(names).toEqual([])
  copy.resolve(undefined)
  await mesh.await(scan)
  expect(names).toEqual(['ada'])
})

test('overlapping calls of next get each change once', async () => {
  const changes = (await stage()).node.changes('Account', { follow: false })[Symbol.asyncIterator]()
  const steps = await Promise.all(NAMES.map(() => changes.next()))
  expect(steps.map(({ value }) => value.name).sort()).toEqual(NAMES)
  expect((await changes.next()).done).toBe(true)
})

describe.each(['shards', 'journals'])('[finite-pass-keeps-cut], [finite-pass-names-once], by %s', (way) => {
  /** Where a first pass begins. A cursor that has entered a journal, as those of 0.6 have, goes on through the journals. */
  async function start(mesh: TestMesh): Promise<string | undefined> {
    if (way === 'shards') return undefined
    const { era, known, first } = cursorOf((await pass(mesh)).changes[0]!.cursor)
    return textOfCursor({ era, known, first, read: [2, [[1, 0]]] })
  }

  const FAULTS = {
    'a deployment': (mesh: TestMesh) => mesh.deploy(),
    'a migration': (mesh: TestMesh) => mesh.deploy({ actors: { Account: Migrated } }),
    async crashes(mesh: TestMesh) {
      for (const peer of mesh.peers) {
        await mesh.crash(peer)
        await mesh.restart(peer)
      }
    },
  }

  sweep(Object.entries(FAULTS), 2)('through %s, no actor comes twice, and no later one', async (_, fault) => {
    const mesh = await stage()
    const { names, cursor } = await pass(mesh, await start(mesh), async () => {
      await setAll(mesh, ['later'], 1)
      await fault(mesh)
      await mesh.advance('10 seconds')
    })
    expect(names).toEqual(NAMES)
    expect((await pass(mesh, cursor)).names).toContain('later')
  })

  test.each([true, false])(
    'the next pass has what has changed meanwhile. Retained logs: %s',
    { tags: 'night' },
    async (isRetained) => {
      const mesh = await stage()
      const scan = vi.spyOn(PastLogs.prototype, 'scan')
      onTestFinished(() => scan.mockRestore())
      if (!isRetained) scan.mockResolvedValue([])
      const first = await pass(mesh, await start(mesh), async () => {
        await setAll(mesh, NAMES, 2)
        await mesh.deploy()
        await mesh.advance('10 seconds')
      })
      expect(first.names).toEqual(NAMES)
      // A reader may have stopped at any of its cursors.
      for (const n of [4, 20, NAMES.length - 1]) {
        const given = [
          ...first.changes.slice(0, n + 1),
          ...(await pass(mesh, first.changes[n]!.cursor)).changes,
        ]
        const copy = new Map(given.map(({ name, state }) => [name, state]))
        expect([...copy.values()]).toEqual(NAMES.map(() => ({ cents: 2 })))
      }
    },
  )
})
