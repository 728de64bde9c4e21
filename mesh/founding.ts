// Founding a mesh (docs/adr/0047). A peer without join addresses founds one at once. Identical peers, which all have the
// same addresses to join, vote on which of them does.
//
// - [one-durable-vote] A store has one vote, and syncs it before sending it. Otherwise a peer that starts again votes for
//   a second founder.
// - [found-with-all-votes] A peer founds the mesh only with the votes of `expect` peers, and of every peer behind its
//   addresses. A member of a mesh never votes, so there is no second mesh while an address leads to the first, or does
//   not answer.
// - [vote-stays-until-withdrawal] A vote is taken back only when its candidate has given up for good. Silence proves
//   nothing: it may have founded.
// - [no-vote-is-held-while-preparing] A founder may have to prepare, and a restore can take an hour. If it vanished with the
//   votes in that time, the others would wait for ever. So the winner gives them back, and says that it is chosen. While
//   it can be reached, no other peer stands. When it has prepared, it has to win again.

import type { Env } from './env.ts'
import { compareIds, type PeerId, type StoreId } from './ids.ts'
import { NO_ANCESTORS } from './lineage.ts'
import type { Candidacy, ChosenLog, FoundingVote } from './log-types.ts'
import type { KeptLogs } from './logs/kept-logs.ts'
import type { MeshParts } from './parts.ts'
import { snapshotBlocks } from './registry/blocks.ts'
import { emptyRegistry, noErasure } from './registry/state.ts'

/** The founder's log 0 has one replica: itself. Its key is the identity of the mesh. `succeeds`: see RegistryState. */
export function foundMesh(
  env: Env,
  logs: KeptLogs,
  succeeds: string | undefined,
  then: (log: ChosenLog, length: number) => void,
): void {
  env.createLog((key) => {
    const replicas = [{ peer: env.self, store: env.store }]
    const blocks = snapshotBlocks(
      {
        ...emptyRegistry(key, env.settings.shards),
        version: env.newestVersion,
        nextVersion: env.newestVersion,
        replicas,
        succeeds,
        erasure: noErasure(Math.floor(env.wall)),
      },
      env.codec,
    )
    const first: ChosenLog = {
      term: 0,
      writer: env.boot,
      key,
      replicas,
      parent: null,
      lineage: NO_ANCESTORS,
      meshId: key,
      rescues: [],
    }
    // The log is on disk before the pointer, so that a founder that returns finds the log that its pointer names.
    logs.hold(key, 'registry', 0, () => {
      for (const [blockNumber, block] of blocks.entries())
        env.append(key, block, ({ length }) => {
          if (blockNumber < blocks.length - 1) return
          logs.wrote(key, length)
          then(first, length)
        })
    })
  })
}

interface Voter extends FoundingVote {
  readonly store: StoreId
  readonly isChosen?: true | undefined
}

/** Of a founder that has to prepare: it may do that now, or it has won again and may found. Or another peer is chosen. */
export type FoundingStage = 'chosen' | 'elected' | 'another is chosen'

const isSame = (one: Candidacy | undefined, other: Candidacy): boolean =>
  one?.store === other.store && one.n === other.n

/** The vote of a peer that is in no mesh yet. Peers repeat their votes, so no message has to arrive. */
export class Founding {
  readonly #parts: MeshParts
  readonly #expect: number
  /** Undefined if the founder has to prepare. Then it is for the node to found the mesh. */
  readonly #found: (() => void) | undefined
  /** [no-vote-is-held-while-preparing]. It is not stored: a peer that starts again has prepared nothing. */
  #turn: 'none' | 'preparing' | 'prepared' | 'elected' = 'none'
  readonly #heard = new Map<PeerId, Voter>()
  /** Undefined while some address does not answer. */
  #named: readonly PeerId[] | undefined
  #vote: FoundingVote
  /** A vote or the first log is being written. */
  #isBusy = false
  #toldAt = Number.NEGATIVE_INFINITY
  /** When this peer's candidacy ends, or the pause after one. Rivals without a link to each other may have split the votes. */
  #dueAt = 0

  constructor(
    parts: MeshParts,
    expect: number,
    stored: FoundingVote | undefined,
    found: (() => void) | undefined,
  ) {
    this.#parts = parts
    this.#expect = expect
    this.#vote = stored ?? { n: 0 }
    this.#found = found
  }

  /** The peers behind the addresses that this one was given. */
  named(peers: readonly PeerId[] | undefined): void {
    this.#named = peers
  }

  heard(from: PeerId, voter: Voter): void {
    const before = this.#heard.get(from)
    if (before?.store !== voter.store || before.n <= voter.n) this.#heard.set(from, voter)
  }

