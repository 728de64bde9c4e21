// Megabytes over links with rates and queues. Each seed draws a network, and then makes a few kinds of transfer in a healthy mesh.
// None of them may be taken for a failure: no peer is fenced or taken for dead, the head keeps its term, and no byte is sent
// twice. Each has to end in about the time that its bytes need. At last, a host really fails in the middle of a transfer.

import { createCipheriv, hash } from 'node:crypto'
import { actorKey, machineOf, type PeerId, peerOfBoot } from '../../mesh/ids.ts'
import { majority } from '../../mesh/quorum.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import { Actor } from '../../node/api/actor.ts'
import { lengthOf, wholeBlocksOf } from '../../node/modules/past/index.ts'
import { NotInTime, nameOf } from '../../testnet/in-process/mesh.ts'
import { Bottleneck } from '../../testnet/in-process/slow-stream.ts'
import { seededRandom } from '../../testnet/random.ts'
import { type App, AppRun, pick } from '../app-run.ts'
import { hasProcesses } from '../processes.ts'
import { judge, type SeedResult, type Shown } from '../swarm/judge.ts'
import { Copies } from './copies.ts'

/** Bytes that no compression shrinks. */
const noise = (n: number, length: number): Uint8Array =>
  new Uint8Array(
    createCipheriv('aes-128-ctr', Buffer.alloc(16, n), Buffer.alloc(16)).update(Buffer.alloc(length)),
  )

class Files extends Actor {
  override state = { file: new Uint8Array() as Uint8Array, count: 0 }
  take(file: Uint8Array): number {
    this.state.count++
    return file.length
  }
  make(n: number, length: number): Uint8Array {
    return noise(n, length)
  }
  fill(n: number, length: number): void {
    this.state.file = noise(n, length)
  }
  digest(): string {
    return hash('sha1', this.state.file)
  }
  count(): number {
    return ++this.state.count
  }
}

export const TRANSFERS = [
  'argument',
  'result',
  'change',
  'roll',
  'return',
  'new disk',
  'new owner',
  'move',
  'backup',
] as const
type Transfer = (typeof TRANSFERS)[number]

/** For how long the head may wait before it recovers a failed host. The same as without a transfer, with a margin. */
const NOTICED_MS = { kill: 1000, cut: 4500, freeze: 14_000, reset: undefined } as const
type Failure = keyof typeof NOTICED_MS

export interface SlowProfile {
  readonly peers: number
  readonly hasProcesses: boolean
  readonly bytesPerSecond: number
  /** All links of a peer share that rate. Otherwise each link has it. */
  readonly isUplink: boolean
  readonly isFair: boolean
  readonly delayMs: number
  readonly bytes: number
  readonly transfers: readonly Transfer[]
  readonly failure: Failure | undefined
}

function profileOf(seed: number, random: () => number): SlowProfile {
  const bytesPerSecond = pick(random, [125_000, 250_000, 1e6, 4e6])
  return {
    peers: pick(random, [3, 4, 4, 5]),
    hasProcesses: hasProcesses(seed),
    bytesPerSecond,
    isUplink: random() < 0.6,
    isFair: random() < 0.3,
    delayMs: pick(random, [2, 20, 60]),
    bytes: Math.min(12e6, Math.round(bytesPerSecond * pick(random, [1, 4, 12, 40]))),
    transfers: Array.from({ length: 3 }, () => pick(random, TRANSFERS)),
    failure: pick(random, Object.keys(NOTICED_MS) as Failure[]),
  }
}

/** Beside the time of the bytes: round trips, syncs, and a window that has to grow. */
const SLACK_MS = 3000
/** A small call crosses up to four links, each with a full window ahead of it. */
const SMALL_CALL_MS = 1500
/** Pings and heartbeats share the uplink. */
const CHATTER_BYTES_PER_SECOND = 15_000
const LONG_MS = 600_000
const SHARD = actorKey('Files', 'large')

export function runSlowLinks(
  seed: number,
  shown: Shown = {},
  bias: Partial<SlowProfile> = {},
): Promise<SeedResult> {
  const random = seededRandom(~seed)
  random() // the first numbers of neighbouring seeds are similar
  const run = new SlowLinksRun(seed, shown.trace, random, { ...profileOf(seed, random), ...bias })
  return judge(seed, run, () => run.play(), shown)
}

