// Entries of a file that only grows. Length and checksums show a reader where the file was cut off, and where it is
// damaged. Each entry begins with a header, in big endian: four letters for the kind of file, a number, the length of
// the payload, its CRC-32, and the CRC-32 of these 16 bytes.

import { crc32 } from 'node:zlib'

export const HEADER_BYTES = 20

export interface FileEntry {
  readonly number: number
  readonly payload: Buffer
  readonly end: number
}

/** The header of an entry. The payload is given in one piece or several. */
export function entryHeader(kind: Buffer, number: number, payload: readonly Uint8Array[]): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  kind.copy(header, 0)
  header.writeUInt32BE(number, 4)
  header.writeUInt32BE(
    payload.reduce((sum, { byteLength }) => sum + byteLength, 0),
    8,
  )
  header.writeUInt32BE(
    payload.reduce((sum, piece) => crc32(piece, sum), 0),
    12,
  )
  header.writeUInt32BE(crc32(header.subarray(0, 16)), 16)
  return header
}

/** The end of the entry at `offset`, according to its header. */
function endOf(bytes: Buffer, kind: Buffer, offset: number): number | 'cut' | 'bad' {
  if (offset + HEADER_BYTES > bytes.byteLength) return 'cut'
  const header = bytes.subarray(offset, offset + HEADER_BYTES)
  if (!header.subarray(0, 4).equals(kind) || header.readUInt32BE(16) !== crc32(header.subarray(0, 16)))
    return 'bad'
  const end = offset + HEADER_BYTES + header.readUInt32BE(8)
  return end > bytes.byteLength ? 'cut' : end
}

/** The entry at `offset`, as a view of `bytes`. `cut`: the file ends within the entry. `bad`: a checksum is wrong. */
export function entryAt(bytes: Buffer, kind: Buffer, offset: number): FileEntry | 'cut' | 'bad' {
  const end = endOf(bytes, kind, offset)
  if (typeof end === 'string') return end
  const payload = bytes.subarray(offset + HEADER_BYTES, end)
  const isWhole = bytes.readUInt32BE(offset + 12) === crc32(payload)
  return isWhole ? { number: bytes.readUInt32BE(offset + 4), payload, end } : 'bad'
}

/**
 * All complete entries from `offset` on. Skips damaged bytes between them. It does not search the payload behind a good
 * header, which may hold users' bytes that look like thousands of headers.
 */
export function* entriesBehind(bytes: Buffer, kind: Buffer, offset: number): Generator<FileEntry> {
  for (let at = bytes.indexOf(kind, offset); at !== -1;) {
    const entry = entryAt(bytes, kind, at)
    if (typeof entry === 'object') yield entry
    const end = endOf(bytes, kind, at)
    at = bytes.indexOf(kind, typeof end === 'number' ? end : at + 1)
  }
}
