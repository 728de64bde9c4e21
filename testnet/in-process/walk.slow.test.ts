// The first pass of an app over the change feed, which goes by the names of a type's shards.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { Change } from '../../node/api/indexes.ts'
import { PastLogs } from '../../node/modules/past/index.ts'
import { BootRequests, NameLists } from '../../node/modules/queries/index.ts'
import { sleep } from '../../node/ports/timing.ts'
import { createTestMesh, type TestMesh } from './index.ts'
import { RuntimeMesh, runtimeMesh } from './test-support/runtime-mesh.ts'

class Note extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

/** More than the first step of a walk has. */
const NAMES = Array.from({ length: 400 }, (_, n) => `${['a.', 'ü/', '😀', '\uffee'][n % 4]}${n}`).sort()

const write = (mesh: TestMesh, names: readonly string[], text: (name: string) => string) =>
  Promise.all(names.map((name) => mesh.node.actor(Note, name).write(text(name))))

async function stage(): Promise<TestMesh> {
  const mesh = await createTestMesh({ peers: 3, actors: { Note }, log: () => {} })
  onTestFinished(() => mesh.close())
  await write(mesh, NAMES, (name) => name)
  return mesh
}

/** Reads at most `limit` changes into `copy`, and resolves with them. */
async function read(
  mesh: TestMesh,
  copy: Map<string, string>,
  after?: string,
  limit = Number.POSITIVE_INFINITY,
) {
  const changes: Change<Note['state']>[] = []
  for await (const change of mesh.node.changes(Note, { after, follow: false })) {
    if (change.state === undefined) copy.delete(change.name)
    else copy.set(change.name, change.state.text)
    if (changes.push(change) === limit) break
  }
  return changes
}

function spyOnRequests(): () => readonly string[] {
  const ask = vi.spyOn(BootRequests.prototype, 'ask')
  onTestFinished(() => ask.mockRestore())
  return () => ask.mock.calls.map(([, { kind }]) => kind)
}

test('[list-misses-no-name]: a walk has the newest state of each actor, whether awake, asleep or left by a former owner', async () => {
  const mesh = await stage()
  await mesh.deploy()
  const changed = NAMES.filter((_, n) => n % 7 === 0)
  const deleted = NAMES.filter((_, n) => n % 50 === 1)
  await write(mesh, changed.slice(20), () => 'changed')
  await mesh.advance('11 minutes')
  await write(mesh, changed.slice(0, 20), () => 'changed')
  for (const name of deleted) await mesh.node.deleteActor(Note, name)
  const expected = NAMES.filter((name) => !deleted.includes(name)).map((name) => [
    name,
    changed.includes(name) ? 'changed' : name,
  ])
  for (const fault of [async () => {}, () => mesh.crash(mesh.peers[2]!)]) {
    await fault()
    const changes = await read(mesh, new Map())
    expect(changes.map(({ name, state }) => [name, state?.text])).toEqual(expected)
  }
})

test('[walk-lists-first]: a loop that copies each actor does not meet its copies', async () => {
  const mesh = await stage()
  const names: string[] = []
  for await (const { name } of mesh.node.changes(Note, { follow: false }))
    if (names.push(name) <= 3) await write(mesh, [`\uffff${name}`], () => 'copy')
  expect(names).toEqual(NAMES)
})

test('a walk that is resumed after a deployment also brings what has changed behind it', async () => {
  const mesh = await stage()
  const copy = new Map<string, string>()
  const begun = await read(mesh, copy, undefined, 100)
  await write(mesh, ['!new', NAMES[3]!, NAMES[300]!], () => 'changed')
  for (const name of [NAMES[4]!, NAMES[301]!]) await mesh.node.deleteActor(Note, name)
  await mesh.deploy()
  const rest = await read(mesh, copy, begun.at(-1)!.cursor)
  const whole = new Map<string, string>()
  await read(mesh, whole)
  expect(whole.size).toBe(NAMES.length - 1)
  expect(copy).toEqual(whole)
  expect(await read(mesh, copy, rest.at(-1)!.cursor)).toEqual([])
})

test('a consumer that resumes after every few changes gets each actor once, and has the names listed once', {
  tags: 'night',
}, async () => {
  const mesh = await stage()
  const requests = spyOnRequests()
  const names: string[] = []
  for (let after: string | undefined; names.length < NAMES.length;) {
    const changes = await read(mesh, new Map(), after, 50)
    names.push(...changes.map(({ name }) => name))
    after = changes.at(-1)!.cursor
  }
  expect(names).toEqual(NAMES)
  expect(requests().filter((kind) => kind === 'shardNames')).toHaveLength(3)
})

test('a walk has large states among small ones, in order', { tags: 'night' }, async () => {
  const mesh = await stage()
  const large = new Map([
    [NAMES[5]!, 5_000_000],
    [NAMES[280]!, 3_000_000],
    [NAMES[281]!, 3_000_000],
  ])
  await write(mesh, [...large.keys()], (name) => 'x'.repeat(large.get(name)!))
  await mesh.deploy()
  const changes = await read(mesh, new Map())
  expect(changes.map(({ name, state }) => [name, state?.text.length])).toEqual(
    NAMES.map((name) => [name, large.get(name) ?? name.length]),
  )
})

test('a cursor of a walk with a garbled name is refused', async () => {
  const mesh = await stage()
  const [first] = await read(mesh, new Map(), undefined, 1)
  const after = first!.cursor.replace(/\..*/, '.____')
  await expect(read(mesh, new Map(), after)).rejects.toMatchObject({ code: 'BAD_INPUT' })
})

