// What arrives over the network, from the first byte of a connection to a command of the registry.

import { deepStrictEqual, equal, ok } from 'node:assert/strict'
import { once } from 'node:events'
import type { MessageStream } from '@libp2p/interface'
import { Encoder } from 'cbor-x'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { VALUE } from '../../../checkpoint/records/patches.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import { type ShapeReader, tryRead } from '../../../checkpoint/shapes.ts'
import type { BootId, LogKey, PeerId } from '../../../mesh/ids.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import { applyIssued } from '../../../mesh/registry/apply.ts'
import { BlockReader, snapshotBlocks } from '../../../mesh/registry/blocks.ts'
import { emptyRegistry, encodeRegistry, type RegistryTable } from '../../../mesh/registry/state.ts'
import type { IssuedCommand } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../../node/api/errors.ts'
import { CULPRIT } from '../../../node/kernel/activation/poison/culprits.ts'
import { difference } from '../../../node/kernel/draft/diff.ts'
import { MEMBER } from '../../../node/kernel/messages/member-requests.ts'
import { pack, readBody } from '../../../node/kernel/messages/packed.ts'
import { PRELOAD } from '../../../node/kernel/messages/preload-request.ts'
import { fromFrame, toFrame } from '../../../node/kernel/messages/remote-error.ts'
import { IS_RUNNING, step, vote } from '../../../node/kernel/messages/transaction-frames.ts'
import {
  BLOCKS,
  DUE,
  LENGTH,
  NAMES,
  PLACES,
  RANGE,
  SUMMARY,
  TRACES,
} from '../../../node/kernel/storage/inventory/journal-requests.ts'
import { CONNECTION_SECTION, readStreamFrame } from '../../../node/modules/connections/index.ts'
import { digestOfValue, nextValue, readWatchFrame } from '../../../node/modules/watches/index.ts'
import { deliver, NO_PAYLOAD, packetOf, readPacket, writePacket } from '../../../node/net/attached/packets.ts'
import {
  acrossNetworks,
  dialable,
  isOfOneMachine,
  probeTargets,
} from '../../../node/net/transport/addresses.ts'
import { ChunkReader, LANES, type Lane } from '../../../node/net/transport/chunks.ts'
import {
  decodeFacts,
  decodeMeshMessage,
  decodePlain,
  decodeRelayedFrame,
  decodeServiceFrame,
  encodeMessage,
  encodeService,
  readBytesFrame,
} from '../../../node/net/transport/codec.ts'
import {
  decodeHandshake,
  encodeHandshake,
  type HandshakeMessage,
} from '../../../node/net/transport/handshake.ts'
import { FrameQueue } from '../../../node/net/transport/links/frame-queue.ts'
import { connect, encrypter, secure } from '../../../node/net/transport/test-support/noise-pair.ts'
import { boot, commands, fact, log, peer, samples } from '../../../node/net/transport/test-support/samples.ts'
import { METRICS } from '../../../node/ops/observe/metrics-schema.ts'
import { COPIES } from '../../../node/ops/observe/readiness.ts'
import { OFFERS } from '../../../node/web/http/offers.ts'
import { PAGE_PART } from '../../../node/web/http/page-parts.ts'
import { BATCH } from '../../../node/web/http/streams.ts'
import { json } from '../envelopes.ts'
import { type Targets, target } from '../target.ts'

const plain = (value: unknown): Uint8Array => Buffer.from(encodeMessage(value as MeshMessage)!)
function fromPlain(bytes: Uint8Array): unknown {
  const decoded = decodePlain(bytes)
  return decoded.ok ? decoded.value : undefined
}

const untagged = new Encoder({ useRecords: false, tagUint8Array: false })
const withBuffers = (value: unknown): unknown => fromPlain(Buffer.from(untagged.encode(value)))

/** Equal, except that bytes may have another class and that CBOR has no -0. */
const same = (one: unknown, other: unknown): void => deepStrictEqual(withBuffers(one), withBuffers(other))

/** A reader of plain data. What it accepts must arrive unchanged when this peer passes it on. */
const passedOn = (seeds: readonly unknown[], read: (value: unknown) => unknown) =>
  target({
    seeds: seeds.map(plain),
    read: (bytes) => read(fromPlain(bytes)),
    check: (value) => value === undefined || same(read(fromPlain(plain(value))), value),
  })

