// The rules for the kernel, refused options with their reasons, and lost packets if there are network namespaces.

import { expect, onTestFinished, test } from 'vitest'
import { type Condition, HEALTHY } from '../links/condition.ts'
import { ProxiedLinks } from '../links/proxied.ts'
import { createTestnet } from '../testnet.ts'
import { findPackets, packetsHere, type TryOut } from './available.ts'
import { publish, queues, rules } from './rules.ts'

const [a, b] = ['10.77.0.2', '10.77.1.2']
const [here, far] = [
  { peer: 0, address: a },
  { peer: 1, address: b },
]
const there = (condition: Partial<Condition>) =>
  rules([
    { from: here, to: far, condition: { ...HEALTHY, ...condition } },
    { from: far, to: here, condition: HEALTHY },
  ])
const RULE = `add rule ip mesh links ip saddr ${a} ip daddr ${b}`

test.each([
  ['a cut direction', { cut: true }, `${RULE} counter name lost drop\n`],
  ['one that loses some', { loss: 0.56 }, `${RULE} numgen random mod 1000 < 560 counter name lost drop\n`],
  ['one that loses all', { loss: 1 }, `${RULE} counter name lost drop\n`],
  ['a slow one', { delayMs: 9 }, `${RULE} meta priority set 1:1\n`],
  ['healthy ones', {}, ''],
])('%s has this rule, in place of those before', (_what, condition, rule) => {
  expect(there(condition)).toBe(`flush chain ip mesh links\n${rule}`)
})

test('slow directions to a peer have a queue for each sender', () => {
  const slow = { ...HEALTHY, bytesPerSecond: 1000 }
  const late = { ...HEALTHY, delayMs: 100 }
  expect(
    queues('peer1', [
      { from: here, to: far, condition: slow },
      { from: { peer: 2, address: '' }, to: far, condition: late },
    ]),
  ).toBe(`qdisc add dev peer1 root handle 1: htb
class add dev peer1 parent 1: classid 1:1 htb rate 8000bit
class add dev peer1 parent 1: classid 1:3 htb rate 10000000000bit
qdisc add dev peer1 parent 1:3 netem delay 100ms 20ms
`)
})

test('a peer in a container is reached at the published port of its host, and has the address of the host', () => {
  const published = publish([{ inside: a, host: '10.78.0.1' }], 4001)
  expect(published).toContain(`ip daddr 10.78.0.1 tcp dport 4001 dnat to ${a}`)
  expect(published).toContain(`ip saddr ${a} snat to 10.78.0.1`)
})

const ALL_THERE: TryOut = () => undefined
const without =
  (fails: (program: string, args: readonly string[]) => boolean, why: string): TryOut =>
  (program, args) =>
    fails(program, args) ? why : undefined

test('a user without root rights gets a network namespace through a user namespace', () => {
  expect(findPackets(ALL_THERE, 'linux')).toEqual({ privilege: 'root' })
  const notRoot = without((_, args) => args[0] === '--net', 'Operation not permitted')
  expect(findPackets(notRoot, 'linux')).toEqual({ privilege: 'user' })
})

test.each([
  ['another system', ALL_THERE, 'darwin', "network namespaces are Linux's, and this is darwin"],
  [
    'no nft',
    without((program) => program === 'nft', 'spawn nft ENOENT'),
    'linux',
    'nft does not run (package nftables): spawn nft ENOENT',
  ],
  [
    'no namespaces',
    without((_, args) => args.includes('true'), 'unshare failed: Operation not permitted'),
    'linux',
    'neither root nor a user may make a network namespace here: unshare failed: Operation not permitted; unshare failed: Operation not permitted',
  ],
  [
    'a kernel without virtual cables',
    without((_, args) => args.some((arg) => arg.includes('veth')), 'Error: Unknown device type.'),
    'linux',
    'the kernel needs CONFIG_VETH: Error: Unknown device type.',
  ],
])('refused with what is missing: %s', (_what, tryOut, platform, missing) => {
  expect(findPackets(tryOut, platform)).toEqual({ missing })
})

test('proxies cannot lose packets, and say which option can', async () => {
  const links = await ProxiedLinks.open(2)
  onTestFinished(() => links.end())
  expect(() => links.set(0, 1, { loss: 0.1 })).toThrow("with `links: 'packets'`")
  expect(links.condition(0, 1)).toMatchObject({ loss: 0 })
  expect(() => links.set(0, 1, { loss: 2 })).toThrow(RangeError)
})

const found = packetsHere()

test.skipIf('missing' in found)('packets are lost, TCP sends them again, and no call is lost', async () => {
  const net = await createTestnet(3, { links: 'packets', teardown: onTestFinished })
  await net.call(0, 'Ledger', 'a', 'tokens')
  const host = await net.hostOf('Ledger', 'a')
  const [caller, other] = net.peers.map(({ number }) => number).filter((number) => number !== host)
  const acknowledged: string[] = []
  const before = net.links.packets!
  expect(before.lost).toBe(0)
  for (const loss of [0.3, 1]) {
    net.links.update([
      { from: host, to: other!, change: { loss } },
      { from: other!, to: host, change: { loss } },
    ])
    for (let n = 0; n < 10 || net.links.packets!.lost < 10; n++) {
      await net.call(caller!, 'Ledger', 'a', 'add', [`${loss}-${n}`])
      acknowledged.push(`${loss}-${n}`)
    }
  }
  net.links.healAll()
  net.links.reset(host, caller!)
  const after = net.links.packets!
  expect(after.retransmitted).toBeGreaterThan(before.retransmitted)
  await net.settled()
  for (const { number } of net.peers)
    expect(await net.call(number, 'Ledger', 'a', 'tokens')).toEqual(acknowledged)
  expect(net.links.packets!.lost).toBe(after.lost)
})
