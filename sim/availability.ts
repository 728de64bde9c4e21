// Checks availability for peers that a fault did not touch, against the network's true connectivity (contact.ts).
// This is not about safety (invariants.ts): nothing would be lost, but callers would wait. The bounds are in
// testnet/bounds.ts.
//
// - [reachable-is-not-dead] A peer is not considered dead by any peer that has reached it directly for SETTLED_MS.
//   Earlier verdicts, and those of others, change nothing. Boots that were fenced are exceptions.
// - [connected-is-not-fenced] No boot is fenced that has reached all running peers for SETTLED_MS, including those that
//   ended meanwhile.
// - [unaffected-calls-stay-fast] A call is answered within UNTOUCHED_MS, whatever happens elsewhere, if the caller is
//   admitted, knows the actor's owner and has reached it for SETTLED_MS, and the owner has reached a majority of the
//   actor's replicas for as long. When an actor moves, the time begins anew. While one peer alone keeps the registry,
//   the owner must reach it too: no other head could open the owner's journal, or admit a replica that has started again.
//   During a hand-over the owner must reach the head, and the head a majority of the registry's replicas: only a commit
//   ends a hand-over.
// - [answered-after-fault] A call is answered within ALWAYS_ANSWERED_MS of the last change of the network
//   (swarm/report.ts judges ANSWERED_MS), if the caller reaches a peer that can be head and the actor's owner, and the
//   owner can write. If the owner cannot write, the caller must reach a peer that can be head and write, because the
//   actor moves there. A peer that can write reaches a majority of the actor's replicas; one that can be head reaches a
//   majority of the registry's. Callers reach other peers directly or over one hop, because no message is passed on
//   twice. So nothing is promised while two connected peers are further apart, as in a ring of six. A peer that can be
//   head must also reach a peer that knows that term: the first replicas of a term learn of it once it is chosen, and
//   cannot know it if they were cut off before. Nothing is promised either in the first half second of a mesh, when one
//   peer keeps the registry. Whoever the replicas are, the same bound holds for callers among enough machines that all
//   reach each other [serves-without-minority]. No actor moves to a peer that is leaving. For
//   [unaffected-calls-stay-fast] and [answered-after-fault], an owner is one boot of a peer. A boot that was fenced, or
//   has ended, cannot write any more, even if the peer runs again and everybody reaches it: its actors move first, and
//   only the head can decide that. If the owner is an attached process whose holder has ended, the time begins after
//   `takeOverWaitMs`, for which the others wait on purpose: a new holder would keep the process and its actors.
// - [few-terms-per-change] After a change of the network, the registry begins at most TERMS_PER_CHANGE terms, and then
//   one in TERM_EVERY_MS. Changes less than SETTLED_MS earlier may still cause theirs. A term that compacts a full log
//   does not count: some seeds fill their short logs once a second. If several lossy peers recover at the same moment,
//   each further one may cause a term: its links count as good at another time, when enough pings have made up for the
//   late ones. The first term with five replicas does not count either. A registry with one replica takes three as soon
//   as it can, so peers that are admitted one after the other make it grow twice. Nor do the two terms of an
//   erasure count, which a jump of the clock can make due.
// - [busy-is-not-fenced] While nothing else is wrong, no peer that is busy for less than `busyTimeoutMs` at a time is
//   considered dead, is recovered, or is fenced. So the time of [answered-after-fault] begins only when a frozen owner
//   has had that long.

import type { MeshEvent } from '../mesh/effect.ts'
import {
  type ActorKey,
  type BootId,
  isAttached,
  type LogKey,
  machineOf,
  type PeerId,
  peerOfBoot,
} from '../mesh/ids.ts'
import { takeOverWaitMs } from '../mesh/membership/attached.ts'
import { comparePointers } from '../mesh/pointer.ts'
import { sameClass } from '../mesh/registry/class.ts'
import type { ShardEntry } from '../mesh/registry/types.ts'
import { ALWAYS_ANSWERED_MS, SETTLED_MS, UNTOUCHED_MS } from '../testnet/bounds.ts'
import { NEVER } from '../testnet/in-process/contact.ts'
import type { SimMesh, SimPeer } from '../testnet/in-process/mesh.ts'
import { between } from './cuts.ts'

