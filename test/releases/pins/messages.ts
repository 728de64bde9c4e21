// What peers, the processes of a machine, and gateways and their clients send each other.

import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { readPlain } from '../../../checkpoint/cbor-reader.ts'
import { writePlain } from '../../../checkpoint/cbor-writer.ts'
import { FieldReader } from '../../../checkpoint/packing.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import { GRANTS } from '../../../mesh/grants.ts'
import { bootId, type PeerId } from '../../../mesh/ids.ts'
import { Channel } from '../../../node/attach/channel.ts'
import type { RequestType, ServiceListener } from '../../../node/driver/mesh-handle.ts'
import { PeerRequests } from '../../../node/driver/requests.ts'
import { type CallProtocolFrame, readFrame } from '../../../node/kernel/messages/frames.ts'
import { pack, readBody } from '../../../node/kernel/messages/packed.ts'
import { step, vote } from '../../../node/kernel/messages/transaction-frames.ts'
import {
  flowOfPacket,
  KINDS,
  type Packet,
  readPacket,
  writePacket,
} from '../../../node/net/attached/packets.ts'
import { ChunkReader, chunkOf, Lane } from '../../../node/net/transport/chunks.ts'
import * as codec from '../../../node/net/transport/codec.ts'
import { decodeHandshake, encodeHandshake } from '../../../node/net/transport/handshake.ts'
import { decodeInvite, encodeInvite } from '../../../node/net/transport/invite.ts'
import { readSignal, Signal, writeSignal } from '../../../node/net/transport/links/signals.ts'
import { OPERATION_NAMES, type OperationName } from '../../../node/ops/operations.ts'
import { realClock } from '../../../node/ports/real-world.ts'
import * as modules from '../../../node/test-support/formats-of-modules.ts'
import { decodeClientMessage, decodeValue } from '../../../node/web/http/decode.ts'
import { encodeValue } from '../../../node/web/http/encode.ts'
import * as web from '../../../node/web/http/protocol.ts'
import { PRESENT } from '../installed.ts'
import { type Format, type Formats, inSource, membersOf } from './format.ts'

/** Plain data, as it travels in a frame of a link. */
const plain = (shape: (value: unknown) => unknown): Format => ({
  write: (value) => writePlain(value),
  read: (bytes: Buffer) => shape(readPlain(bytes)),
  shape,
})

