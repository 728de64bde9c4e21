// Backups that a real mesh makes only by chance, or never. Those of the real releases are in test/releases/old-backups/.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { decode, encode } from '../../records/codec.ts'
import { readHeader } from '../../records/records.ts'
import { replay } from '../../records/replay.ts'
import { convertOldBackup } from './0.3-backup.ts'
import { UnreadableOldBackup } from './0.3-backup-file.ts'

const [SNAPSHOT, DELTA, TOMBSTONE] = [0, 1, 4]

interface Line {
  readonly actor: string
  readonly body: Uint8Array
  readonly incarnation?: number
  readonly epoch?: number
  readonly sequence?: number
  readonly kind?: number
  readonly parts?: number
}

const snapshot = (actor: string, state: object, more: Partial<Line> = {}, tasks?: unknown): Line => ({
  actor,
  body: encode([encode(state), [], tasks]),
  ...more,
})

function sized(payload: Uint8Array, ...between: Uint8Array[]): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32BE(payload.length)
  return Buffer.concat([length, ...between, payload])
}

function blockOf({
  actor,
  incarnation = 1,
  epoch = 1,
  sequence = 1,
  kind = SNAPSHOT,
  parts = 1,
  body,
}: Line): Buffer {
  const header = encode([0, [actor, incarnation, epoch, sequence, kind, 0, parts, body.length]])
  return Buffer.concat([Uint8Array.of(4), sized(header), body])
}

function proofOf(line: Line, blockNumber: number): Buffer {
  const start = Buffer.alloc(blockNumber === 0 ? 108 : 176)
  start.writeUInt8(1)
  start.writeUIntBE(blockNumber, 33, 6)
  return Buffer.concat([start, blockOf(line)])
}

const group = (key: string, fields: object) => ({
  key,
  epoch: 3,
  incarnation: 1,
  home: null,
  options: { class: { keepers: 3 }, labels: {} },
  status: { kind: 'running' },
  ...fields,
})
const source = (journal: string, length: number, epoch: number) => ({
  journal,
  length,
  epoch,
  order: Number(journal),
})

/** A backup of 0.2 with one shard for each type. Each line is a block of its journal, which the boot `peer/<journal>` writes. */
function backupOf(
  actors: readonly object[],
  journals: Record<string, readonly Line[]>,
  deleted: unknown[] = [],
): Buffer {
  const all = Object.entries(journals)
  const registry = {
    meshId: 'mesh',
    boots: [{ boot: 'peer/1' }],
    journals: all.map(([key]) => ({
      key,
      boot: `peer/${key}`,
      order: Number(key),
      status: { kind: 'open' },
    })),
    actors,
    shards: 1,
    forgotten: { names: deleted, floor: { incarnation: 0 } },
    nextOrder: 9,
    lostOrders: [],
  }
  const values = [
    { at: 1000, registry, logs: all.map(([log, lines]) => [log, lines.length]) },
    ...all.map(([log, lines]) => ({ log, proofs: lines.map(proofOf) })),
    { frames: all.length + 1 },
  ]
  const frames = values.map((value) => {
    const checksum = Buffer.alloc(4)
    checksum.writeUInt32BE(crc32(encode(value)))
    return sized(encode(value), checksum)
  })
  return Buffer.concat([Buffer.from('ACTOR-MESH BACKUP 1\n'), ...frames])
}

