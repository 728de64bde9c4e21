// The peer of a process that is attached to a data directory (ADR 0078). It has a boot and journals of its own, but no key, no port
// and no copies. It outlasts the holders, and is never started a second time.

import { join } from 'node:path'
import { MemoryObjects } from '../../checkpoint/archive/object-store.ts'
import { openHypercoreStore, verifiedBlocks } from '../../checkpoint/store/hypercore-store.ts'
import { MemoryDisk } from '../../checkpoint/store/memory-disk.ts'
import { openMemoryStore } from '../../checkpoint/store/memory-store.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import { attachedPeer, type PeerId } from '../../mesh/ids.ts'
import { knownNames, withNames } from '../../mesh/peer-names.ts'
import type { DeactivateReason } from '../api/actor.ts'
import { CLOSE } from '../api/close.ts'
import type { NodeOptions } from '../api/node.ts'
import { MeshDriver } from '../driver/driver.ts'
import { workersEnded } from '../modules/workers/worker-process.ts'
import { ProcessNetwork } from '../net/attached/process-network.ts'
import { registryCodec } from '../net/transport/codec.ts'
import { auditsOf } from '../net/trust/audit.ts'
import { attachedDoor } from '../net/trust/authorizer.ts'
import { peerRef } from '../ops/observe/node-status.ts'
import { addOperations, OF_REAL_PEER } from '../ops/operations.ts'
import { collectWithin, realClock, realRandom } from '../ports/real-world.ts'
import type { CheckedOptions } from './checked-options.ts'
import { makeProcessFolder, type ProcessFolder } from './directory/process-folders.ts'
import { openRuntime, type ProcessParts } from './hosting.ts'
import { NodeEventSource } from './node-events.ts'
import { observersOf } from './observers.ts'
import { RealNode, type RealNodeParts } from './real-node.ts'
import { meshErrorOf } from './transport-errors.ts'

/** What a holder tells a process about their machine. */
export interface MachineIdentity {
  readonly peer: PeerId
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
}

export interface AttachedNodeInit extends ProcessParts<AttachedNode> {
  readonly machine: MachineIdentity
  readonly nonce: string
  /** It runs actors. Otherwise it only calls. */
  readonly hosts: boolean
  /** It runs as the owner of the data directory [only-owner-writes]. */
  readonly mayWrite: boolean
  readonly silentHolder: () => string | undefined
}

interface AttachedParts extends RealNodeParts {
  readonly pipes: ProcessNetwork
  readonly hosts: boolean
  readonly closeDisk: () => Promise<void>
}

export class AttachedNode extends RealNode {
  readonly network: ProcessNetwork
  readonly hosts: boolean
  readonly #closeDisk: () => Promise<void>

  constructor(parts: AttachedParts) {
    super(parts)
    addOperations(this, { 'admin.backup': OF_REAL_PEER['admin.backup'] }, parts)
    this.network = parts.pipes
    this.hosts = parts.hosts
    this.#closeDisk = parts.closeDisk
  }

  protected override async end(reason: DeactivateReason): Promise<void> {
    await super.end(reason)
    await this.#closeDisk()
  }
}

/** A process that only calls writes no log. It needs a store only to verify the blocks that it reads from others. */
async function storeOf(
  folder: ProcessFolder | undefined,
  writeBufferBytes: number,
  onGone: (error: Error) => void,
): Promise<LogStore> {
  const random = realRandom.id
  if (folder)
    return openHypercoreStore({ directory: join(folder.path, 'store'), random, writeBufferBytes, onGone })
  const store = await openMemoryStore({ disk: new MemoryDisk(), random })
  store.verify = async (log, proofs) => verifiedBlocks(log, proofs)
  return store
}

