import { once } from 'node:events'
import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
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
