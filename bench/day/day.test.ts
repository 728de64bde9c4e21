// The day's measurements, on a system in memory.

import { expect, test } from 'vitest'
import { tables } from '../harness/table.ts'
import { PHASES, type Phase, runPhases } from './phases.ts'
import { plot } from './plot.ts'
import { ratios } from './report.ts'
import type { System } from './system.ts'
import { Workload } from './workload.ts'

/** Applies each change so many times. */
function inMemory(times: number): System {
  const changes = new Map<string, number>()
  const read = async (name: string) => changes.get(name) ?? 0
  return {
    insert: async () => {},
    read,
    update(name) {
      changes.set(name, (changes.get(name) ?? 0) + times)
      return read(name)
    },
    processes: () => [],
  }
}

test.each([0, 1, 2])('answers are right only if each change is applied once: %d times', async (times) => {
  const workload = new Workload(inMemory(times), 10)
  for (let n = 0; n < 100; n++) await workload.zipf()
  expect(workload.wrong === 0).toBe(times === 1)
})

test('a system runs the phases that it can, and a ratio needs its anchor', async () => {
  const phases: Phase[] = []
  for await (const phase of runPhases(inMemory(1), { size: 10, rate: 500, seconds: 0.02, phases: PHASES }))
    phases.push(phase)
  expect(phases.map(({ name }) => name)).toEqual(['load', 'steady', 'zipf', 'uniform'])
  const steady = (p99Ms: number) => [{ ...phases[1]!, p99Ms }]
  expect(
    tables(
      ratios(
        new Map([
          ['mesh', steady(30)],
          ['etcd', steady(20)],
        ]),
      ),
    ),
  ).toContain('1.5 × etcd (20 ms); aim ≤ 1')
  expect(tables(ratios(new Map([['mesh', steady(30)]])))).not.toContain('×')
})

test('the plot has a point for each second in which calls were due', () => {
  const timeline = [
    { dueMs: 1200, tookMs: 100 },
    { dueMs: 0, tookMs: 10_000 },
  ]
  expect(plot('a', [{ name: 'mesh', timeline }])).toContain('points="255,60 605,190"')
})
