// A process without the mesh secret that pesters a peer on this machine, for a minute at most.

import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseAddress, tcpTarget } from '../../node/net/transport/addresses.ts'
import { Peers } from '../../node/net/transport/test-support/peers.ts'

const MOST_MS = 60_000
const GREETING = Buffer.from('\x13/multistream/1.0.0\n')
/** Just below the limit of a connection, so that libp2p reads all of it. */
const GARBAGE = Buffer.alloc(10_000, 0xff)

const open = new Set<Socket>()
let until = 0
let running: readonly Promise<void>[] = []

/** Resolves when the peer has closed the connection. */
function visit(address: string, act: (socket: Socket) => void): Promise<unknown> {
  const socket = connect({ host: '127.0.0.1', port: tcpTarget(parseAddress(address))!.port })
  open.add(socket.on('error', () => {}).resume())
  act(socket)
  return new Promise((resolve) => socket.once('close', () => resolve(open.delete(socket))))
}

const pour = (socket: Socket, bytes: Buffer): void =>
  void socket.write(bytes, (error) => error || setImmediate(pour, socket, bytes))

const afterGreeting = (act: (socket: Socket) => void) => (address: string) =>
  visit(address, (socket) => socket.once('data', () => act(socket)).write(GREETING))

async function newIdentity(address: string): Promise<void> {
  const peers = new Peers()
  const { network } = await peers.start()
  await network.connectTo([address], { timeoutMs: 2000 }).catch(() => {}) // its secret is wrong
  await peers.stop()
}

/** `pauseMs`: until a closed connection is opened again. */
export const ATTACKS = {
  '1,300 silent connections': {
    atOnce: 1300,
    pauseMs: 1000,
    once: (address: string) => visit(address, () => {}),
  },
  '12 send greetings without end': {
    atOnce: 12,
    pauseMs: 10,
    once: afterGreeting((socket) => pour(socket, Buffer.alloc(4000, GREETING))),
  },
  '30 send 0xff again and again': {
    atOnce: 30,
    pauseMs: 10,
    once: afterGreeting((socket) => socket.write(GARBAGE)),
  },
  'new identities without end': { atOnce: 4, pauseMs: 0, once: newIdentity },
}

export function begin({
  name,
  address,
}: {
  readonly name: keyof typeof ATTACKS
  readonly address: string
}): void {
  const { atOnce, pauseMs, once } = ATTACKS[name]
  until = performance.now() + MOST_MS
  running = Array.from({ length: atOnce }, async () => {
    while (performance.now() < until) {
      await once(address)
      await sleep(pauseMs)
    }
  })
}

export async function end(): Promise<void> {
  until = 0
  for (const socket of open) socket.destroy()
  await Promise.all(running)
}
