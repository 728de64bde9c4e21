// Ends a node after a signal or `mesh leave`, and finds out whether its actors were handed over.

import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../api/node.ts'

/** Resolves once the node has closed, with whether it handed over. If leaving fails, `failed` gets the reason before that. */
export async function handOver(
  node: Pick<MeshNode, 'leave' | typeof CLOSE>,
  failed: (why: string) => void = () => {},
): Promise<boolean> {
  try {
    return (await node.leave()).handedOver
  } catch (error) {
    failed(error instanceof Error ? error.message : String(error))
    await node[CLOSE]()
    return false
  }
}
