// The peer of a data directory, in the process that holds it.

import { isAttached } from '../../mesh/ids.ts'
import type { PeerDescription } from '../../mesh/membership/types.ts'
import { keepsAnything } from '../../mesh/registry/copies.ts'
import type { DeactivateReason } from '../api/actor.ts'
import type { MeshNode } from '../api/node.ts'
import type { HolderNetwork } from '../net/attached/holder-network.ts'
import type { PeerPrivateKey } from '../net/transport/identity.ts'
import type { LibP2pNetwork } from '../net/transport/index.ts'
import type { Authorizer } from '../net/trust/authorizer.ts'
import { handOver } from '../ops/control/hand-over.ts'
import { LastingGaps } from '../ops/observe/lasting-gaps.ts'
import { resolved } from '../ops/observe/lasting-warnings.ts'
import { inSentences } from '../ops/observe/link-sentences.ts'
import { missingLinksOf } from '../ops/observe/node-status.ts'
import { addOperations, OF_REAL_PEER } from '../ops/operations.ts'
import type { DataDirectory } from './directory/data-directory.ts'
import type { Duties } from './duties.ts'
import { RealNode, type RealNodeParts } from './real-node.ts'

export interface NodeParts extends RealNodeParts {
  readonly directory: DataDirectory
  readonly network: LibP2pNetwork
  readonly router: HolderNetwork
  readonly duties: Duties
  /** The first description that other peers get of this one. */
  readonly description: PeerDescription
  readonly authorizer: Authorizer
  readonly identity: PeerPrivateKey
  /** Finishes what is being written, and closes the store. Resolves also if the disk has failed or hangs. */
  readonly closeDisk: () => Promise<void>
}

/** Of the members that have left, it dials this many that kept replicas, and as many others. */
const DEPARTED = 3

export class Node extends RealNode implements Omit<MeshNode, 'dashboard'> {
  readonly #parts: NodeParts
  readonly #gaps = new LastingGaps(({ to }) =>
    this.#parts.driver.warning('NO_LINK', resolved(`the link to ${to.name} is no longer missing`)),
  )
  #addresses: string

  constructor(parts: NodeParts) {
    super(parts)
    this.#parts = parts
    addOperations(this, OF_REAL_PEER, { ...parts, isEnding: () => this.isEnding })
    this.#addresses = parts.description.addresses.join()
  }

  get dataDir(): string {
    return this.#parts.directory.path
  }
  /** Attached processes open their pipes here. */
  get router(): HolderNetwork {
    return this.#parts.router
  }
  /** Nobody has said that this machine is a server [replicas-are-declared]. */
  get isVisitor(): boolean {
    return this.#parts.duties.isVisitor
  }

  protected override look(): void {
    const { driver } = this.#parts
    super.look()
    this.#lookForAddresses()
    this.#lookForDeparted()
    this.#stopIfRemoved()
    const own = missingLinksOf(this.#parts).filter(({ from, lost }) => from.peerId === driver.self && !lost)
    for (const text of inSentences(this.#gaps.toReport(own, performance.now())))
      driver.warning('NO_LINK', text)
  }

  /** Its replicas move first, without a time limit. Only then does the hand-over of its actors begin. */
  #stopIfRemoved(): void {
    const { registry, self, admitted } = this.#parts.driver
    const own = admitted ? registry?.peers.get(self) : undefined
    if (own?.removed && !this.isEnding && !keepsAnything(registry!, own.store)) void handOver(this)
  }

  /** A server that has left and returns cannot dial the peers behind routers, so they have to find it. */
  #lookForDeparted(): void {
    const { driver, network } = this.#parts
    if (driver.registry === undefined) return
    const { peers, access } = driver.registry
    const departed = access.members.flatMap(({ peer, left }) => (left ? { peer, ...left } : []))
    const last = [...Map.groupBy(departed, ({ kept }) => kept).values()].flatMap((alike) =>
      alike.slice(-DEPARTED),
    )
    // A peer that has stopped but is still a replica remains in `peers`.
    for (const { peer, addresses } of [...peers.values(), ...last])
      if (!isAttached(peer)) network.lookFor(peer, addresses)
  }

  /** A machine's interfaces can change, and its addresses with them: a laptop, a new lease, a container's second network. */
  #lookForAddresses(): void {
    const { driver, network } = this.#parts
    const addresses = network.addresses()
    if (addresses.join() === this.#addresses) return
    this.#addresses = addresses.join()
    driver.describe({ addresses })
  }

  protected override async end(reason: DeactivateReason): Promise<void> {
    const { network, closeDisk } = this.#parts
    await super.end(reason)
    await network.stop()
    await closeDisk()
  }
}