function newFile(): string {
  const directory = mkdtempSync(join(tmpdir(), 'old-backup-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return join(directory, 'backup')
}

async function converted(backup: Uint8Array, file = newFile()) {
  writeFileSync(file, backup)
  const handle = await open(file)
  try {
    const moment = (await convertOldBackup(handle, undefined, () => undefined))!
    const blocks: Uint8Array[] = []
    for (const journal of moment.registry.journals.values())
      for await (const some of moment.blocksOf(journal)) blocks.push(...some)
    const actors = new Map(
      blocks.flatMap(readHeader).map((entry) => [entry.actor as string, replay(entry, blocks)!]),
    )
    const states = Object.fromEntries(
      Array.from(actors, ([actor, { state, absence }]) => [actor, absence ?? state]),
    )
    return { actors, states, warnings: moment.warnings }
  } finally {
    await handle.close()
  }
}

test('only records within the cut, of an owner that was not replaced, and with all their parts count', async () => {
  const shard = group('A shard 0', { home: 'peer/3', sources: [source('2', 2, 2), source('1', 3, 1)] })
  const backup = backupOf([shard], {
    3: [
      snapshot('A/fenced', { is: 'stale' }, { epoch: 2 }),
      snapshot('A/torn', { is: 'torn' }, { epoch: 3, parts: 2 }),
    ],
    2: [
      snapshot('A/moved', { is: 'new' }, { epoch: 2 }),
      snapshot('A/fenced', { is: 'kept' }, { epoch: 2 }),
      snapshot('A/fenced', { is: 'late' }, { epoch: 2, sequence: 2 }),
    ],
    1: [
      snapshot('A/moved', { is: 'old' }),
      snapshot('A/torn', { is: 'whole' }),
      snapshot('B/unlisted', {}),
      snapshot('A/late', {}),
    ],
  })
  expect((await converted(backup)).states).toEqual({
    'A/moved': { is: 'new' },
    'A/fenced': { is: 'kept' },
    'A/torn': { is: 'whole' },
  })
})

test('the registry of 0.2 knows of deletions that its journals lack', async () => {
  const sources = [source('1', 7, 1)]
  const groups = [
    group('A shard 0', { sources }),
    group('A/ending', { sources, status: { kind: 'stopping', deleted: true } }),
    group('A/dead', { sources: [], status: { kind: 'dead' } }),
    group('A/reborn', { sources, incarnation: 2 }),
  ]
  const lines = ['A/buried', 'A/unburied', 'A/ending', 'A/dead', 'A/reborn'].map((actor) =>
    snapshot(actor, {}),
  )
  const sends = [[1, 'A/unburied', 1, 'add', encode([]), new Uint8Array()]]
  lines.push(
    { actor: 'A/buried', kind: TOMBSTONE, body: new Uint8Array() },
    snapshot('A/sender', {}, {}, [1, sends, []]),
  )
  const { actors, states, warnings } = await converted(
    backupOf(groups, { 1: lines }, [['A/unburied', { incarnation: 1 }]]),
  )
  expect(states).toEqual({ 'A/sender': {}, 'A/ending': 'deleting', 'A/dead': 'stopped' })
  expect(warnings).toEqual([expect.stringMatching(/^A\/reborn had been created, but had never started/)])
  // The send must not bring its target back.
  const letters = Array.from(actors.get('A/sender')!.taskQueue.sends(), ({ args }) => decode(args))
  expect(letters).toMatchObject([[{ target: 'A/unburied', code: 'ACTOR_DIED' }]])
})

test('a cancelled workflow of 0.2 stays cancelled', async () => {
  const head = {
    id: 'ship',
    key: 'k',
    method: '_ship',
    args: encode([]),
    startedAt: 1,
    cancellation: 'wanted',
  }
  const { actors } = await converted(withLines([snapshot('A/one', {}, {}, [1, [], [], [], [[head, []]]])]))
  const [first] = actors.get('A/one')!.taskQueue.sections.snapshot()
  expect(first?.[2]).toMatchObject(['workflow', { id: 'ship', isCancelled: true }])
})

test('each removed feature gets one warning', async () => {
  const options = (more: object) => ({ sources: [], options: { class: { keepers: 3 }, labels: {}, ...more } })
  const groups = [
    ...['one', 'two'].map((peer) => group(`Daemon/${peer}`, options({ placement: { peer } }))),
    group('A shard 0', { sources: [source('1', 1, 1)] }),
    group('A/special', options({ labels: { zone: 'b' } })),
  ]
  const { warnings } = await converted(backupOf(groups, { 1: [snapshot('A/one', {}, { kind: 3 })] }))
  const texts = [/tied to a peer. Those of Daemon keep/, /all actors of A get/, /histories/, /never started/]
  expect(warnings).toEqual(texts.map((text) => expect.stringMatching(text)))
})

const delta = (sequence: number): Line => ({
  actor: 'A/one',
  kind: DELTA,
  sequence,
  body: encode([encode(undefined), []]),
})
const withLines = (lines: readonly Line[], length = lines.length) =>
  backupOf([group('A shard 0', { sources: [source('1', length, 1)] })], { 1: lines })

test.each([
  [[delta(2)], /A\/one cannot be read \(its snapshot is missing/],
  [[snapshot('A/one', {}), delta(3)], /A\/one cannot be read \(its record 2 is missing/],
  [[snapshot('A/one', {}, {}, [1, [[1, 'A/two', 1, 7]], []])], /A\/one cannot be read/],
])('an actor that cannot be read fails the whole backup (%#)', async (lines, text) => {
  await expect(converted(withLines(lines))).rejects.toThrow(text)
})

test('a journal that is shorter than its registry says is an error', async () => {
  await expect(converted(withLines([snapshot('A/one', {})], 2))).rejects.toThrow(
    /records of A shard 0 is missing/,
  )
})

test('a file that is cut or changed anywhere is refused', { tags: 'night' }, async () => {
  const [whole, file] = [withLines([snapshot('A/one', { n: 1 }), delta(2)]), newFile()]
  expect((await converted(whole)).states).toEqual({ 'A/one': { n: 1 } })
  for (let at = 20; at < whole.length; at += 3)
    for (const damaged of [whole.subarray(0, at), whole.with(at, whole[at]! ^ 1)])
      await expect(converted(damaged, file), `at ${at}`).rejects.toBeInstanceOf(UnreadableOldBackup)
})
