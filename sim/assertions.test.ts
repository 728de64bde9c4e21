// A peer that breaks one of its own rules stops, or halts the actor concerned, and the others go on without a loss.

import { expect, onTestFinished, test, vi } from 'vitest'
import { ActorLog } from '../checkpoint/records/actor-log.ts'
import type { RegistryTable } from '../mesh/registry/state.ts'
import { meshOf, watch } from './actor-stage.ts'

/** With an actor on the head. Its failure is expected, and so kept from the mesh, which would fail the test. */
async function stage() {
  const at = await meshOf(3)
  const host = at.mesh.peers.get(at.head)!
  await at.place('a', host.id, 'first')
  const fail = vi.spyOn(host.driver, 'fail').mockImplementation(() => at.mesh.kill(host.id))
  const expectStop = async (rule: string): Promise<void> => {
    await at.mesh.until('the peer stops', () => fail.mock.calls.length > 0)
    expect(fail.mock.calls[0]![0].message).toContain(rule)
    expect(await at.tokens(at.others(host.id)[0]!, 'a')).toContain('first')
  }
  return { at, host, expectStop }
}

test('a broken rule of the protocol stops the peer', async () => {
  const { at, host, expectStop } = await stage()
  await at.mesh.await(host.store.append(at.journals('a').at(-1)!.key, new Uint8Array(1)))
  at.send(host.id, 'a', 'add', ['second']).catch(() => {})
  await expectStop('a log has one writer')
})

test('a broken rule of the runtime halts the actor, even if the error is caught', async () => {
  const { at, host } = await stage()
  const commit = vi.spyOn(ActorLog.prototype, 'commit')
  onTestFinished(() => commit.mockRestore())
  await at.call(host.id, 'a', 'add', 'second')
  const log = commit.mock.contexts[0] as ActorLog
  log.handOver().catch(() => {})
  expect(() => log.commit(undefined, undefined)).toThrow()
  expect(at.mesh.failures.splice(0)).toEqual([expect.stringContaining('no commit after a hand-over')])
  await expect(at.call(host.id, 'a', 'add', 'third')).rejects.toThrow('halted by a bug')
})

test('a simulated mesh validates its registry after a command', async () => {
  const { at, host, expectStop } = await stage()
  const { shards } = host.driver.registry as RegistryTable
  const shard = at.entry('a')!
  shards.set(shard.key, { ...shard, owner: null, status: { kind: 'moving' } })
  host.driver.command({ kind: 'noop' }).catch(() => {})
  await expectStop('a shard that moves has an owner')
})

test('[failed-step-stops-peer] any other error in a step stops the peer, too', async () => {
  const { host, expectStop } = await stage()
  vi.spyOn((host.driver.registry as RegistryTable).issued, 'set').mockImplementation(() => {
    throw new TypeError('in the midst of a block')
  })
  host.driver.command({ kind: 'noop' }).catch(() => {})
  await expectStop('in the midst of a block')
})

test('[same-owners-as-head] a peer stops if it computes another epoch than the head', async () => {
  const at = await meshOf(3)
  const other = at.mesh.peers.get(at.others(at.head)[0]!)!
  await at.place('a', other.id, 'first')
  const fail = vi.spyOn(other.driver, 'fail').mockImplementation(() => at.mesh.kill(other.id))
  const shard = at.entry('a', other.id)!
  const { shards } = other.driver.registry as RegistryTable
  shards.set(shard.key, { ...shard, epoch: shard.epoch + 1 })
  await at.mesh.until('the peer stops', () => fail.mock.calls.length > 0, 2000)
  expect(fail.mock.calls[0]![0].message).toContain('the same owners as the head')
  expect(await at.tokens(at.head, 'a')).toEqual(['first'])
})

test('it breaks no rule that a peer stops while an answer without an object waits for its replicas', async () => {
  const { at, host } = await stage()
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'confirmed' ? 'lost' : 0)
  const deletion = watch(at.runtimes.get(host.id)!.delete('Ledger', 'a'))
  await at.mesh.clock.run(300)
  expect(deletion.settled).toBe(false)
  at.mesh.kill(host.id)
  at.mesh.network.fate = undefined
  expect(await at.tokens(at.others()[0]!, 'a')).toEqual([])
})
