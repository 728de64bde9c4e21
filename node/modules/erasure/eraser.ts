// One peer's part in an erasure (mesh/registry/erasure.ts): it requests erasures, and purges its own files. The registry says
// whether a purge is due, so a peer that was away or has crashed purges when it returns.
//
// - [purge-covers-retained] The purge removes all retained logs from before the erasure. No such log is retained later, because
//   the purge waits until they are dropped from the store [retain-before-drop].

import { generationOf } from '../../../mesh/generation.ts'
import { machineOf, type PeerId } from '../../../mesh/ids.ts'
import type { LogHardState } from '../../../mesh/log-types.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import {
  deferredUntil,
  TERMS_KEPT,
  uncompactedShards,
  unpurgedPeers,
} from '../../../mesh/registry/erasure.ts'
import type { Erasure } from '../../../mesh/registry/types.ts'
import type { EraseOptions, EraseOutcome } from '../../api/admin.ts'
import { MeshError } from '../../api/errors.ts'
import { checkOptions, FLAG, millisecondsOf } from '../../api/option-names.ts'
import { checkHost } from '../../driver/rights.ts'
import type { DeadLetters } from '../../kernel/admin/dead-letters.ts'
import type { HostModule } from '../../kernel/host/host-module.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import type { HostParts } from '../../kernel/host/residents.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { Debounce, pollUntil } from '../../ports/timing.ts'
import type { Past } from '../past/past.ts'
import type { Queries } from '../queries/queries.ts'
import { evacuate } from './evacuation.ts'
import { Inspector } from './inspector.ts'
import { eraseKeptData } from './kept-data.ts'
import { Starter } from './starter.ts'

/** Enough to rewrite a few gigabytes. */
const DEFAULT_WAIT_MS = 10 * 60_000
/** How long a purge waits for the archiver, which may have to upload all that the erasure has just rewritten. */
const ARCHIVE_MS = 30_000
/** How often to check whether the retired logs are dropped. That takes a few syncs, and no event reports its end. */
const RECHECK_MS = 100
/** The pause after a failed purge. Long, because a purge rewrites the whole store, and the disk may be full. */
const RETRY_MS = 60_000
/** A deferred purge checks the wall clock this often, because the clock may be set. */
const DEFERRED_MS = 10_000

export class Eraser implements Module {
  readonly #parts: KernelParts
  readonly #past: Past
  readonly #queries: Queries
  readonly #deadLetters: DeadLetters
  readonly #starter: Starter
  readonly #recheck: Debounce
  readonly #retry: Debounce
  readonly #deferred: Debounce
  #isPurging = false
  #stopped = false

  constructor({ parts, deadLetters }: Kernel, past: Past, queries: Queries) {
    this.#parts = parts
    this.#past = past
    this.#queries = queries
    this.#deadLetters = deadLetters
    this.#starter = new Starter(parts, deadLetters)
    this.#recheck = new Debounce(parts.clock, RECHECK_MS, () => this.registryChanged())
    this.#deferred = new Debounce(parts.clock, DEFERRED_MS, () => this.registryChanged())
    this.#retry = new Debounce(parts.clock, RETRY_MS, () => this.#purgeEnded())
  }

