// The implementation of `this.context`.

import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import type { ActorClass, ActorContext, AnyRef } from '../../api/actor.ts'
import type { Change, ChangesOptions } from '../../api/indexes.ts'
import type { KeyValueStore } from '../../api/kv.ts'
import { callFor, OWN_CALL } from '../../api/running-call.ts'
import { needed, type Services } from '../../api/services.ts'
import { madeThrough } from '../call/ref.ts'
import { besideCalls, type CallScope, refuseLateCall } from '../call/scope.ts'
import { idOf, signalOf, timeOf } from './instance.ts'
import { callOf, namedCall, writingCall } from './open-calls.ts'

/** The part of a context that is plain data, and can be sent to a worker. */
export interface ContextData {
  /** Not for the app: it keeps the IDs of unrelated meshes apart. A restore does not change it. */
  readonly meshId: string
  readonly key: ActorKey
  readonly peer: string
  readonly boot: string
  readonly restarts: number
  readonly restored: boolean
  readonly epoch: number
}

/** What the contexts of one host share. */
export interface Reachable extends Pick<ActorContext, 'actor' | 'kv' | 'index' | 'states'> {
  readonly changes: (type: string | ActorClass, options: ChangesOptions) => AsyncIterable<Change>
  readonly services: Services | undefined
  readonly present: (actor: ActorKey) => ActorContext['present']
}

/** A class with a fixed shape, because a host may have very many of them. */
export class Context implements ActorContext, ContextData {
  readonly meshId: string
  readonly key: ActorKey
  readonly type: string
  readonly name: string
  readonly peer: string
  readonly boot: string
  readonly restarts: number
  readonly restored: boolean
  readonly epoch: number
  readonly kv: KeyValueStore
  readonly #reachable: Reachable

  constructor(data: ContextData, reachable: Reachable) {
    this.meshId = data.meshId
    this.key = data.key
    this.type = typeOfActor(data.key)
    this.name = nameOfActor(data.key)
    this.peer = data.peer
    this.boot = data.boot
    this.restarts = data.restarts
    this.restored = data.restored
    this.epoch = data.epoch
    this.#reachable = reachable
    this.kv = reachable.kv
    Object.freeze(this)
  }

  get actor(): ActorContext['actor'] {
    return ((type: string, name: string, ...init: unknown[]): AnyRef => {
      const ref = this.#reachable.actor(type, name, ...init)
      if (namedCall(this) !== undefined) return ref
      const through = <T>(work: () => T, awaited: ActorKey | undefined) => this.#fromCallback(work, awaited)
      return madeThrough(ref, { request: through, watch: through })
    }) as ActorContext['actor']
  }

  /**
   * The calls of a callback belong to the method that its actor is running, and never to the actor whose context it
   * has inherited. A call of the actor itself waits its turn: that is how callbacks of no method reach the state.
   */
  #fromCallback<T>(work: () => T, awaited: ActorKey | undefined): T {
    if (namedCall(this) !== undefined) return work()
    refuseLateCall()
    const call = awaited === this.key ? undefined : writingCall(this)
    return call === undefined ? besideCalls(work) : call.run(work)
  }

  get index(): ActorContext['index'] {
    return this.#reachable.index
  }

  get states(): ActorContext['states'] {
    return this.#reachable.states
  }

  get changes(): ActorContext['changes'] {
    return ((type: string, options?: ChangesOptions) =>
      this.#reachable.changes(type, {
        ...options,
        follow: options?.follow ?? false,
      })) as ActorContext['changes']
  }

  /** For another object of the same activation, which is made from the log. */
  static restored(context: Context): Context {
    return new Context({ ...context, restored: true }, context.#reachable)
  }

  [OWN_CALL](): CallScope | undefined {
    return callOf(this)
  }

  get services(): Services {
    return needed(this.#reachable.services)
  }

  get present(): ActorContext['present'] {
    namedCall(this)?.draft?.reads?.addPresence()
    return this.#reachable.present(this.key)
  }

  deleteSelf(): void {
    callFor({ context: this }, 'this.context.deleteSelf').changing('delete it').deleteSelf()
  }

  get signal(): AbortSignal {
    return signalOf(this)
  }

  get time(): Date {
    return timeOf(this)
  }

  get randomUUID(): () => string {
    // With the digits for version 4 and its variant, which validators ask for.
    return () => idOf(this, this.meshId, 'randomUUID').replace(/(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-')
  }

  get callId(): string {
    return idOf(this, this.meshId, 'callId')
  }

  get idempotencyKey(): string {
    return idOf(this, this.meshId, 'idempotencyKey')
  }
}
