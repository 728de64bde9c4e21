// The network of an attached process: one pipe to the holder of its data directory, which routes everything (holder-network.ts).
// The pipe ends with that holder, and the next holder gives it another.

import { type BootId, machineOf, type PeerId } from '../../../mesh/ids.ts'
import type { ProbeResult } from '../../../mesh/input.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { Flow, Network, ServiceFrame } from '../../ports/ports.ts'
import { MAX_QUEUED_SERVICE_BYTES } from '../transport/limits.ts'
import {
  deliver,
  NO_PAYLOAD,
  type Packet,
  type Pipe,
  type PipeListener,
  packetOf,
  readPacket,
  writePacket,
} from './packets.ts'

/** A holder reports a long queue with each packet that joins it, and never its end. So a report counts only this long. */
const QUEUE_REPORT_MS = 100

const numberIn = ({ payload }: Packet): number => Number(Buffer.from(payload).toString())

export class ProcessNetwork implements Network {
  readonly self: PeerId
  readonly #driver: MeshDriver
  readonly #holder: PeerId
  readonly #queues = new Map<PeerId, { readonly bytes: number; readonly at: number }>()
  #pipe: Pipe | undefined
  #holderBoot: BootId | undefined

  constructor(driver: MeshDriver) {
    this.self = driver.self
    this.#driver = driver
    this.#holder = machineOf(driver.self)
  }

  /** A holder has taken this process. */
  connect(pipe: Pipe): PipeListener {
    this.#pipe = pipe
    this.#greet()
    return {
      receive: (bytes) => this.#pipe === pipe && this.#receive(bytes),
      closed: () => {
        if (this.#pipe !== pipe) return
        this.#pipe = undefined
        this.#relink(undefined)
      },
    }
  }

  /** The driver has a new boot. */
  reboot(): void {
    this.#greet()
    this.#relink(this.#holderBoot)
  }

  #greet(): void {
    this.#pipe?.send(
      writePacket({ kind: 'boot', from: this.#driver.boot, to: this.#holder, payload: NO_PAYLOAD }),
    )
  }

  #relink(boot: BootId | undefined): void {
    const before = this.#holderBoot
    this.#holderBoot = boot
    if (before) this.#driver.disconnected(this.#holder, before, false)
    if (boot) this.#driver.connected(this.#holder, boot)
  }

  #receive(bytes: Uint8Array): void {
    const packet = readPacket(bytes)
    if (packet === undefined) return
    if (packet.kind === 'boot') return this.#relink(packet.from)
    if (packet.kind === 'transfer') return this.#driver.transfer(packet.to, numberIn(packet))
    if (packet.kind !== 'queue') return deliver(packet, this.#driver)
    const { now } = this.#driver
    for (const [peer, { at }] of this.#queues) if (now - at > QUEUE_REPORT_MS) this.#queues.delete(peer)
    this.#queues.set(packet.to, { bytes: numberIn(packet), at: now })
  }

  send(to: PeerId, content: MeshMessage | ServiceFrame, flow?: Flow): boolean {
    const packet = this.#pipe && packetOf(this.#driver.boot, to, content, flow)
    if (!this.#pipe || !packet || this.#pipe.queued() + packet.length > MAX_QUEUED_SERVICE_BYTES) return false
    this.#pipe.send(packet)
    return true
  }
  sendService(to: PeerId, frame: ServiceFrame, flow?: Flow): boolean {
    return this.#driver.isLinked(to) && this.send(to, frame, flow)
  }
  queued(to: PeerId): number {
    const report = this.#queues.get(to)
    const atHolder = report && this.#driver.now - report.at <= QUEUE_REPORT_MS ? report.bytes : 0
    return atHolder + (this.#pipe?.queued() ?? 0)
  }
  flush(): void {
    this.#pipe?.flush()
  }

  // The holder does these for the whole machine.

  addresses(): readonly string[] {
    return []
  }
  publish(): void {}
  want(): void {}
  relink(): void {}
  async probe(): Promise<ProbeResult> {
    return 'unknown'
  }
}
