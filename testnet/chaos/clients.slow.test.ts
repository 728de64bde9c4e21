import { expect, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { MeshError } from '../../node/api/errors.ts'
import { createTestMesh } from '../in-process/index.ts'
import { Clients } from './clients.ts'
import { History } from './history.ts'
import type { DrivePlan } from './workload.ts'

const plan: DrivePlan = {
  workloads: new URL('./workloads/index.ts', import.meta.url).href,
  names: ['counter'],
  clients: 1,
  prefix: 'a',
  seed: 1,
  paceMs: 1,
  timeoutMs: 1000,
}

test('after a call has expired, the next one goes to the same actor', async () => {
  const names: string[] = []
  const call = async (_type: string, name: string): Promise<number> => {
    if (names.push(name) % 5 === 0) throw new MeshError('CALL_EXPIRED', 'fenced', { executed: 'unknown' })
    return 1
  }
  const clients = await Clients.start({ call, transaction: vi.fn() }, plan, async () => {})
  await vi.waitUntil(() => names.length > 20, 10_000)
  await clients.stop()
  for (const n of [5, 10, 15, 20]) expect(names[n]).toBe(names[n - 1])
})

test('a method that fails because its own call did is counted with that cause', async () => {
  class Asker extends Actor {
    async ask(): Promise<void> {
      await this.context.actor(Asker, 'slow').with({ timeoutMs: 50 }).linger()
    }
    linger(): Promise<void> {
      return new Promise((resolve) => this.context.signal.addEventListener('abort', () => resolve()))
    }
  }
  await using mesh = await createTestMesh({ actors: { Asker } })
  const error: unknown = await mesh
    .actor(Asker, 'a')
    .ask()
    .catch((thrown: unknown) => thrown)
  const history = new History()
  const clients = await Clients.start(
    { call: () => Promise.reject(error), transaction: vi.fn() },
    plan,
    async (event) => history.take(0, event),
  )
  await vi.waitUntil(() => history.failed > 0, 10_000)
  await clients.stop()
  expect([...history.codes.keys()]).toEqual(['ACTOR_ERROR from CALL_TIMEOUT'])
})
