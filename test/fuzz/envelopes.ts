// Takes inputs apart and puts them together again, with right lengths and checksums. So a change reaches the decoder
// behind them, as it would if somebody made it on purpose.

import { createHash } from 'node:crypto'
import { Encoder } from 'cbor-x'
import { readHeader } from '../../checkpoint/records/records.ts'
import { entriesBehind, entryHeader, type FileEntry } from '../../checkpoint/store/entries.ts'
import { decodePlain } from '../../node/net/transport/codec.ts'

/** Returns the parts of an input, and the way back. Both may throw for an input that has another form. */
export type Envelope = (bytes: Buffer) => {
  readonly parts: readonly Buffer[]
  readonly join: (parts: readonly Buffer[]) => Buffer
}

const cbor = new Encoder({ useRecords: false })
const uint32 = (value: number): Buffer => Buffer.of(value >>> 24, value >>> 16, value >>> 8, value)

const fromJson = (bytes: Buffer): Buffer => cbor.encode(JSON.parse(bytes.toString()))
function toJson(bytes: Buffer): Buffer {
  const decoded = decodePlain(bytes)
  return decoded.ok ? Buffer.from(JSON.stringify(decoded.value)) : bytes
}

/** JSON is changed as CBOR. */
export const json: Envelope = (bytes) => ({ parts: [fromJson(bytes)], join: ([value]) => toJson(value!) })

export const request = (route: string, body: Buffer): Buffer =>
  Buffer.concat([Buffer.from(`${route} HTTP/1.1\r\nhost: a\r\ncontent-length: ${body.length}\r\n\r\n`), body])

export const http: Envelope = (bytes) => ({
  parts: [fromJson(bytes.subarray(bytes.indexOf('\r\n\r\n')))],
  join: ([body]) => request(bytes.toString().split(' ', 2).join(' '), toJson(body!)),
})

export const invite: Envelope = (bytes) => {
  const [, prefix, encoded] = /^(mesh2-\w+-)(.*)$/.exec(bytes.toString())!
  const checksum = (body: Buffer): Buffer => createHash('sha256').update(body).digest().subarray(0, 4)
  return {
    parts: [Buffer.from(encoded!, 'base64url').subarray(0, -4)],
    join: ([body]) => Buffer.from(prefix + Buffer.concat([body!, checksum(body!)]).toString('base64url')),
  }
}

/** The files of entries.ts. */
export const entries: Envelope = (bytes) => {
  const kind = bytes.subarray(0, 4)
  const found: readonly FileEntry[] = kind.length < 4 ? [] : [...entriesBehind(bytes, kind, 0)]
  return {
    parts: found.map(({ payload }) => payload),
    join: (parts) =>
      Buffer.concat(parts.flatMap((part, at) => [entryHeader(kind, found[at]?.number ?? at, [part]), part])),
  }
}

/** After `skipped` bytes, frames that begin with their length. */
export const frames =
  (skipped: number, lengthBytes = 4): Envelope =>
  (bytes) => {
    const parts: Buffer[] = []
    for (let at = skipped; at < bytes.length; at += parts.at(-1)!.length) {
      const length = bytes.readUIntBE(at, lengthBytes)
      at += lengthBytes
      parts.push(bytes.subarray(at, at + length))
    }
    const framed = (part: Buffer): Buffer[] => [Buffer.alloc(lengthBytes - 4), uint32(part.length), part]
    return {
      parts,
      join: (changed) => Buffer.concat([bytes.subarray(0, skipped), ...changed.flatMap(framed)]),
    }
  }

/** The header of a journal's block, and the bodies of its records. The header follows the lengths of changed bodies. */
export const block: Envelope = (bytes) => {
  const header = bytes.subarray(5, 5 + bytes.readUInt32BE(1))
  const bodies = readHeader(bytes).map(({ offset, length }) => bytes.subarray(offset, offset + length))
  const fitted = (parts: readonly Buffer[]): Buffer => {
    const [at, ...lines] = cbor.decode(header) as [number, ...unknown[][]]
    return cbor.encode([at, ...parts.map((part, n) => (lines[n] ?? lines.at(-1)!).with(7, part.length))])
  }
  return {
    parts: [header, ...bodies],
    join: ([first, ...parts]) => {
      const next = first === header ? fitted(parts) : first!
      return Buffer.concat([bytes.subarray(0, 1), uint32(next.length), next, ...parts])
    },
  }
}
