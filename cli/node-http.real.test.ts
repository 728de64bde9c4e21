// `mesh node --http` as a real process.

import { expect, test } from 'vitest'
import { ACTORS, GATEWAY, start } from './test-support/http-node.ts'
import { cli } from './test-support/run-cli.ts'

test('it serves the gateway of its module, with a PublicError from a worker, and stops with an open stream', async () => {
  const { child, url, ended } = start(ACTORS + GATEWAY)
  const refused = await fetch(`${await url}/doors/front/open`, { method: 'POST' })
  expect(await refused.json()).toMatchObject({ status: 423, code: 'LOCKED', data: { knocks: 3 } })
  const events = await fetch(`${await url}/doors/front/look`, { headers: { accept: 'text/event-stream' } })
  child.kill('SIGTERM')
  expect(await events.text()).toMatch(/"shut".*UNAVAILABLE/s)
  expect((await ended).code).toBe(0)
})

test('it says what is missing', async () => {
  expect((await start(ACTORS).ended).printed).toContain('describes no gateway')
  expect((await cli(['node', '--http', '0'])).err).toContain('--http needs --actors')
  expect((await cli(['node', '--http', '0', '--page', '.'])).err).toContain('would serve the secrets')
})
