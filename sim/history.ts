// Compares the answers that callers of ledgers got with each other, and with the content of the ledgers at the end
// [one-actor-history], [output-gate], [no-acknowledged-call-is-lost], [one-writer], [exactly-once-in-state],
// [atomic-calls].

import { encode } from '../checkpoint/records/codec.ts'
import type { DeadLetter } from '../node/api/dead-letters.ts'
import { checkList, type ListOperation } from '../testnet/check/linearizability.ts'
import { ABSENT, brief, type Listed, type Seen, type Tried } from './ledger.ts'
import { Lives } from './lives.ts'

/** An entry of an actor's task queue, which must still take effect. */
export interface Owed {
  readonly kind: 'send' | 'alarm'
  /** The entry must take effect unless one of these actors is stopped or deleted. */
  readonly needs: readonly string[]
  readonly by: string
  readonly to: string
  readonly what: string
}

/** Work that ends its thread so often is a dead letter. The mesh cannot tell that the simulator has done it. */
const POISON_THREADS = 3

/** The token of the client's call that has caused this one. */
const rootOf = (token: string): string => token.split(/[. ]/)[0]!

export class LedgerHistory {
  readonly wrong: string[] = []
  readonly lives = new Lives()
  readonly #appends = new Map<string, Map<string, ListOperation & { kind: 'append' }>>()
  readonly #reads = new Map<string, ListOperation[]>()
  /** Tokens that must never appear in a ledger. */
  readonly #never = new Map<string, Set<string>>()
  readonly #owed: Owed[] = []
  /** Calls that were unanswered when the shard of their actor was dropped. */
  readonly #repeatable = new Set<string>()
  /** The encoded arguments of each run whose thread a fault has ended. */
  readonly #lostThreads: Uint8Array[] = []
  #answered = 0
  /** Called when a caller learns that its token is durable. */
  onWrote: (actor: string, token: string) => void = () => {}

  /** Number of answered calls. */
  get operations(): number {
    return this.#answered
  }

