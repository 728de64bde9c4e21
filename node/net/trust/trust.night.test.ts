// Invites, new secrets and expulsions, with real nodes in this process.

import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { peerId } from '../../../mesh/ids.ts'
import { NAMED_ANCESTORS } from '../../../mesh/lineage.ts'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../index.ts'
import { Gossip } from '../transport/gossip.ts'
import { loadIdentity } from '../transport/identity.ts'
import { decodeInvite } from '../transport/invite.ts'
import { startLibp2p } from '../transport/libp2p-node.ts'
import { CONNECTION_GRACE_MS } from '../transport/limits.ts'
import { SocketGate } from '../transport/links/gate.ts'
import { createSecret, markOf, parseSecret, SigningKey } from '../transport/secret.ts'
import { Peers, type TestPeer, trustIn } from '../transport/test-support/peers.ts'
import type { Trust } from '../transport/trust.ts'
import {
  addressesOf,
  Counter,
  insideOf,
  isWhole,
  lastingHead,
  meshWith,
  named,
  secretOf,
  soon,
  start,
} from './test-support/nodes.ts'

const attackers = new Peers()
afterEach(() => attackers.stop())

const refused = (text: string) => ({ code: 'WRONG_SECRET', message: expect.stringContaining(text) })
const identityOf = ({ dataDir }: MeshNode) => loadIdentity(join(dataDir, 'identity.key'))
const listed = (at: MeshNode, peer: string) => at.admin.members.list().find(({ peerId }) => peerId === peer)

/** Believes everybody, and shows all that it can make of a secret, and of the ID of an invite. */
function showing(secret: Uint8Array, invite?: string, meshKey = new SigningKey(secret).publicKey): Trust {
  const trust = trustIn(secret)
  return {
    ...trust,
    refusalOf: async () => undefined,
    credentialsFor: (self, other) => ({
      ...trust.credentialsFor(self, other),
      marks: [markOf(meshKey, self, other)],
      ...(invite && { invite }),
    }),
  }
}

const meets = (peer: TestPeer, member: MeshNode): Promise<string> =>
  peer.network.connectTo(addressesOf(member), { timeoutMs: 5000 }).then(
    () => 'linked',
    ({ code }) => code,
  )

/** The peer hears of its expulsion during its start, or just after it. */
const endsAtOnce = ({ dataDir }: MeshNode): Promise<void> =>
  start({ dataDir }).then(
    (node) => node.closed,
    (error) => expect(error).toMatchObject(refused('expelled')),
  )

const guest = { keep: false, host: false }

describe('an invite', () => {
  test('admits one peer, even if two try at once; that peer needs it no more', async () => {
    const a = await start({ name: 'a' })
    const invite = await a.admin.members.invite()
    expect(Buffer.from(decodeInvite(invite).secret).toString('base64url')).not.toBe(secretOf(a).trim())
    const tries = await Promise.allSettled([start({ invite, name: 'b' }), start({ invite, name: 'b' })])
    expect(tries.flatMap((each) => (each.status === 'rejected' ? each.reason : []))).toMatchObject([
      refused('used up'),
    ])
    const [used] = a.admin.members.invites()
    expect(used).toMatchObject({
      id: invite.slice(6, 14),
      status: 'used',
      by: { name: 'a' },
      usedBy: named('b'),
    })
    expect(used!.expiresAt - Date.now()).toBeGreaterThan(23 * 3600_000)
    const [b] = tries.flatMap((each) => (each.status === 'fulfilled' ? each.value : [])) as [MeshNode]
    await b[CLOSE]()
    await isWhole([a, await start({ dataDir: b.dataDir, invite })])
    expect(statSync(join(b.dataDir, 'access.info')).mode & 0o777).toBe(0o600)
  })

  test('expires, and can be withdrawn on any admin', async () => {
    const [a, b] = await meshWith('admin')
    await expect(start({ invite: await a.admin.members.invite({ expiresInMs: 1 }) })).rejects.toMatchObject(
      refused('has expired'),
    )
    const invite = await a.admin.members.invite({ uses: 5 })
    await b.admin.members.withdraw(invite)
    await expect(start({ invite })).rejects.toMatchObject(refused('withdrawn'))
    await expect(a.admin.members.withdraw(invite)).rejects.toMatchObject({ code: 'BAD_INPUT' })
    for (const options of [
      { uses: 0 },
      { uses: 1.5 },
      { expiresInMs: Number.NaN },
      { expires: 1 },
      { role: 'king' as never },
    ])
      await expect(a.admin.members.invite(options)).rejects.toMatchObject({ code: 'BAD_INPUT' })
  })

  test('[link-only-listed-keys]: gives no secret, and a key that uses it is listed even if it never starts', async () => {
    const [a, b] = await meshWith('admin')
    expect(existsSync(join(b.dataDir, 'mesh.secret'))).toBe(false)
    expect(readFileSync(join(b.dataDir, 'access.info'), 'utf8')).not.toContain(secretOf(a).trim())
    const { secret, id } = decodeInvite(await b.admin.members.invite())
    const silent = await attackers.start({ trust: showing(secret, id), name: 'silent' })
    const owner = await attackers.start({ trust: showing(parseSecret(secretOf(a))) })
    expect([await meets(silent, b), await meets(owner, b)]).toEqual(['linked', 'linked'])
    expect([listed(b, silent.id), listed(b, owner.id)]).toMatchObject([
      { name: 'silent', role: 'host', invitedBy: { name: 'b' } },
      { role: 'admin' },
    ])
    await a.admin.members.expel('silent')
    await soon(() => expect(silent.network.connected()).toEqual([]))
  })

  test('[admitted-before-commands]: a key that has not asked for admission gives no commands', async () => {
    const a = await start()
    const { network, boot } = await attackers.start({ trust: showing(parseSecret(secretOf(a))) })
    await network.connectTo(addressesOf(a))
    const { driver } = insideOf(a)
    for (const [n, command] of (
      [{ kind: 'rotate', key: 'k'.repeat(43) }, { kind: 'noop' }] as const
    ).entries())
      network.send(driver.self, { kind: 'cmd', issued: { boot, n, lowWaterMark: 0, command } })
    await soon(() => expect(driver.registry!.issued.has(boot)).toBe(true))
    expect(driver.registry!.access.secrets).toHaveLength(1)
  })
})

