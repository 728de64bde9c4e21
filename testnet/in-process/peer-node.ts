// One start of a peer of a test mesh: the real actor runtime on a simulated peer, as a MeshNode.

import type { OnChange } from '../../checkpoint/records/actor-log.ts'
import { type ActorKey, typeOfActor } from '../../mesh/ids.ts'
import type { ActorClass, ActorClasses, DeactivateReason } from '../../node/api/actor.ts'
import { CLOSE } from '../../node/api/close.ts'
import { MeshError } from '../../node/api/errors.ts'
import type { Changes, ChangesOptions, StatesOf } from '../../node/api/indexes.ts'
import type { KeyValueStore } from '../../node/api/kv.ts'
import type { MeshNode } from '../../node/api/node.ts'
import type { TransactionOptions, TransactionWork } from '../../node/api/transactions.ts'
import type { Invoke } from '../../node/kernel/call/ref.ts'
import { asNode } from '../../node/kernel/call/scope.ts'
import { guarded } from '../../node/kernel/call/untracked.ts'
import type { KernelHarness } from '../../node/kernel/kernel.ts'
import type { StateBound } from '../../node/kernel/storage/read/heavy-states.ts'
import { isReserved } from '../../node/kernel/type/reserved.ts'
import { memoryBudget } from '../../node/limits/memory-budget.ts'
import { ActorView } from '../../node/ops/observe/actor-view.ts'
import { ofHotKey } from '../../node/ops/observe/key-warnings.ts'
import {
  inFull,
  LastingWarnings,
  type Warning,
  warningFields,
} from '../../node/ops/observe/lasting-warnings.ts'
import { meshWarnings } from '../../node/ops/observe/mesh-warnings.ts'
import { classWarnings } from '../../node/ops/observe/migration-warnings.ts'
import { actorStatusOf, peerRef } from '../../node/ops/observe/node-status.ts'
import type { LogLine } from '../../node/ops/observe/printable.ts'
import { ofHeavyStates } from '../../node/ops/observe/state-warnings.ts'
import {
  callOperation,
  OF_REAL_PEER,
  OPERATION_NAMES,
  type Operations,
  setOperation,
} from '../../node/ops/operations.ts'
import { BaseNode } from '../../node/peer/base-node.ts'
import { NodeEventSource } from '../../node/peer/node-events.ts'
import { Runtime, type RuntimeInit } from '../../node/runtime.ts'
import { beginDates } from './actor-date.ts'
import { driven, drivenSocket, drivenWatch, OpenWaits, type RunUntilDone } from './driven.ts'
import { rowsOf, type SimPeer } from './mesh.ts'
import { executorFor } from './runs.ts'
import type { MeshTime } from './time.ts'

export interface AppWrappers {
  /** Wraps the operations behind the test's own references. */
  readonly invoke: (invoke: Invoke) => Invoke
  /** Wraps the test's own transactions. `run` begins one, which the signal cancels. */
  readonly transaction: <Result>(run: (life: AbortSignal) => Promise<Result>) => Promise<Result>
}

export interface PeerNodeInit extends Pick<RuntimeInit, 'archive' | 'jobs' | 'services'> {
  readonly name: string
  readonly peer: SimPeer
  readonly actors: ActorClasses
  readonly memoryBytes: number | undefined
  readonly time: MeshTime
  readonly nameOf: (type: ActorClass) => string | undefined
  readonly deployed: KernelHarness['deployed']
  readonly log: (line: LogLine) => void
  readonly onChange: OnChange | undefined
  readonly wrap: AppWrappers | undefined
  /** Ends the simulated process. Called once. */
  readonly kill: () => void
}

/** The bound of a state on a peer with that memory, by default a small one. A test must not depend on its machine or its heap. */
function boundFor(memoryBytes = 512 * 2 ** 20): StateBound {
  const { stateBytes, arrayBytes } = memoryBudget(memoryBytes, {
    container: 0,
    machine: Infinity,
    heap: Infinity,
  }).limits
  return { stateBytes, arrayBytes }
}

