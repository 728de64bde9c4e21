// The example against real PostgreSQL and real peers. Skipped where PostgreSQL is not installed.

import { setTimeout as sleep } from 'node:timers/promises'
import { createNode, type MeshNode } from 'actor-mesh'
import { createTestnet } from 'actor-mesh/testnet'
import { Client } from 'pg'
import { expect, test, vi } from 'vitest'
import { HOST, postgresVersion, startPostgres, USER } from '../bench/day/postgres.ts'
import { type Tools, withTools } from '../bench/harness/case.ts'
import { reservePorts } from '../bench/peers/foreign.ts'
import { Ticket } from './postgres-table.ts'

const PATIENCE = { timeout: 60_000, interval: 100 }

/** Each name is used only for a while, so that no later change hides one that the consumer has missed. */
function startLoad(node: MeshNode) {
  const names = new Set<string>()
  let isOver = false
  const lanes = Promise.all(
    Array.from({ length: 4 }, async (_, lane) => {
      for (let n = 0; !isOver; n++, await sleep(50)) {
        const name = `${lane}-${Math.floor(n / 3 + 20 * Math.random())}`
        names.add(name)
        if (n % 4 === 3 && (await node.hasActor(Ticket, name))) await node.deleteActor('Ticket', name)
        else await node.actor(Ticket, name).rename(`title ${n}`)
      }
    }),
  )
  lanes.catch(() => {}) // `stop` rejects.
  const stop = (): Promise<unknown> => {
    isOver = true
    return lanes
  }
  return { names, stop }
}

/** By calls, which know nothing of the feed. */
async function ticketsOf(node: MeshNode, names: ReadonlySet<string>): Promise<readonly object[]> {
  const tickets = await Promise.all(
    [...names].sort().map(async (name) => ({ name, ...(await node.actor(Ticket, name).read()) })),
  )
  return tickets.filter(({ edits }) => edits > 0)
}

async function underFaults(tools: Tools): Promise<void> {
  const ports = await reservePorts(tools, 1)
  await startPostgres(tools, ports)
  const db = new Client({ host: HOST, port: ports[0], user: USER, database: USER })
  await db.connect()
  tools.teardown(() => db.end())
  const table = async () => (await db.query('select * from tickets order by name collate "C"')).rows
  const database = { PGHOST: HOST, PGPORT: `${ports[0]}`, PGUSER: USER, PGDATABASE: USER }
  for (const [name, value] of Object.entries(database)) vi.stubEnv(name, value)
  tools.teardown(() => vi.unstubAllEnvs())
  const net = await createTestnet(3, {
    actors: new URL('./postgres-table.ts', import.meta.url).href,
    teardown: tools.teardown,
  })
  const node = await createNode({
    dataDir: tools.directory(),
    invite: await net.peer(0).request('invite', undefined),
    actors: { Ticket },
    host: false,
    keep: false,
  })
  tools.teardown(() => node.leave())
  const { names, stop } = startLoad(node)
  const grown = async (): Promise<void> => {
    const { length } = await table().catch(() => []) // The consumer makes the table.
    await expect.poll(async () => (await table()).length, PATIENCE).toBeGreaterThan(length + 20)
  }

  for (let kills = 0; kills < 2; kills++) {
    await grown()
    await expect
      .poll(() => node.admin.status().risks.filter(({ intended }) => !intended), PATIENCE)
      .toEqual([])
    const host = await net.hostOf('Table', 'tickets')
    await net.kill(host)
    await grown()
    await db.query(
      'select pg_terminate_backend(pid) from pg_stat_activity where pid <> pg_backend_pid() and usename = user',
    )
    await net.start(host)
  }
  await grown()
  await stop()
  const tickets = await ticketsOf(node, names)
  expect(tickets.length).toBeLessThan(names.size)
  await expect.poll(table, PATIENCE).toEqual(tickets)

  await db.query("insert into tickets values ('gone', '', 1)")
  await db.query('update cursors set cursor = null')
  await expect.poll(table, PATIENCE).toEqual(tickets)

  // PostgreSQL refuses this character.
  await Promise.all([node.actor(Ticket, 'bad').rename('\0'), node.actor(Ticket, 'good').rename('fine')])
  await expect
    .poll(table, PATIENCE)
    .toEqual([...tickets, { name: 'bad', title: '', edits: 1 }, { name: 'good', title: 'fine', edits: 1 }])
}

test.skipIf(postgresVersion() === undefined)(
  'the hosts of the consumer and its connections are killed under load: the table ends equal to the mesh',
  { timeout: 240_000 },
  () => withTools(() => {}, underFaults),
)
