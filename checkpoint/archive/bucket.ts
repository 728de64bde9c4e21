// Objects in a bucket of any store that speaks S3. The AWS SDK takes long to load, so only address.ts imports this file,
// and only when a bucket is used.
//
// The errors of the SDK have the request and the answer in them, with access key IDs and signatures. So none of them
// leaves this file, not even as a cause: a message is made of the status, the code and our own words.

import { randomUUID } from 'node:crypto'
import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { addAbortSignal, type Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  DeleteObjectsCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import type { BucketPlace, Credentials } from './bucket-place.ts'
import {
  type ByteRange,
  checkedName,
  isObjectName,
  type ObjectStore,
  type StoredObject,
  StoreUnavailable,
} from './object-store.ts'
import { type Deadline, PATIENCE_MS, TimedRequests } from './requests.ts'

const SOCKETS = 16
const ATTEMPTS = 3
const CONFLICT_PAUSE_MS = 200
/** The most that S3 lists or deletes in one request. */
const BATCH = 1000
/** About what one key takes in such a request or its answer. */
const BYTES_PER_KEY = 256
const DEFAULT_REGION = 'us-east-1'
const TOO_SLOW = 'it does not answer, or far too slowly. Check the store, and the network to it'
/** Without a logger, the SDK writes its warnings to the console. */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

export class BucketObjects implements ObjectStore {
  readonly address: string
  readonly #place: BucketPlace
  readonly #client: S3Client
  readonly #requests: TimedRequests
  #hasConditions = true

  /** Makes no request. Without `credentials`, the SDK looks for some in its usual places. */
  constructor(place: BucketPlace, credentials?: Credentials, { patienceMs = PATIENCE_MS } = {}) {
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
      // Many stores refuse the newer checksums. The signature covers the content, and each part has a hash.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      maxAttempts: ATTEMPTS,
      logger: SILENT,
      requestHandler: {
        httpAgent: new HttpAgent(agent),
        httpsAgent: new HttpsAgent(agent),
        // These end a large upload to a store that hangs, long before its deadline.
        connectionTimeout: patienceMs / 4,
        socketTimeout: patienceMs,
        logger: SILENT,
      },
    })
  }

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    const object = this.#object(name)
    // If an answer is lost, the SDK repeats the put, and finds the name taken. This tells by whom.
    const writer = randomUUID()
    const content = { ...object, Body: bytes, Metadata: { writer } }
    return this.#run(async ({ signal: abortSignal, expect }) => {
      const look = () => this.#client.send(new HeadObjectCommand(object), { abortSignal })
      for (let attempt = 1; ; attempt++) {
        const isConditional = this.#hasConditions
        try {
          // A store without conditions leaves a moment between the look and the put. Two writers in that moment both get
          // true, and the later replaces the object of the earlier. So such a store cannot fence a former writer.
          if (!isConditional && (await look().catch(unlessAbsent))) return false
          expect(bytes.length)
          const command = new PutObjectCommand({ ...content, ...(isConditional && { IfNoneMatch: '*' }) })
          await this.#client.send(command, { abortSignal })
          return true
        } catch (error) {
          const { status, attempts } = factsOf(error)
          if (status === 412) return attempt * attempts > 1 && (await look()).Metadata?.['writer'] === writer
          if (status === 501 && isConditional) this.#hasConditions = false
          // Another put of that name is under way, and may still fail.
          else if (status === 409 && attempt < ATTEMPTS)
            await sleep(attempt * CONFLICT_PAUSE_MS, undefined, { signal: abortSignal })
          else throw error
        }
      }
    })
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    // HTTP has no empty ranges.
    const wanted = range && { Range: `bytes=${range[0]}-${range[0] + Math.max(1, range[1]) - 1}` }
    const request = { ...this.#object(name), ...wanted }
    return this.#run(async (deadline) => {
      for (let attempt = 1; ; attempt++) {
        try {
          const answer = await this.#client.send(new GetObjectCommand(request), {
            abortSignal: deadline.signal,
          })
          const bytes = await download(answer.Body as Readable, deadline)
          if (range === undefined) return bytes
          const start = answer.ContentRange === undefined ? range[0] : 0 // A server may ignore a range.
          return bytes.subarray(start, start + range[1])
        } catch (error) {
          const { status, code } = factsOf(error)
          if (code === 'NoSuchKey') return undefined // Not any 404: that may be the bucket, or a wrong endpoint.
          if (status === 416) return new Uint8Array()
          if (!(error instanceof BrokenOff) || attempt === ATTEMPTS) throw error
        }
      }
    })
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const { bucket, path } = this.#place
    const found: StoredObject[] = []
    let next: string | undefined
    do {
      const command = new ListObjectsV2Command({
        Bucket: bucket,
        Prefix: path + prefix,
        ContinuationToken: next,
      })
      const page = await this.#run(({ signal, expect }) => {
        expect(BATCH * BYTES_PER_KEY)
        return this.#client.send(command, { abortSignal: signal })
      })
      // Any web server may answer with 200, and its page must not pass for an empty archive.
      if (
        page.IsTruncated === undefined ||
        (page.IsTruncated && [undefined, next].includes(page.NextContinuationToken))
      )
        throw new StoreUnavailable(NOT_S3)
      for (const { Key = '', Size = 0 } of page.Contents ?? [])
        if (isObjectName(Key.slice(path.length))) found.push({ name: Key.slice(path.length), bytes: Size })
      next = page.IsTruncated ? page.NextContinuationToken : undefined
    } while (next !== undefined)
    return found.sort((one, other) => (one.name < other.name ? -1 : 1)) // Not all stores list in order.
  }

  async remove(names: readonly string[]): Promise<void> {
    const keys = names.map((name) => ({ Key: this.#object(name).Key }))
    for (let from = 0; from < keys.length; from += BATCH) {
      const batch = { Objects: keys.slice(from, from + BATCH), Quiet: true }
      const command = new DeleteObjectsCommand({ Bucket: this.#place.bucket, Delete: batch })
      const { Errors = [] } = await this.#run(({ signal, expect }) => {
        expect(batch.Objects.length * BYTES_PER_KEY)
        return this.#client.send(command, { abortSignal: signal })
      })
      const kept = Errors.filter(({ Code }) => Code !== 'NoSuchKey')
      if (kept.length > 0)
        throw new StoreUnavailable(
          `it has not deleted ${kept.length} of ${batch.Objects.length} objects (${wordIn(kept[0]!.Code)}). ` +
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

  #run<Result>(work: (deadline: Deadline) => Promise<Result>): Promise<Result> {
    return this.#requests.run((deadline) =>
      work(deadline).catch((error: unknown) => {
        const facts = factsOf(error)
        const unavailable = new StoreUnavailable(explain(facts, this.#place))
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

async function download(body: Readable, { signal, received }: Deadline): Promise<Buffer> {
  const chunks: Buffer[] = []
  try {
    for await (const chunk of addAbortSignal(signal, body)) {
      chunks.push(chunk)
      received(chunk.length)
    }
  } catch {
    throw new BrokenOff()
  }
  return Buffer.concat(chunks)
}

function unlessAbsent(error: unknown): undefined {
  if (factsOf(error).status !== 404) throw error
}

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

const NOT_S3 = 'it does not answer as S3 does. Check the endpoint, which must be that of the S3 API'
const WRONG_REGION =
  /^(PermanentRedirect|AuthorizationHeaderMalformed|IllegalLocationConstraintException|InvalidRegion(Name)?)$/

function explain({ status, code, region }: Facts, { bucket }: BucketPlace): string {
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
      `it refuses the credentials (${code}). ` +
      `Check the access key and its secret, and that they may list, read, write and delete objects in ${bucket}`
    )
  if (status >= 500 || status === 429 || status === 409)
    return `it is busy or failing (${status} ${code}). If that lasts, check the store`
  return status === 400 ? `it refuses the request (400 ${code}). Check the endpoint and the region` : NOT_S3
}
