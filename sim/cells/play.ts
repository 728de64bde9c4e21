// Stores the debts of all scenarios in one mesh, lets an operator act, opens the bank, and finds out what has become of each debt.

import type { ActorClass } from '../../node/api/actor.ts'
import type { DeadLetter } from '../../node/api/dead-letters.ts'
import type { MeshDefinition } from '../../node/api/definition.ts'
import { ADA, type AppRelease, appOf, DEBT, debtIn, LATER_MS, OpeningHours } from './app.ts'
import type { Library } from './library.ts'
import type { Collect, Debt, Ending, Scenario } from './scenarios.ts'
import { CLIENT, Site } from './site.ts'

/** Five times what two deployments take. */
const MOST_EVENTS = 100_000
/** The time of one round between two checkpoints. */
const ROUND_MS = 1500

/** `isLast`: no action follows, so this one may open the bank. */
export type Act = (play: Play, isLast: boolean) => Promise<void>

/** What the operator has seen of one type. */
export interface Seen {
  /** The errors of commands, each after its code. */
  readonly errors: string[]
  /** The error that the app has got when it collected the debt. */
  refusal?: string
  /** An export has counted something that it leaves behind. */
  isCounted?: boolean
  /** `mesh check` has objected to an unfit release. */
  isChecked?: boolean
  /** The debt was worked on while a restored mesh was paused. */
  hasIgnoredPause?: boolean
}

export interface Cell extends Seen {
  /** Anything but an `Ending` is wrong. */
  readonly ending: Ending | `wrong: ${string}`
}

export class Play {
  readonly site: Site
  readonly hours = new OpeningHours(() => this.site.time.idle(ROUND_MS))
  readonly types: readonly string[]
  /** What a host gets when it starts. */
  release: AppRelease
  readonly #scenarios: Readonly<Record<string, Scenario>>
  readonly #seen = new Map<string, Seen>()
  readonly #collects = new Map<string, Collect>()

  constructor(scenarios: Readonly<Record<string, Scenario>>, library: Library, version: number) {
    this.#scenarios = scenarios
    this.types = Object.keys(scenarios)
    this.release = { version, hasPlacementKey: false, hasDebtors: true }
    this.site = new Site(library, (peer) => (peer === CLIENT ? { actors: {} } : this.appOf(this.release)))
  }

  /** Resolves with the cells, by type. */
  run(acts: readonly Act[]): Promise<ReadonlyMap<string, Cell>> {
    return this.site.time.run(this.#story(acts), MOST_EVENTS)
  }

  appOf(release: AppRelease): MeshDefinition {
    return appOf(this.site.library, this.#scenarios, release, this.hours)
  }

  /** The name of the actor that an operator deletes or restores. */
  nameIn(type: string): string {
    return this.#scenarios[type]!.isWorker ? 'pool-0' : ADA
  }

  seen(type: string): Seen {
    return this.#seen.getOrInsert(type, { errors: [] })
  }

  /** Lets time pass without leaps, as the failovers and retries after an action need. */
  wait(ms: number): Promise<void> {
    return this.site.time.withoutLeaps(this.site.time.sleep(ms))
  }

  open(): void {
    this.hours.open()
    this.site.holdsOutcomes = false
  }

  /** By type, the euros of each payment. */
  async booked(): Promise<ReadonlyMap<string, readonly number[]>> {
    const booked = (await this.site.node.actor('Bank', 'all')['booked']!()) as [string, number][]
    const byType = Map.groupBy(booked, ([type]) => type)
    return new Map(Array.from(byType, ([type, payments]) => [type, payments.map(([, euros]) => euros)]))
  }

  async #story(acts: readonly Act[]): Promise<ReadonlyMap<string, Cell>> {
    const { site } = this
    await site.found()
    await site.time.withoutLeaps(Promise.all(this.types.map((type) => this.#store(type))))
    await this.wait(2000)
    for (const [n, act] of acts.entries()) {
      await act(this, n === acts.length - 1)
      await this.wait(1000)
    }
    this.open()
    await this.wait(ROUND_MS)
    await Promise.all(this.types.map((type) => this.#collect(type)))
    await site.time.sleep(LATER_MS)
    await this.wait(1000)
    const unasked = await this.booked()
    await this.#retryLetters()
    const booked = await this.booked()
    const letters = await site.node.admin.deadLetters.list()
    const cellOf = (type: string): Cell => {
      const left = letters.filter((letter) => letter.type === type)
      const ending = endingOf(this.seen(type), unasked.has(type), booked.get(type) ?? [], left)
      return { ...this.seen(type), ending }
    }
    return new Map(this.types.map((type) => [type, cellOf(type)]))
  }

  async #store(type: string): Promise<void> {
    const { kind, store, collect, isWorker } = this.#scenarios[type]!
    const debt = this.#debtOf(type)
    if (!isWorker && kind !== 'constructorArguments') await debt.ada['change']!()
    const made = await store(debt)
    const then = typeof made === 'function' ? (made as Collect) : collect
    if (then) this.#collects.set(type, then)
  }

  async #collect(type: string): Promise<void> {
    try {
      await this.#collects.get(type)?.(this.#debtOf(type))
    } catch (error) {
      this.seen(type).refusal = textOf(error)
    }
  }

  /** Follows the advice of the letters: a plain retry, and then one with `force` or `anew` where the mesh asks for that. */
  async #retryLetters(): Promise<void> {
    const { deadLetters } = this.site.node.admin
    const letters = await deadLetters.list()
    const ids = letters.filter(({ code }) => code !== 'ERASED').map(({ id }) => id)
    const { refused } = await deadLetters.retry(ids)
    for (const option of ['force', 'anew']) {
      const advised = refused.filter(({ why }) => why.includes(`{ ${option}: true }`)).map(({ id }) => id)
      await deadLetters.retry(advised, { [option]: true })
    }
    await this.wait(1000)
  }

  #debtOf(type: string): Debt {
    const { site, release } = this
    const { node, runtime } = site.process()
    const amount = debtIn(release.version)
    const pool = () => site.library.pool(node, runtime.parts.types.find(type)!.type as ActorClass<never>, 1)
    return {
      site,
      type,
      amount,
      ada: node.actor(type, ADA),
      job: () => pool().job(type),
      submit: () => pool().submit(type, [amount as never]),
      pay: (paid) => node.actor('Bank', 'all')['book']!(type, (Number(paid) * DEBT) / amount),
    }
  }
}

export const textOf = (error: unknown): string =>
  `${(error as { code?: string }).code}: ${(error as Error).message}`

/** `left`: the dead letters after the retries. */
function endingOf(
  { refusal, isCounted }: Seen,
  isUnasked: boolean,
  booked: readonly number[],
  left: readonly DeadLetter[],
): Cell['ending'] {
  const causes = left.map(({ cause }) => cause)
  // The stub of a workflow that names writes stays beside the restored workflow, and says so.
  const isSettled = causes.every(
    (cause) => /Check the effect of .* unless a restore/.test(cause) && !isUnasked,
  )
  if (booked.length === 1 && booked[0] === DEBT && isSettled) return isUnasked ? 'paid' : 'retried'
  if (booked.length === 1 && booked[0] === 2 * DEBT) return 'doubled'
  if (booked.length > 0 || left.length > 1 || left.some(({ code }) => code !== 'ERASED'))
    return `wrong: the bank has got [${booked}], and the letters say [${causes}]`
  if (left.length > 0) return 'stub'
  if (isCounted) return 'counted'
  return refusal === undefined ? 'gone' : 'refused'
}
