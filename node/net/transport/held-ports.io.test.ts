// [libp2p-on-first-contact]

import { once } from 'node:events'
import { connect } from 'node:net'
import { webSockets } from '@libp2p/websockets'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { type PeerOptions, Peers, until } from './test-support/peers.ts'

const peers = new Peers()
afterEach(() => peers.stop())

/** The first message of libp2p, which the other side repeats. */
const GREETING = '\x13/multistream/1.0.0\n'

/** `load` is called when libp2p starts. */
async function alone(options: PeerOptions = {}) {
  const load = vi.fn(async () => {})
  const transports = [Object.assign(webSockets(), { load })]
  const peer = await peers.start({ isAlone: true, transports, ...options })
  return { peer, load, port: peer.network.ports()[0]! }
}

async function socketTo(port: number) {
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  onTestFinished(() => void socket.destroy())
  await once(socket, 'connect')
  return socket
}

test('libp2p answers the socket that has made it start, and one that was silent until then', async () => {
  const { load, port } = await alone()
  const sockets = [await socketTo(port), await socketTo(port)]
  expect(load).not.toHaveBeenCalled()
  for (const socket of sockets) {
    socket.write(GREETING)
    expect(String(await once(socket, 'data'))).toBe(GREETING)
  }
  expect(load).toHaveBeenCalledOnce()
})

test('two peers that were alone meet, and their addresses stay the same', async () => {
  const [{ peer: a }, { peer: b }] = [await alone(), await alone({ listen: ['0.0.0.0:0', '127.0.0.1:0'] })]
  const addresses = () => [a.addresses, b.addresses, b.network.ports()]
  const before = addresses()
  a.want(b)
  await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
  expect(addresses()).toEqual(before)
})

test('an excluded address cannot make libp2p start', async () => {
  const { peer, load, port } = await alone({ deny: ['127.0.0.1'] })
  ;(await socketTo(port)).write(GREETING)
  await until(() => peer.of('warning').length > 0)
  expect(load).not.toHaveBeenCalled()
})

test('a held port is in use until the stop', async () => {
  const { peer, port } = await alone()
  const listen = [`127.0.0.1:${port}`]
  await expect(alone({ listen })).rejects.toMatchObject({ code: 'PORT_IN_USE' })
  await peer.network.stop()
  await alone({ listen })
})

test('a stop while libp2p starts leaves the port free', async () => {
  const { peer, load, port } = await alone()
  const stopped = new Promise((resolve) => load.mockImplementation(async () => resolve(peer.network.stop())))
  ;(await socketTo(port)).write(GREETING)
  await stopped
  await alone({ listen: [`127.0.0.1:${port}`] })
})

test('if libp2p cannot start later, the log says what to do', async () => {
  const error = vi.fn()
  const { load, port } = await alone({ logger: { debug() {}, warn() {}, error } })
  const err = new Error('the files are gone')
  load.mockRejectedValue(err)
  ;(await socketTo(port)).write(GREETING)
  await until(() => error.mock.calls.length > 0)
  expect(error.mock.calls).toEqual([[{ err }, expect.stringContaining('restarted')]])
})
