// Re-encrypts, under the current key, records that are carried into another journal. A ciphertext keeps its length, so it
// is replaced where it stands, and the headers stay as they are.
//
// A record that is incomplete, or that no key opens, is overwritten with zeros. It could never be restored, but the old
// key would still reveal most of its content.

import { type CipherPlace, isEncryptedPart } from './cipher.ts'
import type { Keyring } from './keyring.ts'
import { type EncodedRecord, type RecordHead, readHeader } from './records.ts'
import type { Sliced } from './slices.ts'

interface Held {
  readonly carried: EncodedRecord
  /** The records of which it has parts. */
  readonly ids: readonly string[]
}

export class Reencryption {
  readonly #keys: Keyring
  /** Records that lack parts so far. Each part is a view into a carried record that is held back. */
  readonly #incomplete = new Map<string, Map<number, Uint8Array>>()
  #held: readonly Held[] = []

  constructor(keys: Keyring) {
    this.#keys = keys
  }

  /** Takes a carried record, and returns copies of those that are ready now: all parts of a record are needed at once. */
  *add({ head, body: original }: EncodedRecord): Sliced<readonly EncodedRecord[]> {
    const body = new Uint8Array(original)
    const ids: string[] = []
    for (const entry of readHeader(body)) {
      const id = `${entry.incarnation} ${entry.epoch} ${entry.sequence} ${entry.parts} ${entry.actor}`
      const parts = this.#incomplete.get(id) ?? new Map<number, Uint8Array>()
      parts.set(entry.part, body.subarray(entry.offset, entry.offset + entry.length))
      ids.push(id)
      this.#incomplete.set(id, parts)
      if (parts.size < entry.parts) continue
      this.#incomplete.delete(id)
      const inOrder = Array.from({ length: entry.parts }, (_, part) => parts.get(part)!)
      try {
        yield* this.#replace(entry, inOrder)
      } catch {
        erase(inOrder)
      }
    }
    const { waiting = [], ready = [] } = Object.groupBy(
      [...this.#held, { carried: { head, body, parts: [body] }, ids }],
      (held) => (held.ids.some((id) => this.#incomplete.has(id)) ? 'waiting' : 'ready'),
    )
    this.#held = waiting
    return ready.map(({ carried }) => carried)
  }

  /** No more parts will come. Returns what was held back. */
  end(): readonly EncodedRecord[] {
    for (const parts of this.#incomplete.values()) erase(parts.values())
    return this.#held.map(({ carried }) => carried)
  }

  *#replace(head: RecordHead, parts: readonly Uint8Array[]): Sliced<void> {
    if (isEncryptedPart(parts[0]!)) {
      for (const [part, bytes] of parts.entries()) {
        const place: CipherPlace = { ...head, what: 'part', part, parts: parts.length }
        bytes.set(this.#keys.reencrypt(place, bytes))
        yield undefined
      }
      return
    }
    let rest = this.#keys.reencrypt({ ...head, what: 'record' }, Buffer.concat(parts))
    for (const bytes of parts) {
      bytes.set(rest.subarray(0, bytes.length))
      rest = rest.subarray(bytes.length)
    }
  }
}

function erase(parts: Iterable<Uint8Array>): void {
  for (const bytes of parts) bytes.fill(0)
}
