// Has a real release run three peers with every kind of open work. It is recorded afresh in each run, because idempotency keys
// and restore points expire.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import type { NodeOptions } from '../../../node/index.ts'
import type { Release } from '../installed.ts'
import { BUYER_METHODS, FAILING_INPUT, HANGING_INPUT, YEAR_MS } from './app.ts'
import { archiveOptions, type Code, type Origin } from './dialect.ts'
import { PeerProcess } from './peer-process.ts'

export const PEERS = [0, 1, 2] as const
export const USERS = Array.from({ length: 40 }, (_, n) => `user-${String(n).padStart(2, '0')}`)
export const SENT = ['first', 'second', 'third']
export const TENANTS = ['Tenant/acme:a', 'Tenant/acme:b', 'Tenant/zeta:a']
/** So many changes of one actor need several snapshots. */
export const CHANGES = Array.from({ length: 150 }, (_, n) => `change ${n}`)
export const SMALL_VALUE = { map: new Map([['a', [1n]]]), set: new Set(['x']), when: new Date(86_400_000) }
/** Both are stored in several parts: the one as a large snapshot, the other as a large change. */
export const LARGE_VALUES = [
  {
    weights: Float32Array.from({ length: 700_000 }, (_, n) => n),
    rows: new Map(Array.from({ length: 20_000 }, (_, n) => [`row ${n}`, { n }])),
  },
  'text '.repeat(130_000),
]

/** Small journals, so that some become cold segments. Few shards, so that several actors share each. */
const SETTINGS = { journalMaxBytes: 256 * 1024, shards: 4 }

export const eventually = <Result>(check: () => Result | Promise<Result>): Promise<Result> =>
  vi.waitFor(check, { timeout: 60_000, interval: 100 })

export class Recording {
  readonly origin: Origin
  readonly release: Release
  readonly folder = mkdtempSync(join(tmpdir(), 'recorded-'))
  readonly archive = join(this.folder, 'archive')
  readonly backup = join(this.folder, 'backup')
  readonly keyFile = join(this.folder, 'key')
  readonly key: string | undefined
  readonly renewAt = Date.now() + YEAR_MS
  /** The three peers of the release. They run until the test kills them. */
  peers: readonly PeerProcess[] = []
  peerIds: readonly string[] = []
  /** A time at which `Box/past` had the value `earlier`. Its last value is `later`. */
  earlier = 0
  /** A cursor of the feed of users, from before the last one was changed. */
  cursor = ''
  readonly #processes: PeerProcess[] = []

  constructor(origin: Origin, isEncrypted: boolean) {
    this.origin = origin
    this.release = origin.release
    this.key = isEncrypted ? randomBytes(32).toString('hex') : undefined
    if (this.key) writeFileSync(this.keyFile, `${this.key}\n`, { mode: 0o600 })
  }

  /** What the present code needs in order to read the records. */
  get env(): NodeJS.ProcessEnv {
    return this.key && this.release === '0.4' ? { MESH_OLD_KEY_FILE: this.keyFile } : {}
  }

  /** Of this recording's processes, for a test that has failed. */
  get output(): string {
    return this.#processes
      .map(({ code, output }, n) => `process ${n} (${code}):\n${output.slice(-1500)}`)
      .join('\n')
  }

  dataDir(peer: number): string {
    return join(this.folder, `peer-${peer}`)
  }

  source(url: string): { readonly url: string; readonly key?: string } {
    return { url, ...(this.key && { key: this.key }) }
  }

  async process(code: Code, env = this.env): Promise<PeerProcess> {
    const made = await PeerProcess.of(code, env)
    this.#processes.push(made)
    return made
  }

  optionsOf(code: Code, peer: number): NodeOptions {
    const archive = archiveOptions(code, this.archive, this.key)
    return {
      dataDir: this.dataDir(peer),
      name: `peer-${peer}`,
      keep: true,
      control: true,
      settings: SETTINGS,
      ...archive,
    }
  }

  /** Starts all three peers on their directories. */
  async startAll(code: Code, env = this.env): Promise<readonly PeerProcess[]> {
    const peers = await Promise.all(PEERS.map(() => this.process(code, env)))
    await Promise.all(peers.map((each, peer) => each.ask('start', this.optionsOf(code, peer))))
    return peers
  }

  async record(): Promise<void> {
    await this.formMesh()
    const [peer] = this.peers as [PeerProcess]
    await this.#storeData(peer)
    await this.#makeColdSegments(peer)
    await this.#beginWork(peer)
    if (this.origin.meshVersion >= 2) await this.#beginWorkOfVersion2(peer)
    await peer.node('admin.backup', this.backup)
    await archiveHasAll(peer)
  }

