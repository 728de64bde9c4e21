// An actor's pending work: calls to other actors, calls to itself at a certain time, workflows, and commits. It is as durable as
// the state, because it changes in the same records and is part of every snapshot.
//
// - [task-queue-replays] The task queue after a record depends only on the task queue before it and on the record's
//   changes, so a replay gives the task queue that the live actor had.
// - [task-numbers-increase] A number is given once in the life of an incarnation, and later numbers are higher, even if
//   records of a lost host are gone. The numbers of an owner begin at its epoch, so they are above those of every owner
//   before it.
// - [alarm-numbered-at-start] An alarm gets its number only when it begins. So an alarm that is due in a year holds no
//   low number, and the low-water marks that depend on the numbers (call-table.ts) keep rising.
// - [due-time-from-tasks] When a passivated actor is due follows from its task queue alone. Whatever holds work back at
//   one owner, such as a peer that leaves, is not stored.

import type { ActorKey } from '../mesh-types.ts'
import {
  bytes,
  count,
  flag,
  list,
  number,
  object,
  oneOf,
  optional,
  type Reader,
  record,
  text,
  tuple,
  where,
} from '../shapes.ts'
import { type CallId, callId, type FirstSend, firstSend } from './call-table.ts'
import { kept } from './kept.ts'
import { type CallKey, callKey } from './key-table.ts'
import { afterThrow, MAX_SEED_ID, type Seed, seed } from './seed.ts'
import { type StepEntry, stepEntry, type WorkflowHead, WorkflowTable, workflowHead } from './workflows.ts'

/** The caller's tracing context, as HTTP headers. */
type Trace = Readonly<Record<string, string>>

/** The original issuer of a call, if that is not the actor with this task queue. */
export interface Origin {
  /** Left out: the app. */
  readonly from?: ActorKey | undefined
  /** The ID of the alarm, if it was one. */
  readonly alarm?: string | undefined
  /** The ID and the key of the workflow, if it was one. */
  readonly workflow?: readonly [id: string, key: string] | undefined
  /** The name and the calendar of the declared job, if it is a run of one. */
  readonly job?: readonly [name: string, cron: string, timeZone: string] | undefined
  /** Somebody has asked for that run, so it also begins in a paused mesh. */
  readonly isRequested?: boolean | undefined
  /** Its name, if it was a call that its actor could not finish. */
  readonly call?: string | undefined
  /** The key of that call. */
  readonly key?: CallKey | undefined
  /** The ID of its last run, if that was interrupted. The calls of the next run follow from it, too (ADR 0051). */
  readonly resumes?: CallId | undefined
  /** If it was a send of an actor. */
  readonly send?: FirstSend | undefined
}

/** Optional fields of a send. */
interface SendExtras {
  readonly trace?: Trace | undefined
  /** Left out in the runtime's own sends. */
  readonly seed?: Seed | undefined
  /** How many attempts have failed. */
  readonly failures?: number | undefined
  /** The time of the next attempt, in wall-clock milliseconds. */
  readonly retryAt?: number | undefined
  readonly origin?: Origin | undefined
  /** That of the target's class for which the arguments are meant. Left out if they are right for every version. */
  readonly version?: number | undefined
}

/** Optional fields of an alarm. */
interface AlarmExtras {
  readonly trace?: Trace | undefined
  /** The scheduled time before any retry, from which an interval continues. */
  readonly plannedAt?: number | undefined
  /** The ID of its seed. Left out if that follows from the alarm's ID and time, as for each run of an interval. */
  readonly seedId?: string | undefined
  /** How many of its failures were throws. */
  readonly throws?: number | undefined
  /** It waits for a retry with the same calls, and so keeps its number. */
  readonly isPaused?: boolean | undefined
  /** That of the class for which the arguments are meant. Left out if there are none. */
  readonly version?: number | undefined
}

/** Milliseconds between two runs, or the times of a calendar. 0: it runs once. */
export type Rhythm = number | readonly [cron: string, timeZone: string]

