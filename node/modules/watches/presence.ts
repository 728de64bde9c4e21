// A presence tells an actor that a client is there. It is a watch without a method, whose requests carry a value to the
// host. So it needs no rules of its own for moves, lost frames, flow control and lost peers.
//
// - [presence-belongs-to-page] A page that reconnects is the same presence with a higher `attempt`. The new attempt replaces the
//   old one, whose gateway may take long to notice the loss. So nobody is present twice, or comes back after leaving.

import { decodeArguments, encodeUser } from '../../../checkpoint/records/codec.ts'
import { frozen } from '../../../checkpoint/records/frozen.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { BadInputError } from '../../api/errors.ts'
import type { Presence, PresenceIdentity } from '../../api/watch.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import { type Following, WatchReader, type WatchReaderInit } from './reader.ts'
import type { Announcement } from './watch-frames.ts'

/** Small, because a view may show each presence to each watcher, which makes the traffic quadratic. */
const MAX_BYTES = 1024

export const NOBODY: ReadonlyMap<string, never> = new Map<string, never>()

export function refusePresence(): never {
  throw new BadInputError(
    'an actor cannot be present at another one, because it moves and sleeps. Tell that one with ref.send, and keep it in its state',
  )
}

export interface PresenceInit extends Omit<WatchReaderInit, 'method' | 'follow'> {
  readonly follow: (listener: Parameters<WatchReaderInit['follow']>[0], value: () => Uint8Array) => Following
}

/** Begins a presence with the value `first`, and returns the app's handle. */
export function beginPresence(first: unknown, init: PresenceInit): Presence {
  if (currentScope() !== undefined) refusePresence()
  let value = encodePresent(first)
  let following: Following | undefined
  const reader = new WatchReader({
    ...init,
    method: 'presence',
    follow: (listener) => {
      following = init.follow(listener, () => value)
      return following
    },
  })
  const end = (): void => reader.close()
  return {
    set: (next) => {
      value = encodePresent(next)
      void following?.fresh()
    },
    seen: () => reader.fresh(),
    end,
    [Symbol.dispose]: end,
    ended: new Promise((resolve) => reader.subscribe(({ isOver, error }) => isOver && resolve(error))),
  }
}

export function checkedIdentity(identity: PresenceIdentity | undefined): PresenceIdentity | undefined {
  if (identity === undefined) return undefined
  const { key, attempt } = { ...identity }
  if (typeof key === 'string' && Number.isSafeInteger(attempt) && attempt >= 0) return { key, attempt }
  throw new BadInputError("the identity of a presence must be like { key: 'a text', attempt: 0 }")
}

function encodePresent(value: unknown): Uint8Array {
  let bytes: Uint8Array
  try {
    bytes = encodeUser(value, 'presence')
  } catch (error) {
    throw new BadInputError((error as Error).message)
  }
  if (bytes.length <= MAX_BYTES) return kept(bytes)
  throw new BadInputError(
    `a presence has ${bytes.length} bytes, and its limit is ${MAX_BYTES}. Keep larger things in the actor's state`,
  )
}

/** The latest attempt of a presence. */
interface Attendee {
  readonly attempt: number
  /** Usually one. There are two for a while if the `unwatch` of the first stream got lost. */
  readonly streams: Set<object>
  ask: number
  value: unknown
}

/** Who is present at one actor, as its host knows it. */
export class Attendance {
  readonly #makeRef: MakeRef
  /** The ID of each stream's presence, also for the streams of replaced attempts. */
  readonly #ids = new Map<object, string>()
  readonly #attendees = new Map<string, Attendee>()
  /** The cache of `present`. It is replaced and never changed, because the result of a watch may be this very object. */
  #present: ReadonlyMap<string, unknown> | undefined

  constructor(makeRef: MakeRef) {
    this.#makeRef = makeRef
  }

  get size(): number {
    return this.#ids.size
  }

  /** In the order of the IDs, which is the same at every host. */
  get present(): ReadonlyMap<string, unknown> {
    this.#present ??= new Map(
      [...this.#attendees].sort(([a], [b]) => (a < b ? -1 : 1)).map(([id, { value }]) => [id, value]),
    )
    return this.#present
  }

  /** Throws if the value cannot be read. */
  set(stream: object, ask: number, announced: Announcement): void {
    const { attempt } = announced
    const value = frozen(decodeArguments(kept(announced.value), this.#makeRef))
    const id = this.#ids.get(stream) ?? announced.id
    const known = this.#attendees.get(id)
    const isReplaced = this.#ids.has(stream) ? !known?.streams.has(stream) : attempt < (known?.attempt ?? 0)
    this.#ids.set(stream, id)
    if (isReplaced) return // [presence-belongs-to-page]
    const attendee = known?.attempt === attempt ? known : { attempt, streams: new Set<object>(), ask, value }
    attendee.streams.add(stream)
    if (ask > attendee.ask) Object.assign(attendee, { ask, value })
    this.#attendees.set(id, attendee)
    this.#present = undefined
  }

  /** Removes a stream. Returns whether that has ended a presence. */
  delete(stream: object): boolean {
    const id = this.#ids.get(stream)
    if (id === undefined) return false
    this.#ids.delete(stream)
    const streams = this.#attendees.get(id)?.streams
    if (!streams?.delete(stream) || streams.size > 0) return false
    this.#attendees.delete(id)
    this.#present = undefined
    return true
  }
}
