// The network between simulated peers: gossip, and one ordered stream for each pair, which opens, delays, loses data
// and breaks. It keeps the promises of the Network port (in order, at most once, with reports of closed streams), and
// no others. A link has no limit on its rate unless `slow` gives it one (slow-stream.ts).

import { readPlain } from '../../checkpoint/cbor-reader.ts'
import { writePlain } from '../../checkpoint/cbor-writer.ts'
import { decode, encode } from '../../checkpoint/records/codec.ts'
import { share } from '../../checkpoint/shared-buffers.ts'
import type { BootId, PeerId } from '../../mesh/ids.ts'
import type { ProbeResult } from '../../mesh/input.ts'
import type { Fact } from '../../mesh/membership/types.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import { Lane } from '../../node/net/transport/chunks.ts'
import { decodeMeshMessage, flowOf, isUrgent, laneOf } from '../../node/net/transport/codec.ts'
import { LINK_DEAD_MS } from '../../node/net/transport/limits.ts'
import type { Network, NetworkListener, ServiceFrame } from '../../node/ports/ports.ts'
import type { VirtualClock } from './clock.ts'
import { Contact } from './contact.ts'
import { type Bottleneck, SlowEnd, type SlowFrame } from './slow-stream.ts'

export interface SimEndpoint {
  readonly peer: PeerId
  readonly boot: () => BootId
  /** Left out by a peer that accepts every release (mesh/version-mark.ts). */
  readonly newestVersion?: number
  readonly markedVersion?: () => number
  readonly listener: NetworkListener
  /** Runs the function at once, or when the peer continues after a freeze. */
  readonly schedule: (run: () => void) => void
  /** Addresses that a user has given. They are dialled again whenever no peer is connected. */
  readonly seeds: ReadonlySet<PeerId>
  /** They are also dialled while the peer votes on a founder. */
  readonly isVoting?: () => boolean
  wanted: ReadonlySet<PeerId>
}

/** The fate of one message. On a healthy stream, each arrives in order and once. */
export interface Fate {
  readonly lost?: boolean
  /** Extra delay of this message and of all later ones on the stream. */
  readonly heldMs?: number
  /** Extra delay of this message only, so later ones can overtake it. */
  readonly lateMs?: number
  /** A second copy arrives this much later, like a repeated message. */
  readonly againMs?: number
}
export type TrafficKind = 'message' | 'frame' | 'gossip'

/** One direction between two peers. Its names are made once, because each new string has to be hashed again. */
interface SimLink {
  /** `from>to`. */
  readonly name: string
  /** The name of the stream between the two. */
  readonly pair: string
  lastDelivery: number
  /** TCP is repeating a lost packet, and everything after it waits. */
  stalled: Stall | undefined
  bottleneck?: Bottleneck
  /** The sender's end of the open stream, if either direction has a bottleneck. */
  end?: SlowEnd | undefined
}
interface Stall {
  readonly since: number
  readonly held: (() => void)[]
}

/**
 * `noticed`: the streams are closed within a second. `unnoticed`: packets are dropped, and the streams look open until
 * a peer closes them. The transport does that after {@link LINK_DEAD_MS}.
 */
export type CutKind = 'noticed' | 'unnoticed'

/** TCP repeats a packet after this pause, which then doubles each time. */
const FIRST_RESEND_MS = 200

const refuses = ({ markedVersion }: SimEndpoint, { newestVersion = Infinity }: SimEndpoint): boolean =>
  newestVersion < (markedVersion?.() ?? 0)

