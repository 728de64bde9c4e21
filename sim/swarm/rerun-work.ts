// Clients that start the jobs of rerun-jobs.ts in every way that a method can be started, and an operator who retries each dead
// letter. In the end, the books of the shelves say what has happened.
//
// - A job's result has exactly the bookings that were made for it, and every answer is that result [rerun-follows-trail].
// - A job that makes the same calls after the same answers never gets AMBIGUOUS_RERUN for a rerun.
// - An item is booked again only if somebody has repeated its job after a warning: an error or a dead letter which says that the
//   job has thrown, or is ambiguous [throw-after-effect-is-final], [call-has-one-owner].
// - A job that has booked an item is finished, even if its caller has died, unless that caller was sent an error
//   [enqueued-call-finishes].
// - No entry and no trail stays, except the paused entry of a job whose caller was sent an error.

import { actorKey, type BootId } from '../../mesh/ids.ts'
import type { DeadLetter } from '../../node/api/dead-letters.ts'
import { CodedError } from '../../node/api/errors.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { pick } from '../app-run.ts'
import { lastCall } from './last-calls.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'
import {
  BOOKKEEPER_TYPE,
  BOSS,
  type Booking,
  type Books,
  bookkeeperOn,
  CLERKS,
  HABITS,
  isErratic,
  itemsOf,
  type JobWitness,
  type Plan,
  SHELVES,
  STARTS,
} from './rerun-jobs.ts'

/** With more jobs under way, the clients start no further one. */
const MOST_OPEN = 5
/** A job whose caller has died may never begin, so it counts as under way only for so long. */
const OPEN_MS = 5000
/** The pauses of the last checks add up to more than the quarantine of work that has ended six hosts. */
const LONGEST_PAUSE_MS = 600_000
/** The words of AMBIGUOUS_RERUN for a rerun that has not followed its trail, or has found none. */
const MISMATCH = /was interrupted(, and| after it had changed)/
/** An error or a dead letter with these words says that a repeat makes the job's calls anew. */
const WARNING = new RegExp(`boom|has thrown after|${MISMATCH.source}`)

/** What the outside knows of a job. */
interface Job {
  readonly plan: Plan
  readonly caller: BootId
  readonly startedAt: number
  readonly answers: string[]
  /** The texts of the errors that its clients have got, and of its dead letters. */
  readonly errors: string[]
  /** The dead letters with a warning that the operator has retried. */
  readonly warnings: Set<string>
  mishaps: number
  hasEnded: boolean
  /** The mesh has confirmed that it has stored the job. */
  isStored: boolean
  /** A run may have failed while its host took the caller for alive. The error was then sent, but may never have arrived. */
  mayHaveTold: boolean
  /** The operator has dropped its dead letter. */
  isDropped: boolean
}

type Runtimes = readonly (readonly [SimPeer, Runtime])[]

const hasCaller = ({ start }: Plan): boolean => start === 'call' || start === 'key' || start === 'nested'

