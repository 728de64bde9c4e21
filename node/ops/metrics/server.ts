// The HTTP server for Prometheus and for the health checks of orchestrators. It listens while the
// peer is still joining, because that can take long.

import { hasCode } from '../../api/errors.ts'
import type { Logger } from '../../api/logger.ts'
import { listenAt, placeOf } from '../../net/http/http-listening.ts'
import { createPeerServer } from '../../net/http/http-turns.ts'
import { report } from './instruments.ts'
import { machineText } from './machine-text.ts'
import type { MeasuredNode } from './peer-state.ts'
import { reportProcess } from './process.ts'
import { PrometheusMeter } from './prometheus.ts'

export type MetricsResponse = readonly [status: number, text: string, contentType?: string]

export interface MetricsPages {
  answer(path: string): Promise<MetricsResponse>
  close(): void
}

/** A client that neither asks nor reads for this long loses its connection, and the answer that waits there. */
const IDLE_MS = 30_000

const TEXT = 'text/plain; charset=utf-8'
const METRICS = 'text/plain; version=0.0.4; charset=utf-8'

/** How often a process tries again to get a port that another one on its data directory has. */
const LISTEN_AGAIN_MS = 500

const PATHS = ['/metrics', '/livez', '/readyz', '/servingz']
export const OK: MetricsResponse = [200, 'ok\n']

export const unavailablePage = (why: string): MetricsResponse => [503, `${why}\n`]

/** Measuring has a cost, so without `isWanted` it begins at the first request. */
export function pagesOf(node: MeasuredNode, isWanted: boolean): MetricsPages {
  const meter = new PrometheusMeter()
  const measure = () => [report(meter, () => [node]), ...(node.sharesProcess ? [] : [reportProcess(meter)])]
  let stops = isWanted ? measure() : undefined
  const text = machineText(node.mesh, () => {
    stops ??= measure()
    return meter.text()
  })
  return {
    async answer(path) {
      if (path === '/metrics') return [200, await text(), METRICS]
      const why = await (path === '/readyz' ? node.readiness.whyNotReady() : node.readiness.whyNotServing())
      return why === undefined ? OK : unavailablePage(why)
    },
    close() {
      for (const stop of stops?.splice(0) ?? []) stop()
    },
  }
}

/**
 * `listen`: `host:port`, or only a port of the loopback address. Resolves with the function that ends the server. Rejects with
 * BAD_INPUT or PORT_IN_USE. But if the data directory `isShared`, its other processes answer for the whole machine too, so this one
 * takes the port when it becomes free.
 */
export async function serveMetrics(
  listen: string,
  page: MetricsPages['answer'],
  isShared: () => Promise<boolean>,
  logger: Logger,
): Promise<() => void> {
  const place = placeOf('metrics', listen)
  const answer = async (method: string | undefined, path: string): Promise<MetricsResponse> => {
    if (!PATHS.includes(path)) return [404, `there is ${PATHS.join(', ')}\n`]
    if (method !== 'GET' && method !== 'HEAD') return [405, 'only GET is possible here\n']
    return page(path).catch((error: Error) => [500, `the peer cannot be measured: ${error.message}\n`])
  }
  const server = createPeerServer(async ({ method, url = '' }, response) => {
    const [status, text, type = TEXT] = await answer(method, url.split('?', 1)[0]!)
    response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' }).end(text)
  })
  server.setTimeout(IDLE_MS)
  let timer: NodeJS.Timeout | undefined
  try {
    logger.info({ url: await listenAt(server, place) }, 'serves metrics')
  } catch (error) {
    if (!(hasCode(error, 'PORT_IN_USE') && (await isShared()))) throw error
    timer = setInterval(() => server.listen(place.port, place.host), LISTEN_AGAIN_MS).unref()
    server.once('listening', () => clearInterval(timer))
  }
  return () => {
    clearInterval(timer)
    server.close().closeAllConnections()
  }
}
