// The client's side of a local socket (serve.ts): one request per connection, and errors as ControlError with the server's code.

import { type ClientRequest, type IncomingMessage, request } from 'node:http'
import { connect } from 'node:net'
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
      const outgoing = this.#request(route, (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', (error) => fail(this.#failure(error)))
        response.on('end', () => {
          clearTimeout(deadline)
          const answer = parse(Buffer.concat(chunks).toString('utf8'))
          if (response.statusCode === 200) done(answer)
          else fail(errorFromWire(answer))
        })
      })
      const deadline = setTimeout(() => {
        fail(this.#noAnswer(`did not answer within ${waitMs} ms`))
        outgoing.destroy()
      }, waitMs)
      outgoing.on('error', (error) => {
        clearTimeout(deadline)
        fail(this.#failure(error))
      })
      if (body !== undefined) outgoing.write(JSON.stringify(body))
      outgoing.end()
    })
  }

  /**
   * Requests an answer without an end, and calls back with each of its lines, parsed. Resolves when the signal is
   * aborted. Rejects with an error that the callback throws, and like {@link send}, also if the server ends the answer.
   */
  lines(route: string, body: unknown, heard: (line: unknown) => void, signal: AbortSignal): Promise<void> {
    const { createInterface } = process.getBuiltinModule('node:readline')
    return new Promise((done, fail) => {
      const outgoing = this.#request(route, (response) => {
        const lines = createInterface({ input: response })
        lines.on('line', (line) => {
          const value = parse(line)
          try {
            if (response.statusCode === 200) heard(value)
            else fail(errorFromWire(value))
          } catch (error) {
            fail(error)
          }
        })
        lines.on('error', (error) => fail(this.#failure(error))) // of the response
        lines.on('close', () => fail(this.#noAnswer('ended its answer')))
      })
      outgoing.on('error', (error) => fail(this.#failure(error)))
      signal.addEventListener('abort', () => {
        done()
        outgoing.destroy()
      })
      outgoing.end(JSON.stringify(body))
    })
  }

  #request(route: string, answered: (response: IncomingMessage) => void): ClientRequest {
    const [method, path] = route.split(' ')
    // Not `socketPath`: its agent takes a tenth of the processor time of a command.
    return request({ createConnection: () => connect({ path: this.#path }), method, path }, answered)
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

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
