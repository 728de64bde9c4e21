// Runs system calls on the log of an actor that has no object. So a restore works although the actor cannot
// start, and none of the actor's code sees the state that is replaced.
//
//  F1 A repair stays in the mailbox until the moment of its record. So either it is written here, or an object
//     gets it like any other call, never both.
//  F2 A start that began with the former state counts for nothing: it is interrupted in the same step as the record.
//  F3 Calls keep their order if the actor starts. A repair overtakes earlier calls only if the start fails or is slow.

import { isDeepStrictEqual } from 'node:util'
import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import { isHalted } from '../../../mesh/registry/endings.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { sleep } from '../../timing.ts'
import { type Reply, refusal } from '../messages/frames.ts'
import { BECOME } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { ActivationLog } from './activation-log.ts'
import type { ActivatorOwner } from './activator.ts'
import { AnsweredCalls } from './answered-calls.ts'
import { type Job, type Jobs, tell } from './jobs.ts'
import type { ActorParts } from './live-actor-init.ts'
import { OutputGate, once } from './output-gate.ts'
import type { HomeServices } from './services.ts'
import { encodeWithin, type Replacement, replacementIn, replacing, withAlarms } from './system-calls.ts'
import { START } from './trials.ts'

/** A start that takes longer may hang (F3). */
export const SLOW_START_MS = 1000

export interface ActorRepairsInit {
  readonly entry: ActorEntry
  readonly info: TypeInfo
  readonly services: HomeServices
  readonly log: ActivationLog
  readonly jobs: Jobs
  /** Resolves when the former object, if there was one, has written its last change. */
  readonly lastWords: () => Promise<void> | undefined
  readonly owner: Pick<ActivatorOwner, 'isStaying' | 'checkStaying'>
  /** The log has another state (F2). */
  readonly replaced: () => void
}

export class ActorRepairs {
  readonly #init: ActorRepairsInit
  #running: Promise<void> | undefined

  constructor(init: ActorRepairsInit) {
    this.#init = init
  }

  /** Resolves when the repairs that have begun are over. No start begins until then. */
  get running(): Promise<void> | undefined {
    return this.#running
  }

  /** For a call that has just begun to wait. Never rejects. The call is still waiting afterwards if it needs an object. */
  async run(job: Job): Promise<void> {
    const { services, jobs } = this.#init
    const hasTurn = jobs.queued === 1 || jobs.problem !== '' || job.frame.method === BECOME
    if (!hasTurn) await sleep(services.clock, SLOW_START_MS) // F3
    const running = Promise.resolve(this.#running)
      .then(() => this.#run(job))
      .catch((error: unknown) => this.#take(job)?.(refusal(error)))
    this.#running = running
    await running
    if (this.#running === running) this.#running = undefined
  }

  async #run(job: Job): Promise<void> {
    const { frame } = job
    const { entry, services, log: stored, jobs, lastWords, owner } = this.#init
    await lastWords()
    await stored.load()
    if (!jobs.awaitsObject(job) || this.#isAnswered(job)) return
    const replacement = await replacementIn(frame, this.#init)
    // First, so that no older class becomes the home of this state (apply A9).
    await services.versions.announce(entry, replacement.stored.version, () => owner.checkStaying())
    if (!stored.isGivenUp && !this.#isAnswered(job)) this.#write(job, replacement)
  }

  /** True if an earlier attempt of the call has taken effect. Then this one gets its answer. */
  #isAnswered(job: Job): boolean {
    const log = this.#init.log.now
    if (log === undefined) return false
    const answered = new AnsweredCalls(this.#partsWith(log), this.#gate(log))
    return answered.answer(job.frame, (answer) => this.#init.jobs.answer(job, answer))
  }

  #write(job: Job, replacement: Replacement): void {
    const { services, log: activationLog, replaced } = this.#init
    const { frame } = job
    const { stored, did } = replacement
    const change = encodeWithin(services, replacing(stored.state))
    const reply = this.#take(job) // F1
    if (reply === undefined) return
    const log = activationLog.now ?? activationLog.fresh(stored, change.length)
    let patches: Uint8Array | undefined
    if (log !== activationLog.now) activationLog.begin(log)
    else if (frame.method !== BECOME) {
      // Only a snapshot has a version and fields. It is written together with the call, as one record.
      if (stored.version === log.version && isDeepStrictEqual(stored.fields, log.fields)) patches = change
      else log.migrate(stored)
    }
    const result = encode(log.sequence + 1)
    const call = { ...frame.id, floors: frame.floors, result }
    log.commit(patches, call, withAlarms(log.agenda, replacement), false, did)
    const done = log.whenDurable(log.sequence).then(() => this.#restartIfBarred())
    this.#gate(log).answer({ kind: 'result', result }, once(done), reply)
    replaced() // F2
  }

  /** An actor that was halted, or whose start was set aside, gets another chance with its new state. */
  async #restartIfBarred(): Promise<void> {
    const { entry, services } = this.#init
    const { mesh, trials } = services
    const { key: actor, incarnation } = entry
    if (!isHalted(mesh.registry?.actors.groupOf(actor) ?? entry) && trials.lostWith(entry, () => START) === 0)
      return
    try {
      await services.members.detach(entry, this.#init.log.details)
      await mesh.command({ kind: 'restart', actor, incarnation })
      await mesh.catchUp() // so the next call is not refused here
    } catch {
      // It waits as before, and tells its callers what to do.
    }
  }

  /** Undefined if the call must not run here any more, or was answered. */
  #take(job: Job): Reply | undefined {
    const { jobs, owner } = this.#init
    if (!owner.isStaying || !jobs.awaitsObject(job) || !jobs.mayRun(job)) return undefined
    jobs.drop(job)
    return (answer) => tell(job, answer)
  }

  #partsWith(log: ActorLog): ActorParts {
    return { ...this.#init, log, journal: this.#init.log.side }
  }

  #gate(log: ActorLog): OutputGate {
    return new OutputGate(this.#partsWith(log))
  }
}
