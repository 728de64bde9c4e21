// Users' values, and what journals and files hold.

import { deepStrictEqual, ok } from 'node:assert/strict'
import { ftruncateSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import Hypercore from 'hypercore'
import Verifier from 'hypercore/lib/verifier.js'
import { BackupFile } from '../../../checkpoint/archive/backup-file.ts'
import { Cipher } from '../../../checkpoint/archive/cipher.ts'
import { MemoryObjects } from '../../../checkpoint/archive/object-store.ts'
import { BadObject, PartStore } from '../../../checkpoint/archive/parts.ts'
import { objectWith } from '../../../checkpoint/archive/test-support/forgery.ts'
import type { CallTableData } from '../../../checkpoint/records/call-table.ts'
import {
  checkUser,
  decodeUser,
  encode,
  encodeUser,
  UnserialisableValue,
} from '../../../checkpoint/records/codec.ts'
import type { KeyTableData } from '../../../checkpoint/records/key-table.ts'
import { decodeLarge, encodeLarge } from '../../../checkpoint/records/large-snapshot.ts'
import { ENTRIES, KEYS, PIECES, VALUE } from '../../../checkpoint/records/patches.ts'
import { encodePieces } from '../../../checkpoint/records/pieces.ts'
import {
  cut,
  type EncodedRecord,
  encodeBlock,
  encodeDelta,
  encodeSnapshot,
  readHeader,
  UnreadableBlock,
} from '../../../checkpoint/records/records.ts'
import { type MakeRef, Reference } from '../../../checkpoint/records/reference.ts'
import { replay } from '../../../checkpoint/records/replay.ts'
import { type Bytes, FORMATS, joined, RopeWriter, ropeOf } from '../../../checkpoint/records/rope.ts'
import { atOnce } from '../../../checkpoint/records/slices.ts'
import type { TaskQueueChange, TaskQueueData } from '../../../checkpoint/records/task-queue.ts'
import { BlockFile } from '../../../checkpoint/store/block-file.ts'
import { entryHeader } from '../../../checkpoint/store/entries.ts'
import { DamagedCopyError, InvalidProofError, StoreDamagedError } from '../../../checkpoint/store/errors.ts'
import { HardStateJournal, readHardState } from '../../../checkpoint/store/hard-state-journal.ts'
import {
  decodeProof,
  encodeProof,
  manifestOf,
  treeOf,
  verifyProofs,
} from '../../../checkpoint/store/hypercore-proof.ts'
import { LengthsFile, readPromised } from '../../../checkpoint/store/lengths-file.ts'
import { readAhead } from '../../../checkpoint/store/write-ahead-file.ts'
import type { ActorKey, BootId, LogKey, StoreId } from '../../../mesh/ids.ts'
import type { Pointer } from '../../../mesh/log-types.ts'
import { MeshError } from '../../../node/api/errors.ts'
import { readSource } from '../../../node/modules/past/index.ts'
import { storeHead, storeSteps, WORKFLOW_SECTION } from '../../../node/modules/workflows/index.ts'
import * as samples from '../../../node/net/transport/test-support/samples.ts'
import * as envelopes from '../envelopes.ts'
import { type Targets, target } from '../target.ts'

const log = samples.log as LogKey
const boot = samples.boot as BootId
const pointer = samples.pointer as unknown as Pointer
const makeRef: MakeRef = (referent) => new Reference(referent)
const copy = (bytes: Uint8Array): Buffer => Buffer.from(bytes)

const state = {
  list: [1, 'two', { three: 3 }, { three: 4 }],
  map: new Map([['a', { b: 1 }]]),
  set: new Set([{ c: 1 }]),
  date: new Date(1500),
  bytes: Uint8Array.of(1, 2),
  floats: Float64Array.of(1, 2, 3, 4, 5, 6, 7, 8, 9),
}
const values = [
  state,
  [-0, 1.5, -1, 2n ** 40n, -(2n ** 70n), '\ud800', 'ä', undefined, null, true, Buffer.of(1)],
  [
    new Array(3).fill(1, 1, 2),
    { __keys__: 1 },
    new Reference({ type: 'A', name: 'b', init: Uint8Array.of(0x80) }),
  ],
]

/** A value that was read is one that may be written, unless it is a little beyond a limit, and it comes back unchanged. */
function checkValue(value: unknown, { length }: Buffer): void {
  try {
    checkUser(value, 'value')
  } catch (error) {
    if (error instanceof UnserialisableValue && /^nested| holes \(/.test(error.what)) return
    throw error
  }
  if (length > 2048) return // comparing takes longer than everything else
  const shown = (each: unknown): string =>
    inspect(each, { depth: null, maxArrayLength: null, maxStringLength: null })
  deepStrictEqual(shown(decodeUser(encodeUser(value, 'value'), makeRef)), shown(value))
}

const life = { actor: 'A/b' as ActorKey, incarnation: 1, epoch: 2 }
const none = Uint8Array.of(0x80)
const calls: CallTableData = [[boot, 1, 1, [[1, '', none, 1]]]]
const callKey = { name: 'k', digest: 'd', n: 2, floor: 1, isSession: true }
const keys: KeyTableData = [['k', 9, 1, [[1, 'd', none, false, 1, 0]]]]
const progress = { count: 1, at: 8, seedId: 't' }
const workflow = { id: 'w', key: 'k', method: 'm', args: none, version: 0, startedAt: 1 }
const step = {
  name: 's',
  kind: 'step',
  at: 1,
  tick: 1,
  attempts: 1,
  n: 6,
  isRunning: true,
  errors: [],
} as const
const entered = {
  id: 'k',
  n: 2,
  waiter: { id: { caller: boot, n: 1, path: '' }, deadline: 9 },
  key: callKey,
  seed: { id: 's', at: 1 },
  method: 'm',
  args: none,
  until: 9,
  isPaused: false,
}
const taskQueue: TaskQueueData = [
  2,
  [
    ['send', 1, life.actor, 0, 'm', none, none],
    ['set', 'a', 9, 0, 'm', none, 0, { trace: { a: 'b' }, plannedAt: 8, failures: 1 }],
    ['entered', { ...entered, version: 1, progress }],
    ['trail', 2, [['asked', 'T/a.m', none, 'read', 1]]],
    storeHead(workflow),
  ],
]
const changes: readonly TaskQueueChange[] = [
  ['send', 3, life.actor, 0, 'm', none, none],
  ['threw', 3, 10],
  ['answered', 1],
  ['set', 'b', 9, 0, 'm', none, 0],
  ['set', 'c', 9, ['0 2 * * *', 'UTC'], 'm', none, 0],
  ['begun', 'a', 4],
  ['failed', 'a', 10],
  ['gone', 'b'],
  ['entered', { ...entered, id: 'l', n: 5, seed: { id: 's', at: 1, throws: 1, key: 'k' } }],
  [
    'trail',
    5,
    [
      ['asked', 'T/a.m', none, 'write'],
      ['answered', 0, none, false, true],
      ['unrepeatable', 'why'],
    ],
  ],
  ['updated', 'l', { isPaused: true, hasLetter: true }],
  ['ended', 'k'],
  ...storeSteps('w', [step]),
  ['health', { failures: 1, haltedBy: 'why', kills: 1, countedCrashes: 1 }],
]
const patches = [
  [KEYS, [], 'date', [VALUE, 1]],
  [KEYS, ['date'], 'list', [PIECES, [1, 2, [{ a: 1 }], 0, 1], 0, [VALUE, 'a text']]],
  [KEYS, [], 'list', [PIECES, [0, 3], 2, [PIECES, [0, 2, 'new']]], 'set', [ENTRIES, [PIECES, [0, 1, [2]]]]],
  [KEYS, [], 'map', [KEYS, [], 'a', [KEYS, [], 'b', [VALUE, 2]]], 'set', [KEYS, [2], 3, [VALUE, true]]],
]
const rest = { calls, taskQueue, unrecorded: calls, version: 1, keys, init: none }
const large = Buffer.concat(atOnce(encodeLarge({ state, ...rest }, 64)).leaves)
const record = (sequence: number, kind: EncodedRecord['head']['kind'], body: Bytes): EncodedRecord => ({
  head: { ...life, sequence, kind },
  body: copy(joined(body)),
  note: kind === 'delta' ? 'm' : [[sequence, 'm', boot]],
  tags: kind === 'snapshot' ? { wakeAt: 9, tally: [2, 1, 0] } : undefined,
})
const snapshot = record(1, 'snapshot', encodeSnapshot({ state: encode(state), ...rest }))
function inPieces(patch: unknown): Bytes {
  const writer = new RopeWriter(FORMATS.value, 64)
  for (const { bytes } of encodePieces(patch, 32)) writer.sharedFrame(bytes)
  return writer.finish()
}
const deltas = patches.map((each, at) => {
  const call = { caller: boot, n: 2 + at, path: '', lowWaterMarks: { own: 2, all: 2 }, result: none }
  const line = { ...callKey, until: 9, result: none, isError: false }
  return record(
    2 + at,
    'delta',
    // Every second delta has the form of a large one.
    encodeDelta({
      patches: at % 2 === 0 ? encode(each) : inPieces(each),
      calls: [call],
      taskQueue: changes,
      key: line,
    }),
  )
})
const blockOf = (records: readonly EncodedRecord[], partBytes?: number): Uint8Array =>
  encodeBlock(
    records.flatMap((each) => cut(each, partBytes)),
    1000,
  )
const blocks = [
  blockOf([snapshot, ...deltas]),
  blockOf([record(1, 'handOver', large)], 200),
  blockOf([{ ...snapshot, tags: { absence: 'deleted', endedAt: 9 } }]),
]

const cipher = new Cipher(new Uint8Array(32), (bytes) => new Uint8Array(bytes))

/** The Ed25519 key whose seed is all zeros. */
const publicKey = Buffer.from('3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29', 'hex')
const keyPair = { publicKey, secretKey: Buffer.concat([Buffer.alloc(32), publicKey]) }
const tree = treeOf([], 0)
const signed = Array.from({ length: 4 }, (_, blockNumber) => {
  const roots = [...tree.roots]
  const stored = Buffer.alloc(80, blockNumber)
  tree.append(stored)
  const signature = Verifier.fromManifest(manifestOf(publicKey)).sign(tree, keyPair)
  return { publicKey, blockNumber, signature, roots, stored }
})
const proofs = signed.map(encodeProof)

const path = join(tmpdir(), 'input')
const descriptor = openSync(path, 'w')
function asFile(bytes: Buffer): string {
  writeSync(descriptor, bytes, 0, bytes.length, 0)
  ftruncateSync(descriptor, bytes.length)
  return path
}

async function written(write: (path: string) => Promise<unknown>): Promise<Buffer> {
  const seed = join(tmpdir(), 'seed')
  await write(seed)
  return readFileSync(seed)
}

const peers = pointer.addresses
const hardState = await written(async (file) => {
  const journal = await HardStateJournal.create([file], {
    hardState: { storeId: 's' as StoreId, boots: [boot], logs: {}, peers },
    version: 0,
  })
  await journal.append([{ pointer, logs: { [log]: { key: log, class: 'journal', ordinal: 1 } } }])
  await journal.append([
    { logs: { [log]: null }, peers },
    { journalLowWaterMark: 2, copied: 'torn' },
  ])
  await journal.close()
})

const lengths = await written(async (file) => {
  await (await LengthsFile.create(file, new Map([[log, 3]]), 2)).close()
})

const key = Buffer.from(log, 'hex')
const ahead = Buffer.concat(
  [[key, proofs[0]!], [key]].flatMap((payload) => [entryHeader(Buffer.from('AMW1'), 0, payload), ...payload]),
)

const blockFile = await BlockFile.draft(
  tmpdir(),
  Hypercore.key(manifestOf(publicKey)).toString('hex') as LogKey,
  1,
)
await blockFile.ingest(signed.slice(0, 1))
await blockFile.close()

const backup = await written((file) =>
  BackupFile.write(file, (objects) =>
    new PartStore(objects, '', undefined).putValue('value', { pointer, peers }),
  ),
)

const FIRST_MANIFEST = 'manifests/0000000001'

async function storeWith(part: Uint8Array): Promise<PartStore> {
  const store = new PartStore(new MemoryObjects(), '', cipher)
  await store.objects.put(FIRST_MANIFEST, objectWith(part))
  return store
}

const encrypted = new PartStore(new MemoryObjects(), '', cipher).wrap('value', 0, FIRST_MANIFEST)

export const stored: Targets = {
  values: target({
    seeds: values.map((value) => copy(encodeUser(value, 'value'))),
    refusal: Error,
    read: (bytes) => decodeUser(bytes, makeRef),
    check: checkValue,
  }),
  'journal-blocks': target({
    seeds: blocks,
    envelope: envelopes.block,
    share: 50,
    refusal: UnreadableBlock,
    read: readHeader,
  }),
  replay: target({
    seeds: blocks,
    envelope: envelopes.block,
    refusal: Error,
    read: (bytes) => replay(life, [bytes], makeRef)?.taskQueue.sections.readAll([WORKFLOW_SECTION]),
  }),
  'large-snapshots': target({
    seeds: [large],
    envelope: envelopes.frames(1, 6),
    share: 50,
    refusal: Error,
    read: (bytes) => atOnce(decodeLarge(ropeOf([bytes.subarray(0, 50), bytes.subarray(50)]), makeRef)).state,
    check: checkValue,
  }),
  ciphertexts: target({
    seeds: [encrypted],
    share: 10,
    refusal: BadObject,
    read: async (bytes) => (await storeWith(bytes)).getValue(FIRST_MANIFEST, (value) => value),
    check: (_value, bytes) => deepStrictEqual(Buffer.from(bytes), encrypted),
  }),
  proofs: target({
    seeds: proofs,
    share: 20,
    refusal: InvalidProofError,
    read: (bytes) => verifyProofs(Hypercore.key(manifestOf(publicKey)), [decodeProof(bytes)]),
    check: (_nothing, bytes) => {
      const { blockNumber, stored } = decodeProof(bytes)
      ok(signed[blockNumber]?.stored.equals(stored), 'a block that nobody signed was accepted')
    },
  }),
  'hard-state-file': target({
    seeds: [hardState],
    envelope: envelopes.entries,
    share: 20,
    refusal: StoreDamagedError,
    read: (bytes) => readHardState([asFile(bytes)], 0),
  }),
  'write-ahead-file': target({
    seeds: [ahead],
    envelope: envelopes.entries,
    share: 10,
    read: (bytes) => readAhead(asFile(bytes)),
  }),
  'lengths-file': target({
    seeds: [lengths],
    share: 5,
    read: (bytes) => readPromised(asFile(bytes)),
  }),
  'block-file': target({
    seeds: [readFileSync(blockFile.path)],
    share: 5,
    refusal: DamagedCopyError,
    read: (bytes) => {
      writeFileSync(blockFile.path, bytes)
      return blockFile.prove(0, 1, 1)
    },
    check: (read) => deepStrictEqual(read, proofs.slice(0, 1)),
  }),
  backups: target({
    seeds: [backup],
    share: 10,
    refusal: MeshError,
    read: (bytes) =>
      readSource(asFile(bytes), 'read', (objects) =>
        new PartStore(objects, '', undefined).getValue('value', (value) => value),
      ),
  }),
}
