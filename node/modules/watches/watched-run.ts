// One run of a watched method. It is a read without a caller: it is no `PendingCall`, and does not count as a use of the actor.

import { encode } from '../../../checkpoint/records/codec.ts'
import { writingFor } from '../../../checkpoint/records/writing-mesh.ts'
import { nameOfActor } from '../../../mesh/ids.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { methodRan } from '../../api/channels.ts'
import { MeshError } from '../../api/errors.ts'
import { joinLineages, lineageOf } from '../../api/lineage.ts'
import { RECORD } from '../../api/watch.ts'
import {
  type EndPoisonCheck,
  quarantinedError,
  workOf,
} from '../../kernel/activation/poison/poison-checks.ts'
import type { Companion, CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import { errorType, publishRun } from '../../kernel/activation/run/measured.ts'
import { notFound } from '../../kernel/call/call-errors.ts'
import { ownScope } from '../../kernel/call/scope.ts'
import {
  ExecutorLost,
  type MethodOutcome,
  type MethodSuccess,
  RunAgain,
  type StateVersion,
  versionOf,
} from '../../kernel/execute/executor.ts'
import { explain } from '../../kernel/execute/method-errors.ts'
import { type ErrorFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import { listsOf } from '../../kernel/task-queue/task-queue-draft.ts'
import { isStandIn } from '../../kernel/type/actor-entry.ts'
import { billedTime } from '../../ports/timing.ts'
import { tracing } from '../../ports/tracing.ts'
import { mark } from '../../scheduling/blocked-loop.ts'
import type { Feed, ResultOrigin } from './feed.ts'
import type { WatchWork } from './live-query.ts'
import { whyNoQuery } from './query.ts'
import type { WatchReading } from './reading.ts'
import type { AsOfCut, RecentCommits } from './recent-commits.ts'

interface WatchedParts extends CompanionParts {
  readonly commits: RecentCommits
  readonly overtakes: boolean
  /** Whether the feed's results may be shown before they are durable [watch-only-committed]. */
  readonly runsAhead: (feed: Feed) => boolean
}

const newestRecordOf = (feeds: readonly Feed[]): number =>
  feeds.reduce((last, { newest }) => Math.max(last, newest?.record ?? 0), 0)

/** The companion that runs the watched methods of one object. Use `live.companion(WatchedRuns)`. */
export class WatchedRuns implements Companion {
  readonly #actor: CompanionParts
  readonly #runsAhead: WatchedParts['runsAhead']
  #running = 0

  static make(actor: CompanionParts): WatchedRuns {
    return new WatchedRuns(actor)
  }

  constructor(actor: CompanionParts) {
    const isRelaxed = !isStandIn(actor.entry) && actor.info.mayDefer
    this.#actor = actor
    this.#runsAhead = (feed) => isRelaxed && !feed.isSynced
  }

  /** Whether a watched method runs or waits for an input. A live query does so after `read` has given the turn back. */
  get isBusy(): boolean {
    return this.#running > 0
  }

  /** Does the work as soon as reads may run. */
  read(commits: RecentCommits, work: WatchWork): Promise<void> {
    const actor = this.#actor
    return actor.read((overtakes) => {
      const parts = { ...actor, commits, overtakes, runsAhead: this.#runsAhead }
      const run = (feed: Feed, reading: WatchReading): Promise<boolean> => {
        this.#running++
        return runWatched(parts, feed, reading).finally(() => this.#running--)
      }
      return work(run, (feeds) =>
        Promise.all([
          actor.log.whenDurable(newestRecordOf(feeds.filter((feed) => !this.#runsAhead(feed)))),
          actor.whenVisible(newestRecordOf(feeds)),
        ]),
      )
    })
  }
}

/** Runs the feed's method in a turn, under a poison check if it is a suspect. False after a lost object or a cancellation. */
async function runWatched(parts: WatchedParts, feed: Feed, reading: WatchReading): Promise<boolean> {
  const { entry, services, log } = parts
  const work = () => workOf(feed)
  let endPoisonCheck: EndPoisonCheck | undefined
  if (
    feed.isSuspect ||
    services.poisonChecks.isExpected(entry, work) ||
    services.poisonChecks.lostWith(entry, work) > 0
  ) {
    endPoisonCheck = await services.poisonChecks.begin(entry, work())
    if (endPoisonCheck === undefined) {
      feed.fail(toFrame(quarantinedError(entry, work())), log.durable)
      return true
    }
  }
  try {
    const hasRun = await runInTurn(parts, feed, reading)
    feed.isSuspect &&= !hasRun
    return hasRun
  } catch (error) {
    if (!(error instanceof ExecutorLost)) throw error
    feed.isSuspect = true
    endPoisonCheck?.(true)
    return false
  } finally {
    reading.end()
    endPoisonCheck?.()
  }
}

async function runInTurn(parts: WatchedParts, feed: Feed, reading: WatchReading): Promise<boolean> {
  try {
    return await parts.services.turns.take(() => parts.mayRead() && run(parts, feed, reading))
  } catch (error) {
    if (!(error instanceof RunAgain)) throw error
    return !parts.overtakes && runInTurn(parts, feed, reading) // The next pass waits for its turn again.
  }
}

function run(parts: WatchedParts, feed: Feed, reading: WatchReading): boolean | Promise<boolean> {
  const { entry, info, executor, log, services, spoil, overtakes } = parts
  const { clock, mesh } = services
  const { method, args, trace } = feed
  const asOf = stateFor(parts, reading.cut)
  const base = { ...versionOf(asOf.image ?? log), sequence: log.sequence }
  const own = { record: log.sequence, lineage: parts.runsAhead(feed) ? lineageNow(parts) : undefined }
  if (asOf.image?.absence && !info.hasStandIns) {
    feed.threw(toFrame(notFound(entry.key, info.creates)), own, asOf.committed)
    return true
  }
  if (method === RECORD) {
    feed.take(
      { result: encode(base.sequence), patches: undefined, hasCalledOut: false },
      own,
      base.copy,
      asOf,
    )
    return true
  }
  const since = clock.now()
  feed.ranAt = since
  const billedSince = billedTime(clock)
  // Only the first run is traced, because later ones serve all watchers.
  const span = trace && tracing.tracer?.run({ type: info.name, method }, trace)
  feed.trace = undefined
  const take = (outcome: MethodOutcome): true => {
    const ofInputs = Array.from(reading.outcomes.values(), (read) => read?.lineage)
    const origin = ofInputs.length === 0 ? own : { ...own, lineage: joinLineages([own.lineage, ...ofInputs]) }
    const error = 'error' in outcome ? outcome.error : errorOfTaking(parts, feed, outcome, origin, base, asOf)
    if (error !== undefined) feed.threw(error, origin, asOf.committed)
    if ('error' in outcome && !overtakes) spoil() // [failure-discards-object]: it may have left fields half changed
    feed.ranMs = reading.isDetached ? reading.end() : billedTime(clock) - billedSince
    span?.end(error && errorType(error))
    if (!methodRan.hasSubscribers) return true
    const actor = { peer: mesh.self, type: info.name, name: nameOfActor(entry.key) }
    const durationMs = reading.isDetached ? feed.ranMs : clock.now() - since
    publishRun({ ...actor, method, by: 'watch', waitedMs: 0, durationMs }, error)
    return true
  }
  const { cancellation } = reading
  const ifAsync = whyNoQuery(info, method)
  const scope = {
    ...ownScope(entry.key),
    cancellation,
    interceptor: ifAsync === undefined ? reading : undefined,
    gate: () =>
      Promise.reject(ifAsync ? new MeshError('UNKNOWN_METHOD', ifAsync) : notLive(entry.key, method)),
    lists: listsOf((asOf.image ?? log).taskQueue, parts.info, parts.services.taskQueue),
    span,
  }
  mark()
  reading.begin()
  const outcome = executor.run({
    kind: 'tracked',
    ifAsync,
    method,
    args,
    base,
    scope,
    overtakes,
    detach: reading.detach,
  })
  mark(entry.key, method)
  if (!(outcome instanceof Promise)) return take(outcome)
  base.copy.hold() // The result may point into this copy, which must not change meanwhile.
  return new Promise<boolean>((resolve, reject) => {
    cancellation.listen(() => resolve(false))
    outcome.then((ended) => resolve(!cancellation.isCancelled && take(ended))).catch(reject)
  }).finally(() => base.copy.letGo())
}

/** The lineage of the actor's newest record. A client may get it, so it has a hash in place of the actor's name. */
function lineageNow({ entry, log }: WatchedParts): string {
  const { sequence, loadedFrom } = log
  const unsaved = Number(sequence > Math.max(log.durable, log.undeferred))
  const actor = hash53(`${entry.incarnation} ${entry.key}`)
  return lineageOf([
    actor,
    entry.epoch,
    sequence,
    unsaved,
    loadedFrom.epoch,
    loadedFrom.sequence,
    entry.recoveries ?? 0,
  ])
}

/** The state to read at `cut`. An image that this object cannot run on is replaced by the present state [missing-image-shows]. */
function stateFor({ entry, info, commits }: WatchedParts, cut: number | undefined): AsOfCut {
  const asOf = commits.asOf(entry.key, cut)
  if (asOf.image === undefined) return asOf
  const fits = isStandIn(entry) ? !info.hooks.has('onActivate') : asOf.image.incarnation === entry.incarnation
  return fits ? asOf : commits.asOf(entry.key, undefined)
}

/** The error of a watched method's gate, which everything passes that leaves the method, except the reads that inputs answer. */
const notLive = (actor: string, method: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${actor}.${method} is watched, so it can only await reads, stored states, and the pages, rows and counts of indexes. These run it again when they change. Use one of them instead of a feed, a watch or a status`,
  )

function errorOfTaking(
  { info, services }: WatchedParts,
  feed: Feed,
  done: MethodSuccess,
  origin: ResultOrigin,
  base: StateVersion,
  asOf: AsOfCut,
): ErrorFrame | undefined {
  try {
    writingFor(services.mesh, () => feed.take(done, origin, base.copy, asOf))
    return undefined
  } catch (error) {
    return toFrame(explain(info, feed.method, error))
  }
}
