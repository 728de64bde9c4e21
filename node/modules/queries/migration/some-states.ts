// Reads a few stored states of a type as they are, for a class that has not met any yet.

import type { ActorKey } from '../../../../mesh/ids.ts'
import type { StateAndInit } from '../../../kernel/execute/migration.ts'
import { ChangeFeed } from '../feed/change-feed.ts'
import { decodeState } from '../feed/feed-service.ts'
import type { QueryParts } from '../parts.ts'

/** The stored states of the type's first `limit` actors, by name. See {@link statesOf}. */
export async function* someStates(
  parts: QueryParts,
  type: string,
  limit: number,
  ifTooLarge?: object,
): AsyncGenerator<readonly [ActorKey, StateAndInit]> {
  yield* statesOf(parts, type, await parts.firstActors(type, limit), ifTooLarge)
}

/**
 * One at a time, because they may be large. Leaves out actors that do not exist. `ifTooLarge` stands in for a state that no frame
 * can carry, and saves fetching that state.
 */
export async function* statesOf(
  parts: QueryParts,
  type: string,
  actors: readonly ActorKey[],
  ifTooLarge?: object,
): AsyncGenerator<readonly [ActorKey, StateAndInit]> {
  const feed = new ChangeFeed(parts, type, undefined)
  feed.skipsHugeStates = ifTooLarge !== undefined
  for (const actor of actors)
    for await (const [latest] of feed.latest([actor], { want: { kind: 'stored' }, isBackground: false })) {
      const content = latest?.[2]
      if (content?.state === undefined) continue
      const [state, fields, init] = content.state
      if (state.length > 0) yield [actor, decodeState(parts, actor, content)]
      else if (ifTooLarge) yield [actor, { state: ifTooLarge, version: content.version, fields, init }]
    }
}
