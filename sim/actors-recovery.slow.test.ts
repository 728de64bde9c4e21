// What shortens the wait of callers after the loss of a host, and must change nothing else.

import { describe, expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { MeshError } from '../node/api/errors.ts'
import { LENGTH } from '../node/kernel/storage/inventory/journal-requests.ts'
import { meshOf } from './actor-stage.ts'

async function withActor() {
  const at = await meshOf(5)
  const [caller, host] = at.others(at.head) as [PeerId, PeerId]
  await at.place('a', host, 'first')
  return { at, caller, host }
}

describe('[unsent-attempt-is-free]: a call is on its way to a host that is lost', () => {
  async function lost(isUnsent: boolean, maxRetries: number) {
    const { at, caller, host } = await withActor()
    at.mesh.network.isUnsent = () => isUnsent
    let isSuspect = false
    at.onFrame = ({ frame }) => {
      isSuspect ||= frame.kind === 'call' && frame.lost !== undefined
      return true
    }
    const call = at.runtimes.get(caller)!.call('Ledger', 'a', 'add', ['second'], { maxRetries })
    at.mesh.kill(host)
    const error = await at.mesh.await(call).then(
      () => undefined,
      (thrown: MeshError) => thrown.executed,
    )
    return { error, isSuspect, tokens: await at.tokens(caller, 'a') }
  }

  test('if its frame never left, it uses up no retry and is no suspect', async () => {
    const tokens = ['first', 'second']
    expect(await lost(true, 0)).toEqual({ error: undefined, isSuspect: false, tokens })
  })

  test('otherwise it may have run there', async () => {
    expect(await lost(false, 0)).toMatchObject({ error: 'unknown', tokens: ['first'] })
    expect(await lost(false, 1)).toMatchObject({ error: undefined, isSuspect: true })
  })

  test('it may have run, too, if only its second frame never left', async () => {
    const { at, caller, host } = await withActor()
    at.mesh.network.isUnsent = () => true
    let frames = 0
    at.onFrame = ({ frame }) => {
      if (frame.kind === 'call' && ++frames === 2) queueMicrotask(() => at.mesh.kill(host))
      return frame.kind === 'call' || frames > 2
    }
    const call = at.runtimes.get(caller)!.call('Ledger', 'a', 'add', ['second'], { maxRetries: 0 })
    await expect(at.mesh.await(call)).rejects.toMatchObject({ executed: 'unknown' })
    frames = 3
    expect(await at.tokens(caller, 'a')).toEqual(['first', 'second'])
  })
})

test('a replica that seals a journal reads it before it has any of the actors', async () => {
  const { at, host } = await withActor()
  const { key: journal, boot } = at.journals('a').at(-1)!
  const replicas = at.replicas('a').filter((peer) => peer !== host)
  const reads = replicas.map((peer) => vi.spyOn(at.mesh.peers.get(peer)!.store, 'read'))
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'sealed' ? 'lost' : 0)
  at.mesh.kill(host)
  await at.mesh.clock.run(500)
  expect(at.entry('a')!.owner).toBe(boot)
  for (const { mock } of reads) expect(mock.calls.map(([log]) => log)).toContain(journal)
  at.mesh.network.fate = undefined
  expect(await at.tokens(replicas[0]!, 'a')).toEqual(['first'])
})

test('only the new owner opens a journal: an empty one would hold up the recovery of its own peer', async () => {
  const { at, host } = await withActor()
  const writers = (): string[] => [...at.registry().journals.values()].map(({ boot }) => boot)
  const before = writers()
  at.mesh.kill(host)
  await at.mesh.clock.run(10_000)
  expect(writers().filter((boot) => boot !== at.entry('a')!.owner && !before.includes(boot))).toEqual([])
})

test('a new owner reports its journal as empty while the state is on its way', async () => {
  const at = await meshOf(5)
  await at.call(at.head, 'a', 'add', 'first') // without a move, so that no other peer has a journal
  const host = at.owner('a')
  const replicas = at.replicas('a').filter((peer) => peer !== host)
  for (const peer of replicas)
    vi.spyOn(at.mesh.peers.get(peer)!.store, 'read').mockReturnValue(new Promise(() => {}))
  const boot = at.boot(host)
  at.mesh.kill(host)
  await at.recovered(boot)
  await at.mesh.until('it has a journal', () => at.journals('a').length > 0)
  await at.mesh.clock.run(100)
  const { driver } = at.mesh.peers.get(at.others(at.owner('a'))[0]!)!
  expect(await at.mesh.await(driver.ask(at.owner('a'), LENGTH, at.journals('a')[0]!.key, 100))).toBe(0)
})