const viewWith = (n: number) => ({
  messages: [n, n + 1, n + 2].map((id) => ({ id, text: `${'long text '.repeat(5)}${n}` })),
  users: new Map([[`user ${n}`, new Set([n])]]),
  bytes: new Uint8Array(40).fill(n, 39),
})
const watched = viewWith(1)
const digestOfWatched = digestOfValue(watched)
const watchPatches = [[VALUE, viewWith(2)], difference(watched, viewWith(2))].map((patch) =>
  Buffer.from(encode(patch)),
)
const query = { actor: 'Room/a', init: encode([]), epoch: 2, method: 'view', args: encode([50]) }
const closed = { code: 4000, reason: 'bye' }
const batch = { token: 't.1', first: 0, ack: 0 }
const joined = {
  kind: 'join',
  n: 1,
  key: 'k',
  user: encode('ada'),
  round: 1,
  wasOpen: false,
  mustExist: false,
  init: encode([]),
}
const streamFrames = [
  {
    kind: 'up',
    ...batch,
    actor: 'Room/a',
    epoch: 2,
    items: [joined, { kind: 'input', n: 1, bytes: encode('hi') }, { kind: 'leave', n: 1, end: closed }],
  },
  {
    kind: 'down',
    ...batch,
    items: [
      { kind: 'opened', n: 1, isResumed: true },
      { kind: 'output', to: [1, 2], bytes: encode('hi') },
      { kind: 'taken', n: 1, inputs: 2, costMs: 0.5 },
      { kind: 'closed', n: 1, end: closed },
      { kind: 'moved' },
    ],
  },
  { kind: 'end', token: 't.1' },
  { kind: 'over', token: 't.1', why: 'it is moving' },
]
const connectionChanges = [
  { kind: 'put', entry: { id: 'a', user: encode('ada'), data: encode(1), end: closed } },
  { kind: 'remove', id: 'a' },
  { kind: 'clear' },
]
const watchFrames = [
  { kind: 'watch', token: 't.1', ask: 1, ...query },
  {
    kind: 'watch',
    token: 't.1',
    ask: 1,
    ...query,
    again: true,
    digest: 'abc',
    isSuspect: true,
    trace: { a: 'b' },
  },
  { kind: 'got', token: 't.1', ask: 2, n: 7 },
  { kind: 'unwatch', token: 't.1' },
  {
    kind: 'update',
    token: 't.1',
    n: 8,
    after: 7,
    patch: watchPatches[1],
    record: 5,
    incarnation: 1,
    losses: 0,
    fresh: 2,
  },
  { kind: 'over', token: 't.1', why: '', error: toFrame(new RangeError('no such room')) },
]

/** Sends the bytes and ends the connection. Resolves with the number of messages that the other end delivered. */
async function deliveries(from: MessageStream, to: MessageStream, bytes: Buffer): Promise<number> {
  let count = 0
  to.addEventListener('message', () => count++)
  const closed = once(to, 'close')
  from.send(bytes)
  await from.close().catch(() => {})
  await closed
  return count
}

async function connected<Value>(use: (ends: (() => unknown)[]) => Promise<Value>): Promise<Value> {
  const ends: (() => unknown)[] = []
  return use(ends).finally(() => Promise.all(ends.map((end) => end())))
}

const packet = (length: number): Buffer =>
  Buffer.concat([Buffer.of(length >> 8, length), Buffer.alloc(length, 9)])

function chunksOf(frames: readonly (readonly [Lane, Uint8Array])[]): Uint8Array {
  const queue = new FrameQueue()
  for (const [lane, payload] of frames) queue.push(lane, payload, 0)
  return Buffer.concat(queue.take(1024)!.writes)
}

function framesIn(parts: readonly Uint8Array[]): unknown {
  const frames: unknown[] = []
  const reader = new ChunkReader((lane, payload) => frames.push([lane, payload]))
  return { frames, wrong: parts.map((part) => reader.push(part)).at(-1), held: reader.held }
}

const credentials = { proofs: ['p'.repeat(86)], marks: ['0f'.repeat(16)] }
const self = { boot, meshId: log, name: 'n', addresses: ['/ip4/1.2.3.4/tcp/1'] }
const handshakes = [
  { kind: 'hello', version: 4 },
  { kind: 'challenge', version: 4, credentials },
  { kind: 'proof', credentials: { ...credentials, invite: '0badcafe' }, self },
  { kind: 'welcome', self },
  { kind: 'open' },
  { kind: 'reject', code: 'DUPLICATE' },
]

