// Clients that change and watch an actor with relaxed durability. Its watches run ahead of the disk, so a value may go back,
// but only with a notice, only after a recovery, and never behind a purchase, which is not deferred [watch-only-committed].

import { actorKey } from '../../mesh/ids.ts'
import { Actor } from '../../node/api/actor.ts'
import { CodedError } from '../../node/api/errors.ts'
import type { Watch } from '../../node/api/watch.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { LOOSELY } from '../ledger.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'

export const RELAXED_TYPE = 'Game'

export class Game extends Actor<{ steps: string[] }> {
  static readonly options = {
    methods: { steps: { read: true }, buy: { durability: 'synced' } },
    durability: LOOSELY,
  }
  override state = { steps: [] as string[] }
  move(n: number): void {
    this.state.steps.push(`move ${n}`)
  }
  buy(n: number): void {
    this.state.steps.push(`buy ${n}`)
  }
  steps(): readonly string[] {
    return this.state.steps
  }
}

interface GameWatcher {
  readonly watch: Watch<readonly string[]>
  readonly alive: () => boolean
  steps: readonly string[]
  isOver: boolean
}

export class RelaxedWork {
  readonly wrong: string[] = []
  readonly actor: Named = { type: RELAXED_TYPE, name: 'one', key: actorKey(RELAXED_TYPE, 'one') }
  readonly #profile: Profile
  readonly #random: () => number
  readonly #watchers: GameWatcher[] = []
  /** Peers with a running call. */
  readonly #calling = new Set<SimPeer>()
  #calls = 0
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const alive = (): boolean => mesh.peers.get(peer.id) === peer
    const { paceMs, callTimeoutMs: timeoutMs } = this.#profile
    let watcher: GameWatcher | undefined
    const later = (): void =>
      void mesh.clock.set(paceMs * 6 * this.#random(), async () => {
        if (!alive() || !this.running) return
        if (watcher?.isOver !== false) watcher = this.#watch(peer, runtime, alive)
        const method = this.#random() < 0.1 ? 'buy' : 'move'
        this.#calling.add(peer)
        await runtime
          .call(RELAXED_TYPE, this.actor.name, method, [this.#calls++], { timeoutMs })
          .catch((error) => this.#failed(error, alive))
        this.#calling.delete(peer)
        later()
      })
    later()
  }

  /** Every watch reaches the last state by itself. */
  async finish(mesh: SimMesh, peer: SimPeer, runtime: Runtime, ms: number): Promise<void> {
    const isOver = (): boolean => [...this.#calling].every((each) => mesh.peers.get(each.id) !== each)
    await mesh.until(`every call of ${this.actor.key} has ended`, isOver, ms)
    const read = (): Promise<readonly string[]> =>
      runtime
        .ref(Game, this.actor.name)
        .steps()
        .catch(() => sleep(peer.clock, 1000).then(read))
    const last = await mesh.await(read(), ms)
    const open = () => this.#watchers.filter(({ alive, isOver }) => alive() && !isOver)
    const hasAll = ({ steps }: GameWatcher): boolean => last.every((step, n) => step === steps[n])
    await mesh.until(`every watch of ${this.actor.key} has the last state`, () => open().every(hasAll), ms)
    for (const { watch } of open()) watch.close()
  }

  #watch(peer: SimPeer, runtime: Runtime, alive: () => boolean): GameWatcher {
    const watch = runtime.ref(Game, this.actor.name).watch.steps()
    const watcher: GameWatcher = { watch, alive, steps: [], isOver: false }
    const wrong = (what: string) => this.wrong.push(`a watch of ${this.actor.key} at ${peer.id} ${what}`)
    let notices = 0
    watch.subscribe(({ value, restarts, isOver, error }) => {
      watcher.isOver = isOver
      if (error !== undefined) this.#failed(error, alive)
      if (value === undefined || isOver || !alive()) return
      const lost = watcher.steps.filter((step, n) => step !== value[n])
      if (lost.length > 0 && restarts === notices) wrong(`has lost ${lost} without a notice`)
      if (lost.some((step) => step.startsWith('buy'))) wrong(`has shown a purchase that was lost: ${lost}`)
      const shard = peer.driver.registry?.shards.of(this.actor.key)
      if (shard !== undefined && restarts > (shard.recoveries ?? 0))
        wrong('has had more notices than its actor had recoveries')
      watcher.steps = value
      notices = restarts
    })
    this.#watchers.push(watcher)
    return watcher
  }

  #failed(error: unknown, alive: () => boolean): void {
    if (alive() && !(error instanceof CodedError)) this.wrong.push(`${this.actor.key}: ${error}`)
  }
}
