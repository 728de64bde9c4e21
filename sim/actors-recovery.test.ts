// What shortens the wait of callers after the loss of a host, and must change nothing else.

import { describe, expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { MeshError } from '../node/api/errors.ts'
import { meshOf } from './actor-stage.ts'

async function withActor() {
  const at = await meshOf(5)
  const [caller, host] = at.others(at.head) as [PeerId, PeerId]
  await at.place('a', host, 'first')
  return { at, caller, host }
}

describe('outgoing-call C8: a call is on its way to a host that is lost', () => {
  async function lost(isUnsent: boolean, retries: number) {
    const { at, caller, host } = await withActor()
    at.mesh.network.isUnsent = () => isUnsent
    let isSuspect = false
    at.onFrame = ({ frame }) => {
      isSuspect ||= frame.t === 'call' && frame.lost !== undefined
      return true
    }
    const call = at.runtimes.get(caller)!.call('Ledger', 'a', 'add', ['second'], { retries })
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
      if (frame.t === 'call' && ++frames === 2) queueMicrotask(() => at.mesh.kill(host))
      return frame.t === 'call' || frames > 2
    }
    const call = at.runtimes.get(caller)!.call('Ledger', 'a', 'add', ['second'], { retries: 0 })
    await expect(at.mesh.await(call)).rejects.toMatchObject({ executed: 'unknown' })
    frames = 3
    expect(await at.tokens(caller, 'a')).toEqual(['first', 'second'])
  })
})

test('a keeper that seals a journal reads it, and opens its own, before it has any of the actors', async () => {
  const { at, host } = await withActor()
  const { key: journal, boot } = at.journals('a').at(-1)!
  const keepers = at.keepers('a').filter((peer) => peer !== host)
  const reads = keepers.map((peer) => vi.spyOn(at.mesh.peers.get(peer)!.store, 'read'))
  const hasJournal = (peer: PeerId): boolean =>
    [...at.registry().journals.values()].some((each) => each.boot === at.boot(peer))
  const bystanders = at.others(host, ...keepers).filter((peer) => !hasJournal(peer))
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'sealed' ? 'lost' : 0)
  at.mesh.kill(host)
  await at.mesh.until('the keepers have journals', () => keepers.every(hasJournal))
  expect(at.entry('a')!.home).toBe(boot)
  for (const { mock } of reads) expect(mock.calls.map(([log]) => log)).toContain(journal)
  expect(bystanders.map(hasJournal)).toEqual([false])
  const open = [...at.registry().journals.values()].filter((each) => each.boot !== boot)
  const newest = open.toSorted((a, b) => b.order - a.order)[0]!
  expect(newest.keepers.map(({ peer }) => peer)).not.toContain(host)
  at.mesh.network.fate = undefined
  expect(await at.tokens(keepers[0]!, 'a')).toEqual(['first'])
})
