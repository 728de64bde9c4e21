import { once } from 'node:events'
import { mkdir, mkdtemp, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { servePage } from './page.ts'

/** A request for a large file, from a client that reads nothing. */
async function asked() {
  const folder = await mkdtemp(join(tmpdir(), 'mesh-page-'))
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
  client.write('GET /film HTTP/1.1\r\nhost: page\r\n\r\n')
  const [request, response] = await once(server, 'request')
  return { response, serve: () => servePage(folder, 50)(request, response) }
}

test('a client that hangs up while its file is looked for does not end the process', async () => {
  const { response, serve } = await asked()
  const served = serve()
  response.destroy()
  await expect(served).resolves.toBeUndefined()
})

test('a client that reads nothing is cut off', async () => {
  const { response, serve } = await asked()
  serve()
  await once(response, 'close')
  expect(response.writableFinished).toBe(false)
})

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
])('%s %s is answered with %i', async (method, path, status) => {
  const outside = await mkdtemp(join(tmpdir(), 'mesh-page-'))
  await mkdir(join(outside, 'page/.git'), { recursive: true })
  for (const file of ['secret', '.env', 'page/tls.key', 'page/index.html', 'page/.git/config'])
    await writeFile(join(outside, file), 'text')
  await symlink(join(outside, '.env'), join(outside, 'page/settings'))
  await symlink('/dev/null', join(outside, 'page/device'))
  const server = createServer(servePage(join(outside, 'page'))).listen(0, '127.0.0.1')
  onTestFinished(async () => {
    server.close().closeAllConnections()
    await rm(outside, { recursive: true })
  })
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const [response] = await once(request({ host: '127.0.0.1', port, method, path }).end(), 'response')
  expect(response.resume().statusCode).toBe(status)
  expect(response.headers).toMatchObject({
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'SAMEORIGIN',
  })
})
