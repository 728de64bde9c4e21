// The change feed as an app reads it, through all faults.
//
// - [scan-is-awaited] The loop of an app is no background work, because a request may be waiting for it. So its pass never
//   rests. It lets the event loop come round after each batch, so a call beside it waits for one batch at a time.
// - [feed-fits-class] A reader that has named a class gets only stored states that this class can use. If a state is still at an
//   older host, the reader waits and has its shard moved. A state that cannot be converted is skipped until it is repaired.
// - [finite-feed-is-whole] Without `allowPartial`, a feed that ends fails at such a state, before any cursor has passed it. An error
//   at the end would come only once: the next pass would go on from a later cursor, and succeed without that state.

import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { type ActorKey, nameOfActor } from '../../../../mesh/ids.ts'
import { commandLine } from '../../../api/command-line.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import type { Change, Changes, ChangesOptions } from '../../../api/indexes.ts'
import { checkHost } from '../../../driver/rights.ts'
import { currentScope } from '../../../kernel/call/scope.ts'
import { argumentsIn } from '../../../kernel/call/target.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { Backoff, sleep } from '../../../ports/timing.ts'
import { BUILDING_MS, type QueryParts, RETRY_MS } from '../parts.ts'
import type { WantedState } from '../query-requests.ts'
import { ChangeFeed, type FeedItem, type PassEnd } from './change-feed.ts'
import { cursorOf, type FeedCursor, textOfCursor } from './cursor.ts'
import { changeLoops, type FeedChange, type FeedEntry, feedLoops, type ReadBatch } from './feed-loops.ts'
import { decodeState, whyStranded } from './feed-service.ts'

/** After failures for this long, a feed with `follow` logs a warning, and any other gives up. */
const PATIENCE_MS = 30_000
/** The pause between two passes, so that a busy type is read in batches. */
const PACE_MS = 20
/** A batch ends once its states have this size, so that decoding them takes about a millisecond. */
const BATCH_BYTES = 64 * 1024

export interface Followed {
  readonly type: string
  readonly info: TypeInfo | undefined
  /** The reader has named no class, so it takes each state in the version that its host has. */
  readonly isUntyped: boolean
}

interface ChangePassOptions {
  readonly follow: boolean
  readonly needsWhole: boolean
  readonly flush: boolean
  readonly signal: AbortSignal
}

/** One reader of a feed, pass by pass. */
interface ChangeReader {
  readonly feed: Pick<ChangeFeed, 'end'>
  /** Yields all changes from before the pass began, each with the cursor after it, in batches that are not empty. */
  batches(how: ChangePassOptions): AsyncGenerator<readonly FeedEntry[]>
  /** Resolves when another pass may bring something. */
  changed(): Promise<void>
}

/** To resume a finite pass at another peer, give its `end`, and the last cursor as `after` [finite-pass-keeps-cut]. */
export type RelayedBatch = readonly [changes: readonly FeedEntry[], end: PassEnd | undefined]

/** Throws BAD_INPUT. */
export function changesOf(parts: QueryParts, followed: Followed, options: ChangesOptions): Changes {
  const start = startOf(options)
  return changeLoops(followed.type, options, (signal) =>
    batchesOf(parts, followed, readerOf(parts, followed, start), { ...options, signal }),
  )
}

/** Like {@link changesOf}, for a reader that is in another process or outlasts this peer, and makes the `changeLoops` itself. */
export function relayedChangesOf(
  parts: QueryParts,
  followed: Followed,
  options: ChangesOptions,
  end: PassEnd | undefined,
): AsyncIterable<RelayedBatch> {
  const start = startOf(options)
  return feedLoops<RelayedBatch>(followed.type, options, (signal) => {
    const reader = readerOf(parts, followed, start)
    reader.feed.end = end
    const next = batchesOf(parts, followed, reader, { ...options, signal })
    return () => next().then((changes) => changes && [[changes, reader.feed.end]])
  })
}

function startOf({ after }: ChangesOptions): FeedCursor | undefined {
  refuseInTransaction()
  return after === undefined || after === null ? undefined : cursorOf(after)
}

