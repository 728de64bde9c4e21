// The messages between a worker and the thread that started it. Users' values are encoded. Everything else is plain
// data, which structured cloning preserves. Messages of one side arrive in the order in which they were sent.

import type { MessagePort } from 'node:worker_threads'
import { hasOwnBuffer } from '../../../checkpoint/owned-bytes.ts'
import { type Bytes, isRope, leavesOf, ropeOf } from '../../../checkpoint/records/rope.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import type { Sliced } from '../../../checkpoint/records/slices.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { ContextData } from '../../kernel/execute/context.ts'
import type { Invocation, MethodOutcome } from '../../kernel/execute/executor.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'
import type { KnownCode, LearnedCode } from '../../loader/known-code.ts'
import { ConnectionHooks } from '../connections/actor-side.ts'
import { Flows } from '../workflows/flow.ts'
import type { FlowScope } from '../workflows/flow-requests.ts'

/** A class cannot cross threads, so a run names its `extension` by the position in this list. */
export const EXTENSIONS: readonly Invocation['extension'][] = [undefined, Flows, ConnectionHooks]

/** The `workerData` of a worker thread. */
export interface WorkerStart {
  /** URL of the module that exports the class. */
  readonly module: string
  readonly code: KnownCode
  readonly type: string
  /** The `version` of the peer's class. */
  readonly version: number
  readonly context: ContextData
  /** Encoded arguments of the constructor. */
  readonly init: Uint8Array
  /** The `workVersion` of each class of the peer, for references that the thread makes from a type name. */
  readonly workVersions: ReadonlyMap<string, number>
  readonly maxBytes: number
  /** The thread runs only reads and watches, beside the actor's own thread (reader.ts). */
  readonly isReader: boolean
  /** Shared memory with the words of `SIGNS`, which can be read while the worker is blocked. */
  readonly signs: Int32Array
  /** Undefined if the class sets no `unresponsiveMs`. */
  readonly beatMs: number | undefined
  /** The port for all messages, because the app's code may use `parentPort`. */
  readonly line: MessagePort
  readonly syncRequests: SyncChannel
}

/** The positions in `WorkerStart.signs`. */
export const SIGNS = {
  /** The worker increments it while its event loop runs, so that a blocked loop is noticed. 0 until its program begins. */
  beats: 0,
  /** See `ownThreadId`. */
  threadId: 1,
  /** 1 once the worker has noticed that its `line` is closed. */
  isClosing: 2,
} as const

/** The values of `SyncChannel.lock`. `closed` is final: no answer will come. */
export const LOCK = { free: 0, asking: 1, closed: 2 } as const

/** After its signals have fired and its services are closed, a thread that still has something to do gets this long. */
export const LAST_MOMENT_MS = 1000

/** Lets a worker wait for an answer synchronously. */
export interface SyncChannel {
  /** Shared memory with a value of `LOCK`. */
  readonly lock: Int32Array
  readonly answers: MessagePort
}

export type ToWorker =
  /** A piece of the first state. Pieces arrive in order. */
  | { readonly t: 'piece'; readonly bytes: Uint8Array }
  /** Begins with the state from the pieces. `isInitial`: with the state from the constructor. */
  | {
      readonly t: 'begin'
      readonly isInitial: boolean
      readonly fields: readonly string[]
    }
  /** Replaces the object by a new one with the current state. */
  | { readonly t: 'renew' }
  | ({
      readonly t: 'run'
      readonly run: number
      readonly seed: Seed | undefined
      readonly chain: readonly ActorKey[]
      readonly hasTaskQueue: boolean
      readonly mayCheckpoint: boolean | undefined
      readonly extension: number
      readonly place: FlowScope['place'] | undefined
      /** Lets the peer's thread take the run back. Undefined if the worker has no other run that could hold this one up. */
      readonly claim: RunClaim | undefined
    } & Pick<Invocation, 'kind' | 'method' | 'args' | 'closure' | 'ifAsync'>)
  | { readonly t: 'cancel'; readonly run: number }
  | {
      readonly t: 'changed'
      /** About the size of the encoded state. */
      readonly bytes: number
      readonly patches: Bytes
    }
  /** The result of a request, if it has one. */
  | { readonly t: 'answer'; readonly call: number; readonly value: Uint8Array | undefined }
  | { readonly t: 'failed'; readonly call: number; readonly error: ErrorFrame }

