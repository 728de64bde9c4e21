// Objects in a bucket of any store that speaks S3. The AWS SDK takes long to load, so only address.ts imports this file,
// and only when a bucket is used.
//
// The errors of the SDK have the request and the answer in them, with access key IDs and signatures. So none of them
// leaves this file, not even as a cause: a message is made of the status, the code and our own words.

import { createHash, randomUUID } from 'node:crypto'
import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { createRequire } from 'node:module'
import { addAbortSignal, type Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as S3 from '@aws-sdk/client-s3'
import type { BucketCredentials, BucketPlace } from './bucket-place.ts'
import { inParallel } from './in-parallel.ts'
import {
  type ByteRange,
  checkedName,
  isObjectName,
  listOfPages,
  type ObjectStore,
  type Pages,
  type StoredObject,
  StoreRefusal,
  StoreUnavailable,
  WHOLE,
} from './object-store.ts'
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
const ATTEMPTS = 3
const CONFLICT_PAUSE_MS = 200
/** The most that S3 lists or deletes in one request. */
const BATCH = 1000
/** About what one key takes in such a request or its answer. */
const BYTES_PER_KEY = 256
/** Of an answer that is no object. A full page with the longest keys takes a third of it. */
const MOST_ANSWER_BYTES = 4 * 1024 * 1024
const DEFAULT_REGION = 'us-east-1'
const TOO_SLOW = 'it does not answer, or far too slowly. Check the store, and the network to it'
/** Without a logger, the SDK writes its warnings to the console. */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

export class BucketObjects implements ObjectStore {
  readonly address: string
  readonly #place: BucketPlace
  readonly #client: S3.S3Client
  readonly #requests: TimedRequests
  /** A store may take the header `If-None-Match` and ignore it, so conditions are `unproven` until one has failed. */
  #conditions: 'unproven' | 'kept' | 'refused' = 'unproven'

  /** Makes no request. Without `credentials`, the SDK looks for some in its usual places. */
  constructor(place: BucketPlace, credentials?: BucketCredentials, { patienceMs = PATIENCE_MS } = {}) {
    const { env } = process
    const isCustom = Boolean(place.endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL']))
    const agent = { keepAlive: true, maxSockets: SOCKETS }
    this.address = place.address
    this.#place = place
    this.#requests = new TimedRequests(SOCKETS, patienceMs, TOO_SLOW)
    this.#client = new S3Client({
      ...(place.endpoint !== undefined && { endpoint: place.endpoint }),
      ...(credentials && { credentials: { ...credentials } }), // The SDK writes into that object.
      region: place.region ?? (env['AWS_REGION'] || (isCustom ? DEFAULT_REGION : regionOfMachine())),
      forcePathStyle: isCustom,
      // Many stores refuse the newer checksums. See useContentMd5.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      maxAttempts: ATTEMPTS,
      logger: SILENT,
      streamCollector: collectAnswer,
      requestHandler: {
        httpAgent: new HttpAgent(agent),
        httpsAgent: new HttpsAgent(agent),
        // These end a large upload to a store that hangs, long before its deadline.
        connectionTimeout: patienceMs / 4,
        socketTimeout: patienceMs,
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
    // If an answer is lost, the SDK repeats the put, and finds the name taken. This tells by whom.
    const writer = randomUUID()
    const content = { ...object, Body: bytes, Metadata: { writer } }
    return this.#run('write', async ({ signal: abortSignal, expect }) => {
      const look = () => this.#client.send(new HeadObjectCommand(object), { abortSignal })
      for (let attempt = 1; ; attempt++) {
        const isConditional = this.#conditions !== 'refused'
        try {
          // A store without conditions leaves a moment between the look and the put. Two writers in that moment both get
          // true, and the later replaces the object of the earlier. So such a store cannot fence a former writer.
          if (mayLook && this.#conditions !== 'kept' && (await look().catch(unlessUnseen))) return false
          expect(bytes.length)
          const command = new PutObjectCommand({ ...content, ...(isConditional && { IfNoneMatch: '*' }) })
          await this.#client.send(command, { abortSignal })
          return true
        } catch (error) {
          const { status, attempts } = factsOf(error)
          if (status === 412) {
            this.#conditions = 'kept'
            return attempt * attempts > 1 && (await look()).Metadata?.['writer'] === writer
          }
          if (status === 501 && isConditional) this.#conditions = 'refused'
          // Another put of that name is under way, and may still fail.
          else if (status === 409 && attempt < ATTEMPTS)
            await sleep(attempt * CONFLICT_PAUSE_MS, undefined, { signal: abortSignal })
          else throw error
        }
      }
    })
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    const [offset, length] = range ?? WHOLE
    // HTTP has no empty ranges.
    const wanted = range && { Range: `bytes=${offset}-${offset + Math.max(1, length) - 1}` }
    const request = { ...this.#object(name), ...wanted }
    return this.#run('read', async (deadline) => {
      for (let attempt = 1; ; attempt++) {
        try {
          const answer = await this.#client.send(new GetObjectCommand(request), {
            abortSignal: deadline.signal,
          })
          const start = answer.ContentRange === undefined ? offset : 0 // A server may ignore a range.
          return await download(
            addAbortSignal(deadline.signal, answer.Body as Readable),
            [start, length],
            deadline,
          )
        } catch (error) {
          const { status, code } = factsOf(error)
          if (code === 'NoSuchKey') return undefined // Not any 404: that may be the bucket, or a wrong endpoint.
          if (status === 416) return new Uint8Array()
          if (!(error instanceof BrokenOff) || attempt === ATTEMPTS) throw error
        }
      }
    })
  }

  list(prefix: string): Promise<readonly StoredObject[]> {
    return listOfPages(this, prefix)
  }

  async *pages(prefix: string): Pages {
    const { bucket, path } = this.#place
    let next: string | undefined
    do {
      const command = new ListObjectsV2Command({
        Bucket: bucket,
        Prefix: path + prefix,
        ContinuationToken: next,
      })
      const page = await this.#run('list', ({ signal, expect }) => {
        expect(BATCH * BYTES_PER_KEY)
        return this.#client.send(command, { abortSignal: signal })
      })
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
    const objects = names.map((name) => this.#object(name))
    for (let from = 0; from < objects.length; from += BATCH) {
      const batch = objects.slice(from, from + BATCH)
      const command = new DeleteObjectsCommand({
        Bucket: this.#place.bucket,
        Delete: { Objects: batch.map(({ Key }) => ({ Key })), Quiet: true },
      })
      const answer = await this.#run('delete', ({ signal, expect }) => {
        expect(batch.length * BYTES_PER_KEY)
        return this.#client.send(command, { abortSignal: signal }).catch(unless(405, 501))
      })
      // Not all stores delete in batches. Half of the sockets stay free for uploads.
      if (answer === undefined)
        await inParallel(batch, SOCKETS / 2, (object) =>
          this.#run('delete', ({ signal }) =>
            this.#client.send(new DeleteObjectCommand(object), { abortSignal: signal }).catch(unless(404)),
          ),
        )
      const kept = answer?.Errors?.filter(({ Code }) => Code !== 'NoSuchKey') ?? []
      if (kept.length > 0)
        throw new StoreRefusal(
          `it has not deleted ${kept.length} of ${batch.length} objects (${wordIn(kept[0]!.Code)}). ` +
            'Allow these credentials to delete objects, and check the locks of the bucket',
        )
    }
  }

  async close(): Promise<void> {
    this.#requests.close()
    this.#client.destroy()
  }

  #object(name: string) {
    return { Bucket: this.#place.bucket, Key: this.#place.path + checkedName(name) }
  }

  #run<Result>(action: Action, work: (deadline: Deadline) => Promise<Result>): Promise<Result> {
    return this.#requests.run((deadline) =>
      work(deadline).catch((error: unknown) => {
        const facts = factsOf(error)
        const unavailable = new (isRefusal(facts) ? StoreRefusal : StoreUnavailable)(
          explain(facts, action, this.#place),
        )
        if (facts.status === undefined) this.#requests.failWaiting(unavailable)
        throw unavailable
      }),
    )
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

