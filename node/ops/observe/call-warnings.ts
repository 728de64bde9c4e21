// What is wrong with the calls of the actors here: methods that run for too long, mailboxes that are too full, actors that
// are not ready, and calls that wait for replicas.

import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { commandLine } from '../../api/command-line.ts'
import type { Activity } from '../../kernel/activation/calls/activity.ts'
import type { TransactionLock } from '../../kernel/activation/calls/call.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import type { Runtime } from '../../runtime.ts'
import { lockedBy } from './explain.ts'
import { roughly, type Warning } from './lasting-warnings.ts'
import { LONG_MS, type LongRun, UsualTimes } from './usual-times.ts'

/** So many calls in one mailbox… */
const CROWD = 10
/** …are too many if the first of them waits for longer than this. */
const CROWD_MS = 2000
/** Loading an actor takes milliseconds, or longer if its state is large. */
const READY_MS = 5000
/** A change reaches its replicas in milliseconds. */
const SAVED_MS = 5000

/** A fenced peer gets a new `host`, so it is looked up at each use. */
type Actors = { readonly host: Pick<Runtime['host'], 'activity' | 'problemOf' | 'savedOf'> }

interface RankedWarning extends Warning {
  /** Of several with the same key, the worst is reported. */
  readonly badness: number
}

export class CallWarnings {
  readonly #actors: Actors
  readonly #usual = new UsualTimes()
  /** Actors with calls that wait for replicas: the last durable record, and since when it has been the last. */
  #saving = new Map<ActorKey, { readonly durable: number; readonly since: number }>()

  constructor(actors: Actors) {
    this.#actors = actors
  }

  /** What is wrong at this moment. To be called every second or so; `now` in monotonic milliseconds. */
  look(now: number): readonly Warning[] {
    const actors = [...this.#actors.host.activity()]
    this.#usual.look(actors.flatMap(runsOf))
    const saving = this.#saving
    this.#saving = new Map()
    const found = actors.flatMap(([actor, activity]) => {
      // Calls that wait for a transfer are slow, but nothing is wrong while the transfer moves.
      const isWaiting = activity.saving > 0 && !activity.isStoring
      const since = isWaiting ? this.#savingSince(actor, saving.get(actor), now) : now
      const savingMs = Math.min(activity.savingMs, now - since)
      return this.#warningOf(actor, activity) ?? (savingMs > SAVED_MS ? unsaved(actor, savingMs) : [])
    })
    return [...Map.groupBy(found, ({ key }) => key).values()].map(worst)
  }

  #savingSince(
    actor: ActorKey,
    before: { readonly durable: number; readonly since: number } | undefined,
    now: number,
  ): number {
    const durable = this.#actors.host.savedOf(actor)?.durable ?? 0
    const last = before?.durable === durable ? before : { durable, since: now }
    this.#saving.set(actor, last)
    return last.since
  }

  #warningOf(actor: ActorKey, activity: Activity): RankedWarning | undefined {
    const { waiting, waitingMs, isStarting } = activity
    const held = activity.running.find(({ lock, forMs }) => lock && forMs > LONG_MS)
    if (held?.lock !== undefined) return locked(actor, held.lock, held.forMs)
    const [longest] = runsOf([actor, activity]).sort((a, b) => b.forMs - a.forMs)
    if (
      longest !== undefined &&
      !longest.isComputing &&
      !activity.isStoring &&
      this.#usual.isTooLong(longest)
    )
      return this.#tooLong(longest, waiting)
    if (isStarting === true && waitingMs > READY_MS) {
      const problem =
        this.#actors.host.problemOf(actor) ||
        'its constructor or onActivate has not returned, or its state is still being read'
      return notReady(actor, waiting, waitingMs, problem)
    }
    return waiting >= CROWD && waitingMs > CROWD_MS ? crowded(actor, waiting, waitingMs, longest) : undefined
  }

  #tooLong({ actor, method, forMs, awaits }: LongRun, waiting: number): RankedWarning {
    const usualMs = this.#usual.usualMs(method)
    const usually = usualMs === undefined ? '' : ` (usually ${roughly(usualMs)})`
    const others = waiting === 0 ? '' : `, and ${calls(waiting)} for it`
    const help =
      awaits === undefined
        ? `If it hangs, "${commandLine('mesh actors restart --force', [actor])}" interrupts it, and it runs again from the actor's last change. A timeoutMs for the method, in options.methods of its class, ends such a run by itself`
        : `It waits for an answer of ${awaits}`
    return {
      key: `long ${method}`,
      code: 'LONG_CALL',
      badness: forMs,
      text: `${method} has been running on ${actor} for ${roughly(forMs)}${usually}${others}. ${help}`,
      actors: awaits === undefined ? [actor] : [actor, awaits as ActorKey],
      over: `no call of ${method} is running unusually long on this peer`,
    }
  }
}

