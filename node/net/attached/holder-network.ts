// The network of a peer with a data directory: its links to other machines, and the pipes of its attached processes (ADR 0078).
// It routes by the ID alone, and keeps no table of other machines' processes.
//
//     A.1 ──pipe──▶ holder A ══link══▶ holder B ──pipe──▶ B.2          A.1 ──pipe──▶ holder A ──pipe──▶ A.2
//
// - [machine-speaks-for-its-processes] A link carries only packets from the processes of its own machine, and a pipe only those of
//   its own boot. An attached process has no key, so nothing else shows who has sent a packet.

import { isBytes } from '../../../checkpoint/realms.ts'
import { type BootId, isAttached, machineOf, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import type { ProbeResult } from '../../../mesh/input.ts'
import { LARGE_BYTES } from '../../../mesh/large-messages.ts'
import type { Fact } from '../../../mesh/membership/types.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import type { WarningCode } from '../../../mesh/warning-codes.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { Flow, Network, NetworkListener, ServiceFrame } from '../../ports/ports.ts'
import { CHUNK_BYTES, MAX_QUEUED_SERVICE_BYTES } from '../transport/limits.ts'
import {
  deliver,
  flowOfPacket,
  NO_PAYLOAD,
  type Packet,
  type Pipe,
  type PipeListener,
  packetOf,
  readPacket,
  writePacket,
} from './packets.ts'

/** The service of the frames that carry packets between machines. */
const SERVICE = 'attached'
const CROSSING: ReadonlySet<Packet['kind']> = new Set(['message', 'frame', 'relayed frame'] as const)

interface AttachedEnd {
  readonly pipe: Pipe
  /** Undefined until the process has named it. */
  boot?: BootId
}

export class HolderNetwork implements Network, NetworkListener {
  readonly self: PeerId
  /** The links to other machines, whose listener is this object. Set it before the driver starts. */
  links!: Network
  /** Ends the pipes of processes whose release does not know the mesh version. The directory's holder sets it. */
  detachOlderThan: ((version: number) => void) | undefined
  readonly #driver: MeshDriver
  readonly #processes = new Map<PeerId, AttachedEnd>()

  constructor(driver: MeshDriver) {
    this.self = driver.self
    this.#driver = driver
  }

  /** A process of this machine has opened a pipe. */
  attach(peer: PeerId, pipe: Pipe): PipeListener {
    const end: AttachedEnd = { pipe }
    this.#processes.set(peer, end)
    this.#greet(peer, end)
    return {
      receive: (bytes) => this.#processes.get(peer) === end && this.#fromProcess(peer, end, bytes),
      closed: () => {
        if (this.#processes.get(peer) !== end) return
        this.#processes.delete(peer)
        if (end.boot) this.#driver.disconnected(peer, end.boot, true)
      },
    }
  }

  /** Processes can open their pipes from now on. `running`: those that have not ended. */
  attachable(running: readonly PeerId[]): void {
    this.#driver.attachable(running)
  }

  /** The driver has a new boot. */
  reboot(): void {
    for (const [peer, end] of this.#processes) {
      this.#greet(peer, end)
      if (end.boot) this.#driver.connected(peer, end.boot)
    }
  }

  #greet(to: PeerId, { pipe }: AttachedEnd): void {
    pipe.send(writePacket({ kind: 'boot', from: this.#driver.boot, to, payload: NO_PAYLOAD }))
  }

  #fromProcess(peer: PeerId, end: AttachedEnd, bytes: Uint8Array): void {
    const packet = readPacket(bytes)
    if (packet === undefined || peerOfBoot(packet.from) !== peer) return
    const { kind, from, to } = packet
    if (kind === 'boot') {
      if (end.boot) this.#driver.disconnected(peer, end.boot, false)
      end.boot = from
      return this.#driver.connected(peer, from)
    }
    if (from !== end.boot || !CROSSING.has(kind)) return // [machine-speaks-for-its-processes]
    if (to === this.self) return deliver(packet, this.#driver)
    this.#route(to, bytes)
    // The sender cannot see this queue. Without a report, it would fill the queue with large answers and retries.
    const queued = this.queued(to)
    if (queued > CHUNK_BYTES)
      end.pipe.send(writePacket({ kind: 'queue', from, to, payload: Buffer.from(`${queued}`) }))
  }

  #fromMachine(machine: PeerId, bytes: unknown): void {
    const packet = isBytes(bytes) ? readPacket(bytes) : undefined
    if (packet === undefined || !CROSSING.has(packet.kind)) return
    if (machineOf(peerOfBoot(packet.from)) !== machine || !this.#driver.hears(machine)) return // [machine-speaks-for-its-processes]
    if (packet.to === this.self) deliver(packet, this.#driver)
    else if (machineOf(packet.to) === this.self) this.#route(packet.to, bytes as Uint8Array)
  }

  #route(to: PeerId, packet: Uint8Array | undefined): boolean {
    if (packet === undefined) return false
    if (machineOf(to) !== this.self)
      return this.links.sendService(machineOf(to), frameFor(packet), flowOfPacket(packet))
    const pipe = this.#processes.get(to)?.pipe
    if (pipe === undefined || pipe.queued() + packet.length > MAX_QUEUED_SERVICE_BYTES) return false
    pipe.send(packet)
    return true
  }

  // The Network of the driver

  send(to: PeerId, message: MeshMessage): boolean {
    return isAttached(to)
      ? this.#route(to, packetOf(this.#driver.boot, to, message))
      : this.links.send(to, message)
  }
  sendService(to: PeerId, frame: ServiceFrame, flow?: Flow): boolean {
    return isAttached(to)
      ? this.#route(to, packetOf(this.#driver.boot, to, frame, flow))
      : this.links.sendService(to, frame, flow)
  }
  queued(to: PeerId): number {
    return this.#processes.get(to)?.pipe.queued() ?? this.links.queued(machineOf(to))
  }
  flush(): void {
    this.links.flush?.()
    for (const { pipe } of this.#processes.values()) pipe.flush()
  }
  addresses(): readonly string[] {
    return this.links.addresses()
  }
  publish(facts: readonly Fact[]): void {
    this.links.publish(facts)
  }
  want(peers: ReadonlyMap<PeerId, readonly string[]>): void {
    this.links.want(peers)
  }
  relink(peer: PeerId, boot: BootId): void {
    this.links.relink(peer, boot)
  }
  closeOlderThan(version: number): void {
    this.links.closeOlderThan?.(version)
    this.detachOlderThan?.(version)
  }
  probe(addresses: readonly string[], peer: PeerId): Promise<ProbeResult> {
    return this.links.probe(addresses, peer)
  }

  // The listener of the links

  service(from: PeerId, boot: BootId, frame: ServiceFrame): void {
    if (frame.service === SERVICE) this.#fromMachine(from, frame.body)
    else this.#driver.service(from, boot, frame)
  }
  connected(peer: PeerId, boot: BootId, relay?: PeerId): void {
    this.#driver.connected(peer, boot, relay)
  }
  disconnected(peer: PeerId, boot: BootId, refused: boolean): void {
    this.#driver.disconnected(peer, boot, refused)
  }
  message(from: PeerId, boot: BootId, message: MeshMessage): void {
    this.#driver.message(from, boot, message)
  }
  transfer(peer: PeerId, lagMs: number): void {
    this.#driver.transfer(peer, lagMs)
    const payload = Buffer.from(`${lagMs}`)
    for (const { pipe } of this.#processes.values())
      pipe.send(writePacket({ kind: 'transfer', from: this.#driver.boot, to: peer, payload }))
  }
  unsent(frame: ServiceFrame): void {
    this.#driver.unsent(frame)
  }
  gossip(from: PeerId, facts: readonly Fact[]): void {
    this.#driver.gossip(from, facts)
  }
  warning(code: WarningCode, text: string): void {
    this.#driver.warning(code, text)
  }
}

/** The frame in which a packet crosses to another machine. */
function frameFor(packet: Uint8Array): ServiceFrame {
  const frame = { service: SERVICE, body: packet }
  const large = packet.length >= LARGE_BYTES ? readPacket(packet) : undefined
  return large?.kind === 'frame' ? { ...frame, valuesAt: packet.length - large.payload.length } : frame
}
