// Thousands of open workflows, through a deployment and through a week.

import { expect, test } from 'vitest'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const WEEK = 7 * 86_400_000

/** A release whose workflow has these steps. `done` gets those that each order has made. */
function release(steps: readonly string[], done: Map<string, string[]>) {
  return class Order extends Actor {
    place(): void {
      this.workflows.start('order', this._fulfil)
    }
    async _fulfil(flow: Workflow): Promise<void> {
      const { name } = this.context
      for (const step of steps)
        if (step === 'wait') await flow.sleep(step, WEEK)
        else
          await flow.step(step, () => void done.set(name, [...(done.get(name) ?? []), step]), {
            added: step === 'check',
          })
    }
  }
}

const ways = (done: Map<string, string[]>) => [done.size, ...new Set([...done.values()].map(String))]

test('a rolling upgrade adds one step and removes another, and 1,000 open workflows finish', async () => {
  const done = new Map<string, string[]>()
  const Order = release(['pay', 'fax', 'wait', 'ship'], done)
  await using mesh = await createTestMesh({ actors: { Order } })
  await Promise.all(Array.from({ length: 1000 }, (_, n) => mesh.actor(Order, `${n}`).place()))
  await mesh.settle()
  const actors = { Order: release(['check', 'pay', 'wait', 'ship'], done) }
  await mesh.deploy({ actors })
  await mesh.advance('8 days')
  expect(ways(done)).toEqual([1000, 'pay,fax,check,ship'])
  expect(await mesh.node.admin.deadLetters.list()).toEqual([])
})

test('10,000 workflows that sleep for a week are not in memory, and finish', {
  timeout: 180_000,
}, async () => {
  const done = new Map<string, string[]>()
  const Order = release(['wait', 'ship'], done)
  await using mesh = await createTestMesh({ actors: { Order } })
  let awake = 0
  mesh.on('actor:activated', () => awake++)
  mesh.on('actor:passivated', () => awake--)
  await Promise.all(Array.from({ length: 10_000 }, (_, n) => mesh.actor(Order, `${n}`).place()))
  await mesh.advance('6 days')
  expect([awake, done.size]).toEqual([0, 0])
  await mesh.advance('2 days')
  expect(ways(done)).toEqual([10_000, 'ship'])
})