/** A call to another actor, made once the record that contains it is acknowledged. */
export interface SendEntry extends SendExtras {
  readonly n: number
  readonly target: ActorKey
  /** The only incarnation of the target that may get it. 0: any. */
  readonly incarnation: number
  readonly method: string
  /** Encoded. */
  readonly args: Uint8Array
  /** Encoded arguments for the target's first start; empty: none. */
  readonly init: Uint8Array
}

/** A call of the actor to itself. */
export interface AlarmEntry extends AlarmExtras {
  readonly id: string
  /** Wall-clock milliseconds. */
  readonly at: number
  readonly every: Rhythm
  readonly method: string
  /** Encoded. */
  readonly args: Uint8Array
  /** 0 until it begins [alarm-numbered-at-start], and again after each attempt that threw. */
  readonly n: number
  /** How often it has run and thrown. */
  readonly failures: number
}

/** The last checkpoint of a call, from which its next run goes on. */
export interface Progress {
  /** How many checkpoints the call has taken. */
  readonly count: number
  /** In wall-clock milliseconds. */
  readonly at: number
  /** The number of the calls that it makes after the checkpoint. 0 after a throw of a send or an alarm, whose retry takes a new one. */
  readonly n: number
  /** Replaces the ID of its seed. */
  readonly seedId: string
  /** The ID under which its caller waits. */
  readonly call: CallId
  /** In wall-clock milliseconds, if its caller has set a time-out. */
  readonly deadline?: number | undefined
  /** It is a send of the app. */
  readonly dropsResult?: true | undefined
  /** In the run of an alarm: what becomes of that alarm when the method returns. */
  readonly ofAlarm?: TaskQueueChange | undefined
  /** A restore has replaced the state of the checkpoint, so the next run fails at once. */
  readonly isReplaced?: true | undefined
}

/**
 * A call that has not ended, and has taken a checkpoint. Or one with a key, or below a step, that has begun to call others.
 * Until a checkpoint, those calls have its number.
 */
export interface CallEntry {
  readonly id: string
  readonly n: number
  readonly key: CallKey | undefined
  /** Its own ID, if it is nested. */
  readonly by: CallId | undefined
  readonly ofStep: true | undefined
  readonly seed: Seed
  readonly method: string
  /** Encoded. */
  readonly args: Uint8Array
  /** That of the class for which the arguments are meant. */
  readonly version: number | undefined
  /** When it expires, in wall-clock milliseconds. */
  readonly until: number
  /** The call runs again only if its caller retries it. */
  readonly isInterrupted: boolean
  readonly progress: Progress | undefined
}

/** The number of the calls that the next run of that call makes, which has to stay open. 0 if there is none. */
export const openNumberOf = (call: CallEntry | undefined): number => call?.progress?.n ?? call?.n ?? 0

/** The change for which the actor has voted in a transaction. Nothing else changes its state until that is resolved. */
export interface PreparedEntry {
  readonly attempt: string
  /** The actor whose log has the decision, if there is one. */
  readonly primary: ActorKey
  readonly patches?: Uint8Array | undefined
  readonly tasks: readonly TaskQueueChange[]
  /** For the history. */
  readonly method: string
  /** The rows that the change moves, if any, as the module that keeps those rows has encoded them. */
  readonly moves?: Uint8Array | undefined
}

/** A transaction that this actor has committed, and that its other participants may not have applied yet. */
export interface Decision {
  /** That of its record. */
  readonly sequence: number
  readonly attempt: string
  readonly participants: readonly ActorKey[]
  /** The hybrid clock at the decision. All participants get it, so that a cut has the transaction at all or at none of them. */
  readonly stamp: number
}

/** An actor's supervision state. */
export interface Health {
  /** Failed starts, kills and crashes of its host in a row. */
  readonly failures: number
  /** Why the actor is halted until an operator restarts it; empty if it is not. */
  readonly haltedBy: string
  readonly kills: number
  /** Its shard's number of crashes when the last of them was counted here. */
  readonly countedCrashes: number
  /** Set by the record of the changes that its first `onActivate` has made. */
  readonly isSetUp?: boolean | undefined
}

