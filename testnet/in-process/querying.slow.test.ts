// Indexes and feeds inside actors, and under the time of a test mesh.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, index } from '../../node/index.ts'
import { ENDED_FLOWS, Note, PLACES } from '../../node/modules/queries/test-support/querying.ts'
import { createTestMesh } from './index.ts'

let leftOpen: Promise<unknown>

class Lamp extends Actor<{ watts: number }> {
  static readonly indexes = { byWatts: index(({ watts }) => ({ key: watts })) }
  override state = { watts: 0 }
  set(watts: number) {
    this.state.watts = watts
  }
  setIn(ms: number, watts: number) {
    this.schedule.after(ms, this.set, watts)
  }
  leaveOpen() {
    leftOpen = this.context.changes(Lamp, { follow: true })[Symbol.asyncIterator]().next().catch(String)
  }
  askUnhosted() {
    return this.context.index(Note, 'byTag').with({ timeoutMs: 100 }).count()
  }
}

async function begin(actors: { Note: typeof Note } | { Lamp: typeof Lamp }) {
  const mesh = await createTestMesh({ actors, log: () => {} })
  onTestFinished(() => mesh.close())
  return mesh
}

test('methods, hooks and steps read the index and the feed of their own type', async () => {
  const mesh = await begin({ Note })
  const note = mesh.actor(Note, 'a')
  await note.tag('red')
  await mesh.restart(mesh.hostOf(note))
  expect(await note.survey()).toEqual({
    names: ['a'],
    counts: [{ prefix: ['red'], count: 1 }],
    watched: 1,
    ready: true,
    tags: ['red'],
    atStart: 1,
  })
  expect(await note.atEnd()).toBe(1)
  for (const place of PLACES) await note.begin(place)
  await mesh.settle()
  expect(await note.flows()).toMatch(ENDED_FLOWS)
})

test("a feed ends with its method, and a failed query is not taken for the caller's own", async () => {
  const mesh = await begin({ Lamp })
  const lamp = mesh.actor(Lamp, 'a')
  await lamp.set(1)
  await lamp.leaveOpen()
  await mesh.settle()
  expect(await leftOpen).toMatch(/method that began it had returned/)
  await expect(lamp.askUnhosted()).rejects.toMatchObject({
    code: 'ACTOR_ERROR',
    cause: { code: 'MESH_UNAVAILABLE' },
  })
})

test('settle and advance bring each change to watches and feeds, also after faults and leaps', async () => {
  const mesh = await begin({ Lamp })
  const lamp = mesh.actor(Lamp, 'a')
  const seen: { watch?: unknown; feed?: unknown } = {}
  const allHave = (watts: number | undefined) => expect(seen).toEqual({ watch: watts, feed: watts })
  mesh.node
    .index(Lamp, 'byWatts')
    .watch()
    .subscribe(({ value, live }) => {
      seen.watch = live && value!.rows[0]?.key
    })
  const read = async () => {
    for await (const { state } of mesh.node.changes(Lamp)) seen.feed = state?.watts
  }
  read().catch((error) => Object.assign(seen, { error }))
  const befores = [
    () => {},
    () => lamp.set(99),
    () => mesh.crash(mesh.hostOf(lamp)),
    () => mesh.deploy(),
    () => mesh.partition(mesh.hostOf(lamp)),
    () => mesh.heal(),
    () => mesh.advance('400 days'),
  ]
  for (const [n, before] of befores.entries()) {
    await before()
    await lamp.set(n + 1)
    await mesh.settle()
    allHave(n + 1)
  }
  await lamp.setIn(86_400_000, 40)
  await mesh.advance('1 day')
  allHave(40)
  await mesh.advance('30 days')
  await mesh.node.deleteActor(Lamp, 'a')
  await mesh.advance('30 days')
  allHave(undefined)
})
