// The part of a node that needs neither files nor sockets. A real peer and a peer of a test mesh share it.

import type { ActorClass, AnyActor, AnyRef, DeactivateReason, RefOf, StateOf } from '../api/actor.ts'
import type { CallOptions } from '../api/call-options.ts'
import { CLOSE } from '../api/close.ts'
import type { Changes, ChangesOptions, IndexOf, StatesOf } from '../api/indexes.ts'
import type { KeyValueStore } from '../api/kv.ts'
import type { LeaveOutcome, NodeEvents } from '../api/node.ts'
import { needed, type Services } from '../api/services.ts'
import type { TransactionOptions, TransactionWork } from '../api/transactions.ts'
import { MESH, type MeshHandle } from '../driver/mesh-handle.ts'
import { CULPRITS, type Culprits } from '../kernel/activation/poison/culprits.ts'
import { indexThrough } from '../kernel/call/through.ts'
import { kvOfNode, QUERY_OF_NODE } from '../kernel/call/untracked.ts'
import { CopyProgress } from '../ops/observe/copy-progress.ts'
import { type AnyPeerParts, addOperations, OF_ANY_PEER, type Operations } from '../ops/operations.ts'
import { leave } from './leave.ts'
import type { NodeEventSource } from './node-events.ts'

export interface BaseParts extends Omit<AnyPeerParts, 'copyProgress' | 'isEnding'> {
  readonly events: NodeEventSource
  /** What has to end before the peer leaves, and whether that has handed its actors over. Undefined if there is nothing. */
  readonly beforeLeave?: (() => Promise<boolean> | undefined) | undefined
}

export interface BaseNode extends Operations {}

/** A subclass adds the operations of `OF_REAL_PEER`. */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: the constructors add the operations
export abstract class BaseNode {
  readonly #parts: BaseParts
  readonly #closed = Promise.withResolvers<void>()
  #leaving: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #haveProcessesHandedOver = true

  constructor(parts: BaseParts) {
    this.#parts = parts
    addOperations(this, OF_ANY_PEER, {
      ...parts,
      copyProgress: new CopyProgress(parts.driver),
      isEnding: () => this.isEnding,
    })
  }

  get [MESH](): MeshHandle {
    return this.#parts.driver
  }
  get [CULPRITS](): Culprits {
    return this.#parts.runtime.culprits
  }
  get peerId(): string {
    return this.#parts.driver.self
  }
  get name(): string {
    return this.#parts.name
  }
  get closed(): Promise<void> {
    return this.#closed.promise
  }
  /** From now on, what is under way fails because of the end. */
  get isClosing(): boolean {
    return this.#closing !== undefined
  }
  get isEnding(): boolean {
    return (this.#leaving ?? this.#closing) !== undefined
  }

  actor<Class extends ActorClass>(type: Class, name: string, ...init: unknown[]): RefOf<Class>
  actor(type: string, name: string, ...init: unknown[]): AnyRef
  actor(type: string | ActorClass, name: string, ...init: unknown[]): AnyRef {
    return this.#parts.runtime.ref(type as string, name, ...init)
  }

  call(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<unknown> {
    return this.#parts.runtime.call(type, name, method, args, options)
  }

  transaction<Result>(work: TransactionWork<Result>, options?: TransactionOptions): Promise<Result> {
    return this.#parts.runtime.transactions.run(work, options)
  }

  get kv(): KeyValueStore {
    return kvOfNode(this.#parts.runtime.kv)
  }

  get services(): Services {
    return needed(this.#parts.runtime.services)
  }

  get index(): IndexOf {
    return ((type: string, name: string) =>
      indexThrough(this.#parts.runtime.index(type, name), QUERY_OF_NODE)) as IndexOf
  }
  get states(): StatesOf {
    const { states } = this.#parts.runtime.queries
    return ((...args: Parameters<StatesOf>) => QUERY_OF_NODE.request(() => states(...args))) as StatesOf
  }
  changes<A extends AnyActor>(type: ActorClass<A>, options?: ChangesOptions): Changes<StateOf<A>>
  changes(type: string, options?: ChangesOptions): Changes
  changes(type: string | ActorClass, options?: ChangesOptions): Changes {
    return this.#parts.runtime.queries.changes(type, options)
  }

  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void {
    return this.#parts.events.on(event, listener)
  }

  async leave(): Promise<LeaveOutcome> {
    this.#leaving ??= this.#closing ?? this.#leave()
    await this.#leaving
    return { handedOver: this.#parts.driver.handedOver && this.#haveProcessesHandedOver }
  }

  async #leave(): Promise<void> {
    const before = this.#parts.beforeLeave?.()
    if (before) this.#haveProcessesHandedOver = await before
    if (!this.#haveProcessesHandedOver)
      this.#parts.driver.warning(
        'NOT_HANDED_OVER',
        'a process of this data directory has not handed its actors over. They are recovered from their replicas',
      )
    await leave(this.#parts.driver, this.#parts.runtime)
    await this.#closeOnce('leaving')
  }

  [CLOSE](): Promise<void> {
    return this.#closeOnce('closing')
  }

  #closeOnce(reason: DeactivateReason): Promise<void> {
    this.#closing ??= this.end(reason).then(this.#closed.resolve)
    return this.#closing
  }

  /** Ends the actors here, and then everything else. Called once. */
  protected abstract end(reason: DeactivateReason): Promise<void>
}