export class RerunWork {
  readonly wrong: string[] = []
  readonly actors: readonly Named[] = [...CLERKS, ...SHELVES, BOSS].map((name) => ({
    type: BOOKKEEPER_TYPE,
    name,
    key: actorKey(BOOKKEEPER_TYPE, name),
  }))
  /** How often the work has met the situations that it is made for. */
  readonly met: Record<string, number> = {}
  readonly #profile: Profile
  readonly #random: () => number
  readonly #jobs: Job[] = []
  readonly #begunItems = new Set<string>()
  readonly #seenLetters = new Set<string>()
  /** For each open call of a client: whether its process is alive. */
  readonly #calls = new Set<() => boolean>()
  /** Called when a job has booked an item, which is a good moment for a fault. */
  onBooked: (job: number, host: SimPeer) => void = () => {}
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
  }

  /** The classes for a new process. */
  classes(peer: SimPeer) {
    const witness: JobWitness = {
      random: this.#random,
      begins: (item) => {
        if (this.#begunItems.has(item)) this.#count('rerun or retry')
        this.#begunItems.add(item)
      },
      booked: ({ job }, host) => this.onBooked(job, host),
      ended: (plan, host, error) => this.#ended(this.#jobs[plan.job]!, host, error),
      nextMishap: (plan) => ++this.#jobs[plan.job]!.mishaps,
    }
    return [bookkeeperOn(peer, witness, this.#profile.isolated)]
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const isAlive = (): boolean => mesh.peers.get(peer.id) === peer
    const later = (): void =>
      void mesh.clock.set(this.#profile.paceMs * 4 * this.#random(), async () => {
        if (!isAlive() || !this.running) return
        if (this.#random() < 0.1) await this.#retryLetters(runtime).catch(unlessCoded)
        else await this.#call(runtime, this.#next(peer, mesh.clock.now), isAlive)
        later()
      })
    later()
  }

  /** Starts a job as a send or an alarm, and returns its number. */
  startTask(mesh: SimMesh, peer: SimPeer, runtime: Runtime): number {
    const start = pick(this.#random, ['send', 'send of the app', 'alarm'] as const)
    const job = this.#add(peer, mesh.clock.now, start, 'passes a read on')
    void this.#call(runtime, job, () => mesh.peers.get(peer.id) === peer)
    return job.plan.job
  }

  /** Repeats the keyed calls and the dead letters until all is done, and compares what the outside knows with the books. */
  async finish(mesh: SimMesh, runtimes: Runtimes, ms: number): Promise<void> {
    const [peer, runtime] = runtimes[0]!
    await mesh.until('each call of a job has ended', () => ![...this.#calls].some((isAlive) => isAlive()), ms)
    let problems: readonly string[] = []
    // Work may still be on its way, or wait for the end of a quarantine. So only a lasting problem counts.
    for (let pauseMs = 500; pauseMs < LONGEST_PAUSE_MS; pauseMs *= 1.5) {
      const repeats = this.#unansweredKeys().map((job) => this.#call(runtime, job, () => true))
      await mesh.await(Promise.all(repeats), 2 * ms)
      const letters = await mesh.await(
        lastCall(mesh, peer, () => this.#retryLetters(runtime).catch(unlessGone)),
        2 * ms,
      )
      await mesh.clock.run(pauseMs)
      const left: string[] = []
      const read = async ({ type, name, key }: Named): Promise<Books> => {
        const books = await lastCall(mesh, peer, () => runtime.call(type, name, 'all', [], { timeoutMs: ms }))
        left.push(...this.#leftIn(key, runtimes))
        return books as Books
      }
      const states = await mesh.await(Promise.all(this.actors.map(read)), 2 * ms)
      problems = [...this.#jobs.flatMap((job) => problemsOf(job, states)), ...left]
      if (letters !== 0) problems = [...problems, 'the dead letters of the jobs do not end']
      if (problems.length === 0) break
    }
    this.wrong.push(...problems)
  }

  /** The entries and trails of an actor that nothing explains. */
  #leftIn(key: Named['key'], runtimes: Runtimes): string[] {
    const queue = runtimes.map(([, { host }]) => host.awake(key)?.live?.log.taskQueue).find(Boolean)
    const entries = [...(queue?.calls() ?? [])]
    const trails = (queue?.toData()?.[1] ?? []).filter(([kind]) => kind === 'trail')
    const abandoned = this.#jobs.filter(mayStayHalfDone)
    const mayStay = entries.every(({ isPaused }) => isPaused) && entries.length <= abandoned.length
    if (mayStay && trails.length <= entries.length) return []
    const shown = entries.map(({ method, waiter, isPaused }) => ({ method, id: waiter.id, isPaused }))
    return [`${key} keeps ${trails.length} trails, and the entries ${JSON.stringify(shown)}`]
  }

  #count(situation: string): void {
    this.met[situation] = (this.met[situation] ?? 0) + 1
  }

  #ended(job: Job, { driver }: SimPeer, error: unknown): void {
    const isGone = (driver.registry?.boots.get(job.caller)?.status ?? 'dead') === 'dead'
    job.hasEnded = true
    if (error !== undefined || isErratic(job.plan)) job.mayHaveTold ||= !isGone
    if (isGone && hasCaller(job.plan)) this.#count('run whose caller has died')
  }

  #unansweredKeys(): Job[] {
    return this.#jobs.filter(
      ({ plan, answers, errors }) =>
        plan.start === 'key' && answers.length === 0 && !errors.some((text) => WARNING.test(text)),
    )
  }

  /** The job to start or repeat, if any. */
  #next(peer: SimPeer, now: number): Job | undefined {
    const random = this.#random
    const open = this.#jobs.filter(
      ({ hasEnded, isStored, startedAt }) => !hasEnded && (isStored || now < startedAt + OPEN_MS),
    )
    if (random() < 0.1) return this.#unansweredKeys()[0]
    return open.length < MOST_OPEN
      ? this.#add(peer, now, pick(random, STARTS), pick(random, HABITS))
      : undefined
  }

  #add({ driver }: SimPeer, now: number, start: Plan['start'], habit: Plan['habit']): Job {
    const random = this.#random
    const plan = {
      job: this.#jobs.length,
      clerk: pick(random, CLERKS),
      start,
      habit,
      hasCheckpoint: random() < 0.3,
    }
    this.#jobs.push({
      plan,
      caller: driver.boot,
      startedAt: now,
      answers: [],
      errors: [],
      warnings: new Set(),
      mishaps: 0,
      hasEnded: false,
      isStored: false,
      mayHaveTold: false,
      isDropped: false,
    })
    return this.#jobs[plan.job]!
  }

  async #call(runtime: Runtime, job: Job | undefined, lives: () => boolean): Promise<void> {
    if (job === undefined) return
    const isAlive = (): boolean => lives()
    this.#calls.add(isAlive)
    try {
      const receipts = await this.#request(runtime, job.plan)
      if (!isAlive()) return
      if (hasCaller(job.plan)) job.answers.push(JSON.stringify(receipts))
      else job.isStored = true
    } catch (error) {
      if (!isAlive()) return
      if (!(error instanceof CodedError)) this.wrong.push(`job ${job.plan.job}: ${error}`)
      this.#heard(job, String(error))
    } finally {
      this.#calls.delete(isAlive)
    }
  }

  #request(runtime: Runtime, plan: Plan): Promise<unknown> {
    const { start, clerk, job } = plan
    const options = {
      timeoutMs: this.#profile.callTimeoutMs,
      ...(start === 'key' && { idempotencyKey: `job ${job}` }),
    }
    const call = (name: string, method: string) =>
      runtime.call(BOOKKEEPER_TYPE, name, method, [plan], options)
    if (start === 'send of the app') return runtime.ref(BOOKKEEPER_TYPE, clerk).send['work']!(plan)
    if (start === 'call' || start === 'key') return call(clerk, 'work')
    return start === 'alarm' || start === 'step' ? call(clerk, 'prepare') : call(BOSS, 'delegate')
  }

  #heard(job: Job, text: string): void {
    job.errors.push(text)
    if (!MISMATCH.test(text)) return
    this.#count('rerun that differs')
    if (!isErratic(job.plan)) this.wrong.push(`[rerun-follows-trail] ${JSON.stringify(job.plan)}: ${text}`)
  }

  /** Resolves with the number of letters. */
  async #retryLetters({ deadLetters }: Runtime): Promise<number> {
    const letters = (await deadLetters.list()).filter(({ type }) => type === BOOKKEEPER_TYPE)
    for (const letter of letters) {
      const job = this.#jobOf(letter)
      const name = `${letter.id} ${letter.runs}`
      if (!this.#seenLetters.has(name)) {
        this.#seenLetters.add(name)
        this.#heard(job, `${letter.kind} letter: ${letter.cause}`)
        this.#count(WARNING.test(letter.cause) ? 'letter with a warning' : `letter with ${letter.code}`)
      }
      if (WARNING.test(letter.cause)) job.warnings.add(name)
      // A retry with new calls cannot give its key the arguments of the first ones.
      job.isDropped ||= letter.cause.includes('other arguments')
      await (job.isDropped ? deadLetters.drop([letter.id]) : deadLetters.retry([letter.id], { force: true }))
    }
    return letters.length
  }

  #jobOf({ workflow, args }: DeadLetter): Job {
    return this.#jobs[workflow === undefined ? (args[0] as Plan).job : Number(workflow)]!
  }
}