  async close(): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.kill()))
    rmSync(this.folder, { recursive: true, force: true })
  }

  /** Starts the three peers of the origin, without any work. */
  async formMesh(): Promise<void> {
    const { release, founder = release, meshVersion } = this.origin
    await this.#found(founder)
    if (founder !== release) {
      await Promise.all(this.peers.map((each) => each.kill()))
      this.peers = await this.startAll(release)
      if (meshVersion > 1) await eventually(() => this.peers[0]!.node('admin.upgrade.finalize'))
    }
    await archiveHasAll(this.peers[0]!)
  }

  async #found(release: Release): Promise<void> {
    this.peers = await Promise.all(PEERS.map(() => this.process(release)))
    const [founder, ...others] = this.peers as [PeerProcess, ...PeerProcess[]]
    const founderId = await founder.ask('start', this.optionsOf(release, 0))
    const joining = others.map(async (each, n) => {
      const invite = await founder.node<string>('admin.members.invite')
      return each.ask('start', { ...this.optionsOf(release, n + 1), invite })
    })
    this.peerIds = [founderId, ...(await Promise.all(joining))]
    await eventually(async () => expect(await founder.status()).toMatchObject({ registryReplicas: 3 }))
  }

  async #storeData(peer: PeerProcess): Promise<void> {
    await peer.call('Box/past', 'put', ['earlier'])
    await sleep(20) // The stamps of the mesh may be a little ahead of the clock.
    this.earlier = Date.now()
    await Promise.all(
      [...USERS, 'deleted'].map((name) => peer.call(`User/${name}`, 'set', [`${name}@old`, 'red'])),
    )
    await peer.node('deleteActor', 'User', 'deleted')
    this.cursor = (await peer.ask('changes')).at(-1)!.cursor
    await peer.call(`User/${USERS.at(-1)}`, 'set', ['changed@old', 'red'])
    await peer.call('Box/small', 'put', [SMALL_VALUE])
    for (const [n, value] of LARGE_VALUES.entries()) await peer.call(`Box/large-${n}`, 'put', [value])
    for (const change of CHANGES) await peer.call('Log/changes', 'add', [change])
    for (const name of [...this.peerIds.map((id) => `Agent/${id}`), 'Loner/a', 'Loner/b'])
      await peer.call(name, 'put', [name])
    await peer.node('kv.put', 'flag', SMALL_VALUE)
    await peer.call('Log/keyed', 'add', ['once'], { idempotencyKey: 'once' })
    await peer.call('Account/ada', 'pay', ['bob', 30], { idempotencyKey: 'rent' })
    await peer.call('Box/past', 'put', ['later'])
  }

  /** A journal ends when it has outgrown its awake actors, and becomes a cold segment if sleeping ones need most of it. */
  async #makeColdSegments(peer: PeerProcess): Promise<void> {
    const isFinished = (name: string): boolean => /^\w+\.[\d+]+\.\d/.test(name)
    let fillers = 0
    await eventually(async () => {
      await peer.call(`Box/filler-${fillers++}`, 'put', [randomBytes(50_000)])
      for (const each of PEERS)
        expect(readdirSync(join(this.dataDir(each), 'store/segments')).filter(isFinished)).not.toEqual([])
    })
  }

  async #beginWork(peer: PeerProcess): Promise<void> {
    await peer.call('Sender/mail', 'post', ['Mailer', 'main', 'mail', 'ada'])
    await peer.call('Sender/pay', 'post', ['Account', 'cleo', 'payLater', 'dan', 5])
    await peer.call('Sender/train', 'post', ['Trainer', 'sent', 'train'])
    peer.call('Trainer/keyed', 'train', [], { idempotencyKey: 'run', timeoutMs: 600_000 }).catch(() => {})
    await peer.call('Order/sends', 'sendAll', [SENT])
    await peer.call('Order/ticks', 'repeat')
    await peer.call('Order/waits', 'begin', ['wait'])
    await peer.call('Order/sleeps', 'begin', ['sleep'])
    await peer.call('Order/alarms', 'setAlarms', [this.renewAt])
    await eventually(async () => {
      expect(this.peers.flatMap(({ told }) => told).sort()).toEqual(['keyed', 'sent'])
      expect(await peer.node('admin.deadLetters.list')).toHaveLength(1)
      for (const name of ['waits', 'sleeps'])
        expect(await peer.call(`Order/${name}`, 'view')).toMatchObject({ done: ['charge'] })
      expect((await peer.call<{ runs: number }>('Box/job', 'get')).runs).toBeGreaterThan(0)
    })
  }

  async #beginWorkOfVersion2(peer: PeerProcess): Promise<void> {
    for (const name of TENANTS) await peer.call(name, 'put', [name])
    await peer.ask('submit', 'failed', [1, 2, FAILING_INPUT])
    await eventually(async () => expect(await peer.ask('resultsOf', 'failed')).toHaveLength(2))
    await peer.ask('submit', 'running', [HANGING_INPUT, 5])
    for (const method of BUYER_METHODS) await peer.call(`Sender/${method}`, 'post', ['Buyer', method, method])
    await eventually(() =>
      expect(this.peers.flatMap(({ told }) => told)).toEqual(
        expect.arrayContaining([...BUYER_METHODS, 'pool']),
      ),
    )
  }
}

/** Resolves when the archive has all that was answered before. */
export async function archiveHasAll(peer: PeerProcess): Promise<void> {
  await peer.node('kv.put', 'archived', true)
  const now = Date.now()
  await eventually(async () => {
    await peer.node('kv.put', 'archived', true) // A mesh at rest adds no restore points.
    expect((await peer.status()).archive?.newest).toBeGreaterThan(now)
  })
}
