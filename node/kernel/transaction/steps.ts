// Sends the steps of the commit protocol. They travel as system calls, which find their actor through moves and failovers.

import { decode, encode } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { type ActorKey, peerOfBoot } from '../../../mesh/ids.ts'
import { hasCode } from '../../api/errors.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import type { CallIdentity } from '../call/call-numbers.ts'
import type { CallClient } from '../call/client.ts'
import type { Target } from '../call/target.ts'
import {
  type CommitVote,
  IS_RUNNING,
  NO,
  nameOfAttempt,
  type TransactionAttempt,
  type TransactionStep,
  vote,
  YES,
} from '../messages/transaction-frames.ts'
import type { VersionedClass } from '../type/releases.ts'
import { STEP } from '../type/reserved.ts'
import type { RangeValidator } from './ranges.ts'

/** The time-out of a message whose loss does no harm, because it only saves time. */
const NOTICE_MS = 2000
const NO_MARKS = { own: 0, all: 0 }

export interface StepsInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly client: CallClient
  readonly makeRef: MakeRef
  readonly target: (actor: ActorKey) => Target
  /** The class that this peer has under a type name. */
  readonly classOf: (type: string) => VersionedClass | undefined
  readonly validateRanges: RangeValidator['validate']
}

export class Steps {
  readonly clock: Clock
  readonly validateRanges: StepsInit['validateRanges']
  readonly #init: StepsInit
  #names = 0

  constructor(init: StepsInit) {
    this.#init = init
    this.clock = init.clock
    this.validateRanges = init.validateRanges
  }

  /** A text that no peer has made before. */
  uniqueName(): string {
    return `${++this.#names} ${this.#init.mesh.boot}`
  }

  /** A new ID for a call of the attempt. A rerun needs no old IDs, because nothing of the first run can commit. */
  identityIn({ by, n }: Pick<TransactionAttempt, 'by' | 'n'>): CallIdentity {
    return { id: { caller: by, n, path: this.uniqueName() }, lowWaterMarks: () => NO_MARKS }
  }

  /** Whether the attempt began in an earlier boot of this peer. */
  isOver({ by }: TransactionAttempt): boolean {
    const { self, boot } = this.#init.mesh
    return peerOfBoot(by) === self && by !== boot
  }

  /** Resolves with the actor's vote. Rejects with the actor's objection, or with the error of a call that got no answer. */
  async ask(actor: ActorKey, step: TransactionStep, timeoutMs: number): Promise<CommitVote> {
    const { client, target, mesh } = this.#init
    const identity = this.identityIn({ by: mesh.boot, n: 0 })
    const call = { target: target(actor), method: STEP, args: encode(step), timeoutMs, identity }
    const { answer, error } = await client.system(call)
    if (answer?.kind === 'result') return vote(decode(answer.result))
    if (!(hasCode(error, 'NOT_FOUND') || hasCode(error, 'UNKNOWN_TYPE'))) throw error
    // The actor has no shard, so it has neither locks nor decisions. That is valid if the attempt has found no shard either.
    return step.kind === 'validate' && step.token === '' ? YES : NO
  }

  /** Best effort: an actor that gets no message asks the coordinator or the primary. */
  tell(actor: ActorKey, kind: 'unlock' | 'abort', attempt: string): void {
    this.ask(actor, { kind, attempt }, NOTICE_MS).catch(() => {})
  }

  /** Asks the coordinator whether the attempt still needs its locks. Undefined if the coordinator does not answer. */
  isRunning(attempt: TransactionAttempt, wound: boolean, timeoutMs: number): Promise<boolean | undefined> {
    const asked = { attempt: nameOfAttempt(attempt), wound }
    return this.#init.mesh.ask(peerOfBoot(attempt.by), IS_RUNNING, asked, timeoutMs).catch(() => undefined)
  }
}
