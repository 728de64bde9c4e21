// The class that the workers of a pool extend. Its own methods run in the worker's process if the class has `isolation`.
//
// - [batch-only-reads] A batch is one read, so the kernel refuses whatever would count twice if the batch ran again: a change of
//   the state, a send, a write to another actor. A `work` that writes is never called in a batch (lane.ts).
// - [input-has-own-seed] Each input of a batch gets its own `idempotencyKey` and random IDs. With those of the batch's call, an
//   outside service would take all inputs for repeats of the first.

import type { Seed } from '../../../checkpoint/records/seed.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { hasCode } from '../../api/errors.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import { optionsOf } from '../../kernel/type/class-options.ts'
import { COMPUTES } from '../../kernel/type/reserved.ts'
import { argumentsFor } from '../../kernel/type/stored-work.ts'
import { BATCH_MS, CHUNK_BYTES } from './limits.ts'
import {
  decodeInput,
  encodeValue,
  readerOf,
  refsThrough,
  type StoredError,
  seedIdOf,
  storedError,
} from './values.ts'

/** A batch ends with this many errors, so that a job does not go far beyond its limit of failures. */
const ERRORS_PER_BATCH = 50

export interface Batch {
  /** Has the job's ID, and its start as the time. */
  readonly seed: Seed
  /** The version of the class for which the inputs are meant. */
  readonly version: number
  readonly indexes: readonly number[]
  readonly inputs: readonly Uint8Array[]
}

export interface BatchOutcome {
  /** The version of the class for which the results are meant. */
  readonly version: number
  /** An encoded result or an error for each of the first inputs. The worker has not begun the others. */
  readonly outcomes: readonly (Uint8Array | StoredError)[]
  readonly ms: number
}

/** How a worker has to be called. */
export interface WorkerKind {
  /** `work` is no plain read, so each input needs a call of its own. */
  readonly writes: boolean
  readonly isIsolated: boolean
}

/**
 * The class of a pool's workers. It is an actor like any other, with a method `work` that takes one input:
 *
 *     class Embedder extends PoolWorker {
 *       static readonly options = { isolation: { worker: import.meta.url } }
 *       #model = loadModel()
 *       async work(text: string) { return (await this.#model).embed(text) }
 *     }
 *
 * `work` is a read, so that inputs can travel in batches, and it may run again after a crash. To let it change the state, send or
 * write to other actors, give the class the option `methods: { work: { read: false } }`. Those changes then count once.
 */
// biome-ignore lint/complexity/noBannedTypes: a worker without state has nothing in it
export abstract class PoolWorker<State extends object = {}> extends Actor<State> {
  /** Does one input, and returns its result. Both are plain data. A throw fails only this input. */
  abstract work(input: never): unknown

  /** @internal Creates the actor, which a read would not. So the worker takes its `resources`, and runs `onActivate`. */
  joinPool(): WorkerKind {
    return this.#kind
  }

  /** @internal Undefined if `work` writes since a deployment. Throws UNFIT_WORK if the class cannot convert an input. */
  async workOnBatch({ seed, version, indexes, inputs }: Batch): Promise<BatchOutcome | undefined> {
    if (this.#kind.writes) return undefined // [batch-only-reads]
    const scope = must(currentScope(), 'the scope of a call')
    const draft = must(scope.draft, 'the state of a call')
    const actor = this.context.key as ActorKey
    const reader = readerOf(this.context.type, this.constructor as ActorClass)
    const makeRef = refsThrough(this.context)
    const outcomes: (Uint8Array | StoredError)[] = []
    const startedAt = Date.now()
    let bytes = 0
    let errors = 0
    for (const [at, args] of inputs.entries()) {
      scope.signal.throwIfAborted()
      const seedOfInput = (): Seed => ({ ...seed, id: seedIdOf(seed.id, indexes[at]!) })
      scope.beginPart({ actor, method: 'work', args }, seedOfInput) // [input-has-own-seed]
      const input = decodeInput(argumentsFor(reader, { method: 'work', args, version }, makeRef), makeRef)
      try {
        const value = await this.work(input as never)
        // Encode at once, because the next input may fill the same buffer.
        const result = encodeValue(() => draft.encodeResult(value), itsResult)
        outcomes.push(result)
        bytes += result.length
      } catch (error) {
        // Neither an abort nor the outage of another actor is the input's fault, so the job has to give it out again.
        if (scope.signal.aborted || isOutage(error)) throw error
        outcomes.push(storedError(toFrame(error)))
        errors++
      }
      if (bytes >= CHUNK_BYTES || errors >= ERRORS_PER_BATCH || Date.now() - startedAt >= 2 * BATCH_MS) break
    }
    return { version: reader.workVersion, outcomes, ms: Math.max(0, Date.now() - startedAt) }
  }

  get #kind(): WorkerKind {
    const { methods, isolation } = optionsOf(this.context.type, this.constructor as ActorClass)
    const { read, transaction } = methods?.work ?? {}
    return { writes: read !== true || transaction === true, isIsolated: isolation !== undefined }
  }
}

// `volatile` keeps a batch with the object that has loaded the model, also while a write of the app computes there.
const options: ActorOptions = {
  methods: { work: { read: true }, workOnBatch: { read: true, volatile: true } },
}
// Not declared in the class, or the compiler would want `override` before the `options` of each worker.
Object.assign(PoolWorker, { options, [COMPUTES]: true })

export const itsResult = (): string => 'its result'

const isOutage = (error: unknown): boolean =>
  hasCode(error, 'ACTOR_UNAVAILABLE') || hasCode(error, 'MESH_UNAVAILABLE')
