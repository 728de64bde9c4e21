// When a journal is rolled because of its size. The live records are copied into the next journal, and the history is
// dropped. The limit depends on the live size, so disk use follows the live state, and copying costs no more than the
// writes since then.

import type { MeshSettings } from '../settings.ts'

export interface Size {
  readonly blocks: number
  readonly bytes: number
}

export const NOTHING: Size = { blocks: 0, bytes: 0 }

export const added = (one: Size, other: Size): Size => ({
  blocks: one.blocks + other.blocks,
  bytes: one.bytes + other.bytes,
})

/** `alive`: an upper bound on the live part of `size`. */
export function isMostlyHistory(
  size: Size,
  alive: Size,
  settings: Pick<MeshSettings, 'journalMaxBlocks' | 'journalMaxBytes' | 'journalGrowth'>,
): boolean {
  const { journalMaxBlocks, journalMaxBytes, journalGrowth } = settings
  return (
    size.blocks >= Math.max(journalMaxBlocks, journalGrowth * alive.blocks) ||
    size.bytes >= Math.max(journalMaxBytes, journalGrowth * alive.bytes)
  )
}

/** Journals grow once the cold segments have as many bytes as this many full ones: 8 GiB by default. */
const SEGMENTS_BEFORE_GROWTH = 512
/** 256 MiB by default. A recent journal has its inventory in memory, and compacting a segment needs room for a copy of it. */
const MOST_GROWTH = 16

/** The size of a full journal in a mesh with so much data. A terabyte has 5,000 segments, where it would have 60,000. */
export const journalBytesFor = (
  coldBytes: number,
  { journalMaxBytes }: Pick<MeshSettings, 'journalMaxBytes'>,
): number =>
  Math.min(MOST_GROWTH * journalMaxBytes, Math.max(journalMaxBytes, coldBytes / SEGMENTS_BEFORE_GROWTH))