/** One for a lost head, one for lost replicas, and one for a returning peer with a lower ID. */
const TERMS_PER_CHANGE = 3

/** A peer that loses most of its packets comes and goes, and may be replaced each time. */
const TERM_EVERY_MS = 10_000

/** Interval of the checks of waiting callers. */
const LOOK_EVERY_MS = 250

type Groups = () => readonly (readonly PeerId[])[]

interface Call {
  readonly from: SimPeer
  readonly actor: ActorKey
  readonly asked: number
  /** The actor's epoch when it was last looked at. */
  epoch: number
  /**
   * Since when [unaffected-calls-stay-fast], and [answered-after-fault], require an answer. Never before the call was
   * made.
   */
  untouched: number
  served: number
}

export class Availability {
  readonly broken: string[] = []
  /** The longest wait that [answered-after-fault] covers; undefined if no call was timed. */
  longestWaitMs: number | undefined
  readonly #mesh: SimMesh
  readonly #groups: Groups
  readonly #calls = new Set<Call>()
  /** The newest term, now and at the last change of the network. */
  #terms = { changedAt: 0, before: 1, now: 1 }
  #hadFiveReplicas: boolean

  /** `groups`: the sets of machines that are enough to serve at present. */
  constructor(mesh: SimMesh, groups: Groups = () => []) {
    this.#groups = groups
    this.#mesh = mesh
    this.#hadFiveReplicas = this.#newest()?.driver.pointer?.replicas.length === 5
    const look = (): void => {
      this.#look()
      mesh.clock.set(LOOK_EVERY_MS, look)
    }
    mesh.clock.set(LOOK_EVERY_MS, look)
  }

  happened(id: PeerId, event: MeshEvent): void {
    const { contact } = this.#mesh.network
    const settled = this.#mesh.clock.now - SETTLED_MS
    if (event.kind === 'head') this.#headed(id, event.term)
    this.#spareTheBusy(id, event)
    if (event.kind === 'peer' && event.after === 'dead') {
      const since = contact.direct(id, event.peer)
      const isOver = this.#mesh.peers.get(event.peer)?.driver.boot !== event.boot
      if (since <= settled && !isOver)
        this.#fail(
          `[reachable-is-not-dead] ${id} holds ${event.peer} dead, which it has reached since ${since}`,
        )
    }
    if (event.kind !== 'fenced') return
    const others = [...this.#mesh.peers.keys()].map((other) => contact.direct(id, other))
    if (Math.max(...others, ...contact.toEnded(id, settled)) <= settled)
      this.#fail(`[connected-is-not-fenced] ${id} was fenced, and reached everybody`)
  }

