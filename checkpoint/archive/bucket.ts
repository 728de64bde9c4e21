// Objects in a bucket of any store that speaks S3. The AWS SDK takes long to load, so only address.ts imports this file,
// and only when a bucket is used.

import { createHash, randomUUID } from 'node:crypto'
import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { createRequire } from 'node:module'
import type { Readable } from 'node:stream'
import type * as S3 from '@aws-sdk/client-s3'
import { collectAnswer, download, inPieces, watched } from './bucket-bodies.ts'
import { type CredentialsOption, providerOf } from './bucket-credentials.ts'
import {
  type Action,
  factsOf,
  failureOf,
  isOfCredentials,
  NOT_S3,
  notDeleted,
  TOO_SLOW,
} from './bucket-errors.ts'
import type { BucketPlace } from './bucket-place.ts'
import { inParallel } from './in-parallel.ts'
import {
  type ByteRange,
  checkedName,
  isObjectName,
  type ListingHints,
  listOfPages,
  type ObjectStore,
  type Pages,
  type StoredObject,
  StoreRefusal,
  StoreUnavailable,
  WHOLE,
} from './object-store.ts'
import { OF_A_PEER, type Persistence, Repetition } from './repetition.ts'
import { type Deadline, PATIENCE_MS, TimedRequests } from './requests.ts'

// The SDK is optional. With an `import`, an app that bundles actor-mesh by mistake would be told to install the SDK by
// its bundler, instead of getting our advice to keep actor-mesh external.
const {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
}: typeof S3 = createRequire(import.meta.resolve('@aws-sdk/client-s3'))('@aws-sdk/client-s3')

const SOCKETS = 16
/** The most that S3 lists or deletes in one request. */
const BATCH = 1000
/** A download that brings this much before it breaks off is worth going on with, however often that happens. */
const ADVANCE_BYTES = 1024
const DEFAULT_REGION = 'us-east-1'
/** Without a logger, the SDK writes its warnings to the console. */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

export interface BucketOptions {
  readonly patienceMs?: number
  readonly persistence?: Persistence | undefined
}

/** Sends a command within the deadline of an attempt. */
type Send = <Input extends S3.ServiceInputTypes, Output extends S3.ServiceOutputTypes>(
  command: S3.$Command<Input, Output, S3.S3ClientResolvedConfig, S3.ServiceInputTypes, S3.ServiceOutputTypes>,
) => Promise<Output>

export class BucketObjects implements ObjectStore {
  readonly address: string
  readonly isSorted: boolean
  readonly #place: BucketPlace
  readonly #client: S3.S3Client
  readonly #requests: TimedRequests
  readonly #repetition = new Repetition()
  readonly #persistence: Persistence
  readonly #canRenewCredentials: boolean
  /** A store may take the header `If-None-Match` and ignore it, so conditions are `unproven` until one has failed. */
  #conditions: 'unproven' | 'kept' | 'refused' = 'unproven'

