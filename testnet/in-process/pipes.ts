// The local sockets between simulated holders and their attached processes. A pipe loses nothing and keeps its order, until one of
// its ends has gone.

import { isAttached, machineOf, type PeerId } from '../../mesh/ids.ts'
import { HolderNetwork } from '../../node/net/attached/holder-network.ts'
import type { Pipe, PipeListener } from '../../node/net/attached/packets.ts'
import type { ProcessNetwork } from '../../node/net/attached/process-network.ts'
import type { VirtualClock } from './clock.ts'

const TRAVEL_MS = 0.1
/** A process looks for a holder at short intervals. */
const ATTACH_MS = 15
/** A holder looks this often whether a process that has not attached has ended. */
const SWEEP_MS = 1000

export interface PipeEnd {
  readonly network: HolderNetwork | ProcessNetwork
  /** Runs that in the process, unless it is frozen. */
  readonly schedule: (run: () => void) => void
}

export class SimPipes {
  /** How long a new holder takes to open its socket. */
  opensAfterMs = 0
  readonly #clock: VirtualClock
  readonly #ends = new Map<PeerId, PipeEnd>()
  /** By attached process: closes its pipe at the end that is left. */
  readonly #open = new Map<PeerId, () => void>()

  constructor(clock: VirtualClock) {
    this.#clock = clock
  }

  /** The running processes that are attached to that machine, or wait for its next holder. */
  processesOf(machine: PeerId): readonly PeerId[] {
    return [...this.#ends.keys()].filter((peer) => isAttached(peer) && machineOf(peer) === machine)
  }

  started(id: PeerId, end: PipeEnd): void {
    this.#ends.set(id, end)
    const processes = isAttached(id) ? [id] : this.processesOf(id)
    const opensInMs = isAttached(id) ? 0 : this.opensAfterMs
    if (!isAttached(id) && processes.length > 0) this.#reportRunning(id, opensInMs)
    for (const process of processes)
      this.#clock.set(opensInMs + ATTACH_MS, () =>
        this.#ends.get(process)?.schedule(() => this.#connect(process)),
      )
  }

  /** As a holder does when it has looked at the locks of the processes' folders. */
  #reportRunning(machine: PeerId, afterMs: number): void {
    const holder = this.#ends.get(machine)
    const network = holder?.network
    if (!holder || !(network instanceof HolderNetwork)) return
    this.#clock.set(afterMs, () => holder.schedule(() => network.attachable(this.processesOf(machine))))
  }

  ended(id: PeerId): void {
    this.#ends.delete(id)
    if (isAttached(id) && !this.#open.has(id)) this.#reportRunning(machineOf(id), SWEEP_MS)
    for (const process of isAttached(id) ? [id] : this.processesOf(id)) {
      this.#open.get(process)?.()
      this.#open.delete(process)
    }
  }

  #connect(id: PeerId): void {
    const [process, holder] = [this.#ends.get(id), this.#ends.get(machineOf(id))]
    if (!process || !(holder?.network instanceof HolderNetwork) || this.#open.has(id)) return
    const later = (peer: PeerId, end: PipeEnd, run: () => void): void =>
      void this.#clock.set(TRAVEL_MS, () => this.#ends.get(peer) === end && end.schedule(run))
    const pipeTo = (peer: PeerId, end: PipeEnd, listener: () => PipeListener): Pipe => ({
      send: (packet) => later(peer, end, () => listener().receive(packet)),
      queued: () => 0,
      flush: () => {},
    })
    const atHolder: PipeListener = holder.network.attach(
      id,
      pipeTo(id, process, () => atProcess),
    )
    const toHolder = pipeTo(machineOf(id), holder, () => atHolder)
    const atProcess: PipeListener = (process.network as ProcessNetwork).connect(toHolder)
    this.#open.set(id, () => {
      later(machineOf(id), holder, atHolder.closed)
      later(id, process, atProcess.closed)
    })
  }
}