const actor = 'A/b'
const token = 't'
const args = Buffer.from(encode([1, { kind: 'b' }]))
const id = { caller: boot, n: 1, path: '' }
const life = { actor, incarnation: 1, epoch: 2 }
const call = {
  kind: 'call',
  token,
  id,
  lowWaterMarks: { own: 1, all: 1 },
  chain: [],
  actor,
  epoch: 2,
  method: 'm',
  args,
  leftMs: 9,
  seed: { id: '', at: 1 },
}
const edge = { actor, at: boot, id, token, from: actor, by: 'm', depth: 1 }
/** Without stacks, which have the paths of this machine. */
const bare = <Thrown extends Error>(error: Thrown): Thrown => Object.assign(error, { stack: '' })
const errors = [
  bare(
    new AggregateError([bare(new MeshError('ACTOR_UNAVAILABLE', 'm', { why: 'why', since: 1 })), 7], 'm', {
      cause: bare(new Error('m')),
    }),
  ),
  bare(new MeshError('UNSERIALISABLE_STATE', 'm', { path: 'state.a' })),
].map(toFrame)
const callFrames = [
  call,
  { ...call, lost: 1 },
  { ...call, incarnation: 1, init: args, asOf: 3 },
  { ...call, key: { name: 'k', digest: 'd', n: 2, floor: 1, isSession: true } },
  {
    ...call,
    chain: [actor],
    system: true,
    durability: 'synced',
    trace: { kind: 'b' },
  },
  { kind: 'cancel', token, id, actor },
  { kind: 'poll', token, id, actor, leftMs: 30_000 },
  {
    kind: 'probe',
    token,
    found: '',
    todo: [edge],
    start: [],
    seen: [{ ...edge, run: 'r', isQueued: true, isStart: false }],
  },
  { kind: 'refuse', token, actor, id, run: 'r', cycle: [actor] },
  ...[
    { kind: 'result', result: args },
    ...errors.map((error) => ({ kind: 'error', error })),
    { kind: 'retry', why: 'w', isHalted: true, needsInit: true },
    { kind: 'expired', why: 'w', executed: 'no' },
    { kind: 'running' },
    ...['retry', 'lost', 'waiting'].map((kind) => ({ kind, why: 'w' })),
  ].map((answer) => ({ kind: 'answer', token, answer })),
]

const extent = { journal: log, ordinal: 1, length: 3 }
const upTo = { incarnation: 1, epoch: 1, sequence: 1 }
const journalFrames = [
  { ...extent, actor: life.actor, ...upTo },
  { ...extent, from: 'A/', to: 'B/', limit: 5 },
  { ...extent, actors: [life.actor] },
  { ...extent, prefix: 'A/', after: '', limit: 5 },
  { ...extent, after: [1, life.actor], limit: 5 },
  {
    ordinals: [1],
    rows: [[life.actor, [{ ...upTo, ordinal: 1, blocks: [1], wakeAt: 9, absence: 'deleted', endedAt: 9 }]]],
  },
  [[1, life.actor]],
  [['A shard 1', [[1, 2, 1]]]],
  { actor, epoch: 1 },
  { incarnation: 1, absence: 'stopped' },
  { journal: log, blockNumbers: [1] },
  [1],
  [args],
  [[life.actor, [1, 2]]],
]
const journalReaders = [
  BLOCKS,
  LENGTH,
  PLACES,
  TRACES,
  RANGE,
  NAMES,
  DUE,
  SUMMARY,
  MEMBER,
  PRELOAD,
  CULPRIT,
  IS_RUNNING,
  { body: step, answer: vote },
].flatMap(({ body, answer }) => [body, answer] as ShapeReader<unknown>[])

