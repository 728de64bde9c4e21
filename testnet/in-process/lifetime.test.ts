// `this.context.lifetime` fires for each object, in whichever way that is dropped.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

async function begin(failsIn?: 'constructor' | 'onActivate') {
  const lives: AbortSignal[] = []
  class Lamp extends Actor {
    static readonly options = { methods: { look: { read: true } }, idleMs: 60_000 }
    constructor() {
      super()
      const isFirst = lives.push(this.context.lifetime) === 1
      if (failsIn === 'constructor' && isFirst) throw new Error('boom')
    }
    protected override onActivate() {
      if (failsIn === 'onActivate' && lives.length === 1) throw new Error('boom')
    }
    getState() {
      return {}
    }
    loadState() {}
    look() {}
    use(throws = false) {
      if (throws) throw new Error('boom')
    }
  }
  const mesh = await createTestMesh({ actors: { Lamp }, peers: 3, log: () => {} })
  onTestFinished(() => mesh.close())
  const alive = (): number => lives.filter(({ aborted }) => !aborted).length
  return { mesh, Lamp, lamp: mesh.actor(Lamp, 'a'), lives, alive }
}

test('after each end of an object, only its successor is alive', async () => {
  const { mesh, Lamp, lamp, lives, alive } = await begin()
  await lamp.look() // A stand-in answers.
  await mesh.advance(1000)
  expect([lives.length > 0, alive()]).toEqual([true, 0])
  for (const end of [
    () => mesh.advance(120_000),
    () => lamp.use(true).catch(() => {}),
    () => mesh.node.admin.actors.restart(Lamp, 'a'),
    () => mesh.node.admin.actors.restart(Lamp, 'a', { force: true }),
    () => mesh.node.deleteActor(Lamp, 'a'),
    async (host: number) => {
      await mesh.crash(host)
      await mesh.restart(host)
    },
    async (host: number) => {
      await mesh.partition(host)
      await mesh
        .peer((host + 1) % 3)
        .actor(Lamp, 'a')
        .use()
      await mesh.heal()
    },
    () => mesh.deploy(),
  ]) {
    await mesh.actor(Lamp, 'a').use()
    const before = lives.at(-1)!
    expect(before.aborted).toBe(false)
    await end(mesh.hostOf(mesh.actor(Lamp, 'a')))
    await mesh.actor(Lamp, 'a').use()
    expect([before.aborted, alive()], `${end}`).toEqual([true, 1])
  }
  await mesh.close()
  expect(alive()).toBe(0)
})

test.each(['constructor', 'onActivate'] as const)(
  'it fires for an object whose %s throws',
  async (failsIn) => {
    const { lamp, lives, alive } = await begin(failsIn)
    await lamp.use().catch(() => lamp.use())
    expect([lives[0]!.aborted, alive()]).toEqual([true, 1])
  },
)
