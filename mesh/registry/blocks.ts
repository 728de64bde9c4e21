// The content of the blocks of a registry log: first a snapshot in one or more parts, then batches of commands.

import type { Codec } from '../env.ts'
import { decodeRegistry, type EncodedRegistry, encodeRegistry, type RegistryTable } from './state.ts'
import type { IssuedCommand } from './types.ts'

type BlockCodec = Pick<Codec, 'encode' | 'decode' | 'oldRulesOf'>

export type RegistryBlock =
  | { readonly kind: 'snapshot'; readonly part: number; readonly parts: number; readonly data: Uint8Array }
  | { readonly kind: 'commands'; readonly commands: readonly IssuedCommand[] }

/** Snapshots are cut into parts, because hypercore takes blocks up to 15 MB, and a message should not block the connection. */
const SNAPSHOT_PART_BYTES = 4 * 1024 * 1024

export function snapshotBlocks(table: RegistryTable, codec: BlockCodec): Uint8Array[] {
  const snapshot = encodeRegistry(table) as EncodedRegistry
  const whole = codec.encode(table.oldRules?.present(snapshot) ?? snapshot)
  const parts = Math.max(1, Math.ceil(whole.byteLength / SNAPSHOT_PART_BYTES))
  return Array.from({ length: parts }, (_, part) => {
    const data = whole.slice(part * SNAPSHOT_PART_BYTES, (part + 1) * SNAPSHOT_PART_BYTES)
    return codec.encode({ kind: 'snapshot', part, parts, data } satisfies RegistryBlock)
  })
}

/** A table when the snapshot is complete, commands of a batch, or nothing while parts are missing. */
export type BlockContent = { table: RegistryTable } | { commands: readonly IssuedCommand[] } | undefined

/** Reads the blocks of one registry log in order. Throws on bytes that no writer of this protocol produced, and then is unchanged. */
export class BlockReader {
  readonly #codec: BlockCodec
  #parts: Uint8Array[] = []

  constructor(codec: BlockCodec) {
    this.#codec = codec
  }

  next(bytes: Uint8Array, former?: RegistryTable): BlockContent {
    const block = this.#codec.decode(bytes) as RegistryBlock
    if (block.kind === 'commands') return { commands: block.commands }
    if (!ArrayBuffer.isView(block.data)) throw new Error('a part of a snapshot without bytes')
    const parts = [...this.#parts, block.data]
    if (parts.length < block.parts) {
      this.#parts = parts
      return undefined
    }
    const size = parts.reduce((sum, part) => sum + part.byteLength, 0)
    const whole = new Uint8Array(size)
    let offset = 0
    for (const part of parts) {
      whole.set(part, offset)
      offset += part.byteLength
    }
    const snapshot = this.#codec.decode(whole) as EncodedRegistry
    const table = decodeRegistry(snapshot, former)
    const oldRules = this.#codec.oldRulesOf?.(snapshot)
    this.#parts = []
    return { table: oldRules ? { ...table, oldRules } : table }
  }
}
