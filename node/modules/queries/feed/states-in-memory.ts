// Gets the states of an export (export.ts) from the owners of their shards, as far as those have them in memory. That saves reading
// and replaying their records. The export reads all other actors from the journals of its moment.
//
// - [exported-state-ends-in-moment] The export names the last block that its moment has of each actor. An owner gives a state only
//   if the actor's last record is in that block. Otherwise the state could have a later change, and so half of a transaction.

import { decodeUser, encode } from '../../../../checkpoint/records/codec.ts'
import type { StateAndInit } from '../../../../checkpoint/records/replay.ts'
import { type ActorKey, type BootId, peerOfBoot } from '../../../../mesh/ids.ts'
import { type EncodedState, MOST_CACHED_BYTES } from '../../../kernel/storage/read/record-cache.ts'
import type { PastParts } from '../../past/parts.ts'
import { ANSWER_MS, type QueryParts } from '../parts.ts'
import { type ActorInBlock, NAMES_PER_BULK, STATES_IN_BLOCKS } from '../query-requests.ts'
import { decodeStates, encodeStates, type Latest } from './states-answer.ts'

/** An answer has no further state once it has this size. */
const ANSWER_BYTES = 4 * 1024 * 1024

/** Undefined unless the actor is small, and has no tasks, which an export would have to count or resolve. */
function stateInBlock(
  { hosting, reader }: QueryParts,
  [actor, journal, block]: ActorInBlock,
): Omit<EncodedState, 'hasNoTasks'> | undefined {
  const { activation, last, written } = hosting().host.residents.inMemory(actor) ?? {}
  if (!last || last.absence || written?.sequence !== last.sequence) return undefined
  if (written.journal !== journal || written.blocks.at(-1) !== block) return undefined // [exported-state-ends-in-moment]
  const log = activation?.log.isLoaded ? activation.log.now : undefined
  if (log === undefined) {
    const cached = reader.records.stateOf(actor, written)
    return cached?.hasNoTasks ? cached : undefined
  }
  const { taskQueue, bytes, version, fields, init } = log
  if (bytes > MOST_CACHED_BYTES || !taskQueue.onlyWaits || taskQueue.alarmCount > 0) return undefined
  return { state: encode(log.state), version, fields, init }
}

/** The answer to {@link STATES_IN_BLOCKS}. */
export function statesInBlocks(parts: QueryParts, actors: readonly ActorInBlock[]): Uint8Array {
  let bytes = 0
  const found = actors.map((actor): Latest | null => {
    const stored = bytes < ANSWER_BYTES ? stateInBlock(parts, actor) : undefined
    if (stored === undefined) return null
    const { state, version, fields, init } = stored
    bytes += state.length + (init?.length ?? 0)
    return [0, 0, { version, state: [state, fields, init] }]
  })
  return encodeStates(found)
}

/** The requests of one export. */
export class StatesInMemory {
  /** The size of all answers so far. */
  bytes = 0
  readonly #parts: PastParts
  /** The owners that have failed to answer. Each further batch would wait for the same time-out. */
  readonly #failed = new Set<BootId>()

  constructor(parts: PastParts) {
    this.#parts = parts
  }

  /** The states of some of these actors, each as of the end of its block. */
  async of(actors: readonly ActorInBlock[]): Promise<ReadonlyMap<ActorKey, StateAndInit>> {
    const { shards } = this.#parts.mesh.registry!
    const found = new Map<ActorKey, StateAndInit>()
    const byOwner = Map.groupBy(actors, ([actor]) => shards.of(actor)?.owner)
    await Promise.all(
      Array.from(byOwner, async ([owner, its]) => {
        while (owner && its.length > 0 && !this.#failed.has(owner))
          await this.#ask(owner, its.splice(0, NAMES_PER_BULK), found)
      }),
    )
    return found
  }

  async #ask(
    owner: BootId,
    actors: readonly ActorInBlock[],
    found: Map<ActorKey, StateAndInit>,
  ): Promise<void> {
    const { mesh, makeRef } = this.#parts
    const answer = await mesh
      .ask(peerOfBoot(owner), STATES_IN_BLOCKS, actors, ANSWER_MS)
      .catch(() => undefined)
    if (answer === undefined) return void this.#failed.add(owner)
    this.bytes += answer.length
    await mesh.background.spendAwaited('backup', actors.length, answer.length)
    for (const [n, latest] of decodeStates(answer).entries()) {
      const content = latest?.[2]
      if (content?.state === undefined) continue
      const [state, fields, init] = content.state
      found.set(actors[n]![0], {
        state: decodeUser(state, makeRef) as object,
        version: content.version,
        fields,
        init,
      })
    }
  }
}
