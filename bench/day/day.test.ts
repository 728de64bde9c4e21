// The day's measurements, on a system in memory.

import { expect, test } from 'vitest'
import { tables } from '../harness/table.ts'
import { dayOf, PHASES, runPhases, type Turn } from './phases.ts'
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

const PLAN = { size: 10, rate: 500, seconds: 0.02 }

test('systems are loaded once and then take turns, and `after` follows its cause at once', async () => {
  const nothing = async () => {}
  const servers = { stop: nothing, kill: nothing, start: nothing }
  const days = new Map([...'ab'].map((name) => [name, dayOf({ ...inMemory(1), servers }, PLAN)]))
  const turns: string[] = []
  for await (const [system, { name }] of runPhases(days, ['after', 'deploy', 'after'], 2))
    turns.push(`${system} ${name}`)
  expect(turns).toEqual([
    ...[...'ab'].flatMap((system) => [`${system} load`, `${system} after`]),
    ...[...'abba'].flatMap((system) => [`${system} deploy`, `${system} after`]),
  ])
})

test('a system runs the phases that it can, and a ratio needs its anchor', async () => {
  const alone = new Map([['mesh', dayOf(inMemory(1), PLAN)]])
  const phases: Turn[] = []
  for await (const [, turn] of runPhases(alone, PHASES, 1)) phases.push(turn)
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
