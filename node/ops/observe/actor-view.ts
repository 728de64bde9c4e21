// Finds out about one actor from any peer: its state, and what keeps it from answering.

import { isError } from '../../../checkpoint/realms.ts'
import { amount, flag, list, object, oneOf, optional, text } from '../../../checkpoint/shapes.ts'
import type { WaitingRecovery } from '../../../mesh/head/recovery.ts'
import {
  type ActorKey,
  actorKey,
  type BootId,
  machineOf,
  type PeerId,
  peerOfBoot,
  typeOfActor,
} from '../../../mesh/ids.ts'
import { knownNames, withNames } from '../../../mesh/peer-names.ts'
import { hasLabels } from '../../../mesh/placement/candidates.ts'
import type { DeadLetter } from '../../api/dead-letters.ts'
import { hasCode } from '../../api/errors.ts'
import type { ActorExplained, ActorState, StateOptions } from '../../api/inspection.ts'
import type { MethodMetrics } from '../../api/metrics.ts'
import { checkNames } from '../../api/option-names.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'
import { checkHost } from '../../driver/rights.ts'
import { type ActivityDetails, IDLE, type RunDetails } from '../../kernel/activation/calls/activity.ts'
import type { TransactionLock } from '../../kernel/activation/calls/call.ts'
import type { SaveProgress } from '../../kernel/activation/log/activation-log.ts'
import { DEAD_LETTERS } from '../../kernel/task-queue/failed-work.ts'
import { workflowsIn } from '../../modules/workflows/workflow-table.ts'
import type { Clock } from '../../ports/ports.ts'
import { within } from '../../ports/timing.ts'
import type { Runtime } from '../../runtime.ts'
import { TRAFFIC, trafficOf } from './actor-traffic.ts'
import { explain, type SeenActor } from './explain.ts'
import { roughly } from './lasting-warnings.ts'
import type { MetricsCollector } from './metrics.ts'
import { ANSWER_MS, METRICS } from './metrics-schema.ts'
import { actorStatus } from './node-status.ts'
import { type PlacedActor, placedActor, placedAsFound } from './placed-actor.ts'
import { livePeers } from './processes.ts'
import { taskQueueText, timelines } from './task-queue-text.ts'
import { readTransferView, type TransferView, transferViewOf } from './transfer-view.ts'

/** The longest wait-for chain that is followed. */
const MOST_STEPS = 6
const DEAD_LETTERS_MS = 2000
const WORKFLOWS_MS = 5000

export interface ActorViewInit {
  readonly driver: MeshDriver
  readonly runtime: Runtime
  readonly clock: Clock
  /** A test mesh has none, and so keeps no errors. */
  readonly metrics?: Pick<MetricsCollector, 'table'>
}

interface HostLook extends ActivityDetails {
  readonly large: TransferView
  /** The actor is in memory, and has no workflow. */
  readonly hasNoWorkflows: boolean
}

const key = text<ActorKey>(10_000)
const caller = text<ActorKey | PeerId>(10_000)
const number = amount()
const lock = object<TransactionLock>({ root: optional(text(20_000)), primary: optional(key) })
const readLook = object<HostLook>({
  large: readTransferView,
  hasNoWorkflows: flag,
  waiting: number,
  waitingMs: number,
  saving: number,
  savingMs: number,
  unsaved: number,
  problem: text(10_000),
  isStarting: optional(oneOf(true)),
  isStoring: optional(oneOf(true)),
  running: list(
    object<Omit<RunDetails, 'awaits'>>({
      method: text(10_000),
      forMs: number,
      by: caller,
      waitsFor: list(key, 1000),
      lock: optional(lock),
      isComputing: optional(oneOf(true)),
      checkpoints: optional(object({ count: number, agoMs: number })),
    }),
    10_000,
  ),
})

/** To an actor's host: what is it doing? */
export const LOOK = requestType('actor', key, readLook)
/** Asks an actor's host to write deferred changes. No answer if the actor is not in memory. */
export const SAVE = requestType(
  'save',
  key,
  optional(object<SaveProgress>({ durable: number, unsaved: number })),
)
/** To the head: what does the recovery of that boot wait for? */
export const RECOVERY = requestType(
  'recovery',
  text<BootId>(),
  optional(object<WaitingRecovery>({ waitingFor: text(10_000), lacksReplicas: flag })),
)

interface DurableStatus {
  /** The last record that its replicas have, if it is in memory. */
  readonly durable: number | undefined
  readonly notes: readonly string[]
  /** Why the host said nothing; empty if it did. */
  readonly silence: string
}

export class ActorView {
  readonly #init: ActorViewInit

