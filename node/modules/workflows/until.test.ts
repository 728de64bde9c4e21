import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { Workflow } from '../../api/workflow-types.ts'

class Door extends Actor {
  static readonly options = { idleMs: 1000 }
  override state = { isOpen: false, alerts: [] as string[], rounds: 0 }
  guard(id: string): void {
    this.workflows.start(id, this._guard)
  }
  async _guard(flow: Workflow): Promise<void> {
    const opened = (name: string) => () => flow.until(name, () => this.state.isOpen)
    await flow.all([opened('camera'), opened('sensor')])
    await flow.turn('alert', () => void this.state.alerts.push(flow.id))
  }
  patrol(id: string): void {
    this.workflows.start(id, this._patrol)
  }
  async _patrol(flow: Workflow): Promise<void> {
    for (let n = 0; n < 50; n++) await flow.turn(`round ${n}`, () => void this.state.rounds++)
  }
  set(isOpen: boolean): number {
    this.state.isOpen = isOpen
    return this.state.rounds
  }
  alerts(): string[] {
    return this.state.alerts.toSorted()
  }
}

async function guarded() {
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Door])
  const door = runtime.ref(Door, 'front')
  for (const id of ['a', 'b', 'c']) await mesh.await(door.guard(id))
  return { mesh, runtime, door }
}

test.each([
  ['awake', 100, 0],
  ['asleep', 5000, 1],
])(
  '[until-sees-each-call]: a value that the next call overwrites is seen, if the actor is %s',
  async (_, idleMs, passive) => {
    const { mesh, runtime, door } = await guarded()
    await mesh.clock.run(idleMs)
    expect(runtime.host.passive).toBe(passive)
    await mesh.await(Promise.all([false, false, true, false].map((isOpen) => door.set(isOpen))))
    await mesh.clock.run(500)
    expect(await mesh.await(door.alerts())).toEqual(['a', 'b', 'c'])
  },
)

test('workflows that keep changing the state starve no call', async () => {
  const { mesh, door } = await guarded()
  const [, , rounds] = await mesh.await(Promise.all([door.patrol('x'), door.patrol('y'), door.set(false)]))
  expect(rounds).toBeLessThan(10)
})
