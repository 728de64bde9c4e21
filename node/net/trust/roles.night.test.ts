// Each role does what it may, and tries what the others may, on real peers. The hostile peer is a node whose own checks
// are switched off, and whose driver and links the test uses directly.

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import { anything } from '../../../checkpoint/shapes.ts'
import { signed } from '../../../mesh/door.ts'
import { GRANTS, type RequestKind } from '../../../mesh/grants.ts'
import { actorKey, logKey, peerId } from '../../../mesh/ids.ts'
import { lineageAfter } from '../../../mesh/lineage.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import type { Command } from '../../../mesh/registry/types.ts'
import { CLOSE } from '../../api/close.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { type MeshNode, restoreMesh } from '../../index.ts'
import { Exchange } from '../../kernel/call/exchange.ts'
import type { CallFrame } from '../../kernel/messages/frames.ts'
import { DEAD_LETTERS } from '../../kernel/task-queue/failed-work.ts'
import { historyOfRef } from '../../kernel/test-support/refs.ts'
import { CREATE, DELETE, RESTART } from '../../kernel/type/reserved.ts'
import { PageParts } from '../../web/http/page-parts.ts'
import { Streams } from '../../web/http/streams.ts'
import { decodeInvite } from '../transport/invite.ts'
import { commands as kinds } from '../transport/schemas.ts'
import { SigningKey } from '../transport/secret.ts'
import { commands } from '../transport/test-support/samples.ts'
import { Authorizer } from './authorizer.ts'
import {
  addressesOf,
  Counter,
  insideOf,
  isWhole,
  lastingHead,
  meshWith,
  secretOf,
  soon,
  start,
  tempDir,
} from './test-support/nodes.ts'

const TOO_LOW = { code: 'ROLE_TOO_LOW' }
const KEY = 'k'.repeat(43)
const counterAt = (node: MeshNode) => node.actor(Counter, 'c')
const entryOf = (node: MeshNode) => node.admin.members.list().find(({ self }) => self)

/** From now on, the node takes itself for an admin. */
function modified(node: MeshNode): ReturnType<typeof insideOf> {
  const inside = insideOf(node)
  vi.spyOn(inside.driver, 'roleOf').mockReturnValue('admin')
  return inside
}

/** Changes the frames of calls while `work` runs. */
async function withFrames<Result>(
  change: (frame: CallFrame) => Partial<CallFrame>,
  work: () => Promise<Result>,
): Promise<Result> {
  const { send } = Exchange.prototype
  const spy = vi.spyOn(Exchange.prototype, 'send').mockImplementation(function (
    this: Exchange,
    owner,
    frame,
  ) {
    return send.call(this, owner, { ...frame, ...change(frame) })
  })
  return await work().finally(() => spy.mockRestore())
}

/** Sends messages, and resolves with all that came back until a ping behind them was answered. */
async function answersTo(
  from: MeshNode,
  to: MeshNode,
  messages: readonly MeshMessage[],
): Promise<readonly MeshMessage[]> {
  const { driver, network } = insideOf(from)
  const heard = vi.spyOn(driver, 'message')
  const answers = () => heard.mock.calls.flatMap(([peer, , message]) => (peer === to.peerId ? message : []))
  for (const message of [...messages, { kind: 'ping', seq: 1e9, facts: [] } as const])
    network.send(peerId(to.peerId), message)
  await soon(() => expect(answers()).toContainEqual(expect.objectContaining({ kind: 'pong', seq: 1e9 })))
  await insideOf(to).driver.command({ kind: 'noop' }) // The disks have done what came before.
  const all = answers()
  heard.mockRestore()
  return all
}

