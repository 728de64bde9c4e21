// Directed scenarios of shards and cold segments (ADR 0042). All ledgers share one shard, fall asleep soon, and fill
// small journals.

import { expect, onTestFinished, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { RegistryTable } from '../mesh/registry/state.ts'
import type { JournalEntry } from '../mesh/registry/types.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { BLOCKS } from '../node/kernel/storage/inventory/journal-requests.ts'
import { JournalReader } from '../node/kernel/storage/read/journal-reader.ts'
import { CopyProgress } from '../node/ops/observe/copy-progress.ts'
import type { Runtime } from '../node/runtime.ts'
import { sweep } from '../test/sweep.ts'
import type { ActorMesh, ActorMeshOptions, SentFrame } from './actor-mesh.ts'
import { code, expireTombstones, meshOf, watch } from './actor-stage.ts'
import { Ledger, type Listed, WideLedger } from './ledger.ts'

const JOURNAL_BYTES = 32 * 1024
const IDLE_MS = 400

/** The names of the objects that have started, in their order. */
const started: string[] = []
let onStart = (_name: string, _peer: PeerId): void => {}

class Member extends Ledger {
  static readonly actorName = 'Ledger'
  readonly #word: string
  constructor(word = '') {
    super()
    this.#word = word
  }
  protected override onActivate(): void {
    started.push(this.context.name)
    onStart(this.context.name, this.context.peer as PeerId)
  }
  word(): string {
    return this.#word
  }
  wait(): void {
    this.workflows.start('w', this._wait)
  }
  async _wait(flow: Workflow): Promise<void> {
    await flow.until('never', () => false)
  }
  async hangAt(peer: string): Promise<void> {
    this.add(this.context.peer)
    if (this.context.peer === peer) await new Promise(() => {})
  }
}

const typesWith = (options: ActorOptions) => [
  class Changed extends Member {
    static override readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, ...options }
  },
  WideLedger,
]

/** `zero` is the head, and `one` the owner of the shard, whose first member is `a`. */
async function stage(options: ActorMeshOptions = {}, peers = 5) {
  started.length = 0
  onStart = () => {}
  const settings = { shards: 1, journalMaxBytes: JOURNAL_BYTES, ...options.settings }
  const at = await meshOf(peers, { types: [Member, WideLedger], idleMs: IDLE_MS, ...options, settings })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  return { at, zero, one, two }
}

