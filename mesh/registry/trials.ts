// Finds work that ends its hosts: a call of an actor, or the start of its object. A lost host cannot say what it was
// doing, and most of that was harmless. So work that is retried is recorded here before it begins. If the next host is
// lost too, the registry knows what was running there.
//
//  B1 Only work that was on record at a lost host is blamed. Work that had ended there, or had not begun, is not.
//  B2 Work that was blamed before runs alone on its host (node/actors/activation/trials.ts). So if it is blamed again,
//     it was the cause, or it was chance. Then it is set aside: it is tried once more after a pause, and the pause
//     grows each time.
//  B3 The exception to B1: a call is on record while it waits for its actor to start, but only if it was never blamed.
//     So a call whose actor waits for its state can be blamed once, and is never set aside.
//  B4 A start needs no record after a first loss if the actor's last record there was a call: it had started. If it ends
//     the next host, that is the first loss with it, as for a new call.

import type { RegistryTable } from './state.ts'
import type { ActorWork, Command, CommandResult, ShardEntry, Trial, Work } from './types.ts'

/** Hosts that were lost while the work was on record. With the first loss, after which it was recorded, that makes three. */
export const MOST_LOST = 2
/**
 * The limit per shard, for work that was set aside and for other work. The oldest entries go, because each would cost
 * hosts to find again.
 */
const MAX_TRIALS = 1000

const done: CommandResult = { ok: true }

export const isSetAside = ({ lost }: Pick<Trial, 'lost'>): boolean => lost >= MOST_LOST
export const isSame = (a: Work, b: Work): boolean => a.method === b.method && a.args === b.args

const isOf = (trial: Trial, work: ActorWork): boolean => trial.actor === work.actor && isSame(trial, work)

const withTrials = (shard: ShardEntry, trials: readonly Trial[]): ShardEntry =>
  trials.length > 0 ? { ...shard, trials } : shard.trials ? { ...shard, trials: undefined } : shard

/** The work is about to run at its home. */
export function trying(table: RegistryTable, { boot, works }: Command & { kind: 'trying' }): CommandResult {
  for (const work of works) {
    const { actor: key, epoch, method, args } = work
    const shard = table.shards.servedBy(boot, key, epoch)
    if (!shard) continue
    const trials = shard.trials ?? []
    const known = trials.find((trial) => isOf(trial, work))
    const others = known ? trials.filter((trial) => trial !== known) : trials
    const trial: Trial = {
      method,
      args,
      lost: known?.lost ?? 0,
      lostAt: known?.lostAt ?? 0,
      epoch: shard.epoch,
      actor: key,
    }
    // A spread would leave room for 16 more in each of thousands of lists.
    table.shards.set(shard.key, withTrials(shard, newest(others.concat(trial))))
  }
  return done
}

const newest = (trials: readonly Trial[]): readonly Trial[] =>
  trials.length <= MAX_TRIALS
    ? trials
    : [
        ...trials.filter(isSetAside).slice(-MAX_TRIALS),
        ...trials.filter((trial) => !isSetAside(trial)).slice(-MAX_TRIALS),
      ]

/** The work has ended, and its host is still there. `lost`: the thread in which it ran is not. */
export function tried(
  table: RegistryTable,
  { boot, lostAt, works }: Command & { kind: 'tried' },
): CommandResult {
  for (const work of works) {
    const { actor: key, epoch } = work
    const shard = table.shards.servedBy(boot, key, epoch)
    if (!shard?.trials) continue
    const trials =
      lostAt === undefined
        ? shard.trials.filter((trial) => !isOf(trial, work))
        : shard.trials.map((trial) =>
            isOf(trial, work) ? { ...blamedOnce(trial, lostAt), epoch: 0 } : trial,
          )
    table.shards.set(shard.key, withTrials(shard, trials))
  }
  return done
}

const blamedOnce = (trial: Trial, lostAt: number): Trial => ({ ...trial, lost: trial.lost + 1, lostAt })

/** Blames what was on record because the actor's host was lost at this time of the wall clock (B1). */
export const blamed = (shard: ShardEntry, at: number): ShardEntry =>
  withTrials(
    shard,
    (shard.trials ?? []).map((trial) => (trial.epoch === shard.epoch ? blamedOnce(trial, at) : trial)),
  )