/** The kinds of commands that the head does not refuse for their issuer's role. */
async function allowedCommands(node: MeshNode): Promise<readonly string[]> {
  const samples = commands as readonly Command[]
  expect(new Set(samples.map(({ kind }) => kind))).toEqual(new Set(Object.keys(kinds)))
  const allowed = new Set<string>()
  for (const command of samples) {
    const result = await insideOf(node).driver.command(command)
    if (result.ok || !/needs the role|only the head|only an admin|proof is wrong/.test(result.detail))
      allowed.add(command.kind)
  }
  return [...allowed].sort()
}

test('a caller uses actors', async () => {
  const [a, b] = await meshWith('call')
  expect([await counterAt(b).get(), await counterAt(b).increment(), await b.hasActor(Counter, 'c')]).toEqual([
    0,
    1,
    true,
  ])
  for await (const count of counterAt(b).watch.get())
    if (count === 2 || !(await counterAt(a).increment())) break
  await b.kv.put('k', 1)
  expect((await b.admin.actors.list({ type: 'Counter' })).actors).toMatchObject([
    { name: 'c', peer: { name: 'a' } },
  ])
  await counterAt(b).send.fail()
  await soon(async () =>
    expect(await a.admin.deadLetters.list()).toMatchObject([{ method: 'fail', attempts: 2 }]),
  )
})

