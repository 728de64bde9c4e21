// The first pass of an app over the change feed, which goes by the names of a type's shards.

import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { Change } from '../../node/api/indexes.ts'
import { BootRequests, NameLists } from '../../node/modules/queries/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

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

test.each([true, false])(
  'a walk that is resumed after a deployment also brings what has changed behind it. Names listed again: %s',
  async (isListed) => {
    const mesh = await stage()
    const copy = new Map<string, string>()
    const begun = await read(mesh, copy, undefined, 100)
    await write(mesh, ['!new', NAMES[3]!, NAMES[300]!], () => 'changed')
    for (const name of [NAMES[4]!, NAMES[301]!]) await mesh.node.deleteActor(Note, name)
    await mesh.deploy()
    const list = vi.spyOn(NameLists.prototype, 'of')
    onTestFinished(() => list.mockRestore())
    if (!isListed) list.mockResolvedValue(undefined)
    const rest = await read(mesh, copy, begun.at(-1)!.cursor)
    const whole = new Map<string, string>()
    await read(mesh, whole)
    expect(whole.size).toBe(NAMES.length - 1)
    expect(copy).toEqual(whole)
    expect(await read(mesh, copy, rest.at(-1)!.cursor)).toEqual([])
  },
)

test('a consumer that resumes after every few changes gets each actor once, and has the names listed once', async () => {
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

test('a walk has large states among small ones, in order', async () => {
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
