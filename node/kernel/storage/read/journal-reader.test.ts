import { expect, test, vi } from 'vitest'
import { cut, encodeBlock, PART_BYTES } from '../../../../checkpoint/records/records.ts'
import { MemoryDisk } from '../../../../checkpoint/store/memory-disk.ts'
import { openMemoryStore } from '../../../../checkpoint/store/memory-store.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import { MemoryTable } from '../../../../checkpoint/store/sorted-table.ts'
import { type ActorKey, actorKey, bootId, logKey, peerId } from '../../../../mesh/ids.ts'
import type { Segment } from '../../../../mesh/registry/types.ts'
import { TestClock } from '../../../../testnet/in-process/test-support/clocks.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Inventories } from '../inventory/inventories.ts'
import { BLOCKS } from '../inventory/journal-requests.ts'
import { BlockCache } from './block-cache.ts'
import { JournalReader } from './journal-reader.ts'
import { serveRestores } from './journal-service.ts'
import { RecordCache } from './record-cache.ts'
import { newestOf } from './restore.ts'

const self = peerId('a')

/** Nothing takes long here. */
const stopped: Clock = {
  now: () => 0,
  wall: () => 0,
  setTimer: (ms, run) => {
    if (ms === 0) setImmediate(run)
    return { cancel: () => {} }
  },
}

const nothing = async (): Promise<void> => {}
const inventoriesOf = (store: LogStore): Inventories =>
  new Inventories({
    mesh: { stamps: { witness: () => {} } } as unknown as MeshHandle,
    store,
    table: new MemoryTable(),
    clock: stopped,
    pause: nothing,
    keep: nothing,
    added: nothing,
    failed: nothing,
  })

/** The blocks from which the actor would be restored. */
const stateIn = async (reader: JournalReader, segment: Segment, { actor }: { actor: ActorKey }) =>
  reader.read([(await newestOf(reader, actor, [segment], {}))!])

function readerOf(store: LogStore, parts: Partial<MeshHandle>, clock = stopped): JournalReader {
  const mesh = { self, lagMs: () => 0, ...parts }
  return new JournalReader({
    records: new RecordCache(0),
    mesh: mesh as unknown as MeshHandle,
    store,
    clock,
    inventories: inventoriesOf(store),
    cache: new BlockCache(1024),
  })
}

test('[read-only-committed] readBeyondL: blocks beyond the final length of a journal are not read, even if this store has them', async () => {
  const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '0'.repeat(32) })
  const life = { actor: actorKey('T', 'a'), incarnation: 1, epoch: 1 }
  const journal = await store.createLog()
  for (const sequence of [1, 2]) {
    const record = {
      head: { ...life, sequence, kind: 'snapshot' as const },
      body: new Uint8Array([sequence]),
    }
    await store.append(journal, encodeBlock(cut(record, PART_BYTES)))
  }
  const reader = readerOf(store, {})
  const first = await store.read(journal, 0, 1)
  expect(await stateIn(reader, { journal, length: 1, epoch: 1, ordinal: 1 }, life)).toEqual(first)
})

test('replicas without a working link are asked last, because a request to them could wait in vain', async () => {
  const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '0'.repeat(32) })
  const journal = logKey('j')
  const replicas = ['writer', 'frozen', 'cut-off', 'a', 'b', 'gone'].map((peer) => ({ peer: peerId(peer) }))
  const members = [
    { peer: 'frozen', liveness: 'dead', connected: true },
    { peer: 'cut-off', liveness: 'alive', connected: true, unreached: [] },
    { peer: 'a', liveness: 'alive', connected: false, unreached: ['cut-off'] },
    { peer: 'b', liveness: 'alive', connected: true },
    { peer: 'writer', liveness: 'alive', connected: true },
  ].map((member) => ({ ...member, description: { name: member.peer } }))
  const reader = readerOf(store, {
    registry: {
      peers: new Map(),
      boots: new Map(),
      journals: new Map([[journal, { replicas, boot: bootId(peerId('writer'), '1') }]]),
    } as never,
    members: () => members as never,
  })
  const asked: string[] = []
  const refuse = async (peer: string): Promise<never> => {
    asked.push(peer)
    throw new Error('no')
  }
  await expect(reader.fromCopy(journal, async () => undefined, refuse)).rejects.toThrow('no')
  expect(asked).toEqual(['b', 'writer', 'cut-off', 'frozen', 'gone'])
})

const lifeOf = (name: string) => ({ actor: actorKey('T', name), incarnation: 1, epoch: 1 })

const blockOf = (...names: string[]): Uint8Array =>
  encodeBlock(
    names.flatMap((name) =>
      cut({ head: { ...lifeOf(name), sequence: 1, kind: 'snapshot' }, body: new Uint8Array([1]) }),
    ),
  )

