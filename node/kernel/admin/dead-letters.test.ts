// The notice in the registry. testnet/in-process/dead-letters.slow.test.ts has what an app sees.

import { expect, test, vi } from 'vitest'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import { DEAD_LETTERS } from '../task-queue/failed-work.ts'

class Mailer extends Actor {
  static readonly options = { retry: { attempts: 1 } }
  open(): void {}
  mail(): void {
    throw new Error('503')
  }
}

test('of the objects that were passivated before they published, the last one has the last word', async () => {
  const mesh = kernelMesh()
  const { runtime, peer } = await mesh.add('a', [Mailer], { limits: { idleMs: 8 } })
  for (let n = 0; n < 5; n++) {
    await mesh.await(runtime.ref(Mailer, 'main').send.mail())
    await mesh.clock.run(70)
  }
  await mesh.clock.run(1000)
  for (let n = 0; n < 50; n++) {
    await mesh.clock.run(10)
    expect(peer.registry?.shards.get(DEAD_LETTERS)?.notices?.[0]?.text).toMatch(/^5 dead letters/)
  }
})

test('[letters-go-with-actor]: a deletion that could not reach the letters erases them after a crash', async () => {
  const mesh = kernelMesh()
  const { runtime } = await mesh.add('a', [Mailer])
  const letters = () => mesh.await(mesh.node('a').runtime.deadLetters.list())
  await mesh.await(runtime.ref(Mailer, 'main').open())
  await mesh.await(runtime.ref(Mailer, 'main').send.mail())
  await mesh.clock.run(1000)
  vi.spyOn(runtime.deadLetters, 'erase').mockRejectedValue(new Error('out of reach'))
  runtime.delete('Mailer', 'main').catch(() => {})
  await mesh.clock.run(20_000)
  expect(await letters()).toHaveLength(1)
  mesh.crash('a')
  await mesh.restart('a')
  await mesh.clock.run(5000)
  expect(await letters()).toEqual([])
})

test('[letters-go-with-actor]: a deletion finds the letters that came after the deletion of another actor', async () => {
  const mesh = kernelMesh()
  const { runtime } = await mesh.add('a', [Mailer])
  const targets = async () => (await mesh.await(runtime.deadLetters.list())).map(({ name }) => name)
  const fail = async (name: string): Promise<void> => {
    await mesh.await(runtime.ref(Mailer, name).open())
    await mesh.await(runtime.ref(Mailer, name).send.mail())
    await mesh.clock.run(1000)
  }
  await fail('first')
  await mesh.await(runtime.ref(Mailer, 'innocent').open())
  await mesh.await(runtime.delete('Mailer', 'innocent'))
  await fail('second')
  expect(await targets()).toEqual(['first', 'second'])
  await mesh.await(runtime.delete('Mailer', 'second'))
  expect(await targets()).toEqual(['first'])
})
