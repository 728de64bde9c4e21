// The jobs of a process that hosts the actors of the day, with default settings.

import { Actor, createNode, type MeshNode, type NodeOptions } from '../../node/index.ts'

export class User extends Actor {
  static readonly options = { readOnly: ['read'] } as const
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

let node: MeshNode

export async function start(options: Omit<NodeOptions, 'actors' | 'logger'>): Promise<void> {
  node = await createNode({ ...options, actors: { User } })
}
export const invite = () => node.invite({ uses: 3, role: 'admin' })
export const leave = () => node.leave()
export const backup = (file: string) => node.backup(file)
