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
