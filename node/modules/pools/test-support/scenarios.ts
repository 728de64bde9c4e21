// Workers, helpers and scenarios that the tests of pools share.

import { expect } from 'vitest'
import type { TestMesh } from '../../../../testnet/in-process/index.ts'
import { Actor, type PoolJob, type PoolProgress, type PoolResult, PoolWorker, pool } from '../../../index.ts'

/** The inputs for which `Doubler` throws at present. */
export const broken = new Set<number>()

export class Doubler extends PoolWorker {
  work(n: number): number {
    if (broken.has(n)) throw Object.assign(new RangeError(`no ${n}`), { code: 'BROKEN' })
    return 2 * n
  }
}

export class Tally extends Actor {
  static readonly options = { methods: { seen: { read: true } } }
  override state = { seen: [] as number[] }
  add(n: number): void {
    this.state.seen.push(n)
  }
  seen(): number[] {
    return this.state.seen.toSorted((a, b) => a - b)
  }
}

/** Changes its state, writes and sends for each input. */
export class Recorder extends PoolWorker {
  static readonly options = { methods: { work: { read: false }, count: { read: true } } }
  override state = { count: 0 }
  async work(n: number): Promise<number> {
    this.state.count++
    await this.context.actor(Tally, 'written').add(n)
    await this.context.actor(Tally, 'sent').send.add(n)
    if (broken.has(n)) throw new RangeError(`no ${n}`)
    return 2 * n
  }
  count(): number {
    return this.state.count
  }
}

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n)
export const doubled = (count: number): number[] => upTo(count).map((n) => 2 * n)

/** The values by index. Fails if an index comes twice. */
export async function collect<Value>(
  results: AsyncIterable<PoolResult<Value>>,
  values: Value[] = [],
): Promise<Value[]> {
  for await (const { index, value } of results) {
    if (index in values) throw new Error(`input ${index} has two results`)
    values[index] = value
  }
  return values
}

export async function until(
  job: Pick<PoolJob, 'watch'>,
  condition: (progress: PoolProgress) => boolean,
): Promise<PoolProgress> {
  for await (const progress of job.watch()) if (condition(progress)) return progress
  throw new Error('the job has ended first')
}
export const ended = (job: Pick<PoolJob, 'watch'>): Promise<PoolProgress> =>
  until(job, ({ status }) => status !== 'running')

export async function mapsOnce(mesh: TestMesh): Promise<void> {
  expect(await collect(pool(mesh.node, Doubler, 2).map(upTo(40)))).toEqual(doubled(40))
}

export async function recordsOnce(mesh: TestMesh): Promise<void> {
  const job = await pool(mesh.node, Recorder, 2).submit('a', upTo(2))
  expect(await collect(job.results())).toEqual(doubled(2))
  await mesh.advance('1 s')
  const counts = await Promise.all(upTo(2).map((n) => mesh.actor(Recorder, `pool-${n}`).count()))
  expect(counts[0]! + counts[1]!).toBe(2)
  expect(await mesh.actor(Tally, 'written').seen()).toEqual([0, 1])
  expect(await mesh.actor(Tally, 'sent').seen()).toEqual([0, 1])
}
