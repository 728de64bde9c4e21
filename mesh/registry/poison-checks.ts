// Detects poison messages: calls or actor starts that crash their host. A lost host cannot say what it was doing, and
// most of that was harmless. So work that is retried is registered here before it begins. If the next host is lost too,
// the registry knows what was running there.
//
// - [blame-only-running-work] Only work that was registered at a lost host is blamed. Work that had ended there, or had
//   not begun, is not. A registration fades, with all earlier blame, once its run has lasted for a minute, because long work
//   meets crashes by chance. Each fading doubles that time, so slow poison is blamed too, after a few more crashes.
// - [quarantine-is-a-pause] Work that was there at three crashes is quarantined. That can be chance, or the fault of a
//   neighbour. So it runs again after a pause, which grows with each further crash, and one good run clears it.
// - [waiting-call-blamed-once] The exception to [blame-only-running-work]: a call is registered while it waits for its
//   actor to start, but only if it was never blamed. So a call whose actor waits for its state can be blamed once, and is
//   never quarantined.
// - [proven-start-skips-check] After a first crash, a start needs no poison check if the actor's last record was a call,
//   which proves that it had started. If it crashes the next host, that counts as its first crash. An actor that may
//   have been passivated since has that proof only from the lost host, only without `onActivate`, and only
//   if it starts for new calls.

import { type ActorKey, typeOfActor } from '../ids.ts'
import { LAWS_VERSION } from '../versions.ts'
import type { RegistryTable } from './state.ts'
import type {
  ActorWork,
  Command,
  CommandResult,
  HostWork,
  PoisonCheck,
  RegistryState,
  ShardEntry,
} from './types.ts'

/** Crashes during a poison check before the work is quarantined. With the crash that began the check, that makes three. */
export const MOST_LOST = 2
/** The count of work that has met another crash after its quarantine. Work that its host has named begins here. */
export const RELAPSED_LOST = MOST_LOST + 1
/** Work that meets a crash after each of three quarantines, minutes apart, does not do so by chance. */
const PROVEN_LOST = MOST_LOST + 3
/**
 * The limit per shard, for quarantined and other work each. It is high, because finding an evicted entry again costs
 * crashes.
 */
const MAX_POISON_CHECKS = 1000

/** How long a run lasts before its registration first fades. Most poison is quicker, and costs no further crash. */
const FADE_FIRST_MS = 60_000

const done: CommandResult = { ok: true }

export const isQuarantined = ({ lost }: Pick<PoisonCheck, 'lost'>): boolean => lost >= MOST_LOST
/** Only such a send or alarm becomes a dead letter. Until then it waits. */
export const isProven = ({ lost, isCulprit }: Pick<PoisonCheck, 'lost' | 'isCulprit'>): boolean =>
  isCulprit === true || lost >= PROVEN_LOST
/** How long the work's next run has to last for its blame to fade [blame-only-running-work]. Known poison keeps its blame. */
export const fadeMsOf = (blame: Pick<PoisonCheck, 'lost' | 'isCulprit' | 'fadings'>): number =>
  isProven(blame) ? Number.POSITIVE_INFINITY : FADE_FIRST_MS * 2 ** (blame.fadings ?? 0)
export const isSame = (a: HostWork, b: HostWork): boolean => a.method === b.method && a.args === b.args

/**
 * The actors of the type whose start is quarantined, and has met fewer crashes than `below`. Neither their conversion nor their
 * index functions run meanwhile.
 */
export const quarantinedStarts = (
  { shards }: RegistryState,
  type: string,
  below = Number.POSITIVE_INFINITY,
): ReadonlySet<ActorKey> =>
  new Set(
    shards
      .unusual()
      .flatMap(({ key, poisonChecks = [] }) => (typeOfActor(key) === type ? poisonChecks : []))
      .flatMap((check) =>
        check.method === '' && isQuarantined(check) && check.lost < below ? check.actor : [],
      ),
  )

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
      lost: 0,
      lostAt: 0,
      ...known,
      epoch: shard.epoch,
      actor: key,
    }
    // `concat`, because V8 over-allocates a spread by 16 slots, in each of thousands of lists.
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

/** The work has ended without crashing its host. With `lostAt`, it has crashed its worker, or the last host. With `hasFaded`, it goes on. */
export function tried(
  table: RegistryTable,
  { boot, lostAt, isCulprit, hasFaded, works }: Command & { kind: 'tried' },
): CommandResult {
  for (const work of works) {
    const { actor: key, epoch } = work
    const shard = table.shards.servedBy(boot, key, epoch)
    if (!shard?.poisonChecks) continue
    const poisonChecks = shard.poisonChecks.flatMap((poisonCheck): PoisonCheck | [] => {
      if (!isOf(poisonCheck, work)) return poisonCheck
      if (hasFaded && table.version >= LAWS_VERSION) return faded(poisonCheck)
      if (lostAt === undefined) return []
      const next = { ...blamedOnce(poisonCheck, lostAt), epoch: 0 }
      if (isCulprit) return { ...next, lost: Math.max(RELAPSED_LOST, poisonCheck.lost), isCulprit }
      // A worker runs one actor, and its host has survived. So neither a neighbour nor the machine was the cause.
      const wasAlone = works.every((other) => other === work || other.actor !== key)
      return wasAlone && isQuarantined(next) ? { ...next, isCulprit: true } : next
    })
    table.shards.set(shard.key, withPoisonChecks(shard, poisonChecks))
  }
  return done
}

/** The entry stays for its count of fadings. With the epoch 0, the next crash does not blame it. */
const faded = (poisonCheck: PoisonCheck): PoisonCheck =>
  isProven(poisonCheck)
    ? poisonCheck
    : { ...poisonCheck, lost: 0, lostAt: 0, epoch: 0, fadings: (poisonCheck.fadings ?? 0) + 1 }

const blamedOnce = (poisonCheck: PoisonCheck, lostAt: number): PoisonCheck => ({
  ...poisonCheck,
  lost: poisonCheck.lost + 1,
  lostAt,
})

/** Blames the work that was registered when the shard's host was lost, at wall time `at` [blame-only-running-work]. */
export const blamed = (shard: ShardEntry, at: number): ShardEntry =>
  withPoisonChecks(
    shard,
    (shard.poisonChecks ?? []).map((poisonCheck) =>
      poisonCheck.epoch === shard.epoch ? blamedOnce(poisonCheck, at) : poisonCheck,
    ),
  )
