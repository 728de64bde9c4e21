// The life of an actor at the owner of its shard, as one pure function. Calls, alarms, passivation, compaction and moves
// only send it events. activation.ts carries out its effects, and decides nothing about their order.
//
// Most phases have one task, which begins when the phase is entered, and is aborted when it is left. Whenever the actor
// has neither an object nor a task, `decide` chooses the next phase from what the log and the mailbox have.
//
//     asleep ─▶ loading ─▶ decide ─▶ starting ─▶ serving ─▶ stopping ─▶ decide
//                            │          └───────────┴─▶ pausing ─▶ decide
//                            ├─▶ resolving, answering, administering, ending, saving, idle ─▶ decide
//                            ├─▶ handing over ─▶ handed over
//                            └─▶ asleep
//
// The "object" is the instance of the actor's class. An "admin call" is a restart, a deletion or a restore. One mailbox lasts
// through all phases. So a call that arrives while the actor
//
// - falls asleep waits for `onDeactivate`, and then gets a new object;
// - moves waits until the object has stopped, and is then sent back, so that its caller repeats it at the next owner. Only reads
//   are answered until the last write returns;
// - is deleted waits for the tombstone. A repeat then gets its first answer. Any other call may create the actor anew,
//   unless its name was kept (absent.ts).
//
// - [one-object] An object starts only after the previous one has stopped, or was killed.
// - [nothing-after-hand-over] Once the actor leaves, nothing begins but its stop and its hand-over.
// - [mailbox-outlasts-drain] A leaving actor keeps its mailbox while it waits for its running write, because that write may
//   itself wait for one of those calls. Only in the mailbox is a call seen by the search for deadlocks, and by [wound-wait].
// - [sleep-only-saved] The actor leaves memory only with an empty mailbox, and when acknowledged records have everything.
// - [tombstone-before-next-life] No tombstone is being written while the next incarnation begins. It could land
//   behind that actor's first record, and delete it.
// - [bug-halts-one-actor] An error that no task expects, in any phase, leads to `broken`. Its cause may be in the actor's
//   records, so a peer that stopped for it would only pass it on to the next owner.

export type LifePhase =
  /** The actor is not in memory. */
  | 'asleep'
  /** The actor's newest records are looked up and read. */
  | 'loading'
  /** The log has a prepared transaction, whose primary is asked for the outcome (outcomes.ts). */
  | 'resolving'
  /** The actor stays in memory without an object, because it is halted or is being copied. */
  | 'idle'
  /** Calls that cannot get an object are answered, because the actor is halted or does not exist. */
  | 'answering'
  /** A restart, a deletion or a restore is recorded (admin-calls.ts). */
  | 'administering'
  /** One attempt to make an object: constructor, migration, `onActivate`. */
  | 'starting'
  /** A failure is counted, and the next attempt waits. */
  | 'pausing'
  | 'serving'
  /** Running calls return, and `onDeactivate` runs. */
  | 'stopping'
  /** The actor is deleted. Its last sends are delivered, and its tombstone is written. */
  | 'ending'
  /** Before it sleeps, the actor writes a record, unless it can wake from the records that it has. */
  | 'saving'
  /** The actor waits until its last records under this owner are acknowledged. */
  | 'handing over'
  | 'handed over'
  /** The actor is halted by a bug of the runtime, until an admin call comes or its shard moves. No record says so. */
  | 'broken'

export interface Life {
  readonly phase: LifePhase
  /** An alarm, a module or a restart needs an object, even if no call waits. */
  readonly isDue: boolean
  readonly isLeaving: boolean
  /** A copy into the current journal runs beside the phases, so that compaction never waits for an actor's code. */
  readonly copy: 'none' | 'wanted' | 'running'
}

export const ASLEEP: Life = { phase: 'asleep', isDue: false, isLeaving: false, copy: 'none' }

