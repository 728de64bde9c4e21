// Against SeaweedFS, which is skipped where `weed` is not installed. A scripted server gives the answers of other stores.

import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { inspect, promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { BucketObjects } from './bucket.ts'
import { bucketPlaceOf, type Credentials } from './bucket-place.ts'
import { StoreUnavailable } from './object-store.ts'
import { conformsToObjectStore, namesIn, textOf } from './test-support/conformance.ts'
import { hasSeaweed, listen, type Seaweed, startSeaweed } from './test-support/seaweed.ts'

const BYTES = Buffer.from('bytes')
const WRONG = { accessKeyId: 'HUSHID', secretAccessKey: 'HUSHSECRET', sessionToken: 'HUSHTOKEN' }

function open(url: string, credentials: Credentials, options = {}): BucketObjects {
  const store = new BucketObjects(bucketPlaceOf(url), credentials, options)
  onTestFinished(() => store.close())
  return store
}

async function expectUnavailable(request: Promise<unknown>, advice: string): Promise<void> {
  const error = await request.catch((error: unknown) => error)
  expect(error).toBeInstanceOf(StoreUnavailable)
  expect(String(error)).toContain(advice)
  expect(inspect(error, { showHidden: true, depth: 9 })).not.toMatch(/HUSH|Signature=/)
}

async function expectAllUnavailable(store: BucketObjects, advice: string): Promise<void> {
  const requests = [store.get('a'), store.list(''), store.put('a', BYTES), store.remove(['a'])]
  await Promise.all(requests.map((request) => expectUnavailable(request, advice)))
}

describe.skipIf(!hasSeaweed)('a bucket of SeaweedFS (needs weed on the PATH)', () => {
  let seaweed: Seaweed
  beforeAll(async () => {
    seaweed = await startSeaweed()
  })
  afterAll(() => seaweed?.stop())
  const fresh = (options = {}) => open(seaweed.url(randomUUID()), seaweed.credentials, options)

  conformsToObjectStore(async () => {
    const url = seaweed.url(randomUUID())
    return () => open(url, seaweed.credentials)
  })

  test('more objects than one request lists or deletes', async () => {
    const store = fresh()
    const names = Array.from({ length: 1003 }, (_, n) => `a/${1000 + n}`)
    await Promise.all(names.map((name) => store.put(name, new Uint8Array())))
    seaweed.counts.requests = 0
    expect(await namesIn(store)).toEqual(names)
    await store.remove(names)
    expect(seaweed.counts.requests).toBe(4)
    expect(await namesIn(store)).toEqual([])
  })

  test('a missing bucket is not a missing object', async () => {
    const store = open(`s3://missing?endpoint=${seaweed.endpoint}`, seaweed.credentials)
    await expectUnavailable(store.get('a'), 'does not exist. Create it')
    await expectUnavailable(store.list(''), 'does not exist. Create it')
    await expectUnavailable(store.put('a', BYTES), 'missing')
  })

  test('wrong credentials', async () => {
    const { accessKeyId } = seaweed.credentials
    await expectAllUnavailable(open(seaweed.url(), WRONG), 'refuses the credentials')
    await expectAllUnavailable(open(seaweed.url(), { accessKeyId, secretAccessKey: 'HUSH' }), 'its secret')
  })

  test.each([
    ['refusing', 'Check the'],
    ['hanging', 'does not answer'],
  ] as const)(
    'while it is %s, all requests end, also those that wait; then it works again',
    async (outage, advice) => {
      const store = fresh({ patienceMs: 2000 })
      seaweed.setOutage(outage)
      onTestFinished(() => seaweed.setOutage(undefined))
      const gets = Array.from({ length: 2000 }, () => store.get('a'))
      const requests = [store.put('a', BYTES), ...gets]
      await Promise.all(requests.map((request) => expectUnavailable(request, advice)))
      seaweed.setOutage(undefined)
      expect(await store.put('a', BYTES)).toBe(true)
    },
  )

  async function outputOf(url: string, env: Readonly<Record<string, string>>): Promise<string> {
    const program = `
      const { openObjects } = await import(${JSON.stringify(new URL('./address.ts', import.meta.url))})
      const { cache } = (await import('node:module')).createRequire(process.cwd() + '/')
      if (Object.keys(cache).some((path) => path.includes('aws-sdk'))) console.log('loaded too early')
      const store = await openObjects({ url: ${JSON.stringify(url)} })
      console.log(await store.put('a', Uint8Array.of(1)).catch((error) => error.message))
      await store.close()`
    const { stdout, stderr } = await promisify(execFile)(
      process.execPath,
      ['--input-type=module', '-e', program],
      {
        env: { HOME: '/nowhere', AWS_EC2_METADATA_DISABLED: 'true', ...env },
      },
    )
    return stdout + stderr
  }

  test('the environment can give endpoint and credentials; the SDK is loaded late, and prints nothing', async () => {
    const env = { ...seaweed.env, AWS_ENDPOINT_URL_S3: seaweed.endpoint.replace('127.0.0.1', 'localhost') }
    expect(await outputOf('s3://archive/of-env', env)).toBe('true\n')
    expect(await outputOf('s3://archive', { ...seaweed.env, AWS_PROFILE: 'none' })).toMatch(
      /^there are no credentials for it\. Set AWS_ACCESS_KEY_ID.*\n$/,
    )
  })
})

describe('the answers of other stores', () => {
  type Answer = (response: ServerResponse, request: IncomingMessage) => unknown

  /** Gives the answers in turn, and the last one for ever. */
  async function scripted(answers: readonly Answer[], options = {}) {
    const seen: IncomingMessage[] = []
    const server = createServer((request, response) => {
      const answer = answers[seen.push(request) - 1] ?? answers.at(-1)!
      request.resume().on('end', () => answer(response, request))
    })
    onTestFinished(() => server.close().closeAllConnections())
    return {
      store: open(`s3://bucket?endpoint=http://127.0.0.1:${await listen(server)}`, WRONG, options),
      seen,
    }
  }
  const ok =
    (body = ''): Answer =>
    (response) =>
      response.end(body)
  const refusal =
    (status: number, code: string, headers = {}): Answer =>
    (response, request) =>
      response
        .writeHead(status, headers)
        .end(`<Error><Code>${code}</Code><Message>${request.headers.authorization}</Message></Error>`)
  const dripping =
    (chunkBytes: number, chunks: number): Answer =>
    (response) => {
      let left = chunks
      const timer = setInterval(
        () => (left-- > 0 ? response.write(Buffer.alloc(chunkBytes)) : response.end()),
        50,
      )
      response.on('close', () => clearInterval(timer))
    }

  test.each([
    [refusal(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-1' }), 'Write region=eu-west-1'],
    [refusal(400, 'AuthorizationHeaderMalformed'), 'another region'],
    [refusal(400, 'ExpiredToken'), 'refuses the credentials (ExpiredToken)'],
    [refusal(404, 'NoSuchBucket'), 'does not exist'],
    [refusal(503, 'SlowDown'), 'busy or failing (503 SlowDown)'],
    [(response: ServerResponse) => response.writeHead(404).end('no such page'), 'Check the endpoint'],
  ])('refusal %# has advice', async (answer, advice) => {
    await expectAllUnavailable((await scripted([answer])).store, advice)
  })

  test('nobody listens', async () => {
    await expectAllUnavailable(
      open('s3://bucket?endpoint=http://127.0.0.1:1', WRONG),
      'reached (ECONNREFUSED)',
    )
  })

  test('a web page is no empty list', async () => {
    await expectUnavailable((await scripted([ok('<html><p>Hello</p></html>')])).store.list(''), 'S3 API')
  })

  test('after a conflict, a put asks again', async () => {
    const { store } = await scripted([refusal(409, 'ConditionalRequestConflict'), ok()])
    expect(await store.put('a', BYTES)).toBe(true)
  })

  test.each([true, false])(
    'a put whose answer was lost knows whether the object is its own: %s',
    async (isOwn) => {
      const { store, seen } = await scripted([
        (response) => response.destroy(),
        refusal(412, 'PreconditionFailed'),
        (response) =>
          response
            .setHeader('x-amz-meta-writer', isOwn ? seen[0]!.headers['x-amz-meta-writer']! : 'other')
            .end(),
      ])
      expect(await store.put('a', BYTES)).toBe(isOwn)
    },
  )

  test('without conditions, it looks first', async () => {
    const { store, seen } = await scripted([refusal(501, 'NotImplemented'), refusal(404, ''), ok()])
    expect([await store.put('a', BYTES), await store.put('a', BYTES)]).toEqual([true, false])
    const requests = seen.map(({ method, headers }) => `${method}${headers['if-none-match'] ?? ''}`)
    expect(requests).toEqual(['PUT*', 'HEAD', 'PUT', 'HEAD'])
  })

  test('an object that is not deleted is reported', async () => {
    const errors = ['NoSuchKey', 'AccessDenied'].map((code) => `<Error><Code>${code}</Code></Error>`)
    const { store } = await scripted([ok(`<DeleteResult>${errors.join('')}</DeleteResult>`)])
    await expectUnavailable(store.remove(['a', 'b', 'c']), 'not deleted 1 of 3 objects (AccessDenied)')
  })

  test('a download that breaks off is repeated, and a range that is ignored is cut out', async () => {
    const { store } = await scripted([
      (response) => response.writeHead(200, { 'content-length': 10 }).write('01', () => response.destroy()),
      ok('0123456789'),
    ])
    expect(textOf(await store.get('a', [3, 4]))).toBe('3456')
  })

  test('a slow download may take long, but a trickle may not', async () => {
    const { store } = await scripted([dripping(1000, 50), dripping(1, 1e9)], { patienceMs: 1500 })
    expect(await store.get('a')).toHaveLength(50_000)
    await expectUnavailable(store.get('a'), 'too slowly')
  })

  test('a large upload that hangs does not get the time of a slow one', async () => {
    const { store } = await scripted([() => {}], { patienceMs: 400 })
    await expectUnavailable(store.put('a', Buffer.alloc(4e6)), 'does not answer')
  })

  test('closing ends a request, and its connection', async () => {
    const { store, seen } = await scripted([() => {}])
    const ended = expectUnavailable(store.get('a'), 'closed')
    await expect.poll(() => seen.length).toBe(1)
    await store.close()
    await ended
    await expect.poll(() => seen[0]!.socket.destroyed).toBe(true)
    await expectAllUnavailable(store, 'closed')
  })
})
