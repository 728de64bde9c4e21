// Some built-in actors keep data of the app that no deletion removes. A requested erasure first removes that data from their
// states, and then rewrites their earlier states like those of deleted actors.
//
// Say that a transaction with a key returns Ada's address, and that Ada is deleted an hour later. Its receipt keeps that result
// for repeats. Nothing shows whose data a result has, because the function may have read it anywhere. So all results go.
//
// - [erasure-empties-receipts] A receipt keeps its key when it loses its result, so a repeat fails instead of running again.

import { actorKey } from '../../../mesh/ids.ts'
import { shardsOfType } from '../../../mesh/registry/migrations.ts'
import { hasCode } from '../../api/errors.ts'
import { makeTarget } from '../../kernel/call/target.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import { SETTLE_MS } from '../../kernel/task-queue/limits.ts'
import { hasResult, type Receipt } from '../../kernel/transaction/app-transactions.ts'
import { KV_TYPE, OUTBOX_TYPE, RECEIPTS_TYPE } from '../../kernel/type/reserved.ts'
import { sleep } from '../../ports/timing.ts'
import { shardNames } from '../kv/limits.ts'
import type { Queries } from '../queries/queries.ts'

/** Enough for the calls to share blocks of a journal, and few enough to leave room for the app's calls. */
const CALLS_AT_A_TIME = 64

/** Rejects like a call. */
export async function eraseKeptData(
  { mesh, client, clock, types }: KernelParts,
  queries: Queries,
): Promise<void> {
  const erase = (type: string, names: readonly string[]): Promise<unknown> =>
    Promise.all(
      names.map((name) =>
        client
          .call(makeTarget(type, name, types.find(type), []), 'erase', [], { mustExist: true })
          .catch((error: unknown) => hasCode(error, 'NOT_FOUND') || Promise.reject(error)),
      ),
    )
  await mesh.catchUp()
  // The app's outboxes keep a delivered send for this long, and its target may be a deleted actor.
  if (shardsOfType(mesh.registry!, OUTBOX_TYPE).length > 0) await sleep(clock, SETTLE_MS)
  await erase(
    KV_TYPE,
    shardNames.filter((name) => mesh.registry!.shards.has(actorKey(KV_TYPE, name))),
  )
  if (shardsOfType(mesh.registry!, RECEIPTS_TYPE).length === 0) return
  const names: string[] = []
  for await (const { name, state } of queries.builtInStates(types.find(RECEIPTS_TYPE)!)) {
    if (hasResult(state as Receipt['state'] | undefined)) names.push(name)
    if (names.length === CALLS_AT_A_TIME) await erase(RECEIPTS_TYPE, names.splice(0))
  }
  await erase(RECEIPTS_TYPE, names)
}
