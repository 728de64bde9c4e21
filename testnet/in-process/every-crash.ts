// Runs a scenario with a fault at each moment that can make a difference. A host leaves nothing behind but records, so
// these moments are just before a record is written, and just after it is durable. A run without a fault shows which
// faults are possible at each record, so that no run is wasted.

import { types } from 'node:util'
import type { OnChange } from '../../checkpoint/records/actor-log.ts'
import { NO_PATCH } from '../../checkpoint/records/codec.ts'
import type { CallProgress, TaskQueueChange } from '../../checkpoint/records/task-queue.ts'
import { type ActorKey, isBoot, peerOfBoot, typeOfActor } from '../../mesh/ids.ts'
import { MeshError } from '../../node/api/errors.ts'
import type { Invoke } from '../../node/kernel/call/ref.ts'
import { textOf } from '../../node/kernel/messages/remote-error.ts'
import { isReserved } from '../../node/kernel/type/reserved.ts'
import type { TestMesh, TestMeshOptions } from './api.ts'
import { OWN_ID, startTestMesh } from './create.ts'
import { shown } from './options.ts'
import { Reruns } from './reruns.ts'
import type { OnRun } from './runs.ts'
import type { Saboteur, Victim } from './saboteur.ts'

/**
 * A fault at a record. The records of all actors are counted together, from 1.
 *
 * - `before`, `after`: its host crashes before it is written, or when it is durable but not yet answered.
 * - `together`: all actors are on that host.
 * - `with caller`: the scenario's open calls reject with MESH_UNAVAILABLE, and nobody repeats them.
 * - `deployment`: its host hands over and restarts. `asleep`: its actor is passivated meanwhile.
 * - `passivation`: its actor leaves memory.
 */
export type Crash =
  | `${'before' | 'after'} ${number}${'' | ' together'}${'' | ' with caller'}`
  | `deployment ${number}${'' | ' asleep'}`
  | `passivation ${number}`

const CRASH = /^((before|after) \d+( together)?( with caller)?|deployment \d+( asleep)?|passivation \d+)$/

/** Options of `everyCrash`. Its `log` is silent by default, and a failure has the lines of its run. */
export interface EveryCrashOptions extends TestMeshOptions {
  /** Makes only the run with this fault, as a failure names it, or the runs for which the function returns true. */
  readonly only?: Crash | ((crash: Crash) => boolean)
}

/** Gets a new mesh each time, and has to begin afresh with all that it keeps outside. `crash` is undefined in a run without a fault. */
export type Scenario = (mesh: TestMesh, crash: Crash | undefined) => unknown

/**
 * Runs a scenario without a fault, and then once for each {@link Crash} that is possible at each record that its actors
 * have written. The others take over, and the peer returns. Resolves with a description of each fault.
 *
 * Rejects at the first run that throws. The error names the fault, and has that of the scenario as its `cause`. A scenario
 * may end with the error of a call whose caller has crashed, unless that call is left half done.
 *
 * It also rejects if a method or a step runs again, and replaces a call that had changed an actor by another. If it
 * only passes other arguments, the description of that fault says so.
 */
export async function everyCrash(options: EveryCrashOptions, scenario: Scenario): Promise<readonly string[]> {
  if (typeof scenario !== 'function')
    throw new MeshError(
      'BAD_INPUT',
      'everyCrash needs options and a scenario: everyCrash({ actors }, async (mesh) => { … })',
    )
  const { only = () => true, ...rest } = { now: Date.now(), ...options }
  if (typeof only !== 'function' && !CRASH.test(only))
    throw new MeshError(
      'BAD_INPUT',
      `only is ${shown(only)}: give a crash as a failure names it, such as 'after 3'`,
    )
  const calm =
    typeof only === 'function' ? await new CrashRun(undefined, false).play(rest, scenario) : undefined
  const all = calm ? await possibleCrashes(calm, rest, scenario) : [only as Crash]
  const crashes: string[] = []
  for (const crash of typeof only === 'function' ? all.filter(only) : all) {
    // Updates that follow real time can make fewer records than in the first run.
    const { happened } = await new CrashRun(crash, crash.includes('together'), calm).play(rest, scenario)
    if (happened !== undefined) crashes.push(happened)
  }
  if (crashes.length > 0) return crashes
  throw new MeshError(
    'BAD_INPUT',
    options.only === undefined
      ? 'the scenario has changed no actor, so nothing could crash. Use the mesh that it gets, and await its calls'
      : `the scenario has too few records for only: ${shown(only)}. Leave out only, to try all crashes`,
  )
}

