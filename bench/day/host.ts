// The jobs of a process that hosts the actors of the day, with default settings.

import type { ArchiveAddress } from '../../checkpoint/archive/address.ts'
import { Actor, type ActorClass, createNode, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { measuredNodes } from '../../node/ops/metrics/offer.ts'

export class User extends Actor {
  static readonly options = { methods: { read: { read: true } } }
  override state = { fields: [] as string[], changes: 0 }

  insert(fields: string[]): void {
    this.state.fields = fields
  }
  read() {
    return this.state
  }
  update(field: number, text: string): number {
    this.state.fields[field] = text
    return ++this.state.changes
  }
}

export type HostOptions = Omit<NodeOptions, 'actors' | 'logger'>

let node: MeshNode

export async function start(options: HostOptions, more: Record<string, ActorClass> = {}): Promise<void> {
  await startedNode(options, more)
}
/** For other jobs that need the node. No job can return it. */
export async function startedNode(options: HostOptions, more: Record<string, ActorClass>): Promise<MeshNode> {
  node = await createNode({ keep: true, ...options, actors: { User, ...more } })
  return node
}
export const invite = () => node.admin.members.invite({ uses: 3, role: 'admin' })
export const leave = () => node.leave()
export const migrate = (type: string) => node.admin.actors.migrate(type)
export const archivedUpTo = (): number => node.admin.status().archive?.newest ?? 0
export const restoreOne = ({ type, ...options }: { type: string; name: string; source: ArchiveAddress }) =>
  node.admin.actors.restore(type, options)
export const backup = (file: string) => node.admin.backup(file)

export async function sample() {
  const [measured] = measuredNodes
  const { disk, journals } = await measured!.state()
  const archiveBytes = node.admin.status().archive?.bytes ?? 0
  return { used: disk!.used, journals, archiveBytes, rss: process.memoryUsage.rss() }
}
