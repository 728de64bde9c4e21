// The app's side of a pool. It reaches the mesh only through the node's references, so it works on every kind of node.

import { randomUUID } from 'node:crypto'
import { REFERENT, type Reference } from '../../../checkpoint/records/reference.ts'
import type { ActorClass } from '../../api/actor.ts'
import { hasCode, MeshError } from '../../api/errors.ts'
import type { MeshNode } from '../../api/node.ts'
import type { Pool, PoolFailure, PoolJob, PoolProgress, PoolResult } from '../../api/pools.ts'
import { runningCall } from '../../api/running-call.ts'
import { versionsOf } from '../../kernel/type/releases.ts'
import type { WorkReader } from '../../kernel/type/stored-work.ts'
import { Feeder } from './feeder.ts'
import { areInputs, type HeldInputs, hold, type Inputs } from './held-inputs.ts'
import { type JobView, type ResultPosition, wasCancelled } from './job.ts'
import { checkWorkers, encodeAll, isGone, JobClient, shown } from './job-client.ts'
import { FIRST_INPUT, workerName } from './job-state.ts'
import { type Amount, reaches, UNREAD_OF_MAP } from './limits.ts'
import { readerOf } from './values.ts'
import { PoolWorker } from './worker.ts'

type PoolNode = Pick<MeshNode, 'actor' | 'admin'>

/** Nobody else reads the job of a `map`, so it releases its results seldom, which saves records. */
const RELEASE_OF_MAP: Amount = { count: UNREAD_OF_MAP.count / 4, bytes: UNREAD_OF_MAP.bytes / 4 }
const RELEASE_EACH_PAGE: Amount = { count: 1, bytes: 1 }

/**
 * A pool of `workers` actors of a class, which do many independent inputs (docs/guide/pools.md):
 *
 *     for await (const { index, value } of pool(node, Embedder, 3).map(texts)) vectors[index] = value
 *
 * The workers are named `pool-0`, `pool-1` and so on, and all jobs of the class share them. Each input's result counts once, through
 * any crash or deployment. Throws BAD_INPUT, and BAD_STATE_CHANGE in a method of an actor. Its methods reject with UNKNOWN_TYPE if no
 * peer has the class.
 */
// biome-ignore lint/suspicious/noExplicitAny: any state, as a bound for inference
export function pool<Worker extends PoolWorker<any>>(
  node: PoolNode,
  type: ActorClass<Worker>,
  workers: number,
): Pool<Parameters<Worker['work']>[0], Awaited<ReturnType<Worker['work']>>> {
  refuseInMethod()
  if (typeof node?.actor !== 'function' || node.admin === undefined)
    throw new MeshError(
      'BAD_INPUT',
      'a pool needs a node first: pool(node, Embedder, 3), or mesh.node in a test',
    )
  if (typeof type !== 'function' || !(type.prototype instanceof PoolWorker))
    throw new MeshError(
      'BAD_INPUT',
      `a pool can't have workers of ${shown(type)}: give a class that extends PoolWorker, and has a method work(input)`,
    )
  checkWorkers(workers)
  return new WorkerPool(node, type, workers) as never
}

/** A rerun of the method would get the results in another order, and the first run would have taken some of them away. */
function refuseInMethod(): void {
  if (runningCall() === undefined) return
  throw new MeshError(
    'BAD_STATE_CHANGE',
    "a method of an actor can't use a pool, because it would not get the same results when it runs again. Use the pool in your app. A method can start a job, which is safe to repeat: await currentCall().outside(() => pool(node, Worker, 3).submit(name, inputs))",
  )
}

class WorkerPool implements Pool<unknown, unknown> {
  readonly #node: PoolNode
  readonly #reader: WorkReader
  readonly #workers: number

  constructor(node: PoolNode, type: ActorClass, workers: number) {
    const first = node.actor(type, workerName(0)) as unknown as Reference
    this.#node = node
    this.#reader = readerOf(first[REFERENT].type, type)
    this.#workers = workers
  }

