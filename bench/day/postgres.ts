// PostgreSQL for the day: a primary and two standbys, of which one must have synced each commit.

import { execFile, execFileSync } from 'node:child_process'
import { appendFileSync, globSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type Bench, type NoteRow, runCase, type Tools } from '../harness/case.ts'
import { Foreign, reservePorts, skipped, versionOf } from '../peers/foreign.ts'
import { ready, SERVERS, type System } from './system.ts'

export const HOST = '127.0.0.1'
export const USER = 'postgres'
const SETTINGS = `listen_addresses = '${HOST}'
unix_socket_directories = ''
`
const WITH_STANDBYS = "synchronous_standby_names = 'ANY 1 (*)'\n"
/** Debian keeps it off the PATH. */
const BIN = globSync('/usr/lib/postgresql/*/bin').sort().at(-1) ?? ''
const STATEMENTS = {
  insert: 'insert into users values ($1, $2)',
  read: 'select * from users where name = $1',
  update:
    'update users set fields = jsonb_set(fields, $2, $3), changes = changes + 1 where name = $1 returning changes',
}

/** Undefined if it is not installed. */
export const postgresVersion = (): string | undefined => versionOf(join(BIN, 'postgres'), ['--version'])

export async function postgresSystem(bench: Tools): Promise<System | NoteRow> {
  const version = postgresVersion()
  if (version === undefined) return skipped('PostgreSQL', 'Debian: apt-get install postgresql')
  const { Pool } = await import('pg')
  const ports = await reservePorts(bench, SERVERS.length)
  const pids = await startPostgres(bench, ports)
  const pool = new Pool({ host: HOST, port: ports[0], user: USER, max: 16, idleTimeoutMillis: 0 })
  pool.on('error', () => {}) // of idle connections, when the servers end
  bench.teardown(() => pool.end())
  await pool.query('create table users (name text primary key, fields jsonb, changes int default 0)')
  const query = async (name: keyof typeof STATEMENTS, ...values: unknown[]): Promise<number> =>
    (await pool.query({ name, text: STATEMENTS[name], values })).rows[0]?.changes
  return {
    version,
    insert: (name, fields) => query('insert', name, JSON.stringify(fields)),
    read: (name) => query('read', name),
    update: (name, field, text) => query('update', name, [field], JSON.stringify(text)),
    processes: () => withChildren(pids),
  }
}

/** The main processes of servers, and those that they have at present. */
export function withChildren(pids: readonly number[]): readonly { readonly pid: number }[] {
  const children = execFileSync('pgrep', ['-P', pids.join()], { encoding: 'utf8' }).trim().split('\n')
  return [...pids, ...children].map((pid) => ({ pid: Number(pid) }))
}

/** How long `pg_basebackup` takes for a database of that size. NaN if PostgreSQL is not installed. */
export async function baseBackupSeconds(bench: Bench, bytes: number): Promise<number> {
  let seconds = Number.NaN
  const run = async (own: Bench): Promise<[]> => {
    const ports = await reservePorts(own, 1)
    await startPostgres(own, ports)
    const client = (program: string, ...args: string[]) =>
      promisify(execFile)(join(BIN, program), ['-h', HOST, '-p', `${ports[0]}`, '-U', USER, ...args])
    // One row to a page, because pages are what it copies.
    const table = `create table pages with (fillfactor = 10, autovacuum_enabled = off) as select repeat('x', 800) from generate_series(1, ${Math.round(bytes / 8192)})`
    await client('psql', '-c', table, '-c', 'checkpoint')
    const since = performance.now()
    await client('pg_basebackup', '-c', 'fast', '-D', own.directory())
    seconds = (performance.now() - since) / 1000
    return []
  }
  // As a case of its own, so that its files are gone afterwards.
  if (postgresVersion() !== undefined) await runCase({ name: 'pg_basebackup', about: '', run }, bench)
  return seconds
}

/** A primary on the first port, and standbys on the others. Resolves with the IDs of their main processes. */
export async function startPostgres(bench: Tools, ports: readonly number[]): Promise<readonly number[]> {
  const directory = bench.directory()
  const isRoot = process.geteuid?.() === 0 // PostgreSQL refuses to run as root
  if (isRoot) execFileSync('chown', [USER, directory])
  const command = (program: string, ...args: string[]): [string, string[]] =>
    isRoot
      ? ['setpriv', ['--reuid', USER, '--regid', USER, '--clear-groups', join(BIN, program), ...args]]
      : [join(BIN, program), args]
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(...command(program, '-U', USER, ...args), { cwd: directory })
  const pids: number[] = []
  for (const [n, port] of ports.entries()) {
    const data = join(directory, `${n}`)
    if (n === 0) {
      await run('initdb', '-A', 'trust', '--data-checksums', data)
      appendFileSync(join(data, 'postgresql.conf'), SETTINGS + (ports.length > 1 ? WITH_STANDBYS : ''))
    } else await run('pg_basebackup', '-h', HOST, '-p', `${ports[0]}`, '-R', '-c', 'fast', '-D', data)
    const server = Foreign.start(bench, ...command('postgres', '-D', data, '-p', `${port}`))
    bench.teardown(() => server.stop('SIGQUIT')) // a kill would leave its shared memory behind
    pids.push(server.pid)
    await ready(() => run('pg_isready', '-h', HOST, '-p', `${port}`))
  }
  return pids
}
