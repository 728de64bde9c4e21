// Clients inside a peer's process. Each begins operations at its pace, and reports when each began and how it ended.
// The report of the beginning leaves this process before the call is made. So if the process is killed in between, no
// unknown operation can have an effect.

import { ActorError, CodedError, hasCode } from '../../node/api/errors.ts'
import { seededRandom } from '../random.ts'
import { nextOf, WorkloadError } from './judge.ts'
import { loadWorkloads } from './load-workloads.ts'
import {
  type ClientNode,
  type DrivePlan,
  machineNow,
  type OperationEvent,
  type OperationOutcome,
  type Workload,
  type WorkloadCall,
} from './workload.ts'

/** Resolves when the event has left the process, which may then be killed. */
export type ReportOperation = (event: OperationEvent) => Promise<void>

/** The number of operations that a client draws in search of one for a certain actor. */
const MOST_DRAWS = 50

export class Clients {
  readonly #node: ClientNode
  readonly #plan: DrivePlan
  readonly #workloads: readonly Workload[]
  readonly #report: ReportOperation
  readonly #running: readonly Promise<void>[]
  #stopped = false

  static async start(node: ClientNode, plan: DrivePlan, report: ReportOperation): Promise<Clients> {
    return new Clients(node, plan, await loadWorkloads(plan.workloads, plan.names), report)
  }

  private constructor(
    node: ClientNode,
    plan: DrivePlan,
    workloads: readonly Workload[],
    report: ReportOperation,
  ) {
    this.#node = node
    this.#plan = plan
    this.#workloads = workloads
    this.#report = report
    this.#running = Array.from({ length: plan.clients }, (_, index) => this.#run(index))
  }

  /** Resolves when every running operation has ended. */
  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#running)
  }

  async #run(index: number): Promise<void> {
    const { prefix, seed, paceMs } = this.#plan
    const random = seededRandom(seed + index)
    const client: ChaosClient = { results: new Map(), waiting: new Map(), expired: [] }
    for (let n = 0; !this.#stopped; n++) {
      await new Promise((resolve) => setTimeout(resolve, paceMs * 2 * random()))
      if (this.#stopped) break
      try {
        for (const actor of client.expired.splice(0))
          this.#begin(client, `${prefix}.${index}-${n++}`, random, actor)
        this.#begin(client, `${prefix}.${index}-${n}`, random)
      } catch (error) {
        if (!(error instanceof WorkloadError)) throw error
        void this.#report({ kind: 'broken', text: error.message })
        break
      }
    }
    await Promise.all(client.waiting.values())
  }

  /** An actor that does not answer delays only the client's own calls to it. */
  #begin(client: ChaosClient, id: string, random: () => number, wanted?: string): void {
    const seen = (type: string, name: string): unknown => client.results.get(`${type}/${name}`)
    const draw = (): Drawn => {
      const workload = this.#workloads[Math.floor(random() * this.#workloads.length)]!
      return { workload, operation: nextOf(workload, { id, random, seen }) }
    }
    let drawn = draw()
    for (let n = 0; wanted && actorOf(drawn.operation) !== wanted && n < MOST_DRAWS; n++) drawn = draw()
    const actor = actorOf(drawn.operation)
    if (client.waiting.has(actor)) return
    const done = this.#operate(client, id, drawn).finally(() => client.waiting.delete(actor))
    client.waiting.set(actor, done)
  }

  async #operate(
    { results, expired }: ChaosClient,
    id: string,
    { workload, operation }: Drawn,
  ): Promise<void> {
    const { type, name, method, args } = operation
    const options = { timeoutMs: this.#plan.timeoutMs }
    await this.#report({ kind: 'begun', id, start: machineNow(), operation })
    try {
      const result = await (workload.perform?.(this.#node, operation, options) ??
        this.#node.call(type, name, method, args, options))
      results.set(actorOf(operation), result)
      void this.#report({ kind: 'ended', id, end: machineNow(), outcome: 'ok', result })
    } catch (error) {
      if (hasCode(error, 'CALL_EXPIRED')) expired.push(actorOf(operation))
      void this.#report({ kind: 'ended', id, end: machineNow(), ...failure(error) })
    }
  }
}

interface Drawn {
  readonly workload: Workload
  readonly operation: WorkloadCall
}

/** One client: the last result that it got from each actor, and its calls without an answer, at most one per actor. */
interface ChaosClient {
  readonly results: Map<string, unknown>
  readonly waiting: Map<string, Promise<void>>
  /**
   * Actors whose calls failed because this peer was fenced. They are called next. A wait ends only with an answer, so it
   * would otherwise include the time until the client happens to choose that actor again.
   */
  readonly expired: string[]
}

const actorOf = ({ type, name }: WorkloadCall): string => `${type}/${name}`

function failure(error: unknown): {
  readonly outcome: OperationOutcome
  readonly code: string
  readonly cause?: string
} {
  if (!(error instanceof CodedError)) throw error
  const { executed, code, cause } = error
  const isPassedOn = error instanceof ActorError && cause instanceof CodedError
  return {
    outcome: executed === 'no' ? 'refused' : 'unknown',
    code,
    ...(isPassedOn && { cause: cause.code }),
  }
}
