// The executor in this thread. It has an object of the class, and runs each method on a draft of the state.

import type { Patches } from 'mutative'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { AnyActor } from '../../api/actor.ts'
import { StateError, UnknownMethodError } from '../../api/errors.ts'
import type { Strayed } from '../../api/running-call.ts'
import { passedOn } from '../call/call-errors.ts'
import { besideCalls, CallScope, type CallState } from '../call/scope.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { type BuiltInActor, CHANGED } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { Context } from './context.ts'
import { Draft } from './draft.ts'
import {
  type Done,
  type Executor,
  type ExecutorInit,
  ExecutorLost,
  type GeneratorRun,
  type Invocation,
  type Outcome,
  type Step,
  type Version,
} from './executor.ts'
import { type Instance, makeInstance } from './instance.ts'
import { explain, refuseChange, tooLarge } from './method-errors.ts'
import { OpaqueGuard } from './opaque-guard.ts'
import { closeCall, openCall } from './open-calls.ts'
import { loadOwn, OwnCallState } from './own-state.ts'

/** Limits that all executors of a peer share. */
export interface ExecutorLimits {
  readonly maxBytes: number
  readonly makeRef: MakeRef
}

export interface LocalExecutorInit extends Omit<ExecutorInit, 'lost' | 'signal'> {
  readonly limits: ExecutorLimits
}

type Methods = Readonly<Record<string, ((...args: unknown[]) => unknown) | undefined>>

export class LocalExecutor implements Executor {
  readonly initial: Uint8Array
  readonly #info: TypeInfo
  readonly #context: Context
  /** Encoded arguments of the constructor; empty for none. */
  readonly #args: Uint8Array
  readonly #limits: ExecutorLimits
  /** Undefined for classes with their own fields, which get no part of the log's state (own-state O1). */
  readonly #guard: OpaqueGuard | undefined
  readonly #strayed: Strayed
  #instance: AnyActor
  #over: ExecutorLost | undefined

  /** Throws errors of the constructor, or UnserialisableValue if the initial state cannot be stored. */
  constructor(init: LocalExecutorInit) {
    this.#info = init.info
    this.#context = init.context
    this.#args = init.init
    this.#limits = init.limits
    this.#strayed = init.strayed
    this.#guard = init.info.ownState ? undefined : new OpaqueGuard()
    const { actor, initial } = this.#make(this.#context)
    this.#instance = actor
    this.initial = kept(initial())
  }

