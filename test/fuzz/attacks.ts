// Inputs that try to cost far more than their size, by target. Chance rarely makes them, and most are too large to be
// kept as bytes.

import { manyItems, plainPart } from '../../checkpoint/archive/test-support/forgery.ts'
import type { SettledCall } from '../../checkpoint/records/call-table.ts'
import { encode } from '../../checkpoint/records/codec.ts'
import { KEYS, PIECES, VALUE } from '../../checkpoint/records/patches.ts'
import {
  encodeBlock,
  encodeDelta,
  encodeSnapshot,
  type RecordPart,
} from '../../checkpoint/records/records.ts'
import { entryHeader } from '../../checkpoint/store/entries.ts'
import { encodeHardStateEntry } from '../../checkpoint/store/hard-state.ts'
import type { ActorKey, StoreId } from '../../mesh/ids.ts'
import { frames, invite, request } from './envelopes.ts'
import { head, hex } from './mutate.ts'

const times = <Value>(count: number, value: Value): Value[] => Array<Value>(count).fill(value)
const cbor = (value: unknown): Buffer => Buffer.from(encode(value))
const joined = (...parts: readonly (Buffer | readonly Buffer[])[]): Buffer => Buffer.concat(parts.flat())

const holes = new Array(10_000)
const longNumber = joined(hex('c2 a1 66'), Buffer.from('length'), head(0, 2 ** 24))
const ofArchive = {
  'compressed empty Maps': plainPart(manyItems(2 ** 20)),
  'compressed zeros': plainPart(manyItems(2 ** 24, 0)),
}
const ofCbor = {
  'lists of holes': cbor(times(3, holes)),
  'a number of a declared length': longNumber,
  'a number of 200 kB': joined(hex('c2'), head(2, 200_000), Buffer.alloc(200_000, 7)),
  'a set of a set of a set': joined(
    times(1000, head(6, 258)),
    cbor(Array.from({ length: 10_000 }, (_, n) => n)),
  ),
  'a great depth': joined(times(100_000, hex('81')), hex('01')),
  'empty Maps': joined(head(4, 100_000), times(100_000, hex('a0'))),
  'a long key, in objects of every length': joined(
    head(4, 301),
    hex('d9dfff'),
    head(4, 302),
    head(0, 0xe000),
    cbor(['k'.repeat(300_000), ...times(299, 'a')]),
    times(300, hex('00')),
    Array.from({ length: 300 }, (_, n) => joined(hex('d9e000'), head(4, n), times(n, hex('00')))),
  ),
  'a regular expression in a byte string, which is read as the values of an object': joined(
    hex('86 d9dfff 83 19e000 81 6161 00 d9e000 41 d8 1b 82 66'),
    Buffer.from('RegExp'),
    cbor('(a+)+b'),
    times(2, hex('d9e000 a1 01 01')),
  ),
}

const large = (pieces: readonly unknown[]): Buffer =>
  frames(1)(hex('01')).join([[[], null, null, 0], ...pieces].map(cbor))

const part = { actor: 'A/b' as ActorKey, incarnation: 1, epoch: 2, part: 0, parts: 1 }
function patched(patches: readonly unknown[], calls: readonly SettledCall[] = []): Buffer {
  const snapshot = {
    state: cbor({ list: [1] }),
    calls: [],
    taskQueue: undefined,
    unrecorded: undefined,
    version: 0,
  }
  const records: RecordPart[] = [
    { ...part, sequence: 1, kind: 'snapshot', bytes: Buffer.from(encodeSnapshot(snapshot)) },
    {
      ...part,
      sequence: 2,
      kind: 'delta',
      bytes: encodeDelta({ patches: cbor(patches), calls, taskQueue: [] }) as Uint8Array,
    },
  ]
  return Buffer.from(encodeBlock(records))
}

/** Each record has all bytes of the block, because the next one has a negative length. */
function overlapping(): Buffer {
  const line = (actor: string, length: number): unknown => [actor, 1, 2, 1, 0, 0, 1, length]
  const header = cbor([
    0,
    ...times(2000, [line('A/b', 100_000), line('A/c', -100_000)]).flat(),
    line('A/c', 100_000),
  ])
  return joined(frames(1)(Buffer.from(encodeBlock([]).subarray(0, 1))).join([header]), Buffer.alloc(100_000))
}

/** Headers with right checksums, each of which claims the rest of the file. */
function claims(kind: string, first: Buffer): Buffer {
  const rest = Buffer.alloc(1_000_000, 1)
  const entry = (payload: Buffer): Buffer => entryHeader(Buffer.from(kind), 0, [payload])
  return joined(entry(first), first, times(5000, entry(rest)), Buffer.alloc(rest.length))
}

const noHardState = encodeHardStateEntry({
  kind: 'snapshot',
  hardState: { storeId: 's' as StoreId, boots: [], logs: {}, peers: {} },
})
const deepJson = `${'['.repeat(100_000)}${']'.repeat(100_000)}`

export const attacks: Readonly<Record<string, Readonly<Record<string, Buffer>>>> = {
  values: ofCbor,
  messages: ofCbor,
  invites: { 'a number of a declared length': invite(Buffer.from('mesh2-0badcafe-')).join([longNumber]) },
  addresses: {
    'nothing but slashes': Buffer.from(`/tls${'/'.repeat(30_000)}`),
    'a long name': Buffer.from(`${'a'.repeat(100_000)}:`),
    'many protocols': Buffer.from('/ip4/1.2.3.4/tcp/1'.repeat(5000)),
    'a long peer ID': Buffer.from(`/ip4/1.2.3.4/tcp/1/p2p/${'1z'.repeat(30_000)}`),
  },
  chunks: { 'chunks of one byte': joined(times(50_000, hex('03000001 07')), hex('83000000')) },
  handshake: { 'a great depth': Buffer.from(deepJson) },
  'control-socket': {
    'a great depth': request(
      'POST /v1/call',
      Buffer.from(`{"type":"A","name":"b","method":"m","args":${deepJson}}`),
    ),
  },
  'registry-blocks': {
    'a snapshot of a declared length': cbor({
      kind: 'snapshot',
      part: 0,
      parts: 1,
      data: { byteLength: 2 ** 30 },
    }),
  },
  'large-snapshots': {
    'typed arrays that never get their bytes': large(times(4000, [3, 'Uint8Array', 40_000])),
    'pieces that are lists of holes': large([[1, 'array'], ...times(3, [0, holes]), [2]]),
    'a prototype': large([[1, 'object'], [0, ['__proto__', { a: 1 }]], [2]]),
  },
  'journal-blocks': { 'records that overlap': overlapping() },
  replay: {
    'a result of a declared length': patched(
      [],
      [{ caller: 'p/0', n: 1, path: '', lowWaterMarks: { own: 0, all: 0 }, result: 2 ** 24 } as never],
    ),
    'a list that gets very long': patched([KEYS, [], 'list', [PIECES, [0, 2 ** 24], 2 ** 24, [VALUE, 1]]]),
    'lists of holes': patched([KEYS, [], 'list', [PIECES, [times(3, holes), 0, 1]]]),
    'a prototype': patched([KEYS, [], '__proto__', [KEYS, [], 'a', [VALUE, 1]]]),
  },
  'archive-markers': ofArchive,
  'archive-leases': ofArchive,
  'hard-state-file': { 'headers that claim the rest': claims('AMF6', Buffer.from(noHardState)) },
  'write-ahead-file': { 'headers that claim the rest': claims('AMW1', hex('00')) },
}