const metrics = {
  peer: { peerId: peer, name: 'n' },
  sinceMs: 1,
  trend: [{ agoMs: 0, calls: 2, errors: 1, sumMs: 0.5 }],
  methods: [
    {
      type: 'A',
      method: 'm',
      calls: 1,
      errors: { E: 1 },
      running: 0,
      times: { sumMs: 1, maxMs: 1, buckets: [1] },
    },
  ],
  actors: [{ type: 'A', name: 'b', waiting: 1, waitingMs: 1, saving: 0, running: { method: 'm', forMs: 1 } }],
  warnings: ['w'],
  eventLoop: { p50Ms: 1, p99Ms: 1, maxMs: 1 },
  processor: 1,
  memory: { rss: 1, heapUsed: 1 },
  disk: { used: { journals: 1, registry: 1, other: 1 }, free: 1 },
}

const sample = (kind: string) => commands.find((command) => command.kind === kind)!
const other = { peer: '12D3KooWB', boot: '12D3KooWB/1', store: 't' }
/** Two peers, an invite, a journal, and a shard of each layout at the first peer. */
const beginning = [
  ...[{}, other].map((who) => ({
    ...sample('admit'),
    entry: { ...sample('admit').entry, ...who },
  })),
  sample('invite'),
  { ...sample('open'), replicas: [other] },
  ...['A/b', 'B/c'].map((name) => ({ kind: 'shard', actor: name, owner: boot })),
]

/** Applies commands as the head gets them: after the reader of messages has accepted them. */
function tableAfter(given: unknown): RegistryTable {
  const table = emptyRegistry(log as LogKey)
  for (const [n, command] of (Array.isArray(given) ? given.slice(0, 1000) : []).entries()) {
    const message = decodeMeshMessage({ kind: 'cmd', issued: { boot, n, lowWaterMark: n, command } })
    if (message?.kind === 'cmd') applyIssued(table, message.issued)
  }
  return table
}

equal(tableAfter(beginning).shards.at(boot as BootId).load, 2, 'the first commands were refused')

const codec = { encode, decode }
export const registry = tableAfter([...beginning, sample('trying'), sample('recover')])
const issued = commands.map((command, n) => ({ boot, n, lowWaterMark: 0, command }) as IssuedCommand)

const framesOfProcesses = [
  { service: 'call', body: Buffer.of(1, 2, 3) },
  { service: 'watch', body: { id: 1 } },
  { service: 'watch', body: { id: 1 }, to: peer },
]

