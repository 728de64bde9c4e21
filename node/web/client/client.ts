// A client and its references, which turn what an app writes into the calls, watches and connections of a session.

import type { HasApi } from '../http/api.ts'
import { LISTS } from '../http/protocol.ts'
import { ResumingConnection } from './actor-connection.ts'
import { either } from './connection.ts'
import { badInput, encoded } from './error.ts'
import { CLIENT_OPTIONS, checkOptions, merged } from './options.ts'
import { overSocket, overSocketAlone } from './over-socket.ts'
import { overStream } from './over-stream.ts'
import { ClientSession } from './session.ts'
import type { Client, ClientCallOptions, ClientOptions } from './types.ts'
import { ClientWatches } from './watches.ts'

/**
 * `Gateway` is `typeof gateway`; import it with `import type`. Nothing is connected before the first use.
 *
 *     const room = createClient<Api>({ url: '/mesh', token }).actor('Room', 'lobby')
 *     await room.say('hello')
 */
export function createClient<Gateway extends HasApi = HasApi>(options: ClientOptions): Client<Gateway> {
  checkOptions(options, CLIENT_OPTIONS)
  const { url, token, transport, versions } = options
  const urls = [url].flat()
  if (urls.length === 0 || !urls.every((each) => typeof each === 'string'))
    throw badInput("createClient needs the gateway's url, or a list of them")
  const session = new ClientSession({
    urls,
    versions,
    connect:
      transport === undefined
        ? either(overSocket, overStream)
        : transport === 'http'
          ? overStream
          : overSocketAlone(),
    ...(transport === undefined && { connectWithCookies: overStream }),
    token: async () => (typeof token === 'function' ? await token() : token) ?? undefined,
  })
  const watches = new ClientWatches(session)

  const refOf = (type: string, name: string, options: ClientCallOptions): unknown => {
    const call = async (method: string, args: unknown[]) =>
      session.call({ type, name, method }, encoded(args), options)
    // As in the mesh, `ref.watch(…)` calls a method of that name.
    const callWatch = (...args: unknown[]) => call('watch', args)
    return withMethods(call, {
      '~key': `${session.id} ${type}/${name}`,
      connect: () => new ResumingConnection(session, type, name),
      watch: withMethods(
        (method, args) => watches.watch({ type, name, method }, encoded(args)),
        {},
        callWatch,
      ),
      with: (more: ClientCallOptions) => refOf(type, name, merged(options, more)),
    })
  }

  const listOf = (name: string, args: readonly unknown[], options: ClientCallOptions): unknown => {
    const page = { type: LISTS, name, method: 'page' }
    const count = { ...page, method: 'count' }
    return {
      page: async (paging = {}) => session.call(page, encoded([paging, ...args]), options),
      count: async () => session.call(count, encoded(args), options),
      watch: (paging = {}) => watches.watch(page, encoded([paging, ...args])),
      watchCount: () => watches.watch(count, encoded(args)),
      with: (more: ClientCallOptions) => listOf(name, args, merged(options, more)),
    }
  }

  return {
    actor(type, name) {
      // No path of a URL can have these names, nor half of a surrogate pair.
      if (typeof name !== 'string' || /^\.{0,2}$|\p{Cs}/u.test(name))
        throw badInput(`${JSON.stringify(name)} cannot be the name of an actor`)
      return refOf(type, name, {}) as never
    },
    list: (name, ...args) => listOf(String(name), args, {}) as never,
    loginChanged: () => session.loginChanged(),
    close: () => session.close(),
  }
}

/** Each name is a method, except those that JavaScript looks up when it awaits or prints an object. */
const withMethods = (
  invoke: (method: string, args: unknown[]) => unknown,
  members: object,
  target = members,
): unknown =>
  new Proxy(target, {
    get: (_, name) =>
      typeof name === 'symbol' || name in members || name === 'then' || name === 'toJSON'
        ? Reflect.get(members, name)
        : (...args: unknown[]) => invoke(name, args),
  })
