// The bank: accounts that send each other money, and auditors that read them all while money is on its way. Each
// account keeps a book, which is a list, so each is checked as a list. Between the accounts there are other rules.
//
// - [balance-matches-book] A balance is the sum of the book up to where it was seen, and never negative.
// - [debit-before-credit] Money leaves before it arrives: if a client saw it at its receiver, a later read of the
//   sender shows that it left.
// - [money-is-conserved] In the end all money that left has arrived, once, and there is as much as at the beginning.

import { checkList, type ListOperation } from '../../check/linearizability.ts'
import type { BrokenGuarantee, Draw, Recorded, Workload, WorkloadCall } from '../workload.ts'
import { type Audited, type Balance, type BookEntry, OPENING_BALANCE } from './actors.ts'
import { mostToRead, promiseOf } from './lists.ts'

const ACCOUNTS = Array.from({ length: 8 }, (_, i) => `account-${i}`)
const AUDITORS = ['auditor-0', 'auditor-1']
/** Large enough that accounts are sometimes empty. */
const MOST_SENT = 60

interface Book extends Balance {
  readonly entries: readonly BookEntry[]
}

/** An answer that contains the first `size` entries of an account's book. */
interface Look extends Balance {
  readonly account: string
  readonly who: string
  readonly start: number
  readonly end: number
}

/** The positions of a transfer in the two books, counted from 1; missing if a book does not have it. */
interface Moved {
  readonly id: string
  readonly from: string
  readonly to: string
  readonly wentAt?: number
  readonly cameAt?: number
}

type Arrived = Required<Moved>

export const bank: Workload = {
  name: 'bank',
  next,
  final: () => ACCOUNTS.map((name) => ({ type: 'ChaosAccount', name, method: 'book', args: [] })),
  rested: (ends) => {
    const books = booksOf(ends)
    const moves = movesOf(books)
    return books.size === ACCOUNTS.length && moves.every(({ wentAt, cameAt }) => wentAt && cameAt)
  },
  check: (history, over) => {
    const ours = history.filter(({ type }) => type === 'ChaosAccount' || type === 'ChaosAuditor')
    const books = booksOf(ours)
    const moves = movesOf(books)
    const arrivals = arrivalsOf(moves, books)
    const looks = ours.flatMap(looksOf)
    return [
      ...checkBooks(ours),
      ...checkDeclined(ours, moves),
      ...checkBalances(looks, books),
      ...checkSent(looks, arrivals),
      ...checkAudits(ours, arrivals),
      ...(over ? checkEnd(books, moves) : []),
    ]
  },
}

function next(draw: Draw): WorkloadCall {
  const pick = (from: readonly string[]): string => from[Math.floor(draw.random() * from.length)]!
  const kind = draw.random()
  if (kind < 0.06) {
    const begin = Math.floor(draw.random() * ACCOUNTS.length)
    const names = [...ACCOUNTS.slice(begin), ...ACCOUNTS.slice(0, begin)]
    return { type: 'ChaosAuditor', name: pick(AUDITORS), method: 'audit', args: [names] }
  }
  const name = pick(ACCOUNTS)
  if (kind < 0.08) return { type: 'ChaosAccount', name, method: 'book', args: [mostToRead(draw)] }
  if (kind < 0.2) return { type: 'ChaosAccount', name, method: 'look', args: [] }
  const other = pick(ACCOUNTS.filter((each) => each !== name))
  const amount = 1 + Math.floor(draw.random() * MOST_SENT)
  return { type: 'ChaosAccount', name, method: 'transfer', args: [draw.id, other, amount] }
}

const answered = ({ outcome, end }: Recorded): boolean => outcome === 'ok' && end !== undefined
const hasBook = (operation: Recorded): boolean =>
  operation.method === 'book' && answered(operation) && 'entries' in (operation.result as Balance)

/** The longest book of each account. Entries are never removed, so it is the last one. */
function booksOf(history: readonly Recorded[]): ReadonlyMap<string, Book> {
  const books = new Map<string, Book>()
  for (const operation of history) {
    if (!hasBook(operation)) continue
    const book = operation.result as Book
    if (book.size >= (books.get(operation.name)?.size ?? 0)) books.set(operation.name, book)
  }
  return books
}

