// Attacks of a worker's code on its peer.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { ActorError, hasCode } from '../../api/errors.ts'
import type { MeshNode } from '../../api/node.ts'
import { ODD } from '../../kernel/test-support/odd.ts'
import { statusOfRef } from '../../kernel/test-support/refs.ts'
import { createNode } from '../../on-demand.ts'
import { Fragile, Hostile, HostileHere } from './test-support/hostile.ts'

let node: MeshNode
let dataDir: string
beforeAll(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'hostile-'))
  node = await createNode({ dataDir, actors: { Fragile, Hostile, HostileHere } })
})
afterAll(async () => {
  await node[CLOSE]()
  await rm(dataDir, { recursive: true, force: true })
})

const failure = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    (value) => `resolved with ${JSON.stringify(value)}`,
    (error: unknown) => error,
  )

test.each([[null], [undefined], ['ready'], [{ t: 'ask' }], [{ t: 'done', run: 1 }], [1]])(
  '%s on the port of the worker is nothing',
  async (message) => {
    const actor = node.actor(Hostile, 'poster')
    expect(await actor.post(message)).toBe('posted')
    expect(await actor.post('again')).toBe('posted')
  },
)

test.each([
  [null, 'null'],
  [undefined, 'undefined'],
  ['a text', 'a text'],
  [{ toString: 1 }, 'something unreadable'],
])(
  '%s, thrown in a worker where nobody catches it, is reported, and the method continues',
  async (value, text) => {
    const actor = node.actor(Hostile, text)
    const errors: unknown[] = []
    const end = node.on('actor:error', ({ error }) => errors.push(String(error)))
    expect([await actor.throwOutside(value), await actor.throwOutside(value)]).toEqual([1, 2])
    end()
    expect(errors).toEqual(Array(4).fill(expect.stringContaining(text)))
  },
)

test('an actor with a state does not end because a worker cannot load its module', async () => {
  const actor = node.actor(Fragile, 'x')
  expect(await actor.post('here')).toBe('posted')
  vi.stubEnv('HOSTILE_MODULE', 'broken')
  await failure(actor.with({ maxRetries: 0 }).exit())
  await expect
    .poll(() => statusOfRef(actor)?.cause, { timeout: 20_000 })
    .toMatch(/hostile\.ts can't be loaded in a worker: RangeError: not today/)
  await sleep(1000) // its start is retried meanwhile
  expect(statusOfRef(actor)?.status).toBe('waiting')
  const fresh = node.actor(Fragile, 'fresh').with({ timeoutMs: 10_000 })
  await expect
    .poll(async () => String(await failure(fresh.post('never'))), { timeout: 30_000 })
    .toContain("can't be loaded in a worker")
  vi.unstubAllEnvs()
  expect(await actor.post('again')).toBe('posted')
})

test.each([Hostile, HostileHere])(
  'an error that can not be read ends its call, in a worker too',
  async (type) => {
    const actor = node.actor(type, 'odd')
    for (const what of Object.keys(ODD)) {
      const wrong = failure(actor.with({ timeoutMs: 10_000 }).fail(what))
      expect(await actor.hear()).toBeLessThan(100)
      expect(await wrong).toBeInstanceOf(ActorError)
    }
  },
)

test.each([Hostile, HostileHere])('workers that wait for each other: one call is refused', async (type) => {
  const [one, two] = [node.actor(type, 'one'), node.actor(type, 'two')]
  await Promise.all([one.hear(), two.hear()])
  const both = await Promise.all([failure(one.greet(type.name, 'two')), failure(two.greet(type.name, 'one'))])
  const refused = both.filter((outcome) => hasCode(outcome, 'REENTRANT_CALL'))
  expect(refused).toHaveLength(1)
  expect((await one.hear()) + (await two.hear())).toBe(6)
})

test.each([Hostile, HostileHere])("the mesh's own actors are out of reach", async (type) => {
  const error = await failure(node.actor(type, 'reacher').reach('mesh:kv'))
  expect(error).toMatchObject({ code: 'BAD_INPUT' })
})
