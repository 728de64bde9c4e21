// The simulated mesh with a kernel on each peer, and no module: for the kernel's own tests. runtime-mesh.ts adds the modules.
// Unlike in `createTestMesh`, each peer has a name, classes and limits of its own, and a fault returns at once, so that a test
// can act in the middle of it.

import { onTestFinished } from 'vitest'
import {
  type ActorKey,
  type BootId,
  type PeerId,
  peerId,
  peerOfBoot,
  typeOfActor,
} from '../../../mesh/ids.ts'
import { defaultMembershipSettings } from '../../../mesh/membership/settings.ts'
import type { LogMessage } from '../../../mesh/messages.ts'
import type { CommandResult, JournalEntry, RegistryState } from '../../../mesh/registry/types.ts'
import type { MeshSettings } from '../../../mesh/settings.ts'
import type { MeshDriver } from '../../../node/driver/driver.ts'
import { Kernel, type KernelInit } from '../../../node/kernel/kernel.ts'
import { sleep } from '../../../node/ports/timing.ts'
import { SimMesh, type SimPeer } from '../mesh.ts'
import { ExactClock } from './clocks.ts'

const SETTINGS: Partial<MeshSettings> = {
  // Actors stay where they are until the test moves them.
  rebalanceMoves: 0,
  // Idle time costs a third of what it does with the defaults. In return, a silent peer is noticed seconds later.
  tickMs: 100,
  membership: { ...defaultMembershipSettings, probeIntervalMs: 1000 },
}

/** A false alarm ends after this time even without a recovery, which may need the abandoned peer as a replica. */
const FALSE_ALARM_MS = 1000

export interface KernelPeer<Made extends Kernel = Kernel> {
  readonly peer: MeshDriver
  readonly clock: SimPeer['clock']
  readonly runtime: Made
}

export type KernelPeerOptions = Pick<KernelInit, 'limits' | 'events' | 'logger' | 'heapUsed'>

class BareKernel extends Kernel {
  constructor(init: KernelInit) {
    super(init)
    this.start()
  }
}

/** Makes a mesh without peers that ends with its test. The test fails if a peer has failed. */
export function kernelMesh(seed = 1): KernelMesh {
  const mesh = new KernelMesh(BareKernel, seed)
  onTestFinished(() => mesh.close())
  return mesh
}

