// Links between plain TCP servers that echo, in place of peers.

import { connect, createServer, type Server, type Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ProxiedLinks } from './proxied.ts'
import { abort } from './proxy.ts'

async function linked(): Promise<ProxiedLinks> {
  const links = await ProxiedLinks.open(2)
  onTestFinished(() => links.end())
  return links
}

/** Stands for peer 1. Ends with the test. */
async function echo(links: ProxiedLinks): Promise<Server & { readonly sockets: Set<Socket> }> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => {})
    socket.pipe(socket)
  })
  await new Promise<void>((resolve) => server.listen(links.ports[1], '127.0.0.1', resolve))
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return Object.assign(server, { sockets })
}

const via = (links: ProxiedLinks): number => links.routes(0).find(({ port }) => port === links.ports[1])!.via

/** Connects from peer 0 to peer 1. Rejects if the connection fails. */
function dial(links: ProxiedLinks): Promise<Socket & { heard: string }> {
  return new Promise((resolve, reject) => {
    const socket = Object.assign(connect({ host: '127.0.0.1', port: via(links) }), { heard: '' })
    onTestFinished(() => void socket.destroy())
    socket.on('data', (bytes: Buffer) => {
      socket.heard += bytes
    })
    socket.once('connect', () => resolve(socket))
    socket.once('error', reject)
  })
}

/** The same, but waits until peer 1 runs and has answered. */
async function dialled(links: ProxiedLinks): ReturnType<typeof dial> {
  const socket = await vi.waitFor(() => dial(links), { timeout: 5000 })
  socket.write('!')
  await vi.waitFor(() => expect(socket.heard).toBe('!'), { timeout: 5000 })
  socket.heard = ''
  return socket
}

test('bytes arrive in order', async () => {
  const links = await linked()
  await echo(links)
  const socket = await dialled(links)
  for (let n = 0; n < 100; n++) socket.write(`${n},`)
  await expect.poll(() => socket.heard).toBe(Array.from({ length: 100 }, (_, n) => `${n},`).join(''))
})

test('a cut holds the data of one direction, which arrives after the repair', async () => {
  const links = await linked()
  const server = await echo(links)
  const socket = await dialled(links)
  links.set(0, 1, { cut: true })
  socket.write('there')
  for (const far of server.sockets) far.write('back')
  await expect.poll(() => socket.heard).toContain('back')
  expect(socket.heard).not.toContain('there')
  expect(links.routes(0)[0]).toMatchObject({ cut: true })
  links.healAll()
  await expect.poll(() => socket.heard).toContain('there')
})

test('a delay applies to each direction for which it is set', async () => {
  const links = await linked()
  await echo(links)
  const socket = await dialled(links)
  links.set(0, 1, { delayMs: 60 })
  links.set(1, 0, { delayMs: 60 })
  const sent = performance.now()
  socket.write('late')
  await vi.waitFor(() => expect(socket.heard).toBe('late'), { interval: 5 })
  expect(performance.now() - sent).toBeGreaterThanOrEqual(119)
})

test('a limited direction has the right speed, and loses nothing', async () => {
  const links = await linked()
  await echo(links)
  const socket = await dialled(links)
  links.set(0, 1, { bytesPerSecond: 100_000 })
  const sent = performance.now()
  const text = 'x'.repeat(30_000)
  socket.write(text)
  await vi.waitFor(() => expect(socket.heard).toBe(text), { timeout: 5000, interval: 5 })
  expect(performance.now() - sent).toBeGreaterThan(150)
})

test('a dead target refuses connections, and accepts them when it is back', async () => {
  const links = await linked()
  await expect(dial(links)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  const server = await echo(links)
  const socket = await dialled(links)
  const ended = new Promise((resolve) => socket.once('close', resolve))
  server.close()
  for (const far of server.sockets) far.destroy()
  await ended
  // The dialling side learns of the end only when a new connection would be refused.
  await expect(dial(links)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  await echo(links)
  await dialled(links)
})

test('a reset ends connections, and allows new ones', async () => {
  const links = await linked()
  await echo(links)
  const socket = await dialled(links)
  const ended = new Promise((resolve) => socket.once('close', resolve))
  socket.on('error', () => {})
  links.reset(0, 1)
  await ended
  await dialled(links)
})

test.each(['open', 'ending'])('a connection that is %s is closed when it is aborted', async (state) => {
  const links = await linked()
  await echo(links)
  const socket = await dialled(links)
  const closed = new Promise((resolve) => socket.once('close', resolve))
  if (state === 'ending') socket.end()
  abort(socket)
  await closed
})