/** If a book has a transfer twice, its first position; {@link checkBooks} reports the second one. */
function movesOf(books: ReadonlyMap<string, Book>): readonly Moved[] {
  const moves = new Map<string, Moved>()
  for (const [account, { entries }] of books)
    for (const [i, { id, other, amount }] of entries.entries()) {
      const at = i + 1
      const [from, to] = amount < 0 ? [account, other] : [other, account]
      const key = `${id} ${from} ${to} ${Math.abs(amount)}`
      moves.set(key, { id, from, to, ...(amount < 0 ? { wentAt: at } : { cameAt: at }), ...moves.get(key) })
    }
  return [...moves.values()]
}

/** Books are read at different times. What the sender's lacks may be its very next entry. */
const arrivalsOf = (moves: readonly Moved[], books: ReadonlyMap<string, Book>): readonly Arrived[] =>
  moves.flatMap(({ cameAt, ...move }) =>
    cameAt === undefined ? [] : [{ wentAt: (books.get(move.from)?.size ?? 0) + 1, cameAt, ...move }],
  )

function looksOf(operation: Recorded): readonly Look[] {
  const { name, id, start, end, result } = operation
  if (!answered(operation)) return []
  const seen =
    operation.method === 'audit' ? (result as readonly Audited[]) : [{ ...(result as Balance), name }]
  return seen.map(({ name: account, size, balance }) => ({
    account,
    size,
    balance,
    who: id,
    start,
    end: end!,
  }))
}

/** Each book is a list to which a transfer appends here, and its deposit there, at some time after it began. */
function checkBooks(history: readonly Recorded[]): readonly BrokenGuarantee[] {
  const lists = new Map(ACCOUNTS.map((name) => [name, [] as ListOperation[]]))
  const add = (name: string, operation: ListOperation): void => void lists.get(name)?.push(operation)
  for (const operation of history) {
    const { id, name, method, args, start, end, outcome, result } = operation
    const done = outcome === 'ok' ? (result as { readonly done?: boolean }).done : outcome === 'unknown'
    if (method === 'transfer' && done) {
      const place = answered(operation) ? { place: placeOf(result as Balance), end: end! } : {}
      add(name, { kind: 'append', value: `${id} went`, start, ...place })
      add(args[1] as string, { kind: 'append', value: `${id} came`, start })
    } else if (hasBook(operation)) {
      const { entries, ...balance } = result as Book
      const values = entries.map((entry) => `${entry.id} ${entry.amount < 0 ? 'went' : 'came'}`)
      add(name, { kind: 'read', what: id, start, end: end!, place: placeOf(balance), values })
    } else
      for (const look of looksOf(operation))
        add(look.account, { kind: 'read', what: id, start, end: look.end, place: placeOf(look) })
  }
  return [...lists].flatMap(([name, operations]) =>
    checkList(operations).wrong.map(
      (text): BrokenGuarantee => ({ promise: promiseOf(text), text: `ChaosAccount/${name}: ${text}` }),
    ),
  )
}

/** {@link checkBooks} finds these, too, but cannot say what their clients were told. */
function checkDeclined(history: readonly Recorded[], moves: readonly Moved[]): readonly BrokenGuarantee[] {
  const moved = new Set(moves.map(({ id }) => id))
  return history.flatMap(({ id, outcome, code, result }): BrokenGuarantee[] => {
    if (!moved.has(id) || outcome === 'unknown' || (result as { done: boolean } | undefined)?.done) return []
    return [
      {
        promise: 'order',
        text: `${id} has moved money, but its client got ${code ?? JSON.stringify(result)}`,
      },
    ]
  })
}

const placeOf = ({ size }: Balance) => ({ life: 0, size })

/** [balance-matches-book]. */
function checkBalances(looks: readonly Look[], books: ReadonlyMap<string, Book>): readonly BrokenGuarantee[] {
  const sums = new Map([...books].map(([account, { entries }]) => [account, runningSums(entries)]))
  return looks.flatMap(({ account, who, size, balance }): BrokenGuarantee[] => {
    const sum = sums.get(account)?.[size]
    const wrong = balance < 0 || (sum !== undefined && sum !== balance)
    if (!wrong) return []
    const text = `${who} saw ${balance} in ${account} at ${size}, where its book says ${sum ?? 'nothing'}`
    return [{ promise: 'conserved', text }]
  })
}

function runningSums(entries: readonly BookEntry[]): readonly number[] {
  const sums = [OPENING_BALANCE]
  for (const { amount } of entries) sums.push(sums.at(-1)! + amount)
  return sums
}

