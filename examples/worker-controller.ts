// Ray's other pattern: a controller that fetches its workers' states before each task. If a worker fails, the
// controller makes new workers, loads the states into them, and tries again. The same program is here, followed by what
// is still necessary of it.
//
//   node examples/worker-controller.ts

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, ActorDiedError, type ActorRef, ActorUnavailableError, type MeshNode } from 'actor-mesh'
import { isProgram, print, startLocalMesh } from './local-mesh.ts'

interface WorkerState {
  tasks: number
  total: number
}
type Task = readonly number[]

/** Leaves time for a fault in the middle of a task. A kill takes two commits of the head. */
const STEP_MS = 100

/** Slowly adds up its part of each task. */
export class Worker extends Actor<WorkerState> {
  override state = { tasks: 0, total: 0 }

  async performTask(part: Task): Promise<number> {
    let sum = 0
    for (const value of part) {
      await sleep(STEP_MS)
      sum += value
    }
    this.state.tasks += 1
    this.state.total += sum
    return this.state.total
  }

  getState(): WorkerState {
    return this.state
  }

  loadState(state: WorkerState): void {
    this.state = state
  }
}

/** Is not started again after the loss of its host, which is Ray's default. */
export class MortalWorker extends Worker {
  static readonly options = { maxRestarts: 0, maxRetries: 0 } as const
}

/** Ray's controller, method by method. */
export class Controller {
  readonly #node: MeshNode
  #generation = 0
  #workers: readonly ActorRef<MortalWorker>[] = []

  constructor(node: MeshNode) {
    this.#node = node
  }

  createWorkers(count: number): void {
    this.#generation += 1
    this.#workers = Array.from({ length: count }, (_, i) =>
      this.#node.actor(MortalWorker, `generation-${this.#generation}-${i}`),
    )
  }

  async performTaskWithFaultTolerance(
    maxRetries: number,
    parts: readonly Task[],
  ): Promise<readonly number[] | undefined> {
    for (let attempt = 0; attempt < maxRetries; attempt += 1) {
      const states = await Promise.all(this.#workers.map((worker) => worker.getState()))
      const result = await this.#performTaskOnAllWorkers(parts)
      if (result !== undefined) return result
      print('a worker died: new workers, with the states from before the task')
      this.createWorkers(this.#workers.length)
      await Promise.all(this.#workers.map((worker, i) => worker.loadState(states[i]!)))
    }
    return undefined
  }

  /** Resolves with undefined if a worker was lost. Other errors come from the task. */
  async #performTaskOnAllWorkers(parts: readonly Task[]): Promise<readonly number[] | undefined> {
    const outcomes = await Promise.allSettled(
      this.#workers.map((worker, i) => worker.performTask(parts[i] ?? [])),
    )
    const failures = outcomes
      .filter((outcome) => outcome.status === 'rejected')
      .map(({ reason }) => reason as unknown)
    const own = failures.find(
      (error) => !(error instanceof ActorDiedError || error instanceof ActorUnavailableError),
    )
    if (own !== undefined) throw own
    if (failures.length > 0) return undefined
    return outcomes.map((outcome) => (outcome as PromiseFulfilledResult<number>).value)
  }
}

/** The same task with workers that outlive their hosts: no getState, no loadState, no retry loop, no new workers. */
export function performTask(workers: readonly ActorRef<Worker>[], parts: readonly Task[]): Promise<number[]> {
  return Promise.all(workers.map((worker, i) => worker.performTask(parts[i] ?? [])))
}

const PARTS: readonly Task[] = [
  [1, 2, 3, 4, 5],
  [10, 20, 30, 40, 50],
  [100, 200, 300, 400, 500],
  [1000, 2000, 3000, 4000, 5000],
]

/** Runs `work`, and `disturb` in the middle of it. */
async function during<Result>(work: Promise<Result>, disturb: () => Promise<void>): Promise<Result> {
  const [result] = await Promise.all([work, sleep(2 * STEP_MS).then(disturb)])
  return result
}

export async function main(): Promise<{
  readonly origin: readonly number[]
  readonly here: readonly number[]
}> {
  const mesh = await startLocalMesh(5, { Worker, MortalWorker })
  try {
    const node = mesh.nodes[0]!
    const controller = new Controller(node)
    controller.createWorkers(PARTS.length)
    await controller.performTaskWithFaultTolerance(3, PARTS)
    const origin = await during(controller.performTaskWithFaultTolerance(3, PARTS), () =>
      node.deleteActor('MortalWorker', 'generation-1-0', { force: true, keepName: true }),
    )
    print(`as in the origin: ${origin?.join(' ')}`)

    const workers = PARTS.map((_, i) => node.actor(Worker, `worker-${i}`))
    await performTask(workers, PARTS)
    const here = await during(performTask(workers, PARTS), () =>
      node.restartActor('Worker', 'worker-0', { force: true }),
    )
    print(`without any of it: ${here.join(' ')}`)
    return { origin: origin ?? [], here }
  } finally {
    await mesh.close()
  }
}

if (isProgram(import.meta.url)) await main()