  #spareTheBusy(id: PeerId, event: MeshEvent): void {
    const isDeath = event.kind === 'peer' && event.after === 'dead'
    if (!isDeath && event.kind !== 'recovering' && event.kind !== 'fenced') return
    const { clock, network, settings } = this.#mesh
    const since = network.contact.onlyBusySince(settings.busyTimeoutMs)
    // A busy peer may hear of an earlier fault's effects that much later.
    if (since <= clock.now - SETTLED_MS - settings.busyTimeoutMs)
      this.#fail(
        `[busy-is-not-fenced] peers were only busy since ${since}, but at ${id}: ${JSON.stringify(event)}`,
      )
  }

  #headed(id: PeerId, term: number): void {
    const { clock, network, peers, settings } = this.#mesh
    const { changedAt } = network.contact
    if (changedAt !== this.#terms.changedAt)
      this.#terms = { ...this.#terms, changedAt, before: this.#terms.now }
    if (term <= this.#terms.now) return
    this.#terms.now = term
    const pointer = peers.get(id)?.driver.pointer
    const compacts = (pointer?.parent?.length ?? 0) > settings.registryMaxBlocks
    const growsToFive = !this.#hadFiveReplicas && pointer?.replicas.length === 5
    this.#hadFiveReplicas ||= growsToFive
    const erases = term <= (peers.get(id)?.driver.registry?.erasure.term ?? 0)
    if (compacts || erases || growsToFive) this.#terms.before++
    const changes = network.contact.changesWithin(SETTLED_MS)
    const lossy = Math.max(0, network.contact.lossyRecovered - 1)
    const most = changes * TERMS_PER_CHANGE + lossy + Math.floor((clock.now - changedAt) / TERM_EVERY_MS)
    if (term - this.#terms.before > most)
      this.#fail(
        `[few-terms-per-change] term ${term}, and term ${this.#terms.before} when the network last changed`,
      )
  }

  /** A peer calls an actor that waits for nothing. Returns the function to call when the call has ended. */
  asked(from: SimPeer, actor: ActorKey): () => void {
    const { now } = this.#mesh.clock
    const call = { from, actor, asked: now, epoch: 0, untouched: now, served: now }
    this.#calls.add(call)
    this.longestWaitMs ??= 0
    return () => void this.#calls.delete(call)
  }

  #look(): void {
    const { now } = this.#mesh.clock
    const newest = this.#newest()
    for (const call of this.#calls) {
      if (this.#mesh.peers.get(call.from.id) !== call.from) this.#calls.delete(call)
      else if (newest) this.#judge(call, newest, now)
    }
  }

  #judge(call: Call, { driver }: SimPeer, now: number): void {
    const { contact } = this.#mesh.network
    const from = call.from.id
    if (driver.pointer!.term === 0 || this.#isStretched(from)) call.served = now
    const entry = driver.registry?.shards.of(call.actor)
    if (!entry) return
    const owner = entry.owner && peerOfBoot(entry.owner)
    const journals = this.#journals(
      driver,
      entry.owner,
      entry.segments.map(({ journal }) => journal),
    )
    const reaches = (id: PeerId): number =>
      Math.max(0, ...journals.map((replicas) => contact.majority(id, replicas)))
    const writes = owner !== null && this.#mayWrite(driver, entry) && reaches(owner) < NEVER
    const { registry: known, admitted } = call.from.driver
    const knows = admitted && known?.shards.of(call.actor)?.epoch === entry.epoch
    const { key, replicas, writer } = driver.pointer!
    const registry = replicas.map(({ peer }) => peer)
    const headed = writes && registry.length === 1 ? contact.majority(owner, registry) : 0
    const head = peerOfBoot(writer)
    const isMoving = writes && entry.status.kind === 'moving'
    const handsOver = isMoving ? Math.max(contact.overOne(owner, head), contact.majority(head, registry)) : 0
    const untouched =
      writes && knows ? Math.max(contact.direct(from, owner), reaches(owner), headed, handsOver) : NEVER
    const informed = [...this.#mesh.peers.values()].filter((peer) => peer.driver.pointer?.key === key)
    const heads = [...this.#mesh.peers.keys()]
      .filter((id) => !isAttached(id))
      .map((id) => ({
        id,
        since: Math.max(
          contact.overOne(from, id),
          contact.majority(id, registry),
          Math.min(...informed.map((peer) => contact.direct(id, peer.id))),
        ),
      }))
    const stays = ({ id }: { id: PeerId }): boolean => driver.registry!.peers.get(id)?.leaving !== true
    const served = writes
      ? Math.max(contact.overOne(from, owner), reaches(owner), Math.min(...heads.map(({ since }) => since)))
      : Math.min(...heads.filter(stays).map(({ id, since }) => Math.max(since, reaches(id))))
    const settled = call.epoch === entry.epoch ? untouched + SETTLED_MS : now
    call.epoch = entry.epoch
    call.untouched = Math.max(call.untouched, Math.min(settled, now))
    call.served = Math.max(call.served, Math.min(served, this.#amongEnough(from), now), contact.changedAt)
    if (owner !== null && contact.frozenSince(owner) < NEVER)
      call.served = Math.max(
        call.served,
        Math.min(now, contact.frozenSince(owner) + this.#mesh.settings.busyTimeoutMs),
      )
    if (owner !== null && isAttached(owner) && !this.#mesh.peers.has(machineOf(owner)))
      call.served = Math.max(
        call.served,
        Math.min(
          now,
          (contact.endedAt(machineOf(owner)) ?? 0) + takeOverWaitMs(this.#mesh.settings.busyTimeoutMs),
        ),
      )
    const waitMs = now - call.served
    this.longestWaitMs = Math.max(this.longestWaitMs ?? 0, waitMs)
    const late =
      now - call.untouched > UNTOUCHED_MS
        ? '[unaffected-calls-stay-fast]'
        : waitMs > ALWAYS_ANSWERED_MS
          ? '[answered-after-fault]'
          : undefined
    if (!late) return
    this.#calls.delete(call)
    this.#fail(
      `${late} ${from} waits for ${call.actor} at ${owner} since ${call.asked.toFixed(0)}, served since ${call.served.toFixed(0)}`,
    )
  }

  /** Since when the peer is in a group that must serve, and all in that group reach each other. */
  #amongEnough(id: PeerId): number {
    const { contact } = this.#mesh.network
    const own = this.#groups().filter((group) => group.includes(machineOf(id)))
    return Math.min(
      ...own.map((group) =>
        Math.max(
          contact.direct(id, machineOf(id)),
          ...between(group, group).map(([a, b]) => contact.direct(a, b)),
        ),
      ),
    )
  }

  /** Whether some peer is reachable from this one, but only over two or more intermediate peers. */
  #isStretched(from: PeerId): boolean {
    const { contact } = this.#mesh.network
    const connected = new Set([from])
    for (const id of connected)
      for (const other of this.#mesh.peers.keys()) if (contact.direct(id, other) < NEVER) connected.add(other)
    return [...connected].some((a) => [...connected].some((b) => contact.overOne(a, b) === NEVER))
  }

  /** The boot has not ended, and need not ask the head for a journal of the actor's class first. */
  #mayWrite(driver: SimPeer['driver'], { owner: boot, options }: ShardEntry): boolean {
    const isOn = boot !== null && this.#mesh.peers.get(peerOfBoot(boot))?.driver.boot === boot
    return (
      isOn &&
      [...driver.registry!.journals.values()].some(
        (journal) => journal.boot === boot && sameClass(journal.class, options.class),
      )
    )
  }

  /** The replicas of every journal that may have the actor's state. */
  #journals(driver: SimPeer['driver'], owner: BootId | null, segments: readonly LogKey[]): PeerId[][] {
    const all = [...driver.registry!.journals.values()]
    return all
      .filter(({ key, boot }) => boot === owner || segments.includes(key))
      .map(({ replicas }) => replicas.map(({ peer }) => peer))
  }

  /** The peer with the newest registry: the head of the newest term, if there is one. */
  #newest(): SimPeer | undefined {
    const known = [...this.#mesh.peers.values()].filter(({ driver }) => driver.pointer && driver.registry)
    return known.reduce<SimPeer | undefined>((best, peer) => {
      if (!best) return peer
      const order = comparePointers(peer.driver.pointer!, best.driver.pointer)
      return order > 0 || (order === 0 && peer.driver.isHead) ? peer : best
    }, undefined)
  }

  #fail(text: string): void {
    if (this.broken.length < 20) this.broken.push(`${this.#mesh.clock.now.toFixed(1)} ${text}`)
  }
}
