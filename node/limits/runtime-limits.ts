// The limits of an actor runtime, each with its unit and its reason.

import { MAX_ANSWER_BYTES } from '../../checkpoint/records/key-table.ts'
import { PIECE_BYTES } from '../../checkpoint/records/pieces.ts'
import { PART_BYTES } from '../../checkpoint/records/records.ts'

export interface RuntimeLimits {
  /** Waiting and running calls per actor. More are refused, because the actor would never catch up with such a long queue. */
  readonly mailboxLimit: number
  /** The weight of the app's unanswered calls. More are refused, because they would fill the memory. See {@link weightOfCall}. */
  readonly pendingBytes: number
  /** For the large trails of all running work. Beyond that, a run cannot store its answers, so its next write fails. */
  readonly trailBytes: number
  /** For the idempotency keys and sessions of one actor. More are refused. */
  readonly keyBytes: number
  /** For the rows that queries are reading at one time, and again for the states. Further ones wait. */
  readonly readBytes: number
  /** Different watches per actor. Each of them runs after every change. */
  readonly watchLimit: number
  /** The encoded values and inputs of all watches at a host. Beyond that, the largest ones end. */
  readonly watchBytes: number
  /** Encoded size of a call's arguments, and of its result, which must fit into one frame. */
  readonly maxBytes: number
  /** An actor is passivated after this time without a call, unless its type says otherwise. 0: never. */
  readonly idleMs: number
  /** If the awake actors weigh more, the least recently used are passivated. */
  readonly actorBytes: number
  /** The most weight for the objects and strings of one actor… */
  readonly stateBytes: number
  /** …or for its typed arrays. An actor with both gets a part of each. */
  readonly arrayBytes: number
  /** Whether the heap has room for so many more bytes now. See ports/heap.ts. */
  readonly hasHeapFor: (mostBytes: number, weigh?: () => number) => boolean
  /** Hears of the bytes that a change or a load has left as garbage [huge-garbage-goes-at-once]. */
  readonly collectIfHuge: (garbageBytes: number) => void
  /** While more actors are awake, small ones without an `idleMs` of their own are passivated after seconds. */
  readonly crowd: number
  /** The workers of actors with `isolation`. More wait, or take one of a reserve of the same size (workers/worker-slots.ts). */
  readonly workers: number
  /** The memory of all workers, as the system measures it. Beyond this, idle workers end. */
  readonly workerBytes: number
  /** For the blocks from which actors are restored. The states of pages get as much again. */
  readonly cacheBytes: number
  /** For the records of small actors, which wake from them without a read of the store. */
  readonly recordBytes: number
  /** States up to this size are written whole into each journal in which they change. Larger ones build on older journals. */
  readonly smallBytes: number
  /** States of about this size and more are written in slices, so that the event loop can continue… */
  readonly largeBytes: number
  /** …of about this size each. */
  readonly sliceBytes: number
  /** A large record is written in parts of this size, between which other records pass. */
  readonly partBytes: number
}

export const defaultLimits: RuntimeLimits = {
  mailboxLimit: 10_000,
  // More than 100,000 small calls, which a mesh answers within seconds.
  pendingBytes: 256 * 1024 * 1024,
  // The weights and three gradients of a model of 512 MB. A rerun reads the whole trail into one buffer.
  trailBytes: 2 * 1024 * 1024 * 1024,
  keyBytes: MAX_ANSWER_BYTES,
  // More at a time would only wait for the threads of the store.
  readBytes: 32 * 1024 * 1024,
  watchLimit: 10_000,
  watchBytes: 512 * 1024 * 1024,
  maxBytes: 64 * 1024 * 1024,
  // A thousand times the cost of loading the actor again, and short enough that memory follows the actors in use.
  idleMs: 10 * 60_000,
  // A real peer gets these from memory-budget.ts. A simulated one must not depend on its machine.
  actorBytes: 1024 * 1024 * 1024,
  stateBytes: Number.POSITIVE_INFINITY,
  arrayBytes: Number.POSITIVE_INFINITY,
  hasHeapFor: () => true,
  collectIfHuge: () => {},
  crowd: Number.POSITIVE_INFINITY,
  workers: 16,
  workerBytes: 1024 * 1024 * 1024,
  // About one journal.
  cacheBytes: 16 * 1024 * 1024,
  recordBytes: 64 * 1024 * 1024,
  // A few deltas weigh as much.
  smallBytes: 1536,
  // Encoding this much takes some milliseconds, as a slice does.
  largeBytes: 256 * 1024,
  sliceBytes: PIECE_BYTES,
  partBytes: PART_BYTES,
}

/** About the memory that an unanswered call takes, in bytes. */
export const weightOfCall = (args: Uint8Array): number => 2048 + args.length

/** About the memory that an awake actor takes without its state (bench/actor-memory.ts). */
export const ACTOR_BYTES = 6000

/** The weight of a stored alarm, send, workflow or step, without its arguments and result (bench/waiting.ts). */
export const TASK_BYTES = 700

/** No host has less than this `stateBytes`. */
export const LEAST_STATE_BYTES = 1024 * 1024
