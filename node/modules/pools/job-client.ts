// The calls of an app or an operator to one job. It checks their arguments, and decodes what the job has stored.

import { inspect } from 'node:util'
import { decode, decodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorContext, RefOf } from '../../api/actor.ts'
import { hasCode, MeshError } from '../../api/errors.ts'
import { checkOptions, FLAG, type OptionRule } from '../../api/option-names.ts'
import type {
  PoolFailure,
  PoolFailureQuery,
  PoolPage,
  PoolProgress,
  PoolResult,
  PoolRetried,
  PoolRetryOptions,
} from '../../api/pools.ts'
import { checkLength, MAX_NAME } from '../../api/unfit-values.ts'
import { argumentsFor, needsConversion, UnfitWork, type WorkReader } from '../../kernel/type/stored-work.ts'
import { JobActor, type ResultPosition } from './job.ts'
import {
  type InputPosition,
  type JobPlan,
  type ResultChunk,
  type StoredFailure,
  workerName,
} from './job-state.ts'
import { inChunks, MAX_INPUT_BYTES, MAX_WORKERS } from './limits.ts'
import { decodeInput, encodeInput, refsThrough, resultFor } from './values.ts'

const DEFAULT_FAILURES = 100
/** The most characters of an input that the message of its failure shows. */
const INPUT_LENGTH = 80

const isIndex = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0
const INDEX: OptionRule = [isIndex, 'the index of an input']
const INDEXES: OptionRule = [
  (value) => Array.isArray(value) && value.every(isIndex),
  'a list of indexes of inputs',
]
const LIMIT: OptionRule = [(value) => isIndex(value) && value !== 0, 'a whole number above 0']

export interface ReadPage {
  readonly from: ResultPosition
  readonly results: readonly PoolResult[]
  readonly bytes: number
}

export class JobClient {
  readonly name: string
  readonly ref: RefOf<typeof JobActor>
  readonly #makeRef: MakeRef
  /** The class for which results and failed inputs are converted. An operator has none, and gets them as they are. */
  readonly #reader: WorkReader | undefined

  /** Throws BAD_INPUT or TOO_LARGE. */
  constructor(node: Pick<ActorContext, 'actor'>, name: string, reader?: WorkReader) {
    checkLength('the name of a job', name, MAX_NAME)
    if (typeof name !== 'string' || name === '' || !name.isWellFormed())
      throw new MeshError(
        'BAD_INPUT',
        `the name of a job must be a string of 1 to ${MAX_NAME} whole characters, not ${shown(name)}`,
      )
    this.name = name
    this.ref = node.actor(JobActor, name)
    this.#makeRef = refsThrough(node)
    this.#reader = reader
  }

  /** Replaces an error that is about the job's actor, of which the app knows nothing. */
  readonly explain = (error: unknown): never => {
    if (!isGone(error)) throw error
    throw new MeshError(
      'NOT_FOUND',
      `there is no job ${JSON.stringify(this.name)}, or it was removed. Submit it first`,
    )
  }

  /** Adds encoded inputs. Resolves with the position behind them, or with `after` if the job has no room for all of them. */
  async add(
    id: string,
    after: InputPosition,
    inputs: readonly Uint8Array[],
    isLast: boolean,
  ): Promise<InputPosition> {
    const chunks = inChunks(inputs, ({ length }) => length)
    let position = after
    for (const chunk of chunks) {
      const added = await this.ref
        .add(id, position, chunk, isLast && chunk === chunks.at(-1))
        .catch(this.explain)
      if (added.position.count < position.count + chunk.length) return after
      position = added.position
    }
    return position
  }

  async progress(): Promise<PoolProgress> {
    return (await this.ref.view().catch(this.explain)).progress
  }

