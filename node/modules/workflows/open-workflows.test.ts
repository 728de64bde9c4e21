import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, type Workflow } from '../../index.ts'

let starts = 0

class Order extends Actor<{ isPaid: boolean }> {
  override state = { isPaid: false }
  protected override onActivate(): void {
    starts++
  }
  place(): void {
    this.workflows.start('order', this._fulfil)
  }
  pay(): void {
    this.state.isPaid = true
  }
  async _fulfil(flow: Workflow): Promise<void> {
    await flow.until('payment', () => this.state.isPaid)
    if (this.context.name === 'o11')
      await flow.step('ship', () => Promise.reject(new Error('no van')), {
        attempts: 9,
        delayMs: 3_600_000,
        maxDelayMs: 3_600_000,
      })
  }
}

test('open workflows are counted and paged without waking their actors, also after a loss', async () => {
  const mesh = await createTestMesh({ peers: 3, actors: { Order } })
  onTestFinished(() => mesh.close())
  const names = Array.from({ length: 30 }, (_, n) => `o${10 + n}`)
  for (const name of names) await mesh.actor(Order, name).place()
  const listed = async (): Promise<readonly string[]> => {
    const [found, before] = [[] as string[], starts]
    let after: string | undefined
    do {
      const page = await mesh.node.admin.workflows.list({ after, limit: 7 })
      expect(page.unreadable).toBeUndefined()
      found.push(...page.workflows.map(({ name }) => name))
      after = page.next
    } while (after !== undefined)
    expect(starts).toBe(before)
    return found
  }
  expect(await listed()).toEqual(names)
  await mesh.advance('20m')
  expect(await listed()).toEqual(names)
  await mesh.crash(1)
  await mesh.advance('20m')
  expect(await listed()).toEqual(names)

  for (const name of names.slice(0, 10)) await mesh.actor(Order, name).pay()
  await mesh.advance('20s')
  expect(await listed()).toEqual(['o11', ...names.slice(10)])
  expect(await mesh.node.admin.workflows.list({ type: 'Order', limit: 2 })).toMatchObject({
    counts: [{ type: 'Order', method: '_fulfil', open: 21, retrying: 1 }],
    workflows: [
      { waitsFor: [{ name: 'ship', error: 'Error: no van' }] },
      { waitsFor: [{ name: 'payment', kind: 'until' }] },
    ],
  })
  expect((await mesh.node.admin.workflows.list({ method: 'other' })).workflows).toEqual([])
  await expect(mesh.node.admin.workflows.list({ after: 'x' })).rejects.toMatchObject({ code: 'BAD_INPUT' })
})
