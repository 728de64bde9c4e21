import { expect, test, vi } from 'vitest'
import { defaultLimits } from '../../../limits/runtime-limits.ts'
import { realClock } from '../../../ports/real-world.ts'
import { HeavyStates } from './heavy-states.ts'

const MIB = 2 ** 20
const limits = { ...defaultLimits, actorBytes: 25 * MIB, stateBytes: 64 * MIB, arrayBytes: 128 * MIB }
const weighing = (mib: number) => ({ heap: mib * MIB, arrays: 0 })

/** Loads a state of that size, whose holder is busy until it is told otherwise. */
function stage(hasHeapFor = limits.hasHeapFor) {
  const heavy = new HeavyStates({ ...limits, hasHeapFor }, realClock)
  const loaded: { isBusy: boolean; isHeld: boolean }[] = []
  const load = async (mib: number): Promise<void> => {
    const holder = {
      isBusy: true,
      isHeld: true,
      freeMemory() {
        if (holder.isBusy) return
        holder.isHeld = false
        heavy.note(holder)
      },
    }
    await heavy.load({
      blocks: mib * 8,
      read: async () => [],
      bytesIn: () => mib * MIB,
      decode: async () => loaded.push(holder),
      weigh: () => weighing(mib),
    })
    heavy.note(holder, weighing(mib))
  }
  return { heavy, loaded, load }
}

test('[heavy-states-load-in-turn]: large states wait for idle ones to leave, and a light one does not', async () => {
  const { heavy, loaded, load } = stage()
  const all = Promise.all(Array.from({ length: 6 }, () => load(40)))
  await vi.waitFor(() => expect(loaded).toHaveLength(3))
  await load(1)
  expect(loaded).toHaveLength(4)
  expect([heavy.mayGrow(weighing(64), weighing(50)), heavy.mayGrow(weighing(2), weighing(1))]).toEqual([
    false,
    true,
  ])
  await vi.waitFor(
    () => {
      for (const holder of loaded) holder.isBusy = false
      expect(loaded).toHaveLength(7)
    },
    { timeout: 4000 },
  )
  await all
  expect(loaded.filter(({ isHeld }) => !isHeld).length).toBeGreaterThan(2)
  heavy.stop()
})

test('[one-heavy-state-always-loads]: also beside another that is far over the bound', async () => {
  const { heavy, loaded, load } = stage()
  await load(500)
  await load(500)
  expect(loaded).toHaveLength(2)
  heavy.stop()
})

test('[full-heap-admits-nothing-large]: a state that has its share waits until an idle one has left the heap', async () => {
  const { heavy, loaded, load } = stage(() => false)
  await load(40)
  const second = load(40)
  await vi.waitFor(() => expect(heavy.mayGrow(weighing(41), weighing(1))).toBe(false))
  expect(loaded).toHaveLength(1)
  loaded[0]!.isBusy = false
  await second
  expect(loaded.map(({ isHeld }) => isHeld)).toEqual([false, true])
  heavy.stop()
})
