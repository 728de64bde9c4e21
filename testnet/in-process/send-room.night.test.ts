// More of send-room.slow.test.ts, which takes too long for each commit.

import { expect, test } from 'vitest'
import { checkBesideFailures, MIB, service, stage } from './test-support/inboxes.ts'

test('[waiting-letter-counts], [letters-wait-apart]: targets that throw hold up no other sends or letters of an actor', async () => {
  await checkBesideFailures('an actor')
})

test('all letters can be retried at once, and those that have waited for room follow', async () => {
  const { mesh, send } = await stage('the app')
  const { deadLetters } = mesh.node.admin
  const outcomes = [await send('a', 'refuse', 15.5 * MIB)]
  for (const name of ['b', 'c', 'a']) outcomes.push(await send(name, 'refuse', 0.75 * MIB))
  expect(new Set(outcomes)).toEqual(new Set(['stored']))
  service.isBroken = false
  await deadLetters.retry([1, 2, 3])
  await mesh.advance('1 minute')
  expect(await deadLetters.list()).toMatchObject([{ id: 4, name: 'a' }])
})
