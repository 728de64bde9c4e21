// Counts the open workflows in this host's shards, without starting an actor. Memory and the lists of due times say which actors
// may have workflows, so only their records are read. An actor is read once, and again only after it has changed. The
// census runs on request, and is forgotten a minute after the last request.

import { NEVER } from '../../../checkpoint/records/records.ts'
import type { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import type { Segment, ShardEntry } from '../../../mesh/registry/types.ts'
import type { OpenWorkflow, WorkflowCount, WorkflowWait } from '../../api/workflow-types.ts'
import type { HostParts, Resident } from '../../kernel/host/residents.ts'
import { useOf } from '../../kernel/storage/compaction/uses.ts'
import { type DueActor, FIRST_DUE } from '../../kernel/storage/inventory/cold-segment-inventory.ts'
import type { PassiveActor } from '../../kernel/storage/read/passive.ts'
import { restore } from '../../kernel/storage/read/restore.ts'
import { within } from '../../ports/timing.ts'
import {
  addCount,
  COUNT_WAIT_MS,
  comparePlaces,
  type HostedWorkflows,
  oldestOf,
  placeInList,
  type WorkflowListPosition,
  type WorkflowsWanted,
} from './open-workflow-requests.ts'
import { isOpen, type StepEntry, workflowsIn } from './workflow-table.ts'

/** Each counted actor takes some hundred bytes until the census is forgotten. */
const MOST_ACTORS = 100_000
const FORGET_MS = 60_000
const NAMES_PER_PAGE = 1000
/** Few, because the actors' states are in memory together, and their sizes are not known before. */
const READS_AT_A_TIME = 8
/** Checking this many actors for a change takes about a millisecond. */
const CHECKS_PER_TURN = 2000
const MOST_WAITS = 3
const ERROR_LENGTH = 200

type RecordNumber = Pick<PassiveActor, 'incarnation' | 'sequence'>

const isSameRecord = (a: RecordNumber | undefined, b: RecordNumber | undefined): boolean =>
  a !== undefined && a.incarnation === b?.incarnation && a.sequence === b.sequence

interface ShardCensus {
  readonly shard: ShardEntry
  /** The record that was read. Undefined if the name had none. */
  readonly record: RecordNumber | undefined
  /** The record was in a segment. It stays the newest until the shard's segments change, or the actor comes into memory. */
  readonly isInSegment: boolean
  readonly workflows: readonly OpenWorkflow[]
}

export class WorkflowCensus {
  readonly #init: HostParts
  /** Undefined once the census is forgotten, which also ends a running `#count`. */
  #counted: Map<ActorKey, ShardCensus> | undefined
  #counting: Promise<string> | undefined
  #forgetting: { cancel(): void } | undefined

  constructor(init: HostParts) {
    this.#init = init
  }

  async answer({ type, method, after, limit }: WorkflowsWanted): Promise<HostedWorkflows> {
    const { clock, mesh, boot } = this.#init
    this.#forgetting?.cancel()
    this.#forgetting = clock.setTimer(FORGET_MS, () => this.stop())
    const counted = this.#counted ?? new Map<ActorKey, ShardCensus>()
    this.#counted = counted
    this.#counting ??= this.#count(counted)
      .catch(reasonOf)
      .finally(() => {
        this.#counting = undefined
      })
    const doubt = await within(clock, this.#counting, COUNT_WAIT_MS, 'it is still counting')
    const counts = new Map<string, WorkflowCount>()
    let page: OpenWorkflow[] = []
    /** Once the page is full: the place of its last workflow. */
    let end: WorkflowListPosition | undefined
    for (const { shard, workflows } of counted.values()) {
      if (mesh.registry?.shards.get(shard.key)?.owner !== boot) continue
      for (const each of workflows) {
        const retrying = each.waitsFor.some(({ error }) => error !== undefined) ? 1 : 0
        addCount(counts, {
          type: each.type,
          method: each.method,
          open: 1,
          retrying,
          oldestAt: each.startedAt,
        })
        if (each.type !== (type ?? each.type) || each.method !== (method ?? each.method)) continue
        const place = placeInList(each)
        if ((!after || comparePlaces(place, after) > 0) && (!end || comparePlaces(place, end) < 0))
          page.push(each)
      }
      if (page.length <= 2 * limit) continue
      page = oldestOf(page, limit)
      end = page.map(placeInList).at(-1)
    }
    return { counts: [...counts.values()], workflows: oldestOf(page, limit), doubt }
  }

  stop(): void {
    this.#forgetting?.cancel()
    this.#counted = undefined
  }

  /** Brings `counted` up to date. Resolves with the reason why workflows may be missing, or with an empty text. */
  async #count(counted: Map<ActorKey, ShardCensus>): Promise<string> {
    const { residents, mesh, slicing } = this.#init
    const names = await this.#candidates()
    let doubt = names.size > MOST_ACTORS ? `it counts those of only ${MOST_ACTORS} actors` : ''
    for (const key of counted.keys()) if (!names.has(key)) counted.delete(key)
    const changed: ActorKey[] = []
    let checked = 0
    for (const key of names) {
      if (!this.#isUnchanged(key, counted.get(key))) changed.push(key)
      if (++checked % CHECKS_PER_TURN === 0) await slicing.pause()
    }
    const read = async (key: ActorKey): Promise<void> => {
      if (residents.shardOf(key) === undefined) return
      try {
        counted.set(key, await residents.with(key, (resident) => this.#read(resident, counted.get(key))))
      } catch (error) {
        doubt ||= `${key} cannot be read: ${reasonOf(error)}`
      }
    }
    for (const left = changed.values(); ;) {
      const some = Array.from({ length: READS_AT_A_TIME }).flatMap(() => left.next().value ?? [])
      if (this.#counted !== counted) return 'its count was interrupted'
      if (some.length === 0) return doubt
      await mesh.background.spendAwaited('backfill', some.length)
      await Promise.all(some.map(read))
    }
  }

  /** Whether `before` still holds, as far as memory can tell. After an accepted loss, a record's number may be used again. */
  #isUnchanged(key: ActorKey, before: ShardCensus | undefined): boolean {
    const { residents } = this.#init
    const shard = before && residents.shardOf(before.shard.key)
    if (before === undefined || shard?.epoch !== before.shard.epoch) return false
    const resident = residents.inMemory(key, shard)
    if (resident === undefined) return before.isInSegment && before.shard.segments === shard.segments
    return shard.losses === before.shard.losses && isSameRecord(before.record, resident.last)
  }

  /** The actors that may have workflows. Some turn out to have none, because a newer record has ended them. */
  async #candidates(): Promise<ReadonlySet<ActorKey>> {
    const { residents, reader, mesh, boot } = this.#init
    const names = new Set(residents.withSections().take(MOST_ACTORS + 1))
    const own = [...(mesh.registry?.shards.values() ?? [])].filter(({ owner }) => owner === boot)
    const unread = own.map((shard) => ({
      ...shard,
      segments: shard.segments.filter((each) => mayHaveWorkflows(each) && !residents.isInMemory(each, shard)),
    }))
    const journals = new Set(unread.flatMap(({ segments }) => segments.map(({ journal }) => journal)))
    for (const journal of Array.from(journals, (key) => mesh.registry!.journals.get(key)!)) {
      const { extent, shards } = useOf(journal, unread)!
      const add = async (from: DueActor, until: number): Promise<void> => {
        for (
          let after: DueActor | undefined = from;
          after && after[0] <= until && names.size <= MOST_ACTORS;
        ) {
          const lines = await reader.due(extent, after, NAMES_PER_PAGE)
          for (const [at, key] of lines)
            if (at <= until && names.size <= MOST_ACTORS && shards.has(mesh.registry!.shards.keyOf(key)))
              names.add(key)
          after = lines.at(-1)
        }
      }
      // An actor that was awake may have workflows, too. The list has its block's number in place of a due time.
      await add(FIRST_DUE, extent.length)
      await add([NEVER, FIRST_DUE[1]], NEVER)
    }
    return names
  }

  async #read(
    { key, shard, last, newest, written, activation }: Resident,
    before: ShardCensus | undefined,
  ): Promise<ShardCensus> {
    const log = activation?.log.now
    if (last === undefined) return { shard, record: undefined, isInSegment: false, workflows: [] }
    const record = { incarnation: last.incarnation, sequence: last.sequence }
    if (log !== undefined) return { shard, record, isInSegment: false, workflows: openIn(key, log.taskQueue) }
    const found = { shard, record, isInSegment: newest !== undefined }
    if (before && isSameRecord(before.record, record)) return { ...found, workflows: before.workflows }
    if (last.absence || (newest?.wakeAt !== undefined && !newest.hasWaitingWork))
      return { ...found, workflows: [] }
    const { taskQueue, bytes } = await restore(
      this.#init,
      key,
      { ...written!, incarnation: last.incarnation },
      true,
    )
    await this.#init.mesh.background.spendAwaited('backfill', 0, bytes)
    return { ...found, workflows: openIn(key, taskQueue) }
  }
}

/** The actor's open workflows, without the failed ones, which are listed as dead letters. */
const openIn = (actor: ActorKey, taskQueue: TaskQueue): readonly OpenWorkflow[] =>
  workflowsIn(taskQueue)
    .all()
    .filter(({ head }) => head.failure === undefined)
    .map(({ head: { id, method, startedAt, isCancelled }, steps }) => ({
      type: typeOfActor(actor),
      name: nameOfActor(actor),
      id,
      method,
      status: isCancelled ? 'cancelled' : 'running',
      startedAt,
      waitsFor: [...steps.values()]
        .filter(isOpen)
        .sort((a, b) => b.errors.length - a.errors.length)
        .slice(0, MOST_WAITS)
        .map(waitOf),
    }))

const waitOf = ({ name, kind, isRunning, at, dueAt, errors }: StepEntry): WorkflowWait => ({
  name,
  kind,
  status: isRunning ? 'running' : 'waiting',
  since: at,
  ...(Number.isFinite(dueAt) && { dueAt: dueAt! }),
  ...(errors.length > 0 && { error: errors.at(-1)!.text.slice(0, ERROR_LENGTH).toWellFormed() }),
})

/** False if the segment lists neither waiting work nor an actor that was awake, which is due at the number of its block. */
const mayHaveWorkflows = ({ length, survey, dueFrom = 0 }: Segment): boolean =>
  length > 0 && (survey !== 'plain' || dueFrom <= length)