describe.each(['call', 'keep'] as const)('a peer with the role %s', (role) => {
  test('is told what it may not do', async () => {
    const [a, b] = await meshWith(role)
    expect(entryOf(b)).toMatchObject({ role, host: false, keep: role === 'keep' })
    await counterAt(a).increment()
    for (const deed of [
      () => b.deleteActor('Counter', 'c'),
      () => b.createActor(Counter, 'new'),
      () => b.admin.actors.state('Counter', 'c'),
      () => b.admin.backup(join(tempDir(), 'all')),
      () => b.admin.deadLetters.list(),
      () => b.admin.rescue.registry({ acceptLoss: true }),
      () => historyOfRef(counterAt(b)),
      () => b.admin.members.invite(),
      () => b.admin.members.setRole('b', 'admin'),
    ])
      await expect(deed(), String(deed)).rejects.toMatchObject(TOO_LOW)
    await b.leave()
    await isWhole([a])
  })

  test('[command-needs-role]: gets no command, request or call of a host through', async () => {
    const [a, b] = await meshWith(role)
    await counterAt(a).increment()
    const { driver } = modified(b)
    const host = insideOf(a).driver
    expect(await allowedCommands(b)).toEqual([
      'admit',
      'leaving',
      'left',
      'noop',
      ...(role === 'keep' ? ['purged'] : []),
      'remove',
      ...(role === 'call' ? ['shard'] : []),
      'stopping',
      ...(role === 'keep' ? ['stored'] : []),
    ])
    Streams.of(a) // Only a peer with a gateway answers `batch`.
    await new PageParts(a, join(a.dataDir, 'no-page'), console).refresh() // And only one with a page answers `pagePart`.
    const answered: string[] = []
    for (const kind of Object.keys(GRANTS.request) as RequestKind[]) {
      const answer = await driver
        .ask(host.self, requestType(kind, anything, anything), kind === 'warnings' ? [] : {}, 10_000)
        .catch(String)
      const refusals = [
        `does not tell that to a peer with the role "${role}"`,
        'tells that only to its own machine',
      ]
      if (!refusals.some((why) => answer === `Error: ${why}`)) answered.push(kind)
    }
    expect(answered.sort()).toEqual(
      role === 'keep'
        ? ['copies']
        : ['batch', 'copies', 'member', 'metrics', 'offers', 'pagePart', 'query', 'range', 'traces'],
    )
    const alarm = {
      origin: { alarm: 1 },
      target: 'Counter/c',
      method: '_reset',
      args: encode([]),
      init: new Uint8Array(),
      attempts: 1,
      cause: '',
    }
    const changes: ((frame: CallFrame) => Partial<CallFrame>)[] = [
      () => ({ method: '#restore', system: true }),
      () => ({ method: '#restore', system: true, args: encode([1]) }),
      ...[CREATE, RESTART, DELETE].map((method) => () => ({
        method,
        system: true as const,
        args: encode([{ force: true, keepName: false }]),
      })),
      () => ({ method: '_reset', alarm: true }),
      ({ id }) => ({ id: { ...id, caller: host.boot } }),
      () => ({ seed: { id: 'any', at: 1 } }),
      () => ({ resumes: true }),
      () => ({ sender: host.boot }),
      () => ({ chain: [actorKey('Counter', 'other')] }),
      ...['jobs', 'limits', 'receipts', 'new'].map((type) => () => ({
        actor: actorKey(`mesh:${type}`, 'all'),
      })),
      () => ({ actor: DEAD_LETTERS, method: 'list', args: encode([{}]) }),
      () => ({ actor: DEAD_LETTERS, method: 'keep', args: encode([alarm]) }),
    ]
    for (const change of changes)
      await expect(
        withFrames(change, async () => counterAt(b).increment()),
        String(change),
      ).rejects.toMatchObject(TOO_LOW)
    expect(await counterAt(a).get()).toBe(1)
  })

  test('[message-needs-role]: cannot write, seal or read logs, forge the registry, or speak for others', async () => {
    const [a, b, c] = await meshWith('admin', 'admin')
    await counterAt(a).increment()
    const x = await start({ invite: await a.admin.members.invite({ role }), keep: false })
    await isWhole([a, b, c, x])
    const victims = [a, b, c].map((node) => insideOf(node).driver)
    const own = insideOf(x).driver
    const boots = victims.map(({ boot }) => boot)
    for (const [index, node] of [a, b, c].entries()) {
      const [victim, other] = [victims[index]!, victims[(index + 1) % 3]!]
      const { store } = victim.registry!.peers.get(victim.self)!
      const { key: log, ordinal } = [...victim.registry!.journals.values()][0]!
      const pointer = { ...victim.pointer!, term: 1000, key: logKey('ab'.repeat(32)) }
      const ballot = { n: 1000, boot: own.boot }
      const issued = {
        boot: other.boot,
        n: 1000,
        lowWaterMark: 0,
        command: { kind: 'role', peer: own.self, role: 'admin' },
      } as const
      const blocks = Array(200).fill(encode({ kind: 'commands', commands: [issued] }))
      const fact = victim.members().find(({ peer }) => peer === other.self)!
      const facts = [{ ...fact, startedAt: 2 ** 52, liveness: 'left', by: other.self } as const]
      insideOf(x).network.publish(facts)
      const answers = await answersTo(x, node, [
        { kind: 'pointer', pointer },
        { kind: 'records', log: victim.pointer!.key, from: 0, blocks, commit: 200 },
        { kind: 'relayed', from: other.self, boot: other.boot, message: { kind: 'cmd', issued } },
        {
          kind: 'append',
          log,
          store,
          class: 'journal',
          ordinal,
          from: 0,
          proofs: [],
          length: 0,
          commit: 0,
          pointer,
        },
        { kind: 'seal', log, store, ordinal, ballot, registry: false, force: 'refused' },
        { kind: 'accept', log: victim.pointer!.key, store, ballot, successor: pointer },
        { kind: 'fill', log, store, upTo: 0, hash: '', source: own.self },
        { kind: 'confirm', log, store, round: 1 },
        { kind: 'fetch', log, from: 0, upTo: 100, id: 1 },
        { kind: 'logSealed', log, store: victim.registry!.peers.get(other.self)!.store },
        { kind: 'survey', id: 1 },
        { kind: 'view', facts, reply: false },
      ])
      expect(
        answers.filter(({ kind }) => !/^(ping|pong|view|records|pointer|campaigning)/.test(kind)),
      ).toEqual([])
      expect([victim.pointer!.term < 1000, victim.roleOf(own.self)]).toEqual([true, role])
    }
    expect(await counterAt(a).increment()).toBe(2)
    expect(victims.map(({ boot }) => boot)).toEqual(boots)
    await isWhole([a, b, c, x])
  })
})

