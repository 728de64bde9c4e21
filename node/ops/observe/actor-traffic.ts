// What an actor's host tells about its connections, watches and recent errors. These quote the app's data, so only peers that
// may read states can ask (mesh/grants.ts).

import { inspect } from 'node:util'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { amount, list, object, optional, text } from '../../../checkpoint/shapes.ts'
import { type ActorKey, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import type { ActorTraffic } from '../../api/inspection.ts'
import { RECORD } from '../../api/watch.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { attempt } from '../../kernel/messages/thrown.ts'
import type { Runtime } from '../../runtime.ts'

const MOST_LISTED = 20
const MOST_CHARACTERS = 100

const [words, number] = [text(10_000), amount()]

export const TRAFFIC = requestType(
  'traffic',
  text<ActorKey>(10_000),
  object<ActorTraffic>({
    connections: list(
      object<ActorTraffic['connections'][number]>({
        id: words,
        user: optional(words),
        peer: optional(words),
      }),
      MOST_LISTED,
    ),
    connectionCount: number,
    watches: list(object({ call: words, peer: words }), MOST_LISTED),
    watchCount: number,
    errors: list(object({ method: words, code: words, text: words, count: number, at: number }), MOST_LISTED),
  }),
)

const short = (whole: string): string => whole.slice(0, MOST_CHARACTERS).toWellFormed()

export function trafficOf(
  actor: ActorKey,
  { driver, runtime }: { readonly driver: MeshDriver; readonly runtime: Runtime },
  errors: ActorTraffic['errors'],
): ActorTraffic {
  const nameOf = knownNames(driver)
  const decoded = (bytes: Uint8Array) => attempt(() => decodeUser(bytes, runtime.parts.makeRef), undefined)
  const connections = runtime.connections.ofActor(actor)
  // The dashboard itself watches `RECORD`.
  const watches = runtime.watches.hosted.streamsOf(actor).filter(({ feed }) => feed.method !== RECORD)
  return {
    connections: connections.slice(0, MOST_LISTED).map(({ id, join, socket }) => {
      // Show only the ID, because the rest of a user may be a token.
      const user: unknown = Object(join && decoded(join.user)).id
      const peer = socket && nameOf(socket.stream.peer)
      return { id, user: typeof user === 'string' ? short(user) : undefined, peer }
    }),
    connectionCount: connections.length,
    watches: watches.slice(0, MOST_LISTED).map(({ feed, watcher }) => {
      const args = inspect(decoded(feed.args) ?? [], { depth: 1, compact: true, breakLength: Infinity })
      return { call: short(`${feed.method}(${args.slice(1, -1).trim()})`), peer: nameOf(peerOfBoot(watcher)) }
    }),
    watchCount: watches.length,
    errors,
  }
}
