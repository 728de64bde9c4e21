// Carries out a plan of faults on a testnet, and undoes all of them.

import type { ActorKey } from '../../mesh/ids.ts'
import { HEALTHY } from '../links/condition.ts'
import type { LinkChange } from '../links/links.ts'
import type { Testnet } from '../testnet.ts'
import { choose, type FaultRecord } from './faults.ts'
import type { PlannedFault } from './plan.ts'
import { type Attack, type Choose, hostedBy } from './target.ts'
import { machineNow } from './workload.ts'

interface Active {
  readonly attack: Attack
  readonly record: FaultRecord
  readonly over: Promise<void>
  readonly cutShort: () => void
}

export class Attacker {
  readonly records: FaultRecord[] = []
  /** Faults that could not begin or end, in words, such as a peer that did not come back. */
  readonly failures: string[] = []
  readonly #net: Testnet
  readonly #called: ReadonlySet<ActorKey>
  readonly #started: (peer: number) => void
  readonly #active = new Set<Active>()
  #harmed: number | undefined

  /** `started` is called when a peer runs again. */
  constructor(net: Testnet, called: ReadonlySet<ActorKey>, started: (peer: number) => void) {
    this.#net = net
    this.#called = called
    this.#started = started
  }

  /** Faults that have not ended yet. */
  get active(): readonly FaultRecord[] {
    return [...this.#active].map(({ record }) => record)
  }

  get #away(): ReadonlySet<number> {
    return new Set([...this.#active].flatMap(({ record }) => record.peers))
  }

  /** Begins a fault and lets it end by itself; resolves when it has begun. */
  async attack(planned: PlannedFault, chooseFor: Choose = choose(planned.kind)): Promise<void> {
    const net = this.#net
    const views = await net.views()
    const isReplacing = this.#attacks.some((each) => each.isReplacing)
    const kinds = new Set(this.active.map(({ kind }) => kind))
    const target = { net, views, kinds, away: this.#away, isReplacing, harmed: this.#harmed }
    const attack = chooseFor(target, planned.draws)
    const { kind } = planned
    const unable = typeof attack === 'string' ? attack : this.#unable([...this.#attacks, attack])
    if (typeof attack === 'string' || unable !== undefined) {
      this.records.push({ kind, began: machineNow(), peers: [], actors: [], links: [], skipped: unable! })
      return
    }
    const { peers, links = [] } = attack
    if (attack.disk) this.#harmed = attack.disk === 'harmed' ? peers[0] : undefined
    const actors = hostedBy(target, peers, this.#called)
    const record: FaultRecord = { kind, began: machineNow(), peers, actors, links }
    this.records.push(record)
    const { promise: cut, resolve: cutShort } = Promise.withResolvers<void>()
    const over = this.#play(planned, attack, record, cut).catch((error: unknown) => {
      this.failures.push(
        `${kind} of ${peers.join(', ')}: ${error instanceof Error ? error.message : String(error)}`,
      )
    })
    const active: Active = { attack, record, over, cutShort }
    this.#active.add(active)
    void over.then(() => {
      record.ended = machineNow()
      this.#active.delete(active)
    })
  }

  /** Resolves when all faults have ended. */
  async ended(): Promise<void> {
    await Promise.all([...this.#active].map(({ over }) => over))
  }

  /** Ends everything now [every-fault-ends]. */
  async healAll(): Promise<void> {
    const active = [...this.#active]
    for (const { cutShort } of active) cutShort()
    await Promise.all(active.map(({ over }) => over))
    this.#net.links.healAll()
  }

  async #play(
    { lastsMs }: PlannedFault,
    attack: Attack,
    record: FaultRecord,
    cut: Promise<void>,
  ): Promise<void> {
    await attack.begin?.(this.#net, () => this.#applyLinks(this.#attacks))
    const during = attack.during?.(this.#net, this.#started).finally(() => {
      record.tookMs = machineNow() - record.began
    })
    during?.catch(() => {}) // said below
    let timer: NodeJS.Timeout | undefined
    await Promise.race([cut, new Promise((resolve) => (timer = setTimeout(resolve, lastsMs)))])
    clearTimeout(timer)
    this.#applyLinks(this.#attacks.filter((each) => each !== attack))
    record.mended = machineNow()
    await during
    await attack.end?.(this.#net)
    for (const peer of attack.peers) this.#started(peer)
  }

  get #attacks(): readonly Attack[] {
    return [...this.#active].map(({ attack }) => attack)
  }

  /** Why the links cannot be in the state that these attacks need; undefined if they can. */
  #unable(attacks: readonly Attack[]): string | undefined {
    try {
      this.#applyLinks(attacks)
      return undefined
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }

  /** Puts the links into the state that all these attacks need. */
  #applyLinks(attacks: readonly Attack[]): void {
    const { links } = this.#net
    const changes: LinkChange[] = attacks.flatMap((attack) => attack.links ?? [])
    links.update(
      links.directions.map(({ from, to }) => {
        const wanted = changes
          .filter((each) => each.from === from && each.to === to)
          .reduce((condition, { change }) => Object.assign(condition, change), { ...HEALTHY })
        return { from, to, change: wanted }
      }),
    )
  }
}
