// A deployment with real processes: under load, one peer after the other leaves or is lost, and returns.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ALWAYS_ANSWERED_MS } from '../../testnet/bounds.ts'
import { isWhole } from '../../testnet/view.ts'
import type { Call } from './peer.ts'
import { PeerProcess } from './peer-process.ts'

/** One more than an actor has copies, so that some owners have to ask others for the records. */
const NAMES = ['a', 'b', 'c', 'd']
const LEDGERS = ['0', '1', '2', '3']

const until = <T>(check: () => Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 30_000, interval: 100 })

class Mesh {
  readonly directory = mkdtempSync(join(tmpdir(), 'releases-'))
  readonly secret = randomBytes(32).toString('base64url')
  readonly peers = new Map<string, PeerProcess>()
  readonly calls: Call[] = []
  readonly warnings: string[] = []

  constructor() {
    onTestFinished(async () => {
      await Promise.all([...this.peers.values()].map((peer) => peer.kill()))
      rmSync(this.directory, { recursive: true, force: true })
    })
  }

  async start(name: string, addresses: readonly string[] = []): Promise<PeerProcess> {
    const dataDir = join(this.directory, name)
    const peer = new PeerProcess({ dataDir, name, secret: this.secret, join: addresses, keep: true })
    this.peers.set(name, peer)
    await peer.started
    return peer
  }

  /** Resolves when the running peers see only each other, and another one may be lost. */
  whole(): Promise<void> {
    return until(async () => {
      for (const peer of this.peers.values()) {
        const seen = await peer.ask('see')
        const alive = seen.members.filter(({ liveness }) => liveness === 'alive').map(({ name }) => name)
        expect(alive.sort()).toEqual([...this.peers.keys()].sort())
        expect(seen.members.filter(({ host, keep }) => !host || !keep)).toEqual([])
        expect(seen.status.admitted && isWhole(seen), JSON.stringify(seen)).toBe(true)
      }
    })
  }

  async endCalls(peer: PeerProcess): Promise<void> {
    this.calls.push(...(await peer.ask('endCalls')))
    this.warnings.push(...(await peer.ask('see')).warnings)
  }

  /** A peer that is lost falls silent, as its machine would, until the others have replaced it. */
  async replace(name: string, how: 'leaves' | 'is lost'): Promise<void> {
    const old = this.peers.get(name)!
    await this.endCalls(old)
    if (how === 'leaves') expect(await old.ask('leave')).toMatchObject({ handedOver: true })
    else {
      old.freeze()
      const other = this.peers.get(NAMES.find((each) => each !== name)!)!
      await until(async () => {
        const { members, groups } = await other.ask('see')
        expect(members.find((member) => member.name === name)?.liveness).toBe('dead')
        expect(groups.filter(({ peer }) => peer?.name === name)).toEqual([])
      }).finally(() => old.kill())
    }
    await old.kill()
    const peer = await this.start(name)
    await this.whole()
    await peer.ask('startCalls', LEDGERS)
  }

  /** Every peer uses an actor at each of two hosts. */
  async exercise(): Promise<void> {
    const { actors } = await this.peers.get('a')!.ask('actors')
    const boxes = actors.filter(({ type, name }) => type === 'Box' && name.startsWith('box'))
    const byHost = Map.groupBy(boxes, ({ peer }) => peer?.name)
    const runs = [...byHost.values()]
      .slice(0, 2)
      .flatMap(([box]) => [...this.peers.values()].map((peer) => peer.ask('exercise', box!.name)))
    await Promise.all(runs)
  }
}

test('a rolling restart under load: no call is lost, and none waits longer than in a failover', async ({
  annotate,
}) => {
  const mesh = new Mesh()
  const first = await mesh.start('a')
  const { addresses } = (await first.ask('see')).members[0]!
  await Promise.all(NAMES.slice(1).map((name) => mesh.start(name, addresses)))
  await mesh.whole()
  for (let n = 0; n < 8; n++) await first.ask('call', 'Box', `box-${n}`, 'ring')
  for (const ledger of LEDGERS) {
    await first.ask('call', 'Ledger', ledger, 'all')
    for (const list of ['called', 'sent']) await first.ask('call', 'List', `${list}-${ledger}`, 'all')
  }
  for (const peer of mesh.peers.values()) await peer.ask('startCalls', LEDGERS)

  const steps: { how: string; text: string; from: number; to: number }[] = []
  const replace = async (name: string, how: 'leaves' | 'is lost'): Promise<void> => {
    const from = Date.now()
    await mesh.replace(name, how)
    steps.push({ how, text: `${name} ${how}`, from, to: Date.now() })
  }
  const backup = () => mesh.peers.get('a')!.ask('backup', join(mesh.directory, 'backup'))

  await replace('a', 'leaves')
  await replace('b', 'leaves')
  await mesh.exercise()
  await replace('c', 'is lost')
  await replace('d', 'leaves')
  await until(backup)
  await replace('a', 'is lost')
  for (const peer of mesh.peers.values()) await mesh.endCalls(peer)

  expect(mesh.calls.filter(({ error }) => error !== undefined)).toEqual([])
  const last = mesh.peers.get('d')!
  for (const ledger of LEDGERS) {
    const ids = mesh.calls.flatMap((call) => (call.ledger === ledger ? call.id : [])).sort()
    const all = async (type: string, name: string) =>
      ((await last.ask('call', type, name, 'all')) as string[]).sort()
    expect(await all('Ledger', ledger)).toEqual(ids)
    expect(await all('List', `called-${ledger}`)).toEqual(ids)
    await until(async () => expect(await all('List', `sent-${ledger}`)).toEqual(ids))
  }
  expect(mesh.warnings.filter((text) => /^(BAD_MESSAGE|GARBAGE)/.test(text))).toEqual([])

  const waits = steps.map(({ how, text, from, to }) => {
    const during = mesh.calls.filter(({ at }) => at >= from && at < to)
    return { how, text, calls: during.length, longestMs: Math.max(...during.map(({ tookMs }) => tookMs)) }
  })
  const longest = (how: string) =>
    Math.max(...waits.flatMap((step) => (step.how === how ? step.longestMs : [])))
  const lines = waits.map(({ text, longestMs }) => `${text}: at most ${longestMs} ms`)
  const summary = [`${mesh.calls.length} calls`, ...lines].join('\n')
  await annotate(summary)
  expect(Math.min(...waits.map(({ calls }) => calls))).toBeGreaterThan(10)
  expect(longest('leaves'), summary).toBeLessThan(longest('is lost'))
  expect(longest('is lost'), summary).toBeLessThan(ALWAYS_ANSWERED_MS)
}, 600_000)