test('[undefined-opens-nothing]: no option falls back to a wider default, also in an attached process', async () => {
  const holder = await start()
  const lacking = undefined as never
  for (const node of [holder, await start({ dataDir: holder.dataDir })])
    for (const deed of [
      () => node.admin.members.invite({ role: lacking }),
      () => node.admin.members.invite({ expiresInMs: lacking }),
      () => node.admin.actors.list({ type: Counter, prefix: lacking }),
      () => node.admin.actors.restore(Counter, { at: Date.now(), name: lacking }),
      () => node.index('Counter', 'any').count({ prefix: lacking }),
      () => node.call('Counter', 'c', 'increment', [], { keyOwner: lacking }),
      () => node.transaction((tx) => tx.kv.get('key'), { keyOwner: lacking }),
      () => start({ allow: lacking }),
      () => start({ deny: lacking }),
    ])
      await expect(deed(), String(deed)).rejects.toThrow('is undefined. Give it a value')
})

test('a host that was misled passes on nothing that its author may not write', async () => {
  const nodes = await meshWith('host', 'host')
  const head = await lastingHead(nodes)
  const [node, carrier] = nodes.filter((each) => each !== head) as [MeshNode, MeshNode]
  const [victim, own] = [insideOf(node).driver, insideOf(carrier).driver]
  const signing = vi.spyOn(Authorizer.prototype, 'sign')
  const stranger = insideOf(await start()).driver
  const door = signing.mock.contexts.find((each) => (each as Authorizer).roleOf(stranger.self)) as Authorizer
  const known = victim.pointer!
  const log = known.key
  const next = {
    ...known,
    term: known.term + 1,
    key: logKey('ab'.repeat(32)),
    lineage: lineageAfter(door, known, 1000),
  }
  const successor = signed(door, { ...next, writer: stranger.boot })
  const command = { kind: 'role', peer: peerId(nodes[1].peerId), role: 'call' } as const
  const issued = { boot: insideOf(nodes[0]).driver.boot, n: 1000, lowWaterMark: 0, command }
  const blocks = Array(200).fill(encode({ kind: 'commands', commands: [issued] }))
  const { store } = victim.registry!.peers.get(victim.self)!
  const answers = await answersTo(carrier, node, [
    { kind: 'accept', log, store, ballot: { n: 1000, boot: own.boot }, successor }, // [proposal-needs-signature]
    { kind: 'records', log, from: 0, blocks, commit: 200 }, // [blocks-from-writer]
    { kind: 'pointer', pointer: next }, // [pointer-needs-signature]
  ])
  expect(answers).not.toContainEqual(
    expect.objectContaining({ kind: 'accepted', ballot: { n: 1000, boot: own.boot } }),
  )
  expect([victim.pointer!.key === next.key, victim.roleOf(command.peer)]).toEqual([false, 'host'])
})

test('a caller cannot send to the dead letters, nor hide them with one that is unreadable', async () => {
  const [a, b] = await meshWith('call')
  const args = Uint8Array.of(255)
  const post = (target: string) =>
    withFrames(
      () => ({ args: encode([{ target, method: 'fail', args, init: args }]) }),
      () => counterAt(b).send.fail(),
    )
  await expect(post(DEAD_LETTERS)).rejects.toMatchObject({ code: 'BAD_INPUT' })
  await post('Counter/c')
  await soon(async () => expect(await a.admin.deadLetters.list()).toMatchObject([{ args: [args] }]))
})