  /** Rejects with UNFIT_WORK if the reader's class cannot convert a result. */
  async read(after: ResultPosition | undefined): Promise<ReadPage> {
    const { from, first, chunks } = await this.ref.page(after).catch(this.explain)
    const results = chunks.flatMap((chunk) => {
      const { version, indexes, values } = decode(chunk) as ResultChunk
      return values.map((value, at) => ({ index: indexes[at]!, value: this.#decodeResult(value, version) }))
    })
    const bytes = chunks.reduce((sum, { length }) => sum + length, 0)
    return { from, results: results.slice(from.count - first), bytes }
  }

  #decodeResult(value: Uint8Array, version: number): unknown {
    const reader = this.#converterFor('results', version)
    return decodeUser(reader ? resultFor(reader, value, version, this.#makeRef) : value, this.#makeRef)
  }

  /** The app may submit a failed input again, so that has to be in the version of the app's class too. */
  #decodeInput(input: Uint8Array, version: number): unknown {
    const reader = this.#converterFor('inputs', version)
    const args = reader
      ? argumentsFor(reader, { method: 'work', args: input, version }, this.#makeRef)
      : input
    return decodeInput(args, this.#makeRef)
  }

  /** Undefined if values of `version` need no conversion. Throws UNFIT_WORK if the reader's class is too old for them. */
  #converterFor(what: 'inputs' | 'results', version: number): WorkReader | undefined {
    const reader = this.#reader
    if (reader === undefined || !needsConversion(reader, version)) return undefined
    if (version < reader.version || reader.type.migrateWork?.[version] !== undefined) return reader
    throw new UnfitWork(
      `the job ${JSON.stringify(this.name)} has ${what} of version ${version} of ${reader.name}, which may mean something else in version ${reader.version}. Read them with the newer class`,
    )
  }

  async page(after: string | undefined): Promise<PoolPage> {
    const { from, results } = await this.read(after === undefined ? undefined : resultPositionIn(after))
    return { results, cursor: cursorOf(from.count + results.length, from.id) }
  }

  async release(cursor: string): Promise<void> {
    await this.ref.release(resultPositionIn(cursor)).catch(this.explain)
  }

  /** Rejects with UNFIT_WORK if the reader's class cannot convert an input. */
  async failures(query: PoolFailureQuery = {}): Promise<readonly PoolFailure[]> {
    checkOptions(query, { after: INDEX, limit: LIMIT }, 'options')
    const { after = -1, limit = DEFAULT_FAILURES } = query
    const { plan, failures } = await this.ref.failures(after, limit).catch(this.explain)
    return failures.map(([index, failure]) => this.#failureOf(plan, index, failure))
  }

  #failureOf({ type, versions }: JobPlan, index: number, stored: StoredFailure): PoolFailure {
    const input = this.#decodeInput(stored.input, versions[0])
    const worker = `${type}/${workerName(stored.worker)}`
    const { name, code, stack } = stored.error
    const message = `${worker} failed on input ${index} (${shown(input)}): ${stored.error.message}`
    const error = { name, message, ...(code !== undefined && { code }), stack }
    return { index, input, worker, error, ...(stored.repeats && { repeats: stored.repeats }) }
  }

  async retry(options: PoolRetryOptions = {}): Promise<PoolRetried> {
    checkOptions(options, { indexes: INDEXES, force: FLAG }, 'options')
    return await this.ref.retry(options.indexes, options.force === true).catch(this.explain)
  }

  async skip(options: Pick<PoolRetryOptions, 'indexes'> = {}): Promise<void> {
    checkOptions(options, { indexes: INDEXES }, 'options')
    await this.ref.skip(options.indexes).catch(this.explain)
  }

  async cancel(): Promise<void> {
    await this.ref.cancel().catch(this.explain)
  }

  async remove(): Promise<void> {
    await this.ref.remove().catch((error: unknown) => isGone(error) || Promise.reject(error))
  }
}

export const isGone = (error: unknown): boolean => hasCode(error, 'NOT_FOUND') || hasCode(error, 'ACTOR_DIED')

export function shown(value: unknown): string {
  const text = inspect(value, {
    depth: 1,
    maxStringLength: INPUT_LENGTH,
    maxArrayLength: 10,
    breakLength: Infinity,
  })
  return text.length > INPUT_LENGTH ? `${text.slice(0, INPUT_LENGTH).toWellFormed()}…` : text
}

/** A cursor is a count, and a text that ties it to one job or one sequence of inputs. */
export const cursorOf = (count: number, tie: string): string => `${count}.${tie}`

/** Throws BAD_INPUT. */
export function partsOf(cursor: string): { readonly count: number; readonly tie: string } {
  const [, count, tie] = (typeof cursor === 'string' && /^(\d{1,15})\.([\w-]*)$/.exec(cursor)) || []
  if (tie !== undefined) return { count: Number(count), tie }
  throw new MeshError('BAD_INPUT', `${shown(cursor)} is no cursor. Give the "cursor" of an earlier answer`)
}

function resultPositionIn(cursor: string): ResultPosition {
  const { count, tie } = partsOf(cursor)
  return { id: tie, count }
}

/** Throws BAD_INPUT. */
export function checkWorkers(workers: number): void {
  if (Number.isInteger(workers) && workers >= 1 && workers <= MAX_WORKERS) return
  throw new MeshError(
    'BAD_INPUT',
    `a pool can't have ${shown(workers)} workers: give a whole number from 1 to ${MAX_WORKERS}`,
  )
}

/** Encodes all inputs before any is stored. `first` is the index of the first. Throws TOO_LARGE or UNSERIALISABLE_STATE. */
export function encodeAll(inputs: readonly unknown[], first: number): Uint8Array[] {
  let bytes = 0
  return Array.from(inputs, (input, at) => {
    const encoded = encodeInput(input, first + at)
    bytes += encoded.length
    if (bytes <= MAX_INPUT_BYTES) return encoded
    throw new MeshError(
      'TOO_LARGE',
      `these inputs take more than the ${MAX_INPUT_BYTES} bytes that a job stores at a time. Give an iterator, such as inputs.values(), which is read as fast as the job goes`,
    )
  })
}
