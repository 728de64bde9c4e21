import { once } from 'node:events'
import { mkdir, mkdtemp, rm, symlink, truncate, utimes, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { servePage } from './page.ts'
import { folderWith, serving } from './test-support/pages.ts'

/** A request for a large file or a folder, from a client that reads nothing. */
async function asked(path: '/film' | '/docs' = '/film') {
  const folder = await mkdtemp(join(tmpdir(), 'mesh-page-'))
  await mkdir(join(folder, 'docs'))
  await writeFile(join(folder, 'film'), '')
  await truncate(join(folder, 'film'), 2 ** 28)
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {})
  onTestFinished(async () => {
    client.destroy()
    server.close()
    await rm(folder, { recursive: true })
  })
  client.write(`GET ${path} HTTP/1.1\r\nhost: page\r\n\r\n`)
  const [request, response] = await once(server, 'request')
  return { response, serve: () => servePage(folder, { patienceMs: 50 })(request, response) }
}

test('a client that hangs up while its file is looked for does not end the process', async () => {
  const { response, serve } = await asked()
  const served = serve()
  response.destroy()
  await expect(served).resolves.toBeUndefined()
})

test('nothing is looked up for a client that has hung up while it waited', async () => {
  const { response, serve } = await asked('/docs')
  response.destroy()
  await serve()
  expect(response.statusCode).not.toBe(301)
})

test('a client that reads nothing is cut off', async () => {
  const { response, serve } = await asked()
  serve()
  await once(response, 'close')
  expect(response.writableFinished).toBe(false)
})

const PAGE = [
  'tls.key',
  'index.html',
  '.git/config',
  '.well-known/security.txt',
  '.well-known/.hidden',
  'docs/.well-known/a',
]

test.each([
  ['GET', '/?room=a', 200],
  ['HEAD', '/index.html', 200],
  ['POST', '/', 405],
  ['GET', '/.git/config', 404],
  ['GET', '/%2egit/config', 404],
  ['GET', '/../secret', 404],
  ['GET', '/..%2fsecret', 404],
  ['GET', '/device', 404],
  ['GET', '/settings', 404],
  ['GET', '/tls.key', 404],
  ['GET', 'http://elsewhere/../..', 404],
  ['GET', '/%00', 404],
  ['GET', '/%', 404],
  ['GET', '/docs', 301],
  ['GET', '//docs', 404],
  ['GET', '/.well-known/security.txt', 200],
  ['GET', '/.well-known/.hidden', 404],
  ['GET', '/.well-known/linked', 404],
  ['GET', '/.well-known/../.git/config', 404],
  ['GET', '/docs/.well-known/a', 404],
])('%s %s is answered with %i', async (method, path, status) => {
  const files = ['secret', '.env', ...PAGE.map((name) => `page/${name}`)]
  const outside = folderWith(Object.fromEntries(files.map((name) => [name, 'text'])))
  await symlink(join(outside, '.env'), join(outside, 'page/settings'))
  await symlink(join(outside, '.env'), join(outside, 'page/.well-known/linked'))
  await symlink('/dev/null', join(outside, 'page/device'))
  const get = await serving(servePage(join(outside, 'page')))
  expect(await get(path, {}, method)).toMatchObject({
    status,
    headers: { 'x-content-type-options': 'nosniff', 'x-frame-options': 'SAMEORIGIN' },
  })
})

const BROWSER = { accept: 'text/html,*/*;q=0.8', 'sec-fetch-dest': 'document' }

test.each([
  ['/rooms/plan', BROWSER, 'index'],
  ['/rooms/plan/?day=1', {}, 'index'],
  ['/users/ada.lovelace', BROWSER, 'index'],
  ['/packages/three.js', BROWSER, 'index'],
  ['/about', BROWSER, 'about'],
  ['/docs/', BROWSER, 'docs'],
  ['/gone.js', {}, 404],
  ['/gone.js', { accept: 'text/html' }, 404],
  ['/gone', { accept: '*/*', 'sec-fetch-dest': 'script' }, 404],
  ['/api/rooms', { accept: 'application/json' }, 404],
  ['/robots.txt', {}, 404],
  ['/assets/gone.js', BROWSER, 404],
  ['/.well-known/gone', BROWSER, 404],
])('%s with the headers %j gets %s', async (path, headers, expected) => {
  const folder = folderWith({ 'index.html': 'index', 'about.html': 'about', 'docs/index.html': 'docs' })
  const { status, body } = await (await serving(servePage(folder)))(path, headers)
  expect(status === 200 ? body : status).toBe(expected)
})

test.each([
  ['assets/index-B3xK9aQz.js', 'public, max-age=31536000, immutable'],
  ['assets/logo-C-_x9aQz.svg', 'public, max-age=31536000, immutable'],
  ['assets/my-calendar.js', 'no-cache'],
  ['assets/Inter-SemiBold.woff2', 'no-cache'],
  ['assets/photo-20240101.jpg', 'no-cache'],
  ['sw.js', 'no-cache'],
  ['index.html', 'no-cache'],
])('%s may be cached as %s', async (name, expected) => {
  const get = await serving(servePage(folderWith({ [name]: 'text' })))
  expect((await get(`/${name}`)).headers['cache-control']).toBe(expected)
})

test('[tag-names-the-content]: a browser gets the next release, though size and time are the same', async () => {
  const release = async (html: string, time: number) => {
    const folder = folderWith({ 'index.html': html })
    await utimes(join(folder, 'index.html'), time, time)
    return serving(servePage(folder))
  }
  const older = await release('old', 1)
  const twin = await release('old', 2)
  const newer = await release('new', 1)
  const { etag } = (await older('/')).headers
  expect((await twin('/', { 'if-none-match': `W/${etag}` })).status).toBe(304)
  expect((await newer('/', { 'if-none-match': etag })).body).toBe('new')
  expect((await newer('/', { 'if-modified-since': new Date().toUTCString() })).body).toBe('new')
  expect((await twin('/', { range: 'bytes=1-', 'if-range': etag })).body).toBe('ld')
  expect((await newer('/', { range: 'bytes=1-', 'if-range': etag })).body).toBe('new')
})

test.each(['/app.js', '/gone.js', '/rooms/plan', '/.env'])(
  '[page-takes-turns]: a flood of %s gets two answers in an iteration of the event loop',
  async (path) => {
    const page = servePage(folderWith({ 'index.html': 'index', 'app.js': 'script' }))
    const held: Parameters<typeof page>[] = []
    const get = await serving((...args) => held.push(args))
    const answers = Array.from({ length: 50 }, () => get(path))
    await expect.poll(() => held.length).toBe(answers.length)
    for (const args of held) page(...args)
    for (let before = 0; before < held.length;) {
      await setImmediate()
      const answered = held.filter(([, response]) => response.headersSent).length
      expect(answered - before).toBeLessThanOrEqual(2)
      before = answered
    }
    await Promise.all(answers)
  },
)