export class SimNetwork {
  readonly #clock: VirtualClock
  readonly #random: () => number
  /** Every message is encoded, decoded and checked as on the real wire. */
  readonly #wire: boolean
  readonly #endpoints = new Map<PeerId, SimEndpoint>()
  /** Open streams as `a>b` with a < b, each with a number, so that late deliveries of an old stream are dropped. */
  readonly #streams = new Map<string, number>()
  readonly #cut = new Map<string, CutKind>()
  readonly #links = new Map<PeerId, Map<PeerId, SimLink>>()
  #nextStream = 1
  /** The truth about who reaches whom, however the streams look. */
  readonly contact: Contact
  /** The share of packets to a peer that is lost. This makes streams slow, but they lose no data. */
  readonly grey = new Map<PeerId, number>()
  /** Peers whose former process may still run elsewhere on another disk, with the result of a probe. */
  readonly elsewhere = new Map<PeerId, ProbeResult>()
  /** The largest delay in one direction, in milliseconds. */
  maxDelayMs = 5
  delivered = 0
  /** Called for every message of the protocol when it is sent. */
  trace: ((from: PeerId, to: PeerId, message: MeshMessage) => void) | undefined
  /** Called for every other frame when it is sent, such as calls. */
  traceService: ((from: PeerId, to: PeerId, frame: ServiceFrame) => void) | undefined
  /** Returns an extra delay for one message in milliseconds, or loses it. Later messages on the stream are not delayed. */
  fate: ((from: PeerId, to: PeerId, message: MeshMessage) => number | 'lost') | undefined
  /** Returns a random fate for anything that is sent. */
  chaos: ((from: PeerId, to: PeerId, what: TrafficKind) => Fate | undefined) | undefined
  /** Called for a frame that is lost with its stream. True: it was still in its sender's queue, which reports that. */
  isUnsent: (() => boolean) | undefined
  /** Called for every message before its receiver gets it. */
  onDelivery: ((from: PeerId, to: PeerId, message: MeshMessage) => void) | undefined
  /** The last stream of a dead process, by link. Data that is on its way there still arrives before the stream closes. */
  readonly #lastWords = new Map<string, number>()

  constructor(clock: VirtualClock, random: () => number, wire = true) {
    this.#clock = clock
    this.#random = random
    this.#wire = wire
    this.contact = new Contact(() => clock.now)
  }

