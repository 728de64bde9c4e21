// One peer's part in the continuous backup (ADR 0076). Of the peers that have the option `archive`, the one with the lowest
// ID is the archiver. Every two seconds it takes a watermark, uploads up to that (timeline-writer.ts), and tells the others
// how far it has got. No call waits for an upload.

import type { Catalog, RestorableSpan } from '../../../../checkpoint/archive/catalog.ts'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import type { ObjectStore } from '../../../../checkpoint/archive/object-store.ts'
import { BadObject } from '../../../../checkpoint/archive/parts.ts'
import { idOf, Timelines } from '../../../../checkpoint/archive/timelines.ts'
import { OtherFormat } from '../../../../checkpoint/format.ts'
import { count, list, number, object, optional, text } from '../../../../checkpoint/shapes.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { compareIds, isAttached, type LogKey, machineOf, type PeerId } from '../../../../mesh/ids.ts'
import { isLost } from '../../../../mesh/membership/facts.ts'
import { majority } from '../../../../mesh/quorum.ts'
import { roleIn } from '../../../../mesh/registry/access.ts'
import { HOSTS, isAmong } from '../../../../mesh/registry/roles.ts'
import type { PeerEntry, RegistryState } from '../../../../mesh/registry/types.ts'
import {
  type ArchiveGap,
  type ArchiveStatus,
  type ArchiveVerified,
  DAY_MS,
  type Lack,
  type Progress,
  retentionMsOf,
} from '../../../api/archive.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import { outside } from '../../../api/running-call.ts'
import { type MeshHandle, requestToEachHost, requestType } from '../../../driver/mesh-handle.ts'
import { missingRegistryReplicas } from '../../../driver/presence.ts'
import { SUPERSEDED } from '../../../driver/quota.ts'
import { checkHost, isHost } from '../../../driver/rights.ts'
import { Debounce, pollUntil, Signal, sleep, within } from '../../../ports/timing.ts'
import type { ArchivedJournals } from '../history/journal-copies.ts'
import type { PastParts } from '../parts.ts'
import { checkNobodyHasKey } from './archive-key.ts'
import { ArchiveReader, reachOf, userErrorOf } from './archive-reader.ts'
import { RENEW_MS } from './lease.ts'
import { Ownership } from './ownership.ts'
import { ForeignArchive, Overtaken, TimelineWriter } from './timeline-writer.ts'
import { verifyObjects } from './verification.ts'
import { serveWatermarks, takeWatermark } from './watermark.ts'

/** A round writes a manifest, and an object for each busy host. So a single host causes one request a second. */
const ROUND_MS = 2000
/** The pause after a round that has failed because a host or the head was just changing. */
const SOON_MS = 250
/** The pause after finding an archive that this mesh must not write. Long, because only a person can change that. */
const REFUSED_MS = 60_000
/** The least time between two new timelines that each replace a damaged one. */
const NEW_TIMELINE_MS = 10 * 60_000
/** How long a peer that stops waits for its last changes to be uploaded. */
const FLUSH_MS = 3000
/** Rounds that have been held up for this long skip silent writers and unreachable journals. Shorter than `FLUSH_MS`. */
const SKIP_AFTER_MS = 1500
/** `FLUSH_MS` for the last host of a mesh, whose disk may be deleted when it stops. */
const LAST_FLUSH_MS = 15_000
const GAPS_REPORTED = 10

const status = object<ArchiveStatus>({
  address: text(),
  archiver: optional(text()),
  timeline: optional(count),
  manifest: optional(count),
  oldest: optional(count),
  newest: optional(count),
  gaps: list(object<ArchiveGap>({ from: count, to: count, why: text() })),
  bytes: count,
  firstUpload: optional(number),
  retentionDays: optional(number),
  uncleaned: optional(text()),
  lacks: optional(list(object<Lack>({ type: text(), wholeAt: optional(count) }))),
  problem: optional(text()),
})
/** Tells a peer how far the archiver has got. The peer answers with its own `retentionMs`, or 0 if it has none. */
export const ARCHIVED = requestToEachHost('archived', status, count)

interface ArchiveRound {
  /** These logs are uploaded again. */
  readonly repair?: readonly LogKey[]
  /** Replaces the retention of the archive. */
  readonly retentionMs?: number
}
/** Asks the archiver for a round now. It answers when that round has ended. */
export const ARCHIVE_NOW = requestType(
  'archiveNow',
  object<ArchiveRound>({ repair: optional(list(text())), retentionMs: optional(count) }),
  status,
)