  /** A caller has begun a call that appends the token if it is executed. */
  begin(actor: string, token: string, start: number): void {
    const appends = this.#appends.get(actor) ?? new Map()
    this.#appends.set(actor, appends.set(token, { kind: 'append', value: token, start }))
  }
  never(actor: string, token: string): void {
    this.#never.set(actor, (this.#never.get(actor) ?? new Set()).add(token))
  }
  lostThread(args: Uint8Array): void {
    this.#lostThreads.push(args)
  }
  /** A deletion without an owner loses the actor's undelivered sends, and its answers for repeats. */
  dropped(actor: string): void {
    this.lives.dropped(actor)
    for (const { value, end } of this.#appends.get(actor)?.values() ?? [])
      if (end === undefined) this.#repeatable.add(rootOf(value))
  }
  /** An actor has answered a call, so this entry must take effect once. */
  owes(owed: Owed): void {
    this.#owed.push(owed)
  }
  wrote(actor: string, token: string, { life, size }: Seen, start: number, end: number): void {
    this.#answered++
    this.onWrote(actor, token)
    this.begin(actor, token, start)
    this.#appends.get(actor)?.set(token, { kind: 'append', value: token, start, end, place: { life, size } })
  }
  /** A call that has answered that it changed nothing must not take effect later. */
  tried(actor: string, token: string, tried: Tried, start: number, end: number): void {
    if (tried.isAdded) return this.wrote(actor, token, tried, start, end)
    this.never(actor, token)
    this.read(actor, 'no change', tried, start, end)
  }
  read(actor: string, what: string, seen: Seen | Listed, start: number, end: number): void {
    this.#answered++
    const { life, size } = seen
    const values = 'tokens' in seen ? { values: seen.tokens } : {}
    const reads = this.#reads.get(actor) ?? []
    this.#reads.set(actor, reads)
    reads.push({ kind: 'read', what, start, end, place: { life, size }, ...values })
  }

  /** `final`: the content of each existing actor after all repairs, and when it was read. */
  check(final: ReadonlyMap<string, Listed>, now: number): readonly string[] {
    for (const [actor, listed] of final) this.read(actor, 'the end', listed, now, now)
    const lives = new Map<string, readonly string[]>()
    for (const actor of new Set([...this.#appends.keys(), ...this.#reads.keys()])) {
      const operations = [...(this.#appends.get(actor)?.values() ?? []), ...(this.#reads.get(actor) ?? [])]
      // Tokens of `mirror` contain what they have seen, so they are unknown in advance.
      const { wrong, lists } = checkList(
        operations.filter(({ place }) => place?.life !== ABSENT),
        false,
      )
      const unexcused = wrong.filter(
        (text) => !(text.includes('applied twice') && this.#repeatable.has(rootOf(text))),
      )
      this.wrong.push(...unexcused.map((text) => `${actor}: ${text}`), ...this.lives.check(actor, operations))
      for (const [life, list] of lists) lives.set(`${actor} ${life}`, list)
    }
    for (const [key, tokens] of lives) this.#checkTokens(key, tokens, lives, final)
    for (const [key, tokens] of lives) this.#checkParts(key, tokens)
    this.#checkLives(lives)
    return this.wrong
  }

  /**
   * Reports entries that neither took effect nor are a dead letter, although all task queues are empty, and those with two
   * letters. The other checks find entries that took effect twice.
   */
  checkOwed(final: ReadonlyMap<string, Listed>, kind: Owed['kind'], letters: readonly DeadLetter[]): void {
    const stubs = new Set(letters.filter(({ code }) => code === 'ERASED' && kind === 'send'))
    for (const owed of this.#owed) {
      if (owed.kind !== kind || owed.needs.some((actor) => this.lives.mayHaveEnded(actor))) continue
      if (this.lives.wasDropped(owed.by)) continue
      const own = letters.filter(
        ({ args: [token] }) => token === owed.what || owed.what.startsWith(`${token}.`),
      )
      if (own.length > 1 || own.some(({ runs }) => runs > 1))
        this.wrong.push(`${owed.what} became a dead letter twice`)
      // Only these fail by themselves. A `relay` does if, in both attempts, the ledger that it calls is waiting for it.
      const mayFail = ({ method, args, code, cause }: DeadLetter): boolean => {
        const has = (wanted: string): boolean =>
          code === 'ERASED' ? cause.includes(wanted) : code === wanted
        return (
          method === 'addIfLucky' ||
          (code === 'QUARANTINED' && this.#threadsLostWith(encode(args)) >= POISON_THREADS) ||
          (method === 'relay' && has('REENTRANT_CALL'))
        )
      }
      if (own.some(mayFail) || final.get(owed.to)?.tokens.includes(owed.what)) continue
      // A stub has no token, so each accounts for one send of a deleted actor [letters-go-with-actor].
      const stub = stubs.values().find((each) => `${each.type}/${each.name}` === owed.to && mayFail(each))
      if (stub !== undefined && this.lives.mayHaveEnded(owed.by)) stubs.delete(stub)
      else this.wrong.push(`${owed.by} owes ${owed.to} the ${kind} ${owed.what}, and nothing is left of it`)
    }
  }

  #threadsLostWith(args: Uint8Array): number {
    return this.#lostThreads.filter((each) => Buffer.compare(each, args) === 0).length
  }

  #checkTokens(
    key: string,
    tokens: readonly string[],
    lives: ReadonlyMap<string, readonly string[]>,
    final: ReadonlyMap<string, Listed>,
  ): void {
    const actor = key.slice(0, key.lastIndexOf(' '))
    for (const token of tokens) {
      if (token === undefined) continue
      if (this.#never.get(actor)?.has(token) && !this.#repeatable.has(rootOf(token)))
        this.wrong.push(`${key}: ${token} was said to have no effect`)
      const saw = token.split(' saw ')[1]
      if (saw === undefined && !this.#appends.get(actor)?.has(token))
        this.wrong.push(`${key}: nobody appended ${token}`)
      if (saw === undefined) continue
      const [other, life, size, last] = JSON.parse(saw) as [string, number, number, string]
      const end = final.get(other)
      if (end?.life === life && end.size < size)
        this.wrong.push(`${key}: was told of ${size} tokens of ${other}, which are ${end.size}`)
      const there = lives.get(`${other} ${life}`)?.[size - 1]
      if (size > 0 && there !== undefined && brief(there) !== last)
        this.wrong.push(`${key}: was told of ${last} at ${size - 1} of ${other}, there is ${there}`)
    }
  }

  /** The sends of one call take effect in their order [sends-in-order]. */
  #checkParts(key: string, tokens: readonly string[]): void {
    const newest = new Map<string, string>()
    for (const token of tokens) {
      const [call, part] = token?.split('.part') ?? []
      if (call === undefined || part === undefined || this.#repeatable.has(call)) continue
      if (part < (newest.get(call) ?? '')) this.wrong.push(`${key}: a later send has overtaken ${token}`)
      newest.set(call, part)
    }
  }

  /** A call takes effect once over all incarnations of a name ([repeat-outlives-actor]). */
  #checkLives(lives: ReadonlyMap<string, readonly string[]>): void {
    const where = new Map<string, string>()
    for (const [key, tokens] of lives)
      for (const token of tokens) {
        if (token === undefined) continue
        const isUnannounced =
          token.includes(' saw ') && this.lives.wasDropped(key.slice(0, key.lastIndexOf(' ')))
        if (isUnannounced || this.#repeatable.has(rootOf(token))) continue
        const before = where.get(token)
        if (before !== undefined && before !== key) this.wrong.push(`${token} is in ${before} and in ${key}`)
        where.set(token, key)
      }
  }
}
