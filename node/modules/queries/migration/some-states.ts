// Reads a few stored states of a type as they are, for a class that has not met any yet.

import type { ActorKey } from '../../../../mesh/ids.ts'
import type { StateAndInit } from '../../../kernel/execute/migration.ts'
import { ChangeFeed } from '../feed/change-feed.ts'
import { decodeState } from '../feed/feed-service.ts'
import type { QueryParts } from '../parts.ts'

/** The stored states of the type's first `limit` actors, by name. */
export async function* someStates(
  parts: QueryParts,
  type: string,
  limit: number,
): AsyncGenerator<readonly [ActorKey, StateAndInit]> {
  yield* statesOf(parts, type, await parts.firstActors(type, limit))
}

/** One at a time, because they may be large. Leaves out actors that do not exist, and states that no frame can carry. */
export async function* statesOf(
  parts: QueryParts,
  type: string,
  actors: readonly ActorKey[],
): AsyncGenerator<readonly [ActorKey, StateAndInit]> {
  const feed = new ChangeFeed(parts, type, undefined)
  for (const actor of actors)
    for await (const [latest] of feed.latest([actor], { want: { kind: 'stored' }, isBackground: false })) {
      const content = latest?.[2]
      if (content?.state?.[0].length) yield [actor, decodeState(parts, actor, content)]
    }
}