export type LifeEvent =
  /** The mailbox has a new call. */
  | 'call'
  /** An alarm or a module needs the object. */
  | 'due'
  /** An admin call is next in the mailbox. `kill` is an admin call that does not wait for running code. */
  | 'admin'
  | 'kill'
  /** The object has recorded the actor's end. */
  | 'deleted'
  /** The actor is idle, and should leave memory. */
  | 'passivate'
  /** The actor is busy, but leaves its worker to another, and waits for the next one. */
  | 'requeue'
  | 'copy'
  | 'copied'
  /** The actor's shard moves, or its peer closes. `hurry`: the grace period for running calls is over. */
  | 'leave'
  | 'hurry'
  /** This peer no longer owns the actor's shard. */
  | 'evict'
  /** The task of the current phase has ended. `failed`: a start has thrown, or the object is lost. */
  | 'done'
  | 'failed'
  /** A start has given up its wait for a worker, or a load its wait for memory, because all its callers have. */
  | 'unneeded'
  /** A task or an effect has thrown, or an invariant of this actor is broken. */
  | 'broke'

/** A summary of the log and the mailbox. Meaningful only once the log is loaded. */
export interface LifeSituation {
  /** `absent`: no record, or a tombstone. `provisional`: no call has succeeded yet. */
  readonly log: 'absent' | 'prepared' | 'provisional' | 'actor' | 'halted' | 'deleted'
  /** The first call in the mailbox. `answer`: a call that gets its answer without an object. */
  readonly mailbox: 'empty' | 'call' | 'answer' | 'admin'
  readonly isSaved: boolean
}

export type LifeEffect =
  /** Aborts the task of the last phase, and begins that of the new one. */
  | 'enter'
  /** Discards the object with its running calls. With `interrupt`, `onDeactivate` can still run. */
  | 'kill'
  | 'interrupt'
  | 'copy'
  /** Turns away copies, and callers of `wake`. */
  | 'dismiss'
  /** Turns away all that waits for this owner: like `dismiss`, and the queued calls too. */
  | 'redirect'
  /** Answers calls that stem from the deleted actor's last sends. The tombstone waits for those sends, so they would deadlock. */
  | 'callbacks'

export interface LifeTransition {
  readonly life: Life
  readonly effects: readonly LifeEffect[]
}

export function next(life: Life, event: LifeEvent, situation: LifeSituation): LifeTransition {
  const step = react(life, event, situation)
  return mayCopy(step.life, situation)
    ? { life: { ...step.life, copy: 'running' }, effects: [...step.effects, 'copy'] }
    : step
}

function react(life: Life, event: LifeEvent, situation: LifeSituation): LifeTransition {
  const { phase } = life
  if (event === 'evict') return enter({ ...life, isLeaving: true }, 'handed over', 'kill', 'redirect')
  if (life.isLeaving) return whileLeaving(life, event)
  if (phase === 'broken' && (event === 'admin' || event === 'kill')) return enter(life, 'loading')
  switch (event) {
    case 'broke':
      return enter({ ...life, isDue: true }, 'broken', 'kill') // [bug-halts-one-actor]
    case 'call':
      return phase === 'ending' ? stay(life, 'callbacks') : wake(life, situation)
    case 'due':
      return phase === 'serving' ? stay(life) : wake({ ...life, isDue: true }, situation)
    case 'copy':
      return life.copy === 'none' ? wake({ ...life, copy: 'wanted' }, situation) : stay(life)
    case 'copied':
      return wake({ ...life, copy: 'none' }, situation)
    case 'kill':
      return phase === 'serving' || phase === 'stopping'
        ? enter({ ...life, isDue: true }, 'administering', 'kill')
        : react(life, 'admin', situation)
    case 'admin':
      if (phase === 'serving') return enter({ ...life, isDue: true }, 'stopping')
      // The admin call may be the remedy for a start that fails or hangs.
      return phase === 'starting' || phase === 'pausing' ? decide(life, situation) : wake(life, situation)
    case 'deleted':
      return phase === 'serving' ? enter(life, 'stopping') : stay(life)
    case 'passivate':
      if (phase === 'serving') return enter(life, 'stopping')
      return phase === 'idle' && life.copy === 'none' ? enter(life, 'saving') : stay(life)
    case 'requeue':
      return phase === 'serving' ? enter({ ...life, isDue: true }, 'stopping') : stay(life)
    case 'leave': {
      const leaving = { ...life, isLeaving: true }
      if (phase === 'stopping') return stay(leaving, 'dismiss')
      if (phase === 'serving') return enter(leaving, 'stopping', 'dismiss')
      return enter(leaving, 'handing over', 'redirect')
    }
    case 'hurry':
      return stay(life)
    case 'failed':
      if (phase === 'serving' || phase === 'stopping')
        return enter({ ...life, isDue: true }, 'pausing', 'kill')
      // An actor that does not exist yet is tried again only while a call waits for it.
      return enter({ ...life, isDue: situation.log === 'actor' }, 'pausing')
    case 'unneeded':
      if (phase !== 'loading') return decide(life, situation)
      return situation.mailbox === 'empty' && !life.isDue && life.copy === 'none'
        ? enter(life, 'asleep')
        : stay(life)
    case 'done':
      if (phase !== 'starting') return decide(life, situation)
      return enter({ ...life, isDue: false }, situation.log === 'deleted' ? 'stopping' : 'serving')
  }
}

