// The client's side of a local socket (serve.ts): one request per connection, and errors as ControlError with the server's code.

import { connect, type Socket } from 'node:net'
import { resolve } from 'node:path'
import { readLocation } from './location.ts'
import { ControlError, errorFromWire } from './wire.ts'

/** The expected server, in words for errors. */
export interface SocketOwner {
  /** `the node in ./data`. */
  readonly what: string
  /** The whole sentence for the case that nobody answers. */
  readonly notRunning: string
}

interface Listener {
  /** Gets each line of a good answer, parsed. */
  heard(value: unknown): void
  ended(): void
  fail(error: unknown): void
}

export class ControlSocket {
  readonly #path: string
  readonly #owner: SocketOwner

  /** `directory`: where the socket is served. */
  constructor(directory: string, owner: SocketOwner) {
    this.#path = readLocation(directory)?.socket ?? resolve(directory, 'control.sock')
    this.#owner = owner
  }

  /** Resolves with the body of the answer. Rejects with a ControlError: the server's, NOT_RUNNING, NOT_ALLOWED or NO_ANSWER. */
  send(route: string, body: unknown, waitMs: number): Promise<unknown> {
    return new Promise((done, fail) => {
      const socket = this.#request(route, body, { heard: done, ended: () => done(undefined), fail })
      const deadline = setTimeout(() => {
        fail(this.#noAnswer(`did not answer within ${waitMs} ms`))
        socket.destroy()
      }, waitMs)
      socket.on('close', () => clearTimeout(deadline))
    })
  }

  /**
   * Requests an answer without an end, and calls back with each of its lines, parsed. Resolves when the signal is
   * aborted. Rejects with an error that the callback throws, and like {@link send}, also if the server ends the answer.
   */
  lines(route: string, body: unknown, heard: (line: unknown) => void, signal: AbortSignal): Promise<void> {
    return new Promise((done, fail) => {
      const ended = () => fail(this.#noAnswer('ended its answer'))
      const socket = this.#request(route, body, { heard, ended, fail })
      signal.addEventListener('abort', () => {
        done()
        socket.destroy()
      })
    })
  }

  /**
   * Asks in HTTP/1.0, so that the body of the answer is plain lines until the connection ends. Loading and running
   * node:http would take a tenth of the processor time of a command.
   */
  #request(route: string, body: unknown, { heard, ended, fail }: Listener): Socket {
    const sent = JSON.stringify(body) ?? ''
    const socket = connect({ path: this.#path })
    socket.write(`${route} HTTP/1.0\r\ncontent-length: ${Buffer.byteLength(sent)}\r\n\r\n${sent}`)
    let status: string | undefined
    let isInBody = false
    let rest = ''
    const read = (line: string): void => {
      status ??= line.split(' ')[1]
      if (!isInBody) isInBody = line === '\r'
      else if (line !== '' && status === '200') heard(this.#parse(line))
      else if (status !== '200') throw errorFromWire(line && this.#parse(line))
    }
    const guarded = (step: () => void): void => {
      try {
        step()
      } catch (error) {
        fail(error)
        socket.destroy()
      }
    }
    socket.setEncoding('utf8').on('data', (text: string) => {
      const lines = text.split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop()!
      guarded(() => lines.forEach(read))
    })
    socket.on('end', () =>
      guarded(() => {
        if (!isInBody) throw this.#noAnswer('broke off before its answer')
        read(rest)
        ended()
      }),
    )
    return socket.on('error', (error) => fail(this.#failure(error)))
  }

  #parse(line: string): unknown {
    try {
      return JSON.parse(line)
    } catch {
      throw this.#noAnswer('broke off in the middle of its answer')
    }
  }

  #failure(error: NodeJS.ErrnoException): ControlError {
    switch (error.code) {
      case 'ENOENT':
      case 'ENOTDIR':
      case 'ECONNREFUSED':
        return new ControlError({ code: 'NOT_RUNNING', message: this.#owner.notRunning })
      case 'EACCES':
      case 'EPERM':
        return new ControlError({
          code: 'NOT_ALLOWED',
          message: `${this.#owner.what} belongs to another user. Run this command as the user that started it`,
        })
      default:
        return this.#noAnswer(`broke off: ${error.message}`)
    }
  }

  #noAnswer(what: string): ControlError {
    return new ControlError({
      code: 'NO_ANSWER',
      message: `${this.#owner.what} ${what}; the request may have taken effect or not`,
    })
  }
}
