// Finds a log wherever the mesh still has it: in the store or among the retained logs (node/driver/retained-logs.ts), of
// this peer or of another host. Retained blocks have no proofs, so only hosts are asked, and only hosts may ask.

import { type ObjectStore, StoreUnavailable, WHOLE } from '../../../../checkpoint/archive/object-store.ts'
import { BadObject, PartStore } from '../../../../checkpoint/archive/parts.ts'
import { StoredLog } from '../../../../checkpoint/archive/stored-log.ts'
import { bytes, count, list, nullable, object, text, tuple } from '../../../../checkpoint/shapes.ts'
import { DamagedCopyError, reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import type { LogKey, PeerId } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import { type MeshHandle, type RequestType, requestType } from '../../../driver/mesh-handle.ts'
import { live } from '../../../driver/presence.ts'
import { type RetainedLog, retainedLog } from '../../../driver/retained-logs.ts'
import { isHost } from '../../../driver/rights.ts'
import type { Clock } from '../../../ports/ports.ts'
import { pollUntil } from '../../../ports/timing.ts'

const ANSWER_TIMEOUT_MS = 3000
/**
 * A list of the retained journals waits this long for the newest registry, and `RETAINING_MS` for journals that were just
 * retired.
 */
const CATCH_UP_MS = 500
const RETAINING_MS = 2000
/** Small enough that an answer does not hold up the other frames on its link. */
const ANSWER_BYTES = 1024 * 1024
/** The entry of one log has some 200 bytes. */
const ANSWER_LOGS = 2000
/** A lineage stores only this many characters of a log's key (mesh/lineage.ts). */
const MARK_LENGTH = 12

interface Scan {
  readonly log: string
  readonly from: number
  readonly to: number
}
export const SCAN = requestType(
  'scanLog',
  object<Scan>({ log: text(Number.POSITIVE_INFINITY, MARK_LENGTH), from: count, to: count }),
  list(bytes),
)
/** Asks for the retained journals with ordinals under `below`, the newest first. With a `key`, only for that journal. */
export const RETAINED = requestType(
  'retainedJournals',
  object<{ below: number; key: LogKey | null }>({ below: count, key: nullable(text()) }),
  list(retainedLog),
)
export const OBJECT = requestType(
  'retainedObject',
  tuple<readonly [name: string, offset: number, length: number]>(text(), count, count),
  nullable(bytes),
)

/** One host's copy of a retained journal. */
export interface RetainedCopy {
  readonly host: PeerId
  readonly ordinal: number
  readonly log: StoredLog
}

export interface RetainedJournals {
  /** A copy may be shorter than its journal was. */
  readonly copies: readonly RetainedCopy[]
  /** A sentence for each host that has not answered. */
  readonly unreadable: readonly string[]
}

export class PastLogs {
  readonly #mesh: MeshHandle
  readonly #store: LogStore
  readonly #clock: Clock
  /** The host that has answered the last `scan`. It is asked first, because the next scan usually continues the same log. */
  #lastSource: PeerId | undefined

  constructor(mesh: MeshHandle, store: LogStore, clock: Clock) {
    this.#clock = clock
    this.#mesh = mesh
    this.#store = store
    mesh.answer(SCAN, (scan) => this.#scanHere(scan))
    mesh.answer(RETAINED, async ({ below, key }) => {
      // The requester may know of a retirement that this peer has yet to learn of.
      await mesh.catchUp(CATCH_UP_MS).catch(() => {})
      return (await this.#journalsHere(key)).filter(({ ordinal }) => ordinal < below).slice(0, ANSWER_LOGS)
    })
    mesh.answer(
      OBJECT,
      async ([name, offset, length]) =>
        (await mesh.retained.bytesOf(name, [offset, Math.min(length, ANSWER_BYTES)])) ?? null,
    )
  }

  /**
   * The first blocks in the range `from` to `to`, about a mebibyte at most. `log` is a key, or its first 12 characters. The
   * caller must know that the blocks below `to` are committed. The result is empty only if all live hosts have answered that they
   * lack block `from`. Rejects with StoreUnavailable if a host is silent.
   */
  async scan(log: string, from: number, to: number): Promise<readonly Uint8Array[]> {
    const own = await this.#scanHere({ log, from, to })
    if (own.length > 0 || from >= to) return own
    const last = this.#lastSource
    let failure: unknown
    for (const host of this.#otherHosts().toSorted((a, b) => Number(b === last) - Number(a === last)))
      try {
        const blocks = await askHost(this.#mesh, host, SCAN, { log, from, to })
        if (blocks.length === 0) continue
        this.#lastSource = host
        return blocks.slice(0, to - from)
      } catch (error) {
        failure ??= error
      }
    if (failure !== undefined) throw failure
    return []
  }

  /** The store comes first: a log is retained before it is dropped [retain-before-drop]. A damaged copy counts as none. */
  async #scanHere({ log, from, to }: Scan): Promise<readonly Uint8Array[]> {
    const { logsOnDisk, retained } = this.#mesh
    const isIt = ({ key }: { readonly key: LogKey }): boolean => key.startsWith(log)
    const held = logsOnDisk.find(isIt)
    const blocks = held ? await this.#store.read(held.key, from, to, ANSWER_BYTES).catch(noneIfDamaged) : []
    if (blocks.length > 0) return blocks
    const found = (await retained.list()).find(isIt)
    if (found === undefined || from >= Math.min(to, found.length)) return []
    return firstBlocks(retained.open(found), from, to).catch(noneIfDamaged)
  }

  /**
   * A retained copy of `journal` with at least `length` blocks, here or at another host. Undefined only if all live hosts have
   * answered that they have none. Rejects with StoreUnavailable if a host is silent, and so may the methods of the log.
   */
  async open(journal: LogKey, length: number): Promise<StoredLog | undefined> {
    const reasons: string[] = []
    for (const source of [this.here, this.elsewhere]) {
      const { copies, unreadable } = await source.call(this, journal)
      const found = copies.find(({ log }) => log.entry.length >= length)
      if (found !== undefined) return found.log
      reasons.push(...unreadable)
    }
    if (reasons.length > 0) throw new StoreUnavailable(reasons.join('; '))
    return undefined
  }

  /** The journals that this peer retains, the newest first; with a key, only that one. */
  here(key: LogKey | null = null): Promise<RetainedJournals> {
    const { self: host, retained } = this.#mesh
    return this.#journalsHere(key).then(
      (logs) => ({
        copies: logs.map((log) => ({ host, ordinal: log.ordinal, log: retained.open(log) })),
        unreadable: [],
      }),
      (error) => ({ copies: [], unreadable: [`this peer ${reasonOf(error)}`] }),
    )
  }

  /** The journals that the other hosts retain; with a key, only that one. */
  async elsewhere(key: LogKey | null = null): Promise<RetainedJournals> {
    const asked = await Promise.allSettled(this.#otherHosts().map((host) => this.#journalsAt(host, key)))
    return {
      copies: asked.flatMap((each) => (each.status === 'fulfilled' ? each.value : [])),
      unreadable: asked.flatMap((each) => (each.status === 'rejected' ? reasonOf(each.reason) : [])),
    }
  }

  async #journalsAt(host: PeerId, key: LogKey | null): Promise<readonly RetainedCopy[]> {
    const parts = new PartStore(new HostObjects(this.#mesh, host), '', undefined)
    const copies: RetainedCopy[] = []
    for (let below = Number.MAX_SAFE_INTEGER; ; below = copies.at(-1)!.ordinal) {
      const logs = await askHost(this.#mesh, host, RETAINED, { below, key })
      for (const log of logs) copies.push({ host, ordinal: log.ordinal, log: new StoredLog(parts, log) })
      if (logs.length < ANSWER_LOGS) return copies
    }
  }

  async #journalsHere(key: LogKey | null): Promise<readonly RetainedLog[]> {
    const mesh = this.#mesh
    const retiring = () =>
      mesh.logsOnDisk.flatMap((log) => (log.end !== undefined && (key ?? log.key) === log.key ? log.key : []))
    const awaited = new Set(retiring())
    const isComplete = () => !retiring().some((each) => awaited.has(each))
    if (
      awaited.size > 0 &&
      !(await mesh.retained.hurryDuring(pollUntil(this.#clock, isComplete, RETAINING_MS, () => false)))
    )
      throw new StoreUnavailable('is still storing journals that were just retired')
    return (await mesh.retained.list())
      .filter((log) => log.class === 'journal' && (key === null || log.key === key))
      .sort((a, b) => b.ordinal - a.ordinal)
  }

  #otherHosts(): readonly PeerId[] {
    const mesh = this.#mesh
    return live(mesh)
      .filter(({ peer, description }) => peer !== mesh.self && description.canHost && isHost(mesh, peer))
      .map(({ peer }) => peer)
  }
}

function noneIfDamaged(error: unknown): readonly Uint8Array[] {
  if (error instanceof DamagedCopyError || error instanceof BadObject) return []
  throw error
}

async function firstBlocks(log: StoredLog, from: number, to: number): Promise<readonly Uint8Array[]> {
  const blocks: Uint8Array[] = []
  let size = 0
  for (const [, end] of await log.frames()) {
    const next = from + blocks.length
    if (next >= to || size >= ANSWER_BYTES) break
    for await (const some of log.scan(next, Math.min(end, to)))
      for (const block of some) {
        blocks.push(block)
        size += block.length
      }
  }
  return blocks
}

async function askHost<Body, Answer>(
  mesh: MeshHandle,
  host: PeerId,
  request: RequestType<Body, Answer>,
  body: Body,
): Promise<Answer> {
  try {
    return await mesh.ask(host, request, body, ANSWER_TIMEOUT_MS)
  } catch (error) {
    throw new StoreUnavailable(`retired logs may be at ${knownNames(mesh)(host)}, which ${reasonOf(error)}`)
  }
}

/** The objects of another host's retained logs. They can only be read. */
class HostObjects implements ObjectStore {
  readonly address: string
  readonly #mesh: MeshHandle
  readonly #host: PeerId

  constructor(mesh: MeshHandle, host: PeerId) {
    this.address = knownNames(mesh)(host)
    this.#mesh = mesh
    this.#host = host
  }

  async get(name: string, [offset, length] = WHOLE) {
    const pieces: Uint8Array[] = []
    for (let done = 0; done < length; done += ANSWER_BYTES) {
      const piece = await askHost(this.#mesh, this.#host, OBJECT, [name, offset + done, length - done])
      if (piece === null) return undefined
      pieces.push(piece)
      if (piece.length < ANSWER_BYTES) break
    }
    return Buffer.concat(pieces)
  }

  readonly put = refuse
  readonly list = refuse
  readonly remove = refuse
  async close(): Promise<void> {}
}

const refuse = (): Promise<never> =>
  Promise.reject(new StoreUnavailable('the retained logs of another host can only be read'))
