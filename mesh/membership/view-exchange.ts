// Compares this peer's view with that of another one, which repairs what gossip has lost: one sends all that it knows, the
// other answers with what was missing or older there.
//
// A long view takes several messages. The last one asks for the answer, and the parts before it are kept until then, or the
// answer would repeat them. If the last one never comes, that does no harm: the facts of a view stay true
// [adopt-only-newer].

import type { PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { compareFacts } from './facts.ts'
import { FACTS_PER_VIEW, MAX_MEMBERS, MAX_PARTIAL_VIEWS } from './settings.ts'
import type { MemberTable } from './table.ts'
import type { Fact } from './types.ts'

export class ViewExchange {
  readonly #env: MembershipEnv
  readonly #table: MemberTable
  /** The parts of unfinished views by sender, oldest first. */
  readonly #parts = new Map<PeerId, readonly Fact[]>()

  constructor(env: MembershipEnv, table: MemberTable) {
    this.#env = env
    this.#table = table
  }

  begin(to: PeerId): void {
    this.#send(to, this.#table.facts(), true)
  }

  /** One message of a view. */
  heard(from: PeerId, facts: readonly Fact[], isLast: boolean): void {
    // A reply or a leave announcement has only one part.
    if (!isLast && facts.length < FACTS_PER_VIEW) return
    const before = this.#parts.get(from) ?? []
    this.#parts.delete(from)
    const all = before.length + facts.length > MAX_MEMBERS ? facts : [...before, ...facts]
    if (isLast) return this.#answer(from, all)
    this.#parts.set(from, all)
    for (const oldest of this.#parts.keys()) {
      if (this.#parts.size <= MAX_PARTIAL_VIEWS) break
      this.#parts.delete(oldest)
    }
  }

  /** Next time, another boot may be at the other end. */
  forget(from: PeerId): void {
    this.#parts.delete(from)
  }

  /** Replies with this peer's own fact, followed by the facts that the sender lacks. */
  #answer(to: PeerId, theirs: readonly Fact[]): void {
    const known = new Map(theirs.map((fact) => [fact.peer, fact]))
    const [own, ...others] = this.#table.facts()
    const newer = others.filter((fact) => {
      const their = known.get(fact.peer)
      return their === undefined || compareFacts(fact, their) > 0
    })
    this.#send(to, [own!, ...newer], false)
  }

  #send(to: PeerId, facts: readonly Fact[], reply: boolean): void {
    for (let at = 0; at < facts.length; at += FACTS_PER_VIEW) {
      const last = at + FACTS_PER_VIEW >= facts.length
      this.#env.send(to, { kind: 'view', facts: facts.slice(at, at + FACTS_PER_VIEW), reply: reply && last })
    }
  }
}
