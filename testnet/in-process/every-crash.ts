// Runs a scenario with a fault at each moment that can make a difference. A host leaves nothing behind but records, so
// these moments are just before a record is written, and just after it is durable. A run without a fault shows which
// faults are possible at each record, so that no run is wasted.

import { types } from 'node:util'
import type { OnChange } from '../../checkpoint/records/actor-log.ts'
import type { CallUpdate, TaskQueueChange } from '../../checkpoint/records/task-queue.ts'
import { type ActorKey, isBoot, peerOfBoot, typeOfActor } from '../../mesh/ids.ts'
import { MeshError } from '../../node/api/errors.ts'
import type { Invoke } from '../../node/kernel/call/ref.ts'
import { textOf } from '../../node/kernel/messages/remote-error.ts'
import { splitLabel } from '../../node/kernel/transaction/links.ts'
import { isReserved, POOL_JOBS_TYPE } from '../../node/kernel/type/reserved.ts'
import type { TestMesh, TestMeshOptions } from './api.ts'
import { OWN_ID, startTestMesh } from './create.ts'
import { shown } from './options.ts'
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
 * may end with the error of a call whose caller has crashed.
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
    const { happened } = await new CrashRun(crash, crash.includes('together')).play(rest, scenario)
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
  readonly #crash: Crash | undefined
  /** One for each open call of the scenario. */
  readonly #calls = new Set<AbortController>()
  readonly #lost = new MeshError('MESH_UNAVAILABLE', 'the caller has crashed together with the host', {
    executed: 'unknown',
  })
  #isOver = false

  constructor(crash: Crash | undefined, isTogether: boolean) {
    this.#crash = crash
    this.isTogether = isTogether
  }

  async play(options: TestMeshOptions, scenario: Scenario): Promise<this> {
    const lines: string[] = []
    const mesh = await startTestMesh({ log: (line) => lines.push(line), ...options }, { saboteur: this })
    try {
      await scenario(mesh, this.#crash)
    } catch (cause) {
      if (cause !== this.#lost)
        throw new Error([`${this.#failure}.`, textOf(cause), ...lines].join('\n'), { cause })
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

  get #where(): string {
    return this.isTogether ? ', with all actors on one peer' : ''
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
      const { key, taskQueue } = change
      const { label: method } = splitLabel(change.method)
      const entered = enteredIn(taskQueue)
      const checkpoint = method.startsWith('#checkpoint') ? entered?.progress : undefined
      const call = change.call ?? entered?.waiter?.id
      // The decision of the app's transaction may be a record of the mesh's own actor that keeps its key.
      const isOfTransaction = method.startsWith('#transaction')
      const type = typeOfActor(actor)
      if (this.#isOver || (isReserved(type) && type !== POOL_JOBS_TYPE && !isOfTransaction)) return
      const n = this.records.push(this.records.length + 1)
      const isOwn = call !== undefined && isBoot(call.caller) && peerOfBoot(call.caller) === OWN_ID
      const isNested = Boolean(call?.path) || taskQueue.some(([kind]) => kind === 'trail')
      if (this.#calls.size > 0 && (isOwn || isNested || key !== undefined || isOfTransaction || checkpoint))
        this.awaited.push(n)
      this.hosts.add(host)
      this.hasPlacement ||= hasPlacement(host)
      const [kind, at] = this.#crash?.split(' ') ?? []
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

/** What a record stores of a call that has not ended. */
function enteredIn(changes: readonly TaskQueueChange[]): CallUpdate | undefined {
  const change = changes.findLast((each) => each[0] === 'entered' || each[0] === 'updated')
  return change?.[0] === 'entered' ? change[1] : change?.[2]
}
