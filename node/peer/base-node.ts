// The part of a node that needs neither files nor sockets. A real peer and a peer of a test mesh share it.

import { type MigrationStatus, migrationsIn } from '../../mesh/registry/migrations.ts'
import type { Report } from '../../mesh/registry/types.ts'
import type { ActorClass, AnyActor, AnyRef, DeactivateReason, RefOf, StateOf } from '../api/actor.ts'
import type { ActorPage, ActorQuery } from '../api/actor-list.ts'
import type { CreateOptions, DeleteOptions, RestartOptions } from '../api/actor-options.ts'
import type { CallOptions } from '../api/call-options.ts'
import { CLOSE } from '../api/close.ts'
import type { ConsumerStatus } from '../api/consumers.ts'
import type {
  DeadLetter,
  DeadLetterGroup,
  DeadLetterQuery,
  DeadLetterRetryOptions,
} from '../api/dead-letters.ts'
import type { JobStatus } from '../api/definition.ts'
import type { Change, ChangesOptions, IndexOf, StatesOf } from '../api/indexes.ts'
import type {
  ActorExplained,
  ActorState,
  ImportedActor,
  ImportOptions,
  StateOptions,
} from '../api/inspection.ts'
import type { KeyValueStore } from '../api/kv.ts'
import type { MigrateOptions } from '../api/migrations.ts'
import type {
  EraseOptions,
  EraseOutcome,
  LeaveOutcome,
  MemberStatus,
  NodeEvents,
  NodeStatus,
} from '../api/node.ts'
import { checkNames } from '../api/option-names.ts'
import type { RestoreActorsOptions, RestoredActors } from '../api/restoring.ts'
import { needed, type Services } from '../api/services.ts'
import type { GroupStatus } from '../api/status.ts'
import type { TransactionOptions, TransactionWork } from '../api/transactions.ts'
import type { WorkflowPage, WorkflowQuery } from '../api/workflow-types.ts'
import { MESH, type MeshHandle } from '../driver/mesh-handle.ts'
import { CULPRITS, type Culprits } from '../kernel/activation/culprits.ts'
import { deleteType } from '../kernel/admin/lifecycle.ts'
import { OF_NODE } from '../kernel/call/scope.ts'
import { indexThrough, kvThrough } from '../kernel/call/through.ts'
import { resumeMesh } from '../kernel/task-queue/pause.ts'
import { refuseReserved } from '../kernel/type/reserved.ts'
import { actorPage } from '../ops/observe/actor-pages.ts'
import type { ActorView } from '../ops/observe/actor-view.ts'
import { CopyProgress } from '../ops/observe/copy-progress.ts'
import { groupStatuses, memberStatuses, nodeStatus, type StatusParts } from '../ops/observe/node-status.ts'
import { leave } from './leave.ts'
import type { NodeEventSource } from './node-events.ts'

export interface BaseParts extends StatusParts {
  readonly events: NodeEventSource
  readonly actorView: ActorView
}

export abstract class BaseNode {
  readonly #parts: BaseParts
  readonly #copyProgress: CopyProgress
  readonly #closed = Promise.withResolvers<void>()
  #leaving: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(parts: BaseParts) {
    this.#parts = parts
    this.#copyProgress = new CopyProgress(parts.driver)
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
    return kvThrough(this.#parts.runtime.kv, OF_NODE)
  }

