// Tries a release on stored actors, apart from any mesh. It runs what a start runs before `onActivate`: `migrate`, the
// constructor and `loadState`, and also the schema, the index functions and `migrateWork`. It never runs a hook or a method.

import { decode } from '../../../checkpoint/records/codec.ts'
import { decodeInitial } from '../../../checkpoint/records/large-value.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ReplayedActor } from '../../../checkpoint/records/replay.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { nextMethodOf } from '../../../checkpoint/records/task-queue.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { type ActorKey, actorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { hasEnded, shardsOfType } from '../../../mesh/registry/migrations.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import { whyClassesConflict } from '../../../mesh/registry/shards.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import type { ActorClass, ActorContext } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { type OpenServices, openServices } from '../../api/services.ts'
import { lettersIn } from '../../kernel/admin/dead-letters.ts'
import { type Invoke, makeRef } from '../../kernel/call/ref.ts'
import { makeTarget } from '../../kernel/call/target.ts'
import { Context, type ContextServices } from '../../kernel/execute/context.ts'
import { LocalExecutor } from '../../kernel/execute/local-executor.ts'
import { inPresentShape, whySchemaRefuses } from '../../kernel/execute/migration.ts'
import { convertedValues } from '../../kernel/execute/stored-values.ts'
import { DEAD_LETTERS } from '../../kernel/task-queue/failed-work.ts'
import type { App } from '../../kernel/type/actors-module.ts'
import { ActorTypes } from '../../kernel/type/known-types.ts'
import { isReserved, POOL_JOBS_TYPE } from '../../kernel/type/reserved.ts'
import { argumentsFor, creatingCallFor, type StoredCall } from '../../kernel/type/stored-work.ts'
import { capabilityOf, type TypeInfo } from '../../kernel/type/type-info.ts'
import { realClock } from '../../ports/real-world.ts'
import { CONNECTION_SECTION } from '../connections/connection-table.ts'
import { declaredIntervals } from '../intervals/declaration.ts'
import { checkJobs } from '../jobs/declared-jobs.ts'
import { KeyValue } from '../kv/kv.ts'
import type { JobState } from '../pools/job-state.ts'
import { makeIndexRef } from '../queries/reads/index-ref.ts'
import { entriesIn } from '../queries/rows/index-entries.ts'
import { declaredIndexes, indexesOf } from '../queries/rows/indexes.ts'
import { workflowFor } from '../workflows/fit.ts'
import type { StepEntry, WorkflowStart } from '../workflows/workflow-table.ts'
import { workflowsIn } from '../workflows/workflow-table.ts'
import { type ReleaseProblem, type ReleaseTrial, unendedMigration } from './findings.ts'
import { digestOf, digestsOf, type Outline, outlineOf } from './rows.ts'

/** A stored send, alarm, workflow, dead letter or job of a pool. `isOwn`: the actor has scheduled it itself, so the method may be private. */
interface StoredTask {
  readonly what: string
  readonly target: ActorKey
  readonly method: string
  /** Throws UnfitWork if the class cannot convert its arguments or results. */
  readonly convert: (info: TypeInfo, makeRef: MakeRef) => unknown
  readonly isOwn: boolean
}

/** Calls never end in a check. A constructor cannot await them, so it does not notice. */
const never = (): Promise<never> => new Promise(() => {})
const refuse = (): never => {
  throw new MeshError('BAD_STATE_CHANGE', 'a check has no mesh to watch. Begin that in onActivate')
}
const NOWHERE: Invoke = {
  call: never,
  send: never,
  watch: refuse,
  connect: refuse,
}

export class Release {
  readonly #app: App
  readonly #types: ActorTypes
  readonly #isChecked: (type: string) => boolean
  readonly #reachable: ContextServices
  #services: OpenServices | undefined
  #wantsServices = false