/** Resolves with a peer that waits for a pipe to its holder. Rejects with an error of the catalogue. */
export async function startAttachedPeer(
  options: NodeOptions,
  checked: CheckedOptions,
  init: AttachedNodeInit,
): Promise<AttachedNode> {
  const { settings, memory, archive, release, logger, dataDir } = checked
  const { machine, nonce, hosts } = init
  if (options.memoryBytes !== undefined) collectWithin(options.memoryBytes)
  let folder: ProcessFolder | undefined
  let store: LogStore | undefined
  const removeFiles = async (): Promise<void> => {
    await store?.close().catch(() => {})
    await folder?.remove()
  }
  try {
    // A script has to work on a full disk, to free space. Without a folder, only the end of a holder interrupts its calls.
    if (hosts) folder = await makeProcessFolder(dataDir, nonce)
    else if (init.mayWrite) folder = await makeProcessFolder(dataDir, nonce).catch(() => undefined)
    const gone = Promise.withResolvers<Error>()
    store = await storeOf(hosts ? folder : undefined, memory.writeBufferBytes, gone.resolve)
    const self = attachedPeer(machine.peer, nonce)
    const name = `${machine.name}:${process.pid}`
    const events = new NodeEventSource(
      self,
      (peer) => peerRef(driver, peer),
      // The holder logs the reports of recoveries, once for the machine.
      (detail, text) => void ('report' in detail || logger.warn(detail, text)),
    )
    let fatal: Error | undefined
    const driver: MeshDriver = new MeshDriver({
      codec: registryCodec,
      self,
      store,
      retention: { objects: new MemoryObjects(), mostBytes: () => 0 },
      clock: realClock,
      random: realRandom,
      door: attachedDoor(machine.peer, () => driver.registry),
      settings,
      found: false,
      onEvent: (event) => {
        if (fatal) return
        if (event.kind === 'fenced') pipes.reboot()
        if (event.kind === 'deed')
          return auditsOf(driver, event).forEach((each) => void events.emit('audit', each))
        if (event.kind !== 'warning') return events.mesh(event)
        const [{ code }, text] = [event, withNames(event.text, knownNames(driver))]
        if (!events.emit('warning', { code, text })) logger.warn({ code }, text)
      },
      onFatal: (error) => {
        fatal = error
        logger.fatal({ err: error }, error.message)
        events.emit('warning', { code: 'STOPPED', text: `this process stops: ${error.message}` })
        void node[CLOSE]()
      },
    })
    driver.silentHolder = init.silentHolder
    void gone.promise.then((error) => driver.fail(error))
    const pipes = new ProcessNetwork(driver)
    const { runtime, stopWatchdog, closeTables } = await openRuntime({
      options,
      checked,
      around: init,
      driver,
      store,
      events,
      folder: folder?.path,
      mayHost: hosts,
      hasFailed: () => fatal !== undefined,
    })
    driver.onRegistry((state) => events.registry(state))
    const { measure, ...observers } = observersOf({ name, driver, runtime, memoryBytes: memory.bytes })
    const node: AttachedNode = new AttachedNode({
      name,
      startedAt: performance.now(),
      driver,
      runtime,
      events,
      pipes,
      hosts,
      network: { missing: () => new Map(), connected: () => [] },
      ...observers,
      closeDisk: async () => {
        await closeTables().catch(() => {})
        await removeFiles()
        stopWatchdog()
        await workersEnded()
      },
    })
    void node.closed.then(init.assembled(node, measure(node).measured))
    await driver.start(
      pipes,
      {
        name,
        store: store.hardState.storeId,
        addresses: [],
        labels: options.labels ?? machine.labels,
        types: runtime.parts.types.names,
        ...(release !== undefined && { release }),
        canHost: hosts,
        canKeep: false,
        ...(archive && hosts && { canArchive: true }),
        ...(archive?.cipher && { hasArchiveKey: true }),
      },
      runtime.capabilities,
    )
    if (options.control === true || options.dashboard === true) observers.metrics.keep()
    return node
  } catch (error) {
    await removeFiles()
    throw meshErrorOf(error)
  }
}
