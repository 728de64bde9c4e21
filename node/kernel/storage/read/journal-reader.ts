// Reads a journal's records of one actor: from this peer's replica if that is complete, otherwise block by block from
// another replica. Each block is verified against the journal's key. Many actors of a lost host are read at the same
// time: their requests go together, and each block comes once.
//
// - [read-only-committed] Only blocks below the length in the registry are read, wherever they come from.
// - [ask-who-stays] A replica that is leaving is asked after those that stay. New owners read just when the old one goes, and
//   it stops answering before its links end. If its network goes with it, they never do.

import type { NameBlocks } from '../../../../checkpoint/archive/stored-log.ts'
import { isError } from '../../../../checkpoint/realms.ts'
import type { ChainFragment } from '../../../../checkpoint/records/fragments.ts'
import { DamagedCopyError } from '../../../../checkpoint/store/errors.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import { type ActorKey, type LogKey, type PeerId, peerOfBoot } from '../../../../mesh/ids.ts'
import { must } from '../../../../mesh/invariant.ts'
import { Reach } from '../../../../mesh/membership/reach.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import { lastSwitchIn } from '../../../../mesh/registry/rekeying.ts'
import { MeshError } from '../../../api/errors.ts'
import { type MeshHandle, type RequestType, registryOf, SilentPeer } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Pace, sleep } from '../../../ports/timing.ts'
import type {
  DueActor,
  Extent,
  NameContents,
  NamePage,
  NameRange,
  PlacedTrace,
  SegmentSummary,
} from '../inventory/cold-segment-inventory.ts'
import { type Inventories, InventoryFailed } from '../inventory/inventories.ts'
import {
  BLOCKS,
  DUE,
  NAMES,
  PLACES,
  RANGE,
  SUMMARY,
  TRACES,
  type TraceRows,
} from '../inventory/journal-requests.ts'
import type { BlockCache } from './block-cache.ts'
import { CombinedFetch, type Fetches, fetchOf } from './combined-fetch.ts'
import type { RecordCache } from './record-cache.ts'
import { type BlockRun, MOST_DENSE, MOST_SCATTERED, nextBlocks, runsOf } from './runs.ts'

/** The timeout for one request to a replica. */
const ANSWER_TIMEOUT_MS = 3000
/** After this long without any answer of a replica, a request is hedged to another, because a link may be dead without notice. */
const SILENT_MS = 1000
/** Actors per request. The answer has up to a few thousand block numbers for each. */
const ASK_ACTORS = 500
/** Actors that get their blocks in one turn of the event loop. Each then takes some tenths of a millisecond to start. */
const READS_PER_TURN = 100
const READS_PAUSE_MS = 10
/** Decoding the headers in this many bytes or blocks takes a few milliseconds. */
const SCAN_BYTES = 256 * 1024
const SCAN_BLOCKS = 128

/** No reachable peer could read the journal. `message` names the peers that were asked, with their answers. */
export class SegmentUnreachable extends MeshError<'MESH_UNAVAILABLE'> {
  constructor(message: string) {
    super('MESH_UNAVAILABLE', message)
  }
}

/** Whether only this peer's copy has failed, so that another replica may answer. */
const isLocalFault = (error: unknown): error is Error =>
  error instanceof DamagedCopyError || error instanceof SegmentUnreachable || error instanceof InventoryFailed

const atOnce = async (): Promise<void> => {}

/** The traces of one name in the journals with these ordinals. */
export interface NameTraces {
  readonly ordinals: ReadonlySet<number>
  readonly traces: readonly PlacedTrace[]
}

const sets = new WeakMap<readonly number[], ReadonlySet<number>>()
/** Cached by identity, because the inventory on disk answers with the same long list until its cold segments change. */
export function setOf(ordinals: readonly number[]): ReadonlySet<number> {
  const set = sets.get(ordinals) ?? new Set(ordinals)
  sets.set(ordinals, set)
  return set
}