/** Whether the job's caller was sent an error, or the operator has given the job up. */
const mayStayHalfDone = ({ plan, errors, mayHaveTold, isDropped }: Job): boolean =>
  isDropped || (hasCaller(plan) && (mayHaveTold || errors.some((text) => !text.includes(' letter: '))))

function problemsOf(job: Job, states: readonly Books[]): string[] {
  const { plan, answers, warnings, isStored } = job
  const items = itemsOf(plan)
  const bookings = states.flatMap((books) => books.bookings.filter(([item]) => items.includes(item)))
  const results = states.flatMap(({ finished }) =>
    finished.flatMap(([n, each]) => (n === plan.job ? [each] : [])),
  )
  const receipts = results.flat()
  const repeats = warnings.size
  const most = plan.habit.endsWith('a key') ? 1 : 1 + repeats
  const has = (among: readonly Booking[]) => (one: Booking) => among.some((each) => `${each}` === `${one}`)
  const isWhole = results.length === 0 || repeats > 0 || bookings.every(has(receipts))
  const mayLack =
    plan.habit === 'leaves a call out by chance' || (plan.habit === 'skips what is booked' && repeats > 0)
  const isOwed = (isStored || bookings.length > 0) && !mayStayHalfDone(job)
  const checks: readonly (readonly [isBroken: boolean, text: string])[] = [
    [
      items.some((item) => bookings.filter(([each]) => each === item).length > most),
      'an item was booked too often',
    ],
    // A call below a step can have two dead letters, its own and that of the workflow.
    [results.length > 1 + (plan.start === 'below step' ? warnings.size : 0), 'it was finished twice'],
    [!receipts.every(has(bookings)), 'a receipt is not in the books'],
    [!isWhole, 'its result lacks a booking that it has made'],
    [
      !mayLack && results.some((each) => `${each.map(([item]) => item)}` !== `${items}`),
      'its result has other items',
    ],
    [answers.some((answer) => answer !== JSON.stringify(results[0])), 'an answer is not its result'],
    [isOwed && results.length === 0, 'it was never finished'],
  ]
  const story = (): string => JSON.stringify({ ...job, warnings: warnings.size, bookings, results })
  return checks.flatMap(([isBroken, text]) => (isBroken ? `job ${plan.job}: ${text}: ${story()}` : []))
}

function unlessCoded(error: unknown): void {
  if (!(error instanceof CodedError)) throw error
}

/** A letter can be withdrawn, or retried by another client, between the list and the retry. */
function unlessGone(error: Error): undefined {
  if (!error.message.includes('there is no dead letter')) throw error
}