  get services(): Services {
    return needed(this.#parts.runtime.services)
  }

  status(): NodeStatus {
    return nodeStatus(this.#parts, this.#copyProgress.status)
  }
  members(): readonly MemberStatus[] {
    return memberStatuses(this.#parts.driver)
  }
  async actors(query: ActorQuery = {}): Promise<ActorPage> {
    return actorPage(this.#parts.driver, this.#parts.runtime, query)
  }
  groups(): readonly GroupStatus[] {
    return groupStatuses(this.#parts.driver, this.#parts.runtime)
  }
  hasActor(type: string | ActorClass, name: string): Promise<boolean> {
    return this.#parts.runtime.has(type, name)
  }
  get index(): IndexOf {
    return ((type: string, name: string) =>
      indexThrough(this.#parts.runtime.index(type, name), OF_NODE)) as IndexOf
  }
  get states(): StatesOf {
    return this.#parts.runtime.queries.states
  }
  changes<A extends AnyActor>(
    type: ActorClass<A>,
    options?: ChangesOptions,
  ): AsyncIterable<Change<StateOf<A>>>
  changes(type: string, options?: ChangesOptions): AsyncIterable<Change>
  changes(type: string | ActorClass, options?: ChangesOptions): AsyncIterable<Change> {
    return this.#parts.runtime.queries.changes(type, options)
  }
  reports(): readonly Report[] {
    return this.#parts.driver.registry?.reports ?? []
  }

  actorState<A extends AnyActor>(
    type: ActorClass<A>,
    name: string,
    options?: StateOptions,
  ): Promise<ActorState<StateOf<A>>>
  actorState(type: string | ActorClass, name: string, options?: StateOptions): Promise<ActorState>
  async actorState(type: string | ActorClass, name: string, options?: StateOptions): Promise<ActorState> {
    return this.#parts.actorView.state(this.#parts.runtime.nameOf(type), name, options)
  }
  async explainActor(type: string | ActorClass, name: string): Promise<ActorExplained> {
    return this.#parts.actorView.explain(this.#parts.runtime.nameOf(type), name)
  }

  consumers(): Promise<readonly ConsumerStatus[]> {
    return this.#parts.runtime.consumers.list()
  }
  resetConsumer(name: string): Promise<void> {
    return this.#parts.runtime.consumers.reset(name)
  }

  deadLetters(query?: DeadLetterQuery): Promise<readonly DeadLetter[]> {
    return this.#parts.runtime.deadLetters.list(query)
  }
  deadLetterGroups(query?: DeadLetterQuery): Promise<readonly DeadLetterGroup[]> {
    return this.#parts.runtime.deadLetters.groups(query)
  }
  retryDeadLetters(ids: readonly number[], options?: DeadLetterRetryOptions): Promise<void> {
    return this.#parts.runtime.deadLetters.end('retry', ids, options)
  }
  dropDeadLetters(ids: readonly number[]): Promise<void> {
    return this.#parts.runtime.deadLetters.end('drop', ids)
  }
  workflows(query?: WorkflowQuery): Promise<WorkflowPage> {
    return this.#parts.runtime.workflows.open.page(query)
  }
  terminateWorkflow(type: string | ActorClass, name: string, id: string): Promise<void> {
    return this.#parts.runtime.workflows.terminate(type, name, id)
  }

  jobs(): Promise<readonly JobStatus[]> {
    return this.#parts.runtime.jobs.list()
  }
  runJob(name: string): Promise<void> {
    return this.#parts.runtime.jobs.run(name)
  }
  resume(): Promise<void> {
    return resumeMesh(this.#parts.driver)
  }

  createActor(type: string | ActorClass, name: string, options?: CreateOptions): Promise<void> {
    return this.#parts.runtime.create(type, name, options)
  }
  importActor(
    type: string | ActorClass,
    actor: ImportedActor,
    options: ImportOptions = {},
  ): Promise<boolean> {
    return this.#parts.runtime.import(type, actor, options)
  }
  async restoreActors(type: string | ActorClass, options: RestoreActorsOptions): Promise<RestoredActors> {
    const { runtime } = this.#parts
    return runtime.past.backups.restoreActors(runtime.typeName(type), options)
  }
  async restartActor(type: string | ActorClass, name: string, options: RestartOptions = {}): Promise<void> {
    checkNames(options, { force: true }, 'options')
    return this.#parts.runtime.restart(type, name, options)
  }
  deleteActor(type: string | ActorClass, name: string, options?: DeleteOptions): Promise<void> {
    return this.#parts.runtime.deleteActor(type, name, options)
  }
  async deleteType(type: string): Promise<void> {
    const name = this.#parts.runtime.typeName(type)
    refuseReserved(name)
    await deleteType(this.#parts.driver, this.#parts.runtime.deadLetters, name)
  }
  async migrate(type: string | ActorClass, options: MigrateOptions = {}): Promise<MigrationStatus> {
    const name = this.#parts.runtime.typeName(type)
    refuseReserved(name)
    return this.#parts.runtime.queries.migrator.finish(name, options)
  }
  migrations(): readonly MigrationStatus[] {
    const { registry } = this.#parts.driver
    return registry ? migrationsIn(registry) : []
  }
  erase(options?: EraseOptions): Promise<EraseOutcome> {
    return this.#parts.runtime.eraser.erase(options)
  }

  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void {
    return this.#parts.events.on(event, listener)
  }

  async leave(): Promise<LeaveOutcome> {
    this.#leaving ??=
      this.#closing ?? leave(this.#parts.driver, this.#parts.runtime).then(() => this.#closeOnce('leaving'))
    await this.#leaving
    return { handedOver: this.#parts.driver.handedOver }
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
