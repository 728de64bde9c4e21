// Seeds: configured addresses where a peer of the mesh is or will be. Its ID is known only when it answers.
//
// - [dial-seeds-while-missing] Each address is dialled at least once, and then again as long as a peer is missing, here
//   or by [leave-members-to-redial].
// - [dial-all-dns-addresses] A name stands for all its current addresses, because the whole mesh may be behind one
//   name.
// - [skip-linked-seeds] An address is not dialled while its peer has a link, and an address that hangs delays no other.
// - [leave-members-to-redial] Once a peer of a mesh was met, the addresses that links/redial.ts dials anyway are left
//   to it.

import type { Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../../mesh/ids.ts'
import { inWords, placesOf } from './addresses.ts'
import { refusalText, TransportError } from './errors.ts'
import { type DialOutcome, metItself } from './links/meeting.ts'
import { nextPatience, pauseBefore } from './links/redial.ts'

/** One address, and how the last dial ended. */
interface SeedAddress {
  readonly target: Multiaddr
  isDialling: boolean
  patience: number
  last?: DialOutcome
  /** Another peer has answered here. */
  isTaken?: true
}

export interface RollCall {
  readonly peers: readonly PeerId[]
  readonly silent: readonly string[]
}

export interface SeedsInit {
  readonly addresses: readonly Multiaddr[]
  own(): readonly Multiaddr[]
  /** Called once if an address leads to this peer itself. Until then, the names are looked up again and again. */
  readonly onListed?: (() => void) | undefined
  isConnected(peer: PeerId): boolean
  /** At least one peer is there, and no wanted peer is missing. */
  isWhole(): boolean
  isRedialled(target: Multiaddr): boolean
  dial(target: Multiaddr, patience: number): Promise<DialOutcome>
}

export class Seeds {
  readonly #init: SeedsInit
  readonly #met = Promise.withResolvers<PeerId>()
  #places: ReadonlyMap<string, SeedAddress> = new Map()
  /** For each seed, the addresses to which it resolves. */
  #targets: readonly (readonly Multiaddr[])[]
  #attempt = 0
  #since = 0
  #timer: NodeJS.Timeout | undefined
  #onListed: SeedsInit['onListed']
  #hasMet = false
  #isStopped = false

  constructor(init: SeedsInit) {
    this.#init = init
    this.#onListed = init.onListed
    this.#targets = init.addresses.map((address) => [address])
    this.#met.promise.catch(() => {}) // not everybody waits for it
    this.hurry()
  }

  /** The first peer that was linked at one of the addresses. Rejects if one refuses this peer and none of the others accepts it. */
  get met(): Promise<PeerId> {
    return this.#met.promise
  }

  /** A peer is missing, or the network has changed: dials as if the addresses had just been given. */
  hurry(): void {
    this.#attempt = 0
    this.#since = performance.now()
    this.#schedule(0)
  }

  /** The other peers that answer at the seeds, and the silent seeds. */
  rollCall(): RollCall {
    const lastAt = (target: Multiaddr) => this.#places.get(target.toString())?.last
    const isSilent = (target: Multiaddr): boolean => {
      const last = lastAt(target)
      if (last?.kind === 'linked') return !this.#init.isConnected(last.peer)
      return !this.#isOwn(target, last)
    }
    const silent = this.#targets.flatMap((targets) => {
      // A name may list each machine with IPv4 and IPv6, while its peer listens on only one of them.
      const families = [...Map.groupBy(targets, (target) => target.getComponents()[0]?.name).values()]
      const isAnswered = (family: readonly Multiaddr[]): boolean =>
        families.every(({ length }) => length <= family.length) && !family.some(isSilent)
      return families.some(isAnswered) ? [] : targets.filter(isSilent)
    })
    const peers = [...this.#places.values()].flatMap(({ last }) => (last?.kind === 'linked' ? last.peer : []))
    return { peers, silent: silent.map(inWords) }
  }

  /** Why nobody is reached, and what to do about it. */
  problem(): TransportError {
    const errors = [...this.#places.values()].flatMap(({ last }) =>
      last?.kind === 'failed' ? [last.error] : [],
    )
    const reasons = [...new Set(errors.map(({ message }) => message))].join('; ')
    const isUnauthenticated = errors.some(({ code }) => code === 'NOT_A_MESH_PEER')
    return new TransportError(
      isUnauthenticated ? 'NOT_A_MESH_PEER' : 'UNREACHABLE',
      `no member of the mesh could be reached: ${reasons || 'no answer yet'}; check that a member is running, and that this machine can reach its address`,
    )
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
    this.#met.reject(new TransportError('STOPPED', 'this peer is stopping'))
  }

  /** Behind NAT, a peer may not reach the address that it announces. */
  #isOwn(target: Multiaddr, last: DialOutcome | undefined): boolean {
    return (last !== undefined && metItself(last)) || this.#init.own().map(inWords).includes(inWords(target))
  }

  /** A script may have inherited the address that its server announces, so one at which another peer has answered never counts. */
  #lookForItself({ target, last, isTaken }: SeedAddress): void {
    if (!this.#onListed || this.#isStopped || isTaken || !this.#isOwn(target, last)) return
    this.#onListed()
    this.#onListed = undefined
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer)
    if (this.#isStopped) return
    this.#timer = setTimeout(() => void this.#round(), delayMs)
    this.#timer.unref()
  }

  async #round(): Promise<void> {
    this.#schedule(pauseBefore(this.#attempt++, performance.now() - this.#since) * (0.5 + Math.random()))
    const isAsked = this.#places.size > 0
    if (isAsked && this.#init.isWhole() && !this.#onListed) return // [dial-seeds-while-missing]
    this.#targets = await Promise.all(this.#init.addresses.map(placesOf)) // [dial-all-dns-addresses]
    const places = this.#targets.flat().map((target): [string, SeedAddress] => {
      const key = target.toString()
      return [key, this.#places.get(key) ?? { target, isDialling: false, patience: 1 }]
    })
    this.#places = new Map(places)
    for (const place of this.#places.values()) void this.#dial(place)
  }

  async #dial(place: SeedAddress): Promise<void> {
    const { last } = place
    const isThere = last?.kind === 'linked' && this.#init.isConnected(last.peer)
    if (place.isDialling || isThere || this.#isStopped) return // [skip-linked-seeds]
    const mayBeOwn = this.#onListed !== undefined && last === undefined // a new machine can get the address of a lost one
    if (!mayBeOwn && this.#hasMet && this.#init.isRedialled(place.target)) return // [leave-members-to-redial]
    place.isDialling = true
    const outcome = await this.#init.dial(place.target, place.patience)
    place.isDialling = false
    place.last = outcome
    place.patience = nextPatience(place.patience, outcome.kind === 'failed' && outcome.late)
    this.#hasMet ||= outcome.kind === 'linked'
    if (outcome.kind === 'linked') {
      place.isTaken = true
      return this.#met.resolve(outcome.peer)
    }
    this.#lookForItself(place)
    const ends = [...this.#places.values()].map((each) => each.last)
    const refusal = ends.find((end) => end?.kind === 'failed' && end.error.code in refusalText)
    if (refusal?.kind === 'failed' && !ends.includes(undefined)) this.#met.reject(refusal.error)
  }
}