  get stage(): FoundingStage | undefined {
    if (this.#turn === 'none') return this.#otherChosen() && 'another is chosen'
    if (this.#turn === 'elected') return 'elected'
    // Preparing may fail at once and end the peer, so the others must have their votes back before it begins.
    const { store } = this.#parts.env
    const holdsVotes = [this.#vote, ...this.#voters().values()].some((vote) => vote.for?.store === store)
    return this.#turn === 'preparing' && holdsVotes ? undefined : 'chosen'
  }

  prepared(): void {
    if (this.#turn !== 'preparing') return
    this.#turn = 'prepared'
    this.#dueAt = 0
  }

  /** Why there is no mesh yet, although all addresses answer. Empty while this peer prepares it. */
  get waitingFor(): string {
    const { env } = this.#parts
    if (this.#turn === 'preparing') return ''
    const other = this.#otherChosen()
    if (other)
      return `${other} was chosen to bootstrap the mesh, and is reading the archive first. Its log says more`
    const votes = [this.#vote, ...this.#voters().values()]
    const away = votes.find(({ for: chosen }) => chosen && !env.reaches(chosen.peer))?.for
    if (away)
      return `${away.peer} was about to bootstrap the mesh, and may have done so. Start it again. If it is gone for good, start the other peers with empty data directories`
    const silent = this.#named?.filter((peer) => !this.#heard.has(peer)) ?? []
    if (silent.length > 0)
      return `${silent.join(', ')} does not vote on a new mesh. It was started without "expect", or is a member of a mesh and has lost its store`
    if (votes.length < this.#expect)
      return `${votes.length} of the ${this.#expect} expected peers are here. Start the others, with the same secret`
    const undecided = [...this.#voters()].flatMap(([peer, vote]) => (vote.for ? [] : peer))
    const electing = `${votes.length} peers are here, which is enough, and are electing one to bootstrap the mesh`
    return undecided.length > 0
      ? `${electing}. That needs the vote of ${undecided.join(', ')}. If this lasts, look there: a peer votes only once all its addresses to join answer`
      : `${electing}. If this lasts, check that each of them reaches all the others`
  }

  tick(): void {
    const { env, pointers } = this.#parts
    if (pointers.current || pointers.isMoving || this.#isBusy) return // [found-with-all-votes]
    if (env.now - this.#toldAt >= env.settings.resendMs) this.#tell()
    if (this.#turn === 'preparing') return
    const chosen = this.#vote.for
    if (chosen === undefined) this.#choose()
    else if (chosen.store === env.store) this.#count(chosen)
    else if (this.#hasGivenUp(chosen)) this.#cast(undefined) // [vote-stays-until-withdrawal]
  }

  #choose(): void {
    const { env } = this.#parts
    const voters = [...this.#voters().keys()]
    if (!this.#includesNamed(voters)) return
    const best = this.#bestRival()
    const mayStand = this.#turn === 'prepared' || !this.#otherChosen() // [no-vote-is-held-while-preparing]
    if (best) this.#cast(best)
    else if (mayStand && voters.length + 1 >= this.#expect && env.now >= this.#dueAt)
      this.#cast({ peer: env.self, store: env.store, n: this.#vote.n + 1 })
  }

  #count(own: Candidacy): void {
    const { env } = this.#parts
    const ayes = [...this.#heard].flatMap(([peer, vote]) => (isSame(vote.for, own) ? peer : []))
    if (ayes.length + 1 >= this.#expect && this.#includesNamed(ayes)) return this.#win()
    const rival = this.#bestRival()
    if (env.now >= this.#dueAt || (rival && compareIds(rival.peer, env.self) < 0)) this.#cast(undefined)
  }

  #win(): void {
    if (this.#found === undefined && this.#turn === 'none') {
      this.#turn = 'preparing'
      return this.#cast(undefined) // [no-vote-is-held-while-preparing]
    }
    this.#turn = 'elected'
    this.#isBusy = true // [vote-stays-until-withdrawal]: it never gives up now
    this.#found?.()
  }

  #otherChosen(): PeerId | undefined {
    return [...this.#voters()].find(([, { isChosen }]) => isChosen)?.[0]
  }

  /** [found-with-all-votes] */
  #includesNamed(peers: readonly PeerId[]): boolean {
    return this.#named?.every((peer) => peers.includes(peer)) === true
  }

  #hasGivenUp({ peer, store, n }: Candidacy): boolean {
    const now = this.#heard.get(peer)
    return now?.store === store && now.n > n
  }

  #voters(): ReadonlyMap<PeerId, Voter> {
    return new Map([...this.#heard].filter(([peer]) => this.#parts.env.reaches(peer)))
  }

  #bestRival(): Candidacy | undefined {
    return [...this.#voters().values()]
      .flatMap((voter) => (voter.for?.store === voter.store ? voter.for : []))
      .sort((one, other) => compareIds(one.peer, other.peer))[0]
  }

  #cast(chosen: Candidacy | undefined): void {
    const { env } = this.#parts
    const vote = { n: this.#vote.n + 1, ...(chosen && { for: chosen }) }
    const began = env.now
    this.#isBusy = true
    env.persist({ vote }, () => {
      this.#isBusy = false
      this.#vote = vote // [one-durable-vote]
      // A voter may need two syncs, on a disk that is as slow as this one.
      const stepMs = env.settings.stepTimeoutMs + 4 * (env.now - began)
      this.#dueAt = env.now + stepMs * ((chosen ? 1 : 0) + env.random.number())
      this.#tell()
    })
  }

  #tell(): void {
    const { env } = this.#parts
    this.#toldAt = env.now
    const own = { store: env.store, ...this.#vote, ...(this.#turn !== 'none' && { isChosen: true as const }) }
    for (const peer of env.connected.keys()) env.send(peer, { kind: 'vote', ...own })
  }
}
