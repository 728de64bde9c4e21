// The executor in this thread. It has an object of the class, and runs each method on a draft of the state.

import { decodeArguments } from '../../../checkpoint/records/codec.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { AnyActor, AnyRef } from '../../api/actor.ts'
import { UnknownMethodError } from '../../api/errors.ts'
import type { Origin, Strayed } from '../../api/running-call.ts'
import type { Clock } from '../../ports/ports.ts'
import { runAppCode, startOf } from '../call/app-code.ts'
import { passedOn } from '../call/call-errors.ts'
import { CallScope, type CallState, OWN_REF } from '../call/scope.ts'
import { Draft, encodeResult } from '../draft/draft.ts'
import { lasting } from '../draft/draft-part.ts'
import { Footprint } from '../draft/footprint.ts'
import { UnknownFields } from '../draft/unknown-fields.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { type BuiltInActor, CHANGED } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { Context } from './context.ts'
import {
  type Executor,
  type ExecutorInit,
  ExecutorLost,
  type Extension,
  type ExtensionType,
  type Invocation,
  type Outcome,
  type Version,
} from './executor.ts'
import { type Instance, makeInstance } from './instance.ts'
import { explain, refuseChange, tooLarge } from './method-errors.ts'
import { closeCall, openCall } from './open-calls.ts'
import { loadOwn, OwnCallState } from './own-state.ts'
import { RunCheckpoints } from './run-checkpoints.ts'

/** Limits that all executors of a peer share. */
export interface ExecutorLimits {
  readonly maxBytes: number
  readonly makeRef: MakeRef
  readonly clock: Clock
}

export interface LocalExecutorInit extends Omit<ExecutorInit, 'lost' | 'signal'> {
  readonly limits: ExecutorLimits
  /** Replaces the constructor. */
  readonly instance?: Instance | undefined
}

type Methods = Readonly<Record<string, ((...args: unknown[]) => unknown) | undefined>>

export class LocalExecutor implements Executor {
  readonly initial: Uint8Array
  readonly #info: TypeInfo
  readonly #context: Context
  /** Encoded arguments of the constructor; empty for none. */
  readonly #args: Uint8Array
  readonly #limits: ExecutorLimits
  readonly #strayed: Strayed
  #instance: AnyActor
  /** Made on demand. */
  #extensions: Map<ExtensionType, Extension> | undefined
  #unknown: UnknownFields | undefined
  /** For the runs that have asked for a checkpoint. Made on demand. */
  #checkpoints: Map<CallScope, RunCheckpoints> | undefined
  #isOver = false

