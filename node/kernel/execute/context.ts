// The implementation of `this.context`.

import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import type { ActorClass, ActorContext, AnyRef } from '../../api/actor.ts'
import { CONNECTIONS, type Connections } from '../../api/connections.ts'
import type { Changes, ChangesOptions, StatesOf } from '../../api/indexes.ts'
import type { KeyValueStore } from '../../api/kv.ts'
import { callFor, OWN_CALL, type Strayed } from '../../api/running-call.ts'
import { needed, type Services } from '../../api/services.ts'
import { runAppCode, startOf } from '../call/app-code.ts'
import { madeThrough } from '../call/ref.ts'
import { type CallScope, currentScope, OWN_REF, withoutScope } from '../call/scope.ts'
import { indexThrough, kvThrough } from '../call/through.ts'
import { guardMembers } from '../call/untracked.ts'
import { idOf, signalOf, timeOf } from './instance.ts'
import { onceOf } from './once.ts'
import { callOf, namedCall, throughCall } from './open-calls.ts'

/** The part of a context that is plain data, and can be sent to a worker. */
export interface ContextData {
  /** Goes into `callId` and `randomUUID`, so that unrelated meshes get different IDs. A restore does not change it. */
  readonly meshId: string
  readonly key: ActorKey
  readonly peer: string
  readonly restarts: number
  readonly restored: boolean
  readonly epoch: number
}

/** What the contexts of one host share. */
export interface ContextServices extends Pick<ActorContext, 'actor' | 'kv' | 'index' | 'states'> {
  readonly changes: (type: string | ActorClass, options: ChangesOptions) => Changes
  readonly services: Services | undefined
  readonly connections: (context: Context) => Connections
}

/** A class, not an object of closures, to save memory: a host may have very many contexts. */
export class Context implements ActorContext, ContextData {
  readonly meshId: string
  readonly key: ActorKey
  readonly type: string
  readonly name: string
  readonly peer: string
  readonly restarts: number
  readonly restored: boolean
  readonly epoch: number
  readonly #reachable: ContextServices
  /** Made on demand, because most objects never use their `lifetime`. */
  #life: AbortController | 'over' | undefined

  constructor(data: ContextData, reachable: ContextServices) {
    this.meshId = data.meshId
    this.key = data.key
    this.type = typeOfActor(data.key)
    this.name = nameOfActor(data.key)
    this.peer = data.peer
    this.restarts = data.restarts
    this.restored = data.restored
    this.epoch = data.epoch
    this.#reachable = reachable
    Object.freeze(this)
  }

  get actor(): ActorContext['actor'] {
    return ((type: string, name: string, ...init: unknown[]): AnyRef =>
      this[OWN_REF](this.#reachable.actor(type, name, ...init), namedCall(this))) as ActorContext['actor']
  }

  get kv(): KeyValueStore {
    return kvThrough(this.#reachable.kv, throughCall(this, namedCall(this)))
  }

  get index(): ActorContext['index'] {
    return ((type: string, name: string) =>
      indexThrough(
        this.#reachable.index(type, name),
        throughCall(this, namedCall(this)),
      )) as ActorContext['index']
  }

  /** Ties a reference to this actor. `maker` is the call that made it, or found it in its arguments, its state or a result. */
  [OWN_REF](ref: AnyRef, maker: CallScope | undefined): AnyRef {
    return madeThrough(ref, throughCall(this, maker))
  }

  /** The one object behind `kv` of all contexts of a peer. */
  static sharedKv(context: Context): KeyValueStore {
    return context.#reachable.kv
  }

  get states(): ActorContext['states'] {
    const { request } = throughCall(this, namedCall(this))
    return ((...args: Parameters<StatesOf>) => {
      const isCallback = namedCall(this) === undefined
      const read = () => this.#reachable.states(...args)
      // Up to 0.6, no trail had the query of a callback, and a rerun of such work has to follow its stored trail.
      return request(() => (isCallback && isOfVersion1(currentScope()) ? withoutScope(read) : read()))
    }) as StatesOf
  }

  get changes(): ActorContext['changes'] {
    const { watch } = throughCall(this, namedCall(this))
    return ((type: string, options?: ChangesOptions) => {
      const feed = this.#reachable.changes(type, { ...options, follow: options?.follow ?? false })
      return {
        [Symbol.asyncIterator]: () => watch(() => feed[Symbol.asyncIterator]()),
        get incomplete() {
          return feed.incomplete
        },
      }
    }) as ActorContext['changes']
  }

  /** The context for a new object of the same activation, which gets its state from the log. */
  static restored(context: Context): Context {
    return new Context({ ...context, restored: true }, context.#reachable)
  }

  [OWN_CALL](): CallScope | undefined {
    return callOf(this)
  }

  get services(): Services {
    return needed(this.#reachable.services)
  }

  get [CONNECTIONS](): Connections {
    return this.#reachable.connections(this)
  }

  deleteSelf(): void {
    callFor({ context: this }, 'this.context.deleteSelf').changing('delete it').deleteSelf()
  }

  get signal(): AbortSignal {
    return signalOf(this)
  }

  get lifetime(): AbortSignal {
    if (this.#life === 'over') return AbortSignal.abort()
    this.#life ??= new AbortController()
    return this.#life.signal
  }

  /** The context's object is dropped. The listeners of its `lifetime` run as code of that actor. Idempotent. */
  static end(context: Context, strayed: Strayed): void {
    const life = context.#life ?? 'over'
    context.#life = life
    if (life !== 'over') runAppCode({ strayed, origin: startOf(context.key) }, () => life.abort())
  }

  /** Like `lifetime.aborted`, without the cost of a signal. */
  static isOver(context: Context): boolean {
    return context.#life === 'over' || context.#life?.signal.aborted === true
  }

  get once(): ActorContext['once'] {
    return onceOf(this)
  }

  get time(): Date {
    return timeOf(this)
  }

  get randomUUID(): () => string {
    // Sets the version and variant digits of a version 4 UUID, which validators check.
    return () => idOf(this, this.meshId, 'randomUUID').replace(/(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-')
  }

  get callId(): string {
    return idOf(this, this.meshId, 'callId')
  }

  get idempotencyKey(): string {
    return idOf(this, this.meshId, 'idempotencyKey')
  }
}

guardMembers('context', Context.prototype) // [unlisted-forbids-rerun]

const isOfVersion1 = (scope: CallScope | undefined): boolean => (scope?.seed?.().version ?? 1) === 1
