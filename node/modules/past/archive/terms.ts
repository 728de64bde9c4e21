// The past of the registry. Each term has a log that begins with a snapshot, and the pointer says how much of each earlier
// log counts. Replaying one gives the table as it was at any stamp.

import { MemoryAllowance, TOO_LARGE } from '../../../../checkpoint/archive/allowance.ts'
import { StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import { BadObject } from '../../../../checkpoint/archive/parts.ts'
import { oldRulesOf } from '../../../../checkpoint/old-formats/0.4-registry.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import { hasOmissions } from '../../../../checkpoint/records/omitted.ts'
import { generationOf } from '../../../../mesh/generation.ts'
import type { LogKey } from '../../../../mesh/ids.ts'
import { markOf } from '../../../../mesh/lineage.ts'
import type { Ancestor } from '../../../../mesh/log-types.ts'
import { applyIssued } from '../../../../mesh/registry/apply.ts'
import { BlockReader } from '../../../../mesh/registry/blocks.ts'
import type { RegistryTable } from '../../../../mesh/registry/state.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import type { PastParts } from '../parts.ts'

const CATCH_UP_MS = 3000

/** Blocks in their order, some at a time. The iteration ends early if the rest is gone. */
export type BlockStream = AsyncIterable<readonly Uint8Array[]>

/** The committed part of one log of the registry. */
export interface RegistryTerm {
  /** The beginning of the log's key. A lineage stores no more of it. */
  readonly mark: LogKey
  readonly length: number
  blocks(from: number): BlockStream
}

type Sources = Pick<PastParts, 'mesh' | 'reader' | 'pastLogs'>

/** Committed blocks of a live or retained log. Rejects with MESH_UNAVAILABLE if a peer that may have them is out of reach. */
export async function* blocksOf(
  { mesh, reader, pastLogs }: Sources,
  log: LogKey,
  from: number,
  to: number,
): BlockStream {
  const isLive = (): boolean => mesh.registry?.journals.has(log) === true
  for (let next = from; next < to;) {
    const live =
      isLive() &&
      (await reader.scan(log, next, to).catch((error) => (isLive() ? Promise.reject(error) : false)))
    const blocks = live || (await pastLogs.scan(log, next, to).catch(asUnavailable))
    if (blocks.length === 0) return
    next += blocks.length
    yield blocks
  }
}

/** Like {@link blocksOf}, for a copy of a journal. Ends before a block that lacks a body [omitted-body-is-no-state]. */
export async function* wholeBlocksOf(
  sources: Sources,
  journal: LogKey,
  from: number,
  to: number,
): BlockStream {
  for await (const blocks of blocksOf(sources, journal, from, to)) {
    const isRetired = sources.mesh.registry?.journals.has(journal) !== true
    const end = isRetired ? blocks.findIndex(hasOmissions) : -1
    if (end !== -1) return yield blocks.slice(0, end)
    yield blocks
  }
}

const asUnavailable = (cause: unknown): Promise<never> =>
  Promise.reject(
    cause instanceof StoreUnavailable ? new MeshError('MESH_UNAVAILABLE', cause.message, { cause }) : cause,
  )

/** All terms of the mesh, as this peer knew them when the object was made. */
export class Terms {
  /** The depth of the newest term, which is the number of its ancestors. */
  readonly depth: number
  readonly generation: number
  readonly #sources: Sources
  readonly #ancestors: readonly Ancestor[]
  readonly #newest: RegistryTerm

  constructor(sources: Sources) {
    const { pointer, ancestors, registryBlocks } = sources.mesh
    const { length } = registryBlocks
    if (pointer === undefined || length === 0)
      throw new MeshError('MESH_UNAVAILABLE', 'the mesh is changing its head')
    this.depth = pointer.lineage.depth
    this.generation = generationOf(pointer.term)
    this.#sources = sources
    this.#ancestors = ancestors
    this.#newest = {
      mark: markOf(pointer.key) as LogKey,
      length,
      async *blocks(from) {
        yield registryBlocks.slice(from, length)
      },
    }
  }

  /** The term with `depth` ancestors. Undefined beyond the newest term. */
  at(depth: number): RegistryTerm | undefined {
    if (depth >= this.depth) return depth === this.depth ? this.#newest : undefined
    const [mark, length] = this.#ancestors[depth] as readonly [LogKey, number]
    return { mark, length, blocks: (from) => blocksOf(this.#sources, mark, from, length) }
  }

  *newestFirst(): Iterable<RegistryTerm> {
    for (let depth = this.depth; depth >= 0; depth--) yield this.at(depth)!
  }
}

/** The terms with every command that was committed before the call. Rejects with MESH_UNAVAILABLE. */
export async function presentTerms(sources: Sources): Promise<Terms> {
  await sources.mesh.catchUp(CATCH_UP_MS)
  return new Terms(sources)
}

/** What a block has done to journals. */
interface BlockEffects {
  /** The journals that the block has retired, with their last entries. */
  readonly retired: readonly JournalEntry[]
  /** The block has sealed a journal with an accepted loss. */
  readonly hasLoss: boolean
}
const NOTHING: BlockEffects = { retired: [], hasLoss: false }

/** Replays one log of the registry, up to a stamp. */
export class RegistryReplay {
  /** Undefined until the snapshot is complete. */
  table: RegistryTable | undefined
  /** The stamp of the snapshot. */
  begunAt = 0
  /** The number of blocks that were added. */
  length = 0
  /** The replay has met a command or a snapshot beyond its stamp, so `table` is final. */
  isOver = false
  readonly #upTo: number
  /** The parts of the snapshot are kept until the last one has come. */
  readonly #forSnapshot = new MemoryAllowance()
  readonly #reader = new BlockReader({ encode, decode: (bytes) => this.#decode(bytes), oldRulesOf })

  constructor(upTo = Number.POSITIVE_INFINITY) {
    this.#upTo = upTo
  }

  /** Limits what it decodes, because anybody can forge the blocks of an archive without a key [bound-before-unpacking]. */
  #decode(bytes: Uint8Array): unknown {
    if ((this.table ? new MemoryAllowance() : this.#forSnapshot).spend(bytes)) return decode(bytes)
    throw new BadObject('logs/', `has a block of the registry that ${TOO_LARGE}`)
  }

  add(block: Uint8Array): BlockEffects {
    if (this.isOver) return NOTHING
    const read = this.#reader.next(block)
    this.length++
    if (read === undefined) return NOTHING
    if ('table' in read) {
      this.table = read.table
      this.begunAt = read.table.stamp
      this.isOver = this.begunAt > this.#upTo
      return NOTHING
    }
    const table = this.table!
    let hasLoss = false
    const retired = read.commands.flatMap((issued) => {
      this.isOver ||= (issued.stamp ?? 0) > this.#upTo
      if (this.isOver) return []
      const { command } = issued
      const named =
        command.kind === 'retire' ? command.journals.flatMap((key) => table.journals.get(key) ?? []) : []
      applyIssued(table, issued)
      hasLoss ||= command.kind === 'recover' && Object.values(command.journals).some(({ loss }) => loss)
      return named.filter(({ key }) => !table.journals.has(key))
    })
    return { retired, hasLoss }
  }
}
