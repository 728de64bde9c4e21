// The hard state of an open store. Patches are merged into it, and its snapshots go to the journal.

import { FIRST_VERSION } from '../../mesh/versions.ts'
import { readPlain } from '../cbor-reader.ts'
import { writePlain } from '../cbor-writer.ts'
import type { HardStatePatch, LogHardState, LogKey, StoreHardState } from '../mesh-types.ts'

export class HardStateTable {
  readonly #logs: Map<string, LogHardState>
  readonly #peers: Map<string, readonly string[]>
  readonly #upgradedFrom: StoreHardState['upgradedFrom']
  #meshVersion: number
  #boots: StoreHardState['boots']
  #stopped: StoreHardState['stopped']
  #vote: StoreHardState['vote']
  #pointer: StoreHardState['pointer']
  #ancestors: NonNullable<StoreHardState['ancestors']>
  #journalLowWaterMark: StoreHardState['journalLowWaterMark']
  #storeId: StoreHardState['storeId']
  #copied: StoreHardState['copied']
  #revisions: StoreHardState['revisions']

  constructor(hardState: StoreHardState) {
    this.#meshVersion = hardState.meshVersion ?? FIRST_VERSION
    this.#upgradedFrom = hardState.upgradedFrom
    this.#storeId = hardState.storeId
    this.#copied = hardState.copied
    this.#revisions = hardState.revisions
    this.#boots = hardState.boots
    this.#stopped = hardState.stopped
    this.#vote = hardState.vote
    this.#pointer = hardState.pointer
    this.#ancestors = hardState.ancestors ?? []
    this.#journalLowWaterMark = hardState.journalLowWaterMark
    this.#logs = new Map(Object.entries(hardState.logs))
    this.#peers = new Map(Object.entries(hardState.peers))
  }

  apply(patch: HardStatePatch): void {
    if (patch.meshVersion !== undefined) this.#meshVersion = patch.meshVersion
    if (patch.storeId !== undefined) this.#storeId = patch.storeId
    if (patch.copied !== undefined) this.#copied = patch.copied ?? undefined
    if (patch.revisions !== undefined) this.#revisions = { ...this.#revisions, ...patch.revisions }
    if (patch.boots !== undefined) this.#boots = patch.boots
    if (patch.stopped !== undefined) this.#stopped = patch.stopped
    if (patch.vote !== undefined) this.#vote = patch.vote
    if (patch.pointer !== undefined) this.#pointer = patch.pointer
    if (patch.ancestors !== undefined) this.#ancestors = this.#ancestors.concat(patch.ancestors)
    if (patch.journalLowWaterMark !== undefined) this.#journalLowWaterMark = patch.journalLowWaterMark
    for (const [log, hardState] of Object.entries(patch.logs ?? {})) {
      if (hardState === null) this.#logs.delete(log)
      else this.#logs.set(log, hardState)
    }
    for (const [peer, addresses] of Object.entries(patch.peers ?? {})) this.#peers.set(peer, addresses)
  }

  get meshVersion(): number {
    return this.#meshVersion
  }
  get copied(): StoreHardState['copied'] {
    return this.#copied
  }
  get pointer(): StoreHardState['pointer'] {
    return this.#pointer
  }
  get journalLowWaterMark(): StoreHardState['journalLowWaterMark'] {
    return this.#journalLowWaterMark
  }
  get storeId(): StoreHardState['storeId'] {
    return this.#storeId
  }

  log(log: LogKey): LogHardState | undefined {
    return this.#logs.get(log)
  }

  snapshot(): StoreHardState {
    return {
      ...(this.#meshVersion === FIRST_VERSION ? {} : { meshVersion: this.#meshVersion }),
      ...(this.#upgradedFrom === undefined ? {} : { upgradedFrom: this.#upgradedFrom }),
      storeId: this.#storeId,
      boots: this.#boots,
      ...(this.#stopped === undefined ? {} : { stopped: this.#stopped }),
      ...(this.#vote === undefined ? {} : { vote: this.#vote }),
      ...(this.#pointer === undefined ? {} : { pointer: this.#pointer }),
      ...(this.#ancestors.length === 0 ? {} : { ancestors: this.#ancestors }),
      logs: Object.fromEntries(this.#logs),
      ...(this.#journalLowWaterMark === undefined ? {} : { journalLowWaterMark: this.#journalLowWaterMark }),
      peers: Object.fromEntries(this.#peers),
      ...(this.#copied === undefined ? {} : { copied: this.#copied }),
      ...(this.#revisions === undefined ? {} : { revisions: this.#revisions }),
    }
  }
}

/** One entry of the journal: first a snapshot, then patches. Patches that share a sync share an entry. */
export type HardStateEntry =
  | { readonly kind: 'snapshot'; readonly hardState: StoreHardState }
  | { readonly kind: 'patches'; readonly patches: readonly HardStatePatch[] }

export const encodeHardStateEntry = (entry: HardStateEntry): Uint8Array => writePlain(entry)

/** Undefined for any other bytes; never throws. Call it only on bytes with a correct checksum. */
export function decodeHardStateEntry(bytes: Uint8Array): HardStateEntry | undefined {
  try {
    const entry = readPlain(bytes) as HardStateEntry
    const isEntry =
      entry.kind === 'snapshot'
        ? typeof entry.hardState.storeId === 'string' &&
          Array.isArray(entry.hardState.boots) &&
          [entry.hardState.logs, entry.hardState.peers].every(
            (each) => typeof each === 'object' && each !== null,
          )
        : entry.kind === 'patches' && Array.isArray(entry.patches)
    return isEntry ? entry : undefined
  } catch {
    return undefined
  }
}
