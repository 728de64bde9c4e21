// What the code of a workflow asks of its host. It is plain data, because the code may run in another thread.

import type { RetryOptions } from '../../api/actor-options.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'

/** A function of the `flow.race` or `flow.all` with the number `fork`. */
export interface BranchId {
  readonly fork: number
  readonly key: string
}

/** Where and when the code has asked for something. */
export interface Site {
  /** Undefined in the method itself. */
  readonly branch: BranchId | undefined
  /** The same for all that it has asked for without an `await` in between. */
  readonly batch: number
}

/** The code has reached a name. `closure` is the number under which the executor keeps its function. */
export type NameRequest = {
  readonly name: string
  readonly closure: number
  readonly site: Site
} & NameOptions

export interface NameMarks {
  /** Undefined if the code does not say. */
  readonly cancellable: boolean | undefined
  readonly isAdded: boolean
}

export type NameOptions = NameMarks &
  (
    | {
        readonly kind: 'step'
        /** Undefined: the default, which does not count computations. */
        readonly ms: number | undefined
        readonly retry: Required<RetryOptions>
        readonly limit: StepLimit | undefined
      }
    | { readonly kind: 'turn' | 'until' | 'sleep'; readonly ms: number | undefined }
    /** Its `closure` is the number of its fork, and its outcome is the key of the winner. */
    | { readonly kind: 'race'; readonly ms: undefined; readonly keys: readonly string[] }
  )

/** The closure that puts the updates of all steps into the state. */
export const STORE_UPDATES = -1

export type FlowRequest =
  | NameRequest
  | { readonly kind: 'all'; readonly fork: number; readonly keys: readonly string[]; readonly site: Site }
  /** The function of a branch has returned or thrown. */
  | { readonly kind: 'settled'; readonly branch: BranchId; readonly error: ErrorFrame | undefined }
  /** An attempt has updates. The closure {@link STORE_UPDATES} takes them. */
  | { readonly kind: 'update' }
  /** The method has returned, or thrown its cancellation. Its other branches may still ask for names. */
  | { readonly kind: 'end'; readonly error: ErrorFrame | undefined }
  | { readonly kind: 'mistake'; readonly error: ErrorFrame }