export class KernelMesh<Made extends Kernel = Kernel, Options = KernelPeerOptions> extends SimMesh {
  /** The peers that run. */
  readonly nodes = new Map<PeerId, KernelPeer<Made>>()
  /** The longest time that a message takes, in milliseconds. */
  latencyMs = 4
  /** The labels of the peers that start from now on. */
  labels: Readonly<Record<string, string>> = {}
  /** The names of the peers that are no replicas. Add a name before its peer starts. */
  readonly withoutCopies = new Set<string>()
  /** The names of the peers that have their classes only for the indexes. Add a name before its peer starts. */
  readonly withoutActors = new Set<string>()
  readonly #given = new Map<PeerId, Pick<KernelInit, 'types'>>()
  readonly #Kernel: new (
    init: KernelInit,
  ) => Made

  constructor(
    kernelClass: new (init: Omit<KernelInit, 'harness'>) => Made,
    seed: number,
    settings?: Partial<MeshSettings>,
  ) {
    super({
      seed,
      clock: new ExactClock(),
      // Only the messages take random times. So a seed's actors keep their owners if the protocol sends a message more.
      steady: true,
      settings: { ...SETTINGS, ...settings },
      onStart: (peer) => this.#started(peer),
      describe: (id) => ({
        types: this.withoutActors.has(id) ? [] : this.node(id).runtime.parts.types.names,
        labels: this.labels,
        canKeep: !this.withoutCopies.has(id),
      }),
      capabilities: (id) => this.node(id).runtime.capabilities,
    })
    this.#Kernel = kernelClass
    this.network.maxDelayMs = 0
    this.network.chaos = () => ({ heldMs: this.latencyMs * (0.1 + 0.9 * this.random()) })
  }

  /** The table of the newest head. During a take-over, the copy of a peer that follows the newest log. */
  get registry(): RegistryState {
    return this.#leading.registry!
  }
  get #leading(): MeshDriver {
    const rank = ({ pointer, isHead }: MeshDriver) => 2 * (pointer?.term ?? 0) + Number(isHead)
    const peers = [...this.nodes.values()].map(({ peer }) => peer).filter(({ registry }) => registry)
    return peers.reduce((best, peer) => (rank(peer) > rank(best) ? peer : best))
  }
  node(name: string): KernelPeer<Made> {
    const node = this.nodes.get(peerId(name))
    if (node === undefined) throw new Error(`no peer ${name} runs`)
    return node
  }
  /** The peer that is the actor's owner, or '' if it has none. */
  hostOf(actor: string): string {
    const owner = this.registry.shards.of(actor as ActorKey)?.owner
    return owner ? peerOfBoot(owner) : ''
  }
  /** The journals that the peer writes. */
  journalsOf(name: string): JournalEntry[] {
    const { peer } = this.node(name)
    const journals = [...peer.registry!.journals.values()]
    return journals.filter(({ boot, status }) => boot === peer.boot && status.kind === 'open')
  }
  /** The number of blocks in those journals. */
  async blocksOf(name: string): Promise<number> {
    const { store } = this.peers.get(peerId(name))!
    const lengths = await this.await(Promise.all(this.journalsOf(name).map(({ key }) => store.length(key))))
    return lengths.reduce((sum, length) => sum + length, 0)
  }

  /** Starts a peer, on its disk if it has one, and waits until it is admitted. The first one founds the mesh. */
  async add(name: string, types: KernelInit['types'], options?: Options): Promise<KernelPeer<Made>> {
    this.#given.set(peerId(name), { types, ...options })
    await this.restart(name)
    return this.node(name)
  }

  /** All peers have these classes from their next start on. */
  release(types: KernelInit['types']): void {
    for (const [id, given] of this.#given) this.#given.set(id, { ...given, types })
  }

  /** Starts peers as they were before their crash. Together, because a majority may be needed to admit any of them. */
  async restart(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.start(peerId(name), this.disks.size === 0)
    const peers = names.map((name) => this.node(name).peer)
    await this.untilTrue(() => peers.every((peer) => peer.admitted && peer.registrySafe))
  }

  /** Asks for a move of the actor, by default to any other peer with its class. Resolves when that is committed. */
  move(key: string, to?: string): Promise<CommandResult> {
    const { key: actor, epoch } = this.registry.shards.of(key as ActorKey)!
    const able = this.#others(this.hostOf(key)).filter(({ self }) =>
      this.node(self).runtime.parts.types.names.includes(typeOfActor(actor)),
    )
    const { self } = to === undefined ? able[Math.floor(this.random() * able.length)]! : this.node(to).peer
    const committed = this.#leading.command({ kind: 'move', shard: actor, epoch, to: self })
    committed.catch(() => {}) // a test that waits for the move's effect instead may end first
    return committed
  }

  /** Ends the process. Its disk stays. */
  crash(name: string): void {
    const { peer, runtime } = this.node(name)
    this.nodes.delete(peer.self)
    this.kill(peer.self)
    runtime.close()
  }

  /** Cuts a peer off until `network.heal()`. The others recover its actors after some seconds. */
  isolate(name: string): void {
    for (const { self } of this.#others(name)) {
      this.network.cut(self, peerId(name))
      this.network.cut(peerId(name), self)
    }
    this.network.maintain()
  }

  /** The same, but the others believe at once that its process has ended. */
  abandon(name: string): void {
    const { self, boot } = this.node(name).peer
    for (const other of this.#others(name)) other.disconnected(self, boot, true)
    this.isolate(name)
  }

  /** A false alarm: the peer is abandoned, and is back as soon as the others have recovered its actors. */
  fence(name: string): void {
    this.abandon(name)
    this.#mendAfterRecovery(this.node(name).peer.boot, this.clock.now + FALSE_ALARM_MS)
  }

  /** Asks the peer to continue in new journals, as the head does. Resolves when it has begun one. */
  async roll(name: string): Promise<void> {
    const { peer, clock } = this.node(name)
    let isRolled = false
    peer.onRolled(() => {
      isRolled = true
    })
    while (!isRolled && this.journalsOf(name).length > 0) {
      for (const { key } of this.journalsOf(name))
        peer.message(peer.self, peer.boot, { kind: 'roll', journal: key })
      await sleep(clock, 5)
    }
  }

  /**
   * Loses these messages about journals from now on, and no others. Without `append` no change is
   * acknowledged, and without `confirm` no read.
   *
   * @param only the key of one journal, or the name of the peer that writes them
   */
  lose(kinds: readonly LogMessage['kind'][], only?: string): void {
    this.network.fate = (from, _to, message) => {
      if (!('log' in message) || !kinds.some((kind) => kind === message.kind)) return 0
      const isMeant = only === undefined || only === from || only === message.log
      return isMeant && this.registry.journals.has(message.log) ? 'lost' : 0
    }
  }

  /** Like `until`, with the condition's own text in the error. */
  untilTrue(condition: () => boolean, ms?: number): Promise<void> {
    return this.until(String(condition), condition, ms)
  }

  close(): void {
    for (const name of [...this.nodes.keys()]) this.crash(name)
    if (this.failures.length > 0) throw new Error(this.failures.join('\n'))
  }

  #started({ id, driver, store, clock }: SimPeer): void {
    const runtime = new this.#Kernel({ mesh: driver, store, clock, ...this.#given.get(id)! })
    this.nodes.set(id, { peer: driver, clock, runtime })
  }

  #others(name: string): MeshDriver[] {
    return [...this.nodes.values()].map(({ peer }) => peer).filter(({ self }) => self !== name)
  }

  #mendAfterRecovery(boot: BootId, latest: number): void {
    if (this.registry.boots.get(boot)?.status === 'live' && this.clock.now < latest)
      return void this.clock.set(5, () => this.#mendAfterRecovery(boot, latest))
    for (const { self } of this.#others(peerOfBoot(boot))) this.network.mend(self, peerOfBoot(boot))
    this.network.maintain()
  }
}
