// Writes a backup of the whole mesh. It finds a consistent cut (consistent-cut.ts), and then copies all journals up to
// that cut while calls continue, without the deleted actors (backup-filter.ts).

import type { BackupHead, BackupPiece } from '../../../checkpoint/records/backup-file.ts'
import { BackupUnreadable, writeBackup } from '../../../checkpoint/records/backup-file.ts'
import type { Cipher } from '../../../checkpoint/records/cipher.ts'
import { headerOf } from '../../../checkpoint/records/journal-index.ts'
import type { Replayed } from '../../../checkpoint/records/replay.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import type { ActorKey, LogKey } from '../../../mesh/ids.ts'
import { isNeeded } from '../../../mesh/registry/apply.ts'
import { cutRegistry } from '../../../mesh/registry/restored.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import { decodeRegistry, encodeRegistry, type RegistryTable } from '../../../mesh/registry/state.ts'
import { BadInputError, MeshUnavailableError } from '../../api/errors.ts'
import type { BackupOutcome } from '../../api/node.ts'
import { checkHost } from '../../driver/rights.ts'
import { toSend, wrapped } from '../activation/system-calls.ts'
import type { Directory } from '../admin/directory.ts'
import type { Target } from '../call/target.ts'
import type { RuntimeParts } from '../host/runtime-parts.ts'
import { textOf } from '../messages/remote-error.ts'
import { setTo } from '../task-queue/alarms.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { RESTORE } from '../type/reserved.ts'
import { newestIn, type PlacedBlock, readBlocks } from './backed-up-actors.ts'
import { BackupFilter } from './backup-filter.ts'
import { ConsistentCuts, KEEP_MS } from './consistent-cut.ts'

export interface BackupsInit extends RuntimeParts {
  readonly directory: Directory
  /** Throws for an actor of the mesh's own. */
  readonly target: (type: string, name: string) => Target
}

export class Backups {
  readonly #init: BackupsInit
  readonly consistentCuts: ConsistentCuts

  constructor(init: BackupsInit) {
    this.#init = init
    this.consistentCuts = new ConsistentCuts(init)
  }

  /** The key that authenticates what this peer writes. */
  get key(): Cipher | undefined {
    return this.#init.cipher?.present
  }

