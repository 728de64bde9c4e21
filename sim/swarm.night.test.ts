import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { type Profile, withDamage } from './swarm/profile.ts'
import { Report } from './swarm/report.ts'
import { runSeed } from './swarm/run-seed.ts'

/** Always the same seeds. `npm run sim` runs others. */
const FIRST = 1
const SEEDS = 100
/** A seed with attached processes costs several times as much, so only the first few have theirs here. */
const LAST_WITH_PROCESSES = 5

async function run(
  seeds: readonly number[],
  bias: (seed: number) => Partial<Profile> = () => ({}),
): Promise<Report> {
  const report = new Report()
  const failed: string[] = []
  for (const seed of seeds) {
    const processes = seed > LAST_WITH_PROCESSES && { hasProcesses: false }
    failed.push(report.add(await runSeed(seed, { bias: { ...processes, ...bias(seed) } })))
  }
  const told = failed.filter((text) => text !== '')
  if (told.length > 0) throw new Error(told.join('\n'))
  expect(report.outcome, report.summary()).toBe('ok')
  return report
}

test(`${SEEDS} seeds of random faults: nothing acknowledged is lost or applied twice, and the mesh heals`, {
  timeout: SEEDS * 20_000, // A seed takes about five seconds if it has a core to itself.
}, async () => {
  const report = await run(Array.from({ length: SEEDS }, (_, index) => FIRST + index))
  expect(report.kinds).toBeGreaterThan(25)
  expect(report.acknowledged).toBeGreaterThan(SEEDS * 30)
})

test('20 seeds in which a minority of the disks is damaged at any moment', { timeout: 600_000 }, async () => {
  await run(
    Array.from({ length: 20 }, (_, index) => FIRST + index),
    withDamage,
  )
})

test('an alarm that joins its own run from a checkpoint hears its end, so later alarms run', async () => {
  await run([426, 1295])
})

/** A hash of all events of a run, with their virtual times. */
async function trace(
  seed: number,
  wire: boolean,
  bias: Partial<Profile> = {},
): Promise<{ hash: string; lines: number }> {
  const hash = createHash('sha256')
  let lines = 0
  const { outcome } = await runSeed(seed, {
    bias: { wire, hasProcesses: false, ...bias },
    trace: (line) => {
      lines++
      hash.update(`${line}\n`)
    },
  })
  expect(outcome).toBe('ok')
  return { hash: hash.digest('hex'), lines }
}

test('the same seed gives the same trace, byte for byte; another seed another one', async () => {
  const first = await trace(7, false)
  expect(first.lines).toBeGreaterThan(300)
  expect(await trace(7, false)).toEqual(first)
  expect((await trace(8, false)).hash).not.toBe(first.hash)
})

test('a run does not depend on its folder: errors have stack traces only on request', async () => {
  for (const stacks of [true, false]) {
    const lines: string[] = []
    await runSeed(2, { stacks, trace: (line) => lines.push(line) })
    expect(lines.some((line) => line.includes('ledger.ts'))).toBe(stacks)
  }
})

test('a run with encoded messages is the same run: nobody changes a message after sending or receiving it', async () => {
  expect(await trace(9, true)).toEqual(await trace(9, false))
})

test('a seed with attached processes runs in the same way again, also with encoded messages', async () => {
  const small = { hasProcesses: true, peers: 3, paceMs: 400, gapMs: 150 }
  expect(await trace(9, true, small)).toEqual(await trace(9, false, small))
})
