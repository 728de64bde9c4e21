// Runs one sequence of events on a whole mesh. After each event, every running peer writes. The next event follows as soon
// as the required answers have arrived [serves-without-minority], so it meets repairs that are under way.
//
// In the end the most up-to-date machines are killed, and those that were away longest have to serve alone. Then all
// return, and the mesh has to become whole.

import { actorKey, isAttached, machineOf, type PeerId, peerOfBoot } from '../../mesh/ids.ts'
import { defaultMembershipSettings } from '../../mesh/membership/settings.ts'
import { CodedError } from '../../node/api/errors.ts'
import { leave } from '../../node/peer/leave.ts'
import { Runtime } from '../../node/runtime.ts'
import { NotInTime, nameOf, SimMesh, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { around, cutPairs } from '../cuts.ts'
import { LedgerHistory } from '../history.ts'
import { Invariants } from '../invariants.ts'
import { Ledger, type Listed, type Seen } from '../ledger.ts'
import { Machines } from '../machines.ts'
import { Processes } from '../processes.ts'
import { judge, type SeedResult, type Shown } from '../swarm/judge.ts'
import { lastCall } from '../swarm/last-calls.ts'
import { ledgerOf } from '../swarm/placing.ts'
import { type Event, type Kind, MACHINES, mirrored, partsOf, sequences } from './events.ts'

/** Idle virtual time is most of the cost of a run, so the longest time-outs are shorter than usual. */
const SETTINGS = {
  tickMs: 100,
  leaveTimeoutMs: 3000,
  membership: { ...defaultMembershipSettings, forgetAfterMs: 4000 },
}
/** Enough to notice an absence, and then to forget the peer. */
const LONG_MS = 10_000
/** How long a minority can try to answer before the next event. Its calls go on after that. */
const MINORITY_MS = 500
/** The default time limit of a call. */
const SERVED_MS = 30_000

export const SEQUENCES = sequences(4)
/** For machines with an attached host. They have more kinds of events, and each run costs more. */
export const PROCESS_SEQUENCES = sequences(3, true)

/**
 * Runs the sequence with that number, from 1. Every other one is mirrored. Higher numbers go through them all again, with
 * the other mirror image and other delays.
 */
export function runNumbered(seed: number, shown: Shown = {}, hasProcesses = false): Promise<SeedResult> {
  const all = hasProcesses ? PROCESS_SEQUENCES : SEQUENCES
  const index = (seed - 1) % all.length
  const round = Math.floor((seed - 1) / all.length)
  const events = all.at(index)!
  return runSequence((index + round) % 2 === 0 ? events : mirrored(events), 3, seed, shown, hasProcesses)
}

/** `size`: the number of machines, and of copies. */
export async function runSequence(
  events: readonly Event[],
  size: 3 | 5,
  seed: number,
  shown: Shown = {},
  hasProcesses = false,
): Promise<SeedResult> {
  const run = new SequenceRun(size, seed, shown.trace, hasProcesses)
  const result = await judge(seed, run, () => run.play(events), shown)
  return result.outcome === 'ok' ? result : { ...result, problems: [events.join(', '), ...result.problems] }
}

class SequenceRun {
  readonly mesh: SimMesh
  readonly counts: Record<string, number> = {}
  readonly history = new LedgerHistory()
  readonly #ids: readonly PeerId[]
  readonly #invariants: Invariants
  readonly #machines: Machines
  readonly #processes: Processes | undefined
  readonly #trace: Shown['trace']
  readonly #runtimes = new Map<SimPeer, Runtime>()
  /** Machines that are down or cut off, in the order in which they went. */
  readonly #away = new Set<PeerId>()
  /** Those of them whose network is silent. */
  readonly #silent = new Set<PeerId>()
  readonly #ledgers = new Set<string>()
  readonly #answered: string[] = []
  #tokens = 0

  constructor(size: 3 | 5, seed: number, trace: Shown['trace'], hasProcesses: boolean) {
    const KeptLedger = ledgerOf('Ledger', Ledger, { replicas: size }, this.history.lives)
    this.#trace = trace
    this.#ids = Array.from({ length: size }, (_, index) => nameOf(index))
    this.mesh = new SimMesh({
      seed,
      settings: SETTINGS,
      types: ['Ledger'],
      wire: false,
      describe: (id) => this.#processes?.describe(id) ?? {},
      capabilities: (id) => this.#runtimes.get(this.mesh.peers.get(id)!)!.capabilities,
      onStart: (peer) => {
        const { driver: mesh, store, clock } = peer
        this.#invariants.watch(peer)
        if (!isAttached(peer.id)) this.#processes?.fill(peer.id)
        this.#runtimes.set(
          peer,
          new Runtime({
            mesh,
            store,
            clock,
            types: [KeptLedger],
            events: { started: (event) => this.history.lives.started(event) },
          }),
        )
      },
      onEvent: (id, event) => trace && this.#say(`${id}: ${JSON.stringify(event)}`),
    })
    const owner = { kill: (id: PeerId) => this.mesh.kill(id), leave: (peer: SimPeer) => this.#leave(peer) }
    this.#processes = hasProcesses ? new Processes(this.mesh, seed, owner, 1) : undefined
    this.#invariants = new Invariants(this.mesh)
    this.#machines = new Machines(this.mesh, this.#invariants, size)
  }

  async play(events: readonly Event[]): Promise<void> {
    await this.#begin()
    for (const event of events) {
      const [kind, machine] = partsOf(event)
      this.counts[kind] = (this.counts[kind] ?? 0) + 1
      if (kind === 'wait') await this.mesh.clock.run(LONG_MS)
      else await this.#happen(kind, this.#ids[MACHINES.indexOf(machine)]!)
      await this.#work()
    }
    await this.#keepStalest()
    await this.#work()
    for (const id of this.#away) await this.#happen('return', id)
    await this.mesh.until('the mesh is whole again', () => this.#machines.isWhole())
    await this.#readAll()
  }

  wrong(): readonly string[] {
    return [
      ...this.mesh.failures,
      ...this.#invariants.broken,
      ...this.history.wrong,
      ...this.#machines.broken,
    ]
  }

  end(): void {
    for (const id of [...this.mesh.peers.keys()]) this.mesh.kill(id)
    for (const runtime of this.#runtimes.values()) runtime.close()
  }

  /** Makes a whole mesh in which every machine hosts the ledger with its name, in its attached process if it has one. */
  async #begin(): Promise<void> {
    const { mesh } = this
    for (const id of this.#ids) await mesh.start(id, id === this.#ids[0])
    await mesh.until('the mesh is whole', () => this.#machines.canSpare([]))
    await mesh.until('every process is admitted', () =>
      mesh.peers.values().every(({ driver }) => driver.admitted),
    )
    for (const id of this.#ids) {
      const peer = mesh.peers.get(this.#hostOn(id))!
      const { driver } = peer
      await mesh.await(this.#write(peer, id))
      const { key: shard, epoch, owner } = driver.registry!.shards.of(actorKey('Ledger', id))!
      if (peerOfBoot(owner!) === peer.id) continue
      await mesh.await(driver.command({ kind: 'move', shard, epoch, to: peer.id }))
      await mesh.await(this.#write(peer, id))
    }
  }

  async #happen(kind: Kind, id: PeerId): Promise<void> {
    const { mesh } = this
    const peer = mesh.peers.get(id)
    this.#say(`event: ${kind} ${id}`)
    if (kind === 'return') return this.#return(id)
    if (kind === 'kill-process') {
      this.#processes!.kill(this.#hostOn(id))
      return this.#processes!.fill(id)
    }
    this.#away.add(id)
    if (kind === 'stop') {
      void this.#processes?.stopAll(id)
      await mesh.await(this.#leave(peer!))
    }
    if (kind !== 'cut' && kind !== 'kill-holder') this.#processes?.killAll(id)
    switch (kind) {
      case 'stop':
      case 'kill-holder':
      case 'kill':
        return mesh.kill(id)
      case 'cut':
        return this.#silence(id)
      case 'power':
        this.#silence(id) // no system is left to close its connections
        return mesh.kill(id, { loseUnsynced: true })
      case 'wipe':
        this.#invariants.remember(mesh.disks.get(id)!)
        this.#machines.loses(id)
        return mesh.wipe(id)
    }
  }

  #leave(peer: SimPeer): Promise<void> {
    return leave(peer.driver, this.#runtimes.get(peer)!)
  }

  /** The machine's attached host, or else its holder. */
  #hostOn(machine: PeerId): PeerId {
    return this.#processes?.hostsOf(machine)[0] ?? machine
  }

  #silence(id: PeerId): void {
    this.#silent.add(id)
    cutPairs(this.mesh.network, around(id, this.#ids))
  }

  async #return(id: PeerId): Promise<void> {
    this.#away.delete(id)
    if (this.#silent.delete(id))
      for (const other of this.#ids)
        if (other !== id && !this.#silent.has(other)) this.mesh.network.mend(id, other)
    if (!this.mesh.peers.has(id)) await this.mesh.start(id)
  }

  /** Kills as many machines as the mesh can spare, the most up-to-date ones first. The others return. */
  async #keepStalest(): Promise<void> {
    const spared: PeerId[] = []
    const present = this.#ids.filter((id) => !this.#away.has(id))
    for (const id of [...present, ...[...this.#away].reverse()])
      if (this.#machines.canSpare([...spared, id])) spared.push(id)
    for (const id of spared) await this.#happen('kill', id)
    for (const id of this.#away) if (!spared.includes(id)) await this.#happen('return', id)
  }

  /** Every running peer writes to the first ledgers, and to a new one, which needs the registry. */
  async #work(): Promise<void> {
    const { mesh } = this
    const names = [...this.#ids, `new-${this.#tokens}`]
    const mustServe = this.#machines.canSpare([...this.#away])
    const owed = [...mesh.peers.values()].flatMap((peer) => {
      const writes = names.map((name) => this.#write(peer, name))
      if (mustServe && !this.#away.has(machineOf(peer.id))) return writes
      for (const write of writes) write.catch(unlessRefused)
      return []
    })
    await (mustServe ? this.#served(owed) : mesh.clock.run(MINORITY_MS))
    for (const token of this.#answered) this.#machines.answered(token)
  }

  async #served<Result>(calls: readonly Promise<Result>[]): Promise<Result[]> {
    try {
      return await this.mesh.await(Promise.all(calls), SERVED_MS)
    } catch (error) {
      if (!(error instanceof NotInTime)) unlessRefused(error)
      const why = error instanceof CodedError ? error.message : 'no answer'
      throw new NotInTime(`[serves-without-minority] without [${[...this.#away]}]: ${why}`, this.mesh.dump())
    }
  }

  #write(peer: SimPeer, name: string): Promise<void> {
    const { mesh, history } = this
    this.#ledgers.add(name)
    return lastCall(mesh, peer, async () => {
      const [key, token, start] = [actorKey('Ledger', name), `${peer.id}#${this.#tokens++}`, mesh.clock.now]
      history.begin(key, token, start)
      const seen = await this.#call<Seen>(peer, name, 'add', token)
      if (mesh.peers.get(peer.id) !== peer) return
      history.wrote(key, token, seen, start, mesh.clock.now)
      this.#answered.push(token)
      this.#machines.answered(token)
    })
  }

  async #readAll(): Promise<void> {
    const { mesh } = this
    const peers = [...mesh.peers.values()]
    await mesh.until('every call has ended', () =>
      peers.every((peer) => this.#runtimes.get(peer)!.client.pending === 0),
    )
    const reads = [...this.#ledgers].map(async (name, index) => {
      const peer = peers[index % peers.length]!
      const listed = await lastCall(mesh, peer, () => this.#call<Listed>(peer, name, 'all'))
      return [actorKey('Ledger', name), listed] as const
    })
    this.history.check(new Map(await this.#served(reads)), mesh.clock.now)
  }

  #call<Result>(peer: SimPeer, name: string, method: string, ...args: string[]): Promise<Result> {
    return this.#runtimes
      .get(peer)!
      .call('Ledger', name, method, args, { timeoutMs: SERVED_MS }) as Promise<Result>
  }

  #say(text: string): void {
    this.#trace?.(`${this.mesh.clock.now.toFixed(1)} ${text}`)
  }
}

/** Throws every error but those with which a mesh may end a call. */
function unlessRefused(error: unknown): void {
  if (!(error instanceof CodedError)) throw error
}
