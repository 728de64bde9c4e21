// The requests behind `mesh call`: a call that its client can cancel, a send, and a watch.
//
// - [hang-up-cancels-no-call] Only `POST /v1/call/cancel` cancels a call, and a client that hangs up does not. Otherwise a broken
//   ssh session, or a dashboard that stops waiting, would end a computation of hours. The cancelled request still gets its answer,
//   so the client can say what has become of the call.

import { list, optional } from '../../../checkpoint/shapes.ts'
import { MeshError } from '../../api/errors.ts'
import type { MeshNode } from '../../api/node.ts'
import { invokeOf } from '../../kernel/call/ref.ts'
import { toReadable } from './readable.ts'
import { route, stream } from './serve.ts'
import { fromArgument } from './tagged.ts'
import { filled, positive } from './wire.ts'

const call = { type: filled, name: filled, method: filled, args: list(fromArgument) }
const timeoutMs = optional(positive)

/** `result` is left out if the method returned undefined. */
const resultOf = (value: unknown): { readonly result: unknown } => ({ result: toReadable(value) })

export function callRoutes(node: Pick<MeshNode, 'actor' | 'call' | 'admin'>) {
  /** The calls without an answer, by the IDs that their clients have chosen. */
  const running = new Map<string, AbortController>()
  return {
    'POST /v1/call': route(
      { ...call, timeoutMs, id: optional(filled) },
      async ({ type, name, method, args, id, ...options }) => {
        const cancellation = new AbortController()
        if (id !== undefined) running.set(id, cancellation)
        try {
          return resultOf(
            await node.call(type, name, method, args, { ...options, signal: cancellation.signal }),
          )
        } finally {
          if (id !== undefined) running.delete(id)
        }
      },
    ),
    /** `isFound` is false if the call has ended, or has not arrived yet. */
    'POST /v1/call/cancel': route({ id: filled }, ({ id }) => {
      const cancellation = running.get(id)
      cancellation?.abort()
      return { isFound: cancellation !== undefined }
    }),
    /** Answers once the send is stored. */
    'POST /v1/call/send': route({ ...call, timeoutMs }, ({ type, name, method, args, ...options }) => {
      // A send waits for a host with its class. So a mistyped type would be reported only minutes later, as a dead letter.
      if (!node.admin.members.list().some(({ types }) => types.includes(type)))
        throw new MeshError('UNKNOWN_TYPE', `no peer has a class ${type}. "mesh status" shows the types`)
      return invokeOf(node.actor(type, name)).send(method, args, options)
    }),
    'POST /v1/call/watch': stream(
      call,
      ({ type, name, method, args }, signal) =>
        invokeOf(node.actor(type, name)).watch(method, args, { signal }),
      resultOf,
    ),
  }
}
