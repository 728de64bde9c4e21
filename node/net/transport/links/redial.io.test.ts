// The causes of a failed dial are read from libp2p's texts, which an update of it can change.

import { type AddressInfo, createServer } from 'node:net'
import { afterEach, it, onTestFinished } from 'vitest'
import { Peers, until } from '../test-support/peers.ts'

const peers = new Peers()
afterEach(() => peers.stop())

it('knows the result of a dial of a missing peer: nobody, another peer or another program was there', async () => {
  const [a, b, c] = [await peers.start(), await peers.start(), await peers.start()]
  const mail = createServer((socket) => {
    socket.on('error', () => {})
    socket.write(`220 mail.example ESMTP, ${'and a long greeting, '.repeat(5)}\r\n`)
  })
  await new Promise<void>((resolve) => mail.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void mail.close())
  const { port } = mail.address() as AddressInfo
  const gone = createServer()
  await new Promise<void>((resolve) => gone.listen(0, '127.0.0.1', resolve))
  const closed = (gone.address() as AddressInfo).port
  await new Promise((resolve) => gone.close(resolve))
  const places = [
    [`/ip4/127.0.0.1/tcp/${closed}`, new RegExp(`^127\\.0\\.0\\.1:${closed}: connection refused$`)],
    [c.addresses[0]?.replace(/\/p2p\/.*/, '') ?? '', /: another peer listens there$/],
    [`/ip4/127.0.0.1/tcp/${port}`, /: something else than actor-mesh listens there$/],
  ] as const
  for (const [address, says] of places) {
    a.network.want(new Map([[b.id, [address]]]))
    const why = (): string => {
      const dial = a.network.missing().get(b.id)
      return dial?.kind === 'failed' ? dial.error.message : ''
    }
    await until(() => says.test(why()), [a])
  }
  a.want(b)
  await until(() => a.network.missing().size === 0, [a, b])
})