export interface ArchiveInit {
  readonly objects: ObjectStore
  readonly key?: Cipher | undefined
  /** The shortest retention that this peer accepts [retention-belongs-to-archive]. */
  readonly retentionMs?: number | undefined
  /** The option `restore`: a successor may start by itself, so this peer writes only under the lease [no-lease-no-write]. */
  readonly needsLease?: boolean | undefined
}

export type MeshView = Pick<MeshHandle, 'self' | 'registry' | 'pointer' | 'members'>

const isLive = ({ boots }: RegistryState, { boot }: PeerEntry): boolean => boots.get(boot)?.status === 'live'

/** The live hosts and keepers. The archiver reports its status to each of them. */
export const hostsAndKeepers = (registry: RegistryState): readonly PeerEntry[] =>
  [...registry.peers.values()].filter((each) => (each.canHost || each.canKeep) && isLive(registry, each))

/**
 * The peer that should be the archiver. A leaving peer is chosen only if no other can archive. A peer without a key comes last,
 * because it would refuse. An attached process comes after the machines, because it has to fetch the blocks that they have.
 *
 * The boot of a lost peer stays `live` while its recovery waits, which can be days. So peers that membership has lost are left
 * out, unless `mesh` itself is cut off. While peers disagree, [one-manifest-per-number] keeps their archivers apart.
 */
export function archiverOf(mesh: MeshView): PeerEntry | undefined {
  const { registry } = mesh
  if (registry === undefined) return undefined
  const members = missingRegistryReplicas(mesh).length > 0 ? [] : mesh.members()
  const lost = new Set(
    members.flatMap(({ peer, liveness }) => (isLost(liveness) && peer !== mesh.self ? peer : [])),
  )
  return hostsAndKeepers(registry)
    .filter((each) => each.canArchive && !lost.has(machineOf(each.peer)))
    .filter((each) => isAmong(roleIn(registry, each.peer), HOSTS))
    .sort(
      (a, b) =>
        Number(!a.hasArchiveKey) - Number(!b.hasArchiveKey) ||
        Number(a.leaving) - Number(b.leaving) ||
        Number(isAttached(a.peer)) - Number(isAttached(b.peer)) ||
        compareIds(a.peer, b.peer),
    )[0]
}

/** Whether no other peer can change an actor, and the registry still has the quorum that a last round needs. */
function isLastHost({ registry, pointer, self }: MeshHandle): boolean {
  const live = hostsAndKeepers(registry!)
  const present = pointer!.replicas.filter(({ peer }) => live.some((each) => each.peer === peer))
  return (
    present.length >= majority(pointer!.replicas.length) &&
    live.every(({ peer, canHost }) => peer === self || !canHost)
  )
}

export class Archiver {
  /** The last report of an archiver, also of one that is gone. Undefined before the first report. */
  status: ArchiveStatus | undefined
  readonly #parts: PastParts
  readonly #archive: ArchiveInit | undefined
  readonly #wake: Signal
  readonly #ownership: Ownership
  #writer: TimelineWriter | undefined
  /** Kept, because it remembers which timelines have expired. */
  #knownTimelines: Timelines | undefined
  /** {@link RegistryState.succeeds} when the writer was opened. */
  #succeeds: string | undefined
  /** The timeline in which a round has last met a bad object, and when. */
  #damaged: { readonly timeline: number; readonly at: number } | undefined
  #isRunning = false
  #reportedAt = Number.NEGATIVE_INFINITY
  /** Since when every round has had to wait for a journal, or to skip one. */
  #heldUpSince: number | undefined
  #statusAt = Number.NEGATIVE_INFINITY
  /** The `ARCHIVE_NOW` requests. Each is answered after a round that began later than the request. */
  #waiting: (() => void)[] = []
  #repair: readonly LogKey[] | undefined
  /** The retention from `setRetention`, until a round has given it to the writer. */
  #newRetentionMs: number | undefined
  /** The `retentionMs` of each other peer, from its answers to `ARCHIVED`. */
  readonly #leastRetentionMs = new Map<PeerId, number>()
  /** Repeats `registryChanged`, because the archiver can be lost without a change of the registry. */
  readonly #recheck: Debounce

