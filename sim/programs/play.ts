// Runs one program with its faults, waits until everything is repaired and quiet, and collects what is left for the oracle.

import { type PeerId, peerId } from '../../mesh/ids.ts'
import type { DeadLetter } from '../../node/api/dead-letters.ts'
import type { Job } from '../../node/api/definition.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { ARCHIVE, type Archived, type Data } from './actors.ts'
import { App, poolOf, type Told } from './app.ts'
import { CLIENT, Cluster, JOB_CRON } from './cluster.ts'
import { Faults } from './faults.ts'
import { type Library, lastLibrary, PRESENT } from './library.ts'
import { link, WORKER } from './link.ts'
import { checkMark, checkState, type Marked } from './marks.ts'
import { seenError } from './note.ts'
import { everyOp, type Op, type Program, typeOf } from './program.ts'
import { refOf } from './script.ts'
import { stage, World } from './world.ts'

/** More than twice the time of a step, for most of which its rerun may wait in silence. */
const QUIET_MS = 25 * 60_000
/** No program needs this long, on the actors' clock… */
const LONGEST_MS = 12 * 3600_000
/** …or this many events. */
const MOST_EVENTS = 200_000

export interface Outcome {
  readonly program: Program
  /** With their actors. */
  readonly app: readonly Op[]
  readonly told: ReadonlyMap<string, Told>
  /** By actor. */
  readonly states: ReadonlyMap<string, Data>
  /** The notes of the actors that have deleted themselves. */
  readonly archived: readonly Archived[]
  /** By operation, how often its increment counts. */
  readonly kv: ReadonlyMap<string, number>
  readonly letters: readonly DeadLetter[]
  /** The letters when all was quiet for the first time, before the operator came. `at` is on the actors' clock. */
  readonly first: { readonly at: number; readonly letters: readonly DeadLetter[] }
  /** The letters that the mesh has agreed to retry. */
  readonly retried: readonly DeadLetter[]
  readonly world: World
  readonly faults: Pick<Faults, 'struck' | 'firstAt' | 'deletions' | 'crashes' | 'undone' | 'begun'>
  /** What has not ended, or has ended with an error that nothing explains. */
  readonly troubles: readonly string[]
  readonly events: number
}

/** `log` gets a line for each operation that begins, each fault, and each warning of a peer. */
export async function play(program: Program, log: string[] = []): Promise<Outcome> {
  return new Play(program, program.upgrades ? await lastLibrary() : PRESENT, log).run()
}

function jobsOf(job: Op | undefined): Record<string, Job> {
  if (job === undefined) return {}
  const [actor, name] = job.actor!.split('/') as [string, string]
  const method = job.transaction ? 'transactJob' : 'runJob'
  return { [job.id]: { cron: JOB_CRON, timeZone: 'UTC', actor, name, method } }
}

class Play {
  readonly #program: Program
  readonly #ops: readonly Op[]
  readonly #cluster: Cluster
  readonly #app: App
  readonly #faults: Faults
  readonly #world: World
  readonly #troubles: string[] = []

  /** Those that have run code. No other can have a note. */
  readonly #actors = new Set<string>()
  /** The requests of the app and the faults that have not ended. */
  #open = 0
  /** How many operations have begun. */
  #beginnings = 0

