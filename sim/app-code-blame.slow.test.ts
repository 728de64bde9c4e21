// Directed scenarios of code that is no method, and ends its host. actors-blame.slow.test.ts has those of calls and starts.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { index } from '../node/api/indexes.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'

type State = { text: string }

class Note extends Actor<State> {
  static readonly actorName = 'Ledger'
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

/** Ends peers from their own code, as an exit does. */
class Reaper {
  readonly ended: PeerId[] = []
  isArmed = false
  at!: ActorMesh

  /** Returns whether it has ended the peer. */
  meet(peer: PeerId, text: string | undefined): boolean {
    if (!this.isArmed || text !== 'deadly' || this.at.mesh.peers.get(peer)?.frozen !== false) return false
    this.ended.push(peer)
    this.at.runtimes.get(peer)!.culprits.reportRunning()
    this.at.mesh.freeze(peer) // Its report is still on its way.
    this.at.mesh.clock.set(100, () => this.at.mesh.kill(peer))
    return true
  }

  indexedAt(peer: PeerId): typeof Note {
    const rows = index(({ text }: State) => !this.meet(peer, text) && { key: text })
    return class Indexed extends Note {
      static readonly indexes = { rows }
    }
  }
}

test('[stored-state-is-a-start]: an index function that has ended a replica does not run at the next one', async () => {
  const reaper = new Reaper()
  const upgraded = new Set<PeerId>()
  const at = await meshOf(5, { types: (id) => [upgraded.has(id) ? reaper.indexedAt(id) : Note] })
  reaper.at = at
  await at.call(at.head, 'a', 'write', 'deadly')
  const [first, second] = at.others(at.head, at.owner('a')) as [PeerId, PeerId]
  for (const id of [second, first]) {
    reaper.isArmed = id === first
    at.mesh.kill(id)
    upgraded.add(id)
    await at.mesh.start(id)
    await at.mesh.clock.run(10_000)
  }
  expect(reaper.ended).toEqual([first])
  // That makes the other replica read the state again.
  await at.call(at.head, 'a', 'write', 'harmless')
  await at.call(at.head, 'a', 'write', 'deadly')
  await at.mesh.clock.run(10_000)
  expect(reaper.ended).toEqual([first])
})

test('[culprit-ends-one-host]: a restore is refused by the next host, where its actor serves', async () => {
  const reaper = new Reaper()
  const at = await meshOf(3, { types: (id) => [reaper.indexedAt(id)] })
  reaper.at = at
  await at.call(at.head, 'a', 'write', 'deadly')
  const caller = at.others(at.owner('a'))[0]!
  const { backups } = at.runtimes.get(caller)!.past
  await at.call(caller, 'a', 'write', 'harmless')
  await at.mesh.clock.run(2000)
  reaper.isArmed = true
  const restoring = code(restoreOne(backups, 'Ledger', 'a', { record: 2 }))
  expect(await at.mesh.await(restoring, 90_000)).toBe('QUARANTINED')
  await at.call(caller, 'a', 'write', 'still harmless')
  expect(reaper.ended).toHaveLength(1)
})
