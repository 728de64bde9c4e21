// The library `ws`. It is loaded for the first WebSocket, so that a gateway without any starts sooner.

import type * as ws from 'ws'
import { must } from '../../../mesh/invariant.ts'

/** @types/ws lacks `Sender`. */
type WsLibrary = typeof ws & {
  readonly Sender: { frame(data: Uint8Array, options: { opcode: number; fin: boolean }): Uint8Array[] }
}

const OPCODES = { continuation: 0, text: 1, binary: 2 } as const

let library: WsLibrary | undefined

export async function loadWs(): Promise<WsLibrary> {
  library ??= (await import('ws')) as WsLibrary
  return library
}

/**
 * A frame in one buffer, for any number of sockets. `socket.send` would frame it anew for each, and write its header apart.
 * Without compression `ws` queues nothing, so its pings and its close keep their places among these frames.
 */
export function webSocketFrame(payload: Uint8Array, kind: keyof typeof OPCODES, fin: boolean): Uint8Array {
  const { Sender } = must(library, 'the library of an open WebSocket')
  return Buffer.concat(Sender.frame(payload, { opcode: OPCODES[kind], fin }))
}