  async write(file: string): Promise<BackupOutcome> {
    checkHost(this.#init.mesh, 'a backup')
    try {
      return await this.#write(file)
    } finally {
      this.consistentCuts.done()
    }
  }

  async #write(file: string): Promise<BackupOutcome> {
    const { at, registry, lengths, busy } = await this.consistentCuts.take()
    const table = decodeRegistry(registry)
    if (table.keyId !== undefined && this.key === undefined)
      throw new BadInputError(
        'this mesh is encrypted, and its key protects a backup from changes. Make the backup on a peer that has the key',
      )
    const logs = [...lengths].filter(
      ([log, length]) => length > 0 && isNeeded(table, table.journals.get(log)!),
    )
    const names = new Map([...table.peers.values()].map(({ peer, name }) => [peer, name]))
    const bytes = await this.#copy(file, table, { at, logs }).catch((cause: unknown) => {
      const failed = `writing the backup to ${file} failed: ${reasonOf(cause)}`
      if (cause instanceof MeshUnavailableError)
        throw new MeshUnavailableError(`${failed}. Try again`, { cause })
      throw new BadInputError(failed, { cause })
    })
    return {
      file,
      at,
      actors: livingIn(table.shards.values()),
      bytes,
      busy: busy.map((peer) => ({ peerId: peer, name: names.get(peer) ?? '' })),
    }
  }

  async #copy(
    file: string,
    table: RegistryTable,
    { at, logs }: Omit<BackupHead, 'registry'>,
  ): Promise<number> {
    cutRegistry(table, new Map(logs))
    const filter = new BackupFilter(table, this.#init.cipher, at)
    for await (const { log, from, blocks } of this.#scan(logs))
      for (const [n, block] of blocks.entries()) filter.survey({ log, index: from + n, block })
    return writeBackup(
      file,
      { at, registry: encodeRegistry(table), logs },
      this.#filtered(logs, filter),
      this.key,
    )
  }

  /** Restores the actor's state from the backup. If the actor was deleted since, its alarms and workflows come back too. */
  async restoreActor(file: string, type: string, name: string): Promise<void> {
    const { mesh, client, directory, cipher } = this.#init
    checkHost(mesh, 'restoring an actor')
    const target = this.#init.target(type, name)
    const { entry, taskQueue, ...stored } = await this.#stateIn(file, target.key)
    await mesh.catchUp()
    const now = (await directory.has(target.key)) ? await directory.entryOf(target.key) : undefined
    const isOver = now === undefined || now.isStopped
    // Its sends stay out: they were delivered since, and their targets would take them for new ones.
    const alarms = [...taskQueue.alarms()].map((alarm) => setTo(alarm, alarm.plannedAt ?? alarm.at))
    // The numbers of steps belong to the old incarnation. A failed workflow fails again, and so gets a new dead letter.
    for (const { head, steps } of taskQueue.workflows.all()) {
      alarms.push(['finished', head.id], ['workflow', { ...head, failure: undefined }])
      for (const step of steps.values()) alarms.push(['step', head.id, { ...step, n: 0 }])
    }
    const first = { ...toSend(stored), alarms: isOver || now.incarnation !== entry.incarnation ? alarms : [] }
    await client.call(target, RESTORE, [wrapped(target.key, first, cipher)], {}, 'system')
  }

  async #stateIn(file: string, actor: ActorKey): Promise<Replayed & { readonly entry: ActorEntry }> {
    const { mesh, cipher } = this.#init
    if (mesh.registry?.keyId !== undefined && cipher === undefined)
      throw new BadInputError(
        'this mesh is encrypted, and only its key shows that a backup is genuine. Restore the actor on a peer that has the key',
      )
    const blocks: PlacedBlock[] = []
    let journals: ReadonlySet<LogKey> | undefined
    const backedUp = await readBlocks(
      file,
      cipher,
      ({ shards }) => {
        journals = new Set(shards.of(actor)?.segments.map(({ journal }) => journal))
      },
      (placed) => journals?.has(placed.log) && headerOf(placed.block).has(actor) && blocks.push(placed),
    ).catch((cause: unknown) => {
      throw new BadInputError(cause instanceof BackupUnreadable ? cause.message : textOf(cause), { cause })
    })
    const shard = backedUp.shards.of(actor)
    const found = await (shard && newestIn(blocks, actor, shard, this.#init))?.catch((cause: unknown) => {
      throw new BadInputError(`the state of ${actor} in ${file} cannot be read: ${reasonOf(cause)}`, {
        cause,
      })
    })
    if (found === undefined || found.absence !== undefined)
      throw new BadInputError(`${file} has no actor ${actor}`)
    return found
  }

  async *#filtered(logs: BackupHead['logs'], filter: BackupFilter): AsyncGenerator<BackupPiece> {
    for await (const { log, blocks } of this.#scan(logs))
      yield { log, blocks: blocks.map((block) => filter.filter(block)) }
  }

  async *#scan(logs: BackupHead['logs']): AsyncGenerator<BackupPiece & { readonly from: number }> {
    const { clock, reader, mesh } = this.#init
    let keptAt = clock.now()
    for (const [log, length] of logs)
      for (let from = 0; from < length; ) {
        if (clock.now() - keptAt > KEEP_MS / 3) {
          this.consistentCuts.keepJournals()
          keptAt = clock.now()
        }
        const blocks = await reader.scan(log, from, length)
        if (blocks.length === 0)
          throw new MeshUnavailableError(`journal ${log.slice(0, 8)} was deleted meanwhile`)
        const bytes = blocks.reduce((sum, { length }) => sum + length, 0)
        await mesh.background.spend('backup', blocks.length, bytes)
        yield { log, from, blocks }
        from += blocks.length
      }
  }
}
