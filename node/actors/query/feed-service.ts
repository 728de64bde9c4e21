// Answers the requests of the change feed (change-feed.ts): as the writer of a journal, as its replica, and as the owner of
// a name. None of them starts an actor.

import { decode, decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { readHeader } from '../../../checkpoint/records/records.ts'
import type { StateCopy } from '../../../checkpoint/records/state-copies.ts'
import {
  bytes,
  count,
  list,
  nullable,
  optional,
  type Reader,
  text,
  tuple,
} from '../../../checkpoint/shapes.ts'
import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { TooLargeError } from '../../api/errors.ts'
import type { Resident } from '../host/residents.ts'
import { cipherFor } from '../messages/encryption.ts'
import {
  type Mention,
  SCAN,
  type Scanned,
  type ScanRequest,
  STATES,
  type StatesRequest,
  TAIL,
  TAIL_WAIT_MS,
  type Tail,
  type TailRequest,
} from '../messages/query-requests.ts'
import { newestOf, restore } from '../storage/read/restore.ts'
import { covers } from './cursor.ts'
import type { QueryParts } from './parts.ts'
import type { ActorRows, PresentClasses, Stored } from './present-classes.ts'

/** Decoding the headers in this many bytes or blocks takes a few milliseconds. */
const SCAN_BYTES = 512 * 1024
const SCAN_BLOCKS = 256
/** Their size is not known before, so only a few states are loaded at a time, and fewer after large ones. */
const LOADS_AT_A_TIME = 32
/** An answer ends at this size, and the reader asks again for the other names. */
const ANSWER_BYTES = 4 * 1024 * 1024
/** For an index, a larger state stays at its owner. A smaller one travels, so that the reader's own code makes the rows. */
const TRAVELLING_BYTES = 16 * 1024

/** `state` is empty if no frame can carry it. */
export type EncodedState = readonly [
  state: Uint8Array,
  version: number,
  fields: readonly string[],
  init?: Uint8Array | undefined,
]

/** A name's newest record. With neither a state nor rows, it has no actor. */
export type Latest = readonly [
  incarnation: number,
  sequence: number,
  state?: EncodedState | undefined,
  rows?: readonly ActorRows[],
]

const actorRows: Reader<ActorRows> = (value) => (typeof value === 'string' ? value : bytes(value))
const encodedState = tuple<EncodedState>(bytes, count, list(text()), optional(bytes))
const answers = list(nullable(tuple<Latest>(count, count, optional(encodedState), optional(list(actorRows)))))

const placeOf = ({ actors }: StatesRequest) => ({ what: 'sent', actor: actors[0]![0] }) as const

/** Null stands for a name that was left out. */
export const openStates = ({ cipher }: QueryParts, asked: StatesRequest, answer: Uint8Array) =>
  answers(decode(cipher?.decrypt(placeOf(asked), answer) ?? answer))

/** Throws TooLargeError. */
export function decodeState(
  { makeRef, limits }: QueryParts,
  actor: ActorKey,
  [state, version, fields, init]: EncodedState,
): Stored {
  if (state.length > 0) return { state: decodeUser(state, makeRef) as object, version, fields, init }
  throw new TooLargeError(
    `the state of ${actor} has more than the ${limits.maxBytes} bytes that a feed can carry. Split it over several actors`,
  )
}

/** Undefined if this store lacks the blocks. */
export async function scan(
  { store }: QueryParts,
  { journal, type, from, to }: ScanRequest,
): Promise<Scanned | undefined> {
  const blocks = await store.read(journal, from, Math.min(to, from + SCAN_BLOCKS), SCAN_BYTES)
  const prefix = `${type}/`
  const last = new Map<ActorKey, Mention>()
  for (const [n, block] of blocks.entries())
    for (const [entry, { actor, epoch, incarnation, sequence, part, parts, tags }] of readHeader(
      block,
    ).entries()) {
      if (part + 1 < parts || !actor.startsWith(prefix)) continue
      const mention = [actor, epoch, incarnation, sequence, from + n, entry] as const
      last.delete(actor)
      last.set(actor, tags?.changedAt ? [...mention, tags.changedAt] : mention)
    }
  return blocks.length === 0 ? undefined : { to: from + blocks.length, mentions: [...last.values()] }
}

/** The part of a request that is loaded at one time. */
interface Wave extends StatesRequest {
  /** The bytes of its largest state so far. */
  largest: number
}

export class FeedService {
  /** By type: the bytes that its next state may have. It halves with each wave of smaller ones. */
  readonly #expected = new Map<string, number>()
  readonly #parts: QueryParts
  readonly #classes: PresentClasses

  constructor(parts: QueryParts, classes: PresentClasses) {
    const { mesh } = parts
    this.#parts = parts
    this.#classes = classes
    mesh.answer(TAIL, (asked) => this.#tail(asked))
    mesh.answer(SCAN, async (asked) => (await scan(parts, asked)) ?? refuse('does not hold these blocks'))
    mesh.answer(STATES, (asked) => this.#states(asked))
  }

  async #tail({ journal, type, flush, after }: TailRequest): Promise<Tail> {
    const { journals, host } = this.#parts.hosting()
    const { checkpoint, checkpointPerMethod } = this.#parts.types.find(type)?.type.options ?? {}
    if (flush && (checkpoint ?? checkpointPerMethod) !== undefined) {
      await host.written(type)
      // The changes may have gone into a journal that the reader does not know.
      if (journals.isRolled(journal)) refuse('has begun another journal')
    }
    const tail = (): Tail => journals.tail(journal, type) ?? refuse('does not write that journal at present')
    if (after !== undefined && tail().ofType <= after) await journals.nextRecord(type, TAIL_WAIT_MS)
    return tail()
  }

  async #states(asked: StatesRequest): Promise<Uint8Array> {
    const { mesh, cipher } = this.#parts
    const found: (Latest | null)[] = []
    const answer = (): Uint8Array => cipher?.encrypt(placeOf(asked), encode(found)) ?? encode(found)
    let total = 0
    while (found.length < asked.actors.length) {
      const type = typeOfActor(asked.actors[0]![0])
      const expected = this.#expected.get(type) ?? ANSWER_BYTES
      const fitting = Math.min(LOADS_AT_A_TIME, Math.floor((ANSWER_BYTES - total) / expected))
      if (fitting < 1 && found.length > 0) break
      const actors = asked.actors.slice(found.length, found.length + Math.max(1, fitting))
      const wave: Wave = { ...asked, actors, largest: 1 }
      if (asked.isBackground) await mesh.background.spend('backfill', actors.length)
      const loaded = await Promise.all(actors.map(([actor, epoch]) => this.#lookUp(actor, epoch, wave)))
      this.#expected.set(type, Math.max(wave.largest, expected / 2))
      for (const newest of loaded) {
        total += newest?.[2]?.[0].length ?? newest?.[3]?.reduce((sum, { length }) => sum + length, 0) ?? 0
        if (total > ANSWER_BYTES && found.length > 0) return answer()
        found.push(newest)
      }
    }
    return answer()
  }

  /** [feed-never-goes-back]: the owner in an epoch has all records up to it. Without an owner, the segments have. */
  async #lookUp(key: ActorKey, epoch: number, asked: Wave): Promise<Latest | null> {
    const { mesh, reader, hosting } = this.#parts
    const shard = mesh.registry?.shards.of(key)
    if (shard?.epoch !== epoch) return refuse(`does not have the shard of ${key} at present`)
    if (shard.owner !== null)
      return hosting().host.withResident(key, (resident) => this.#read(resident, asked))
    const newest = await newestOf(reader, key, shard.segments, shard)
    const journal = newest?.segment.journal
    return this.#read(
      { key, shard, activation: undefined, last: newest, newest, journal, written: newest },
      asked,
    )
  }

  async #read(resident: Resident, asked: Wave): Promise<Latest | null> {
    const { key, shard, last, written, activation } = resident
    const cipher = cipherFor(shard, this.#parts.cipher)
    const log = activation?.log.now
    if (last === undefined) return [0, 0]
    if (log?.durable === log?.sequence && this.#comesAnyway(resident, asked)) return null
    const { incarnation, sequence, absence } = last
    if (log !== undefined) {
      // The state is taken first, because a busy actor always has a record that is not acknowledged yet.
      const content = absence ? ([] as const) : this.#contentOf(key, log, asked, log.copy)
      const [taken] = await Promise.all([content, log.whenDurable(sequence)]) // [durable-before-output]
      return [incarnation, sequence, ...taken]
    }
    if (absence) return [incarnation, sequence]
    const { reader, makeRef } = this.#parts
    const services = { reader, makeRef, slicing: this.#parts }
    const stored = await restore(services, key, { ...written!, incarnation }, cipher)
    return [incarnation, sequence, ...(await this.#contentOf(key, stored, asked))]
  }

  /** Whether the reader meets the name's newest record elsewhere in its pass. */
  #comesAnyway({ journal, written }: Resident, { unless }: StatesRequest): boolean {
    const order = journal && this.#parts.mesh.registry!.journals.get(journal)?.order
    const block = written?.blocks.at(-1)
    if (unless === undefined || order === undefined || block === undefined) return false
    return covers(unless.cut, [order, block]) && (order !== unless.at[0] || block >= unless.at[1])
  }

  async #contentOf(
    key: ActorKey,
    { state, version, fields, init, bytes: size }: Stored & { readonly bytes: number },
    asked: Wave,
    copy?: StateCopy,
  ): Promise<readonly [EncodedState] | readonly [undefined, readonly ActorRows[]]> {
    const { types, limits } = this.#parts
    const info = types.find(typeOfActor(key))
    const wanted = asked.rows
    asked.largest = Math.max(asked.largest, size)
    // A reader with an older class could not use the state.
    if (
      info &&
      wanted &&
      (version > wanted.version || (size > TRAVELLING_BYTES && info.version >= wanted.version))
    ) {
      const own = wanted.definitions.flatMap(
        (each) => info.indexes.find(({ definition }) => definition === each) ?? [],
      )
      if (own.length === wanted.definitions.length) {
        copy?.hold()
        const rows = this.#classes.rowsOf(info, own, key, () => ({ state, version, fields, init }))
        return [undefined, await rows.finally(() => copy?.release())]
      }
    }
    const encoded = encode(state)
    return [[encoded.length > limits.maxBytes ? new Uint8Array() : encoded, version, fields, init]]
  }
}

function refuse(why: string): never {
  throw new Error(why)
}