  /** Throws errors of the constructor, or UnserialisableValue if the initial state cannot be stored. */
  constructor(init: LocalExecutorInit) {
    this.#info = init.info
    this.#context = init.context
    this.#args = init.init
    this.#limits = init.limits
    this.#strayed = init.strayed
    const { actor, initial } = init.instance ?? this.#asStart(() => this.#make(this.#context), init.origin)
    this.#instance = actor
    this.initial = kept(this.#asStart(initial, init.origin)) // runs getState
  }

  async begin({ copy, fields }: Version, isInitial: boolean): Promise<void> {
    this.#unknown = UnknownFields.among(fields)
    if (this.#info.ownState && !isInitial) this.#load(this.#instance, copy.state)
  }

  async renew({ copy }: Version): Promise<void> {
    const { actor } = this.#asStart(() => this.#make(Context.restored(this.#context)))
    this.#load(actor, copy.state)
    this.#instance = actor
  }

  run(work: Invocation): Outcome | Promise<Outcome> {
    this.check()
    const extension = work.extension && this.#extension(work.extension, work.base)
    const draft = work.kind === 'stateless' ? NO_STATE : (extension?.draftFor(work) ?? this.#draft(work))
    const scope = this.#scope(work, draft)
    try {
      const values = decodeArguments(work.args, this.#makeRef(scope)) as unknown[]
      const returned = scope.run(() => (extension ? extension.call(work, values) : this.#call(work, values)))
      if (!isPromise(returned)) return this.#returned(work, scope, draft, returned)
      if (work.ifAsync !== undefined) {
        returned.then(undefined, () => {}) // nobody waits for it
        throw new UnknownMethodError(work.ifAsync)
      }
      work.detach?.()
      return this.#returnedLater(work, scope, draft, returned)
    } catch (error) {
      return this.#threw(work, scope, draft, error)
    }
  }

  async #returnedLater(
    work: Invocation,
    scope: CallScope,
    draft: CallState,
    returned: PromiseLike<unknown>,
  ): Promise<Outcome> {
    try {
      const value = await returned
      if (this.#checkpoints?.has(scope)) await this.#checkpoints.get(scope)?.end()
      return this.#returned(work, scope, draft, value)
    } catch (error) {
      if (this.#checkpoints?.has(scope)) await this.#checkpoints.get(scope)?.end()
      return this.#threw(work, scope, draft, error)
    }
  }

  checkpoint(scope: CallScope): Promise<void> {
    const changeSoFar = () => this.#withinLimit(runAppCode(scope, () => scope.draft?.changeSoFar?.()))
    this.#checkpoints ??= new Map()
    const checkpoints =
      this.#checkpoints.get(scope) ?? new RunCheckpoints(scope, this.#limits.clock, changeSoFar)
    this.#checkpoints.set(scope, checkpoints)
    return checkpoints.request()
  }

  #withinLimit(patches: Uint8Array | undefined): Uint8Array | undefined {
    const { maxBytes } = this.#limits
    if (patches === undefined || patches.length <= maxBytes) return patches
    throw tooLarge('change of state', patches.length, maxBytes)
  }

  #close(scope: CallScope): void {
    closeCall(scope)
    this.#checkpoints?.delete(scope)
  }

  #returned(work: Invocation, scope: CallScope, draft: CallState, returned: unknown): Outcome {
    if (scope.bypass?.error()) return this.#threw(work, scope, draft, undefined) // [bypassed-is-loud]
    const { kind, method } = work
    const { maxBytes } = this.#limits
    const isValue = kind === 'tracked' && draft instanceof Draft
    const value = isValue ? lasting(returned) : undefined
    const result = kind === 'hook' || isValue ? NOTHING : draft.encodeResult(returned)
    if (result.length > maxBytes) throw tooLarge('result', result.length, maxBytes)
    this.#close(scope)
    const patches = this.#info.ownState ? runAppCode(scope, () => draft.finish()) : draft.finish() // runs getState
    if (kind === 'read' || kind === 'tracked') refuseChange(this.#info, method, patches)
    this.#withinLimit(patches)
    const { hasCalledOut } = scope
    if (!isValue) return { result, patches, hasCalledOut, hasUsedId: scope.drawn !== undefined }
    return { result, value, reads: draft.reads?.root, patches, hasCalledOut }
  }

  #threw({ method }: Invocation, scope: CallScope, draft: CallState, error: unknown): Outcome {
    const frame = this.#thrown(
      method,
      scope.bypass?.error(error) ?? scope.supervisor?.explain(error) ?? error,
    )
    draft.discard() // comes last, because the error may contain a part of the state
    this.#close(scope)
    return { error: frame }
  }

  changed({ copy }: Version): void {
    if (this.#extensions) for (const extension of this.#extensions.values()) extension.changed(copy)
    if (this.#checkpoints) for (const run of this.#checkpoints.values()) run.recorded(copy)
  }

  notify(isEnding: boolean): void {
    ;(this.#instance as BuiltInActor)[CHANGED]?.(isEnding)
  }

  check(): void {
    if (this.#isOver) throw new ExecutorLost('its object is over')
  }
  end(): void {
    this.#isOver = true
  }

  #make(context: Context): Instance {
    const args = this.#args.length === 0 ? [] : (decodeArguments(this.#args, this.#makeRef()) as unknown[])
    return makeInstance(this.#info, context, () => new this.#info.type(...args))
  }

  /** For the references that the object is given. `maker`: the call in whose arguments they are. */
  #makeRef(maker?: CallScope): MakeRef {
    return (referent) => this.#context[OWN_REF](this.#limits.makeRef(referent) as AnyRef, maker)
  }

  #asStart<Result>(code: () => Result, origin = startOf(this.#context.key as ActorKey)): Result {
    return runAppCode({ strayed: this.#strayed, origin }, code)
  }

  #originOf(work: Invocation): Origin {
    const actor = this.#context.key as ActorKey
    const { method, args } = work.blamed ?? work
    return work.kind === 'hook' ? startOf(actor) : { actor, method, args }
  }

  #load(actor: AnyActor, state: object): void {
    this.#asStart(() => loadOwn(this.#info.name, actor, state, this.#makeRef()))
  }

  #scope(work: Invocation, draft: CallState): CallScope {
    const { scope: init, kind, base } = work
    const scope = new CallScope(init, this.#instance, draft, this.#strayed, this.#originOf(work))
    if (draft instanceof Draft) {
      draft.call = scope
      draft.isRead = kind === 'read' || kind === 'tracked'
    }
    if (kind === 'write' || kind === 'hook') scope.checkpointer = this
    if (kind !== 'stateless') openCall({ scope, kind, base: base.copy })
    return scope
  }

  #draft({ base: { copy }, kind, method }: Invocation): CallState {
    const unknown = this.#unknown
    return this.#info.ownState
      ? new OwnCallState(
          this.#info.name,
          this.#instance,
          copy,
          kind === 'read' || kind === 'tracked',
          unknown,
        )
      : new Draft(
          copy,
          kind === 'tracked' && !this.#info.volatile.has(method) ? new Footprint() : undefined,
          unknown,
        )
  }

  /** Turns an error that is thrown synchronously into a rejection. */
  async #callLater(call: () => unknown): Promise<unknown> {
    return call()
  }

  #call({ kind, method }: Invocation, values: unknown[]): unknown {
    const call = (this.#instance as unknown as Methods)[method]
    if (kind === 'hook') return this.#callLater(() => call?.apply(this.#instance, values))
    if (call === undefined)
      throw new UnknownMethodError(
        `${this.#info.name} has no method ${JSON.stringify(method)} any more, but an alarm calls it. Add it again, and the alarm runs. Or drop its dead letter, and end a repeating one with this.schedule.cancel(id)`,
      )
    return call.apply(this.#instance, values)
  }

  #extension(type: ExtensionType, { copy }: Version): Extension {
    const known = this.#extensions?.get(type)
    if (known !== undefined) return known
    const made = new type({
      info: this.#info,
      makeRef: this.#limits.makeRef,
      copy,
      unknown: this.#unknown,
      thrown: (method, error) => this.#thrown(method, error),
    })
    this.#extensions = (this.#extensions ?? new Map()).set(type, made)
    return made
  }

  #thrown(method: string, error: unknown): ErrorFrame {
    return toFrame(passedOn(explain(this.#info, method, error), this.#context.key, method))
  }
}

const NOTHING = new Uint8Array()
const NO_STATE: CallState = { encodeResult, finish: () => undefined, discard: () => {} }

/** Whether `await` would wait for the value. */
const isPromise = (value: unknown): value is PromiseLike<unknown> =>
  ((typeof value === 'object' && value !== null) || typeof value === 'function') &&
  typeof (value as { readonly then?: unknown }).then === 'function'