/** Strips the other fields of a segment, which would otherwise travel with each request. */
const extentOf = ({ journal, ordinal, length }: Extent): Extent => ({ journal, ordinal, length })

export class JournalReader {
  readonly records: RecordCache
  readonly #mesh: MeshHandle
  readonly #store: LogStore
  readonly #clock: Clock
  readonly #inventories: Inventories
  readonly #cache: BlockCache
  /** Running fetches of blocks, by peer and journal. Reads of this peer's own store are batched too. */
  readonly #fetches: Fetches<number, Uint8Array> = new Map()
  /** Running requests for the traces of actors, by peer, journal and length. Undefined: this peer's own store cannot say. */
  readonly #traces: Fetches<ActorKey, NameTraces | undefined> = new Map()
  /** When each replica last answered anything. */
  readonly #heardAt = new Map<PeerId, number>()
  /** The replicas that have open requests, once for each request. */
  readonly #asked: PeerId[] = []
  readonly #moment = (): Promise<void> => sleep(this.#clock, 0)
  readonly #pace: Pace

  constructor(parts: {
    mesh: MeshHandle
    store: LogStore
    clock: Clock
    inventories: Inventories
    cache: BlockCache
    records: RecordCache
  }) {
    this.records = parts.records
    this.#mesh = parts.mesh
    this.#store = parts.store
    this.#clock = parts.clock
    this.#inventories = parts.inventories
    this.#cache = parts.cache
    this.#pace = new Pace(parts.clock, READS_PER_TURN, READS_PAUSE_MS)
  }

  /** Answers of another replica are on a slow link, and make progress. */
  get isReceiving(): boolean {
    return this.#asked.some((peer) => this.#mesh.lagMs(peer) > 0)
  }

  /** Resolves with the blocks of these fragments, in order. A scan paces itself, and must not use up the turns of calls. */
  async read(
    fragments: readonly Pick<ChainFragment, 'journal' | 'blocks'>[],
    isScan = false,
  ): Promise<Uint8Array[]> {
    const blocks = (
      await Promise.all(fragments.map(({ journal, blocks }) => this.blocksAt(journal, blocks)))
    ).flat()
    if (!isScan) await this.#pace.wait()
    return blocks
  }

