// A running peer, in the process that holds its data directory. Apps reach it through attach/process-node.ts.

import type { PeerDescription } from '../../mesh/membership/types.ts'
import { keepsAnything } from '../../mesh/registry/copies.ts'
import type { DeactivateReason } from '../api/actor.ts'
import type { MeshNode } from '../api/node.ts'
import type { PeerPrivateKey } from '../net/transport/identity.ts'
import type { LibP2pNetwork } from '../net/transport/index.ts'
import type { Authorizer } from '../net/trust/authorizer.ts'
import { handOver } from '../ops/control/hand-over.ts'
import { LastingGaps } from '../ops/observe/lasting-gaps.ts'
import { inSentences } from '../ops/observe/link-sentences.ts'
import type { MetricsCollector } from '../ops/observe/metrics.ts'
import { missingLinksOf } from '../ops/observe/node-status.ts'
import { Readiness } from '../ops/observe/readiness.ts'
import type { Warnings } from '../ops/observe/warnings.ts'
import { addOperations, OF_REAL_PEER } from '../ops/operations.ts'
import { realClock } from '../ports/real-world.ts'
import type { Runtime } from '../runtime.ts'
import { onLook } from '../scheduling/blocked-loop.ts'
import { BaseNode, type BaseParts } from './base-node.ts'
import type { DataDirectory } from './directory/data-directory.ts'

export interface NodeParts extends BaseParts {
  readonly directory: DataDirectory
  readonly network: LibP2pNetwork
  readonly metrics: MetricsCollector
  readonly warnings: Warnings
  /** The first description that other peers get of this one. */
  readonly description: PeerDescription
  readonly authorizer: Authorizer
  readonly identity: PeerPrivateKey
  readonly failure: () => Error | undefined
  /** Finishes what is being written, and closes the store. Resolves also if the disk has failed or hangs. */
  readonly closeDisk: () => Promise<void>
}

/** How often the node looks for missing links, and updates the load and addresses that others know of it. */
const LOOK_EVERY_MS = 1000

/** Of the members that have left, it dials this many that kept replicas, and as many others. */
const DEPARTED = 3

export class Node extends BaseNode implements Omit<MeshNode, 'dashboard'> {
  readonly readiness: Readiness
  readonly #parts: NodeParts
  readonly #looking: NodeJS.Timeout
  readonly #unwatchLoop = onLook(
    (_, block) => block && this.#parts.warnings.blocked(block, performance.now()),
  )
  readonly #gaps = new LastingGaps(({ to }) =>
    this.#parts.driver.warning('NO_LINK', `over: this peer does not miss its link to ${to.name} any more`),
  )
  #addresses: string

  constructor(parts: NodeParts) {
    super(parts)
    this.#parts = parts
    addOperations(this, OF_REAL_PEER, { ...parts, isEnding: () => this.isEnding })
    this.readiness = new Readiness(
      parts.driver,
      realClock,
      () => this.isEnding,
      () => parts.runtime.queries.replicas.statuses,
      () => parts.runtime.queries.trials.verdicts(),
    )
    this.#addresses = parts.description.addresses.join()
    this.#looking = setInterval(() => this.#look(), LOOK_EVERY_MS)
    this.#looking.unref()
  }

  get dataDir(): string {
    return this.#parts.directory.path
  }
  /** Why it has stopped by itself, such as a failed disk. */
  get failure(): Error | undefined {
    return this.#parts.failure()
  }
  get runtime(): Runtime {
    return this.#parts.runtime
  }

  #look(): void {
    const { driver, runtime, metrics, warnings } = this.#parts
    driver.load(runtime.load())
    metrics.look()
    warnings.look(performance.now())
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
    for (const { peer, addresses } of [...peers.values(), ...last]) network.lookFor(peer, addresses)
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
    const { driver, network, runtime, metrics, closeDisk } = this.#parts
    clearInterval(this.#looking)
    this.#unwatchLoop()
    metrics.stop()
    await Promise.all([runtime.finish(reason), driver.announceStop()])
    await runtime.past.archiver.finish()
    const { address, newest, problem } = runtime.past.archiver.status ?? {}
    if (problem !== undefined && newest !== undefined)
      driver.warning(
        'ARCHIVE_BEHIND',
        `this peer stops while the archive ${address} has nothing after ${new Date(newest).toISOString()}. Later changes are only on the disks of the mesh, so keep those`,
      )
    runtime.close()
    driver.stop()
    await network.stop()
    await closeDisk()
  }
}
