// Where the entries and the blocks of a log lie in its block file (block-file.ts).
//
//     table 0 | its blocks | table 1 | its blocks | …
//
// If the length of a log is known beforehand, one table has room for all its entries. A log that outgrows its tables gets a
// larger one behind its last block, so no block is ever moved. The positions of the tables are in the name of the file, where
// damage to a block cannot take them.

import { SIGNATURE_BYTES } from './hypercore-proof.ts'

export const ENTRY_BYTES = 88
/** Entries for a log of unknown length. They take 88 KiB, which is a hole on most file systems until it is used. */
export const LEAST_ROOM = 1024
/** Each table makes the room this many times as large, so that a name has few positions. */
const GROWTH = 4

export interface EntryTable {
  /** The table has the entries of the blocks `first` ≤ i < `end`. */
  readonly first: number
  readonly end: number
  readonly position: number
  /** Add the `byteLength` of the log before one of those blocks to get the position of that block's seam. */
  readonly shift: number
}

export class EntryTables {
  readonly #tables: readonly EntryTable[]

  /** `room`: the entries of the first table. `positions`: those of the further tables. */
  constructor(room: number, positions: readonly number[] = []) {
    const tables = [{ first: 0, end: room, position: 0, shift: room * ENTRY_BYTES }]
    for (const position of positions) {
      const first = tables.at(-1)!.end
      const end = Math.max(LEAST_ROOM, GROWTH * first)
      // The seam of the first block is written once more behind each table.
      tables.push({ first, end, position, shift: end * ENTRY_BYTES + tables.length * SIGNATURE_BYTES })
    }
    this.#tables = tables
  }

  /** The inverse of {@link name}. */
  static named(name: string): EntryTables {
    const [room, ...positions] = name.split('+').map(Number)
    return new EntryTables(room!, positions)
  }

  get name(): string {
    return [this.#tables[0]!.end, ...this.#positions].join('+')
  }

  /** The number of blocks for which the tables have room. */
  get capacity(): number {
    return this.#tables.at(-1)!.end
  }

  get #positions(): number[] {
    return this.#tables.slice(1).map(({ position }) => position)
  }

  /** `blockNumber` must be below {@link capacity}. */
  tableOf(blockNumber: number): EntryTable {
    return this.#tables.find(({ end }) => blockNumber < end)!
  }

  entryPosition(blockNumber: number): number {
    const { first, position } = this.tableOf(blockNumber)
    return position + (blockNumber - first) * ENTRY_BYTES
  }

  /** With one more table. `byteLength`: that of the log with {@link capacity} blocks. */
  extended(byteLength: number): EntryTables {
    const position = this.#tables.at(-1)!.shift + byteLength + SIGNATURE_BYTES
    return new EntryTables(this.#tables[0]!.end, [...this.#positions, position])
  }
}
