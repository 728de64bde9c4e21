// The actor that grants the slots of step limits. It keeps only counts for each host; the steps wait at their hosts (slots.ts).
//
// - [slots-never-leak] A slot belongs to a boot, and is free once the registry says that the boot is dead. Each report of a host
//   replaces its last one. So neither a crash nor a lost answer leaks a slot.
// - [rate-counts-from-grant] A start counts from its grant until a whole period after its host has reported it. So
//   delays in between cannot bring too many starts into one period.
// - [slots-dealt-fairly] Free slots are dealt out among the hosts that wait, beginning with the one that has waited
//   longest.
// - [freed-slot-is-announced] A host that has a share of the free slots gets a hint. If only time can free a slot, the host that
//   has reported last sets a timer. If that host has no waiting steps left, all other hosts get a hint.

import { flag, text } from '../../../checkpoint/shapes.ts'
import type { BootId } from '../../../mesh/ids.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import { snapshot } from '../../api/snapshot.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { BUILT_IN, LIMITS_TYPE } from '../../kernel/type/reserved.ts'
import type { Clock } from '../../ports/ports.ts'

/** The steps of one host under one limit. */
export interface LimitUse {
  /** Steps without a slot. A host reports at most one more than a single grant could serve. */
  readonly waiting: number
  /** Steps that have a slot. */
  readonly holding: number
  /** The steps among `holding` whose functions have not begun. */
  readonly starting: number
}

export interface LimitGrant {
  /** How many of the waiting steps get a slot. */
  readonly slots: number
  /** There are no further slots for at least this long. */
  readonly fullForMs: number
}

export type ReportUse = (limit: StepLimit, host: BootId, use: LimitUse) => Promise<LimitGrant>

/** The limiter's hint to a host that it should report again. It names the limit by its digest. */
export const SLOT = requestType('slot', text(64), flag)
/** The time-out of a hint, whose answer nobody needs. */
export const HINT_MS = 1000

/** Each new account checks this many old ones for removal, so unused accounts go faster than new ones come. */
const SWEPT = 2
const UNUSED: LimitUse = { waiting: 0, holding: 0, starting: 0 }

interface Account {
  /** In the order in which the hosts last got slots, so the host that has waited longest comes first. */
  readonly hosts: Map<BootId, LimitUse>
  /** Recent starts of steps, the oldest first. Each counts against the rate until `until`, on the wall clock. */
  readonly starts: { until: number; readonly count: number }[]
}

/** A rate in whole starts: 0.5 a second is one in two seconds. */
function rateOf({ perSecond = Infinity }: StepLimit): { readonly most: number; readonly periodMs: number } {
  const most = Math.max(1, Math.floor(perSecond))
  return { most, periodMs: perSecond === Infinity ? 0 : (1000 * most) / perSecond }
}

const sum = (numbers: Iterable<number>): number => [...numbers].reduce((a, b) => a + b, 0)

/** How many of the `free` slots `host` gets if they are dealt out one at a time to all waiting hosts [slots-dealt-fairly]. */
function shareOf(host: BootId, { hosts }: Account, free: number): number {
  const wanted = [...hosts].map(([boot, { waiting }]) => ({ boot, waiting }))
  const own = hosts.get(host)?.waiting ?? 0
  let left = free
  for (let round = 0; round < own; round++)
    for (const { boot, waiting } of wanted) if (waiting > round && left-- <= 0 && boot === host) return round
  return own
}

/** Stores the report of `host`. An unchanged report leaves the state alone, so that it costs no record. */
function note({ hosts, starts }: Account, host: BootId, use: LimitUse, until: number): void {
  const { waiting, holding, starting } = hosts.get(host) ?? UNUSED
  if (starting > use.starting) starts.push({ until, count: starting - use.starting }) // [rate-counts-from-grant]
  if (use.waiting + use.holding === 0) hosts.delete(host)
  else if (waiting !== use.waiting || holding !== use.holding || starting !== use.starting)
    hosts.set(host, use)
}

export const limiterOn = (
  clock: Clock,
  isGone: (host: BootId) => boolean,
  hint: (host: BootId, name: string) => void,
): ActorClass =>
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
      // No start may count for longer than a period, even if the clock was set back or the rate was raised.
      for (const start of starts) if (start.until > until) start.until = until
      while (starts.length > 0 && starts[0]!.until <= now) starts.shift()

      const uses = [...hosts.values()]
      const toRun = (limit.concurrency ?? Infinity) - sum(uses.map(({ holding }) => holding))
      const toStart = most - sum(starts.map(({ count }) => count)) - sum(uses.map(({ starting }) => starting))
      const slots = shareOf(host, account, Math.min(toRun, toStart))
      if (slots > 0) {
        hosts.delete(host) // moves the host to the end of the line [slots-dealt-fairly]
        hosts.set(host, {
          waiting: use.waiting - slots,
          holding: use.holding + slots,
          starting: use.starting + slots,
        })
      }
      const left = Math.min(toRun, toStart) - slots
      const leavesTimer = toRun > slots && toStart <= slots && use.waiting === slots
      for (const [other, { waiting }] of hosts)
        if (other !== host && waiting > 0 && (leavesTimer || shareOf(other, account, left) > 0))
          hint(other, limit.name) // [freed-slot-is-announced]
      if (hosts.size + starts.length === 0) this.state.accounts.delete(limit.name)
      return { slots, fullForMs: toStart > slots ? 0 : (starts[0]?.until ?? until) - now }
    }

    /** Finds or makes an account. An app may have a limit for each customer, so each new account removes some unused ones. */
    #accountOf(name: string, now: number): Account {
      const { accounts } = this.state
      if (!accounts.has(name)) {
        for (const other of [...accounts.keys().take(SWEPT)]) {
          const account = snapshot(accounts.get(other)!) as Account
          accounts.delete(other)
          const isUnused =
            account.hosts.keys().every(isGone) && account.starts.every(({ until }) => until <= now)
          if (!isUnused) accounts.set(other, account)
        }
        accounts.set(name, { hosts: new Map(), starts: [] })
      }
      return accounts.get(name)!
    }
  }
