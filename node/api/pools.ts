// The public types of pools and their jobs (docs/guide/pools.md).

/** The workers of one class, as `pool` gives them. */
export interface Pool<Input, Output> {
  /**
   * Gives each input to a worker, and yields the results in the order in which they come. `inputs` is read as fast as the job
   * goes, and the job goes as fast as the loop. Leaving the loop ends the job.
   *
   * An asynchronous source is asked for its first input at once, so a stream or readline loses nothing. The source is closed when
   * the loop ends, for whatever reason.
   *
   * If inputs have failed, it throws an AggregateError after the last result. Its `errors` are the first hundred, with `index`,
   * `input` and `worker`. It throws ACTOR_UNAVAILABLE if no worker can run, and CALL_CANCELLED if somebody has cancelled the job.
   */
  map(inputs: Iterable<Input> | AsyncIterable<Input>): AsyncGenerator<PoolResult<Output>, void>
  /**
   * Starts a job that outlives this process. Resolves when all inputs of an array are stored. Any other iterable is read as fast
   * as the job goes, by this process, until {@link PoolJob.submitted} resolves. A source is taken and closed as by {@link Pool.map}.
   *
   * With the name and the inputs of an existing job, it continues that job. With other inputs, it rejects with BAD_INPUT. A
   * cancelled job begins anew. Rejects with TOO_LARGE or UNSERIALISABLE_STATE for an input that cannot be stored.
   */
  submit(name: string, inputs: Iterable<Input> | AsyncIterable<Input>): Promise<PoolJob<Input, Output>>
  /** The job with this name, which any process may have submitted. Its methods reject with NOT_FOUND if there is none. */
  job(name: string): PoolJob<Input, Output>
}

/** A job of a pool. It keeps its unread results and its failures until it is removed. */
export interface PoolJob<Input = unknown, Output = unknown> {
  readonly name: string
  /** Resolves when this process has nothing more to submit: the last input is stored, or the job is cancelled or removed. */
  readonly submitted: Promise<void>
  progress(): Promise<PoolProgress>
  /** The progress, as it changes, until the job is finished or cancelled. */
  watch(): AsyncGenerator<PoolProgress, void>
  /**
   * The unread results, until the job is finished or cancelled. Failed inputs are not among them. The job forgets a result once the
   * loop has gone past it. So the next reader begins with the result at which this loop was left, or after a crash with its page.
   * Throws like {@link Pool.map} if the job stands still because of its failures or its workers. The job stays.
   */
  results(): AsyncGenerator<PoolResult<Output>, void>
  /** The results after the `cursor` of an earlier page, or else the first unread ones. The job keeps them until `release`. */
  page(after?: string): Promise<PoolPage<Output>>
  /** Lets the job forget the results up to the `cursor` of a page. */
  release(cursor: string): Promise<void>
  /** The failed inputs, in the order of their indexes. */
  failures(query?: PoolFailureQuery): Promise<readonly PoolFailure<Input>[]>
  /** Gives failed inputs to the workers again. Rejects with BAD_INPUT if the job is cancelled, or an index names no failure. */
  retry(options?: PoolRetryOptions): Promise<PoolRetried>
  /** Gives failed inputs up. They still count as `failed`, but take no room. */
  skip(options?: Pick<PoolRetryOptions, 'indexes'>): Promise<void>
  /** Drops the unfinished inputs, and aborts the calls of the workers. Results and failures stay. */
  cancel(): Promise<void>
  /** Cancels the job, and deletes it with its results and failures. Does nothing if there is no such job. */
  remove(): Promise<void>
}

export interface PoolResult<Output = unknown> {
  /** The place of the input among all inputs of the job, from 0. */
  readonly index: number
  readonly value: Output
}

export interface PoolPage<Output = unknown> {
  /** Empty if the job has no further result at present. */
  readonly results: readonly PoolResult<Output>[]
  readonly cursor: string
}

/** How far a job is. */
export interface PoolProgress {
  readonly name: string
  /** The type of its workers. */
  readonly type: string
  readonly workers: number
  /** `finished`: each input has a result, or has failed. */
  readonly status: 'running' | 'finished' | 'cancelled'
  /** The inputs so far. More will come unless `hasAllInputs`. */
  readonly total: number
  readonly hasAllInputs: boolean
  readonly done: number
  readonly failed: number
  /** The inputs that are with a worker. */
  readonly running: number
  /** The results that the job still keeps. */
  readonly unread: number
  /** Set while a running job stands still: what it needs to go on. */
  readonly waitsFor?: 'inputs' | 'reader' | 'failures' | 'workers'
  /** The same in words, with advice. */
  readonly why?: string
  /** In milliseconds since 1970, like `endedAt`. */
  readonly startedAt: number
  readonly endedAt?: number
}

export interface PoolFailure<Input = unknown> {
  readonly index: number
  readonly input: Input
  /** `<type>/<name>` of the actor. */
  readonly worker: string
  /** `message` names the worker and the input. */
  readonly error: {
    readonly name: string
    readonly message: string
    readonly code?: string
    readonly stack: string
  }
  /** The writes to other actors that the input has made before it failed. A retry would make them again. */
  readonly repeats?: readonly string[]
}

export interface PoolFailureQuery {
  /** Only inputs with a higher index. */
  readonly after?: number | undefined
  /** Default 100. Large inputs make a list shorter, so only an empty one is the last. */
  readonly limit?: number | undefined
}

export interface PoolRetryOptions {
  /** Default: all failed inputs. */
  readonly indexes?: readonly number[] | undefined
  /** Also retries inputs with `repeats`. Default false. */
  readonly force?: boolean | undefined
}

export interface PoolRetried {
  readonly retried: number
  /** The indexes of the inputs that need `force`. */
  readonly refused: readonly number[]
}

export interface PoolSubmitOptions {
  /** The size of the pool. */
  readonly workers: number
  /** For inputs that come in several parts: the `cursor` of the part before. */
  readonly after?: string | undefined
  /** Further parts will follow. Default false. */
  readonly hasMore?: boolean | undefined
}

export interface PoolSubmitted {
  readonly progress: PoolProgress
  /** Equals `after` if the job has had no room for this part. Submit it again later. */
  readonly cursor: string
}

/** The jobs of all pools, for operators, who have no classes. The methods are those of {@link PoolJob}, with the job's name. */
export interface PoolAdmin {
  /** Like {@link Pool.submit} with an array. Rejects with UNKNOWN_TYPE unless a peer has a `PoolWorker` of that name. */
  submit(
    type: string,
    name: string,
    inputs: readonly unknown[],
    options: PoolSubmitOptions,
  ): Promise<PoolSubmitted>
  /** All jobs, sorted by name. The names of those of `map` begin with `map-`. */
  list(): Promise<readonly PoolProgress[]>
  progress(name: string): Promise<PoolProgress>
  page(name: string, options?: { readonly after?: string | undefined }): Promise<PoolPage>
  release(name: string, cursor: string): Promise<void>
  failures(name: string, query?: PoolFailureQuery): Promise<readonly PoolFailure[]>
  retry(name: string, options?: PoolRetryOptions): Promise<PoolRetried>
  skip(name: string, options?: Pick<PoolRetryOptions, 'indexes'>): Promise<void>
  cancel(name: string): Promise<void>
  remove(name: string): Promise<void>
  /** @internal Rejects unless the mesh can run jobs, and has workers of that type. Resolves with the mesh's ID. */
  check(type?: string): Promise<string>
}
