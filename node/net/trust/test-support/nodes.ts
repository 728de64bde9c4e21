// Real nodes in this process, and ways to make one of them hostile.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, onTestFinished, vi } from 'vitest'
import type { Role } from '../../../../mesh/registry/roles.ts'
import { CLOSE } from '../../../api/close.ts'
import { MeshDriver } from '../../../driver/driver.ts'
import { Actor, createNode, type MeshNode, type NodeOptions } from '../../../index.ts'
import type { Network } from '../../../ports/ports.ts'

export class Counter extends Actor<{ count: number }> {
  static readonly options = { methods: { get: { read: true } }, retry: { attempts: 2 } }
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
  get(): number {
    return this.state.count
  }
  fail(): void {
    throw new Error('no')
  }
  _reset(): void {
    this.state.count = 0
  }
}

export function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'trust-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}

export async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  vi.spyOn(MeshDriver.prototype, 'start')
  const logger = pino({ level: 'silent' })
  const node = await createNode({ dataDir: tempDir(), actors: { Counter }, logger, keep: true, ...options })
  onTestFinished(() => node[CLOSE]())
  return node
}

/** What a modified client has in its hands. */
export function insideOf(node: MeshNode): { driver: MeshDriver; network: Network } {
  const { contexts, calls } = vi.mocked(MeshDriver.prototype.start).mock
  const index = calls.findLastIndex(([network]) => network.self === node.peerId)
  return { driver: contexts[index] as MeshDriver, network: calls[index]![0] }
}

export const soon = (check: () => void | Promise<void>): Promise<void> =>
  vi.waitFor(check, { timeout: 20_000 })
export const secretOf = ({ dataDir }: MeshNode): string => readFileSync(join(dataDir, 'mesh.secret'), 'utf8')
export const addressesOf = (node: MeshNode): readonly string[] =>
  node.admin.members.list().find(({ self }) => self)!.addresses
export const named = (...names: string[]) => names.map((name) => expect.objectContaining({ name }))

/** The founder `a`, and `b`, `c` and so on with these roles. */
export async function meshWith<const Roles extends readonly Role[]>(
  ...roles: Roles
): Promise<[MeshNode, ...{ [Index in keyof Roles]: MeshNode }]> {
  const nodes = [await start({ name: 'a' })]
  for (const [index, role] of roles.entries())
    nodes.push(await start({ name: 'bcdef'[index]!, invite: await nodes[0]!.admin.members.invite({ role }) }))
  await isWhole(nodes)
  return nodes as never
}

/** The node with the lowest ID, once all follow it. An earlier head would hand over in the middle of a test. */
export async function lastingHead(nodes: readonly MeshNode[]): Promise<MeshNode> {
  const lowest = nodes.reduce((one, other) => (one.peerId < other.peerId ? one : other))
  await soon(() => {
    for (const node of nodes) expect(node.admin.status().head?.peerId).toBe(lowest.peerId)
  })
  return lowest
}

export const isWhole = (nodes: readonly MeshNode[]): Promise<void> =>
  soon(() => {
    for (const node of nodes)
      expect(node.admin.status()).toMatchObject({
        admitted: true,
        members: nodes.length,
        registrySafe: true,
        missingLinks: [],
      })
  })
