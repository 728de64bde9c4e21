import { expect, test } from 'vitest'
import { peerId } from '../../../../mesh/ids.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { chosenHosts, replicasFor } from './index-hosts.ts'

interface MadeUpHost {
  readonly zone?: string
  readonly definition?: string
  readonly isDead?: boolean
}

function registryOf(hosts: Readonly<Record<string, MadeUpHost>>, type = 'Note'): RegistryState {
  const all = Object.entries(hosts)
  const entryOf = (peer: string, { zone, definition = '1' }: MadeUpHost) => ({
    peer,
    boot: peer,
    canHost: true,
    types: [],
    labels: zone ? { zone } : {},
    capabilities: { [type]: { indexes: { tag: definition } } },
  })
  return {
    peers: new Map(all.map(([peer, host]) => [peer, entryOf(peer, host)])),
    boots: new Map(all.map(([peer, { isDead }]) => [peer, { status: isDead ? 'dead' : 'live' }])),
  } as never
}

const chosen = (hosts: Readonly<Record<string, MadeUpHost>>, definition = '1', type = 'Note'): string[] =>
  chosenHosts(registryOf(hosts, type), type, { name: 'tag', definition }).map(({ peer }) => peer)

test('[no-zone-has-majority]: the replicas of an index are in different zones, also with two of them lost, and are asked first', () => {
  const ids = [...'abc'].flatMap((zone) => [1, 2, 3].map((n) => `${zone}${n}`))
  const hosts = (dead: readonly string[] = []) =>
    Object.fromEntries(ids.map((id) => [id, { zone: id[0]!, isDead: dead.includes(id) }]))
  const zonesOf = (peers: readonly string[]): number => new Set(peers.map((peer) => peer[0])).size
  for (const type of 'ABCDEFGHIJ') {
    const first = chosen(hosts(), '1', type)
    const asked = replicasFor(registryOf(hosts(), type), type, 'tag', '1').map(({ peer }) => peer)
    expect([zonesOf(first), asked.slice(0, 3)]).toEqual([3, first])
    expect(chosen(hosts(first.slice(0, 1)), '1', type)).toEqual(first.slice(1))
    expect(zonesOf(chosen(hosts(first.slice(0, 2)), '1', type))).toBe(2)
  }
})

const machines = { a: {}, b: {}, c: {}, d: {} }
const attached = (host: MadeUpHost) =>
  Object.fromEntries([...'abcd'].flatMap((machine) => [2, 1].map((n) => [`${machine}.${n}`, host])))

test('attached processes neither move the replicas nor are asked, and ask their own machine first', () => {
  const hosts = { ...attached({}), ...machines }
  expect(chosen(hosts)).toEqual(chosen(machines))
  for (const machine of 'abcd') {
    const asked = replicasFor(registryOf(hosts), 'Note', 'tag', '1', peerId(`${machine}.2`)).map(
      ({ peer }) => peer,
    )
    expect([asked[0], asked.toSorted()]).toEqual([machine, [...'abcd']])
  }
})

test('a definition that only attached processes have is at the first live one of the same machines', () => {
  const hosts = { ...machines, ...attached({ definition: '2' }), 'a.0': { definition: '2', isDead: true } }
  expect(chosen(hosts, '1')).toEqual(chosen(machines))
  expect(chosen(hosts, '2')).toEqual(chosen(machines).map((machine) => `${machine}.1`))
})