  /** The bytes of the local replica, which may lag by some blocks. 0 if it has at most half of the journal's blocks. */
  async sizeHere({ journal, length }: Extent): Promise<number> {
    return length === 0 || (await this.#store.length(journal)) <= length / 2 ? 0 : this.#store.size(journal)
  }

  // The next seven ask the local `Inventories`, which explains them, and then other replicas. They throw SegmentUnreachable.

  traces(extent: Extent, actor: ActorKey): Promise<NameTraces> {
    return this.fromCopy(
      extent.journal,
      () => this.#tracesAt(this.#mesh.self, extent, actor),
      async (peer) => must(await this.#tracesAt(peer, extent, actor), 'the answer of another peer'),
    )
  }

  tracesOfMany(extent: Extent, names: readonly ActorKey[]): Promise<TraceRows> {
    return this.#fromInventory(TRACES, { ...extentOf(extent), actors: names }, () =>
      this.#inventories.find(extent, names),
    )
  }

  range(extent: Extent, range: NameRange): Promise<TraceRows> {
    const isKept = this.#mesh.registry?.journals
      .get(extent.journal)
      ?.replicas.some(({ peer }) => peer === this.#mesh.self)
    const own = async () => (extent.length > 0 || isKept ? this.#inventories.range(extent, range) : undefined)
    return this.#fromInventory(RANGE, { ...extentOf(extent), ...range }, own)
  }

  names(extent: Extent, range: NameRange): Promise<readonly NameContents[]> {
    return this.#fromInventory(NAMES, { ...extentOf(extent), ...range }, () =>
      this.#inventories.names(extent, range),
    )
  }

  summary(extent: Extent): Promise<SegmentSummary> {
    const lastSwitch = lastSwitchIn(registryOf(this.#mesh))
    const asked = { ...extentOf(extent), ...(lastSwitch > 0 && { lastSwitch }) }
    return this.#fromInventory(SUMMARY, asked, () => this.#inventories.summary(extent))
  }

  due(extent: Extent, after: DueActor, limit: number): Promise<readonly DueActor[]> {
    return this.#fromInventory(DUE, { ...extentOf(extent), after, limit }, () =>
      this.#inventories.due(extent, after, limit),
    )
  }

  places(extent: Extent, page: NamePage): Promise<readonly NameBlocks[]> {
    const { journal, length } = extent
    return this.fromCopy(
      journal,
      () => this.#inventories.places(extent, page),
      async (peer) => {
        const found = await this.ask(peer, PLACES, { ...extentOf(extent), ...page })
        if (found.some(([, blocks]) => blocks.some((blockNumber) => blockNumber >= length)))
          throw new Error(`named a block beyond ${length}`) // [read-only-committed]
        return found
      },
    )
  }

  #fromInventory<Body extends Extent, Answer>(
    request: RequestType<Body, Answer>,
    body: Body,
    own: () => Promise<Answer | undefined>,
  ): Promise<Answer> {
    return this.fromCopy(body.journal, own, (peer) => this.ask(peer, request, body))
  }

  async #tracesAt(peer: PeerId, extent: Extent, actor: ActorKey): Promise<NameTraces | undefined> {
    const isOwn = peer === this.#mesh.self
    const ask = async (
      actors: readonly ActorKey[],
    ): Promise<ReadonlyMap<ActorKey, NameTraces | undefined>> => {
      const found = await (isOwn
        ? this.#inventories.find(extent, actors)
        : this.ask(peer, TRACES, { ...extentOf(extent), actors }))
      if (found === undefined) return new Map(actors.map((each) => [each, undefined]))
      const ordinals = setOf(found.ordinals)
      return new Map(found.rows.map(([name, traces]) => [name, { ordinals, traces }]))
    }
    // An inventory in memory is asked name by name. In a batch, a name near the journal's end would wait for one that is missing.
    if (isOwn && !this.#inventories.isOnDisk(extent.journal)) return (await ask([actor])).get(actor)
    const make = () => new CombinedFetch(ask, ASK_ACTORS, isOwn ? atOnce : this.#moment)
    return (await fetchOf(this.#traces, `${peer} ${extent.journal} ${extent.length}`, make).get([actor]))[0]
  }

  /** The first few of the blocks from `from` up to `to`, in order. They bypass the cache, which a scan would only flush. */
  async scan(journal: LogKey, from: number, to: number): Promise<readonly Uint8Array[]> {
    const own = async (): Promise<readonly Uint8Array[] | undefined> => {
      const blocks = await this.#store.read(journal, from, Math.min(to, from + SCAN_BLOCKS), SCAN_BYTES)
      return blocks.length > 0 ? blocks : undefined
    }
    const blockNumbers = Array.from({ length: Math.min(to - from, MOST_SCATTERED) }, (_, n) => from + n)
    return this.fromCopy(journal, own, async (peer) => {
      const found = await this.#store.verify(journal, await this.ask(peer, BLOCKS, { journal, blockNumbers }))
      if (found.some(({ blockNumber }, n) => blockNumber !== blockNumbers[n]))
        throw new Error('sent other blocks')
      return found.map(({ block }) => block)
    })
  }

  /**
   * Reads from the local replica. If that lacks something (undefined) or is damaged, asks the replicas. Throws
   * SegmentUnreachable.
   */
  async fromCopy<T>(
    journal: LogKey,
    own: () => Promise<T | undefined>,
    ask: (peer: PeerId) => Promise<T>,
  ): Promise<T> {
    const refusals: string[] = []
    const found = await own().catch((error: unknown) => {
      if (!isLocalFault(error)) throw error
      refusals.push(`this peer: ${error.message}`)
    })
    return found ?? this.#fromHolder(journal, ask, refusals)
  }

  /**
   * Asks the replicas of a journal one after the other, and resolves with the first answer. If one is silent for long, the
   * next one is asked as well. Throws SegmentUnreachable.
   */
  #fromHolder<T>(journal: LogKey, ask: (peer: PeerId) => Promise<T>, refusals: string[]): Promise<T> {
    const holders = this.#holders(journal).values()
    let asked = refusals.length
    let askedAt = 0
    let timer = { cancel: () => {} }
    return new Promise<T>((resolve, reject) => {
      const askNext = (): void => {
        timer.cancel()
        const { value: peer } = holders.next()
        if (peer === undefined) {
          const said = asked === 0 ? 'none of its replicas is connected' : refusals.join('; ')
          if (refusals.length === asked)
            reject(new SegmentUnreachable(`reading journal ${journal.slice(0, 8)} failed: ${said}`))
          return
        }
        asked++
        askedAt = this.#clock.now()
        timer = this.#clock.setTimer(SILENT_MS, () => unlessBusy(peer))
        ask(peer).then(resolve, (error: unknown) => {
          refusals.push(`${knownNames(this.#mesh)(peer)}: ${isError(error) ? error.message : String(error)}`)
          askNext()
        })
      }
      // Do not hedge while the replica answers other requests, or its answer may be on the link [time-outs-add-lag]: a second
      // replica would only send the same blocks again.
      const unlessBusy = (peer: PeerId): void => {
        const heardAt = Math.max(askedAt, this.#heardAt.get(peer) ?? askedAt)
        const silentMs = Math.max(0, this.#clock.now() - heardAt - this.#mesh.lagMs(peer))
        if (silentMs < SILENT_MS - 1)
          timer = this.#clock.setTimer(SILENT_MS - silentMs, () => unlessBusy(peer))
        else askNext()
      }
      askNext()
    }).finally(() => timer.cancel())
  }

  /** Some blocks of a journal, in the order asked. */
  async blocksAt(journal: LogKey, blockNumbers: readonly number[]): Promise<readonly Uint8Array[]> {
    if (blockNumbers.every((blockNumber) => this.#cache.has(journal, blockNumber)))
      return blockNumbers.map((blockNumber) => must(this.#cache.get(journal, blockNumber), 'a cached block'))
    const length = blockNumbers.reduce((most, blockNumber) => Math.max(most, blockNumber + 1), 0)
    return this.fromCopy(
      journal,
      async () =>
        (await this.#store.length(journal)) >= length
          ? this.#fetch(this.#mesh.self, journal, blockNumbers)
          : undefined,
      (peer) => this.#fetch(peer, journal, blockNumbers),
    )
  }

  /**
   * The other replicas, in the order in which to ask them: live ones first, and among those the ones with a direct link. One
   * replica is usually the lost writer. It comes later, because its connection may still be open if it is frozen or cut off, and
   * a request to it would wait.
   */
  #holders(journal: LogKey): readonly PeerId[] {
    const { self, registry } = this.#mesh
    const { replicas = [], boot } = registry?.journals.get(journal) ?? {}
    const lostWriter = boot && registry?.boots.get(boot)?.status !== 'live' ? peerOfBoot(boot) : undefined
    const peers = [...new Set(replicas.map(({ peer }) => peer))].filter((peer) => peer !== self)
    const live = this.#mesh.members().filter(({ liveness }) => liveness === 'alive')
    const reach = new Reach(live)
    const connected = new Set(live.flatMap((member) => (member.connected ? member.peer : [])))
    const mayBeGone = (peer: PeerId) => peer === lostWriter || registry?.peers.get(peer)?.leaving // [ask-who-stays]
    const distance = (peer: PeerId): number => {
      if (connected.has(peer) && !reach.areApart(self, peer)) return mayBeGone(peer) ? 1 : 0
      return live.some((member) => member.peer === peer) ? 2 : 3
    }
    return peers.sort((a, b) => distance(a) - distance(b))
  }

  /** Fetches a long chain in portions, so that no step takes long, and other actors get their blocks in between. */
  async #fetch(peer: PeerId, journal: LogKey, wanted: readonly number[]): Promise<readonly Uint8Array[]> {
    const blocks: Uint8Array[] = []
    while (blocks.length < wanted.length)
      blocks.push(
        ...(await this.#fetchSome(peer, journal, wanted.slice(blocks.length, blocks.length + MOST_DENSE))),
      )
    return blocks
  }

  async #fetchSome(peer: PeerId, journal: LogKey, wanted: readonly number[]): Promise<readonly Uint8Array[]> {
    const cached = wanted.map((blockNumber) => this.#cache.get(journal, blockNumber))
    const missing = wanted.filter((_, n) => cached[n] === undefined)
    const fetched = missing.length === 0 ? [] : await this.#blocksOf(peer, journal).get(missing)
    let next = 0
    return cached.map((block) => block ?? must(fetched[next++], 'a fetched block'))
  }

  #blocksOf(peer: PeerId, journal: LogKey): CombinedFetch<number, Uint8Array> {
    const isOwn = peer === this.#mesh.self
    const ask = (blockNumbers: readonly number[]): Promise<ReadonlyMap<number, Uint8Array>> =>
      isOwn ? this.#readBlocks(journal, blockNumbers) : this.#askBlocks(peer, journal, blockNumbers)
    const make = () => new CombinedFetch(ask, MOST_DENSE, isOwn ? atOnce : this.#moment)
    return fetchOf(this.#fetches, `${peer} ${journal}`, make)
  }

  /** Reads from this peer's own store [reads-overlap], in portions, because the syncs of calls need the same threads. */
  async #readBlocks(
    journal: LogKey,
    blockNumbers: readonly number[],
  ): Promise<ReadonlyMap<number, Uint8Array>> {
    const brought = new Map<number, Uint8Array>()
    const read = async ([from, to]: BlockRun): Promise<void> => {
      for (const [n, block] of (await this.#store.read(journal, from, to)).entries())
        brought.set(from + n, this.#cache.offer(journal, from + n, block))
    }
    const runs = runsOf(blockNumbers)
    while (runs.length > 0) await Promise.all(runs.splice(0, MOST_SCATTERED).map(read))
    if (brought.size > 0) return brought
    throw new SegmentUnreachable(`block ${blockNumbers[0]} of ${journal} is gone from this store`)
  }

  async #askBlocks(
    peer: PeerId,
    journal: LogKey,
    blockNumbers: readonly number[],
  ): Promise<ReadonlyMap<number, Uint8Array>> {
    const lacks = (blockNumber: number): boolean => !this.#cache.has(journal, blockNumber)
    const proofs = await this.ask(peer, BLOCKS, { journal, blockNumbers: nextBlocks(blockNumbers, lacks) })
    const brought = new Map<number, Uint8Array>()
    for (const { blockNumber, block } of await this.#store.verify(journal, proofs))
      brought.set(blockNumber, this.#cache.set(journal, blockNumber, block))
    return brought
  }

  /** Asks one peer about a journal. Rejects with the reason why there is no answer. */
  async ask<Body, Answer>(peer: PeerId, request: RequestType<Body, Answer>, body: Body): Promise<Answer> {
    const answer = this.#mesh.ask(peer, request, body, ANSWER_TIMEOUT_MS)
    this.#asked.push(peer)
    const isHeard = await answer.then(
      () => true,
      (error) => !(error instanceof SilentPeer),
    )
    this.#asked.splice(this.#asked.indexOf(peer), 1)
    if (isHeard) this.#heardAt.set(peer, this.#clock.now())
    return answer
  }
}
