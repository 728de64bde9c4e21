// The attacker of the trial rude-user. It repeats each attack on several connections, and ignores Retry-After. It has
// three accounts, so that its floods leave a budget for its index rows and its workflows, and a thousand cookies of visitors.

import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { colliding } from '../../checkpoint/test-support/colliding.ts'
import { type Attacks, connectTo, postTo, repeatAll, SOCKET_MS, type SocketUse } from './rude-client.ts'
import type { Account } from './rude-user-peer.ts'
import { sleep } from './trial.ts'

export { answers } from './rude-client.ts'

const FULL = { type: 'Room', name: 'full' }
const numbers = colliding(8192)
const COLLIDING = Buffer.from(
  JSON.stringify([[1], ['Set', ...numbers.map((_, at) => at + 2), ...Array(100_000).fill(2)], ...numbers]),
)

const VISITORS = 1000
/** Slow enough to stay within `requestsPerSecond`, so these attacks leave as much work behind as one user can. */
const POLITE_MS = 100

let url: string
let accounts: Readonly<Record<'floods' | 'rows' | 'workflows', Account>>
const as = (cookie: string) => ({ authorization: `Bearer ${cookie}` })

const post = (path: string, args: unknown[] | Buffer, more = {}): Promise<string> =>
  postTo(`${url}/${path}`, accounts.floods.cookie, args, more)

const connect = (use?: SocketUse, token = accounts.floods.cookie): Promise<string> =>
  connectTo(url, token, use)

async function writeWords(): Promise<string> {
  const { id, cookie } = accounts.rows
  await sleep(POLITE_MS)
  return post(
    `Note/${id}_${randomUUID()}/write`,
    [randomBytes(2000).toString('hex').match(/..../g)!.join(' ')],
    as(cookie),
  )
}

/** By connection: the number of its ticket, and how often its tickets have changed. */
const tickets: { number: number; changes: number }[] = []
let opened = 0

/** Each change starts a workflow, whose webhook fails and is retried. */
async function toggleTicket(n: number): Promise<string> {
  const { team, cookie } = accounts.workflows
  const { number = 0, changes = 0 } = tickets[n] ?? {}
  const isNew = changes % 50 === 0
  await sleep(POLITE_MS)
  const status = await (isNew
    ? post(`Team/${team}/openTicket`, ['again', 'low'], as(cookie))
    : post(`Ticket/${team}_${number}/setStatus`, [changes % 2 === 0 ? 'open' : 'closed'], as(cookie)))
  if (status === 'ok') tickets[n] = { number: isNew ? ++opened : number, changes: changes + 1 }
  else await sleep(2000) // So its processor time is that of workflows, and not that of refusals.
  return status
}

/** Each stays far within a user's budget. */
async function visit(n: number): Promise<string> {
  await sleep(Math.random() * SOCKET_MS)
  if (n % 2 === 0) return post('Room/full/search', [randomUUID()], as(`visitor=${n}`))
  return connect((send) => {
    for (let id = 0; id < 4; id++)
      send({ kind: 'watch', ...FULL, method: 'last', id }, [1 + ((n + id) % 200)])
  }, `visitor=${n}`)
}

const ATTACKS: Attacks = {
  collisions: [2, () => post('Room/full/last', COLLIDING)],
  unread: [
    4,
    () =>
      connect((send, socket) => {
        socket.pause()
        for (let n = 0; n < 64; n++) send({ kind: 'call', ...FULL, method: 'last', n, floor: 0 }, [200])
      }),
  ],
  watches: [
    4,
    () =>
      connect((send) => {
        for (let n = 0; n < 100; n++) {
          send({ kind: 'watch', ...FULL, method: 'search', id: n }, [randomUUID()])
          send({ kind: 'call', ...FULL, method: 'say', n, floor: 0 }, [`${n}`.padEnd(2000, '<')])
        }
      }),
  ],
  halves: [4, () => connect((_, socket) => socket.send(Buffer.alloc(1_000_000), { fin: false }))],
  reads: [4, () => post('Room/full/search', [randomUUID()])],
  keys: [4, () => post('Room/room-0/say', ['spam'], { 'idempotency-key': randomUUID() })],
  actors: [4, () => post(`Room/${randomUUID()}/say`, ['new'])],
  checks: [4, () => post('Room/private/last', [1])],
  prototypes: [2, () => post('Room/room-1/mark', ['constructor', 'keys'])],
  logins: [
    4,
    () => post('Room/full/last', [1], as(`better-auth.session_token=${randomUUID()}.${'x'.repeat(43)}%3D`)),
  ],
  strangers: [700, () => sleep((Math.random() * SOCKET_MS) / 2).then(() => connect())],
  rows: [8, writeWords],
  workflows: [8, toggleTicket],
  visitors: [VISITORS, visit],
}

/** Goes on until the process ends. */
export async function attack(given: { url: string; only: string; accounts: typeof accounts }): Promise<void> {
  ;({ url, accounts } = given)
  const failing = createServer((_, response) => response.writeHead(500).end())
  await once(failing.listen(0, '127.0.0.1'), 'listening')
  const { team, cookie } = accounts.workflows
  await post(
    `Team/${team}/setWebhook`,
    [`http://127.0.0.1:${(failing.address() as AddressInfo).port}`],
    as(cookie),
  )
  repeatAll(ATTACKS, given.only)
}
