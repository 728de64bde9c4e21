// What the code of a workflow asks of its host. It is plain data, because the code may run in another thread.

import type { RetryOptions } from '../../api/actor-options.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import type { ErrorFrame } from './remote-error.ts'

/** The code has reached a name. `closure` is the number under which the executor keeps its function. */
export type NameRequest = { readonly name: string; readonly closure: number } & NameOptions

export interface NameMarks {
  /** Undefined if the code does not say. */
  readonly cancellable: boolean | undefined
  readonly isAdded: boolean
}

export type NameOptions = NameMarks &
  (
    | {
        readonly kind: 'step'
        readonly ms: number
        readonly retry: Required<RetryOptions>
        readonly limit: StepLimit | undefined
      }
    | { readonly kind: 'turn' | 'until' | 'sleep'; readonly ms: number | undefined }
  )

/** The closure that puts the updates of all steps into the state. */
export const STORE_UPDATES = -1

export type FlowRequest =
  | NameRequest
  /** An attempt has updates. The closure {@link STORE_UPDATES} takes them. */
  | { readonly kind: 'update' }
  /** The method has returned, or thrown its cancellation. Its other branches may still ask for names. */
  | { readonly kind: 'end'; readonly error: ErrorFrame | undefined }
  | { readonly kind: 'mistake'; readonly error: ErrorFrame }
