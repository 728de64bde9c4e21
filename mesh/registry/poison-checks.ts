// Finds work that ends its hosts: a call of an actor, or the start of its object. A lost host cannot say what it was
// doing, and most of that was harmless. So work that is retried is recorded here before it begins. If the next host is
// lost too, the registry knows what was running there.
//
// - [blame-only-running-work] Only work that was on record at a lost host is blamed. Work that had ended there, or had
//   not begun, is not.
// - [suspect-runs-alone] Work that was blamed before runs alone on its host (node/actors/activation/poison-checks.ts).
//   So if it is blamed again, it was the cause, or it was chance. Then it is quarantined: it is tried once more after a
//   pause, and the pause grows each time.
// - [waiting-call-blamed-once] The exception to [blame-only-running-work]: a call is on record while it waits for its
//   actor to start, but only if it was never blamed. So a call whose actor waits for its state can be blamed once, and
//   is never quarantined.
// - [proven-start-skips-check] A start needs no record after a first loss if the actor's last record there was a call:
//   it had started. If it ends the next host, that is the first loss with it, as for a new call.

import type { RegistryTable } from './state.ts'
import type { ActorWork, Command, CommandResult, PoisonCheck, ShardEntry, Work } from './types.ts'

/** Hosts that were lost while the work was on record. With the first loss, after which it was recorded, that makes three. */
export const MOST_LOST = 2
/**
 * The limit per shard, for work that was quarantined and for other work. The oldest entries go, because each would cost
 * hosts to find again.
 */
const MAX_POISON_CHECKS = 1000

const done: CommandResult = { ok: true }

export const isQuarantined = ({ lost }: Pick<PoisonCheck, 'lost'>): boolean => lost >= MOST_LOST
export const isSame = (a: Work, b: Work): boolean => a.method === b.method && a.args === b.args

const isOf = (poisonCheck: PoisonCheck, work: ActorWork): boolean =>
  poisonCheck.actor === work.actor && isSame(poisonCheck, work)

const withPoisonChecks = (shard: ShardEntry, poisonChecks: readonly PoisonCheck[]): ShardEntry =>
  poisonChecks.length > 0
    ? { ...shard, poisonChecks }
    : shard.poisonChecks
      ? { ...shard, poisonChecks: undefined }
      : shard

/** The work is about to run at its owner. */
export function trying(table: RegistryTable, { boot, works }: Command & { kind: 'trying' }): CommandResult {
  for (const work of works) {
    const { actor: key, epoch, method, args } = work
    const shard = table.shards.servedBy(boot, key, epoch)
    if (!shard) continue
    const poisonChecks = shard.poisonChecks ?? []
    const known = poisonChecks.find((poisonCheck) => isOf(poisonCheck, work))
    const others = known ? poisonChecks.filter((poisonCheck) => poisonCheck !== known) : poisonChecks
    const poisonCheck: PoisonCheck = {
      method,
      args,
      lost: known?.lost ?? 0,
      lostAt: known?.lostAt ?? 0,
      epoch: shard.epoch,
      actor: key,
    }
    // A spread would leave room for 16 more in each of thousands of lists.
    table.shards.set(shard.key, withPoisonChecks(shard, newest(others.concat(poisonCheck))))
  }
  return done
}

const newest = (poisonChecks: readonly PoisonCheck[]): readonly PoisonCheck[] =>
  poisonChecks.length <= MAX_POISON_CHECKS
    ? poisonChecks
    : [
        ...poisonChecks.filter(isQuarantined).slice(-MAX_POISON_CHECKS),
        ...poisonChecks.filter((poisonCheck) => !isQuarantined(poisonCheck)).slice(-MAX_POISON_CHECKS),
      ]

/** The work has ended, and its host is still there. `lost`: the thread in which it ran is not. */
export function tried(
  table: RegistryTable,
  { boot, lostAt, works }: Command & { kind: 'tried' },
): CommandResult {
  for (const work of works) {
    const { actor: key, epoch } = work
    const shard = table.shards.servedBy(boot, key, epoch)
    if (!shard?.poisonChecks) continue
    const poisonChecks =
      lostAt === undefined
        ? shard.poisonChecks.filter((poisonCheck) => !isOf(poisonCheck, work))
        : shard.poisonChecks.map((poisonCheck) =>
            isOf(poisonCheck, work) ? { ...blamedOnce(poisonCheck, lostAt), epoch: 0 } : poisonCheck,
          )
    table.shards.set(shard.key, withPoisonChecks(shard, poisonChecks))
  }
  return done
}

const blamedOnce = (poisonCheck: PoisonCheck, lostAt: number): PoisonCheck => ({
  ...poisonCheck,
  lost: poisonCheck.lost + 1,
  lostAt,
})

/** Blames what was on record because the actor's host was lost at this time of the wall clock [blame-only-running-work]. */
export const blamed = (shard: ShardEntry, at: number): ShardEntry =>
  withPoisonChecks(
    shard,
    (shard.poisonChecks ?? []).map((poisonCheck) =>
      poisonCheck.epoch === shard.epoch ? blamedOnce(poisonCheck, at) : poisonCheck,
    ),
  )
