// Workers that only answer reads: how long they stay, and what becomes of reads that queue in them.

import { expect, test } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import type { CallOptions } from '../node/api/call-options.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { SIM_ISOLATION, SIM_WORKER_BYTES, type SimWorkers } from './sim-worker.ts'

let at: ActorMesh
let workers: SimWorkers
/** The name of each object that was made, and the input of each read that has run. */
let loaded: string[]
let embedded: string[]

class Model extends Actor {
  static readonly actorName = 'Ledger'
  static readonly options: ActorOptions = {
    isolation: SIM_ISOLATION,
    idleMs: 0,
    methods: { embed: { read: true } },
  }
  constructor() {
    super()
    loaded.push(this.context.name)
  }
  embed(text: string): string {
    embedded.push(text)
    return text
  }
  create(): void {}
}

async function start(limits: { workers?: number; workerBytes?: number } = {}): Promise<void> {
  loaded = []
  embedded = []
  at = await meshOf(1, { types: [Model], limits })
  workers = at.threads.get(at.head)!
}

const embed = (name: string, text = '', options: CallOptions = {}): Promise<unknown> =>
  at.runtimes.get(at.head)!.call('Ledger', name, 'embed', [text], options)

/** One read of each actor, with a pause after each. */
async function visit(names: readonly string[], pauseMs: number): Promise<void> {
  for (const name of names) {
    await at.mesh.await(embed(name))
    await at.mesh.clock.run(pauseMs)
  }
}

test('[reading-worker-stays]: a worker without an actor is loaded once, and ends when the actor is created', async () => {
  await start()
  await visit(['a', 'a', 'a'], 30_000)
  expect(loaded).toEqual(['a'])
  expect(await at.exists('a')).toBe(false)
  await at.call(at.head, 'a', 'create')
  await at.mesh.clock.run(2000)
  expect(workers.size).toBe(1)
})

test('[reading-worker-stays]: when workers are short, the one that has been idle for longest yields at once', async () => {
  await start({ workers: 2 })
  await visit(['a', 'b', 'a'], 500)
  await at.mesh.await(embed('c', '', { timeoutMs: 500 }))
  await visit(['a', 'b'], 500)
  expect(loaded).toEqual(['a', 'b', 'c', 'b'])
  expect(workers.size).toBe(2)
})

test.each([
  [2.5, 2],
  [0.5, 1],
])('[workers-fit-budget]: with memory for %d workers, the latest %d of four stay', async (room, staying) => {
  await start({ workerBytes: room * SIM_WORKER_BYTES })
  await at.call(at.head, 'a', 'create')
  const names = ['a', 'b', 'c', 'd']
  await visit(names, 500)
  await at.mesh.clock.run(5000)
  expect(workers.size).toBe(4)
  await at.mesh.clock.run(10_000)
  expect(workers.size).toBe(staying)
  await visit(names.slice(-staying), 0)
  expect(loaded).toEqual(names)
})

test('[taken-back-run-never-begins]: reads that are cancelled in the queue of a busy worker do not run', async () => {
  await start()
  await visit(['a'], 0)
  workers.block(1000)
  const stop = new AbortController()
  const texts = ['first', 'dropped', 'kept', 'dropped too', 'last']
  const answers = texts.map((text) =>
    embed('a', text, text.startsWith('dropped') ? { signal: stop.signal } : {}),
  )
  const refusals = Promise.all([code(answers[1]!), code(answers[3]!)])
  await at.mesh.clock.run(500)
  stop.abort()
  expect(await at.mesh.await(refusals)).toEqual(['CALL_CANCELLED', 'CALL_CANCELLED'])
  const others = Promise.all([answers[0], answers[2], answers[4]])
  expect(await at.mesh.await(others)).toEqual(['first', 'kept', 'last'])
  await at.mesh.clock.run(10_000)
  expect(embedded).toEqual(['', 'first', 'kept', 'last'])
  expect(loaded).toEqual(['a'])
})
