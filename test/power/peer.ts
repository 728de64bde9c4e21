// The program on a machine: a peer of any release, with the actors whose answers the rig checks.
//
//     peer.ts <the entry of the release> [no-syncs]

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import type { MeshNode, NodeOptions } from '../../node/index.ts'
import { serve, tell } from '../releases/remote.ts'

const library: typeof import('../../node/index.ts') = await import(process.argv[2]!)

if (process.argv[3] === 'no-syncs') {
  await using file = await open(import.meta.filename)
  Object.getPrototypeOf(file).datasync = async (): Promise<void> => {}
}

/** Paddings fill the journal, and the last three stay in the state. Each entry is also sent to a second ledger. */
class Ledger extends library.Actor<{ ids: number[]; paddings: Uint8Array[] }> {
  static readonly options = { methods: { ids: { read: true } } }
  override state = { ids: [] as number[], paddings: [] as Uint8Array[] }
  async add(id: number, padding: Uint8Array): Promise<number> {
    this.state.paddings[this.state.ids.length % 3] = padding
    await this.context.actor(Ledger, `copy of ${this.context.name}`).send.copy(id)
    return this.state.ids.push(id) - 1
  }
  copy(id: number): void {
    this.state.ids.push(id)
  }
  ids(): number[] {
    return this.state.ids
  }
}

const weightAt = (index: number, round: number): number => Math.imul(index + 1, 0x9e3779b1 + 2 * round)

/** A state that is stored in many blocks. All weights follow from `round`, so a mixture of two checkpoints shows. */
class Model extends library.Actor<{ round: number; weights: Int32Array }> {
  static readonly options = { methods: { inspect: { read: true } } }
  override state = { round: 0, weights: new Int32Array() as Int32Array }
  train(bytes: number): number {
    const round = ++this.state.round
    this.state.weights = new Int32Array(bytes / 4).map((_, index) => weightAt(index, round))
    return round
  }
  inspect(): { round: number; isWhole: boolean } {
    const { round, weights } = this.state
    const isWhole = weights.every((weight, index) => weight === weightAt(index, round))
    return { round, isWhole: isWhole && weights.length > 0 === round > 0 }
  }
}

const logger = pino({ level: 'warn', base: null }, { write: tell })
let node: MeshNode

const requests = {
  async start(options: NodeOptions): Promise<void> {
    node = await library.createNode({ ...options, actors: { Ledger, Model }, logger })
  },
  leave: () => node.leave(),
  closed: () => node.closed,
  see: () => ({
    groups: node.admin.actors.groups(),
    status: node.admin.status(),
    members: node.admin.members.list(),
  }),
  add: (ledger: string, id: number, padding: Uint8Array) =>
    node
      .actor(Ledger, ledger)
      .with({ idempotencyKey: `${id}` })
      .add(id, padding),
  ids: (ledger: string) => node.actor(Ledger, ledger).ids(),
  train: (bytes: number) => node.actor(Model, 'model').train(bytes),
  inspect: () => node.actor(Model, 'model').inspect(),
  backup: (file: string) => node.admin.backup(file),
  restore: (file: string, dataDir: string) => library.restoreMesh(file, dataDir),
  resume: () => node.admin.resume(),
  finalize: () => node.admin.upgrade.finalize(),
  rotateSecret: () => node.admin.members.rotateSecret(),
  filesIn: (dataDir: string) => (existsSync(dataDir) ? readdirSync(dataDir) : []),
  secretIn: (dataDir: string) => readFileSync(join(dataDir, 'mesh.secret'), 'utf8').trim(),
  /** Rejects unless the secret admits a new peer. */
  async visit(address: string, secret: string): Promise<void> {
    const dataDir = mkdtempSync(join(tmpdir(), 'visitor-'))
    const role = { host: false, keep: false }
    const visitor = await library.createNode({ dataDir, join: [address], secret, logger, ...role })
    await visitor.leave()
    rmSync(dataDir, { recursive: true })
  },
}
export type PeerRequests = typeof requests

serve(requests)