const missing = (method: string) => (): Promise<never> =>
  Promise.reject(
    new MeshError(
      'BAD_INPUT',
      `${method} needs real peers, and a test mesh has none. Use createNode, or createTestnet from actor-mesh/testnet`,
    ),
  )

/**
 * As at a real node [node-is-never-undone], [unlisted-forbids-rerun]. `transaction` has to see the method that calls it, to
 * refuse that.
 */
const besideTransactions = (node: PeerNode, admin: MeshNode['admin']): PeerNode =>
  new Proxy(node, {
    get(target, name) {
      if (name === 'admin') return admin
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function' || name === 'constructor') return member
      if (name === 'transaction') return member.bind(target)
      const method = (...args: unknown[]): unknown => asNode(() => member.apply(target, args))
      return typeof name === 'string' ? guarded(`node.${name}`, method) : method
    },
  })

/** `driven` and `besideTransactions` reach only the node's own methods, and not those below `admin`. */
function drivenAdmin(wait: RunUntilDone, node: PeerNode): MeshNode['admin'] {
  const { run } = driven(wait, {
    run: (...call: Parameters<typeof callOperation>) => asNode(() => callOperation(...call)),
  })
  const operations = {}
  for (const name of OPERATION_NAMES)
    setOperation(operations, name, (...args: unknown[]) => run(node, name, args))
  return guarded('node.admin', (operations as Operations).admin)
}

export class PeerNode extends BaseNode implements MeshNode {
  readonly dataDir = ''
  readonly dashboard = undefined
  readonly peer: SimPeer
  readonly runtime: Runtime
  readonly events: NodeEventSource
  readonly forApp: MeshNode
  readonly #wait: RunUntilDone
  readonly #wrap: AppWrappers | undefined
  readonly #kv: KeyValueStore
  readonly #time: MeshTime
  readonly #log: PeerNodeInit['log']
  readonly #lasting = new LastingWarnings()
  #loadWarnings: readonly Warning[] = []
  #kill: (() => void) | undefined