/** [debit-before-credit], between any two answers. */
function checkSent(looks: readonly Look[], moves: readonly Arrived[]): readonly BrokenGuarantee[] {
  const bounds = new Map(
    ACCOUNTS.map((name) => [name, boundsOf(looks.filter(({ account }) => account === name))]),
  )
  return moves.flatMap(({ id, from, to, wentAt, cameAt }): BrokenGuarantee[] => {
    const seen = bounds.get(to)?.earliestWith(cameAt)
    const missed = bounds.get(from)?.latestWithout(wentAt)
    if (seen === undefined || missed === undefined || missed.start <= seen.end) return []
    return [leaked(id, seen.who, to, missed.who, from)]
  })
}

const leaked = (id: string, seenBy: string, to: string, missedBy: string, from: string): BrokenGuarantee => ({
  promise: 'conserved',
  text: `${seenBy} saw the money of ${id} in ${to}, and ${missedBy}, later, that it had not left ${from}`,
})

interface LookBounds {
  /** Of the reads that saw this entry, the one that ended first. */
  earliestWith(entry: number): Look | undefined
  /** Of those that did not see it, the one that began last. */
  latestWithout(entry: number): Look | undefined
}

function boundsOf(looks: readonly Look[]): LookBounds {
  const bySize = looks.toSorted((a, b) => a.size - b.size)
  const latest: Look[] = []
  for (const look of bySize) {
    const before = latest.at(-1)
    latest.push(before && before.start > look.start ? before : look)
  }
  const earliest: Look[] = []
  for (const look of bySize.toReversed()) {
    const before = earliest.at(-1)
    earliest.push(before && before.end < look.end ? before : look)
  }
  earliest.reverse()
  /** How many reads saw less than this entry. */
  const without = (entry: number): number => {
    let [low, high] = [0, bySize.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (bySize[middle]!.size < entry) low = middle + 1
      else high = middle
    }
    return low
  }
  return {
    earliestWith: (entry) => earliest[without(entry)],
    latestWithout: (entry) => latest[without(entry) - 1],
  }
}

/** [debit-before-credit], within an audit: it looks at one account after the other. */
function checkAudits(history: readonly Recorded[], moves: readonly Arrived[]): readonly BrokenGuarantee[] {
  const byPair = Map.groupBy(moves, ({ from, to }) => `${from} ${to}`)
  const lastSent = new Map([...byPair].map(([pair, some]) => [pair, lastSentBySize(some)]))
  return history.flatMap((operation) => {
    if (operation.method !== 'audit' || !answered(operation)) return []
    const seen = operation.result as readonly Audited[]
    return seen.flatMap((target, at) =>
      seen.slice(at + 1).flatMap((source) => {
        const bySize = lastSent.get(`${source.name} ${target.name}`) ?? []
        const move = bySize[Math.min(target.size, bySize.length - 1)]
        return move && move.wentAt > source.size
          ? [leaked(move.id, operation.id, move.to, 'the same', move.from)]
          : []
      }),
    )
  })
}

/** For each size of the receiver's book: which of the transfers in it left last. If that one has left, all have. */
function lastSentBySize(moves: readonly Arrived[]): readonly (Arrived | undefined)[] {
  const bySize: (Arrived | undefined)[] = []
  for (const move of moves.toSorted((a, b) => a.cameAt - b.cameAt)) {
    const before = bySize.at(-1)
    while (bySize.length < move.cameAt) bySize.push(before)
    bySize.push(before && before.wentAt > move.wentAt ? before : move)
  }
  return bySize
}

/** [money-is-conserved]. Other checks report accounts that could not be read, and nothing is known about their books. */
function checkEnd(books: ReadonlyMap<string, Book>, moves: readonly Moved[]): readonly BrokenGuarantee[] {
  const known = ({ from, to }: Moved): boolean => books.has(from) && books.has(to)
  const open = moves.filter(known).flatMap(({ id, from, to, wentAt, cameAt }): BrokenGuarantee[] => {
    if (cameAt === undefined) return [{ promise: 'lost', text: `${id} left ${from} and never came to ${to}` }]
    if (wentAt === undefined)
      return [{ promise: 'conserved', text: `${id} came to ${to} and never left ${from}` }]
    return []
  })
  const money = [...books.values()].reduce((sum, { balance }) => sum + balance, 0)
  const opened = books.size * OPENING_BALANCE
  if (books.size < ACCOUNTS.length || money === opened) return open
  return [...open, { promise: 'conserved', text: `${opened} in all accounts at first, ${money} at last` }]
}
