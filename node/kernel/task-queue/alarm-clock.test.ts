import { describe, expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { parseActorKey } from '../../../mesh/ids.ts'
import { TestClock } from '../../../testnet/in-process/test-support/clocks.ts'
import { WakeUps } from './alarm-clock.ts'

const a = parseActorKey('T/a')
const b = parseActorKey('T/b')

/** A wall clock that the test can set. */
class SetClock extends TestClock {
  offset = 0
  override wall(): number {
    return this.now() + this.offset
  }
}

function made() {
  const clock = new SetClock()
  const woken: [actor: ActorKey, at: number][] = []
  return { clock, woken, wakeUps: new WakeUps(clock, (actor) => woken.push([actor, clock.now()])) }
}

describe('wake-ups', () => {
  test('only the last time of each actor counts, and wakes it once', async () => {
    const { clock, woken, wakeUps } = made()
    wakeUps.set(a, 500)
    wakeUps.set(b, 300)
    wakeUps.set(a, 100)
    expect([...wakeUps.keys()]).toEqual([a, b])
    await clock.run(200)
    expect([...wakeUps.keys()]).toEqual([b])
    await clock.run(1000)
    expect(woken).toEqual([
      [a, 100],
      [b, 300],
    ])
  })

  test('a removed time wakes nobody, and an overdue one wakes its actor at once', async () => {
    const { clock, woken, wakeUps } = made()
    wakeUps.set(a, 100)
    wakeUps.set(a, undefined)
    await clock.run(1000)
    wakeUps.set(b, -5)
    await clock.run(0)
    expect(woken).toEqual([[b, 1000]])
    wakeUps.set(a, 2000)
    wakeUps.stop()
    wakeUps.set(b, 2000)
    await clock.run(5000)
    expect(woken).toHaveLength(1)
  })

  test('[alarms-follow-mesh-time]: a change of the wall clock is noticed within seconds, and all actors wake if it was set back', async () => {
    const { clock, woken, wakeUps } = made()
    wakeUps.set(a, 3_600_000)
    await clock.run(10_000)
    clock.offset = 3_600_000
    await clock.run(5000)
    expect(woken.map(([actor]) => actor)).toEqual([a])
    wakeUps.set(b, clock.wall() + 20_000)
    clock.offset = 0
    await clock.run(5000)
    expect(woken.map(([actor]) => actor)).toEqual([a, b])
    await clock.run(60_000)
    expect(woken).toHaveLength(2)
  })
})