class SlowLinksRun extends AppRun {
  readonly #profile: SlowProfile
  readonly #wrong: string[] = []
  #copies!: Copies
  #files = 0
  #failed: PeerId | undefined
  /** The digest of the last file that was stored. */
  #stored = hash('sha1', '')

  constructor(seed: number, trace: Shown['trace'], random: () => number, profile: SlowProfile) {
    super({
      seed,
      random,
      trace,
      peers: Array.from({ length: profile.peers }, (_, n) => nameOf(n)),
      hasProcesses: profile.hasProcesses,
      limits: { idleMs: 0 },
      // One shard puts both actors on one host. Nothing but the steps below moves it, or changes its replicas.
      settings: { shards: 1, rebalanceMoves: 0, maxCopies: 3, replicaLostAfterMs: LONG_MS },
      wire: false,
    })
    this.#profile = profile
  }

  protected appFor(): App {
    return { types: [Files] }
  }

  wrong(): readonly string[] {
    return [...this.#wrong, ...(this.#copies?.repeated.slice(0, 5) ?? []), ...this.mesh.failures]
  }

  async play(): Promise<void> {
    const { mesh } = this
    const { bytesPerSecond, isUplink, isFair, delayMs, transfers, failure } = this.#profile
    this.say(JSON.stringify(this.#profile))
    this.#copies = new Copies(mesh)
    mesh.network.maxDelayMs = delayMs
    for (const from of this.peers) {
      const uplink = new Bottleneck(bytesPerSecond, isFair)
      for (const to of this.peers)
        if (to !== from)
          mesh.network.slow(from, to, isUplink ? uplink : new Bottleneck(bytesPerSecond, isFair))
    }
    await this.begin()
    await mesh.clock.run(8000)
    for (const name of ['large', 'small']) await mesh.await(this.call('Files', name, 'count'))
    for (const transfer of transfers) {
      await this.#settle()
      this.count(transfer)
      await this.#make(transfer)
    }
    await this.#settle()
    if (failure !== undefined) await this.#fail(failure)
    if ((await mesh.await(this.#call('digest'), LONG_MS)) !== this.#stored)
      this.#wrong.push('the file has changed')
  }

  #make(transfer: Transfer): Promise<void> {
    const { bytes } = this.#profile
    switch (transfer) {
      case 'argument':
        return this.#harmless(1, () =>
          this.#besideSmallCalls(this.#call('take', noise(++this.#files, bytes))),
        )
      case 'result':
        return this.#harmless(1, () => this.#besideSmallCalls(this.#call('make', ++this.#files, bytes)))
      case 'change':
        return this.#harmless(1, () => this.#fill())
      case 'roll':
        // The next journal begins with a snapshot, and the old one's spare replica catches up meanwhile.
        return this.#harmless(3, () => {
          const { driver } = this.mesh.peers.get(this.#host)!
          const { key } = this.#journal
          this.mesh.clock.set(this.#wireMs / 4, () => driver.roll(key))
          return this.#fill()
        })
      case 'return':
      case 'new disk':
        return this.#replaceReplica(transfer === 'new disk')
      case 'new owner':
        return this.#readAtNewOwner()
      case 'move':
        // The change may begin again at the next owner, which also reads the old state and writes it into its own journal.
        return this.#harmless(5, () =>
          Promise.all([this.#fill(), this.pause(this.#wireMs / 4).then(() => this.#move())]),
        )
      case 'backup':
        return this.#backUp()
    }
  }

  /** Stores a file while a replica is away. That peer then catches up, with its old disk or with an empty one. */
  async #replaceReplica(isWiped: boolean): Promise<void> {
    const { mesh } = this
    const others = this.#journal.replicas
      .map(({ peer }) => peer)
      .filter((peer) => peer !== machineOf(this.#host))
    const away = pick(this.random, others)
    this.kill(away)
    if (isWiped) mesh.wipe(away)
    await mesh.clock.run(8000)
    await mesh.await(this.#fill(), LONG_MS)
    await this.#settle()
    const { driver } = await mesh.start(away)
    await mesh.until(`${away} is back`, () => driver.admitted)
    // The registry may get a new term for its returning replica, so the terms are not compared.
    await this.#harmless(Number.POSITIVE_INFINITY, async () => {}, false)
  }

  async #readAtNewOwner(): Promise<void> {
    await this.#harmless(1, () => this.#fill())
    // The new owner also writes the state into its own journal, which a read may have to wait for.
    await this.#harmless(2, async () => {
      await this.#move()
      if ((await this.#call('digest')) !== this.#stored) this.#wrong.push(`${this.#host} has another file`)
    })
  }

  async #move(): Promise<void> {
    const to = this.#outsider
    const { key: shard, epoch } = this.#registry.shards.of(SHARD)!
    await this.mesh.peers.get(to)!.driver.command({ kind: 'move', shard, epoch, to })
    while (machineOf(this.#host) !== to) await this.pause(50)
  }

  /** Reads all blocks of the present moment, which may have older files, too. */
  async #backUp(): Promise<void> {
    await this.#harmless(1, () => this.#fill())
    const { backups, parts } = this.runtimes.get(this.#outsider)!.past
    await this.#harmless(this.#files, () =>
      backups.withMoment(async ({ registry }, lease) => {
        for (const journal of registry.journals.values())
          for await (const _ of wholeBlocksOf(parts, journal.key, 0, lengthOf(journal))) void lease.renew()
      }),
    )
  }

  /** `work` may take the time of so many `copies` of the bytes. Afterwards, all replicas catch up. */
  async #harmless(copies: number, work: () => Promise<unknown>, keepsTerm = true): Promise<void> {
    const { mesh } = this
    const peers = [...mesh.peers.values()].map(({ id, driver, events }) => ({
      id,
      term: driver.pointer?.term,
      seen: events.length,
    }))
    const limitMs = 1.25 * copies * this.#commitMs + SLACK_MS
    const began = mesh.clock.now
    await mesh.await(work(), LONG_MS)
    const tookMs = mesh.clock.now - began
    this.say(`took ${Math.round(tookMs)} ms, for bytes of ${Math.round(this.#wireMs)} ms`)
    await this.#settle()
    for (const { id, term, seen } of peers) {
      const { driver, events } = mesh.peers.get(id)!
      if (keepsTerm && driver.pointer?.term !== term) this.#wrong.push(`${id} has a new term`)
      for (const event of events.slice(seen))
        if (
          event.kind === 'fenced' ||
          (event.kind === 'peer' && event.after !== 'alive' && event.before === 'suspect')
        )
          this.#wrong.push(`${id} has taken a transfer for a failure: ${JSON.stringify(event)}`)
    }
    if (tookMs > limitMs)
      throw new NotInTime(`a transfer took ${Math.round(tookMs)} ms, and not ${Math.round(limitMs)}`, '')
  }

  /** [small-overtakes-large] */
  async #besideSmallCalls(large: Promise<unknown>): Promise<void> {
    let isOver = false
    const ended = large.finally(() => {
      isOver = true
    })
    ended.catch(() => {}) // It is awaited below.
    while (!isOver) {
      const began = this.mesh.clock.now
      await this.runtimes.get(this.#caller)!.call('Files', 'small', 'count', [])
      const waitedMs = Math.round(this.mesh.clock.now - began)
      if (waitedMs > SMALL_CALL_MS) throw new NotInTime(`a small call waited for ${waitedMs} ms`, '')
      await this.pause(200)
    }
    await ended
  }

  /** The host fails while it sends a change. `reset` only breaks its links. */
  async #fail(failure: Failure): Promise<void> {
    const { mesh } = this
    const machine = machineOf(this.#host)
    const others = this.peers.filter((peer) => peer !== machine)
    const { boot } = mesh.peers.get(machine)!.driver
    this.count(failure)
    const filled = this.#fill()
    await mesh.clock.run(this.#wireMs * (0.1 + 0.8 * this.random()))
    this.#copies.stop()
    this.#failed = machine
    const failedAt = mesh.clock.now
    if (failure === 'kill') this.kill(machine)
    else if (failure === 'freeze')
      for (const id of [machine, ...mesh.pipes.processesOf(machine)]) mesh.freeze(id)
    for (const other of others)
      if (failure === 'reset') mesh.network.reset(machine, other)
      else if (failure === 'cut') {
        mesh.network.cut(machine, other, 'unnoticed')
        mesh.network.cut(other, machine, 'unnoticed')
      }
    const limitMs = NOTICED_MS[failure]
    const isRecovering = (id: PeerId): boolean =>
      mesh.peers.get(id)!.events.some((event) => event.kind === 'recovering' && event.boot === boot)
    if (limitMs !== undefined) {
      await mesh.until(
        `the ${failure} of ${machine} is noticed`,
        () => others.some(isRecovering),
        limitMs + this.#electionMs,
      )
      this.say(`noticed after ${Math.round(mesh.clock.now - failedAt)} ms`)
    }
    await mesh.await(filled, LONG_MS)
  }

  /** Waits until no bytes are under way any more, and checks that each replica of the host's journal has all blocks. */
  async #settle(): Promise<void> {
    const { mesh } = this
    const isBusy = (): boolean =>
      mesh.peers.values().some(({ driver }) => this.peers.some((peer) => driver.lagMs(peer) > 0))
    let busyAt = mesh.clock.now
    const isQuiet = (): boolean => {
      if (isBusy()) busyAt = mesh.clock.now
      return mesh.clock.now - busyAt > 6000
    }
    await mesh.until('all transfers are over', isQuiet, LONG_MS)
    this.#copies.forget()
    // A new owner opens its journal at its first write.
    await mesh.await(this.#call('count'), LONG_MS)
    await mesh.clock.run(2000)
    const { key, replicas } = this.#journal
    const present = replicas.filter(
      ({ peer, store }) => mesh.peers.get(peer)?.store.hardState.storeId === store,
    )
    const lengths = present.map(({ peer }) => mesh.disks.get(peer)!.writtenLogs.get(key)?.length ?? 0)
    if (new Set(lengths).size > 1)
      throw new NotInTime(`the replicas have ${lengths.join(', ')} blocks`, mesh.dump())
  }

  async #fill(): Promise<void> {
    const { bytes } = this.#profile
    const n = ++this.#files
    await this.runtimes.get(this.#caller)!.call('Files', 'large', 'fill', [n, bytes], { timeoutMs: LONG_MS })
    this.#stored = hash('sha1', noise(n, bytes))
  }

  /** With the default time limit [transfer-renews-lease]. */
  #call(method: string, ...args: unknown[]): Promise<unknown> {
    this.history.operations++
    return this.runtimes.get(this.#caller)!.call('Files', 'large', method, args)
  }

  get #wireMs(): number {
    return (1000 * this.#profile.bytes) / this.#profile.bytesPerSecond
  }
  /** How long the bytes need to reach a majority of the host's replicas, through one uplink [spare-waits-on-slow-uplink]. */
  get #commitMs(): number {
    const { bytes, bytesPerSecond } = this.#profile
    const { replicas } = this.#journal
    const local = replicas.filter(({ peer }) => peer === machineOf(this.#host)).length
    const preferred = majority(replicas.length) - local
    const spare = replicas.length - local - preferred
    const bytesPerMs = (bytesPerSecond - CHATTER_BYTES_PER_SECOND) / 1000
    // A spare replica gets its trial, and then waits for 30 s at most.
    const spareBytes = Math.min(bytes, 750_000) + Math.max(0, bytes - (30_000 * bytesPerMs) / preferred)
    return (preferred * bytes + spare * spareBytes) / bytesPerMs
  }
  /** The failed host may have been the head, too. */
  get #electionMs(): number {
    return 20 * this.#profile.delayMs
  }
  get #registry(): RegistryState {
    const drivers = [...this.mesh.peers.values()].flatMap(({ driver, frozen }) => (frozen ? [] : driver))
    return (drivers.find(({ isHead, hearsHead }) => isHead && hearsHead) ?? drivers[0]!).registry!
  }
  get #host(): PeerId {
    return peerOfBoot(this.#registry.shards.of(SHARD)!.owner!)
  }
  /** The last process to have started on another machine than the host's. */
  get #caller(): PeerId {
    const host = machineOf(this.#host)
    return [...this.mesh.peers.keys()].findLast(
      (id) => machineOf(id) !== host && machineOf(id) !== this.#failed && this.isServing(id),
    )!
  }
  /** A machine without a copy of the host's journal, if there is one. */
  get #outsider(): PeerId {
    const others = this.peers.filter((peer) => peer !== machineOf(this.#host))
    return others.find((peer) => !this.#journal.replicas.some((each) => each.peer === peer)) ?? others[0]!
  }
  get #journal() {
    const { owner } = this.#registry.shards.of(SHARD)!
    return [...this.#registry.journals.values()].findLast(({ boot }) => boot === owner)!
  }
}
