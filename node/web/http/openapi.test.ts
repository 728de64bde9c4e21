// `npm run test:openapi` has schemathesis compare the same gateway with its description.

import { Ajv2020 } from 'ajv/dist/2020.js'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { createGateway, USER } from './index.ts'
import { AUTHORIZATION, described, Shelf } from './test-support/described.ts'

async function start() {
  const mesh = await createTestMesh({ actors: { Shelf }, peers: 1 })
  onTestFinished(() => mesh.close())
  const bare = { '~standard': { version: 1, vendor: 'own', validate: async () => ({ value: '' }) } } as const
  const gateway = createGateway(mesh.node, {
    user: described.user,
    actors: (expose) => ({
      ...described.actors(expose),
      'a b': expose(Shelf, { allow: () => true, methods: { put: [USER, bare, z.date()] } }),
    }),
  })
  const ask = (path: string, init?: RequestInit) =>
    gateway.fetch(
      new Request(`http://host/mesh/${path}`, { headers: { authorization: AUTHORIZATION }, ...init }),
    )
  return { gateway, ask, document: JSON.parse(await (await ask('openapi.json')).text()) }
}

test('a user gets the exposed methods, also those whose schemas cannot be described', async () => {
  const { gateway, ask, document } = await start()
  expect(await gateway.openapi()).toEqual(document)
  expect((await ask('openapi.json', { headers: {} })).status).toBe(401)
  const { paths, components } = document
  expect(Object.keys(paths).filter((path) => paths[path].get)).toEqual([
    '/Shelf/{name}/list',
    '/Shelf/{name}/count',
  ])
  expect(paths['/a%20b/{name}/put'].post.requestBody.required).toBe(true)
  for (const name of Object.keys(components.schemas)) expect(name).toMatch(/^[\w.-]+$/)
  expect(components.responses.Problem429).toMatchObject({
    description: expect.stringContaining('TOO_MANY_REQUESTS'),
    headers: { 'Retry-After': { required: true } },
  })
})

test('the description accepts the arguments that the gateway accepts, and fits its refusals', async () => {
  const { ask, document } = await start()
  const { paths, components } = document
  const ajv = new Ajv2020({ strict: false })
  const isProblem = ajv.compile({ ...components.schemas.Problem, additionalProperties: false })
  const tree = (tag: string) => ({ tag: 'new', below: [{ tag }] })
  for (const method of ['put', 'plant', 'list', 'count']) {
    const { requestBody } = paths[`/Shelf/{name}/${method}`].post
    const fits = ajv.compile({ ...requestBody.content['application/json'].schema, components })
    for (const args of [{}, [], [''], ['a', 0], ['a', 1], ['a', 1, 1], [tree('old')], [tree('odd')]]) {
      const response = await ask(`Shelf/a/${method}`, { method: 'POST', body: JSON.stringify(args) })
      expect(response.ok, JSON.stringify([method, args])).toBe(fits(args))
      expect(response.ok || isProblem(await response.json())).toBe(true)
    }
  }
})

test.each([
  ['GET', 'put', 'POST'],
  ['PUT', 'list', 'GET, POST'],
])('%s for %s says that it allows %s', async (method, name, allowed) => {
  const { status, headers } = await (await start()).ask(`Shelf/a/${name}`, { method })
  expect([status, headers.get('allow')]).toEqual([405, allowed])
})
