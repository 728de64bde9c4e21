// The nodes of this process, for OpenTelemetry, which is set up once for the whole process.

import type { MeasuredNode } from './peer-state.ts'

const nodes = new Set<MeasuredNode>()

export const measuredNodes: Iterable<MeasuredNode> = nodes

/** Returns the function that withdraws it. */
export function offerMetrics(node: MeasuredNode): () => void {
  nodes.add(node)
  return () => void nodes.delete(node)
}