describe('a new secret', () => {
  test('leaves members in that run, were stopped or had left; the old one and its invites admit nobody', async () => {
    const [a, b, c, d] = await meshWith('admin', 'host', 'host')
    const [old, invite] = [secretOf(a), await a.admin.members.invite()]
    await d.leave()
    await isWhole([a, b, c])
    await c[CLOSE]()
    expect(await b.admin.members.rotateSecret()).toMatchObject({
      hasNewSecret: true,
      admins: named('a', 'b'),
      withdrawn: 1,
    })
    await expect(start({ secret: old, join: addressesOf(a) })).rejects.toMatchObject(
      refused('different mesh secrets'),
    )
    await expect(start({ invite })).rejects.toMatchObject(refused('a new secret'))
    const back = [
      await start({ dataDir: c.dataDir, secret: old }),
      await start({ dataDir: d.dataDir, secret: secretOf(b) }),
    ]
    await isWhole([a, b, ...back])
    await isWhole([a, b, ...back, await start({ secret: secretOf(b), join: addressesOf(back[0]!) })])
    expect(back.map(({ peerId }) => listed(a, peerId)?.role)).toEqual(['host', 'admin'])
    expect(secretOf(a)).toBe(old) // [secret-never-sent]
  })

  test('[guests-only-without-head]: a peer that was away finds its mesh among members that it has never met', async () => {
    const [a, b] = await meshWith('call')
    await b.leave()
    await a.admin.members.rotateSecret()
    const c = await start({ invite: await a.admin.members.invite() })
    await a.leave()
    await isWhole([c, await start({ dataDir: b.dataDir, join: addressesOf(c) })])
  })
})

test('[store-knows-all-ancestors]: after many terms, a peer joins and another returns', async () => {
  const a = await start({ settings: { registryMaxBlocks: 2 } })
  const b = await start({ invite: await a.admin.members.invite({ role: 'call' }) })
  await b.leave()
  const { driver } = insideOf(a)
  const last = a.admin.status().term + 2 * NAMED_ANCESTORS
  while (a.admin.status().term < last) await driver.command({ kind: 'noop' })
  const others = [
    await start({ invite: await a.admin.members.invite() }),
    await start({ dataDir: b.dataDir }),
  ]
  await isWhole([a, ...others])
  for (const node of others)
    expect(insideOf(node).driver.ancestors.slice(0, last)).toEqual(driver.ancestors.slice(0, last))
})

