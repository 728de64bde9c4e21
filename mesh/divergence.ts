// Decides whether a pointer from another peer belongs to this store's history (ADR 0009). A peer with another history is
// *diverged*: the two sides exchange no data, and operators get a warning. It does not matter which peer sends a pointer,
// because an honest member that was away may have been shown a false one.
//
// - [follow-own-history] A store follows only a history that has its own log, with all that it knows to be committed
//   there. Otherwise an old copy with a higher term replaces the mesh.
// - [no-expelled-history] A store follows no history that an expelled peer has continued. Otherwise a member that was
//   away brings in an attacker's registry.
// - [head-outranks-rescue] A peer that has a head follows no rescue, and no writer that it does not know as a host.
//   After its start, it first listens for a head. A head answers such a pointer with a new term, so that
//   [follow-own-history] refuses it from then on.

import { AncestorFetches } from './ancestor-fetches.ts'
import { generationOf } from './generation.ts'
import type { BootId, PeerId } from './ids.ts'
import { authorsSince, continued } from './lineage.ts'
import type { Pointer } from './log-types.ts'
import { soundLength } from './logs/kept-logs.ts'
import { type MeshMessage, pointerIn } from './messages.ts'
import type { MeshParts } from './parts.ts'
import { majority } from './quorum.ts'
import { SLOWEST_STEP } from './settings.ts'

/** A pointer that is neither followed nor refused yet: it lacks ancestors, or [head-outranks-rescue]. */
interface UndecidedPointer {
  readonly from: PeerId
  readonly boot: BootId
  readonly pointer: Pointer
}

const JOIN_AGAIN = 'stop the node, move its data directory away, and join again'
const CHOOSE = `The two can't be merged, so decide which one to keep. On each peer of the other, ${JOIN_AGAIN}`
const OLD_COPIES = 'one side was started from old copies of data directories'
const forked = (cause: string): string => `follows another history of this mesh: ${cause}. ${CHOOSE}`
const REFUSED =
  'refuses the history of the mesh that this peer follows. "mesh status" there says why, and what to do'

export class Divergence {
  readonly #parts: MeshParts
  readonly #hearsHead: () => boolean
  readonly #peers = new Map<PeerId, string>()
  readonly #doubts = new Map<PeerId, UndecidedPointer>()
  readonly #fetches: AncestorFetches
  #listensUntil = 0

  constructor(parts: MeshParts, hearsHead: () => boolean) {
    this.#parts = parts
    this.#hearsHead = hearsHead
    this.#fetches = new AncestorFetches(parts.env, parts.pointers)
  }

  /** The peers that are refused at present, each with the reason in words. */
  get peers(): ReadonlyMap<PeerId, string> {
    return this.#peers
  }
  has(peer: PeerId): boolean {
    return this.#peers.has(peer)
  }
  /** The peer has diverged, or its pointer is in doubt. */
  ignores(peer: PeerId): boolean {
    return this.#peers.has(peer) || this.#doubts.has(peer)
  }
  /** With a head, a pointer counts only once it has its ancestors. A silent sender would cause term after term. */
  get hasDoubts(): boolean {
    const { pointers } = this.#parts
    return [...this.#doubts.values()].some(
      ({ pointer }) => !pointers.lacksAncestorsOf(pointer) || !this.#hearsHead(),
    )
  }
  get isListening(): boolean {
    return this.#parts.env.now < this.#listensUntil
  }

  /** A rescue's survey lasts as long, so peers that took part from its start follow it at once. */
  start(): void {
    const { now, settings } = this.#parts.env
    this.#listensUntil = now + settings.stepTimeoutMs
  }

  /** A peer with a new connection may have changed sides. */
  connected(peer: PeerId): void {
    this.#peers.delete(peer)
    this.#doubts.delete(peer)
    this.#fetches.forget(peer)
  }

