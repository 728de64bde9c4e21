// Shows that journals have nothing new, without asking their writers. Many hosts often share a few replicas, which can vouch for
// all their journals in one answer.
//
// 24 hosts write journals with the replicas A, B and C. A reader at A has last heard from H that its journal has 40 blocks:
//
//     A has 40, and B says 40      A 41st block is at C at most, so it is not committed. H is not asked.
//     A has 40, and B says 41      H is asked after B's answer. Only the writer knows whether a block counts.
//     A has 41                     H is asked at once.
//
// - [vouchers-meet-commit] A journal is *quiet* only if replicas that meet every majority say, after the pass began, that they have
//   no more blocks than the writer's last tail. Without such an answer, the writer is asked.

import { type LogKey, type PeerId, peerOfBoot } from '../../../../mesh/ids.ts'
import type { Replica } from '../../../../mesh/log-types.ts'
import { meetsEveryMajority } from '../../../../mesh/quorum.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import { type JournalTail, VOUCH, type VouchRequest } from '../query-requests.ts'
import { isLive } from '../rows/index-hosts.ts'

/** A replica answers from memory. If one is frozen, each query waits this long before it turns to the writers. */
const VOUCH_MS = 250

interface HeardTail extends Pick<JournalTail, 'length' | 'ofType' | 'defers'> {
  /** The tail before was shorter, so the next one is probably longer. */
  readonly hasGrown: boolean
}

interface QuietCandidate {
  readonly journal: JournalEntry
  readonly tail: HeardTail
}

/** The answer to `VOUCH`. */
export const vouchFor = (mesh: MeshHandle, asked: VouchRequest): readonly boolean[] =>
  asked.map(([journal, store, length]) => mesh.mostAcknowledged(journal, store) <= length)

/** What one reader of the feed has last heard from the writers. */
export class QuietJournals {
  readonly #mesh: MeshHandle
  readonly #heard = new Map<LogKey, HeardTail>()

  constructor(mesh: MeshHandle) {
    this.#mesh = mesh
  }

  heard(journal: LogKey, { length, ofType, defers }: JournalTail): void {
    if (!this.#heard.has(journal))
      for (const key of this.#heard.keys())
        if (this.#mesh.registry!.journals.get(key)?.status.kind !== 'open') this.forget(key)
    const hasGrown = length > (this.#heard.get(journal)?.length ?? length)
    this.#heard.set(journal, { length, ofType, defers, hasGrown })
  }

  /** The next pass asks the writer. */
  forget(journal: LogKey): void {
    this.#heard.delete(journal)
  }

  /** For each journal that may be quiet: its last tail if it is, and otherwise undefined. No promise rejects. */
  tails(
    journals: readonly JournalEntry[],
    flush: boolean,
  ): ReadonlyMap<LogKey, Promise<JournalTail | undefined>> {
    const { self } = this.#mesh
    const candidates = this.#candidates(journals, flush)
    const questions = this.#withVouchers(candidates).filter(({ replica }) => replica.peer !== self)
    const byPeer = Map.groupBy(questions, ({ replica }) => replica.peer)
    // If nearly every host is a replica, too, vouchers save few messages, and can cost a round trip.
    const writers = candidates.filter(({ journal }) => peerOfBoot(journal.boot) !== self)
    if (2 * byPeer.size > writers.length) return new Map()
    const vouched = new Map(candidates.map(({ journal }) => [journal, [] as Promise<boolean>[]]))
    for (const [peer, its] of byPeer) {
      const asked = its.map(
        ({ journal, replica, tail }) => [journal.key, replica.store, tail.length] as const,
      )
      const answer = this.#mesh.ask(peer, VOUCH, asked, VOUCH_MS).catch(() => [])
      for (const [n, { journal }] of its.entries())
        vouched.get(journal)!.push(answer.then((all) => all[n] === true))
    }
    const ifQuiet = async ({ journal, tail }: QuietCandidate) =>
      (await Promise.all(vouched.get(journal)!)).every(Boolean) ? tail : undefined // [vouchers-meet-commit]
    return new Map(candidates.map((each) => [each.journal.key, ifQuiet(each)]))
  }

  /** The journals that look quiet from here. This peer vouches for those of which it is a replica. */
  #candidates(journals: readonly JournalEntry[], flush: boolean): readonly QuietCandidate[] {
    const mesh = this.#mesh
    return journals.flatMap((journal) => {
      const { key, status } = journal
      const tail = this.#heard.get(key)
      // No replica knows of the changes that relaxed durability has answered, but not written.
      if (status.kind !== 'open' || tail === undefined || (flush && tail.defers)) return []
      const own = journal.replicas.find(({ peer }) => peer === mesh.self)
      return (own ? mesh.mostAcknowledged(key, own.store) > tail.length : tail.hasGrown)
        ? []
        : { journal, tail }
    })
  }

  /** Pairs each candidate with enough replicas: this peer first, and then the live ones that have the most candidates. */
  #withVouchers(
    candidates: readonly QuietCandidate[],
  ): readonly (QuietCandidate & { readonly replica: Replica })[] {
    const { self, registry } = this.#mesh
    const worth = new Map<PeerId, number>([[self, candidates.length]])
    for (const { peer } of candidates.flatMap(({ journal }) => journal.replicas)) {
      const entry = registry!.peers.get(peer)
      worth.set(peer, (worth.get(peer) ?? 0) + Number(entry !== undefined && isLive(registry!, entry)))
    }
    return candidates.flatMap(({ journal, tail }) =>
      journal.replicas
        .toSorted((a, b) => worth.get(b.peer)! - worth.get(a.peer)! || (a.peer < b.peer ? -1 : 1))
        .slice(0, meetsEveryMajority(journal.replicas.length))
        .map((replica) => ({ journal, tail, replica })),
    )
  }
}
