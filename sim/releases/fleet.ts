// The peers of a run with releases: what is installed on each, how another release gets there, and the faults meanwhile.

import { machineOf, type PeerId } from '../../mesh/ids.ts'
import { shardsOfType } from '../../mesh/registry/migrations.ts'
import { outside } from '../../node/api/running-call.ts'
import type { SimPeer } from '../../testnet/in-process/mesh.ts'
import { type App, AppRun, pick } from '../app-run.ts'
import { appOf } from './app.ts'
import { Model } from './model.ts'
import { FIRST, type Release } from './release.ts'

/** The probability of a fault each time that a state is converted, as long as some are left. */
const FAULT_CHANCE = 0.15

export abstract class Fleet extends AppRun {
  protected readonly model = new Model()
  protected faultsLeft = 0
  /** The one that is under way. */
  protected fault: Promise<void> | undefined
  /** Rises with each fault, and with each deployment that kills its peers. */
  protected disturbances = 0
  readonly #installed = new Map<PeerId, Release>()
  readonly #restarting = new Set<PeerId>()

  protected appFor({ id }: SimPeer): App {
    return appOf(
      this.#installed.get(machineOf(id)) ?? FIRST,
      this.model,
      () => this.mesh.clock.now,
      () => {
        if (this.faultsLeft > 0 && this.random() < FAULT_CHANCE)
          this.fault ??= outside(() => this.#strike(id))
      },
    )
  }

  /** Gives it to that many of the peers that have another one. Resolves when they are admitted again. */
  protected async install(release: Release, most = Number.POSITIVE_INFINITY): Promise<void> {
    const { random } = this
    const ids = this.peers.filter((id) => this.#installed.get(id) !== release)
    ids.push(...ids.splice(0, Math.floor(random() * ids.length)))
    ids.splice(most)
    const how = pick(random, [
      'one by one',
      'one by one',
      'one by one',
      'by kills',
      'by a kill of all',
    ] as const)
    this.count(`deployment ${how}`)
    for (const some of how === 'by a kill of all' ? [ids] : ids.map((id) => [id])) {
      await Promise.all(some.map((id) => this.#restart(id, how === 'one by one' ? 'leave' : 'kill', release)))
      await this.pause(random() ** 2 * 600)
    }
  }

  protected async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await this.pause(20)
  }

  /** No fault is under way after it, and none begins. */
  protected async calmDown(): Promise<void> {
    this.faultsLeft = 0
    await this.fault
  }

  /** Without a release, the peer comes back with the one that it had, as under a process manager. */
  async #restart(id: PeerId, how: 'leave' | 'kill', release?: Release): Promise<void> {
    while (this.#restarting.has(id)) await this.pause(20)
    this.#restarting.add(id)
    if (how === 'leave') await this.shutDown(id)
    else {
      this.disturbances++
      this.kill(id)
    }
    if (release) this.#installed.set(id, release)
    await this.pause(this.random() * 200)
    await this.mesh.begin(id)
    this.#restarting.delete(id)
    await this.until(() => this.mesh.peers.get(id)?.driver.admitted === true)
  }

  async #strike(converter: PeerId): Promise<void> {
    const { random, peers, mesh } = this
    this.faultsLeft--
    await this.pause(random() ** 2 * 30) // before, during or after its record
    const kind =
      peers.length === 1 ? 'crash' : pick(random, ['crash', 'crash', 'crash of all', 'partition', 'move'])
    const victim = random() < 0.6 ? converter : pick(random, peers)
    const machine = machineOf(victim)
    this.count(kind)
    this.disturbances++
    if (kind === 'move') await this.#move(victim)
    else if (kind === 'partition') {
      for (const other of peers) if (other !== machine) mesh.network.cut(machine, other)
      await this.pause(random() * 4000)
      mesh.network.heal()
    } else await Promise.all((kind === 'crash' ? [machine] : peers).map((id) => this.#restart(id, 'kill')))
    this.disturbances++
    this.fault = undefined
  }

  async #move(from: PeerId): Promise<void> {
    const driver = this.mesh.peers.get(from)?.driver
    for (const { key: shard, epoch, owner } of driver?.registry
      ? shardsOfType(driver.registry, 'Account')
      : [])
      if (owner === driver!.boot) driver!.command({ kind: 'move', shard, epoch }).catch(() => {}) // It may be refused.
    await this.pause(100)
  }
}
