// A gateway, as an app sees it.

import type { Server } from 'node:http'
import type { MeshNode } from '../../api/node.ts'
import type { HasApi } from './api.ts'
import { attach } from './attach.ts'
import type { ExposedActors, ExposedLists } from './expose.ts'
import { GatewayGuard } from './guard.ts'
import { type GatewayOptions, type Identified, settingsOf } from './options.ts'
import { answer } from './requests.ts'

type Apis<All extends ExposedActors | ExposedLists> = {
  readonly [Name in keyof All]: All[Name] extends { readonly '~api'?: infer Api } ? Api : never
}

/** Lets clients outside the mesh call and watch actors, and connect to them. Its type is what a typed client needs. */
export interface Gateway<
  Actors extends ExposedActors = ExposedActors,
  Lists extends ExposedLists = ExposedLists,
> extends HasApi<Apis<Actors>, Apis<Lists>> {
  /** Answers a call, or a watch with server-sent events. Never rejects. */
  readonly fetch: (request: Request) => Promise<Response>
  /** Serves the same and WebSockets on a server of node:http or node:https. Its own handlers get all other paths. Throws BAD_INPUT. */
  attach(server: Server): void
  /**
   * Has all gateways of the mesh ask `user`, `allow` and `range` again: about the connections of the user with this ID, about
   * the watches and connections of this actor and the lists with its name in their prefix, or about all watches of this list.
   * Call it after you have stored the change. Resolves when this gateway has done it and the request is durable.
   * Rejects with BAD_INPUT, or like a call of an actor.
   */
  recheck(
    what:
      | { readonly user: string }
      | { readonly type: keyof Actors & string; readonly name: string }
      | { readonly list: keyof Lists & string },
  ): Promise<void>
  /** The calls and watches over HTTP as an OpenAPI 3.1 document. Users get the same at `<path>/openapi.json`. */
  openapi(): Promise<Record<string, unknown>>
  /** Ends WebSockets and event streams, and answers new requests with 503. Running calls go on. The end of the node does it, too. */
  close(): Promise<void>
}

/** Makes a gateway (docs/guide/gateway.md). The node needs the exposed classes. Throws BAD_INPUT. */
export function createGateway<
  Actors extends ExposedActors,
  Lists extends ExposedLists = Record<never, never>,
  Found extends Identified = Identified,
>(node: MeshNode, options: GatewayOptions<Actors, Lists, Found>): Gateway<Actors, Lists> {
  const guard = new GatewayGuard(node, settingsOf(options as unknown as GatewayOptions))
  void node.closed.then(() => guard.close())
  return gatewayOver(() => guard)
}

/** @internal The guard changes when an edited app is loaded. */
export function gatewayOver<Actors extends ExposedActors, Lists extends ExposedLists>(
  current: () => GatewayGuard,
): Gateway<Actors, Lists> {
  return {
    async fetch(request) {
      const { body, status, headers } = await answer(current(), request, async (take) => {
        for await (const chunk of request.body ?? []) if (!take(chunk)) return
      })
      return new Response(body, { status, headers })
    },
    attach: (server) => attach(current, server),
    recheck: (what) => current().recheck(what),
    openapi: async () => JSON.parse(await current().description()),
    close: () => current().close(),
  }
}

/** Only gives types to options. `mesh node --http` serves what its module exports as `gateway`, and its type fits a client. */
export function defineGateway<
  Actors extends ExposedActors,
  Lists extends ExposedLists = Record<never, never>,
  Found extends Identified = Identified,
>(
  options: GatewayOptions<Actors, Lists, Found>,
): GatewayOptions<Actors, Lists, Found> & HasApi<Apis<Actors>, Apis<Lists>> {
  return options
}