  /** Makes no request. Without `credentials`, the SDK looks for some in its usual places. */
  constructor(
    place: BucketPlace,
    credentials?: CredentialsOption,
    { patienceMs = PATIENCE_MS, persistence = OF_A_PEER }: BucketOptions = {},
  ) {
    const { env } = process
    const isCustom = Boolean(place.endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL']))
    const agent = { keepAlive: true, maxSockets: SOCKETS }
    this.address = place.address
    this.isSorted = !place.bucket.endsWith('--x-s3') // Amazon's directory buckets list in any order.
    this.#place = place
    this.#persistence = persistence
    this.#canRenewCredentials = typeof credentials === 'function'
    this.#requests = new TimedRequests(SOCKETS, patienceMs, TOO_SLOW)
    this.#client = new S3Client({
      ...(place.endpoint !== undefined && { endpoint: place.endpoint }),
      ...(credentials && { credentials: providerOf(credentials, patienceMs) }),
      region: place.region ?? (env['AWS_REGION'] || (isCustom ? DEFAULT_REGION : regionOfMachine())),
      forcePathStyle: isCustom,
      // Many stores refuse the newer checksums. See useContentMd5.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      maxAttempts: 1, // [reads-outlast-hiccups]
      logger: SILENT,
      streamCollector: collectAnswer,
      requestHandler: {
        httpAgent: new HttpAgent(agent),
        httpsAgent: new HttpsAgent(agent),
        connectionTimeout: patienceMs / 4,
        logger: SILENT,
      },
    })
    this.#client.middlewareStack.add(
      (next) => (args) => {
        useContentMd5(args.request as OutgoingRequest)
        return next(args)
      },
      { step: 'build', priority: 'low' },
    )
  }

  put(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#put(name, bytes, true)
  }

  async probeConditions(name: string): Promise<boolean> {
    await this.#put(name, Uint8Array.of(1), false)
    return !(await this.#put(name, Uint8Array.of(2), false))
  }

  async #put(name: string, bytes: Uint8Array, mayLook: boolean): Promise<boolean> {
    const object = this.#object(name)
    // If an answer is lost, the next attempt finds the name taken. This tells by whom.
    const writer = randomUUID()
    const content = { ...object, Body: bytes, Metadata: { writer } }
    const isOwn = ({ Metadata }: S3.HeadObjectOutput): boolean => Metadata?.['writer'] === writer
    let puts = 0
    return this.#run('write', async (send) => {
      for (;;) {
        // A store without conditions leaves a moment between the look and the put. Two writers in that moment both get
        // true, and the later replaces the object of the earlier. So such a store cannot fence a former writer.
        const mustLook = mayLook && this.#conditions !== 'kept'
        const found = mustLook && (await send(new HeadObjectCommand(object)).catch(unlessUnseen))
        if (found) return isOwn(found)
        const isConditional = this.#conditions !== 'refused'
        try {
          puts++
          await send(new PutObjectCommand({ ...content, ...(isConditional && { IfNoneMatch: '*' }) }))
          return true
        } catch (error) {
          const { status } = factsOf(error)
          if (status === 412) {
            this.#conditions = 'kept'
            return puts > 1 && isOwn(await send(new HeadObjectCommand(object)))
          }
          if (status !== 501 || !isConditional) throw error
          this.#conditions = 'refused'
        }
      }
    })
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    const object = this.#object(name)
    const [offset, length] = range ?? WHOLE
    // An object never changes, so an attempt asks only for what the earlier ones have not brought.
    const chunks: Buffer[] = []
    let fetched = 0
    const isThere = await this.#run('read', async (send, advanced) => {
      const before = fetched
      const from = offset + before
      const left = length - before
      // HTTP has no empty ranges.
      const wanted = (range || before > 0) && { Range: `bytes=${from}-${from + Math.max(1, left) - 1}` }
      try {
        const answer = await send(new GetObjectCommand({ ...object, ...wanted }))
        const start = answer.ContentRange === undefined ? from : 0 // A server may ignore a range.
        await download(answer.Body as Readable, [start, left], (chunk) => {
          chunks.push(chunk)
          fetched += chunk.length
          if (fetched - before >= ADVANCE_BYTES) advanced()
        })
        return true
      } catch (error) {
        const { status, code } = factsOf(error)
        if (code === 'NoSuchKey') return false // Not any 404: that may be the bucket, or a wrong endpoint.
        if (status === 416) return true
        throw error
      }
    })
    return isThere ? Buffer.concat(chunks) : undefined
  }

  list(prefix: string): Promise<readonly StoredObject[]> {
    return listOfPages(this, prefix)
  }

  async *pages(prefix: string, { after, firstPage = BATCH }: ListingHints = {}): Pages {
    const { bucket, path } = this.#place
    let next: string | undefined
    let size = firstPage
    do {
      const request = {
        Bucket: bucket,
        Prefix: path + prefix,
        ContinuationToken: next,
        ...(size < BATCH && { MaxKeys: size }),
        ...(after !== undefined && next === undefined && this.isSorted && { StartAfter: path + after }),
      }
      const page = await this.#run('list', (send) => send(new ListObjectsV2Command(request)))
      size *= 2
      // Any web server may answer with 200, and its page must not pass for an empty archive.
      if (
        page.IsTruncated === undefined ||
        (page.IsTruncated && [undefined, next].includes(page.NextContinuationToken))
      )
        throw new StoreRefusal(NOT_S3)
      yield (page.Contents ?? []).flatMap(({ Key = '', Size = 0 }) => {
        // A slice of the key would keep the text of the whole page in memory.
        const name = Buffer.from(Key.slice(path.length)).toString()
        // What is listed may be deleted next, so a server that ignores the prefix must not add a neighbour's keys.
        return Key.startsWith(path + prefix) && isObjectName(name) ? { name, bytes: Size } : []
      })
      next = page.IsTruncated ? page.NextContinuationToken : undefined
    } while (next !== undefined)
  }

  async remove(names: readonly string[]): Promise<void> {
    const keys = names.map((name) => this.#object(name).Key)
    const Bucket = this.#place.bucket
    for (let from = 0; from < keys.length; from += BATCH) {
      const batch = keys.slice(from, from + BATCH)
      if (await this.#removeBatch(batch)) continue
      // Half of the sockets stay free for uploads.
      await inParallel(batch, SOCKETS / 2, (Key) =>
        this.#run('delete', (send) => send(new DeleteObjectCommand({ Bucket, Key })).catch(unless(404))),
      )
    }
  }

  /** False if the store may not know batches. That of Google says so with 400. Any other reason for a 400 shows again with a single key. */
  #removeBatch(batch: readonly string[]): Promise<boolean> {
    let left = batch
    return this.#run('delete', async (send) => {
      const Delete = { Objects: left.map((Key) => ({ Key })), Quiet: true }
      const command = new DeleteObjectsCommand({ Bucket: this.#place.bucket, Delete })
      const answer = await send(command).catch(unless(400, 405, 501))
      const kept = answer?.Errors?.filter(({ Code }) => Code !== 'NoSuchKey') ?? []
      if (kept.length === 0) return answer !== undefined
      // In a bucket with versions, each further deletion of a key would leave a further delete marker.
      const named = left.filter((key) => kept.some(({ Key }) => Key === key))
      if (named.length === kept.length) left = named
      throw notDeleted(
        kept.map(({ Code }) => Code),
        batch.length,
      )
    })
  }

  async close(): Promise<void> {
    this.#repetition.close()
    this.#requests.close()
    this.#client.destroy()
  }

  #object(name: string) {
    return { Bucket: this.#place.bucket, Key: this.#place.path + checkedName(name) }
  }

  /** Runs `attempt` until it succeeds [reads-outlast-hiccups]. A pause between two attempts takes no lane. */
  #run<Result>(
    action: Action,
    attempt: (send: Send, advanced: () => void) => Promise<Result>,
  ): Promise<Result> {
    const { readMs, writeMs } = this.#persistence
    return this.#repetition.run(action === 'read' || action === 'list' ? readMs : writeMs, (advanced) =>
      this.#requests.run(async (deadline) => {
        const once = () => attempt(this.#senderFor(deadline), advanced)
        try {
          return await once().catch(async (error: unknown) =>
            (await this.#mend(error)) ? once() : Promise.reject(error),
          )
        } catch (error) {
          if (error instanceof StoreUnavailable) throw error
          const facts = factsOf(error)
          const failure = failureOf(facts, action, this.#place.bucket)
          if (facts.status === undefined && !deadline.signal.aborted) this.#requests.failWaiting(failure)
          throw failure
        }
      }),
    )
  }

  /** Removes the reason for a refusal if it can. Credentials may be withdrawn before their `expiration`, or have none. */
  async #mend(error: unknown): Promise<boolean> {
    const facts = factsOf(error)
    if (!this.#canRenewCredentials || !isOfCredentials(facts)) return facts.isMended
    await this.#client.config.credentials({ forceRefresh: true })
    return true
  }

  #senderFor(deadline: Deadline): Send {
    return (command) => {
      let upload: Readable | undefined
      // The last step before the socket, because the signature and Content-MD5 need the body in one piece.
      command.middlewareStack.add(
        (next) => async (args) => {
          const request = args.request as { body?: unknown }
          if (ArrayBuffer.isView(request.body)) upload = inPieces(request.body as Uint8Array, deadline)
          request.body = upload ?? request.body
          const result = await next(args)
          const response = result.response as { body: Readable }
          response.body = watched(response.body, deadline)
          return result
        },
        { step: 'deserialize', priority: 'low' },
      )
      // A store may answer before it has the whole body. The caller then frees the bytes, so the connection has to go.
      return this.#client.send(command, { abortSignal: deadline.signal }).finally(() => upload?.destroy())
    }
  }
}

