// Methods that save their progress with `return this.checkpoint()`. A job has a few rounds. Each makes the same call to a
// tally, which answers with its count for that job, and sends the tally a note. Jobs are started in every way that a
// method can be, and some throw, are cancelled or have a time limit.
//
// - Each round has one count and one note. A further count needs a run that has ended before the round's checkpoint.
// - A job returns once, and all answers are that result. After a checkpoint it needs no caller, and nobody has to wake its actor.
// - No other write comes between a checkpoint and the rest of its method, unless a run fails or is quarantined.
// - A read shows a checkpoint, and at least the last one that a method or a reader has seen.
// - Random IDs never repeat, and the call's key and time stay the same.
// - The tally forgets the results of earlier rounds.

import { actorKey } from '../../mesh/ids.ts'
import { MOST_LOST } from '../../mesh/registry/poison-checks.ts'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { ActorError, CodedError } from '../../node/api/errors.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { Runtime } from '../../node/runtime.ts'
import { NotInTime, type SimMesh, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { pick } from '../app-run.ts'
import { SIM_ISOLATION } from '../sim-worker.ts'
import { lastCall } from './last-calls.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'

export const CHECKPOINT_TYPES = ['Trainer', 'Tally'] as const
const TRAINERS = ['ann', 'bea']
/** The longest time that a round computes, in which faults can find it half done. */
const PAUSE_MS = 300
/** These clients pause this many times as long as those of ledgers, so that they add little to the cost of a seed. */
const SLOWER = 3
/** With more jobs under way, the clients only read, and repeat keyed calls. */
const MOST_OPEN = 3
/** The tally may keep the results of the last rounds, until a later call tells it that they are saved. */
const MOST_KEPT = 3

const STARTS = ['call', 'cancelled call', 'timed call', 'key', 'nested', 'step', 'send', 'alarm'] as const
/** The calls of two branches are made at once. Slow branches pause first, so a rerun makes their calls in another order. */
const SHAPES = ['loop', 'loop that saves first', 'loop that throws', 'branches', 'slow branches'] as const

interface Plan {
  readonly job: number
  readonly trainer: string
  readonly start: (typeof STARTS)[number]
  readonly shape: (typeof SHAPES)[number]
  readonly rounds: number
}

interface Progress {
  /** The rounds that each branch has done. */
  steps: number[]
  counts: number[]
  ids: string[]
  /** The keys and times that its runs have had. */
  contexts: Set<string>
  returns: number
  /** Another job has begun between two of its checkpoints. */
  isOvertaken: boolean
}

interface State {
  jobs: Map<number, Progress>
  /** The job that has a checkpoint, and has not returned. */
  open: number | undefined
  /** Rises with each checkpoint. */
  version: number
  /** True only between two checkpoints. */
  isUnsaved: boolean
}

interface Tallied {
  counts: Map<number, number>
  notes: string[]
}

/** What the outside knows of a job. */
interface Witness {
  readonly plan: Plan
  readonly answers: string[]
  /** How many of its runs have thrown, or have got an error from the tally. */
  failures: number
  /** The mesh has to finish it, unless a run fails. */
  isOwed: boolean
  hasEnded: boolean
}

type Runtimes = readonly (readonly [SimPeer, Runtime])[]

const branchesOf = ({ shape }: Plan): number[] => (shape.endsWith('branches') ? [0, 1] : [0])
const mayStop = ({ start }: Plan): boolean => start === 'cancelled call' || start === 'timed call'
const isQueued = ({ start }: Plan): boolean => ['step', 'send', 'alarm'].includes(start)
/** A step gets no retry if its call throws after a checkpoint, which has changed the trainer [throw-after-effect-is-final]. */
const isRetried = ({ start }: Plan): boolean => start === 'send' || start === 'alarm'
const hasRepeats = (items: readonly unknown[]): boolean => new Set(items).size < items.length

export class CheckpointWork {
  readonly wrong: string[] = []
  readonly actors: readonly Named[] = [...TRAINERS, 'tally', 'boss'].map((name) => {
    const type = TRAINERS.includes(name) ? 'Trainer' : 'Tally'
    return { type, name, key: actorKey(type, name) }
  })
  readonly #profile: Profile
  readonly #random: () => number
  readonly #jobs: Witness[] = []
  /** By trainer: the highest version that is known to be durable. */
  readonly #versions = new Map<string, number>()
  /** For each open call of a client: whether its process is alive. */
  readonly #calls = new Set<() => boolean>()
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
  }

  /** The classes for a new process. */
  classes({ clock, driver }: SimPeer) {
    const { isolated, own } = this.#profile
    const [jobs, random, saw] = [this.#jobs, this.#random, this.#saw.bind(this)]
    const hasQuarantine = (name: string, key = actorKey('Trainer', name)): boolean =>
      (driver.registry?.shards.of(key)?.poisonChecks ?? []).some(
        ({ actor, lost }) => actor === key && lost >= MOST_LOST,
      )
    const retry = { attempts: Number.POSITIVE_INFINITY, delayMs: 100, maxDelayMs: 1000 }

    class Trainer extends Actor<State> {
      static readonly actorName = 'Trainer'
      static readonly options: ActorOptions = {
        methods: { glance: { read: true }, all: { read: true } },
        retry,
        ...(isolated && { isolation: SIM_ISOLATION }),
      }
      override state: State = { jobs: new Map(), open: undefined, version: 0, isUnsaved: false }

      arm(plan: Plan): void {
        this.schedule.after(0, this.train, plan)
      }
      /** `savedVersion`: that of the checkpoint from which this run goes on. */
      async train(plan: Plan, savedVersion?: number): Promise<number[]> {
        const { job, shape, rounds } = plan
        const { state, context } = this
        const [witness, tally] = [jobs[job]!, context.actor(Tally, 'tally')]
        if (state.open !== undefined && state.open !== job && !hasQuarantine(context.name))
          state.jobs.get(state.open)!.isOvertaken = true
        state.open = job
        if (!state.jobs.has(job)) {
          const [steps, contexts] = [branchesOf(plan).map(() => 0), new Set<string>()]
          state.jobs.set(job, { steps, counts: [], ids: [], contexts, returns: 0, isOvertaken: false })
        }
        const progress = state.jobs.get(job)!
        progress.contexts.add(`${context.idempotencyKey} ${context.time}`)
        const failed = (error: unknown): never => {
          witness.failures++
          witness.hasEnded ||= !isRetried(plan)
          throw error
        }
        if (savedVersion !== undefined) {
          saw(context.name, savedVersion)
          witness.isOwed ||= !mayStop(plan)
        }
        const round = async (lane: number): Promise<void> => {
          const step = progress.steps[lane]!
          if (shape !== 'branches') await sleep(clock, random() ** 2 * PAUSE_MS)
          // Without a key, a send or an alarm that throws after this call would not be retried.
          const key = shape === 'loop that throws' && { idempotencyKey: `${job} ${step}` }
          const count = await tally
            .with({ ...key })
            .increment(job)
            .catch(failed)
          progress.counts.push(count)
          progress.ids.push(context.randomUUID())
          void tally.send.note(`${job} ${lane} ${step}`)
          progress.steps[lane] = step + 1
          if (key && witness.failures < 2 && random() < 0.4) failed(new Error('boom'))
        }
        if (shape === 'loop that saves first' && savedVersion === undefined)
          return this.checkpoint(plan, ++state.version)
        if (progress.steps[0]! < rounds) {
          state.isUnsaved = true
          await Promise.all(branchesOf(plan).map(round))
          state.isUnsaved = false
          return this.checkpoint(plan, ++state.version)
        }
        void tally.send.note(`${job} returns`)
        progress.returns++
        state.open = undefined
        witness.hasEnded = true
        return progress.counts
      }
      glance(): [version: number, isUnsaved: boolean] {
        return [this.state.version, this.state.isUnsaved]
      }
      all(): State {
        return this.state
      }
    }

    class OwnTrainer extends Trainer {
      static override readonly actorName = 'Trainer'
      getState(): State {
        return this.state
      }
      loadState(state: State): void {
        this.state = state
      }
    }

    class Tally extends Actor<Tallied> {
      static readonly options: ActorOptions = { methods: { all: { read: true } }, retry }
      override state: Tallied = { counts: new Map(), notes: [] }

      increment(job: number): number {
        const count = (this.state.counts.get(job) ?? 0) + 1
        this.state.counts.set(job, count)
        return count
      }
      note(text: string): void {
        this.state.notes.push(text)
      }
      all(): Tallied {
        return this.state
      }
      async start(plan: Plan): Promise<number[] | undefined> {
        const trainer = this.context.actor(Trainer, plan.trainer)
        if (plan.start === 'nested') return trainer.train(plan)
        if (plan.start === 'send') await trainer.send.train(plan)
        else this.workflows.start(`${plan.job}`, this._run, plan)
        return undefined
      }
      async _run(flow: Workflow, plan: Plan): Promise<void> {
        const counts = await flow.step('train', () => this.context.actor(Trainer, plan.trainer).train(plan))
        jobs[plan.job]!.answers.push(String(counts))
      }
    }
    return [own ? OwnTrainer : Trainer, Tally]
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const isAlive = (): boolean => mesh.peers.get(peer.id) === peer
    const later = (): void =>
      void mesh.clock.set(this.#profile.paceMs * SLOWER * 2 * this.#random(), () => {
        if (!isAlive() || !this.running) return
        const witness = this.#next()
        void (witness ? this.#call(peer, runtime, witness, isAlive) : this.#read(runtime, isAlive))
        later()
      })
    later()
  }

  /**
   * Waits until the jobs have ended, and checks what they have done. `restarts`: how often an operator has restarted an
   * actor, which ends its running method for good.
   */
  async finish(mesh: SimMesh, runtimes: Runtimes, ms: number, restarts: number) {
    const [peer, runtime] = runtimes[0]!
    const isDue = ({ isOwed, plan, failures }: Witness): boolean =>
      isOwed && restarts === 0 && (isRetried(plan) || failures === 0)
    const unended = () => this.#jobs.filter((witness) => !witness.hasEnded && isDue(witness))
    if (!(await mesh.clock.run(ms, () => unended().length + this.#open === 0))) {
      const left = `${this.#open} calls and the jobs ${JSON.stringify(unended())}`
      throw new NotInTime(`each job with a checkpoint ends, but not ${left}`, mesh.dump())
    }
    const all = <Result>(type: string, name: string) =>
      lastCall(mesh, peer, () => runtime.call(type, name, 'all', [], { timeoutMs: ms })) as Promise<Result>
    // Sends may still be on their way, and a run that has ended may have been that of a deposed host.
    let problems: readonly string[] = []
    for (let pauseMs = 200; pauseMs < ms / 2; pauseMs *= 2) {
      await mesh.clock.run(pauseMs)
      const states = await mesh.await(
        Promise.all(TRAINERS.map((name) => all<State>('Trainer', name))),
        2 * ms,
      )
      const tallied = await mesh.await(all<Tallied>('Tally', 'tally'), 2 * ms)
      problems = this.#jobs.flatMap((witness) => {
        const progress = states[TRAINERS.indexOf(witness.plan.trainer)]!.jobs.get(witness.plan.job)
        const story = `${JSON.stringify(witness)}, ${JSON.stringify({ ...progress, ids: undefined })}`
        return problemsOf(witness, progress, tallied, restarts, isDue(witness)).map(
          (text) => `${text}: ${story}`,
        )
      })
      if (hasRepeats(states.flatMap(({ jobs }) => [...jobs.values()].flatMap(({ ids }) => ids))))
        problems = [...problems, 'a random ID was drawn twice']
      if (problems.length === 0) break
    }
    this.wrong.push(...problems)
    if (problems.length === 0) await this.#checkForgetting(mesh, runtimes, ms)
  }

  /** An actor that has no unfinished call holds down no low-water mark, so this job gets a trainer of its own. */
  async #checkForgetting(mesh: SimMesh, runtimes: Runtimes, ms: number): Promise<void> {
    const [peer, runtime] = runtimes[0]!
    const { plan } = this.#add({ trainer: 'cyd', start: 'call', shape: 'loop', rounds: 2 * MOST_KEPT })
    const kept = (): number[] =>
      runtimes.flatMap(([, { host }]) =>
        (host.awake(actorKey('Tally', 'tally'))?.live?.log.calls.toData() ?? []).map(
          ([caller, , , calls]) => calls.filter(([, path]) => path && caller.includes('cyd')).length,
        ),
      )
    await mesh.await(
      lastCall(mesh, peer, () => runtime.call('Trainer', 'cyd', 'train', [plan], { timeoutMs: ms })),
      2 * ms,
    )
    if (Math.max(...kept()) > MOST_KEPT) this.wrong.push(`the tally keeps ${Math.max(...kept())} old results`)
  }

  get #open(): number {
    return [...this.#calls].filter((isAlive) => isAlive()).length
  }

  #add(plan: Omit<Plan, 'job'>): Witness {
    const job = this.#jobs.length
    this.#jobs.push({ plan: { ...plan, job }, answers: [], failures: 0, isOwed: false, hasEnded: false })
    return this.#jobs[job]!
  }

  /** The job to start or repeat. Undefined for a read. */
  #next(): Witness | undefined {
    const [random, draw] = [this.#random, this.#random()]
    const queued = this.#jobs.filter(({ isOwed, hasEnded, plan }) => isOwed && !hasEnded && isQueued(plan))
    if (draw < 0.4 || this.#open > MOST_OPEN) return undefined
    if (draw < 0.55) return this.#jobs.findLast(({ plan }) => plan.start === 'key')
    if (this.#open + queued.length >= MOST_OPEN) return undefined
    const [trainer, start, shape] = [pick(random, TRAINERS), pick(random, STARTS), pick(random, SHAPES)]
    return this.#add({ trainer, start, shape, rounds: pick(random, [2, 3, 5]) })
  }

  async #call({ clock }: SimPeer, runtime: Runtime, witness: Witness, lives: () => boolean): Promise<void> {
    const { plan } = witness
    const { start, trainer, job } = plan
    const [isAlive, caller, limitMs] = [
      () => lives(),
      new AbortController(),
      1 + this.#random() * 4 * PAUSE_MS,
    ]
    if (start === 'cancelled call') clock.setTimer(limitMs, () => caller.abort())
    const options = {
      signal: caller.signal,
      ...(start === 'timed call' && { timeoutMs: Math.ceil(limitMs) }),
      ...(start === 'key' && { idempotencyKey: `${job}` }),
    }
    this.#calls.add(isAlive)
    try {
      const counts = await (start === 'nested' || start === 'step' || start === 'send'
        ? runtime.call('Tally', 'boss', 'start', [plan], options)
        : runtime.call('Trainer', trainer, start === 'alarm' ? 'arm' : 'train', [plan], options))
      if (!isAlive()) return
      if (isQueued(plan)) witness.isOwed = true
      else witness.answers.push(String(counts))
    } catch (error) {
      let cause = error as Error
      while (cause instanceof ActorError && cause.cause instanceof Error) cause = cause.cause
      const isFault = cause instanceof CodedError && !(cause instanceof ActorError)
      if (isAlive() && !isFault && !caller.signal.aborted && cause.message !== 'boom')
        this.wrong.push(`job ${job}: ${error}`)
      if (isAlive() && (cause as CodedError).code === 'AMBIGUOUS_RERUN')
        this.wrong.push(`job ${job}: ${error}`)
    } finally {
      this.#calls.delete(isAlive)
    }
  }

  async #read(runtime: Runtime, isAlive: () => boolean): Promise<void> {
    const trainer = pick(this.#random, TRAINERS)
    const least = this.#versions.get(trainer) ?? 0
    const seen = await runtime
      .call('Trainer', trainer, 'glance', [], { timeoutMs: this.#profile.callTimeoutMs })
      .catch(() => undefined)
    if (seen === undefined || !isAlive()) return
    const [version, isUnsaved] = seen as [number, boolean]
    if (isUnsaved) this.wrong.push(`a read of ${trainer} has shown a state between two checkpoints`)
    if (version < least)
      this.wrong.push(`a read of ${trainer} has shown checkpoint ${version} after ${least}`)
    this.#saw(trainer, version)
  }

  #saw(trainer: string, version: number): void {
    this.#versions.set(trainer, Math.max(version, this.#versions.get(trainer) ?? 0))
  }
}

function problemsOf(
  { plan, answers, failures }: Witness,
  progress: Progress | undefined,
  tallied: Tallied,
  restarts: number,
  isDue: boolean,
): string[] {
  const { job } = plan
  const { steps = [], counts = [], contexts = new Set(), returns = 0, isOvertaken } = progress ?? {}
  const count = tallied.counts.get(job) ?? 0
  const notes = tallied.notes.filter((note) => note.startsWith(`${job} `))
  const sent = steps.flatMap((done, lane) =>
    Array.from({ length: done }, (_, step) => `${job} ${lane} ${step}`),
  )
  if (returns > 0) sent.push(`${job} returns`)
  // Each run that ends early may leave a call of each branch. So may one that has no checkpoint yet.
  const lostRuns = failures + restarts + (returns === 0 ? 1 : 0)
  const mayEndEarly = failures + restarts > 0 || mayStop(plan)
  const checks: readonly (readonly [isBroken: boolean | undefined, text: string])[] = [
    [hasRepeats(counts), 'two rounds have got the result of one call'],
    [count < counts.length || count > counts.length + 2 * lostRuns, `the tally has counted ${count} calls`],
    [String(notes.toSorted()) !== String(sent.toSorted()), `the tally has got the notes ${notes}`],
    [returns > 1 || (returns === 0 && isDue), `the job has returned ${returns} times`],
    [answers.some((answer) => returns === 0 || answer !== String(counts)), 'an answer is not the result'],
    [isOvertaken && !mayEndEarly, 'another write has come between two checkpoints'],
    [contexts.size > 1 && !mayEndEarly, `its runs have had the keys and times ${[...contexts]}`],
  ]
  return checks.flatMap(([isBroken, text]) => (isBroken ? text : []))
}