const runtimeOf = (at: ActorMesh): Runtime => at.runtimes.get(at.live[0]!.id)!
const namesOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${String(n).padStart(3, '0')}`)
const tokenOf = (name: string): string => name.padEnd(600, '.')
const coldSegments = (at: ActorMesh): JournalEntry[] =>
  [...at.registry().journals.values()].filter(({ coldSegment }) => coldSegment)
const each = <Result>(at: ActorMesh, names: readonly string[], work: (name: string) => Promise<Result>) =>
  at.mesh.await(Promise.all(names.map(work)))
const tokensOf = (at: ActorMesh, names: readonly string[]) =>
  each(at, names, async (name) => ((await at.send(at.live[0]!.id, name, 'all')) as Listed).tokens)
const remove = (at: ActorMesh, names: readonly string[]) =>
  each(at, names, (name) => runtimeOf(at).delete('Ledger', name))

/** Makes that many actors. Most of them sleep in cold segments afterwards, and so do those that slept before. */
async function fill(at: ActorMesh, prefix = 's', count = 60): Promise<string[]> {
  const names = namesOf(prefix, count)
  for (let from = 0; from < count; from += 10) {
    await each(at, names.slice(from, from + 10), (name) => at.send(at.head, name, 'add', [tokenOf(name)]))
    await at.mesh.clock.run(2 * IDLE_MS)
  }
  expect(coldSegments(at)).not.toEqual([])
  return names
}

async function expectFilled(at: ActorMesh, names: readonly string[]): Promise<void> {
  expect(await tokensOf(at, names)).toEqual(names.map((name) => [tokenOf(name)]))
}

async function listed(at: ActorMesh, after = '', limit = 1000): Promise<string[]> {
  const range = { prefix: 'Ledger/', after, limit }
  const { actors, unreadable } = await at.mesh.await(runtimeOf(at).directory.list(range))
  expect(unreadable).toEqual([])
  return actors.map(({ key }) => key.slice(range.prefix.length))
}

async function loseOwner(at: ActorMesh, name = 'a'): Promise<void> {
  const boot = at.entry(name)!.owner!
  at.mesh.kill(at.owner(name))
  await at.recovered(boot)
}

/** Moves the shard, and ends the journal that it leaves behind, so that the new owner may compact it. */
async function moveOut(at: ActorMesh, to: PeerId): Promise<void> {
  const { driver } = at.mesh.peers.get(at.owner('a'))!
  await at.move('a', to)
  for (const { journal } of at.entry('a', to)!.segments)
    driver.message(driver.self, driver.boot, { kind: 'roll', journal })
}

async function restart(at: ActorMesh, ids: readonly PeerId[], losesPower = false): Promise<void> {
  for (const id of ids) at.mesh.kill(id, losesPower)
  for (const id of ids) await at.mesh.start(id)
  await at.mesh.until(
    'all are back',
    () => at.live.every(({ driver }) => driver.admitted) && at.live.some(({ driver }) => driver.isHead),
  )
}

/** What thousands of later deletions would do. */
function forgetSenders(at: ActorMesh): void {
  for (const { driver } of at.live) {
    const { endedSenders } = driver.registry as RegistryTable
    expect(endedSenders.digests.size).toBe(1)
    endedSenders.digests.clear()
    endedSenders.dropped++
  }
}

async function expectRest(at: ActorMesh): Promise<void> {
  const journals = () => [...at.registry().journals.keys()]
  await at.mesh.clock.run(10_000)
  const before = journals()
  await at.mesh.clock.run(10_000)
  expect(journals()).toEqual(before)
}

test('a name that is created with arguments during its first call is one actor', async () => {
  const { at, zero, two } = await stage()
  const outcomes = new Set<string>()
  for (const [n, name] of namesOf('n', 12).entries()) {
    const create = () => code(at.runtimes.get(two)!.create('Ledger', name, { init: ['mine'] }))
    const early = n % 2 === 0 ? create() : undefined
    if (early) await at.mesh.clock.run(n)
    const call = at.send(zero, name, 'add', ['first'])
    if (!early) await at.mesh.clock.run(n)
    const [outcome] = await at.mesh.await(Promise.all([early ?? create(), call]))
    outcomes.add(outcome)
    expect(await at.tokens(two, name)).toEqual(['first'])
    expect(await at.call(two, name, 'word')).toBe(outcome === undefined ? 'mine' : '')
  }
  expect(outcomes.size).toBe(2)
})

test('[no-segment-skipped] calls wait while a segment is out of reach, and then find the old actor or one new one', async () => {
  const { at, zero, one } = await stage()
  at.onRestore = () => false
  await at.move('a', at.others(one, ...at.replicas('a'))[0]!)
  const calls = ['a', 'new'].flatMap((name) => ['x', 'y'].map((token) => at.send(zero, name, 'add', [token])))
  const any = watch(Promise.race(calls))
  await at.mesh.clock.run(8000)
  expect(any.settled).toBe(false)
  at.onRestore = () => true
  await at.mesh.await(Promise.all(calls))
  const tokens = await tokensOf(at, ['a', 'new'])
  expect(tokens.map((own) => own.toSorted().join())).toEqual(['a1,x,y', 'x,y'])
})

test('a deletion stays behind earlier calls while a segment is out of reach', async () => {
  const { at, zero, one } = await stage()
  at.onRestore = () => false
  await at.move('a', at.others(one, ...at.replicas('a'))[0]!)
  const added = at.send(zero, 'a', 'add', ['early'])
  await at.mesh.clock.run(200)
  const deleted = at.runtimes.get(zero)!.delete('Ledger', 'a')
  await at.mesh.clock.run(8000)
  at.onRestore = () => true
  await at.mesh.await(Promise.all([added, deleted]))
  expect(await tokensOf(at, ['a'])).toEqual([[]])
})

test('only force deletes an actor whose segment is out of reach, because its last sends would be lost', async () => {
  const { at, zero, one } = await stage()
  const runtime = at.runtimes.get(zero)!
  at.onRestore = () => false
  await at.move('a', at.others(one, ...at.replicas('a'))[0]!)
  const gentle = watch(runtime.delete('Ledger', 'a'))
  await at.mesh.clock.run(15_000)
  expect(gentle.settled).toBe(false)
  await at.mesh.await(runtime.delete('Ledger', 'a', { force: true }))
  at.onRestore = () => true
  await at.mesh.await(at.send(zero, 'a', 'add', ['anew']))
  expect(await tokensOf(at, ['a'])).toEqual([['anew']])
})

test('[memory-has-own-records] actors are found while their journals are closed, inventoried and compacted', {
  tags: 'night',
}, async () => {
  const { at, zero } = await stage()
  const names = await fill(at)
  for (const name of names) {
    await each(at, ['x', 'y'], (token) => at.send(zero, name, 'add', [token]))
    await at.mesh.clock.run(50)
  }
  await expectRest(at)
  expect(await tokensOf(at, names)).toEqual(names.map((name) => [tokenOf(name), 'x', 'y']))
  expect(at.entry('a')!.census!.count).toBe(names.length + 1)
})

test('[tombstone-outlives-records]: a deleted actor stays deleted when its expired tombstone is compacted before its state', async () => {
  const { at, two } = await stage()
  const [gone, ...names] = await fill(at)
  const [withState] = coldSegments(at)
  await at.move('a', two)
  await remove(at, [gone!])
  await at.mesh.clock.run(3000)
  const withTombstone = at.journals('a').at(-1)!
  await expireTombstones(at)
  await moveOut(at, at.ids[3]!)
  const isSegment = ({ key }: JournalEntry) => at.entry('a')!.segments.some(({ journal }) => journal === key)
  await at.mesh.until('the tombstone is compacted', () => !isSegment(withTombstone))
  expect(isSegment(withState!)).toBe(true)
  await loseOwner(at)
  expect(await listed(at)).toEqual(['a', ...names])
  expect(await at.call(at.head, gone!, 'add', 'anew')).toMatchObject({ size: 1 })
})

test('[copied-means-acked]: the power fails right after a compaction', async () => {
  // In so large a journal, these actors are few enough to be copied.
  const { at, two } = await stage({ settings: { journalMaxBytes: 64 * JOURNAL_BYTES } })
  const names = namesOf('s', 5)
  await each(at, names, (name) => at.send(two, name, 'add', [tokenOf(name)]))
  await at.mesh.clock.run(10_000)
  await at.move('a', two)
  await at.settled('a')
  await restart(at, at.ids, true)
  await expectFilled(at, names)
})

test('[copy-before-drop]: a segment stays while the state of one member cannot be read', async () => {
  const { at, zero, one } = await stage()
  at.onRestore = (_asker, request) => request !== BLOCKS
  await at.move('a', at.others(one, ...at.replicas('a'))[0]!)
  await at.mesh.clock.run(12_000)
  expect(at.entry('a')!.segments).not.toEqual([])
  at.onRestore = () => true
  await at.settled('a')
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[count-before-drop]: births that a lost host has not reported are counted', async () => {
  const { at, zero } = await stage()
  await each(at, namesOf('m', 10), (name) => at.send(zero, name, 'add', ['x']))
  await at.mesh.clock.run(3000)
  await each(at, namesOf('n', 10), (name) => at.send(zero, name, 'add', ['x']))
  await loseOwner(at)
  await at.mesh.clock.run(5000)
  expect(at.entry('a')!.census!.count).toBe(21)
})

test('restarted actors keep their state and alarms, while journals roll', { tags: 'night' }, async () => {
  const { at, zero, two } = await stage()
  const names = ['stays', 'restarted', 'killed']
  await each(at, names, (name) => at.send(zero, name, 'arm', ['x', 70_000]))
  await at.mesh.await(runtimeOf(at).restart('Ledger', 'restarted'))
  await at.mesh.await(runtimeOf(at).restart('Ledger', 'killed', { force: true }))
  await each(at, names, (name) => at.send(zero, name, 'add', ['y']))
  const sleepers = await fill(at, 's', 160)
  await at.move('a', two)
  await loseOwner(at)
  started.length = 0
  await at.mesh.until('the alarms ring', () => names.every((name) => started.includes(name)))
  await at.mesh.clock.run(500)
  expect(await tokensOf(at, names)).toEqual(names.map(() => ['x', 'y', 'x.rung']))
  expect(at.entry('a')!.census!.count).toBe(1 + names.length + sleepers.length)
})

/** `b` sends something and ends. The frame comes again after its target has forgotten the calls of that life. */
async function expectNoLateSend(
  end: 'stop' | 'delete',
  meanwhile: (at: ActorMesh) => Promise<void>,
): Promise<void> {
  const { at, zero, two } = await stage()
  await at.place('wide', two, 's1')
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.frame.kind === 'call' && sent.frame.actor === at.key('wide')) late ??= sent
    return true
  }
  await at.call(zero, 'b', 'post', 'x', 'WideLedger', 'wide')
  await at.mesh.await(runtimeOf(at).delete('Ledger', 'b', { keepName: end === 'stop' }))
  await at.mesh.clock.run(2000)
  // Only a snapshot forgets ended senders. A change that is far larger than the state is written as one.
  const large = 's2'.padEnd(8000, '.')
  await at.call(zero, 'wide', 'add', large)
  await at.mesh.clock.run(2000)
  await meanwhile(at)
  await at.mesh.clock.run(1000)
  at.repeat(late!, two)
  await at.mesh.clock.run(1000)
  expect(await at.tokens(zero, 'wide')).toEqual(['s1', 'x.sent', large])
}

test('[ended-sender-stays-refused] a stopped actor sends nothing when the next one has its name', () =>
  expectNoLateSend('stop', async (at) => {
    await at.mesh.await(runtimeOf(at).create('Ledger', 'b'))
    await at.call(at.head, 'b', 'add', 'anew')
    expect(await at.tokens(at.head, 'b')).toEqual(['anew'])
  }))

test('[ended-sender-stays-refused] a deleted actor sends nothing, also when the registry has forgotten it', () =>
  expectNoLateSend('delete', async (at) => forgetSenders(at)))

test('[copy-before-replica-swap]: all peers are replaced by empty ones, one after the other', async () => {
  const { at } = await stage({}, 3)
  const names = await fill(at)
  const [first] = coldSegments(at)
  started.length = 0
  for (const id of at.ids) {
    at.mesh.wipe(id)
    await restart(at, [id])
    await at.mesh.clock.run(10_000)
  }
  expect([coldSegments(at)[0]!.key, started]).toEqual([first!.key, []])
  await expectFilled(at, names)
})

test('[newest-record-sets-due] [wake-progress-is-durable]: each alarm of a sleeper rings once and in time, although its host is lost between two of them', async () => {
  const { at, zero } = await stage()
  await at.call(zero, 'twice', 'arm', 'x', 12_000)
  await at.call(zero, 'twice', 'arm', 'y', 40_000)
  await at.call(zero, 'late', 'arm', 'x', 38_000)
  await at.call(zero, 'later', 'arm', 'x', 39_000)
  await at.call(zero, 'cancelled', 'every', 'x', 38_500) // Between valid alarms, so that no cursor skips it.
  await fill(at)
  await at.call(zero, 'cancelled', 'cancel', 'x')
  started.length = 0
  await at.mesh.clock.run(9000)
  expect(started).toEqual(['twice'])
  await fill(at, 't')
  expect(at.entry('a')!.segments.some(({ dueFrom }) => dueFrom)).toBe(true)
  started.length = 0
  await loseOwner(at)
  await at.mesh.clock.run(23_000)
  expect(started).toEqual(['late', 'later', 'twice'])
  expect(await at.tokens(zero, 'twice')).toEqual(['x', 'y', 'x.rung', 'y.rung'])
})

test('the metrics count an alarm that waits in a cold segment', async () => {
  const { at, zero } = await stage()
  await at.call(zero, 'late', 'arm', 'x', 600_000)
  await fill(at)
  await loseOwner(at)
  await at.mesh.clock.run(3000)
  expect(at.runtimes.get(at.owner('late'))!.host.taskQueue.alarms).toBe(1)
})

test('a new owner starts the sleepers whose workflows wait, once and one by one, and no others', {
  tags: 'night',
}, async () => {
  const { at, zero } = await stage()
  const names = namesOf('w', 70)
  await each(at, names, (name) => at.send(zero, name, 'wait'))
  await fill(at)
  expect(started.filter((name) => names.includes(name))).toHaveLength(names.length)
  started.length = 0
  const times: number[] = []
  onStart = () => times.push(at.mesh.clock.now)
  await loseOwner(at)
  await at.mesh.clock.run(10_000)
  expect(started.toSorted()).toEqual(names)
  expect(times.at(-1)! - times[0]!).toBeGreaterThan(3000)
})

test('[bounded-drain] a method that hangs holds up no neighbour, and runs again once its shard has moved', async () => {
  const { at, zero, one, two } = await stage()
  await at.call(zero, 'hangs', 'add', 'h1')
  const hanging = at.send(zero, 'hangs', 'hangAt', [one])
  await at.mesh.clock.run(100)
  const { key: shard, epoch } = at.entry('a')!
  await at.mesh.await(at.mesh.peers.get(zero)!.driver.command({ kind: 'move', shard, epoch, to: two }))
  for (let n = 0; n < 125; n++) {
    expect(await at.mesh.await(at.send(zero, 'a', 'add', ['x']), 500)).toMatchObject({ size: n + 2 })
    await at.mesh.clock.run(200)
  }
  await at.mesh.await(hanging, 100)
  expect(await at.tokens(zero, 'hangs')).toEqual(['h1', two])
})

test.each(['dead', 'cut off'])(
  'the first call of a new actor does not wait for a head that is %s',
  async (how) => {
    const { at, zero, two } = await stage()
    if (how === 'dead') at.mesh.kill(zero)
    else at.split([zero], at.others(zero))
    expect(await at.mesh.await(at.send(two, 'new', 'add', ['x']), 100)).toMatchObject({ size: 1 })
    await at.mesh.clock.run(15_000)
    expect(at.entry('a', two)!.census!.count).toBe(2)
  },
)

test.each([5, 5000])(
  'arguments of %i bytes outlast sleep, cold segments, a lost host and a kill',
  async (bytes) => {
    const { at, zero } = await stage()
    const word = 'w'.repeat(bytes)
    await at.mesh.await(runtimeOf(at).ref('Ledger', 'called', word).add!('x'))
    await at.mesh.await(runtimeOf(at).create('Ledger', 'created', { init: [word] }))
    const names = ['called', 'created']
    const kill = () => each(at, names, (name) => runtimeOf(at).restart('Ledger', name, { force: true }))
    for (const step of [() => at.mesh.clock.run(2000), () => fill(at), () => loseOwner(at), kill]) {
      await step()
      for (const name of names) expect((await at.call(zero, name, 'word')) === word).toBe(true)
    }
  },
)

test('changed options of a class reach its sleepers once all hosts have them', async () => {
  let options: ActorOptions = {}
  const { at } = await stage({ types: () => typesWith(options) }, 3)
  const names = await fill(at)
  options = { replicas: 5 }
  for (const id of at.ids) {
    expect(at.entry('a')!.options.class.replicas).toBe(3)
    await restart(at, [id])
    names.push(id)
    await at.call(id, id, 'add', tokenOf(id))
    await at.mesh.clock.run(5000)
  }
  await expectRest(at)
  expect(new Set(coldSegments(at).map((journal) => journal.class.replicas))).toEqual(new Set([5]))
  await restart(at, at.ids, true)
  await expectFilled(at, names)
})

test('a list has each sleeper once, page by page, and wakes nobody', async () => {
  const { at, zero } = await stage()
  const names = await fill(at, 's', 130)
  await remove(at, names.splice(20, 5))
  await at.call(zero, names[3]!, 'add', 'x')
  await at.mesh.await(runtimeOf(at).delete('Ledger', names[4]!, { keepName: true }))
  await at.mesh.clock.run(2000)
  started.length = 0
  await loseOwner(at)
  const page = await listed(at, '', 110)
  expect([...page, ...(await listed(at, at.key(page.at(-1)!)))]).toEqual(['a', ...names])
  expect(started).toEqual([])
})

test('deleted actors give their disk space back', async () => {
  const { at } = await stage({}, 3)
  const names = await fill(at, 's', 150)
  const bytes = () => coldSegments(at).reduce((sum, { coldSegment }) => sum + coldSegment!.bytes, 0)
  expect(bytes()).toBeGreaterThan(3 * JOURNAL_BYTES)
  const { ordinal: current } = at.journals('a').at(-1)!
  await remove(at, names)
  await at.mesh.clock.run(10_000)
  await expectRest(at)
  // The journal with the tombstones may stay until they expire, because one sparse segment is left alone.
  expect(coldSegments(at).filter(({ ordinal }) => ordinal !== current)).toEqual([])
  expect(at.entry('a')!.census!.count).toBe(1)
  await loseOwner(at)
  expect(await listed(at)).toEqual(['a'])
})

test('cold segments of which a third is needed are compacted', { tags: 'night' }, async () => {
  const { at } = await stage({}, 3)
  const names = await fill(at, 's', 300)
  const before = coldSegments(at).map(({ key }) => key)
  expect(before.length).toBeGreaterThan(5)
  const [gone, kept] = [names.filter((_, n) => n % 3 > 0), names.filter((_, n) => n % 3 === 0)]
  await remove(at, gone)
  await at.mesh.clock.run(30_000)
  expect(coldSegments(at).filter(({ key }) => before.includes(key)).length).toBeLessThanOrEqual(1)
  await loseOwner(at)
  await expectFilled(at, kept)
})

test('[wake-progress-is-durable], [count-before-drop]: a new owner reads no cold segment, and alarms in them still ring', {
  tags: 'night',
}, async () => {
  const { at, zero } = await stage({}, 3)
  await at.call(zero, 'early', 'arm', 'rung', 40_000)
  const names = await fill(at, 's', 300)
  await at.mesh.clock.run(3000)
  const cold = coldSegments(at).map(({ key }) => key)
  const spies = [vi.spyOn(JournalReader.prototype, 'due'), vi.spyOn(JournalReader.prototype, 'summary')]
  onTestFinished(() => void vi.restoreAllMocks())
  await loseOwner(at)
  await at.mesh.clock.run(3000)
  const read = spies.flatMap(({ mock }) => mock.calls.map(([{ journal }]) => journal))
  expect(cold.length).toBeGreaterThan(5)
  expect(read.filter((journal) => cold.includes(journal))).toEqual([])
  expect(at.entry('a')!.census?.count).toBe(names.length + 2)
  started.length = 0
  await at.mesh.until('the alarm rings', () => started.includes('early'), 40_000)
})

test('deletions that go on do not have the cold segments read each time', { tags: 'night' }, async () => {
  const { at, one } = await stage({}, 3)
  await fill(at, 's', 300)
  const spentMs = () => at.mesh.peers.get(one)!.driver.background.metrics.spentMs.compaction
  const spentWith = async (deletions: readonly string[]): Promise<number> => {
    const before = spentMs()
    for (const name of deletions) {
      await remove(at, [name])
      await at.mesh.clock.run(20_000)
    }
    return spentMs() - before
  }
  await at.mesh.clock.run(20_000)
  const forOne = await spentWith(['s000'])
  expect(forOne).toBeGreaterThan(0)
  expect(await spentWith(namesOf('s', 9).slice(1))).toBeLessThan(3 * forOne)
})

test('tombstones that fill cold segments give their disk space back when they expire, although nothing else happens', {
  tags: 'night',
}, async () => {
  const { at } = await stage({}, 3)
  const names = namesOf('t'.repeat(150), 150)
  await each(at, names, (name) => at.send(at.head, name, 'size'))
  for (const name of names) await remove(at, [name])
  await expectRest(at)
  expect(coldSegments(at)).not.toEqual([])
  await expireTombstones(at)
  await at.mesh.until('they are gone', () => coldSegments(at).length === 0, 90_000)
  await loseOwner(at)
  expect(await listed(at)).toEqual(['a'])
})

test.each(['throws', 'ends its host'])(
  'a member whose start %s does not take its shard with it',
  async (how) => {
    const { at, zero } = await stage()
    await at.call(zero, 'poisoned', 'arm', 'x', 8000)
    const names = await fill(at)
    let ended = 0
    onStart = (name, peer) => {
      if (name !== 'poisoned') return
      if (how === 'ends its host' && at.mesh.peers.has(peer)) {
        ended++
        at.mesh.kill(peer)
      }
      throw new Error('poison')
    }
    // Until shortly before the first quarantine ends.
    for (let time = 0; time < 40; time++) {
      await at.mesh.clock.run(500)
      for (const id of at.ids) if (!at.mesh.peers.has(id)) await at.mesh.start(id)
    }
    expect(ended).toBe(how === 'throws' ? 0 : 3)
    await expectFilled(at, names)
    onStart = () => {}
    await at.mesh.await(runtimeOf(at).restart('Ledger', 'poisoned'))
    await at.mesh.clock.run(3000)
    expect(await at.tokens(zero, 'poisoned')).toEqual(['x', 'x.rung'])
  },
)

test('[nothing-after-hand-over] an actor whose move waits for a step does not fall asleep and wake up behind its hand-over', {
  tags: 'night',
}, async () => {
  let step = Promise.withResolvers<void>()
  class Working extends Member {
    static override readonly actorName = 'Ledger'
    begin(): void {
      this.workflows.start('work', this._work)
    }
    async _work(flow: Workflow): Promise<void> {
      await flow.step('long', () => step.promise)
    }
  }
  const { at, zero, one, two } = await stage({ types: [Working, WideLedger], idleMs: 4 })
  const tokens = ['a1']
  for (let round = 0; round < 12; round++) {
    const [from, to] = at.owner('a') === one ? [one, two] : [two, one]
    step = Promise.withResolvers()
    await at.call(from, 'a', 'begin')
    await at.mesh.clock.run(100)
    const { key: shard, epoch } = at.entry('a')!
    await at.mesh.await(at.mesh.peers.get(zero)!.driver.command({ kind: 'move', shard, epoch, to }))
    await at.mesh.clock.run(500 + 7 * round)
    at.mesh.freeze(zero) // so that the hand-over is not committed at once
    step.resolve()
    await at.mesh.clock.run(300)
    tokens.push(`late ${round}`)
    const added = at.send(from, 'a', 'add', [tokens.at(-1)])
    await at.mesh.clock.run(100)
    at.mesh.thaw(zero)
    await at.mesh.await(added)
    await at.mesh.clock.run(1000)
    expect(await at.tokens(to, 'a')).toEqual(tokens)
  }
})

test('a new replica asks for each block of a cold segment once, also if the first answer comes twice', async () => {
  const { at, zero, one } = await stage({ settings: { catchUpBytes: 600 } })
  await fill(at)
  await at.mesh.until('there is a cold segment', () =>
    coldSegments(at).some(({ coldSegment }) => coldSegment!.whole.length === 3),
  )
  const { network, peers, clock } = at.mesh
  const asked: string[] = []
  network.trace = (from, to, message) => {
    if (message.kind === 'fetch' && message.id === 0) asked.push(`${from} ${message.log} ${message.from}`)
    if (message.kind === 'fetched' && message.from === 0)
      clock.set(0, () => peers.get(to)!.driver.message(from, at.boot(from), message))
  }
  at.mesh.kill(coldSegments(at)[0]!.replicas.find(({ peer }) => peer !== zero && peer !== one)!.peer)
  await clock.run(10_000)
  expect(asked.length).toBeGreaterThan(10)
  expect(asked).toEqual([...new Set(asked)])
})

/** A replica of many cold segments is lost. Each answer to its successor takes the link for `sendMs`, and travels 50 ms. */
async function replacement(sendMs: number) {
  const { at, zero, one } = await stage({ settings: { catchUpBytes: 600 } }, 4)
  await fill(at, 's', 500)
  const { network, clock, peers } = at.mesh
  const progress = new CopyProgress(peers.get(zero)!.driver)
  const seen = { answers: [] as string[], sources: new Set<PeerId>(), mostOnTheWay: 0 }
  const arrivals: number[] = []
  let freeAt = 0
  network.fate = (from, to, message) => {
    if (message.kind !== 'fetched' || !coldSegments(at).some(({ key }) => key === message.log)) return 0
    freeAt = Math.max(freeAt, clock.now) + sendMs
    arrivals.push(freeAt + 50)
    seen.answers.push(`${to} ${message.log} ${message.from}`)
    seen.sources.add(from)
    seen.mostOnTheWay = Math.max(seen.mostOnTheWay, arrivals.filter((time) => time > clock.now).length)
    return freeAt + 50 - clock.now
  }
  at.mesh.kill(coldSegments(at)[0]!.replicas.find(({ peer }) => peer !== zero && peer !== one)!.peer)
  await at.mesh.until('the copying begins', () => progress.status.length > 0)
  const ended = () => at.mesh.until('it has ended', () => progress.status.length === 0, 120_000)
  return { at, seen, progress, ended }
}

test('[copy-window-fits-the-link]: a fast link carries many segments at once, from all holders', {
  tags: 'night',
}, async () => {
  const { seen, ended } = await replacement(0)
  await ended()
  expect(seen.mostOnTheWay).toBeGreaterThan(4)
  expect(seen.sources.size).toBeGreaterThan(1)
})

sweep([150, 900])(
  '[copy-window-fits-the-link]: a link that needs %i ms for an answer carries hardly any twice',
  async (ms) => {
    const { seen, ended } = await replacement(ms)
    await ended()
    expect(seen.answers.length - new Set(seen.answers).size).toBeLessThanOrEqual(2)
    expect(seen.mostOnTheWay).toBeLessThanOrEqual(3)
  },
)

test('[copies-before-load]: a peer with a new disk gets its share of the shards only when it has its copies', async () => {
  const { at, two } = await stage({ settings: { shards: 32 } }, 3)
  await fill(at, 's', 300)
  const { network, clock, disks } = at.mesh
  const shardsThere = () => [...at.registry().shards.values()].filter(({ owner }) => owner === at.boot(two))
  at.mesh.kill(two)
  disks.get(two)!.wipe()
  await clock.run(5000)
  network.fate = (_from, to, message) =>
    to === two && message.kind === 'fetched' && coldSegments(at).some(({ key }) => key === message.log)
      ? 'lost'
      : 0
  await at.mesh.start(two)
  await clock.run(30_000)
  expect(shardsThere()).toEqual([])
  network.fate = undefined
  await at.mesh.until('it has shards', () => shardsThere().length > 4)
})

test('another peer sees how far a new replica is, and how long the rest takes', {
  tags: 'night',
}, async () => {
  const { at, progress, ended } = await replacement(300)
  await at.mesh.until(
    'half is done',
    () => progress.status.some((each) => 2 * each.doneBytes >= each.totalBytes),
    60_000,
  )
  const [since, leftMs] = [at.mesh.clock.now, progress.status[0]!.leftMs!]
  await ended()
  expect(Math.abs(leftMs / (at.mesh.clock.now - since) - 1)).toBeLessThan(0.3)
})