describe('an expulsion', () => {
  test.each(['the head', 'another peer'])(
    'of %s ends its node, and its actors continue elsewhere',
    async (who) => {
      const nodes = await meshWith('admin', 'admin', 'admin')
      const head = await lastingHead(nodes)
      const gone = who === 'the head' ? head : nodes.find((node) => node !== head)!
      const others = nodes.filter((node) => node !== gone)
      const by = others[0]!
      const names = Array.from({ length: 12 }, (_, n) => `${n}`)
      for (const name of names) await by.actor(Counter, name).increment()
      expect((await by.admin.actors.list()).actors.some(({ peer }) => peer?.peerId === gone.peerId)).toBe(
        true,
      )
      const calls = Promise.all(names.map((name) => by.actor(Counter, name).increment()))
      expect(await by.admin.members.expel(gone.name)).toMatchObject({
        peer: { peerId: gone.peerId },
        away: [],
      })
      await gone.closed
      expect(await calls).toEqual(names.map(() => 2))
      for (const name of names) expect(await by.actor(Counter, name).increment()).toBe(3)
      await isWhole(others)
      await soon(async () => {
        for (const { replicas } of (await by.admin.actors.list()).actors)
          expect(replicas.map(({ peerId }) => peerId).sort()).toEqual(
            others.map(({ peerId }) => peerId).sort(),
          )
      })
      expect(by.admin.reports().at(-1)?.cause).toBe('its peer was expelled')
      expect(by.admin.members.list().filter(({ expelled }) => expelled)).toMatchObject([
        { peerId: gone.peerId, liveness: 'left' },
      ])
      await expect(by.admin.members.expel(gone.name)).rejects.toMatchObject({ code: 'NOT_NEEDED' })
      await endsAtOnce(gone)
    },
  )

  test('the expelled peer tries all that its disk allows: nothing gets in, and it learns nothing', async () => {
    const [a, b, c, d] = await meshWith('admin', 'admin', 'admin')
    await d.admin.members.rotateSecret()
    const own = decodeInvite(await d.admin.members.invite({ uses: 10 }))
    await d[CLOSE]()
    const [old, identity] = [parseSecret(secretOf(d)), await identityOf(d)]
    const linked = await attackers.start({ identity, trust: showing(old) })
    for (const member of [a, b, c]) expect(await meets(linked, member)).toBe('linked')
    expect(await a.admin.members.expel('d')).toMatchObject({
      hasNewSecret: true,
      admins: named('a', 'b', 'c'),
    })
    await soon(() => expect(linked.network.connected()).toEqual([]))
    await attackers.stop()

    const present = Buffer.from(parseSecret(secretOf(a)))
    const tries = [
      ['EXPELLED', { identity, trust: showing(old) }],
      ['EXPELLED', { identity, trust: showing(present) }],
      ['WRONG_SECRET', { trust: showing(old) }],
      ['INVITE_WITHDRAWN', { trust: showing(own.secret, own.id, own.meshKey) }],
      ['INVITE_WITHDRAWN', { trust: showing(old, decodeInvite(await b.admin.members.invite()).id) }],
    ] as const
    await Promise.all([a, b, c].map((node) => node[CLOSE]()))
    const again = await Promise.all([a, b, c].map(({ dataDir }) => start({ dataDir })))
    for (const [index, [code, options]] of tries.entries()) {
      const peer = await attackers.start(options)
      expect(await meets(peer, again[index % 3]!)).toBe(code)
      expect(peer.heard.filter(({ kind }) => kind !== 'warning')).toEqual([])
    }
    await isWhole(again)
    expect(
      again[0]!.admin.members
        .list()
        .some((member) => peerId(member.peerId) === d.peerId && member.liveness !== 'left'),
    ).toBe(false)
    // Nor is the secret in the registry, of which it kept a copy until the end.
    const files = readdirSync(join(a.dataDir, 'store'), { recursive: true, withFileTypes: true }).filter(
      (file) => file.isFile(),
    )
    for (const { parentPath, name } of files)
      expect(readFileSync(join(parentPath, name)).includes(present), name).toBe(false)
  })

  test('[recheck-guests]: holds although a member that was down takes the old secret', async () => {
    const [a, stale] = await meshWith('call')
    const old = secretOf(a)
    const x = await start({ name: 'x', secret: old, join: addressesOf(a), ...guest })
    await Promise.all([stale[CLOSE](), x[CLOSE]()])
    await a.admin.members.expel('x')
    const { id, meshKey } = decodeInvite(await a.admin.members.invite())
    await a[CLOSE]()
    const back = await start({ dataDir: stale.dataDir })
    const hostile = await attackers.start({ trust: showing(parseSecret(old), id, meshKey) })
    expect(await meets(hostile, back)).toBe('linked')
    const again = await start({ dataDir: a.dataDir })
    await soon(() => expect(hostile.network.connected()).toEqual([]))
    expect(await meets(hostile, again)).toBe('INVITE_WITHDRAWN')
    expect([listed(again, hostile.id), again.admin.members.invites()]).toMatchObject([
      undefined,
      [{ usedBy: [] }],
    ])
  })

  test('[guests-only-without-head]: of a host leaves the secret, and what it knows opens no link to a peer without a head', async () => {
    const [a, b] = await meshWith('call')
    const [before, invite] = [secretOf(a), await a.admin.members.invite({ uses: 2 })]
    await start({ name: 'x', invite, ...guest })
    await b[CLOSE]()
    expect(await a.admin.members.expel('x')).toMatchObject({ hasNewSecret: false, withdrawn: 1 })
    await (await start({ secret: before, join: addressesOf(a), ...guest })).leave()
    await a[CLOSE]()
    const { secret, id, meshKey } = decodeInvite(invite)
    const hostile = await attackers.start({ trust: showing(secret, id, meshKey) })
    expect(await meets(hostile, await start({ dataDir: b.dataDir }))).toBe('UNREACHABLE')
  })

  test('[expelled-peer-stops]: is not believed on the word of one host', async () => {
    const [a, b] = await meshWith('call')
    const x = await start({ invite: await a.admin.members.invite(), ...guest })
    await isWhole([a, b, x])
    await Promise.all([a[CLOSE](), x[CLOSE]()])
    const codes: string[] = []
    b.on('warning', ({ code }) => codes.push(code))
    const trust: Trust = { ...showing(createSecret()), refusalOf: async () => 'EXPELLED' }
    await meets(await attackers.start({ identity: await identityOf(x), trust }), b)
    await soon(() => expect(codes).toContain('EXPELLED'))
    expect(codes).not.toContain('STOPPED')
  })

  test('holds for a peer that has lost its list of members', async () => {
    const [a, b] = await meshWith('admin')
    const x = await start({ name: 'x', invite: await a.admin.members.invite(), ...guest })
    await isWhole([a, b, x])
    await x[CLOSE]()
    await a.admin.members.expel('x')
    const { meshKey } = decodeInvite(await a.admin.members.invite())
    const lurking = await attackers.start({
      identity: await identityOf(x),
      trust: showing(createSecret(), undefined, meshKey),
    })
    await isWhole([a, b])
    await Promise.all([a[CLOSE](), b[CLOSE]()])
    rmSync(join(b.dataDir, 'access.info'))
    expect(await meets(lurking, await start({ dataDir: b.dataDir }))).toBe('UNREACHABLE')
  })

  test('[recheck-guests]: ends a connection that the peer keeps without a link', async () => {
    const a = await start()
    const x = await start({ name: 'x', invite: await a.admin.members.invite(), ...guest })
    await x[CLOSE]()
    const { node, connect } = await startLibp2p({
      identity: await loadIdentity(join(x.dataDir, 'identity.key')),
      listen: [],
      gossip: new Gossip({ receive() {}, debug() {} }),
      gate: new SocketGate({ isAllowed: () => true, warn() {} }),
    })
    const kept = await connect(multiaddr(addressesOf(a)[0]!), {
      signal: AbortSignal.timeout(20_000),
      onProgress() {},
    })
    await a.admin.members.expel('x')
    // Well before it would be closed for its silence.
    await vi
      .waitFor(() => expect(kept.status).not.toBe('open'), CONNECTION_GRACE_MS / 2)
      .finally(() => node.stop())
  })

  test('is refused for this peer and for unknown ones; a peer that has left can be expelled', async () => {
    const [a, b] = await meshWith('admin')
    await expect(a.admin.members.expel('a')).rejects.toMatchObject({
      code: 'BAD_INPUT',
      message: expect.stringContaining('mesh members remove'),
    })
    await expect(a.admin.members.expel('x')).rejects.toMatchObject({ code: 'BAD_INPUT' })
    await b.leave()
    expect(await a.admin.members.expel('b')).toMatchObject({ away: [], invited: [] })
    await endsAtOnce(b)
  })

  test('of the second of two peers needs no force', async () => {
    const [a, b] = await meshWith('host')
    const names = [...'0123456789abcdefghij']
    const increment = () => Promise.all(names.map((name) => a.actor(Counter, name).increment()))
    await increment()
    await expect.poll(() => b.admin.status().actorsHere).toBeGreaterThan(0)
    await a.admin.members.expel('b')
    expect(await increment()).toEqual(names.map(() => 2))
  })

  test('finds a peer by its ID, although another has taken that as its name', async () => {
    const [a, b] = await meshWith('call')
    await start({ name: b.peerId, invite: await a.admin.members.invite({ role: 'call' }) })
    await insideOf(a).driver.catchUp()
    expect(await a.admin.members.expel(b.peerId)).toMatchObject({ peer: { peerId: b.peerId } })
  })

  test('of the first of two peers needs force, and then the other continues with its copies', async () => {
    const [a, b] = await meshWith('admin')
    const names = ['1', '2', '3', '4', '5', '6']
    for (const name of names) await a.actor(Counter, name).increment()
    await expect(b.admin.members.expel('a')).rejects.toMatchObject({
      code: 'MESH_UNAVAILABLE',
      message: expect.stringContaining('Add another peer first'),
    })
    expect(await b.admin.members.expel('a', { force: true })).toMatchObject({ invited: named('b') })
    await b.admin.rescue.registry({ acceptLoss: true })
    for (const name of names) expect(await b.actor(Counter, name).increment()).toBe(2)
  })
})
