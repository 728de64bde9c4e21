// The shares of targets in outboxes and among the dead letters (node/kernel/task-queue/send-room.ts).

import { expect, test } from 'vitest'
import { hasRoom } from '../../node/kernel/task-queue/send-room.ts'
import { ADA, checkBesideFailures, Inbox, MIB, Notifier, stage } from './test-support/inboxes.ts'

test('[waiting-letter-counts], [letters-wait-apart]: targets that throw hold up no other sends or letters of the app', {
  tags: 'night',
}, async () => {
  await checkBesideFailures('the app')
})

test('[stuck-target-leaves-room]: 10,000 sends of an actor to a target that hangs leave room for others', async () => {
  const { mesh, send } = await stage('an actor')
  await mesh.actor(Notifier, 'main').tell(Array(10_000).fill('eve'), 'hang', 0)
  await expect(mesh.actor(Notifier, 'main').tell(['eve'], 'hang', 0)).rejects.toMatchObject({
    code: 'TASK_QUEUE_FULL',
    message: expect.stringContaining('"mesh explain Inbox/eve"'),
  })
  expect(await send(ADA, 'take', 0)).toBe('stored')
  expect(await mesh.actor(Inbox, ADA).taken()).toBe(1)
})

test.each(['the app', 'an actor'] as const)(
  'a send of %s that can never fit is too large',
  async (sender) => {
    const { send } = await stage(sender)
    expect(await send(ADA, 'take', 16 * MIB)).toBe('TOO_LARGE')
  },
)

test('[first-send-gets-whole-share]: a send of 1 MB fits beside fifteen stuck targets', () => {
  const all = { count: 0, bytes: 0 }
  for (let target = 0; target < 15; target++) {
    const own = { count: 0, bytes: 0 }
    for (let size = 8 * MIB; size >= 1024; size /= 2)
      while (hasRoom(all, own, size, true))
        for (const load of [own, all])
          Object.assign(load, { count: load.count + 1, bytes: load.bytes + size })
  }
  expect(hasRoom(all, { count: 0, bytes: 0 }, 1_000_000, true)).toBe(true)
  expect(hasRoom(all, { count: 1, bytes: 1000 }, 1_000_000, true)).toBe(false)
})

test('[waiting-letters-go-with-actor]: letters that wait at their sender do not outlast their target', async () => {
  const { mesh, send, letters } = await stage('an actor')
  for (const name of ['eve', 'bob']) await send(name, 'take', 0)
  await send('eve', 'refuse', 15.9 * MIB)
  for (const name of ['eve', 'eve', 'bob']) expect(await send(name, 'refuse', 2 * MIB)).toBe('stored')
  expect([(await letters('eve')).length, (await letters('bob')).length]).toEqual([1, 0])
  await mesh.node.deleteActor(Inbox, 'eve')
  await mesh.advance('2 minutes')
  expect([(await letters('eve')).length, (await letters('bob')).length]).toEqual([0, 1])
})

test('[waiting-letters-go-with-actor]: the letter of a send that has come after the deletion stays', {
  tags: 'night',
}, async () => {
  const { mesh, send, letters } = await stage('an actor')
  for (const name of ['eve', 'bob']) await send(name, 'take', 0)
  await mesh.node.deleteActor(Inbox, 'bob')
  await send('eve', 'refuse', 15.9 * MIB)
  expect(await send('bob', 'refuse', 2 * MIB)).toBe('stored')
  await mesh.advance('2 minutes')
  expect(await letters('bob')).toHaveLength(0)
  await mesh.node.deleteActor(Inbox, 'eve')
  await mesh.advance('2 minutes')
  expect(await letters('bob')).toHaveLength(1)
})
