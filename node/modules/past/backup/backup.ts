// Writes a backup of the whole mesh: an archive with one moment, in one file. It finds the present moment (present.ts), and
// copies all journals up to there, without the deleted actors (backup-filter.ts). Calls go on all the while.

import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { type ByteSink, writeWhole } from '../../../../checkpoint/archive/whole-file.ts'
import { anything, flag, object, text } from '../../../../checkpoint/shapes.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { riseAtOnce } from '../../../../mesh/registry/finalization.ts'
import { livingIn } from '../../../../mesh/registry/shard-table.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import type { BackupOptions, BackupOutcome } from '../../../api/admin.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import { checkNames } from '../../../api/option-names.ts'
import type { RestoreActorsOptions, RestoredActors } from '../../../api/restoring.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import { checkHost } from '../../../driver/rights.ts'
import { isCounted } from '../../../kernel/type/reserved.ts'
import { keyIn } from '../archive/archive-key.ts'
import { userErrorOf } from '../archive/archive-reader.ts'
import { hostsAndKeepers } from '../archive/archiver.ts'
import { lengthOf, type Moment } from '../archive/moment.ts'
import { packMoment } from '../archive/moment-file.ts'
import { type BlockStream, wholeBlocksOf } from '../archive/terms.ts'
import type { PastParts } from '../parts.ts'
import { BackupFilter } from './backup-filter.ts'
import type { PastActors } from './past-actors.ts'
import { PastSources } from './past-sources.ts'
import { patiently, presentMoment } from './present.ts'
import { type RestoringParts, restoreActors } from './restore-actors.ts'

/** A lost head is replaced within this time. */
const PATIENCE_MS = 60_000

export class Backups {
  readonly #init: RestoringParts

  constructor(init: RestoringParts) {
    this.#init = init
    serveJournalLeases(init)
  }

