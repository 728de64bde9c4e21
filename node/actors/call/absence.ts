// A call to an actor that does not exist. One that may change the actor creates it. Any other goes to a stand-in
// (host/stand-ins.ts), so that nobody can fill the mesh by asking for names. If the name's shard exists, its home decides
// all this. The class here is for names without one.
//
//  A1 Only a method that may change the actor creates it: no read, and no method that does not exist. The
//     registry says which is which, so a peer needs no class to know.
//  A2 A stand-in is asked only if the actor is still missing after this peer has caught up with the head, in a round that
//     began after the call. So there was a moment during the call when the actor did not exist, and the call sees that.
//  A3 A call that follows one of this peer that is creating the actor waits for it, and so keeps its place.
//  A4 A call that has lost two stand-ins fails. It may end their processes, and there is no actor to put that on record.

import { isDaemon, isReadOnly, needsActor } from '../../../mesh/abilities.ts'
import { type BootId, peerOfBoot } from '../../../mesh/ids.ts'
import { Reach } from '../../../mesh/membership/reach.ts'
import { hasKey, hasLabels } from '../../../mesh/placement/candidates.ts'
import { hasRoom } from '../../../mesh/placement/fit.ts'
import { rendezvousScore } from '../../../mesh/placement/hash.ts'
import { Occupancy } from '../../../mesh/placement/occupancy.ts'
import type { PeerEntry } from '../../../mesh/registry/types.ts'
import { live } from '../../driver/presence.ts'
import type { Signal } from '../../timing.ts'
import { abilityOf, type TypeInfo } from '../type/type-info.ts'
import { standInsLost } from './call-errors.ts'
import type { CallServices } from './call-services.ts'
import type { Target } from './target.ts'

/** The numbers of a stand-in. Those of an actor begin at 1. */
export const STAND_IN = { incarnation: 0, epoch: 0, restarts: 0, mayBeAbsent: true } as const

export const isStandIn = (life: { readonly incarnation: number } | undefined): boolean =>
  life?.incarnation === STAND_IN.incarnation

/** The peer has the labels and resources that the class asks for. A stand-in does not take them from actors. */
export const fits = (peer: PeerEntry, { name: type, options: { labels, placement } }: TypeInfo): boolean =>
  hasLabels(peer.labels, labels) &&
  hasRoom({ type, ...(placement && { placement }) }, peer.resources, new Occupancy())

export const UNFIT =
  'it does not exist, and no peer that was asked has the class, labels and resources to answer for it'

/** A4 */
export const MOST_LOST = 2

export class Absence {
  readonly #services: Pick<CallServices, 'mesh' | 'creation'>
  readonly #target: Target
  readonly #method: string
  readonly #isWatch: boolean
  #isConfirmed = false
  #hasAsked = false
  #asking: Promise<string | undefined> | undefined
  /** Boots that have refused the call, or could not be reached. */
  readonly #passed = new Set<BootId>()
  #lost = 0

  constructor(
    services: Pick<CallServices, 'mesh' | 'creation'>,
    target: Target,
    method: string,
    isWatch: boolean,
  ) {
    this.#services = services
    this.#target = target
    this.#method = method
    this.#isWatch = isWatch
  }

  /** Whether the call has to create the actor, or wait for its creation (A1, A3). A daemon is created anyway. */
  get creates(): boolean {
    const { key, type, info } = this.#target
    if (!this.#hasAsked && this.#services.creation.isRunning(key)) return true // A3
    const writes = (peer: Pick<PeerEntry, 'abilities'>): boolean =>
      this.#isWatch ? isDaemon(peer, type) : needsActor(peer, type, this.#method)
    if (info !== undefined && writes({ abilities: { [type]: abilityOf(info) } })) return true
    const peers = [...(this.#services.mesh.registry?.peers.values() ?? [])]
    return peers.some(writes) && !peers.some((peer) => isReadOnly(peer, type, this.#method))
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed
  }

  /**
   * A2. Resolves with a reason to wait, or with undefined if the caller should look again. That is also so at any `news`:
   * if the name has got a home, no head is needed any more. Throws UnknownTypeError.
   */
  async confirm(timeoutMs: number, news: Signal): Promise<string | undefined> {
    this.#checkKnown()
    this.#asking ??= this.#askHead(timeoutMs).finally(() => {
      this.#asking = undefined
    })
    return news.unless(this.#asking)
  }

  async #askHead(timeoutMs: number): Promise<string | undefined> {
    const { mesh } = this.#services
    this.#hasAsked = true
    try {
      await mesh.catchUp(timeoutMs)
    } catch {
      return 'it seems not to exist, but there is no head to confirm that'
    }
    this.#isConfirmed = true
    return undefined
  }

  /** The boot to ask: the same for all callers, because it knows who is present. Undefined if there is none. */
  choose(): BootId | undefined {
    const { mesh } = this.#services
    const { key, type, info } = this.#target
    const able = [...(mesh.registry?.peers.values() ?? [])].filter(
      (peer) =>
        peer.canHost &&
        peer.types.includes(type) &&
        hasKey(peer, mesh.registry?.keyId) &&
        (info === undefined || fits(peer, info)) &&
        this.isThere(peer.boot),
    )
    // If no class has the method, any of them can say so.
    const readers = able.filter((peer) => isReadOnly(peer, type, this.#method))
    const boots = (readers.length > 0 ? readers : able).map(({ boot }) => boot)
    if (boots.every((boot) => this.#passed.has(boot))) this.#passed.clear()
    const score = (boot: BootId): number => rendezvousScore(key, boot)
    return boots.filter((boot) => !this.#passed.has(boot)).sort((a, b) => score(b) - score(a))[0]
  }

  /** Why {@link choose} finds nobody. Throws UnknownTypeError. */
  whyNobody(): string {
    this.#checkKnown()
    return `it does not exist, and no peer that could run a ${this.#target.type} is there to answer for it. Start one with its class, labels and resources`
  }

  /** A peer without a working link may be beyond any detour. Nobody waits for it once the name has a home. */
  isThere(boot: BootId): boolean {
    const { mesh } = this.#services
    const hasHome = !!mesh.registry?.actors.groupOf(this.#target.key)?.home
    if (hasHome && new Reach(live(mesh)).areApart(mesh.self, peerOfBoot(boot))) return false
    return (
      mesh.registry?.boots.get(boot)?.status === 'live' && live(mesh).some((member) => member.boot === boot)
    )
  }

  /** The others come first from now on. */
  pass(boot: BootId): void {
    this.#passed.add(boot)
  }

  /** A stand-in was lost while it had the call. Throws if that was one too many (A4). */
  noteLoss(why: string): void {
    if (++this.#lost >= MOST_LOST) throw standInsLost(this.#target, this.#method, why)
  }

  #checkKnown(): void {
    if (this.#target.info === undefined) this.#services.creation.checkKnown(this.#target.type)
  }
}
