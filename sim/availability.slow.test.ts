// Tests of the checker itself: it reports what it should, and demands nothing impossible.

import { expect, test } from 'vitest'
import { bootId, type PeerId } from '../mesh/ids.ts'
import { ALWAYS_ANSWERED_MS, ANSWERED_MS, SETTLED_MS, UNTOUCHED_MS } from '../testnet/bounds.ts'
import { meshOf } from './actor-stage.ts'
import { Availability } from './availability.ts'
import { around, between, cutPairs } from './cuts.ts'

async function judged() {
  const at = await meshOf(5)
  const owner = at.others(at.head)[0]!
  await at.place('a', owner, 'first')
  const availability = new Availability(at.mesh)
  const rules = (): string[] => availability.broken.map((text) => text.split(' ')[1]!)
  /** A call without an answer. */
  const asks = (from: PeerId) => availability.asked(at.mesh.peers.get(from)!, at.key('a'))
  const run = (ms: number) => at.mesh.clock.run(ms)
  return { at, owner, availability, rules, asks, run }
}

test('[reachable-is-not-dead] [connected-is-not-fenced] a peer in contact is neither declared dead nor fenced; one that was apart a moment ago may be', async () => {
  const { at, owner, availability, rules, run } = await judged()
  const dead = (peer: PeerId, boot = at.boot(peer)) =>
    availability.happened(at.head, {
      kind: 'peer',
      peer,
      boot,
      before: 'suspect',
      after: 'dead',
    })
  const fenced = (peer: PeerId) =>
    availability.happened(peer, { kind: 'fenced', old: at.boot(peer), boot: at.boot(peer) })
  const mend = cutPairs(at.mesh.network, around(owner, at.ids))
  dead(owner)
  mend()
  await run(SETTLED_MS / 2)
  dead(owner)
  fenced(owner)
  expect(rules()).toEqual([])
  await run(SETTLED_MS)
  dead(owner, bootId(owner, 'before'))
  expect(rules()).toEqual([])
  dead(owner)
  fenced(owner)
  expect(rules()).toEqual(['[reachable-is-not-dead]', '[connected-is-not-fenced]'])
})

test('[unaffected-calls-stay-fast] an actor that no fault touches answers at once, whatever happens elsewhere', async () => {
  const { at, owner, rules, asks, run } = await judged()
  const [caller, far] = at.others(owner) as [PeerId, PeerId]
  const over = asks(caller)
  await run(UNTOUCHED_MS / 2)
  over()
  await run(SETTLED_MS)
  expect(rules()).toEqual([])
  asks(caller)
  asks(far)
  cutPairs(at.mesh.network, [[far, owner]])
  await run(UNTOUCHED_MS + 500)
  expect(rules()).toEqual(['[unaffected-calls-stay-fast]'])
})

test('[answered-after-fault] an actor whose owner is cut off is served elsewhere; without its replicas, it is not served', async () => {
  const { at, owner, availability, rules, asks, run } = await judged()
  const replicas = at.replicas('a')
  const rest = at.others(...replicas)
  const mend = cutPairs(at.mesh.network, between(rest, replicas))
  const over = asks(rest[0]!)
  await run(2 * ANSWERED_MS)
  expect(availability.longestWaitMs).toBe(0)
  expect(rules()).toEqual([])
  mend()
  cutPairs(at.mesh.network, around(owner, at.ids))
  // With only forwarding to the new owner, the stricter [unaffected-calls-stay-fast] does not apply.
  await at.recovered(at.boot(owner))
  const far = at.others(owner, at.owner('a'), at.head)[0]!
  cutPairs(at.mesh.network, [[far, at.owner('a')]])
  over()
  asks(far)
  await run(ALWAYS_ANSWERED_MS - 500)
  expect(availability.longestWaitMs).toBeGreaterThan(ANSWERED_MS)
  expect(rules()).toEqual([])
  await run(1000)
  expect(rules()).toEqual(['[answered-after-fault]'])
})

test('[few-terms-per-change] one change of the network causes only a few terms', async () => {
  const { at, availability, rules, run } = await judged()
  const head = (term: number) => availability.happened(at.head, { kind: 'head', peer: at.head, term })
  for (const term of [2, 3, 4]) head(term)
  await run(10)
  cutPairs(at.mesh.network, [[at.ids[0]!, at.ids[1]!]])
  for (const term of [5, 6, 7]) head(term)
  expect(rules()).toEqual([])
  head(8)
  expect(rules()).toEqual(['[few-terms-per-change]'])
})

test.each([
  ['grey', 4],
  ['ended', 3],
])(
  '[few-terms-per-change] two peers that were %s and return together may cause %d terms',
  async (cause, most) => {
    const { at, availability, rules, run } = await judged()
    const head = (term: number) => availability.happened(at.head, { kind: 'head', peer: at.head, term })
    const { contact } = at.mesh.network
    for (const id of at.ids.slice(1, 3)) contact.stops(id, cause)
    await run(6000)
    for (const id of at.ids.slice(1, 3)) contact.runs(id, cause)
    head(1 + most)
    expect(rules()).toEqual([])
    head(2 + most)
    expect(rules()).toEqual(['[few-terms-per-change]'])
  },
)

test('[few-terms-per-change] the terms of erasures do not count', async () => {
  const { at, availability, rules } = await judged()
  const { driver } = at.mesh.peers.get(at.head)!
  const first = driver.pointer!.term
  for (const terms of [2, 4, 6]) {
    await at.mesh.await(driver.command({ kind: 'erase', at: 0 }))
    await at.mesh.until(
      'the erasure has its terms',
      () => driver.isHead && driver.pointer!.term >= first + terms,
    )
  }
  cutPairs(at.mesh.network, [[at.ids[0]!, at.ids[1]!]])
  for (let term = first + 1; term <= first + 6; term++)
    availability.happened(at.head, { kind: 'head', peer: at.head, term })
  expect(rules()).toEqual([])
})