  constructor(parts: PastParts, archive: ArchiveInit | undefined) {
    const { mesh, clock } = parts
    this.#parts = parts
    this.#archive = archive
    this.#wake = new Signal(clock)
    this.#recheck = new Debounce(clock, ROUND_MS, () => this.registryChanged())
    const isArchiverWell = (): boolean =>
      clock.now() - this.#statusAt < RENEW_MS && this.status?.problem === undefined
    this.#ownership = new Ownership({
      ...parts,
      objects: archive?.objects,
      needsLease: archive?.needsLease === true,
      archiver: () => archiverOf(mesh)?.peer,
      key: () => this.key(),
      timelines: () => this.#timelines,
      isArchiver: () => this.#isArchiver,
      isArchiverWell,
      settledAt: () =>
        isArchiverWell() && this.status?.firstUpload === undefined ? this.#writer?.catalog.newest : undefined,
      hasLaterTimeline: () => this.#writer && this.#writer.later !== undefined,
      gained: () => this.#wake.raise(),
    })
    serveWatermarks(parts)
    mesh.answer(ARCHIVED, (told) => {
      this.#takeStatus(told)
      return archive?.retentionMs ?? 0
    })
    mesh.answer(ARCHIVE_NOW, async ({ repair, retentionMs }) => {
      if (!this.#isRunning) throw new Error('is not the archiver')
      if (repair) this.#repair = [...(this.#repair ?? []), ...repair]
      this.#newRetentionMs = retentionMs ?? this.#newRetentionMs
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve)
        this.#wake.raise()
      })
      return this.status!
    })
  }

  /** Whether this peer has the option `archive`. */
  get isSet(): boolean {
    return this.#archive !== undefined
  }

  get whyWriteWaits(): string | undefined {
    return this.#ownership.isConfirming ? 'its host is renewing the lease of the archive' : undefined
  }

  /** {@link status}, or until the first report what this peer knows by itself. */
  get shown(): ArchiveStatus | undefined {
    const { quota } = this.#parts.mesh
    const [address, archiver] = [this.address, archiverOf(this.#parts.mesh)?.peer]
    const known = this.status ?? (address ? { address, archiver, gaps: [], bytes: 0 } : undefined)
    return known && quota.isSuperseded ? { ...known, problem: SUPERSEDED } : known
  }

  /** The address in this peer's option `archive`, without credentials. */
  get address(): string | undefined {
    return this.#archive?.objects.address
  }

  /**
   * The key of this peer's archive, and the default for backups. Throws BAD_INPUT if only other peers have one
   * [no-plain-copy-by-accident].
   */
  key(): Cipher | undefined {
    const key = this.#archive?.key
    if (key === undefined) checkNobodyHasKey(this.#parts.mesh.registry)
    return key
  }

  registryChanged(): void {
    this.#ownership.follow()
    if (!this.#isRunning && this.#isArchiver) void outside(() => this.#run())
    if (this.isSet && !this.#parts.closed()) outside(() => this.#recheck.ask())
  }

  stop(): void {
    this.#wake.raise()
    this.#recheck.stop()
    this.#ownership.stop()
    void this.#archive?.objects.close()
  }

  /**
   * For a peer that returns to its mesh, before it runs any actor: the mesh may have got a successor meanwhile. Waits for
   * the store for a few seconds at most, and never rejects.
   */
  async checkLease(): Promise<void> {
    if (this.isSet) await within(this.#parts.clock, this.#ownership.renew(), FLUSH_MS, false).catch(() => {})
  }

  /**
   * The {@link flush} of a peer whose actors have ended. The last host of a mesh then gives the lease back, so that a
   * successor need neither wait nor pause. Never rejects.
   */
  async finish(): Promise<void> {
    const { mesh, clock } = this.#parts
    const isLast = (): boolean => this.#isArchiver && isLastHost(mesh)
    if (!isLast()) return this.flush()
    const stamp = mesh.stamps.pass()
    const isUploaded = (): boolean => (this.#writer?.restorable.at(-1)?.to?.stamp ?? -1) >= stamp
    const until = clock.now() + (this.status?.problem === undefined ? LAST_FLUSH_MS : FLUSH_MS)
    for (;;) {
      await this.#askForRound({}, until - clock.now()).catch(() => {})
      if (isUploaded()) break
      if (this.status?.timeline === undefined || !isLast() || clock.now() + SOON_MS >= until) return
      await sleep(clock, SOON_MS)
    }
    if (isLast() && !mesh.quota.isSuperseded && this.#writer?.lacks.length === 0)
      await within(clock, this.#ownership.release(), FLUSH_MS, undefined).catch(() => {})
  }

  /** Resolves when all changes that were acknowledged so far are uploaded, or after `FLUSH_MS`. Never rejects. */
  async flush(): Promise<void> {
    if (this.status?.problem === undefined) await this.#askForRound({}, FLUSH_MS).catch(() => {})
  }

  /** Like {@link flush}, but tries again for `timeoutMs` while the archiver changes, or fails to add to its timeline. */
  async flushPatiently(timeoutMs: number): Promise<void> {
    const { clock, closed } = this.#parts
    const until = clock.now() + timeoutMs
    while (clock.now() < until && !closed()) {
      const isAnswered = await this.#askForRound({}, until - clock.now()).then(
        () => true,
        () => false,
      )
      if (isAnswered && (this.status?.problem === undefined || this.status.timeline === undefined)) return
      await sleep(clock, ROUND_MS)
    }
  }

  /**
   * The archive of this mesh, as of its last manifest: the present timeline, or the timeline of the wall-clock time `at`.
   * Undefined if this peer lacks the option `archive`. Rejects like ArchiveReader.
   */
  async open(at = Number.POSITIVE_INFINITY): Promise<ArchiveReader | undefined> {
    if (this.#archive === undefined) return undefined
    const own = (await this.#timelines.all()).filter(
      ({ meshId }) => meshId === this.#parts.mesh.registry?.meshId,
    )
    const present = own.find(({ number }) => number === this.status?.timeline) ?? own.at(-1)
    const timeline = own.findLast((each) => each.number <= present!.number && each.at <= at) ?? present
    return timeline && ArchiveReader.of(this.#timelines.storeOf(timeline), timeline)
  }

  /** The archived journals, for `HistoryReader`. Rejects with StoreUnavailable or BadObject. */
  readonly journals: ArchivedJournals = async () => {
    const reader = this.#writer ? new ArchiveReader(this.#writer.catalog) : await this.open()
    return reader?.journals() ?? []
  }

  /** Reads the whole archive. The archiver uploads again what is damaged, as far as the mesh still uses it. */
  async verify(onProgress?: (progress: Progress) => void): Promise<ArchiveVerified> {
    const { objects } = this.#required('verifying the archive')
    const { timeline, manifest } = this.status ?? {}
    const { spoiled, ...verified } = await verifyObjects(objects, this.key(), {
      onProgress,
      timeline,
      manifest,
    }).catch((error: unknown) => Promise.reject(userErrorOf(objects.address, 'verified', error)))
    if (verified.problems.length > 0) await this.#askForRound({ repair: spoiled }, FLUSH_MS).catch(() => {})
    return verified
  }

  /** Lets this mesh begin a timeline after the newest one at its address. Rejects while another mesh renews the lease. */
  async takeOver(): Promise<void> {
    const { mesh, clock, closed } = this.#parts
    const { objects } = this.#required('taking the archive over')
    const acquire = async () => {
      await this.#timelines.all() // Fail for a wrong key before the lease is written with it [one-key-per-address].
      await this.#ownership.acquire()
      return (await this.#timelines.all()).at(-1)
    }
    const last = await acquire().catch((error: unknown) =>
      Promise.reject(userErrorOf(objects.address, 'taken over', error)),
    )
    const isOwn =
      last === undefined || (last.number === this.status?.timeline && last.meshId === mesh.registry?.meshId)
    const result = isOwn ? undefined : await mesh.command({ kind: 'succeed', timeline: idOf(last) })
    if (result?.ok === false)
      throw new MeshError('BAD_INPUT', `the archive was not taken over: ${result.detail}`)
    await this.#ownership.renew().catch(() => {})
    await this.#askForRound({}, FLUSH_MS).catch(() => {})
    await pollUntil(clock, () => !mesh.quota.isSuperseded, 2 * RENEW_MS, closed)
  }

  /** The only way to shorten the retention [retention-belongs-to-archive]. */
  async setRetention(days: number): Promise<void> {
    const retentionMs = retentionMsOf(days)
    checkHost(this.#parts.mesh, 'setting the retention')
    if (!archiverOf(this.#parts.mesh)) this.#required('setting the retention')
    const failure = await this.#askForRound({ retentionMs }, FLUSH_MS).then(
      () => this.status?.problem,
      reasonOf,
    )
    const kept = this.status?.retentionDays
    if (failure !== undefined || kept === undefined)
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `the archive may not have the new retention (${failure ?? 'nobody writes it yet'}). Try again when "mesh archive" shows no problem`,
      )
    if (kept !== retentionMs / DAY_MS)
      throw new MeshError(
        'BAD_INPUT',
        `the archive keeps ${kept} days, because a running peer asks for that (retentionDays, --archive-days). Start the peers with ${days} or without that option, and try again`,
      )
  }

  #required(what: string): ArchiveInit {
    checkHost(this.#parts.mesh, what)
    if (this.#archive !== undefined) return this.#archive
    throw new MeshError(
      'BAD_INPUT',
      `${what} needs its address. Use a peer that has the option archive (--archive)`,
    )
  }

  get #timelines(): Timelines {
    const key = this.key()
    this.#knownTimelines ??= new Timelines(this.#archive!.objects, key)
    return this.#knownTimelines
  }

  get #isArchiver(): boolean {
    const { mesh, closed } = this.#parts
    return this.isSet && !closed() && mesh.admitted && archiverOf(mesh)?.boot === mesh.boot
  }

  async #askForRound(request: ArchiveRound, timeoutMs: number): Promise<void> {
    const { mesh } = this.#parts
    const archiver = archiverOf(mesh)
    if (archiver) this.#takeStatus(await mesh.ask(archiver.peer, ARCHIVE_NOW, request, timeoutMs))
  }

  /** A new archiver that cannot read the archive reports no timeline. Then the former archiver's figures are kept. */
  #takeStatus(told: ArchiveStatus): void {
    const known = told.timeline === undefined && told.address === this.status?.address ? this.status : told
    this.status = { ...known, archiver: told.archiver, problem: told.problem }
    this.#statusAt = this.#parts.clock.now()
  }

  async #run(): Promise<void> {
    const { clock } = this.#parts
    this.#isRunning = true
    let waiting: (() => void)[] = []
    for (let attempt = 1; this.#isArchiver;) {
      const since = clock.now()
      waiting = [...waiting, ...this.#waiting.splice(0)]
      const outcome = await this.#round(attempt)
      if (!this.#parts.closed()) this.#ownership.follow()
      attempt = outcome === 'again' ? attempt + 1 : 1
      const isSoon = outcome === 'again' && attempt * SOON_MS <= ROUND_MS
      if (!isSoon) for (const answer of waiting.splice(0)) answer()
      const pauseMs = isSoon ? SOON_MS : outcome === 'refused' ? REFUSED_MS : ROUND_MS
      if (this.#waiting.length === 0 && this.#isArchiver)
        await this.#wake.wait(Math.max(0, since + pauseMs - clock.now()))
    }
    for (const answer of [...waiting, ...this.#waiting.splice(0)]) answer()
    this.#writer = this.#heldUpSince = this.#newRetentionMs = undefined
    this.#isRunning = false
  }

  /** `attempt` counts from 1, and grows while the rounds end with `again`. */
  async #round(attempt: number): Promise<'done' | 'again' | 'refused'> {
    // A deployment makes a round or two fail. So report a problem only when it has lasted for `ROUND_MS`.
    const ifLasting = (problem: string): string | undefined =>
      attempt * SOON_MS > ROUND_MS ? problem : this.status?.problem
    const now = this.#parts.clock.now()
    this.#heldUpSince ??= now
    const maySkip = now - this.#heldUpSince >= SKIP_AFTER_MS
    try {
      const writer = await this.#openWriter()
      const watermark = await takeWatermark(this.#parts, maySkip)
      if (this.#repair) writer.repair(this.#repair)
      const { retentionMs: own = 0 } = this.#archive!
      const wanted = hostsAndKeepers(this.#parts.mesh.registry!).map(
        ({ peer }) => this.#leastRetentionMs.get(peer) ?? 0,
      )
      writer.retentionMs = Math.max(this.#newRetentionMs ?? writer.retentionMs, own, ...wanted)
      this.#repair = this.#newRetentionMs = undefined
      const hasSkipped = await writer.advance(watermark, maySkip)
      const { awaited, unanswered } = watermark
      if (!hasSkipped && awaited === undefined && unanswered.size === 0) this.#heldUpSince = undefined
      this.#report(
        awaited &&
          ifLasting(`it waits for the journal of ${awaited}, which neither answers nor is recovered`),
      )
      return awaited === undefined && writer.restorable.at(-1)?.to ? 'done' : 'again'
    } catch (error) {
      // Begin a new timeline [damage-ends-timeline], but rarely: a store that spoils every upload would get all data again and
      // again.
      if (error instanceof BadObject && this.#writer) {
        const isRepeated = now - (this.#damaged?.at ?? Number.NEGATIVE_INFINITY) < NEW_TIMELINE_MS
        if (!isRepeated) {
          this.#damaged = { timeline: this.#writer.timeline.number, at: now }
          this.#writer = undefined
          return this.#round(attempt)
        }
      }
      const isForeign = error instanceof ForeignArchive || error instanceof OtherFormat
      const isRefused = isForeign || error instanceof BadObject
      if (isRefused || error instanceof Overtaken) this.#writer = undefined
      if (isForeign) this.status = undefined
      const isTransient = error instanceof Overtaken || hasCode(error, 'MESH_UNAVAILABLE')
      this.#report(isTransient ? ifLasting(reasonOf(error)) : problemOf(error))
      return isRefused ? 'refused' : isTransient ? 'again' : 'done'
    }
  }

  async #openWriter(): Promise<TimelineWriter> {
    const { mesh, clock } = this.#parts
    const { succeeds } = mesh.registry!
    if (this.#writer && succeeds === this.#succeeds) return this.#writer
    this.#writer = undefined
    this.#succeeds = succeeds
    const onProgress = (): void => {
      if (!this.#isArchiver) throw new Overtaken()
      if (clock.now() - this.#reportedAt > 2 * ROUND_MS) this.#report(undefined)
    }
    const { retentionDays } = this.status ?? {}
    const retentionMs = retentionDays ? retentionMsOf(retentionDays) : this.#archive!.retentionMs
    this.#writer = await TimelineWriter.open({
      ...this.#parts,
      timelines: this.#timelines,
      retentionMs,
      damaged: this.#damaged?.timeline,
      onProgress,
      renewLease: () => this.#ownership.renew(),
    })
    return this.#writer
  }

  #report(problem: string | undefined): void {
    const { mesh, clock, closed } = this.#parts
    if (closed()) return
    const writer = this.#writer
    const known = writer && {
      ...figuresOf(writer.catalog, writer.restorable),
      timeline: writer.timeline.number,
    }
    this.#takeStatus({
      address: this.#archive!.objects.address,
      archiver: mesh.self,
      gaps: [],
      bytes: 0,
      ...known,
      ...(known && known.newest === undefined && { firstUpload: writer.progress }),
      uncleaned: writer?.uncleaned,
      ...(writer?.lacks.length && { lacks: writer.lacks }),
      problem,
    })
    this.#reportedAt = clock.now()
    const others = hostsAndKeepers(mesh.registry!).filter(({ peer }) => peer !== mesh.self)
    for (const peer of this.#leastRetentionMs.keys())
      if (!mesh.registry!.peers.has(peer)) this.#leastRetentionMs.delete(peer)
    for (const { peer } of others)
      mesh.ask(peer, ARCHIVED, this.status!, ROUND_MS).then(
        (leastMs) => this.#leastRetentionMs.set(peer, isHost(mesh, peer) ? leastMs : 0),
        () => {}, // The next round sends the status again.
      )
  }
}

function figuresOf(catalog: Catalog, spans: readonly RestorableSpan[]) {
  const reach = reachOf(catalog, spans)
  const { retentionMs } = catalog.summary ?? {}
  return {
    ...reach,
    gaps: reach.gaps.slice(-GAPS_REPORTED),
    manifest: catalog.newest,
    retentionDays: retentionMs && retentionMs / DAY_MS,
  }
}

function problemOf(error: unknown): string {
  if (error instanceof OtherFormat)
    return `${error.message}, so this mesh writes nothing there. ${error.advice}`
  if (!(error instanceof BadObject)) return reasonOf(error)
  return error.mismatch
    ? `${error.message}. An address has one key or none: give the peers the one that it was begun with, or give the mesh another address`
    : `${error.message}, in a timeline that has just replaced a damaged one. Another one begins in ten minutes. Check the store, or give the mesh another address`
}
