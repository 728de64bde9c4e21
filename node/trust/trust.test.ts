// Invites, new secrets and expulsions, with real nodes in this process.

import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { multiaddr } from '@multiformats/multiaddr'
import { pino } from 'pino'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { peerId } from '../../mesh/ids.ts'
import { Actor, createNode, type MeshNode, type NodeOptions, restoreBackup } from '../index.ts'
import { Gossip } from '../transport/gossip.ts'
import { loadIdentity } from '../transport/identity.ts'
import { decodeInvite } from '../transport/invite.ts'
import { startLibp2p } from '../transport/libp2p-node.ts'
import { CONNECTION_GRACE_MS } from '../transport/limits.ts'
import { Gate } from '../transport/links/gate.ts'
import { deriveKeys, parseSecret, secretOfInvite } from '../transport/secret.ts'
import { Peers, type TestPeer, trustIn } from '../transport/test-support/peers.ts'
import type { Trust } from '../transport/trust.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
}

const open: MeshNode[] = []
const dirs: string[] = []
const attackers = new Peers()
afterEach(async () => {
  await Promise.all([attackers.stop(), ...open.splice(0).map((node) => node.close())])
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function tempDir(): string {
  dirs.push(mkdtempSync(join(tmpdir(), 'trust-')))
  return dirs.at(-1)!
}

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const logger = pino({ level: 'silent' })
  const node = await createNode({ dataDir: tempDir(), actors: { Counter }, logger, ...options })
  open.push(node)
  return node
}

const soon = (check: () => void | Promise<void>): Promise<void> => vi.waitFor(check, { timeout: 20_000 })
const secretOf = ({ dataDir }: MeshNode): string => readFileSync(join(dataDir, 'mesh.secret'), 'utf8')
const addressesOf = (node: MeshNode): readonly string[] => node.members().find(({ self }) => self)!.addresses
const refused = (text: string) => ({ code: 'WRONG_SECRET', message: expect.stringContaining(text) })
const named = (...names: string[]) => names.map((name) => expect.objectContaining({ name }))

async function meshOf<const Names extends readonly string[]>(
  ...names: Names
): Promise<{ [Index in keyof Names]: MeshNode }> {
  const nodes = [await start({ name: names[0]! })]
  const invite = await nodes[0]!.invite({ uses: names.length })
  for (const name of names.slice(1)) nodes.push(await start({ name, invite }))
  await isWhole(nodes)
  return nodes as never
}

const isWhole = (nodes: readonly MeshNode[]): Promise<void> =>
  soon(() => {
    for (const node of nodes)
      expect(node.status()).toMatchObject({
        admitted: true,
        members: nodes.length,
        registrySafe: true,
        missingLinks: [],
      })
    expect(new Set(nodes.map(secretOf)).size).toBe(1)
  })

/** The peer hears of its expulsion during its start, or just after it. */
const endsAtOnce = ({ dataDir }: MeshNode): Promise<void> =>
  start({ dataDir }).then(
    (node) => node.closed,
    (error) => expect(error).toMatchObject(refused('expelled')),
  )

const guest = { keep: false, host: false }

/** Expels a peer, and goes on with its key and its port. */
async function expelAndLurk(by: MeshNode, peer: MeshNode): Promise<TestPeer> {
  const [old, port] = [parseSecret(secretOf(peer)), /tcp\/(\d+)/.exec(addressesOf(peer)[0]!)![1]]
  const identity = await loadIdentity(join(peer.dataDir, 'identity.key'))
  await peer.close()
  await by.expel(peer.name)
  return attackers.start({
    identity,
    listen: [`127.0.0.1:${port}`],
    trust: { ...trustIn(old), standing: () => 'member' },
  })
}

describe('an invite', () => {
  test('admits one peer, even if two try at once; that peer needs it no more', async () => {
    const a = await start({ name: 'a' })
    const invite = await a.invite()
    expect(Buffer.from(decodeInvite(invite).secret).toString('base64url')).not.toBe(secretOf(a).trim())
    const tries = await Promise.allSettled([start({ invite, name: 'b' }), start({ invite, name: 'b' })])
    expect(tries.flatMap((each) => (each.status === 'rejected' ? each.reason : []))).toMatchObject([
      refused('used up'),
    ])
    const [listed] = a.invites()
    expect(listed).toMatchObject({
      id: invite.slice(6, 14),
      status: 'used',
      by: { name: 'a' },
      usedBy: named('b'),
    })
    expect(listed!.expiresAt - Date.now()).toBeGreaterThan(23 * 3600_000)
    const b = open.at(-1)!
    await b.close()
    await isWhole([a, await start({ dataDir: b.dataDir, invite })])
    expect(statSync(join(b.dataDir, 'access.json')).mode & 0o777).toBe(0o600)
  })

  test('expires, and can be withdrawn on any member', async () => {
    const [a, b] = await meshOf('a', 'b')
    await expect(start({ invite: await a.invite({ expiresInMs: 1 }) })).rejects.toMatchObject(
      refused('has expired'),
    )
    const invite = await a.invite({ uses: 5 })
    await b.withdrawInvite(invite)
    await expect(start({ invite })).rejects.toMatchObject(refused('withdrawn'))
    await expect(a.withdrawInvite(invite)).rejects.toMatchObject({ code: 'BAD_INPUT' })
    for (const options of [{ uses: 0 }, { uses: 1.5 }, { expiresInMs: Number.NaN }, { expires: 1 }])
      await expect(a.invite(options)).rejects.toMatchObject({ code: 'BAD_INPUT' })
  })
})

describe('a new secret', () => {
  test('reaches members that run, were stopped or had left; the old one and its invites admit nobody', async () => {
    const [a, b, c, d] = await meshOf('a', 'b', 'c', 'd')
    const [old, invite] = [secretOf(a), await a.invite()]
    await d.leave()
    await isWhole([a, b, c])
    await c.close()
    expect(await b.rotateSecret()).toMatchObject({ away: named('c'), left: named('d'), withdrawn: 2 })
    await a.rotateSecret()
    await expect(start({ secret: old, join: addressesOf(a) })).rejects.toMatchObject(
      refused('different mesh secrets'),
    )
    await expect(start({ invite })).rejects.toMatchObject(refused('has changed since'))
    // One is started as it always was, the other with the secret that it has not heard of.
    const back = [
      await start({ dataDir: c.dataDir, secret: old }),
      await start({ dataDir: d.dataDir, secret: secretOf(a) }),
    ]
    await isWhole([a, b, ...back, await start({ secret: secretOf(a), join: addressesOf(b) })])
    expect(secretOf(c)).not.toBe(old)
  })

  test('keeps out a peer that has left once its time is over, until it has an invite', async () => {
    const [a, b] = await meshOf('a', 'b')
    await b.leave()
    expect(await a.rotateSecret({ graceMs: 0 })).toMatchObject({ away: [], left: [] })
    const late = await start({ dataDir: b.dataDir })
    await soon(() => expect(JSON.stringify(late.status())).toContain('join with a new invite'))
    await late.close()
    await isWhole([a, await start({ dataDir: b.dataDir, invite: await a.invite() })])
  })

  test('is one secret after two changes at once, and nobody is reported as away', async () => {
    const nodes = await meshOf('a', 'b', 'c')
    const outcomes = await Promise.all([nodes[1].rotateSecret(), nodes[2].rotateSecret()])
    await isWhole(nodes)
    expect(outcomes.flatMap(({ away }) => away)).toEqual([])
  })

  test('handshake H5: a peer that was away trusts members that it has never met', async () => {
    const [a, b] = await meshOf('a', 'b')
    await b.leave()
    await a.rotateSecret()
    const c = await start({ secret: secretOf(a), join: addressesOf(a) })
    await soon(() =>
      expect(JSON.parse(readFileSync(join(c.dataDir, 'access.json'), 'utf8')).earlier).toHaveLength(1),
    )
    await a.leave()
    await isWhole([c, await start({ dataDir: b.dataDir, join: addressesOf(c) })])
  })
})

describe('an expulsion', () => {
  test.each(['the head', 'another peer'])(
    'of %s ends its node, and its actors continue elsewhere',
    async (who) => {
      const nodes = await meshOf('a', 'b', 'c', 'd')
      const gone = nodes.find((node) => node.status().isHead === (who === 'the head'))!
      const others = nodes.filter((node) => node !== gone)
      const by = others[0]!
      const names = Array.from({ length: 12 }, (_, n) => `${n}`)
      for (const name of names) await by.actor(Counter, name).increment()
      expect((await by.actors()).actors.some(({ peer }) => peer?.peerId === gone.peerId)).toBe(true)
      const calls = Promise.all(names.map((name) => by.actor(Counter, name).increment()))
      expect(await by.expel(gone.name)).toMatchObject({
        peer: { peerId: gone.peerId },
        away: [],
        isEncrypted: false,
      })
      await gone.closed
      expect(await calls).toEqual(names.map(() => 2))
      for (const name of names) expect(await by.actor(Counter, name).increment()).toBe(3)
      await isWhole(others)
      await soon(async () => {
        for (const { keepers } of (await by.actors()).actors)
          expect(keepers.map(({ peerId }) => peerId).sort()).toEqual(
            others.map(({ peerId }) => peerId).sort(),
          )
      })
      expect(by.reports().at(-1)?.cause).toBe('its peer was expelled')
      expect(by.members().filter(({ expelled }) => expelled)).toMatchObject([
        { peerId: gone.peerId, liveness: 'left' },
      ])
      await expect(by.expel(gone.name)).rejects.toMatchObject({ code: 'NOT_NEEDED' })
      await endsAtOnce(gone)
    },
  )

  test('the expelled peer tries all that its disk allows: nothing gets in, and it learns nothing', async () => {
    const [a, b, c, d] = await meshOf('a', 'b', 'c', 'd')
    const own = await d.invite({ uses: 10 })
    const disk = tempDir()
    await d.close()
    cpSync(d.dataDir, disk, { recursive: true })
    const old = parseSecret(secretOf(d))
    const identity = await loadIdentity(join(disk, 'identity.key'))
    const meets = async (peer: TestPeer, member: MeshNode): Promise<string> =>
      peer.network.connectTo(addressesOf(member)).then(
        () => 'linked',
        ({ code }) => code,
      )
    // With its own key, and with a second one for which it never asks admission.
    const linked = [await attackers.start({ identity, secret: old }), await attackers.start({ secret: old })]
    for (const peer of linked)
      for (const member of [a, b, c]) expect(await meets(peer, member)).toBe('linked')
    const pestering = setInterval(() => {
      for (const { network } of linked)
        for (const { peer } of network.connected())
          network.sendService(peer, { service: 'secret', body: { want: '' } })
    }, 1)
    await a.expel('d').finally(() => clearInterval(pestering))
    await soon(() => expect(linked.flatMap(({ network }) => network.connected())).toEqual([]))
    const present = Buffer.from(parseSecret(secretOf(a)))
    const heard = linked.flatMap((peer) => peer.of('service'))
    const got = heard.flatMap(({ frame }) => (frame.body as { secrets?: Uint8Array[] }).secrets ?? [])
    expect([got.length > 0, got.some((secret) => present.equals(secret))]).toEqual([true, false])
    await attackers.stop()

    const id = decodeInvite(await b.invite()).id
    const believing = (invite?: Trust['invite']): Trust => ({
      ...trustIn(old),
      invite,
      standing: () => 'member',
    })
    const tries = [
      ['EXPELLED', { identity, trust: believing() }],
      ['EXPELLED', { identity, secret: present }],
      ['WRONG_SECRET', { trust: believing() }],
      ['WRONG_SECRET', { trust: believing(decodeInvite(own) as Trust['invite']) }],
      ['WRONG_SECRET', { trust: believing({ id, secret: secretOfInvite(old, id) }) }],
    ] as const
    await Promise.all([a, b, c].map((node) => node.close()))
    const again = await Promise.all([a, b, c].map(({ dataDir }) => start({ dataDir })))
    for (const [index, [code, options]] of tries.entries()) {
      const peer = await attackers.start(options)
      expect(await meets(peer, again[index % 3]!)).toBe(code)
      expect(peer.heard.filter(({ kind }) => kind !== 'warning')).toEqual([])
    }
    await isWhole(again)
    expect(
      again[0]!.members().some((member) => peerId(member.peerId) === d.peerId && member.liveness !== 'left'),
    ).toBe(false)
    // Nor is the secret in the registry, of which it kept a copy until the end.
    const files = readdirSync(join(a.dataDir, 'store'), { recursive: true, withFileTypes: true }).filter(
      (file) => file.isFile(),
    )
    for (const { parentPath, name } of files)
      expect(readFileSync(join(parentPath, name)).includes(present), name).toBe(false)
  })

  test('holds for a peer that is restored from a later backup, or has lost its list of members', async () => {
    const [a, b] = await meshOf('a', 'b')
    const x = await start({ name: 'x', invite: await a.invite(), ...guest })
    await isWhole([a, b, x])
    const lurking = await expelAndLurk(a, x)
    await isWhole([a, b])
    const [file, restored] = [join(tempDir(), 'backup'), tempDir()]
    await b.backupPeer(file)
    await Promise.all([a.close(), b.close()])
    await restoreBackup(file, restored)
    rmSync(join(b.dataDir, 'access.json'))
    for (const dataDir of [restored, b.dataDir]) {
      const node = await start({ dataDir })
      await expect(lurking.network.connectTo(addressesOf(node))).rejects.toMatchObject({
        code: 'WRONG_SECRET',
      })
      await node.close()
    }
  })

  test('doorkeeper D2: ends a connection that the peer keeps without a link', async () => {
    const a = await start()
    const x = await start({ name: 'x', invite: await a.invite(), ...guest })
    await x.close()
    const { node, connect } = await startLibp2p({
      identity: await loadIdentity(join(x.dataDir, 'identity.key')),
      listen: [],
      gossip: new Gossip({ keys: deriveKeys(parseSecret(secretOf(x))), receive() {}, debug() {} }),
      gate: new Gate({ isAllowed: () => true, warn() {} }),
    })
    const kept = await connect(multiaddr(addressesOf(a)[0]!), {
      signal: AbortSignal.timeout(20_000),
      onProgress() {},
    })
    await a.expel('x')
    // Well before it would be closed for its silence.
    await vi
      .waitFor(() => expect(kept.status).not.toBe('open'), CONNECTION_GRACE_MS / 2)
      .finally(() => node.stop())
  })

  test('is refused for this peer and for unknown ones; a peer that has left can be expelled', async () => {
    const [a, b] = await meshOf('a', 'b')
    await expect(a.expel('a')).rejects.toMatchObject({
      code: 'BAD_INPUT',
      message: expect.stringContaining('mesh leave'),
    })
    await expect(a.expel('x')).rejects.toMatchObject({ code: 'BAD_INPUT' })
    await b.leave()
    expect(await a.expel('b')).toMatchObject({ left: [], invited: [] })
    await endsAtOnce(b)
  })

  test('of one of two peers needs force, and then the other continues with its copies', async () => {
    const [a, b] = await meshOf('a', 'b')
    const names = ['1', '2', '3', '4', '5', '6']
    for (const name of names) await a.actor(Counter, name).increment()
    await expect(b.expel('a')).rejects.toMatchObject({
      code: 'MESH_UNAVAILABLE',
      message: expect.stringContaining('Add another peer first'),
    })
    const isHead = a.status().isHead
    expect(await b.expel('a', { force: true })).toMatchObject({ invited: named('b') })
    if (isHead) await b.rescue({ acceptLoss: true })
    else await b.recover('a', { acceptLoss: true })
    for (const name of names) expect(await b.actor(Counter, name).increment()).toBe(2)
  })
})
