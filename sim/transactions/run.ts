// Transactions beside plain calls, alarms, sends, a migration and a backup, under crashes, partitions and deployments. The
// history has to be strictly serializable, and a restored backup has each transaction wholly or not at all.

import type { PeerId } from '../../mesh/ids.ts'
import { ActorError, CodedError, PublicError } from '../../node/api/errors.ts'
import type { Transaction } from '../../node/api/transactions.ts'
import type { Runtime } from '../../node/runtime.ts'
import { anomalies, notAtomic, type ObservedTransaction } from '../../testnet/check/serializability.ts'
import { EPOCH, nameOf, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { seededRandom } from '../../testnet/random.ts'
import { AppRun, pick, STOPS, unless } from '../app-run.ts'
import { hasProcesses } from '../processes.ts'
import { judge, type SeedResult, type Shown } from '../swarm/judge.ts'
import { isChained } from '../swarm/profile.ts'
import { callSteps, type Plan, type Seen, TOLD, typesOf, type Viewed } from './app.ts'

type Lists = ReadonlyMap<string, readonly string[]>

const LISTS = ['a', 'b', 'c', 'd']
const GUESTS = ['u', 'v', 'w', 'x']
const SEATS = ['1', '2']
const QUEUES = ['p', 'q']
const CLIENTS = 4
const OPERATIONS_PER_CLIENT = 6
const END_MS = 240_000
/** In seeds with an archive, clocks are ahead by up to this much. A transaction takes far less. */
const SKEW_MS = 400
/** No call may fail with these, whatever the faults are. */
const NEVER = ['REENTRANT_CALL', 'TRANSACTION_ABORTED', 'TRANSACTION_LIMIT', 'BAD_STATE_CHANGE', 'BAD_INPUT']

export function runTransactions(
  seed: number,
  shown: Shown = {},
  withProcesses = hasProcesses(seed),
): Promise<SeedResult> {
  const run = new TransactionsRun(seed, shown.trace, withProcesses)
  return judge(seed, run, () => run.play(), shown)
}

class TransactionsRun extends AppRun {
  readonly #wrong: string[] = []
  readonly #operations: ObservedTransaction[] = []
  /** Those that an alarm or a send runs. Once it is stored, they have to commit in the end. */
  readonly #promised: ObservedTransaction[] = []
  /** When each committed one was answered, and when each began, by the virtual clock. */
  readonly #answeredAt = new Map<ObservedTransaction, number>()
  readonly #beganAt = new Map<ObservedTransaction, number>()
  readonly #telling = new Set<string>()
  readonly #migrates: boolean
  #ticks = 0
  #isWorking = true
  #isRolledBack = false

  constructor(seed: number, trace: Shown['trace'], withProcesses: boolean) {
    const random = seededRandom(~seed)
    super({
      seed,
      random,
      trace,
      hasProcesses: withProcesses,
      peers: Array.from({ length: pick(random, [1, 3, 3, 3, 3, 3, 3, 3, 4]) }, (_, n) => nameOf(n)),
      limits: { idleMs: pick(random, [0, 40, 300]), ...(isChained(seed) && { smallBytes: 0 }) },
      settings: { tickMs: 100, leaveTimeoutMs: 3000, shards: 4, journalMaxBlocks: pick(random, [12, 1000]) },
      wire: random() < 0.1,
      ...(seed % 3 === 0 && { hasArchive: true, aheadMs: () => Math.round(random() ** 2 * SKEW_MS) }),
    })
    this.#migrates = random() < 0.5
  }

  protected appFor({ id, clock }: SimPeer) {
    const version = this.#migrates && this.hasRestarted(id) ? 1 : 0
    const isSlow = () =>
      new Promise<void>((resolve) =>
        this.random() < 0.1 ? clock.setTimer(this.random() * 150, resolve) : resolve(),
      )
    return { types: typesOf(version, isSlow, !this.#isRolledBack) }
  }

  wrong(): readonly string[] {
    return [...this.mesh.failures, ...this.#wrong]
  }

  async play(): Promise<void> {
    await this.begin()
    await this.mesh.await(this.#play(), END_MS)
  }

  async #play(): Promise<void> {
    await Promise.all(SEATS.map((seat, n) => this.call('Guest', GUESTS[n]!, 'sit', seat)))
    // Every moment that may be restored has to come after the seats, also by a clock that is ahead.
    if (this.archive) await this.pause(3 * SKEW_MS)
    const working = Promise.all([
      this.#passSeats(),
      this.#drawTickets(),
      ...Array.from({ length: CLIENTS }, () => this.#work()),
    ])
    const backup = !this.archive && this.random() < 0.3 ? this.#backUpSoon() : undefined
    void this.ask(this.#view)
    await Promise.all([this.#strike(), this.#takeArchiveAway(), working.finally(() => this.#endWork())])
    const restore = await backup
    await this.#check()
    if (restore !== undefined) await restore()
    if (this.archive) await this.#restoreSomeMoment()
  }

  async #takeArchiveAway(): Promise<void> {
    if (this.archive === undefined || this.random() < 0.5) return
    await this.pause(this.random() * 1000)
    this.count('outage of the archive')
    this.archive.isAway = true
    await this.pause(this.random() * 10_000)
    this.archive.isAway = false
  }

  /** Around the answer to some operation, where a wrong cut is most likely to show. */
  async #restoreSomeMoment(): Promise<void> {
    const end = EPOCH + this.mesh.clock.now + SKEW_MS
    const archived = () => [...this.runtimes.values()].map(({ past }) => past.archiver.status)
    while (!archived().some((status) => status?.newest !== undefined && status.newest > end))
      await this.pause(500)
    const near = pick(this.random, [...this.#answeredAt.values(), ...this.#beganAt.values()])
    let wanted = near + this.random() * SKEW_MS
    // The archive names its gaps, in which it has no moments (see `RetainedLogs`).
    for (const { from, to } of archived().flatMap((status) => status?.gaps ?? []))
      if (from < EPOCH + wanted && EPOCH + wanted <= to) wanted = to + 1 - EPOCH
    const at = await this.restoreArchive(wanted)
    if (at < wanted - 2 * SKEW_MS) this.#wrong.push(`the restore to ${wanted} has got ${at}`)
    const lists = await this.#checkRestored((each) => this.#answeredAt.get(each)! + SKEW_MS < at)
    for (const [{ id }, beganAt] of this.#beganAt)
      if (beganAt > at + 1 && lists.values().some((list) => list.includes(id)))
        this.#wrong.push(`after the restore to ${at}, there is ${id}, which began at ${beganAt}`)
  }

  /** `isPromised`: whether an operation that has committed must be there. */
  async #checkRestored(isPromised: (operation: ObservedTransaction) => boolean): Promise<Lists> {
    const asRestored = this.#operations.map(
      (each): ObservedTransaction =>
        each.outcome === 'committed' && !isPromised(each) ? { ...each, outcome: 'unknown' } : each,
    )
    const lists = await this.#delivered([])
    this.#wrong.push(...notAtomic(asRestored, lists).map((text) => `after the restore, ${text}`))
    await this.ask(this.#countSeats)
    await this.#checkTickets()
    return lists
  }

  #endWork(): void {
    this.#isWorking = false
  }

  async #strike(): Promise<void> {
    const { random, peers, mesh } = this
    for (let left = pick(random, [0, 1, 2, 2, 3]); left > 0 && this.#isWorking; left--) {
      await this.pause(random() * 600)
      const victim = pick(random, peers)
      if (random() < 0.15) {
        await this.#rollBack(victim)
        continue
      }
      if (random() < 0.7) {
        await this.stop(pick(random, STOPS), victim)
        continue
      }
      this.count('partition')
      const others = peers.filter((other) => other !== victim && random() < 0.9)
      for (const other of others) mesh.network.cut(victim, other)
      if (random() < 0.7) for (const other of others) mesh.network.cut(other, victim)
      await this.pause(random() * 12_000)
      mesh.network.heal()
    }
  }

  /** The release without `Clerk` has to serve all lists, also those in a commit that a clerk has begun. */
  async #rollBack(first: PeerId): Promise<void> {
    this.count('rollback')
    this.#isRolledBack = true
    await this.stop('crash of all', first)
    for (const list of LISTS) await this.call('List', list, 'nothing')
    this.#isRolledBack = false
    await this.stop('crash of all', first)
  }

  /** Each value of the live query has all transactions whole. Resolves with the first value after the work. */
  readonly #view = (runtime: Runtime): Promise<void> =>
    new Promise((resolve, reject) => {
      const watch = runtime.ref('View', 'all').watch['all']!(LISTS)
      watch.subscribe(({ value, error }) => {
        if (error) return reject(error)
        if (value === undefined) return
        const { lists, seats } = value as Viewed
        const isHalf = ({ id, appends }: ObservedTransaction): boolean =>
          new Set(appends.map((list) => lists[LISTS.indexOf(list)]!.includes(id))).size > 1
        if (this.#operations.some(isHalf) || seats.join() !== SEATS.join())
          this.#wrong.push(`a live query has shown ${JSON.stringify(value)}`)
        if (this.#isWorking) return
        watch.close()
        resolve()
      })
    })

  async #work(): Promise<void> {
    const { random } = this
    for (let n = 0; n < OPERATIONS_PER_CLIENT; n++) {
      await this.pause(random() ** 3 * 200)
      const lists = LISTS.map((list) => [random(), list] as const).sort(([a], [b]) => a - b)
      const steps = lists
        .slice(0, pick(random, [2, 2, 3]))
        .map(([, list]) => [random() < 0.7 ? 'append' : 'read', list] as const)
      const kind = pick(random, [
        'method',
        'method',
        'function',
        'function',
        'plain',
        'plain',
        'later',
        'touch',
      ] as const)
      const plan: Plan = {
        id: `${kind[0]}${this.#ticks++}`,
        steps: kind === 'plain' ? steps.slice(0, 1) : steps,
        shape: pick(random, ['row', 'tree', 'parallel']),
        tells: kind !== 'plain' && random() < 0.3,
        throws: (kind === 'method' || kind === 'function') && random() < 0.15,
      }
      this.count(kind)
      if (kind === 'touch') await this.#touch(steps[0]![1], steps[1]![1])
      else await this.#perform(kind, plan)
    }
  }

  /** Only upwards, so that plain calls alone cannot be in a deadlock. */
  async #touch(...lists: [string, string]): Promise<void> {
    const [from, to] = lists.sort()
    await this.ask((runtime) => this.#checked(runtime.call('List', from, 'touch', [to]).catch(rethrowCause)))
  }

  async #perform(kind: 'method' | 'function' | 'plain' | 'later', plan: Plan): Promise<void> {
    const { id, steps, tells } = plan
    const appends = steps.flatMap(([action, list]) => (action === 'append' ? list : []))
    const operation: ObservedTransaction = {
      id,
      appends,
      outcome: 'unknown',
      began: this.#ticks++,
      ended: Infinity,
    }
    // Without a key, it is tried only once.
    const options = kind === 'later' || this.random() < 0.6 ? { idempotencyKey: id } : undefined
    const [[action, first]] = steps as [Plan['steps'][0]]
    const root = pick(this.random, ['List', 'Clerk'])
    const how = pick(this.random, ['alarm', 'send'])
    const request = async (runtime: Runtime): Promise<Seen> => {
      const call = (method: string, ...args: unknown[]) => runtime.call('List', first, method, args, options)
      if (kind === 'plain') return [[first, (await call(action, id)) as string[]]]
      if (kind === 'later') return call('later', plan, how).then(() => [])
      if (kind === 'method') return (await runtime.call(root, first, 'run', [plan], options)) as Seen
      return runtime.transactions.run(
        async (tx) => {
          const seen = await callSteps((name) => tx.actor('List', name), plan, 0)
          if (plan.throws) throw new PublicError('REFUSED', 'as planned')
          return seen
        },
        options && { ...options, name: 'run', args: [plan] },
      )
    }
    let tries = 0
    this.#operations.push(operation)
    this.#beganAt.set(operation, this.mesh.clock.now)
    if (tells && appends.length > 0) this.#telling.add(id)
    const seen = await this.ask(async (runtime) => {
      if (tries++ > 0 && options === undefined) return undefined
      return this.#checked(request(runtime)).catch((error) => {
        const isRefused = error.code === 'REFUSED' || (options === undefined && error.executed === 'no')
        if (!isRefused) throw error
        operation.outcome = 'failed'
        return undefined
      })
    })
    this.say(`${JSON.stringify(plan)}: ${seen ? JSON.stringify(seen) : operation.outcome}`)
    if (seen && kind !== 'later') this.#answeredAt.set(operation, this.mesh.clock.now)
    if (plan.throws) operation.outcome = 'failed'
    else if (seen && kind === 'later') this.#promised.push(operation)
    else if (seen) Object.assign(operation, { seen, outcome: 'committed', ended: this.#ticks++ })
  }

  #checked<Result>(work: Promise<Result>): Promise<Result> {
    return work.catch((error) => {
      if (NEVER.includes(error.code)) this.#wrong.push(`a call has failed: ${error.message}`)
      throw error
    })
  }

  /** Meanwhile, an intruder tries to take a seat, and transactions count the seats. */
  async #passSeats(): Promise<void> {
    const { random } = this
    const pass = (runtime: Runtime) => {
      const from = pick(random, GUESTS)
      const to = pick(
        random,
        GUESTS.filter((each) => each !== from),
      )
      return unless('NOT_FOUND', this.#checked(runtime.call('Guest', from, 'pass', [to])))
    }
    const intrude = async (runtime: Runtime): Promise<void> => {
      const seat = pick(random, SEATS)
      if ((await unless('TAKEN', runtime.call('Guest', 'intruder', 'sit', [seat]))) !== undefined)
        this.#wrong.push(`an intruder has got seat ${seat}`)
    }
    await Promise.all([
      this.#repeat(pass, 6),
      this.#repeat(pass, 4),
      this.#repeat(intrude, 4),
      this.#repeat(this.#countSeats, 2),
    ])
  }

  async #repeat(request: (runtime: Runtime) => Promise<unknown>, times: number): Promise<void> {
    for (let n = 0; n < times; n++) await this.pause(this.random() * 150).then(() => this.ask(request))
  }

  /** Transactions that count and insert, with no actor in common. Meanwhile, others count a row that plain calls keep moving. */
  async #drawTickets(): Promise<void> {
    const { random } = this
    const draw = (runtime: Runtime): Promise<unknown> => {
      const [queue, name] = [pick(random, QUEUES), `t${this.#ticks++}`]
      const drawTwo = async (tx: Transaction): Promise<void> => {
        for (const each of [`${name}a`, `${name}b`]) await tx.call('Ticket', each, 'draw', [queue])
      }
      this.count('count and insert')
      return this.#checked(
        random() < 0.5 ? runtime.call('Ticket', name, 'draw', [queue]) : runtime.transactions.run(drawTwo),
      )
    }
    const countSides = async (runtime: Runtime): Promise<void> => {
      const count = async (tx: Transaction): Promise<readonly number[]> => {
        const sides = tx.index('Ticket', 'side')
        const first = await sides.count({ prefix: [0] })
        await this.pause(random() * 100)
        return [first, await sides.count({ prefix: [1] }), await tx.index('Ticket', 'number').count()]
      }
      const [first, second, all] = await this.#checked(runtime.transactions.run(count))
      if (first! + second! !== all)
        this.#wrong.push(`of ${all} tickets, the sides had ${first} and ${second}`)
    }
    const turn = (runtime: Runtime) => runtime.call('Ticket', 'turning', 'turn', [])
    await Promise.all([
      ...[draw, draw, draw, countSides].map((each) => this.#repeat(each, 2)),
      this.#repeat(turn, 6),
    ])
  }

  /** In a transaction, because a draw whose answer was lost may still commit. */
  async #checkTickets(): Promise<void> {
    const read = (tx: Transaction) =>
      tx.index('Ticket', 'number').page({ prefixes: QUEUES.map((queue) => [queue]), limit: 1000 })
    const { rows } = await this.ask((runtime) => runtime.transactions.run(read))
    const keys = rows.map(({ key }) => key as readonly [string, number])
    for (const [queue, its] of Map.groupBy(keys, ([each]) => each))
      if (its.some(([, number], n) => number !== n))
        this.#wrong.push(`the tickets of queue ${queue} have the numbers ${its.map(([, number]) => number)}`)
  }

  readonly #countSeats = async (runtime: Runtime): Promise<void> => {
    const seatsIn = (tx: Transaction) =>
      Promise.all(GUESTS.map((name) => unless('NOT_FOUND', tx.call('Guest', name, 'seat', []))))
    const seats = await this.#checked(runtime.transactions.run(seatsIn))
    if (seats.filter(Boolean).sort().join() !== SEATS.join())
      this.#wrong.push(`the seats are ${seats.join()}`)
  }

  async #backUpSoon(): Promise<() => Promise<void>> {
    await this.pause(this.random() * 1000)
    const answered = new Set(this.#operations.filter(({ outcome }) => outcome === 'committed'))
    const restore = await this.backUp()
    return async () => {
      await restore()
      await this.#checkRestored((each) => answered.has(each))
    }
  }

  /** At one moment, because alarms may still be running. */
  async #lists(): Promise<Lists> {
    const read = (tx: Transaction) =>
      Promise.all(
        [...LISTS, TOLD].map(
          async (name) => [name, (await tx.call('List', name, 'read', [])) as string[]] as const,
        ),
      )
    return new Map(await this.ask((runtime) => runtime.transactions.run(read)))
  }

  /** Waits for those operations and for all sends, each of which has to arrive once. */
  async #delivered(promised: readonly ObservedTransaction[]): Promise<Lists> {
    const isIn = (lists: Lists, { id, appends }: ObservedTransaction): boolean =>
      appends.every((list) => lists.get(list)!.includes(id))
    const untold = (lists: Lists): readonly ObservedTransaction[] =>
      this.#operations.filter(
        (each) => this.#telling.has(each.id) && isIn(lists, each) && !lists.get(TOLD)!.includes(each.id),
      )
    let lists = await this.#lists()
    const isDone = (): boolean => promised.every((each) => isIn(lists, each)) && untold(lists).length === 0
    for (let ms = 100; ms < 60_000 && !isDone(); ms *= 2)
      lists = await this.pause(ms).then(() => this.#lists())
    const told = lists.get(TOLD)!.toSorted()
    const wanted = this.#operations.filter((each) => this.#telling.has(each.id) && isIn(lists, each))
    if (
      told.join() !==
      wanted
        .map(({ id }) => id)
        .sort()
        .join()
    )
      this.#wrong.push(`the sends were ${told}`)
    return lists
  }

  async #check(): Promise<void> {
    const lists = await this.#delivered(this.#promised)
    for (const each of this.#promised) each.outcome = 'committed'
    this.#wrong.push(...anomalies(this.#operations, new Map([...lists].filter(([name]) => name !== TOLD))))
    await this.ask(this.#countSeats)
    await this.#checkTickets()
    const { rows } = await this.ask((runtime) => runtime.index('Guest', 'seat').page())
    if (rows.map(({ key }) => key).join() !== SEATS.join())
      this.#wrong.push(`the index has ${JSON.stringify(rows)}`)
  }
}

/** The error of a method's own call. */
function rethrowCause(error: unknown): never {
  throw error instanceof ActorError && error.cause instanceof CodedError ? error.cause : error
}