const HEALTHY: Health = { failures: 0, haltedBy: '', kills: 0, countedCrashes: 0 }
const health = object<Health>({
  failures: count,
  haltedBy: text(),
  kills: count,
  countedCrashes: count,
  isSetUp: optional(flag),
})

export type TaskQueueChange =
  | readonly ['health', health: Health]
  /** Adds a send, and replaces any other with its number. */
  | readonly ['send', ...entry: SendLine]
  /** The send's method threw, and will be tried again at that time. */
  | readonly ['threw', n: number, at: number, wasInterrupted?: boolean]
  /** The send was answered. */
  | readonly ['answered', n: number]
  /** Sets an alarm, and replaces any other with its ID. `drawn`: the number from which the ID was made, else 0. */
  | readonly ['set', ...entry: SetLine]
  | readonly ['begun', id: string, n: number]
  /** The alarm's method threw, and will be tried again at that time. */
  | readonly ['failed', id: string, at: number, wasInterrupted?: boolean]
  /** The alarm has run, or was cancelled. */
  | readonly ['gone', id: string]
  /** Adds a call, and replaces any other with its ID, whose progress it keeps. */
  | readonly ['entered', ...entry: CallLine]
  | readonly ['checkpoint', id: string, until: number, progress: Progress]
  | readonly ['interrupted', id: string]
  | readonly ['ended', id: string]
  /** Adds a workflow, or changes it. `drawn`: the number from which a new key was made. */
  | readonly ['workflow', head: WorkflowHead, drawn?: number]
  /** Adds a step to a workflow, or changes it. */
  | readonly ['step', id: string, step: StepEntry]
  /** Removes a workflow. */
  | readonly ['finished', id: string]
  | readonly ['prepared', entry: PreparedEntry]
  /** Removes the prepared entry. If it was committed, its changes are in the same record. */
  | readonly ['resolved']
  | readonly ['decided', ...decision: DecisionLine]
  /** Removes a decision. */
  | readonly ['delivered', sequence: number]
  /** The actor ends with this record. */
  | readonly ['deleted', keepsName?: boolean]

type DecisionLine = readonly [
  sequence: number,
  attempt: string,
  participants: readonly ActorKey[],
  stamp: number,
]
type CallLine = readonly [
  id: string,
  n: number,
  key: CallKey | undefined,
  method: string,
  args: Uint8Array,
  until: number,
  seed: Seed,
  by?: CallId | undefined,
  ofStep?: true | undefined,
  version?: number | undefined,
]
type SendLine = readonly [
  n: number,
  target: ActorKey,
  incarnation: number,
  method: string,
  args: Uint8Array,
  init: Uint8Array,
  extras?: SendExtras,
]
type SetLine = readonly [
  id: string,
  at: number,
  every: Rhythm,
  method: string,
  args: Uint8Array,
  drawn: number,
  extras?: AlarmExtras,
]
type AlarmLine = readonly [
  id: string,
  at: number,
  every: Rhythm,
  method: string,
  args: Uint8Array,
  n: number,
  failures: number,
  extras?: AlarmExtras,
]

/** The task queue as a snapshot stores it: the last number that was given, and the entries. */
export type TaskQueueData = readonly [
  last: number,
  sends: readonly SendLine[],
  alarms: readonly AlarmLine[],
  calls?: readonly (readonly [isInterrupted: boolean, progress: Progress | undefined, ...CallLine])[],
  workflows?: readonly (readonly [WorkflowHead, readonly StepEntry[]])[],
  health?: Health | undefined,
  decisions?: readonly DecisionLine[],
  prepared?: PreparedEntry | undefined,
]

