import { describe, expect, it } from 'vitest'
import type { LogKey } from '../../mesh/ids.ts'
import { clockSetBack, stampAt, timeOf } from '../../mesh/registry/stamps.ts'
import { emptyRegistry } from '../../mesh/registry/state.ts'
import { HybridClock } from './hybrid-clock.ts'

const DAY = 86_400_000

function clockAt(wall: number) {
  const time = { wall }
  const table = emptyRegistry('mesh' as LogKey)
  const clock = new HybridClock(() => time.wall, { stamp: () => table.stamp, steps: () => table.clockSteps })
  return { time, table, clock }
}

describe('the hybrid clock', () => {
  it('follows the time, but never falls below a frame, a command or itself', () => {
    const { time, table, clock } = clockAt(1000)
    expect(clock.read()).toBe(1000)
    clock.witness(1300)
    expect(clock.read()).toBe(1300)
    table.stamp = 1400
    expect([clock.pass(), clock.read()]).toEqual([1400, 1401])
    time.wall = 2000
    expect(clock.read()).toBe(2000)
    time.wall = 500
    expect(clock.read()).toBe(2000)
  })

  it('lets no caller move it further than a clock may be wrong', () => {
    const { clock } = clockAt(1000)
    for (let n = 0; n < 3; n++) clock.witness(2 ** 47, false)
    expect(clock.read()).toBe(11_000)
  })

  it('runs on when the time is set back, and its stamps still tell the time', () => {
    const { time, table, clock } = clockAt(10 * DAY)
    const before = clock.read()
    time.wall = 20 * DAY
    table.stamp = clock.read()
    expect(clock.unrecordedAheadMs).toBeUndefined()
    time.wall = 11 * DAY
    clockSetBack(table, { aheadMs: clock.unrecordedAheadMs! })
    expect(clock.unrecordedAheadMs).toBeUndefined()
    time.wall += 5000
    const after = clock.read()
    expect(after).toBe(20 * DAY + 5000)
    expect([before, after].map((stamp) => timeOf(table.clockSteps, stamp))).toEqual([10 * DAY, time.wall])
    expect([10 * DAY, time.wall].map((each) => stampAt(table.clockSteps, each))).toEqual([before, after])
  })
})