/** The SDK repeats a request only until its answer begins. */
class BrokenOff extends Error {
  readonly code = 'ECONNRESET'
}

/** Reads that range of the body, and drops the connection if the body goes on [store-reads-are-bounded]. */
async function download(body: Readable, [start, length]: ByteRange, deadline?: Deadline): Promise<Buffer> {
  const chunks: Buffer[] = []
  let position = 0
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      if (position + chunk.length > start)
        chunks.push(chunk.subarray(Math.max(0, start - position), start + length - position))
      position += chunk.length
      deadline?.received(chunk.length)
      if (position > start + length) break
    }
  } catch {
    throw new BrokenOff()
  }
  return Buffer.concat(chunks)
}

/** The SDK would collect a listing or an error of any length. */
async function collectAnswer(body: Readable): Promise<Uint8Array> {
  const bytes = await download(body, [0, MOST_ANSWER_BYTES])
  if (bytes.length < MOST_ANSWER_BYTES) return bytes
  throw Object.assign(new Error(), { code: TOO_LONG })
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

type Action = 'read' | 'write' | 'list' | 'delete'

/** All that may be told of an error. */
interface Facts {
  /** Undefined if no answer has come. */
  readonly status: number | undefined
  readonly code: string
  /** Where the store says that the bucket is. */
  readonly region: string | undefined
  readonly attempts: number
}

interface SdkError {
  readonly name?: string
  readonly code?: string
  readonly Region?: string
  readonly $metadata?: { readonly httpStatusCode?: number; readonly attempts?: number }
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> }
}

