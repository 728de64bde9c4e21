import { expect, test } from 'vitest'
import { Actor } from '../../node/index.ts'
import { everyCrash, type Scenario } from './index.ts'

let charges: string[] = []

class Till extends Actor<{ sales: number }> {
  override state = { sales: 0 }
  open(): void {
    this.state.sales = 1
  }
  sell(): number {
    charges.push(this.context.callId)
    return ++this.state.sales
  }
}

const selling =
  (count: () => number): Scenario =>
  async (mesh) => {
    charges = []
    const till = mesh.actor(Till, 'a')
    await till.open()
    expect([await till.sell(), count()]).toEqual([2, 1])
  }

test.each([1, 3])('each record gets two crashes, in a mesh of %d', async (peers) => {
  const restarts: unknown[] = []
  const crashes = await everyCrash({ actors: { Till }, peers }, async (mesh, crash) => {
    await selling(() => new Set(charges).size)(mesh, crash)
    restarts.push(mesh.actor(Till, 'a').status()?.restarts)
  })
  expect(restarts).toEqual([0, 1, 1, 1, 1])
  expect(crashes.slice(1, 3)).toEqual([
    'the host of Till/a crashed after record 1 (open)',
    'the host of Till/a crashed before record 2 (sell)',
  ])
})

test('a failure names its crash, which can be run alone', async () => {
  const scenario = selling(() => charges.length)
  const named = "crashed before record 2 (sell). To run only this crash, add only: 'before 2'"
  await expect(everyCrash({ actors: { Till } }, scenario)).rejects.toThrow(named)
  await expect(everyCrash({ actors: { Till }, only: 'before 2' }, scenario)).rejects.toThrow(named)
  expect(await everyCrash({ actors: { Till }, only: 'after 2' }, scenario)).toHaveLength(1)
})

test('a run that proves nothing is refused', async () => {
  const actors = { Till }
  await expect(everyCrash({ actors }, () => {})).rejects.toThrow('has changed no actor')
  await expect(
    everyCrash(
      { actors, only: 'after 9' },
      selling(() => 1),
    ),
  ).rejects.toThrow('too few records')
  await expect(everyCrash({ actors, only: '2' as never }, () => {})).rejects.toThrow("such as 'after 3'")
  await expect(
    everyCrash(
      { actors },
      selling(() => 0),
    ),
  ).rejects.toThrow('failed without any crash')
})
