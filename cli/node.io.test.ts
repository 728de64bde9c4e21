// `mesh node` with a fake node: the options that it passes on, its output, and its end.

import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import type { NodeOptions } from '../node/api/node.ts'
import { FAKE_MEMBERS, FakeNode } from '../node/ops/control/test-support/fake-node.ts'
import { type CliRun, type CliSetup, cli, startCli, tempDir } from './test-support/run-cli.ts'

async function started(
  argv: readonly string[] = [],
  setup: CliSetup = {},
): Promise<{ run: CliRun; node: FakeNode; options: NodeOptions }> {
  const dataDir = join(tempDir(), 'data')
  const node = new FakeNode(dataDir)
  let options: NodeOptions | undefined
  const createNode = async (given: NodeOptions): Promise<FakeNode> => {
    options = given
    return node
  }
  const run = startCli(['node', '--data-dir', dataDir, ...argv], { createNode, ...setup })
  await expect.poll(() => run.out()).toMatch(/ is up\n|"msg":"up"/)
  return { run, node, options: options! }
}

test('it says what it is doing before the node is up', async () => {
  const starting = Promise.withResolvers<FakeNode>()
  const run = startCli(['node', '--data-dir', 'a', '--join', '127.0.0.1:1'], {
    createNode: () => starting.promise,
  })
  await expect.poll(() => run.out()).toBe('starting a peer in a, to join a mesh\n')
})

test('the archive comes from flags or variables, and the start says where it is', async () => {
  const env = { MESH_ARCHIVE: '/mnt/archive', MESH_ARCHIVE_DAYS: '30' }
  const byVariables = await started([], { env })
  expect(byVariables.options.archive).toEqual({ url: '/mnt/archive', retentionDays: 30 })
  expect(byVariables.run.out()).toMatch(/archive +\/mnt\/archive, for 30 days at least\n/)
  const byFlags = await started(['--archive', 's3://shop/mesh/', '--archive-days', '0.5'], { env })
  expect(byFlags.options.archive).toEqual({ url: 's3://shop/mesh/', retentionDays: 0.5 })
  expect(byFlags.run.out()).toMatch(/archive +s3:\/\/shop\/mesh, for 0.5 days at least\n/)
  expect((await started()).options).not.toHaveProperty('archive')
  for (const restoring of [
    await started(['--archive-restore'], { env }),
    await started([], { env: { ...env, MESH_ARCHIVE_RESTORE: '1' } }),
  ])
    expect(restoring.options.archive).toMatchObject({ restore: true })
})

test('flags become options', async () => {
  const dir = tempDir()
  writeFileSync(join(dir, 'secret'), 'hush\n', { mode: 0o600 })
  const { run, node, options } = await started(
    [
      '--listen',
      '0.0.0.0:4001',
      '--listen',
      '/ip4/127.0.0.1/tcp/0',
      '--announce',
      'shop.example:14001',
      '--join',
      'a.example:4001',
      '--name',
      'shop-9',
      '--labels',
      'zone=a,disk=ssd',
      '--mdns',
      '--moved',
      '--no-host',
      '--no-keep',
      '--metrics',
      '9464',
      '--secret-file',
      'secret',
    ],
    { cwd: dir },
  )
  expect(options).toMatchObject({
    listen: ['0.0.0.0:4001', '/ip4/127.0.0.1/tcp/0'],
    announce: ['shop.example:14001'],
    join: ['a.example:4001'],
    name: 'shop-9',
    labels: { zone: 'a', disk: 'ssd' },
    mdns: true,
    moved: true,
    host: false,
    keep: false,
    metrics: '9464',
    secret: 'hush',
    control: true,
  })
  expect('invite' in options).toBe(false)
  await node[CLOSE]()
  expect(await run.exit).toBe(0)
})

test('at a terminal it says who it is and how to add a peer', async () => {
  const { run, node } = await started([], { isTty: true })
  expect(run.out()).toContain('shop-1 is up\n')
  expect(run.out()).toContain('peer     …ePeerOne\n')
  expect(run.out()).toContain('address  127.0.0.1:4001\n')
  expect(run.out()).toContain(`run "mesh members invite --data-dir ${node.dataDir}"`)
  expect(run.out()).toContain('listens on this machine only')
  await node[CLOSE]()
})

test('a warning of the node is printed as it is told', async () => {
  const { run, node } = await started()
  node.emit('warning', { code: 'ACTORS_WAIT', text: 'actors of shop-2 wait' })
  expect(run.out().match(/warning: .*/g)).toEqual(['warning: actors of shop-2 wait'])
  await node[CLOSE]()
})

test('the end of a warning is not printed as another warning', async () => {
  const { run, node } = await started()
  node.emit('warning', { code: 'AT_RISK', text: 'resolved: all replicas are healthy' })
  expect(run.out()).toMatch(/^[\d:]+ {2}resolved: all replicas are healthy$/m)
  await node[CLOSE]()
})

