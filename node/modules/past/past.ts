// The past of the mesh: the history of each actor, backups, the continuous archive, and restores. See README.md.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { ActorHistory, HistoryOptions } from '../../api/history.ts'
import { checkHost } from '../../driver/rights.ts'
import { argumentsIn, type Target } from '../../kernel/call/target.ts'
import type { HostModule } from '../../kernel/host/host-module.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { type ArchiveInit, Archiver } from './archive/archiver.ts'
import { Backups } from './backup/backup.ts'
import { Flushes } from './backup/present.ts'
import { WriteHolds } from './backup/write-holds.ts'
import { HistoryReader, type RecordedState } from './history/history-reader.ts'
import { type ArchivedJournals, JournalCopies } from './history/journal-copies.ts'
import { PastLogs } from './history/past-logs.ts'
import type { PastParts } from './parts.ts'

export interface PastOptions {
  /** Where this peer backs the mesh up, if it becomes the archiver. */
  readonly archive?: ArchiveInit | undefined
  /** For histories. Default: those of `archive`. */
  readonly archivedJournals?: ArchivedJournals
}

export class Past implements Module {
  readonly parts: PastParts
  readonly archiver: Archiver
  readonly backups: Backups
  readonly provides = { history: this.#historyOf.bind(this) }
  readonly #kernel: Kernel
  readonly #holds: WriteHolds
  readonly #flushes: Flushes

  constructor(kernel: Kernel, { archive, archivedJournals = () => this.archiver.journals() }: PastOptions) {
    const { mesh, store, clock, reader, hosting } = kernel.parts
    const pastLogs = new PastLogs(mesh, store, clock)
    const journalCopies = new JournalCopies({ reader, pastLogs, archivedJournals, clock })
    const history = new HistoryReader({
      ...kernel.parts,
      copies: journalCopies,
      acknowledged: (journal) => hosting().journals.acknowledged(journal),
    })
    this.#kernel = kernel
    this.parts = { ...kernel.parts, pastLogs, journalCopies, history }
    this.#holds = new WriteHolds(this.parts)
    this.#flushes = new Flushes(this.parts)
    this.archiver = new Archiver(this.parts, archive)
    this.backups = new Backups({
      ...this.parts,
      target: (type, name) => kernel.appTarget(type, name),
      directory: kernel.directory,
      remove: ({ type, name }, keepName) => kernel.delete(type, name, { keepName }),
      withdrawLetter: (name) => kernel.deadLetters.withdraw(name),
      openArchive: (at) => this.archiver.open(at),
      archiveKey: () => this.archiver.key(),
    })
  }

  /** Reads a state from the log: as of a record, or the newest one. Rejects like {@link HistoryReader.stateAt}. */
  async stateOf(
    actor: ActorKey,
    record: number | undefined,
  ): Promise<RecordedState & { readonly doubts: readonly string[]; readonly args: readonly unknown[] }> {
    const { history, makeRef } = this.parts
    const entry = await this.#kernel.directory.entryOf(actor)
    const found =
      record === undefined
        ? await history.newestState(entry, makeRef)
        : { ...(await history.stateAt(entry, record, makeRef)), doubts: [] }
    return { ...found, args: argumentsIn(found.init, makeRef) }
  }

  async #historyOf(target: Target, options: HistoryOptions | undefined): Promise<ActorHistory> {
    const { mesh, history, checkOpen } = this.parts
    checkOpen()
    checkHost(mesh, 'reading a history')
    return history.list(await this.#kernel.directory.entryOf(target.key), options)
  }

  host(): HostModule {
    return {
      whyWriteWaits: (frame) => this.#holds.whyWriteWaits(frame) ?? this.archiver.whyWriteWaits,
      mustSync: this.#flushes.mustSync,
    }
  }

  registryChanged(): void {
    this.archiver.registryChanged()
  }

  /** If all peers stop, this is the last moment at which the archive can get their changes. */
  beforeHandOver(): Promise<void> {
    return this.archiver.flush()
  }

  stop(): void {
    this.archiver.stop()
  }
}