  async begin({ state }: Version, isInitial: boolean): Promise<void> {
    if (this.#info.ownState && !isInitial) this.#load(this.#instance, state)
    this.#guard?.reset(state)
  }

  async renew({ state }: Version): Promise<void> {
    const { actor } = this.#make(Context.restored(this.#context))
    this.#load(actor, state)
    this.#instance = actor
  }

  run(work: Invocation): Outcome | Promise<Outcome> {
    this.check()
    const draft = this.#draft(work.base.state)
    const scope = this.#scope(work, draft)
    try {
      const returned = scope.run(() => this.#call(work))
      if (isPromise(returned)) return this.#returnedLater(work, scope, draft, returned)
      return this.#returned(work, scope, draft, returned)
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
      return this.#returned(work, scope, draft, await returned)
    } catch (error) {
      return this.#threw(work, scope, draft, error)
    }
  }

  #returned({ kind, method, base }: Invocation, scope: CallScope, draft: CallState, returned: unknown): Done {
    const { maxBytes } = this.#limits
    const result = kind === 'hook' ? NOTHING : draft.encodeResult(returned)
    if (result.length > maxBytes) throw tooLarge('result', result.length, maxBytes)
    closeCall(scope)
    const patches = draft.finish(base.state)
    if (kind === 'read') refuseChange(this.#info, method, patches)
    this.#guard?.check()
    if (patches !== undefined && patches.length > maxBytes)
      throw tooLarge('change of state', patches.length, maxBytes)
    return { result, patches, left: scope.left }
  }

  #threw({ method }: Invocation, scope: CallScope, draft: CallState, error: unknown): Outcome {
    const frame = this.#thrown(method, error)
    draft.discard() // comes last, because the error may contain a part of the state
    closeCall(scope)
    return { error: frame }
  }

  stream(work: Invocation): GeneratorRun {
    const draft = new Draft(work.base.state)
    const { maxBytes } = this.#limits
    return new LocalGeneratorRun({
      draft,
      scope: this.#scope(work, draft),
      begin: () => this.#call(work) as AsyncGenerator,
      encode: (value) => {
        this.#refuseChange(work, draft)
        const item = draft.encodeResult(value)
        if (item.length > maxBytes) throw tooLarge('item', item.length, maxBytes)
        return item
      },
      finish: () => this.#refuseChange(work, draft),
      thrown: (error) => this.#thrown(work.method, error),
    })
  }

  changed({ state }: Version, _bytes: Uint8Array, applied: Patches): void {
    for (const patch of applied) {
      if (patch.path.length === 0) this.#guard?.reset(patch.value)
      else this.#guard?.watch(patch.value)
    }
    if (this.#guard?.isWasteful) this.#guard.reset(state)
  }

  notify(isEnding: boolean): void {
    ;(this.#instance as BuiltInActor)[CHANGED]?.(isEnding)
  }

  check(): void {
    if (this.#over !== undefined) throw this.#over
  }
  end(): void {
    this.#over ??= new ExecutorLost('its object is over')
  }

  #make(context: Context): Instance {
    const args = this.#args.length === 0 ? [] : (decodeUser(this.#args, this.#limits.makeRef) as unknown[])
    return makeInstance(this.#info, context, args, this.#strayed)
  }

  #load(actor: AnyActor, state: object): void {
    besideCalls(() => loadOwn(this.#info.name, actor, state, this.#limits.makeRef), this.#strayed)
  }

  #scope({ scope: init, kind, base }: Invocation, draft: CallState): CallScope {
    const scope = new CallScope(init, this.#instance, draft, this.#strayed)
    openCall({ scope, kind, base: base.state })
    return scope
  }

  #draft(state: object): CallState {
    return this.#info.ownState ? new OwnCallState(this.#info.name, this.#instance) : new Draft(state)
  }

  /** Turns an error that is thrown synchronously into a rejection. */
  async #callLater(call: () => unknown): Promise<unknown> {
    return call()
  }

  #call({ kind, method, args }: Invocation): unknown {
    const call = (this.#instance as unknown as Methods)[method]
    const values = decodeUser(args, this.#limits.makeRef) as unknown[]
    if (kind === 'hook') return this.#callLater(() => call?.apply(this.#instance, values))
    if (call === undefined)
      throw new UnknownMethodError(
        `${this.#info.name} has no method ${JSON.stringify(method)} any more, but an alarm calls it. Add it again, and the alarm runs. Or drop its dead letter, and end a repeating one with this.schedule.cancel(id)`,
      )
    return call.apply(this.#instance, values)
  }

  #refuseChange({ method, base }: Invocation, draft: Draft): void {
    this.#guard?.check()
    if (!draft.isChanged(base.state)) return
    throw new StateError(
      `${this.#info.name}.${method} is a generator and changed the state, which it may only read. Change it in a method that returns`,
    ) // hosted-stream S1
  }

  /** If the method has changed a value in place, undoes that and reports it, whatever else was thrown. */
  #thrown(method: string, thrown: unknown): ErrorFrame {
    let error = thrown
    try {
      this.#guard?.check()
    } catch (caught) {
      error = caught
    }
    return toFrame(passedOn(explain(this.#info, method, error), this.#context.key, method))
  }
}

const NOTHING = new Uint8Array()

/** Whether `await` would wait for the value. */
const isPromise = (value: unknown): value is PromiseLike<unknown> =>
  ((typeof value === 'object' && value !== null) || typeof value === 'function') &&
  typeof (value as { readonly then?: unknown }).then === 'function'

interface LocalGeneratorRunInit {
  readonly draft: Draft
  readonly scope: CallScope
  readonly begin: () => AsyncGenerator
  readonly encode: (value: unknown) => Uint8Array
  /** Throws if the generator was not allowed to end like this. */
  readonly finish: () => void
  readonly thrown: (error: unknown) => ErrorFrame
}

class LocalGeneratorRun implements GeneratorRun {
  readonly #init: LocalGeneratorRunInit
  #generator: AsyncGenerator | undefined

  constructor(init: LocalGeneratorRunInit) {
    this.#init = init
  }

  async next(): Promise<Step> {
    const { scope, begin, encode, finish, thrown } = this.#init
    try {
      this.#generator ??= scope.run(begin)
      const generator = this.#generator
      const step = await scope.run(() => generator.next())
      if (step.done !== true) return { item: encode(step.value) }
      finish()
      this.#close()
      return { item: undefined, error: undefined }
    } catch (error) {
      const frame = thrown(error)
      this.#close()
      return { item: undefined, error: frame }
    }
  }

  async end(): Promise<void> {
    const { scope } = this.#init
    const generator = this.#generator
    try {
      if (generator !== undefined && scope.open) await scope.run(() => generator.return(undefined))
    } catch {
      // Nobody gets an error that the generator throws at its end.
    }
    this.#close()
  }

  #close(): void {
    closeCall(this.#init.scope)
    this.#init.draft.discard()
  }
}
