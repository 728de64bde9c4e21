// What the scripts share. A script is a visitor of the mesh: it runs and stores nothing, so it outlives any one peer.

import { existsSync } from 'node:fs'
import { createNode, type MeshNode } from 'actor-mesh'

export const VISITOR = { dataDir: 'mesh-data', host: false, keep: false }

/** A file's name or text could otherwise send commands to the terminal. */
export const printable = (text: string): string => text.replaceAll(/[\s\p{Cc}]+/gu, ' ')

export const print = (line: string): void => void process.stdout.write(`${printable(line)}\n`)

export function fail(why: string): never {
  console.error(printable(why))
  process.exit(1)
}

/** Runs `work` as a member of the mesh that `npm start` has made, and leaves. */
export async function inMesh(work: (node: MeshNode) => Promise<void>): Promise<void> {
  if (!existsSync('mesh-testnet')) fail('No peers are running. Start them with "npm start".')
  const node = await createNode(VISITOR)
  await work(node)
    .finally(() => node.leave())
    .catch((error: Error) => fail(error.message))
}
