// A mesh of real processes under load, each of which can be replaced by one of any release.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, vi } from 'vitest'
import type { NodeOptions } from '../../../node/index.ts'
import { isWhole } from '../../../testnet/view.ts'
import { PRESENT } from '../installed.ts'
import { Remote } from '../remote.ts'
import type { Call, PeerRequests } from './peer.ts'

export type Peer = Remote<PeerRequests>

/** The lists to which each entry of a ledger goes (app.ts). */
const WAYS = ['called', 'sent', 'rung', 'stepped']

export const until = <T>(check: () => Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 60_000, interval: 100 })

/** The processes `b` and `b2` share the machine `b`. */
const machineOf = (name: string): string => name[0]!

export class Mesh {
  readonly directory = mkdtempSync(join(tmpdir(), 'releases-'))
  readonly peers = new Map<string, Peer>()
  readonly calls: Call[] = []
  readonly warnings: string[] = []
  readonly #secret = randomBytes(32).toString('base64url')
  readonly #ledgers: readonly string[]
  readonly #options: Partial<NodeOptions>
  readonly #spawned: Peer[] = []
  /** By process, the port of its gateway, which its successor takes again. */
  readonly #ports = new Map<string, number>()
  #addresses: readonly string[] = []

  constructor(
    ledgers: readonly string[],
    optionsIn: (directory: string) => Partial<NodeOptions> = () => ({}),
  ) {
    this.#ledgers = ledgers
    this.#options = optionsIn(this.directory)
    onTestFinished(async () => {
      await Promise.all(this.#spawned.map((peer) => peer.kill()))
      rmSync(this.directory, { recursive: true, force: true })
    })
  }

  get gateways(): string[] {
    return [...this.#ports.values()].map((port) => `http://127.0.0.1:${port}/mesh`)
  }

  /** A process that has loaded the release in that folder, and runs no peer yet. */
  spawn(release: string): Peer {
    const peer: Peer = new Remote(new URL('./peer.ts', import.meta.url), [release])
    this.#spawned.push(peer)
    return peer
  }

  optionsOf(name: string): NodeOptions {
    const dataDir = join(this.directory, machineOf(name))
    const joining = { secret: this.#secret, join: machineOf(name) === 'a' ? [] : this.#addresses }
    return { ...this.#options, ...joining, dataDir, name: machineOf(name), keep: true }
  }

  /** `a` founds the mesh, and the others join it. */
  async begin(names: readonly string[], release = PRESENT): Promise<void> {
    const peers = names.map(() => this.spawn(release))
    for (const [n, name] of names.entries()) {
      await this.start(name, peers[n]!)
      if (n === 0) this.#addresses = (await peers[0]!.ask('see')).members[0]!.addresses
    }
    await this.whole()
  }

  async start(name: string, peer: Peer): Promise<void> {
    await peer.ask('start', this.optionsOf(name))
    this.#ports.set(name, await peer.ask('openGateway', this.#ports.get(name) ?? 0))
    this.peers.set(name, peer)
  }

  /** Resolves when the running peers see only each other, and another one may be lost. */
  whole(): Promise<void> {
    const machines = [...new Set([...this.peers.keys()].map(machineOf))].sort()
    return until(async () => {
      for (const peer of this.peers.values()) {
        const seen = await peer.ask('see')
        const alive = seen.members.filter(({ liveness }) => liveness === 'alive').map(({ name }) => name)
        expect(alive.sort()).toEqual(machines)
        expect(seen.members.filter(({ host, keep }) => !host || !keep)).toEqual([])
        expect(seen.status.admitted && isWhole(seen), JSON.stringify(seen)).toBe(true)
      }
    })
  }

  async startCalls(peers: Iterable<Peer> = this.peers.values()): Promise<void> {
    for (const peer of peers) await peer.ask('startCalls', this.#ledgers)
  }

  async endCalls(peers: Iterable<Peer> = this.peers.values()): Promise<void> {
    for (const peer of peers) {
      this.calls.push(...(await peer.ask('endCalls')))
      this.warnings.push(...(await peer.ask('see')).warnings)
    }
  }

  /** A peer that is lost falls silent, as its machine would, until the others have replaced it. */
  async end(name: string, how: 'leaves' | 'is killed' | 'is lost'): Promise<void> {
    const old = this.peers.get(name)!
    await this.endCalls([old])
    this.peers.delete(name)
    if (how === 'leaves') expect(await old.ask('leave')).toMatchObject({ handedOver: true })
    if (how === 'is lost') {
      old.freeze()
      const [other] = this.peers.values()
      await until(async () => {
        const { members, groups } = await other!.ask('see')
        expect(members.find((member) => member.name === name)?.liveness).toBe('dead')
        expect(groups.filter(({ peer }) => peer?.name === name)).toEqual([])
      })
    }
    await old.kill()
  }

  /** Starts the process again, with calls. */
  async return(name: string, peer: Peer): Promise<void> {
    await this.start(name, peer)
    await this.whole()
    await this.startCalls([peer])
  }

  async replace(name: string, how: Parameters<Mesh['end']>[1], release = PRESENT): Promise<void> {
    const next = this.spawn(release)
    await this.end(name, how)
    await this.return(name, next)
  }

  /** Once the calls have ended: none has failed, and `peer` has each entry exactly once, in its ledger and in every list. */
  async expectEachCallOnce(peer: Peer): Promise<void> {
    expect(this.calls.filter(({ error }) => error !== undefined)).toEqual([])
    const all = async (type: string, name: string) =>
      ((await peer.ask('call', type, name, 'all')) as string[]).toSorted()
    for (const ledger of this.#ledgers) {
      const ids = this.calls.flatMap((call) => (call.ledger === ledger ? call.id : [])).sort()
      expect(await all('Ledger', ledger)).toEqual(ids)
      expect(await all('List', `called-${ledger}`)).toEqual(ids)
      for (const way of WAYS)
        await until(async () => expect(await all('List', `${way}-${ledger}`)).toEqual(ids))
    }
    expect(this.warnings.filter((text) => /^(BAD_MESSAGE|GARBAGE|STOPPED)/.test(text))).toEqual([])
  }
}
