import { expect, test, vi } from 'vitest'
import { CallExpiredError } from '../../node/api/errors.ts'
import { Clients } from './clients.ts'
import type { DrivePlan } from './workload.ts'

test('after a call has expired, the next one goes to the same actor', async () => {
  const names: string[] = []
  const call = async (_type: string, name: string): Promise<number> => {
    if (names.push(name) % 5 === 0) throw new CallExpiredError('fenced', { executed: 'unknown' })
    return 1
  }
  const plan: DrivePlan = {
    workloads: new URL('./workloads/index.ts', import.meta.url).href,
    names: ['counter'],
    clients: 1,
    prefix: 'a',
    seed: 1,
    paceMs: 1,
    timeoutMs: 1000,
  }
  const clients = await Clients.start({ call }, plan, async () => {})
  await vi.waitUntil(() => names.length > 20, 10_000)
  await clients.stop()
  for (const n of [5, 10, 15, 20]) expect(names[n]).toBe(names[n - 1])
})