  /** The key for a backup with these options. Throws BAD_INPUT. */
  #keyFor(options: BackupOptions): Cipher | undefined {
    checkNames(options, { key: true }, 'options')
    return keyIn(options, 'options') ?? this.#init.archiveKey()
  }

  async write(file: string, options: BackupOptions = {}): Promise<BackupOutcome> {
    return {
      file,
      ...(await this.#backUp(options, `writing the backup to ${file}`, (pack) => writeWhole(file, pack))),
    }
  }

  /** Gives `write` the bytes of the file. */
  send(write: ByteSink, options: BackupOptions): Promise<Omit<BackupOutcome, 'file'>> {
    return this.#backUp(options, 'the backup', (pack) => pack(write))
  }

  /** Gives the present moment to `use`. No journal is retired meanwhile, as long as `use` renews the lease. */
  async withMoment<Result>(use: (moment: Moment, lease: JournalLease) => Promise<Result>): Promise<Result> {
    const lease = new JournalLease(this.#init)
    try {
      const moment = await patiently(this.#init, PATIENCE_MS, async (maySkip) => {
        await lease.renew()
        const moment = await presentMoment(this.#init, maySkip)
        // Right after an upgrade with a stop, the registry does not say yet which work is old [old-work-noted-first].
        if (moment.registry.nextVersion < this.#init.mesh.markedVersion)
          throw new MeshError('MESH_UNAVAILABLE', 'the registry has not noted the upgrade yet. Try again')
        return moment
      })
      return await use(moment, lease)
    } finally {
      lease.end()
    }
  }

  /** `deliver` gives `pack` a taker for the bytes. `what` names the work in errors. */
  async #backUp(
    options: BackupOptions,
    what: string,
    deliver: (pack: (write: ByteSink) => Promise<number>) => Promise<number>,
  ): Promise<Omit<BackupOutcome, 'file'>> {
    checkHost(this.#init.mesh, 'a backup')
    const key = this.#keyFor(options)
    return this.withMoment(async (moment, lease) => {
      const { at, registry: table, lacks } = moment
      const bytes = await deliver((write) => this.#copy(write, key, moment, lease)).catch(
        (cause: unknown) => {
          const failed = `${what} failed: ${reasonOf(cause)}`
          if (hasCode(cause, 'MESH_UNAVAILABLE'))
            throw new MeshError('MESH_UNAVAILABLE', `${failed}. Try again`, { cause })
          throw new MeshError('BAD_INPUT', failed, { cause })
        },
      )
      return {
        at,
        actors: livingIn(table.shards.values().filter(isCounted)),
        bytes,
        ...(lacks.length > 0 && { lacks }),
      }
    })
  }

  async #copy(
    write: ByteSink,
    key: Cipher | undefined,
    moment: Moment,
    lease: JournalLease,
  ): Promise<number> {
    const filter = new BackupFilter(moment.registry, moment.at)
    for (const journal of moment.registry.journals.values()) {
      let blockNumber = 0
      for await (const blocks of this.#scan(journal, lease))
        for (const block of blocks) filter.survey({ log: journal.key, blockNumber: blockNumber++, block })
    }
    filter.endSurvey()
    const scan = (journal: JournalEntry): BlockStream => this.#scan(journal, lease)
    async function* filtered(journal: JournalEntry): BlockStream {
      for await (const blocks of scan(journal)) yield blocks.map((block) => filter.filter(block))
    }
    riseAtOnce(moment.registry, moment.registry.nextVersion)
    return packMoment(write, moment, filtered, key)
  }

  restoreActors(type: string, options: RestoreActorsOptions = {}): Promise<RestoredActors> {
    return restoreActors(this.#init, type, options)
  }

  /** What `read` makes of a type's actors as of now. Their journals are kept meanwhile. */
  async *export<Item>(
    type: string,
    read: (parts: PastParts, present: PastActors) => AsyncIterable<Item>,
  ): AsyncGenerator<Item> {
    const parts = this.#init
    checkHost(parts.mesh, 'an export')
    await parts.mesh.catchUp()
    const lease = new JournalLease(parts)
    try {
      await lease.renew()
      const present = await new PastSources(parts, parts.openArchive).present(type)
      for await (const item of read(parts, present)) {
        void lease.renew()
        yield item
      }
    } catch (error) {
      throw userErrorOf(type, 'exported', error)
    } finally {
      lease.end()
    }
  }

  async *#scan(journal: JournalEntry, lease: JournalLease): BlockStream {
    const { mesh } = this.#init
    let length = 0
    for await (const blocks of wholeBlocksOf(this.#init, journal.key, 0, lengthOf(journal))) {
      void lease.renew()
      await mesh.background.spendAwaited(
        'backup',
        blocks.length,
        blocks.reduce((sum, block) => sum + block.length, 0),
      )
      length += blocks.length
      yield blocks
    }
    if (length < lengthOf(journal))
      throw new MeshError('MESH_UNAVAILABLE', `journal ${journal.key.slice(0, 8)} was deleted meanwhile`)
  }
}

const LEASE_MS = 30_000
/** A peer that takes longer to answer is about to be recovered, so it is not worth waiting for. */
const ANSWER_MS = 1500

export const KEEP_JOURNALS = requestType(
  'keepJournals',
  object<{ by: string; isOver: boolean }>({ by: text(), isOver: flag }),
  anything,
)

function serveJournalLeases({ mesh }: PastParts): void {
  mesh.answer(KEEP_JOURNALS, ({ by, isOver }) => {
    mesh.keepJournals(by, isOver ? 0 : LEASE_MS)
    return true
  })
}

/**
 * Keeps the head from retiring journals while a backup copies them. The lease expires, in case the peer that copies is lost. Its
 * methods never reject: a backup that has lost its lease reads the retained logs, or fails.
 */
class JournalLease {
  readonly #parts: PastParts
  readonly #id: string
  #renewedAt = Number.NEGATIVE_INFINITY

  constructor(parts: PastParts) {
    this.#parts = parts
    this.#id = `${parts.mesh.boot} ${parts.mesh.stamps.pass()}`
  }

  /** Takes the lease, or renews it if a third of its time has passed. */
  async renew(): Promise<void> {
    const now = this.#parts.clock.now()
    if (now - this.#renewedAt < LEASE_MS / 3) return
    this.#renewedAt = now
    await this.#tell(false)
  }

  end(): void {
    void this.#tell(true)
  }

  /** Tells all peers that may become head. */
  #tell(isOver: boolean): Promise<unknown> {
    const { mesh } = this.#parts
    const peers = mesh.registry ? hostsAndKeepers(mesh.registry) : []
    return Promise.allSettled(
      peers.map(({ peer }) => mesh.ask(peer, KEEP_JOURNALS, { by: this.#id, isOver }, ANSWER_MS)),
    )
  }
}
