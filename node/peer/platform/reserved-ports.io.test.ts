import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { ReservedPorts } from './reserved-ports.ts'

async function listenOnce(wanted: number): Promise<number> {
  const server = createServer().listen(wanted, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

test('a reserved port refuses connections, and takes one server after the other', async () => {
  const reserved = new ReservedPorts()
  onTestFinished(() => reserved.free())
  const port = await reserved.take()
  await expect(once(connect(port, '127.0.0.1'), 'connect')).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  expect([await listenOnce(port), await listenOnce(port)]).toEqual([port, port])
})

test('freeing does not leave a reservation waiting', async () => {
  const reserved = new ReservedPorts()
  const taking = reserved.take()
  for (let ticks = 0; ticks < 3; ticks++) await new Promise((resolve) => process.nextTick(resolve))
  reserved.free()
  await expect(taking).rejects.toThrow('freed')
})

test.runIf(process.platform === 'linux')(
  'nobody else gets a reserved port after its server has ended',
  async () => {
    const reserved = new ReservedPorts()
    onTestFinished(() => reserved.free())
    const ports = await reserved.takeMany(100)
    for (const port of ports) await listenOnce(port)
    // Linux chooses among about 7,000 ports, so without a reservation seven of these would hit one.
    for (let tries = 0; tries < 500; tries++) expect(ports).not.toContain(await listenOnce(0))
  },
)
