// The attached processes of simulated machines (docs/adr/0078), and the faults that strike them. An ended process never returns:
// its successor has another nonce, and so another ID and an empty disk.
//
// All choices come from a random stream of their own, so they change nothing in a seed without processes.

import { attachedPeer, isAttached, machineOf, type PeerId } from '../mesh/ids.ts'
import { takeOverWaitMs } from '../mesh/membership/attached.ts'
import { TAKE_OVER_MS } from '../mesh/membership/settings.ts'
import type { SimMesh, SimPeer } from '../testnet/in-process/mesh.ts'
import { seededRandom } from '../testnet/random.ts'

function streamOf(seed: number): () => number {
  const random = seededRandom(seed ^ 0xa77ac)
  random() // the first numbers of neighbouring seeds are similar
  return random
}

/** True for a third of the seeds. */
export const hasProcesses = (seed: number): boolean => streamOf(seed)() < 1 / 3

/** What a run does with the runtime of a process. */
export interface ProcessOwner {
  /** Ends the process at once. */
  kill(id: PeerId): void
  /** Hands its actors over. Never resolves if the process is killed meanwhile. */
  leave(peer: SimPeer): Promise<unknown>
}

export class Processes {
  readonly random: () => number
  readonly #mesh: SimMesh
  readonly #owner: ProcessOwner
  readonly #mostHosts: number
  /** How many attached hosts each machine should have. */
  readonly #hosts = new Map<PeerId, number>()
  /** The processes that start or run, and were not told to end. */
  readonly #staying = new Set<PeerId>()
  readonly #callers = new Set<PeerId>()
  /** Machines whose next holder runs beside an attached host, and so takes no shards. */
  readonly #inherited = new Set<PeerId>()
  #started = 0

  constructor(mesh: SimMesh, seed: number, owner: ProcessOwner, mostHosts = 3) {
    this.#mostHosts = mostHosts
    this.#mesh = mesh
    this.#owner = owner
    this.random = streamOf(seed)
    this.random() // `hasProcesses` has used this number
  }

  /** No process starts or stops. */
  get isSettled(): boolean {
    const running = [...this.#mesh.peers.keys()].filter(isAttached)
    return running.length === this.#staying.size && running.every((id) => this.#staying.has(id))
  }

  /** The running processes of the machine, without its holder. */
  of(machine: PeerId): readonly PeerId[] {
    return this.#mesh.pipes.processesOf(machine)
  }

  hostsOf(machine: PeerId): readonly PeerId[] {
    return this.of(machine).filter((id) => !this.#callers.has(id))
  }

  /** The holder, or one of its processes. */
  anyOn(machine: PeerId): PeerId {
    return this.#pick([machine, ...this.of(machine)])!
  }

  /** How a starting peer differs from the first holder of a machine. `pinned`: the types that only holders run. */
  describe(id: PeerId, pinned: readonly string[] = []) {
    if (this.#callers.has(id)) return { canHost: false, canArchive: false, resources: {} }
    if (isAttached(id)) return { resources: {} }
    return this.#inherited.delete(id) ? { types: pinned } : {}
  }

  /** Starts the hosts that a running machine lacks, and now and then a process that only calls. */
  fill(machine: PeerId): void {
    if (!this.#mesh.peers.has(machine)) return
    if (!this.#hosts.has(machine))
      this.#hosts.set(machine, 1 + Math.floor(this.random() ** 2 * this.#mostHosts))
    const own = [...this.#staying].filter((id) => machineOf(id) === machine)
    const hosts = own.filter((id) => !this.#callers.has(id)).length
    for (let n = hosts; n < this.#hosts.get(machine)!; n++) this.#start(machine)
    if (own.length === 0 && this.random() < 0.2) this.#callers.add(this.#start(machine))
  }

  kill(id: PeerId): void {
    this.#staying.delete(id)
    this.#owner.kill(id)
  }

  /** The machine goes down. */
  killAll(machine: PeerId): void {
    this.#inherited.delete(machine)
    for (const id of this.#staying) if (machineOf(id) === machine) this.#staying.delete(id)
    for (const id of this.of(machine)) this.kill(id)
  }

  /** A planned stop. Resolves when the process has ended, in whatever way. */
  async stop(id: PeerId): Promise<void> {
    const peer = this.#mesh.peers.get(id)
    if (this.#staying.delete(id) && peer) void this.#owner.leave(peer).then(() => this.kill(id))
    await this.#until(() => !this.#mesh.peers.has(id))
  }

  async stopAll(machine: PeerId): Promise<void> {
    await Promise.all(this.of(machine).map((id) => this.stop(id)))
  }

  /** Replaces the processes one by one, as a process manager does: the new one is ready before the old one stops. */
  async reload(machine: PeerId): Promise<void> {
    for (const old of this.hostsOf(machine)) {
      if (!this.#staying.has(old)) continue
      const next = this.#start(machine)
      await this.#until(
        () => !this.#staying.has(next) || this.#mesh.peers.get(next)?.driver.admitted === true,
      )
      await this.stop(old)
    }
  }

  /** Only the holder has ended. Returns the time until the next one starts, which is mostly short of `TAKE_OVER_MS`. */
  takeOver(machine: PeerId, isInTime = this.random() < 0.75): number {
    if (this.random() < 0.5) this.#inherited.add(machine)
    if (isInTime) return TAKE_OVER_MS * 0.4 * this.random() ** 2
    return takeOverWaitMs(this.#mesh.settings.busyTimeoutMs) + TAKE_OVER_MS * (this.random() - 0.2)
  }

  #start(machine: PeerId): PeerId {
    const id = attachedPeer(machine, `${++this.#started}`)
    this.#staying.add(id)
    // A process cannot be ended while its disk opens.
    void this.#mesh.begin(id).then(() => this.#staying.has(id) || this.kill(id))
    return id
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise<void>((resolve) => void this.#mesh.clock.set(50, resolve))
  }

  #pick<Item>(items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.random() * items.length)]
  }
}
