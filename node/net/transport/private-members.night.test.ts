// [private-members-checked], [changed-libp2p-fails-start], for the members that private-members.real.test.ts leaves out.

import { expect, test } from 'vitest'
import { expectMissed, start } from './test-support/changed-start.ts'

/** The package, a member, and the files that use it. */
const MEMBERS = [
  ['libp2p', 'dialTransportForMultiaddr', '/libp2p/dist/'],
  ['@libp2p/utils', 'onData', '/@libp2p/'],
  ['@libp2p/utils', 'send', '/abstract-stream-muxer.js'],
  ['@libp2p/utils', 'lengthDecoder', '/length-prefixed-decoder.js'],
  ['@libp2p/tcp', 'socket', '/tcp/dist/src/socket-to-conn.js'],
  ['@libp2p/tcp', 'server', '/tcp/dist/src/listener.js'],
  ['@libp2p/websockets', 'websocket', '/websocket-to-conn.js'],
  ['@libp2p/websockets', 'server', '/websockets/dist/src/listener.js'],
  ['@libp2p/noise', 'decoder', '/noise/dist/'],
  ['@libp2p/yamux', 'incomingStream', '/yamux/dist/'],
  ['@libp2p/yamux', 'recvWindowCapacity', '/yamux/dist/'],
  ['@libp2p/gossipsub', 'handlePeerReadStreamError', '/gossipsub/dist/'],
  ['@libp2p/mdns', 'serviceTag', '/mdns/dist/src/mdns.js'],
] as const

test.each(MEMBERS)('the start fails if %s has lost its %s', expectMissed)

test('the start fails if a member has another type', async () => {
  const edit = {
    file: '/yamux/dist/src/stream.js',
    from: '(?<=this.recvWindowCapacity = this.recvWindow;)',
    to: 'this.recvWindow += "";',
  }
  expect(await start({ edit })).toMatchObject({ message: expect.stringContaining('"recvWindow"') })
})
