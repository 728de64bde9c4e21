// Real processes and disks. The test's own node is attached to the first peer.

import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../node/api/close.ts'
import { createNode } from '../../node/index.ts'
import { createTestnet, isWhole } from '../../testnet/index.ts'
import { authOn, census, person, signUp } from './app.ts'
import { app, Greeter } from './peer.ts'

test('kill -9 of a server amid sign-ups leaves each of them whole, or its address free', async () => {
  const actors = new URL('./peer.ts', import.meta.url).href
  const net = await createTestnet(3, { actors, http: {}, teardown: onTestFinished })
  await net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
  const names: string[] = []
  const answered = new Set<string>()
  let isOver = false
  const clients = Array.from({ length: 9 }, async () => {
    while (!isOver) {
      const name = `user${names.length}`
      names.push(name)
      await fetch(`${net.front?.url}/mesh/openapi.json`, { headers: { 'x-name': name } })
        .then((response) => response.text().then(() => response.ok && answered.add(name)))
        .catch(() => {})
    }
  })
  try {
    await expect.poll(() => answered.size, { timeout: 180_000 }).toBeGreaterThan(20)
    await net.kill(1)
  } finally {
    isOver = true
  }
  await Promise.all(clients)

  const node = await createNode({ ...app, dataDir: net.peer(0).dir })
  onTestFinished(() => node[CLOSE]())
  expect(node.admin.status().attached).toBe(true)
  const auth = authOn(node)
  const status = async (name: string) =>
    (await auth.api.signUpEmail({ body: person(name), asResponse: true })).status
  for (const name of names) expect(answered.has(name) ? [422] : [200, 422]).toContain(await status(name))
  const all = names.length
  await expect
    .poll(() => census(node), { timeout: 60_000 })
    .toEqual({ user: all, account: all, session: all })
  for (const name of names) await auth.api.signInEmail({ body: person(name) })

  expect((await Promise.all(['bob', 'bob', 'bob'].map(status))).sort()).toEqual([200, 422, 422])
  const { id } = await signUp(auth, 'ada')
  expect(await node.actor(Greeter, 'in a worker').greet(id)).toBe('Hello, ada')
  const { internalAdapter } = await auth.$context
  await Promise.all([internalAdapter.deleteUser(id), internalAdapter.deleteUser(id)])
  expect(await internalAdapter.listSessions(id)).toEqual([])
}, 600_000)
