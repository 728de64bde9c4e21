// The actor that grants the slots ("places") of step limits. It keeps only counts per host; the steps wait there
// (places.ts).
//
// - [slots-never-leak] A place belongs to a boot, and is free once the registry has that as dead. Each report replaces
//   the last one. So neither a crash nor a lost answer leaks a place.
// - [rate-counts-from-grant] A start counts from its grant until a whole period after its host has reported it. So
//   delays in between cannot bring too many starts into one period.
// - [slots-dealt-fairly] Free places are dealt out among the hosts that wait, beginning with the one that has waited
//   longest.

import type { BootId } from '../../../mesh/ids.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import type { Clock } from '../../ports/ports.ts'
import type { LimitGrant, LimitUse } from '../messages/limit-reports.ts'
import { BUILT_IN, LIMITS_TYPE } from '../type/reserved.ts'

const UNUSED: LimitUse = { waiting: 0, holding: 0, starting: 0 }

interface Account {
  /** The one that was served last comes last. */
  readonly hosts: Map<BootId, LimitUse>
  /** The oldest first. Each counts until that time of the wall clock. */
  readonly starts: { until: number; readonly count: number }[]
}

/** A rate in whole starts: 0.5 a second is one in two seconds. */
function rateOf({ perSecond = Infinity }: StepLimit): { readonly most: number; readonly periodMs: number } {
  const most = Math.max(1, Math.floor(perSecond))
  return { most, periodMs: perSecond === Infinity ? 0 : (1000 * most) / perSecond }
}

const sum = (numbers: Iterable<number>): number => [...numbers].reduce((a, b) => a + b, 0)

/** [slots-dealt-fairly] */
function shareOf(host: BootId, { hosts }: Account, free: number): number {
  const wanted = [...hosts].map(([boot, { waiting }]) => ({ boot, waiting }))
  const own = hosts.get(host)?.waiting ?? 0
  let left = free
  for (let round = 0; round < own; round++)
    for (const { boot, waiting } of wanted) if (waiting > round && left-- <= 0 && boot === host) return round
  return own
}

/** Writes nothing if nothing changes, because hosts that wait ask again and again. */
function note({ hosts, starts }: Account, host: BootId, use: LimitUse, until: number): void {
  const { waiting, holding, starting } = hosts.get(host) ?? UNUSED
  if (starting > use.starting) starts.push({ until, count: starting - use.starting }) // [rate-counts-from-grant]
  if (use.waiting + use.holding === 0) hosts.delete(host)
  else if (waiting !== use.waiting || holding !== use.holding || starting !== use.starting)
    hosts.set(host, use)
}

export const limiterOn = (clock: Clock, isGone: (host: BootId) => boolean): ActorClass =>
  class Limiter extends Actor<{ accounts: Map<string, Account> }> {
    static readonly actorName = LIMITS_TYPE
    static readonly [BUILT_IN] = true
    override state = { accounts: new Map<string, Account>() }

    report(limit: StepLimit, host: BootId, use: LimitUse): LimitGrant {
      const now = clock.wall()
      const { most, periodMs } = rateOf(limit)
      const until = now + periodMs
      const account = this.#accountOf(limit.name, now)
      const { hosts, starts } = account
      note(account, host, use, until)
      for (const gone of [...hosts.keys()].filter(isGone)) note(account, gone, UNUSED, until) // [slots-never-leak]
      // The clock was set back, or the rate was raised.
      for (const start of starts) if (start.until > until) start.until = until
      while (starts.length > 0 && starts[0]!.until <= now) starts.shift()

      const uses = [...hosts.values()]
      const toRun = (limit.concurrency ?? Infinity) - sum(uses.map(({ holding }) => holding))
      const toStart = most - sum(starts.map(({ count }) => count)) - sum(uses.map(({ starting }) => starting))
      const places = shareOf(host, account, Math.min(toRun, toStart))
      if (places > 0) {
        hosts.delete(host) // [slots-dealt-fairly]
        hosts.set(host, {
          waiting: use.waiting - places,
          holding: use.holding + places,
          starting: use.starting + places,
        })
      }
      return { places, fullForMs: toStart > places ? 0 : (starts[0]?.until ?? until) - now }
    }

    /** An app may have a name for each customer, so a new account removes those that are not in use. */
    #accountOf(name: string, now: number): Account {
      const { accounts } = this.state
      if (!accounts.has(name)) {
        for (const [other, { hosts, starts }] of [...accounts])
          if (hosts.size === 0 && starts.every(({ until }) => until <= now)) accounts.delete(other)
        accounts.set(name, { hosts: new Map(), starts: [] })
      }
      return accounts.get(name)!
    }
  }
