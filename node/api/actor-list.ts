// Lists of actors. They come in pages, so that neither a caller nor a peer has to hold all actors at once.

import type { ActorClass } from './actor.ts'
import type { ActorStatus } from './status.ts'

export const DEFAULT_PAGE = 100
/** A page is made in one go, and this many take a few milliseconds. */
export const LARGEST_PAGE = 1000

/** Which actors `node.admin.actors.list` lists. */
export interface ActorQuery {
  /** Only actors of this class, or of the type with this name. */
  readonly type?: ActorClass | string | undefined
  /** Only actors whose name begins with this text. Needs `type`. */
  readonly prefix?: string
  /** The `next` of the page before. Any peer takes it, at any later time. */
  readonly after?: string | undefined
  /** The most actors on the page, from 1 to 1,000. Default 100. */
  readonly limit?: number | undefined
  /** For looking into a broken mesh: gives the actors that are in reach, instead of waiting for all. Default false. */
  readonly allowPartial?: boolean | undefined
}

/** A part of a list of actors. */
export interface ActorPage {
  /** In the order of the strings `type/name`, as `<` compares them. */
  readonly actors: readonly ActorStatus[]
  /** Give it as `after` to get the next page. Undefined on the last one. */
  readonly next: string | undefined
  /** Only with `allowPartial`. Sentences: why actors may be missing from the page. Left out if it lacks no actor that had answered a call. */
  readonly unreadable?: readonly string[]
}
