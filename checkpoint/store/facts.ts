// The facts of an open store. Patches are merged into them; snapshots of them go to the journal.

import { readPlain } from '../cbor-reader.ts'
import { writePlain } from '../cbor-writer.ts'
import type { FactsPatch, LogFacts, LogKey, StoreFacts } from '../mesh-types.ts'

export class FactsTable {
  readonly #logs: Map<string, LogFacts>
  readonly #peers: Map<string, readonly string[]>
  #boots: StoreFacts['boots']
  #stopped: StoreFacts['stopped']
  #vote: StoreFacts['vote']
  #pointer: StoreFacts['pointer']
  #journalFloor: StoreFacts['journalFloor']
  #storeId: StoreFacts['storeId']
  #copied: StoreFacts['copied']

  constructor(facts: StoreFacts) {
    this.#storeId = facts.storeId
    this.#copied = facts.copied
    this.#boots = facts.boots
    this.#stopped = facts.stopped
    this.#vote = facts.vote
    this.#pointer = facts.pointer
    this.#journalFloor = facts.journalFloor
    this.#logs = new Map(Object.entries(facts.logs))
    this.#peers = new Map(Object.entries(facts.peers))
  }

  apply(patch: FactsPatch): void {
    if (patch.storeId !== undefined) this.#storeId = patch.storeId
    if (patch.copied !== undefined) this.#copied = patch.copied ?? undefined
    if (patch.boots !== undefined) this.#boots = patch.boots
    if (patch.stopped !== undefined) this.#stopped = patch.stopped
    if (patch.vote !== undefined) this.#vote = patch.vote
    if (patch.pointer !== undefined) this.#pointer = patch.pointer
    if (patch.journalFloor !== undefined) this.#journalFloor = patch.journalFloor
    for (const [log, facts] of Object.entries(patch.logs ?? {})) {
      if (facts === null) this.#logs.delete(log)
      else this.#logs.set(log, facts)
    }
    for (const [peer, addresses] of Object.entries(patch.peers ?? {})) this.#peers.set(peer, addresses)
  }

  get copied(): StoreFacts['copied'] {
    return this.#copied
  }
  get pointer(): StoreFacts['pointer'] {
    return this.#pointer
  }
  get journalFloor(): StoreFacts['journalFloor'] {
    return this.#journalFloor
  }
  get storeId(): StoreFacts['storeId'] {
    return this.#storeId
  }

  log(log: LogKey): LogFacts | undefined {
    return this.#logs.get(log)
  }

  snapshot(): StoreFacts {
    return {
      storeId: this.#storeId,
      boots: this.#boots,
      ...(this.#stopped === undefined ? {} : { stopped: this.#stopped }),
      ...(this.#vote === undefined ? {} : { vote: this.#vote }),
      ...(this.#pointer === undefined ? {} : { pointer: this.#pointer }),
      logs: Object.fromEntries(this.#logs),
      ...(this.#journalFloor === undefined ? {} : { journalFloor: this.#journalFloor }),
      peers: Object.fromEntries(this.#peers),
      ...(this.#copied === undefined ? {} : { copied: this.#copied }),
    }
  }
}

/** One entry of the journal: first a snapshot, then patches. Patches that share a sync share an entry. */
export type FactsEntry =
  | { readonly kind: 'snapshot'; readonly facts: StoreFacts }
  | { readonly kind: 'patches'; readonly patches: readonly FactsPatch[] }

export const encodeFactsEntry = (entry: FactsEntry): Uint8Array => writePlain(entry)

/** Undefined for any other bytes; never throws. Call it only on bytes with a correct checksum. */
export function decodeFactsEntry(bytes: Uint8Array): FactsEntry | undefined {
  try {
    const entry = readPlain(bytes) as FactsEntry
    const isEntry =
      entry.kind === 'snapshot'
        ? typeof entry.facts.storeId === 'string' &&
          Array.isArray(entry.facts.boots) &&
          [entry.facts.logs, entry.facts.peers].every((each) => typeof each === 'object' && each !== null)
        : entry.kind === 'patches' && Array.isArray(entry.patches)
    return isEntry ? entry : undefined
  } catch {
    return undefined
  }
}
