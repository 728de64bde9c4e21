// An order is deleted, and a restore brings it back from before its work has run [restored-work-is-parked].

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const bank = { charges: 0, isDown: false }

class Account extends Actor {
  charge(): void {
    bank.charges++
  }
  remind(): void {
    void this.context.actor(Order, 'one').send.pay(20)
  }
}

class Order extends Actor {
  override state = { isApproved: false }
  place(way: string, waitMs: number): void {
    if (way === 'alarm') this.schedule.after(waitMs, this._charge)
    else if (way === 'interval') this.schedule.every(waitMs, this._charge)
    else this.workflows.start('order', this._run, way, waitMs)
  }
  approve(): void {
    this.state.isApproved = true
  }
  pay(_euros: number): void {
    if (bank.isDown) throw new Error('down')
    bank.charges++
  }
  replace(): void {
    this.workflows.cancel('order')
    this.workflows.start('order', this._run, 'step', 0)
  }
  async _charge(): Promise<void> {
    await this.context.actor(Account, 'ada').charge()
  }
  async _run(flow: Workflow, way: string, waitMs: number): Promise<void> {
    if (way === 'until') await flow.until('approved', () => this.state.isApproved || undefined)
    else await flow.sleep('grace', waitMs, { cancellable: false })
    if (way === 'turn') return flow.turn('pay', () => void this.context.actor(Account, 'ada').send.charge())
    const pay = (): void => {
      if (bank.isDown) throw new Error('down')
      bank.charges++
    }
    await flow.step('pay', pay, { attempts: 1 })
  }
}

async function stage(peers: number, way: string, waitMs = 5 * MINUTE) {
  const mesh = await createTestMesh({ actors: { Account, Order }, peers, log() {} })
  onTestFinished(() => mesh.close())
  Object.assign(bank, { charges: 0, isDown: false })
  const order = mesh.actor(Order, 'one')
  const { deadLetters, actors } = mesh.node.admin
  const letterIds = async () => (await deadLetters.list()).map(({ id }) => id)
  await order.place(way, waitMs)
  return {
    mesh,
    order,
    retry: async () => deadLetters.retry(await letterIds()),
    drop: async () => deadLetters.drop(await letterIds()),
    /** Deletes the order after `meanwhile`, and resolves with a function that takes it back to before that. */
    async deleteAfter(meanwhile: () => Promise<unknown> = () => mesh.advance(6 * MINUTE)) {
      await mesh.advance(MINUTE)
      const at = mesh.now
      await mesh.advance(1000)
      await meanwhile()
      await mesh.settle()
      await mesh.node.deleteActor(Order, 'one')
      // By force, because the order may have charged its account, which stays.
      return () => actors.restore(Order, { at, force: true })
    },
    async outcome(ms = MINUTE) {
      await mesh.advance(ms)
      return [bank.charges, ...(await deadLetters.list()).map(({ kind, code }) => `${kind} ${code}`)]
    },
  }
}

const PARKED = 'workflow AMBIGUOUS_RERUN'

describe.each([1, 3])('on %i peers', (peers) => {
  test.each([
    ['step', PARKED],
    ['turn', PARKED],
    ['alarm', 'alarm AMBIGUOUS_RERUN'],
  ])('a due %s becomes one dead letter, whose retry runs it', async (way, letter) => {
    const { mesh, deleteAfter, outcome, retry } = await stage(peers, way)
    const restore = await deleteAfter()
    await restore()
    await mesh.deploy({})
    expect(await outcome()).toEqual([1, letter])
    await restore()
    expect(await outcome(25 * HOUR)).toEqual([1, letter])
    await retry()
    expect(await outcome()).toEqual([2])
  })

  test('a workflow that waits for a condition gets its dead letter without a call', async () => {
    const { order, deleteAfter, outcome, retry } = await stage(peers, 'until')
    const restore = await deleteAfter(() => order.approve())
    await restore()
    expect(await outcome()).toEqual([1, PARKED])
    await order.approve()
    expect(await outcome()).toEqual([1, PARKED])
    await retry()
    expect(await outcome()).toEqual([2])
  })
})

test.each(['step', 'alarm'])('a %s whose time has not come goes on by itself', async (way) => {
  const { deleteAfter, outcome } = await stage(1, way, HOUR)
  await (await deleteAfter())()
  expect(await outcome(HOUR)).toEqual([1])
})

test('a repeating alarm loses only the run that was due', async () => {
  const { deleteAfter, outcome } = await stage(1, 'interval')
  await (await deleteAfter())()
  expect(await outcome()).toEqual([1, 'alarm AMBIGUOUS_RERUN'])
  expect(await outcome(5 * MINUTE)).toEqual([2, 'alarm AMBIGUOUS_RERUN'])
})

test('a workflow that had failed needs only one retry', async () => {
  const { mesh, deleteAfter, outcome, retry } = await stage(1, 'step')
  bank.isDown = true
  await mesh.advance(6 * MINUTE)
  bank.isDown = false
  await (await deleteAfter(retry))()
  expect(await outcome()).toEqual([1, PARKED])
  await retry()
  expect(await outcome()).toEqual([2])
})

describe('[letters-come-back-with-actor]', () => {
  async function withLetter() {
    const staged = await stage(1, 'alarm', 48 * HOUR)
    bank.isDown = true
    await staged.mesh.actor(Account, 'ada').remind()
    await staged.mesh.advance(6 * MINUTE)
    bank.isDown = false
    return staged
  }

  test('a repeated restore brings a letter back once', async () => {
    const { deleteAfter, outcome, retry } = await withLetter()
    const restore = await deleteAfter()
    await restore()
    await restore()
    expect(await outcome()).toEqual([0, 'send ACTOR_ERROR'])
    await retry()
    expect(await outcome()).toEqual([1])
  })

  test('the letter of a deleted sender comes back without its arguments', async () => {
    const { mesh, deleteAfter, outcome } = await withLetter()
    const restore = await deleteAfter()
    await mesh.node.deleteActor(Account, 'ada')
    await restore()
    expect(await outcome()).toEqual([0, 'send ERASED'])
  })
})

test('the successor of a cancelled workflow gets a dead letter of its own', async () => {
  const { order, deleteAfter, outcome, drop, retry } = await stage(1, 'step')
  await order.replace()
  await (await deleteAfter())()
  expect(await outcome()).toEqual([1, PARKED])
  await drop()
  expect(await outcome()).toEqual([1, PARKED])
  await retry()
  expect(await outcome()).toEqual([2])
})