const name = text()
/** Not only finite ones: a sum of very long intervals may be infinite. */
const time = where<number>((value) => typeof value === 'number', 'a time')
const trace = optional(record(name, name))
const origin = object<Origin>({
  from: optional(text<ActorKey>()),
  alarm: optional(name),
  call: optional(name),
  job: optional(tuple<NonNullable<Origin['job']>>(name, name, name)),
  isRequested: optional(flag),
  key: optional(callKey),
  resumes: optional(callId),
  send: optional(firstSend),
  workflow: optional(tuple<readonly [string, string]>(name, name)),
})
const sendExtras = optional(
  object<SendExtras>({
    trace,
    seed: optional(seed),
    failures: optional(count),
    retryAt: optional(time),
    origin: optional(origin),
    version: optional(count),
  }),
)
const alarmExtras = optional(
  object<AlarmExtras>({
    trace,
    plannedAt: optional(time),
    seedId: optional(name),
    throws: optional(count),
    isPaused: optional(flag),
    version: optional(count),
  }),
)
const calendar = tuple<[string, string]>(name, name)
const rhythm: Reader<Rhythm> = (value) => (typeof value === 'number' ? value : calendar(value))
const send = [number, name, number, name, bytes, bytes, sendExtras]
const alarm = [name, time, rhythm, name, bytes, number]
const call = [
  name,
  number,
  optional(callKey),
  name,
  bytes,
  time,
  seed,
  optional(callId),
  optional(oneOf(true)),
  optional(count),
]
const progress = object<Progress>({
  count,
  at: time,
  n: number,
  seedId: text(MAX_SEED_ID),
  call: callId,
  deadline: optional(time),
  dropsResult: optional(oneOf(true)),
  ofAlarm: optional((value) => taskQueueChange(value)),
  isReplaced: optional(oneOf(true)),
})
const decision = [count, name, list(name), count]
const prepared = object<PreparedEntry>({
  attempt: name,
  primary: text<ActorKey>(),
  patches: optional(bytes),
  tasks: list((value) => taskQueueChange(value)),
  method: name,
  moves: optional(bytes),
})
export const taskQueueData = tuple<TaskQueueData>(
  number,
  list(tuple(...send)),
  list(tuple(...alarm, number, alarmExtras)),
  optional(list(tuple(flag, optional(progress), ...call))),
  optional(list(tuple(workflowHead, list(stepEntry)))),
  optional(health),
  optional(list(tuple(...decision))),
  optional(prepared),
)

const CHANGES: { readonly [Kind in TaskQueueChange[0]]: Reader<TaskQueueChange> } = {
  send: tuple(name, ...send),
  threw: tuple(name, number, time, optional(flag)),
  answered: tuple(name, number),
  set: tuple(name, ...alarm, alarmExtras),
  begun: tuple(name, name, number),
  failed: tuple(name, name, time, optional(flag)),
  gone: tuple(name, name),
  entered: tuple(name, ...call),
  checkpoint: tuple(name, name, time, progress),
  interrupted: tuple(name, name),
  ended: tuple(name, name),
  workflow: tuple(name, workflowHead, optional(number)),
  step: tuple(name, name, stepEntry),
  finished: tuple(name, name),
  prepared: tuple(name, prepared),
  resolved: tuple(name),
  decided: tuple(name, ...decision),
  delivered: tuple(name, count),
  deleted: tuple(name, optional(flag)),
  health: tuple(name, health),
}
const anyChange = tuple<TaskQueueChange>(oneOf(...Object.keys(CHANGES)))
export const taskQueueChange: Reader<TaskQueueChange> = (value) => CHANGES[anyChange(value)[0]](value)

/**
 * More sends and alarms than one owner has time for. If there were still more, they would only reach into the next
 * epoch's numbers.
 */
const NUMBERS_PER_EPOCH = 2 ** 25
/** More changes of owner than an actor will see, but few enough that 64 rescues of the registry fit into a safe integer. */
const EPOCHS_PER_GENERATION = 2 ** 22

/**
 * All numbers that an owner assigns are above this one [task-numbers-increase]. `generation`: rescues, each of which may
 * reuse epochs.
 */
