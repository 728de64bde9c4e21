// Random groups of actors that pay each other by calls, all at the same time. Every caller soon gets an answer, and no
// money appears or is lost. If no cycles are possible, no call is refused.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { ActorMesh } from './actor-mesh.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e'] as const
const CENTS = 100

class Purse extends Actor<{ cents: number }> {
  static readonly actorName = 'Ledger'
  static readonly options: ActorOptions = { methods: { cents: { read: true } } }
  override state = { cents: CENTS }
  /** Each actor on the way passes the money on. */
  async give(cents: number, way: readonly string[]): Promise<void> {
    const [next, ...rest] = way
    if (next === undefined) return
    this.state.cents -= cents
    await this.context.actor(Purse, next).take(cents, rest)
  }
  async take(cents: number, way: readonly string[]): Promise<void> {
    this.state.cents += cents
    await this.give(cents, way)
  }
  cents(): number {
    return this.state.cents
  }
}

const gifts = fc.array(
  fc.record({
    from: fc.nat(2),
    cents: fc.integer({ min: 1, max: 9 }),
    way: fc.array(fc.constantFrom(...NAMES), { minLength: 2, maxLength: 5 }),
  }),
  { minLength: 3, maxLength: 12 },
)
const counts = { refused: 0, given: 0 }

/** Codes of the errors. */
async function giveAll(
  seed: number,
  all: readonly { from: number; cents: number; way: readonly string[] }[],
): Promise<readonly string[]> {
  const at = await ActorMesh.of(3, { seed, types: [Purse] })
  for (const name of NAMES) await at.call(at.ids[0]!, name, 'cents')
  const began = at.mesh.clock.now
  const calls = all.map(({ from, cents, way: [first, ...rest] }) =>
    at.send(at.ids[from]!, first!, 'give', [cents, rest]),
  )
  const outcomes = await at.mesh.await(Promise.allSettled(calls))
  expect(at.mesh.clock.now - began).toBeLessThan(10_000)
  let sum = 0
  for (const name of NAMES) sum += await at.call<number>(at.ids[1]!, name, 'cents')
  expect(sum).toBe(NAMES.length * CENTS)
  at.end()
  return outcomes.flatMap((one) =>
    one.status === 'rejected' ? [(one.reason as { readonly code: string }).code] : [],
  )
}

const parameters = {
  numRuns: Number(process.env['PROGRAMS'] ?? 15),
  seed: Number(process.env['PROGRAM_SEED'] ?? 1),
}

test('random waits between actors: each call is soon answered or refused, and a refused one has changed nothing', {
  tags: 'night',
  timeout: 300_000,
}, async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 1_000_000 }), gifts, async (seed, all) => {
      const codes = await giveAll(seed, all)
      expect(codes.filter((code) => code !== 'REENTRANT_CALL')).toEqual([])
      counts.refused += codes.length
      counts.given += all.length - codes.length
    }),
    parameters,
  )
  expect(counts.refused).toBeGreaterThan(parameters.numRuns)
  expect(counts.given).toBeGreaterThan(parameters.numRuns)
})

test('without cycles, no call is refused, however long the queues are', {
  timeout: 300_000,
}, async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 1_000_000 }), gifts, async (seed, all) => {
      const down = all.map((gift) => ({ ...gift, way: [...new Set(gift.way)].sort() }))
      expect(await giveAll(seed, down)).toEqual([])
    }),
    parameters,
  )
})
