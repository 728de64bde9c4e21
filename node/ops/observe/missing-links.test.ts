// The descriptions of missing links, and when the log reports them.

import { expect, test } from 'vitest'
import { bootId, type PeerId, peerId, storeId } from '../../../mesh/ids.ts'
import type { Liveness, Member } from '../../../mesh/membership/types.ts'
import type { MissingLink } from '../../api/admin.ts'
import { type DialOutcome, TransportError, type TransportErrorCode } from '../../net/transport/index.ts'
import { LastingGaps } from './lasting-gaps.ts'
import { inSentences } from './link-sentences.ts'
import { missingLinks } from './missing-links.ts'
import { relayedLinks, relayWarnings } from './relayed-links.ts'

const [a, b, c, d, e] = ['a', 'b', 'c', 'd', 'e'].map(peerId) as [PeerId, PeerId, PeerId, PeerId, PeerId]

const member = (
  peer: PeerId,
  unreached: readonly PeerId[] = [],
  { host = `10.0.0.${peer}`, liveness = 'alive' as Liveness } = {},
): Member => ({
  peer,
  boot: bootId(peer, 'f'.repeat(32)),
  startedAt: 0,
  incarnation: 0,
  liveness,
  by: peer,
  description: {
    name: `peer-${peer}`,
    store: storeId(peer),
    addresses: [`/ip4/${host.replace(/[a-e]$/, '5')}/tcp/4001`],
    labels: {},
    types: [],
    canHost: true,
    canKeep: true,
  },
  load: 0,
  since: 0,
  connected: true,
  ...(unreached.length > 0 && { unreached }),
})

const failed = (why: string, code: TransportErrorCode = 'UNREACHABLE'): DialOutcome => ({
  kind: 'failed',
  error: new TransportError(code, `10.0.0.5:4001: ${why}`),
  late: false,
})

/** The description that `a` gives. */
const seen = (members: readonly Member[], dials: Readonly<Record<string, DialOutcome | undefined>> = {}) =>
  missingLinks({
    self: a,
    members,
    dials: new Map(Object.entries(dials).map(([peer, dial]) => [peerId(peer), dial])),
    refOf: (peer) => ({ peerId: peer, name: `peer-${peer}` }),
  })

test('nothing is missing in a whole mesh, in one of a single peer, and while a new peer is dialled', () => {
  expect(seen([member(a), member(b), member(c)])).toEqual([])
  expect(seen([member(a)])).toEqual([])
  expect(seen([member(a), member(b)], { b: undefined })).toEqual([])
})

test('missing links of this peer are shown with the result of the last dial, and what to do', () => {
  const members = [member(a, [b, c]), member(b, [a]), member(c)]
  const links = seen(members, { b: failed('nothing answers there'), c: failed('connection refused') })
  expect(links).toMatchObject([
    {
      from: { name: 'peer-a' },
      to: { name: 'peer-b' },
      lost: false,
      cause: '10.0.0.5:4001: nothing answers there',
    },
    { from: { name: 'peer-a' }, to: { name: 'peer-c' }, lost: false },
  ])
  expect(inSentences(links)).toEqual([
    'peer-a has no working link to peer-b (10.0.0.5:4001: nothing answers there) and peer-c (10.0.0.5:4001: connection refused). ' +
      'Let TCP pass to that port, and back. A peer that others reach at another address or port, as in a container, needs --announce host:port.',
  ])
})

test.each([
  [
    'an address of one machine',
    [member(a, [b]), member(b, [], { host: '127.0.0.1' })],
    failed('connection refused'),
    /127\.0\.0\.1 is reached on the same machine only: .+ --listen 0\.0\.0\.0:4001, or --announce host:port\.$/,
  ],
  [
    'a wrong secret, which says what to do itself',
    [member(a, [b]), member(b)],
    failed('the secrets differ; join anew', 'WRONG_SECRET'),
    /peer-b \(10\.0\.0\.5:4001: the secrets differ; join anew\)\.$/,
  ],
  [
    'connections that open and carry nothing',
    [member(a, [b]), member(b)],
    { kind: 'linked', peer: b } as const,
    /peer-b \(connections open, but most of what they carry is lost or late\)\. Look for a firewall/,
  ],
  [
    'a peer that is taken for lost',
    [member(a), member(b, [], { liveness: 'dead' })],
    failed('connection refused'),
    /peer-b \(10\.0\.0\.5:4001: connection refused\)\. Start what does not run\. Let TCP pass/,
  ],
  [
    'a peer that was never seen since the start',
    [member(a)],
    failed('nothing answers there'),
    /peer-b \(.+\)\. Start what does not run\./,
  ],
])('%s', (_what, members, dial, says) => {
  expect(inSentences(seen(members, { b: dial }))).toEqual([expect.stringMatching(says)])
})

test('a link that only the other side considers broken is missing, too', () => {
  expect(inSentences(seen([member(a), member(b, [a])]))).toEqual([
    expect.stringContaining('most of what they carry is lost or late'),
  ])
})

test('a peer that has left is not missing', () => {
  const left = member(b, [], { liveness: 'left' })
  expect(seen([member(a), left], { b: failed('connection refused') })).toEqual([])
})

test('between others: one line for the peer with most missing links, with the cause if it is known', () => {
  const others = [member(b, [c]), member(c, [b]), member(d, [c]), member(e, [c])]
  expect(inSentences(seen([member(a), ...others]))).toEqual([
    'peer-c has no working link to peer-b, peer-d and peer-e. "mesh doctor" on peer-c says why.',
  ])
  const local = { host: '127.0.0.1' }
  expect(inSentences(seen([member(a), member(b, [c], local), member(c, [], local)]))).toEqual([
    expect.stringMatching(/"mesh doctor" on peer-b says why\. 127\.0\.0\.1 is reached on the same machine/),
  ])
})

test('the log reports a lasting gap, and again only after the link has worked for long', () => {
  const mended: MissingLink[] = []
  const gaps = new LastingGaps((link) => mended.push(link))
  const link = { from: { peerId: a, name: 'a' }, to: { peerId: b, name: 'b' }, lost: false }
  const told = (missing: readonly MissingLink[], second: number) =>
    gaps.toReport(missing, second * 1000).length
  expect([0, 5, 9].map((second) => told([link], second))).toEqual([0, 0, 0])
  expect(told([link], 10)).toBe(1)
  for (let second = 11; second < 500; second++) expect(told(second % 30 < 20 ? [link] : [], second)).toBe(0)
  expect(mended).toEqual([])
  for (let second = 500; second < 570; second++) expect(told([], second)).toBe(0)
  expect(mended).toEqual([link])
  expect([570, 579, 580].map((second) => told([link], second))).toEqual([0, 0, 1])
})

test('a relay is the only one unless another live peer has direct links to both ends', () => {
  const behind = (peer: PeerId, ...far: PeerId[]): Member => ({
    ...member(peer),
    relayed: far.map((to) => ({ peer: to, relay: c })),
  })
  const three = [behind(a, b), behind(b, a), member(c)]
  const warnings = (...more: Member[]) => relayWarnings([...three, ...more], []).map(({ code }) => code)
  expect(relayedLinks(three)).toMatchObject([{ relay: { name: 'peer-c' }, onlyRelay: true }])
  expect(warnings(member(d))).toEqual([])
  for (const useless of [behind(d, a), member(d, [b]), member(d, [], { liveness: 'dead' })])
    expect(warnings(useless)).toEqual(['ONE_RELAY'])
})