  map(inputs: Inputs): AsyncGenerator<PoolResult, void> {
    const held = hold(inputs)
    const results = this.#resultsOf(held)
    // A generator that ends before its first `next` runs no `finally` [inputs-are-released].
    const { return: leave, throw: fail } = results
    results.return = (value) => leave.call(results, value).finally(held.release)
    results.throw = (error) => fail.call(results, error).finally(held.release)
    return results
  }

  async *#resultsOf({ items: inputs, release }: HeldInputs): AsyncGenerator<PoolResult, void> {
    using ending = new DisposableStack()
    ending.defer(release)
    checkInputs(inputs)
    const job = new JobClient(this.#node, `map-${randomUUID()}`, this.#reader)
    const opened = await this.#open(job, true)
    const left = new AbortController()
    const stopAnswering = job.ref.watch.view().subscribe(({ value }) => {
      if (value?.missedChecks) job.ref.renew().catch(() => {}) // The next check asks again [map-ends-with-caller].
    })
    try {
      const feeding = new Feeder(job.ref, opened, inputs, left.signal).done
      const { status, failed } = yield* readResults(job, opened.id, feeding, RELEASE_OF_MAP)
      if (status === 'cancelled') throw wasCancelled(job.name)
      if (failed > 0)
        throw await failuresOf(job, failed === 1 ? 'an input has failed' : `${failed} inputs have failed`)
    } finally {
      left.abort()
      stopAnswering()
      await job.remove().catch(() => {}) // The job then deletes itself, and the loop's own error matters more.
    }
  }

  async submit(name: string, inputs: Inputs): Promise<PoolJob> {
    const { items, release } = hold(inputs)
    const submitting = this.#submit(name, items)
    submitting.then((job) => job.submitted).then(release, release)
    return submitting
  }

  async #submit(name: string, inputs: Inputs): Promise<PoolJob> {
    checkInputs(inputs)
    const job = new JobClient(this.#node, name, this.#reader)
    const encoded = Array.isArray(inputs) ? encodeAll(inputs, 0) : undefined
    const opened = await this.#open(job, false)
    if (
      encoded !== undefined &&
      (await job.add(opened.id, FIRST_INPUT, encoded, true)).count === encoded.length
    )
      return this.#handle(job, Promise.resolve())
    const feeder = new Feeder(job.ref, opened, inputs)
    await Promise.race([feeder.verified, feeder.done]).catch(job.explain)
    const submitted = feeder.done.catch((error: unknown) => {
      if (!isGone(error) && !hasCode(error, 'CALL_CANCELLED')) throw error
    })
    return this.#handle(job, submitted)
  }

  job(name: string): PoolJob {
    return this.#handle(new JobClient(this.#node, name, this.#reader), Promise.resolve())
  }

  async #open(job: JobClient, isMap: boolean): Promise<JobView> {
    refuseInMethod()
    const { name, type, workVersion, version } = this.#reader
    const meshId = await this.#node.admin.pools.check(name)
    return job.ref.open({
      type: name,
      versions: versionsOf(type, workVersion, version),
      workers: this.#workers,
      isMap,
      meshId,
    })
  }

  #handle(job: JobClient, submitted: Promise<void>): PoolJob {
    const { name: type } = this.#reader
    const { pools } = this.#node.admin
    submitted.catch(() => {}) // `results` and `watch` throw the error too, and the progress shows that inputs are missing.
    const checked = async <Result>(request: () => Promise<Result>): Promise<Result> => {
      refuseInMethod()
      await pools.check()
      return request()
    }
    /** The types of the results and inputs are those of this pool's class. */
    const ownView = async (): Promise<JobView> => {
      const view = await checked(() => job.ref.view().catch(job.explain))
      if (view.progress.type === type) return view
      throw new MeshError(
        'BAD_INPUT',
        `the job ${JSON.stringify(job.name)} has workers of ${view.progress.type}, and not of ${type}. Get it from a pool of that class`,
      )
    }
    return {
      name: job.name,
      submitted,
      progress: () => checked(() => job.progress()),
      async *watch() {
        let last = ''
        for await (const { progress } of viewsOf(job, (await ownView()).id, submitted)) {
          const text = JSON.stringify(progress)
          if (text !== last) yield progress
          if (progress.status !== 'running') return
          last = text
        }
      },
      async *results() {
        const { id } = await ownView()
        yield* readResults(job, id, submitted, RELEASE_EACH_PAGE)
      },
      page: (after) => ownView().then(() => job.page(after)),
      release: (cursor) => checked(() => job.release(cursor)),
      failures: (query) => ownView().then(() => job.failures(query)),
      retry: (options) => checked(() => job.retry(options)),
      skip: (options) => checked(() => job.skip(options)),
      cancel: () => checked(() => job.cancel()),
      remove: () => checked(() => job.remove()),
    }
  }
}

