// A planned stop: this peer announces it, its shards move away, it passes the head on, and it goes. It stays a replica,
// and waits for successors only where a log would lose its majority (docs/adr/0047). All of it takes at most
// leaveTimeoutMs. What could not be handed over stays on this disk and returns with it.
//
// - [commit-before-departure] A peer departs only once the committed registry has its current boot as leaving. Before
//   that, it can become an owner at any moment.
// - [last-replicas-wait] If no other replica stays, a peer's logs remain on its disk. But it waits until the other
//   leaving peers have handed over their shards and closed their journals. The head goes last, because they learn of commits
//   from it.
// - [headless-leave-ends] Without a head nothing can be handed over. A peer that has had none for longer than a
//   take-over lasts says so and goes, with everything on its disk. So in the smaller part of a split mesh, leaving does
//   not last as long as the split.
// - [holder-leaves-last] Attached processes hand over through the links of their holder. So a holder waits for those that are
//   stopping, too.
// - [attached-host-awaits-holder] An attached host has no disk that keeps its actors. So it is never the last peer, and between
//   two holders it waits for the next one. Otherwise its deferred changes would be lost.
// - [recovered-is-not-handed-over] If the mesh recovers this peer's actors during its stop, the leave does not count as finished,
//   although the next boot has nothing left to hand over.
// - [no-boot-after-leave] A peer that has left stays away while its process ends: whatever it hears, it takes no new
//   boot. Otherwise it comes back for a moment, and then looks crashed.

import type { Leadership } from './head/leadership.ts'
import { type BootId, isAttached, machineOf, type PeerId } from './ids.ts'
import type { Journals } from './journals.ts'
import { processesOf } from './membership/attached.ts'
import type { Member } from './membership/types.ts'
import type { MeshParts } from './parts.ts'
import { majority } from './quorum.ts'
import type { RegistryState } from './registry/types.ts'

type State = 'staying' | 'handing-over' | 'departing' | 'gone'

const RECOVERED =
  'this peer leaves without handing its actors over: the mesh had lost contact with it, and has recovered them from their replicas'

export interface LeavingParts extends MeshParts {
  readonly leadership: Leadership
  readonly journals: Journals
}

/** Also true while the member finishes its last calls, which need a majority. */
const isStopping = ({ boots }: RegistryState, { boot }: Member): boolean => boots.get(boot)?.planned === true

export class Leaving {
  readonly #parts: LeavingParts
  #state: State = 'staying'
  #began = 0
  /** When this peer last had a head. */
  #headAt = 0
  #announced: BootId | undefined
  /** From the announcement of the stop on: `owed` until the shards of this boot are handed over, or `recovered`. */
  #shards: 'none' | 'owed' | 'recovered' = 'none'

  constructor(parts: LeavingParts) {
    this.#parts = parts
  }

  get active(): boolean {
    return this.#state !== 'staying'
  }

  /** This peer has announced that it left. Its process may need some seconds to end. */
  get isGone(): boolean {
    return this.#state === 'gone'
  }