test('a host manages actors, and cannot decide who belongs', async () => {
  const a = await start({ name: 'a' })
  const audit: string[] = []
  a.on('audit', ({ text }) => audit.push(text))
  const invite = await a.admin.members.invite({ uses: 2 })
  const b = await start({ name: 'b', invite, host: false, keep: false })
  const c = await start({ name: 'c', secret: secretOf(a), join: addressesOf(a), host: false, keep: false })
  await counterAt(b).increment()
  await b.admin.backup(join(tempDir(), 'all'))
  await c.admin.actors.restart('Counter', 'c', { force: true })
  await b.deleteActor('Counter', 'c', { keepName: true })
  await b.deleteActor('Counter', 'c')
  await expect(b.deleteActor('Counter', 'c')).rejects.toThrow('no actor')
  for (const deed of [
    () => b.admin.members.invite(),
    () => b.admin.members.rotateSecret(),
    () => b.admin.members.expel('a'),
    () => b.admin.members.setRole('b', 'admin'),
  ])
    await expect(deed(), String(deed)).rejects.toMatchObject(TOO_LOW)

  const [{ driver }, admin] = [insideOf(b), insideOf(c).driver]
  const { secret, meshKey } = decodeInvite(invite)
  const proof = new SigningKey(secret).proofFor(driver.self)
  for (const [key, peer] of [
    [meshKey, driver.self],
    [new SigningKey(secret).publicKey, peerId('second')],
  ] as const)
    expect(await driver.command({ kind: 'redeem', key, proof, peer, name: '', at: 0 })).toMatchObject({
      ok: false,
    })
  const issued = {
    boot: admin.boot,
    n: 1000,
    lowWaterMark: 0,
    command: { kind: 'rotate', key: KEY },
  } as const
  const message = { kind: 'cmd', issued } as const
  await answersTo(b, a, [message, { kind: 'relayed', from: admin.self, boot: admin.boot, message }])
  await a.admin.members.rotateSecret()
  await a.admin.members.expel('c')
  expect(audit.slice(1)).toEqual([
    'b got the role host with an invite of a',
    'c got the role admin with the secret',
    'c killed Counter/c',
    'b deleted Counter/c, and kept its name',
    'b deleted Counter/c',
    'a rotated the secret',
    'a expelled c, and rotated the secret',
  ])
  const allowed = await allowedCommands(b)
  for (const kind of 'invite redeem withdraw rotate expel role nominate recover assign retire'.split(' '))
    expect(allowed).not.toContain(kind)
})

test('a running peer follows its role up and down, and no call is lost', async () => {
  const [a, b, c] = await meshWith('keep', 'call')
  const names = [...'0123456789abcdefghij']
  const increment = () => Promise.all(names.map((name) => a.actor(Counter, name).increment()))
  await a.admin.members.setRole('c', 'host')
  await soon(() => expect(insideOf(a).driver.pointer!.replicas).toHaveLength(3))
  await increment()
  await soon(() => expect(c.admin.status().actorsHere).toBeGreaterThan(0))
  await a.admin.members.setRole('c', 'call')
  expect(await increment()).toEqual(names.map(() => 2))
  await isWhole([a, b, c])
  expect(entryOf(c)).toMatchObject({ role: 'call', host: false, keep: false, actors: 0, head: false })
})

test('[pointer-needs-signature]: a host that was away takes over from replicas alone, who never lead', async () => {
  const [a, b, c] = await meshWith('keep', 'keep')
  const d = await start({ invite: await a.admin.members.invite(), keep: false })
  await d[CLOSE]()
  await a[CLOSE]()
  const again = await start({ dataDir: a.dataDir })
  await soon(() =>
    expect(again.admin.status()).toMatchObject({ admitted: true, members: 3, registryReplicas: 3 }),
  )
  await counterAt(again).increment()
  await Promise.all([again, b, c].map((node) => node[CLOSE]()))
  const rest = await Promise.all(
    [b, c, d].map(({ dataDir }) => start({ dataDir, keep: dataDir !== d.dataDir })),
  )
  expect(await counterAt(rest[2]!).increment()).toBe(2)
  await soon(() => expect(rest.map((node) => node.admin.status().isHead)).toEqual([false, false, true]))
  const began = performance.now()
  await rest[2]!.leave()
  expect(performance.now() - began).toBeLessThan(insideOf(d).driver.settings.leaveTimeoutMs / 2)
})

