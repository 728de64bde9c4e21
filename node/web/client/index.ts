// `actor-mesh/client`: calls, watches and connects to actors through a gateway. Browsers load it, so it uses nothing of Node.js.
//
//     const room = createClient<Api>({ url: '/mesh', token }).actor('Room', 'lobby')
//     await room.say('hello')
//     for await (const view of room.watch.view()) show(view)

export type { Paging } from '../http/api.ts'
export { createClient } from './client.ts'
export { ClientError } from './error.ts'
export type {
  Client,
  ClientCallOptions,
  ClientConnection,
  ClientConnectionEnd,
  ClientConnectionStatus,
  ClientList,
  ClientOptions,
  ClientPage,
  ClientRef,
  ClientWatch,
  ClientWatchState,
} from './types.ts'
