// The jobs of a web server beside PostgreSQL: prepared statements, and no ORM. It has no reason to read a page account
// by account, or to transfer without a transaction, so both variants of these requests are the same.

import { Pool, type PoolClient, type PoolConfig } from 'pg'
import { type App, checksum, newAccount, PAGE, serve } from './app.ts'

const SCHEMA = `
  create table accounts (id int primary key, email text unique, team int, balance int, at float8, profile text);
  create index on accounts (team, at)`
const LATEST = `from accounts where team = $1 order by at desc limit ${PAGE}`
const STATEMENTS = {
  signUp: 'insert into accounts values ($1, $2, $3, $4, $5, $6)',
  read: 'select * from accounts where id = $1',
  visit: 'update accounts set at = greatest(at, $2) where id = $1',
  names: `select id ${LATEST}`,
  page: `select * ${LATEST}`,
  add: 'update accounts set balance = balance + $2 where id = $1',
  all: 'select * from accounts',
}

let pool: Pool

/** Resolves with the port for HTTP. */
export async function start(config: Pick<PoolConfig, 'host' | 'port' | 'user'>): Promise<number> {
  pool = new Pool({ ...config, max: 8, idleTimeoutMillis: 0 })
  return (await serve(app)).port
}

export async function createTable(): Promise<void> {
  await pool.query(SCHEMA)
}

const query = async (name: keyof typeof STATEMENTS, values: unknown[], on: Pool | PoolClient = pool) =>
  (await on.query({ name, text: STATEMENTS[name], values })).rows

async function transfer(from: number, to: number): Promise<void> {
  const connection = await pool.connect()
  try {
    await connection.query('begin')
    // Locks in the order of the IDs cannot deadlock.
    for (const id of [Math.min(from, to), Math.max(from, to)])
      await query('add', [id, id === to ? 1 : -1], connection)
    await connection.query('commit')
    connection.release()
  } catch (error) {
    connection.release(true) // Closing it ends the transaction.
    throw error
  }
}

const page = (team: number) => query('page', [team])

const app: App = {
  signUp: (id, team, at) => query('signUp', Object.values(newAccount(id, team, at))),
  read: async (id) => (await query('read', [id]))[0],
  visit: (id, at) => query('visit', [id, at]),
  names: async (team) => (await query('names', [team])).map(({ id }) => id),
  accounts: page,
  page,
  pay: transfer,
  transfer,
  readAll: async () => checksum(await query('all', [])),
}