/** Once the actor leaves, events only advance its stop and its hand-over [nothing-after-hand-over]. */
function whileLeaving(life: Life, event: LifeEvent): LifeTransition {
  const isStopping = life.phase === 'stopping'
  if (event === 'done') return enter(life, isStopping ? 'handing over' : 'handed over', 'redirect')
  if (event === 'broke') return enter(life, isStopping ? 'handing over' : 'handed over', 'kill', 'redirect')
  if (!isStopping) return stay(life, 'redirect')
  if (event === 'kill' || event === 'failed') return enter(life, 'handing over', 'kill', 'redirect')
  return event === 'hurry' ? stay(life, 'interrupt', 'redirect') : stay(life, 'dismiss') // [mailbox-outlasts-drain]
}

/** New work has arrived. The work waits for the task of the current phase, unless that phase is `saving`. */
function wake(life: Life, situation: LifeSituation): LifeTransition {
  if (life.phase === 'asleep') return enter(life, 'loading')
  return life.phase === 'idle' || life.phase === 'saving' ? decide(life, situation) : stay(life)
}

/** What an actor without an object does next ([one-object]), the most urgent thing first. */
function decide(life: Life, { log, mailbox, isSaved }: LifeSituation): LifeTransition {
  if (log === 'prepared') return enter(life, 'resolving') // [prepared-state-stays]
  if (log === 'deleted') return enter(life, 'ending', 'callbacks')
  if (log === 'absent' && life.copy !== 'none') return enter(life, 'idle') // [tombstone-before-next-life]
  if (mailbox === 'admin') return enter(life, 'administering')
  if (mailbox === 'answer') return enter(life, 'answering')
  if (mailbox === 'call' || (life.isDue && log !== 'absent' && log !== 'halted'))
    return enter(life, 'starting')
  const resting = { ...life, isDue: false }
  // Keep a halted actor in memory: sends to it come again and again, and each would load its state.
  if (life.copy !== 'none' || (log === 'halted' && life.phase !== 'saving')) return enter(resting, 'idle')
  return enter(resting, isSaved ? 'asleep' : 'saving') // [sleep-only-saved]
}

function mayCopy({ copy, phase, isLeaving }: Life, situation: LifeSituation): boolean {
  if (copy !== 'wanted' || isLeaving || phase === 'loading') return false
  return (phase !== 'starting' && phase !== 'administering') || situation.log !== 'absent' // [tombstone-before-next-life]
}

const stay = (life: Life, ...effects: LifeEffect[]): LifeTransition => ({ life, effects })

const enter = (life: Life, phase: LifePhase, ...before: LifeEffect[]): LifeTransition => ({
  life: { ...life, phase },
  effects: [...before, 'enter'],
})
