// Makes records of the updates that the steps of one actor have made in its executor (./updates.ts).

import { decodeUser, encodeUser } from '../../../checkpoint/records/codec.ts'
import type { CompanionParts } from '../../kernel/activation/actor-module.ts'
import type { Outcome } from '../../kernel/execute/executor.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'
import { Debounce } from '../../ports/timing.ts'
import type { Attempt } from './attempt.ts'
import { STORE_UPDATES } from './flow-requests.ts'
import { checked, invoke } from './invoke.ts'

/** Streamed text looks fluent at this interval, and costs twenty records a second. */
const UPDATE_MS = 50

export class UpdateWriter {
  readonly #parts: CompanionParts
  readonly #attempts: () => readonly Attempt[]
  readonly #soon: Debounce
  /** The method of a workflow with pending updates, for the history. */
  #method: string | undefined
  #isStopped = false

  constructor(parts: CompanionParts, attempts: () => readonly Attempt[]) {
    this.#parts = parts
    this.#attempts = attempts
    this.#soon = new Debounce(parts.services.clock, UPDATE_MS, () => parts.takeTurn(async () => this.write()))
  }

  heard(method: string): void {
    if (this.#isStopped) return
    this.#method = method
    this.#soon.ask()
  }

  /** Call it at the beginning of every turn, so that the turn sees them. Undefined if there are none. */
  write(): Promise<void> | undefined {
    return this.#method === undefined ? undefined : this.#write(this.#method)
  }

  stop(): void {
    this.#isStopped = true
    this.#method = undefined
    this.#soon.stop()
  }

  async #write(method: string): Promise<void> {
    this.#method = undefined
    this.#soon.stop()
    const wanted = this.#attempts().filter(({ isAborted }) => !isAborted)
    const heard = wanted.filter(({ hasUpdates }) => hasUpdates)
    for (const attempt of heard) attempt.hasUpdates = false
    const args = encodeUser([new Set(wanted.map(({ id }) => id))], 'arguments')
    const ran = await invoke(this.#parts, { kind: 'write', method, closure: STORE_UPDATES, args }, {})
    const [outcome, endClaim] = await checked(this.#parts, { method }, ran, [], () => !this.#isStopped)
    try {
      if (!this.#isStopped) this.#record(outcome, method, wanted, heard)
    } finally {
      endClaim?.()
    }
  }

  #record(outcome: Outcome, method: string, wanted: readonly Attempt[], heard: readonly Attempt[]): void {
    if ('error' in outcome) {
      for (const attempt of wanted) if (attempt.hasUpdates || heard.includes(attempt)) attempt.fail(outcome)
      return
    }
    if (outcome.patches !== undefined) this.#parts.commit(outcome.patches, [], `#workflow ${method}`)
    const errors = decodeUser(outcome.result, this.#parts.services.makeRef) as Map<string, ErrorFrame>
    for (const attempt of wanted) if (errors.has(attempt.id)) attempt.fail({ error: errors.get(attempt.id)! })
  }
}
