// The shares of targets in outboxes and among the dead letters (node/kernel/task-queue/send-room.ts).

import { expect, test } from 'vitest'
import { ADA, checkBesideFailures, Inbox, MIB, Notifier, stage } from './test-support/inboxes.ts'

test('[waiting-letter-counts], [letters-wait-apart]: targets that throw hold up no other sends or letters of the app', async () => {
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
