// The actor through which gateways tell each other whose access to check again (node/web/http/rechecks.ts).

import { hash } from 'node:crypto'
import { Actor } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { BUILT_IN, RECHECKS_TYPE } from '../../kernel/type/reserved.ts'

/** A gateway that has missed more checks everything. */
export const KEPT_RECHECKS = 1000

/** A user's ID, or an actor's type and name, as a digest: the log must not keep the name of a deleted user. */
export const subjectOf = (...names: string[]): string =>
  hash('sha256', JSON.stringify(names), 'base64').slice(0, 16)

export interface RecentRechecks {
  count: number
  /** A ring: number `n`, counted from 0, is at `n % KEPT_RECHECKS`. */
  readonly subjects: string[]
}

export class RecheckLog extends Actor<RecentRechecks> {
  static readonly actorName = RECHECKS_TYPE
  static readonly [BUILT_IN] = true
  static readonly options = { methods: { recent: { read: true } } }
  override state: RecentRechecks = { count: 0, subjects: [] }

  add(subject: string): void {
    if (typeof subject !== 'string' || subject.length > 64)
      throw new MeshError('BAD_INPUT', 'a subject is a digest')
    this.state.subjects[this.state.count++ % KEPT_RECHECKS] = subject
  }

  recent(): RecentRechecks {
    return this.state
  }
}
