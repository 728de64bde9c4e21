// Finds out in one round trip, and without the head, that this peer's copy of the registry has all that was committed.
//
// Say that the replicas of the registry are A, B and C, and that C has applied 40 blocks. It asks all three how many they have.
// B says 40, and C's own store says 40. A committed block is on two of the three, so there is no 41st, and C is up to date. Had B
// said 41, C would have waited for A's answer, or until it has applied that block. This is the "Paxos quorum read" of Charapko,
// Ailijiang and Demirbas.
//
// - [quorum-read-meets-commit] A read ends when a majority of the replicas has said, after it began, that the log is not sealed
//   and no longer than what this peer has applied. A commit needs a majority, and so does the seal before a later term.

import type { Env } from '../env.ts'
import type { LogKey, PeerId, StoreId } from '../ids.ts'
import type { Pointer } from '../log-types.ts'
import type { LogMessage } from '../messages.ts'
import { decides } from '../quorum.ts'
import type { Follower } from './follower.ts'

export type Peeked = LogMessage & { readonly kind: 'peeked' }

export class QuorumRead {
  readonly #pointer: Pointer
  readonly #answers = new Map<StoreId, Peeked>()

  /** `n`: a number that no other read of this boot has, unless it began earlier for the same caller. */
  constructor(env: Env, pointer: Pointer, n: number) {
    this.#pointer = pointer
    for (const { peer } of pointer.replicas)
      env.send(peer, { kind: 'peek', log: pointer.key, boot: env.boot, n })
  }

  get log(): LogKey {
    return this.#pointer.key
  }

  heard(from: PeerId, answer: Peeked): void {
    const isReplica = this.#pointer.replicas.some(
      ({ peer, store }) => peer === from && store === answer.store,
    )
    if (isReplica && answer.log === this.log) this.#answers.set(answer.store, answer)
  }

  /** [quorum-read-meets-commit] */
  isCaughtUp({ log, term, stateTerm, applied }: Follower): boolean {
    if (log !== this.log || stateTerm !== term) return false
    const covered = [...this.#answers.values()].filter(({ length }) => length <= applied)
    return decides(covered, this.#pointer.replicas.length)
  }
}