/** Throws BAD_INPUT. */
function checkInputs(inputs: unknown): void {
  if (areInputs(inputs)) return
  throw new MeshError(
    'BAD_INPUT',
    `inputs is ${shown(inputs)}: give an array, or another iterable such as a generator`,
  )
}

/** Follows the job with this `id`. Throws the error of `feeding`, because the job would wait for the missing inputs for ever. */
async function* viewsOf(job: JobClient, id: string, feeding: Promise<void>): AsyncGenerator<JobView, never> {
  const watch = job.ref.watch.view()
  let failure: { readonly error: unknown } | undefined
  feeding.catch((error: unknown) => {
    failure = { error }
    watch.close()
  })
  try {
    // Other loops of this process may share the watch, whose value can then be from before the caller's last request.
    await watch.fresh()
    for await (const view of watch) {
      if (view.id !== id) break
      yield view
    }
  } catch (error) {
    job.explain(failure ? failure.error : error)
  } finally {
    watch.close()
  }
  return job.explain(failure ? failure.error : wasCancelled(job.name))
}

/**
 * Yields the unread results until the job ends, and returns its last progress. A result counts as handled once the loop asks for the
 * next one, and the job hears of that after each `release`. Throws if the job cannot go on by itself, or the loop would hang.
 */
async function* readResults(
  job: JobClient,
  id: string,
  feeding: Promise<void>,
  release: Amount,
): AsyncGenerator<PoolResult, PoolProgress> {
  let position: ResultPosition | undefined
  let handled = { count: 0, bytes: 0 }
  const releaseHandled = async (): Promise<void> => {
    if (position === undefined || handled.count === 0) return
    handled = { count: 0, bytes: 0 }
    await job.ref.release(position).catch(job.explain)
  }
  const views = viewsOf(job, id, feeding)
  try {
    for (;;) {
      const { value: view } = await views.next()
      const { type, done, failed, unread, status, waitsFor, why = '' } = view.progress
      position ??= { id, count: done - unread }
      while (position.count < done) {
        const page = await job.read(position)
        for (const result of page.results) {
          yield result
          position = { id, count: position.count + 1 }
          handled.count++
        }
        handled.bytes += page.bytes
        if (reaches(handled, release)) await releaseHandled()
      }
      if (status !== 'running') return view.progress
      if (waitsFor === 'failures')
        throw await failuresOf(job, `${failed} inputs have failed, so the job begins no others`)
      if (waitsFor === 'workers' && view.isStuck)
        throw new MeshError('ACTOR_UNAVAILABLE', `no worker of ${type} can run: ${why}`, {
          why,
          since: 0,
          executed: 'unknown',
        })
      if (waitsFor === 'reader') await releaseHandled()
    }
  } finally {
    await views.return(undefined as never)
    await releaseHandled().catch(() => {}) // The next reader gets these results again, as after a crash.
  }
}

async function failuresOf(job: JobClient, summary: string): Promise<AggregateError> {
  const errors = (await job.failures()).map(errorOf)
  return new AggregateError(errors, [summary, ...errors.slice(0, 1).map(({ message }) => message)].join('. '))
}

function errorOf({ error, ...about }: PoolFailure): Error {
  const { name, message, stack, ...code } = error
  const cause = Object.assign(new Error(), { name, stack })
  return Object.assign(new Error(message, { cause }), { name, ...code, ...about })
}
