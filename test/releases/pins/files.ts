// The files of a data directory, the objects of an archive, and backup files.

import { readFile, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { BackupFile } from '../../../checkpoint/archive/backup-file.ts'
import { type ArchivedLog, Catalog, type CatalogSummary } from '../../../checkpoint/archive/catalog.ts'
import { Cipher } from '../../../checkpoint/archive/cipher.ts'
import { MemoryObjects } from '../../../checkpoint/archive/object-store.ts'
import { PartStore } from '../../../checkpoint/archive/parts.ts'
import { emptyLog, LogUpload, StoredLog } from '../../../checkpoint/archive/stored-log.ts'
import { Timelines } from '../../../checkpoint/archive/timelines.ts'
import { anything } from '../../../checkpoint/shapes.ts'
import { BlockFile } from '../../../checkpoint/store/block-file.ts'
import { HardStateJournal, readHardState } from '../../../checkpoint/store/hard-state-journal.ts'
import { decodeProof, signerOf, signNext, type TreeHead } from '../../../checkpoint/store/hypercore-proof.ts'
import { LengthsFile, readPromised } from '../../../checkpoint/store/lengths-file.ts'
import type { WalDisk } from '../../../checkpoint/store/wal-sync.ts'
import { readAhead, WriteAheadFile } from '../../../checkpoint/store/write-ahead-file.ts'
import type { LogKey } from '../../../mesh/ids.ts'
import type { HardStatePatch, StoreHardState } from '../../../mesh/log-types.ts'
import { readCheckedFile, writeCheckedFile } from '../../../node/net/transport/checked-file.ts'
import { SigningKey } from '../../../node/net/transport/secret.ts'
import { type Format, type Formats, fieldsOf, inFolder } from './format.ts'

const writtenBy = (write: (path: string) => Promise<unknown>): Promise<Buffer> =>
  inFolder(async (folder) => {
    await write(join(folder, 'file'))
    return readFile(join(folder, 'file'))
  })

const readBy = <Value>(bytes: Buffer, read: (path: string) => Promise<Value>): Promise<Value> =>
  inFolder(async (folder) => {
    await writeFile(join(folder, 'file'), bytes, { mode: 0o600 })
    return read(join(folder, 'file'))
  })

const file = <Value>(
  write: (path: string, value: Value, version: number) => Promise<unknown>,
  read: (path: string) => Promise<unknown>,
): Format => ({
  write: (value: Value, version) => writtenBy((path) => write(path, value, version)),
  read: (bytes: Buffer) => readBy(bytes, read),
})

async function writeHardState(
  path: string,
  hardState: StoreHardState,
  patches?: HardStatePatch[],
): Promise<void> {
  const journal = await HardStateJournal.create([path], { hardState, version: 3 })
  if (patches) await journal.append(patches)
  await journal.close()
}

const hardStateIn = async (path: string): Promise<StoreHardState> =>
  (await readHardState([path], 0)).hardState

const NO_SYNCS: WalDisk = {
  list: async () => [],
  sync: async () => true,
  syncDirectory: async () => {},
  close: async () => {},
}

const SECRET = Buffer.alloc(32)
const publicKey = Buffer.from(new SigningKey(SECRET).publicKey, 'base64url')

/** The proofs of a log whose writer has a secret key of zeros. */
function proofsOf(blocks: readonly Buffer[]): Buffer[] {
  const signer = signerOf({ publicKey, secretKey: Buffer.concat([SECRET, publicKey]) })
  let head: TreeHead = { length: 0, roots: [], signature: null }
  return blocks.map((block) => {
    const next = signNext(head, signer, block)
    head = next.head
    return next.proof
  })
}

const blockIn = (proof: Uint8Array): Buffer => {
  const { blockNumber, stored, signature } = decodeProof(proof)
  return stored.subarray(blockNumber === 0 ? 0 : signature.length)
}

interface Archive {
  readonly marker: Parameters<Timelines['begin']>[1]
  readonly summary: CatalogSummary
  /** An ended log has an inventory. */
  readonly logs: readonly (Pick<ArchivedLog, 'key' | 'class' | 'ordinal'> & {
    blocks: Buffer[]
    isEnded: boolean
  })[]
}

/** The objects of an archive with one timeline, by their names. */
const archive = (key: Cipher | undefined): Format => ({
  async write({ marker, summary, logs }: Archive, version) {
    const objects = new MemoryObjects()
    const timelines = new Timelines(objects, key)
    const catalog = new Catalog(timelines.storeOf((await timelines.begin([], marker, version))!))
    catalog.meshVersion = version
    for (const { blocks, isEnded, ...log } of logs) {
      const upload = new LogUpload(catalog.store, emptyLog(log.key), log.class === 'journal')
      await upload.add(blocks)
      await catalog.commit(summary, [{ ...(await (isEnded ? upload.finish() : upload.flush())), ...log }])
    }
    return Object.fromEntries(objects.objects)
  },
  async read(stored: Record<string, Buffer>) {
    const objects = new MemoryObjects()
    for (const [name, bytes] of Object.entries(stored)) await objects.put(name, bytes)
    const timelines = new Timelines(objects, key)
    const { number, ...marker } = (await timelines.all())[0]!
    const catalog = await Catalog.read(timelines.storeOf({ number }))
    const logs: Archive['logs'][number][] = []
    for (const entry of catalog.logs.values()) {
      const log = new StoredLog(catalog.store, entry)
      const blocks: Buffer[] = []
      for await (const some of log.scan()) blocks.push(...some.map((block) => Buffer.from(block)))
      const isEnded = entry.inventory !== undefined
      if (isEnded) await log.checkInventory()
      logs.push({ key: entry.key, class: entry.class, ordinal: entry.ordinal, blocks, isEnded })
    }
    return { marker, summary: catalog.summary, logs }
  },
})

export const FILES: Formats = {
  'hard state': {
    ...file((path, hardState: StoreHardState) => writeHardState(path, hardState), hardStateIn),
    kinds: ['StoreHardState', 'LogHardState'].flatMap((type) => fieldsOf('mesh/log-types.ts', type)),
  },
  /** The file after these patches, and the hard state that it has. */
  'hard-state patches': {
    async write([hardState, ...patches]: [StoreHardState, ...HardStatePatch[]]) {
      const bytes = await writtenBy((path) => writeHardState(path, hardState, patches))
      return [bytes, await readBy(bytes, hardStateIn)]
    },
    kinds: fieldsOf('mesh/log-types.ts', 'HardStatePatch'),
  },
  'lengths file': file(
    async (path, [lengths, version]: [Map<LogKey, number>, number]) =>
      (await LengthsFile.create(path, lengths, version)).close(),
    (path) => readPromised(path).then(({ lengths, hardStateVersion }) => [lengths, hardStateVersion]),
  ),
  'write-ahead file': file(
    async (path, entries: { log: LogKey; proof?: Buffer }[]) => {
      const ahead = await WriteAheadFile.create(path, NO_SYNCS)
      for (const { log, proof } of entries) await ahead.write(log, proof ? [proof] : [])
      await ahead.close()
    },
    async (path) => (await readAhead(path)).blocks,
  ),
  proofs: { write: proofsOf, read: (proofs: Buffer[]) => proofs.map(blockIn) },
  /** The name and the content of a finished file. */
  'segment file': {
    write: ([log, ...blocks]: [LogKey, ...Buffer[]]) =>
      inFolder(async (folder) => {
        const file = await BlockFile.draft(folder, log, blocks.length)
        await file.ingest(proofsOf(blocks).map(decodeProof))
        await file.commit()
        await file.finish()
        return [basename(file.path), await readFile(file.path)]
      }),
    read: ([name, bytes]: [string, Buffer]) =>
      inFolder(async (folder) => {
        await writeFile(join(folder, name), bytes)
        const file = BlockFile.named(folder, name)!
        return [file.log, ...(await file.prove(0, file.length, 10_000)).map(blockIn)]
      }),
  },
  'checked file': file(writeCheckedFile, (path) => readCheckedFile(path, anything)),
  archive: archive(undefined),
  'encrypted archive': archive(new Cipher(SECRET, (bytes) => new Uint8Array(bytes).fill(7))),
  'backup file': file(
    (path, value, version) =>
      BackupFile.write(
        path,
        (objects) => new PartStore(objects, '', undefined).putValue('value', value, version),
        version,
      ),
    async (path) => {
      const backup = await BackupFile.open(path)
      const reading = new PartStore(backup, '', undefined).getValue('value', anything)
      return (await reading.finally(() => backup.close())).value
    },
  ),
}