export const numbersFrom = (generation: number, epoch: number): number =>
  (generation * EPOCHS_PER_GENERATION + epoch) * NUMBERS_PER_EPOCH

/** The optional last item of an encoded entry, left out if no extra is set. */
export const ending = <Extras extends object>(extras: Extras): [] | [Extras] =>
  Object.values(extras).every((value) => value === undefined) ? [] : [extras]

export const sendLine = ({ n, target, incarnation, method, args, init, ...extras }: SendEntry): SendLine => [
  n,
  target,
  incarnation,
  method,
  args,
  init,
  ...ending(extras),
]

const NO_WORKFLOWS = new WorkflowTable()
const NO_DECISIONS: readonly Decision[] = []

export class TaskQueue {
  #last = 0
  #sendBytes = 0
  #alarmBytes = 0
  #health: Health | undefined
  // Allocated lazily: most actors have no tasks.
  #sends: Map<number, SendEntry> | undefined
  #alarms: Map<string, AlarmEntry> | undefined
  #first: AlarmEntry | undefined
  #alarmList: readonly AlarmEntry[] | undefined
  #calls: Map<string, CallEntry> | undefined
  #workflows: WorkflowTable | undefined
  #decisions = NO_DECISIONS
  #prepared: PreparedEntry | undefined

  static from(data: TaskQueueData | undefined): TaskQueue {
    const taskQueue = new TaskQueue()
    if (data === undefined) return taskQueue
    const [last, sends, alarms, calls = [], workflows = [], health, decisions = [], prepared] = data
    taskQueue.#health = health
    for (const line of sends) taskQueue.#send(line)
    for (const [id, at, every, method, args, n, failures, extras] of alarms)
      taskQueue.#alarm({ id, at, every, method, args, n, failures, ...extras })
    for (const [isInterrupted, progress, ...line] of calls) taskQueue.#call(line, isInterrupted, progress)
    for (const [head, steps] of workflows) {
      taskQueue.apply(['workflow', head])
      for (const step of steps) taskQueue.apply(['step', head.id, step])
    }
    for (const line of decisions) taskQueue.apply(['decided', ...line])
    if (prepared) taskQueue.apply(['prepared', prepared])
    taskQueue.#last = last
    return taskQueue
  }

