// Limits the data from a connection before its peer has proven the mesh secret. Until then libp2p's own parts read it,
// some of them byte by byte: 400 kB of 0xff blocked the event loop for seconds.
//
// - [unauthenticated-byte-limit] All streams of such a connection together may bring UNAUTHENTICATED_BYTES. A packet beyond
//   that ends the connection.
// - [unauthenticated-reads-yield] In one turn of the event loop, libp2p reads UNAUTHENTICATED_TURN_BYTES of all such
//   connections. They take turns.

import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'
import { PACKET_COST, UNAUTHENTICATED_BYTES, UNAUTHENTICATED_TURN_BYTES } from '../limits.ts'
import { privateMembers } from '../private-members.ts'

const SLICE_BYTES = UNAUTHENTICATED_TURN_BYTES / 4

/** A connection of one of libp2p's transports. These members are private, and guarded.ts checks the optional ones. */
export interface RawConnection extends MultiaddrConnection {
  /** Only TCP has it. */
  readonly socket?: Socket
  readonly websocket?: EventTarget
  onData(data: Pick<Uint8Array, 'subarray'>): void
}

/** The data of one connection that libp2p has not read yet. */
interface UnreadData {
  readonly slices: Uint8Array[]
  readonly read: (slice: Uint8Array) => void
}

/** Callbacks that lift a connection's limits. Keyed by `timeline`, which libp2p's raw and upgraded connection share. */
const limited = new WeakMap<object, () => void>()
const watchers = new WeakMap<Socket, () => void>()
/** In the order of their turns. All peers of a process share them, as they share the event loop. */
const backlogs = new Set<UnreadData>()
let readInTurn = 0

/** muxer.ts does not limit their streams, because a member opens a stream for each circuit. */
export const trustedMuxers = new WeakSet<object>()

/** Calls back when the peer at this socket has proven the secret. */
export const whenTrusted = (socket: Socket, trusted: () => void): void => void watchers.set(socket, trusted)

/** The number of bytes that an unauthenticated packet counts as. */
export const costOf = (packet: Uint8Array): number => Math.max(PACKET_COST, packet.byteLength)

/** The connection's peer has proven the secret. */
export function trust(connection: Connection): void {
  trustedMuxers.add(privateMembers<{ muxer: object }>(connection, 'libp2p', { muxer: 'object' }).muxer)
  limited.get(connection.timeline)?.()
}

/** Called for each connection before anything is read from it. */
export function distrust(given: MultiaddrConnection, socket?: Socket): MultiaddrConnection {
  const connection = given as RawConnection
  const { onData } = privateMembers<Pick<RawConnection, 'onData'>>(given, '@libp2p/utils', {
    onData: 'function',
  })
  const read = (slice: Uint8Array): void => {
    if (connection.status === 'open') onData.call(connection, slice)
  }
  const backlog: UnreadData = { slices: [], read }
  let left = UNAUTHENTICATED_BYTES
  connection.onData = (parts) => {
    const data = parts.subarray()
    left -= costOf(data)
    if (left < 0) return connection.abort(new Error('too much from a peer that has not proven the secret')) // [unauthenticated-byte-limit]
    for (let at = 0; at < data.length; at += SLICE_BYTES)
      backlog.slices.push(data.subarray(at, at + SLICE_BYTES))
    backlogs.add(backlog)
    readBacklogs()
  }
  limited.set(connection.timeline, () => {
    limited.delete(connection.timeline)
    connection.onData = onData
    for (const slice of backlog.slices.splice(0)) read(slice)
    if (socket !== undefined) watchers.get(socket)?.()
  })
  return connection
}

function readBacklogs(): void {
  for (const backlog of backlogs) {
    if (readInTurn >= UNAUTHENTICATED_TURN_BYTES) return // [unauthenticated-reads-yield]
    backlogs.delete(backlog)
    const slice = backlog.slices.shift()
    if (slice === undefined) continue
    backlogs.add(backlog)
    if (readInTurn === 0) setImmediate(beginTurn)
    readInTurn += costOf(slice)
    backlog.read(slice)
  }
}

function beginTurn(): void {
  readInTurn = 0
  readBacklogs()
}