async function possibleCrashes(
  apart: CrashRun,
  options: TestMeshOptions,
  scenario: Scenario,
): Promise<readonly Crash[]> {
  const canGather = apart.hosts.size > 1 && !apart.hasPlacement && typeof options.peers !== 'object'
  const together = canGather ? await new CrashRun(undefined, true).play(options, scenario) : undefined
  const around = (n: number) => [`before ${n}`, `after ${n}`] as const
  const where = together ? ' together' : ''
  return [
    ...apart.records.flatMap(around),
    ...(together?.records ?? []).flatMap(around).map((crash) => `${crash} together` as const),
    ...(together ?? apart).awaited.flatMap(around).map((crash) => `${crash}${where} with caller` as const),
    ...apart.records.map((n) => `deployment ${n}` as const),
    ...apart.idle.flatMap((n) => [`passivation ${n}`, `deployment ${n} asleep`] as const),
  ]
}

/** One run of the scenario, with one fault at most. */
class CrashRun implements Saboteur {
  readonly isTogether: boolean
  /** The numbers of all records… */
  readonly records: number[] = []
  /** …of those that belong to a call for which the scenario waits… */
  readonly awaited: number[] = []
  /** …and of those after which their actor has nothing to do. */
  readonly idle: number[] = []
  readonly hosts = new Set<Victim>()
  /** Some actor has placement rules, so a single peer may be unable to host all actors. */
  hasPlacement = false
  happened: string | undefined
  readonly reruns = new Reruns()
  readonly #crash: Crash | undefined
  /** The run without a fault. */
  readonly #calm: CrashRun | undefined
  /** How many durable records each method has made, such as `calls of Cart/a.add`, or `checkpoints of Cart/a.add`. */
  readonly #effects = new Map<string, number>()
  /** The methods that have begun again from a checkpoint. */
  readonly #resumed = new Set<string>()
  /** The calls of the scenario that an actor finishes by itself, as the call's number and the actor. */
  readonly #checkpointed = new Set<string>()
  /** One for each open call of the scenario. */
  readonly #calls = new Set<AbortController>()
  readonly #lost = new MeshError('MESH_UNAVAILABLE', 'the caller has crashed together with the host', {
    executed: 'unknown',
  })
  /** By the number of a call of the scenario: the first actor that it has changed, at any depth. */
  readonly #changed = new Map<number, ActorKey>()
  #halfDone: string | undefined
  #isOver = false

  constructor(crash: Crash | undefined, isTogether: boolean, calm?: CrashRun) {
    this.#crash = crash
    this.#calm = calm
    this.isTogether = isTogether
  }

  async play(options: TestMeshOptions, scenario: Scenario): Promise<this> {
    const lines: string[] = []
    const mesh = await startTestMesh({ log: (line) => lines.push(line), ...options }, this)
    try {
      await scenario(mesh, this.#crash)
      if (this.reruns.missed.length > 0) throw new Error('A rerun has made other calls')
    } catch (cause) {
      const why = cause === this.#lost ? this.#halfDone : textOf(cause)
      if (why !== undefined)
        throw new Error(
          [`${this.#failure}.`, why, ...this.#aboutResumed, ...this.reruns.missed, ...lines].join('\n'),
          { cause },
        )
    } finally {
      this.#isOver = true
      await mesh.close()
    }
    return this
  }

  get #failure(): string {
    if (this.happened !== undefined)
      return `The scenario failed when ${this.happened}. To run only this crash, add only: '${this.#crash}' to the options`
    if (this.#crash === undefined && !this.isTogether) return 'The scenario failed without any crash'
    return `The scenario passed at first, and then failed without any crash${this.#where}. Let it reset what it keeps outside the mesh`
  }

  get #aboutResumed(): readonly string[] {
    if (this.#resumed.size === 0) return []
    const repeated = [...this.#effects].flatMap(([what, times]) => {
      const usual = this.#calm ? (this.#calm.#effects.get(what) ?? 0) : times
      return times > usual ? `${what}: ${times}, and ${usual} without the fault` : []
    })
    const start = `${[...this.#resumed].join(' and ')} began again at its first line, with the state of its last checkpoint. So keep the position of a loop in this.state, and let the state say whether the code before the loop is done`
    return [start, ...repeated.map((line) => `- ${line}`)]
  }

  get #where(): string {
    return this.isTogether ? ', with all actors on one peer' : ''
  }

  readonly onRun: OnRun = (work) => {
    const { method, scope } = work
    if (scope.calls?.isAfterCheckpoint) this.#resumed.add(`${scope.chain.at(-1)}.${method}`)
    return this.reruns.onRun(work)
  }

  /** Aborting a call after its host has died simulates a crash of the caller, and keeps the references usable. */
  readonly invoke = (invoke: Invoke): Invoke => ({
    ...invoke,
    call: (method, args, options) => {
      const life = new AbortController()
      const signal = options.signal ? AbortSignal.any([options.signal, life.signal]) : life.signal
      const result = invoke.call(method, args, { ...options, signal })
      return types.isPromise(result) ? this.#whileAlive(life, result) : result
    },
  })

  /** One that has begun to commit cannot be cancelled. Its primary decides alone, and the scenario does not learn how. */
  readonly transaction: Saboteur['transaction'] = (run) => {
    const life = new AbortController()
    return this.#whileAlive(life, run(life.signal))
  }

  #whileAlive<Result>(life: AbortController, result: Promise<Result>): Promise<Result> {
    this.#calls.add(life)
    const answer: Promise<Result> = result.finally(() => {
      this.#calls.delete(life)
      if (!life.signal.aborted) return
      answer.catch(() => {}) // the scenario may await it later
      throw this.#lost
    })
    return answer
  }

  onChange(host: Victim): OnChange {
    return (actor, change, onceDurable) => {
      const { method, key, patches, taskQueue } = change
      const checkpoint = checkpointIn(method, taskQueue)
      const call = change.call ?? checkpoint?.call
      if (call !== undefined) this.reruns.recorded(call)
      // The decision of the app's transaction may be a record of the mesh's own actor that keeps its key.
      const isOfTransaction = method.startsWith('#transaction')
      if (this.#isOver || (isReserved(typeOfActor(actor)) && !isOfTransaction)) return
      const n = this.records.push(this.records.length + 1)
      const isOwn = call !== undefined && isBoot(call.caller) && peerOfBoot(call.caller) === OWN_ID
      if (this.#calls.size > 0 && (isOwn || key !== undefined || isOfTransaction || checkpoint))
        this.awaited.push(n)
      this.hosts.add(host)
      this.hasPlacement ||= hasPlacement(host)
      const [kind, at] = this.#crash?.split(' ') ?? []
      if (
        isOwn &&
        (patches !== NO_PATCH || taskQueue.length > 0) &&
        !this.#checkpointed.has(`${call.n} ${actor}`)
      ) {
        const first = this.#changed.get(call.n)
        if (first === undefined) this.#changed.set(call.n, actor)
        else if (kind === 'before' && Number(at) === n)
          this.#halfDone = halfDone(first, actor, checkpoint !== undefined)
        if (checkpoint) this.#checkpointed.add(`${call.n} ${actor}`)
      }
      const did = `${actor}.${method.split(' ').at(-1)}`
      const effect = checkpoint
        ? `checkpoints of ${did}`
        : /^(#alarm |[^#])/.test(method) && `calls of ${did}`
      if (effect) onceDurable(() => this.#effects.set(effect, (this.#effects.get(effect) ?? 0) + 1))
      const afterwards = (work: () => unknown): void => onceDurable(() => host.soon(work))
      afterwards(() => host.node()?.runtime.host.awake(actor)?.mayRest(true) && this.idle.push(n))
      if (Number(at) !== n) return
      const label = checkpoint ? method.replace(' ', ` ${checkpoint.count} of `) : method
      const record = `record ${n} (${label.replace(/^#/, '') || 'its task queue'})`
      if (kind === 'before') queueMicrotask(() => this.#kill(host, actor, `before ${record}`))
      else if (kind === 'after') onceDurable(() => this.#kill(host, actor, `after ${record}`))
      else afterwards(() => this.#evict(host, actor, `after ${record}`))
    }
  }

  #kill(host: Victim, actor: ActorKey, when: string): void {
    const withCaller = this.#crash!.endsWith('with caller')
    this.happened = `${withCaller ? 'the caller and ' : ''}the host of ${actor} crashed ${when}${this.#where}`
    host.end('crash')
    if (withCaller) for (const call of this.#calls) call.abort()
  }

  #evict(host: Victim, actor: ActorKey, when: string): void {
    const leaves = this.#crash!.startsWith('deployment')
    const sleeps = !leaves || this.#crash!.endsWith('asleep')
    this.happened = sleeps
      ? `${actor} was passivated ${when}${leaves ? ', while its host left for a deployment' : ''}`
      : `the host of ${actor} left for a deployment ${when}`
    if (leaves) host.end('leave')
    if (sleeps) void host.node()?.runtime.host.awake(actor)?.passivate(true)
  }
}

const hasPlacement = (host: Victim): boolean =>
  [...(host.node()?.peer.driver.registry?.shards.values() ?? [])].some(
    ({ key, options }) => !isReserved(typeOfActor(key)) && Object.keys(options.placement ?? {}).length > 0,
  )

const checkpointIn = (method: string, changes: readonly TaskQueueChange[]): CallProgress | undefined =>
  method.startsWith('#checkpoint') ? changes.findLast((change) => change[0] === 'checkpoint')?.[3] : undefined

function halfDone(changed: ActorKey, unchanged: ActorKey, isCheckpoint: boolean): string {
  const mend = isCheckpoint
    ? 'Let its method take a checkpoint before it calls others: from then on, it needs no caller'
    : 'Give its method transaction: true in options.methods, so that both change or neither'
  return `The call is left half done: its change to ${changed} stays, and that to ${unchanged} is lost. ${mend}. Or give it an idempotencyKey, so that the mesh finishes it, or use a send or a workflow. If half is harmless, catch the call's error in the scenario, and check what must hold`
}
