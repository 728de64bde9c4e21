// An expelled peer that goes on as if nothing had happened. The simulated network cuts no link, so the protocol alone
// has to keep it out [expulsion-is-final].

import { describe, expect, test } from 'vitest'
import { type PeerId, peerOfBoot } from '../mesh/ids.ts'
import { sweep } from '../test/sweep.ts'
import { type Stage, stage } from './stage.ts'

function expel(on: Stage, by: PeerId, peer: PeerId): void {
  on.driver(by)
    .command({ kind: 'expel', peer, at: 0 })
    .catch(() => {})
}

/** Nothing of the peer is in use, and all others have writes acknowledged. */
async function isWithout(on: Stage, peer: PeerId): Promise<void> {
  const others = [...on.mesh.peers.values()].filter(({ id }) => id !== peer)
  await on.mesh.until('the mesh does without it', () =>
    others.every(({ driver }) => {
      const { boots, journals, access } = driver.registry!
      const open = [...journals.values()].filter(({ status }) => status.kind === 'open')
      const replicas = [driver.pointer!, ...open].flatMap((log) => log.replicas)
      return (
        access.expelled.length === 1 &&
        driver.head() !== peer &&
        replicas.every((replica) => replica.peer !== peer) &&
        [...boots.values()].every(({ boot, status }) => status === 'dead' || peerOfBoot(boot) !== peer)
      )
    }),
  )
  const since = on.mesh.clock.now
  await on.mesh.until('all others write', () =>
    others.every((each) => (on.oracle.lastWrite.get(each) ?? 0) > since),
  )
  on.sound()
}

describe.each([1, 2, 3])('[expulsion-is-final], seed %d', (seed) => {
  sweep(
    [
      ['a replica of three', 3, false],
      ['the head of three', 3, true],
      ['the head of five', 5, true],
    ],
    3,
  )('%s is expelled, and tries to return', async (_who, size, isHead) => {
    const on = await stage(seed, size)
    const [peer, by] = isHead ? on.ids : on.ids.toReversed()
    const began = on.mesh.clock.now
    expel(on, by!, peer!)
    await isWithout(on, peer!)
    expect(on.mesh.clock.now - began).toBeLessThan(6000)
    on.mesh.kill(peer!)
    await on.start(peer!)
    const told: string[] = []
    on.seen.push((_from, to, { kind }) => to === peer && told.push(kind))
    await on.mesh.clock.run(10_000)
    expect(told).toEqual([])
    expect(
      on
        .driver(by!)
        .members()
        .find((member) => member.peer === peer)?.liveness,
    ).toBe('left')
    await isWithout(on, peer!)
  })

  test('the head ends in the middle of an expulsion', async () => {
    const on = await stage(seed, 5)
    const { head } = on
    const [peer, by] = on.ids.toReversed()
    on.seen.push((from, _to, message) => {
      const isAppend = message.kind === 'append' && message.class === 'registry' && message.proofs.length > 0
      if (from === head && isAppend) on.mesh.clock.set(seed, () => on.mesh.kill(head))
    })
    expel(on, by!, peer!)
    await on.mesh.until('the head has ended', () => !on.mesh.peers.has(head))
    await isWithout(on, peer!)
  })
})
