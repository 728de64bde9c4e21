// The actors of the built-in workloads. Most answer with the number of the state that they saw or made, so that a
// history can be checked without a search.

import { Actor, PublicError } from '../../../node/index.ts'

/** A list that only grows, which shows every lost, repeated or reordered call. */
export class ChaosList extends Actor<{ values: string[] }> {
  override state = { values: [] as string[] }

  append(value: string): number {
    this.state.values.push(value)
    return this.state.values.length
  }
  /** Only the length, if there are more than `most` values. */
  read(most = Number.POSITIVE_INFINITY): readonly string[] | number {
    const { values } = this.state
    return values.length > most ? values.length : [...values]
  }
}

export class ChaosCounter extends Actor<{ count: number }> {
  override state = { count: 0 }

  increment(): number {
    this.state.count += 1
    return this.state.count
  }
  read(): number {
    return this.state.count
  }
}

/** One key of a key-value store; `version` counts the writes. */
export class ChaosRegister extends Actor<{ version: number; value: string }> {
  static readonly options = { methods: { get: { read: true } } }
  override state = { version: 0, value: '' }

  get(): { readonly version: number; readonly value: string } {
    return { version: this.state.version, value: this.state.value }
  }
  put(value: string): number {
    this.state.value = value
    this.state.version += 1
    return this.state.version
  }
  /** Writes only if the version is still the one that the caller has seen. */
  compareAndSet(version: number, value: string): { readonly done: boolean; readonly version: number } {
    if (this.state.version !== version) return { done: false, version: this.state.version }
    return { done: true, version: this.put(value) }
  }
}

/** The balance of a new account. */
export const OPENING_BALANCE = 100

/** One entry of an account's book: money that came from another account, or went there. */
export interface BookEntry {
  /** ID of the transfer. */
  readonly id: string
  readonly other: string
  /** Negative if the money went out. */
  readonly amount: number
}

export interface Balance {
  /** Length of the book. */
  readonly size: number
  readonly balance: number
}

export class ChaosAccount extends Actor<{ balance: number; book: BookEntry[] }> {
  static readonly options = { methods: { look: { read: true }, book: { read: true } } }
  override state = { balance: OPENING_BALANCE, book: [] as BookEntry[] }

  /** The withdrawal and the message about it are one change, so the money leaves once or not at all. */
  async transfer(id: string, other: string, amount: number): Promise<Balance & { readonly done: boolean }> {
    if (amount > this.state.balance) return { done: false, ...this.look() }
    this.#enter({ id, other, amount: -amount })
    await this.context.actor(ChaosAccount, other).send.deposit(id, this.context.name, amount)
    return { done: true, ...this.look() }
  }
  deposit(id: string, other: string, amount: number): void {
    this.#enter({ id, other, amount })
  }
  look(): Balance {
    return { size: this.state.book.length, balance: this.state.balance }
  }
  /** Without the entries, if there are more than `most`. */
  book(most = Number.POSITIVE_INFINITY): Balance & { readonly entries?: readonly BookEntry[] } {
    if (this.state.book.length > most) return this.look()
    return { ...this.look(), entries: [...this.state.book] }
  }

  #enter(entry: BookEntry): void {
    this.state.balance += entry.amount
    this.state.book.push(entry)
  }
}

export interface Audited extends Balance {
  readonly name: string
}

/** Reads one account after the other, by calls between actors. */
export class ChaosAuditor extends Actor<{ audits: number }> {
  override state = { audits: 0 }

  async audit(names: readonly string[]): Promise<readonly Audited[]> {
    this.state.audits += 1
    const seen: Audited[] = []
    for (const name of names) seen.push({ name, ...(await this.context.actor(ChaosAccount, name).look()) })
    return seen
  }
}

export type ListStep = readonly [action: 'append' | 'read', list: string]

/** What one transaction does. Each step has another list. */
export interface ListPlan {
  readonly item: string
  readonly steps: readonly ListStep[]
  readonly isParallel: boolean
  /** It throws after its last step. */
  readonly rollsBack: boolean
}

/** The lists that a transaction has read, by their names. */
export type ListsSeen = Readonly<Record<string, readonly string[]>>

export async function runSteps(
  { item, steps, isParallel, rollsBack }: ListPlan,
  call: (list: string, action: ListStep[0], args: readonly string[]) => unknown,
): Promise<ListsSeen> {
  const seen: Record<string, readonly string[]> = {}
  const run = async ([action, list]: ListStep): Promise<void> => {
    if (action === 'append') await call(list, action, [item])
    else seen[list] = (await call(list, action, [])) as readonly string[]
  }
  if (isParallel) await Promise.all(steps.map(run))
  else for (const step of steps) await run(step)
  if (rollsBack) throw new PublicError('PLANNED_ROLLBACK')
  return seen
}

/** A list that transactions and plain calls share. */
export class ChaosSharedList extends Actor<{ items: string[] }> {
  static readonly options = {
    methods: {
      read: { read: true },
      readAtEnd: { read: true },
      readMany: { read: true, transaction: true },
      change: { transaction: true },
    },
  }
  override state = { items: [] as string[] }

  append(item: string): void {
    this.state.items.push(item)
  }
  read(): readonly string[] {
    return [...this.state.items]
  }
  /** Its name tells the check that nothing comes after it. */
  readAtEnd(): readonly string[] {
    return this.read()
  }
  change(plan: ListPlan): Promise<ListsSeen> {
    return runSteps(plan, (name, action, [item]) => {
      const list = name === this.context.name ? this : this.context.actor(ChaosSharedList, name)
      return action === 'append' ? list.append(item!) : list.read()
    })
  }
  readMany(plan: ListPlan): Promise<ListsSeen> {
    return this.change(plan)
  }
}

/** Longer than other peers wait before they declare a peer dead. */
const BLOCK_MS = 8000

/** Each method makes the mistake that it is named after. */
export class ChaosMistake extends Actor<{ count: number }> {
  override state = { count: 0 }

  timer(): void {
    setInterval(() => {
      this.state.count += 1
    }, 20)
  }
  rejection(): void {
    void Promise.reject(new Error('nobody waits for this'))
  }
  unreadable(): never {
    throw Object.defineProperty({}, 'message', {
      get() {
        throw new Error('this can not be read')
      },
    })
  }
  exit(): never {
    process.exit(1)
  }
  wait(): Promise<never> {
    return new Promise(() => {})
  }
  block(): void {
    for (const began = performance.now(); performance.now() - began < BLOCK_MS;);
  }
  async crash(): Promise<void> {
    process.kill(process.pid, 'SIGKILL')
    await new Promise(() => {}) // it is gone before it can answer
  }
}
