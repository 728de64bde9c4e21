// A peer that uses nothing of the project. It shows what has to be on the wire to join a mesh, read its registry and call
// an actor.

import { createHash, createHmac, createPrivateKey, randomBytes, sign } from 'node:crypto'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { Encoder } from 'cbor-x'
import { createLibp2p } from 'libp2p'

type Invite = {
  readonly id: string
  readonly meshKey: string
  readonly secret: Uint8Array
  readonly addresses: readonly string[]
}
type Message = Readonly<Record<string, unknown>>

/** Messages, and values inside of them. */
const plain = new Encoder({ useRecords: false, mapsAsObjects: true, tagUint8Array: true })
export const values = new Encoder({ useRecords: true, mapsAsObjects: false, tagUint8Array: true })

const LAST = 0x80
const Lane = { handshake: 0, control: 1, membership: 2, protocol: 3, service: 4 }

function readInvite(invite: string): Invite {
  const bytes = Buffer.from(invite.replace(/^mesh2-\w{8}-/, ''), 'base64url')
  const payload = bytes.subarray(0, -4)
  if (!createHash('sha256').update(payload).digest().subarray(0, 4).equals(bytes.subarray(-4)))
    throw new Error('a mistyped invite')
  const { i: id, k: meshKey, s: secret, a: addresses } = plain.decode(payload)
  return { id, meshKey, secret, addresses }
}

function proofOf(secret: Uint8Array, peer: string): string {
  const key = Buffer.concat([Buffer.from('302e020100300506032b657004220420', 'hex'), secret])
  const text = Buffer.from(`actor-mesh/1 admits ${peer}`)
  return sign(null, text, createPrivateKey({ key, format: 'der', type: 'pkcs8' })).toString('base64url')
}

export class SecondPeer {
  readonly id: string
  readonly boot: string
  readonly stop: () => Promise<void>
  readonly #send: (bytes: Uint8Array) => void
  #read = Buffer.alloc(0)
  /** Incomplete frames, by lane. */
  readonly #chunks = new Map<number, Uint8Array[]>()
  #arrived: Message[] = []
  #wake: () => void = () => {}

  private constructor(id: string, send: (bytes: Uint8Array) => void, stop: () => Promise<void>) {
    this.id = id
    this.boot = `${id}/${randomBytes(16).toString('hex')}`
    this.#send = send
    this.stop = stop
  }

  static async join(text: string): Promise<SecondPeer> {
    const invite = readInvite(text)
    const { addresses } = invite
    const node = await createLibp2p({
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
    })
    const stream = await node.dialProtocol(multiaddr(addresses[0]!), '/actor-mesh/1')
    const peer = new SecondPeer(
      node.peerId.toString(),
      (bytes) => void stream.send(bytes),
      async () => node.stop(),
    )
    stream.addEventListener('message', ({ data }) => peer.#receive(data.subarray()))
    await peer.#shakeHands(invite, addresses[0]!.split('/p2p/')[1]!)
    return peer
  }

  /** Resolves with the next message, or handshake message, of that kind. Earlier ones are dropped. */
  async next(kind: string): Promise<Message> {
    return this.#next((message) => message['kind'] === kind)
  }

  send(message: Message): void {
    const isMembership = message['kind'] === 'ping' || message['kind'] === 'pong'
    this.#frame(isMembership ? Lane.membership : Lane.protocol, plain.encode(message))
  }

  /** The committed blocks of a registry log, decoded. */
  async follow(log: string): Promise<readonly Uint8Array[]> {
    const blocks: Uint8Array[] = []
    this.send({ kind: 'follow', log, from: 0 })
    for (;;) {
      const records = (await this.next('records')) as { from: number; blocks: Uint8Array[]; commit: number }
      if (records.from !== blocks.length || records.blocks.length === 0) continue
      blocks.push(...records.blocks)
      if (blocks.length >= records.commit) return blocks
      this.send({ kind: 'follow', log, from: blocks.length })
    }
  }

  /** The answer to a frame of the service `call`. */
  async call(frame: Message): Promise<Message> {
    this.#frame(Lane.service, plain.encode({ service: 'call', body: { kind: 'call', ...frame }, stamp: 0 }))
    const { body } = await this.#next(
      ({ body }) => (body as Message | undefined)?.['token'] === frame['token'],
    )
    return (body as Message)['answer'] as Message
  }

  async #shakeHands({ id, meshKey, secret }: Invite, other: string): Promise<void> {
    const mark = (from: string, to: string): string =>
      createHmac('sha256', meshKey).update(`actor-mesh/1 mark ${from} ${to}`).digest('hex').slice(0, 32)
    const say = (message: Message): void => this.#frame(Lane.handshake, Buffer.from(JSON.stringify(message)))
    say({ kind: 'hello', version: 8, newest: 9 }) // mesh versions 2 and 3
    const { marks } = (await this.next('challenge'))['credentials'] as { marks: readonly string[] }
    if (!marks.includes(mark(other, this.id))) throw new Error('it does not know the mesh')
    const credentials = { proofs: [proofOf(secret, this.id)], marks: [mark(this.id, other)], invite: id }
    const self = { boot: this.boot, name: 'second', addresses: [] }
    say({ kind: 'proof', credentials, self })
    await this.next('welcome')
    if (this.id < other) say({ kind: 'open' })
    else await this.next('open')
  }

  async #next(wanted: (message: Message) => boolean): Promise<Message> {
    for (;;) {
      const at = this.#arrived.findIndex(wanted)
      const message = this.#arrived[at]
      this.#arrived = this.#arrived.slice(at + 1)
      if (message !== undefined) return message
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  /** No frame here is larger than a chunk. */
  #frame(lane: number, payload: Uint8Array): void {
    const header = Buffer.alloc(4)
    header.writeUInt32BE(payload.length)
    header[0] = lane | LAST
    this.#send(Buffer.concat([header, payload]))
  }

  #receive(bytes: Uint8Array): void {
    this.#read = Buffer.concat([this.#read, bytes])
    while (this.#read.length >= 4 && this.#read.length >= 4 + this.#read.readUIntBE(1, 3)) {
      const end = 4 + this.#read.readUIntBE(1, 3)
      const first = this.#read[0]!
      const lane = first & ~LAST
      const chunks = [...(this.#chunks.get(lane) ?? []), this.#read.subarray(4, end)]
      this.#read = this.#read.subarray(end)
      this.#chunks.set(lane, first & LAST ? [] : chunks)
      if (first & LAST) this.#take(lane, Buffer.concat(chunks))
    }
  }

  #take(lane: number, frame: Buffer): void {
    if (lane === Lane.control) {
      if (frame[0] === 1) this.#frame(Lane.control, Uint8Array.of(2))
      if (frame[0] === 3) this.#frame(Lane.control, Uint8Array.of(4, ...frame.subarray(1)))
      return
    }
    if (lane === Lane.handshake) this.#arrived.push(JSON.parse(frame.toString()))
    else if (lane === Lane.service && frame[0]! <= 64) this.#arrived.push(unpacked(frame))
    else this.#arrived.push(plain.decode(frame))
    this.#wake()
  }
}

/** A service frame with a packed result. */
function unpacked(frame: Buffer): Message {
  const service = frame.toString('latin1', 1, 1 + frame[0]!)
  const body = frame.subarray(1 + frame[0]! + 6) // after the stamp
  const end = 3 + body.readUInt16BE(1)
  const answer = { kind: 'result', result: body.subarray(end) }
  return { service, body: { kind: 'answer', token: body.toString('utf8', 3, end), answer } }
}
