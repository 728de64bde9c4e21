import { expect, test } from 'vitest'
import { actorKey, attachedPeer, bootId, logKey, type PeerId, peerId, storeId } from '../ids.ts'
import { Reach } from '../membership/reach.ts'
import type { Member } from '../membership/types.ts'
import { applyIssued } from '../registry/apply.ts'
import { freshShard } from '../registry/shards.ts'
import { emptyRegistry } from '../registry/state.ts'
import { defaultMeshSettings } from '../settings.ts'
import { PLAIN } from '../test-support/classes.ts'
import { Plan } from './plan.ts'

const peers = ['head', 'near', 'far'].map(peerId) as [PeerId, PeerId, PeerId]
const [head, near, far] = peers
const boot = (peer: PeerId) => bootId(peer, '1')

/** The head's plan for three admitted peers. All options but `down` describe the far one; `link` is its connected boot. */
function planWith({
  unreached = [] as readonly PeerId[],
  link = boot(far),
  down = [] as readonly PeerId[],
  health = 'good',
  torn = false,
}) {
  const table = emptyRegistry(logKey('log-0'))
  for (const [index, peer] of peers.entries()) {
    const entry = {
      peer,
      name: peer,
      store: storeId(peer),
      boot: boot(peer),
      addresses: [],
      labels: {},
      types: ['Counter'],
      canHost: true,
      canKeep: true,
    }
    const command = { kind: 'admit', entry, previous: [] } as const
    applyIssued(table, { boot: boot(head), n: index + 1, lowWaterMark: index + 1, command })
  }
  const members = peers.map((peer) => ({
    peer,
    boot: boot(peer),
    liveness: 'alive',
    description: { store: storeId(peer), torn: torn && peer === far },
    ...(peer === far && { unreached }),
  })) as unknown as Member[]
  const plan = new Plan(
    {
      self: head,
      now: 60_000,
      settings: defaultMeshSettings,
      boot: boot(head),
      connected: new Map(peers.map((peer) => [peer, peer === far ? link : boot(peer)])),
      store: storeId(head),
    } as never,
    {
      get: (id: PeerId) => members.find(({ peer }) => peer === id),
      reach: () => new Reach(members),
      hasWrongClock: () => false,
      verdict: (id: PeerId) => ({
        peer: down.includes(id) ? 'down' : 'good',
        since: 0,
        link: id === far ? health : 'good',
        boot: boot(id),
      }),
    } as never,
    { head } as never,
  )
  return { table, plan }
}

test('a store keeps nothing new while the link to its peer is that of an unknown boot', () => {
  const replicas = ({ table, plan }: ReturnType<typeof planWith>) =>
    plan.journalReplicas(table, boot(head), { replicas: 3 }, 'seed').map(({ peer }) => peer)
  expect(replicas(planWith({}))).toContain(far)
  expect(replicas(planWith({ link: bootId(far, '2') }))).toEqual([head, near])
})

test('a shard gets no owner without a working link to the head, although the connection still looks open', () => {
  const { table, plan } = planWith({ unreached: [head] })
  table.shards.types.set('Counter', { layout: 'dedicated', options: PLAIN })
  const shards = Array.from({ length: 12 }, (_, n) => freshShard(table, actorKey('Counter', `${n}`))!)
  const owners = new Set(plan.owners(table).place(shards).values())
  expect([...owners].sort()).toEqual([boot(head), boot(near)])
})

test('a cold segment does not wait for the first copy of a second peer that is gone', () => {
  const { table, plan } = planWith({ down: [near, far] })
  const own = { peer: head, store: storeId(head) }
  const replicas = [own, { peer: near, store: storeId(near) }]
  const key = logKey('coldSegment')
  const coldSegment = { wanted: replicas, whole: [own.store] }
  table.journals.set(key, { key, class: { replicas: 3 }, replicas, coldSegment } as never)
  expect([...plan.rekeeping(table, [own], [])]).toEqual([[key, [own]]])
})

test('the registry takes no new replica that has a degraded link or a torn copy', () => {
  const replicas = ({ table, plan }: ReturnType<typeof planWith>) =>
    plan.registryReplicas(table, [{ peer: head, store: storeId(head) }]).map(({ peer }) => peer)
  expect(replicas(planWith({}))).toContain(far)
  expect(replicas(planWith({ health: 'degraded' }))).not.toContain(far)
  expect(replicas(planWith({ torn: true }))).not.toContain(far)
})

test('a new journal in a mesh of three copies lists a replica that is down', () => {
  const { table, plan } = planWith({ down: [far] })
  const whole = { ...table, copies: 3, replicas: peers.map((peer) => ({ peer, store: storeId(peer) })) }
  expect(plan.journalReplicas(whole, boot(head), { replicas: 3 }, 'seed')).toHaveLength(3)
})

test('a journal gets a replica behind a bad link if the only good one leads to a client', () => {
  const { table, plan } = planWith({ unreached: [head] })
  table.peers.set(near, { ...table.peers.get(near)!, canKeep: false })
  expect(plan.journalReplicas(table, boot(head), { replicas: 3 }, 'seed')).toHaveLength(2)
})

test('the journal of an attached process begins with the store of its machine, and has the links of that machine', () => {
  const replicas = (machine: PeerId, { table, plan }: ReturnType<typeof planWith>) => {
    const peer = attachedPeer(machine, '1')
    const entry = { ...table.peers.get(machine)!, peer, boot: boot(peer), store: storeId(peer) }
    table.peers.set(peer, { ...entry, canKeep: false })
    return plan.journalReplicas(table, boot(peer), { replicas: 2 }, 'seed').map(({ peer }) => peer)
  }
  expect(peers.map((machine) => replicas(machine, planWith({}))[0])).toEqual(peers)
  expect(replicas(far, planWith({}))).toEqual([far, near])
  expect(replicas(far, planWith({ unreached: [near] }))).toEqual([far, head])
})
