// The rude user of the trial rude-growth. He grows all that a call can make grow, at every gateway, as fast as his budgets allow.
// With several accounts, each attack has one of them.

import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { type Attacks, connectTo, postTo, repeatAll, type SocketUse } from './rude-client.ts'
import { sleep } from './trial.ts'

export { answers } from './rude-client.ts'

/** The number of the account for each kind of attack, if there are that many. */
const ACCOUNTS = { states: 0, tasks: 1, reads: 2 } as const
type Purpose = keyof typeof ACCOUNTS

/** After a refusal. Floods are the subject of the trial rude-user. */
const PAUSE_MS = 1000
/** Of the large boards of each kind, besides the one that gets most. */
const MANY = 12

let urls: readonly string[]
let cookies: readonly string[]
/** The bytes of the arguments that each board has taken. */
const taken = new Map<string, number>()

const oneOf = <Item>(items: readonly Item[]): Item => items[randomInt(items.length)]!
const listOf = <Item>(length: number, make: (n: number) => Item): Item[] =>
  Array.from({ length }, (_, n) => make(n))
const textOf = (length: number): string => randomBytes((length * 3) / 4).toString('base64')
const cookieFor = (purpose: Purpose): string => cookies[ACCOUNTS[purpose] % cookies.length]!
const grownBoard = (): string => oneOf([...taken.keys(), 'text'])

const LONG = textOf(1_000_000)
const SHORT = textOf(60_000)
/** As plain JSON, which needs three bytes for an empty object. */
const EMPTY_OBJECTS = Buffer.from(JSON.stringify([listOf(100_000, () => ({}))]))
const SEVERAL = listOf(15, () => textOf(SHORT.length))
const SHARED = listOf(MANY, (n) => `shared-${n}`)
const EMPTY_MAPS = listOf(20_000, () => new Map())
const BYTES = new Uint8Array(randomBytes(750_000))

async function post(purpose: Purpose, path: string, args: unknown[] | Buffer, more = {}): Promise<string> {
  const answer = await postTo(`${oneOf(urls)}/${path}`, cookieFor(purpose), args, more).catch(() => 'broken')
  if (answer !== 'ok') await sleep(PAUSE_MS)
  return answer
}

async function grow(
  purpose: Purpose,
  board: string,
  method: string,
  args: unknown[] | Buffer,
  bytes: number,
  more = {},
): Promise<string> {
  const answer = await post(purpose, `Board/${board}/${method}`, args, more)
  if (answer === 'ok') taken.set(board, (taken.get(board) ?? 0) + bytes)
  return answer
}

const connect = (use: SocketUse): Promise<string> =>
  connectTo(oneOf(urls), cookieFor('reads'), use).finally(() => sleep(PAUSE_MS))

/** The first connection grows one actor, and the second many. */
const nameFor = (kind: string, n: number): string => (n === 0 ? kind : `${kind}-${randomInt(MANY)}`)

function mail(kind: string, n: number): Promise<string> {
  const addresses = n === 0 ? [kind] : listOf(10, () => `${kind}-${randomInt(100 * MANY)}`)
  const text = n === 0 ? LONG : SHORT
  return grow('tasks', nameFor(kind, n), 'mail', [addresses, text], addresses.length * text.length)
}

const ATTACKS: Attacks = {
  strings: [2, (n) => grow('states', nameFor('text', n), 'add', [LONG], LONG.length)],
  objects: [
    2,
    (n) => grow('states', nameFor('rows', n), 'add', EMPTY_OBJECTS, 6e6, { 'mesh-encoding': 'json' }),
  ],
  maps: [2, (n) => grow('states', nameFor('maps', n), 'set', [randomUUID(), EMPTY_MAPS], 4e6)],
  arrays: [2, (n) => grow('states', nameFor('bytes', n), 'add', [BYTES], BYTES.length)],
  transactions: [
    2,
    (n) => post('states', `Board/${randomInt(MANY)}/share`, [SHARED, n === 0 ? LONG : SHORT]),
  ],
  alarms: [2, (n) => grow('tasks', nameFor('alarms', n), 'remind', [SEVERAL], LONG.length)],
  waitingSends: [2, (n) => mail('slow', n)],
  deadLetters: [2, (n) => mail('unknown', n)],
  keys: [
    2,
    (n) =>
      grow('tasks', nameFor('keys', n), 'set', ['title', LONG], LONG.length, {
        'idempotency-key': randomUUID(),
      }),
  ],
  workflows: [2, (n) => grow('tasks', nameFor('flows', n), 'review', [SEVERAL], 2 * LONG.length)],
  rows: [
    1,
    () =>
      post('tasks', `Article/${randomInt(100 * MANY)}/save`, [listOf(200, () => textOf(200)), textOf(1000)]),
  ],
  names: [1, () => post('tasks', `Board/${randomUUID().padEnd(200, 'x')}/add`, [0])],
  trails: [1, () => post('reads', `Board/copies-${randomInt(MANY)}/copy`, [listOf(MANY, grownBoard)])],
  pages: [4, () => post('reads', `Board/${grownBoard()}/page`, [0])],
  wholeStates: [2, () => post('reads', `Board/${grownBoard()}/all`, [])],
  watches: [
    2,
    (n) =>
      connect((send) => {
        for (let id = 0; id < 50; id++) {
          const watch = { kind: 'watch', type: 'Board', name: grownBoard(), id } as const
          if (n === 0) send({ ...watch, method: 'all' }, [])
          else send({ ...watch, method: 'page' }, [1000 + id])
        }
      }),
  ],
  connections: [
    2,
    () =>
      connect((send) => {
        for (let id = 0; id < 50; id++) {
          send({
            kind: 'connect',
            type: 'Board',
            name: grownBoard(),
            id,
            key: id,
            attempt: 0,
            wasOpen: false,
          })
          send({ kind: 'send', id }, textOf(2000))
        }
      }),
  ],
}

/** Goes on until the process ends. */
export function attack(given: { urls: typeof urls; cookies: typeof cookies; only: string }): void {
  ;({ urls, cookies } = given)
  repeatAll(ATTACKS, given.only)
}

/** A load balancer would notice the lost gateway too. */
export function avoid(lost: string): void {
  urls = urls.filter((url) => url !== lost)
}

/** About the memory that each board needs, in bytes. */
export const weights = (): ReadonlyMap<string, number> => taken
