// `mesh wait` against a fake node: fulfilled and unfulfilled conditions, and a node that starts later.

import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  FAKE_ACTORS,
  FAKE_MEMBERS,
  FakeNode,
  startControlServer,
} from '../node/ops/control/test-support/fake-node.ts'
import { cli, fakeNode, startCli, tempDir } from './test-support/run-cli.ts'

const SOON = ['--timeout', '150ms']

async function healthy(): Promise<FakeNode> {
  const node = await fakeNode()
  const replicas = FAKE_MEMBERS.map(({ peerId, name }) => ({ peerId, name }))
  node.currentMembers = FAKE_MEMBERS.map((member) => ({ ...member, keep: true }))
  const [first] = node.currentMembers
  node.currentStatus = { ...node.currentStatus, head: { peerId: first!.peerId, name: first!.name } }
  node.currentActors = FAKE_ACTORS.map((actor) => ({ ...actor, replicas }))
  return node
}

test('all conditions hold: exit 0, and the duration', async () => {
  const node = await healthy()
  const { code, out } = await cli(['wait', '--for', 'members=2,head,replicas-ok'], { node })
  expect(code).toBe(0)
  expect(out).toMatch(/^members=.*: reached after \d+ ms\n$/)
})

test('unfulfilled conditions are explained, and the exit code is 10', async () => {
  const node = await healthy()
  node.currentMembers = node.currentMembers.map((member) => ({
    ...member,
    liveness: member.self ? 'alive' : 'dead',
  }))
  const { code, out, err } = await cli(['wait', '--for', 'members=2,head,replicas-ok', ...SOON], { node })
  expect({ code, out }).toEqual({ code: 10, out: '' })
  expect(err).toBe(
    'mesh: not after 150 ms: members=2: it sees 1 live peer: shop-1; not alive: shop-2; ' +
      'replicas-ok: 1 of 2 actors: Counter/visits 1 of 3 replicas\n',
  )
})

test.each([{ role: 'call' as const }, { host: false, keep: false }])(
  'a client does not count: %j',
  async (client) => {
    const node = await healthy()
    node.currentMembers = node.currentMembers.map((member) =>
      member.self ? member : { ...member, ...client },
    )
    expect((await cli(['wait', '--for', 'members=2', ...SOON], { node })).code).toBe(10)
    expect((await cli(['wait', '--for', 'members=1', ...SOON], { node })).code).toBe(0)
  },
)

test('a node that is stopping fulfils nothing', async () => {
  const node = await healthy()
  node.currentStatus = { ...node.currentStatus, stopping: true }
  expect(await cli(['wait', '--for', 'head', ...SOON], { node })).toMatchObject({
    code: 10,
    err: expect.stringContaining('stopping'),
  })
})

test('a large shard counts with all its members, and an empty one not at all', async () => {
  const node = await healthy()
  const bare = { ...node.admin.actors.groups()[0]!, replicas: [] }
  node.admin.actors.groups = () => [
    { ...bare, shard: { number: 7, of: 128 }, count: 5000 },
    { ...bare, shard: { number: 8, of: 128 }, count: 0, names: [] },
  ]
  expect((await cli(['wait', '--for', 'replicas-ok', ...SOON], { node })).err).toContain(
    '5000 of 5000 actors: Counter shard 7 with 5000 actors: 0 of 3 replicas\n',
  )
})

test('copies that are behind or damaged do not count', async () => {
  const node = await healthy()
  node.currentStatus = { ...node.currentStatus, unsoundCopies: ['shop-2 has damaged replicas'] }
  expect(await cli(['wait', '--for', 'replicas-ok', ...SOON], { node })).toMatchObject({
    code: 10,
    err: 'mesh: not after 150 ms: replicas-ok: shop-2 has damaged replicas\n',
  })
})

test('copies of the actors are not enough: the registry needs its copies as well', async () => {
  const node = await healthy()
  node.currentStatus = { ...node.currentStatus, registrySafe: false }
  expect(await cli(['wait', '--for', 'replicas-ok', ...SOON], { node })).toMatchObject({
    code: 10,
    err: 'mesh: not after 150 ms: replicas-ok: the registry has fewer live replicas than it could\n',
  })
})

test('the number of members must be exact, so more of them do not fulfil the condition', async () => {
  const node = await healthy()
  expect((await cli(['wait', '--for', 'members=1', ...SOON], { node })).code).toBe(10)
})

