// A host of the day, with the actors of the stories.

import type { MeshNode } from '../../node/index.ts'
import { type HostOptions, startedNode } from '../day/host.ts'
import { actors } from './actors.ts'
import { checkArchive } from './archive.ts'

export { backup, invite, leave, sample } from '../day/host.ts'

let node: MeshNode

export async function start(host: HostOptions): Promise<void> {
  node = await startedNode(host, actors)
}
export const verify = async (since: number): Promise<void> =>
  checkArchive(await node.admin.archive.verify(), node, since)
