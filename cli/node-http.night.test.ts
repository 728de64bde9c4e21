// The cases of `mesh node --http` that node-http.real.test.ts leaves out.

import { expect, test } from 'vitest'
import { ACTORS, expectCleanStop, GATEWAY, start } from './test-support/http-node.ts'

test.each([
  ['SIGTERM', []],
  ['SIGTERM', ['--processes', '2']],
  ['mesh leave', []],
  ['mesh leave', ['--processes', '2']],
] as const)('at %s %j, each request is answered or finds the port closed', expectCleanStop)

test('a module without node_modules gets the adapters too, also in a worker', async () => {
  const adapters = `
import { authActors } from 'actor-mesh/better-auth'
import { langGraphActors } from 'actor-mesh/langgraph'
Door.prototype.look = () => [authActors, langGraphActors].every(Boolean)`
  const { url, ended } = start(ACTORS + GATEWAY + adapters)
  expect(await Promise.race([url, ended])).toEqual(expect.any(String))
  expect(await (await fetch(`${await url}/doors/front/look`, { method: 'POST' })).json()).toBe(true)
})