  constructor(init: ActorViewInit) {
    this.#init = init
    const { driver, runtime } = init
    driver.answer(LOOK, (actor) => {
      const taskQueue = runtime.host.taskQueueOf(actor)
      return {
        ...(runtime.host.inspect(actor) ?? { ...IDLE, running: [], problem: '', unsaved: 0 }),
        large: transferViewOf(actor, init),
        hasNoWorkflows: taskQueue !== undefined && workflowsIn(taskQueue).heads.length === 0,
      }
    })
    driver.answer(TRAFFIC, (actor) => trafficOf(actor, init, init.metrics?.table?.errorsOf(actor) ?? []))
    driver.answer(RECOVERY, (boot) => driver.recoveries().get(boot))
    driver.answer(SAVE, (actor) => runtime.host.save(actor))
  }

  async state(type: string, name: string, options: StateOptions = {}): Promise<ActorState> {
    checkNames(options, { record: true }, 'options')
    const { record } = options
    const { driver, runtime } = this.#init
    checkHost(driver, 'reading a state')
    const actor = actorKey(type, name)
    const host = record === undefined ? await this.#newestAt(actor) : undefined
    const {
      state,
      record: found,
      at,
      version,
      args,
      fields,
      taskQueue,
      doubts,
    } = await runtime.past.stateOf(actor, record)
    const why = host?.silence ? [host.silence] : doubts
    const isNewest = why.length === 0 || (host?.durable !== undefined && found >= host.durable)
    const doubt = `This is the newest state that was found. Later changes may be missing, and the last one may not count: ${why.join('; ')}.`
    const nameOf = knownNames(driver)
    return {
      state,
      record: found,
      at: at === 0 ? undefined : at,
      version,
      args,
      fields,
      taskQueue: taskQueueText(taskQueue),
      notes: [...(host?.notes ?? []), ...(isNewest ? [] : [doubt])].map((note) => withNames(note, nameOf)),
    }
  }

  async explain(type: string, name: string, isDevelopment: boolean): Promise<ActorExplained> {
    const { driver } = this.#init
    checkHost(driver, 'looking into an actor')
    const actor = actorKey(type, name)
    const chain: SeenActor[] = [await this.#find(actor)]
    const { entry, hasNoWorkflows } = chain[0]!
    // The log has the workflows only together with the state, which may take minutes to read.
    const reading = hasNoWorkflows ? [] : this.#workflowsOf(actor)
    for (let next = this.#nextOf(chain); next !== undefined; next = this.#nextOf(chain))
      chain.push(await this.#see(next))
    const traffic = await this.#trafficOf(chain[0]!)
    const peers = live(driver)
    const nameOf = knownNames(driver)
    const here = new Set<string>(peers.map(({ peer }) => peer))
    const { labels } = entry.options
    const able = livePeers(driver)
      .filter((each) => each.canHost && each.types.includes(type) && hasLabels(each.labels, labels))
      .map(({ peer }) => nameOf(machineOf(peer)))
    const explained = explain({
      chain,
      able: [...new Set(able)].sort(),
      canKeep: peers.filter(({ description }) => description.canKeep).length,
      isLive: (peer) => here.has(peer),
      nameOf,
      reports: driver.registry?.reports ?? [],
      methods: await this.#methodsOf(chain[0]!),
      deadLetters: await this.#deadLettersOf(actor),
      isDevelopment,
      isPaused: driver.registry?.isPaused === true,
      now: this.#init.clock.wall(),
    })
    const workflows = await reading
    return {
      ...explained,
      ...(traffic && { traffic }),
      ...(workflows && { workflows }),
      sentences: explained.sentences.map((sentence) => withNames(sentence, nameOf)),
    }
  }

  async #find(actor: ActorKey): Promise<SeenActor> {
    const { driver, runtime } = this.#init
    try {
      return await this.#see(placedAsFound(await runtime.directory.entryOf(actor)))
    } catch (error) {
      const placed = placedActor(driver.registry, actor)
      if (placed === undefined) throw error
      const seen = await this.#see(placed)
      // The look-up itself has failed, and that outage is what has to be explained.
      if (!hasCode(error, 'NOT_FOUND')) return seen
      const { calls, status } = seen
      if (!status.cause && !calls?.waiting && !calls?.running.length && !calls?.saving) throw error
      return { ...seen, isUncreated: true }
    }
  }

  /** From the log, because most actors with workflows are passivated. If it cannot be read, the other findings say why. */
  #workflowsOf(actor: ActorKey): Promise<ActorExplained['workflows']> {
    const { runtime, clock } = this.#init
    const read = runtime.past.stateOf(actor, undefined).then(
      ({ taskQueue }) => timelines(taskQueue),
      () => undefined,
    )
    return within(clock, read, WORKFLOWS_MS, undefined)
  }

  /** Empty if the dead-letter actor does not answer, which may be part of the outage to explain. */
  async #deadLettersOf(actor: ActorKey): Promise<readonly DeadLetter[]> {
    const { driver, runtime } = this.#init
    if (driver.registry?.shards.get(DEAD_LETTERS)?.notices === undefined) return []
    return runtime.deadLetters.list({ actor }, DEAD_LETTERS_MS).catch(() => [])
  }

