// What becomes of the open work in a backup of 0.1, 0.2 or 0.3.
//
// These releases gave nested calls other IDs, and kept no trails. So if an alarm had already credited an account, today's rerun
// would not find that write, and would credit the account again.
//
// - [begun-old-work-is-parked] Work that shows any sign of having begun becomes a dead letter, and only the letter's retry runs
//   it. All other work simply runs.
// - [old-work-keeps-its-key] A send may have been running without any sign, and the old mesh may have gone on after its backup. So
//   sends and the steps of workflows get the idempotency keys that they had there. So do dead letters, as far as those are known.

import { hash } from 'node:crypto'
import { type ActorKey, actorCaller, actorKey, type CallerId, typeOfActor } from '../../../mesh/ids.ts'
import type { CallId, CallTableData, FirstSend } from '../../records/call-table.ts'
import { decode, encode } from '../../records/codec.ts'
import { type KeyTable, placeOf } from '../../records/key-table.ts'
import { KEPT_KEY, type Seed } from '../../records/seed.ts'
import {
  type CallIssuer,
  type Rhythm,
  sendLine,
  type TaskQueueData,
  taskQueueData,
} from '../../records/task-queue.ts'
import { presentValue } from './0.1-values.ts'
import type { OldRegistry } from './0.3-registry.ts'
import type {
  OldAlarm,
  OldCall,
  OldOrigin,
  OldSend,
  OldStart,
  OldStep,
  OldTasks,
  OldWorkflowHead,
} from './0.3-tasks.ts'

export const DEAD_LETTERS = actorKey('mesh:dead-letters', 'all')

/** A dead letter, as the actor `DEAD_LETTERS` stores it, or as a send to that actor carries it. */
interface OldLetter {
  readonly origin: OldOrigin
  readonly target: ActorKey
  readonly cause: string
}

/** The first time of a rhythm after both `last` and `wall`. Undefined if there is none. */
export type NextTime = (every: Rhythm, last: number, wall: number) => number | undefined

export interface OldWorker {
  readonly actor: ActorKey
  readonly incarnation: number
  /** The version of its state, and so of the arguments of its alarms and workflows. */
  readonly version: number
  readonly sequence: number
  readonly tasks: OldTasks
  readonly keys: KeyTable
  /** The actor is being deleted or stopped, so only its sends go on. */
  readonly isEnding: boolean
}

const CHECK = 'Check what it has done to other actors and services'
const ANEW = 'Then retry the dead letter, which makes those calls anew, or drop it'
const NO_BYTES = new Uint8Array()

const hashOf = (text: string): string => hash('sha256', text, 'base64url').slice(0, 22)
const isBuiltIn = (actor: ActorKey): boolean => typeOfActor(actor).startsWith('mesh:')

/** `survey` every actor first: the signs that a send has begun are in the tables of other actors. */
export class OldWork {
  readonly #registry: OldRegistry
  readonly #at: number
  readonly #nextTime: NextTime
  /** Caller and task number of all work that has written to an actor, or has a call there that is not finished. */
  readonly #begun = new Set<string>()
  /** Likewise of the sends that their targets have finished. */
  readonly #finished = new Set<string>()
  /** The actor and key of each unfinished call with an idempotency key. */
  readonly #openKeys = new Set<string>()
  /** The keys of the failed workflows whose retry would have found the calls of an interrupted step. */
  readonly #interrupted = new Set<string>()

  /** `at`: the time of the backup. */
  constructor(registry: OldRegistry, at: number, nextTime: NextTime) {
    this.#registry = registry
    this.#at = at
    this.#nextTime = nextTime
  }

