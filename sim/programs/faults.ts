// Makes the faults of a program. Each waits until its operation begins, strikes, and then repairs what it has broken.
// Faults can overlap, but a peer suffers one at a time.

import { AsyncResource } from 'node:async_hooks'
import type { PeerId } from '../../mesh/ids.ts'
import { takeBackup } from '../backup.ts'
import { CLIENT, type Cluster } from './cluster.ts'
import type { Fault, Op } from './program.ts'
import { stage } from './world.ts'

/** How often a fault that needs a peer looks whether another fault has let go of it. */
const LOOK_MS = 500
/** Long enough for the rerun of a short method. */
const LAST_MS = 1000
/** Long enough for a restart and a rerun, but too short for the registry to fence a peer. */
const CUT_OFF_MS = 600
/** By then, the others miss a peer that is cut off. */
const MISSED_AFTER_MS = 3000

export interface FaultsInit {
  readonly cluster: Cluster
  readonly faults: readonly Fault[]
  /** The host through which the app has its oldest open request. */
  readonly caller: () => PeerId | undefined
  /** Keeps the program from ending before `work` has. */
  readonly track: (work: Promise<void>) => void
  readonly log: (line: string) => void
}

/** An operator's attempt to delete an actor. The times are in the world's ticks. */
export interface Deletion {
  readonly actor: string
  readonly askedAt: number
  /** Infinite unless the operator was told of its success: a deletion goes on after a timeout. */
  doneAt: number
}

export class Faults {
  /** Those that have found a victim. */
  readonly struck: Fault['kind'][] = []
  /** When the first one has struck, on the actors' clock. */
  firstAt = Number.POSITIVE_INFINITY
  readonly deletions: Deletion[] = []
  /** Each peer that was killed, with the time on the actors' clock. */
  readonly crashes: { readonly peer: PeerId; readonly at: number }[] = []
  /** For each restore, from when to when the answers of the mesh may have been taken back. On the actors' clock. */
  readonly undone: { readonly from: number; readonly to: number }[] = []
  /** By operation, how often it has begun. */
  readonly begun = new Map<string, number>()
  readonly #init: FaultsInit
  readonly #cluster: Cluster
  readonly #taken = new Set<PeerId>()
  /** The end of the last release or rollback. An operator makes one at a time. */
  #deployed: Promise<void> = Promise.resolve()

  constructor(init: FaultsInit) {
    this.#init = init
    this.#cluster = init.cluster
  }

  isSpared(peer: PeerId): boolean {
    return !this.#taken.has(peer)
  }

  begins({ id, actor: target }: Op, actor: string | undefined, host: PeerId | undefined): void {
    const before = this.begun.get(id) ?? 0
    this.begun.set(id, before + 1)
    for (const fault of this.#init.faults) {
      const { at, skips = 0, times = 1 } = fault
      if (at === id && before >= skips && before < skips + times)
        this.#arm(fault, fault.kind === 'crash of target' ? target : actor, host)
    }
  }

