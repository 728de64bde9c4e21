// Runs the consumers that an app declares (ADR 0071). The registry says which host should run each (declaration.ts), and a
// lease says when it may begin (leases.ts). So a consumer that a release adds, changes or removes needs no command.

import { amount, nullable, object, oneOf, text } from '../../../checkpoint/shapes.ts'
import type { Capabilities } from '../../../mesh/capabilities.ts'
import type { BootId } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import type { ActorClass, ActorContext } from '../../api/actor.ts'
import type { ConsumedChange, Consumer, ConsumerContext, ConsumerStatus } from '../../api/consumers.ts'
import { MeshError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { needed, type Services } from '../../api/services.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { name as anyName } from '../../driver/registry-shapes.ts'
import { checkHost } from '../../driver/rights.ts'
import { runAppCode } from '../../kernel/call/app-code.ts'
import { unlessAborted } from '../../kernel/call/cancellation.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { causeOf } from '../../kernel/task-queue/failed-work.ts'
import { CONSUMERS_TYPE } from '../../kernel/type/reserved.ts'
import { Backoff, NO_LIMIT_MS, Signal } from '../../ports/timing.ts'
import type { Queries } from '../queries/queries.ts'
import { type ConsumerParts, Consumption, encodeBatch } from './consumption.ts'
import { checkConsumers, chosenOffer, type DeclaredConsumer, offersIn, withConsumers } from './declaration.ts'
import { type ConsumerLease, keyOfConsumer, leasesOn } from './leases.ts'

/** The first and the longest pause between requests for the lease. The former host needs one batch to give it back. */
const ACQUIRE_MS = [10, 500] as const
const AFTER_ERROR_MS = [250, 10_000] as const
const QUARANTINE_POLL_MS = 1000
const STATUS_MS = 1000
/** How long a leaving peer waits to save a position. If that fails, as in a mesh without a majority, one batch is repeated. */
const LAST_REPORTS_MS = 2000

/** What the host of a consumer knows about it. */
export type ConsumerStanding = Pick<ConsumerStatus, 'phase' | 'lagMs' | 'progress' | 'why'>

const STANDING = requestType(
  'consumer',
  anyName,
  object<ConsumerStanding>({
    phase: oneOf('waiting', 'copying', 'following', 'failing'),
    lagMs: nullable(amount()),
    progress: amount(),
    why: text(),
  }),
)

const absent = (why: string): ConsumerStanding => ({ phase: 'waiting', lagMs: null, progress: 0, why })

/** A test mesh lets real time pass while code of the app waits for something outside. */
export type OnConsume = <Result>(consumer: string, work: () => Promise<Result>) => Promise<Result>

interface ConsumersInit extends ConsumerParts {
  readonly services: Services | undefined
  readonly actor: ActorContext['actor']
  readonly onConsume: OnConsume | undefined
}

export interface ConsumersOptions {
  readonly consumers?: Readonly<Record<string, Consumer>> | undefined
  readonly harness?: { readonly onConsume: OnConsume }
}

export class DeclaredConsumers implements Module {
  readonly actors: readonly ActorClass[]
  readonly declared: readonly DeclaredConsumer[]
  readonly #init: ConsumersInit
  readonly #runners = new Map<string, Runner>()
  #isEnding = false

  constructor(kernel: Kernel, queries: Queries, { consumers = {}, harness }: ConsumersOptions) {
    const { mesh, clock, client, types } = kernel.parts
    this.#init = {
      ...kernel.parts,
      services: kernel.services,
      actor: kernel.ref.bind(kernel),
      onConsume: harness?.onConsume,
      reader: ({ info }, after) => queries.reader(info, after),
      call: (type, method, args, timeoutMs = NO_LIMIT_MS) =>
        client.call(kernel.target(type, 'all'), method, args, { timeoutMs }),
      watch: (type, method, args) => kernel.provided.watch(kernel.target(type, 'all'), method, args, {}),
    }
    this.declared = checkConsumers(consumers, types)
    this.actors = [leasesOn(mesh, clock, kernel.culprits)]
    mesh.quota.onChange(() => mesh.registry && this.registryChanged())
    mesh.onFenced(() => this.#abort())
    mesh.answer(STANDING, (name) => this.#runners.get(name)?.standing ?? absent('it is changing its host'))
  }

  describe(capabilities: Capabilities): Capabilities {
    return withConsumers(capabilities, this.declared)
  }

  /** The standings of the consumers that run at this peer, by name. */
  get standings(): ReadonlyMap<string, ConsumerStanding> {
    return new Map(Array.from(this.#runners, ([name, { standing }]) => [name, standing]))
  }

  /** Whether any consumer has work that it could do now. */
  get isBusy(): boolean {
    return this.#runners.values().some(({ isBusy }) => isBusy)
  }

  /** After {@link finishCalls}: whether any consumer is still handling a batch, or saving its position. */
  get isFinishing(): boolean {
    return this.#runners.values().some(({ isFinishing }) => isFinishing)
  }

  /** The status of all consumers that any host declares. Rejects with ROLE_TOO_LOW. */
  async list(): Promise<readonly ConsumerStatus[]> {
    const { mesh } = this.#init
    checkHost(mesh, 'listing consumers')
    const { registry } = mesh
    const types = new Map(registry && offersIn(registry).map(({ name, type }) => [name, type]))
    const statusOf = async (name: string): Promise<ConsumerStatus> => {
      const offer = chosenOffer(registry!, name)
      if (offer === undefined)
        return { name, type: types.get(name)!, peer: null, ...absent('all hosts that declare it are away') }
      if (registry!.isPaused)
        return { name, type: offer.type, peer: null, ...absent('the mesh is paused until "mesh resume"') }
      const peerId = offer.peer.peer
      const standing = await mesh
        .ask(peerId, STANDING, name, STATUS_MS)
        .catch(() => absent('its host does not answer'))
      return { name, type: offer.type, peer: { peerId, name: knownNames(mesh)(peerId) }, ...standing }
    }
    return Promise.all([...types.keys()].sort().map(statusOf))
  }

  /** Makes the consumer begin anew. Rejects like a call, and with BAD_INPUT if no host declares it. */
  async reset(name: string): Promise<void> {
    const { mesh, call } = this.#init
    checkHost(mesh, 'resetting a consumer')
    await mesh.catchUp()
    if (!offersIn(mesh.registry!).some((offer) => offer.name === name))
      throw new MeshError(
        'BAD_INPUT',
        `no host declares a consumer ${JSON.stringify(name)}. "mesh consumers" lists them`,
      )
    await call(CONSUMERS_TYPE, 'reset', [name], DEFAULT_TIMEOUT_MS)
  }

  registryChanged(): void {
    const { mesh } = this.#init
    // A superseded mesh runs no consumers, because they would write old states over those from its successor.
    const mayRun = !this.#isEnding && !mesh.quota.isSuperseded && !mesh.registry?.isPaused // [paused-mesh-begins-nothing]
    for (const consumer of this.declared) {
      const { name } = consumer
      const isChosen = mayRun && chosenOffer(mesh.registry!, name)?.peer.boot === mesh.boot
      const present = this.#runners.get(name)
      if (!isChosen) present?.finish()
      if (!isChosen || present !== undefined) continue
      const runner = new Runner(this.#init, consumer)
      this.#runners.set(name, runner)
      void outside(() => runner.run()).then(() => {
        this.#runners.delete(name)
        this.registryChanged()
      })
    }
  }

  /** This peer leaves. Each consumer ends its present call, saves its position, and gives its lease back. */
  finishCalls(): void {
    this.#isEnding = true
    for (const runner of this.#runners.values()) runner.finish()
  }

  /** This boot is over, so another host may have the leases already. */
  #abort(): void {
    for (const runner of this.#runners.values()) runner.abort()
  }

  beforeClose(): void {
    this.#isEnding = true
    this.#abort()
  }
}

/** Runs one consumer, for as long as the registry chooses this boot for it. */
class Runner {
  readonly #init: ConsumersInit
  readonly #consumer: DeclaredConsumer
  readonly #boot: BootId
  readonly #finished = new AbortController()
  readonly #aborted = new AbortController()
  readonly #woken: Signal
  #consumption: Consumption | undefined
  /** Since when the consumer has been behind, for the time in which it has no `#consumption`. */
  #behindSince: number
  #error: string | undefined
  /** Aborts the running call of `handle` or `reset`. */
  #calling: AbortController | undefined
  /** The time of `finish()`, or of the end of the call that was running then. `LAST_REPORTS_MS` counts from here. */
  #finishedAt = Number.POSITIVE_INFINITY

  constructor(init: ConsumersInit, consumer: DeclaredConsumer) {
    this.#init = init
    this.#consumer = consumer
    this.#boot = init.mesh.boot
    this.#woken = new Signal(init.clock)
    this.#behindSince = init.clock.wall()
  }

  get isBusy(): boolean {
    return this.#consumption ? !this.#consumption.isResting : this.#error === undefined
  }

  get isFinishing(): boolean {
    return this.#calling !== undefined || this.#init.clock.now() < this.#finishedAt + LAST_REPORTS_MS
  }

  get standing(): ConsumerStanding {
    const now = this.#init.clock.wall()
    const since = this.#consumption ? (this.#consumption.behindSince ?? now) : this.#behindSince
    const lagMs = Math.max(0, Math.round(now - since))
    if (this.#consumption) return { ...this.#consumption.status, lagMs }
    if (this.#error !== undefined) return { phase: 'failing', lagMs, progress: 0, why: this.#error }
    return { ...absent('it has no lease yet'), lagMs }
  }

  finish(): void {
    this.#finishedAt = Math.min(this.#finishedAt, this.#init.clock.now())
    this.#finished.abort()
    this.#woken.raise()
  }

  abort(): void {
    this.#aborted.abort(new MeshError('CALL_CANCELLED', 'this peer no longer runs the consumer'))
    this.#calling?.abort(this.#aborted.signal.reason)
    this.finish()
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { name } = this.#consumer
    const { signal } = this.#finished
    const [acquiring, afterError] = [new Backoff(...ACQUIRE_MS), new Backoff(...AFTER_ERROR_MS)]
    while (!signal.aborted)
      try {
        const lease = (await this.#call('acquire')) as ConsumerLease | string | undefined
        if (signal.aborted) break
        if (typeof lease === 'string') {
          await this.#waitInQuarantine(lease)
          continue
        }
        await (lease ? this.#consume(lease) : this.#woken.wait(acquiring.next()))
        this.#error = undefined
      } catch (err) {
        if (signal.aborted) break
        const { cause } = causeOf(err)
        if (cause !== this.#error)
          this.#init.logger.warn({ consumer: name, err }, 'a consumer cannot go on, and is started again')
        this.#error = cause
        await this.#woken.wait(afterError.next())
      }
    // Keep trying to give the lease back: while this boot lives, nothing else frees it.
    while (!this.#aborted.signal.aborted)
      try {
        return void (await this.#call('giveUp'))
      } catch {
        if (!this.#aborted.signal.aborted) await this.#woken.wait(afterError.next())
      }
  }

  #waitInQuarantine(why: string): Promise<unknown> {
    if (why !== this.#error)
      this.#init.logger.warn({ consumer: this.#consumer.name }, `a consumer waits: ${why}`)
    this.#error = why
    return this.#woken.wait(QUARANTINE_POLL_MS)
  }

  async #consume(lease: ConsumerLease): Promise<void> {
    const consumption = new Consumption({
      ...this.#init,
      consumer: this.#consumer,
      lease: { ...lease, behindSince: Math.min(lease.behindSince ?? Infinity, this.#behindSince) },
      save: (...report) => this.#call('save', lease.resets, ...report) as Promise<ConsumerLease | undefined>,
      invoke: (...call) => this.#invoke(...call),
      stop: this.#finished.signal,
    })
    this.#consumption = consumption
    await consumption.run().finally(() => {
      this.#behindSince = consumption.behindSince ?? this.#init.clock.wall()
      this.#consumption = undefined
    })
  }

  async #invoke(
    code: (context: ConsumerContext) => unknown,
    fencingToken: number,
    batch: readonly ConsumedChange[],
  ): Promise<unknown> {
    const { clock, logger, services, actor, onConsume = (_, work) => work() } = this.#init
    const { name, timeoutMs } = this.#consumer
    const controller = new AbortController()
    const { signal } = controller
    const timer = clock.setTimer(timeoutMs, () =>
      controller.abort(
        new MeshError(
          'CALL_CANCELLED',
          `the consumer ${name} has not returned within its timeoutMs, ${timeoutMs}`,
        ),
      ),
    )
    this.#calling = controller
    const context: ConsumerContext = {
      get services() {
        return needed(services)
      },
      actor,
      signal,
      fencingToken,
    }
    const origin = {
      actor: keyOfConsumer(name),
      method: this.#boot,
      get args() {
        return encodeBatch(batch)
      },
    }
    const strayed = (err: unknown) =>
      logger.warn({ consumer: name, err }, 'nobody caught an error of this consumer')
    const call = () => runAppCode({ origin, strayed }, async () => code(context))
    return onConsume(name, () => unlessAborted(signal, call(), () => signal.reason)).finally(() => {
      timer.cancel()
      this.#calling = undefined
      if (this.#finished.signal.aborted) this.#finishedAt = clock.now()
    })
  }

  async #call(method: string, ...args: unknown[]): Promise<unknown> {
    const { signal } = this.#aborted
    signal.throwIfAborted()
    const answer = this.#init.call(CONSUMERS_TYPE, method, [this.#consumer.name, this.#boot, ...args])
    return unlessAborted(signal, answer, () => signal.reason)
  }
}
