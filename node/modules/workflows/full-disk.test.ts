import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { Workflow } from '../../api/workflow-types.ts'
import { Box, boxes, outside, pause } from '../../kernel/test-support/boxes.ts'

class Porter extends Actor {
  override state = { isHired: false }
  hire() {
    this.state.isHired = true
  }
  async promise(to: string) {
    await pause.promise
    this.workflows.start('once', this._once, to)
  }
  async _once(flow: Workflow, to: string) {
    await flow.step('put', () => this.context.actor(Box, to).put('step'), { attempts: 1 })
  }
  load() {
    this.workflows.start('load', this._load)
  }
  async _load(flow: Workflow) {
    const load = async () => {
      await pause.promise
      for (let n = 0; n < 8; n++) await this.context.actor(Box, 'bulk').put(`${n}`.repeat(500_000))
    }
    await flow.step('load', load, { attempts: 2 })
  }
}

test('[promised-work-awaits-room]: a step runs once, also with one attempt and after a failover', async () => {
  const { mesh, runtime, disk } = await boxes(runtimeMesh(), { Porter })
  const porter = runtime.ref(Porter, 'x')
  await mesh.await(porter.hire())
  await mesh.await(mesh.move('Porter/x', 'b'))
  await mesh.clock.run(1000)
  const promising = porter.promise('new')
  await disk('full')
  pause.resolve()
  await mesh.await(promising)
  await mesh.clock.run(10_000)
  mesh.crash('b')
  await mesh.clock.run(120_000)
  expect(outside).toEqual([])
  await disk()
  expect(outside).toEqual(['step'])
  expect(await mesh.await(runtime.deadLetters.list())).toEqual([])
})

test('a running step takes only the allowance, and goes on when there is room', async () => {
  const { mesh, runtime, call, disk } = await boxes(runtimeMesh(), { Porter })
  await mesh.await(runtime.ref(Porter, 'x').load())
  await disk('full')
  pause.resolve()
  await mesh.clock.run(30_000)
  expect(await call('bulk', 'size')).toBe(5)
  await disk()
  expect(await call('bulk', 'size')).toBe(8)
})
