// Only the intended methods of an actor can be called, whatever name a caller uses.

import { beforeEach, expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'

class Base extends Actor<{ paid: number; rung: number }> {
  override state = { paid: 0, rung: 0 }
  pay(amount: number): number {
    this.state.paid += amount
    return this.state.paid
  }
}

class Account extends Base {
  static audit(): string {
    return 'static'
  }
  readonly field = (): string => 'a function in a field'
  get balance(): () => number {
    return () => this.state.paid
  }
  [Symbol.iterator](): Iterator<number> {
    return [this.state.paid].values()
  }
  protected override onActivate(): void {}
  #secret(): number {
    return this.state.rung
  }
  _ring(): void {
    this.state.rung++
  }
  arm(): void {
    this.schedule.after(10, this._ring)
    this.schedule.after(20, '_ring')
  }
  rung(): number {
    return this.#secret()
  }
  /** Calls a method by its name only, like an app that gets the name from a request. */
  async callOther(method: string): Promise<unknown> {
    return this.context.actor('Account', 'other')[method]!(1)
  }
  async sendOther(method: string): Promise<void> {
    await this.context.actor('Account', 'other').send[method]!(1)
  }
}

const OF_THE_RUNTIME = ['#restore', '#become']
const HIDDEN = [
  ...OF_THE_RUNTIME,
  ...[
    'constructor',
    'toString',
    'valueOf',
    'hasOwnProperty',
    '__defineGetter__',
    '__lookupGetter__',
    '__proto__',
  ],
  ...['onActivate', 'onDeactivate', 'checkpoint', 'schedule', 'context', 'state'],
  ...['audit', 'field', 'balance', 'Symbol.iterator', '#secret', '_ring', ''],
]

let mesh: KernelMesh
beforeEach(async () => {
  mesh = kernelMesh()
  await mesh.add('host', [Account])
  await mesh.add('other', []) // this peer does not know the class, so the host has to refuse
  await mesh.await(mesh.node('host').runtime.call('Account', 'other', 'pay', [1]))
})

test.each(HIDDEN)('%j can be called from nowhere', async (method) => {
  for (const at of ['host', 'other']) {
    const { runtime } = mesh.node(at)
    const refused = { code: 'UNKNOWN_METHOD' }
    await expect(mesh.await(runtime.call('Account', 'other', method, [1]))).rejects.toMatchObject(refused)
  }
})

test.each(OF_THE_RUNTIME)('%s can be called or sent by no actor', async (method) => {
  const account = mesh.node('host').runtime.ref(Account, 'x')
  const other = mesh.node('host').runtime.ref(Account, 'other')
  await mesh.await(other.pay(2))
  await expect(mesh.await(account.callOther(method))).rejects.toMatchObject({
    cause: { code: 'UNKNOWN_METHOD' },
  })
  await mesh.await(account.sendOther(method)).catch(() => {})
  await mesh.clock.run(1000)
  expect(await mesh.await(other.pay(0))).toBe(3) // A restore of record 1 would have undone the second payment.
})

test('inherited methods can be called, and alarms can call methods that others cannot', async () => {
  const account = mesh.node('host').runtime.ref(Account, 'other')
  expect(await mesh.await(account.pay(2))).toBe(3)
  await mesh.await(account.arm())
  await mesh.clock.run(1000)
  expect(await mesh.await(account.rung())).toBe(2)
})