export const network: Targets = {
  'noise-handshake': target({
    seeds: [packet(32), Buffer.concat([packet(32), packet(168)])],
    share: 1,
    read: (bytes) =>
      connected(async (ends) => {
        const [near, far] = await connect(ends)
        const secured = (await encrypter('cheaper')).secureInbound(far).catch(() => undefined)
        await deliveries(near, far, bytes)
        return secured
      }),
    check: (secured) => equal(secured, undefined),
  }),
  'noise-packets': target({
    seeds: [packet(0), packet(16), packet(1300)],
    share: 1,
    read: (bytes) =>
      connected(async (ends) => {
        const { raw, far } = await secure(ends, 'cheaper', 'cheaper')
        return deliveries(raw, far, bytes)
      }),
    check: (delivered) => equal(delivered, 0),
  }),
  chunks: target({
    seeds: [
      chunksOf(LANES.map((lane) => [lane, args])),
      Buffer.of(3, 0, 0, 1, 7, 0x84, 0, 0, 0, 0x83, 0, 0, 1, 8),
    ],
    read: (bytes) => framesIn([bytes]),
    check: (whole, bytes) =>
      deepStrictEqual(
        framesIn([bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)]),
        whole,
      ),
  }),
  handshake: target({
    seeds: handshakes.map((message) => encodeHandshake(message as HandshakeMessage)),
    envelope: json,
    read: decodeHandshake,
    check: (message) => message === undefined || same(decodeHandshake(encodeHandshake(message)), message),
  }),
  messages: passedOn(samples, decodeMeshMessage),
  packets: target({
    seeds: [
      ...[...samples.slice(-6), ...framesOfProcesses].map(
        (content) => packetOf(boot as BootId, `${peer}.a1` as PeerId, content as MeshMessage)!,
      ),
      writePacket({ kind: 'boot', from: boot as BootId, to: peer as PeerId, payload: NO_PAYLOAD }),
    ],
    read: (bytes) => {
      const read = readPacket(bytes)
      if (read) deliver(read, { message() {}, service() {}, warning() {} })
      return read
    },
    check: (read, bytes) =>
      read === undefined || ok(bytes.equals(writePacket({ ...read, flow: bytes.readUInt16BE(1) }))),
  }),
  gossip: passedOn(
    [[fact], [fact, { ...fact, liveness: 'suspect', unreached: [peer], relayed: [{ peer, relay: peer }] }]],
    decodeFacts,
  ),
  addresses: target({
    seeds: [
      'a.example:1',
      '[::1]:65535',
      '/dns4/a.example/tcp/1',
      '/ip6zone/a/ip6/fe80::1/tcp/1/tls/ws',
      '/ip4/1.2.3.4/tcp/1/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA',
    ].map((text) => Buffer.from(text)),
    read: (bytes) => {
      const text = bytes.toString()
      isOfOneMachine(text)
      dialable('12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA' as PeerId, [text])
      acrossNetworks([text])
      return probeTargets([text], true)
    },
    // `net.connect` throws for any other port.
    check: (targets) => ok(targets.every(({ port }) => Number.isInteger(port) && port > 0 && port < 65_536)),
  }),
  'service-frames': target({
    seeds: [{}, { to: peer as PeerId }].flatMap((way) =>
      [args, { a: args }].map((body) => Buffer.from(encodeService({ service: 'call', body, ...way })!)),
    ),
    read: (bytes) =>
      readBytesFrame(bytes) ?? decodeRelayedFrame(fromPlain(bytes)) ?? decodeServiceFrame(fromPlain(bytes)),
  }),
  calls: passedOn(callFrames, (body) => {
    const frame = readBody(body)
    if (frame?.kind === 'answer' && 'error' in frame.answer && frame.answer.error !== undefined)
      fromFrame(frame.answer.error, () => undefined)
    return frame
  }),
  'connection frame': passedOn(streamFrames, readStreamFrame),
  'connection table': passedOn(connectionChanges, (change) =>
    tryRead((value) => {
      const table = CONNECTION_SECTION.empty()
      table.apply(value)
      return table.snapshot()[0]
    }, change),
  ),
  watches: passedOn(watchFrames, (body) => {
    const frame = readWatchFrame(body)
    if (frame?.kind === 'over' && frame.error !== undefined) fromFrame(frame.error, () => undefined)
    return frame
  }),
  'watch-patches': target({
    seeds: watchPatches,
    refusal: Error,
    read: (bytes) => nextValue(watched, bytes, (referent) => new Reference(referent)),
    check: () => same(digestOfValue(watched), digestOfWatched),
  }),
  'packed-calls': target({
    seeds: callFrames.flatMap((frame) => pack(frame) ?? []),
    read: readBody,
    check: (frame) => frame === undefined || same(readBody(pack(frame) ?? frame), frame),
  }),
  'journal-frames': passedOn(journalFrames, (body) =>
    journalReaders.map((read) => tryRead(read, body)).find((value) => value !== undefined),
  ),
  batch: passedOn([{ stream: 's', user: 'ada', n: 1, mark: 0, messages: '{}' }], (body) =>
    tryRead(BATCH.body, body),
  ),
  offers: passedOn([{ digest: 'd', names: ['Room/say'] }], (body) => tryRead(OFFERS.answer, body)),
  'page-part': passedOn([{ piece: Uint8Array.of(1), size: 1, keepMs: 1 }], (body) =>
    tryRead(PAGE_PART.answer, body),
  ),
  copies: passedOn(
    [{ boot: 'peer/1', lengths: [['log', 3]], damaged: ['log'], indexes: [['A.indexes.b', true]] }],
    (body) => tryRead(COPIES.answer, body),
  ),
  metrics: passedOn([metrics], (body) => tryRead(METRICS.answer, body)),
  commands: target({
    seeds: [...commands.map((command) => [command]), commands].map(plain),
    share: 50,
    read: (bytes) => tableAfter([beginning, fromPlain(bytes)].flat()),
    check: (table) => {
      const reader = new BlockReader(codec)
      const read = snapshotBlocks(table, codec).map((block) => reader.next(block))
      same(encodeRegistry((read.at(-1) as { table: RegistryTable }).table), encodeRegistry(table))
    },
  }),
  'registry-blocks': target({
    seeds: [...snapshotBlocks(registry, codec), encode({ kind: 'commands', commands: issued })].map((block) =>
      Buffer.from(block),
    ),
    share: 50,
    refusal: Error,
    read: (bytes) => new BlockReader(codec).next(bytes),
  }),
}