  /** Undefined if it was never used. */
  toData(): TaskQueueData | undefined {
    const workflows = this.workflows.all().map(({ head, steps }) => [head, [...steps.values()]] as const)
    const isUsed = this.#last > 0 || this.alarmCount > 0 || workflows.length > 0 || this.#health
    if (!isUsed && !this.hasCommits) return undefined
    const decisions = this.#decisions.map(
      ({ sequence, attempt, participants, stamp }) => [sequence, attempt, participants, stamp] as const,
    )
    const calls = [...this.calls()].map(
      ({ isInterrupted, progress, id, n, key, method, args, until, seed, by, ofStep, version }) =>
        [isInterrupted, progress, id, n, key, method, args, until, seed, by, ofStep, version] as const,
    )
    return [
      this.#last,
      [...this.sends()].map(sendLine),
      [...this.alarms()].map(({ id, at, every, method, args, n, failures, ...extras }) => [
        id,
        at,
        every,
        method,
        args,
        n,
        failures,
        ...ending(extras),
      ]),
      ...(this.hasCommits
        ? ([calls, workflows, this.#health, decisions, this.#prepared] as const)
        : calls.length + workflows.length > 0 || this.#health
          ? ([calls, workflows, this.#health] as const)
          : ([] as const)),
    ]
  }

  /** The highest number given so far. */
  get last(): number {
    return this.#last
  }
  get health(): Health {
    return this.#health ?? HEALTHY
  }
  get hasOnlyAlarms(): boolean {
    return this.sendCount + this.callCount + this.workflows.heads.length === 0 && !this.hasCommits
  }
  get prepared(): PreparedEntry | undefined {
    return this.#prepared
  }
  get decisions(): readonly Decision[] {
    return this.#decisions
  }
  /** A transaction is in the middle of its commit. */
  get hasCommits(): boolean {
    return this.#prepared !== undefined || this.#decisions.length > 0
  }
  get sendCount(): number {
    return this.#sends?.size ?? 0
  }
  /** Size of all sends' arguments. */
  get sendBytes(): number {
    return this.#sendBytes
  }
  /** The number of sends, alarms, workflows and their steps. */
  get size(): number {
    return this.sendCount + this.alarmCount + (this.#workflows?.size ?? 0)
  }
  /** Size of their arguments, results and errors. */
  get bytes(): number {
    return this.#sendBytes + this.#alarmBytes + this.workflows.bytes + (this.#workflows?.otherBytes ?? 0)
  }
  get alarmCount(): number {
    return this.#alarms?.size ?? 0
  }
  get callCount(): number {
    return this.#calls?.size ?? 0
  }
  get workflows(): Pick<WorkflowTable, 'heads' | 'bytes' | 'get' | 'all' | 'openNames'> {
    return this.#workflows ?? NO_WORKFLOWS
  }
  /** Sends to one target are in the order in which they were added. */
  sends(): Iterable<SendEntry> {
    return this.#sends?.values() ?? []
  }
  /** A snapshot of the alarms, which later changes do not affect. */
  get alarmList(): readonly AlarmEntry[] {
    this.#alarmList ??= this.#alarms && [...this.#alarms.values()]
    return this.#alarmList ?? []
  }
  alarms(): Iterable<AlarmEntry> {
    return this.#alarms?.values() ?? []
  }
  /** The oldest first. */
  calls(): Iterable<CallEntry> {
    return this.#calls?.values() ?? []
  }
  call(id: string): CallEntry | undefined {
    return this.#calls?.get(id)
  }
  send(n: number): SendEntry | undefined {
    return this.#sends?.get(n)
  }
  alarm(id: string): AlarmEntry | undefined {
    return this.#alarms?.get(id)
  }

  /** The alarm that is due first. */
  first(): AlarmEntry | undefined {
    // Each record asks, and an actor may have thousands.
    if (this.#first !== undefined && this.alarm(this.#first.id) === this.#first) return this.#first
    this.#first = undefined
    for (const alarm of this.alarms())
      if (this.#first === undefined || alarm.at < this.#first.at) this.#first = alarm
    return this.#first
  }

  /**
   * The time of its first alarm, retry or end of a wait, in wall-clock milliseconds. Infinity if it has none
   * [due-time-from-tasks]. Sends are due at 0.
   */
  get dueAt(): number {
    if (this.sendCount > 0) return 0
    const times = this.workflows.openNames().map(({ dueAt = Infinity }) => dueAt)
    return times.reduce((a, b) => Math.min(a, b), this.first()?.at ?? Infinity)
  }

  apply(change: TaskQueueChange): void {
    switch (change[0]) {
      case 'send': {
        const [, ...line] = change
        this.#send(line)
        break
      }
      case 'threw': {
        const [, n, retryAt, wasInterrupted] = change
        const entry = this.send(n)
        const thrown = entry?.seed && !wasInterrupted && { seed: afterThrow(entry.seed) }
        if (entry) this.#sends?.set(n, { ...entry, ...thrown, retryAt, failures: (entry.failures ?? 0) + 1 })
        break
      }
      case 'answered':
        this.#drop(change[1])
        break
      case 'set': {
        const [, id, at, every, method, args, drawn, extras] = change
        this.#dropAlarm(id) // the newest comes last
        this.#alarm({ id, at, every, method, args: kept(args), n: 0, failures: 0, ...extras })
        this.#raise(drawn)
        break
      }
      case 'begun': {
        const [, id, n] = change
        this.#change(id, (alarm) => ({ ...alarm, n, ...(alarm.isPaused && { isPaused: false }) }))
        this.#raise(n)
        break
      }
      case 'failed': {
        const [, id, at, wasInterrupted] = change
        this.#change(id, (alarm) => ({
          ...alarm,
          at,
          plannedAt: alarm.plannedAt ?? alarm.at,
          ...(wasInterrupted ? { isPaused: true } : { n: 0, throws: (alarm.throws ?? 0) + 1 }),
          failures: alarm.failures + 1,
        }))
        break
      }
      case 'gone':
        this.#dropAlarm(change[1])
        this.#alarmList = undefined
        break
      case 'entered': {
        const [, ...line] = change
        this.#call(line, false, this.call(line[0])?.progress)
        break
      }
      case 'checkpoint': {
        const [, id, until, progress] = change
        const entry = this.call(id)
        // Only a retry goes on from a checkpoint without a number, and that brings the arguments.
        const args = progress.n === 0 && { args: new Uint8Array() }
        if (entry) this.#calls?.set(id, { ...entry, ...args, until, progress })
        this.#raise(progress.n)
        break
      }
      case 'interrupted': {
        const entry = this.call(change[1])
        // Drop the arguments: a retry brings them again.
        if (entry) this.#calls?.set(entry.id, { ...entry, args: new Uint8Array(), isInterrupted: true })
        break
      }
      case 'ended':
        this.#calls?.delete(change[1])
        break
      case 'workflow':
        this.#workflows ??= new WorkflowTable()
        this.#workflows.set(change[1])
        this.#raise(change[2] ?? 0)
        break
      case 'step':
        this.#workflows?.setStep(change[1], change[2])
        this.#raise(change[2].n)
        break
      case 'prepared': {
        const { patches } = change[1]
        this.#prepared = { ...change[1], patches: patches && kept(patches) }
        break
      }
      case 'resolved':
        this.#prepared = undefined
        break
      case 'decided': {
        const [, sequence, attempt, participants, stamp] = change
        this.#decisions = [...this.#decisions, { sequence, attempt, participants, stamp }]
        break
      }
      case 'delivered':
        this.#decisions = this.#decisions.filter(({ sequence }) => sequence !== change[1])
        break
      case 'health':
        this.#health = change[1]
        break
      case 'finished':
        this.#workflows?.delete(change[1])
    }
  }

  #call(
    [id, n, key, method, args, until, seed, by, ofStep, version]: CallLine,
    isInterrupted: boolean,
    progress: Progress | undefined,
  ): void {
    this.#calls ??= new Map()
    this.#calls.delete(id) // the newest comes last
    this.#calls.set(id, {
      id,
      n,
      key,
      method,
      args: kept(args),
      until,
      seed,
      by,
      ofStep,
      version,
      isInterrupted,
      progress,
    })
    this.#raise(n)
  }