  constructor(program: Program, first: Library, lines: string[]) {
    this.#program = program
    this.#ops = link(program)
    const job = this.#ops.find(({ kind }) => kind === 'job')
    const log = (line: string): void => void lines.push(`${cluster.time.now.toFixed(1)} ${line}`)
    const types = new Set([ARCHIVE, ...everyOp(this.#ops).map(({ actor }) => actor)].map(typeOf))
    const cluster = new Cluster({ program, types, jobs: jobsOf(job), first, log })
    const processOf = (peer: string) => cluster.process(peerId(peer))
    this.#cluster = cluster
    this.#app = new App(cluster)
    this.#faults = new Faults({
      cluster,
      faults: program.faults,
      caller: () => this.#app.caller,
      track: (work) => this.#track(work),
      log,
    })
    this.#world = new World({
      job,
      begins: (op, actor, peer) => {
        log(`${actor ? `${peer}: ${actor}` : 'the app'} begins ${op.id}`)
        cluster.time.stirred()
        this.#beginnings++
        if (actor && actor !== WORKER) this.#actors.add(actor)
        this.#faults.begins(op, actor ?? op.actor, peer as PeerId | undefined)
      },
      nap: (ms, peer) => cluster.time.sleep(ms, peer === undefined ? undefined : processOf(peer)!.clock),
      isUp: (peer) => processOf(peer) !== undefined,
      now: () => cluster.time.now,
      events: () => cluster.time.events,
      nodeOf: (peer) => processOf(peer)!.node,
    })
  }

  get #node(): MeshNode {
    return this.#cluster.process(CLIENT)!.node
  }

  async run(): Promise<Outcome> {
    const { time, sim } = this.#cluster
    stage.world = this.#world
    const results = await time.run(this.#story(), MOST_EVENTS)
    return {
      ...results,
      program: this.#program,
      app: this.#ops,
      told: this.#app.told,
      world: this.#world,
      faults: this.#faults,
      troubles: [...this.#troubles, ...this.#world.misread, ...sim.failures],
      events: time.events,
    }
  }

  async #story() {
    await this.#cluster.found()
    for (const op of this.#ops) if (op.kind !== 'job') this.#track(this.#app.perform(op))
    await this.#quiet()
    if (this.#program.upgrades) {
      await this.#faults.completeUpgrade()
      await this.#quiet()
    }
    const { time } = this.#cluster
    const first = { at: time.now, letters: await time.withoutLeaps(this.#node.admin.deadLetters.list()) }
    const retried = this.#program.retriesLetters ? await this.#retry(first.letters) : []
    if (retried.length > 0) await this.#quiet()
    // A quarantine can outlast the quiet. If its work then runs while the states are read, those do not fit together.
    for (;;) {
      const before = this.#beginnings
      const collected = await time.withoutLeaps(this.#collect())
      if (this.#beginnings === before) return { first, retried, ...collected }
      await this.#quiet()
    }
  }

  async #collect(): Promise<Pick<Outcome, 'archived' | 'states' | 'kv' | 'letters'>> {
    const archived = (await refOf(this.#node, ARCHIVE)['dump']!()) as Archived[]
    const [states, kv] = await Promise.all([this.#states(), this.#increments()])
    await this.#checkMarks(states)
    return { archived, states, kv, letters: await this.#node.admin.deadLetters.list() }
  }

  /** Reads the values that no method has got since the last release: in states, in the jobs of the pool, and in references. */
  async #checkMarks(states: ReadonlyMap<string, Data>): Promise<void> {
    const { release } = this.#cluster.process(CLIENT)!
    for (const state of states.values()) checkState('a state', state, release)
    const references = [...states.values()].flatMap(({ changes }) =>
      changes.map(({ reference }) => reference),
    )
    for (const op of this.#ops) if (op.kind === 'work') references.push(...(await this.#readJob(op)))
    if (!this.#faults.struck.some((kind) => kind === 'release' || kind === 'rollback')) return
    // A read of a missing actor runs its constructor at another place than a write.
    for (const method of ['dump', 'ping'])
      await Promise.all(references.filter((each) => each !== undefined).map((each) => each[method]!()))
  }

  /** Checks that the job's only input has one outcome. Resolves with the references in that. */
  async #readJob({ id }: Op): Promise<Marked['reference'][]> {
    if (this.#app.told.get(id)?.error !== undefined) return []
    const client = this.#cluster.process(CLIENT)!
    const job = poolOf(client).job(id)
    const results = (await job.page()).results.map(({ value }) => value)
    const failed = (await job.failures()).map(({ input }) => input)
    for (const result of results) checkMark('a result of a pool', result, client.release)
    for (const input of failed) checkMark('a failed input of a pool', input, client.release)
    const outcomes = [...results, ...failed]
    if (outcomes.length !== 1)
      this.#troubles.push(`an input of a pool has not one outcome: ${JSON.stringify(await job.progress())}`)
    return [...outcomes.map(({ reference }) => reference), ...results.map(({ ofInput }) => ofInput)]
  }

  #track(work: Promise<void>): void {
    this.#open++
    void work
      .catch((error: unknown) => this.#troubles.push(`a request or a fault has failed: ${error}`))
      .finally(() => {
        this.#open--
        this.#cluster.time.stirred()
      })
  }

  async #quiet(): Promise<void> {
    const { time } = this.#cluster
    const end = time.now + LONGEST_MS
    time.stirred()
    while (this.#open > 0 || time.quietMs < QUIET_MS) {
      if (time.now > end) return void this.#troubles.push('a request, a fault or some work never ends')
      await time.idle(QUIET_MS - (time.quietMs % QUIET_MS) + 1)
    }
  }

  async #retry(letters: readonly DeadLetter[]): Promise<DeadLetter[]> {
    if (letters.length === 0) return []
    const { retried } = await this.#node.admin.deadLetters.retry(
      letters.map(({ id }) => id),
      { force: this.#program.forcesRetries },
    )
    return letters.filter(({ id }) => retried.includes(id))
  }

  async #states(): Promise<Map<string, Data>> {
    const states = new Map<string, Data>()
    const read = async (actor: string): Promise<void> => {
      const ref = refOf(this.#node, actor)
      await ref['ping']!()
      states.set(actor, (await ref['dump']!()) as Data)
    }

    const stuck = (error: unknown): number => this.#troubles.push(`an actor stays ${seenError(error).error}`)
    await Promise.all([...this.#actors].map((actor) => read(actor).catch(stuck)))
    return states
  }

  async #increments(): Promise<Map<string, number>> {
    const read = async ({ id }: Op) => [id, Number((await this.#node.kv.get(id))?.value ?? 0)] as const
    const increments = everyOp(this.#ops).filter(
      ({ kind, id }) => kind === 'kv' && this.#faults.begun.has(id),
    )
    return new Map(await Promise.all(increments.map(read)))
  }
}
