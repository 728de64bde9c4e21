// The app that both stacks implement, and its web server. An account has a unique address, a team, a balance, the time
// of its last visit, and a profile. A request is `GET /method/number/number`, and its answer is JSON.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Agent, createServer, get, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'

export const HOST = '127.0.0.1'
export const PAGE = 20
export const FIRST_BALANCE = 1000
export const PROFILE_LENGTH = 500

export interface Account {
  readonly id: number
  readonly email: string
  readonly team: number
  readonly balance: number
  readonly at: number
  readonly profile: string
}

export interface App {
  signUp(id: number, team: number, at: number): Promise<unknown>
  read(id: number): Promise<Account>
  /** Raises `at`, by which a team is sorted. */
  visit(id: number, at: number): Promise<unknown>
  /** The latest of a team, the newest first: their IDs, their accounts read one by one, and their accounts at once. */
  names(team: number): Promise<readonly number[]>
  accounts(team: number): Promise<readonly Account[]>
  page(team: number): Promise<readonly Account[]>
  /** Both move one unit. Only `transfer` has to be atomic. */
  pay(from: number, to: number): Promise<unknown>
  transfer(from: number, to: number): Promise<unknown>
  /** Reads every account into the web server, and resolves with their {@link checksum}. */
  readAll(): Promise<number>
}

/** What only the mesh is asked, to count round trips. */
export interface MeshApp extends App {
  /** A change that no index sees. */
  credit(id: number): Promise<unknown>
  /** Gives the account the address of that number. */
  claim(id: number, address: number): Promise<unknown>
  /** The number of the server that runs the account. */
  hostOf(id: number): Promise<number>
}

export const emailOf = (id: number): string => `${id}@example.com`

export const newAccount = (id: number, team: number, at: number): Account => ({
  id,
  email: emailOf(id),
  team,
  balance: FIRST_BALANCE,
  at,
  profile: randomBytes(PROFILE_LENGTH * 0.75).toString('base64'),
})

/** Unlike the plain sum of the balances, it shows a transfer that was lost or made twice. */
export const checksum = (accounts: Iterable<Pick<Account, 'id' | 'balance'>>): number =>
  Iterator.from(accounts).reduce((sum, { id, balance }) => sum + (id + 1) * balance, 0)

type Methods = Record<string, (...args: number[]) => Promise<unknown>>
type Answer = { readonly value?: unknown; readonly error?: string }

export async function serve(app: App): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    const [, method, ...args] = request.url!.split('/')
    const answer: Answer = await (app as unknown as Methods)[method!]!(...args.map(Number)).then(
      (value) => ({ value }),
      (error) => ({ error: error.cause?.code ?? error.code ?? error.message }),
    )
    response.end(JSON.stringify(answer))
  })
  await once(server.listen(0, HOST), 'listening')
  return { server, port: (server.address() as AddressInfo).port }
}

const agent = new Agent({ keepAlive: true })

/** The app behind these ports, which take turns. A request that fails rejects with the error's code as its message. */
export function client<Served extends App>(ports: readonly number[]): Served {
  let turn = 0
  const ask = async (path: string): Promise<unknown> => {
    const port = ports[turn++ % ports.length]
    const { value, error } = (await new Promise<unknown>((resolve, reject) => {
      get({ agent, host: HOST, port, path }, (response) => resolve(json(response))).on('error', reject)
    })) as Answer
    if (error !== undefined) throw new Error(error)
    return value
  }
  return new Proxy({} as Served, {
    get:
      (_, method: string) =>
      (...args: number[]) =>
        ask(['', method, ...args].join('/')),
  })
}