/** A reader without a copy of the journal, whose only replica has these blocks. `asked`: the kinds of its requests. */
async function readerBeside(blocks: readonly Uint8Array[]) {
  const open = () => openMemoryStore({ disk: new MemoryDisk(), random: () => '0'.repeat(32) })
  const replica = await open()
  const journal = await replica.createLog()
  for (const block of blocks) await replica.append(journal, block)
  const asked: string[] = []
  const handlers = new Map<string, (body: never, from: never) => unknown>()
  const mesh: Partial<MeshHandle> = {
    registry: { peers: new Map(), journals: new Map([[journal, { replicas: [{ peer: 'k' }] }]]) } as never,
    members: () => [{ peer: 'k', liveness: 'alive', connected: true, description: {} }] as never,
    answer: ({ kind }, handler) => void handlers.set(kind, handler),
    ask: async (_peer, { kind, answer }, body) => {
      asked.push(kind)
      return answer(await handlers.get(kind)!(body as never, 'k' as never))
    },
  }
  const reader = readerOf(await open(), mesh)
  const side = { store: replica, inventories: inventoriesOf(replica), acknowledged: () => undefined }
  serveRestores(mesh as MeshHandle, side)
  const read = (name: string, length: number) =>
    stateIn(reader, { journal, length, epoch: 1, ordinal: 1 }, lifeOf(name))
  return { read, asked }
}

test('what many actors need of a journal is asked together, and an unreadable block concerns only those who need it', async () => {
  const names = Array.from({ length: 50 }, (_, n) => `after ${n}`)
  const blocks = [blockOf('before'), new Uint8Array([99]), blockOf(...names)]
  const { read, asked } = await readerBeside(blocks)
  const all = await Promise.allSettled([...names, 'before'].map((name) => read(name, 3)))
  expect(all).toEqual([
    ...names.map(() => ({ status: 'fulfilled', value: [blocks[2]] })),
    {
      status: 'rejected',
      reason: expect.objectContaining({ message: expect.stringContaining('format 99') }),
    },
  ])
  expect(asked).toEqual(['traces', 'traces', 'blocks'])
})

test('[read-only-committed]: of actors that are read at the same time, each gets its journal up to its own length', async () => {
  const blocks = [blockOf('a', 'b'), blockOf('a', 'b')]
  const { read } = await readerBeside(blocks)
  expect(await Promise.allSettled([read('a', 2), read('b', 1)])).toEqual([
    { status: 'fulfilled', value: [blocks[1]] },
    { status: 'fulfilled', value: [blocks[0]] },
  ])
})

test.each([
  ['from the start', undefined],
  ['after another answer', 500],
])(
  'a replica is silent %s: the next one is asked a second later, and the first answer counts',
  async (_, heardAt) => {
    const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '0'.repeat(32) })
    const journal = logKey('j')
    const replicas = ['silent', 'b', 'c'].map((peer) => ({ peer: peerId(peer) }))
    const members = replicas.map(({ peer }) => ({
      peer,
      liveness: 'alive',
      connected: true,
      description: { name: peer },
    }))
    const clock = new TestClock()
    const reader = readerOf(
      store,
      {
        registry: { peers: new Map(), journals: new Map([[journal, { replicas }]]) } as never,
        members: () => members as never,
        ask: async () => undefined as never,
      },
      clock,
    )
    const asked: string[] = []
    const answer = reader.fromCopy(
      journal,
      async () => undefined,
      (peer) => {
        asked.push(peer)
        return peer === 'silent' ? new Promise(() => {}) : Promise.resolve(peer)
      },
    )
    if (heardAt !== undefined) {
      await clock.run(heardAt)
      await reader.ask(peerId('silent'), BLOCKS, { journal, blockNumbers: [0] })
    }
    await clock.run(900)
    expect(asked).toEqual(['silent'])
    await clock.run(200)
    expect(asked).toEqual(['silent', 'b'])
    expect(await answer).toBe('b')
    await clock.run(5000)
    expect(asked).toEqual(['silent', 'b'])
  },
)

test('a block of this store is read once for all actors that are restored from it at the same time', async () => {
  const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '0'.repeat(32) })
  const journal = await store.createLog()
  const names = Array.from({ length: 50 }, (_, n) => `${n}`)
  await store.append(journal, blockOf(...names))
  const reader = readerOf(store, {})
  const segment = { journal, length: 1, epoch: 1, ordinal: 1 }
  const blocks = await Promise.all(names.map((name) => stateIn(reader, segment, lifeOf(name))))
  // Its header is decoded once for each object.
  expect(new Set(blocks.flat()).size).toBe(1)
})

test('[reads-overlap]: scattered blocks are asked of the store together', async () => {
  const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '0'.repeat(32) })
  const journal = await store.createLog()
  for (const name of 'abcde') await store.append(journal, blockOf(name))
  const read = vi.spyOn(store, 'read').mockReturnValue(new Promise(() => {}))
  void readerOf(store, {}).blocksAt(journal, [0, 2, 4])
  await expect.poll(() => read).toHaveBeenCalledTimes(3)
})
