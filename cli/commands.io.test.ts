// Runs every command against a fake node over a real control socket, and checks its output, exit codes and errors.

import { readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import type { PeerMetrics } from '../node/api/metrics.ts'
import { loadCommands } from './commands.ts'
import { nameOf } from './helpers/command.ts'
import { cli, fakeNode, tempDir } from './test-support/run-cli.ts'

test('status for people and for programs', async () => {
  const node = await fakeNode()
  const people = await cli(['status'], { node })
  expect(people).toMatchObject({ code: 0, err: '' })
  expect(people.out).toContain('head       this peer, term 3\n')
  expect(people.out).toContain('up         1 min 1 s\n')
  expect(people.out).toContain('resources  gpu 1/2 used\n')
  expect(people.out).toContain('warning: two peers: no majority without both\n')
  expect(JSON.parse((await cli(['status', '--json'], { node })).out)).toEqual(node.admin.status())
})

test('status has a note about a risk that is intended', async () => {
  const node = await fakeNode()
  const risk = { peers: [], text: 'only shop-1 keeps replicas', intended: true }
  node.currentStatus = { ...node.currentStatus, risks: [risk, { ...risk, intended: false }] }
  const { out } = await cli(['status'], { node })
  expect(out.match(/^note.*/gm)).toEqual(['note: only shop-1 keeps replicas'])
})

test('status has the warnings of other peers, each once', async () => {
  const node = await fakeNode()
  const [own] = node.admin.status().warnings
  const stuck = 'Cart.ship has been running on Cart/ada for 14 s'
  const of = (peerId: string, ...warnings: string[]) =>
    ({ peer: { peerId, name: peerId }, warnings }) as unknown as PeerMetrics
  node.currentMetrics = [of(node.peerId, 'the same in short'), of('b', own!, stuck), of('c', own!)]
  const { out } = await cli(['status'], { node })
  expect(out.match(/warning: .*/g)).toEqual([`warning: ${own}`, `warning: ${stuck}`])
})

test('members as a table', async () => {
  const node = await fakeNode()
  const { out } = await cli(['members'], { node })
  expect(out.replace(/ +/g, ' ')).toBe(
    'NAME PEER STATE FOR ROLE ACTORS TYPES LABELS USED\n' +
      'shop-1 …ePeerOne alive 1.5 s this peer, head, keeps nothing 1 Counter zone=a gpu 1/2\n' +
      'shop-2 …ePeerTwo alive 1.5 s 1 Counter zone=a gpu 1/2\n',
  )
  expect(Math.max(...out.split('\n').map((line) => line.length))).toBeLessThanOrEqual(100)
  const all = (await cli(['members', '--verbose'], { node })).out
  expect(all.replace(/ +/g, ' ')).toContain(' gpu 1/2 127.0.0.1:4001\nshop-2 12D3KooWFakePeerTwo alive')
})

test('peers have unique names, and whole IDs only with --verbose', async () => {
  const node = await fakeNode()
  const [one, two] = ['aaaaAAAA', 'bbbbBBBB'].map((end) => `12D3KooW${end.padStart(44, 'x')}`)
  const [first, second] = node.admin.members.list()
  node.admin.members.list = () => [
    { ...first!, peerId: one!, name: 'shop' },
    { ...second!, peerId: two!, name: 'shop' },
  ]
  const cause = `it waits for ${one}, which is away, and for everybody else who keeps its copies, as long as that takes`
  const [actor] = node.currentActors
  node.currentActors = [
    {
      ...actor!,
      type: 'Probe',
      name: 'disk',
      peer: { peerId: two!, name: 'shop' },
      replicas: [],
      cause,
    },
  ]
  const { out } = await cli(['actors'], { node })
  expect(out.replace(/ +/g, ' ')).toBe(
    'ACTOR STATE HOST RESTARTS\n' +
      'Probe/disk running shop…bbbbBBBB 2\n' +
      ' it waits for shop…aaaaAAAA, which is away, and for everybody else who keeps its copies, as long as\n that takes\n',
  )
  expect((await cli(['actors', '--verbose'], { node })).out).toContain(two)
  node.onCall = () => {
    throw Object.assign(new Error(`${one} is away`), { code: 'ACTOR_UNAVAILABLE' })
  }
  expect((await cli(['call', 'A/a', 'm'], { node })).err).toBe('mesh: …aaaaAAAA is away\n')
})

test('actors: live ones, with --all also the others', async () => {
  const node = await fakeNode()
  expect((await cli(['actors'], { node })).out).toMatch(/Counter\/visits +running +shop-2 +2 +shop-1\n$/)
  expect((await cli(['actors', '--all'], { node })).out).toContain('Counter/old')
  expect((await cli(['actors', '--type', 'Basket'], { node })).out).toBe('no actors\n')
  expect(JSON.parse((await cli(['actors', '--json'], { node })).out)).toHaveLength(1)
})

test('actors: all pages are one list, and names are found by their beginning', async () => {
  const node = await fakeNode()
  node.currentActors = Array.from({ length: 2001 }, (_, n) => ({ ...node.currentActors[0]!, name: `n${n}` }))
  const listed = async (...flags: string[]) =>
    JSON.parse((await cli(['actors', '--json', ...flags], { node })).out)
  expect(await listed()).toEqual(node.currentActors)
  expect(await listed('--type', 'Counter', '--prefix', 'n200')).toMatchObject([
    { name: 'n200' },
    { name: 'n2000' },
  ])
  expect(await listed('--type', 'Basket')).toEqual([])
  expect((await cli(['actors', '--prefix', 'n'], { node })).code).toBe(2)
})

test('actors: a list that may lack some says why, and exits with 10', async () => {
  const node = await fakeNode()
  node.admin.actors.list = async () => ({
    actors: node.currentActors,
    next: undefined,
    unreadable: ['no replica answers'],
  })
  expect(await cli(['actors'], { node })).toMatchObject({
    code: 10,
    out: expect.stringContaining('Counter/visits'),
    err: 'mesh: actors may be missing: no replica answers\n',
  })
  const { out, err } = await cli(['actors', '--all', '--json'], { node })
  expect(JSON.parse(out)).toEqual(node.currentActors)
  expect(JSON.parse(err).error).toEqual({
    code: 'MESH_UNAVAILABLE',
    message: 'actors may be missing: no replica answers',
  })
})

test('call: arguments are JSON or bare words, the result is JSON', async () => {
  const node = await fakeNode()
  node.onCall = (type, name, method, args) => ({ type, name, method, args })
  const { code, out } = await cli(['call', 'Counter/a/b', 'add', '2', 'express', '{"n": [1]}', '-5', '"q"'], {
    node,
  })
  expect(code).toBe(0)
  expect(JSON.parse(out)).toEqual({
    type: 'Counter',
    name: 'a/b',
    method: 'add',
    args: [2, 'express', { n: [1] }, -5, 'q'],
  })
  node.onCall = () => undefined
  expect((await cli(['call', 'A/a', 'm'], { node })).out).toBe('done (no result)\n')
  expect(JSON.parse((await cli(['call', 'A/a', 'm', '--json'], { node })).out)).toEqual({ result: null })
})

test.each([
  [{ code: 'ACTOR_UNAVAILABLE' }, 10],
  [{ code: 'CALL_TIMEOUT' }, 10],
  [{ code: 'ACTOR_DIED' }, 1],
  [{ code: 'UNKNOWN_TYPE' }, 1],
  [{ code: 'CALL_TIMEOUT', className: 'TheirError' }, 1],
])('a call that fails with %o exits %i and prints one line', async (fields, exit) => {
  const node = await fakeNode()
  node.onCall = () => {
    throw Object.assign(new Error('it says\n  what to do'), fields)
  }
  const { code, out, err } = await cli(['call', 'A/a', 'm'], { node })
  expect({ code, out }).toEqual({ code: exit, out: '' })
  expect(err).toBe(`mesh: ${'className' in fields ? 'TheirError: ' : ''}it says what to do\n`)
  expect((await cli(['call', 'A/a', 'm', '--verbose'], { node })).err).toContain('    at ')
  expect(JSON.parse((await cli(['call', 'A/a', 'm', '--json'], { node })).err)).toEqual({
    error: { code: fields.code, message: expect.stringContaining('it says what to do') },
  })
})

test('call: with --json, an error says whether the call was executed', async () => {
  const node = await fakeNode()
  node.onCall = () => {
    throw Object.assign(new Error('declined'), { code: 'NO_FUNDS', executed: 'unknown' })
  }
  const { err } = await cli(['call', 'A/a', 'm', '--json'], { node })
  expect(JSON.parse(err)).toEqual({ error: { code: 'NO_FUNDS', message: 'declined', executed: 'unknown' } })
})

test('restart', async () => {
  const node = await fakeNode()
  expect((await cli(['actors', 'restart', 'Counter/a'], { node })).out).toBe(
    'Counter/a starts again with its state\n',
  )
  expect(node.asked).toEqual(['restart Counter/a'])
})

test('the options of restart and delete reach the node', async () => {
  const node = await fakeNode()
  await cli(['actors', 'restart', '--force', 'Counter/a'], { node })
  const { out } = await cli(['actors', 'delete', 'Counter/a', '--force', '--keep-name', '--yes', '--json'], {
    node,
  })
  expect(JSON.parse(out)).toEqual({ deleted: 'Counter/a' })
  expect((await cli(['actors', 'delete', 'Counter/a', '-y'], { node })).out).toBe('Counter/a is deleted\n')
  expect(node.asked).toEqual([
    'restart Counter/a force',
    'delete Counter/a force keepName',
    'delete Counter/a',
  ])
})

test.each([
  ['actors', 'delete', 'A/a'],
  ['backup', import.meta.filename],
  ['members', 'expel', 'shop-2'],
  ['kv', 'delete', 'key'],
])(
  'mesh %s %s asks a person before it destroys something, and a script has to say --yes',
  async (...argv) => {
    const node = await fakeNode()
    expect(await cli(argv, { node, input: 'y' })).toMatchObject({
      code: 2,
      err: expect.stringContaining('add --yes'),
    })
    for (const input of ['', 'n', 'yesterday'])
      expect((await cli(argv, { node, isInteractive: true, input })).err).toMatch(
        /Proceed\? .*nothing was done/,
      )
    expect(node.asked).toEqual([])
    expect((await cli(argv, { node, isInteractive: true, input: 'y' })).code).not.toBe(2)
  },
)

test('a restore to a time shows its plan before it asks, and then goes to the same moment', async () => {
  const node = await fakeNode()
  const argv = ['actors', 'restore', 'Counter', '--at', '1970-01-01T00:00:05Z', '--from-name', 'a']
  const { out, err } = await cli(argv, { node, isInteractive: true, input: 'y' })
  expect(err).toMatch(/1 to be changed: a\n +a.count: 0 → 7\n.*--delete-created.*states of 1 actor\./s)
  expect(out).toMatch(/as of 1970-01-01T00:00:01.000Z.*To undo it.*--at 1970-01-01T00:00:09.000Z/s)
  expect(node.asked.map((line) => JSON.parse(line.replace('restore Counter ', '')))).toEqual([
    { at: 5000, gte: 'a', dryRun: true },
    { at: 1000, gte: 'a' },
  ])
  expect((await cli(['actors', 'restore', 'Counter'], { node })).err).toContain('--at 15m')
  expect(
    (await cli(['actors', 'restore', 'Counter/a', '--record', '3', '--at', '1m'], { node })).err,
  ).toContain('--record is for one actor')
})

test('history, a restore to a record, and terminate', async () => {
  const node = await fakeNode()
  const { out } = await cli(['actors', 'history', 'Counter/a', '--limit', '7', '--before', '9'], { node })
  expect(out.split('\n').map((line) => line.replaceAll(/ +/g, ' '))).toEqual([
    'RECORD TIME WHAT BY BYTES NOTE',
    ' 8 2023-11-14T22:13:20.000Z call increment shop-2 90 whole state',
    ' 7 2023-11-14T22:13:20.000Z alarm tick part of 8',
    'records 1 to 6 are not kept',
    'not all could be read: journal 1234 is open at shop-2, which does not answer',
    '',
  ])
  expect(JSON.parse((await cli(['actors', 'history', 'Counter/a', '--json'], { node })).out)).toMatchObject({
    records: [{ record: 8 }, { record: 7 }],
  })
  expect((await cli(['actors', 'restore', 'Counter/a', '--record', '8', '-y'], { node })).out).toContain(
    '1 changed: a',
  )
  await cli(['workflows', 'terminate', 'Counter/a', 'w', '-y'], { node })
  expect(node.asked).toEqual([
    'history Counter/a {"limit":7,"before":9}',
    'history Counter/a {"limit":50}',
    'restore Counter {"record":8,"name":"a"}',
    'terminate Counter/a w',
  ])
})

test('a peer that is invited to another machine listens, so that the mesh does not depend on the first one', async () => {
  const node = await fakeNode()
  const members = node.admin.members.list()
  node.admin.members.list = () =>
    members.map((member) => ({ ...member, addresses: ['/ip4/192.0.2.7/tcp/4001'] }))
  expect((await cli(['members', 'invite'], { node })).out).toBe(
    'MESH_INVITE=mesh2-fake-invite npx actor-mesh node --listen 0.0.0.0:4001\n',
  )
})

test('create, leave, invite and reports', async () => {
  const node = await fakeNode()
  const created = await cli(['actors', 'create', 'Counter/new', '3', 'x'], { node })
  expect(created.out).toBe('Counter/new is created\n')
  expect((await cli(['actors', 'delete', '--all', 'Old', '--yes'], { node })).out).toBe(
    'all actors of the type Old are deleted\n',
  )
  expect((await cli(['members', 'invite'], { node })).out).toBe(
    `MESH_INVITE=mesh2-fake-invite npx actor-mesh node --data-dir ${node.dataDir}-3\n`,
  )
  const withActors = await fakeNode('/shop/actors.ts')
  expect((await cli(['members', 'invite'], { node: withActors })).out).toContain(
    ' --actors /shop/actors.ts\n',
  )
  expect((await cli(['reports'], { node })).out).toBe('nothing to report: no peer was lost\n')
  node.admin.reports = () => [
    {
      id: 1,
      at: 0,
      boot: '12D3KooWFakePeerTwo/aa' as never,
      cause: 'its port refuses',
      more: 3,
      kind: 'lost',
      shards: [
        { shard: 'Counter shard 7' as never, count: 2, outcome: 'recovered', detail: 'at record 7' },
        { shard: 'Counter/b' as never, count: 1, outcome: 'waiting', detail: 'no peer runs Counter' },
      ],
    },
  ]
  expect((await cli(['reports'], { node })).out).toBe(
    '1970-01-01T00:00:00.000Z  shop-2 was lost: its port refuses\n' +
      '  6 actors: 2 recovered, 1 waiting, and 3 more that are not listed\n' +
      '  Counter/b: waiting, no peer runs Counter\n',
  )
  expect((await cli(['reports', '--all'], { node })).out).toContain(
    'Counter shard 7 (2 actors): recovered, at record 7',
  )
  expect((await cli(['leave'], { node })).out).toBe('shop-1 has handed its actors over, and stopped\n')
  expect(node.asked).toEqual(['create Counter/new [3,"x"]', 'delete all Old', 'leave'])
})

test('a rescue does nothing, and says so, until the loss is accepted', async () => {
  const node = await fakeNode()
  const asked = await cli(['rescue'], { node })
  expect(asked.code).toBe(2)
  expect(asked.out).toContain('1 of the 1 peer that kept the registry are not here: shop-2')
  expect(asked.out).toContain(`To proceed: mesh rescue --accept-loss --data-dir ${node.dataDir}\n`)
  const boot = await cli(['rescue', 'shop-2'], { node })
  expect(boot.code).toBe(2)
  expect(boot.out).toContain('1 shard concerned: Counter/visits')
  expect(boot.out).toContain('To proceed: mesh rescue')
  expect((await cli(['rescue', '--accept-loss'], { node })).code).toBe(0)
  expect((await cli(['rescue', 'shop-2', '--accept-loss'], { node })).code).toBe(0)
  expect(node.asked).toEqual(['rescue false', 'recover shop-2 false', 'rescue true', 'recover shop-2 true'])
})

test('the data directory comes from MESH_DATA_DIR when no flag says otherwise', async () => {
  const node = await fakeNode()
  expect((await cli(['members', 'invite'], { env: { MESH_DATA_DIR: node.dataDir } })).code).toBe(0)
})

test('restore without a backup changes nothing', async () => {
  const dataDir = join(tempDir(), 'data')
  const { code, err } = await cli(['restore', '/does/not/exist', '--data-dir', dataDir])
  expect(code).toBe(2)
  expect(err).toContain('there is no such file')
  expect(readdirSync(dataDir)).toEqual([])
  const full = await cli(['restore', '/does/not/exist', '--data-dir', join(dataDir, '..')])
  expect(full).toMatchObject({ code: 4, err: expect.stringContaining('is not empty') })
})

test('one actor is restored from a file that the node sees too, without a copy', async () => {
  const node = await fakeNode()
  const url = join(tempDir(), 'a.backup')
  writeFileSync(url, '')
  await cli(['actors', 'restore', 'Counter/a', '--source', 'a.backup', '-y'], { node, cwd: dirname(url) })
  expect(node.asked).toEqual([`restore Counter ${JSON.stringify({ name: 'a', source: { url } })}`])
})

test.each([
  ['status'],
  ['members'],
  ['actors'],
  ['reports'],
  ['members', 'invite'],
  ['leave'],
  ['actors', 'create', 'A/a'],
  ['actors', 'restart', 'A/a'],
  ['actors', 'delete', 'A/a'],
  ['actors', 'history', 'A/a'],
  ['backup', 'a.backup'],
  ['actors', 'restore', 'A/a', '--record', '3'],
  ['workflows', 'terminate', 'A/a', 'w'],
  ['rescue'],
  ['rescue', 'shop-2'],
  ['call', 'A/a', 'm'],
])('without a node: mesh %s exits 3 and says how to start one', async (...argv) => {
  const { code, out, err } = await cli([...argv, '--data-dir', tempDir()])
  expect({ code, out }).toEqual({ code: 3, out: '' })
  expect(err).toMatch(/^mesh: no node is running in .+: start your app, or "mesh node --data-dir .+\n$/)
})

test.each([
  [['frobnicate'], '"mesh frobnicate" is not a command. "mesh --help" lists'],
  [['sttus'], 'Did you mean "mesh status"?'],
  [['expel', 'shop-2', '--force'], 'Did you mean "mesh members expel"?'],
  [['help', 'role'], 'Did you mean "mesh members set-role"?'],
  [['delete', 'A/a'], 'Did you mean "mesh actors delete" or "mesh kv delete"?'],
  [['members', 'expell'], 'Did you mean "mesh members expel"?'],
  [['members', 'list'], '"mesh members --help" lists'],
  [['status', '--colour'], "unknown option '--colour'"],
  [['call', 'A/a'], "missing required argument 'method'"],
  [['call', 'Counter', 'm'], 'write <type>/<name>'],
  [['call', 'A/a', 'm', '{n: 1}'], 'is not valid JSON'],
  [['call', 'A/a', 'm', '--timeout', 'soon'], 'not a duration'],
  [['actors', 'delete', 'A/'], 'write <type>/<name>'],
  [['actors', 'restore', 'A/a', '--record', '0'], 'is not a record'],
  [['restore', 'a.backup', 'A/a'], 'too many arguments'],
  [['actors', 'history', 'A/a', '--limit', 'all'], 'is not a limit'],
  [['node', '--labels', 'zone'], 'not name=value'],
  [['node', '--listen', 'here'], 'not host:port'],
  [['node', '--listen', '127.0.0.1:70000'], 'not host:port'],
  [['node', '--join', '127.0.0.1:0'], 'needs the port'],
  [['node', '--join', '/ip4/127.0.0.1/udp/1'], 'not a TCP multiaddress'],
  [['node', '--secret-file', '/does/not/exist'], 'there is no file /does/not/exist'],
  [['testnet', '--peers', '2'], 'from 4 to 100'],
])('mesh %j is a usage error in one line', async (argv, says) => {
  const { code, out, err } = await cli(argv)
  expect({ code, out }).toEqual({ code: 2, out: '' })
  expect(err).toMatch(/^mesh: .+\n$/)
  expect(err).toContain(says)
  const forPrograms = await cli([...argv, '--json'])
  expect(forPrograms.code).toBe(2)
  expect(JSON.parse(forPrograms.err).error.message).toContain(says)
})

test('the help fits one screen, has all commands and no others, and exits 0', async () => {
  const { code, out } = await cli(['--help'])
  expect(code).toBe(0)
  expect(out).toMatch(/^(.{0,80}\n){1,24}$/)
  const listed = [...out.matchAll(/^ {2}([\w-]+(?:, [\w-]+)*)/gm)].flatMap(([, names]) => names!.split(', '))
  expect(listed).toEqual((await loadCommands()).map(nameOf))
  expect((await cli(['help'])).out).toBe(out)
  expect((await cli(['help', 'members', 'expel'])).out).toContain('Usage: mesh members expel ')
  expect(await cli(['kv'])).toMatchObject({ code: 2, err: expect.stringContaining('Usage: mesh kv ') })
  expect((await cli([])).code).toBe(2)
  expect((await cli(['--version'])).out).toMatch(/^\d+\.\d+\.\d+(-dev)?\n$/)
})

test('an error is wrapped for a terminal, and is one line in a pipe', async () => {
  const argv = ['status', '--data-dir', `/no/such/${'long-'.repeat(10)}directory`]
  const piped = await cli(argv, { isTty: true })
  const shown = await cli(argv, { isErrTty: true })
  expect(piped.err).toMatch(/^.{101,}\n$/)
  expect(shown.err).toMatch(/^(.{1,100}\n)+$/)
  expect(shown.err.replaceAll('\n  ', ' ')).toBe(piped.err)
})

test('resume says what will start, and asks only if the mesh is paused', async () => {
  const node = await fakeNode()
  expect(await cli(['resume'], { node })).toMatchObject({ code: 0, out: 'the mesh is not paused\n' })
  node.currentStatus = { ...node.currentStatus, paused: true }
  expect(await cli(['resume'], { node })).toMatchObject({
    code: 2,
    err: expect.stringContaining('starts the alarms'),
  })
  expect(node.asked).toEqual([])
  expect((await cli(['resume', '--yes'], { node })).code).toBe(0)
  expect(node.asked).toEqual(['resume'])
})

test('erase names the peers that have not erased yet', async () => {
  const node = await fakeNode()
  expect(await cli(['actors', 'erase'], { node })).toMatchObject({
    code: 10,
    out: expect.stringContaining('Not erased yet on away.'),
  })
  expect(await cli(['actors', 'erase', '--check'], { node })).toMatchObject({
    code: 0,
    out: expect.stringContaining('All peers'),
  })
})
