// Reads the end state of every actor when everything is repaired and the clients have ended. If a workload has effects that
// outlast its calls, it reads again until all have arrived.

import type { Testnet } from '../testnet.ts'
import type { History } from './history.ts'
import { endsOf, hasRested } from './judge.ts'
import {
  machineNow,
  type OperationOutcome,
  type Recorded,
  type Workload,
  type WorkloadCall,
} from './workload.ts'

const ANSWER_MS = 30_000
const REST_MS = 30_000
const READS_AT_ONCE = 8
const AGAIN_AFTER_MS = 500
const FINAL = 'final-'

export const isFinalRead = ({ id }: Recorded): boolean => id.startsWith(FINAL)

/** Resolves with a message for each actor that did not answer and each workload whose effects did not arrive. */
export async function readEnds(
  net: Testnet,
  workloads: readonly Workload[],
  history: History,
): Promise<readonly string[]> {
  const reader = new EndReader(net, history)
  await Promise.all(workloads.map((workload) => reader.read(workload)))
  return [...reader.stuck]
}

class EndReader {
  /** Each message once, however often the actors are read. */
  readonly stuck = new Set<string>()
  readonly #net: Testnet
  readonly #history: History
  #reads = 0

  constructor(net: Testnet, history: History) {
    this.#net = net
    this.#history = history
  }

  async read(workload: Workload): Promise<void> {
    const deadline = machineNow() + REST_MS
    for (;;) {
      const ids = await this.#readAll(endsOf(workload, this.#history.operations))
      const ends = this.#history.operations.filter(({ id }) => ids.has(id))
      if (hasRested(workload, ends)) return
      if (machineNow() > deadline) {
        this.stuck.add(`what ${workload.name} still had to do did not arrive within ${REST_MS / 1000} s`)
        return
      }
      await new Promise((resolve) => setTimeout(resolve, AGAIN_AFTER_MS))
    }
  }

  async #readAll(operations: readonly WorkloadCall[]): Promise<ReadonlySet<string>> {
    const ids = new Set<string>()
    const left = operations.values()
    const lane = async (): Promise<void> => {
      for (const operation of left) ids.add(await this.#readOne(operation))
    }
    await Promise.all(Array.from({ length: READS_AT_ONCE }, lane))
    return ids
  }

  async #readOne(operation: WorkloadCall): Promise<string> {
    const { type, name, method, args } = operation
    const n = this.#reads++
    const peer = n % this.#net.peers.length
    const id = `${FINAL}${n}`
    this.#history.take(peer, { kind: 'begun', id, start: machineNow(), operation })
    let ended: { outcome: OperationOutcome; result?: unknown; code?: string }
    try {
      const result = await this.#net.call(peer, type, name, method, args, ANSWER_MS)
      ended = { outcome: 'ok', result }
    } catch (error) {
      const { code = 'UNKNOWN', message } = error as { code?: string; message: string }
      this.stuck.add(`${type}/${name} does not answer peer ${peer}: ${message}`)
      ended = { outcome: 'unknown', code }
    }
    this.#history.take(peer, { kind: 'ended', id, end: machineNow(), ...ended })
    return id
  }
}