/** That of the profile, or of the machine in AWS. It is looked up at the first request. */
function regionOfMachine(): () => Promise<string> {
  let region: Promise<string> | undefined
  return () => {
    region ??= new S3Client({ logger: SILENT }).config.region().catch(() => DEFAULT_REGION)
    return region
  }
}

interface OutgoingRequest {
  readonly headers: Record<string, string>
  readonly body?: string | Uint8Array
}

/**
 * A bucket with Object Lock takes no put without a checksum, and no store takes a batch of deletions without one. The SDK
 * would send CRC32, which older stores do not know. All know Content-MD5, and some refuse a request that has both.
 */
function useContentMd5({ headers, body }: OutgoingRequest): void {
  if (body === undefined) return
  for (const name of Object.keys(headers)) if (/^x-amz-(sdk-)?checksum-/.test(name)) delete headers[name]
  headers['content-md5'] = createHash('md5').update(body).digest('base64')
}

/** For `catch`: these statuses give undefined. */
const unless =
  (...statuses: readonly number[]) =>
  (error: unknown): undefined => {
    if (!statuses.includes(factsOf(error).status ?? 0)) throw error
  }
/**
 * The answer to HEAD has no reason, so the put that follows shows what is wrong, if anything. To credentials that may not list,
 * S3 answers 403 for a missing object.
 */
const unlessUnseen = unless(400, 403, 404)