  /** A fault is no code of the method that sets it off, so it must not inherit that method's asynchronous context. */
  readonly #arm = AsyncResource.bind(
    (fault: Fault, actor: string | undefined, host: PeerId | undefined): void => {
      const due = this.#cluster.time.afterEvents(fault.events ?? 0)
      this.#init.track(due.then(() => this.#strike(fault, actor, host)))
    },
  )

  #strike(fault: Fault, actor: string | undefined, running: PeerId | undefined): Promise<void> | undefined {
    const { hosts } = this.#cluster
    const caller = this.#init.caller()
    const host = running ?? caller
    switch (fault.kind) {
      case 'crash':
        return this.#take(fault, [host], (peers) => this.#crash(fault, peers))
      case 'crash with caller':
        return this.#take(fault, [host, caller], (peers) => this.#crash(fault, peers))
      case 'crash of caller':
        return this.#take(fault, [caller], (peers) => this.#crash(fault, peers))
      case 'crash of all':
        return this.#take(fault, hosts, (peers) => this.#crash(fault, peers))
      case 'crash of all, caller last':
        return this.#take(fault, hosts, (peers) => this.#crash({ downMs: 0, ...fault }, peers, caller))
      case 'crash of target':
        return this.#take(fault, [this.#cluster.ownerOf(actor)], (peers) => this.#crash(fault, peers))
      case 'crash of others':
        return this.#take(fault, hosts, (peers) => this.#crashOthers(fault, peers, caller))
      case 'partition':
        return this.#take(fault, [host], (peers) => this.#partition(fault, peers))
      case 'partition of caller':
        return this.#take(fault, [caller], (peers) => this.#partition(fault, peers))
      case 'leave':
        return this.#take(fault, [host], (peers) => this.#deploy(peers))
      case 'deployment':
        return this.#take(fault, [host, ...hosts], (peers) => this.#deploy(peers))
      case 'release':
      case 'rollback':
        this.#deployed = this.#deployed.then(() =>
          fault.kind === 'release' ? this.#release(fault) : this.#rollBack(fault),
        )
        return this.#deployed
      case 'restore':
        return this.#restore(fault)
      case 'finalization':
        return this.#finalize(fault)
      case 'lost thread':
        if (host && this.#cluster.process(host)?.threads.lose()) this.#note(fault, host)
        return
      case 'restart of actor':
      case 'deletion of actor':
        return actor === undefined ? undefined : this.#operate(fault, actor)
    }
  }

  #note({ kind }: Fault, victim: string): void {
    this.struck.push(kind)
    this.firstAt = Math.min(this.firstAt, this.#cluster.time.now)
    this.#init.log(`FAULT: ${kind} (${victim})`)
    this.#cluster.time.stirred()
  }

  /** Runs `work` on those of the wanted peers that no other fault has. */
  async #take(
    fault: Fault,
    wanted: readonly (PeerId | undefined)[],
    work: (peers: PeerId[]) => Promise<void>,
  ): Promise<void> {
    const peers = [...new Set(wanted)].filter(
      (peer): peer is PeerId => peer !== undefined && this.isSpared(peer),
    )
    if (peers.length === 0) return
    this.#note(fault, peers.join(', '))
    for (const peer of peers) this.#taken.add(peer)
    await work(peers)
    for (const peer of peers) this.#taken.delete(peer)
  }

  #kill(peers: readonly PeerId[], losesPower: boolean | undefined): void {
    for (const peer of peers) {
      this.crashes.push({ peer, at: this.#cluster.time.now })
      this.#cluster.kill(peer, losesPower)
    }
  }

  /** The peer `last` starts when the others have recovered without it. Until then, the registry lists its dead boot as live. */
  async #crash({ downMs, losesPower }: Fault, peers: PeerId[], last?: PeerId): Promise<void> {
    this.#kill(peers, losesPower)
    if (downMs !== undefined) {
      await this.#cluster.recovered()
      await this.#cluster.time.sleep(downMs)
    }
    await this.#cluster.start(...peers.filter((peer) => peer !== last))
    if (last === undefined || !peers.includes(last)) return
    await this.#cluster.time.withoutLeaps(this.#cluster.time.sleep(LAST_MS))
    await this.#cluster.start(last)
  }

  /** The peer `spared` is cut off while the others recover. So it is missing for a while, and then comes back with its open calls. */
  async #crashOthers({ losesPower }: Fault, peers: PeerId[], spared: PeerId | undefined): Promise<void> {
    const others = peers.filter((peer) => peer !== spared)
    this.#kill(others, losesPower)
    const heal = await this.#cluster.partition(peers.filter((peer) => peer === spared))
    const { time } = this.#cluster
    await time.withoutLeaps(time.sleep(MISSED_AFTER_MS))
    const healed = time.withoutLeaps(time.sleep(CUT_OFF_MS)).then(heal)
    await Promise.all([this.#cluster.start(...others), healed])
  }

  async #partition({ downMs = 0 }: Fault, peers: PeerId[]): Promise<void> {
    const heal = await this.#cluster.partition(peers)
    await this.#cluster.time.sleep(downMs)
    await heal()
  }

  async #deploy(peers: readonly PeerId[]): Promise<void> {
    for (const peer of peers) {
      await this.#cluster.leave(peer)
      await this.#cluster.start(peer)
    }
  }

  /** Like `#take`, but waits until it gets all the peers. */
  async #takeAll(fault: Fault, peers: readonly PeerId[], work: () => Promise<void>): Promise<void> {
    while (!peers.every((peer) => this.isSpared(peer))) await this.#cluster.time.sleep(LOOK_MS)
    await this.#take(fault, peers, work)
  }

  /** The client gets the new classes last. */
  #release(fault: Fault): Promise<void> {
    this.#cluster.deployed = 'next'
    return this.#takeAll(fault, this.#cluster.all, () => this.#replace(fault, this.#cluster.all))
  }

  /** The three steps of docs/operating/upgrades.md. */
  async #rollBack(fault: Fault): Promise<void> {
    const cluster = this.#cluster
    if (cluster.deployed !== 'next') return
    await this.#takeAll(fault, cluster.all, async () => {
      const early = cluster.hosts.slice(1, 2)
      cluster.deployed = 'former'
      await this.#replace(fault, early)
      const { node, types } = cluster.process(cluster.hosts[0]!)!
      const downgrades = Object.keys(types).map((type) => node.admin.actors.migrate(type, { to: 0 }))
      for (const { phase } of await cluster.time.withoutLeaps(Promise.all(downgrades)))
        if (phase !== 'done') throw new Error(`a downgrade has ${phase}`)
      await this.#replace(
        fault,
        cluster.all.filter((peer) => !early.includes(peer)),
      )
    })
  }

  /** Gives the peers the classes that are deployed now. */
  #replace(fault: Fault, peers: readonly PeerId[]): Promise<void> {
    return fault.force ? this.#crash({ ...fault, downMs: undefined }, [...peers]) : this.#deploy(peers)
  }

  /** Leaves the rest to the present code. */
  async completeUpgrade(): Promise<void> {
    if (!this.struck.includes('finalization')) await this.#finalize({ kind: 'finalization', at: '' })
  }

  /** All peers crash and get the present code, so that the work of the last release is still open when the version rises. */
  #finalize(fault: Fault): Promise<void> {
    const cluster = this.#cluster
    return this.#takeAll(fault, cluster.all, async () => {
      await this.#crash({ ...fault, downMs: undefined }, [...cluster.all])
      await cluster.finalize()
    })
  }

  #restore(fault: Fault): Promise<void> {
    const cluster = this.#cluster
    return this.#takeAll(fault, cluster.all, async () => {
      const from = cluster.time.now
      const { runtime } = cluster.process(cluster.hosts[0]!)!
      const backup = await cluster.time.withoutLeaps(takeBackup(cluster.sim, runtime))
      if (backup.lacks.length > 0) return // Only a backup that names no lack is whole.
      this.undone.push({ from, to: cluster.time.now })
      await cluster.restore(backup)
    })
  }

  async #operate(fault: Fault, actor: string): Promise<void> {
    const client = this.#cluster.process(CLIENT)
    if (client === undefined) return
    const [type, name] = actor.split('/') as [string, string]
    const options = { force: fault.force === true }
    this.#note(fault, actor)
    const deletion = { actor, askedAt: stage.world.tick(), doneAt: Number.POSITIVE_INFINITY }
    if (fault.kind === 'deletion of actor') this.deletions.push(deletion)
    const done =
      fault.kind === 'deletion of actor'
        ? client.node.deleteActor(type, name, options)
        : client.node.admin.actors.restart(type, name, options)
    // The actor may be gone already, or out of reach.
    const succeeded = (): void => {
      deletion.doneAt = stage.world.tick()
    }
    await Promise.race([done.then(succeeded, () => {}), client.ended.promise])
  }
}