  /** `only`: the types to check; all if it is empty. Throws BAD_INPUT if no peer would start with these classes. */
  constructor(app: App, only: readonly string[]) {
    this.#app = app
    this.#types = new ActorTypes(app.actors, [declaredIndexes, declaredIntervals])
    this.#isChecked = (type) => !isReserved(type) && (only.length === 0 || only.includes(type))
    const services = () => {
      this.#wantsServices = true
      return this.#services?.services
    }
    this.#reachable = {
      actor: ((type: string | ActorClass, name: string, ...init: unknown[]) => {
        const info = this.#types.find(type)
        return makeRef(makeTarget(info?.name ?? String(type), name, info, init), NOWHERE)
      }) as ActorContext['actor'],
      kv: new KeyValue({
        call: never,
        watch: refuse,
        makeRef: this.makeRef,
        clock: realClock,
        closed: () => false,
      }),
      index: (() => makeIndexRef({ select: never, status: never, watch: refuse })) as ActorContext['index'],
      states: never,
      changes: refuse,
      connections: refuse,
      get services() {
        return services()
      },
    }
  }

  readonly makeRef: MakeRef = (referent) => makeRef(referent, NOWHERE)

  get outline(): Outline {
    return outlineOf(this.#types.all.filter(({ name }) => this.#isChecked(name)))
  }

  /** The problems that depend on no single actor. Call this before {@link try}. */
  problemsWith(registry: RegistryState): readonly ReleaseProblem[] {
    const problems: ReleaseProblem[] = []
    for (const info of this.#types.all.filter(({ name }) => this.#isChecked(name))) {
      const conflict = whyClassesConflict(registry, { capabilities: { [info.name]: capabilityOf(info) } })
      if (conflict !== undefined) problems.push({ kind: 'layout', subject: info.name, why: conflict })
      const migration = registry.shards.types.get(info.name)?.migration
      const version = migration?.version ?? info.version
      problems.push(...rollbackProblems(info, registry))
      if (version < info.version && !hasEnded(migration) && livingIn(shardsOfType(registry, info.name)) > 0)
        problems.push(unendedMigration(info.name, version))
    }
    const declare = (subject: string, check: () => unknown): void => {
      try {
        check()
      } catch (error) {
        problems.push({ kind: 'declaration', subject, why: reasonOf(error) })
      }
    }
    for (const [name, job] of Object.entries(this.#app.jobs ?? {}))
      declare(`jobs.${name}`, () => checkJobs({ [name]: job }, this.#types))
    return problems
  }

  /** Rejects only if a constructor needs the services, and they cannot be made. */
  async try(actor: ActorKey, stored: ReplayedActor | Error): Promise<ReleaseTrial> {
    const type = typeOfActor(actor)
    let pending: readonly StoredTask[]
    try {
      if (stored instanceof Error) throw stored
      pending = [...workOf(actor, stored)]
    } catch (error) {
      const why = `its records cannot be read: ${reasonOf(error)}`
      return { actor, hasState: false, problems: [{ kind: 'state', subject: type, why }] }
    }
    const problems = pending.flatMap((work) => this.#problemWith(work) ?? [])
    if (stored.absence !== undefined || !this.#isChecked(type)) return { actor, hasState: false, problems }
    const info = this.#types.find(type)
    if (info === undefined) {
      const why = 'its state would stay stored, but nobody could call it'
      return { actor, hasState: true, problems: [{ kind: 'class', subject: type, why }, ...problems] }
    }
    let started = await this.#start(info, actor, stored)
    // Services may connect to anything and need secrets. So they are made only once a constructor has asked for them.
    if (this.#wantsServices && this.#services === undefined) {
      this.#services = await openServices(this.#app.services)
      started = await this.#start(info, actor, stored)
    }
    if (typeof started === 'string')
      return {
        actor,
        hasState: true,
        problems: [{ kind: 'state', subject: type, why: started }, ...problems],
      }
    return withRows(info, started, { actor, hasState: true, problems })
  }

  async close(): Promise<void> {
    await this.#services?.close()
  }

  /** Resolves with the state that the actor would have, or with why it would not start. */
  async #start(info: TypeInfo, actor: ActorKey, stored: ReplayedActor): Promise<object | string> {
    const data = { meshId: '', key: actor, peer: '', boot: '', restarts: 0, restored: true, epoch: 0 }
    const context = new Context(data, this.#reachable)
    const limits = { maxBytes: Number.POSITIVE_INFINITY, makeRef: this.makeRef, clock: realClock }
    let executor: LocalExecutor | undefined
    try {
      const { state, fields } = await inPresentShape(info, stored, this.makeRef, async (init) => {
        executor = new LocalExecutor({ info, context, init, limits, strayed: () => {} })
        return decodeInitial(executor.initial, this.makeRef)
      })
      const values = stored.taskQueue.sections.get(CONNECTION_SECTION)?.appValues() ?? []
      convertedValues(info, values, stored.version, this.makeRef)
      const copy = new StateCopies(state).newest
      await executor!.begin({ copy, fields, bytes: 0 }, false)
      return whySchemaRefuses(info, state) ?? state
    } catch (error) {
      return reasonOf(error)
    } finally {
      executor?.end()
    }
  }

  #problemWith({ what, target, method, convert, isOwn }: StoredTask): ReleaseProblem | undefined {
    const type = typeOfActor(target)
    if (!this.#isChecked(type) || method.startsWith('#')) return undefined // System calls need no method of the class.
    const info = this.#types.find(type)
    if (info && (isOwn ? info.allMethods : info.methods).has(method))
      try {
        return void convert(info, this.makeRef)
      } catch (error) {
        return {
          kind: 'arguments',
          subject: `${type}.${method}`,
          why: `${what} would wait: ${reasonOf(error)}`,
        }
      }
    const lack = info === undefined ? `no class ${type}` : 'no such method'
    return {
      kind: 'work',
      subject: `${type}.${method}`,
      why: `${what} needs it, but the release has ${lack}`,
    }
  }
}

/** What would prevent a rollback, if the release raises the version of a class that is in use. */
function rollbackProblems(
  { name, type, version, workVersion }: TypeInfo,
  registry: RegistryState,
): ReleaseProblem[] {
  const versions = shardsOfType(registry, name).map((shard) => shard.version ?? 0)
  const running = versions.reduce((a, b) => Math.max(a, b), 0)
  if (versions.length === 0 || running >= version) return []
  const problems: ReleaseProblem[] = []
  if (type.downgrade === undefined)
    problems.push({
      kind: 'rollback',
      subject: name,
      why: `version ${running} cannot read the states of version ${version}, and the class has no static downgrade(state, toVersion). Without one, only a restore leads back`,
    })
  if (workVersion > running)
    problems.push({
      kind: 'rollback',
      subject: `${name}.migrateWork`,
      why: `the alarms, sends and workflows that this release stores, and its actors whose connections have data, would wait under version ${running}, until that has static migrateWork = { ${workVersion}: … }`,
    })
  return problems
}

/** A stored call may be the one that creates its target, so the arguments of the constructor are converted too. */
const ofCall = (call: StoredCall): Pick<StoredTask, 'method' | 'convert'> => ({
  method: call.method,
  convert: (info, makeRef) => argumentsFor(info, creatingCallFor(info, call, makeRef), makeRef),
})

const ofWorkflow = (
  head: WorkflowStart,
  steps: Iterable<StepEntry>,
): Pick<StoredTask, 'method' | 'convert'> => ({
  method: head.method,
  convert: (info, makeRef) => workflowFor(info, head, steps, makeRef),
})

function* workOf(actor: ActorKey, { taskQueue, state, absence }: ReplayedActor): Iterable<StoredTask> {
  for (const send of taskQueue.sends()) {
    const { target, origin } = send
    yield { what: `a waiting send to ${target}`, target, ...ofCall(send), isOwn: origin?.alarm !== undefined }
  }
  if (absence !== undefined) return // An actor that does not exist only delivers its last sends.
  const own = { target: actor, isOwn: true }
  for (const alarm of taskQueue.alarms()) yield { what: `the alarm "${alarm.id}"`, ...own, ...ofCall(alarm) }
  for (const call of taskQueue.calls()) {
    const unfinished = { what: 'an unfinished call', ...own }
    const method = nextMethodOf(call)
    yield { ...unfinished, ...ofCall({ ...call, method }) }
    // The call keeps the name of the method that was called, and a host refuses a name that its class lacks.
    if (method !== call.method) yield { ...unfinished, method: call.method, convert: () => {} }
  }
  for (const { head, steps } of workflowsIn(taskQueue).all()) {
    const what = `the workflow "${head.id}"`
    yield { what, ...own, ...ofWorkflow(head, steps.values()) }
    if (head.next) yield { what, ...own, ...ofWorkflow(head.next, []) }
  }
  if (typeOfActor(actor) === POOL_JOBS_TYPE) yield* inputsOf(nameOfActor(actor), state as JobState)
  if (actor !== DEAD_LETTERS) return
  for (const letter of lettersIn(state)) {
    const { id, target, origin } = letter
    const isOwn = (origin.alarm ?? origin.workflow ?? origin.call) !== undefined
    yield { what: `dead letter ${id}, for ${target},`, target, ...ofCall(letter), isOwn }
  }
}

/** One task for all the inputs that the job may still give to its workers. */
function* inputsOf(name: string, job: JobState): Iterable<StoredTask> {
  const { plan, inputs, retried, failures, isCancelled } = job
  if (isCancelled || inputs.size + retried.size + failures.size === 0) return
  const [version] = plan.versions
  const convert: StoredTask['convert'] = (info, makeRef) => {
    const convertOne = (args: Uint8Array) => argumentsFor(info, { method: 'work', args, version }, makeRef)
    for (const { encoded } of inputs.values())
      for (const input of decode(encoded) as Uint8Array[]) convertOne(input)
    for (const input of retried.values()) convertOne(input)
    for (const { input } of failures.values()) convertOne(input)
  }
  const target = actorKey(plan.type, 'pool-0')
  yield { what: `the job "${name}" of a pool`, target, method: 'work', convert, isOwn: false }
}

function withRows(info: TypeInfo, state: object, trial: ReleaseTrial): ReleaseTrial {
  const problems = [...trial.problems]
  const rows = indexesOf(info).flatMap((index) => {
    const entries = entriesIn(index, state, nameOfActor(trial.actor), {})
    if (!(entries instanceof Error)) {
      const taken = index.isUnique ? Array.from(entries.keys(), digestOf) : []
      return { digests: digestsOf(index.name, entries), taken }
    }
    problems.push({ kind: 'index', subject: index.title, why: entries.message })
    return []
  })
  return { ...trial, problems, rows }
}