  attach(endpoint: SimEndpoint): Network {
    this.#endpoints.set(endpoint.peer, endpoint)
    const { peer } = endpoint
    return {
      self: peer,
      addresses: () => [`/sim/${peer}`],
      send: (to, message) => {
        this.trace?.(peer, to, message)
        const fate = this.fate?.(peer, to, message) ?? 0
        if (fate === 'lost') return true
        const read = this.#written(message, received)
        const deliver = (at: NetworkListener, boot: BootId) => {
          this.onDelivery?.(peer, to, message)
          // The hook may have ended the receiver.
          if (this.#endpoints.get(to)?.listener === at) at.message(peer, boot, read())
        }
        const slow = () => ({
          lane: laneOf(message),
          bytes: encode(message),
          flow: flowOf(message),
          isUrgent: isUrgent(message),
        })
        return this.#send(peer, to, 'message', deliver, slow, fate)
      },
      sendService: (to, frame, flow) => {
        this.traceService?.(peer, to, frame)
        const read =
          frame.valuesAt === undefined
            ? this.#written(frame, (bytes) => decode(bytes) as ServiceFrame)
            : inOwnBuffer(frame)
        return this.#send(
          peer,
          to,
          'frame',
          (at, boot) => at.service(peer, boot, read()),
          () => ({
            lane: (frame.to ?? frame.from) ? Lane.relayed : Lane.service,
            bytes: encode(frame),
            flow,
          }),
          0,
          () => endpoint.schedule(() => endpoint.listener.unsent?.(frame)),
        )
      },
      publish: (facts) => this.#publish(peer, facts),
      want: (peers) => {
        endpoint.wanted = new Set(peers.keys())
        for (const other of endpoint.wanted) this.#connect(peer, other)
      },
      relink: (to, boot) => {
        if (this.#boots.get(`${peer}<${to}`) !== boot) return
        this.#close(peer, to)
        this.#connect(peer, to)
      },
      closeOlderThan: () => {
        for (const other of this.#endpoints.values())
          if (refuses(endpoint, other)) this.#close(peer, other.peer)
      },
      queued: (to) => (this.#streams.has(pair(peer, to)) ? (this.#link(peer, to).end?.queued ?? 0) : 0),
      probe: (_addresses, of) =>
        new Promise((resolve) =>
          this.#clock.set(this.maxDelayMs, () => {
            const result = this.#probe(peer, of)
            endpoint.schedule(() => resolve(result))
          }),
        ),
    }
  }

  /** The port of a frozen process accepts, too. */
  #probe(from: PeerId, to: PeerId): ProbeResult {
    if (from === to) return this.elsewhere.get(to) ?? 'refused'
    if (this.#isLost(this.#link(from, to), to) || this.#isLost(this.#link(to, from), from)) return 'unknown'
    return this.#endpoints.has(to) ? 'accepted' : 'refused'
  }

  /** The process has ended: its streams close, and new connections are refused. */
  detach(peer: PeerId): void {
    this.#endpoints.delete(peer)
    for (const key of [...this.#streams.keys()]) {
      const [a, b] = ends(key)
      if (a !== peer && b !== peer) continue
      const stream = this.#streams.get(key)!
      this.#streams.delete(key)
      const other = this.#endpoints.get(a === peer ? b : a)
      const boot = this.#boots.get(`${other?.peer}<${peer}`)
      const link = `${peer}>${other?.peer}`
      if (!other || !boot || this.#cut.has(link)) continue
      if (this.#random() < 0.5) this.#lastWords.set(link, stream)
      this.#clock.set(this.maxDelayMs + this.#random() * 10, () => {
        if (this.#lastWords.get(link) === stream) this.#lastWords.delete(link)
        other.schedule(() => other.listener.disconnected(peer, boot, !this.#endpoints.has(peer)))
      })
    }
  }

  /** The boot that each side of a stream knows. */
  readonly #boots = new Map<string, BootId>()

  /** All bytes from `a` to `b` pass through that bottleneck from now on. */
  slow(a: PeerId, b: PeerId, bottleneck: Bottleneck): void {
    this.#link(a, b).bottleneck = bottleneck
    if (this.#streams.has(pair(a, b)) && !this.#link(a, b).end) this.#pace(a, b)
  }

  #pace(a: PeerId, b: PeerId): void {
    const stream = this.#streams.get(pair(a, b))!
    const endOf = (from: PeerId, to: PeerId): SlowEnd => {
      const link = this.#link(from, to)
      const control: SimLink = { name: link.name, pair: link.pair, lastDelivery: 0, stalled: undefined }
      const { schedule, listener } = this.#endpoints.get(from)!
      const isOpen = (): boolean => this.#streams.get(link.pair) === stream
      link.end = new SlowEnd({
        clock: this.#clock,
        schedule,
        report: (lagMs) => isOpen() && listener.transfer?.(to, lagMs),
        carry: (bytes, isControl, arrived) => {
          if (!isOpen()) return
          const heldMs = link.bottleneck?.pass(bytes, isControl, this.#clock.now) ?? 0
          this.#carry(isControl ? control : link, to, stream, arrived, { heldMs })
        },
      })
      return link.end
    }
    const one = endOf(a, b)
    one.other = endOf(b, a)
    one.other.other = one
  }

  /** Lets nothing pass from `a` to `b` until `mend`. */
  cut(a: PeerId, b: PeerId, cut: CutKind = 'noticed'): void {
    this.#cut.set(`${a}>${b}`, cut)
    this.contact.cut(a, b)
  }

  /** Repairs both directions between the two. An open stream works again at TCP's next attempt. */
  mend(a: PeerId, b: PeerId): void {
    this.#cut.delete(`${a}>${b}`)
    this.#cut.delete(`${b}>${a}`)
    this.contact.mend(a, b)
    this.contact.mend(b, a)
  }

  /** Breaks the stream between the two, with all data on its way. Peers that want it dial again. */
  reset(a: PeerId, b: PeerId): void {
    this.#close(a, b)
  }

  heal(): void {
    for (const name of this.#cut.keys()) this.contact.mend(...ends(name))
    this.#cut.clear()
    this.#dial()
  }

  /** Closes and opens streams, like the time-outs and redials of the real transport. */
  maintain(): void {
    for (const key of [...this.#streams.keys()]) {
      const [a, b] = ends(key)
      if (this.#cut.get(`${a}>${b}`) === 'noticed' || this.#cut.get(`${b}>${a}`) === 'noticed')
        this.#close(a, b)
      else if (this.#isDead(this.#link(a, b)) || this.#isDead(this.#link(b, a))) this.#close(a, b)
    }
    this.#dial()
  }

  #dial(): void {
    const connected = new Set([...this.#streams.keys()].flatMap(ends))
    for (const { peer, seeds, wanted, isVoting } of this.#endpoints.values())
      for (const other of connected.has(peer) && !isVoting?.() ? wanted : new Set([...wanted, ...seeds]))
        this.#connect(peer, other)
  }

  /** The peer has a new boot in the same process, so its streams begin again. */
  reboot(peer: PeerId): void {
    for (const other of this.#endpoints.keys())
      if (other !== peer && this.#streams.has(pair(peer, other))) {
        this.#close(peer, other)
        this.#connect(peer, other)
      }
  }

  #close(a: PeerId, b: PeerId): void {
    if (!this.#streams.delete(pair(a, b))) return
    for (const [at, of] of [
      [a, b],
      [b, a],
    ] as const) {
      const endpoint = this.#endpoints.get(at)
      const boot = this.#boots.get(`${at}<${of}`)
      if (endpoint && boot) endpoint.schedule(() => endpoint.listener.disconnected(of, boot, false))
    }
  }

  #connect(a: PeerId, b: PeerId): void {
    const one = this.#endpoints.get(a)
    const two = this.#endpoints.get(b)
    if (!one || !two || a === b || refuses(one, two) || refuses(two, one)) return
    const { name, pair: key } = this.#link(a, b)
    if (this.#streams.has(key) || this.#cut.has(name) || this.#cut.has(this.#link(b, a).name)) return
    this.#streams.set(key, this.#nextStream++)
    for (const link of [this.#link(a, b), this.#link(b, a)]) {
      link.stalled = undefined
      link.lastDelivery = 0
    }
    if (this.#link(a, b).bottleneck ?? this.#link(b, a).bottleneck) this.#pace(a, b)
    for (const [at, of] of [
      [one, two],
      [two, one],
    ] as const) {
      const boot = of.boot()
      this.#boots.set(`${at.peer}<${of.peer}`, boot)
      at.schedule(() => at.listener.connected(of.peer, boot))
    }
  }

  #send(
    from: PeerId,
    to: PeerId,
    what: TrafficKind,
    deliver: (listener: NetworkListener, boot: BootId) => void,
    slow: () => SlowFrame,
    lateMs = 0,
    unsent?: () => void,
  ): boolean {
    const link = this.#link(from, to)
    const stream = this.#streams.get(link.pair)
    const sender = this.#endpoints.get(from)
    if (stream === undefined || !sender) return false
    const boot = sender.boot()
    const fate = this.chaos?.(from, to, what)
    if (fate?.lost) return true
    const arrived = ({ listener }: SimEndpoint): void => deliver(listener, boot)
    const receiver = this.#endpoints.get(to)!
    if (link.end) link.end.send(slow(), () => arrived(receiver))
    else this.#carry(link, to, stream, arrived, fate, lateMs, unsent)
    return true
  }

  /** Runs `arrived` in the process of `to`, unless the stream has closed by then. */
  #carry(
    link: SimLink,
    to: PeerId,
    stream: number,
    arrived: (receiver: SimEndpoint) => void,
    fate?: Fate,
    lateMs = 0,
    unsent?: () => void,
  ): void {
    // Streams are ordered, so a message cannot overtake an earlier one.
    const travelMs = this.#random() * this.maxDelayMs + (fate?.heldMs ?? 0)
    const at = Math.max(this.#clock.now + travelMs, link.lastDelivery)
    link.lastDelivery = at
    const arrive = () => {
      const receiver = this.#endpoints.get(to)
      const open = this.#streams.get(link.pair) === stream || this.#lastWords.get(link.name) === stream
      if (!receiver || !open) return fate?.againMs === undefined && this.isUnsent?.() ? unsent?.() : undefined
      if (this.#cut.get(link.name) === 'noticed') return
      if (!link.stalled && this.#isLost(link, to)) this.#stall(link, to)
      if (link.stalled) return void link.stalled.held.push(arrive)
      this.delivered++
      receiver.schedule(() => arrived(receiver))
    }
    const afterMs = at - this.#clock.now + lateMs + (fate?.lateMs ?? 0)
    this.#clock.set(afterMs, arrive)
    if (fate?.againMs !== undefined) this.#clock.set(afterMs + fate.againMs, arrive)
  }

  /** Whether a packet that is sent now gets lost. */
  #isLost({ name }: SimLink, to: PeerId): boolean {
    const share = this.#cut.has(name) ? 1 : this.grey.get(to)
    return share !== undefined && this.#random() < share
  }

  /** All later data waits until TCP has delivered the lost packet, or the stream is closed. */
  #stall(link: SimLink, to: PeerId): void {
    const stalled: Stall = { since: this.#clock.now, held: [] }
    link.stalled = stalled
    const tryAgainIn = (ms: number): void =>
      void this.#clock.set(ms, () => {
        if (link.stalled !== stalled) return
        if (this.#isLost(link, to)) return tryAgainIn(2 * ms)
        link.stalled = undefined
        for (const arrive of stalled.held) arrive()
      })
    tryAgainIn(FIRST_RESEND_MS)
  }

  #isDead({ stalled }: SimLink): boolean {
    return stalled !== undefined && this.#clock.now - stalled.since >= LINK_DEAD_MS
  }

  #link(from: PeerId, to: PeerId): SimLink {
    const known = this.#links.get(from)?.get(to)
    if (known) return known
    const link = { name: `${from}>${to}`, pair: pair(from, to), lastDelivery: 0, stalled: undefined }
    this.#links.set(from, (this.#links.get(from) ?? new Map<PeerId, SimLink>()).set(to, link))
    return link
  }

  #publish(from: PeerId, facts: readonly Fact[]): void {
    const slow = () => ({ lane: Lane.protocol, bytes: encode(facts) })
    for (const to of this.#endpoints.keys())
      if (to !== from) this.#send(from, to, 'gossip', (listener) => listener.gossip(from, facts), slow)
  }

  /** Returns the value as the receiver reads it. Without encoding, both sides share the object, so neither may change it. */
  #written<Value>(value: Value, read: (bytes: Uint8Array) => Value): () => Value {
    if (!this.#wire) return () => value
    const bytes = encode(value)
    return () => read(bytes)
  }
}

/** As on a real link, the receiver of large values gets views of a buffer that it may free, whatever the sender does with its own. */
function inOwnBuffer(frame: ServiceFrame): () => ServiceFrame {
  const bytes = writePlain(frame)
  return () => readPlain(share(new Uint8Array(bytes))) as ServiceFrame
}

/** Decodes the bytes like the real transport. If that drops the message, the simulation has found a defect. */
function received(bytes: Uint8Array): MeshMessage {
  const message = decodeMeshMessage(decode(bytes))
  if (!message) throw new Error(`the transport would drop this message: ${JSON.stringify(decode(bytes))}`)
  return message
}

const pair = (a: PeerId, b: PeerId): string => (a < b ? `${a}>${b}` : `${b}>${a}`)
const ends = (key: string): [PeerId, PeerId] => key.split('>') as [PeerId, PeerId]