/** Each module declares its own requests. */
async function requestTypes(): Promise<ReadonlyMap<string, RequestType<unknown, unknown>>> {
  const files = globSync('node/**/!(*.test).ts', { cwd: PRESENT })
    .map((file) => join(PRESENT, file))
    .filter((file) => /= request(Type|ToEachHost)\(/.test(readFileSync(file, 'utf8')))
  const loaded: object[] = await Promise.all(files.map((file) => import(pathToFileURL(file).href)))
  const types = loaded.flatMap(Object.values).filter((each) => typeof each?.answer === 'function')
  return new Map(types.map((type) => [type.kind, type]))
}

const REQUEST_TYPES = await requestTypes()

const request = (part: 'body' | 'answer'): Format => ({
  ...plain((value) => {
    const [kind, content] = value as [string, unknown]
    const type = REQUEST_TYPES.get(kind)
    if (type === undefined) throw new Error(`no file exports the type of the request "${kind}"`)
    return [kind, type[part](content)]
  }),
  kinds: Object.keys(GRANTS.request),
  kindsIn: ([kind]: [string]) => [kind],
})

/** The frames with which P asks these peers whether they have noted a cut, and the answers that it gets. Q refuses. */
async function requestExchange(asked: readonly PeerId[]): Promise<unknown> {
  const type = REQUEST_TYPES.get('cut')!
  const listeners = new Map<string, ServiceListener>()
  const frames: unknown[] = []
  const [asker] = ['P' as PeerId, ...asked].map((self) => {
    const boot = bootId(self, '1')
    const mesh: ConstructorParameters<typeof PeerRequests>[0] = {
      self,
      boot,
      roleOf: () => 'host',
      lagMs: () => 0,
      onService: (service, listener) => void listeners.set(`${self} ${service}`, listener),
      sendService(to, { service, body }) {
        const bytes = writePlain(body)
        frames.push([self, to, service, bytes])
        queueMicrotask(() => listeners.get(`${to} ${service}`)!(self, boot, readPlain(bytes)))
        return true
      },
    }
    const requests = new PeerRequests(mesh, realClock)
    requests.answer(type, () => (self === 'Q' ? Promise.reject(new Error('refused')) : true))
    return requests
  })
  const answers = asked.map((peer) =>
    asker!.ask(peer, type, { id: 'id' }, 10_000).catch(({ message }: Error) => message),
  )
  return { answers: await Promise.all(answers), frames }
}

const PACKED = 'node/kernel/messages/packed.ts'

const packedCall: Format = {
  write: (frame) => pack(frame),
  read: readBody,
  kinds: [
    ...inSource(PACKED, /^const (?!IS_|HAS_)\w+ = (\d+)$/gm).map((kind) => `the kind ${kind}`),
    ...inSource(PACKED, /^const (?:IS|HAS)_\w+ = (\d+)$/gm).map((bit) => `the flag ${bit}`),
  ],
  kindsIn(frame: CallProtocolFrame, bytes: Buffer) {
    if (frame.kind !== 'call') return [`the kind ${bytes[0]}`]
    const reader = new FieldReader(bytes)
    for (let texts = frame.key ? 7 : 5; texts > 0; texts--) reader.text()
    for (let counts = 7; counts > 0; counts--) reader.count()
    const flags = reader.count()
    const bits = Array.from({ length: 31 }, (_, n) => 2 ** n).filter((bit) => flags & bit)
    return [`the kind ${bytes[0]}`, ...bits.map((bit) => `the flag ${bit}`)]
  },
}

interface Exchange {
  readonly kind: string
  readonly body?: unknown
  readonly answer?: unknown
  /** The message of an error that the other side throws. */
  readonly error?: string
  readonly isAborted?: true
}

/** A channel whose socket takes given bytes, and keeps the written ones. */
function tappedChannel(): { channel: Channel; give(input: Buffer): void; written(): Promise<Buffer> } {
  const chunks: Buffer[] = []
  const socket = new Duplex({
    read() {},
    write(chunk, _encoding, done) {
      chunks.push(chunk)
      done()
    },
  })
  return {
    channel: new Channel(socket, (referent) => new Reference(referent)),
    give: (input) => void socket.push(input),
    async written() {
      while (chunks.length === 0) await nextTurn()
      return Buffer.concat(chunks)
    },
  }
}

/** One question between a holder and an attached process, and its answer. */
const attachExchange: Format = {
  async write({ kind, body, answer, error, isAborted }: Exchange) {
    const [asking, asked] = [tappedChannel(), tappedChannel()]
    void asking.channel.ask(kind, body, { signal: isAborted && AbortSignal.abort() })
    asked.channel.handler = () =>
      error ? Promise.reject(Object.assign(new Error(error), { stack: '' })) : answer
    asked.give(await asking.written())
    return [await asking.written(), await asked.written()]
  },
  async read([question, reply]: [Buffer, Buffer]) {
    const [asking, asked] = [tappedChannel(), tappedChannel()]
    const heard = Promise.withResolvers<{ kind: string; body: unknown; signal: AbortSignal | undefined }>()
    asked.channel.handler = (kind, body, { signal }) => heard.resolve({ kind, body, signal })
    asked.give(question)
    const { kind, body, signal } = await heard.promise
    const outcome = asking.channel.ask(kind, body).then(
      (answer) => ({ answer }),
      ({ message }: Error) => ({ error: message }),
    )
    asking.give(reply)
    return { kind, body, ...(await outcome), isAborted: signal?.aborted }
  },
  kinds: [
    ...inSource('node/attach/protocol.ts', /^ {2}readonly (\w+)\??:/gm),
    ...inSource('node/attach/protocol.ts', /'(\w+)'/g, 'type Refusal ='),
    ...inSource('node/attach/holder.ts', /\bkind === '(?!once)(\w+)'/g),
  ],
}

type WithBody = readonly [message: web.ClientMessage | web.GatewayMessage, body?: unknown]

const withBody = ([message, body]: WithBody): string =>
  web.encodeMessage(message, body === undefined ? undefined : web.encodeBody(body))

const nameIn = (table: object, code: unknown): string | undefined =>
  Object.entries(table).find(([, each]) => each === code)?.[0]

export const MESSAGES: Formats = {
  handshake: {
    write: (message) => Buffer.from(encodeHandshake(message)).toString(),
    read: (text: string) => decodeHandshake(Buffer.from(text)),
    shape: (message) => decodeHandshake(encodeHandshake(message)),
  },
  invite: {
    write: encodeInvite,
    read: (text: string) => ({ ...decodeInvite(text), secret: Buffer.from(decodeInvite(text).secret) }),
  },
  chunk: {
    write: ([lane, payload]: [keyof typeof Lane, Buffer]) => chunkOf(Lane[lane], payload),
    read(bytes: Buffer) {
      const frames: unknown[] = []
      new ChunkReader((lane, payload) => frames.push(nameIn(Lane, lane), payload)).push(bytes)
      return frames
    },
    kinds: Object.keys(Lane),
  },
  signal: {
    write: ([kind, value]: [keyof typeof Signal, number]) => writeSignal(Signal[kind], value),
    read: (bytes: Buffer) => [nameIn(Signal, readSignal(bytes)?.kind), readSignal(bytes)?.value],
    kinds: Object.keys(Signal),
  },
  message: { ...plain(codec.decodeMeshMessage), write: codec.encodeMessage },
  gossip: { ...plain(codec.decodeFacts), write: codec.encodeFacts },
  'service frame': {
    write: codec.encodeService,
    read: (bytes: Buffer) =>
      codec.readBytesFrame(bytes) ??
      codec.decodeRelayedFrame(readPlain(bytes)) ??
      codec.decodeServiceFrame(readPlain(bytes)),
    kinds: Object.keys(GRANTS.frame),
  },
  'call frame': plain(readFrame),
  'packed call': packedCall,
  'transaction step': {
    write: (value) => encode(value),
    read: (bytes: Buffer) => step(decode(bytes)),
    shape: step,
  },
  'transaction vote': {
    write: (value) => encode(value),
    read: (bytes: Buffer) => vote(decode(bytes)),
    shape: vote,
  },
  'watch frame': plain(modules.readWatchFrame),
  'connection frame': plain(modules.readStreamFrame),
  request: request('body'),
  answer: request('answer'),
  'request exchange': { write: requestExchange },
  'states answer': { write: modules.encodeStates, read: modules.decodeStates },
  'attach packet': {
    write: (packet: Packet) => writePacket(packet),
    read: (bytes: Buffer) => ({ ...readPacket(bytes), flow: flowOfPacket(bytes) }),
    kinds: KINDS,
  },
  'attach exchange': attachExchange,
  /** The result has those of a line's operations that a holder does not know. */
  'attach operation': {
    write: (names: OperationName[]) => names.filter((name) => !OPERATION_NAMES.includes(name)),
    kinds: OPERATION_NAMES,
  },
  'client message': {
    write: withBody,
    read(text: string) {
      const { message, body } = decodeClientMessage(text)
      return body === '' ? [message] : [message, decodeValue(body, 'devalue', 10_000).value]
    },
    shape: ([message]: WithBody) => decodeClientMessage(web.encodeMessage(message)),
  },
  'gateway message': {
    write: withBody,
    read(text: string) {
      const { message, body } = web.decodeGatewayMessage(text)
      return body === undefined ? [message] : [message, body]
    },
    kinds: membersOf('node/web/http/protocol.ts', 'GatewayMessage'),
  },
  'gateway JSON': { write: (value) => encodeValue(value, 'json') },
  /** The prefix and the length of each piece of a message with that many characters. */
  'gateway pieces': {
    write: (length: number) => web.piecesOf('x'.repeat(length)).map((piece) => [piece[0], piece.length - 1]),
    read(pieces: [string, number][]) {
      const joiner = new web.PieceJoiner()
      return pieces.map(([prefix, length]) => joiner.add(prefix + 'x'.repeat(length))).at(-1)?.length
    },
  },
}