  begin(spentMs: number): void {
    if (this.active) return
    this.#began = this.#parts.env.now - spentMs
    this.#headAt = this.#parts.env.now
    this.#state = 'handing-over'
    this.#noteShards()
    // A peer that is alone has nobody to hand over to, so everything stays here: even the whole mesh, if all others have left.
    if (this.#alone() && !this.#isCutOff(this.#parts.follower.state)) return this.#done()
    this.tick()
  }

  /** Tells the disk and, if there is a head, the registry that the end of this boot is no crash [only-crashes-count]. */
  announceStop(): void {
    const { env, follower, issuer } = this.#parts
    const { boot } = env
    const announced = (): void => env.emit({ type: 'stopAnnounced' })
    const entry = follower.state?.boots.get(boot)
    this.#noteShards()
    if (entry?.status !== 'live') return announced()
    env.persist({ stopped: boot }, () => {
      if (entry.planned || this.isGone || !follower.hearsHead) announced()
      else issuer.issue({ kind: 'stopping', boot }, announced)
    })
  }

  tick(): void {
    if (!this.active || this.#state === 'gone') return
    const { env, follower, journals, issuer, leadership, plan } = this.#parts
    const state = follower.state
    if (this.#alone())
      return this.#isCutOff(state) ? this.#giveUp('it cannot reach any other peer') : this.#done()
    if (this.#hasMeshStopped() && !this.#awaitsHolder()) return this.#done()
    if (follower.hearsHead || this.#awaitsHolder()) this.#headAt = env.now
    if (env.now - this.#headAt >= 2 * env.settings.headTimeoutMs)
      return this.#giveUp('it reaches too few peers for the mesh to have a head') // [headless-leave-ends]
    if (this.#waited(env.settings.leaveTimeoutMs)) return this.#giveUp('the hand-over took too long')
    if (this.#state !== 'handing-over') return
    const own = state?.peers.get(env.self)
    // Its admission may still be running. A peer that never took part has nothing to hand over, and waits only briefly.
    if (!state || own?.boot !== env.boot)
      return !own && this.#waited(env.settings.headTimeoutMs) ? this.#done() : undefined
    if (!own.leaving) return this.#announce() // [commit-before-departure]
    if (this.#hosts(state)) return
    if (this.#shards === 'owed' && state.boots.get(env.boot)?.status === 'live') this.#shards = 'none'
    journals.closeAll()
    if (this.#attachedHosts().some((boot) => state.boots.get(boot)?.planned)) return // [holder-leaves-last]
    if (this.#isEnd(state)) return this.#isWaitedFor(state) ? undefined : this.#done() // [last-replicas-wait]
    if (this.#writes(state) || leadership.isWriting || plan.awaitsSuccessor(state)) return
    this.#state = 'departing'
    issuer.issue({ kind: 'left', peer: env.self, boot: env.boot }, (result) => {
      if (result.ok || result.why === 'boot-dead') this.bootEnded()
      else if (this.#state === 'departing') this.#state = 'handing-over'
    })
  }

  /** The registry has ended this boot. If everything was handed over, the departure is complete. */
  bootEnded(): void {
    if (this.#shards === 'owed') this.#shards = 'recovered' // [recovered-is-not-handed-over]
    if (this.#state === 'departing') this.#done()
  }

  #noteShards(): void {
    if (this.#shards === 'none' && this.#hasShards()) this.#shards = 'owed'
  }

  #hasShards(): boolean {
    const { state } = this.#parts.follower
    return state !== undefined && this.#hosts(state)
  }

  /** [attached-host-awaits-holder] */
  #awaitsHolder(): boolean {
    const { env, membership } = this.#parts
    return (
      isAttached(env.self) && membership.verdict(machineOf(env.self)).link === 'down' && this.#hasShards()
    )
  }

  /** Issues `leaving` once per boot, and again after a refusal. */
  #announce(): void {
    const { env, issuer } = this.#parts
    const { boot } = env
    if (this.#announced === boot) return
    this.#announced = boot
    issuer.issue({ kind: 'leaving', peer: env.self, boot }, (result) => {
      if (!result.ok && this.#announced === boot) this.#announced = undefined
    })
  }

  #giveUp(why: string): void {
    const { env } = this.#parts
    // An attached process keeps no copies, so without shards it has nothing that it could have handed over.
    if (isAttached(env.self) && !this.#hasShards()) return this.#done()
    const text = `this peer leaves without handing its actors over: ${why}. The others recover them from their replicas, and its data directory stays as it is`
    env.event({ kind: 'warning', code: 'NOT_HANDED_OVER', text })
    this.#done(false)
  }

  #waited(ms: number): boolean {
    return this.#parts.env.now - this.#began >= ms
  }

  #done(isFinished = true): void {
    const { env, membership } = this.#parts
    if (this.#state === 'gone') return
    this.#state = 'gone'
    const wasRecovered = this.#shards === 'recovered'
    if (isFinished && wasRecovered) env.event({ kind: 'warning', code: 'NOT_HANDED_OVER', text: RECOVERED })
    for (const effect of membership.step({ type: 'leave' }, env.now)) {
      if (effect.type === 'publish') env.emit(effect)
      else if (effect.type === 'send') env.send(effect.to, effect.message)
    }
    env.emit({ type: 'leaveDone', isFinished: isFinished && !wasRecovered })
  }

  /** There is no other peer to hand anything to. */
  #alone(): boolean {
    const { env, membership } = this.#parts
    if (this.#awaitsHolder()) return false
    return membership.live().every(({ peer }) => peer === env.self) && this.#attachedHosts().length === 0
  }

  #attachedHosts(): readonly BootId[] {
    const { membership, follower } = this.#parts
    return processesOf(membership.self).flatMap(({ peer, boot }) =>
      boot && follower.state?.peers.get(peer)?.canHost && follower.state.boots.get(boot)?.status === 'live'
        ? boot
        : [],
    )
  }

  /** So many replicas of the registry have stopped gracefully that no head is to be expected. */
  #hasMeshStopped(): boolean {
    const { env, membership, pointers, follower } = this.#parts
    const replicas = pointers.current?.replicas ?? []
    // The peer's `left` message may have been lost.
    const hasStopped = (peer: PeerId): boolean =>
      membership.get(peer)?.liveness === 'left' ||
      (follower.state?.peers.get(peer)?.leaving === true && !env.reaches(peer))
    const rest = replicas.filter(({ peer }) => !hasStopped(peer))
    return !follower.hearsHead && replicas.length > 1 && rest.length < majority(replicas.length)
  }

  /** A peer that keeps logs is gone, and did not leave. */
  #isCutOff(state: RegistryState | undefined): boolean {
    const isLost = ({ peer, liveness, description }: Member): boolean =>
      (liveness === 'dead' || liveness === 'busy') &&
      description.canKeep &&
      state?.peers.get(peer)?.leaving === false
    return this.#parts.membership.members().some(isLost)
  }

  /** The mesh is shutting down: no remaining peer can be a replica, or none can be head. */
  #isEnd(state: RegistryState): boolean {
    const { peers } = state
    const { env, membership } = this.#parts
    const staying = membership.live().filter((member) => !isStopping(state, member))
    return (
      staying.every(({ peer }) => peers.get(peer)?.canKeep === false) ||
      !staying.some(({ peer }) => env.isHost(peer))
    )
  }

  #isWaitedFor(state: RegistryState): boolean {
    const { env, membership, leadership } = this.#parts
    const stopping = membership.live().filter((member) => isStopping(state, member))
    if (leadership.isWriting) return stopping.some(({ peer }) => peer !== env.self)
    return stopping.some(
      ({ peer, boot }) =>
        state.peers.get(peer)?.leaving === false || this.#hosts(state, boot) || this.#writes(state, boot),
    )
  }

  #hosts(state: RegistryState, boot = this.#parts.env.boot): boolean {
    for (const { owner } of state.shards.values()) if (owner === boot) return true
    return false
  }

  #writes(state: RegistryState, of = this.#parts.env.boot): boolean {
    for (const { boot, status } of state.journals.recent())
      if (boot === of && status.kind === 'open') return true
    return false
  }
}
