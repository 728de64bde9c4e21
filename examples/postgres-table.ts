// Keeps a table in PostgreSQL equal to the tickets of a mesh, for search, joins and reports. Any peer and the database may
// crash at any time. PGHOST, PGUSER and so on name the database.
//
// Unlike consumer.ts, this keeps the cursor in the database, and changes it in the same transaction as the rows. So the two
// always fit, even if a host that was cut off from the mesh is still at work, or if the database is restored from a backup.
//
//   mesh dev examples/postgres-table.ts
//   mesh call Ticket/1 rename Hello && psql -c 'select * from tickets'

import { Actor, type Change, defineMesh, MeshError } from 'actor-mesh'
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

const BATCH_SIZE = 500

async function inTransaction<Result>(work: (db: PoolClient) => Promise<Result>): Promise<Result> {
  const db = await pool.connect()
  try {
    await db.query('begin')
    const result = await work(db)
    await db.query('commit')
    db.release()
    return result
  } catch (error) {
    db.release(true) // Closing the connection rolls back.
    throw error
  }
}

/** PostgreSQL refuses some characters, and one such title would hold up all later changes. */
const storable = (text: string): string => text.replaceAll('\0', '').toWellFormed()

export class Table extends Actor {
  async catchUp(): Promise<void> {
    await pool.query(`
      create table if not exists tickets (name text primary key, title text not null, edits int not null);
      create table if not exists cursors (name text primary key, cursor text);
      insert into cursors values ('tickets', null) on conflict do nothing`)
    let hasMore = true
    while (hasMore) hasMore = await inTransaction((db) => this.#copyBatch(db))
  }

  /** Returns whether more changes may be waiting. */
  async #copyBatch(db: PoolClient): Promise<boolean> {
    const saveCursor = (cursor: string | null) =>
      db.query("update cursors set cursor = $1 where name = 'tickets'", [cursor])

    // The lock makes two hosts take turns, so an older state never overwrites a newer one.
    const locked = await db.query("select cursor from cursors where name = 'tickets' for update")
    const after: string | undefined = locked.rows[0].cursor ?? undefined
    if (after === undefined) await db.query('delete from tickets')

    const changes = await this.#batchAfter(after)
    if (changes === 'expired') {
      await saveCursor(null)
      return true
    }
    if (changes.length === 0) return false

    const rows = changes.flatMap(({ name, state }) =>
      state ? { name, title: storable(state.title), edits: state.edits } : [],
    )
    await db.query('delete from tickets where name = any($1)', [changes.map(({ name }) => name)])
    await db.query('insert into tickets select * from json_populate_recordset(null::tickets, $1)', [
      JSON.stringify(rows),
    ])
    await saveCursor(changes.at(-1)!.cursor)
    return changes.length === BATCH_SIZE
  }

  async #batchAfter(after: string | undefined) {
    const changes: Change<Ticket['state']>[] = []
    try {
      for await (const change of this.context.changes(Ticket, { after })) {
        changes.push(change)
        if (changes.length === BATCH_SIZE) break
      }
      return changes
    } catch (error) {
      if (error instanceof MeshError && error.code === 'CURSOR_EXPIRED') return 'expired'
      throw error
    }
  }
}

export const app = defineMesh({
  actors: { Ticket, Table },
  jobs: { tickets: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Table', method: 'catchUp' } },
})