test('a server that had left takes the registry back from a replica, and outlives it', async () => {
  const [a, b] = await meshWith('keep')
  await counterAt(a).increment()
  await a.leave()
  const again = await start({ dataDir: a.dataDir })
  await counterAt(again).increment()
  await soon(() => expect(insideOf(again).driver.pointer!.replicas).toMatchObject([{ peer: a.peerId }]))
  await b[CLOSE]()
  expect(await counterAt(again).increment()).toBe(3)
})

describe('a host that has lost its store', () => {
  test('[pointer-needs-signature]: gets it back from replicas alone', async () => {
    const [a] = await meshWith('keep', 'keep')
    await counterAt(a).increment()
    await a[CLOSE]()
    rmSync(join(a.dataDir, 'store'), { recursive: true })
    expect(await counterAt(await start({ dataDir: a.dataDir, joinTimeoutMs: 20_000 })).increment()).toBe(2)
  })

  test('has no address on its disk at which a caller could show it a false host', async () => {
    const [a, b] = await meshWith('call')
    const own = `/ip4/127.0.0.1/tcp/1/p2p/${b.peerId}`
    insideOf(b).driver.describe({ addresses: [own, '/ip4/127.0.0.2/tcp/2'] })
    const stored = () => readFileSync(join(a.dataDir, 'peer.info'), 'utf8')
    await soon(() => expect(stored()).toContain(own))
    expect(stored()).not.toContain('127.0.0.2')
  })
})

describe('a mesh whose only admin is gone', () => {
  test('gets one from most of its hosts', async () => {
    const [a, b, c] = await meshWith('host', 'host')
    await a.leave()
    await expect(b.admin.members.invite()).rejects.toThrow(
      'run "mesh members set-role b admin" on most of the hosts',
    )
    expect([
      await b.admin.members.setRole('b', 'admin'),
      await c.admin.members.setRole('b', 'admin'),
    ]).toMatchObject([{ missingVotes: 1 }, { missingVotes: 0 }])
    await isWhole([b, c, await start({ invite: await b.admin.members.invite() })])
  })

  test('gets one by the secret, even if only replicas are left', async () => {
    const [a, b] = await meshWith('keep', 'keep')
    await counterAt(a).increment()
    await Promise.all([a[CLOSE](), b[CLOSE]()])
    const owner = await start({ dataDir: b.dataDir, secret: secretOf(a) })
    expect(await counterAt(owner).increment()).toBe(2)
    await owner.admin.members.invite()
  })

  test('gets a new one that has the secret and the addresses of the replicas', async () => {
    const [a, b, c] = await meshWith('keep', 'keep')
    await counterAt(a).increment()
    await a[CLOSE]()
    const owner = await start({ secret: secretOf(a), join: [b, c].flatMap(addressesOf) })
    expect(await counterAt(owner).increment()).toBe(2)
  })

  test('gets one after a rescue, and from a backup', async () => {
    const [a, b, c] = await meshWith('host', 'host')
    const [file, dataDir] = [join(tempDir(), 'all'), tempDir()]
    await c.admin.backup(file)
    for (const node of [a, b]) insideOf(node).driver.stop()
    await Promise.all([a[CLOSE](), b[CLOSE]()])
    await soon(() => expect(insideOf(c).driver.hearsHead).toBe(false))
    await c.admin.rescue.registry({ acceptLoss: true })
    await c.admin.members.setRole('c', 'admin')
    await restoreMesh(file, dataDir)
    for (const node of [c, await start({ dataDir })])
      await start({ invite: await node.admin.members.invite() })
  })
})
