// Checks the statements of committed registries about actors, boots and terms, on all peers and at all times (apply A1,
// A2, guarantees R4, G2, G6).
//
//  1. An epoch of an actor has one home, for ever and on every peer.
//  2. In the registry of one process, epochs and incarnations only grow. A stopped or dead incarnation does not run
//     again.
//  3. A dead boot stays dead and is nobody's home. A report names every actor that it had.
//  4. A term is one log, written by one boot.
//  5. No boot has more actors than its peer has room for, or two actors that must be apart (room.ts).

import type { PeerId } from '../mesh/ids.ts'
import type { Pointer } from '../mesh/log-types.ts'
import { namesIn } from '../mesh/registry/actor-table.ts'
import type { ActorEntry, BootEntry, PeerEntry, RegistryState } from '../mesh/registry/types.ts'
import { overcommitted } from './room.ts'

/** The last state that one process has seen. */
interface Last {
  readonly actors: ReadonlyMap<string, ActorEntry>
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

const isOver = ({ status }: ActorEntry): boolean => status.kind === 'stopped' || status.kind === 'dead'

export class Assignments {
  readonly #fail: (text: string) => void
  readonly #homes = new Map<string, string>()
  readonly #terms = new Map<string, string>()
  /**
   * Actors with the epoch in which their host got the order to kill them. The host must see the order before it
   * releases the actor.
   */
  readonly #killed = new Set<string>()

  constructor(fail: (text: string) => void) {
    this.#fail = fail
  }

  /** Makes a watcher for one process. All watchers of a mesh share the facts that hold for ever. */
  watcher(peer: PeerId): (state: RegistryState) => void {
    let last: Last | undefined
    let crowded: readonly string[] = []
    // A name may be deleted in between. Even then, its numbers are never used again.
    const ever = new Map<string, ActorEntry>()
    return (state) => {
      for (const actor of state.actors.values()) {
        this.#actor(peer, state, actor, ever.get(actor.key))
        ever.set(actor.key, actor)
      }
      const now = {
        actors: kept(last?.actors, state.actors),
        boots: kept(last?.boots, state.boots),
        peers: kept(last?.peers, state.peers),
      }
      if (now.actors !== last?.actors || now.peers !== last.peers) crowded = overcommitted(state)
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
      `${peer}: guarantees R3 term ${term}`,
    )
  }

  #actor(peer: PeerId, state: RegistryState, actor: ActorEntry, before: ActorEntry | undefined): void {
    const { key, incarnation, epoch, home, status } = actor
    if (status.kind === 'moving' && status.killed) this.#killed.add(`${key} ${epoch}`)
    if (home !== null) {
      if (actor !== before)
        this.#once(
          this.#homes,
          `${key} ${incarnation} ${epoch}`,
          home,
          `${peer}: apply A2 epoch ${epoch} of ${key}`,
        )
      if (!isOver(actor) && state.boots.get(home)?.status === 'dead')
        this.#fail(`${peer}: apply A1 ${key} is at home on ${home}, which is dead`)
    }
    if (!before || actor === before) return
    if (epoch < before.epoch || incarnation < before.incarnation)
      this.#fail(`${peer}: apply A2 ${key} went back from epoch ${before.epoch} to ${epoch}`)
    const isNewLife = incarnation > before.incarnation
    if (isNewLife && epoch <= before.epoch)
      this.#fail(`${peer}: apply A7 ${key} was made again under epoch ${epoch}`)
    if (incarnation === before.incarnation && isOver(before) && !isOver(actor))
      this.#fail(`${peer}: ${key} was ${before.status.kind} and is ${actor.status.kind}`)
  }

  #boot(
    peer: PeerId,
    { reports, actors }: RegistryState,
    { boot, status, planned }: BootEntry,
    last: Last,
  ): void {
    const before = last.boots.get(boot)?.status
    if (before === 'dead' && status !== 'dead')
      this.#fail(`${peer}: apply A3 ${boot} was dead and is ${status}`)
    if (before === undefined || before === 'dead' || status !== 'dead') return
    const report = reports.find((each) => each.boot === boot && each.kind === 'lost')
    // A planned stop ends a boot without a recovery.
    if (!report && !planned) return this.#fail(`${peer}: guarantees G6 there is no report of ${boot}`)
    for (const group of last.actors.values()) {
      const { key, home, epoch, restarts } = group
      // This process may have missed an earlier release. Only a recovery or a kill counts as a restart.
      const now = actors.get(key)
      const stayed = namesIn(group).filter((name) => now !== undefined && namesIn(now).includes(name))
      const isNamed =
        report &&
        (report.more > 0 || stayed.every((name) => report.actors.some(({ actor }) => actor === name)))
      const isRecovered =
        now?.epoch === epoch + 1 && now.restarts === restarts + 1 && !this.#killed.has(`${key} ${epoch}`)
      if (home === boot && isRecovered && !isNamed)
        this.#fail(`${peer}: guarantees G6 the report of ${boot} does not name ${key}`)
    }
  }

  #once(known: Map<string, string>, what: string, value: string, who: string): void {
    const before = known.get(what)
    if (before === undefined) known.set(what, value)
    else if (before !== value) this.#fail(`${who} is ${value}, and was ${before}`)
  }
}
