// A planned stop makes nobody wait for a time-out. test/releases/rolling/ shows that with real processes, where
// chance decides what is under way when a peer goes. Here it is arranged.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { BLOCKS } from '../node/kernel/storage/inventory/journal-requests.ts'
import { leave } from '../node/peer/leave.ts'
import { sleep } from '../node/ports/timing.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

const beginLeave = (at: ActorMesh, id: PeerId): Promise<void> =>
  leave(at.mesh.peers.get(id)!.driver, at.runtimes.get(id)!)

test.each(['closes its links', 'falls silent'])(
  '[ask-who-stays] a new owner without a copy does not wait for the old one, which %s',
  async (how) => {
    const [old, next] = ['peer-01', 'peer-03'] as [PeerId, PeerId]
    const at = await meshOf(4, {
      settings: { rebalanceMoves: 0 },
      describe: (id) => ({ canKeep: id !== next, ...(id !== old && id !== next && { types: [] }) }),
    })
    await at.place('a', old, 'before')
    void beginLeave(at, old)
    await at.mesh.until('the shard has moved', () => at.owner('a', next) === next)
    // The worst moment is between two requests: a replica that has just answered seems busy, so no other is asked.
    const { driver } = at.mesh.peers.get(old)!
    at.onRestore = (_asker, request) => {
      if (request !== BLOCKS) return true
      driver.stop()
      if (how === 'closes its links') at.mesh.clock.set(50, () => at.mesh.kill(old))
      return true
    }
    const began = at.mesh.clock.now
    expect(await at.tokens(next, 'a')).toEqual(['before'])
    expect(at.mesh.clock.now - began).toBeLessThan(300)
    expect(driver.isStopped).toBe(true)
  },
)

test.each([
  ['a hashed shard', {}],
  ['dedicated shards', { resources: {} }],
] as const)(
  '[no-wait-for-ownerless] the last host leaves beside a visitor, with calls in %s',
  async (_, layout) => {
    class Chain extends Ledger {
      static readonly actorName = 'Ledger'
      static override readonly options = { ...Ledger.options, ...layout }
      async first(): Promise<void> {
        await this.context.actor(Chain, 'b').second()
      }
      async second(): Promise<void> {
        await sleep(at.mesh.peers.get(host)!.clock, 500)
        await this.context.actor(WideLedger, 'wide').add('during')
      }
    }
    const [host, visitor] = ['peer-00', 'peer-01'] as [PeerId, PeerId]
    const at: ActorMesh = await meshOf(2, {
      types: [Chain, WideLedger],
      settings: { shards: 1 },
      describe: (id) => ({ canHost: id === host, canKeep: id === host }),
    })
    for (const name of ['a', 'b', 'wide']) await at.call(visitor, name, 'add', 'before')
    const call = at.send(visitor, 'a', 'first')
    await at.mesh.clock.run(100)
    const left = watch(beginLeave(at, host))
    await at.mesh.until('it has left', () => left.settled, 2500)
    at.mesh.kill(host)
    await at.mesh.start(host)
    await at.mesh.await(call)
    expect(await at.tokens(visitor, 'wide')).toEqual(['before', 'during'])
  },
)
