// What status, risks and readiness say about machines with several processes (docs/adr/0078).

import { expect, test } from 'vitest'
import { peerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import type { UnreadyType } from '../node/modules/queries/index.ts'
import { MachineWarnings, WARNINGS } from '../node/ops/observe/machine-warnings.ts'
import { meshWarnings } from '../node/ops/observe/mesh-warnings.ts'
import { groupStatuses, memberStatuses, peerRef } from '../node/ops/observe/node-status.ts'
import { Readiness } from '../node/ops/observe/readiness.ts'
import { outageOf, risksOf } from '../node/ops/observe/risks.ts'
import { runtimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'
import { notWhole } from '../testnet/view.ts'

class Counter extends Actor {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

/** Three machines, of which `a` has two attached processes. Only `hosts` have the class. */
async function machines(hosts = ['a', 'b', 'c', 'a.1', 'a.2']) {
  const mesh = runtimeMesh()
  const verdicts = new Map<string, UnreadyType[]>()
  const readiness = new Map<string, Readiness>()
  for (const name of ['a', 'b', 'c', 'a.1', 'a.2']) {
    const { peer, clock } = await mesh.add(name, hosts.includes(name) ? [Counter] : [])
    const own = () => verdicts.get(name) ?? []
    readiness.set(name, new Readiness(peer, clock, () => false, undefined, own))
  }
  const { runtime } = mesh.node('a.1')
  await mesh.await(Promise.all(Array.from({ length: 40 }, (_, n) => runtime.ref(Counter, `${n}`).add())))
  await mesh.clock.run(5000)
  return {
    mesh,
    verdicts,
    at: (name: string) => mesh.node(name).peer,
    whyNotReady: (name: string) => mesh.await(readiness.get(name)!.whyNotReady()),
    whyNotServing: (name: string) => mesh.await(readiness.get(name)!.whyNotServing()),
  }
}

test('every peer shows machines with their processes, and finds nothing wrong', async () => {
  const { mesh, at, whyNotReady, whyNotServing } = await machines()
  for (const name of ['a', 'a.1', 'b']) {
    const members = memberStatuses(at(name))
    expect(members.map(({ name }) => name)).toEqual(['a', 'b', 'c'])
    expect(members.find(({ self }) => self)?.name).toBe(name[0])
    expect(members.reduce((sum, { actors }) => sum + actors, 0)).toBe(40)
    expect(members.map(({ processes }) => processes?.map(({ name }) => name))).toEqual([
      ['a', 'a.1', 'a.2'],
      undefined,
      undefined,
    ])
    const groups = groupStatuses(at(name), mesh.node(name).runtime)
    expect(groups.find(({ process }) => process?.name === 'a.2')?.peer?.name).toBe('a')
    expect(groups.flatMap(({ cause }) => cause ?? [])).toEqual([])
    expect(notWhole({ members, groups })).toEqual([])
    expect(meshWarnings(at(name), 60_000)).toEqual([])
    expect([await whyNotReady(name), await whyNotServing(name)]).toEqual([undefined, undefined])
  }
})

test('a process of the same machine is no other owner', async () => {
  const { at, whyNotReady } = await machines(['a.1', 'a.2'])
  expect(memberStatuses(at('b'))[0]).toMatchObject({ types: ['Counter'], actors: 40 })
  expect(risksOf(at('b'))).toMatchObject([
    { peers: [{ name: 'a' }], text: expect.stringContaining('no other peer can run them') },
  ])
  expect(outageOf(at('a.1'))).toBeUndefined()
  expect(await whyNotReady('b')).toMatch(/one more loss \(a\)/)
  expect(await whyNotReady('a.1')).toBeUndefined()
})

test('a silent process is named, and a lost one is no lost machine', async () => {
  const { mesh, at, whyNotReady, whyNotServing } = await machines()
  expect(await whyNotServing('a.1')).toBeUndefined()
  mesh.freeze(peerId('a.2'))
  await mesh.untilTrue(() => memberStatuses(at('b'))[0]!.processes![2]!.silent === true)
  expect(meshWarnings(at('b'), 60_000)).toMatchObject([{ code: 'PEER_BUSY', key: 'busy a.2' }])
  expect(await whyNotReady('b')).toBe('a.2 does not answer')
  expect(await whyNotServing('a.1')).toBeUndefined()
  mesh.crash('a.2')
  await mesh.untilTrue(() => !at('b').registry!.peers.has(peerId('a.2')))
  await mesh.clock.run(5000)
  expect(memberStatuses(at('b'))[0]).toMatchObject({ liveness: 'alive', processes: [{}, {}] })
  expect(peerRef(at('b'), peerId('a.0123456789ab')).name).toBe('a.012345')
  expect(await whyNotReady('b')).toBeUndefined()
})

test('[broken-release-is-not-ready]: each process answers for the releases on its machine', async () => {
  const { verdicts, whyNotReady, whyNotServing } = await machines()
  verdicts.set('a.2', [{ type: 'Counter', why: 'its class fails' }])
  expect(await whyNotReady('a.2')).toBe('its class fails')
  for (const name of ['a', 'a.1']) expect(await whyNotReady(name)).toBe('a.2: its class fails')
  expect([await whyNotReady('b'), await whyNotServing('a')]).toEqual([undefined, undefined])
})

test('the holder has the warnings of its processes while they last, and takes none from other machines', async () => {
  const { mesh, at } = await machines()
  const own = { full: { warnings: ['a state is large'] } }
  const holder = new MachineWarnings(at('a'), { full: { warnings: [] } })
  const process = new MachineWarnings(at('a.1'), own)
  const afterSeconds = async (seconds: number) => {
    for (let n = 0; n < seconds; n++) {
      for (const each of [holder, process]) each.look()
      await mesh.clock.run(1000)
    }
    return holder.full.warnings
  }
  await expect(mesh.await(at('b').ask(peerId('a'), WARNINGS, ['x'], 1000))).rejects.toThrow('its own machine')
  expect(await afterSeconds(5)).toEqual(['a state is large'])
  own.full.warnings = []
  expect(await afterSeconds(4)).toEqual([])
})
