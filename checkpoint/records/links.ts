// Where an actor's chain lies: its last snapshot, and the deltas since (ADR 0065). The part in one journal is a *link*.
// The first delta of a later link names its *base*, the record on which it builds.
//
//     journal 4: snapshot 10, delta 11      journal 7: delta 12 (base 11), delta 13      journal 9: delta 14 (base 13)
//
// To get rid of journal 7, the actor need not write its state. One delta *restates* the others, and takes their place:
//
//     journal 4: snapshot 10, delta 11                          journal 9: delta 15 (base 11, with 12, 13 and 14 in it)
//
// The same happens to deltas that are not acknowledged when their journal is rolled.
//
// - [base-is-acknowledged] A base is acknowledged, and all deltas after it are restated. So it does not matter where the
//   rolled journal ends.
// - [base-is-in-last-link] An inventory knows only an actor's last link in a journal and epoch. So once another link has begun,
//   nothing builds on the one that it replaces, even if more of that is acknowledged.

import type { LogKey } from '../mesh-types.ts'
import type { Restated } from './records.ts'

/** The acknowledged records of a chain in one journal and epoch. */
export interface Link {
  readonly journal: LogKey
  readonly epoch: number
  /** That of its last record. Its blocks may have later ones, which do not belong to the chain. */
  readonly sequence: number
  /** Ascending. */
  readonly blocks: readonly number[]
  /** Undefined if it begins with the snapshot. */
  readonly before: Link | undefined
}

/** The links that end with that one, oldest first. With `after`, only those after it. */
export function linksOf(last: Link | undefined, after?: Link): readonly Link[] {
  const links: Link[] = []
  for (let link = last; link !== undefined && link !== after; link = link.before) links.push(link)
  return links.reverse()
}

/** A link without other fields, which stays as it is while the original grows. */
export const copyOf = ({ journal, epoch, sequence, blocks, before }: Link) => ({
  journal,
  epoch,
  sequence,
  blocks: [...blocks],
  before,
})

/** The end of a chain that is being written. {@link last} and {@link tail} together have every record that was taken. */
export class ChainEnd {
  #last: ReturnType<typeof copyOf> | undefined
  #tail: Restated[] = []
  /** The first record of a link of which nothing is acknowledged yet. */
  #begun: number | undefined
  /** The tail as it would be without acknowledgements, during {@link cutBack}. */
  #held: Restated[] | undefined

  constructor(last?: Link) {
    this.#last = last && copyOf(last)
  }

  /** Undefined until the snapshot is acknowledged. It grows in place. */
  get last(): Link | undefined {
    return this.#last
  }
  /** The deltas after {@link last}. */
  get tail(): readonly Restated[] {
    return this.#tail
  }
  /** Whether a recovery would need exactly the journals of these links. If not, a new link is on its way. */
  get isSettled(): boolean {
    return this.#last !== undefined && this.#begun === undefined
  }

  begin(sequence: number): void {
    this.#begun = sequence
  }

  add(delta: Restated): void {
    this.#tail.push(delta)
    this.#held?.push(delta)
  }

  /** The records up to `sequence` are acknowledged. The latest ones are in the blocks from `first` to `blockNumber`. */
  acknowledged(journal: LogKey, epoch: number, sequence: number, first: number, blockNumber: number): void {
    if (this.#begun !== undefined) {
      if (sequence < this.#begun) return // [base-is-in-last-link]
      this.#begun = undefined
      this.#last = { journal, epoch, sequence, blocks: [first], before: this.#last }
    }
    const last = this.#last!
    last.sequence = sequence
    for (let block = Math.max(first, last.blocks.at(-1)! + 1); block <= blockNumber; block++)
      last.blocks.push(block)
    if (this.#tail.length > 0) this.#tail = this.#tail.filter(([each]) => each > sequence) // [base-is-acknowledged]
  }

  /**
   * Moves all that follows `base` into the tail. `read` gets the deltas of those links, while the actor goes on writing.
   * `then` runs in the same step as the change, and has to see to a new link. One at a time.
   */
  async cutBack(
    base: Link,
    read: (last: Link) => Promise<readonly Restated[]>,
    then: () => void,
  ): Promise<void> {
    this.#held = [...this.#tail]
    try {
      const written = await read(copyOf(this.#last!))
      then()
      this.#tail = [...written, ...this.#held]
      this.#last = copyOf(base)
      this.#begun = Number.POSITIVE_INFINITY
    } finally {
      this.#held = undefined
    }
  }
}
