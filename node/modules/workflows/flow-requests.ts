// What the code of a workflow asks of its host. A request is plain data, because the code may run in another process.
// `FlowScope` carries the requests, and knows what the code may do in each place.

import type { ActorKey } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import type { CallScopeInit, Supervisor } from '../../kernel/call/scope.ts'
import { type ErrorFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import type { RetryPolicy } from '../../kernel/type/retry-policy.ts'
import { explainFrozen } from './frozen-copies.ts'

/** A function of the `flow.race` or `flow.all` with the number `fork`. */
export interface BranchId {
  readonly fork: number
  readonly key: string
}

/** Where and when the code has asked for something. */
export interface Site {
  /** Undefined in the method itself. */
  readonly branch: BranchId | undefined
  /** The same number for all requests that the code makes without an `await` in between. */
  readonly batch: number
}

/** The code has reached a name. `closure` is the number under which the executor keeps its function. */
export type NameRequest = {
  readonly name: string
  readonly closure: number
  readonly site: Site
} & NameOptions

export interface NameMarks {
  /** Undefined if the code has not given the option. */
  readonly cancellable: boolean | undefined
  readonly isAdded: boolean
}

export type NameOptions = NameMarks &
  (
    | {
        readonly kind: 'step'
        /** The time limit. Undefined means the default, which starts again after each computation that the step awaits. */
        readonly ms: number | undefined
        readonly retry: RetryPolicy
        readonly limit: StepLimit | undefined
      }
    | { readonly kind: 'turn' | 'until' | 'sleep'; readonly ms: number | undefined }
    /** For a race, `closure` is also the number of the fork, and the outcome is the key of the winning branch. */
    | { readonly kind: 'race'; readonly ms: undefined; readonly keys: readonly string[] }
  )

/** The closure that puts the updates of all steps into the state. */
export const STORE_UPDATES = -1

export type FlowRequest =
  | NameRequest
  | { readonly kind: 'all'; readonly fork: number; readonly keys: readonly string[]; readonly site: Site }
  /** The function of a branch has returned or thrown. */
  | { readonly kind: 'settled'; readonly branch: BranchId; readonly error: ErrorFrame | undefined }
  /** A step has called `update`. The host should run the closure {@link STORE_UPDATES} soon. */
  | { readonly kind: 'update' }
  /** The method has returned, or thrown its cancellation. Its other branches may still ask for names. */
  | { readonly kind: 'end'; readonly error: ErrorFrame | undefined }
  | { readonly kind: 'mistake'; readonly error: ErrorFrame }

/** Supervises the code of a workflow: its method, or a function that the method has given to a step, a turn or an update. */
export class FlowScope implements Supervisor {
  readonly place: 'workflow' | 'step' | 'turn' | 'update'
  /** Settles with the outcome of a name, whose result is encoded. Never settles if the workflow goes on elsewhere. */
  readonly ask: (request: FlowRequest) => Promise<Uint8Array>
  readonly explain = explainFrozen

  constructor(place: FlowScope['place'], ask: FlowScope['ask']) {
    this.place = place
    this.ask = ask
  }

  get isLasting(): boolean {
    return this.place === 'workflow'
  }
  get isSynchronous(): boolean {
    return this.place === 'turn'
  }

  check(action: Parameters<Supervisor['check']>[0], actor?: ActorKey): void {
    if (action === 'checkpoint')
      throw this.#refuse(
        `${actor} can't take a checkpoint in a workflow. Use update() in a step, or call a method of an actor that takes checkpoints`,
      )
    if (action === 'once' && this.place !== 'step')
      throw this.#refuse(
        "a workflow can use once only in a step. Write await flow.step('a name', ({ key }) => …), which stores its result too",
      )
    if (action !== 'call' && action !== 'once')
      throw new MeshError(
        'BAD_STATE_CHANGE',
        `a workflow has no ${action}. Use the key of a step: flow.step('a name', ({ key }) => …)`,
      )
    if (this.place !== 'step')
      throw this.#refuse(
        "a workflow can call actors only in a step. Write await flow.step('a name', () => ref.method()), or use ref.send in a turn. Indexes and feeds are read in a step, too",
      )
  }

  cannot(what: string): MeshError<'BAD_STATE_CHANGE'> {
    const isInStep = this.place === 'step' || this.place === 'update'
    // An update has the state and nothing else, so it would be refused a send or an alarm too.
    const instead =
      this.place === 'step' && what === 'use this.state'
        ? "Write const value = await flow.turn('a name', () => …) before or after the step, or update(() => …) inside it"
        : `Write await flow.turn('a name', () => …)${isInStep ? ' before or after the step' : ''}`
    return this.#refuse(`a workflow can ${what} only in a turn. ${instead}`)
  }

  /** Reports `error` as a bug, which fails the workflow even if the code catches it [bug-is-no-outcome]. Returns `error`. */
  mistake<Thrown>(error: Thrown): Thrown {
    void this.ask({ kind: 'mistake', error: toFrame(error) })
    return error
  }

  #refuse(why: string): MeshError<'BAD_STATE_CHANGE'> {
    return this.mistake(new MeshError('BAD_STATE_CHANGE', why))
  }
}

/** The `FlowScope` that supervises `scope`. Undefined outside the code of a workflow. */
export const flowOf = (scope: Pick<CallScopeInit, 'supervisor'> | undefined): FlowScope | undefined =>
  scope?.supervisor instanceof FlowScope ? scope.supervisor : undefined