/** Leaves out locks, and the mesh's own actors, because watches of the key-value store are long polls. */
export function runsOf([actor, { running }]: readonly [ActorKey, Activity]): LongRun[] {
  const type = typeOfActor(actor)
  const methods = isReserved(type) ? [] : running.filter(({ lock }) => lock === undefined)
  return methods.map((run) => ({ ...run, actor, method: `${type}.${run.method}` }))
}

const calls = (waiting: number): string => (waiting === 1 ? '1 call waits' : `${waiting} calls wait`)

const crowded = (
  actor: ActorKey,
  waiting: number,
  waitingMs: number,
  longest: LongRun | undefined,
): RankedWarning => ({
  key: `crowd ${typeOfActor(actor)}`,
  code: 'LONG_MAILBOX',
  badness: waiting,
  text: `${calls(waiting)} for ${actor}, the first one for ${roughly(waitingMs)}: calls arrive faster than the actor can run them. Make ${longest?.method ?? 'its methods'} faster, spread the calls over more actors, or give methods that only read the option read: true`,
  actors: [actor],
  over: `no ${typeOfActor(actor)} actor on this peer has a backlog of calls`,
})

const locked = (actor: ActorKey, lock: TransactionLock, forMs: number): RankedWarning => ({
  key: `lock ${typeOfActor(actor)}`,
  code: 'LONG_CALL',
  badness: forMs,
  text: `${lockedBy(actor, lock, forMs)}. "${commandLine('mesh explain', [actor])}" says more`,
  actors: lock.primary === undefined ? [actor] : [actor, lock.primary],
  over: `no ${typeOfActor(actor)} actor on this peer has been locked for long`,
})

const notReady = (actor: ActorKey, waiting: number, waitingMs: number, problem: string): RankedWarning => ({
  key: `start ${typeOfActor(actor)}`,
  code: 'NOT_READY',
  badness: waitingMs,
  text: `${actor} has not been ready for ${roughly(waitingMs)}, and ${calls(waiting)} for it`,
  actors: [actor],
  cause: problem,
  over: `no calls on this peer are waiting for ${typeOfActor(actor)} actors to become ready`,
})

const unsaved = (actor: ActorKey, forMs: number): RankedWarning => ({
  key: 'unsaved',
  code: 'NOT_SAVED',
  badness: forMs,
  text: `calls of ${actor} have run, but have been waiting for its replicas for ${roughly(forMs)}. Restart the peers that "mesh members" shows as lost, or look for a full disk or an overloaded machine among the replicas that "mesh actors" shows`,
  actors: [actor],
  over: 'calls are no longer waiting for replicas',
})

/** The worst one of a kind, and how many there are. */
function worst(found: readonly RankedWarning[]): Warning {
  const [first, ...others] = found.toSorted((a, b) => b.badness - a.badness)
  const { badness: _badness, text, ...warning } = first!
  const more = others.length === 0 ? '' : ` (and the same for ${others.length} more actors on this peer)`
  return { ...warning, text: `${text}${more}` }
}
