// `this.schedule` refuses what it would otherwise misread.

import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { Actor } from './actor.ts'

class Timer extends Actor {
  set(how: 'at' | 'after' | 'every', time: unknown, options = {}) {
    this.schedule.with(options)[how as 'at'](time as number, 'count')
  }
  count() {
    return this.schedule.list().length
  }
}

test('a time that is no number, or an unknown option, sets no alarm', async () => {
  const mesh = await createTestMesh({ peers: 1, actors: { Timer } })
  onTestFinished(() => mesh.close())
  const timer = mesh.actor(Timer, 'tea')
  for (const how of ['at', 'after', 'every'] as const)
    for (const time of [null, '5000']) await expect(timer.set(how, time)).rejects.toThrow('give a number')
  await expect(timer.set('after', 5000, { name: 'tea' })).rejects.toThrow('options.name does not exist')
  await timer.set('at', new Date(mesh.now + 60_000))
  expect(await timer.count()).toBe(1)
})
