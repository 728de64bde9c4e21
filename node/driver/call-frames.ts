// Frames of calls, which travel beside the protocol: over the link to a peer or, without one, through another peer
// (docs/adr/0010-a-lost-link-is-bridged-by-one-hop.md).

import { isBytes } from '../../checkpoint/realms.ts'
import { type BootId, type PeerId, peerOfBoot } from '../../mesh/ids.ts'
import type { CallRelays } from '../../mesh/relays.ts'
import type { Flow, Network, ServiceFrame } from '../ports/ports.ts'
import type { OutgoingFrame, Packing, ServiceListener } from './mesh-handle.ts'

export class CallFrames {
  readonly #network: () => Network | undefined
  readonly #relays: () => CallRelays | undefined
  readonly #stamp: () => number
  readonly #services = new Map<string, { readonly listener: ServiceListener; readonly packing?: Packing }>()
  #sent = 0

  /** The network and the relays are undefined until the driver has started. */
  constructor(network: () => Network | undefined, relays: () => CallRelays | undefined, stamp: () => number) {
    this.#stamp = stamp
    this.#network = network
    this.#relays = relays
  }

  get sent(): number {
    return this.#sent
  }

  on(service: string, listener: ServiceListener, packing?: Packing): void {
    this.#services.set(service, { listener, ...(packing && { packing }) })
  }

  send(to: PeerId, { service, body, flow, hasValues }: OutgoingFrame, isLate: boolean): boolean {
    this.#sent++
    const packed = this.#services.get(service)?.packing?.pack(body) ?? body
    const stamp = this.#stamp() // [stamps-follow-causes]
    const frame: ServiceFrame =
      hasValues && packed === body ? { service, body, stamp, valuesAt: 0 } : { service, body: packed, stamp }
    const relay = this.#relays()?.to(to)
    if (relay !== undefined) return this.#put(relay, { ...frame, to }, to)
    const around = isLate ? this.#relays()?.around(to) : undefined
    if (around !== undefined) this.#put(around, { ...frame, to }, to)
    return this.#put(to, frame, flow)
  }

  /** Over the link to that peer. */
  #put(to: PeerId, frame: ServiceFrame, flow?: Flow): boolean {
    return this.#network()?.sendService(to, frame, flow) === true
  }

  /** Reports an unsent frame to its service, unless this peer was only forwarding it. */
  unsent({ service, body, from }: ServiceFrame): void {
    if (isBytes(body) && from === undefined) this.#services.get(service)?.packing?.unsent(body)
  }

  queued(to: PeerId): number {
    return this.#network()?.queued(this.#relays()?.to(to) ?? to) ?? 0
  }

  received(from: PeerId, boot: BootId, frame: ServiceFrame): void {
    const { service, body, to, from: sender } = frame
    if (to !== undefined) return this.#passOn(to, boot, frame)
    const listener = this.#services.get(service)?.listener
    if (sender === undefined) return listener?.(from, boot, body)
    const peer = peerOfBoot(sender)
    if (this.#relays()?.accepts(peer, sender, from)) listener?.(peer, sender, body)
  }

  #passOn(to: PeerId, from: BootId, { service, body }: ServiceFrame): void {
    this.#sent++
    if (this.#put(to, { service, body, from, stamp: this.#stamp() }, from)) return
    this.#network()?.send(peerOfBoot(from), { kind: 'notRelayed', to })
  }
}
