// Where an actor's chain lies: its last snapshot, and the deltas since (ADR 0002). The part in one journal is a *fragment*.
// The first delta of a later fragment names its *base*, the record on which it builds.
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
// - [base-is-in-last-fragment] An inventory knows only an actor's last fragment in a journal and epoch. So once another
//   has begun, nothing builds on the one that it replaces, even if more of that is acknowledged.

import { must } from '../../mesh/invariant.ts'
import type { LogKey } from '../mesh-types.ts'
import type { Restated } from './records.ts'

/** The acknowledged records of a chain in one journal and epoch. */
export interface ChainFragment {
  readonly journal: LogKey
  readonly epoch: number
  /** The sequence of the fragment's last record. `blocks` may have later records, which do not belong to the chain. */
  readonly sequence: number
  /** The numbers of the blocks with the fragment's records, ascending. */
  readonly blocks: readonly number[]
  /** The previous fragment. Undefined if this fragment begins with the snapshot. */
  readonly before: ChainFragment | undefined
}

/** The fragments of the chain that ends with `last`, oldest first. With `after`, only the fragments after that fragment. */
export function fragmentsOf(
  last: ChainFragment | undefined,
  after?: ChainFragment,
): readonly ChainFragment[] {
  const fragments: ChainFragment[] = []
  for (let fragment = last; fragment !== undefined && fragment !== after; fragment = fragment.before)
    fragments.push(fragment)
  return fragments.reverse()
}

/** A copy of a fragment that stays as it is while the original grows. Drops the further fields of a subtype. */
export const copyOf = ({ journal, epoch, sequence, blocks, before }: ChainFragment) => ({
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
  /** The first sequence of a new fragment, until a record of that fragment is acknowledged. */
  #nextFragmentFrom: number | undefined
  /** During {@link cutBack}: the tail as it would be without the acknowledgements that came meanwhile. */
  #wholeTail: Restated[] | undefined

  constructor(last?: ChainFragment) {
    this.#last = last && copyOf(last)
  }

  /** The newest fragment, which grows in place. Undefined until the snapshot is acknowledged. */
  get last(): ChainFragment | undefined {
    return this.#last
  }
  /** The deltas after {@link last}. */
  get tail(): readonly Restated[] {
    return this.#tail
  }
  /**
   * Whether a recovery would need exactly the journals of {@link last} and its predecessors. False while a new fragment is in flight.
   */
  get isSettled(): boolean {
    return this.#last !== undefined && this.#nextFragmentFrom === undefined
  }

  /** The sequence of the oldest delta whose body is kept here, to be restated. Infinity if there is none. */
  get keptFrom(): number {
    return (this.#wholeTail ?? this.#tail)[0]?.[0] ?? Number.POSITIVE_INFINITY
  }

  begin(sequence: number): void {
    this.#nextFragmentFrom = sequence
  }

  add(delta: Restated): void {
    this.#tail.push(delta)
    this.#wholeTail?.push(delta)
  }

  /** The records up to `sequence` are acknowledged. Those of the last `take` are in `earlierBlocks` and in `blockNumber`. */
  acknowledged(
    journal: LogKey,
    epoch: number,
    sequence: number,
    earlierBlocks: readonly number[],
    blockNumber: number,
  ): void {
    if (this.#nextFragmentFrom !== undefined) {
      if (sequence < this.#nextFragmentFrom) return // [base-is-in-last-fragment]
      this.#nextFragmentFrom = undefined
      this.#last = { journal, epoch, sequence, blocks: [], before: this.#last }
    }
    const last = must(this.#last, 'the fragment that was acknowledged')
    last.sequence = sequence
    for (const block of earlierBlocks) last.blocks.push(block)
    if (last.blocks.at(-1) !== blockNumber) last.blocks.push(blockNumber)
    if (this.#tail.length > 0) this.#tail = this.#tail.filter(([each]) => each > sequence) // [base-is-acknowledged]
  }

  /**
   * Drops the fragments after `base`, and moves their deltas into the tail. `read` fetches those deltas, while the actor goes on
   * writing. `then` runs in the same synchronous step as the move, and has to cause a record that begins a new fragment. Calls must
   * not overlap.
   */
  async cutBack(
    base: ChainFragment,
    read: (last: ChainFragment) => Promise<readonly Restated[]>,
    then: () => void,
  ): Promise<void> {
    this.#wholeTail = [...this.#tail]
    try {
      const written = await read(copyOf(must(this.#last, 'a fragment after the base')))
      then()
      this.#tail = [...written, ...this.#wholeTail]
      this.#last = copyOf(base)
      this.#nextFragmentFrom = Number.POSITIVE_INFINITY
    } finally {
      this.#wholeTail = undefined
    }
  }
}
