// Steps of many actors under one limit.

import { expect, onTestFinished, test } from 'vitest'
import type { StepLimit } from '../../node/api/workflow-types.ts'
import { Actor, type StepOptions, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

interface Start {
  readonly name: string
  readonly attempt: number
  readonly at: number
  readonly end: () => void
}

/** A job runs until the test ends it, or its signal is aborted. A `deaf` one ignores that. */
async function begin(
  count: number,
  options: StepOptions,
  how: 'slow' | 'deaf' | 'quick' | 'failing' = 'slow',
) {
  const starts: Start[] = []
  const running = new Set<Start>()
  const done: string[] = []
  const seen = { most: 0 }
  class Job extends Actor {
    static readonly options = { idleMs: 1000 }
    start(): void {
      this.workflows.start('w', this._work)
    }
    cancel(): void {
      this.workflows.cancel('w')
    }
    async _work(flow: Workflow): Promise<void> {
      const { name } = this.context
      await flow.step(
        'send',
        async ({ attempt, signal }) => {
          const { promise, resolve, reject } = Promise.withResolvers<void>()
          const start = { name, attempt, at: Date.now(), end: resolve }
          starts.push(start)
          if (how === 'failing' && attempt === 1) throw new Error('down')
          if (how === 'quick' || how === 'failing') return
          seen.most = Math.max(seen.most, running.add(start).size)
          if (how === 'slow') signal.addEventListener('abort', reject)
          await promise.finally(() => running.delete(start))
        },
        options,
      )
      await flow.step('note', () => done.push(name))
    }
  }
  const mesh = await createTestMesh({ actors: { Job }, log() {}, patienceMs: 0 })
  onTestFinished(() => mesh.close())
  const job = (name: unknown) => mesh.actor(Job, `${name}`)
  await Promise.all(Array.from({ length: count }, (_, n) => job(n).start()))
  await mesh.settle()
  const endAll = (): Promise<void> => {
    for (const { end } of running) end()
    return mesh.advance('1s')
  }
  return { mesh, job, starts, running, done, seen, endAll }
}

const shortestSpan = (starts: readonly Start[], count: number): number =>
  Math.min(...starts.slice(count).map(({ at }, n) => at - starts[n]!.at))

test('as many steps run as the limit allows, and waiting uses neither an attempt nor its time', async () => {
  const { starts, running, done, seen, endAll } = await begin(24, {
    limit: { name: 'a', concurrency: 4 },
    attempts: 1,
    timeoutMs: 5000,
  })
  for (let round = 0; round < 6; round++) {
    expect(running.size).toBe(4)
    await endAll()
  }
  expect([starts.length, done.length, seen.most]).toEqual([24, 24, 4])
})

test('[slots-never-leak]: crashes and deployments leak no place', async () => {
  const { mesh, running, done, seen, endAll } = await begin(42, { limit: { name: 'a', concurrency: 6 } })
  for (const peer of mesh.peers) {
    await mesh.crash(peer)
    await mesh.restart(peer)
    await endAll()
    expect(running.size).toBe(6)
  }
  await mesh.restart(0)
  for (let round = 0; round < 6; round++) await endAll()
  expect([new Set(done).size, seen.most]).toEqual([42, 6])
})

test('cancelled and deleted jobs give way, and those that waited never run', async () => {
  const { mesh, job, starts, running } = await begin(10, { limit: { name: 'a', concurrency: 2 } })
  const first = starts.map(({ name }) => name)
  const waiting = [...'0123456789'].filter((name) => !first.includes(name))
  for (const [n, name] of [...waiting.slice(2), ...first].entries())
    await (n % 2 === 0 ? job(name).cancel() : mesh.node.deleteActor('Job', name))
  await mesh.advance('2s')
  expect([...running].map(({ name }) => name).sort()).toEqual(waiting.slice(0, 2))
  expect(starts).toHaveLength(4)
})

test('a function that ignores its signal keeps its place, but not for ever', async () => {
  const { mesh, starts } = await begin(
    3,
    { limit: { name: 'a', concurrency: 1 }, timeoutMs: 5000, attempts: 1 },
    'deaf',
  )
  await mesh.advance('30s')
  expect(starts).toHaveLength(1)
  await mesh.advance('50s')
  expect(starts).toHaveLength(2)
})

test('[rate-counts-from-grant]: retries count for the rate, which holds through crashes', async () => {
  const { mesh, starts, done } = await begin(
    60,
    { limit: { name: 'a', perSecond: 10 }, delayMs: 10 },
    'failing',
  )
  for (const peer of mesh.peers) {
    await mesh.crash(peer)
    await mesh.restart(peer)
    await mesh.advance(500)
  }
  await mesh.advance('13s')
  expect(new Set(done).size).toBe(60)
  expect(shortestSpan(starts, 10)).toBeGreaterThanOrEqual(1000)
})

test('[slots-dealt-fairly]: hosts take turns, also under a rate of one in a minute', async () => {
  const { mesh, job, starts } = await begin(30, { limit: { name: 'a', perSecond: 1 / 60 } }, 'quick')
  await mesh.advance('250s')
  expect(starts).toHaveLength(5)
  expect(new Set(starts.map(({ name }) => mesh.hostOf(job(name)))).size).toBe(3)
})

test.each([
  5,
  { name: 'a' },
  { concurrency: 1 },
  { name: 'a', concurrency: 0 },
  { name: 'a', perSecond: -1 },
])('the limit %j is refused with an example', async (limit) => {
  const { mesh } = await begin(1, { limit: limit as StepLimit })
  expect(JSON.stringify(await mesh.peer(0).admin.deadLetters.list())).toContain("as in { name: 'mail'")
})
