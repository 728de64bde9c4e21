import { afterEach, expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'

/** The IDs that each method saw, also in runs that did not count. */
const seen: string[] = []

class Payment extends Actor<{ paid: number }> {
  override state = { paid: 0 }
  async pay(turns: number): Promise<number> {
    seen.push(this.context.callId)
    for (let turn = 0; turn < turns; turn++) await null
    return ++this.state.paid
  }
  async payThrough(name: string): Promise<number> {
    return await this.context.actor(Payment, name).pay(1_000_000)
  }
  payLater(): void {
    this.schedule.after(10, this.payAtSecondAttempt)
  }
  payAtSecondAttempt(): void {
    seen.push(this.context.callId)
    if (seen.length === 1) throw new Error('the bank is closed')
  }
}

afterEach(() => {
  seen.length = 0
})

async function start(): Promise<KernelMesh> {
  const mesh = kernelMesh(1)
  await mesh.add('app', [])
  for (const name of ['a', 'b', 'c', 'd']) await mesh.add(name, [Payment])
  return mesh
}

test.each(['pay', 'payThrough'] as const)(
  'a call that runs again on the next host has the same ID, and the next call has another one: %s',
  async (method) => {
    const mesh = await start()
    const { runtime } = mesh.node('app')
    const call = (): Promise<number> =>
      method === 'pay'
        ? runtime.ref(Payment, 'x').pay(1_000_000)
        : runtime.ref(Payment, 'between').payThrough('x')
    const first = call()
    await mesh.untilTrue(() => seen.length === 1)
    mesh.crash(mesh.hostOf('Payment/x'))
    expect(await mesh.await(first)).toBe(1)
    expect(await mesh.await(call())).toBe(2)
    expect(seen).toHaveLength(3)
    expect(seen[0]).toMatch(/^[0-9a-f]{32}$/)
    expect(seen[1]).toBe(seen[0])
    expect(seen[2]).not.toBe(seen[0])
  },
)

test('[alarm-retry-is-new-call]: the retry of an alarm that failed is a new call, with another ID', async () => {
  const mesh = await start()
  await mesh.await(mesh.node('app').runtime.ref(Payment, 'x').payLater())
  await mesh.untilTrue(() => seen.length === 2)
  expect(seen[1]).not.toBe(seen[0])
})
