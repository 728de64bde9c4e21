// The answers of a running node on its local control socket: the table of routes.ts, served by serve.ts.

import { type ControlledNode, OPERATIONS } from './routes.ts'
import { bodyOf, type Routes } from './serve.ts'
import { type RowsIn, streamRows, streamVerification, watchActor, watchChanges, watchKv } from './watch.ts'
import { ACTOR_WATCH_ROUTE, CHANGES_ROUTE, KV_WATCH_ROUTE, ROWS_ROUTE, VERIFY_ROUTE } from './wire.ts'

/** `actors`: the file from which the node's actors come, if there is one. `rowsIn` serves `mesh check`, and is no part of a node's API. */
export function controlRoutes(node: ControlledNode, actors?: string, rowsIn?: RowsIn): Routes {
  const routes: Record<string, Routes[string]> = {
    [KV_WATCH_ROUTE]: (body, response) => watchKv(node.kv, body, response),
    [CHANGES_ROUTE]: (body, response) => watchChanges(node, body, response),
    [ACTOR_WATCH_ROUTE]: (body, response) => watchActor(node, body, response),
    [VERIFY_ROUTE]: (_body, response) => streamVerification(node, response),
  }
  if (rowsIn) routes[ROWS_ROUTE] = (body, response) => streamRows(rowsIn, body, response)
  for (const [route, { read, handle }] of Object.entries(OPERATIONS))
    routes[route] = async (body) => (await handle(node, bodyOf(read, body ?? {}), actors)) ?? {}
  return routes
}