  #send([n, target, incarnation, method, args, init, extras]: SendLine): void {
    this.#drop(n)
    this.#sends ??= new Map()
    const copied = { args: kept(args), init: kept(init) }
    this.#sends.set(n, { n, target, incarnation, method, ...copied, ...extras })
    this.#sendBytes += args.length + init.length
    this.#raise(n)
  }

  #drop(n: number): void {
    const entry = this.#sends?.get(n)
    if (entry === undefined) return
    this.#sends?.delete(n)
    this.#sendBytes -= entry.args.length + entry.init.length
  }

  #dropAlarm(id: string): void {
    this.#alarmBytes -= this.alarm(id)?.args.length ?? 0
    this.#alarms?.delete(id)
  }

  #alarm(alarm: AlarmEntry): void {
    this.#alarmBytes += alarm.args.length - (this.alarm(alarm.id)?.args.length ?? 0)
    this.#alarms ??= new Map()
    this.#alarms.set(alarm.id, alarm)
    if (this.#first !== undefined && alarm.at < this.#first.at) this.#first = alarm
    this.#alarmList = undefined
  }

  #change(id: string, changed: (alarm: AlarmEntry) => AlarmEntry): void {
    const alarm = this.alarm(id)
    if (alarm !== undefined) this.#alarm(changed(alarm))
  }

  #raise(n: number): void {
    this.#last = Math.max(this.#last, n)
  }
}
