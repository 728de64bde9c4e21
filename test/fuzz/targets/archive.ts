// The objects of an archive without a key, whose forger makes all hashes right.

import { Catalog } from '../../../checkpoint/archive/catalog.ts'
import { MemoryObjects } from '../../../checkpoint/archive/object-store.ts'
import { BadObject } from '../../../checkpoint/archive/parts.ts'
import { emptyLog, LogUpload, StoredLog } from '../../../checkpoint/archive/stored-log.ts'
import { ForgingStore, objectWith, plainPart } from '../../../checkpoint/archive/test-support/forgery.ts'
import { Timelines } from '../../../checkpoint/archive/timelines.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import { encodeBlock } from '../../../checkpoint/records/records.ts'
import type { ActorKey, LogKey } from '../../../mesh/ids.ts'
import { ArchiveLease, iso, reachOf } from '../../../node/modules/past/index.ts'
import { realClock } from '../../../node/ports/real-world.ts'
import * as envelopes from '../envelopes.ts'
import { type Targets, target } from '../target.ts'

const [ENDED, OPEN] = ['ab', 'cd'].map((byte) => byte.repeat(32)) as [LogKey, LogKey]
const head = { incarnation: 1, epoch: 1, sequence: 1, kind: 'snapshot', part: 0, parts: 1 } as const
const blocks = ['A/a', 'A/b'].map((actor, n) =>
  encodeBlock([{ ...head, actor: actor as ActorKey, bytes: Uint8Array.of(0x80) }], 5 + n),
)

/** Writes frames, a table of frames, a page, an inventory, a base and a manifest that builds on it, in that order. */
async function archiveWith(forge: ForgingStore['forge']): Promise<ForgingStore> {
  const store = new ForgingStore(new MemoryObjects(), '1/', undefined)
  store.forge = forge
  const catalog = new Catalog(store)
  const summary = {
    meshId: OPEN,
    clockSteps: [[5, 1] as const],
    spans: [
      { from: 1, to: { stamp: 9, ordinal: 1, blocks: 1 } },
      { from: 12, to: { stamp: 19, ordinal: 1, blocks: 1 }, gap: 'lost' },
    ],
    position: { mark: OPEN, depth: 0, generation: 0, blocks: 1 },
  }
  for (const key of [ENDED, OPEN]) {
    const upload = new LogUpload(store, emptyLog(key), true)
    await upload.add(blocks)
    const entry = await (key === ENDED ? upload.finish() : upload.flush())
    await catalog.commit(summary, [{ ...entry, class: 'journal', ordinal: 1 }])
  }
  return store
}

/** As an archiver, a history and a restore would. */
async function readAll(store: ForgingStore): Promise<void> {
  const catalog = await Catalog.read(store)
  if (catalog.problems.length > 0) throw catalog.problems[0]
  for (const { from, to } of reachOf(catalog).gaps) iso(Math.max(from, to))
  for (const entry of catalog.logs.values()) {
    const log = new StoredLog(store, entry)
    for await (const _ of log.scan());
    await log.lengthAt(5)
    await log.parts()
    for await (const rows of log.names({ from: '', to: '~' })) await log.read(rows[0]?.[1] ?? [])
  }
}

const contents: Buffer[] = []
await readAll(await archiveWith((value) => void contents.push(Buffer.from(encode(value)))))
const marker = encode({ meshId: OPEN, at: 5 })
const holding = encode({ holder: 'b', formers: ['a'], isFree: true, isComplete: true })

export const archive: Targets = {
  /** The first byte says which part of the archive gets the content after its length. */
  'archive-parts': target({
    seeds: contents.map((content, n) => envelopes.frames(1)(Buffer.of(n)).join([content])),
    envelope: envelopes.frames(1),
    share: 30,
    refusal: BadObject,
    read: async (bytes) => {
      let n = 0
      return readAll(await archiveWith(() => (n++ === bytes[0] ? bytes.subarray(5) : undefined)))
    },
  }),
  /** A part as it is stored, so that the decompression is tried too. */
  'archive-markers': target({
    seeds: [plainPart(marker)],
    share: 20,
    refusal: BadObject,
    read: async (bytes) => {
      const objects = new MemoryObjects()
      await objects.put('timelines/1', objectWith(bytes))
      for (const { at, damage } of await new Timelines(objects, undefined).all()) if (!damage) iso(at)
    },
  }),
  /** A renewal repeats what it has read. */
  'archive-leases': target({
    seeds: [plainPart(holding)],
    share: 20,
    refusal: BadObject,
    read: async (bytes) => {
      const objects = new MemoryObjects()
      await objects.put('leases/999999999998', objectWith(bytes))
      const lease = new ArchiveLease(objects, undefined, realClock)
      await lease.look()
      await lease.write(OPEN)
    },
  }),
}