  async erase(options: EraseOptions = {}): Promise<EraseOutcome> {
    const { mesh, clock } = this.#parts
    checkHost(mesh, 'erasing')
    checkOptions(options, { waitMs: true, check: FLAG, all: FLAG }, 'options')
    const { waitMs: wait = DEFAULT_WAIT_MS, check, all } = options
    const waitMs = millisecondsOf(wait, 'waitMs')
    if (typeof waitMs !== 'number' || !(waitMs >= 0))
      throw new MeshError('BAD_INPUT', `waitMs is ${waitMs}: give a number of milliseconds, 0 or more`)
    if (check) await mesh.catchUp()
    else {
      await eraseKeptData(this.#parts, this.#queries)
      await this.#deadLetters.eraseDeparted() // [letters-go-before-erasure]
      const result = await mesh.command({ kind: 'erase', at: 0, answers: true, ...(all && { all: true }) })
      if (!result.ok) throw new MeshError('MESH_UNAVAILABLE', `the erasure has not begun: ${result.detail}`)
    }
    const isAway = (peer: PeerId): boolean =>
      !mesh
        .members()
        .some((each) => each.peer === machineOf(peer) && each.liveness !== 'dead' && each.liveness !== 'left')
    await pollUntil(
      clock,
      () =>
        unpurgedPeers(mesh.registry!).every(
          (peer) => isAway(peer) || this.#deferredUntil(peer) !== undefined,
        ),
      waitMs,
      () => this.#stopped,
    )
    return this.#outcome()
  }

  host(parts: HostParts): HostModule {
    const inspector = new Inspector({ ...parts, evacuate: (journal) => evacuate(parts, journal) })
    return {
      shardsChanged: () => inspector.look(),
      close: () => inspector.stop(),
      stop: () => inspector.stop(),
    }
  }

  registryChanged(): void {
    const { mesh } = this.#parts
    const { registry } = mesh
    this.#starter.look()
    if (this.#isPurging || this.#stopped || !mesh.admitted || registry?.erasure.left === undefined) return
    if (!unpurgedPeers(registry).includes(mesh.self)) return
    const until = this.#deferredUntil(mesh.self)
    if (until !== undefined) return this.#deferred.ask(Math.min(until - mesh.settledWall(), DEFERRED_MS))
    const { erasure, journals } = registry
    const term = mesh.pointer!.term
    const old = mesh.logsOnDisk.filter((log) => isBefore(erasure, log) && !journals.has(log.key))
    const isAboutToGo = ({ retired, class: logClass, ordinal }: LogHardState): boolean =>
      retired === true || (logClass === 'registry' && generationOf(ordinal) === generationOf(term))
    if (old.some(isAboutToGo))
      this.#recheck.ask() // Purge only after the retired logs are dropped, or their data would stay in the files.
    else void this.#purge(erasure, old.length > 0)
  }

  stop(): void {
    this.#stopped = true
    this.#starter.stop()
    this.#recheck.stop()
    this.#retry.stop()
    this.#deferred.stop()
  }

  #deferredUntil(peer: PeerId): number | undefined {
    const { mesh } = this.#parts
    return deferredUntil(mesh.registry!.erasure, peer, mesh.settledWall(), mesh.settings.eraseEveryMs)
  }

  async #purge(erasure: Erasure, retains: boolean): Promise<void> {
    const { mesh, store, inventories, logger } = this.#parts
    this.#isPurging = true
    try {
      // Upload the retained logs before they go, or each erasure would leave a gap in the archive.
      await this.#past.archiver.flushPatiently(ARCHIVE_MS)
      await mesh.retained.purge((log) => isBefore(erasure, log)) // [purge-covers-retained]
      await store.purge()
      await inventories.purge()
      await this.#queries.replicas.purge()
      const result = await mesh.command({ kind: 'purged', round: erasure.round, retains })
      if (!result.ok) throw new Error(result.detail)
      this.#purgeEnded()
    } catch (err) {
      if (this.#stopped) return
      logger.warn(
        { err },
        'erasing deleted data from the files of this peer failed. It is tried again in a minute',
      )
      this.#retry.ask()
    }
  }

  #purgeEnded(): void {
    this.#isPurging = false
    this.registryChanged()
  }

  #outcome(): EraseOutcome {
    const { mesh } = this.#parts
    const registry = mesh.registry!
    const { at, left, purged } = registry.erasure
    const nameOf = knownNames(mesh)
    const named = (peer: PeerId) => ({ peerId: peer, name: nameOf(peer) })
    const pending = unpurgedPeers(registry).map(named)
    const retaining = purged.flatMap(({ peer, retains }) => (retains ? named(peer) : []))
    const shards = uncompactedShards(registry).map(({ key }) => key)
    const done = left === 0 && pending.length + retaining.length === 0
    const [purgeAt] = pending.flatMap(({ peerId }) => this.#deferredUntil(peerId) ?? [])
    return { at, done, ...(purgeAt !== undefined && { purgeAt }), pending, retaining, shards }
  }
}

const isBefore = (
  erasure: Erasure,
  { class: logClass, ordinal }: Pick<LogHardState, 'class' | 'ordinal'>,
): boolean =>
  ordinal >= 0 && (logClass === 'registry' ? ordinal <= erasure.term - TERMS_KEPT : ordinal < erasure.ordinal)
