// The change feed as an app reads it: one change at a time, through all faults.

import type { Stored } from '../../../checkpoint/records/replay.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { type ActorKey, nameOfActor } from '../../../mesh/ids.ts'
import {
  BadInputError,
  CursorExpiredError,
  MeshUnavailableError,
  UnknownTypeError,
} from '../../api/errors.ts'
import type { Change, ChangesOptions } from '../../api/indexes.ts'
import { checkHost } from '../../driver/rights.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import { feedLoops } from '../call/feed-loops.ts'
import { besideCalls } from '../call/scope.ts'
import { argumentsIn } from '../call/target.ts'
import { inCurrentVersion } from '../execute/migration.ts'
import { NAMES_PER_BATCH } from '../messages/query-requests.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { ChangeFeed, type FeedItem } from './change-feed.ts'
import { type Cursor, cursorOf, textOfCursor } from './cursor.ts'
import { decodeState } from './feed-service.ts'
import { ANSWER_MS, type QueryParts, RETRY_MS } from './parts.ts'
import type { PresentClasses } from './present-classes.ts'

/** Without progress for this long, a feed that follows warns, and any other gives up. */
const PATIENCE_MS = 30_000
/** Between two passes, so that a busy type is read in batches. */
export const PACE_MS = 20

export interface Followed {
  readonly type: string
  /** Without a class, states come as they are stored. */
  readonly info: TypeInfo | undefined
  /** The reader has named no class, so it also takes states of a newer one. */
  readonly isUntyped: boolean
}

export interface SizedChange {
  readonly change: Omit<Change, 'cursor'>
  /** Of the encoded state. */
  readonly bytes: number
}

interface Reading {
  readonly follow: boolean
  readonly flush: boolean
  readonly signal: AbortSignal
}

/** One reader of a feed, pass by pass. */
export interface ChangeReader {
  readonly feed: Pick<ChangeFeed, 'hasAllStates' | 'progress'>
  /** That after the last complete pass. */
  readonly cursor: string
  /** All changes from before it began, each with the cursor after it. */
  pass(how: Reading): AsyncGenerator<SizedChange & Pick<Change, 'cursor'>>
  /** The present states of these actors, whether they have changed or not. Makes one attempt. */
  present(actors: readonly ActorKey[]): AsyncGenerator<SizedChange>
  /** Resolves when another pass may bring something. */
  changed(): Promise<void>
}

/** Throws BadInputError. */
export function changesOf(
  parts: QueryParts,
  classes: PresentClasses,
  followed: Followed,
  options: ChangesOptions,
): AsyncIterable<Change> {
  const { type, info } = followed
  const { after, follow = true } = options
  const start = after === undefined || after === null ? undefined : cursorOf(after)

  async function* read(signal: AbortSignal): AsyncGenerator<Change, undefined> {
    const reader = readerOf(parts, classes, followed, start)
    for (let flush = true; !signal.aborted; flush = false) {
      for await (const { change, cursor } of reader.pass({ follow, flush, signal }))
        yield { ...change, cursor }
      if (info === undefined && !parts.mesh.registry!.shards.types.has(type))
        throw new UnknownTypeError(`no host has had a class ${type}. "mesh status" shows the types`)
      if (!follow) return
      await Promise.all([parts.readers.waiting(reader.changed()), sleep(parts.clock, PACE_MS)])
    }
  }

  return feedLoops(type, options, (signal) => {
    const changes = read(signal)
    return async () => (await parts.readers.reading(changes.next())).value
  })
}

export function readerOf(
  parts: QueryParts,
  classes: PresentClasses,
  { type, info, isUntyped }: Followed,
  start: Cursor | undefined,
): ChangeReader {
  const feed = new ChangeFeed(parts, type, start)

  async function changeOf({ actor, latest: [, , encoded] }: Omit<FeedItem, 'cursor'>): Promise<SizedChange> {
    const stored = encoded && decodeState(parts, actor, encoded)
    const unfit = (cause: unknown): never => {
      throw new BadInputError(`the feed cannot go on with ${actor}: ${reasonOf(cause)}`, { cause })
    }
    const isConverted = stored && info && !(isUntyped && stored.version > info.version)
    const convert = async (info: TypeInfo, stored: Stored): Promise<Stored> => {
      const migrated = besideCalls(() => inCurrentVersion(info, stored, parts.makeRef))
      return { ...migrated, state: await classes.stateOf(info, actor, migrated) }
    }
    const shown = isConverted ? await convert(info, stored).catch(unfit) : stored
    const { state, version, init, fields = [] } = shown ?? {}
    const change = {
      name: nameOfActor(actor),
      state,
      version,
      args: argumentsIn(init, parts.makeRef),
      fields,
    }
    return { change, bytes: encoded?.[0].length ?? 0 }
  }

  return {
    feed,
    get cursor() {
      return textOfCursor(feed.cursor!)
    },
    changed: () => feed.changed(),
    async *pass(how) {
      // The last item of a pass gets its final cursor, with which compaction causes no repeats.
      let held: FeedItem | undefined
      for await (const item of wholePass(parts, feed, type, how)) {
        if (held) yield { ...(await changeOf(held)), cursor: textOfCursor(held.cursor()) }
        held = item
      }
      if (held) yield { ...(await changeOf(held)), cursor: this.cursor }
    },
    async *present(actors) {
      await parts.mesh.catchUp(ANSWER_MS) // [feed-never-goes-back]
      for (let from = 0; from < actors.length; )
        for await (const portion of feed.latest(actors.slice(from, from + NAMES_PER_BATCH), {
          isBackground: false,
        }))
          for (const latest of portion) yield await changeOf({ actor: actors[from++]!, latest: latest! })
    },
  }
}

/** Makes passes until one is complete. */
async function* wholePass(
  { mesh, clock, cipher, logger, checkOpen }: QueryParts,
  feed: ChangeFeed,
  type: string,
  { follow, flush, signal }: Reading,
): AsyncGenerator<FeedItem> {
  const pause = new Backoff(...RETRY_MS)
  for (let failedAt: number | undefined; ; await sleep(clock, pause.next())) {
    signal.throwIfAborted()
    checkOpen()
    checkHost(mesh, 'reading changes')
    if (mesh.registry?.keyId !== undefined && cipher === undefined)
      throw new BadInputError(
        `the states of ${type} are encrypted. Read their changes at a peer with the key`,
      )
    try {
      for await (const { items } of feed.pass({ flush })) {
        yield* items
        failedAt = undefined
        pause.reset()
      }
      return
    } catch (cause) {
      if (cause instanceof CursorExpiredError) throw cause
      failedAt ??= clock.now()
      if (clock.now() - failedAt < PATIENCE_MS) continue
      const text = `the changes of ${type} cannot be read at present: ${reasonOf(cause)}. "mesh status" says what is missing`
      if (!follow) throw new MeshUnavailableError(text, { cause })
      logger.warn({}, text)
      failedAt = Number.POSITIVE_INFINITY
    }
  }
}
