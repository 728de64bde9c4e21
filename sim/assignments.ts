// Checks the statements of committed registries about shards, boots and terms, on all peers and at all times
// [seal-or-hand-over], [new-owner-new-epoch], [one-writer], [nothing-silent].
//
//  1. An epoch of a shard has one owner, for ever and on every peer.
//  2. In the registry of one process, epochs only grow, also if a shard is dropped [epoch-never-repeats].
//  3. A dead boot stays dead and owns no shard. A report names every shard that it had.
//  4. A term is one log, written by one boot.
//  5. No boot has more actors than its peer has room for (room.ts).

import { type PeerId, peerOfBoot } from '../mesh/ids.ts'
import type { Pointer } from '../mesh/log-types.ts'
import type { BootEntry, PeerEntry, RegistryState, ShardEntry } from '../mesh/registry/types.ts'
import { overcommitted } from './room.ts'

/** The last state that one process has seen. */
interface Last {
  readonly shards: ReadonlyMap<string, ShardEntry>
  readonly boots: ReadonlyMap<string, BootEntry>
  readonly peers: ReadonlyMap<string, PeerEntry>
}

/**
 * Returns the copy from before if it is still valid. An entry becomes a new object when it changes, and most changes
 * concern others.
 */
function kept<Key, Entry>(
  before: ReadonlyMap<Key, Entry> | undefined,
  now: ReadonlyMap<Key, Entry>,
): ReadonlyMap<Key, Entry> {
  if (before?.size !== now.size) return new Map(now)
  for (const [key, entry] of now) if (before.get(key) !== entry) return new Map(now)
  return before
}

export class Assignments {
  readonly #fail: (text: string) => void
  readonly #owners = new Map<string, string>()
  readonly #terms = new Map<string, string>()

  constructor(fail: (text: string) => void) {
    this.#fail = fail
  }

  /** Makes a watcher for one process. All watchers of a mesh share the facts that hold for ever. */
  watcher(peer: PeerId): (state: RegistryState) => void {
    let last: Last | undefined
    let crowded: readonly string[] = []
    const ever = new Map<string, ShardEntry>()
    return (state) => {
      for (const shard of state.shards.values()) {
        const { key, epoch } = shard
        const before = ever.get(key)
        this.#owner(peer, state, shard, before)
        if (before && epoch < before.epoch + (last?.shards.has(key) ? 0 : 1))
          this.#fail(`${peer}: [new-owner-new-epoch] ${key} went back from epoch ${before.epoch} to ${epoch}`)
        ever.set(key, shard)
      }
      const now = {
        shards: kept(last?.shards, state.shards),
        boots: kept(last?.boots, state.boots),
        peers: kept(last?.peers, state.peers),
      }
      if (now.shards !== last?.shards || now.peers !== last.peers) crowded = overcommitted(state)
      for (const text of crowded) this.#fail(`${peer}: ${text}`)
      if (last) for (const boot of state.boots.values()) this.#boot(peer, state, boot, last)
      last = now
    }
  }

  pointer(peer: PeerId, { rescues, term, key, writer }: Pointer): void {
    this.#once(
      this.#terms,
      `${rescues.length}/${term}`,
      `${key} by ${writer}`,
      `${peer}: [one-successor] term ${term}`,
    )
  }

  #owner(peer: PeerId, state: RegistryState, shard: ShardEntry, before: ShardEntry | undefined): void {
    const { key, epoch, owner } = shard
    if (owner === null) return
    if (shard !== before)
      this.#once(
        this.#owners,
        `${key} ${epoch}`,
        owner,
        `${peer}: [new-owner-new-epoch] epoch ${epoch} of ${key}`,
      )
    if (state.boots.get(owner)?.status === 'dead')
      this.#fail(`${peer}: [seal-or-hand-over] ${key} is owned by ${owner}, which is dead`)
  }

  #boot(
    peer: PeerId,
    { reports, shards }: RegistryState,
    { boot, status, planned }: BootEntry,
    last: Last,
  ): void {
    const before = last.boots.get(boot)?.status
    if (before === 'dead' && status !== 'dead')
      this.#fail(`${peer}: [recover-names-all-journals] ${boot} was dead and is ${status}`)
    if (before === undefined || before === 'dead' || status !== 'dead') return
    // A boot has several reports if some of its classes were recovered first [class-recovers-alone].
    const own = reports.filter((each) => each.boot === boot && each.kind === 'lost')
    // A planned stop ends a boot without a recovery, and the end of a process that only calls loses nothing.
    const entry = last.peers.get(peerOfBoot(boot))
    const onlyCalled = entry !== undefined && !entry.canHost && !entry.canKeep
    if (own.length === 0 && !planned && !onlyCalled)
      return this.#fail(`${peer}: [nothing-silent] there is no report of ${boot}`)
    for (const { key, owner, epoch, restarts } of last.shards.values()) {
      // This process may have missed an earlier release. Only a recovery counts as a restart.
      const now = shards.get(key)
      const isNamed = own.some(
        (report) => report.more > 0 || report.shards.some(({ shard }) => shard === key),
      )
      const isRecovered = now?.epoch === epoch + 1 && now.restarts === restarts + 1
      if (owner === boot && isRecovered && !isNamed)
        this.#fail(`${peer}: [nothing-silent] the report of ${boot} does not name ${key}`)
    }
  }

  #once(known: Map<string, string>, what: string, value: string, who: string): void {
    const before = known.get(what)
    if (before === undefined) known.set(what, value)
    else if (before !== value) this.#fail(`${who} is ${value}, and was ${before}`)
  }
}
