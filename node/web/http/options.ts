// What an app tells its gateway, and the limits on what clients can hold and send.

import { BadInputError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import type { ExposedActors, UserOf } from './expose.ts'

/** Limits of one gateway. */
export interface GatewayLimits {
  /** Of a body or a message. A part that occurs twice counts twice. Default 1 MiB. */
  readonly maxMessageBytes: number
  /** What is read from one WebSocket; more has to wait. A message counts as 1 KiB at least. Default 1 MiB. */
  readonly maxBytesPerSecond: number
  /** Unanswered calls of one WebSocket. Default 64. */
  readonly maxCalls: number
  /** Watches and presences of one WebSocket. Default 100. */
  readonly maxWatches: number
  /** WebSockets, event streams and unanswered requests. Default 10,000. */
  readonly maxConnections: number
  /** The same for one user. Default 128. */
  readonly maxConnectionsPerUser: number
  /** Time for a client to send a body, or its token. Default 10,000. */
  readonly sendTimeoutMs: number
  /** A client that reads nothing for this long is gone. Default 30,000. */
  readonly readTimeoutMs: number
  /** How often `user` and `allow` are asked again about a WebSocket or an event stream. Default 600,000. */
  readonly renewMs: number
}

/** Options of `createGateway`. */
export interface GatewayOptions<Actors extends ExposedActors = ExposedActors> {
  /**
   * Says who sends a request, from its URL and headers: plain data with an `id`, or nothing for the answer 401. It must
   * be equal for each request of the user, because a repeated call needs the same arguments.
   */
  readonly user: (
    request: Request,
  ) => NoInfer<UserOf<Actors> | null | undefined | Promise<UserOf<Actors> | null | undefined>>
  /** What clients can reach, by its names in URLs: `{ Chat: expose(Chat, …) }`. */
  readonly actors: Actors
  /** The beginning of the gateway's URLs. Default `/mesh`. */
  readonly path?: string
  /** Other sites whose pages may use the gateway, with their user's cookies, such as `https://example.com`. Default: none. */
  readonly origins?: readonly string[]
  readonly limits?: Partial<GatewayLimits>
  /** Gets each error that a client sees only as `INTERNAL`. Default: `console.error`. */
  readonly onError?: (error: unknown) => void
}

export type Settings = Required<GatewayOptions> & { readonly limits: GatewayLimits }

const LIMITS: GatewayLimits = {
  maxMessageBytes: 2 ** 20,
  maxBytesPerSecond: 2 ** 20,
  maxCalls: 64,
  maxWatches: 100,
  maxConnections: 10_000,
  maxConnectionsPerUser: 128,
  sendTimeoutMs: 10_000,
  readTimeoutMs: 30_000,
  renewMs: 600_000,
}

/** A longer timer fires at once. */
const MAX_LIMIT = 2 ** 31 - 1

const printError = (error: unknown): void => console.error('actor-mesh: a request has failed:', error)

/** Throws BadInputError. */
export function settingsOf(options: GatewayOptions): Settings {
  if (typeof options?.user !== 'function' || typeof options.actors !== 'object' || options.actors === null)
    throw new BadInputError(
      'a gateway needs { user: (request) => ({ id }), actors: { Chat: expose(Chat, …) } }',
    )
  const { user, actors, path = '/mesh', origins = [], onError = printError } = options
  const limits = { ...LIMITS, ...options.limits }
  checkNames(limits, LIMITS, 'limits')
  for (const [name, limit] of Object.entries(limits))
    if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT)
      throw new BadInputError(`limits.${name} is ${limit}: give a whole number from 1 to ${MAX_LIMIT}`)
  if (URL.parse(path, 'http://host')?.pathname !== path)
    throw new BadInputError(`path is "${path}": give the path of a URL, such as /mesh`)
  for (const origin of origins)
    if (!/^[a-z][\w+.-]*:\/\/[^\s/*]+$/.test(origin))
      throw new BadInputError(
        `origins has "${origin}": name each site without a path, such as https://example.com`,
      )
  const settings = { user, actors, path: path.replace(/\/$/, ''), origins, limits, onError }
  checkNames(options, settings, 'options')
  return settings
}
