// A message can fence a peer. Its new boot then opens streams while the socket's data is still being read.

import { Socket } from 'node:net'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { bootId } from '../../../../mesh/ids.ts'
import { factOf, Peers, ping, type TestPeer, until } from '../test-support/peers.ts'

const peers = new Peers()
afterEach(async () => {
  vi.restoreAllMocks()
  await peers.stop()
})

async function linked(): Promise<[TestPeer, TestPeer]> {
  const [a, b] = await peers.pair()
  a.want(b)
  b.want(a)
  return [a, b]
}

/** `a` starts a new boot at its next message. Resolves with all uncaught errors once that boot has a link to `b`. */
async function errorsOfReboot(a: TestPeer, b: TestPeer, before: () => void): Promise<Error[]> {
  const errors: Error[] = []
  const note = (error: Error): void => void errors.push(error)
  process.on('uncaughtExceptionMonitor', note)
  onTestFinished(() => void process.off('uncaughtExceptionMonitor', note))
  const next = bootId(a.id, 'a'.repeat(32))
  vi.spyOn(a.heard, 'push').mockImplementation((heard) => {
    if (heard?.kind !== 'message') return 0
    before()
    a.boot = next
    a.network.reboot()
    return 0
  })
  await until(() => a.boot === next && a.isLinked(b) && b.isLinked(a), [a, b])
  return errors
}

it('a new boot survives a connection that is reset while the message is handled', async () => {
  const write = vi.spyOn(Socket.prototype, 'write')
  const [a, b] = await linked()
  const socket = (write.mock.contexts as Socket[]).find(
    ({ localPort }) => localPort === b.network.ports()[0],
  )!
  await until(() => {
    b.network.publish([factOf(b)])
    return a.of('gossip').length > 0
  })
  // As after a lost packet, the message and some gossip arrive together. yamux answers the gossip, and that write fails.
  socket.cork()
  b.network.send(a.id, ping(1))
  await new Promise(setImmediate)
  const held = socket.writableLength
  b.network.publish([factOf(b)])
  await until(() => socket.writableLength > held)
  socket.uncork()
  expect(await errorsOfReboot(a, b, () => socket.resetAndDestroy())).toEqual([])
})