  constructor({
    name,
    peer,
    actors,
    archive,
    jobs,
    services,
    memoryBytes,
    time,
    nameOf,
    deployed,
    log,
    kill,
    onChange,
    wrap,
  }: PeerNodeInit) {
    const { driver, store, clock } = peer
    const warn = (fields: object, msg: string): void => log({ ...fields, msg })
    const events = new NodeEventSource(peer.id, (other) => peerRef(driver, other), warn)
    events.on('fenced', () => {}) // the test has made the fault, and needs no warning
    const waits = new OpenWaits()
    const wait: RunUntilDone = (need, work) => time.during(need, waits.add(work))
    const statusOf = (actor: ActorKey) => actorStatusOf(driver, runtime, actor)
    const wrapped: AppWrappers['invoke'] = wrap?.invoke ?? ((invoke) => invoke)
    const runtime: Runtime = new Runtime({
      mesh: driver,
      store,
      rows: rowsOf(peer),
      clock: time.clock,
      types: actors,
      archive,
      jobs,
      services,
      limits: boundFor(memoryBytes),
      logger: { info: () => {}, warn },
      events: events.ofActors,
      statusOf,
      harness: {
        executor: (init) => executorFor(init, time),
        invoke: (invoke) =>
          wrapped({
            ...driven(wait, invoke),
            watch: (...watched) => drivenWatch(wait, invoke.watch(...watched)),
            connect: (...given) => drivenSocket(wait, invoke.connect(...given)),
          }),
        invokeIndex: (invoke) => {
          const { select, status } = driven(wait, invoke)
          return {
            select,
            status,
            watch: (...watched) => drivenWatch(wait, invoke.watch(...watched)),
          }
        },
        nameOf,
        deployed,
        holdAlarm: (at) => time.holdAlarm(at),
        setBeat: (delayMs, beat) => time.setBeat(delayMs, beat),
        setRefreshTimer: (delayMs, callback) => time.setRefreshTimer(delayMs, callback),
        onChange,
      },
    })
    driver.onRegistry((state) => events.registry(state))
    const startedAt = clock.now()
    const ofLoad = (): readonly Warning[] => this.#loadWarnings
    super({
      name,
      startedAt,
      driver,
      runtime,
      events,
      network: { missing: () => new Map(), connected: () => [] },
      warnings: {
        get full() {
          const ofMesh = meshWarnings(driver, clock.now() - startedAt)
          return warningFields([...ofMesh, ...classWarnings(runtime.queries, name), ...ofLoad()], inFull)
        },
      },
      actorView: new ActorView({ driver, runtime, clock: time.clock }),
    })
    for (const name of Object.keys(OF_REAL_PEER)) setOperation(this, name, missing(name))
    this.peer = peer
    this.runtime = runtime
    this.events = events
    this.#kv = driven(wait, super.kv, 'call', 'watch')
    this.#time = time
    this.#log = log
    this.#wait = wait
    this.#wrap = wrap
    this.forApp = driven(wait, besideTransactions(this, drivenAdmin(wait, this)), 'call', 'watch')
    this.#kill = () => {
      kill()
      // In a later turn, so that the runtime's own errors come first: they say whether a call may have run.
      time.clock.setTimer(0, () => waits.end(new MeshError('MESH_UNAVAILABLE', 'this node was closed')))
      time.busy()
    }
    beginDates(time, runtime.kv)
  }

  override get kv(): KeyValueStore {
    return this.#kv
  }

  override transaction<Result>(work: TransactionWork<Result>, options?: TransactionOptions): Promise<Result> {
    if (this.#wrap === undefined) return super.transaction(work, options)
    return this.#wrap.transaction((life) =>
      super.transaction(work, { ...options, signal: AbortSignal.any([options?.signal ?? life, life]) }),
    )
  }

  override get states(): StatesOf {
    return driven(this.#wait, { states: super.states }).states
  }

  /** A feed that ends is waited for like a call, and one that follows like a watch. */
  override changes(type: string | ActorClass, options?: ChangesOptions): Changes<never> {
    const changes = super.changes(type as string, options) as Changes<never>
    return options?.follow === false ? driven(this.#wait, changes) : changes
  }

  /** Whether an actor here has a call, a send or a step that has not ended, or a list or a feed is behind. */
  get hasUnfinishedWork(): boolean {
    const calls = [...this.runtime.host.activity()].some(
      ([key, { waiting, running }]) => !isReserved(typeOfActor(key)) && waiting + running.length > 0,
    )
    const { client, workflows, queries, jobs } = this.runtime
    return (
      calls ||
      jobs.isAsking ||
      client.delivering > 0 ||
      workflows.isBusy ||
      queries.isUpgrading ||
      queries.isBehind ||
      this.runtime.watches.isBehind
    )
  }

  /** Reports STATE_FILLS and HOT_KEY, as a real peer does. Call it about once a second. */
  warnOfLoad(): void {
    const { host } = this.runtime
    const now = this.#time.clock.now()
    this.#loadWarnings = [...ofHeavyStates(host), ...ofHotKey(host.hotKeys.look(now))]
    for (const { code, text } of this.#lasting.toReport(this.#loadWarnings, now))
      if (!this.events.emit('warning', { code, text })) this.#log({ msg: text })
  }

  crash(): void {
    this.#stop()
    void this[CLOSE]()
  }

  protected override async end(reason: DeactivateReason): Promise<void> {
    const [isSaved] = await Promise.all([this.runtime.finish(reason), this.peer.driver.announceStop()])
    if (isSaved) await this.peer.driver.announceFinished()
    this.#stop()
  }

  /** The process ends first, so that nothing more leaves it. */
  #stop(): void {
    this.#kill?.()
    this.#kill = undefined
    this.runtime.close()
  }
}
