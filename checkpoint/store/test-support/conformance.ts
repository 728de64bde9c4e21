// The acceptance suite of the LogStore port: its contract as tests. Every implementation runs it, including the one in
// memory. Only tests may import this file, because it needs vitest.

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { bootId, logKey, peerId } from '../../../mesh/ids.ts'
import type { LogKey } from '../../mesh-types.ts'
import { free } from '../../owned-bytes.ts'
import type { LogStore } from '../port.ts'
import { MAX_BLOCK_BYTES } from '../port.ts'
import type { CrashableDisk, StoreHarness } from './conformance-model.ts'
import { crashes, operations, runOperations, StoreModel } from './conformance-model.ts'

export interface ConformanceOptions {
  /** Makes an empty disk, which is removed when the test ends. */
  readonly disk: () => Promise<
    StoreHarness & {
      /** The number of imported logs on the disk, finished or not. */
      imports(): Promise<number>
    }
  >
  /** Number of random sequences. */
  readonly runs: number
  readonly crashableDisk: () => Promise<CrashableDisk>
  readonly crashRuns: number
}

const bytes = (text: string) => Buffer.from(text)
const texts = (blocks: readonly Uint8Array[]) => blocks.map((block) => Buffer.from(block).toString())
const NO_LOG = logKey('ab'.repeat(32))

