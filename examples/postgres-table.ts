// Keeps a table in PostgreSQL equal to the tickets of a mesh, for search, joins and reports. Any peer and the database may
// crash at any time. PGHOST, PGUSER and so on name the database.
//
//   mesh dev examples/postgres-table.ts
//   mesh call Ticket/1 rename Hello && psql -c 'select * from tickets'

import { Actor, defineMesh } from 'actor-mesh'
import { Pool, type PoolClient } from 'pg'

export class Ticket extends Actor {
  static readonly options = { methods: { read: { read: true } } }
  override state = { title: '', edits: 0 }

  rename(title: string): void {
    this.state.title = title
    this.state.edits++
  }

  read() {
    return this.state
  }
}

// A host that hangs in a transaction must not keep the next one waiting for its lock.
const pool = new Pool({ allowExitOnIdle: true, idle_in_transaction_session_timeout: 10_000 })
// A lost connection makes its next query fail. Without listeners, it would end the process.
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))

/** A host that was cut off from the mesh may still be at work. Its token is lower, so it changes nothing. */
async function fenced(token: number, write: (db: PoolClient) => Promise<unknown>): Promise<void> {
  const db = await pool.connect()
  try {
    await db.query('begin')
    const { rowCount } = await db.query(
      "insert into fences values ('tickets', $1) on conflict (name) do update set token = $1 where fences.token < $1",
      [token],
    )
    if (rowCount === 0) throw new Error('a later call has written to the table')
    await write(db)
    await db.query('commit')
    db.release()
  } catch (error) {
    db.release(true) // Closing the connection rolls back.
    throw error
  }
}

export const app = defineMesh({
  actors: { Ticket },
  consumers: {
    table: {
      actor: 'Ticket',
      async reset({ fencingToken }) {
        await pool.query(`
          create table if not exists fences (name text primary key, token bigint not null);
          create table if not exists tickets (name text primary key, title text not null, edits int not null)`)
        await fenced(fencingToken, (db) => db.query('delete from tickets'))
      },
      handle: (changes, { fencingToken }) =>
        fenced(fencingToken, async (db) => {
          const rows = changes.flatMap(({ name, state }) => (state ? { name, ...state } : []))
          await db.query('delete from tickets where name = any($1)', [changes.map(({ name }) => name)])
          await db.query('insert into tickets select * from json_populate_recordset(null::tickets, $1)', [
            JSON.stringify(rows),
          ])
        }),
    },
  },
})
