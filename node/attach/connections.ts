// Sockets that go on from one holder to the next. They stay in their own process, with their streams to the actors' hosts, and
// the holder only passes frames on. So order, back-pressure and costs work from end to end. The end of a holder is the end of
// those streams, as that of a host would be: the sockets join again through the next holder, which has the same peer ID.

import type { HostPath, PathNews, PathRequest } from '../modules/connections/host-path.ts'
import { MAX_OUTPUT_BYTES } from '../modules/connections/limits.ts'
import type { Runtime } from '../runtime.ts'
import { type Channel, ChannelClosed, type IncomingRequest } from './channel.ts'
import type { Forwarder } from './forwarder.ts'
import type { AttachRequests } from './protocol.ts'

/** How long a leave waits for the actors to take the ends of its sockets. */
export const LAST_SOCKETS_MS = 1000

/** The holder's side of a path. It is in `served` until the process aborts its request, or ends. */
export function servePath(
  { runtime, channel, served }: { runtime: Runtime; channel: Channel; served: Map<number, HostPath> },
  { id, target, mayCreate }: AttachRequests['path'][0],
  { signal, back }: IncomingRequest<PathNews>,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const hear = (news: PathNews): void => {
    // A host repeats its frames until they are acknowledged, so those for a frozen process would fill the holder's memory.
    if (news.kind !== 'down' || channel.queued() < MAX_OUTPUT_BYTES) back(news).catch(() => {})
  }
  const path = runtime.connections.pathTo({ target: runtime.targetOf(target), mayCreate, hear, fail: reject })
  served.set(id, path)
  signal?.addEventListener('abort', () => resolve())
  path.look()
  return promise.finally(() => {
    served.delete(id)
    path.close()
  })
}

let paths = 0

/** The side of the process with the sockets. It waits for a holder, and lasts as long as that one. */
export function pathThrough(forwarder: Forwarder, { target, mayCreate, hear, fail }: PathRequest): HostPath {
  const [id, closed, { type, name, init }] = [++paths, new AbortController(), target]
  let channel: Channel | undefined
  let way: (PathNews & { kind: 'way' })['way'] = 'link'
  let queuedAtHolder = 0
  const showWay = (): void => hear({ kind: 'way', way: forwarder.isSilent ? 'none' : way })
  const ask = (body: AttachRequests['up'][0]): void =>
    void channel?.ask('up', { body, options: {} }).then(
      (bytes) => {
        queuedAtHolder = bytes as number
      },
      () => {}, // The request `path` reports the end of the channel.
    )
  return {
    look: () => {
      forwarder.listeners.add(showWay)
      forwarder
        .ask({
          kind: 'path',
          what: `a connection to ${target.key}`,
          body: (to) => {
            channel = to
            return { id, target: { type, name, init }, mayCreate }
          },
          back: (news) => {
            if (news.kind === 'way' || news.kind === 'found') way = news.kind === 'way' ? news.way : 'link'
            hear(news)
          },
          options: { signal: closed.signal },
          lasts: 'for ever',
          isOnce: true,
          isSubscription: true,
        })
        .catch((error) =>
          error instanceof ChannelClosed ? hear({ kind: 'waiting', why: forwarder.why }) : fail(error),
        )
    },
    send: (...frame) => ask({ id, frame }),
    queued: () => {
      ask({ id }) // Otherwise a large number would stay, and keep the stream from ever repeating a frame.
      return queuedAtHolder + (channel?.queued() ?? 0)
    },
    close: () => {
      forwarder.listeners.delete(showWay)
      closed.abort()
    },
  }
}
