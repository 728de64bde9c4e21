// What the logs contain: values, the records of actors, and the registry.

import { TYPED_ARRAYS } from '../../../checkpoint/cbor.ts'
import { CallTable, type CallTableData } from '../../../checkpoint/records/call-table.ts'
import { decode, decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import { KeyTable, type KeyTableData } from '../../../checkpoint/records/key-table.ts'
import { decodeLarge, encodeLarge, type LargeSnapshot } from '../../../checkpoint/records/large-snapshot.ts'
import { decodePatch, decodingValue, encodeValue } from '../../../checkpoint/records/large-value.ts'
import * as patches from '../../../checkpoint/records/patches.ts'
import * as records from '../../../checkpoint/records/records.ts'
import { type MakeRef, Reference } from '../../../checkpoint/records/reference.ts'
import { type Bytes, FORMATS, joined, ropeOf } from '../../../checkpoint/records/rope.ts'
import type { SectionType } from '../../../checkpoint/records/sections.ts'
import { atOnce } from '../../../checkpoint/records/slices.ts'
import { TaskQueue, type TaskQueueData, taskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { trailLine } from '../../../checkpoint/records/trails.ts'
import type { KnownType } from '../../../mesh/capabilities.ts'
import type { LogKey } from '../../../mesh/ids.ts'
import { applyIssued } from '../../../mesh/registry/apply.ts'
import { BlockReader, snapshotBlocks } from '../../../mesh/registry/blocks.ts'
import { JournalTable } from '../../../mesh/registry/journal-table.ts'
import { ShardTable } from '../../../mesh/registry/shard-table.ts'
import { emptyRegistry, encodeRegistry, type RegistryTable } from '../../../mesh/registry/state.ts'
import type { IssuedCommand, JournalEntry, ShardEntry } from '../../../mesh/registry/types.ts'
import { registryCodec } from '../../../node/net/transport/codec.ts'
import { issued } from '../../../node/net/transport/schemas.ts'
import { CONNECTION_SECTION, WORKFLOW_SECTION } from '../../../node/test-support/formats-of-modules.ts'
import { type Format, type Formats, fieldsOf, inSource, membersOf } from './format.ts'

const RECORDS = 'checkpoint/records/records.ts'
const makeRef: MakeRef = (referent) => new Reference(referent)

const stored = (shape: (value: unknown) => unknown): Format => ({
  write: (value) => encode(value),
  read: (bytes: Buffer) => shape(decode(bytes)),
  shape,
})

/** A section reads a change only to apply it. `before` has what a change may refer to. */
const sectionChange = (type: SectionType, ...before: unknown[]): Format => ({
  write: (change) => encode(['section', type.name, change]),
  read(bytes: Buffer) {
    const [, name, change] = taskQueueChange(decode(bytes))
    this.shape!(change as never)
    return name === type.name && change
  },
  shape(change) {
    const section = type.empty()
    for (const each of [...before, change]) section.apply(each)
  },
})

const WORKFLOW = { id: 'id', key: '', method: '', args: Buffer.of(), version: 0, startedAt: 0 }

function withJoinedBytes({ patches, restated, ...rest }: records.DeltaBody): records.DeltaBody {
  return { ...rest, patches: joined(patches), restated: restated?.map(([n, body]) => [n, joined(body)]) }
}

/** A registry with lists in place of its two tables. A line leaves out the fields that an empty registry has as well. */
export type PlainRegistry = Omit<RegistryTable, 'journals' | 'shards'> & {
  readonly journals: readonly JournalEntry[]
  readonly shards: readonly ShardEntry[]
  readonly types: ReadonlyMap<string, KnownType>
  readonly perType: number
}

export const tableOf = ({ journals, shards, types, perType, ...rest }: PlainRegistry): RegistryTable => ({
  ...emptyRegistry(rest.meshId),
  ...rest,
  journals: new JournalTable(journals),
  shards: new ShardTable(perType, shards, types),
})

const snapshotOf = (plain: PlainRegistry): Uint8Array => snapshotBlocks(tableOf(plain), registryCodec)[0]!

const tableIn = (snapshot: Uint8Array): RegistryTable =>
  (new BlockReader(registryCodec).next(snapshot) as { table: RegistryTable }).table

function plainOf({ journals, shards, oldRules: _notStored, ...rest }: RegistryTable): object {
  const empty = new Map(Object.entries(emptyRegistry('' as LogKey)))
  const changed = Object.entries(rest).filter(([name, value]) => !encodesAlike(value, empty.get(name)))
  const { types, perType } = shards
  return {
    ...Object.fromEntries(changed),
    journals: [...journals.values()],
    shards: [...shards.values()],
    types,
    perType,
  }
}

const encodesAlike = (one: unknown, other: unknown): boolean =>
  Buffer.compare(encode(one), encode(other)) === 0

export const RECORD_FORMATS: Formats = {
  value: {
    write: (value) => encodeUser(value, 'value'),
    read: (bytes: Buffer) => decodeUser(bytes, makeRef),
    isExact: true,
    kinds: [
      ...Array.from(TYPED_ARRAYS.values(), ({ name }) => name),
      ...membersOf('checkpoint/records/codec.ts', 'Special'),
    ],
    kindsIn: (value: unknown, bytes: Buffer) => [
      value?.constructor?.name,
      ...bytes
        .toString('latin1')
        .split(/[^a-z]/)
        .map((word) => word.slice(1)),
    ],
  },
  /** Only the length that `encodeValue` is told makes a value large. */
  'large value': {
    write: (value) => joined(encodeValue(value, Number.MAX_SAFE_INTEGER)),
    read: (bytes: Buffer) => atOnce(decodingValue(bytes, makeRef)),
  },
  /** Which patch a change gets is up to the writer, so a line has a state and a patch's bytes, and then the patched state. */
  patch: {
    write: ([state, bytes]: [unknown, Buffer]) => patches.patched(state, decodePatch(bytes, makeRef)!),
    kinds: Object.values(patches).filter(Number.isInteger),
    kindsIn: ([, bytes]: [unknown, Buffer]) => [decodePatch(bytes, makeRef)![0]],
  },
  block: {
    write: ({ at, parts }: { at: number; parts: records.RecordPart[] }) => records.encodeBlock(parts, at),
    read: (block: Buffer) => ({
      at: records.stampOf(block),
      parts: records.readHeader(block).map(({ offset, length, at: _at, ...head }) => ({
        ...head,
        bytes: block.subarray(offset, offset + length),
      })),
    }),
    kinds: [...records.RECORD_KINDS, ...records.ABSENCES, ...fieldsOf(RECORDS, 'Tags')],
  },
  snapshot: {
    write: records.encodeSnapshot,
    read: records.decodeSnapshot,
    kinds: fieldsOf(RECORDS, 'SnapshotBody'),
  },
  /** In pieces of 16 bytes, so that a small state has every kind of piece. */
  'large snapshot': {
    write: (snapshot: LargeSnapshot) => joined(atOnce(encodeLarge(snapshot, 16))),
    read: (bytes: Buffer) => atOnce(decodeLarge(bytes, makeRef)),
  },
  delta: {
    write: (delta) => records.encodeDelta(delta),
    read: (bytes: Buffer) => records.decodeDelta(bytes),
    kinds: fieldsOf(RECORDS, 'DeltaBody'),
  },
  'large delta': {
    write: (delta: records.DeltaBody) =>
      joined(records.encodeDelta({ ...delta, patches: ropeOf([joined(delta.patches)]) })),
    read: (bytes: Bytes) => withJoinedBytes(records.decodeDelta(bytes)),
  },
  'first byte of a large body': {
    write: (name: keyof typeof FORMATS) => FORMATS[name],
    kinds: Object.keys(FORMATS),
  },
  'task-queue change': stored(taskQueueChange),
  'trail line': stored(trailLine),
  'workflow change': sectionChange(WORKFLOW_SECTION, ['workflow', WORKFLOW]),
  'connection change': sectionChange(CONNECTION_SECTION),
  // The next three are stored as tuples. Their results name what each position means.
  'task queue': {
    write(data: TaskQueueData) {
      const queue = TaskQueue.from(data)
      const { last, decisions } = queue
      return { last, sends: [...queue.sends()], alarms: [...queue.alarms()], decisions, data: queue.toData() }
    },
  },
  'call table': {
    write([data, ...ids]: [CallTableData, ...Parameters<CallTable['lookup']>]) {
      const table = CallTable.from(data)
      return {
        found: ids.map((id) => table.lookup(id)),
        lastSend: table.lastSendOf(ids[0].caller),
        data: table.toData(),
      }
    },
  },
  'key table': {
    write([data, ...keys]: [KeyTableData, ...Parameters<KeyTable['lookup']>]) {
      const table = new KeyTable()
      table.load(data)
      return { found: keys.map((key) => table.lookup(key)), data: table.toData() }
    },
  },
  /** A block of the registry with that one command. */
  command: {
    write: (command) => registryCodec.encode({ kind: 'commands', commands: [command] }),
    read: (bytes: Buffer) =>
      issued((new BlockReader(registryCodec).next(bytes) as { commands: readonly unknown[] }).commands[0]),
    shape: issued,
  },
  'registry snapshot': {
    write: snapshotOf,
    read: (bytes: Buffer) => plainOf(tableIn(bytes)),
    kinds: inSource('mesh/registry/state.ts', /^ {2}(\w+)\??:/gm, 'type EncodedRegistry ='),
    kindsIn: (plain: PlainRegistry) => Object.keys(encodeRegistry(tableOf(plain)) as object),
  },
  'registry block': {
    write: (block) => registryCodec.encode(block),
    read: (bytes: Buffer) => registryCodec.decode(bytes),
    kinds: membersOf('mesh/registry/blocks.ts', 'RegistryBlock'),
  },
  /** What `apply` makes of a registry and commands. All peers of a mesh have to compute the same. */
  apply: {
    write([plain, ...commands]: [PlainRegistry, ...IssuedCommand[]]) {
      const table = tableIn(snapshotOf(plain))
      for (const command of commands) applyIssued(table, command)
      return plainOf(table)
    },
  },
}
