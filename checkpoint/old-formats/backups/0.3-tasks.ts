// The task queue of 0.1, 0.2 and 0.3, which the first two called an agenda. A snapshot had a list for each kind of task.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { CallId } from '../../records/call-table.ts'
import type { CallKey } from '../../records/key-table.ts'
import type { AlarmEntry, CallIssuer, Rhythm, SendEntry } from '../../records/task-queue.ts'
import { anything, list, number } from '../../shapes.ts'
import type { OldRelease } from './0.3-registry.ts'

export interface OldOrigin extends Omit<CallIssuer, 'resumes'> {
  /** 0.3: the name of the first attempt, from which the idempotency key followed. */
  readonly first?: string
  /** 0.3: the last run was interrupted, and the next one would have found its nested calls. */
  readonly resumes?: unknown
}
export type OldSend = Omit<SendEntry, 'origin'> & { readonly origin?: OldOrigin }
/** `firstN`: in 0.3, the task number of the first attempt, once that has thrown. */
export type OldAlarm = AlarmEntry & { readonly firstN?: number }

/** A call with a key, or below a step, that has begun to call other actors. */
export interface OldCall {
  readonly id: string
  readonly key: CallKey | undefined
  readonly method: string
  readonly args: Uint8Array
  readonly until: number
  readonly by: CallId | undefined
  /** It has lost its arguments, and runs again only if its caller repeats it. */
  readonly isInterrupted: boolean
}

export interface OldStart {
  readonly id: string
  readonly key: string
  readonly method: string
  readonly args: Uint8Array
}
export interface OldWorkflowHead extends OldStart {
  readonly next?: OldStart
  readonly failure?: unknown
  /** 0.2, in the place of `isCancelled`. */
  readonly cancellation?: string
}
export interface OldStep {
  readonly name: string
  readonly kind: string
  readonly attempts: number
  readonly n: number
  readonly interruptedN?: number
  readonly end?: unknown
}

type Extras = object | undefined
type SendLine = [
  n: number,
  ActorKey,
  incarnation: number,
  method: string,
  Uint8Array,
  init: Uint8Array,
  Extras?,
]
type AlarmStart = [id: string, at: number, every: Rhythm, method: string, args: Uint8Array]
type CallLine = [
  id: string,
  n: number,
  CallKey | undefined,
  method: string,
  Uint8Array,
  until: number,
  CallId?,
]
type OldChange =
  | ['send', ...SendLine]
  | ['threw' | 'answered', n: number]
  | ['set', ...AlarmStart, drawn: number, Extras?]
  | ['begun', id: string, n: number]
  | ['failed', id: string, at: number]
  | ['entered', ...CallLine]
  | ['gone' | 'interrupted' | 'ended' | 'finished', id: string]
  | ['workflow', OldWorkflowHead, drawn?: number]
  | ['step', id: string, OldStep]
  | ['health', health: object]
  | ['deleted']
type OldData = [
  last: number,
  sends: SendLine[],
  alarms: [...AlarmStart, n: number, failures: number, Extras?][],
  calls?: [isInterrupted: boolean, ...CallLine][],
  workflows?: [OldWorkflowHead, OldStep[]][],
  /** 0.3: the actor's health. 0.2: whether the actor has deleted itself. */
  rest?: object | boolean,
]

/** Replays a task queue. It checks no shapes, because 0.3-work.ts checks what it makes of the result. */
export class OldTasks {
  last = 0
  health: object | undefined
  isDeleted = false
  readonly sends = new Map<number, OldSend>()
  readonly alarms = new Map<string, OldAlarm>()
  readonly calls = new Map<string, OldCall>()
  readonly workflows = new Map<string, { head: OldWorkflowHead; readonly steps: Map<string, OldStep> }>()

  readonly #release: OldRelease

  constructor(release: OldRelease, data: unknown) {
    this.#release = release
    const [last, sends, alarms, calls = [], workflows = [], rest] = (data ?? [0, [], []]) as OldData
    for (const line of sends) this.apply(['send', ...line])
    for (const [id, at, every, method, args, n, failures, extras] of alarms)
      this.alarms.set(id, { ...this.#extras(extras), id, at, every, method, args, n, failures })
    for (const [isInterrupted, ...line] of calls) this.#enter(line, isInterrupted)
    for (const [head, steps] of workflows) {
      this.apply(['workflow', head])
      for (const step of steps) this.apply(['step', head.id, step])
    }
    if (typeof rest === 'object') this.health = rest
    this.isDeleted = rest === true
    this.#raise(last)
  }

  apply(value: unknown): void {
    const change = list(anything)(value) as OldChange
    switch (change[0]) {
      case 'send': {
        const [, n, target, incarnation, method, args, init, extras] = change
        this.sends.delete(n) // A dead letter takes the number of its send, and goes to the end of the Map's order.
        this.sends.set(n, { ...this.#extras(extras), n, target, incarnation, method, args, init })
        return this.#raise(n)
      }
      case 'threw':
        return update(this.sends, change[1], (send) => ({ failures: (send.failures ?? 0) + 1 }))
      case 'answered':
        return void this.sends.delete(change[1])
      case 'set': {
        const [, id, at, every, method, args, drawn, extras] = change
        this.alarms.delete(id)
        this.alarms.set(id, { ...this.#extras(extras), id, at, every, method, args, n: 0, failures: 0 })
        return this.#raise(drawn)
      }
      case 'begun':
        update(this.alarms, change[1], () => ({ n: change[2] }))
        return this.#raise(change[2])
      case 'failed':
        return update(this.alarms, change[1], ({ at, plannedAt = at, n, firstN = n, failures }) => ({
          at: change[2],
          plannedAt,
          n: 0,
          firstN,
          failures: failures + 1,
        }))
      case 'gone':
        return void this.alarms.delete(change[1])
      case 'entered':
        return this.#enter(change.slice(1) as CallLine, false)
      case 'interrupted':
        return update(this.calls, change[1], () => ({ isInterrupted: true }))
      case 'ended':
        return void this.calls.delete(change[1])
      case 'workflow': {
        const [, head, drawn = 0] = change
        // With another key, it is a new workflow without steps.
        if (this.workflows.get(head.id)?.head.key !== head.key) this.workflows.delete(head.id)
        this.workflows.set(head.id, { head, steps: this.workflows.get(head.id)?.steps ?? new Map() })
        return this.#raise(drawn)
      }
      case 'step':
        this.workflows.get(change[1])?.steps.set(change[2].name, change[2])
        return this.#raise(change[2].n)
      case 'finished':
        return void this.workflows.delete(change[1])
      case 'health':
        this.health = change[1]
        return
      case 'deleted':
        this.isDeleted = true
        return
      default:
        throw new Error('its task queue has a change of no known kind')
    }
  }

  #enter([id, n, key, method, args, until, by]: CallLine, isInterrupted: boolean): void {
    this.calls.set(id, { id, key, method, args, until, by, isInterrupted })
    this.#raise(n)
  }

  /** 0.1 stored only the trace there. */
  #extras(stored: Extras): Extras {
    return this.#release === '0.1' ? stored && { trace: stored } : stored
  }

  #raise(n: number): void {
    this.last = Math.max(this.last, number(n))
  }
}

function update<Key, Entry>(all: Map<Key, Entry>, key: Key, fields: (entry: Entry) => Partial<Entry>): void {
  const entry = all.get(key)
  if (entry !== undefined) all.set(key, { ...entry, ...fields(entry) })
}