  survey(actor: ActorKey, calls: CallTableData, tasks: OldTasks): void {
    for (const [caller, , , entries] of calls)
      for (const [n, path] of entries) (path === '' ? this.#finished : this.#begun).add(`${caller} ${n}`)
    for (const { by, key } of tasks.calls.values()) {
      if (by) this.#begun.add(`${by.caller} ${by.n}`)
      if (key) this.#openKeys.add(`${actor} ${placeOf(key)}`)
    }
    for (const { head, steps } of tasks.workflows.values())
      if (steps.values().some(({ n, interruptedN }) => interruptedN || n)) this.#interrupted.add(head.key)
  }

  /** Today's task queue of the actor. Also adds entries to `worker.keys`. Throws if a task has a wrong shape. */
  taskQueueOf(worker: OldWorker): TaskQueueData | undefined {
    const { tasks, isEnding } = worker
    const converted = [
      ...tasks.sends.values().map((send) => this.#send(worker, send)),
      ...tasks.calls.values().map((call) => this.#call(worker, call)),
      ...(isEnding ? [] : [...tasks.alarms.values()]).map((alarm) => this.#alarm(worker, alarm)),
      ...(isEnding ? [] : [...tasks.workflows.values()]).map(({ head, steps }) =>
        this.#workflow(worker, head, [...steps.values()]),
      ),
    ]
    let { last } = tasks
    const letters = converted.flatMap(({ letter }) =>
      letter ? [['send', ++last, DEAD_LETTERS, 0, 'keep', encode([letter]), NO_BYTES]] : [],
    )
    const health = tasks.health ? [['health', tasks.health]] : []
    const changes = [...converted.flatMap(({ changes = [] }) => changes), ...letters, ...health]
    return last > 0 || changes.length > 0 ? taskQueueData([last, changes]) : undefined
  }

  /** Converts the letters in the state of their actor, in place. */
  convertLetters(state: object): void {
    const { letters } = state as { readonly letters: Map<number, OldLetter> }
    for (const [id, letter] of letters) letters.set(id, this.#oldLetter(letter, `letter ${id}`))
  }

  #send({ actor, incarnation: own }: OldWorker, send: OldSend): Converted {
    const { n, target, method, origin, failures = 0, trace } = send
    const id: CallId = { caller: actorCaller(actor, own), n, path: '' }
    const name = `${id.caller} ${n}`
    const seed = this.#seed(name, this.#keyOf(id, origin?.first))
    const args =
      target === DEAD_LETTERS && method === 'keep'
        ? encode([this.#oldLetter((decode(send.args) as [OldLetter])[0], name)])
        : this.#value(send.args)
    // Up to 0.2, each send named an incarnation of its target. Today only the retry of an actor's own work does.
    const isBound = this.#registry.of03 !== undefined || (origin?.alarm ?? origin?.workflow) !== undefined
    const call = {
      target,
      incarnation: isBound ? send.incarnation : 0,
      method,
      args,
      init: this.#value(send.init),
    }
    const issuer = origin && this.#origin(origin, target)
    const goesOn = { changes: [['send', ...sendLine({ n, ...call, seed, origin: issuer, trace })]] }
    if (isBuiltIn(target) || origin?.workflow || this.#finished.has(name)) return goesOn

    const first: FirstSend = { caller: id.caller, n }
    const letter = { ...call, seed, origin: issuer ?? { from: actor, send: first }, attempts: failures }
    if (failures > 0 || this.#begun.has(name) || origin?.resumes || origin?.call)
      return { letter: this.#parked('send', letter) } // [begun-old-work-is-parked]
    // In 0.1, 0 meant the target's first incarnation, -1 its second, and so on.
    const meant = send.incarnation > 0 ? send.incarnation : 1 - send.incarnation
    if (!this.#registry.hasEnded(target, meant)) return goesOn
    const cause = `ACTOR_DIED: this send was meant for an earlier ${target}, which has ended. A retry goes to the present one`
    return { letter: { ...letter, cause, code: 'ACTOR_DIED' } }
  }

  #call({ actor, incarnation, version, sequence, keys }: OldWorker, call: OldCall): Converted {
    const { id, key, method, args, until, isInterrupted } = call
    // The caller may repeat the call with its key, which must not run it anew either.
    if (key !== undefined) {
      const message = `actor-mesh ${this.#registry.release} has left ${actor}.${method} half done. ${CHECK}, because a call with another key makes those calls anew`
      const error = { kind: 'mesh', name: 'MeshError', code: 'AMBIGUOUS_RERUN', message, stack: '' }
      const result = encode({ ...error, data: encode({}), executed: 'unknown' })
      keys.settle({ ...key, until, result, isError: true }, sequence, version)
    }
    if (isInterrupted) return {}
    const keyedId = key && { caller: `${key.name} ${key.digest} ${actor}` as CallerId, n: key.n, path: '' }
    const name = `call ${id} ${actor}`
    const seed = this.#seed(name, keyedId && this.#keyOf(keyedId))
    const letter = { target: actor, incarnation, method, args, init: NO_BYTES, version, seed, attempts: 1 }
    return { letter: this.#parked('call', { ...letter, origin: { call: hashOf(name) } }) }
  }

  #alarm({ actor, incarnation, version }: OldWorker, alarm: OldAlarm): Converted {
    const { id, at, plannedAt = at, every, method, n, firstN, failures, trace } = alarm
    const args = this.#value(alarm.args)
    const setTo = (time: number) => [['set', id, time, every, method, args, 0, { trace, version }]]
    if (n === 0 && failures === 0) return { changes: setTo(at) }
    // [begun-old-work-is-parked]. Before 0.3, each attempt of an alarm had a key of its own.
    const run = (this.#registry.of03 && firstN) || n
    const key =
      run > 0 ? this.#keyOf({ caller: actorCaller(actor, incarnation), n: run, path: '' }) : undefined
    const seed = this.#seed(`alarm ${id} ${actor}`, key)
    const letter = {
      target: actor,
      incarnation,
      method,
      args,
      init: NO_BYTES,
      version,
      seed,
      attempts: failures,
    }
    const next = this.#nextTime(every, plannedAt, this.#at)
    return {
      changes: next === undefined ? [] : setTo(next),
      letter: this.#parked('alarm', { ...letter, origin: { from: actor, alarm: id } }),
    }
  }

  #workflow(
    { actor, incarnation, version }: OldWorker,
    old: OldWorkflowHead,
    steps: readonly OldStep[],
  ): Converted {
    const start = (each: OldStart) => ({ ...each, version, hasKeysOf03: true }) // [old-work-keeps-its-key]
    const { cancellation, next, ...rest } = old
    const head = {
      ...start(rest),
      ...(next && { next: start(next) }),
      ...(cancellation && { isCancelled: true }),
    }
    // The steps lose their numbers, under which the targets have results for other nested calls.
    const unnumbered = steps.map(({ interruptedN: _, ...step }) => ({ ...step, n: 0 }))
    const stored = (head: object, steps: readonly object[]) => [
      ['section', 'workflows', ['workflow', head]],
      ['section', 'workflows', ['steps', old.id, steps]],
    ]
    const isBegun = ({ end, kind, attempts }: OldStep): boolean => !end && kind === 'step' && attempts > 0
    const begun = steps.find(isBegun)
    if (begun === undefined || old.failure !== undefined) return { changes: stored(head, unnumbered) }
    // [begun-old-work-is-parked]. `isUnfit` makes the retry leave the steps as they are, so they get new attempts here.
    const reopened = unnumbered.map((step) =>
      isBegun(step) ? { ...step, attempts: 0, isRunning: false, dueAt: undefined } : step,
    )
    const { id, key, method, args } = old
    const call = { target: actor, incarnation, method, args, init: NO_BYTES, attempts: begun.attempts }
    const letter = this.#parked(`workflow's step "${begun.name}"`, {
      ...call,
      origin: { from: actor, workflow: [id, key] },
    })
    return {
      changes: stored({ ...head, failure: { at: this.#at, text: letter.cause }, isUnfit: true }, reopened),
      letter,
    }
  }

  #parked<Letter extends { readonly attempts: number }>(what: string, letter: Letter) {
    const cause = `AMBIGUOUS_RERUN: actor-mesh ${this.#registry.release} has begun this ${what}, and has not finished it. ${CHECK}. ${ANEW}`
    return { ...letter, attempts: Math.max(1, letter.attempts), cause, code: 'AMBIGUOUS_RERUN' }
  }

  #oldLetter(letter: OldLetter, name: string): OldLetter & { readonly seed: Seed } {
    const { origin, target } = letter
    const isHalfDone = origin.resumes || origin.call || this.#interrupted.has(origin.workflow?.[1] ?? '')
    const note = `. actor-mesh ${this.#registry.release} has left this work half done. ${CHECK}. ${ANEW}`
    const seed = this.#seed(name, origin.first === undefined ? undefined : this.#keyOfName(origin.first))
    return {
      ...letter,
      origin: this.#origin(origin, target),
      seed,
      cause: letter.cause + (isHalfDone ? note : ''),
    }
  }

  /** An open key gets an error in `#call`, so a retry has to do without that key. */
  #origin({ first: _first, resumes: _resumes, key, ...origin }: OldOrigin, target: ActorKey): CallIssuer {
    return key === undefined || this.#openKeys.has(`${target} ${placeOf(key)}`) ? origin : { ...origin, key }
  }

  #seed(name: string, key: string | undefined): Seed {
    const id = hashOf(`${this.#registry.table.meshId} ${name}`)
    return { id, at: Math.floor(this.#at), ...(key && { key: KEPT_KEY + key }) } // [old-work-keeps-its-key]
  }

  /** `this.context.idempotencyKey` in 0.3, and `callId` before that. */
  #keyOf({ caller, n, path }: CallId, first = hashOf(`${n} ${path} ${caller}`)): string {
    const { of03, table } = this.#registry
    return of03
      ? this.#keyOfName(first)
      : hash('sha256', JSON.stringify([table.meshId, caller, n, path])).slice(0, 32)
  }

  #keyOfName(name: string): string {
    return hash('sha256', `${name} ${this.#registry.table.meshId}`).slice(0, 32)
  }

  #value(value: Uint8Array): Uint8Array {
    return this.#registry.release === '0.1' ? presentValue(value) : value
  }
}

/** What one old task becomes: changes of today's task queue, and perhaps a dead letter. */
interface Converted {
  readonly changes?: readonly unknown[]
  readonly letter?: object
}