test('messages of the node have their reason, and the place in the app', async () => {
  const { run, node, options } = await started()
  const err = new TypeError('n is undefined')
  err.stack = `${err}\n    at mend (/app/node_modules/tool/a.js:1:2)\n    at Cart.add (file:///app/cart.js:9:11)\n    at node:internal/timers:1:2`
  options.logger?.warn({ actor: 'Cart/ada', err }, 'nobody caught an error of this actor')
  expect(run.out()).toContain(
    'warning: Cart/ada: nobody caught an error of this actor: n is undefined (at Cart.add (file:///app/cart.js:9:11))\n',
  )
  await node[CLOSE]()
})

test('no invite is written to a log', async () => {
  const plain = await started()
  expect(plain.run.out()).not.toContain('mesh2-fake-invite')
  expect(plain.run.out()).toContain('mesh members invite --data-dir')
  await plain.node[CLOSE]()
  const json = await started(['--json'], { isTty: true })
  expect(json.run.out()).not.toContain('mesh2-fake-invite')
  expect(JSON.parse(json.run.out().split('\n')[0] ?? '')).toMatchObject({
    msg: 'up',
    name: 'shop-1',
    meshId: 'a1b2c3',
  })
  await json.node[CLOSE]()
})

test('events are printed in words, and many recovered actors are counted', async () => {
  const { run, node } = await started()
  node.emit('peer:joined', { peerId: '12D3KooWx', name: 'shop-3\u001b[2J' })
  node.emit('peer:lost', { peerId: '12D3KooWx', name: 'shop-3', liveness: 'dead' })
  node.emit('head:changed', { head: { peerId: node.peerId, name: 'shop-1' }, term: 4 })
  for (let i = 0; i < 8; i += 1)
    node.emit('actor:recovered', {
      type: 'Counter',
      name: undefined,
      shard: `Counter shard ${i}`,
      count: 2,
      outcome: 'recovered',
      detail: `at record ${i}`,
    })
  node.emit('actor:recovered', {
    type: 'Counter',
    name: 'x',
    shard: 'Counter/x',
    count: 1,
    outcome: 'lost',
    detail: 'two of three replicas are gone',
  })
  await expect.poll(() => run.out()).toContain('16 Counter actors recovered')
  const lines = run
    .out()
    .split('\n')
    .map((line) => line.slice(10))
  expect(lines).toContain('shop-3?[2J (12D3KooWx) joined')
  expect(lines).toContain('shop-3 (12D3KooWx) is lost: recovering its actors')
  expect(lines).toContain('this peer is the head now (term 4)')
  expect(lines).toContain('Counter/x is lost: two of three replicas are gone')
  await node[CLOSE]()
})

test('Ctrl-C hands over and leaves if there are other peers', async () => {
  const { run, node } = await started()
  run.signal()
  expect(await run.exit).toBe(0)
  expect(node.asked).toEqual(['leave'])
  expect(run.out()).toContain('handing 1 actor over to 1 other peer')
})

test('Ctrl-C lets the only peer leave, too, so that it finishes its calls', async () => {
  const { run, node } = await started()
  node.currentMembers = FAKE_MEMBERS.slice(0, 1)
  run.signal()
  expect(await run.exit).toBe(0)
  expect(node.asked).toEqual(['leave'])
})

test('a second Ctrl-C ends the process at once, but a signal that arrives twice counts once', async () => {
  const { run, node } = await started()
  node.onLeave = () => new Promise(() => {})
  const clock = vi.spyOn(performance, 'now').mockReturnValue(1000)
  onTestFinished(() => clock.mockRestore())
  run.signal()
  clock.mockReturnValue(1005)
  run.signal()
  expect(run.exits).toEqual([])
  clock.mockReturnValue(2000)
  run.signal()
  expect(run.exits).toEqual([130])
  await node[CLOSE]()
})

test('a failed hand-over ends with a close', async () => {
  const { run, node } = await started()
  node.onLeave = () => Promise.reject(new Error('no head'))
  run.signal()
  expect(await run.exit).toBe(11)
  expect(node.asked).toEqual(['leave', 'close'])
  expect(run.out()).toContain('warning: handing over failed: no head')
})

test.each([
  ['DATA_DIR_IN_USE', 4],
  ['DATA_DIR_UNREADABLE', 4],
  ['DATA_DIR_OTHER_MESH', 4],
  ['WRONG_SECRET', 5],
  ['PORT_IN_USE', 6],
  ['JOIN_FAILED', 7],
  ['BAD_INPUT', 2],
  ['NOT_FOUND', 12],
  ['MESH_UNAVAILABLE', 10],
])('a start that fails with %s exits %i', async (code, exit) => {
  const createNode = () => Promise.reject(Object.assign(new Error('do this instead'), { code }))
  expect(await cli(['node', '--data-dir', tempDir()], { createNode })).toEqual({
    code: exit,
    out: expect.stringMatching(/^starting a peer in .+\n$/),
    err: 'mesh: do this instead\n',
  })
})