/** Names a handler in requests.ts, and has its arguments. */
export interface WorkerRequest {
  readonly name: string
  readonly args: readonly unknown[]
}

/** The answer to a synchronous request. */
export type AnswerTo = { readonly value: unknown } | { readonly error: ErrorFrame }

export type FromWorker =
  | { readonly t: 'ready'; readonly initial: Bytes }
  /** The thread has loaded something that the peer did not have. Later threads get it from the peer. */
  | { readonly t: 'learned'; readonly code: LearnedCode }
  /** The object, or its replacement, has begun with the state. */
  | { readonly t: 'begun' }
  | { readonly t: 'broken'; readonly error: ErrorFrame }
  /** Nobody has caught an error in the thread. */
  | { readonly t: 'strayed'; readonly error: ErrorFrame }
  /** A read or a watched method has returned a promise. */
  | { readonly t: 'detach'; readonly run: number }
  /** A read in the reader has needed more than the state, and must run in the actor's own thread [reader-never-guesses]. */
  | { readonly t: 'needsObject'; readonly run: number }
  | { readonly t: 'done'; readonly run: number; readonly outcome: MethodOutcome }
  /** The peer's thread replies with `answer` or `failed`, and the same number in `call`. */
  | ({ readonly t: 'request'; readonly call: number } & WorkerRequest)
  /** Gets no answer. */
  | ({ readonly t: 'notice' } & WorkerRequest)
  | { readonly t: 'ask'; readonly syncRequest: WorkerRequest }

/** Shared memory, by which the peer's thread can take a run back from a worker that is too busy to hear messages. */
export type RunClaim = Int32Array

export const newClaim = (): RunClaim => new Int32Array(new SharedArrayBuffer(4))

/** True only for the first of the two threads that calls this function. The run then belongs to that thread. */
export const takeClaim = (claim: RunClaim): boolean => Atomics.exchange(claim, 0, 1) === 0

export const isClaimed = (claim: RunClaim): boolean => Atomics.load(claim, 0) === 1

/** A copy in a buffer of its own, to be transferred. Cloning a view would copy the whole buffer behind it. */
export const own = (bytes: Uint8Array): Uint8Array<ArrayBuffer> => new Uint8Array(bytes)

/** Like {@link own}, for the output of an encoder that nothing else uses. Megabytes are transferred without a copy. */
export const ownOutput = (output: Uint8Array): Uint8Array<ArrayBuffer> =>
  hasOwnBuffer(output) ? output : own(output)

/** Like {@link ownOutput}. The leaves of a rope from an encoder have buffers of their own. */
export const ownEncoded = (output: Bytes): Bytes => (isRope(output) ? output : ownOutput(output))

/** Copying this much takes some milliseconds, most of them for new pages of memory. */
const COPY_BYTES = 8 * 1024 * 1024

/** Like {@link own}, for any size. */
export function* copying(bytes: Bytes): Sliced<Bytes> {
  if (!isRope(bytes)) return own(bytes)
  const leaves: Uint8Array[] = []
  let copied = 0
  for (const leaf of bytes.leaves) {
    const copy = Buffer.allocUnsafeSlow(leaf.length)
    for (let at = 0; at < leaf.length; at += COPY_BYTES) {
      if (copied >= COPY_BYTES) {
        yield undefined
        copied = 0
      }
      const slice = leaf.subarray(at, at + COPY_BYTES)
      copy.set(slice, at)
      copied += slice.length
    }
    leaves.push(copy)
  }
  return ropeOf(leaves)
}

/** The buffers to transfer with a message. All bytes must have buffers of their own; see {@link own}. */
export const moved = (...all: readonly (Bytes | undefined)[]): ArrayBuffer[] =>
  all
    .flatMap((bytes) => (bytes === undefined ? [] : leavesOf(bytes)))
    .flatMap(({ buffer, length }) => (length === 0 ? [] : [buffer as ArrayBuffer]))
