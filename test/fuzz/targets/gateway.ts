// What the clients of a gateway send.

import { ok } from 'node:assert'
import {
  decodeActorPath,
  decodeClientMessage,
  decodePath,
  decodeSession,
  decodeText,
  decodeValue,
  type Encoding,
} from '../../../node/web/http/decode.ts'
import { encodeValue } from '../../../node/web/http/encode.ts'
import { RequestRefused } from '../../../node/web/http/problems.ts'
import { encodeBody, encodeMessage } from '../../../node/web/http/protocol.ts'
import { type Targets, target } from '../target.ts'

const MAX_BYTES = 2 ** 16
const session = 'a-session-of-a-client'
const actor = { type: 'Room', name: 'lobby' }

// devalue names parts by their numbers, so a changed digit makes a cycle, a hole or a sparse list of these.
const doubled = (times: number): unknown => (times === 0 ? 'leaf' : Array(2).fill(doubled(times - 1)))
const values = [
  ['text', 1.5, null, { a: [true], __proto_: {} }],
  [new Map([[1n, new Set([new Date(0)])]]), Uint16Array.of(1, 2), Object.create(null)],
  [undefined, Number.NaN, -0, 4_000_000_000],
  doubled(8),
]

const ofText = (seeds: readonly string[], read: (text: string) => unknown, share = 10) =>
  target({
    seeds: seeds.map((seed) => Buffer.from(seed)),
    share,
    refusal: RequestRefused,
    read: (bytes) => read(decodeText(bytes)),
    // JSON writes each part as often as it occurs, and throws at a cycle. No value takes 32 characters for a byte.
    check: (value, { length }) => ok(encodeValue(value, 'json').length < 32 * (MAX_BYTES + length)),
  })

const ofValues = (encoding: Encoding, share: number) =>
  ofText(
    values.map((value) => encodeValue(value, encoding)),
    (text) => decodeValue(text, encoding, MAX_BYTES).value,
    share,
  )

export const gateway: Targets = {
  'gateway-json': ofValues('json', 20),
  'gateway-devalue': ofValues('devalue', 100),
  'gateway-messages': ofText(
    [
      encodeMessage({ kind: 'hello', session, token: 'token' }),
      encodeMessage({ kind: 'call', ...actor, n: 2, floor: 1, method: 'say' }, encodeBody(['hi'])),
      encodeMessage({ kind: 'watch', ...actor, id: 0, method: 'view' }, encodeBody([])),
      encodeMessage({ kind: 'connect', ...actor, id: 2, key: 0, attempt: 1, wasOpen: true }),
      encodeMessage({ kind: 'send', id: 2 }, encodeBody({ type: 'move' })),
      encodeMessage({ kind: 'close', id: 2, code: 4000, reason: 'bye' }),
      encodeMessage({ kind: 'end', id: 1 }),
    ],
    decodeClientMessage,
  ),
  'gateway-paths': ofText(['/Room/a%2Fb%C3%A4/say'], decodePath),
  'gateway-socket-paths': ofText(['/Room/a%2Fb%C3%A4'], decodeActorPath),
  'gateway-sessions': ofText([`${session},12,3`], decodeSession),
}
