// Starts several peers in one process, each with its own data directory, which is enough to watch one stop. Real peers
// have their own processes, on several machines (see http-app.ts).

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type ActorClasses, createNode, type GroupStatus, type MeshNode, type PeerRef } from 'actor-mesh'

export interface LocalMesh {
  readonly nodes: readonly MeshNode[]
  /** The node on which an actor runs. While the actor moves, this waits for the next one. */
  hostOf(type: string, name: string): Promise<MeshNode>
  /** Resolves when enough running nodes have copies of the registry and of every actor. Then one more of them may stop. */
  copied(): Promise<void>
  end(): Promise<void>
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

  const closed = new Set<MeshNode>()
  for (const node of nodes) void node.closed.then(() => closed.add(node))

  return {
    nodes,
    async hostOf(type, name) {
      for (const until = Date.now() + 30_000; Date.now() < until; await sleep(20)) {
        const up = nodes.filter((node) => !closed.has(node))
        const seen = up[0]?.actor(type, name).status()
        const host = up.find((node) => node.peerId === seen?.peer?.peerId)
        if (host !== undefined) return host
      }
      throw new Error(`${type}/${name} has had no host for 30 seconds`)
    },
    async copied() {
      const isUp = (peer: PeerRef | null): boolean =>
        nodes.some((node) => !closed.has(node) && node.peerId === peer?.peerId)
      const isCopied = ({ count, status, peer, replicas }: GroupStatus): boolean =>
        count === 0 ||
        status === 'stopped' ||
        (isUp(peer) && (replicas.filter(isUp).length - 1) * 2 > replicas.length)
      for (const node of nodes)
        while (!closed.has(node) && !(node.status().registrySafe && node.groups().every(isCopied)))
          await sleep(20)
    },
    async end() {
      await Promise.all(nodes.map((node) => node.close()))
      await rm(dir, { recursive: true, force: true })
    },
  }
}

/** True if that module is the program itself, and was not imported. */
export const isProgram = (moduleUrl: string): boolean => process.argv[1] === fileURLToPath(moduleUrl)

export const print = (line: string): void => void process.stdout.write(`${line}\n`)
