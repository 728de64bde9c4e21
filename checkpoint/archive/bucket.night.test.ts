// Against SeaweedFS, MinIO and Garage, each of which is skipped where it is not installed. A scripted server gives the answers of other stores.

import { execFile } from 'node:child_process'
import { createHash, randomBytes, randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { BucketObjects, type BucketOptions } from './bucket.ts'
import type { CredentialsOption } from './bucket-credentials.ts'
import { bucketPlaceOf } from './bucket-place.ts'
import { type ListingHints, MOST_READ_BYTES, StoreUnavailable } from './object-store.ts'
import { probe, probeName } from './probe.ts'
import { OF_A_PEER, OF_A_RESTORE } from './repetition.ts'
import { trustedCertificate } from './test-support/certificate.ts'
import { conformsToObjectStore, namesIn, textOf } from './test-support/conformance.ts'
import { isInstalled, type Server, startGarage, startMinio } from './test-support/other-servers.ts'
import { hasSeaweed, listen, type Seaweed, startSeaweed } from './test-support/seaweed.ts'

const BYTES = Buffer.from('bytes')
const WRONG = { accessKeyId: 'HUSHID', secretAccessKey: 'HUSHSECRET', sessionToken: 'HUSHTOKEN' }

function open(url: string, credentials: CredentialsOption, options: BucketOptions = {}): BucketObjects {
  const persistence = { readMs: 500, writeMs: 500 }
  const store = new BucketObjects(bucketPlaceOf(url), credentials, { persistence, ...options })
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

const lacksOf = async (store: BucketObjects, now = Date.now()) =>
  (await probe(store, probeName(now), now)).map(({ ability }) => ability)

function takesHints(fresh: () => BucketObjects): void {
  test('[listings-avoid-markers]: a listing can end after its first name, or begin in the middle', async () => {
    const store = fresh()
    for (const n of [7, 6, 5, 4, 3, 2, 1]) await store.put(`a/${n}`, BYTES)
    await store.remove(['a/1', 'a/4', 'a/6'])
    const namesBy = async (hints: ListingHints): Promise<string[][]> => {
      const pages: string[][] = []
      for await (const page of store.pages('a/', hints)) pages.push(page.map(({ name }) => name))
      return pages
    }
    const pages = await namesBy({ firstPage: 1 })
    expect(pages.find((page) => page.length > 0)).toEqual(['a/2'])
    expect(pages.flat()).toEqual(['a/2', 'a/3', 'a/5', 'a/7'])
    expect(await namesBy({ after: 'a/4' })).toEqual([['a/5', 'a/7']])
  })
}

describe.each([
  ['minio', startMinio, true],
  ['garage', startGarage, false],
] as const)('a bucket of %s (needs it on the PATH)', (program, start, hasConditions) => {
  describe.runIf(isInstalled(program))('as a store', () => {
    let server: Server
    beforeAll(async () => {
      server = await start()
    })
    afterAll(() => server?.stop())

    conformsToObjectStore(
      async () => {
        const url = server.url(randomUUID())
        return () => open(url, server.credentials)
      },
      { hasConditions },
    )

    takesHints(() => open(server.url(randomUUID()), server.credentials))

    test('the probe finds out whether it keeps conditions, and leaves nothing', async () => {
      const store = open(server.url(randomUUID()), server.credentials)
      expect(await lacksOf(store)).toEqual(hasConditions ? [] : ['conditions'])
      expect(await namesIn(store)).toEqual([])
    })
  })
})

describe.skipIf(!hasSeaweed).each([
  ['plain', false],
  ['with TLS and versions', true],
])('a bucket of SeaweedFS, %s (needs weed on the PATH)', (_, isHosted) => {
  let seaweed: Seaweed
  beforeAll(async () => {
    seaweed = await startSeaweed({ isHosted })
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

  takesHints(fresh)

  test('a probe finds no lack, and removes only the old objects of other probes', async () => {
    const store = fresh()
    const now = Date.now()
    const [old, ...kept] = [probeName(now - 86_400_000), probeName(now - 1000), 'probes/notes']
    for (const name of [old!, ...kept]) await store.put(name, BYTES)
    expect(await lacksOf(store, now)).toEqual([])
    expect(await namesIn(store)).toEqual(kept)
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
    const env = {
      ...seaweed.env,
      AWS_ENDPOINT_URL_S3: isHosted ? seaweed.endpoint : seaweed.endpoint.replace('127.0.0.1', 'localhost'),
    }
    expect(await outputOf('s3://archive/of-env', env)).toBe('true\n')
    expect(await outputOf('s3://archive', { ...seaweed.env, AWS_PROFILE: 'none' })).toMatch(
      /^there are no credentials for it\. Set AWS_ACCESS_KEY_ID.*\n$/,
    )
  })
})

describe('the answers of other stores', () => {
  type Answer = (response: ServerResponse, request: IncomingMessage) => unknown

  /** Gives the answers in turn, and the last one for ever. HEAD finds nothing, unless `hasHeads`. */
  async function scripted(
    answers: readonly Answer[],
    {
      hasHeads = false,
      credentials = WRONG,
      ...options
    }: BucketOptions & { hasHeads?: boolean; credentials?: CredentialsOption } = {},
  ) {
    const seen: IncomingMessage[] = []
    const server = createServer((request, response) => {
      if (request.method === 'HEAD' && !hasHeads) return void response.writeHead(404).end()
      const answer = answers[seen.push(request) - 1] ?? answers.at(-1)!
      request.resume().on('end', () => answer(response, request))
    })
    onTestFinished(() => server.close().closeAllConnections())
    return {
      store: open(`s3://bucket?endpoint=http://127.0.0.1:${await listen(server)}`, credentials, options),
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
    [refusal(307, 'TemporaryRedirect'), 'Write region=<its region>'],
    [refusal(301, '', { location: 'https://HUSH' }), 'redirects to another address (301)'],
    [refusal(308, '', { location: 'https://HUSH' }), 'Write that address as the endpoint'],
    [refusal(403, 'InvalidObjectState'), 'cold storage such as Glacier'],
    [refusal(400, 'AuthorizationHeaderMalformed'), 'another region'],
    [refusal(400, 'ExpiredToken'), '(ExpiredToken), because they have expired'],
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
      const { store, seen } = await scripted(
        [
          refusal(404, ''),
          (response) => response.destroy(),
          refusal(404, ''), // The first put is still on its way.
          refusal(412, 'PreconditionFailed'),
          (response) =>
            response
              .setHeader('x-amz-meta-writer', isOwn ? seen[1]!.headers['x-amz-meta-writer']! : 'other')
              .end(),
        ],
        { hasHeads: true },
      )
      expect(await store.put('a', BYTES)).toBe(isOwn)
    },
  )

  test.each([
    ['refuses', [refusal(501, 'NotImplemented'), refusal(404, '')], 'HEAD PUT* HEAD PUT HEAD'],
    ['ignores', [], 'HEAD PUT* HEAD'],
  ])('in a store that %s conditions, a put looks first', async (_, answers, expected) => {
    const { store, seen } = await scripted([refusal(404, ''), ...answers, ok()], { hasHeads: true })
    expect([await store.put('a', BYTES), await store.put('a', BYTES)]).toEqual([true, false])
    const requests = seen.map(({ method, headers }) => `${method}${headers['if-none-match'] ?? ''}`)
    expect(requests.join(' ')).toBe(expected)
  })

  test('once a condition has failed, a put is one request', async () => {
    const { store, seen } = await scripted([ok(), refusal(412, 'PreconditionFailed'), ok()], {
      hasHeads: true,
    })
    expect([await store.probeConditions('probe'), await store.put('a', BYTES)]).toEqual([true, true])
    expect(seen.map(({ method }) => method)).toEqual(['PUT', 'PUT', 'PUT'])
  })

  test('puts and deletions have Content-MD5, and no other checksum', async () => {
    const { store, seen } = await scripted([ok(), ok('<DeleteResult></DeleteResult>')])
    await store.put('a', BYTES)
    await store.remove(['a'])
    expect(seen[0]!.headers['content-md5']).toBe(createHash('md5').update(BYTES).digest('base64'))
    for (const { headers } of seen)
      expect(Object.keys(headers).filter((name) => /md5|checksum/.test(name))).toEqual(['content-md5'])
  })

  test.each([501, 400])('a store that refuses batches with %i is asked for each object', async (status) => {
    const { store, seen } = await scripted([
      refusal(status, 'NotImplemented'),
      refusal(404, 'NoSuchKey'),
      ok(),
    ])
    await store.remove(['a', 'b'])
    expect(seen.map(({ method }) => method)).toEqual(['POST', 'DELETE', 'DELETE'])
  })

  const page = (keys: readonly string[], next?: string): string =>
    `<ListBucketResult><IsTruncated>${next !== undefined}</IsTruncated><NextContinuationToken>${next}</NextContinuationToken>${keys
      .map((key) => `<Contents><Key>${key}</Key></Contents>`)
      .join('')}</ListBucketResult>`

  test('a listing may have empty pages, repeats, and keys that were not asked for', async () => {
    const { store } = await scripted([
      ok(page(['a/2', 'a/', 'ab/1', 'a/../b', '/a/1'], 'x')),
      ok(page([], 'y')),
      ok(page(['a/2', 'a/1'])),
    ])
    expect(await namesIn(store, 'a/')).toEqual(['a/1', 'a/2'])
  })

  test('[store-reads-are-bounded]: a listing whose pages go round in a circle ends', async () => {
    let pages = 0
    const { store } = await scripted([(response) => response.end(page([], `${pages++ % 2}`))])
    await expectUnavailable(store.list(''), 'does not end')
  })

  const endless =
    (status: number): Answer =>
    (response) => {
      const write = () => response.write(Buffer.alloc(1e6, ' '))
      response.writeHead(status).on('drain', write)
      write()
    }

  test('[store-reads-are-bounded]: an object without end is cut off', async () => {
    const { store } = await scripted([endless(200)])
    expect((await store.get('a'))?.length).toBe(MOST_READ_BYTES)
    expect(await store.get('a', [2e6, 5])).toHaveLength(5)
  })

  test('[store-reads-are-bounded]: so are an error and a page without end', async () => {
    await expectAllUnavailable((await scripted([endless(400)])).store, 'S3 API')
    await expectUnavailable((await scripted([endless(200)])).store.list(''), 'S3 API')
  })

  /** A bucket for one object, in which one kind of request gets another answer. */
  async function bucketWith(odd: string, answer: Answer) {
    let key: string | undefined
    const usual: Answer = (response, request) => {
      const { method, url } = request
      const kind = url!.includes('list-type') ? 'LIST' : method === 'PUT' && key ? 'PUT again' : method
      if (kind === odd) answer(response, request)
      else if (kind === 'PUT again') refusal(412, 'PreconditionFailed')(response, request)
      else if (kind === 'LIST') response.end(page(key ? [key] : []))
      else if (method === 'GET') (key ? ok('1') : refusal(404, 'NoSuchKey'))(response, request)
      else {
        key = method === 'PUT' ? /probes[^?]+/.exec(url!)![0] : undefined
        response.end(method === 'PUT' ? '' : '<DeleteResult></DeleteResult>')
      }
    }
    return (await scripted([usual])).store
  }

  test.each([
    ['PUT', refusal(403, 'AccessDenied'), 'write', '(AccessDenied) to write objects'],
    ['PUT', refusal(400, 'InvalidRequest'), 'write', 'refuses to write objects (400 InvalidRequest)'],
    ['PUT again', ok(), 'conditions', 'ignores If-None-Match'],
    ['GET', refusal(403, 'AccessDenied'), 'read', 'to read objects'],
    ['LIST', refusal(403, 'AccessDenied'), 'list', 'to list objects'],
    ['LIST', ok(page([])), 'list', 'does not show an object'],
    ['POST', refusal(403, 'AccessDenied'), 'delete', 'to delete objects'],
    ['POST', ok('<DeleteResult></DeleteResult>'), 'delete', 'still has an object'],
  ])('the probe names what is lacking (%#: %s)', async (odd, answer, ability, why) => {
    expect(await probe(await bucketWith(odd, answer), probeName(0), 0)).toEqual([
      { ability, why: expect.stringContaining(why) },
    ])
  })

  test('a bucket that is busy lacks nothing', async () => {
    await expectUnavailable(lacksOf(await bucketWith('POST', refusal(503, 'SlowDown'))), 'busy')
  })

  test('an object that is not deleted is reported', async () => {
    const errors = ['NoSuchKey', 'AccessDenied'].map((code) => `<Error><Code>${code}</Code></Error>`)
    const { store } = await scripted([ok(`<DeleteResult>${errors.join('')}</DeleteResult>`)])
    await expectUnavailable(store.remove(['a', 'b', 'c']), 'not deleted 1 of 3 objects (AccessDenied)')
  })

  test('a key that fails in a busy store is deleted again, alone, and no permission is blamed', async () => {
    const failed = ok('<DeleteResult><Error><Key>b</Key><Code>InternalError</Code></Error></DeleteResult>')
    const { store, seen } = await scripted([failed, ok('<DeleteResult></DeleteResult>'), failed])
    await store.remove(['a', 'b', 'c'])
    const [all, one] = seen.map(({ headers }) => Number(headers['content-length']))
    expect(all! - one!).toBe(2 * '<Object><Key>a</Key></Object>'.length)
    await expectUnavailable(store.remove(['b']), '(InternalError), because it is busy')
  })

  const begun =
    (status: number, then: (response: ServerResponse) => void): Answer =>
    (response) =>
      response.writeHead(status, { 'content-length': 1000 }).write('<Li', () => then(response))
  const hiccups: readonly (readonly [string, Answer])[] = [
    ['500', refusal(500, 'InternalError')],
    ['503', refusal(503, 'SlowDown')],
    ['429', refusal(429, 'TooManyRequests')],
    ["a proxy's page", (response) => response.writeHead(502).end('<html>Bad Gateway')],
    ['a reset', (response) => response.destroy()],
    ['silence', () => {}],
    ['a body that breaks', begun(200, (response) => response.destroy())],
    ['a body that hangs', begun(200, () => {})],
    ['an error that breaks', begun(404, (response) => response.destroy())],
  ]

  test.each(hiccups)(
    '[reads-outlast-hiccups]: a download and a page of a listing outlast %s',
    async (_, hiccup) => {
      const options = { patienceMs: 300, persistence: OF_A_PEER }
      const thrice = [hiccup, hiccup, hiccup]
      const { store } = await scripted(
        [...thrice, ok('<List>'), ok(page(['a'], 'x')), ...thrice, ok(page(['b']))],
        options,
      )
      expect(textOf(await store.get('a'))).toBe('<List>')
      expect(await namesIn(store)).toEqual(['a', 'b'])
    },
  )

  test('[reads-outlast-hiccups]: a download goes on where it has broken off, however often', async () => {
    const bytes = randomBytes(40_000)
    const piece: Answer = (response, { headers }) => {
      const from = Number(/\d+/.exec(headers.range ?? '0')![0])
      const range = { 'content-range': `bytes ${from}-39999/40000`, 'content-length': bytes.length - from }
      response
        .writeHead(206, range)
        .write(bytes.subarray(from, from + 4000), () => setTimeout(() => response.destroy(), 30))
    }
    const { store } = await scripted([piece], { persistence: { readMs: 0, writeMs: 0 } })
    expect(bytes.equals((await store.get('a'))!)).toBe(true)
    expect(bytes.subarray(5, 30_005).equals((await store.get('a', [5, 30_000]))!)).toBe(true)
  })

  test('a refusal is not repeated, and closing ends the repetitions of anything else', async () => {
    const { store, seen } = await scripted([ok(), refusal(403, 'AccessDenied'), refusal(503, 'SlowDown')], {
      persistence: OF_A_RESTORE,
    })
    await store.get('a')
    await expectUnavailable(store.get('a'), 'AccessDenied')
    expect(seen).toHaveLength(2)
    const ended = expectUnavailable(store.get('a'), 'closed')
    await expect.poll(() => seen.length, { timeout: 5000 }).toBeGreaterThan(5)
    await store.close()
    await ended
  })

  test('a request that is refused for the time of this machine is repeated with that of the store', async () => {
    const date = new Date(Date.now() + 3600_000).toUTCString()
    const { store } = await scripted([refusal(403, 'RequestTimeTooSkewed', { date }), ok('1')])
    expect(textOf(await store.get('a'))).toBe('1')
  })

  test('a function gives new credentials before the old ones expire, and when those are refused', async () => {
    let calls = 0
    const credentials = async () => ({
      accessKeyId: `KEY${++calls}`,
      secretAccessKey: 'HUSH',
      expiration: calls === 1 ? new Date(Date.now() + 60_000) : undefined,
    })
    const { store, seen } = await scripted([ok(), ok(), refusal(400, 'ExpiredToken'), ok()], { credentials })
    for (let n = 0; n < 4; n++) await store.get('a')
    const keys = seen.map(({ headers }) => /KEY\d/.exec(headers.authorization!)![0])
    expect(keys).toEqual(['KEY2', 'KEY2', 'KEY2', 'KEY3', 'KEY3'])
  })

  test('a function for credentials may fail or hang for a while, and its errors show no secret', async () => {
    const credentials = vi
      .fn<() => Promise<typeof WRONG>>()
      .mockRejectedValueOnce(new Error('HUSH'))
      .mockReturnValueOnce(new Promise(() => {}))
      .mockResolvedValue(WRONG)
    const { store } = await scripted([ok('1')], { credentials, patienceMs: 300, persistence: OF_A_PEER })
    expect(textOf(await store.get('a'))).toBe('1')
    for (const [given, advice] of [
      [() => Promise.reject(new Error('HUSH')), 'gives its credentials has failed'],
      [() => ({ AccessKeyId: 'HUSH' }) as never, 'must return an accessKeyId'],
    ] as const)
      await expectAllUnavailable((await scripted([ok()], { credentials: given })).store, advice)
  })

  /** A store with TLS. `take` gets the uploads, and all else finds nothing. */
  async function uploadingTo(take: RequestListener): Promise<BucketObjects> {
    const directory = await mkdtemp(join(tmpdir(), 'bucket-'))
    const server = createTlsServer(await trustedCertificate(directory), (request, response) =>
      request.method === 'PUT' ? take(request, response) : refusal(404, 'NoSuchKey')(response, request),
    )
    await rm(directory, { recursive: true })
    onTestFinished(() => server.close().closeAllConnections())
    return open(`s3://bucket?endpoint=https://127.0.0.1:${await listen(server)}`, WRONG, { patienceMs: 1000 })
  }

  test('an upload over TLS may take many times the patience, as long as it moves', async () => {
    let uploads = 0
    const store = await uploadingTo(async (request, response) => {
      uploads++
      for await (const chunk of request) await sleep((chunk as Buffer).length / 20_000)
      response.end()
    })
    expect(await store.put('a', Buffer.alloc(60e6))).toBe(true)
    expect(uploads).toBe(1)
  })

  test('an upload that buffers have swallowed gets more time if the store answers other requests', async () => {
    const store = await uploadingTo((request, response) => {
      request.resume()
      void store
        .get('other')
        .then(() => sleep(300))
        .then(() => store.get('other'))
        .then(() => sleep(1200))
        .then(
          () => response.end(),
          () => {},
        )
    })
    expect(await store.put('a', Buffer.alloc(1e6))).toBe(true)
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
