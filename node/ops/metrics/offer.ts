// The nodes of this process, for the exporters of metrics: a node's own server, and OpenTelemetry, which is set up once
// for the whole process.

import type { Logger } from '../../api/logger.ts'
import type { MeasuredNode } from './peer-state.ts'

const nodes = new Set<MeasuredNode>()

export const measuredNodes: Iterable<MeasuredNode> = nodes

/** `listen`: where to serve the metrics of this node, if anywhere. Returns the function that ends it all. */
export async function offerMetrics(
  node: MeasuredNode,
  listen: string | undefined,
  logger: Logger,
): Promise<() => void> {
  const server =
    listen === undefined ? undefined : await (await import('./server.ts')).serveMetrics(listen, node)
  if (server !== undefined) logger.info({ url: server.url }, 'serves metrics')
  nodes.add(node)
  return () => {
    nodes.delete(node)
    server?.close()
  }
}
