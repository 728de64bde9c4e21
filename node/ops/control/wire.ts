// What clients and servers of a local socket share: the readers of requests, and errors. An error carries its stable code, so
// that the command line can choose its exit code and say what to do.

import type { Duplex } from 'node:stream'
import { object, type ShapeFields, type ShapeReader, text, where } from '../../../checkpoint/shapes.ts'
import { MeshError } from '../../api/errors.ts'
import { toReadable } from './readable.ts'

/** Limits a request, such as a call with its arguments. Larger values belong in an app, not on a command line. */
export const MAX_BODY_BYTES = 16 * 1024 * 1024

/** The bytes of a file cross the socket in pieces of this size. */
export const PIECE_BYTES = 1024 * 1024

export const tooLargeRequest = (): MeshError<'TOO_LARGE'> =>
  new MeshError(
    'TOO_LARGE',
    `the request is larger than ${MAX_BODY_BYTES} bytes. Send the data in parts, or from an app`,
  )

export type FieldReaders = Readonly<Record<string, (value: unknown) => unknown>>
type OptionalIn<R extends FieldReaders> = {
  [K in keyof R]: R[K] extends { readonly isOptional: true } ? K : never
}[keyof R]
/** The body that these readers accept. `Absent`: what else an optional field may be. */
export type BodyOf<R extends FieldReaders, Absent = never> = {
  readonly [K in Exclude<keyof R, OptionalIn<R>>]: ReturnType<R[K]>
} & { readonly [K in OptionalIn<R>]?: Exclude<ReturnType<R[K]>, undefined> | Absent }

/** Takes a value from the body of a request, or throws WrongShape. `sent` is never set: it tells a client's compiler what to send. */
export type BodyReader<Sent, Value> = ((body: unknown) => Value) & { readonly sent?: Sent }

/** Reads these fields as one object, and drops all others. */
export const fields = <R extends FieldReaders>(readers: R): BodyReader<BodyOf<R, undefined>, BodyOf<R>> =>
  object(readers as unknown as ShapeFields<BodyOf<R>>)

/** Reads the value of one field. */
export function field<Name extends string, Value>(
  name: Name,
  read: ShapeReader<Value>,
): BodyReader<Record<Name, Value>, Value> {
  const readBody = object<Record<string, unknown>>({ [name]: read } as never)
  return (body) => readBody(body)[name] as Value
}

export const filled = text(Number.POSITIVE_INFINITY, 1)
export const positive = where<number>((value) => typeof value === 'number' && value > 0, 'a positive number')

/** One line of the answer to a stream. The last one has `done` or `error`. */
export interface WatchLine<Change> {
  readonly change?: Change
  readonly done?: true
  readonly error?: WireError
}

export interface WireError {
  readonly code: string
  readonly message: string
  /** For an error that a method threw: its class. */
  readonly className?: string
  readonly executed?: string
  readonly stack?: string
  readonly data?: unknown
  /** For errors of calls: the actor. */
  readonly actor?: string
  readonly cause?: WireError
  /** The inner errors of an AggregateError. */
  readonly errors?: readonly WireError[]
}

/** Depth of the chain of causes. Errors of actors are limited earlier. */
const MAX_CAUSES = 16

const textIn = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)

export function errorToWire(error: unknown, depth = 0): WireError {
  const fields = (typeof error === 'object' && error !== null ? error : {}) as Record<string, unknown>
  const className = textIn(fields['className'])
  const executed = textIn(fields['executed'])
  const stack = textIn(fields['remoteStack']) ?? textIn(fields['stack'])
  const data = toReadable(fields['data'])
  const actor = textIn(fields['actor'])
  const { cause, errors } = depth < MAX_CAUSES ? fields : {}
  return {
    code: textIn(fields['code']) ?? 'INTERNAL',
    message: textIn(fields['message']) ?? String(error),
    ...(className !== undefined && { className }),
    ...(executed !== undefined && { executed }),
    ...(stack !== undefined && { stack }),
    ...(data !== undefined && { data }),
    ...(actor !== undefined && { actor }),
    ...(cause !== undefined && { cause: errorToWire(cause, depth + 1) }),
    ...(Array.isArray(errors) && { errors: errors.map((each) => errorToWire(each, depth + 1)) }),
  }
}

/** An error as the node reported it, or as the socket failed (`NOT_RUNNING`, `NO_ANSWER`). */
export class ControlError extends Error {
  override name = 'ControlError'
  readonly code: string
  readonly wire: WireError

  constructor(wire: WireError) {
    super(wire.message)
    this.code = wire.code
    this.wire = wire
  }
}

/** Decodes an error body; anything else becomes an INTERNAL error that shows it. */
export function errorFromWire(body: unknown): ControlError {
  const wire = (body as { error?: WireError } | null)?.error
  if (typeof wire?.code === 'string' && typeof wire.message === 'string') return new ControlError(wire)
  return new ControlError({ code: 'INTERNAL', message: `unexpected answer: ${JSON.stringify(body)}` })
}

export const UPGRADE_PROTOCOL = 'actor-mesh'

/**
 * A connection after its upgrade, on either side. `head`: what came together with the headers. However it breaks, it
 * emits `close`, and needs no listener for errors.
 */
export function upgraded(socket: Duplex, head: Buffer): Duplex {
  socket.allowHalfOpen = false
  if (head.length > 0) socket.unshift(head)
  return socket.on('error', () => socket.destroy())
}