test('a start waits for the others by default, and a signal ends it', async () => {
  expect((await started()).options.joinTimeoutMs).toBe(Number.POSITIVE_INFINITY)
  expect((await started(['--join-timeout', '30s'])).options.joinTimeoutMs).toBe(30_000)
  const waiting = startCli(['node', '--data-dir', tempDir()], { createNode: () => new Promise(() => {}) })
  const exitsAfterSignal = () => {
    waiting.signal()
    return waiting.exits
  }
  await expect.poll(exitsAfterSignal).toContain(130)
})

test('an unreadable secret file is a usage error', async () => {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'empty'), '\n')
  expect((await cli(['node', '--secret-file', 'empty'], { cwd })).err).toContain('is empty')
  chmodSync(join(cwd, 'empty'), 0o000)
  expect((await cli(['node', '--secret-file', 'empty'], { cwd })).code).toBe(2)
})

test('the key of the archive is taken from a file that only its owner can read', async () => {
  const cwd = tempDir()
  const key = join(cwd, 'key')
  writeFileSync(key, `${'5e'.repeat(32)}\n`, { mode: 0o600 })
  const { run, options } = await started(['--archive', '/archive', '--archive-key-file', 'key'], { cwd })
  expect(options.archive).toEqual({ url: '/archive', key: '5e'.repeat(32) })
  run.signal()
  await run.exit
  const variables = { MESH_ARCHIVE: '/archive', MESH_ARCHIVE_KEY_FILE: key }
  const byVariables = await started([], { env: variables })
  expect(byVariables.options.archive).toEqual(options.archive)
  byVariables.run.signal()
  await byVariables.run.exit
  for (const [env, advice] of [
    [{ MESH_ARCHIVE_KEY_FILE: key }, 'there is no archive'],
    [{ ...variables, MESH_ARCHIVE_KEY_FILE: '' }, 'is empty'],
    [{ MESH_ENCRYPTION_KEY_FILE: key }, 'an encrypted volume'],
  ] as const)
    expect(await cli(['node'], { env })).toMatchObject({ code: 2, err: expect.stringContaining(advice) })
  for (const mode of [0o640, 0o604, 0o644]) {
    chmodSync(key, mode)
    const refused = await cli(['node', '--archive', '/archive', '--archive-key-file', 'key'], { cwd })
    expect([refused.code, refused.err]).toEqual([2, expect.stringContaining('chmod 600')])
  }
  expect((await cli(['node', '--archive', '/archive', '--archive-key-file', 'none'], { cwd })).err).toContain(
    'there is no file',
  )
})

test('a secret of another user may be readable by its group, as Kubernetes and systemd provide it', async () => {
  const cwd = tempDir()
  const file = join(cwd, 'file')
  writeFileSync(file, '5e'.repeat(32))
  const user = vi.spyOn(process, 'getuid').mockReturnValue(process.getuid!() + 1)
  onTestFinished(() => user.mockRestore())
  chmodSync(file, 0o440)
  const { run } = await started(['--archive', '/archive', '--archive-key-file', file, '--secret-file', file])
  expect(run.out()).not.toContain('warning')
  for (const mode of [0o460, 0o444]) {
    chmodSync(file, mode)
    expect((await cli(['node', '--archive', '/archive', '--archive-key-file', file])).code).toBe(2)
  }
})

test('an invite comes from the environment, a file or standard input; as an argument it causes a warning', async () => {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'bare'), 'mesh2-a\n', { mode: 0o600 })
  writeFileSync(join(cwd, 'printed'), 'MESH_INVITE=mesh2-a mesh node\n', { mode: 0o600 })
  const ways: readonly (readonly [readonly string[], CliSetup])[] = [
    [[], { env: { MESH_INVITE: 'mesh2-a' } }],
    [['--invite-file', 'bare'], { cwd, env: { MESH_INVITE: 'mesh2-b' } }],
    [['--invite-file', 'printed'], { cwd }],
    [['--invite-file', '-'], { input: 'mesh2-a' }],
    [['--invite', 'mesh2-a'], {}],
  ]
  for (const [argv, setup] of ways) {
    const { run, options } = await started(argv, setup)
    expect(options.invite).toBe('mesh2-a')
    expect(run.out().includes('warning')).toBe(argv[0] === '--invite')
  }
})

test('an empty invite founds no mesh, and a misplaced one is in no error', async () => {
  const empty = { code: 2, err: expect.stringContaining('is empty') }
  expect(await cli(['node'], { env: { MESH_INVITE: '' } })).toMatchObject(empty)
  expect(await cli(['node', '--invite-file', '-'])).toMatchObject(empty)
  const invite = `mesh2-${'hush'.repeat(40)}`
  for (const argv of [[invite], ['--invite-file', invite], ['--join', invite], [`--invit=${invite}`]]) {
    const { code, err } = await cli(['node', ...argv], { isErrTty: true })
    expect([code, err]).toEqual([2, expect.not.stringContaining('hush')])
  }
})

test('it refuses MESH_JOIN without --join, instead of forming a cluster of its own', async () => {
  const { code, err } = await cli(['node', '--data-dir', tempDir()], { env: { MESH_JOIN: '10.0.0.1:4001' } })
  expect([code, err]).toEqual([2, expect.stringContaining('Give its addresses with --join')])
})
