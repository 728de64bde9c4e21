// The room in an outbox, and among the dead letters. Both serve many targets, and often each target is one user's actor.
// Both have `MAX_SENDS` and `MAX_SEND_BYTES` of common room, and as much again as a reserve (../../limits/shares.ts).
//
// - [stuck-target-leaves-room] A target that hangs or throws cannot take the room that the sends to others need. In an outbox
//   of the app, whose targets have nothing to do with each other, a target also gets no more of the common room than is still free.
// - [first-send-gets-whole-share] A target with nothing waiting may take a sixteenth of the whole reserve in one send, until little is
//   left. Otherwise five stuck targets would make the shares too small for one request of a gateway.
// - [waiting-letter-counts] A failed send counts against its target until the dead letters have taken it. Otherwise a target that
//   throws would get a new share after each failure, and fill the outbox for good.

import type { SendEntry, TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { commandLine } from '../../api/command-line.ts'
import { MeshError } from '../../api/errors.ts'
import { isModest, Tally } from '../../limits/shares.ts'
import { isAppOutbox } from '../type/reserved.ts'
import { DEAD_LETTERS, subjectOf } from './failed-work.ts'
import { MAX_SEND_BYTES, MAX_SENDS } from './limits.ts'

/** The end of the reserve, which stays for small sends [first-send-gets-whole-share]. */
const KEPT_BYTES = MAX_SEND_BYTES / 8

type NewSend = Omit<SendEntry, 'n'>

/** A number of sends or letters, and the bytes of their arguments. */
interface Load {
  readonly count: number
  readonly bytes: number
}

export const sizeOf = ({ args, init }: Pick<SendEntry, 'args' | 'init'>): number => args.length + init.length

/** The load of each target. */
export class Loads {
  readonly #counts = new Tally()
  readonly #bytes = new Tally()

  get all(): Load {
    return { count: this.#counts.total, bytes: this.#bytes.total }
  }

  of(target: ActorKey): Load {
    return { count: this.#counts.of(target), bytes: this.#bytes.of(target) }
  }

  add(target: ActorKey, bytes: number): void {
    this.#counts.add(target, 1)
    this.#bytes.add(target, bytes)
  }
}

/** Whether a target with the load `own` may add `size` bytes to `all`. `isOfApp`: the room is that of an `AppOutbox`. */
export function hasRoom(all: Load, own: Load, size: number, isOfApp = false): boolean {
  const fits = (added: number, ofTarget: number, held: number, common: number): boolean =>
    added + (isOfApp ? ofTarget : 0) <= common - held || isModest(ofTarget + added, 2 * common - held)
  const fitsAsFirst =
    own.count === 0 && isModest(size, MAX_SEND_BYTES) && all.bytes + size + KEPT_BYTES <= 2 * MAX_SEND_BYTES
  return (
    fits(1, own.count, all.count, MAX_SENDS) &&
    (fitsAsFirst || fits(size, own.bytes, all.bytes, MAX_SEND_BYTES))
  )
}

/** The room in the outbox of `actor`, for the sends of one call. */
export class SendRoom {
  readonly #actor: ActorKey
  readonly #taskQueue: TaskQueue
  readonly #added: NewSend[] = []
  #addedBytes = 0
  /** Made only when room is short, because that takes a pass over all sends. */
  #loads: Loads | undefined

  constructor(actor: ActorKey, taskQueue: TaskQueue) {
    this.#actor = actor
    this.#taskQueue = taskQueue
  }

  /** Whether a send of `size` bytes fits, if it counts against `target`. */
  admits(target: ActorKey, size: number): boolean {
    const { sendCount, sendBytes } = this.#taskQueue
    const all = { count: sendCount + this.#added.length, bytes: sendBytes + this.#addedBytes }
    const isOfApp = isAppOutbox(this.#actor)
    return hasRoom(all, all, size, isOfApp) || hasRoom(all, this.#neededLoads.of(target), size, isOfApp)
  }

  /** Throws TOO_LARGE or TASK_QUEUE_FULL. */
  take(send: NewSend): void {
    const size = sizeOf(send)
    const target = subjectOf(this.#actor, send)
    if (size > MAX_SEND_BYTES) throw tooLarge(target, size)
    // The reserve is for later calls. Only an operator's retry of all dead letters needs more than the common room at once.
    const isTooMuch = this.#added.length >= MAX_SENDS || this.#addedBytes + size > MAX_SEND_BYTES
    if ((isTooMuch && this.#actor !== DEAD_LETTERS) || !this.admits(target, size))
      throw this.#full(target, size)
    this.#added.push(send)
    this.#addedBytes += size
    this.#loads?.add(target, size)
  }

  get #neededLoads(): Loads {
    if (this.#loads !== undefined) return this.#loads
    this.#loads = new Loads()
    for (const sends of [this.#taskQueue.sends(), this.#added])
      for (const send of sends) this.#loads.add(subjectOf(this.#actor, send), sizeOf(send)) // [waiting-letter-counts]
    return this.#loads
  }

  #full(target: ActorKey, size: number): Error {
    const { all } = this.#neededLoads
    const own = this.#neededLoads.of(target)
    const sender = isAppOutbox(this.#actor) ? 'An outbox of the app' : this.#actor
    return new MeshError(
      'TASK_QUEUE_FULL',
      `there is no room for a send of ${size} bytes to ${target}. ${sender} has ${all.count} undelivered sends of ${all.bytes} bytes, and ${own.count} with ${own.bytes} bytes are for that actor. Send less at a time, or call and await the answers. If the sends are stuck, "${commandLine('mesh explain', [target])}" says why. Failed sends count until the dead letters have room for them, so retry or drop those: see "mesh dead-letters"`,
      { executed: 'no' },
    )
  }
}

const tooLarge = (target: ActorKey, size: number): Error =>
  new MeshError(
    'TOO_LARGE',
    `the arguments of a send to ${target} take ${size} bytes, over the limit of ${MAX_SEND_BYTES}. Call the method and await its answer, or send the data in parts`,
    { executed: 'no' },
  )
