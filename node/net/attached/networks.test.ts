import { expect, test, vi } from 'vitest'
import { attachedPeer, type BootId, bootId, type PeerId, peerId } from '../../../mesh/ids.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { Network, ServiceFrame } from '../../ports/ports.ts'
import { MAX_QUEUED_SERVICE_BYTES } from '../transport/limits.ts'
import { HolderNetwork } from './holder-network.ts'
import { NO_PAYLOAD, packetOf, writePacket } from './packets.ts'
import { ProcessNetwork } from './process-network.ts'

const frame = { service: 'test', body: { n: 1 } }
const bootOf = (peer: PeerId, digit = '0'): BootId => bootId(peer, digit.repeat(32))

function driverOf(self: PeerId) {
  const heard = { service: vi.fn(), warning: vi.fn(), connected: vi.fn(), disconnected: vi.fn() }
  return { self, boot: bootOf(self), now: 0, hears: (): boolean => true, isLinked: () => true, ...heard }
}

/** Two linked machines with a process each. Everything arrives at once, and `queued` is what a test says. */
function twoMachines() {
  const [a, b] = ['12D3KooWA', '12D3KooWB'].map((name, at) => {
    const self = peerId(name)
    const [driver, processDriver] = [driverOf(self), driverOf(attachedPeer(self, 'p1'))]
    const holder = new HolderNetwork(driver as unknown as MeshDriver)
    const network = new ProcessNetwork(processDriver as unknown as MeshDriver)
    const queued = { link: 0, toProcess: 0, toHolder: 0 }
    holder.links = {
      queued: () => queued.link,
      sendService: (_: PeerId, sent: ServiceFrame) => {
        ;[b, a][at]!.holder.service(self, driver.boot, sent)
        return true
      },
    } as unknown as Network
    const early: Uint8Array[] = []
    let toProcess = (packet: Uint8Array): void => void early.push(packet)
    const flush = (): void => {}
    const atHolder = holder.attach(processDriver.self, {
      send: (packet) => toProcess(packet),
      queued: () => queued.toProcess,
      flush,
    })
    const atProcess = network.connect({ send: atHolder.receive, queued: () => queued.toHolder, flush })
    toProcess = atProcess.receive
    early.forEach(toProcess)
    return { driver, holder, queued, atHolder, process: { ...processDriver, driver: processDriver, network } }
  }) as [TestMachine, TestMachine]
  return { a, b }
}

interface TestMachine {
  readonly driver: ReturnType<typeof driverOf>
  readonly holder: HolderNetwork
  readonly queued: Record<'link' | 'toProcess' | 'toHolder', number>
  readonly atHolder: ReturnType<HolderNetwork['attach']>
  readonly process: TestMachine['driver'] & { driver: TestMachine['driver']; network: ProcessNetwork }
}

test('a frame of a process reaches its holder, another machine and a process there, under its own boot', () => {
  const { a, b } = twoMachines()
  for (const { self, service } of [a.driver, b.driver, b.process]) {
    expect(a.process.network.sendService(self, frame)).toBe(true)
    expect(service.mock.calls).toEqual([[a.process.self, a.process.boot, frame]])
  }
})

test('[machine-speaks-for-its-processes]: neither a pipe nor a link carries the packets of another sender', () => {
  const { a, b } = twoMachines()
  const overLink = (body: unknown) =>
    b.holder.service(a.driver.self, a.driver.boot, { service: 'attached', body })
  for (const to of [a.driver.self, b.driver.self, b.process.self]) {
    for (const from of [
      a.driver.boot,
      bootOf(a.process.self, '1'),
      bootOf(attachedPeer(a.driver.self, 'p2')),
    ])
      a.atHolder.receive(packetOf(from, to, frame)!)
    for (const from of [b.driver.boot, b.process.boot, bootOf(peerId('12D3KooWC'))])
      overLink(packetOf(from, to, frame))
  }
  // Only its own holder tells a process of a new boot.
  overLink(writePacket({ kind: 'boot', from: a.driver.boot, to: b.process.self, payload: NO_PAYLOAD }))
  // As for an expelled machine.
  b.driver.hears = () => false
  a.process.network.sendService(b.process.self, frame)
  for (const { service } of [a.driver, b.driver, b.process]) expect(service).not.toHaveBeenCalled()
  expect(b.process.connected.mock.calls).toEqual([[b.driver.self, b.driver.boot]])
})

test('garbage is dropped, with a warning if its sender is known, and the pipe goes on', () => {
  const { a } = twoMachines()
  const packet = {
    kind: 'frame',
    from: a.process.boot,
    to: a.driver.self,
    payload: Uint8Array.of(255),
  } as const
  for (const bytes of [
    NO_PAYLOAD,
    Uint8Array.of(1, 255),
    writePacket(packet).subarray(0, 50),
    writePacket(packet),
  ])
    a.atHolder.receive(bytes)
  a.process.network.sendService(a.driver.self, frame)
  expect(a.driver.warning.mock.calls).toEqual([['BAD_MESSAGE', expect.stringContaining(a.process.self)]])
  expect(a.driver.service).toHaveBeenCalledOnce()
})

test('a full pipe takes nothing more, and a process learns of a long queue at its holder for a while', () => {
  const { a, b } = twoMachines()
  a.queued.link = 2 ** 20
  a.process.network.sendService(b.process.self, frame)
  expect(a.process.network.queued(b.process.self)).toBe(2 ** 20)
  a.process.driver.now += 1000
  expect(a.process.network.queued(b.process.self)).toBe(0)

  a.queued.toProcess = a.queued.toHolder = MAX_QUEUED_SERVICE_BYTES
  expect(a.holder.sendService(a.process.self, frame)).toBe(false)
  expect(a.process.network.sendService(a.driver.self, frame)).toBe(false)
})

test('a holder tells a new boot of a process from its end', () => {
  const { a } = twoMachines()
  const [first, second] = [a.process.boot, bootOf(a.process.self, '1')]
  a.process.driver.boot = second
  a.process.network.reboot()
  a.atHolder.closed()
  expect(a.driver.disconnected.mock.calls).toEqual([
    [a.process.self, first, false],
    [a.process.self, second, true],
  ])
  expect(a.holder.sendService(a.process.self, frame)).toBe(false)
})
