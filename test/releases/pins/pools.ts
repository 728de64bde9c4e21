// What the job of a pool stores, and what it exchanges with its workers. A job outlasts deployments, so the next release has to
// go on with both.

import { PoolWorker } from '../../../node/index.ts'
import { POOL_JOBS_TYPE } from '../../../node/kernel/type/reserved.ts'
import { type Batch, type JobState, seedIdOf } from '../../../node/modules/pools/index.ts'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import type { Formats } from './format.ts'

class Reading extends PoolWorker {
  work(input: number | 'throw' | 'hang'): unknown {
    if (input === 'throw') throw Object.assign(new RangeError('message'), { code: 'CODE', stack: 'stack' })
    if (input !== 'hang') return 2 * input
    const { signal } = this.context
    return new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
}

class Writing extends Reading {
  static readonly options = { methods: { work: { read: false } } }
}

/** The state when the worker hangs in the last input, and the first failure waits for its retry. Maps become lists of entries. */
async function stateOfJob(inputs: readonly unknown[]): Promise<object> {
  await using mesh = await createTestMesh({ actors: { Writing }, peers: 1, patienceMs: 1, log: () => {} })
  const { pools, actors } = mesh.node.admin
  await pools.submit('Writing', 'name', inputs, { workers: 1 })
  await mesh.advance('1 s')
  await pools.retry('name', { indexes: [inputs.indexOf('throw')] })
  const state = (await actors.state(POOL_JOBS_TYPE, 'name')).state as JobState
  await pools.cancel('name')
  const plan = { ...state.plan, meshId: typeof state.plan.meshId }
  const fields = Object.entries({ ...state, plan, id: typeof state.id, startedAt: typeof state.startedAt })
  return Object.fromEntries(fields.map(([name, value]) => [name, value instanceof Map ? [...value] : value]))
}

async function answersOfWorker(batch: Batch): Promise<unknown> {
  await using mesh = await createTestMesh({ actors: { Reading }, peers: 1 })
  const worker = mesh.actor(Reading, 'pool-0')
  return [await worker.joinPool(), await worker.workOnBatch(batch)]
}

export const POOLS: Formats = {
  'state of a pool job': { write: stateOfJob },
  'answers of a pool worker': { write: answersOfWorker },
  'seed of a pool input': { write: ([jobId, index]: [string, number]) => seedIdOf(jobId, index) },
}