test('a dead head does not count', async () => {
  const node = await healthy()
  node.currentStatus = { ...node.currentStatus, head: { peerId: 'gone', name: 'shop-3' } }
  const lost = await cli(['wait', '--for', 'head', ...SOON], { node })
  expect(lost).toMatchObject({ code: 10, err: 'mesh: not after 150 ms: head: the head shop-3 is unknown\n' })
  node.currentStatus = { ...node.currentStatus, head: null }
  const none = await cli(['wait', '--for', 'head', '--json', ...SOON], { node })
  expect(JSON.parse(none.out)).toMatchObject({
    ok: false,
    lacking: [{ condition: 'head', is: 'no peer is known as the head' }],
  })
})

test('it waits for changes, and for a node that has not started yet', async () => {
  const dir = join(tempDir(), 'later')
  const running = startCli(['wait', '--for', 'head', '--timeout', '20s', '--data-dir', dir])
  const node = new FakeNode(tempDir())
  const late = Object.assign(node, { dataDir: dir })
  await expect.poll(() => running.exits).toEqual([])
  const { mkdirSync } = await import('node:fs')
  mkdirSync(dir)
  const server = await startControlServer(late)
  onTestFinished(() => server.close())
  const [first] = node.currentMembers
  node.currentStatus = { ...node.currentStatus, head: { peerId: first!.peerId, name: first!.name } }
  expect(await running.exit).toBe(0)
})

test('no node within the time limit: exit 3, as for every command', async () => {
  const { code, err } = await cli(['wait', '--for', 'head', '--data-dir', join(tempDir(), 'none'), ...SOON])
  expect(code).toBe(3)
  expect(err).toMatch(/^mesh: no node is running in /)
})

test.each([
  [['wait'], 'required option'],
  [['wait', '--for', 'peace'], '"peace" is not a condition'],
  [['wait', '--for', 'members'], '"members" is not a condition'],
  [['wait', '--for', 'members=many'], '"many" is not a whole number'],
  [['wait', '--for', 'head=shop-1'], '"head=shop-1" is not a condition'],
  [['wait', '--for', ''], '"" is not a condition'],
])('%j is refused', async (argv, said) => {
  const { code, err } = await cli(argv)
  expect(code).toBe(2)
  expect(err).toContain(said)
  expect(err.trim().split('\n')).toHaveLength(1)
})

test('a peer that is fetching its copies shows how far it is', async () => {
  const node = await healthy()
  const peer = { peerId: 'c', name: 'shop-3' }
  const copying = [{ peer, doneBytes: 12e8, totalBytes: 48e8, leftMs: 18_000 }]
  node.currentStatus = { ...node.currentStatus, copying }
  const progress = 'shop-3 has 1200 MB of 4800 MB (25 %), about 18.0 s left'
  expect((await cli(['status'], { node })).out).toContain(progress)
  expect((await cli(['wait', '--for', 'replicas-ok', ...SOON], { node })).err.replace(/\s+/g, ' ')).toContain(
    progress,
  )
})

test('a host whose class fails for many states stops a roll-out, but one unfit actor does not', async () => {
  const node = await healthy()
  node.currentActors = node.currentActors.map((actor) =>
    actor.status === 'running' ? { ...actor, status: 'waiting', unfit: true } : actor,
  )
  expect((await cli(['wait', '--for', 'replicas-ok', ...SOON], { node })).code).toBe(0)
  node.readiness.whyUnproven = async () => 'its class Counter fails'
  expect(await cli(['wait', '--for', 'replicas-ok', ...SOON], { node })).toMatchObject({
    code: 10,
    err: 'mesh: not after 150 ms: replicas-ok: its class Counter fails\n',
  })
})

test.each(['replicas-ok', 'migrated'])(
  'the time-out holds while the mesh does not answer: %s',
  async (name) => {
    const node = await healthy()
    const never = () => new Promise<never>(() => {})
    node.readiness.whyUnproven = never
    node.admin.actors.migrate = never
    node.admin.actors.migrations = () => [{ type: 'Counter', phase: 'done' } as never]
    expect(await cli(['wait', '--for', name, ...SOON], { node })).toMatchObject({
      code: 10,
      err: `mesh: not after 150 ms: ${name}: the mesh has not answered. "mesh status" says why\n`,
    })
  },
)