function batchesOf(
  parts: QueryParts,
  { type, info }: Followed,
  reader: ChangeReader,
  { follow = true, allowPartial, signal }: ChangesOptions & { readonly signal: AbortSignal },
): ReadBatch<FeedEntry> {
  async function* read(): AsyncGenerator<readonly FeedEntry[], undefined> {
    for (let flush = true; !signal.aborted; flush = false) {
      yield* reader.batches({ follow, needsWhole: !follow && !allowPartial, flush, signal })
      if (info === undefined) checkKnown(parts, type)
      if (!follow) return
      await Promise.all([parts.readers.waiting(reader.changed()), sleep(parts.clock, PACE_MS)])
    }
  }
  const batches = read()
  return async () => (await parts.readers.reading(batches.next())).value
}

function readerOf(
  parts: QueryParts,
  { type, info, isUntyped }: Followed,
  start: FeedCursor | undefined,
): ChangeReader {
  const feed = new ChangeFeed(parts, type, start)

  const own = isUntyped ? undefined : info
  const want: WantedState = { kind: 'states', version: own?.version }
  const leftOut: FeedEntry[] = []

  /** Whether a reader without a class gets this state in an old shape, because no host can convert it. */
  function isUnconverted({ actor, latest: [, , content] }: FeedItem): boolean {
    if (!isUntyped || content === undefined) return false
    if (content.unfit !== undefined) return true
    const isOlder = info !== undefined && content.version < info.version
    return isOlder && whyStranded(parts, parts.mesh.registry!.shards.of(actor)!) !== ''
  }

  async function* usableItems({
    flush,
    follow,
    needsWhole,
  }: ChangePassOptions): AsyncGenerator<readonly FeedItem[]> {
    for await (const { items } of feed.pass({ want, flush, isAwaited: true, keepsCut: !follow })) {
      const usable: FeedItem[] = []
      for (const item of items) {
        const canUse = isUsable(parts, own, item)
        const isGiven = canUse === true || (await canUse)
        if (needsWhole && (!isGiven || isUnconverted(item))) throw new UnconvertedState(item) // [finite-feed-is-whole]
        if (isGiven) usable.push(item)
        else leftOut.push({ leftOut: nameOfActor(item.actor) })
      }
      const skipped = items.find((item, n) => item !== usable[n])
      if (skipped !== undefined)
        parts.logger.warn(
          { actor: skipped.actor, skipped: items.length - usable.length },
          `the changes of ${type} go on without states that cannot be converted. Each comes when it is repaired: "${commandLine('mesh actors migrate', [type])}" lists them`,
        )
      yield usable
    }
  }

  function changeOf(item: FeedItem, cursor: string): FeedChange {
    const {
      actor,
      latest: [, , content],
    } = item
    if (own && content && content.version > own.version)
      throw new MeshError(
        'BAD_INPUT',
        `the feed cannot go on with ${actor}: its state has version ${content.version} of ${type}, but the reader has version ${own.version}. Read it with the newer class`,
      )
    const { state, version, init, fields = [] } = content ? decodeState(parts, actor, content) : {}
    return {
      name: nameOfActor(actor),
      state,
      version,
      args: argumentsIn(init, parts.makeRef),
      fields,
      cursor,
      ...(isUnconverted(item) && { isUnconverted: true }),
    }
  }

  /** The first few of `items`, from that one on. A state that throws begins a batch, so that the reader gets all changes before it. */
  function batchOf(items: readonly FeedItem[], from: number): readonly Change[] {
    const batch: Change[] = []
    try {
      for (let total = 0; from + batch.length < items.length && total < BATCH_BYTES;) {
        const item = items[from + batch.length]!
        batch.push(changeOf(item, item.cursor()))
        total += item.latest[2]?.state?.[0].length ?? 0
      }
    } catch (error) {
      if (batch.length === 0) throw error
    }
    return batch
  }

  return {
    feed,
    changed: () => feed.changed(),
    async *batches(how) {
      // Hold each item back, so that the last one gets the pass's final cursor, with which compaction causes no repeats. A finite
      // pass yields each item at once and the last one again, and `onceEach` joins those two.
      let held: FeedItem | undefined
      for await (const items of wholePass(parts, type, how, () => usableItems(how))) {
        if (leftOut.length > 0) yield leftOut.splice(0)
        const due = how.follow && held ? [held, ...items] : [...items]
        held = how.follow ? due.pop() : (due.at(-1) ?? held)
        let from = 0
        do {
          const batch = batchOf(due, from)
          from += batch.length
          if (batch.length > 0) yield batch
          await parts.pause() // [scan-is-awaited]
        } while (from < due.length)
      }
      if (held) yield [changeOf(held, textOfCursor(feed.cursor!))]
    },
  }
}

