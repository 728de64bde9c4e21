// Ends a node after a signal or `mesh leave`, and finds out whether its actors were handed over.

import type { MeshNode } from './api/node.ts'

/** Resolves once the node has closed, with whether it handed over. If leaving fails, `failed` gets the reason before that. */
export async function handOver(
  node: Pick<MeshNode, 'leave' | 'close' | 'on'>,
  failed: (why: string) => void = () => {},
): Promise<boolean> {
  let isStranded = false
  const unlisten = node.on('warning', ({ code }) => {
    isStranded ||= code === 'NOT_HANDED_OVER'
  })
  try {
    await node.leave()
    return !isStranded
  } catch (error) {
    failed(error instanceof Error ? error.message : String(error))
    await node.close()
    return false
  } finally {
    unlisten()
  }
}
