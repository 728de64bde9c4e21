// How the rude users of the trials talk to a gateway: without our client, which would keep to the gateway's limits.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import { constants, setPriority } from 'node:os'
import { json } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import { WebSocket } from 'ws'
import {
  type ClientMessage,
  encodeBody,
  encodeMessage,
  type Problem,
  SUBPROTOCOL,
} from '../../node/web/http/protocol.ts'
import { sleep } from './trial.ts'

export const SOCKET_MS = 10_000

/** Resolves with `ok`, or with the status and the code of the refusal. A Buffer is sent as it is. */
export function postTo(
  url: string,
  cookie: string,
  args: unknown[] | Buffer,
  more: Readonly<Record<string, string>> = {},
): Promise<string> {
  const headers = { authorization: `Bearer ${cookie}`, 'mesh-encoding': 'devalue', ...more }
  return new Promise((resolve, reject) => {
    request(url, { method: 'POST', headers }, (response) =>
      resolve(
        response.statusCode === 200
          ? finished(response.resume()).then(() => 'ok')
          : json(response).then((problem) => `${response.statusCode} ${(problem as Problem).code}`),
      ),
    )
      .on('error', reject)
      .end(Array.isArray(args) ? encodeBody(args) : args)
  })
}

export type Send = (message: ClientMessage, body?: unknown) => void
export type SocketUse = (send: Send, socket: WebSocket) => void

/** Without `use`, the socket stays silent. Resolves with the kind of the first answer. */
export async function connectTo(url: string, token: string, use?: SocketUse): Promise<string> {
  const socket = new WebSocket(url, SUBPROTOCOL).on('error', () => {})
  const send: Send = (message, body) =>
    socket.send(encodeMessage(message, body === undefined ? undefined : encodeBody(body)))
  await once(socket, 'open')
  let kind = 'silent'
  if (use !== undefined) {
    send({ kind: 'hello', session: randomUUID(), token })
    kind = JSON.parse(String(await once(socket, 'message').then(([data]) => data)).split('\n')[0]!).kind
    if (kind === 'welcome') use(send, socket)
  }
  if (kind !== 'closing') await sleep(SOCKET_MS)
  socket.terminate()
  return kind
}

export type Attacks = Record<string, readonly [connections: number, attempt: (n: number) => Promise<string>]>

const counts: Record<string, Record<string, number>> = {}

/** Repeats the attacks whose names match `only`, until the process ends. */
export function repeatAll(attacks: Attacks, only: string): void {
  setPriority(constants.priority.PRIORITY_LOW) // A real attacker has processors of its own.
  for (const [name, [connections, attempt]] of Object.entries(attacks)) {
    if (!new RegExp(only).test(name)) continue
    const count: Record<string, number> = {}
    counts[name] = count
    const repeat = async (n: number): Promise<never> => {
      for (;;) {
        const answer = await attempt(n).catch(() => 'broken')
        count[answer] = (count[answer] ?? 0) + 1
      }
    }
    for (let n = 0; n < connections; n++) void repeat(n)
  }
}

/** How often each attack got each answer. */
export const answers = (): typeof counts => counts