  async #trafficOf({ entry: { key, owner }, calls }: SeenActor): Promise<ActorExplained['traffic']> {
    if (owner === null || calls === undefined) return undefined
    return this.#init.driver.ask(peerOfBoot(owner), TRAFFIC, key, ANSWER_MS).catch(() => undefined)
  }

  /** What the host of an actor has counted for its type. */
  async #methodsOf({ entry, calls }: SeenActor): Promise<readonly MethodMetrics[]> {
    if (entry.owner === null || calls === undefined) return []
    const answer = await this.#init.driver
      .ask(peerOfBoot(entry.owner), METRICS, null, ANSWER_MS)
      .catch(() => undefined)
    return answer?.methods.filter(({ type }) => type === typeOfActor(entry.key)) ?? []
  }

  /** The actor for which the last one waits, unless that one is known already. */
  #nextOf(chain: readonly SeenActor[]): PlacedActor | undefined {
    const last = chain.at(-1)!
    const isKnown = chain.findIndex(({ entry }) => entry.key === last.entry.key) < chain.length - 1
    const next = last.calls?.running.find(({ lock }) => lock === undefined || lock.primary)?.waitsFor[0]
    if (isKnown || next === undefined || chain.length >= MOST_STEPS) return undefined
    return placedActor(this.#init.driver.registry, next as ActorKey)
  }

  async #see(entry: PlacedActor): Promise<SeenActor> {
    const { driver, runtime } = this.#init
    const status = actorStatus(entry, driver, runtime)
    const isLost = entry.owner !== null && !livePeers(driver).some(({ boot }) => boot === entry.owner)
    const recovery = isLost ? await this.#recoveryOf(entry.owner!) : ''
    const seen = { entry, status, calls: undefined, problem: '', silence: '', isLost, recovery }
    if (entry.owner === null || status.cause) return seen
    const nameOf = knownNames(driver)
    try {
      const { large, hasNoWorkflows, ...activity } = await this.#look(entry)
      const { problem, unsaved: _unsaved, isStoring: _isStoring, running, ...calls } = activity
      const named = running.map(({ by, ...run }) => ({ ...run, by: by.includes('/') ? by : nameOf(by) }))
      const transfer = large.transfer && { ...large.transfer, waitsFor: large.transfer.waitsFor.map(nameOf) }
      const { missing } = large
      return { ...seen, problem, calls: { ...calls, running: named }, transfer, missing, hasNoWorkflows }
    } catch (error) {
      const now = placedActor(driver.registry, entry.key)
      if (now !== undefined && now.epoch > entry.epoch) return this.#see(now) // it has moved meanwhile
      return { ...seen, silence: messageOf(error) }
    }
  }

  /** What the recovery of a lost boot waits for, as the head says; empty if nobody knows. */
  async #recoveryOf(boot: BootId): Promise<string> {
    const head = this.#init.driver.head()
    if (head === undefined) return ''
    const answer = await this.#init.driver.ask(head, RECOVERY, boot, ANSWER_MS).catch(() => undefined)
    return answer?.waitingFor ?? ''
  }

  #look({ key, owner }: PlacedActor): Promise<HostLook> {
    return this.#init.driver.ask(peerOfBoot(owner!), LOOK, key, ANSWER_MS)
  }

  /** Has the host write what it deferred, and asks what the log still lacks. Undefined if the actor has no host. */
  async #newestAt(actor: ActorKey): Promise<DurableStatus | undefined> {
    const { driver } = this.#init
    const entry = placedActor(driver.registry, actor)
    if (entry === undefined || entry.owner === null) return undefined
    const host: PeerId = peerOfBoot(entry.owner)
    try {
      const saved = await driver.ask(host, SAVE, actor, ANSWER_MS)
      const { running } = await this.#look(entry)
      const notes = running.map(
        ({ method, forMs, lock }) =>
          `${lock ? 'A transaction has held its lock' : `${method} has been running`} for ${roughly(forMs)}. What it changes is not in this state.`,
      )
      if (saved?.unsaved)
        notes.push(`Changes of ${saved.unsaved} calls are not in this state: they wait for replicas.`)
      return { durable: saved?.durable, notes, silence: '' }
    } catch (error) {
      return { durable: undefined, notes: [], silence: `its host ${host} ${messageOf(error)}` }
    }
  }
}

const messageOf = (error: unknown): string => (isError(error) ? error.message : String(error))
