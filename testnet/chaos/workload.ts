// What clients do to actors while things break, and how their history is checked. workloads/ has the built-in ones. A
// user's own workload is a module that exports it as `workload`.

import type { MeshNode } from '../../node/api/node.ts'

/** What clients use of their peer. */
export type ClientNode = Pick<MeshNode, 'call' | 'transaction'>

/** One call. */
export interface WorkloadCall {
  readonly type: string
  readonly name: string
  readonly method: string
  readonly args: readonly unknown[]
}

/** What a client can use to choose its next operation. */
export interface Draw {
  /** ID of the operation, unique in the whole run. */
  readonly id: string
  /** Uniform in [0, 1), from the seed of the run. */
  readonly random: () => number
  /** The last result that this client had from that actor. */
  readonly seen: (type: string, name: string) => unknown
}

/** `refused`: certainly not executed. `unknown`: an error that leaves it open, or the client's process ended. */
export type OperationOutcome = 'ok' | 'refused' | 'unknown'

/** An operation as its client saw it. Times in milliseconds on a clock that all processes of the machine share. */
export interface Recorded extends WorkloadCall {
  readonly id: string
  /** Index of the peer it was called through. */
  readonly peer: number
  readonly start: number
  /** Missing if there is no answer. */
  readonly end?: number
  readonly outcome: OperationOutcome
  readonly result?: unknown
  /** Code of the error, if the operation failed. */
  readonly code?: string
}

export interface Workload {
  readonly name: string
  /** Its actors end peers, which are then restarted. Such a workload runs only if it is named. */
  readonly isHostile?: boolean
  /** It runs only if it is named. */
  readonly isOptIn?: boolean
  /** Called by every client for every operation. */
  next(draw: Draw): WorkloadCall
  /** Carries out an operation of `next` in the client's process. Default: `node.call`. */
  perform?(
    node: ClientNode,
    operation: WorkloadCall,
    options: { readonly timeoutMs: number },
  ): Promise<unknown>
  /** Calls that read the end state, once everything is repaired and the clients have ended. */
  final(history: readonly Recorded[]): readonly WorkloadCall[]
  /**
   * For workloads whose effects outlast their calls, such as sends: whether these answers of `final` show that
   * everything has arrived. The run reads them again until this is true, for at most half a minute.
   */
  rested?(ends: readonly Recorded[]): boolean
  /**
   * Returns the problems in a history, whose operations are in no particular order. Runs every few seconds, and at the
   * end with `over`: no operation is running any more. An error that it throws ends the run.
   */
  check(history: readonly Recorded[], over: boolean): readonly BrokenGuarantee[]
}

/** Which promise a history breaks. */
export type Guarantee = 'lost' | 'twice' | 'order' | 'conserved'
export interface BrokenGuarantee {
  readonly promise: Guarantee
  readonly text: string
}

/** The clients of one peer. */
export interface DrivePlan {
  /** URL of a module that exports `workloads`, or one `workload`. */
  readonly workloads: string
  /** Names of the workloads to run; all if empty. */
  readonly names: readonly string[]
  readonly clients: number
  /** Between two operations of a client, on average, in milliseconds. */
  readonly paceMs: number
  readonly timeoutMs: number
  readonly seed: number
  /** Makes the IDs of operations unique: each start of a peer has another one. */
  readonly prefix: string
}

export type OperationEvent =
  | { readonly kind: 'begun'; readonly id: string; readonly start: number; readonly operation: WorkloadCall }
  | {
      readonly kind: 'ended'
      readonly id: string
      readonly end: number
      readonly outcome: OperationOutcome
      readonly result?: unknown
      readonly code?: string
      /** If the method failed because its own call did: the code of that call's error. */
      readonly cause?: string
    }
  /** The workload itself does not work, which ends the run. */
  | { readonly kind: 'broken'; readonly text: string }

/** Milliseconds on the machine's monotonic clock, the same in every process. */
export const machineNow = (): number => Number(process.hrtime.bigint()) / 1e6