/** Throws BAD_INPUT. */
export function refuseInTransaction(): void {
  if (currentScope()?.transaction === undefined) return
  throw new MeshError(
    'BAD_INPUT',
    'a transaction cannot read stored states or their feed, which have neither its changes nor its locks. Call a read-only method of each actor',
  )
}

/** Throws UNKNOWN_TYPE if no host has ever had the type. Catch up with the registry first. */
export function checkKnown({ mesh }: Pick<QueryParts, 'mesh'>, type: string): void {
  if (!mesh.registry!.shards.types.has(type))
    throw new MeshError('UNKNOWN_TYPE', `no host has had a class ${type}. "mesh status" shows the types`)
}

/** Throws if this peer may not see states. `what` names the operation in the error. */
export function checkReader({ mesh, checkOpen }: QueryParts, what: string): void {
  checkOpen()
  checkHost(mesh, what)
}

/** Whether `own`, the reader's class, can use the state [feed-fits-class]. Throws or rejects if it has yet to be converted. */
export function isUsable(
  parts: QueryParts,
  own: TypeInfo | undefined,
  { actor, latest: [, , content] }: Omit<FeedItem, 'cursor'>,
): boolean | Promise<boolean> {
  const { mesh, shapes, types, elsewhere } = parts
  if (own === undefined || content === undefined) return true
  if (content.unfit !== undefined) return false
  const [{ version }, [bytes, fields]] = [content, content.state!]
  const isDowngrade = mesh.registry!.shards.types.get(own.name)?.downgradeTo !== undefined
  if (isDowngrade && version !== own.version)
    throw new Error(
      `the states of ${own.name} are being taken back, and ${actor} has version ${version} at present`,
    )
  // Let a newer or an oversized state through: the caller throws a better error when it decodes the state.
  if (version > own.version || bytes.length === 0) return true
  const isHosted = types.find(own.name)?.type === own.type
  if (isHosted && content.owner === mesh.boot && version === own.version) return true
  if (shapes.fits(own, { version, fields })) return true
  const shard = mesh.registry!.shards.of(actor)!
  return shapes.canUse(own, actor, decodeState(parts, actor, content)).then((canUse) => {
    if (canUse || whyStranded(parts, shard)) return canUse
    if (isHosted && !isDowngrade) elsewhere.move(shard, ({ peer }) => peer === mesh.self)
    throw new Error(`${actor} is at a host with an older class, which cannot convert its state`)
  })
}

export const unusable = (actor: ActorKey, why: string): Error =>
  new MeshError('ACTOR_UNAVAILABLE', `the state of ${actor} ${why}`, {
    why: `its state ${why}`,
    since: 0,
    executed: 'no',
  })

/** Ends a pass that needs every state. The pass is repeated for a while, because the cause may be a host that restarts. */
class UnconvertedState extends Error {
  readonly actor: ActorKey

  constructor({ actor, latest: [, , content] }: FeedItem) {
    super(content?.unfit ?? 'it has no host that could do that')
    this.actor = actor
  }
}

/** Makes passes until one is complete. */
async function* wholePass(
  parts: QueryParts,
  type: string,
  { follow, signal }: ChangePassOptions,
  pass: () => AsyncIterable<readonly FeedItem[]>,
): AsyncGenerator<readonly FeedItem[]> {
  const { clock, logger } = parts
  const pause = new Backoff(...RETRY_MS)
  for (let failedAt: number | undefined; ; await sleep(clock, pause.next())) {
    signal.throwIfAborted()
    checkReader(parts, 'reading changes')
    try {
      for await (const items of pass()) {
        yield items
        failedAt = undefined
        pause.reset()
      }
      return
    } catch (cause) {
      if (hasCode(cause, 'CURSOR_EXPIRED')) throw cause
      failedAt ??= clock.now()
      if (cause instanceof UnconvertedState && clock.now() - failedAt >= BUILDING_MS)
        throw unusable(
          cause.actor,
          `cannot be converted: ${cause.message}. "${commandLine('mesh actors migrate', [type])}" says what to do. With allowPartial: true, the feed goes on`,
        )
      if (clock.now() - failedAt < PATIENCE_MS) continue
      const text = `the changes of ${type} cannot be read at present: ${reasonOf(cause)}. "mesh status" says what is missing`
      if (!follow) throw new MeshError('MESH_UNAVAILABLE', text, { cause })
      logger.warn({}, text)
      failedAt = Number.POSITIVE_INFINITY
    }
  }
}
