// Directed scenarios of code that is no method, and ends its host. actors-blame.slow.test.ts has those of calls and starts.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import type { Consumer } from '../node/api/consumers.ts'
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

/** Ends peers from their own code. `isNamed`: as by an exit, and not as by a full heap. */
class Reaper {
  readonly ended: PeerId[] = []
  isArmed = false
  at!: ActorMesh
  readonly #isNamed: boolean

  constructor(isNamed = true) {
    this.#isNamed = isNamed
  }

  /** Returns whether it has ended the peer. */
  meet(peer: PeerId, text: string | undefined): boolean {
    if (!this.isArmed || text !== 'deadly' || this.at.mesh.peers.get(peer)?.frozen !== false) return false
    this.ended.push(peer)
    if (this.#isNamed) this.at.runtimes.get(peer)!.culprits.reportRunning()
    this.at.mesh.freeze(peer) // Its report is still on its way.
    this.at.mesh.clock.set(100, () => this.at.mesh.kill(peer))
    return true
  }

  /** Lets time pass, and starts the ended peers like a supervisor. */
  async supervise(ms: number): Promise<void> {
    const { mesh, ids } = this.at
    for (let passed = 0; passed < ms; passed += 2000) {
      for (const id of ids) if (!mesh.peers.has(id)) await mesh.start(id)
      await mesh.clock.run(2000)
    }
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

describe('[lease-counts-crashes]', () => {
  /** The batch that is waiting for the consumer has four changes, of which one is deadly. */
  async function withConsumer(reaper: Reaper, peers: number) {
    const handled = new Set<string>()
    const copyAt = (peer: PeerId): Consumer<string, State> => ({
      actor: 'Ledger',
      reset() {},
      handle(changes) {
        if (changes.some(({ state }) => reaper.meet(peer, state?.text))) return new Promise(() => {})
        return changes.map(({ name }) => handled.add(name))
      },
    })
    const at = await meshOf(peers, { types: [Note], consumers: (id) => ({ copy: copyAt(id) as Consumer }) })
    reaper.at = at
    const runtime = () => at.runtimes.get(at.head)!
    for (const text of ['a', 'b', 'deadly', 'c']) await at.call(at.head, text, 'write', text)
    await at.mesh.clock.run(2000)
    handled.clear()
    reaper.isArmed = true
    await at.mesh.await(runtime().consumers.reset('copy'))
    const status = async () => (await at.mesh.await(runtime().consumers.list()))[0]!
    const letters = () => at.mesh.await(runtime().deadLetters.list())
    return { at, handled, status, letters, runtime }
  }

  test('[deadly-change-is-singled-out]: a consumer waits for the peer that it has ended, and at last goes on', async () => {
    const reaper = new Reaper()
    const { at, handled, status, letters, runtime } = await withConsumer(reaper, 3)
    await at.mesh.clock.run(120_000)
    expect(reaper.ended).toHaveLength(1)
    expect(await status()).toMatchObject({ phase: 'failing', why: expect.stringContaining('quarantined') })
    await reaper.supervise(200_000)
    expect([reaper.ended.length, [...handled].sort()]).toEqual([2, ['a', 'b', 'c']])
    expect(await status()).toMatchObject({ phase: 'following', lagMs: 0 })
    const [letter] = await letters()
    expect(letter).toMatchObject({ name: 'deadly', code: 'QUARANTINED' })
    reaper.isArmed = false
    await at.mesh.await(runtime().deadLetters.end('retry', [letter!.id]))
    await at.mesh.clock.run(2000)
    expect(handled).toContain('deadly')
  })

  test('a reset ends the pause', async () => {
    const reaper = new Reaper()
    const { at, handled, runtime } = await withConsumer(reaper, 3)
    await at.mesh.clock.run(10_000)
    reaper.isArmed = false
    await at.mesh.await(runtime().consumers.reset('copy'))
    await at.mesh.clock.run(3000)
    expect(handled.size).toBe(4)
  })

  test.each([1, 5])('crashes without a warning are counted, on %i peer(s)', async (peers) => {
    const reaper = new Reaper(false)
    const { handled } = await withConsumer(reaper, peers)
    await reaper.supervise(20_000)
    expect(reaper.ended).toHaveLength(3)
    reaper.isArmed = false
    await reaper.supervise(20_000)
    expect(handled.size).toBe(4)
  })

  test('crashes of hosts that had nothing left to try do not add up', async () => {
    const reaper = new Reaper(false)
    const { at, status } = await withConsumer(reaper, 5)
    reaper.isArmed = false
    for (let n = 0; n < 4; n++) {
      await reaper.supervise(6000)
      const { peer, phase } = await status()
      expect(phase).toBe('following')
      at.mesh.kill(peer!.peerId as PeerId)
      await at.mesh.clock.run(3000)
    }
  })
})
