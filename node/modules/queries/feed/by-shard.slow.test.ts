// What a read of many states costs in requests, blocks and activations, and what an export takes from the owners.

import { expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { Change } from '../../../api/indexes.ts'
import { JournalReader } from '../../../kernel/storage/read/journal-reader.ts'
import { exportOf } from './export.ts'
import { NameLists } from './shard-names.ts'

class Account extends Actor {
  override state = { cents: 0 }
  set(cents: number): void {
    this.state.cents = cents
  }
  plan(): void {
    this.schedule.after(86_400_000, this.set, 0)
  }
}

class Other extends Account {}

const HOSTS = ['a', 'b', 'c']
const NAMES = Array.from({ length: 120 }, (_, n) => `a${n}`).sort()

/** Each account has a cent. All but the first 40 are asleep. */
async function stage() {
  const mesh = runtimeMesh()
  for (const host of HOSTS) await mesh.add(host, [Account, Other], { limits: { idleMs: 5000 } })
  const { runtime, peer } = mesh.node('a')
  const account = (name: string) => runtime.ref(Account, name)
  const set = (names: readonly string[], cents: number) =>
    mesh.await(Promise.all(names.map((name) => account(name).set(cents))))
  await set(NAMES.slice(40), 1)
  await mesh.clock.run(12_000)
  await set(NAMES.slice(0, 40), 1)
  const ask = vi.spyOn(peer, 'ask')
  return {
    mesh,
    runtime,
    account,
    set,
    requests: (kind: string): number => ask.mock.calls.filter(([, request]) => request.kind === kind).length,
    awake: (): number =>
      HOSTS.reduce((sum, host) => sum + mesh.node(host).runtime.host.residents.awake.size, 0),
    /** `meanwhile` runs when the export has its moment, and has given one state. */
    async exported(meanwhile?: () => Promise<unknown>) {
      const items = exportOf(runtime.past.backups, 'Account')[Symbol.asyncIterator]()
      const cents: [string, unknown][] = []
      for (;;) {
        const { value } = await mesh.await(items.next())
        if ('leftBehind' in value) return { cents, leftBehind: value.leftBehind }
        const { name, state } = value as Change<Account['state']>
        if (cents.push([name, state?.cents]) === 1) await meanwhile?.()
      }
    },
  }
}

const ONE_CENT_EACH = NAMES.map((name) => [name, 1])

test('`states` asks each owner once, reads no block, and wakes nobody', async () => {
  const { mesh, runtime, requests, awake } = await stage()
  using blocks = vi.spyOn(JournalReader.prototype, 'blocksAt')
  const before = awake()
  expect(await mesh.await(runtime.queries.states(Account, NAMES))).toEqual(NAMES.map(() => ({ cents: 1 })))
  expect([requests('states'), blocks.mock.calls.length, awake()]).toEqual([HOSTS.length, 0, before])
})

test('an export takes the states of awake and sleeping actors from their owners, and wakes nobody', async () => {
  const { exported, awake } = await stage()
  using blocks = vi.spyOn(JournalReader.prototype, 'blocksAt')
  const before = awake()
  expect((await exported()).cents).toEqual(ONE_CENT_EACH)
  expect([blocks.mock.calls.length, awake()]).toEqual([0, before])
})

test('[exported-state-ends-in-moment]: an export has no later change, whether its actor is awake or asleep again', async () => {
  const { mesh, runtime, set, exported } = await stage()
  const { cents } = await exported(async () => {
    await set(NAMES.slice(60), 2)
    await mesh.clock.run(12_000)
    await set([...NAMES.slice(0, 50), 'later'], 2)
    await mesh.await(runtime.deleteActor('Account', NAMES[55]!))
  })
  expect(cents).toEqual(ONE_CENT_EACH)
})

test('[export-lists-its-moment]: an export that was cut short goes on with the deletions since, and none after its moment', async () => {
  const { mesh, runtime } = await stage()
  const { backups } = runtime.past
  const [early, between, late] = NAMES as [string, string, string]
  const changesIn = async (items: ReturnType<typeof exportOf>): Promise<readonly Change[]> => {
    const changes: Change[] = []
    for await (const item of items) if ('name' in item) changes.push(item)
    return changes
  }
  const read = (items: ReturnType<typeof exportOf>) => mesh.await(changesIn(items))
  await mesh.await(runtime.deleteActor('Account', early))
  const [first] = await read(exportOf(backups, 'Account'))
  await mesh.await(runtime.deleteActor('Account', between))
  const changesAfter = (after: string) => runtime.queries.changes(Account, { after, follow: false })
  const ask = NameLists.prototype.of
  // A walk would meet this deletion, although its cut does not have it.
  using _ = vi.spyOn(NameLists.prototype, 'of').mockImplementation(async function (
    this: NameLists,
    ...given
  ) {
    await runtime.deleteActor('Account', late)
    return ask.apply(this, given)
  })
  const rest = await read(exportOf(backups, 'Account', { after: first!.cursor, changesAfter }))
  expect(rest.map(({ name, state }) => [name, state])).toEqual(
    NAMES.slice(1).map((name) => [name, name === between ? undefined : { cents: 1 }]),
  )
})

test('an export counts the alarms of awake and sleeping actors', async () => {
  const { mesh, account, exported } = await stage()
  await mesh.await(account(NAMES[0]!).plan())
  await mesh.clock.run(12_000)
  await mesh.await(account(NAMES[1]!).plan())
  expect(await exported()).toMatchObject({ cents: ONE_CENT_EACH, leftBehind: { alarms: 2 } })
})

test('an export goes on without an owner that is lost', async () => {
  const { mesh, exported } = await stage()
  expect((await exported(async () => mesh.isolate('c'))).cents).toEqual(ONE_CENT_EACH)
})

test('a pass from a cursor reads no journal, however much other types have written there', async () => {
  const { mesh, runtime, set } = await stage()
  let after: string | undefined
  const pass = async (): Promise<readonly string[]> => {
    const names: string[] = []
    for await (const { name, cursor } of runtime.queries.changes(Account, { after, follow: false })) {
      names.push(name)
      after = cursor
    }
    return names.sort()
  }
  for (const _ of [1, 2]) await mesh.await(pass())
  for (const name of NAMES.slice(0, 20)) await mesh.await(runtime.ref(Other, name).set(1))
  await set(NAMES.slice(0, 10), 2)
  using reads = vi.spyOn(JournalReader.prototype, 'fromCopy')
  expect(await mesh.await(pass())).toEqual(NAMES.slice(0, 10))
  expect(reads).not.toHaveBeenCalled()
})
