// The history keeps only the header of a record with `isRewrite`, because a day of such bodies would fill any disk.
//
// - [omitted-body-is-no-state] No state is built from such a record, and no archive or backup takes it for a whole one.

import { type BlockEntry, encodeBlock, type RecordPart, readHeader, UnreadableBlock } from './records.ts'

/** A state is wanted that needs a body which the history has left out. */
export class OmittedBody extends Error {
  override name = 'OmittedBody'

  constructor({ sequence }: Pick<BlockEntry, 'sequence'>) {
    super(
      `the history does not keep the state of record ${sequence}, because that actor has rewritten a large state with each change. Use a backup as the source, or set the option archive, which keeps all states from then on`,
    )
  }
}

export const isOmitted = ({ tags }: BlockEntry): boolean => tags?.omittedBytes !== undefined

/** Whether any record in `block` lacks its body. */
export const hasOmissions = (block: Uint8Array): boolean => entriesIfReadable(block).some(isOmitted)

/** A copy of `block` without the bodies of rewrites, or `block` itself if it has none. */
export function withoutRewrites(block: Uint8Array): Uint8Array {
  const entries = entriesIfReadable(block)
  if (!entries.some(({ tags }) => tags?.isRewrite)) return block
  const parts = entries.map(
    ({ offset, length, at: _at, ...head }): RecordPart =>
      head.tags?.isRewrite
        ? { ...head, tags: { ...head.tags, omittedBytes: length }, bytes: new Uint8Array() }
        : { ...head, bytes: block.subarray(offset, offset + length) },
  )
  return encodeBlock(parts, entries[0]?.at)
}

/** An unreadable block is passed on as it is. Whoever needs its records reports it. */
function entriesIfReadable(block: Uint8Array): readonly BlockEntry[] {
  try {
    return readHeader(block)
  } catch (error) {
    if (!(error instanceof UnreadableBlock)) throw error
    return []
  }
}
