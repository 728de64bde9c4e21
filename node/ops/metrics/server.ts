// The HTTP server for Prometheus and for the health checks of orchestrators. It listens while the
// peer is still joining, because that can take long.

import type { ServerResponse } from 'node:http'
import { listenAt, placeOf } from '../../net/http/http-listening.ts'
import { createPeerServer } from '../../net/http/http-turns.ts'
import { report } from './instruments.ts'
import type { MeasuredNode } from './peer-state.ts'
import { reportProcess } from './process.ts'
import { PrometheusMeter } from './prometheus.ts'

export interface MetricsServer {
  /** Such as `http://127.0.0.1:9464`. */
  readonly url: string
  close(): void
}

/** A client that neither asks nor reads for this long loses its connection, and the answer that waits there. */
const IDLE_MS = 30_000

const TEXT = 'text/plain; charset=utf-8'
const METRICS = 'text/plain; version=0.0.4; charset=utf-8'

/** `listen`: `host:port`, or only a port of the loopback address. Rejects with PORT_IN_USE or BAD_INPUT if it cannot listen. */
export async function serveMetrics(listen: string, node: MeasuredNode): Promise<MetricsServer> {
  const place = placeOf('metrics', listen)
  const meter = new PrometheusMeter()
  const answer = (response: ServerResponse, status: number, text: string, type = TEXT): void => {
    response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' }).end(text)
  }
  const verdict = (response: ServerResponse, why: string | undefined): void =>
    answer(response, why === undefined ? 200 : 503, `${why ?? 'ok'}\n`)
  const pages: Readonly<Record<string, (response: ServerResponse) => void | Promise<void>>> = {
    '/metrics': async (response) => answer(response, 200, await meter.text(), METRICS),
    '/livez': (response) => verdict(response, undefined),
    '/readyz': async (response) => verdict(response, await node.readiness.whyNotReady()),
    '/servingz': async (response) => verdict(response, await node.readiness.whyNotServing()),
  }
  const server = createPeerServer(async (request, response) => {
    const path = request.url?.split('?', 1)[0] ?? ''
    const page = Object.hasOwn(pages, path) ? pages[path] : undefined
    if (page === undefined) return answer(response, 404, `there is ${Object.keys(pages).join(', ')}\n`)
    if (request.method !== 'GET' && request.method !== 'HEAD')
      return answer(response, 405, 'only GET is possible here\n')
    try {
      await page(response)
    } catch (error) {
      answer(response, 500, `the peer cannot be measured: ${(error as Error).message}\n`)
    }
  })
  server.setTimeout(IDLE_MS)
  const url = await listenAt(server, place)
  const stops = [report(meter, () => [node]), reportProcess(meter)]
  return {
    url,
    close() {
      for (const stop of stops.splice(0)) stop()
      server.close()
      server.closeAllConnections()
    },
  }
}