test('[walk-follows-cut]: a walk has an actor of its cut whose shard the reader has not heard of', async () => {
  const mesh = runtimeMesh()
  mesh.withoutCopies.add('reader')
  mesh.withoutActors.add('reader')
  for (const name of ['a', 'b', 'c', 'reader']) await mesh.add(name, [Note])
  const note = (name: string) => mesh.node('a').runtime.ref(Note, name)
  const hasShard = (name: string): boolean => mesh.hostOf(`Note/${name}`) !== ''
  const early: string[] = []
  while (new Set(early.map((name) => mesh.hostOf(`Note/${name}`))).size < 3) {
    early.push(NAMES[early.length]!)
    await mesh.await(note(early.at(-1)!).write('early'))
  }
  const late = NAMES.find((name) => !hasShard(name))!
  // The writers are asked for their lengths only after the reader has caught up, and has fallen behind again.
  const { peer, runtime, clock } = mesh.node('reader')
  const ask = peer.ask.bind(peer)
  const writeLate = async (): Promise<void> => {
    await sleep(clock, 100)
    mesh.network.fate = (_from, to) => (to === 'reader' ? 300 : 0)
    await note(late).write('late')
  }
  let written: Promise<void> | undefined
  vi.spyOn(peer, 'ask').mockImplementation(async (to, request, body, ms) => {
    if (request.kind === 'tail') written ??= writeLate()
    await written
    return ask(to, request, body, ms)
  })
  const changes: Change[] = []
  const pass = async (after?: string): Promise<void> => {
    for await (const change of runtime.queries.changes(Note, { after, follow: false })) changes.push(change)
  }
  await mesh.await(pass())
  await mesh.await(pass(changes.at(-1)!.cursor))
  expect(changes.map(({ name }) => name).sort()).toEqual([...early, late].sort())
})

describe('a type with more names than a page', () => {
  const LATER = NAMES.map((name) => `${name} later`)

  /** Most names are in cold segments, and some are also in memory. */
  async function stagePages() {
    const size = vi.spyOn(NameLists.prototype, 'pageSize', 'get').mockReturnValue(50)
    onTestFinished(() => size.mockRestore())
    const mesh = new RuntimeMesh(1, { journalMaxBytes: 32 * 1024 })
    onTestFinished(() => mesh.close())
    for (const name of ['a', 'b', 'c']) await mesh.add(name, [Note], { limits: { idleMs: 100 } })
    const { runtime } = mesh.node('a')
    const writeAll = (names: readonly string[]) =>
      mesh.await(Promise.all(names.map((name) => runtime.ref(Note, name).write(name.repeat(40)))))
    const coolDown = async (): Promise<void> => {
      await mesh.clock.run(1000)
      for (const name of ['a', 'b', 'c']) await mesh.await(mesh.roll(name))
      await mesh.clock.run(5000)
    }
    await writeAll(NAMES)
    await coolDown()
    await mesh.await(Promise.all(NAMES.slice(100, 130).map((name) => runtime.ref(Note, name).write(''))))
    /** The changes of a pass, up to `limit`. `meanwhile` runs after the fifth. */
    const pass = async (
      after?: string,
      limit = Number.POSITIVE_INFINITY,
      meanwhile?: () => Promise<void>,
    ) => {
      const loop = runtime.queries.changes(Note, { after, follow: false })[Symbol.asyncIterator]()
      const changes: Change[] = []
      while (changes.length < limit) {
        const { done, value } = await mesh.await(loop.next())
        if (done) break
        if (changes.push(value) === 5) await meanwhile?.()
      }
      await loop.return?.()
      return { names: changes.map(({ name }) => name), cursor: changes.at(-1)?.cursor }
    }
    return { mesh, runtime, writeAll, coolDown, pass }
  }

  test('is read by one roster, also by a consumer that resumes', { tags: 'night' }, async () => {
    const { pass } = await stagePages()
    const requests = spyOnRequests()
    const all: string[] = []
    for (let after: string | undefined; all.length < NAMES.length;) {
      const { names, cursor } = await pass(after, 70)
      all.push(...names)
      after = cursor
    }
    expect(all).toEqual(NAMES)
    expect(requests().filter((kind) => kind === 'shardNames')).toHaveLength(3)
  })

  test('[walk-lists-first]: has no later actor whose journal has joined the inventory on disk', {
    tags: 'night',
  }, async () => {
    const { writeAll, coolDown, pass } = await stagePages()
    const { names } = await pass(undefined, undefined, () => writeAll(LATER).then(coolDown))
    expect(names).toEqual(NAMES)
  })

  test.each([true, false])(
    '[list-misses-no-name]: outlasts the segments of its roster. Retained logs: %s',
    { tags: 'night' },
    async (isRetained) => {
      const { mesh, runtime, writeAll, coolDown, pass } = await stagePages()
      using open = vi.spyOn(PastLogs.prototype, 'open')
      if (!isRetained) open.mockResolvedValue(undefined)
      const { names } = await pass(undefined, undefined, async () => {
        const cold = [...mesh.registry.journals.values()].filter(({ coldSegment }) => coldSegment)
        await writeAll(LATER)
        await mesh.await(Promise.all(NAMES.map((name) => runtime.ref(Note, name).write('changed'))))
        await coolDown()
        await mesh.untilTrue(() => cold.some(({ key }) => !mesh.registry.journals.has(key)), 600_000)
      })
      expect(open).toHaveBeenCalled()
      expect(isRetained ? names : names.filter((name) => !LATER.includes(name))).toEqual(NAMES)
    },
  )
})
