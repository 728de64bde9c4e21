// Starts several peers in one process, each with its own data directory. Real peers have their own processes,
// on several machines (see http-app.ts).

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type ActorClasses, createNode, type MeshNode } from 'actor-mesh'

export interface LocalMesh {
  readonly nodes: readonly MeshNode[]
  close(): Promise<void>
}

/** The first node founds the mesh, and the others join with its invite. Resolves when all nodes see each other. */
export async function startLocalMesh(size: number, actors: ActorClasses): Promise<LocalMesh> {
  const dir = await mkdtemp(join(tmpdir(), 'mesh-example-'))
  const options = (i: number) => ({ dataDir: join(dir, `peer-${i}`), name: `peer-${i}`, actors })
  const founder = await createNode(options(0))
  const nodes = [founder]
  for (let i = 1; i < size; i += 1) {
    nodes.push(await createNode({ ...options(i), invite: await founder.invite(), keep: true }))
  }
  const together = (node: MeshNode): boolean => node.status().members === size
  while (!nodes.every(together)) await sleep(20)

  return {
    nodes,
    async close() {
      await Promise.all(nodes.map((node) => node.leave()))
      await rm(dir, { recursive: true, force: true })
    },
  }
}

/** True if that module is the program itself, and was not imported. */
export const isProgram = (moduleUrl: string): boolean => process.argv[1] === fileURLToPath(moduleUrl)

export const print = (line: string): void => void process.stdout.write(`${line}\n`)