  /** Redelivers each pointer that is in doubt, with the ancestors that were fetched for it. */
  reconsider(receive: (from: PeerId, boot: BootId, message: MeshMessage) => void): void {
    for (const { from, boot, pointer } of [...this.#doubts.values()]) {
      this.#doubts.delete(from)
      const isShort = this.#parts.pointers.lacksAncestorsOf(pointer)
      const completed = isShort ? this.#fetches.complete(from, pointer) : pointer
      if (completed === 'forked') this.#refuse(from, 'FORKED', forked(OLD_COPIES))
      else receive(from, boot, { kind: 'pointer', pointer: completed })
      if (!this.#doubts.has(from)) this.#fetches.forget(from)
    }
  }

  handle(from: PeerId, message: MeshMessage & { kind: 'fetchAncestors' | 'ancestors' }): void {
    this.#fetches.handle(from, message)
  }

  /** True if the message must be ignored, because of its pointer or an earlier one of its sender. */
  refuses(from: PeerId, boot: BootId, message: MeshMessage): boolean {
    const pointer = pointerIn(message)
    if (pointer && !this.#peers.has(from))
      this.#judge({ from, boot, pointer }, message.kind === 'pointer' && message.diverged)
    // Probes continue while a pointer is in doubt. Otherwise a rescue would give up this peer's replicas.
    // A revision is told only once per link.
    const passesDoubt = 'facts' in message || message.kind === 'ancestors' || message.kind === 'revision'
    return passesDoubt ? this.has(from) : this.ignores(from)
  }

  #judge(told: UndecidedPointer, isRefused = false): void {
    const { pointers } = this.#parts
    const { from, pointer } = told
    const known = pointers.newest
    this.#doubts.set(from, told) // So that #hasHead does not count the sender.
    const objection = known && (this.#objection(pointer, known) ?? (isRefused ? REFUSED : undefined))
    if (objection !== undefined)
      this.#refuse(from, pointer.meshId === known?.meshId ? 'FORKED' : 'OTHER_MESH', objection)
    else if (!pointers.lacksAncestorsOf(pointer) && !(known && this.#isDoubtful(pointer, known)))
      this.#doubts.delete(from)
  }

  #refuse(from: PeerId, code: 'FORKED' | 'OTHER_MESH', objection: string): void {
    const { env, pointers } = this.#parts
    const text = `${from} ${objection}`
    this.#doubts.delete(from)
    this.#peers.set(from, text)
    env.event({ kind: 'warning', code, text })
    // So the other side refuses this peer too, whichever of them found out first.
    if (pointers.current) env.send(from, { kind: 'pointer', pointer: pointers.current, diverged: true })
  }

  #objection(pointer: Pointer, known: Pointer): string | undefined {
    const { door } = this.#parts.env
    const { ancestors } = this.#parts.pointers
    if (pointer.meshId !== known.meshId)
      return `belongs to another mesh (${pointer.meshId.slice(0, 8)}, here ${known.meshId.slice(0, 8)}) and is ignored`
    const isNewer = pointer.term > known.term
    const expelled = isNewer && authorsSince(pointer, known.term).find((peer) => door.isExpelled(peer)) // [no-expelled-history]
    if (expelled)
      return `follows a history of this mesh that ${expelled} has continued after it was expelled. On the peer that follows it, ${JOIN_AGAIN}`
    const length = continued(pointer, { ...known, lineage: { ...known.lineage, ancestors } })
    if (length === 'too-far') return undefined // It stays in doubt until its ancestors are here.
    const isRescued = pointer.rescues.at(-1) !== known.rescues.at(-1)
    if (length !== 'forked' && (!isNewer || length >= this.#committed(known, isRescued))) return undefined // [follow-own-history]
    return forked(isRescued ? 'one side was rescued without what the other has' : OLD_COPIES)
  }

  /**
   * The length known to be committed: a head appends a block only after the previous one commits. Blocks in memory do not
   * count against a rescue, which cannot fetch them.
   */
  #committed({ key }: Pointer, isRescued: boolean): number {
    const { logs, follower } = this.#parts
    const log = logs.get(key)
    return Math.max(log ? soundLength(log) - 1 : 0, follower.log === key && !isRescued ? follower.applied : 0)
  }

  /** Also true during an election, while most replicas are connected and follow this history. */
  #hasHead({ replicas }: Pointer): boolean {
    const { env, follower, membership } = this.#parts
    if (this.#hearsHead()) return true
    const loyal = replicas.filter(({ peer, store }) => {
      const described = membership.get(peer)?.description
      return env.reaches(peer) && !this.ignores(peer) && described?.store === store && !described.damaged
    })
    const isRecent = env.now - follower.heardAt < SLOWEST_STEP * env.settings.stepTimeoutMs
    return isRecent && loyal.length >= majority(replicas.length)
  }

  /** [head-outranks-rescue] */
  #isDoubtful(pointer: Pointer, known: Pointer): boolean {
    const { env } = this.#parts
    if (pointer.term <= known.term || !(this.#hasHead(known) || this.isListening)) return false
    const isRescued = generationOf(pointer.term) > generationOf(known.term)
    return isRescued || !authorsSince(pointer, known.term).every((peer) => env.isHost(peer))
  }
}
