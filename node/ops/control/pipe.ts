// The local socket on Windows: a named pipe. A pipe is in no directory, so the directory's permissions do not protect it.
// Every user can list its name, and can take that name once its server has died.
//
// So each server makes up two passwords, and keeps them in its directory. The client says the first, the server answers
// with the second, and only then does HTTP begin. Whoever takes a dead server's name hears a password that opens
// nothing any more, and cannot answer it.

import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { Server, Socket } from 'node:net'
import { object, text } from '../../../checkpoint/shapes.ts'

/** A client says its password as soon as it has connected. This leaves room for one whose event loop is busy. */
const PASSWORD_WAIT_MS = 30_000

export interface NamedPipe {
  readonly name: string
  readonly clientPassword: string
  readonly serverPassword: string
}
export const pipeShape = object<NamedPipe>({ name: text(), clientPassword: text(), serverPassword: text() })

export const usesPipes = (): boolean => process.platform === 'win32'

export function newPipe(): NamedPipe {
  const random = (): string => randomBytes(16).toString('hex')
  return { name: `\\\\.\\pipe\\actor-mesh-${random()}`, clientPassword: random(), serverPassword: random() }
}

/** From now on, the server's listeners get only connections that have said the password. */
export function demandPassword(server: Server, pipe: NamedPipe): void {
  const listeners = server.listeners('connection')
  server.removeAllListeners('connection').on('connection', async (socket) => {
    const deadline = setTimeout(() => socket.destroy(), PASSWORD_WAIT_MS).unref()
    const isClient = await says(socket.unref(), pipe.clientPassword)
    clearTimeout(deadline)
    // After the close, the password may come from somebody who has taken the name and heard it there.
    if (!isClient || !server.listening) return void socket.destroy()
    socket.ref().write(pipe.serverPassword)
    for (const listener of listeners) listener.call(server, socket)
  })
}

/** The client's half. It destroys a connection to anybody else. */
export async function isServerOf(pipe: NamedPipe, socket: Socket): Promise<boolean> {
  socket.write(pipe.clientPassword)
  if (await says(socket, pipe.serverPassword)) return true
  socket.destroy()
  return false
}

/** Nothing may follow a password, because each side waits for the other. */
function says(socket: Socket, password: string): Promise<boolean> {
  const expected = Buffer.from(password)
  let heard = Buffer.alloc(0)
  return new Promise((resolve) => {
    const hear = (chunk: Buffer): void => {
      heard = Buffer.concat([heard, chunk])
      if (heard.length < expected.length) return
      socket.off('data', hear)
      resolve(heard.length === expected.length && timingSafeEqual(heard, expected))
    }
    socket.on('data', hear)
    for (const event of ['end', 'error', 'close']) socket.once(event, () => resolve(false))
  })
}
