// The deltas since an actor's last snapshot, and when they are worth another one: when they weigh about as much as it
// does. A change then pays for a share of a snapshot that does not depend on the size of the state, and a restore takes
// a few times as long as reading the snapshot, at most.
//
// A chain weighs its own bytes. But a restore reads whole blocks, with the records of other actors in them, so their
// number and their size have limits, too. Each limit has a part that is free, and grows with the snapshot.
//
// What the deltas have added to the state counts as a part of the snapshot. So a state that only grows is written once,
// and not again each time that it has doubled.

import { leastGrowthOf } from './patch-growth.ts'
import type { Patch } from './patches.ts'

/** A record's entry in the header of its block. */
const LINE_BYTES = 64
/** With fewer bytes of deltas, another snapshot saves nothing. */
const FREE_BYTES = 1536
/** Reading this many blocks takes some tens of milliseconds. */
const FREE_BLOCKS = 1024
/** Beyond them, a block pays for this much of the next snapshot. */
const BYTES_PER_BLOCK = 1024
/** Reading blocks of this total size takes about as long. */
const FREE_BLOCK_BYTES = 4 * 1024 * 1024
/** Skipping this many bytes of other actors costs about as much as encoding one byte, and storing it at three replicas. */
const SKIPPED_PER_BYTE = 32
/** An inventory writes its list of an actor's links again with each one, so n of them cost about n² times this much. */
const LINK_BYTES = 16
const FREE_LINKS = 16
/** A smaller patch is not worth a block of its own to a restore. A larger one is not read in slices, as a snapshot is. */
const GROWING_BYTES = { least: 512, most: 1024 * 1024 } as const

export class Chain {
  readonly snapshotBytes: number
  #records = 0
  #bytes = 0
  #blocks = 0
  #blockBytes = 0
  /** The state is at least so much larger than its snapshot. */
  #grown = 0

  constructor(snapshotBytes: number) {
    this.snapshotBytes = snapshotBytes
  }

  /** The garbage among its deltas has paid for half of the next snapshot. */
  get isHalfSpent(): boolean {
    return 2 * (this.#bytes - this.#grown) >= this.snapshotBytes + this.#grown
  }

  /** More deltas, whose bodies have that many bytes together. */
  add(records: number, bytes: number): void {
    this.#records += records
    this.#bytes += bytes
  }

  /** A patch of that size is about to be applied to the state. */
  willPatch(state: object, patch: Patch, bytes: number): void {
    const counts = bytes >= GROWING_BYTES.least && bytes <= GROWING_BYTES.most
    if (!counts && this.#grown === 0) return
    const growth = leastGrowthOf(state, patch, bytes)
    this.#grown = Math.max(0, this.#grown + (counts ? growth : Math.min(0, growth)))
  }

  /** Some of its records went into a block of that size. */
  addBlock(bytes: number): void {
    this.#blocks++
    this.#blockBytes += bytes
  }

  /** A snapshot is better than so many links (links.ts). */
  isTooScatteredWith(links: number): boolean {
    return links > FREE_LINKS + Math.sqrt((this.snapshotBytes + this.#grown) / LINK_BYTES)
  }

  /** A snapshot is better than these further deltas. */
  isTooLongWith(records: number, bytes: number): boolean {
    const live = this.snapshotBytes + this.#grown
    return (
      this.#bytes + bytes - this.#grown + LINE_BYTES * (this.#records + records) > FREE_BYTES + live ||
      this.#blocks > FREE_BLOCKS + live / BYTES_PER_BLOCK ||
      this.#blockBytes > FREE_BLOCK_BYTES + live * SKIPPED_PER_BYTE
    )
  }
}
