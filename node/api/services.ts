// What an app gives to its actors besides their state: a mail client, a configuration, a pool of connections.

import { MeshError } from './errors.ts'

/**
 * The type of `this.context.services`. An app declares its members once:
 *
 *     declare module 'actor-mesh' {
 *       interface Services { mail: Mailer }
 *     }
 */
// biome-ignore lint/suspicious/noEmptyInterface: apps add to it, which a type alias would not allow
export interface Services {}

/**
 * The services, or a function that makes them when a peer starts. If its result has a method `[Symbol.asyncDispose]`, that
 * runs when the peer has closed, and gets 3 s.
 */
export type ServicesOption<Given = Services> = Given | (() => Given | Promise<Given>)

/** A pool that waits for a lost connection must not keep a process from ending. */
export const CLOSE_SERVICES_MS = 3000

export interface OpenServices {
  readonly services: Services | undefined
  readonly close: () => Promise<void>
}

/** Rejects with BAD_INPUT, whose cause is the error of the app's function. */
export async function openServices(given: ServicesOption<object> | undefined): Promise<OpenServices> {
  if (typeof given !== 'function') return { services: given as Services | undefined, close: async () => {} }
  let made: unknown
  try {
    made = await given()
  } catch (cause) {
    throw new MeshError(
      'BAD_INPUT',
      `the function "services" has failed, so the peer does not start: ${cause}`,
      {
        cause,
      },
    )
  }
  if (typeof made !== 'object' || made === null)
    throw new MeshError(
      'BAD_INPUT',
      `the function "services" returned ${typeof made}: write services: () => ({ mail })`,
    )
  return { services: made as Services, close: async () => Reflect.get(made, Symbol.asyncDispose)?.call(made) }
}

/** Throws BAD_STATE_CHANGE if there are none. */
export function needed(services: Services | undefined): Services {
  if (services !== undefined) return services
  throw new MeshError(
    'BAD_STATE_CHANGE',
    'there are no services here. Give them to defineMesh, createNode or createTestMesh, as in services: () => ({ mail }). An actor in a worker gets them if its module exports the result of defineMesh',
  )
}
