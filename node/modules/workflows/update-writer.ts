// Makes records of the updates that the steps of one actor have made in its executor (./updates.ts).

import { decodeUser, encodeUser } from '../../../checkpoint/records/codec.ts'
import type { CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import type { MethodOutcome } from '../../kernel/execute/executor.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'
import { Debounce } from '../../ports/timing.ts'
import type { StepAttempt } from './attempt.ts'
import { STORE_UPDATES } from './flow-requests.ts'
import { invoke, runGuards } from './invoke.ts'

/** Streamed text looks fluent at this interval, and costs twenty records a second. */
const UPDATE_MS = 50

export class UpdateWriter {
  readonly #parts: CompanionParts
  readonly #attempts: () => readonly StepAttempt[]
  readonly #debounce: Debounce
  /** Set while updates are pending: the method of a workflow that has made some, as the record's label in the history. */
  #method: string | undefined
  #isStopped = false

  constructor(parts: CompanionParts, attempts: () => readonly StepAttempt[]) {
    this.#parts = parts
    this.#attempts = attempts
    this.#debounce = new Debounce(parts.services.clock, UPDATE_MS, () =>
      parts.takeTurn(async () => this.write()),
    )
  }

  schedule(method: string): void {
    if (this.#isStopped) return
    this.#method = method
    this.#debounce.ask()
  }

  /** Stores the pending updates, if any. Call it at the beginning of every turn, so that the turn sees them. */
  write(): Promise<void> | undefined {
    return this.#method === undefined ? undefined : this.#write(this.#method)
  }

  stop(): void {
    this.#isStopped = true
    this.#method = undefined
    this.#debounce.stop()
  }

  async #write(method: string): Promise<void> {
    this.#method = undefined
    this.#debounce.stop()
    const wanted = this.#attempts().filter(({ isAborted }) => !isAborted)
    const withUpdates = wanted.filter(({ hasUpdates }) => hasUpdates)
    for (const attempt of withUpdates) attempt.hasUpdates = false
    const args = encodeUser([new Set(wanted.map(({ id }) => id))], 'arguments')
    const ran = await invoke(this.#parts, { kind: 'write', method, closure: STORE_UPDATES, args }, {})
    const [outcome, endClaim] = await runGuards(this.#parts, { method }, ran, [], () => !this.#isStopped)
    try {
      if (!this.#isStopped) this.#record(outcome, method, wanted, withUpdates)
    } finally {
      endClaim?.()
    }
  }

  #record(
    outcome: MethodOutcome,
    method: string,
    wanted: readonly StepAttempt[],
    withUpdates: readonly StepAttempt[],
  ): void {
    if ('error' in outcome) {
      for (const attempt of wanted)
        if (attempt.hasUpdates || withUpdates.includes(attempt)) attempt.fail(outcome)
      return
    }
    if (outcome.patches !== undefined) this.#parts.commit(outcome.patches, [], `#workflow ${method}`)
    const errors = decodeUser(outcome.result, this.#parts.services.makeRef) as Map<string, ErrorFrame>
    for (const attempt of wanted) if (errors.has(attempt.id)) attempt.fail({ error: errors.get(attempt.id)! })
  }
}