function factsOf(error: unknown): Facts {
  const { name, code, Region, $metadata, $response } = error as SdkError
  const region = $response?.headers?.['x-amz-bucket-region'] ?? Region
  return {
    status: $metadata?.httpStatusCode,
    code: wordIn(code ?? name),
    region: region && wordIn(region),
    attempts: $metadata?.attempts ?? 1,
  }
}

const wordIn = (text: unknown): string =>
  typeof text === 'string' && /^[\w-]{1,48}$/.test(text) ? text : 'unknown'

const TOO_LONG = 'AnswerTooLong'
const NOT_S3 = 'it does not answer as S3 does. Check the endpoint, which must be that of the S3 API'
const WRONG_REGION =
  /^(PermanentRedirect|AuthorizationHeaderMalformed|IllegalLocationConstraintException|InvalidRegion(Name)?)$/

const isBusy = (status: number): boolean =>
  (status >= 500 && status !== 501) || [408, 409, 429].includes(status)
const isRefusal = ({ status, code }: Facts): boolean =>
  status === undefined
    ? code === 'CredentialsProviderError'
    : status >= 300 && !isBusy(status) && code !== 'RequestTimeout'

function explain({ status, code, region }: Facts, action: Action, { bucket }: BucketPlace): string {
  if (code === TOO_LONG) return NOT_S3
  if (code === 'CredentialsProviderError')
    return 'there are no credentials for it. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the archive its credentials'
  if (code === 'TimeoutError') return TOO_SLOW
  if (status === undefined) {
    if (/CERT|SELF_SIGNED|UNABLE_TO_VERIFY/.test(code))
      return `its certificate is not trusted (${code}). Renew it, or name its authority in NODE_EXTRA_CA_CERTS`
    return `it cannot be reached (${code}). Check the endpoint and the region, and that the store is running`
  }
  if (code === 'NoSuchBucket') return `the bucket ${bucket} does not exist. Create it, or correct its name`
  if (status === 301 || WRONG_REGION.test(code))
    return `the bucket is in another region (${code}). Write region=${region ?? '<its region>'} in the address`
  if (code === 'RequestTimeTooSkewed') return 'it refuses the time of this machine. Set the clock'
  if (status === 401 || status === 403 || /Token/.test(code))
    return (
      `it refuses the credentials (${code}) to ${action} objects. ` +
      `Check the access key and its secret, and that they may list, read, write and delete objects in ${bucket}`
    )
  if (isBusy(status)) return `it is busy or failing (${status} ${code}). If that lasts, check the store`
  if (![400, 405, 501].includes(status)) return NOT_S3
  return `it refuses to ${action} objects (${status} ${code}). Check the endpoint, the region, and the settings of the bucket`
}