export function describeLogStore(name: string, options: ConformanceOptions): void {
  const { disk, runs, crashableDisk, crashRuns } = options
  async function writerWith(count: number): Promise<{ store: LogStore; log: LogKey; proofs: Uint8Array[] }> {
    const store = await (await disk()).open()
    const log = await store.createLog()
    const proofs: Uint8Array[] = []
    for (let i = 0; i < count; i += 1) proofs.push((await store.append(log, bytes(`block ${i}`))).proof)
    return { store, log, proofs }
  }
  const empty = async () => (await disk()).open()

  describe(`${name}: appending`, () => {
    it('hands back lengths and reads what was appended, in the order of the calls', async () => {
      const { store, log } = await writerWith(0)
      const results = await Promise.all([1, 2, 3, 4, 5].map((n) => store.append(log, bytes(`${n}`))))
      expect(results.map(({ length }) => length)).toEqual([1, 2, 3, 4, 5])
      expect(await store.size(log)).toBeGreaterThanOrEqual(5)
      expect(texts(await store.read(log, 0, 5))).toEqual(['1', '2', '3', '4', '5'])
      expect(await store.length(log)).toBe(5)
      expect(await store.size(NO_LOG)).toBe(0)
      await store.close()
    })

    it.each([70_000, 200_000])('keeps no view of blocks and proofs of %i bytes', async (size) => {
      const { store, log } = await writerWith(0)
      const replica = await empty()
      const block = Buffer.alloc(size, 7)
      const { proof } = await store.append(log, block)
      const copy = Buffer.from(proof)
      await replica.ingest(log, [copy])
      await replica.drop(log)
      await replica.ingest(log, [proof])
      for (const given of [block, proof, ...(await store.read(log, 0, 1))]) given.fill(0)
      for (const each of [store, replica]) expect(copy.equals((await each.prove(log, 0, 1))[0]!)).toBe(true)
      await Promise.all([store.close(), replica.close()])
    })

    it.each(['append', 'ingest'])(
      '[freed-bytes-throw] %s does not take freed bytes for empty ones',
      async (method) => {
        const { store, log } = await writerWith(0)
        const replica = await empty()
        const block = Buffer.alloc(200_000, 7)
        const proof = Buffer.from((await store.append(log, block)).proof)
        free(block)
        free(proof)
        await expect(
          method === 'append' ? store.append(log, block) : replica.ingest(log, [proof]),
        ).rejects.toThrow()
        await Promise.allSettled([store.close(), replica.close()]) // The error may have stopped the store.
      },
    )

    it('takes empty blocks, and blocks up to the limit', async () => {
      const { store, log } = await writerWith(0)
      const large = Buffer.alloc(MAX_BLOCK_BYTES, 7)
      await store.append(log, bytes(''))
      const { proof } = await store.append(log, large)
      await expect(store.append(log, Buffer.alloc(MAX_BLOCK_BYTES + 1))).rejects.toMatchObject({
        code: 'BLOCK_TOO_LARGE',
      })
      const replica = await empty()
      expect(await replica.ingest(log, [...(await store.prove(log, 0, 1)), proof])).toBe(2)
      expect(Buffer.compare((await replica.read(log, 1, 2))[0] ?? bytes(''), large)).toBe(0)
      await Promise.all([store.close(), replica.close()])
    })

    it('refuses to append to a log that it did not create', async () => {
      const { store, log, proofs } = await writerWith(2)
      const replica = await empty()
      await replica.ingest(log, proofs)
      await expect(replica.append(log, bytes('x'))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
      await expect(replica.append(NO_LOG, bytes('x'))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
      await Promise.all([store.close(), replica.close()])
    })

    it('refuses to append after a restart, to its own logs too, which others can still extend', async () => {
      const harness = await disk()
      const first = await harness.open()
      const log = await first.createLog()
      const { proof } = await first.append(log, bytes('one'))
      await first.close()
      const second = await harness.open()
      await expect(second.append(log, bytes('two'))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
      expect(await second.length(log)).toBe(1)
      expect(await second.ingest(log, [proof])).toBe(1)
      await second.close()
    })
  })

  describe(`${name}: ingesting`, () => {
    it('extends the prefix with any run, and skips what it holds', async () => {
      const { store, log, proofs } = await writerWith(20)
      const replica = await empty()
      expect(await replica.ingest(log, proofs.slice(0, 1))).toBe(1)
      expect(await replica.ingest(log, await store.prove(log, 1, 8))).toBe(8)
      expect(await replica.ingest(log, proofs.slice(3, 11))).toBe(11)
      expect(await replica.ingest(log, proofs.slice(0, 5))).toBe(11)
      expect(await replica.ingest(log, [])).toBe(11)
      expect(await replica.ingest(log, await store.prove(log, 11, 99))).toBe(20)
      expect(await replica.hash(log, 20)).toBe(await store.hash(log, 20))
      await Promise.all([store.close(), replica.close()])
    })

    it('takes proofs from a store that is itself a replica, and shorter than the log', async () => {
      const { store, log, proofs } = await writerWith(9)
      const [short, long] = [await empty(), await empty()]
      await short.ingest(log, proofs.slice(0, 5))
      expect(await long.ingest(log, await short.prove(log, 0, 3))).toBe(3)
      expect(await long.ingest(log, await store.prove(log, 3, 9))).toBe(9)
      expect(await short.ingest(log, await long.prove(log, 5, 9))).toBe(9)
      expect(await short.hash(log, 9)).toBe(await store.hash(log, 9))
      await Promise.all([store.close(), short.close(), long.close()])
    })

    it('changes nothing for a gap', async () => {
      const { store, log, proofs } = await writerWith(6)
      const replica = await empty()
      expect(await replica.ingest(log, proofs.slice(2))).toBe(0)
      await replica.ingest(log, proofs.slice(0, 2))
      expect(await replica.ingest(log, proofs.slice(3))).toBe(2)
      expect(
        await replica.ingest(
          log,
          [2, 4].map((i) => proofs[i] ?? bytes('')),
        ),
      ).toBe(2)
      expect(await replica.length(log)).toBe(2)
      await Promise.all([store.close(), replica.close()])
    })

    it('rejects a run with a proof changed in any byte, and changes nothing', async () => {
      const { store, log, proofs } = await writerWith(6)
      const replica = await empty()
      await replica.ingest(log, proofs.slice(0, 2))
      for (const victim of [2, 4, 5]) {
        for (let at = 0; at < (proofs[victim]?.byteLength ?? 0); at += 3) {
          const run = proofs.slice(2).map((proof) => Buffer.from(proof))
          const bad = run[victim - 2] ?? bytes('')
          bad[at] = (bad[at] ?? 0) ^ 0x40
          const length = await replica.ingest(log, run).catch((error) => error.code)
          // A changed block number may turn it into a gap, but never into blocks.
          expect(['INVALID_PROOF', 2]).toContain(length)
          expect(await replica.length(log)).toBe(2)
        }
      }
      expect(await replica.ingest(log, proofs)).toBe(6)
      await Promise.all([store.close(), replica.close()])
    })

    it('rejects whatever bytes a peer sends, without throwing synchronously', async () => {
      const { store, log, proofs } = await writerWith(2)
      const other = await store.createLog()
      const foreign = (await store.append(other, bytes('block 0'))).proof
      const replica = await empty()
      const junk = [
        bytes(''),
        bytes('x'),
        Buffer.alloc(500, 255),
        Buffer.alloc(200),
        foreign,
        (proofs[0] ?? bytes('')).subarray(0, -1),
      ]
      for (const proof of junk) {
        await expect(replica.ingest(log, [proof])).rejects.toMatchObject({ code: 'INVALID_PROOF' })
        await expect(replica.verify(log, [proof])).rejects.toMatchObject({ code: 'INVALID_PROOF' })
      }
      for (const noProof of [null, 'text', 7, {}, [1]]) {
        const code = { code: 'INVALID_PROOF' }
        await expect(replica.verify(log, [noProof as never])).rejects.toMatchObject(code)
        await expect(replica.ingest(log, [noProof as never])).rejects.toMatchObject(code)
        if (noProof !== null) await expect(replica.ingest(log, noProof as never)).rejects.toMatchObject(code)
      }
      await expect(replica.ingest(logKey('nonsense'), proofs)).rejects.toMatchObject({
        code: 'INVALID_PROOF',
      })
      await expect(replica.verify(logKey(''), proofs)).rejects.toMatchObject({
        code: 'INVALID_PROOF',
      })
      expect(await replica.length(log)).toBe(0)
      expect(await replica.length(logKey('nonsense'))).toBe(0)
      await Promise.all([store.close(), replica.close()])
    })

    it('keeps the order of calls, so that proofs can be pipelined', async () => {
      const { store, log, proofs } = await writerWith(30)
      const replica = await empty()
      const lengths = await Promise.all(proofs.map((proof) => replica.ingest(log, [proof])))
      expect(lengths).toEqual(proofs.map((_, i) => i + 1))
      await Promise.all([store.close(), replica.close()])
    })
  })

  describe(`${name}: importing`, () => {
    const numbered = (count: number) => Array.from({ length: count }, (_, n) => bytes(`${n},`.repeat(n % 7)))
    async function* batchesOf(...batches: readonly (readonly Uint8Array[] | Error)[]) {
      for (const batch of batches) {
        if (batch instanceof Error) throw batch
        yield batch
      }
    }

    it('makes an ended log that others verify, ingest and repair from any block on', async () => {
      const harness = await disk()
      const first = await harness.open()
      const blocks = [...numbered(600), Buffer.alloc(1_500_000, 'x'), bytes('last')]
      const [{ key, hash }, other] = await Promise.all([
        first.importLog(602, batchesOf(blocks.slice(0, 1), [], blocks.slice(1))),
        first.importLog(1, batchesOf([bytes('other')])),
      ])
      await expect(first.append(key, bytes('x'))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
      await first.close()
      const [store, replica] = [await harness.open(), await empty()]
      expect(store.repairs ?? []).toEqual([])
      expect(texts(await store.read(other.key, 0, 9))).toEqual(['other'])
      expect(await store.hash(key, 602)).toBe(hash)
      const proofs = await store.prove(key, 0, 999)
      for (const proof of proofs) await replica.verify(key, [proof])
      for (const end of [1, 100, 257, 602]) expect(await replica.ingest(key, proofs.slice(0, end))).toBe(end)
      expect(await replica.hash(key, 602)).toBe(hash)
      expect(await store.repair(key, await replica.prove(key, 200, 300))).toBe(602)
      expect(texts(await store.read(key, 0, 602))).toEqual(texts(blocks))
      await Promise.all([store.close(), replica.close()])
    })

    it('leaves nothing of an import that fails, and goes on', async () => {
      const harness = await disk()
      const store = await harness.open()
      const [three, broken] = [numbered(3), new Error('the download broke off')]
      await expect(store.importLog(3, batchesOf(three, broken))).rejects.toBe(broken)
      await expect(store.importLog(4, batchesOf(three))).rejects.toThrow('only 3')
      await expect(store.importLog(3, batchesOf(three, three))).rejects.toThrow('more')
      await expect(store.importLog(0, batchesOf())).rejects.toThrow(RangeError)
      await expect(
        store.importLog(4, batchesOf(three, [Buffer.alloc(MAX_BLOCK_BYTES + 1)])),
      ).rejects.toMatchObject({ code: 'BLOCK_TOO_LARGE' })
      expect(await harness.imports()).toBe(0)
      await store.importLog(3, batchesOf(three))
      expect(await harness.imports()).toBe(1)
      await store.close()
    })

    it('closes while an import waits for its blocks', async () => {
      const harness = await disk()
      const store = await harness.open()
      async function* interrupted() {
        yield numbered(2)
        await store.close()
        yield numbered(2)
      }
      await expect(store.importLog(4, interrupted())).rejects.toMatchObject({ code: 'STORE_CLOSED' })
      await (await harness.open()).close()
      expect(await harness.imports()).toBe(0)
    })
  })

  describe(`${name}: reading`, () => {
    it('verifies runs with gaps between them, and refuses all if any block was changed', async () => {
      const { store, log, proofs } = await writerWith(12)
      const blockNumbers = [0, 1, 2, 5, 7, 8, 3]
      const some = blockNumbers.map((blockNumber) => proofs[blockNumber]!)
      const verified = await store.verify(log, some)
      expect(verified.map(({ block }) => Buffer.from(block).toString())).toEqual(
        blockNumbers.map((n) => `block ${n}`),
      )
      for (const [at, proof] of some.entries()) {
        const changed = Buffer.from(proof)
        changed[changed.indexOf('block ')] = 0
        await expect(store.verify(log, some.with(at, changed))).rejects.toMatchObject({
          code: 'INVALID_PROOF',
        })
      }
      await store.close()
    })

    it('verifies a proof alone, with nothing of the log at hand', async () => {
      const { store, log, proofs } = await writerWith(12)
      const stranger = await empty()
      for (const blockNumber of [0, 1, 6, 11]) {
        for (const proof of [
          proofs[blockNumber] ?? bytes(''),
          ...(await store.prove(log, blockNumber, blockNumber + 1)),
        ]) {
          const [verified] = await stranger.verify(log, [proof])
          expect([verified?.blockNumber, Buffer.from(verified?.block ?? []).toString()]).toEqual([
            blockNumber,
            `block ${blockNumber}`,
          ])
        }
      }
      await expect(stranger.verify(NO_LOG, proofs)).rejects.toMatchObject({
        code: 'INVALID_PROOF',
      })
      expect(await stranger.length(log)).toBe(0)
      await Promise.all([store.close(), stranger.close()])
    })

    it('stops at maxBytes, but never before the first block', async () => {
      const { store, log } = await writerWith(10)
      const all = await store.prove(log, 0, 10)
      const two = (all[0]?.byteLength ?? 0) + (all[1]?.byteLength ?? 0)
      expect((await store.read(log, 0, 10, 14)).length).toBe(2)
      expect((await store.read(log, 0, 10, 15)).length).toBe(3)
      expect((await store.read(log, 0, 10, 1)).length).toBe(1)
      expect((await store.prove(log, 0, 10, two)).length).toBe(2)
      expect((await store.prove(log, 4, 10, 1)).length).toBe(1)
      expect((await store.prove(log, 0, 10)).length).toBe(10)
      await store.close()
    })

    it('answers for logs and ranges that it does not have', async () => {
      const { store, log } = await writerWith(3)
      expect(await store.length(NO_LOG)).toBe(0)
      expect(await store.hash(NO_LOG, 0)).toBe('')
      expect(await store.read(NO_LOG, 0, 5)).toEqual([])
      expect(await store.prove(NO_LOG, 0, 5)).toEqual([])
      expect(texts(await store.read(log, 1, 99))).toEqual(['block 1', 'block 2'])
      for (const [from, to] of [
        [3, 9],
        [7, 9],
        [2, 2],
        [2, 1],
        [-1, 2],
        [0.5, 2],
        [Number.NaN, 1],
      ] as const) {
        expect(await store.read(log, from, to)).toEqual([])
        expect(await store.prove(log, from, to)).toEqual([])
      }
      await store.drop(NO_LOG)
      await store.close()
    })

    it('hashes prefixes: equal for equal blocks of a log, and different for each length', async () => {
      const { store, log, proofs } = await writerWith(9)
      const replica = await empty()
      await replica.ingest(log, proofs.slice(0, 6))
      const hashes = await Promise.all([0, 1, 2, 3, 4, 5, 6].map((n) => store.hash(log, n)))
      expect(hashes[0]).toBe('')
      expect(new Set(hashes).size).toBe(7)
      expect(await Promise.all([0, 1, 2, 3, 4, 5, 6].map((n) => replica.hash(log, n)))).toEqual(hashes)
      for (const length of [7, -1, 0.5]) {
        await expect(replica.hash(log, length)).rejects.toMatchObject({ code: 'NOT_HELD' })
      }
      await Promise.all([store.close(), replica.close()])
    })
  })

  describe(`${name}: repairing, dropping and closing`, () => {
    it.each([undefined, 9])('repairs without losing or forging a block, if the end is %s', async (end) => {
      const store = await (await disk()).open()
      const { store: writer, log, proofs } = await writerWith(9)
      await store.ingest(log, proofs.slice(0, 6), end)
      const forged = Buffer.from(proofs[3]!)
      forged[forged.length - 1]! ^= 1
      await expect(store.repair(log, [forged], end)).rejects.toMatchObject({ code: 'INVALID_PROOF' })
      expect(await store.repair(log, proofs.slice(1, 3), end)).toBe(6)
      expect(await store.repair(log, proofs.slice(7), end)).toBe(6)
      expect(await store.repair(log, proofs.slice(4), end)).toBe(9)
      expect(await store.prove(log, 0, 9)).toEqual(await writer.prove(log, 0, 9))
      await Promise.all([store.close(), writer.close()])
    })

    it('drops a log for good, and can take it up anew from others', async () => {
      const harness = await disk()
      const store = await harness.open()
      const { store: writer, log, proofs } = await writerWith(5)
      await store.ingest(log, proofs)
      await store.drop(log)
      expect(await store.length(log)).toBe(0)
      expect(await store.read(log, 0, 5)).toEqual([])
      expect(await store.ingest(log, proofs.slice(3))).toBe(0)
      expect(await store.ingest(log, proofs.slice(0, 2))).toBe(2)
      await store.drop(log)
      await store.close()
      const again = await harness.open()
      expect(await again.length(log)).toBe(0)
      await writer.drop(log)
      await expect(writer.append(log, bytes('x'))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
      await Promise.all([again.close(), writer.close()])
    })

    it('[log-created-lazily] leaves nothing of a log without a block, whenever its process ends', async () => {
      const harness = await crashableDisk()
      const end = {
        close: (store: LogStore) => store.close(),
        kill: () => harness.crash({ power: false, survives: 1 }),
        powerFailure: () => harness.crash({ power: true, survives: 1 }),
      }
      let written = 0
      for (const ended of [end.close, end.kill, end.powerFailure]) {
        const store = await harness.open()
        const [unused, log, dropped] = [
          await store.createLog(),
          await store.createLog(),
          await store.createLog(),
        ]
        expect([await store.length(unused), await store.hash(unused, 0)]).toEqual([0, ''])
        await expect(store.append(unused, Buffer.alloc(MAX_BLOCK_BYTES + 1))).rejects.toMatchObject({
          code: 'BLOCK_TOO_LARGE',
        })
        await store.append(log, bytes('x'))
        written += 1
        await store.drop(dropped)
        await expect(store.append(dropped, bytes('x'))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
        await store.sync()
        await ended(store)
        expect(await harness.logs()).toBe(written)
      }
    })

    it('ends what was begun and refuses what comes after', async () => {
      const { store, log } = await writerWith(1)
      const begun = store.append(log, bytes('last'))
      const closing = store.close()
      expect((await begun).length).toBe(2)
      await closing
      await store.close()
      for (const late of [
        store.length(log),
        store.sync(),
        store.persist({}),
        store.append(log, bytes('x')),
        store.createLog(),
      ]) {
        await expect(late).rejects.toMatchObject({ code: 'STORE_CLOSED' })
      }
    })

    it('opens a disk once at a time', async () => {
      const harness = await disk()
      const store = await harness.open()
      await expect(harness.open()).rejects.toMatchObject({ code: 'DIRECTORY_IN_USE' })
      const log = await store.createLog()
      expect((await store.append(log, bytes('still fine'))).length).toBe(1)
      await store.close()
      await (await harness.open()).close()
    })
  })

  describe(`${name}: hard state`, () => {
    const boots = [bootId(peerId('peer'), '01')]
    const hardState = { key: NO_LOG, class: 'journal', ordinal: 1 } as const

    it('keeps its id and folds patches, per log and per peer', async () => {
      const harness = await disk()
      const store = await harness.open()
      expect(store.hardState.storeId).toMatch(/^[0-9a-f]{32}$/)
      expect(store.hardState).toMatchObject({ boots: [], logs: {}, peers: {} })
      const other = logKey('cd'.repeat(32))
      await Promise.all([
        store.persist({ boots, peers: { [peerId('a')]: ['/ip4/1'] } }),
        store.persist({ logs: { [NO_LOG]: hardState, [other]: { ...hardState, key: other } } }),
        store.persist({ ancestors: [['ab', 1]] }),
        store.persist({ ancestors: [['cd', 2]] }),
        store.persist({ logs: { [other]: null }, journalLowWaterMark: 7, peers: { [peerId('b')]: [] } }),
      ])
      await store.persist({ logs: { [NO_LOG]: { ...hardState, seal: { length: 0, hash: '' } } } })
      await store.close()
      const again = await harness.open()
      expect(again.hardState).toEqual({
        storeId: store.hardState.storeId,
        boots,
        logs: { [NO_LOG]: { ...hardState, seal: { length: 0, hash: '' } } },
        peers: { a: ['/ip4/1'], b: [] },
        journalLowWaterMark: 7,
        ancestors: [
          ['ab', 1],
          ['cd', 2],
        ],
      })
      await again.close()
    })

    it('gives each disk an id of its own', async () => {
      const [a, b] = [await empty(), await empty()]
      expect(a.hardState.storeId).not.toBe(b.hardState.storeId)
      await Promise.all([a.close(), b.close()])
    })
  })

  it(`${name}: random operations agree with a dumb model, restarts included`, async () => {
    await fc.assert(
      fc.property(operations, async (script) => {
        const model = new StoreModel()
        await runOperations(script, model, [await disk(), await disk()])
      }),
      { numRuns: runs },
    )
  })

  it(`${name}: random operations agree with a dumb model through kills and power failures`, async () => {
    await fc.assert(
      fc.property(crashes, async (script) => {
        await runOperations(script, new StoreModel(), [await crashableDisk(), await crashableDisk()])
      }),
      // Shrinking would start as many processes again for each step. The failed script is printed, and is short.
      { numRuns: crashRuns, endOnFailure: true },
    )
  })
}
